//! Decides which of a meter's values a single new one replaces.

use meters::Flow;
use meters::overlap::Channel;

use crate::stored::{Stored, Total};

/// A meter's energy in one epoch and direction.
#[derive(Clone, Copy)]
pub struct Value {
    /// The direction.
    pub flow: Flow,
    /// The energy, without a sign.
    pub watt_hours: i64,
}

impl Value {
    /// The direction and energy of a total.
    pub fn of(total: &Total) -> Value {
        Value {
            flow: flow_of(total).unwrap_or(Flow::Drawn),
            watt_hours: total.drawn.abs(),
        }
    }

    /// The energy as the ledger has it, where feed-in is negative.
    pub fn drawn(self) -> i64 {
        match self.flow {
            Flow::Drawn => self.watt_hours,
            Flow::FedIn => -self.watt_hours,
        }
    }

    /// Meter files use these labels too, so a later import can correct the value. A forwarder's labels would
    /// pass for its totals.
    pub fn default_label(self) -> &'static str {
        match self.flow {
            Flow::Drawn => "consumption",
            Flow::FedIn => "feed-in",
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

/// Why a value without a label can't be booked.
#[derive(Debug)]
pub enum NeedsLabel<'a> {
    /// The meter has several values in that direction.
    Several(Vec<&'a Total>),
    /// The default label has energy of the other direction.
    Taken(&'a Total),
}

/// How to book a value.
pub struct Plan<'a> {
    /// The value.
    pub value: Value,
    /// The label to book it under.
    pub label: &'a str,
    /// The total that this label has.
    pub replaced: Option<&'a Total>,
    stored: &'a Stored,
}

impl<'a> Plan<'a> {
    /// Plans a value under this label, or else under the one that it corrects.
    ///
    /// # Errors
    /// If the user has named no label, and it isn't clear which one is meant.
    pub fn new(value: Value, label: Option<&'a str>, stored: &'a Stored) -> Result<Self, NeedsLabel<'a>> {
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
    pub fn co2(&self) -> Option<i64> {
        let old = self
            .replaced
            .filter(|old| flow_of(old) == Some(self.value.flow))?;
        let grams =
            (i128::from(old.co2) * i128::from(self.value.watt_hours)).checked_div(old.drawn.into())?;
        grams.try_into().ok()
    }

    /// The marks that declare the value as measured, together with the zeros that `import --clear` has left
    /// in its direction.
    pub fn marks(&self) -> Vec<String> {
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

    /// The totals with energy that stay beside the new value: those in its direction, and the others.
    pub fn kept(&self) -> (Vec<&'a Total>, Vec<&'a Total>) {
        let totals = self.stored.totals.iter();
        let kept = totals.filter(|total| total.drawn != 0 && total.label != self.label);
        kept.partition(|total| flow_of(total) == Some(self.value.flow))
    }
}

fn choose_label(value: Value, stored: &Stored) -> Result<&str, NeedsLabel<'_>> {
    let same_direction = stored
        .totals
        .iter()
        .filter(|total| flow_of(total) == Some(value.flow));
    let (zeros, rivals): (Vec<_>, Vec<_>) = same_direction.partition(|total| total.drawn == 0);
    if rivals.len() > 1 {
        return Err(NeedsLabel::Several(rivals));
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
        Some(total) => Err(NeedsLabel::Taken(total)),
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
