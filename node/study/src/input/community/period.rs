//! When a term applies: dates, months, weekdays and times of day, all in the community's time zone.

use jiff::civil::{Date, Time};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::rate::Rate;
use crate::input::quantity::Price;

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
    pub(super) fn new(from: Option<Day>, until: Option<Day>) -> Self {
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

    /// Refuses a period that ends before it begins.
    pub(super) fn check(self) -> Result<(), String> {
        match (self.from, self.until) {
            (Some(from), Some(until)) if until < from => Err(format!(
                "the last day, {until}, is before the first, {from}; correct one of them"
            )),
            _ => Ok(()),
        }
    }
}

/// Reads a string, or a TOML date or integer as its text.
fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::String(text) => text,
        Value::Datetime(date) => date.to_string(),
        other => other.to_string(),
    })
}

fn date(text: &str) -> Option<Date> {
    // The length rules out a year of two digits.
    Date::strptime("%Y-%m-%d", text).ok().filter(|_| text.len() == 10)
}

/// A date: `"2026-06-01"`.
#[derive(Clone, Copy)]
pub(super) struct Day(Date);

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
enum Bound {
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

/// Parses a list such as `mon-fri, sun` into a bit for each of `names`. A range may wrap around, as `nov-feb` does.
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
        let (first, last) = (index(first)?, index(last)?);
        let steps = 0..=(last + names.len() - first) % names.len();
        Some(steps.fold(bits, |bits, step| bits | 1 << ((first + step) % names.len())))
    })
}

fn weekdays<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    let text = text(deserializer)?;
    let invalid = || {
        D::Error::custom(format!(
            "{text:?} is invalid; expected days such as \"mon-fri\" or \"sat, sun\""
        ))
    };
    selection(&text, &WEEKDAYS, false).map(Some).ok_or_else(invalid)
}

fn months<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    let text = text(deserializer)?;
    let invalid = || {
        D::Error::custom(format!(
            "{text:?} is invalid; expected months such as \"6-9\" or \"nov-feb\""
        ))
    };
    selection(&text, &MONTHS, true).map(Some).ok_or_else(invalid)
}

/// An entry of a tariff's `at`, as written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TimedBlock {
    from: Option<Bound>,
    until: Option<Bound>,
    #[serde(default, deserialize_with = "weekdays")]
    days: Option<u16>,
    #[serde(default, deserialize_with = "months")]
    months: Option<u16>,
    valid_from: Option<Day>,
    valid_until: Option<Day>,
    pub(super) buy: Option<Rate<Price>>,
    pub(super) sell: Option<Rate<Price>>,
    pub(super) grid: Option<Rate<Price>>,
    pub(super) grid_community: Option<Rate<Price>>,
}

impl TimedBlock {
    pub(super) fn times(&self) -> Result<Times, String> {
        let day = |bound: &Option<Bound>, valid: Option<Day>| match (bound, valid) {
            (None, valid) => Ok(valid),
            (Some(Bound::Date(day)), None) => Ok(Some(*day)),
            _ => Err(
                "`from` and `until` must be two times or else dates; to combine both, give the dates as `valid_from` and \
                      `valid_until`",
            ),
        };
        let (hours, period) = match (&self.from, &self.until) {
            (Some(Bound::Time(from, start)), Some(Bound::Time(until, end))) => (
                Some([(from.clone(), *start), (until.clone(), *end)]),
                Period::new(self.valid_from, self.valid_until),
            ),
            (from, until) => (
                None,
                Period::new(day(from, self.valid_from)?, day(until, self.valid_until)?),
            ),
        };
        period.check()?;
        let times = Times {
            hours,
            weekdays: self.days,
            months: self.months,
            period,
        };
        if times.hours.is_none() && times.is_daily() {
            return Err("an entry of `at` needs `from` and `until`, `days` or `months`".to_owned());
        }
        Ok(times)
    }
}

/// The quarter-hours that meet all of the conditions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Times {
    /// From and until, as written and in minutes since midnight.
    pub(super) hours: Option<[(String, i32); 2]>,
    weekdays: Option<u16>,
    months: Option<u16>,
    period: Period,
}

impl Times {
    pub(super) fn is_daily(&self) -> bool {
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
