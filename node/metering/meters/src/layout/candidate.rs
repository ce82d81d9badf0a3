//! A heading and sampled rows, with queries on their columns.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::Range;

use super::{Sample, is_nonzero, is_stamp};
use crate::base::advice::Advice;
use crate::base::decision::Point;
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, is_number, is_present, split_unit};
use crate::base::timestamp::ParsedTime;
use crate::base::unit::Unit;
use crate::heading::{Heading, is_plain_meter};
use crate::input::csv::Row;
use crate::layout::known::KnownLayout;
use crate::layout::shape::{Daily, Trend};
use crate::options::{Column, Options, Role, Values};
use crate::saved::{self, SavedTable};

/// This many of a column's cells decide whether it has numbers or times.
const MAX_PROBED_CELLS: usize = 200;

/// What is stated about a table. [`Candidate`] explains each field.
pub(super) struct Settings<'a> {
    pub(super) given: &'a saved::Layout,
    pub(super) saved: Option<&'a SavedTable>,
    pub(super) known: Option<&'a KnownLayout>,
    pub(super) user: &'a Options,
    pub(super) options: &'a Options,
}

/// A row that may be the heading of a table, with a sample of the rows below it.
pub(super) struct Candidate<'a> {
    /// The line of the heading.
    pub(super) line: u64,
    pub(super) headings: Vec<Heading>,
    /// The headings as they are written, but trimmed, and as many as the widest row has cells.
    pub(super) names: Vec<String>,
    /// How many cells the heading itself has.
    pub(super) width: usize,
    pub(super) sample: Sample,
    /// The start of each sampled row in seconds of the file's own clock, once that is known.
    pub(super) times: Vec<Option<i64>>,
    /// The user's options, completed by the known layout.
    pub(super) options: &'a Options,
    /// The options of the given layout, completed by its saved table.
    pub(super) user: &'a Options,
    /// The layout as it was given, whose options lack those of its saved tables.
    pub(super) given: &'a saved::Layout,
    /// The built-in layout of a portal whose tables have these headings.
    pub(super) known: Option<&'a KnownLayout>,
    /// The given layout's record of a table with these headings.
    pub(super) saved: Option<&'a SavedTable>,
    /// Only the saved table gives the decimal mark.
    pub(super) has_saved_mark: bool,
    /// Its values are prices or other rates.
    pub(super) is_series: bool,
    roles: Vec<Option<&'a Column>>,
}

impl<'a> Candidate<'a> {
    pub(super) fn new(header: &Row, sample: Sample, settings: Settings<'a>) -> Self {
        let Settings {
            given,
            saved,
            known,
            user,
            options,
        } = settings;
        let mut names: Vec<String> = header.cells.iter().map(|cell| cell.trim().to_owned()).collect();
        names.resize(names.len().max(sample.width()), String::new());

        let unsaved_mark = given
            .options
            .decimal
            .or(known.and_then(|known| known.layout.decimal));
        Self {
            line: header.line,
            headings: Heading::of_table(&names),
            roles: names.iter().map(|name| role_of(name, user, options)).collect(),
            width: header.cells.len(),
            names,
            sample,
            times: Vec::new(),
            options,
            given,
            user,
            known,
            saved,
            has_saved_mark: options.decimal != unsaved_mark,
            is_series: given.series_period.is_some(),
        }
    }

    pub(super) fn columns(&self) -> Range<usize> {
        0..self.names.len()
    }

    /// A question about this table, which names the line of its heading.
    pub(super) fn ask(&self, point: impl Into<Point>, finding: impl Display, advice: Advice) -> Error {
        Error::ask(point, format!("line {}: {finding}", self.line), advice)
    }

    /// Whether a column's heading has one of these words.
    pub(super) fn has_word(&self, column: usize, words: &[&str]) -> bool {
        words.iter().any(|word| self.headings[column].is(word))
    }

    /// Whether a column's heading says that it names meters.
    pub(super) fn names_meters(&self, column: usize) -> bool {
        self.headings[column].is_meter() || is_plain_meter(&self.names[column])
    }

    pub(super) fn is_empty(&self, column: usize) -> bool {
        self.cells(column).next().is_none()
    }

    /// The sampled cells of a column that have something in them.
    pub(super) fn cells(&self, column: usize) -> impl Iterator<Item = &str> + Clone {
        let cells = self.sample.rows.iter().filter_map(move |row| row.get(column));
        cells.map(String::as_str).filter(|cell| is_present(cell))
    }

    /// The different texts of a column.
    pub(super) fn texts(&self, column: usize) -> BTreeSet<&str> {
        self.cells(column).map(str::trim).collect()
    }

    /// What the summary calls a column.
    pub(super) fn name(&self, column: usize) -> String {
        match self.names[column].as_str() {
            "" => format!("column {}", column + 1),
            name => name.to_owned(),
        }
    }

    pub(super) fn role(&self, column: usize) -> Option<&'a Column> {
        self.roles[column]
    }

    /// Whether only a saved table lists a column, which may have been a guess when it was saved.
    pub(super) fn is_only_saved(&self, column: usize) -> bool {
        self.saved.is_some()
            && self.known.is_none()
            && self.given.options.column(&self.names[column]).is_none()
    }

    /// The entries of these columns in a layout.
    pub(super) fn point(&self, columns: impl IntoIterator<Item = usize>) -> Point {
        Point::Columns(
            columns
                .into_iter()
                .map(|column| self.names[column].clone())
                .collect(),
        )
    }

    /// What a layout says of a column of values.
    pub(super) fn listed(&self, column: usize) -> Option<&'a Values> {
        match self.role(column)? {
            Column::Values(values) => Some(values),
            Column::Role(_) | Column::Quality { .. } => None,
        }
    }

    /// The unit that the user's layout gives this very column.
    pub(super) fn own_unit(&self, column: usize) -> Option<Unit> {
        if !self.user.lists_values() {
            return None;
        }
        self.listed(column)?.unit
    }

    /// Whether the user has written a line that gives this very column a direction.
    pub(super) fn has_own_flow(&self, column: usize) -> bool {
        let entry = self.given.options.column(&self.names[column]);
        matches!(entry, Some(Column::Values(values)) if values.flow.is_some())
    }

    /// Whether a column's heading is one of the meters that the caller looks for.
    pub(super) fn is_expected_meter(&self, column: usize) -> bool {
        let expected = &self.given.expected_meters;
        expected.contains(&self.headings[column].label) || expected.contains(&self.names[column])
    }

    /// The columns that have `role` in the layout. If there are none, those without any role that `qualify`.
    pub(super) fn all_where(&self, role: Role, qualify: impl Fn(usize) -> bool) -> Vec<usize> {
        let has_role = |column: &usize| match self.role(*column) {
            Some(Column::Role(stated)) => *stated == role,
            Some(Column::Quality { .. }) => role == Role::Quality,
            _ => false,
        };
        let stated: Vec<usize> = self.columns().filter(has_role).collect();
        if !stated.is_empty() {
            return stated;
        }
        self.columns()
            .filter(|column| self.role(*column).is_none() && qualify(*column))
            .collect()
    }

    /// A typical cell of a column that mostly has dates, times or both. Legends below a table don't count.
    pub(super) fn written(&self, column: usize) -> Option<ParsedTime> {
        let cells = || self.cells(column).filter(|cell| is_stamp(cell));
        // Only the heading tells Unix seconds or a spreadsheet's days from a meter's numbers.
        if !self.headings[column].is_time() && cells().all(is_count) {
            return None;
        }

        let parsed: Vec<_> = cells()
            .take(MAX_PROBED_CELLS)
            .map(|cell| ParsedTime::parse(cell, self.options.dates))
            .collect();
        let times = || parsed.iter().flatten();
        if times().count() * 2 <= parsed.len() {
            return None;
        }

        // Spreadsheets leave the time of midnight out.
        let with_time_of_day = times().find(|written| written.seconds.is_some());
        with_time_of_day.or_else(|| times().next()).copied()
    }

    /// Whether a column has both ends of an interval in each cell, as in `00:00-00:15`.
    pub(super) fn has_spans(&self, column: usize) -> bool {
        self.written(column).is_some_and(|written| written.is_span)
    }

    /// Whether it has numbers by the day.
    pub(super) fn has_only_days(&self) -> bool {
        let is_day = |column: &usize| {
            self.written(*column)
                .is_some_and(|written| written.date.is_some())
        };
        let day = self.columns().find(is_day);
        day.is_some_and(|day| {
            self.columns()
                .any(|column| column != day && self.is_numeric(column))
        })
    }

    /// Whether most of what is in a column is a number.
    pub(super) fn is_numeric(&self, column: usize) -> bool {
        let cells = self.cells(column).take(MAX_PROBED_CELLS);
        cells.clone().filter(|cell| is_number(cell)).count() * 2 > cells.count()
    }

    /// A column's number in each sampled row, for comparisons. Where the decimal mark is in doubt, both marks
    /// are decimal.
    pub(super) fn numbers(&self, column: usize) -> Vec<Option<f64>> {
        self.numbers_in(column, 0..self.sample.rows.len())
    }

    /// The same for some of the sampled rows.
    pub(super) fn numbers_in(&self, column: usize, rows: impl Iterator<Item = usize>) -> Vec<Option<f64>> {
        let mark = self.proved_mark(column);
        let number = |row: &Vec<String>| {
            let (text, _) = split_unit(row.get(column)?);
            let guess = DecimalMark::in_cell(text);
            Decimal::parse(text, mark.unwrap_or(guess)).map(Decimal::lossy)
        };
        rows.map(|row| number(&self.sample.rows[row])).collect()
    }

    /// The stated decimal mark, or else the first that one of the column's numbers proves.
    pub(super) fn proved_mark(&self, column: usize) -> Option<DecimalMark> {
        let proof = |cell| match DecimalMark::proved_by(cell) {
            Some(mark) if is_number(cell) => Some(mark),
            _ => None,
        };
        self.options
            .decimal
            .or_else(|| self.cells(column).find_map(proof))
    }

    /// The value of the last digit of a column's numbers; 0 if all are zero.
    pub(super) fn resolution(&self, column: usize) -> f64 {
        let last_digit = |cell: &str| {
            let (_, fraction) = cell.rsplit_once([',', '.']).unwrap_or_default();
            fraction
                .bytes()
                .take_while(u8::is_ascii_digit)
                .fold(1.0, |digit, _| digit / 10.0)
        };
        if self.is_zero(column) {
            0.0
        } else {
            self.cells(column).map(last_digit).fold(1.0, f64::min)
        }
    }

    /// Whether a column has different texts.
    pub(super) fn varies(&self, column: usize) -> bool {
        let mut cells = self.cells(column).map(str::trim);
        cells.next().is_some_and(|first| cells.any(|cell| cell != first))
    }

    pub(super) fn has_fractions(&self, column: usize) -> bool {
        self.cells(column)
            .any(|cell| cell.contains([',', '.']) || cell.contains("e-"))
    }

    pub(super) fn is_zero(&self, column: usize) -> bool {
        !self.cells(column).any(is_nonzero)
    }

    /// How a column moves over time. Each time counts once.
    pub(super) fn trend(&self, column: usize) -> Trend {
        self.trend_in(column, |_| true)
    }

    /// The same in the rows that `is_wanted`.
    pub(super) fn trend_in(&self, column: usize, is_wanted: impl Fn(&[String]) -> bool) -> Trend {
        let numbers = self
            .numbers(column)
            .into_iter()
            .zip(&self.times)
            .zip(&self.sample.rows);
        let numbers = numbers.filter(|(_, row)| is_wanted(row));
        let numbers = numbers.filter_map(|((number, time), _)| time.zip(number));
        Trend::over_time(numbers.collect())
    }

    /// Whether a column is zero at night and highest around noon.
    pub(super) fn is_diurnal(&self, column: usize) -> bool {
        let mut daily = Daily::default();
        let rows = self.times.iter().zip(self.numbers(column));
        for (time, number) in rows.filter_map(|(time, number)| time.zip(number)) {
            daily.add((time, time + 1), number);
        }
        daily.is_diurnal()
    }
}

/// What the layouts say about the column `name`. The user's layout comes before a known one.
fn role_of<'a>(name: &str, user: &'a Options, options: &'a Options) -> Option<&'a Column> {
    if user.columns.contains_key(name)
        && let Some(completed) = options.columns.get(name)
    {
        return Some(completed);
    }
    user.column(name).or_else(|| match options.column(name) {
        // A user who lists values means these alone (manual, "Columns in a layout").
        Some(Column::Values(_)) if user.lists_values() => None,
        role => role,
    })
}

/// Whether it is a plain number that may be a moment: Unix seconds, or a spreadsheet's days.
fn is_count(cell: &str) -> bool {
    let (whole, fraction) = cell.trim().split_once(['.', ',']).unwrap_or((cell.trim(), ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    // Before a fraction, days have 5 digits, Unix seconds 10, and milliseconds 13.
    is_digits(whole) && is_digits(fraction) && (fraction.is_empty() || matches!(whole.len(), 5 | 10 | 13))
}
