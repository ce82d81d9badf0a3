//! Reads dates as `bill` does, and shows epochs as local times.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use proofs::bill::Period;
use session::Session;
use session::epoch_clock::{EpochClock, LAST};

use crate::Error;

/// A cluster's epochs in the user's time zone.
pub struct Calendar {
    clock: EpochClock,
    zone: TimeZone,
}

impl Calendar {
    /// The calendar at the clock's time.
    pub(crate) fn new(clock: EpochClock, zone: TimeZone) -> Calendar {
        Calendar { clock, zone }
    }

    /// The cluster's present calendar, in the session's zone.
    pub async fn fetch(session: &Session) -> Result<Calendar, Error> {
        let zone = session.zone().await?;
        Ok(Calendar::new(EpochClock::fetch(session).await?, zone))
    }

    /// The epoch that is running.
    pub fn current(&self) -> u64 {
        self.clock.current()
    }

    /// The first epoch that hasn't begun.
    pub fn next(&self) -> u64 {
        self.current() + 1
    }

    /// The length of an epoch.
    pub fn epoch_ms(&self) -> u64 {
        self.clock.epoch_ms
    }

    /// The time at which the calendar was made.
    pub fn clock(&self) -> EpochClock {
        self.clock
    }

    /// The zone of its dates.
    pub fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// For `from` the first epoch that is meant, and for `to` the first one after those.
    pub fn read(&self, option: &'static str, text: &str) -> Result<u64, Error> {
        // As an epoch, 2027 is in 1970, so a price that is meant for next year would replace all earlier
        // ones.
        if let Ok(year @ 2000..=2099) = text.trim().parse::<u64>() {
            return Err(Error::YearOrEpoch {
                option,
                year,
                epoch_start: self.show(year),
            });
        }
        let last = self
            .clock
            .last()
            .filter(|_| text.trim() == LAST)
            .map(|last| last.to_string());
        let epoch = Period::parse_edge_in(
            option,
            last.as_deref().unwrap_or(text),
            &self.zone,
            self.clock.epoch_ms,
        )
        .map_err(Error::InvalidDate)?;
        match self.start(epoch) {
            Some(_) => Ok(epoch),
            None => Err(Error::DateTooLate {
                option,
                epoch: text.to_owned(),
            }),
        }
    }

    fn start(&self, epoch: u64) -> Option<Timestamp> {
        Timestamp::from_millisecond(i64::try_from(epoch.checked_mul(self.clock.epoch_ms)?).ok()?).ok()
    }

    /// The start of an epoch as `--from` and the API read it, whatever the time zone.
    pub fn argument(&self, epoch: u64) -> String {
        self.start(epoch)
            .map_or_else(|| epoch.to_string(), |time| time.to_string())
    }

    /// When an epoch begins.
    pub fn show(&self, epoch: u64) -> String {
        match self.start(epoch) {
            Some(time) => self.local(time),
            None => format!("epoch {epoch}"),
        }
    }

    /// A time in Unix milliseconds, which may lie within an epoch.
    pub fn show_time(&self, ms: u64) -> String {
        self.local(Timestamp::from_millisecond(ms.cast_signed()).unwrap_or(Timestamp::MAX))
    }

    fn local(&self, time: Timestamp) -> String {
        let has_seconds = !self.clock.epoch_ms.is_multiple_of(60_000) || time.as_millisecond() % 60_000 != 0;
        let format = if has_seconds {
            "%Y-%m-%d %H:%M:%S%.f %Z"
        } else {
            "%Y-%m-%d %H:%M %Z"
        };
        time.to_zoned_datetime(self.zone.clone())
            .strftime(format)
            .to_string()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_date_is_an_epoch_unless_it_could_be_a_year_or_is_too_late() {
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: 100 * 900_000,
        };
        let calendar = Calendar::new(clock, TimeZone::UTC);
        let from = |text| calendar.read("from", text);

        assert_matches!(from("1970-01-02"), Ok(96));
        assert_matches!(from("last"), Ok(99));
        assert_matches!(from("2100"), Ok(2100));
        assert_matches!(
            from("2027"),
            Err(Error::YearOrEpoch {
                option: "from",
                year: 2027,
                ..
            })
        );
        assert_matches!(from("300000000"), Err(Error::DateTooLate { option: "from", .. }));
        assert_matches!(from("soon"), Err(Error::InvalidDate(error)) if error.field == "from");
    }
}
