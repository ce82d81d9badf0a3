//! Spans of time and days, in Unix seconds.

use std::ops::Range;

use jiff::civil::Date;

use crate::base::energy::{epoch_of, span_of};

pub(super) const HOUR: i64 = 3_600;
pub(super) const DAY: i64 = 24 * HOUR;

/// The time from `start` until just before `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimeSpan {
    pub(super) start: i64,
    pub(super) end: i64,
}

impl TimeSpan {
    #[inline]
    pub(super) fn new(start: i64, end: i64) -> Self {
        Self { start, end }
    }

    #[inline]
    pub(super) fn starting(start: i64, seconds: i64) -> Self {
        Self::new(start, start + seconds)
    }

    #[inline]
    pub(super) fn ending(end: i64, seconds: i64) -> Self {
        Self::new(end - seconds, end)
    }

    #[inline]
    pub(super) fn of_epoch(epoch: i32) -> Self {
        let (start, end) = span_of(epoch.into());
        Self { start, end }
    }

    #[inline]
    pub(super) fn seconds(self) -> i64 {
        self.end - self.start
    }

    /// The epochs that it touches.
    #[inline]
    pub(super) fn epochs(self) -> Range<i64> {
        epoch_of(self.start)..epoch_of(self.end - 1) + 1
    }

    /// Its start and end, as the collector and the report take them.
    #[inline]
    pub(super) fn bounds(self) -> (i64, i64) {
        (self.start, self.end)
    }
}

/// A day in the table's time zone.
#[derive(Clone, Copy)]
pub(super) struct Day {
    pub(super) date: Date,
    /// When it begins.
    pub(super) midnight: i64,
}
