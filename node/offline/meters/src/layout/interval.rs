//! Detects the interval length, the row order, and whether timestamps label starts or ends.

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;

use super::candidate::Candidate;
use super::time::time_columns::DateUnit;
use super::{Notes, TimeCell, TimeColumns, locale, periods};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::step::{STEPS, step_in};
use crate::base::timestamp::{DateOrder, IntervalLabel, Moment, ParsedTime};
use crate::options::{Column, Role};

const DAY: i64 = 86_400;

/// What the sample shows.
pub(super) struct Stamps {
    pub(super) local: bool,
    pub(super) step: i64,
    pub(super) step_changes: bool,
    pub(super) descending: bool,
    /// Each row's stamp in seconds, as the file's clock shows it.
    pub(super) shown: Vec<Option<i64>>,
    /// The same less each stamp's offset from UTC, where it has one.
    pub(super) exact: Vec<Option<i64>>,
    /// The first row's offset from UTC in seconds, if it has one.
    pub(super) offset: Option<i64>,
    is_utc: bool,
    has_hour_24: bool,
}

/// A row's stamp in seconds: as it is shown, and without its offset.
fn seconds(row: &[String], at: TimeCell, order: Option<DateOrder>) -> Option<(i64, i64, ParsedTime)> {
    let (mut date, time) = at.read(row, order)?;
    if Some(at.date) == at.time {
        date.date = Some(jiff::civil::date(2000, 1, 1));
    }
    let written = ParsedTime {
        seconds: time.and_then(|time| time.seconds).or(date.seconds),
        offset: time.and_then(|time| time.offset).or(date.offset),
        ..date
    };
    let Moment::Local(civil) = (ParsedTime {
        offset: None,
        ..written
    })
    .moment(None)?
    else {
        return None;
    };
    let shown = TimeZone::UTC.to_timestamp(civil).ok()?.as_second();
    Some((
        shown,
        shown - written.offset.map_or(0, |offset| i64::from(offset.seconds())),
        written,
    ))
}

/// The most frequent number; of several the least.
fn usual(counts: &BTreeMap<i64, usize>) -> Option<i64> {
    counts
        .iter()
        .max_by_key(|(number, times)| (**times, -**number))
        .map(|(number, _)| *number)
}

fn count(numbers: impl Iterator<Item = i64>) -> BTreeMap<i64, usize> {
    let mut counts = BTreeMap::new();
    numbers.for_each(|number| *counts.entry(number).or_default() += 1);
    counts
}

/// Whether a table is too short for the runs that prove a change of step, and a third of it has other usual steps, some in succession.
fn is_short_and_uneven(times: &BTreeSet<i64>, step: i64) -> bool {
    let distances: Vec<i64> = times
        .iter()
        .zip(times.iter().skip(1))
        .map(|(a, b)| b - a)
        .collect();
    distances.len() <= 12
        && distances.iter().all(|distance| STEPS.contains(distance))
        && distances.iter().filter(|distance| **distance != step).count() * 3 >= distances.len()
        && distances
            .windows(2)
            .any(|pair| pair[0] == pair[1] && pair[0] != step)
}

impl Stamps {
    pub(super) fn read(table: &Candidate<'_>, when: &TimeColumns, order: Option<DateOrder>) -> Self {
        let at = match when {
            TimeColumns::Between(at, _) | TimeColumns::One(at, _) => *at,
            TimeColumns::Hour { .. } | TimeColumns::Day { .. } => TimeCell::new(table, when.date(), None),
        };
        let rows = &table.sample.rows;
        // An unknown length is a question later.
        let period = match when {
            TimeColumns::Hour { hour, .. } => periods::step(table, *hour).unwrap_or(900),
            _ => 0,
        };
        let read = |row: &Vec<String>| {
            let (shown, exact, written) = seconds(row, at, order)?;
            let hour = match when {
                TimeColumns::Hour { hour, .. } => number_of_hour(row.get(*hour)?)?.clamp(0, 1_500) * period,
                _ => 0,
            };
            Some((shown + hour, exact + hour, written))
        };
        let all: Vec<_> = rows.iter().map(read).collect();
        let exact = |rows: usize| {
            all[..rows]
                .iter()
                .flatten()
                .map(|(_, exact, _)| *exact)
                .collect::<Vec<_>>()
        };
        // With many meters, all first rows may have the same time.
        let head = Some(exact(table.sample.head)).filter(|head| head.iter().any(|time| *time != head[0]));
        let times = head.unwrap_or_else(|| exact(all.len()));
        let direction: i64 = times.windows(2).map(|pair| (pair[1] - pair[0]).signum()).sum();
        let distinct: BTreeSet<i64> = times.iter().copied().collect();
        let steps = count(distinct.iter().zip(distinct.iter().skip(1)).map(|(a, b)| b - a));

        let written = || all.iter().flatten().map(|(_, _, written)| written);
        let has_times = at.time.is_some() || table.written(at.date).is_none_or(|cell| cell.seconds.is_some());
        let default_step = if has_times { 900 } else { DAY };
        let step = match (when, table.options.step_minutes) {
            (TimeColumns::Hour { .. }, _) => period,
            (TimeColumns::Day { times, .. }, _) => times.step,
            // Even a single row, or one beside a gap, is a month.
            (TimeColumns::One(..), _) if DateUnit::of(table) == DateUnit::Month => 31 * DAY,
            (_, Some(minutes)) => i64::from(minutes.max(1)) * 60,
            (TimeColumns::Between(_, end), None) => {
                let length = |(row, start): (&Vec<String>, &Option<(i64, i64, ParsedTime)>)| {
                    Some(seconds(row, *end, order)?.1 - start.as_ref()?.1)
                };
                // Some name the last minute or second: 00:00 to 00:14.
                let whole = |length: i64| {
                    if matches!(length % 900, 840 | 899) {
                        length + 900 - length % 900
                    } else {
                        length
                    }
                };
                let lengths = rows
                    .iter()
                    .zip(&all)
                    .filter_map(length)
                    .filter(|length| *length > 0);
                match (usual(&count(lengths.map(whole))), usual(&steps)) {
                    (Some(length), Some(step)) if length < DAY - 3_600 => length.min(step),
                    (length, step) => length.or(step).unwrap_or(default_step),
                }
            }
            (TimeColumns::One(..), None) => usual(&steps).unwrap_or(default_step),
        };

        Self {
            local: written().any(|written| written.offset.is_none()),
            step,
            step_changes: is_short_and_uneven(&distinct, step),
            descending: direction < 0 || direction == 0 && times.first() > times.last(),
            shown: all.iter().map(|row| row.map(|(shown, ..)| shown)).collect(),
            exact: all.iter().map(|row| row.map(|(_, exact, _)| exact)).collect(),
            offset: written()
                .next()
                .and_then(|first| Some(first.offset?.seconds().into())),
            is_utc: written().all(|written| written.offset.is_some_and(|offset| offset.seconds() == 0)),
            has_hour_24: written().any(|written| written.seconds == Some(DAY)),
        }
    }

    /// Whether 00:00 always follows the last time of its own date. `None` if the first `head` rows have no midnight.
    pub(super) fn midnight_ends_day(&self, head: usize) -> Option<bool> {
        let mut times: Vec<i64> = self.shown.iter().take(head).flatten().copied().collect();
        times.dedup();
        if self.descending {
            times.reverse();
        }
        times.iter().find(|time| *time % DAY == 0)?;
        let begins_day = matches!(times[..], [first, next, ..] if first % DAY == 0 && next - first < DAY);
        let mut before = times
            .windows(2)
            .filter(|pair| pair[1] % DAY == 0)
            .map(|pair| pair[0] - pair[1]);
        Some(
            !begins_day
                && before.clone().all(|time| (1..DAY).contains(&time))
                && before.any(|time| time >= DAY - 3_600),
        )
    }

    /// Which end a single stamp names.
    pub(super) fn names(
        &self,
        table: &Candidate<'_>,
        at: TimeCell,
        notes: &mut Notes,
    ) -> Result<IntervalLabel, Error> {
        let columns = || [at.time, Some(at.date)].into_iter().flatten();
        if columns().any(|column| table.written(column).is_some_and(|written| written.is_span)) {
            return Ok(IntervalLabel::Start);
        }
        let said = columns().find_map(|column| stated_label(table, column));
        if let Some(given) = table.user.stamp.filter(|given| said != Some(*given))
            && let Some(column) = columns().find(|column| table.headings[*column].contradicts(given))
        {
            let (given, stated) = match given {
                IntervalLabel::Start => ("start", "end"),
                IntervalLabel::End => ("end", "start"),
            };
            let name = table.name(column);
            return Err(Error::ask(
                Point::Other,
                format!(
                    "line {}: the heading {name} states the {stated} of each interval, not the {given}",
                    table.line
                ),
                Advice::set(Key::Stamp, stated).then(
                    ", or if the heading is wrong, ",
                    Advice::layout(format!("columns = {{ {name:?} = \"{given}\" }}")),
                ),
            ));
        }
        if let Some(said) = table.options.stamp.or(said) {
            return Ok(said);
        }
        let inferred = match self.infer(table) {
            // Prices are published by their start, and whole days of another time zone only look like ends.
            Some(IntervalLabel::End) if table.is_series && !self.has_hour_24 => None,
            None if table.is_series => Some(IntervalLabel::Start),
            inferred => inferred,
        };
        let names = inferred.ok_or_else(|| {
            Error::ask(
                Key::Stamp,
                format!(
                    "line {}: {} could be where a value's time starts, or where it ends",
                    table.line,
                    table.name(at.date)
                ),
                Advice::choices(Key::Stamp),
            )
        })?;
        assume(
            names,
            Reason::Proved.only_if(self.has_hour_24 && names == IntervalLabel::End),
            notes,
        );
        Ok(names)
    }

    /// A download covers whole days: its first stamp is midnight if it names starts, and a step later if it names ends.
    fn infer(&self, table: &Candidate<'_>) -> Option<IntervalLabel> {
        let times = || self.shown.iter().flatten();
        let of_day = |time: &i64| time.rem_euclid(DAY);
        let first = of_day(times().next()?);
        let earliest = of_day(times().min()?);
        let latest = of_day(times().max()?);
        let ends_at_midnight = latest == 0 || !table.sample.is_complete;
        // Programs that write UTC mostly name starts, and their files begin at any time.
        let is_from_program = self.is_utc && !locale::is_european(table);
        let is_profile = table
            .headings
            .iter()
            .any(|heading| heading.is("pload") || heading.is("interval"));
        match () {
            () if is_profile => Some(IntervalLabel::Start),
            () if self.has_hour_24 => Some(IntervalLabel::End).filter(|_| earliest != 0 || self.step >= DAY),
            () if first == 0 && !self.descending => Some(IntervalLabel::Start),
            () if first == self.step && !self.descending && (ends_at_midnight || !is_from_program) => {
                Some(IntervalLabel::End)
            }
            () if earliest == 0 && latest + self.step == DAY => Some(IntervalLabel::Start),
            () if earliest == self.step && latest == 0 => Some(IntervalLabel::End),
            () => None,
        }
    }
}

/// The end of an interval that a column's role or heading names.
fn stated_label(table: &Candidate<'_>, column: usize) -> Option<IntervalLabel> {
    match table.role(column) {
        Some(Column::Role(Role::Start)) => Some(IntervalLabel::Start),
        Some(Column::Role(Role::End)) => Some(IntervalLabel::End),
        _ => table.headings[column].names(),
    }
}

fn assume(names: IntervalLabel, reason: Reason, notes: &mut Notes) {
    let (what, option) = match names {
        IntervalLabel::Start => (
            "times are the start of each interval",
            Advice::set(Key::Stamp, "end"),
        ),
        IntervalLabel::End => (
            "times are the end of each interval",
            Advice::set(Key::Stamp, "start"),
        ),
    };
    notes.decide(Assumption::inferred(Key::Stamp, what, option).because(reason));
}

/// Whether the hours of a day are counted from 0, and so name where they start, or from 1 to 24. Some write 0 for the 24th.
pub(super) fn hours(
    table: &Candidate<'_>,
    date: usize,
    hour: usize,
    notes: &mut Notes,
) -> Result<IntervalLabel, Error> {
    if let Some(said) = table.options.stamp {
        return Ok(said);
    }
    let rows: Vec<(&str, i64)> = table
        .sample
        .rows
        .iter()
        .filter_map(|row| Some((row.get(date)?.trim(), number_of_hour(row.get(hour)?)?)))
        .collect();
    let descriptors = |one: i64, other: i64| {
        let is = |a: &(&str, i64), b: &(&str, i64)| a.0 == b.0 && a.1 == one && b.1 == other;
        rows.windows(2)
            .any(|pair| is(&pair[0], &pair[1]) || is(&pair[1], &pair[0]))
    };
    let is_spanish = table
        .headings
        .iter()
        .any(|heading| heading.zone() == Some("Europe/Madrid"));
    // A file begins with a day.
    let first = rows.first().map(|(_, hour)| *hour);
    let said = stated_label(table, hour);
    let ends_day = rows.iter().any(|(_, hour)| *hour > 23) || descriptors(23, 0);
    let (names, reason) = match said {
        _ if ends_day => (IntervalLabel::End, Reason::Proved),
        Some(said) => (said, Reason::Known),
        None if is_spanish => (IntervalLabel::End, Reason::Known),
        None if descriptors(0, 1) || first == Some(0) => (IntervalLabel::Start, Reason::Guessed),
        None if first == Some(1) && !table.is_series => (IntervalLabel::End, Reason::Guessed),
        None if first != Some(1) && table.is_series => (IntervalLabel::Start, Reason::Guessed),
        None => {
            return Err(Error::ask(
                Key::Stamp,
                format!(
                    "line {}: {} could count from 0 or from 1",
                    table.line,
                    table.names[hour].trim()
                ),
                Advice::set(Key::Stamp, "start")
                    .then(" for 0 to 23, or ", Advice::set(Key::Stamp, "end"))
                    .remark(" for 1 to 24"),
            ));
        }
    };
    assume(names, reason, notes);
    Ok(names)
}

/// `7`, `07:00`
pub(crate) fn number_of_hour(cell: &str) -> Option<i64> {
    cell.trim().split(':').next()?.parse().ok()
}

/// Whether the numbers in a column of steps are seconds: one is above 60, or the rows are as many seconds apart as they say.
fn counts_seconds(table: &Candidate<'_>, column: usize) -> bool {
    let number = |cell: &str| cell.trim().parse::<i64>().ok();
    let mut times = BTreeMap::<i64, BTreeSet<i64>>::new();
    for (row, time) in table.sample.rows.iter().zip(&table.times) {
        if let Some(number) = row.get(column).and_then(|cell| number(cell)) {
            times.entry(number).or_default().extend(*time);
        }
    }
    times.iter().any(|(number, times)| {
        let distances = times.iter().zip(times.iter().skip(1)).map(|(a, b)| b - a);
        *number > 60
            || usual(&count(distances))
                .is_some_and(|usual| usual.abs_diff(*number) <= number.unsigned_abs() / 10)
    })
}

/// The column that states how long each row's value lasts, and whether its bare numbers are seconds.
pub(super) fn step_column(table: &Candidate<'_>) -> (Option<usize>, bool) {
    const WORDS: &[&str] = &[
        "pas",
        "step",
        "interval",
        "intervall",
        "duration",
        "dauer",
        "duree",
        "resolution",
        "auflosung",
        "length",
    ];
    let mut found = (0..table.names.len()).filter_map(|column| {
        let heading = &table.headings[column];
        let is_named = WORDS.iter().any(|word| heading.is(word)) && !heading.may_be_energy();
        let is_seconds = is_named && counts_seconds(table, column);
        let is_step =
            |cell: &str| (is_named || cell.trim().starts_with("PT")) && step_in(cell, is_seconds).is_some();
        // Otherwise a bare 60 is read as minutes.
        let is_misleading = |cell: &str| {
            !is_seconds
                && cell.trim().len() <= 2
                && ["s", "sec", "seconds", "sekunden"]
                    .iter()
                    .any(|word| heading.is(word))
        };
        let mut cells = table.cells(column).peekable();
        let has_steps = table.role(column).is_none()
            && cells.peek().is_some()
            && cells.all(|cell| is_step(cell) && !is_misleading(cell));
        has_steps.then_some((column, is_seconds))
    });
    // Several belong to different columns of values.
    match (found.next(), found.next()) {
        (Some((column, is_seconds)), None) => (Some(column), is_seconds),
        _ => (None, false),
    }
}
