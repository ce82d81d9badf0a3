//! Reads dates as `bill` does, and shows epochs as local times.

use causes::Failure;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use proofs::bill::Period;
use session::epoch_clock::{EpochClock, LAST};

/// A cluster's epochs in the user's time zone.
pub struct Calendar {
    clock: EpochClock,
    zone: TimeZone,
}

impl Calendar {
    /// The calendar at the clock's time.
    pub fn new(clock: EpochClock, zone: TimeZone) -> Calendar {
        Calendar { clock, zone }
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

    /// For `from` the first epoch that is meant, and for `to` the first one after those.
    pub fn read(&self, option: &'static str, text: &str) -> Result<u64, Failure> {
        // As an epoch, 2027 is in 1970, so a price that is meant for next year would replace all earlier
        // ones.
        if let Ok(year @ 2000..=2099) = text.trim().parse::<u64>() {
            return Err(Failure::usage(format!(
                "--{option}: {year} could be a year or an epoch; expected a date such as {year}-01-01, or a time. Epoch {year} begins at {}",
                self.show(year)
            )));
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
        .map_err(|error| Failure::usage(format!("--{error}")))?;
        match self.start(epoch) {
            Some(_) => Ok(epoch),
            None => Err(Failure::usage(format!(
                "--{option}: epoch {text} is after the year 9999; expected a date such as 2026-11-01"
            ))),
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
        let format = if self.clock.epoch_ms.is_multiple_of(60_000) {
            "%Y-%m-%d %H:%M %Z"
        } else {
            "%Y-%m-%d %H:%M:%S%.f %Z"
        };
        match self.start(epoch) {
            Some(time) => time
                .to_zoned_datetime(self.zone.clone())
                .strftime(format)
                .to_string(),
            None => format!("epoch {epoch}"),
        }
    }
}
