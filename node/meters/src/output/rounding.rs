//! Rounding to whole watt-hours without drift.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::base::energy::Energy;

/// Carries the remainder of each rounding to the next value of the same meter, direction and day.
///
/// A result is always the exact amount rounded up or down, so two downloads that overlap differ by at most 1 Wh per value.
pub(crate) struct Rounding {
    zone: TimeZone,
    /// The day of the last lookup, in Unix seconds.
    day: Range<i64>,
    /// By meter, start of the day, and whether energy was fed in.
    remainders: BTreeMap<(usize, i64, bool), Energy>,
    /// Whether any amount was changed.
    pub(crate) has_rounded: bool,
}

impl Rounding {
    pub(crate) fn new() -> Self {
        Self {
            zone: TimeZone::UTC,
            day: 0..0,
            remainders: BTreeMap::new(),
            has_rounded: false,
        }
    }

    /// Sets the time zone at whose midnight the carry restarts.
    pub(crate) fn use_zone(&mut self, zone: TimeZone) {
        (self.zone, self.day) = (zone, 0..0);
    }

    /// Rounds an amount of a meter that begins at `start`.
    pub(crate) fn whole(&mut self, meter: usize, start: i64, amount: Energy) -> i64 {
        if amount.is_whole() {
            return amount.rounded();
        }
        self.has_rounded = true;
        let key = (meter, self.midnight(start), amount.0 < 0);
        let remainder = self.remainders.entry(key).or_default();
        let exact = Energy(amount.0.abs() + remainder.0);
        let whole = exact.nearest();
        *remainder = Energy(exact.0 - Energy::watt_hours(whole).0);
        if amount.0 < 0 { -whole } else { whole }
    }

    fn midnight(&mut self, at: i64) -> i64 {
        if !self.day.contains(&at) {
            let day = || {
                let date = self.zone.to_datetime(Timestamp::from_second(at)?).date();
                let start = self.zone.to_timestamp(date.at(0, 0, 0, 0))?;
                let end = self.zone.to_timestamp(date.tomorrow()?.at(0, 0, 0, 0))?;
                Ok::<_, jiff::Error>(start.as_second()..end.as_second())
            };
            self.day = day().unwrap_or(at..at);
        }
        self.day.start
    }
}
