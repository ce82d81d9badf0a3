//! The local date and time of each quarter-hour of a study.

use std::ops::Range;

use jiff::civil::Date;
use meters::Clock;

use crate::CommunityError;

/// A day in the community's time zone.
#[derive(Clone, Debug)]
pub(crate) struct LocalDay {
    pub(crate) date: Date,
    /// All its epochs, including any outside the study.
    pub(crate) epochs: Range<u64>,
}

/// Consecutive epochs in local time.
#[derive(Debug)]
pub(crate) struct Timeline {
    pub(crate) epochs: Range<u64>,
    pub(crate) days: Vec<LocalDay>,
    /// By epoch: the index of its day, and its quarter-hour on the clock (0 to 95).
    moments: Vec<(u32, u8)>,
}

/// Looks up a community's `time_zone`.
pub(crate) fn zone(name: &str) -> Result<jiff::tz::TimeZone, CommunityError> {
    formatting::zone::named(name).ok_or_else(|| {
        let message = format!(
            "unknown time zone {name:?}; expected an IANA name such as \"Europe/Vienna\", or an offset such as \"UTC+1\""
        );
        CommunityError::about(name, message)
    })
}

impl Timeline {
    pub(crate) fn new(zone: Option<&str>, epochs: Range<u64>) -> Result<Self, CommunityError> {
        zone.map(self::zone).transpose()?;
        let clock = Clock::of(zone);
        let mut days = Vec::<LocalDay>::new();
        let mut moments = Vec::new();
        for epoch in epochs.clone() {
            let now = clock.at(epoch);
            let date = now.date();
            if days.last().is_none_or(|day| day.date != date) {
                let epochs = clock.begins(date)..clock.begins(date.tomorrow().unwrap_or(date));
                days.push(LocalDay { date, epochs });
            }
            let quarter = (now.hour() * 4 + now.minute() / 15).unsigned_abs();
            moments.push((u32::try_from(days.len() - 1).unwrap_or(u32::MAX), quarter));
        }
        Ok(Self {
            epochs,
            days,
            moments,
        })
    }

    /// Returns the index of an epoch's day, and its quarter-hour on the clock (0 to 95).
    pub(crate) fn moment(&self, epoch: u64) -> (usize, usize) {
        let (day, quarter) = self.moments[usize::try_from(epoch - self.epochs.start).unwrap_or(usize::MAX)];
        (day as usize, quarter.into())
    }

    pub(crate) fn day(&self, epoch: u64) -> &LocalDay {
        &self.days[self.moment(epoch).0]
    }

    /// Whether an epoch is the last of its hour on the clock, or of the timeline.
    pub(crate) fn ends_hour(&self, epoch: u64) -> bool {
        epoch + 1 == self.epochs.end || self.moment(epoch).1 % 4 == 3
    }

    /// Splits the epochs into at most `count` parts of similar length, without splitting an hour.
    pub(crate) fn split(&self, count: usize) -> Vec<Range<u64>> {
        let length = self.moments.len().div_ceil(count).max(1) as u64;
        let mut parts = Vec::new();
        let mut start = self.epochs.start;
        while start < self.epochs.end {
            let last = (start + length - 1..self.epochs.end).find(|epoch| self.ends_hour(*epoch));
            let end = last.map_or(self.epochs.end, |last| last + 1);
            parts.push(start..end);
            start = end;
        }
        parts
    }
}

impl LocalDay {
    /// Returns the part of a monthly fee that falls on one of this day's epochs. The parts of a month add up
    /// to the fee.
    pub(crate) fn part_of_month(&self, fee: i64, epoch: u64) -> i64 {
        community::money::part_of_month(fee, self.date, &self.epochs, epoch)
    }
}
