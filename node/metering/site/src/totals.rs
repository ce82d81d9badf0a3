//! Splits the energy between accepted readings among epochs, in proportion to time.

use std::collections::BTreeSet;
use std::ops::Range;

use counter::{Link, Reading};
use serde::{Deserialize, Serialize};

/// A register's energy in one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Total {
    /// Watt-hours, negative for feed-in.
    pub drawn: i64,
    /// Whether some of it may belong to another epoch, or may be missing.
    pub is_estimate: bool,
}

impl Total {
    /// Replaces a total whose readings were retracted.
    pub(crate) const RETRACTED: Total = Total {
        drawn: 0,
        is_estimate: true,
    };
}

/// The longest interval that is no gap: an epoch, and a tenth for a device that reports a little late.
pub(crate) fn longest_interval_ms(epoch_ms: i64) -> i64 {
    epoch_ms + epoch_ms / 10
}

/// The totals of some epochs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Totals {
    /// In order of their epochs.
    pub(crate) by_epoch: Vec<(i64, Total)>,
    /// The epochs that lack the energy of a step which wasn't counted. A bill would take the rest for the
    /// whole, whereas it stops at an epoch without a total.
    pub(crate) incomplete: BTreeSet<i64>,
}

impl Totals {
    /// The totals of those `epochs` that the readings cover.
    pub(crate) fn of(readings: &[Reading], epochs: Range<i64>, epoch_ms: i64, is_fed_in: bool) -> Totals {
        let mut by_epoch = by_epoch(readings, epoch_ms, is_fed_in);
        by_epoch.retain(|(epoch, _)| epochs.contains(epoch));

        let mut incomplete = BTreeSet::new();
        for [from, to] in readings.array_windows().filter(|[_, to]| to.link == Link::Start) {
            let first = from.time_ms.div_euclid(epoch_ms);
            let last = (to.time_ms - 1).div_euclid(epoch_ms);
            for epoch in [first, last] {
                let lost_ms = to.time_ms.min((epoch + 1) * epoch_ms) - from.time_ms.max(epoch * epoch_ms);

                // A quick restart loses next to nothing, but a rise may be real energy of any size.
                if to.value > from.value || lost_ms > epoch_ms / 10 {
                    incomplete.insert(epoch);
                }
            }
        }
        Totals { by_epoch, incomplete }
    }

    /// Adds those of later epochs.
    pub(crate) fn append(&mut self, later: Totals) {
        self.by_epoch.extend(later.by_epoch);
        self.incomplete.extend(later.incomplete);
    }
}

/// The totals of the epochs that the readings cover wholly or in part, in order. They add up to the
/// stretches' advance exactly.
pub(crate) fn by_epoch(readings: &[Reading], epoch_ms: i64, is_fed_in: bool) -> Vec<(i64, Total)> {
    let sign = if is_fed_in { -1 } else { 1 };
    // Each epoch with its energy, and the milliseconds for which that is certain.
    let mut sums: Vec<(i64, i128, i64)> = Vec::new();
    for [from, to] in readings.array_windows().filter(|[_, to]| to.link != Link::Start) {
        let advance = to.value - from.value;
        let length_ms = to.time_ms - from.time_ms;
        let first = from.time_ms.div_euclid(epoch_ms);
        let last = (to.time_ms - 1).div_euclid(epoch_ms);
        let is_regular =
            to.link == Link::Direct && (advance == 0 || length_ms <= longest_interval_ms(epoch_ms));
        let is_certain =
            !from.is_delayed && !to.is_delayed && to.link != Link::StillZero && (first == last || is_regular);
        let until = |time_ms: i64| advance * i128::from(time_ms - from.time_ms) / i128::from(length_ms);
        for epoch in first..=last {
            let start = from.time_ms.max(epoch * epoch_ms);
            let end = to.time_ms.min((epoch + 1) * epoch_ms);
            let (_, energy, certain_ms) = sums.pop_if(|sum| sum.0 == epoch).unwrap_or_default();
            sums.push((
                epoch,
                energy + until(end) - until(start),
                certain_ms + if is_certain { end - start } else { 0 },
            ));
        }
    }
    let total = |(epoch, energy, certain_ms)| {
        let drawn = sign * i64::try_from(energy).unwrap_or(i64::MAX);
        (
            epoch,
            Total {
                drawn,
                is_estimate: certain_ms < epoch_ms,
            },
        )
    };
    sums.into_iter().map(total).collect()
}
