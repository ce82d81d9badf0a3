//! How far a register can rise between two readings.

use crate::entry::{DAY_MS, Entry, HOUR_MS, Reading};

/// Added to an interval when its power is judged, because a value may be a little older than its message.
const SLACK_MS: i64 = 60_000;
/// A value that is shown repeatedly may be this old, even if the register has never stood still for so long
/// before.
const LONGEST_REFRESH_MS: i64 = 2 * HOUR_MS;

/// What makes a rise plausible.
#[derive(Clone, Copy)]
pub(crate) struct Limit {
    max_watts: i128,
    /// Readings that are further apart are not connected.
    longest_gap_ms: i64,
}

impl Limit {
    pub(crate) const ANY_RISE: Self = Self::of_file(i128::MAX);

    /// If a live meter seems to have been silent for over a year, one of its dates is probably wrong.
    pub(crate) const fn live(max_watts: i128) -> Self {
        Self {
            max_watts,
            longest_gap_ms: 366 * DAY_MS,
        }
    }

    /// A file may well have only one reading a year.
    pub(crate) const fn of_file(max_watts: i128) -> Self {
        Self {
            max_watts,
            longest_gap_ms: i64::MAX,
        }
    }

    /// Whether a register can advance this far. One step of its resolution says nothing about the power.
    pub(crate) fn allows(self, from: i128, to: i128, within_ms: i64) -> bool {
        let max = self.max_watts.saturating_mul((within_ms + SLACK_MS).into());
        let fits = |unit: i128| (to - from - unit) * i128::from(HOUR_MS) <= max;
        let is_coarse = |unit: i128| fits(unit) && from % unit == 0 && to % unit == 0;
        within_ms <= self.longest_gap_ms && (fits(0) || [1_000, 100, 10].into_iter().any(is_coarse))
    }
}

/// Whether the rise that ends a standstill is too large to have flowed since its `last` reading, so that it
/// must be spread over the standstill. `allowance` is the part of the rise that has another explanation, such
/// as a coarse resolution.
pub fn catches_up(last: &Reading, next: &Reading, max_watts: u64, allowance: i128) -> bool {
    (next.value - last.value - allowance) * i128::from(HOUR_MS)
        > i128::from(max_watts) * i128::from(next.time_ms - last.time_ms)
}

/// For each reading, the earliest time at which the register may have had its value. The next rise is judged
/// from that time.
///
/// Many devices refresh their register less often than they report it. So a repeated value may be as old as
/// its first reading, and once a register has taken a step that only this explains, any of its values may be
/// as old as that one was.
pub(crate) fn earliest_times<T>(entries: &[Entry<T>], limit: Limit) -> Vec<i64> {
    let mut since_ms = Vec::with_capacity(entries.len());
    // The time of the last reading that wasn't delayed.
    let mut dated_ms = entries.first().map_or(0, |first| first.time_ms);
    // When the current value was first read, and how long before that it may have appeared.
    let mut first_ms = dated_ms;
    let mut unseen_ms = 0;
    // The greatest age of a repeated value. Without this bound, a long idle time would excuse any jump.
    let mut longest_ms = LONGEST_REFRESH_MS;
    // The age that any value may have, since the register has proved to be refreshed so rarely.
    let mut refresh_ms = 0;
    for (place, entry) in entries.iter().enumerate() {
        let before_ms = dated_ms;
        if !entry.is_delayed {
            dated_ms = entry.time_ms;
        }
        if let Some(before) = entries[..place]
            .last()
            .filter(|before| before.value != entry.value)
        {
            let fits = |from_ms: i64| limit.allows(before.value, entry.value, entry.time_ms - from_ms);
            if first_ms < before_ms && !fits(before_ms) && fits(since_ms[place - 1]) {
                refresh_ms = (before_ms - first_ms).max(refresh_ms).min(HOUR_MS);
            }
            longest_ms = LONGEST_REFRESH_MS.max(2 * (dated_ms - first_ms));
            first_ms = dated_ms;
            unseen_ms = (dated_ms - before_ms).min(HOUR_MS);
        }
        // A 0 is the commonest false value, and the rise from it to the true one must not pass for energy.
        let shown_ms = if entry.value == 0 || first_ms == dated_ms {
            dated_ms
        } else {
            (first_ms - unseen_ms).max(dated_ms - longest_ms)
        };
        since_ms.push(shown_ms.min(dated_ms - refresh_ms));
    }
    since_ms
}
