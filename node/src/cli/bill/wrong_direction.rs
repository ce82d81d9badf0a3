//! Says how to turn round a few values that were booked by hand in the wrong direction. The node's remedy is
//! for those that came from a file.

use std::collections::BTreeMap;

use causes::{Command, Remedy, Report};
use formatting::short_decimal;
use proofs::bill::{Cause, Kind, Proof};
use proofs::epoch_text;
use protocol::request::balancing::Metered;
use session::Session;
use session::{ppas, seal_right};

/// The most epochs that `balancing.metered` takes.
const MAX_EPOCHS_PER_READ: usize = 64;
/// The values of more epochs than this have come from a file, and are corrected with one.
const MAX_BOOKED_BY_HAND: usize = 3;

/// What a PPA needs of a meter.
struct Side {
    /// The sign of the watt-hours drawn that it needs.
    sign: i64,
    mistake: &'static str,
    right_flow: &'static str,
    wrong_flow: &'static str,
    /// The label that `book` gives a value of the wrong direction.
    wrong_label: &'static str,
}

const SELLER: Side = Side {
    sign: -1,
    mistake: "If the drawn energy was really fed in",
    right_flow: "fed-in",
    wrong_flow: "drawn",
    wrong_label: "consumption",
};

const BUYER: Side = Side {
    sign: 1,
    mistake: "If the energy that it fed in was really drawn",
    right_flow: "drawn",
    wrong_flow: "fed-in",
    wrong_label: "feed-in",
};

/// A meter's watt-hours in one epoch, by label. They are positive in the direction that the PPA needs.
type Totals = BTreeMap<String, i64>;

/// Gives the causes of the proof's own period the commands of `book`, where a few of those will do.
pub(super) async fn add_commands(client: &Session, proof: &Proof, reports: &mut [Report]) {
    for cause in proof
        .causes()
        .iter()
        .filter(|cause| cause.kind == Kind::WrongDirection)
    {
        let facts = Report::of(cause, "").facts;
        let is_about = |report: &&mut Report| report.name == cause.kind.name() && report.facts == facts;
        if let Some(report) = reports.iter_mut().find(is_about)
            && let Some(remedy) = remedy(client, proof, cause).await
        {
            report.remedies = vec![remedy];
        }
    }
}

/// `None` if there are too many values, or if they can't be read.
async fn remedy(client: &Session, proof: &Proof, cause: &Cause) -> Option<Remedy> {
    let meter = cause.meter.as_ref()?.as_str();
    let contract = cause.contract.as_ref()?.as_str();
    let known = ppas::of(client, Some(proof.asset.as_str())).await.ok()?;
    let ppa = known.iter().find(|ppa| ppa.id() == contract)?;
    let side = if ppa.roles()[0] == meter { SELLER } else { BUYER };

    let span = cause.epochs?;
    let mut epochs = proof.sealed_epochs();
    epochs.retain(|epoch| (span.first..=span.last).contains(epoch));
    let wrong = side.wrong_values(client, meter, epochs).await?;
    if wrong.is_empty() || wrong.len() > MAX_BOOKED_BY_HAND {
        return None;
    }

    let may_seal = seal_right::may_seal(client).await;
    let mut remedy = Remedy::new(format!("{}, run", side.mistake));
    for (epoch, totals) in wrong {
        let book = Command::new("book").operand(meter);
        let book = book.option("at", epoch_text::start(epoch, proof.genesis.epoch_ms));

        let mut commands = side.corrections(&book, &totals);
        if may_seal && let Some(last) = commands.pop() {
            commands.push(last.flag("seal"));
        }
        remedy.commands.extend(commands);
    }
    Some(remedy)
}

impl Side {
    /// Those of the epochs that have energy in the wrong direction; `None` if one request doesn't get them all.
    async fn wrong_values(
        &self,
        client: &Session,
        meter: &str,
        epochs: Vec<u64>,
    ) -> Option<BTreeMap<u64, Totals>> {
        let asked = epochs.len();
        if asked > MAX_EPOCHS_PER_READ {
            return None;
        }
        let found = client
            .fetch(0, &Metered::new(vec![meter.to_owned()], epochs))
            .await
            .ok()?;
        if found.len() < asked {
            return None;
        }

        let mut wrong = BTreeMap::new();
        for metered in found {
            let mut totals = Totals::new();
            for statement in metered.statements {
                let total = totals.entry(statement.label.to_string()).or_default();
                *total = total.checked_add(statement.drawn.checked_mul(self.sign)?)?;
            }
            if totals.values().any(|total| *total < 0) {
                wrong.insert(metered.epoch, totals);
            }
        }
        Some(wrong)
    }

    /// Completes `book` to each command that is needed to turn an epoch's wrong values round.
    fn corrections(&self, book: &Command, totals: &Totals) -> Vec<Command> {
        // The user has then booked the right value already, and only the wrong one must go.
        let has_right_value = totals.values().any(|total| *total > 0);
        let wrong = Vec::from_iter(totals.iter().filter(|(_, total)| **total < 0));

        let mut corrections = Vec::new();
        for (label, total) in &wrong {
            let zero = book.clone().option(self.wrong_flow, "0kWh");
            let kwh = short_decimal(-i128::from(**total), 3, 0);
            let right = book.clone().option(self.right_flow, kwh + "kWh");

            if wrong.len() == 1 && *label == self.wrong_label {
                corrections.push(zero);
                if !has_right_value {
                    corrections.push(right);
                }
            } else {
                // Under another label, the value would count twice once its source sends it again.
                let value = if has_right_value { zero } else { right };
                corrections.push(value.option("label", label));
            }
        }
        corrections
    }
}
