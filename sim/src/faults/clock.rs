//! Converts between the clock of a community or of a trade's day and virtual time, in which a quarter-hour
//! lasts seconds.

use std::ops::Range;

use jiff::civil::Date;

use super::duration::{DurationText, duration, read_duration};
use super::syntax::WrittenStep;

/// A quarter-hour on the clock.
const QUARTER_MS: u64 = 900_000;
const DAY_MINUTES: u64 = 24 * 60;
const DAY_MS: u64 = DAY_MINUTES * 60_000;
/// The virtual time reserved for electing a leader and creating the assets and contracts.
const SETUP_MS: u64 = 3_000;

/// The simulated quarter-hours.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The number of the first epoch.
    first: u64,
    /// By epoch: the minute at which it starts, counted from the first day's midnight. An hour repeats or is
    /// skipped when daylight saving time changes.
    minutes: Vec<u64>,
    /// The virtual duration of a quarter-hour.
    pub(crate) quarter_ms: u64,
    /// The number of quarter-hours before the first epoch that are reserved for its bids.
    pub(crate) lead_epochs: u64,
    /// The virtual time at which those begin.
    setup_ms: u64,
}

impl Clock {
    /// `minutes` has each epoch's minute of the day, and must not be empty.
    pub(crate) fn new(first: u64, mut minutes: Vec<u64>, quarter_ms: u64) -> Self {
        let mut midnight = 0;
        let mut previous = 0;
        for minute in &mut minutes {
            // Daylight saving time sets the clock back by far less than half a day.
            if previous > *minute + DAY_MINUTES / 2 {
                midnight += DAY_MINUTES;
            }
            previous = *minute;
            *minute += midnight;
        }

        Clock {
            first,
            minutes,
            quarter_ms,
            lead_epochs: 1,
            setup_ms: SETUP_MS,
        }
    }

    /// Lets the first epoch start at this virtual time.
    pub(crate) fn starting_at(self, start_ms: u64) -> Self {
        Clock {
            lead_epochs: 0,
            setup_ms: start_ms,
            ..self
        }
    }

    pub(crate) fn epochs(&self) -> Range<u64> {
        self.first..self.first + self.minutes.len() as u64
    }

    /// Returns the epochs between the setup and the period.
    pub(crate) fn lead(&self) -> Range<u64> {
        self.first - self.lead_epochs..self.first
    }

    /// Returns the virtual time at which an epoch starts.
    pub(crate) fn start_ms(&self, epoch: u64) -> u64 {
        self.setup_ms + (epoch + self.lead_epochs - self.first) * self.quarter_ms
    }

    /// Returns how long after an epoch's start agents may decide on their batteries. The minute lets them
    /// learn of a fill whose gate is that start.
    pub(crate) fn decision_ms(&self) -> u64 {
        self.to_virtual(60_000)
    }

    /// Returns the virtual times of the whole period.
    pub(crate) fn span_ms(&self) -> Range<u64> {
        self.start_ms(self.first)..self.start_ms(self.epochs().end)
    }

    /// Returns the nodes' wall-clock time at virtual time 0, chosen so that the ledger's epoch numbers equal
    /// the study's. They must match because the allocation breaks ties by the epoch's number.
    pub(crate) fn origin_ms(&self) -> Option<u64> {
        (self.first * self.quarter_ms).checked_sub(self.start_ms(self.first))
    }

    pub(crate) fn to_virtual(&self, community_ms: u64) -> u64 {
        community_ms.saturating_mul(self.quarter_ms) / QUARTER_MS
    }

    pub(crate) fn to_community(&self, virtual_ms: u64) -> u64 {
        virtual_ms * QUARTER_MS / self.quarter_ms
    }

    /// Returns the seconds on the clock between two virtual times, or 0 if they are in the wrong order.
    pub(crate) fn seconds_between(&self, from_ms: u64, until_ms: u64) -> u64 {
        self.to_community(until_ms.saturating_sub(from_ms)) / 1_000
    }

    fn end_minute(&self) -> u64 {
        self.minutes.last().map_or(0, |last| last + 15)
    }

    /// Returns the number of the last day, starting at 1.
    pub(crate) fn days(&self) -> u64 {
        self.end_minute().div_ceil(DAY_MINUTES)
    }

    /// Formats a minute as [`read_time`] reads it, with its day unless there is only one.
    fn format(&self, minute: u64) -> String {
        if self.days() == 1 && minute <= DAY_MINUTES {
            return time(minute);
        }
        format!("day {} {}", minute / DAY_MINUTES + 1, time(minute % DAY_MINUTES))
    }

    /// Returns the virtual time at which the clock first shows this minute.
    pub(crate) fn at(&self, minute: u64) -> Result<u64, String> {
        let mut quarters = self.epochs().zip(&self.minutes);
        if let Some((epoch, start)) = quarters.find(|(_, start)| (**start..**start + 15).contains(&minute)) {
            return Ok(self.start_ms(epoch) + self.to_virtual((minute - start) * 60_000));
        }
        if minute == self.end_minute() {
            return Ok(self.span_ms().end);
        }

        let time = self.format(minute);
        let first = self.format(self.minutes[0]);
        let last = self.format(self.end_minute());
        if (self.minutes[0]..self.end_minute()).contains(&minute) {
            Err(format!("the clock skips {time} on this day; choose another time"))
        } else {
            Err(format!(
                "{time} is outside the simulated hours; expected {first} to {last}"
            ))
        }
    }

    /// Converts the length in a step's `field` to virtual time.
    pub(crate) fn compress(&self, field: &str, text: &str) -> Result<u64, String> {
        let ms = read_duration(text).map_err(|e| format!("`{field}`: {e}"))?;
        if ms > self.days() * DAY_MS || self.to_virtual(ms) == 0 {
            return Err(format!(
                "`{field}` is `{text}`; expected `1s` to `{}h` on the clock of the day",
                24 * self.days()
            ));
        }
        Ok(self.to_virtual(ms))
    }

    /// Converts a step's `at` and `for` to virtual time. Also returns the last virtual time that it names.
    pub(crate) fn to_virtual_step(&self, step: &WrittenStep) -> Result<(WrittenStep, u64), String> {
        let (from, until) = read_times(&step.at.0).map_err(|e| format!("`at`: {e}"))?;
        let time = |minute| self.at(minute).map_err(|e| format!("`at`: {e}"));

        let at_ms = time(from)?;
        let lasts_ms = match (until, &step.lasts) {
            (Some(_), Some(_)) => return Err("both `at` and `for` give the end; remove one".into()),
            (Some(until), None) => Some(time(until)?.saturating_sub(at_ms)),
            (None, Some(lasts)) => Some(self.compress("for", &lasts.0)?),
            (None, None) => None,
        };

        let end_ms = at_ms + lasts_ms.unwrap_or(0);
        if end_ms > self.span_ms().end {
            return Err(format!(
                "`{}` ends after the simulated hours; expected it to end by {}",
                step.name,
                self.format(self.end_minute())
            ));
        }

        let step = WrittenStep {
            at: DurationText(duration(at_ms)),
            lasts: lasts_ms.map(|ms| DurationText(duration(ms))),
            ..step.clone()
        };
        Ok((step, end_ms))
    }

    /// Returns the quarter-hours between two minutes.
    pub(crate) fn between(&self, from: u64, until: u64) -> Result<Self, String> {
        if !(from.is_multiple_of(15) && until.is_multiple_of(15)) {
            return Err("expected whole quarter-hours, such as \"10:00 to 16:15\"".into());
        }

        let index_of = |minute| {
            self.at(minute)
                .map(|ms| (ms - self.span_ms().start) / self.quarter_ms)
        };
        let indexes = index_of(from)?..index_of(until)?;
        let quarters = (0..)
            .zip(&self.minutes)
            .filter(|(index, _)| indexes.contains(index));
        let minutes: Vec<u64> = quarters.map(|(_, minute)| *minute).collect();
        if minutes.is_empty() {
            return Err("expected at least a quarter-hour".into());
        }

        Ok(Clock {
            first: self.first + indexes.start,
            minutes,
            ..*self
        })
    }

    /// Returns what the community's clock shows at a virtual time, from the first epoch on.
    pub(crate) fn time_of_day(&self, virtual_ms: u64) -> String {
        let elapsed = self.to_community(virtual_ms.saturating_sub(self.span_ms().start)) / 60_000;
        let index = usize::try_from(elapsed / 15).unwrap_or(usize::MAX);
        let minute = match self.minutes.get(index) {
            Some(start) => start + elapsed % 15,
            None => self.end_minute() + elapsed - 15 * self.minutes.len() as u64,
        };
        self.format(if self.days() == 1 {
            minute % DAY_MINUTES
        } else {
            minute
        })
    }

    /// By epoch: the minute of the day at which it starts.
    pub(super) fn minutes(&self) -> &[u64] {
        &self.minutes
    }

    /// What the clock shows at a virtual time within its period, with the seconds unless they are 0.
    pub(super) fn exact_time(&self, virtual_ms: u64) -> String {
        // A time was rounded down to a virtual millisecond, so that millisecond's last instant gives it back.
        let elapsed_s = (self.to_community(virtual_ms + 1 - self.span_ms().start) - 1) / 1_000;
        let quarter_s = QUARTER_MS / 1_000;
        let Some(start) = self.minutes.get((elapsed_s / quarter_s) as usize) else {
            return self.format(self.end_minute());
        };

        let minute = self.format(start + elapsed_s % quarter_s / 60);
        match elapsed_s % 60 {
            0 => minute,
            second => format!("{minute}:{second:02}"),
        }
    }
}

/// An expectation whose limit after `within` is on the clock of a community or a day.
pub(crate) struct LimitOnClock<'a> {
    before: &'a str,
    limit: &'a str,
    after: &'a str,
}

impl<'a> LimitOnClock<'a> {
    /// Returns `None` unless the sentence has a limit, and ends by naming a clock.
    pub(crate) fn find(sentence: &'a str) -> Option<Self> {
        let endings = [" on the community's clock", " on the day's clock"];
        let text = endings.iter().find_map(|ending| sentence.strip_suffix(ending))?;

        let (before, rest) = text.split_once(" within ")?;
        let (limit, after) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
        Some(LimitOnClock { before, limit, after })
    }

    /// The same sentence with its limit in virtual time.
    pub(crate) fn in_virtual_time(&self, clock: &Clock) -> Result<String, String> {
        let limit = duration(clock.to_virtual(read_duration(self.limit)?));
        Ok(format!("{} within {limit}{}", self.before, self.after))
    }
}

fn time(minute: u64) -> String {
    format!("{:02}:{:02}", minute / 60, minute % 60)
}

/// Reads `12:00` or `day 2 12:00` as minutes since the first day's midnight. Without a day, it is that of the
/// minute `after`.
pub(crate) fn read_time(words: &[&str], after: u64) -> Option<u64> {
    let (day, word) = match words {
        [word] => (after / DAY_MINUTES, word),
        ["day", day, word] => (u64::from(day.parse::<u16>().ok()?.checked_sub(1)?), word),
        _ => return None,
    };

    let (hour, minute) = word.split_once(':')?;
    let digits = hour
        .bytes()
        .chain(minute.bytes())
        .all(|byte| byte.is_ascii_digit());
    if !digits || hour.len() > 2 || minute.len() != 2 {
        return None;
    }

    let hour: u64 = hour.parse().ok()?;
    let minute: u64 = minute.parse().ok()?;
    let minute_of_day = hour * 60 + minute;
    if minute >= 60 || minute_of_day > DAY_MINUTES {
        return None;
    }
    Some(day * DAY_MINUTES + minute_of_day)
}

/// Reads a time, or a range such as `12:00 to 15:00` or `22:00 to day 2 06:00`; see [`read_time`].
pub(crate) fn read_times(text: &str) -> Result<(u64, Option<u64>), String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let parsed = match words.split(|word| *word == "to").collect::<Vec<_>>()[..] {
        [at] => read_time(at, 0).map(|at| (at, None)),
        [from, until] => read_time(from, 0).and_then(|from| Some((from, Some(read_time(until, from)?)))),
        _ => None,
    };

    match parsed {
        Some((from, Some(until))) if until <= from => Err(format!(
            "`{text}` doesn't end after it starts; name a later day as in \"22:00 to day 2 06:00\""
        )),
        Some(parsed) => Ok(parsed),
        None => Err(format!(
            "invalid time `{text}`; expected a time of day, such as \"12:00\" or \"12:00 to 15:00\""
        )),
    }
}

/// Whether a time is meant for a clock, and is no virtual time such as `5s`.
pub(crate) fn is_time_of_day(text: &str) -> bool {
    text.contains(':')
}

/// Reads a date without a time.
pub(crate) fn read_day(text: &str) -> Result<Date, String> {
    match text.parse() {
        // The parser also accepts longer forms, such as a date with a time.
        Ok(date) if text.len() == "2016-06-09".len() => Ok(date),
        _ => Err(format!(
            "invalid day `{text}`; expected a date such as 2016-06-09"
        )),
    }
}

/// Like [`read_day`], for a TOML date or string.
pub(crate) fn read_day_value(value: &toml::Value) -> Result<Date, String> {
    match value {
        toml::Value::String(text) => read_day(text),
        toml::Value::Datetime(date) => read_day(&date.to_string()),
        other => read_day(&other.to_string()),
    }
}

/// Reads a grace period as a number of quarter-hours.
pub(crate) fn read_grace(text: &str) -> Result<u64, String> {
    match read_duration(text) {
        Ok(ms) if ms.is_multiple_of(QUARTER_MS) && ms <= 96 * QUARTER_MS => Ok(ms / QUARTER_MS),
        _ => Err(format!(
            "invalid grace period `{text}`; expected whole quarter-hours up to a day, such as `0m`, `45m` or `2h`"
        )),
    }
}

/// Formats a grace period as [`read_grace`] reads it.
pub(crate) fn grace(epochs: u64) -> String {
    if epochs > 0 && epochs.is_multiple_of(4) {
        format!("{}h", epochs / 4)
    } else {
        format!("{}m", epochs * 15)
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;
    use crate::support::rng::Rng;

    fn day(minutes: impl Iterator<Item = u64>) -> Clock {
        Clock::new(1_000, minutes.step_by(15).collect(), 3_000)
    }

    #[test]
    fn the_clock_and_virtual_time_correspond() {
        let clock = day(0..1_440);
        assert_eq!(clock.span_ms(), 6_000..294_000);
        assert_eq!(clock.origin_ms(), Some(1_000 * 3_000 - 6_000));
        assert_eq!(clock.at(12 * 60 + 5), Ok(6_000 + 48 * 3_000 + 1_000));
        assert_eq!(clock.time_of_day(6_000 + 48 * 3_000 + 1_000), "12:05");
        assert_eq!(
            (clock.at(1_440), clock.time_of_day(297_000)),
            (Ok(294_000), "00:15".into())
        );
        let noon = clock.between(720, 780).unwrap();
        assert_eq!((noon.epochs(), noon.at(720)), (1_048..1_052, Ok(6_000)));
        assert!(noon.at(719).unwrap_err().says(phrase!("expected 12:00 to 13:00")));
    }

    #[test]
    fn daylight_saving_time_skips_or_repeats_an_hour() {
        let spring = day((0..120).chain(180..1_440));
        assert!(spring.at(150).unwrap_err().says(phrase!("skips 02:30")));
        assert_eq!(spring.at(180), Ok(6_000 + 8 * 3_000));
        let autumn = day((0..180).chain(120..1_440));
        assert_eq!(autumn.at(120), Ok(6_000 + 8 * 3_000));
        assert_eq!(autumn.at(180), Ok(6_000 + 16 * 3_000));
    }

    #[test]
    fn times_on_later_days_name_their_day() {
        let clock = day((0..1_440).chain((0..180).chain(120..1_440)).chain(0..1_440));
        assert_eq!(clock.days(), 3);
        assert_eq!(read_times("day 2 1:00 to 4:00"), Ok((1_500, Some(1_680))));
        assert_eq!(read_times("22:00 to day 3 06:00"), Ok((1_320, Some(3_240))));
        let at_ms = 6_000 + (96 + 100 + 24) * 3_000;
        assert_eq!(
            (clock.at(3_240), clock.time_of_day(at_ms)),
            (Ok(at_ms), "day 3 06:00".into())
        );
        let late = clock.between(1_500, 3_240).unwrap();
        assert_eq!(late.time_of_day(late.span_ms().start), "day 2 01:00");
        assert!(
            late.at(60)
                .unwrap_err()
                .says(phrase!("expected day 2 01:00 to day 3 06:00"))
        );
        assert!(read_times("day 0 12:00").is_err() && read_times("day 12:00").is_err());
    }

    #[test]
    fn any_text_gives_an_error_or_ordered_times_of_a_day() {
        assert_eq!(read_times("9:05 to 24:00"), Ok((545, Some(1_440))));
        for text in [
            "",
            "12",
            "12:60",
            "24:01",
            "+1:00",
            "5s",
            "15:00 to 12:00",
            "12:00-15:00",
        ] {
            assert!(read_times(text).is_err(), "{text}");
        }
        let (rng, clock, mut accepted) = (&mut Rng::new(1), day(0..1_440), 0);
        let parts = [
            "0",
            "2",
            "12",
            "30",
            ":",
            "2:00",
            "23:45",
            " to ",
            " ",
            "-",
            "ä",
            "99999999999999999999",
        ];
        for _ in 0..50_000 {
            let text: String = (0..rng.within(1..=5)).map(|_| *rng.pick(&parts)).collect();
            if let Ok((from, Some(until))) = read_times(&text) {
                assert!(from < until && until <= 1_440, "{text}");
                accepted += usize::from(clock.between(from, until).is_ok());
            }
            assert!(read_grace(&text).is_err(), "{text} has no unit");
        }
        assert!(accepted > 0);
    }
}
