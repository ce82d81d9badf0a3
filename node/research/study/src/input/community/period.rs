//! When a term applies: dates, months, weekdays and times of day, all in the community's time zone.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::civil::{Date, DateTime, Time};
use meters::Clock;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

/// All local times.
pub(crate) const ALWAYS: Range<DateTime> = DateTime::MIN..DateTime::MAX;

const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// A range of days that includes both ends. An end that is `None` is open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Period {
    pub(crate) from: Option<Date>,
    pub(crate) until: Option<Date>,
}

impl Period {
    pub(crate) fn new(from: Option<Day>, until: Option<Day>) -> Self {
        Self {
            from: from.map(|day| day.0),
            until: until.map(|day| day.0),
        }
    }

    pub(crate) fn contains(self, date: Date) -> bool {
        self.from.is_none_or(|from| from <= date) && self.until.is_none_or(|until| date <= until)
    }

    pub(crate) fn is_unlimited(self) -> bool {
        self == Self::default()
    }

    /// Returns the days that both have. If there are none, the result ends before it begins.
    pub(crate) fn overlap(self, other: Self) -> Self {
        Self {
            from: self.from.max(other.from),
            until: self.until.into_iter().chain(other.until).min(),
        }
    }

    /// Returns the local times from the first midnight to the last.
    pub(crate) fn time(self) -> Range<DateTime> {
        let end = self.until.and_then(|last| last.tomorrow().ok());
        self.from.map_or(ALWAYS.start, DateTime::from)..end.map_or(ALWAYS.end, DateTime::from)
    }

    pub(crate) fn epochs(self, clock: &Clock) -> Range<u64> {
        epochs_of(&self.time(), clock)
    }

    /// Refuses a period that ends before it begins.
    pub(crate) fn check(self) -> Result<(), String> {
        match (self.from, self.until) {
            (Some(from), Some(until)) if until < from => Err(format!(
                "the last day, {until}, is before the first, {from}; correct one of them"
            )),
            _ => Ok(()),
        }
    }
}

/// Returns the intersection, or the default range, which is empty.
pub(crate) fn overlap<T: Copy + Default + Ord>(one: &Range<T>, other: &Range<T>) -> Range<T> {
    let common = one.start.max(other.start)..one.end.min(other.end);
    if common.is_empty() {
        Range::default()
    } else {
        common
    }
}

/// Converts local times to epochs; an open end is `u64::MAX`. A time that the clock shows twice is taken as
/// the first.
pub(crate) fn epochs_of(time: &Range<DateTime>, clock: &Clock) -> Range<u64> {
    let epoch = |time: DateTime| match time.year() {
        ..1970 => 0,
        1970..9999 => (clock.begins(time.date())..u64::MAX)
            .find(|epoch| clock.at(*epoch) >= time)
            .unwrap_or(u64::MAX),
        9999.. => u64::MAX,
    };
    epoch(time.start)..epoch(time.end)
}

/// Returns the first day on which dated amounts add up to more than `limit` (`None` if they do from the
/// start), and their sum.
pub(super) fn first_excess(amounts: &[(Period, i64)], limit: i64) -> Option<(Option<Date>, i64)> {
    let mut changes = BTreeMap::<Option<Date>, i64>::new();
    for (period, amount) in amounts.iter().filter(|(period, _)| !period.time().is_empty()) {
        *changes.entry(period.from).or_default() += amount;
        if let next @ Some(_) = period.until.and_then(|last| last.tomorrow().ok()) {
            *changes.entry(next).or_default() -= amount;
        }
    }
    let mut total = 0;
    changes.into_iter().find_map(|(day, change)| {
        total += change;
        (total > limit).then_some((day, total))
    })
}

/// Reads a string, or a TOML date or integer as its text.
pub(super) fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::String(text) => text,
        Value::Datetime(date) => date.to_string(),
        other => other.to_string(),
    })
}

pub(super) fn date(text: &str) -> Option<Date> {
    // The length rules out a year of two digits.
    Date::strptime("%Y-%m-%d", text).ok().filter(|_| text.len() == 10)
}

/// A date: `"2026-06-01"`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Day(pub(crate) Date);

impl<'de> Deserialize<'de> for Day {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = text(deserializer)?;
        let invalid = || {
            D::Error::custom(format!(
                "{text:?} is invalid; expected a date such as \"2026-06-01\""
            ))
        };
        date(&text).map(Self).ok_or_else(invalid)
    }
}

/// `from` or `until` of an entry of `at`.
pub(super) enum Bound {
    /// As written, and in minutes since midnight.
    Time(String, i32),
    Date(Day),
}

impl<'de> Deserialize<'de> for Bound {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = text(deserializer)?;
        if text == "24:00" {
            return Ok(Self::Time(text, 24 * 60));
        }
        if let Ok(time) = Time::strptime("%H:%M", &text) {
            return Ok(Self::Time(
                text,
                i32::from(time.hour()) * 60 + i32::from(time.minute()),
            ));
        }
        let message = format!(
            "{text:?} is invalid; expected a time such as \"22:00\" or a date such as \"2026-06-01\""
        );
        date(&text)
            .map(|date| Self::Date(Day(date)))
            .ok_or_else(|| D::Error::custom(message))
    }
}

/// Parses a list such as `mon-fri, sun` into a bit for each of `names`. A range may wrap around, as `nov-feb`
/// does.
fn selection(text: &str, names: &[&str], allows_numbers: bool) -> Option<u16> {
    let index = |word: &str| {
        let word = word.trim().to_lowercase();
        match word.parse::<usize>() {
            Ok(number) => (allows_numbers && (1..=names.len()).contains(&number)).then(|| number - 1),
            Err(_) => names
                .iter()
                .position(|name| word.len() >= 3 && name.starts_with(&word)),
        }
    };
    text.split(',').try_fold(0, |bits, range| {
        let (first, last) = range.split_once(['-', '–']).unwrap_or((range, range));
        let first = index(first)?;
        let last = index(last)?;
        let steps = 0..=(last + names.len() - first) % names.len();
        Some(steps.fold(bits, |bits, step| bits | 1 << ((first + step) % names.len())))
    })
}

pub(super) fn weekdays<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    let text = text(deserializer)?;
    let invalid = || {
        D::Error::custom(format!(
            "{text:?} is invalid; expected days such as \"mon-fri\" or \"sat, sun\""
        ))
    };
    selection(&text, &WEEKDAYS, false).map(Some).ok_or_else(invalid)
}

pub(super) fn months<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    let text = text(deserializer)?;
    let invalid = || {
        D::Error::custom(format!(
            "{text:?} is invalid; expected months such as \"6-9\" or \"nov-feb\""
        ))
    };
    selection(&text, &MONTHS, true).map(Some).ok_or_else(invalid)
}

/// The quarter-hours that meet all of the conditions; by default, all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Times {
    /// From and until, as written and in minutes since midnight.
    pub(crate) hours: Option<[(String, i32); 2]>,
    /// Bit 0 is Monday.
    pub(crate) weekdays: Option<u16>,
    /// Bit 0 is January.
    pub(crate) months: Option<u16>,
    pub(crate) period: Period,
}

impl Times {
    /// Combines the conditions of an entry of `at`.
    pub(super) fn new(
        [from, until]: [&Option<Bound>; 2],
        [valid_from, valid_until]: [Option<Day>; 2],
        weekdays: Option<u16>,
        months: Option<u16>,
    ) -> Result<Self, String> {
        let day = |bound: &Option<Bound>, valid: Option<Day>| match (bound, valid) {
            (None, valid) => Ok(valid),
            (Some(Bound::Date(day)), None) => Ok(Some(*day)),
            _ => Err(
                "`from` and `until` must be two times or else dates; to combine both, give the dates as `valid_from` and \
                      `valid_until`",
            ),
        };
        let (hours, period) = match (from, until) {
            (Some(Bound::Time(from, start)), Some(Bound::Time(until, end))) => (
                Some([(from.clone(), *start), (until.clone(), *end)]),
                Period::new(valid_from, valid_until),
            ),
            (from, until) => (
                None,
                Period::new(day(from, valid_from)?, day(until, valid_until)?),
            ),
        };
        period.check()?;
        let times = Self {
            hours,
            weekdays,
            months,
            period,
        };
        if times.hours.is_none() && times.is_daily() {
            return Err("an entry of `at` needs `from` and `until`, `days` or `months`".to_owned());
        }
        Ok(times)
    }

    /// Returns the dates, if there is no other condition.
    pub(super) fn as_period(&self) -> Option<Period> {
        (self.hours.is_none() && self.weekdays.is_none() && self.months.is_none()).then_some(self.period)
    }

    pub(crate) fn is_daily(&self) -> bool {
        self.weekdays.is_none() && self.months.is_none() && self.period.is_unlimited()
    }

    pub(crate) fn includes_day(&self, date: Date) -> bool {
        let has = |bits: Option<u16>, index: i8| bits.is_none_or(|bits| bits >> index & 1 == 1);
        has(self.weekdays, date.weekday().to_monday_zero_offset())
            && has(self.months, date.month() - 1)
            && self.period.contains(date)
    }

    pub(crate) fn includes_minute(&self, now: i32) -> bool {
        match self.hours {
            None => true,
            Some([(_, from), (_, until)]) if from < until => (from..until).contains(&now),
            Some([(_, from), (_, until)]) => now >= from || now < until,
        }
    }
}
