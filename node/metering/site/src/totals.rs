//! Splits the energy between accepted readings among epochs, in proportion to time.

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
