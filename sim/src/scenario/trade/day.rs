//! The calendar day of a trade. Its quarter-hours are the trade's epochs, so each lasts a second and is
//! reported at its end.

use std::ops::Range;

use jiff::civil::Date;
use toml::{Spanned, Value};

use super::{EPOCH_INTERVAL_MS, FaultOnClock};
use crate::faults::clock::{Clock, LimitOnClock, is_time_of_day, read_day_value, read_times};
use crate::faults::duration::read_duration;
use crate::faults::moments::Moments;
use crate::faults::syntax::WrittenStep;
use crate::scenario::mistake::Mistake;

const NEEDS_DAY: &str = "needs the scenario's day; add `day = 2025-07-01` and `time_zone = \"Europe/Vienna\"` with your own values";

pub(crate) struct Day {
    date: Date,
    pub(super) zone: String,
    pub(super) local: meters::Clock,
    /// Its 92, 96 or 100 quarter-hours, numbered as the meter reader does.
    pub(super) quarters: Range<u64>,
    clock: Clock,
}

impl Day {
    /// Reads the keys `day` and `time_zone`, for a trade that starts at `start_ms`.
    pub(crate) fn read(
        day: Option<&Spanned<Value>>,
        zone: Option<&Spanned<String>>,
        start_ms: u64,
    ) -> Result<Option<Day>, Mistake> {
        let (day, zone) = match (day, zone) {
            (None, None) => return Ok(None),
            (Some(day), Some(zone)) => (day, zone),
            (Some(day), None) => {
                return Err(Mistake::at(
                    day,
                    "`day` needs a `time_zone`, such as \"Europe/Vienna\" or \"UTC\"",
                ));
            }
            (None, Some(zone)) => {
                return Err(Mistake::at(zone, "`time_zone` needs a `day`, such as 2025-07-01"));
            }
        };

        let date = read_day_value(day.get_ref()).map_err(|what| Mistake::at(day, what))?;
        let name = zone.get_ref();
        if formatting::zone::named(name).is_none() {
            let what = format!(
                "unknown time zone {name:?}; expected a name such as \"Europe/Vienna\", or \"UTC-6\""
            );
            return Err(Mistake::at(zone, what));
        }

        let local = meters::Clock::of(Some(name));
        let quarters = local.begins(date)..date.tomorrow().map_or(0, |next| local.begins(next));
        if quarters.start == 0 || quarters.is_empty() {
            return Err(Mistake::at(
                day,
                format!("{date} can't be simulated; expected a day after 1970"),
            ));
        }

        let minute_of_day = |quarter| {
            let time = local.at(quarter);
            60 * u64::from(time.hour().unsigned_abs()) + u64::from(time.minute().unsigned_abs())
        };
        let minutes = quarters.clone().map(minute_of_day).collect();
        Ok(Some(Day {
            date,
            zone: name.clone(),
            local,
            quarters,
            clock: Clock::new(1, minutes, EPOCH_INTERVAL_MS).starting_at(start_ms),
        }))
    }

    pub(crate) fn epochs(&self) -> u64 {
        self.quarters.end - self.quarters.start
    }

    /// The `duration` in which the last epoch is reported and sealed.
    pub(crate) fn needed_ms(&self) -> u64 {
        self.clock.span_ms().end + EPOCH_INTERVAL_MS
    }

    pub(super) fn moments(&self) -> Moments {
        Moments::on(self.clock.clone())
    }

    /// Says how the report's epochs and seconds relate to the day.
    pub(super) fn note(&self) -> String {
        format!(
            "The epochs 1 to {} are the quarter-hours of {} in {}. Each lasts one second, so an hour lasts four.",
            self.epochs(),
            self.date,
            self.zone
        )
    }
}

/// Returns the day, or says that `what` needs one.
pub(super) fn required<'a>(day: Option<&'a Day>, what: &str) -> Result<&'a Day, String> {
    day.ok_or_else(|| format!("{what} {NEEDS_DAY}"))
}

/// Returns a fault's step with its times in virtual time.
pub(crate) fn to_virtual_step(day: Option<&Day>, step: &WrittenStep) -> Result<WrittenStep, String> {
    if !is_time_of_day(&step.at.0) {
        return Ok(step.clone());
    }
    let (step, _) = required(day, "a time of day")?.clock.to_virtual_step(step)?;
    Ok(step)
}

/// Rewrites an expectation in virtual time, if its limit is on the day's clock.
pub(crate) fn to_virtual_limit(day: Option<&Day>, sentence: &str) -> Result<Option<String>, String> {
    let Some(on_clock) = LimitOnClock::find(sentence) else {
        return Ok(None);
    };
    let day = required(day, "a limit on a clock")?;
    on_clock.in_virtual_time(&day.clock).map(Some)
}

/// Describes a step if its length is on the day's clock. `in_virtual_time` is the result of
/// [`to_virtual_step`].
pub(crate) fn fault_on_clock(step: &WrittenStep, in_virtual_time: &WrittenStep) -> Option<FaultOnClock> {
    if !is_time_of_day(&step.at.0) {
        return None;
    }
    Some(FaultOnClock {
        name: step.name.clone(),
        at: step.at.0.clone(),
        virtual_ms: read_duration(&in_virtual_time.lasts.as_ref()?.0).ok()?,
    })
}

/// Reads a virtual time, or a time of day as virtual time.
pub(super) fn read_moment(day: Option<&Day>, text: &str) -> Result<u64, String> {
    if !is_time_of_day(text) {
        return read_duration(text);
    }
    match read_times(text)? {
        (minute, None) => required(day, "a time of day")?.clock.at(minute),
        (_, Some(_)) => Err(format!(
            "`{text}` is a range; expected one time, such as \"12:00\""
        )),
    }
}

/// Returns the epoch that begins at a time of day.
pub(super) fn read_epoch(day: Option<&Day>, text: &str) -> Result<u64, String> {
    let elapsed_ms = read_moment(day, text)? - required(day, "a time of day")?.clock.span_ms().start;
    if !elapsed_ms.is_multiple_of(EPOCH_INTERVAL_MS) {
        return Err(format!(
            "no epoch begins at {text}; expected a whole quarter-hour"
        ));
    }
    Ok(1 + elapsed_ms / EPOCH_INTERVAL_MS)
}
