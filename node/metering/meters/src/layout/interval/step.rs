//! Chooses a table's *step*: the seconds that one value covers (manual, "What a file states wins"). The
//! standard formats state their own step, and a profile without times needs `step_minutes`.
//!
//! # The table's step
//!
//! [`choose`] takes the first case that applies:
//!
//! 1. **A row for each day:** the headings give it, by their times or by how many they are.
//! 2. **A date and an interval's number:** an hour if the heading says so and the numbers run to at most 25,
//!    apart from stray ones. Otherwise `step_minutes`, or else the step with which the highest number fills a
//!    day. If that is none of the usual [`STEPS`], the reader asks ([`periods`]).
//! 3. **One time per row, in a `time_format` of months:** a month.
//! 4. **The option `step_minutes`,** from the user or from a known portal's layout.
//! 5. **A start and an end in each row:** the rows' most frequent length. If that is less than a day, and
//!    their starts are usually closer together, it is that distance.
//! 6. **One time per row:** the most frequent distance between the sorted, distinct times of the table's
//!    first rows, over all meters.
//! 7. **Nothing to measure,** as with a single time: a quarter-hour, or a day for dates without times.
//!
//! Of equally frequent lengths or distances, the shortest wins.
//!
//! # Checks, for one time per row
//!
//! - A step in the title (`Interval: 15 min`) is compared with the measured one, and never overrules it
//!   unasked. If the rows are clearly another number of minutes apart, the reader asks
//!   ([`compare_with_title`]).
//! - If the rows don't keep to the step, `reasons::spacing` records a guess. For power it may ask instead,
//!   because a power's energy depends on how long it lasts.
//!
//! # Rows with another step
//!
//! The module `table` reads the rows, and gives each the table's step, except in these cases:
//!
//! - A row has its own length if it has both ends, or a cell in a column of steps ([`find_column`]).
//! - With `hold = true`, each power lasts until the next row ([`holds`]).
//! - If rows have one time each and nothing states the step ([`is_stated`]), a run of rows at another usual
//!   distance changes it ([`Variation`]). The report lists that as an assumption, and for power the reader
//!   asks. Any other wider distance between two rows is a gap.
//! - A counter's advance lasts from one row to the next, whatever the step is.
//! - Days and months follow the calendar. With a step under an hour, a value may last a tenth more or less,
//!   to meet its neighbour (`table::register::timing`).

use std::collections::{BTreeMap, BTreeSet};

use super::{RowTime, Stamps, distances, first_cell};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Strict};
use crate::base::error::Error;
use crate::base::step::{SHORTEST_DAY, STEPS, step_in};
use crate::base::timestamp::{DateOrder, IntervalLabel};
use crate::layout::candidate::Candidate;
use crate::layout::time::periods;
use crate::layout::time::time_columns::DateUnit;
use crate::layout::{DAY, Descriptors, MINUTE, Notes, QUARTER_HOUR, Series, TimeCell, TimeColumns, Title};

/// The step of a table of months. Each row later gets its own month's length.
const MONTH: i64 = 31 * DAY;
/// A table with at most this many distances between its times is too short for runs that prove a new step.
const MAX_DISTANCES_OF_SHORT_TABLE: usize = 12;
/// A higher bare number in a column of steps can only be seconds.
const MAX_BARE_MINUTES: i64 = 60;
/// Words in the heading of a column of steps.
const STEP_WORDS: &[&str] = &[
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
const SECOND_WORDS: &[&str] = &["s", "sec", "seconds", "sekunden"];

/// The table's step in seconds. `rows` are the sampled rows' times, and `distances` those between the sorted,
/// distinct times of its first rows.
pub(super) fn choose(
    table: &Candidate<'_>,
    when: &TimeColumns,
    order: Option<DateOrder>,
    rows: &[Option<RowTime>],
    distances: &[i64],
) -> i64 {
    let usual_distance = most_frequent(distances.iter().copied());
    let step = match (when, table.options.step_minutes) {
        (TimeColumns::Day { times, .. }, _) => Some(times.step),
        (TimeColumns::Hour { hour, .. }, _) => Some(of_numbered_intervals(table, *hour)),
        // Even a single row, or one beside a gap, is a month.
        (TimeColumns::One(..), _) if DateUnit::of(table) == DateUnit::Month => Some(MONTH),
        (_, Some(minutes)) => Some(i64::from(minutes.max(1)) * MINUTE),
        (TimeColumns::Between(_, end), None) => {
            match (usual_length(table, rows, *end, order), usual_distance) {
                (Some(length), Some(distance)) if length < SHORTEST_DAY => Some(length.min(distance)),
                (length, distance) => length.or(distance),
            }
        }
        (TimeColumns::One(..), None) => usual_distance,
    };
    step.unwrap_or_else(|| default_step(table, first_cell(table, when)))
}

/// The step of the intervals that `column` numbers. If it is unknown, a quarter-hour stands in until
/// [`periods::label`] asks.
pub(super) fn of_numbered_intervals(table: &Candidate<'_>, column: usize) -> i64 {
    periods::step(table, column).unwrap_or(QUARTER_HOUR)
}

fn default_step(table: &Candidate<'_>, cell: TimeCell) -> i64 {
    let has_time_of_day =
        cell.time.is_some() || table.written(cell.date).is_none_or(|time| time.seconds.is_some());
    if has_time_of_day { QUARTER_HOUR } else { DAY }
}

/// The most frequent number of seconds from a row's start to its `end`.
fn usual_length(
    table: &Candidate<'_>,
    starts: &[Option<RowTime>],
    end: TimeCell,
    order: Option<DateOrder>,
) -> Option<i64> {
    let rows = table.sample.rows.iter().zip(starts);
    let lengths =
        rows.filter_map(|(row, start)| Some(RowTime::read(row, end, order)?.exact - start.as_ref()?.exact));
    most_frequent(lengths.filter(|length| *length > 0).map(complete_quarter_hour))
}

/// Some files end an interval with its last minute or second, as in 00:00 to 00:14.
fn complete_quarter_hour(length: i64) -> i64 {
    match QUARTER_HOUR - length % QUARTER_HOUR {
        missing @ (1 | MINUTE) => length + missing,
        _ => length,
    }
}

/// The most frequent number, or the least of several.
fn most_frequent(numbers: impl Iterator<Item = i64>) -> Option<i64> {
    let mut counts = BTreeMap::<i64, usize>::new();
    for number in numbers {
        *counts.entry(number).or_default() += 1;
    }
    let (number, _) = counts
        .into_iter()
        .max_by_key(|(number, count)| (*count, -*number))?;
    Some(number)
}

/// Whether the options, a column or the title state the step.
pub(in crate::layout) fn is_stated(table: &Candidate<'_>, descriptors: &Descriptors, title: &Title) -> bool {
    table.options.step_minutes.is_some() || descriptors.step.is_some() || title.step.is_some()
}

/// Whether each power holds until the next row; `None` if nothing says how long it lasts.
pub(in crate::layout) fn holds(
    table: &Candidate<'_>,
    when: &TimeColumns,
    descriptors: &Descriptors,
    title: &Title,
) -> Option<bool> {
    if !when.is_single() {
        return Some(false);
    }
    table
        .given
        .hold
        .or(is_stated(table, descriptors, title).then_some(false))
}

/// Asks if the title states one step, and the rows are clearly another number of minutes apart.
pub(in crate::layout) fn compare_with_title(
    table: &Candidate<'_>,
    when: &TimeColumns,
    descriptors: &Descriptors,
    title: &Title,
    step: i64,
) -> Result<(), Error> {
    let Some(stated) = title.step else {
        return Ok(());
    };
    let is_overruled =
        !when.is_single() || table.options.step_minutes.is_some() || descriptors.step.is_some();
    // A logger may be a tenth off, and a table of days may name the meter's own step in its title.
    let is_other_step = step % MINUTE == 0 && step < SHORTEST_DAY && (step - stated).abs() > stated / 10;
    if is_overruled || !is_other_step {
        return Ok(());
    }

    let stated_minutes = stated / MINUTE;
    let found_minutes = step / MINUTE;
    let finding = format!(
        "the title states a step of {stated_minutes} minutes, but the rows are {found_minutes} apart"
    );
    Err(table.ask(
        Key::Step,
        finding,
        Advice::either(Key::Step, stated_minutes, found_minutes),
    ))
}

/// How the step may change within a table that has one time per row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Variation {
    Fixed,
    /// Each power lasts since the row before, for up to an hour. This is for short tables of power whose
    /// times are ends and unevenly spaced.
    ByRow,
    /// A run of rows at another of the usual [`STEPS`] changes it, as `table::register::pace` decides.
    ByRun,
}

/// How the step may change if nothing states it.
pub(in crate::layout) fn variation(
    table: &Candidate<'_>,
    when: &TimeColumns,
    stamps: &Stamps,
    series: &[Series],
    notes: &mut Notes,
) -> Variation {
    let TimeColumns::One(_, label) = when else {
        return Variation::Fixed;
    };

    if stamps.is_short_and_uneven && *label == IntervalLabel::End && series.iter().all(Series::is_power) {
        // With the date, a saved layout accepts this for no later file.
        let first = table.cells(when.date()).next().unwrap_or_default().trim();
        let what =
            format!("in the table from {first}, each power holds since the row before, for up to an hour");
        notes
            .decide(Assumption::inferred(Point::Other, what, Advice::key(Key::Step)).strict(Strict::Refuses));
        Variation::ByRow
    } else if STEPS.contains(&stamps.step) {
        Variation::ByRun
    } else {
        Variation::Fixed
    }
}

/// Whether a table is short, all its distances are usual steps, and at least a third of them differ from
/// `step`, two of these equal and in succession.
pub(super) fn is_short_and_uneven(distances: &[i64], step: i64) -> bool {
    distances.len() <= MAX_DISTANCES_OF_SHORT_TABLE
        && distances.iter().all(|distance| STEPS.contains(distance))
        && distances.iter().filter(|distance| **distance != step).count() * 3 >= distances.len()
        && distances
            .windows(2)
            .any(|pair| pair[0] == pair[1] && pair[0] != step)
}

/// A column that states how long each row's value lasts, as in `PT30M` or `15`.
pub(in crate::layout) struct StepColumn {
    pub(in crate::layout) column: usize,
    /// Whether its bare numbers are seconds.
    pub(in crate::layout) is_seconds: bool,
}

/// The table's only column of steps. Several would belong to different columns of values, so none is used.
pub(in crate::layout) fn find_column(table: &Candidate<'_>) -> Option<StepColumn> {
    let mut found = table.columns().filter_map(|column| as_step_column(table, column));
    match (found.next(), found.next()) {
        (only, None) => only,
        (_, Some(_)) => None,
    }
}

fn as_step_column(table: &Candidate<'_>, column: usize) -> Option<StepColumn> {
    if table.role(column).is_some() || table.is_empty(column) {
        return None;
    }

    let is_named = table.has_word(column, STEP_WORDS) && !table.headings[column].may_be_energy();
    let is_seconds = is_named && counts_seconds(table, column);
    let is_step =
        |cell: &str| (is_named || cell.trim().starts_with("PT")) && step_in(cell, is_seconds).is_some();
    // A bare 60 would be read as minutes, although the heading says seconds.
    let is_misleading =
        |cell: &str| !is_seconds && cell.trim().len() <= 2 && table.has_word(column, SECOND_WORDS);

    let has_only_steps = table
        .cells(column)
        .all(|cell| is_step(cell) && !is_misleading(cell));
    has_only_steps.then_some(StepColumn { column, is_seconds })
}

/// Whether the numbers in a column of steps are seconds: one is too high for minutes, or its rows are as many
/// seconds apart as it says, to within a tenth.
fn counts_seconds(table: &Candidate<'_>, column: usize) -> bool {
    let mut times_by_number = BTreeMap::<i64, BTreeSet<i64>>::new();
    for (row, time) in table.sample.rows.iter().zip(&table.times) {
        if let Some(number) = row.get(column).and_then(|cell| cell.trim().parse().ok()) {
            times_by_number.entry(number).or_default().extend(*time);
        }
    }

    times_by_number.iter().any(|(number, times)| {
        let is_near = |distance: i64| distance.abs_diff(*number) <= number.unsigned_abs() / 10;
        *number > MAX_BARE_MINUTES || most_frequent(distances(times)).is_some_and(is_near)
    })
}
