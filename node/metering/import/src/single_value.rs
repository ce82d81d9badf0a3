//! Decides which of a meter's values a new one replaces. No I/O.

use meters::Flow;
use meters::overlap::Channel;

use crate::cli::Failure;
use crate::cli::import::lookup::{Stored, Total};
use crate::cli::ppa::wording::kwh;

/// A meter's energy in one epoch and direction.
#[derive(Clone, Copy)]
pub(super) struct Value {
    pub(super) flow: Flow,
    pub(super) watt_hours: i64,
}

impl Value {
    fn of(total: &Total) -> Value {
        Value {
            flow: flow_of(total).unwrap_or(Flow::Drawn),
            watt_hours: total.drawn.abs(),
        }
    }

    /// The energy as the ledger has it, where feed-in is negative.
    pub(super) fn drawn(self) -> i64 {
        match self.flow {
            Flow::Drawn => self.watt_hours,
            Flow::FedIn => -self.watt_hours,
        }
    }

    /// Meter files use these labels too, so a later import corrects the value. A forwarder's labels would
    /// pass for its totals.
    fn default_label(self) -> &'static str {
        match self.flow {
            Flow::Drawn => "consumption",
            Flow::FedIn => "feed-in",
        }
    }

    pub(super) fn describe(self) -> String {
        match self.flow {
            Flow::Drawn => format!("{} drawn", kwh(self.watt_hours)),
            Flow::FedIn => format!("{} fed in", kwh(self.watt_hours)),
        }
    }
}

/// A total's direction. A 0 has that of the value that it replaced, or else the one that its label names.
fn flow_of(total: &Total) -> Option<Flow> {
    let channel = Channel::labelled(&total.label);
    [Flow::Drawn, Flow::FedIn]
        .into_iter()
        .find(|flow| channel.measures(total.last_energy(), *flow))
}

fn describe(totals: &[&Total]) -> String {
    let one = |total: &&Total| {
        let value = Value::of(total);
        if total.label == value.default_label() && totals.len() == 1 {
            return value.describe();
        }
        format!("{} under the label {:?}", value.describe(), total.label)
    };
    Vec::from_iter(totals.iter().map(one)).join(" and ")
}

/// How to book a value.
pub(super) struct Plan<'a> {
    pub(super) value: Value,
    pub(super) label: &'a str,
    pub(super) replaced: Option<&'a Total>,
    stored: &'a Stored,
}

impl<'a> Plan<'a> {
    /// Fails if the user has named no label, and it isn't clear which one is meant.
    pub(super) fn new(value: Value, label: Option<&'a str>, stored: &'a Stored) -> Result<Self, Failure> {
        let label = match label {
            Some(label) => label,
            None => choose_label(value, stored)?,
        };
        Ok(Plan {
            value,
            label,
            replaced: stored.totals.iter().find(|total| total.label == label),
            stored,
        })
    }

    /// The grams of CO2 with which the value keeps the intensity of the one that it corrects.
    pub(super) fn co2(&self) -> Option<i64> {
        let old = self
            .replaced
            .filter(|old| flow_of(old) == Some(self.value.flow))?;
        let grams =
            (i128::from(old.co2) * i128::from(self.value.watt_hours)).checked_div(old.drawn.into())?;
        grams.try_into().ok()
    }

    /// The marks that declare the value as measured, together with the zeros that `import --clear` has left
    /// in its direction.
    pub(super) fn marks(&self) -> Vec<String> {
        let mut estimates = self.stored.estimates.clone();
        estimates.add(
            self.label,
            self.value.drawn() - self.replaced.map_or(0, |old| old.drawn),
        );

        let mut marks = Vec::from_iter(estimates.mark(self.label, false));
        for total in &self.stored.totals {
            if self.stored.is_cleared(total) && flow_of(total).is_none_or(|flow| flow == self.value.flow) {
                marks.extend(estimates.mark(&total.label, false));
            }
        }
        marks
    }

    /// Sentences on the replaced value, and on the energy that stays beside the new one.
    pub(super) fn effects(&self) -> Vec<String> {
        let mut sentences = Vec::from_iter(
            self.replaced
                .map(|old| format!("It replaces {}.", describe(&[old]))),
        );

        let kept = self
            .stored
            .totals
            .iter()
            .filter(|total| total.drawn != 0 && total.label != self.label);
        let (added, opposite): (Vec<_>, Vec<_>) =
            kept.partition(|total| flow_of(total) == Some(self.value.flow));
        if !added.is_empty() {
            sentences.push(format!("It adds to {}.", describe(&added)));
        }
        if !opposite.is_empty() {
            sentences.push(format!("The meter also has {}.", describe(&opposite)));
        }
        sentences
    }
}

fn choose_label(value: Value, stored: &Stored) -> Result<&str, Failure> {
    let same_direction = stored
        .totals
        .iter()
        .filter(|total| flow_of(total) == Some(value.flow));
    let (zeros, rivals): (Vec<_>, Vec<_>) = same_direction.partition(|total| total.drawn == 0);
    if rivals.len() > 1 {
        return Err(Failure::Refused(format!(
            "nothing was booked, because the meter has several values in this epoch: {}. Name the one to replace with --label LABEL",
            describe(&rivals)
        )));
    }
    if let Some(total) = rivals.first().or(zeros.last()) {
        return Ok(&total.label);
    }

    // A label has only one total, so using it would erase the energy of the other direction.
    let label = value.default_label();
    match stored
        .totals
        .iter()
        .find(|total| total.label == label && total.drawn != 0)
    {
        None => Ok(label),
        Some(total) => Err(Failure::Refused(format!(
            "nothing was booked, because the meter has {}. Replace that with --label {label}, or name another label to keep both",
            describe(&[total])
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(flow: Flow, watt_hours: i64) -> Value {
        Value { flow, watt_hours }
    }

    fn sum(stored: &Stored, flow: Flow) -> i64 {
        let sign = value(flow, 1).drawn();
        stored
            .totals
            .iter()
            .map(|total| (sign * total.drawn).max(0))
            .sum()
    }

    #[test]
    fn whatever_is_stored_the_direction_gets_exactly_the_value_and_the_other_stays() {
        const HISTORIES: [&[i64]; 6] = [&[], &[0], &[30], &[-40], &[50, -50], &[-60, 60]];
        let mut booked = 0;
        for case in 0..6 * 6 * 6 {
            for (flow, other) in [(Flow::Drawn, Flow::FedIn), (Flow::FedIn, Flow::Drawn)] {
                let mut stored = Stored::default();
                for (label, place) in [("consumption", 1), ("feed-in", 6), ("meter", 36)] {
                    for drawn in HISTORIES[case / place % 6] {
                        stored.add(label, *drawn, 0);
                    }
                }
                let kept = sum(&stored, other);
                let Ok(plan) = Plan::new(value(flow, 7), None, &stored) else {
                    continue;
                };

                let difference = plan.value.drawn() - plan.replaced.map_or(0, |old| old.drawn);
                let label = plan.label.to_owned();
                stored.add(&label, difference, 0);
                assert_eq!([sum(&stored, flow), sum(&stored, other)], [7, kept], "{case}");
                booked += 1;
            }
        }
        assert!(booked > 350, "{booked}");
    }

    #[test]
    fn an_import_knows_the_default_labels_and_their_directions() {
        for flow in [Flow::Drawn, Flow::FedIn] {
            let channel = Channel::labelled(value(flow, 0).default_label());
            assert!(channel.has_usual_label() && channel.measures(0, flow));
        }
    }

    #[test]
    fn a_correction_keeps_the_co2_intensity_and_confirms_an_estimate() {
        let mut stored = Stored::default();
        stored.add("pv", -1000, -40);
        stored.add("estimated#1 pv", 0, 0);
        let plan = |watt_hours| Plan::new(value(Flow::FedIn, watt_hours), None, &stored).expect("one value");

        assert_eq!(plan(1500).co2(), Some(60));
        assert_eq!(plan(1000).marks(), ["measured#2 pv"]);
    }
}
