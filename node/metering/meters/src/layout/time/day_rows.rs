//! Tables with one row per day: maps each column to a time of day.

use std::collections::BTreeMap;

use crate::base::advice::Advice;
use crate::base::decision::{Key, Point};
use crate::base::error::Error;
use crate::base::text::words;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::layout::candidate::Candidate;
use crate::layout::{DAY, HOUR, MINUTE, QUARTER_HOUR, SHORTEST_DAY, STEPS};
use crate::options::{self, Column};

/// A day has at least this many columns: its hours when clocks go forward.
const MIN_COLUMNS: usize = 23;

/// What the columns of a day are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Times {
    /// Seconds from midnight to where each column's time begins.
    pub(crate) columns: BTreeMap<usize, i64>,
    /// The seconds that each column covers.
    pub(crate) step: i64,
    /// They are counted from midnight, also where the clock was changed since.
    pub(crate) is_counted: bool,
    /// The first column of another such run that may be energy too.
    pub(crate) rival: Option<usize>,
}

/// The day on which clocks go back.
const LONGEST_DAY: i64 = 25 * HOUR;

/// A column whose heading has a number.
struct Numbered {
    column: usize,
    number: i64,
}

/// The times of the columns, if their headings are times of day or plain numbers of intervals.
pub(in crate::layout) fn times(names: &[String]) -> Option<Times> {
    by_clock(names).or_else(|| by_number(names))
}

/// The times of the columns that the layout's `intervals` name, if the table has these.
pub(in crate::layout) fn stated(table: &Candidate<'_>) -> Result<Option<Times>, Error> {
    let Some([first, last]) = &table.options.intervals else {
        return Ok(None);
    };
    let start = table.names.iter().position(|name| options::matches(first, name));
    let end = table.names.iter().rposition(|name| options::matches(last, name));
    let Some((start, end)) = start.zip(end) else {
        return Ok(None);
    };

    // A flag may stand beside each value.
    let has_values = |column: &usize| match table.role(*column) {
        Some(role) => matches!(role, Column::Values(_)),
        None => table.is_empty(*column) || table.is_numeric(*column),
    };
    let columns = Vec::from_iter((start..=end).filter(has_values));
    let count = i64::try_from(columns.len()).unwrap_or_default();
    let fills_day = |step: &i64| (SHORTEST_DAY..=LONGEST_DAY).contains(&(count * step));
    let given_step = table
        .options
        .step_minutes
        .map(|minutes| i64::from(minutes) * MINUTE);
    let Some(step) = STEPS.into_iter().chain(given_step).find(fills_day) else {
        let finding = format!(
            "the {count} columns of numbers from {first} to {last} are not the intervals of a whole day"
        );
        let advice =
            Advice::layout("other `intervals`, or `columns` that ignore those among them that are none");
        return Err(table.ask(Point::Other, finding, advice));
    };
    if given_step.is_some_and(|given| given != step) {
        let finding =
            format!("the {count} columns from {first} to {last} have another step than the options say");
        let advice = Advice::set(Key::Step, step / MINUTE);
        return Err(table.ask(Point::Other, finding, advice));
    }

    Ok(Some(Times {
        columns: columns
            .into_iter()
            .zip((0..).map(|number| number * step))
            .collect(),
        step,
        is_counted: count * step > DAY,
        rival: None,
    }))
}

/// `00:00-00:15`, `00:00`; or `00:15` to `24:00`, which name ends. They may be in brackets.
fn by_clock(names: &[String]) -> Option<Times> {
    let mut is_span = false;
    let mut columns = BTreeMap::new();
    for (column, name) in names.iter().enumerate() {
        let bare = name
            .trim()
            .strip_prefix(['[', '('])
            .and_then(|rest| rest.strip_suffix([']', ')']));
        if let Some(written) = ParsedTime::parse(bare.unwrap_or(name), None)
            && written.date.is_none()
        {
            is_span |= written.is_span;
            columns.extend(written.seconds.map(|seconds| (column, seconds)));
        }
    }
    if columns.len() < MIN_COLUMNS {
        return None;
    }

    // The median isn't moved by a last column `00:00`, or by a repeated hour.
    let times: Vec<i64> = columns.values().copied().collect();
    let mut distances: Vec<i64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    distances.sort_unstable();
    let step = distances[distances.len() / 2];

    let names_ends = !is_span && times[0] == step && times[times.len() - 1] % DAY == 0;
    if names_ends {
        for time in columns.values_mut() {
            *time = (*time - step).rem_euclid(DAY);
        }
    }
    (step > 0).then_some(Times {
        columns,
        step,
        is_counted: false,
        rival: None,
    })
}

/// `1` to `24`, `H01` to `H24`, `0` to `23`; or numbers of quarter-hours.
fn by_number(names: &[String]) -> Option<Times> {
    let numbered = names.iter().enumerate().filter_map(|(column, name)| {
        let plain = words(name).concat();
        let digits = plain.trim_start_matches(|c: char| c.is_alphabetic());
        let prefix = &plain[..plain.len() - digits.len()];
        if !matches!(prefix, "" | "h" | "he" | "hour" | "hora" | "q" | "v") {
            return None;
        }
        let number = digits.parse().ok()?;
        Some(Numbered { column, number })
    });
    counted(numbered.collect())
}

/// Numbers with a unit, a direction or a word for an interval: `kWh_1` to `kWh_48`, `HH01`, `Period 1 (kWh)`.
pub(in crate::layout) fn named(names: &[String], is_ignored: impl Fn(usize) -> bool) -> Option<Times> {
    let mut found = runs(names, is_ignored).filter_map(|(pattern, times)| {
        let heading = Heading::read(&pattern.replace('*', " "));
        heading.is_interval_value().then_some(times)
    });
    let times = found.next()?;
    Some(Times {
        rival: found.next().and_then(|other| other.columns.into_keys().next()),
        ..times
    })
}

/// The patterns of headings whose numbers could count a day's intervals, each with the times that they would be.
pub(in crate::layout) fn runs(
    names: &[String],
    is_ignored: impl Fn(usize) -> bool,
) -> impl Iterator<Item = (String, Times)> {
    let mut runs = BTreeMap::<_, Vec<_>>::new();
    for (column, name) in names
        .iter()
        .enumerate()
        .filter(|(column, _)| !is_ignored(*column))
    {
        if let Some((pattern, number)) = split_number(name) {
            runs.entry(pattern).or_default().push(Numbered { column, number });
        }
    }
    runs.into_iter()
        .filter_map(|(pattern, numbers)| Some((pattern, counted(numbers)?)))
}

/// `kWh_*` and 7 for `kWh_7`.
pub(in crate::layout) fn split_number(name: &str) -> Option<(String, i64)> {
    let (head, tail) = name.split_at(name.rfind(|c: char| c.is_ascii_digit())? + 1);
    let stem = head.trim_end_matches(|c: char| c.is_ascii_digit());
    Some((
        format!("{stem}*{tail}"),
        head[stem.len()..].parse::<u16>().ok()?.into(),
    ))
}

/// The times of columns whose numbers count the intervals of a day.
fn counted(headings: Vec<Numbered>) -> Option<Times> {
    let first = headings.first()?.number;
    if !headings
        .iter()
        .zip(first..)
        .all(|(heading, expected)| heading.number == expected)
    {
        return None;
    }

    // A day has 23 to 25 hours.
    let step = match (first, headings.len()) {
        (0 | 1, 23..=25) => HOUR,
        (0 | 1, 46..=50) => HOUR / 2,
        (0 | 1, 92..=100) => QUARTER_HOUR,
        _ => return None,
    };
    let is_counted = i64::try_from(headings.len()).is_ok_and(|count| count * step > DAY);
    let starts = headings
        .into_iter()
        .map(|heading| (heading.column, (heading.number - first) * step));
    Some(Times {
        columns: starts.collect(),
        step,
        is_counted,
        rival: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn starts(names: impl Iterator<Item = String>) -> Option<(i64, i64, i64)> {
        let names: Vec<String> = std::iter::once("Date".to_owned()).chain(names).collect();
        let Times { columns, step, .. } = times(&names)?;
        Some((*columns.first_key_value()?.1, *columns.last_key_value()?.1, step))
    }

    #[test]
    fn columns_are_times_of_a_day() {
        let clock = |minutes: i64| format!("{:02}:{:02}", minutes / 60 % 24, minutes % 60);
        assert_eq!(
            starts((0..48).map(|half| clock(half * 30))),
            Some((0, 84_600, 1_800))
        );
        assert_eq!(
            starts((1..=48).map(|half| clock(half * 30))),
            Some((0, 84_600, 1_800)),
            "they name ends"
        );
        let span = |quarter: i64| format!("{}-{}", clock(quarter * 15), clock(quarter * 15 + 15));
        assert_eq!(starts((0..96).map(span)), Some((0, 85_500, 900)));
        assert_eq!(
            starts((1..=24).map(|hour| hour.to_string())),
            Some((0, 82_800, 3_600))
        );
        assert_eq!(
            starts((1..=24).map(|hour| format!("H{hour:02}"))),
            Some((0, 82_800, 3_600))
        );
        assert_eq!(
            starts((0..96).map(|quarter| quarter.to_string())),
            Some((0, 85_500, 900))
        );
        assert_eq!(starts((2001..=2024).map(|year| year.to_string())), None);
        assert_eq!(starts((1..=12).map(|month| month.to_string())), None);
    }
}
