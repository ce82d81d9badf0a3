//! Maps a study's epochs to calendar days in the community's time zone.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::ToSpan as _;
use jiff::civil::Date;
use meters::Clock;

use crate::{CommunityError, Study};

impl Study {
    fn clock(&self) -> Clock {
        Clock::of(self.variants[0].0.community.time_zone.as_deref())
    }

    /// Returns the epochs of `count` days starting at `first`, clipped to the meter values.
    pub fn days(&self, first: Date, count: i32) -> Result<Range<u64>, CommunityError> {
        let clock = self.clock();
        let start = clock.begins(first);
        let end = clock.begins(first.saturating_add(count.days()));
        let epochs = start.max(self.values.first)..end.min(self.values.end);
        if epochs.is_empty() {
            let [from, until] = [self.values.first, self.values.end].map(|epoch| clock.moment(epoch));
            let message = format!("no meter values on {first}: the values cover {from} to {until}");
            return Err(CommunityError::new(message));
        }
        Ok(epochs)
    }

    /// Returns the day with the most energy traded under a variant.
    pub fn busiest_day(&self, variant: usize) -> Date {
        let clock = self.clock();
        let mut traded = BTreeMap::<Date, i64>::new();
        for (epoch, quarter) in self.values.epochs().zip(&self.variants[variant].1.quarters) {
            *traded.entry(clock.at(epoch).date()).or_default() += quarter.traded;
        }
        let busiest = traded
            .into_iter()
            .max_by_key(|(date, energy)| (*energy, std::cmp::Reverse(*date)));
        busiest.map_or_else(Date::default, |(date, _)| date)
    }

    /// Returns the minutes after local midnight, as the clock shows them, at which an epoch starts.
    pub fn minute_of_day(&self, epoch: u64) -> u64 {
        let time = self.clock().at(epoch);
        u64::from(time.hour().unsigned_abs()) * 60 + u64::from(time.minute().unsigned_abs())
    }

    /// Formats an epoch's start in local time, as in `11 June 2026 10:00`.
    pub fn moment(&self, epoch: u64) -> String {
        self.clock().moment(epoch)
    }
}
