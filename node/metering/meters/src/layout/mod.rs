//! Detects what a table's columns mean from its heading and sampled rows, or returns a question.
//!
//! [`Layout::recognise`] takes these steps, in [`detect`]. Their order decides which question comes first.
//!
//! | what is decided | where |
//! | --- | --- |
//! | which columns have the times | [`time`] |
//! | **the step**, which is the time that one value covers | [`interval::step`] |
//! | which columns name meters, registers, units and quality | [`descriptors`], [`quality`] |
//! | which numeric columns to take, so that energy counts once | [`columns`] |
//! | what each type of row measures | [`rows`], [`registers`] |
//! | the decimal mark, and counters or amounts | [`locale`], [`counter`] |
//! | whether the sample contradicts a guess | [`reasons`] |
//! | the time zone, and whether a time starts or ends its interval | [`locale`], [`interval::label`] |
//!
//! Every numeric column ends up as a series or in [`Notes::skipped`], and every guess in [`Notes::assumed`].
//! Where the sample only suggests that a column repeats others, [`containment`] checks that in every row.
//! Quoted section titles are those of the manual, on the pages that `docs/reference/meter-files.md` lists.

mod candidate;
mod columns;
mod companion;
mod containment;
pub(crate) mod counter;
mod descriptors;
mod detect;
mod duplicate;
mod house;
mod interval;
pub(crate) mod known;
mod locale;
mod patterns;
mod quality;
mod reasons;
mod registers;
mod rows;
mod series;
pub(crate) mod shape;
mod strict;
mod suggest;
mod tally;
mod time;
mod title;
mod unknown_columns;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use jiff::civil::Date;

use crate::base::decision::{Assumption, Point, Reason};
use crate::base::error::Error;
use crate::base::number::{Decimal, starts_with_digit};
pub(crate) use crate::base::step::{SHORTEST_DAY, STEPS, stated_step, step_in};
use crate::base::timestamp::{DateOrder, LocalTime, ParsedTime};
use crate::counters::CounterOptions;
use crate::heading::Heading;
use crate::output::report::Skipped;
use crate::saved::SavedTable;
use candidate::Candidate;
pub(crate) use containment::Term;
use containment::{Checks, Containment, Relation};
use counter::Counters;
pub(crate) use descriptors::Descriptors;
pub(crate) use interval::number_of_hour;
pub(crate) use interval::step::Variation;
pub(crate) use quality::Flags;
use registers::Registers;
pub(crate) use registers::{RowMeaning, RowType};
pub(crate) use rows::fill_down::Fill;
pub(crate) use series::Series;
pub(crate) use tally::{Excess, Tally};
use time::day_rows;
pub(crate) use time::time_columns::{TimeCell, TimeColumns};
pub(crate) use title::Title;

// Lengths of time, in seconds.
const MINUTE: i64 = 60;
const QUARTER_HOUR: i64 = 15 * MINUTE;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Rows that stand for a whole table: its first ones, and later ones with a new text or kind of cell.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    pub(crate) rows: Vec<Vec<String>>,
    /// How many of them are the table's first rows, without gaps.
    pub(crate) head: usize,
    /// Whether the table was surveyed to its end.
    pub(crate) is_complete: bool,
}

impl Sample {
    pub(crate) fn width(&self) -> usize {
        self.rows.iter().map(Vec::len).max().unwrap_or(0)
    }

    /// The same rows with some of their columns.
    pub(crate) fn part(&self, columns: &Range<usize>) -> Self {
        let part = |row: &Vec<String>| {
            row.iter()
                .take(columns.end)
                .skip(columns.start)
                .cloned()
                .collect()
        };
        Self {
            rows: self.rows.iter().map(part).collect(),
            ..*self
        }
    }

    /// Completes the rows that have a time, and drops the others.
    fn fill(&mut self, mut fill: Fill) {
        let mut rows_seen = 0;
        let old_head = self.head;
        self.rows.retain_mut(|row| {
            rows_seen += 1;
            match fill.complete(row) {
                Some(Cow::Owned(filled)) => *row = filled,
                Some(Cow::Borrowed(_)) => {}
                None => {
                    self.head -= usize::from(rows_seen <= old_head);
                    return false;
                }
            }
            true
        });
    }
}

/// What the summary says about a table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notes {
    pub(crate) skipped: Vec<Skipped>,
    pub(crate) assumed: Vec<Assumption>,
    /// The topics of routine decisions.
    pub(crate) settled: Vec<(Reason, &'static str)>,
    /// What every row must confirm about the skipped columns.
    checks: Vec<Containment>,
}

impl Notes {
    fn skip(&mut self, basis: Reason, what: String, why: impl Into<String>) {
        self.skipped.push(Skipped::new(basis, what, why));
    }

    /// Leaves out a column that may be energy. In the table of a known portal, that is never a guess.
    fn omit(&mut self, table: &Candidate<'_>, column: usize, basis: Reason, why: impl Into<String>) {
        let is_described = basis == Reason::Guessed && table.known.is_some();
        let basis = if is_described { Reason::Known } else { basis };
        if basis == Reason::Guessed {
            self.guess_is_contained(table, column);
        }
        self.skip(basis, table.name(column), why);
    }

    fn guess_is_contained(&mut self, table: &Candidate<'_>, column: usize) {
        let point = if table.listed(column).is_some() {
            Point::Other
        } else {
            table.point([column])
        };
        self.decide(Assumption::guess(
            point,
            format!("{} has no further energy of the meter", table.name(column)),
        ));
    }

    /// Leaves out a column as another form of the column `of`.
    fn counted_in(&mut self, table: &Candidate<'_>, column: usize, of: usize) {
        let basis = Reason::Known.only_if(table.headings[column].names_same_as(&table.headings[of]));
        self.omit(table, column, basis, format!("counted in {}", table.name(of)));
    }

    /// Has every row confirm that the `omitted` columns stand in this relation to the `taken` ones.
    fn check(&mut self, table: &Candidate<'_>, omitted: &[&Series], relation: Relation, taken: &[&Series]) {
        self.checks
            .push(Containment::new(table, omitted, relation, taken));
    }

    fn decide(&mut self, decision: Assumption) {
        self.assumed.push(decision);
    }

    fn settle(&mut self, reason: Reason, topic: &'static str) {
        self.settled.push((reason, topic));
    }
}

/// What a table's columns mean.
pub(crate) struct Layout {
    pub(crate) when: TimeColumns,
    pub(crate) series: Vec<Series>,
    pub(crate) descriptors: Descriptors,
    pub(crate) fill: Fill,
    pub(crate) registers: Registers,
    pub(crate) counters: Counters,
    /// The layout's `meters`.
    pub(crate) new_ids: BTreeMap<String, String>,
    pub(crate) counter_options: CounterOptions,
    pub(crate) checks: Checks,
    /// How each column of quality flags marks an estimate.
    pub(crate) flags: BTreeMap<usize, Flags>,
    /// What to ask if two rows have different values for the same time.
    pub(crate) conflict_question: Option<Error>,
    /// Columns that were empty as far as the table was surveyed.
    pub(crate) dormant: Vec<usize>,
    /// Columns with the part of the consumption that a community covered.
    pub(crate) shares: Vec<usize>,
    pub(crate) order: Option<DateOrder>,
    pub(crate) clock: LocalTime,
    pub(crate) zone: String,
    /// The seconds that one value covers. [`interval::step`] explains how it is chosen.
    pub(crate) step: i64,
    /// Its values cover days or more.
    pub(crate) is_daily: bool,
    pub(crate) variation: Variation,
    pub(crate) has_local_times: bool,
    /// Whether each power holds until the next row; `None` if nothing says how long it lasts.
    pub(crate) holds: Option<bool>,
    /// The times' offset from UTC, if that is all that tells where the meter is.
    pub(crate) bare_offset: Option<i64>,
    /// The first rows don't show which date the file gives to midnight.
    pub(crate) is_midnight_unseen: bool,
    /// How it was read, if that is to be saved.
    pub(crate) record: Option<SavedTable>,
    /// Newest first.
    pub(crate) descending: bool,
    pub(crate) first_day: Option<Date>,
    /// Numbers are shares of this many kilowatts.
    pub(crate) peak: Option<Decimal>,
    /// What was taken of a table with several quantities of a house.
    pub(crate) pair: &'static str,
    pub(crate) notes: Notes,
}

/// What the rows below a heading are.
pub(crate) enum Detected {
    Table(Box<Layout>),
    /// Values by time, but not of metered electricity, for this reason.
    Other(&'static str),
    /// Values of days that cannot be read as they are.
    Daily(Error),
    /// No values by time.
    Nothing,
}

/// A cell as it was meant: spreadsheets keep long numbers whole as `="540000000000000003"`.
pub(crate) fn clean(cell: &str) -> String {
    cell.trim()
        .trim_start_matches('=')
        .trim_matches(['"', '\''])
        .trim()
        .to_owned()
}

/// Whether a cell is meant as a date or a time: it begins with a digit, as no heading, legend or sum does, or
/// with a weekday or a month.
pub(crate) fn is_stamp(cell: &str) -> bool {
    starts_with_digit(cell) || ParsedTime::parse(cell, None).is_some()
}

/// Whether these are the headings of a table with a row a day and a column a time.
pub(crate) fn has_day_columns(names: &[String]) -> bool {
    day_rows::times(names).is_some()
}

/// The first and the last of the headings that count to a day's number of intervals, such as `ea1` to `ea96`.
/// `None` if they name something else, such as reactive energy, or if other headings are known as intervals.
pub(crate) fn possible_intervals(names: &[String]) -> Option<[&str; 2]> {
    let may_be_energy = |pattern: &str| Heading::read(&pattern.replace('*', " ")).foreign.is_none();
    let (_, times) = day_rows::runs(names, |_| false).find(|(pattern, _)| may_be_energy(pattern))?;
    if day_rows::named(names, |_| false).is_some() {
        return None;
    }

    let (first, _) = times.columns.first_key_value()?;
    let (last, _) = times.columns.last_key_value()?;
    Some([names[*first].trim(), names[*last].trim()])
}

/// Whether a cell has a digit other than 0. Unlike parsing, this needs no decimal mark.
fn is_nonzero(cell: &str) -> bool {
    cell.contains(|c| matches!(c, '1'..='9'))
}

/// Whether a cell begins with a hyphen or with Unicode's minus sign.
fn has_minus(cell: &str) -> bool {
    cell.trim_start().starts_with(['-', '\u{2212}'])
}
