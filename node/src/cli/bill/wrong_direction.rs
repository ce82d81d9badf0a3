//! Says which side of a contract that has never delivered had no surplus or no need, and how to correct
//! values that were booked in the wrong direction. If both sides look reversed, the contract is the likelier
//! mistake.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use formatting::short_decimal;
use proofs::epoch_text;
use protocol::id_text::quoted_id;
use protocol::request::balancing::Metered;
use protocol::response::books::contract::ContractFields;

use super::swapped_parties::{self, Suspect};
use crate::cli::printed_commands::{command_line, shell_option};
use crate::cli::support::{ppas, seal_right};
use server::bill::Proof;
use server::client::Client;

/// The most epochs that `balancing.metered` takes.
const MAX_EPOCHS_PER_READ: usize = 64;
/// The values of more epochs than this have come from a file, and are corrected with one.
const MAX_BOOKED_BY_HAND: usize = 3;
/// The bill is complete without this advice, so it doesn't wait long for it.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The advice if no side is known to be the cause.
const CHECK_BOTH: &str = "If you expected a delivery, check that the seller fed in and the buyer drew energy in the same epoch, \
                          and that no other PPA took it first";

/// What a contract needs of a meter.
struct Side {
    /// The sign of the watt-hours drawn that it needs.
    sign: i64,
    finding: &'static str,
    cause: &'static str,
    mistake: &'static str,
    right_flow: &'static str,
    wrong_flow: &'static str,
    /// The label that `book` gives a value of the wrong direction.
    wrong_label: &'static str,
}

const SELLER: Side = Side {
    sign: -1,
    finding: "had no surplus",
    cause: "it drew at least as much as it fed in",
    mistake: "If the drawn energy was really fed in",
    right_flow: "fed-in",
    wrong_flow: "drawn",
    wrong_label: "consumption",
};

const BUYER: Side = Side {
    sign: 1,
    finding: "had no need",
    cause: "it fed in at least as much as it drew",
    mistake: "If the energy that it fed in was really drawn",
    right_flow: "drawn",
    wrong_flow: "fed-in",
    wrong_label: "feed-in",
};

/// A meter's watt-hours in one epoch, by label. They are positive in the direction that the contract needs.
type Totals = BTreeMap<String, i64>;

/// A meter's values in the bill's sealed epochs, as one side of a contract needs them.
#[derive(Default)]
struct Survey {
    has_values: bool,
    /// Whether it had what the contract needs in any of them, or is a seller that has sold before.
    was_ever_right: bool,
    /// The sum of all values, which is negative if most energy went in the wrong direction.
    net_wh: i128,
    /// The epochs with energy in the wrong direction.
    wrong: BTreeMap<u64, Totals>,
}

/// The sentences that follow the list of these idle contracts.
pub(super) async fn advice(client: &Client, proof: &Proof, idle: &[&ContractFields]) -> String {
    let found = tokio::time::timeout(TIMEOUT, findings(client, proof, idle)).await;
    match found {
        Ok(sentences) if !sentences.is_empty() => sentences.join(". "),
        _ => CHECK_BOTH.to_owned(),
    }
}

async fn findings(client: &Client, proof: &Proof, idle: &[&ContractFields]) -> Vec<String> {
    let epochs = proof.sealed_epochs();
    let may_seal = seal_right::may_seal(client).await;

    let mut surveys = BTreeMap::new();
    let mut swapped = Vec::new();
    for contract in idle {
        for (meter, side) in sides(contract) {
            if let Entry::Vacant(entry) = surveys.entry((meter, side.sign)) {
                entry.insert(side.survey(client, meter, &epochs).await);
            }
        }

        let is_reversed = sides(contract).map(|(meter, side)| {
            let survey = surveys[&(meter, side.sign)].as_ref();
            survey.map(|survey| side.looks_reversed(survey))
        });
        // A party can't read the other's meter. Replacing the contract is then the safer advice, because the
        // other party must approve that.
        let finding = match is_reversed {
            [Some(true), Some(true)] => {
                "its seller never had a surplus, and its buyer mostly fed in, so the two are probably swapped"
            }
            [Some(true), None] => {
                "its seller never had a surplus, and its buyer's values can't be read, so the two may be swapped"
            }
            [None, Some(true)] => {
                "its buyer mostly fed in, and its seller's values can't be read, so the two may be swapped"
            }
            _ => continue,
        };
        swapped.push(Suspect { contract, finding });
    }

    let mut sentences = Vec::new();
    if !swapped.is_empty() {
        sentences = swapped_parties::advice(client, proof, &swapped).await;
    }

    // The meters of a swapped contract are probably right, whichever other contracts they have.
    let mut explained = BTreeSet::new();
    for (meter, _) in swapped.iter().flat_map(|suspect| sides(suspect.contract)) {
        explained.extend([(meter, SELLER.sign), (meter, BUYER.sign)]);
    }
    for (meter, side) in idle.iter().flat_map(|contract| sides(contract)) {
        let Some(survey) = &surveys[&(meter, side.sign)] else {
            continue;
        };
        let is_first_mention = explained.insert((meter, side.sign));
        if is_first_mention && survey.has_values && !survey.was_ever_right {
            sentences.push(side.explain(meter, &survey.wrong, may_seal, proof.genesis.epoch_ms));
        }
    }
    sentences
}

/// The seller and the buyer.
fn sides(contract: &ContractFields) -> [(&str, &'static Side); 2] {
    match contract.direction.as_str() {
        "to" => [(&contract.asset, &SELLER), (&contract.partner, &BUYER)],
        _ => [(&contract.partner, &SELLER), (&contract.asset, &BUYER)],
    }
}

/// Whether a PPA has delivered a surplus of this meter at any time. A firm one needs none.
async fn has_sold(client: &Client, meter: &str) -> Option<bool> {
    let all = ppas::of(client, Some(meter)).await.ok()?;
    Some(all.iter().any(|ppa| {
        let fields = &ppa.current.fields;
        ppa.roles()[0] == meter && fields.delivery != "firm" && fields.balanced.0 != 0
    }))
}

impl Side {
    /// A house may sell although it mostly draws energy, so any surplus clears a seller. For a buyer the sum
    /// decides, because a plant that was named as the buyer still draws a little at night.
    fn looks_reversed(&self, survey: &Survey) -> bool {
        let is_cleared = self.sign == SELLER.sign && survey.was_ever_right;
        survey.net_wh < 0 && !is_cleared
    }

    /// `None` if the meter can't be read. A group has no values.
    async fn survey(&self, client: &Client, meter: &str, mut epochs: &[u64]) -> Option<Survey> {
        let mut survey = Survey::default();
        while !epochs.is_empty() {
            let asked = &epochs[..epochs.len().min(MAX_EPOCHS_PER_READ)];
            let request = Metered::new(vec![meter.to_owned()], asked.to_vec());
            let found = client.fetch(0, &request).await.ok()?;
            if found.is_empty() {
                return None;
            }
            // A node may answer only for the first epochs.
            epochs = epochs.get(found.len()..)?;

            for metered in found {
                let mut totals = Totals::new();
                for statement in metered.statements {
                    let total = totals.entry(statement.label.to_string()).or_default();
                    *total = total.checked_add(statement.drawn.checked_mul(self.sign)?)?;
                }

                let net_wh: i128 = totals.values().copied().map(i128::from).sum();
                survey.has_values |= !totals.is_empty();
                survey.was_ever_right |= net_wh > 0;
                survey.net_wh += net_wh;
                if totals.values().any(|total| *total < 0) {
                    survey.wrong.insert(metered.epoch, totals);
                }
            }
        }

        // A roof may get a new buyer in a month without any surplus.
        if self.sign == SELLER.sign && !survey.was_ever_right {
            survey.was_ever_right = has_sold(client, meter).await?;
        }
        Some(survey)
    }

    fn explain(&self, meter: &str, wrong: &BTreeMap<u64, Totals>, may_seal: bool, epoch_ms: u64) -> String {
        let finding = format!("The meter {} {}", quoted_id(meter), self.finding);
        let (Some(first), Some(last)) = (wrong.keys().next(), wrong.keys().next_back()) else {
            return format!("{finding}, because all its values are 0");
        };
        let finding = format!("{finding}, because {}. {}", self.cause, self.mistake);

        if wrong.len() > MAX_BOOKED_BY_HAND {
            return format!(
                "{finding}, run `gridseal import {} {}`, and import its files again with --flow {}",
                shell_option("clear", meter),
                epoch_text::period_options(*first, *last, epoch_ms),
                self.right_flow
            );
        }

        let mut commands = Vec::new();
        for (epoch, totals) in wrong {
            let corrections = self.corrections(totals);
            for (place, correction) in corrections.iter().enumerate() {
                let mut options = format!("{correction} --at {}", epoch_text::start(*epoch, epoch_ms));
                if may_seal && place + 1 == corrections.len() {
                    options += " --seal";
                }
                commands.push(format!("`{}`", command_line("book", &[meter], &options)));
            }
        }
        format!("{finding}, run {}, and bill again", commands.join(" and "))
    }

    /// The options of each `book` that is needed to turn an epoch's wrong values round.
    fn corrections(&self, totals: &Totals) -> Vec<String> {
        // The user has then booked the right value already, and only the wrong one must go.
        let has_right_value = totals.values().any(|total| *total > 0);
        let wrong = Vec::from_iter(totals.iter().filter(|(_, total)| **total < 0));

        let mut corrections = Vec::new();
        for (label, total) in &wrong {
            let zero = format!("--{} 0kWh", self.wrong_flow);
            let kwh = short_decimal(-i128::from(**total), 3, 0);
            let right = format!("--{} {kwh}kWh", self.right_flow);

            if wrong.len() == 1 && *label == self.wrong_label {
                corrections.push(zero);
                if !has_right_value {
                    corrections.push(right);
                }
            } else {
                // Under another label, the value would count twice once its source sends it again.
                let value = if has_right_value { zero } else { right };
                corrections.push(format!("{value} {}", shell_option("label", label)));
            }
        }
        corrections
    }
}
