//! Converts local times to Unix seconds.

use std::cell::Cell;

use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

/// No clock change repeats or skips more seconds than these.
const LARGEST_CHANGE: i64 = 26 * 3_600;

/// Converts local times, including those that a clock change repeats or skips.
pub(crate) struct LocalTime {
    zone: TimeZone,
    /// The last lookup: all values of a row have the same time.
    last: Cell<Option<Lookup>>,
    steady: Cell<Steady>,
}

/// A period far from any clock change, in Unix seconds.
#[derive(Clone, Copy, Default)]
struct Steady {
    start: i64,
    end: i64,
    offset: i64,
}

impl Steady {
    /// The period between the clock changes before and after a moment.
    fn around(at: Timestamp, zone: &TimeZone) -> Option<Self> {
        let before = zone
            .preceding(at.checked_add(SignedDuration::from_secs(1)).ok()?)
            .next();
        let after = zone.following(at).next();
        Some(Self {
            start: before.map_or(i64::MIN, |change| change.timestamp().as_second() + LARGEST_CHANGE),
            end: after.map_or(i64::MAX, |change| change.timestamp().as_second() - LARGEST_CHANGE),
            offset: zone.to_offset(at).seconds().into(),
        })
    }

    /// `as_utc` is a local time, read as if it were UTC.
    fn seconds(self, as_utc: Timestamp) -> Option<i64> {
        Some(as_utc.as_second() - self.offset).filter(|seconds| (self.start..self.end).contains(seconds))
    }
}

#[derive(Clone, Copy)]
struct Lookup {
    local: DateTime,
    offset: AmbiguousOffset,
    /// Unix seconds of its first occurrence.
    seconds: Option<i64>,
}

impl LocalTime {
    pub(crate) fn new(zone: TimeZone) -> Self {
        Self {
            zone,
            last: Cell::new(None),
            steady: Cell::default(),
        }
    }

    pub(crate) fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// Seconds that it is ahead of UTC at a moment.
    pub(crate) fn offset(&self, seconds: i64) -> i64 {
        let at = Timestamp::from_second(seconds).unwrap_or_default();
        self.zone.to_offset(at).seconds().into()
    }

    /// Unix seconds of a local time; `None` within about a day of a clock change.
    pub(crate) fn steady_seconds(&self, local: DateTime) -> Option<i64> {
        let as_utc = Offset::UTC.to_timestamp(local).ok()?;
        self.steady.get().seconds(as_utc).or_else(|| {
            self.steady.set(Steady::around(as_utc, &self.zone)?);
            self.steady.get().seconds(as_utc)
        })
    }

    fn look_up(&self, local: DateTime) -> Lookup {
        self.last
            .get()
            .filter(|last| last.local == local)
            .unwrap_or_else(|| {
                let ambiguous = self.zone.to_ambiguous_timestamp(local);
                let lookup = Lookup {
                    local,
                    offset: ambiguous.offset(),
                    seconds: ambiguous.compatible().ok().map(Timestamp::as_second),
                };
                self.last.set(Some(lookup));
                lookup
            })
    }

    /// Whether the clock shows this time twice.
    pub(crate) fn is_twice(&self, local: DateTime) -> bool {
        matches!(self.look_up(local).offset, AmbiguousOffset::Fold { .. })
    }

    /// Whether the clock never shows this time, because it was put forward.
    pub(crate) fn is_skipped(&self, local: DateTime) -> bool {
        matches!(self.look_up(local).offset, AmbiguousOffset::Gap { .. })
    }

    /// Unix seconds of a local time, of its second coming if so.
    pub(crate) fn seconds(&self, local: DateTime, second: bool) -> Option<i64> {
        let first = self.look_up(local);
        if !second || matches!(first.offset, AmbiguousOffset::Unambiguous { .. }) {
            return first.seconds;
        }
        self.zone
            .to_ambiguous_timestamp(local)
            .later()
            .ok()
            .map(Timestamp::as_second)
    }
}
