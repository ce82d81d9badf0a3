//! Recognises tables whose times the reader doesn't find by itself, to tell the user what would read them.

use std::ops::Range;

use super::header::cell;
use crate::base::advice::Syntax;
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::input::csv::Row;
use crate::input::months::MONTH_HEADINGS;
use crate::layout::possible_intervals;

/// Other parts of a year, whose first twelve look like months.
const OTHER_PERIOD_HEADINGS: &[&str] = &[
    "week", "weeks", "woche", "wochen", "day", "days", "tag", "tage", "quarter", "quarters", "quartal",
];

/// This many rows below the first show whether a column's numbers restart after 12.
pub(super) const ROWS_TO_PROVE_MONTHS: usize = 12;

/// The numbers that may be the year of a month.
const YEARS: Range<u16> = 1970..2100;

/// If `row` has dates above the numbers of `below`, the error that says how to turn the table.
pub(super) fn times_across(row: &Row, below: &Row) -> Option<Error> {
    let has_date = |column: &usize| {
        let text = cell(row, *column);
        !is_number(text) && ParsedTime::parse(text, None).is_some_and(|time| time.date.is_some())
    };
    let dated = Vec::from_iter((0..row.cells.len()).filter(has_date));
    let values = dated.iter().map(|column| cell(below, *column));
    let mut values = values.filter(|text| !text.is_empty()).peekable();
    if dated.len() < 2 || values.peek().is_none() || !values.all(is_number) {
        return None;
    }

    let message = "the times run across the heading, as in the download of Home Assistant's energy dashboard, but each time needs a \
                   row. Keep only the heading and the rows of energy, transpose them (in a spreadsheet: copy, Paste Special, \
                   Transpose), and replace the rows above the first time with a heading like `start,Import (kWh),Export (kWh)`";
    Some(Error::broken(row.line, message))
}

/// If `heading` has numbered columns beside a day, the line of a layout that makes them its intervals.
pub(super) fn intervals_line(heading: &Row, below: &Row) -> Option<String> {
    let [first, last] = possible_intervals(&heading.cells)?;
    let times = below.cells.iter().filter(|text| !is_number(text));
    let times = Vec::from_iter(times.filter_map(|text| ParsedTime::parse(text, None)));
    let is_day = |time: &ParsedTime| time.date.is_some() && time.seconds.unwrap_or(0) == 0;
    let has_only_days = !times.is_empty() && times.iter().all(is_day);
    has_only_days.then(|| format!("intervals = {}", toml::Value::from(vec![first, last])))
}

/// If the first `rows` of a table are consecutive months by number, the error that names the format that
/// reads them.
pub(super) fn numbered_months(heading: &Row, rows: &[Row], syntax: Syntax) -> Option<Error> {
    let [first, _, ..] = rows else {
        return None;
    };
    let table = NumberedRows { heading, rows };
    let mut columns = 0..heading.cells.len();
    let named = columns.clone().find(|column| table.is_named_month(*column));
    let month = named.or_else(|| columns.find(|column| table.counts_months(*column)))?;

    let (preparation, format) = match table.year_beside(month) {
        Some(year) if year < month => ("", "%Y %m"),
        Some(_) => ("", "%m %Y"),
        None => ("write each with its year, as in 2025-05, and ", "%Y-%m"),
    };
    let option = match syntax {
        Syntax::Flags => format!("--time-format {format:?}"),
        Syntax::Layout => format!("time_format = {format:?}"),
    };
    let verb = if named.is_some() { "are" } else { "look like" };
    let message = format!("the rows {verb} numbered months: {preparation}use {option}");
    Some(Error::broken(first.line, message))
}

/// A heading, and at least two rows of numbers below it.
struct NumberedRows<'a> {
    heading: &'a Row,
    rows: &'a [Row],
}

impl NumberedRows<'_> {
    fn name(&self, column: usize) -> Heading {
        Heading::read(cell(self.heading, column))
    }

    /// Whether a column's heading names months, and its first two numbers are consecutive ones.
    fn is_named_month(&self, column: usize) -> bool {
        let name = self.name(column);
        let months = number(&self.rows[0], column).zip(number(&self.rows[1], column));
        // December and January differ by 11.
        MONTH_HEADINGS.iter().any(|word| name.is(word))
            && months.is_some_and(|(own, next)| own.max(next) <= 12 && matches!(own.abs_diff(next), 1 | 11))
    }

    /// Whether a column and the year beside it advance by one month in every row, forwards or backwards.
    fn counts_months(&self, column: usize) -> bool {
        let name = self.name(column);
        if name.may_be_energy() || name.is_hour() || OTHER_PERIOD_HEADINGS.iter().any(|word| name.is(word)) {
            return false;
        }
        let Some(year) = self.year_beside(column) else {
            return false;
        };

        let months_since_year_zero = |row: &Row| {
            let month = number(row, column).filter(|month| (1..=12).contains(month))?;
            Some(i32::from(number(row, year)?) * 12 + i32::from(month))
        };
        let months: Option<Vec<i32>> = self.rows.iter().map(months_since_year_zero).collect();
        months.is_some_and(|months| {
            let advances_by = |step: i32| months.windows(2).all(|pair| pair[1] - pair[0] == step);
            advances_by(1) || advances_by(-1)
        })
    }

    /// Returns the column of years just before or after a column.
    fn year_beside(&self, column: usize) -> Option<usize> {
        let has_years = |column: &usize| {
            let is_year = |row| number(row, *column).is_some_and(|year| YEARS.contains(&year));
            self.rows[..2].iter().all(is_year) && !self.name(*column).may_be_energy()
        };
        column
            .checked_sub(1)
            .into_iter()
            .chain([column + 1])
            .find(has_years)
    }
}

fn number(row: &Row, column: usize) -> Option<u16> {
    cell(row, column).parse().ok()
}
