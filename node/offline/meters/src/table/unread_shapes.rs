//! Recognises tables whose times the reader doesn't find by itself, to tell the user what would read them.

use std::ops::Range;

use super::header::cell;
use crate::base::advice::Syntax;
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::input::csv::Row;

const MONTH_HEADINGS: [&str; 9] = [
    "month", "months", "monat", "mois", "mes", "mese", "maand", "maned", "manad",
];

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

/// If `row` and `below` are consecutive months by number, the error that names the format that reads them.
pub(super) fn numbered_months(heading: &Row, row: &Row, below: &Row, syntax: Syntax) -> Option<Error> {
    let number = |row: &Row, column: usize| cell(row, column).parse::<u16>().ok();
    let has_months = |column: &usize| {
        let name = Heading::read(cell(heading, *column));
        let months = number(row, *column).zip(number(below, *column));
        // December and January differ by 11.
        MONTH_HEADINGS.iter().any(|word| name.is(word))
            && months.is_some_and(|(own, next)| own.max(next) <= 12 && matches!(own.abs_diff(next), 1 | 11))
    };
    let month = (0..heading.cells.len()).find(has_months)?;

    let has_years = |column: usize| {
        let is_year = |row| number(row, column).is_some_and(|year| YEARS.contains(&year));
        is_year(row) && is_year(below) && !Heading::read(cell(heading, column)).may_be_energy()
    };
    let (preparation, format) = if month.checked_sub(1).is_some_and(has_years) {
        ("", "%Y %m")
    } else if has_years(month + 1) {
        ("", "%m %Y")
    } else {
        ("write each with its year, as in 2025-05, and ", "%Y-%m")
    };
    let option = match syntax {
        Syntax::Flags => format!("--time-format {format:?}"),
        Syntax::Layout => format!("time_format = {format:?}"),
    };
    let message = format!("the rows are numbered months: {preparation}use {option}");
    Some(Error::broken(row.line, message))
}
