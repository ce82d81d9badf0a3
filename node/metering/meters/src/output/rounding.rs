//! Rounding to whole watt-hours without drift.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::base::energy::Energy;

/// Carries the remainder of each rounding to the next value of the same meter, direction and day.
///
/// A result is always the exact amount rounded up or down, so two downloads that overlap differ by at most 1
/// Wh per value.
pub(crate) struct Rounding {
    zone: TimeZone,
    /// The day of the last lookup, in Unix seconds.
    day: Range<i64>,
    /// By meter, start of the day, and whether energy was fed in.
    remainders: BTreeMap<(usize, i64, bool), Energy>,
    /// By meter and whether energy was fed in: the day that was rounded last, whose remainder is here
    /// instead.
    current: Vec<[Option<(i64, Energy)>; 2]>,
    /// Whether any amount was changed.
    pub(crate) has_rounded: bool,
}

impl Rounding {
    pub(crate) fn new() -> Self {
        Self {
            zone: TimeZone::UTC,
            day: 0..0,
            remainders: BTreeMap::new(),
            current: Vec::new(),
            has_rounded: false,
        }
    }

    /// Sets the time zone at whose midnight the carry restarts.
    pub(crate) fn use_zone(&mut self, zone: TimeZone) {
        self.zone = zone;
        self.day = 0..0;
    }

    /// Rounds an amount of a meter that begins at `start`.
    #[inline]
    pub(crate) fn whole(&mut self, meter: usize, start: i64, amount: Energy) -> i64 {
        amount.whole().unwrap_or_else(|| self.round(meter, start, amount))
    }

    #[inline(never)]
    fn round(&mut self, meter: usize, start: i64, amount: Energy) -> i64 {
        self.has_rounded = true;
        let day = self.midnight(start);
        let remainder = self.remainder(meter, day, amount.0 < 0);
        let exact = Energy(amount.0.abs() + remainder.0);
        let whole = exact.nearest();
        *remainder = Energy(exact.0 - Energy::watt_hours(whole).0);
        if amount.0 < 0 { -whole } else { whole }
    }

    fn remainder(&mut self, meter: usize, day: i64, is_fed_in: bool) -> &mut Energy {
        if self.current.len() <= meter {
            self.current.resize(meter + 1, [None; 2]);
        }
        let current = &mut self.current[meter][usize::from(is_fed_in)];
        if let Some((other, remainder)) = current.take_if(|(other, _)| *other != day) {
            self.remainders.insert((meter, other, is_fed_in), remainder);
        }
        let stored = || {
            (
                day,
                self.remainders
                    .remove(&(meter, day, is_fed_in))
                    .unwrap_or_default(),
            )
        };
        &mut current.get_or_insert_with(stored).1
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
