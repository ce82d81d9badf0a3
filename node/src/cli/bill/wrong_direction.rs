//! Says which side of an idle contract had no surplus or no need, and how to correct values that were booked
//! in the wrong direction.

use std::collections::BTreeMap;
use std::time::Duration;

use formatting::short_decimal;
use protocol::id_text::quoted_id;
use protocol::request::balancing::Metered;
use protocol::response::books::contract::ContractFields;

use crate::cli::printed_commands::{command_line, shell_option};
use crate::cli::support::seal_right;
use server::bill::Proof;
use server::client::Client;

/// The most epochs that `balancing.metered` takes.
const MAX_EPOCHS_PER_READ: usize = 64;
/// The values of more epochs than this have come from a file, and are corrected with one.
const MAX_BOOKED_BY_HAND: usize = 3;
/// The bill is complete without this advice, so it doesn't wait long for it.
const PATIENCE: Duration = Duration::from_secs(10);

/// The advice if no side is known to be the cause.
const CHECK_BOTH: &str = "If you expected a delivery, check that the seller fed in and the buyer drew energy in the same epoch. \
                          If you book a value in the other direction, also set the wrong one to 0, as with --drawn 0kWh";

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

/// The sentences that follow the list of these idle contracts.
pub(super) async fn advice(client: &Client, proof: &Proof, idle: &[&ContractFields]) -> String {
    let found = tokio::time::timeout(PATIENCE, findings(client, proof, idle)).await;
    match found {
        Ok(sentences) if !sentences.is_empty() => sentences.join(". "),
        _ => CHECK_BOTH.to_owned(),
    }
}

async fn findings(client: &Client, proof: &Proof, idle: &[&ContractFields]) -> Vec<String> {
    let epochs = proof.sealed_epochs();
    let may_seal = seal_right::may_seal(client).await;

    let mut sentences = Vec::new();
    let mut checked = Vec::new();
    for contract in idle {
        let (seller, buyer) = match contract.direction.as_str() {
            "to" => (&contract.asset, &contract.partner),
            _ => (&contract.partner, &contract.asset),
        };
        for (meter, side) in [(seller, &SELLER), (buyer, &BUYER)] {
            if checked.contains(&(meter, side.sign)) {
                continue;
            }
            checked.push((meter, side.sign));

            if let Some(wrong) = side.wrong_epochs(client, meter, &epochs).await {
                sentences.push(side.explain(meter, &wrong, may_seal));
            }
        }
    }
    sentences
}

impl Side {
    /// The epochs with energy in the wrong direction. `None` if the meter ever had what the contract needs,
    /// or can't be read, or has no values, like a group.
    async fn wrong_epochs(
        &self,
        client: &Client,
        meter: &str,
        mut epochs: &[u64],
    ) -> Option<BTreeMap<u64, Totals>> {
        let mut wrong = BTreeMap::new();
        let mut has_values = false;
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

                has_values |= !totals.is_empty();
                if totals.values().copied().map(i128::from).sum::<i128>() > 0 {
                    return None;
                }
                if totals.values().any(|total| *total < 0) {
                    wrong.insert(metered.epoch, totals);
                }
            }
        }
        has_values.then_some(wrong)
    }

    fn explain(&self, meter: &str, wrong: &BTreeMap<u64, Totals>, may_seal: bool) -> String {
        let finding = format!("The meter {} {}", quoted_id(meter), self.finding);
        let (Some(first), Some(last)) = (wrong.keys().next(), wrong.keys().next_back()) else {
            return format!("{finding}, because all its values are 0");
        };
        let finding = format!("{finding}, because {}. {}", self.cause, self.mistake);

        if wrong.len() > MAX_BOOKED_BY_HAND {
            return format!(
                "{finding}, run `gridseal import {} --from {first} --to {last}`, and import its files again with --flow {}",
                shell_option("clear", meter),
                self.right_flow
            );
        }

        let mut commands = Vec::new();
        for (epoch, totals) in wrong {
            let corrections = self.corrections(totals);
            for (place, correction) in corrections.iter().enumerate() {
                let mut options = format!("{correction} --at {epoch}");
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
