//! The period of a bill: the epochs that begin within a month or a range of local time.

use std::ops::Range;

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use ledger::Epoch;
use serde::{Deserialize, Serialize};

/// The maximum number of epochs in one bill: a leap year of quarter-hours fits.
#[doc(hidden)]
pub const MOST_EPOCHS: u64 = 36_000;

/// A range of epochs, and the time zone in which it is shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Period {
    /// The first epoch.
    pub first: Epoch,
    /// The last epoch, included.
    pub last: Epoch,
    /// The IANA name of the time zone.
    pub zone: String,
}

/// An invalid or missing parameter of a billing period.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: expected {expected}")]
pub struct PeriodError {
    /// The parameter's name: `month`, `from`, `to` or `zone`.
    pub field: &'static str,
    /// A description of the expected value.
    pub expected: String,
}

fn expected(field: &'static str, what: impl Into<String>) -> PeriodError {
    PeriodError {
        field,
        expected: what.into(),
    }
}

fn time_zone(name: &str) -> Result<TimeZone, PeriodError> {
    let zone = formatting::zone::named(name).filter(|zone| zone.iana_name().is_some());
    zone.ok_or_else(|| expected("zone", "an IANA time zone such as Europe/Berlin or UTC"))
}

impl Period {
    /// The period of a `month`, or `from` one date, time or epoch `to` another. A date or an epoch is
    /// included; a time is not.
    ///
    /// # Errors
    /// The parameter that is missing or wrong.
    pub fn parse(
        month: Option<&str>,
        range: (Option<&str>, Option<&str>),
        zone: &str,
        epoch_ms: u64,
    ) -> Result<Period, PeriodError> {
        Period::parse_in(month, range, &time_zone(zone)?, epoch_ms)
    }

    /// Like [`Period::parse`]. If the zone has no IANA name, the period is shown in UTC.
    #[doc(hidden)]
    pub fn parse_in(
        month: Option<&str>,
        (from, to): (Option<&str>, Option<&str>),
        zone: &TimeZone,
        epoch_ms: u64,
    ) -> Result<Period, PeriodError> {
        // `field` is the parameter that is blamed if the range as a whole is wrong.
        let (field, epochs) = match (month, from, to) {
            (Some(month), None, None) => {
                let epochs = month_epochs(month, zone, epoch_ms)
                    .ok_or_else(|| expected("month", "a month such as 2026-11, from 1970 on"))?;
                ("month", epochs)
            }
            (None, Some(from), Some(to)) => {
                let first = edge("from", from, zone, epoch_ms)?;
                let end = edge("to", to, zone, epoch_ms)?;
                ("to", first..end)
            }
            (None, Some(_), None) => return Err(expected("to", "the end of the range that `from` begins")),
            (None, None, Some(_)) => return Err(expected("from", "the start of the range that `to` ends")),
            _ => {
                return Err(expected(
                    "month",
                    "either a month such as 2026-11, or both `from` and `to`",
                ));
            }
        };

        let last = epochs.end.checked_sub(1).and_then(|last| Epoch::new(last).ok());
        let (Ok(first), Some(last)) = (Epoch::new(epochs.start), last) else {
            return Err(expected(field, "a range of epochs from 0 to 2^40 - 1"));
        };

        let zone = zone.iana_name().unwrap_or("UTC").to_owned();
        let period = Period { first, last, zone };
        match period.clock(epoch_ms) {
            Ok(_) => Ok(period),
            Err(error) => Err(PeriodError { field, ..error }),
        }
    }

    /// Reads one end as [`Period::parse`] does: for `from` the first epoch, and for `to` the first one after
    /// the period.
    #[doc(hidden)]
    pub fn parse_edge(
        field: &'static str,
        text: &str,
        zone: &str,
        epoch_ms: u64,
    ) -> Result<u64, PeriodError> {
        edge(field, text, &time_zone(zone)?, epoch_ms)
    }

    /// Like [`Period::parse_edge`], for any zone.
    #[doc(hidden)]
    pub fn parse_edge_in(
        field: &'static str,
        text: &str,
        zone: &TimeZone,
        epoch_ms: u64,
    ) -> Result<u64, PeriodError> {
        edge(field, text, zone, epoch_ms)
    }

    /// The number of epochs in the period.
    #[doc(hidden)]
    pub fn epochs(&self) -> u64 {
        (self.last.get() + 1).saturating_sub(self.first.get())
    }

    /// The numbers of its epochs.
    #[doc(hidden)]
    pub fn range(&self) -> Range<u64> {
        self.first.get()..self.last.get() + 1
    }

    /// Checks the period, and returns the clock that shows its times.
    #[doc(hidden)]
    pub fn clock(&self, epoch_ms: u64) -> Result<Clock, PeriodError> {
        let zone = time_zone(&self.zone)?;
        let clock = Clock { zone, epoch_ms };
        match self.epochs() {
            0 => Err(expected(
                "to",
                "an end after the start, with the beginning of an epoch between them",
            )),
            epochs if epochs > MOST_EPOCHS => Err(expected(
                "to",
                format!("at most {MOST_EPOCHS} epochs, not {epochs}; split the period"),
            )),
            _ if clock.start(self.last.get() + 1).is_none() => {
                Err(expected("to", "an end before the year 9999"))
            }
            _ => Ok(clock),
        }
    }
}

/// The first epoch that begins at this moment or later.
fn epoch_from(time: Timestamp, epoch_ms: u64) -> Option<u64> {
    let ms = u64::try_from(time.as_millisecond()).ok()?;
    if epoch_ms == 0 {
        return None;
    }
    Some(ms.div_ceil(epoch_ms))
}

fn epoch_of_day(day: Date, zone: &TimeZone, epoch_ms: u64) -> Option<u64> {
    epoch_from(day.to_zoned_datetime(zone.clone()).ok()?.timestamp(), epoch_ms)
}

fn month_epochs(month: &str, zone: &TimeZone, epoch_ms: u64) -> Option<Range<u64>> {
    if month.len() != "2026-11".len() {
        return None;
    }
    let first: Date = format!("{month}-01").parse().ok()?;
    let next = first.last_of_month().tomorrow().ok()?;
    Some(epoch_of_day(first, zone, epoch_ms)?..epoch_of_day(next, zone, epoch_ms)?)
}

/// For `from` the first epoch of the period, for `to` the first one after it.
fn edge(field: &'static str, text: &str, zone: &TimeZone, epoch_ms: u64) -> Result<u64, PeriodError> {
    let is_end = field == "to";
    let epoch = if let Ok(epoch) = text.parse::<u64>() {
        // As a quarter-hour, 20261130 would be in the year 2547, so it is refused as a mistyped date.
        // With epochs of less than five minutes, it may be meant as an epoch.
        let is_date = text.len() == 8 && text.starts_with("20") && text.parse::<Date>().is_ok();
        if is_date && epoch_ms >= 300_000 {
            None
        } else {
            epoch.checked_add(u64::from(is_end))
        }
    } else if text.len() == "2026-11-01".len()
        && let Ok(day) = text.parse::<Date>()
    {
        let day = if is_end { day.tomorrow().ok() } else { Some(day) };
        day.and_then(|day| epoch_of_day(day, zone, epoch_ms))
    } else if let Ok(time) = text.parse::<Timestamp>() {
        epoch_from(time, epoch_ms)
    } else if !text.contains('[')
        && let Ok(time) = text.parse::<DateTime>()
    {
        // This is a time in `zone`. The parser would ignore another zone in brackets, so that is refused.
        let time = zone.to_ambiguous_timestamp(time).unambiguous().map_err(|_| {
            expected(
                field,
                "a time with its offset, such as 2026-10-25T02:30+01:00: the clocks skip or repeat this one",
            )
        })?;
        epoch_from(time, epoch_ms)
    } else {
        None
    };

    epoch.ok_or_else(|| {
        expected(
            field,
            "a date (2026-11-01), a time (2026-11-01T06:00) or an epoch, from 1970 on",
        )
    })
}

/// Shows epochs as local times.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Clock {
    zone: TimeZone,
    epoch_ms: u64,
}

impl Clock {
    fn start(&self, epoch: u64) -> Option<ZonedDateTime> {
        let ms = i64::try_from(epoch.checked_mul(self.epoch_ms)?).ok()?;
        Some(
            Timestamp::from_millisecond(ms)
                .ok()?
                .to_zoned_datetime(self.zone.clone()),
        )
    }

    /// The local day on which an epoch begins.
    pub(super) fn day(&self, epoch: u64) -> Option<Date> {
        self.start(epoch).map(|start| start.date())
    }

    /// When an epoch of the period, or the one after it, begins. The offset tells repeated hours apart.
    #[doc(hidden)]
    pub fn show(&self, epoch: u64) -> String {
        let format = if self.epoch_ms.is_multiple_of(60_000) {
            "%Y-%m-%d %H:%M%:z"
        } else {
            "%Y-%m-%d %H:%M:%S%.f%:z"
        };
        let start = self.start(epoch);
        start
            .map(|time| time.strftime(format).to_string())
            .unwrap_or_default()
    }
}
