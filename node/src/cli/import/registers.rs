//! Keeps imported values from repeating the energy that a meter's register readings (`metering.updateReading`) book.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use ledger::model::flow::Flow;
use ledger::model::statement::LABELS_OF_READINGS;
use meters::overlap::Channel;

use super::super::Failure;
use super::lookup::{Lookup, Stored};
use super::window::{Entry, Window};

/// Whether register readings are booked under this label.
pub(super) fn is_their_label(label: &str) -> bool {
    LABELS_OF_READINGS.iter().any(|theirs| theirs.as_str() == label)
}

/// The mark of a value; `None` if the user declared it to be other energy, or its direction is unknown.
pub(super) fn flow_of(channel: &Channel, drawn: i64) -> Option<Flow> {
    let measures = |flow| !channel.is_separate && channel.measures(drawn, flow);
    match [meters::Flow::Drawn, meters::Flow::FedIn].map(measures) {
        [true, true] => Some(Flow::Net),
        [true, false] => Some(Flow::Drawn),
        [false, true] => Some(Flow::FedIn),
        [false, false] => None,
    }
}

/// The label and energy of the part that an epoch has of a reading after a long gap.
pub(super) fn spread_part(stored: &Stored) -> Option<(&str, i64)> {
    let mut totals = stored.totals.iter();
    let part = totals.find(|total| is_their_label(&total.label) && stored.estimates.has(&total.label))?;
    Some((&part.label, part.drawn))
}

/// The epochs in which a window meets readings that were spread over a long gap, by meter.
///
/// If the files put more energy into a part of that gap, the rest of the gap still has that energy too.
#[derive(Default)]
pub(super) struct Spreads(BTreeMap<usize, Spread>);

#[derive(Default)]
struct Spread {
    epochs: Vec<u64>,
    /// The watt-hours by which the files exceed the parts that they replace.
    excess: i128,
}

impl Spreads {
    /// Records an epoch with a spread part, and how much more its replacement has.
    pub(super) fn add(&mut self, entry: &Entry, excess: i64) {
        let spread = self.0.entry(entry.meter).or_default();
        spread.epochs.push(entry.epoch);
        spread.excess += i128::from(excess);
    }

    /// Finds a meter with an excess, and an adjoining epoch that keeps its part. The import covers the epochs of `other_windows` separately.
    pub(super) async fn find_cut(
        &self,
        lookup: &Lookup<'_>,
        window: &Window,
        other_windows: &[&RangeInclusive<u64>],
    ) -> Result<Option<(usize, u64, i128)>, Failure> {
        // Rounding the files' values can add one watt-hour.
        for (meter, spread) in self.0.iter().filter(|(_, spread)| spread.excess > 1) {
            let adjoining = spread
                .epochs
                .iter()
                .flat_map(|epoch| [epoch.saturating_sub(1), epoch + 1]);
            for epoch in adjoining {
                let place = window
                    .entries
                    .binary_search_by_key(&(epoch, *meter), |entry| (entry.epoch, entry.meter));
                let is_imported = place.is_ok() || other_windows.iter().any(|other| other.contains(&epoch));
                if !is_imported && spread_part(&lookup.read_journal(*meter, epoch).await?).is_some() {
                    return Ok(Some((*meter, epoch, spread.excess)));
                }
            }
        }
        Ok(None)
    }
}
