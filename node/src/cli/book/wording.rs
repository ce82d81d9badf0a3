//! The sentences of `gridseal book` about values.

use causes::Failure;
use formatting::kwh;
use import::Total;
use import::single_value::{NeedsLabel, Plan, Value};
use meters::Flow;

pub(in crate::cli) fn value(value: Value) -> String {
    match value.flow {
        Flow::Drawn => format!("{} drawn", kwh(value.watt_hours)),
        Flow::FedIn => format!("{} fed in", kwh(value.watt_hours)),
    }
}

fn totals(totals: &[&Total]) -> String {
    let one = |total: &&Total| {
        let own = Value::of(total);
        if total.label == own.default_label() && totals.len() == 1 {
            return value(own);
        }
        format!("{} under the label {:?}", value(own), total.label)
    };
    Vec::from_iter(totals.iter().map(one)).join(" and ")
}

/// Sentences on the replaced value, and on the energy that stays beside the new one.
pub(in crate::cli) fn effects(plan: &Plan<'_>) -> Vec<String> {
    let mut sentences = Vec::from_iter(
        plan.replaced
            .map(|old| format!("It replaces {}.", totals(&[old]))),
    );

    let (added, opposite) = plan.kept();
    if !added.is_empty() {
        sentences.push(format!("It adds to {}.", totals(&added)));
    }
    if !opposite.is_empty() {
        sentences.push(format!("The meter also has {}.", totals(&opposite)));
    }
    sentences
}

pub(in crate::cli) fn refusal(why: NeedsLabel<'_>) -> Failure {
    Failure::refused(match why {
        NeedsLabel::Several(rivals) => format!(
            "nothing was booked, because the meter has several values in this epoch: {}. Name the one to replace with --label LABEL",
            totals(&rivals)
        ),
        NeedsLabel::Taken(total) => format!(
            "nothing was booked, because the meter has {}. Replace that with --label {}, or name another label to keep both",
            totals(&[total]),
            total.label
        ),
    })
}
