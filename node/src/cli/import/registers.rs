//! Keeps imported values from repeating the energy that a meter's register readings (`metering.updateReading`, `gridseal forward`) book.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use ledger::model::flow::Flow;
use ledger::model::statement::LABELS_OF_READINGS;
use meters::overlap::Channel;

use super::super::Failure;
use super::lookup::{Lookup, Stored, Total};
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

/// The default labels of `gridseal forward`.
const FORWARDED: [&str; 2] = ["drawn", "fed-in"];

/// The epochs in which a window replaces energy that may have been spread over a gap.
///
/// If the files put more energy into a part of that gap, the rest of the gap still has that energy too.
pub(super) struct Spreads {
    /// The labels of `--replace-label`, which may be a forwarder's.
    replaced: Vec<String>,
    /// By meter and the sign of the energy.
    found: BTreeMap<(usize, i64), Spread>,
}

#[derive(Default)]
struct Spread {
    /// Each epoch with the energy of its part, and whether that is an estimate.
    epochs: Vec<(u64, i64, bool)>,
    /// The watt-hours by which the files exceed the parts that they replace.
    excess: i128,
}

impl Spreads {
    pub(super) fn new(replaced: &[String]) -> Self {
        Spreads {
            replaced: replaced.to_vec(),
            found: BTreeMap::new(),
        }
    }

    /// The totals with this sign that come from a register. A grid operator's estimates don't, and may be corrected one by one.
    fn parts<'s>(&self, stored: &'s Stored, sign: i64) -> Vec<&'s Total> {
        let is_part = |total: &&Total| {
            let may_be_forwarded =
                FORWARDED.contains(&total.label.as_str()) || self.replaced.contains(&total.label);
            total.drawn.signum() == sign
                && (is_their_label(&total.label) || may_be_forwarded && stored.estimates.has(&total.label))
        };
        stored.totals.iter().filter(is_part).collect()
    }

    /// Records an epoch's parts. `excess_over` says how much more the replacement of one has.
    pub(super) fn add(&mut self, entry: &Entry, stored: &Stored, excess_over: impl Fn(&Total) -> i64) {
        for sign in [1, -1] {
            let parts = self.parts(stored, sign);
            if let Some(part) = parts.into_iter().max_by_key(|part| excess_over(part).abs()) {
                let spread = self.found.entry((entry.meter, sign)).or_default();
                spread
                    .epochs
                    .push((entry.epoch, part.drawn, stored.estimates.has(&part.label)));
                spread.excess += i128::from(excess_over(part));
            }
        }
    }

    /// Finds a meter with an excess, and an adjoining epoch that keeps its part. The import covers the epochs of `other_windows` separately.
    pub(super) async fn find_cut(
        &self,
        lookup: &Lookup<'_>,
        window: &Window,
        other_windows: &[&RangeInclusive<u64>],
    ) -> Result<Option<(usize, u64, i128)>, Failure> {
        // Rounding the files' values can add one watt-hour.
        for ((meter, sign), spread) in self.found.iter().filter(|(_, spread)| spread.excess > 1) {
            let adjoining = spread.epochs.iter().flat_map(|&(epoch, drawn, is_estimate)| {
                [epoch.saturating_sub(1), epoch + 1].map(|next| (next, drawn, is_estimate))
            });
            for (epoch, drawn, is_estimate) in adjoining {
                let place = window
                    .entries
                    .binary_search_by_key(&(epoch, *meter), |entry| (entry.epoch, entry.meter));
                let is_imported = place.is_ok() || other_windows.iter().any(|other| other.contains(&epoch));
                if is_imported {
                    continue;
                }
                let stored = lookup.read_journal(*meter, epoch).await?;
                // The ledger doesn't mark a short gap, which shows only in its equal parts.
                let shares_gap = |part: &Total| {
                    is_estimate && stored.estimates.has(&part.label) || part.drawn.abs_diff(drawn) <= 1
                };
                if self.parts(&stored, *sign).into_iter().any(shares_gap) {
                    return Ok(Some((*meter, epoch, spread.excess)));
                }
            }
        }
        Ok(None)
    }
}
