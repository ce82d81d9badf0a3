//! Rewrites the cells of a table that name months as the first days of these months.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use crate::base::advice::Advice;
use crate::base::decision::Key;
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::base::text::words;
use crate::base::timestamp::month;
use crate::heading::is_plain_meter;
use crate::input::csv::Row;

pub(crate) const MONTH_HEADINGS: &[&str] = &[
    "month", "months", "monat", "monate", "mois", "mes", "meses", "mese", "mesi", "maand", "maanden",
    "maned", "maneder", "manad", "manader",
];
const YEAR_HEADINGS: &[&str] = &["year", "jahr", "annee", "ano", "anno", "jaar", "ar"];
/// A longer cell is not examined.
const MAX_CELL_BYTES: usize = 20;

/// A cell that names a month.
struct Month {
    row: usize,
    number: i8,
    year: Option<i16>,
}

/// Returns whether the rows have a column of months. `first_day` gives the year if the rows have none.
pub(crate) fn rewrite(rows: &mut [Row], first_day: Option<&str>) -> Result<bool, Error> {
    let columns = choose(months_by_column(rows));

    for (column, months) in &columns {
        for month in months {
            let year = match month.year {
                Some(year) => year,
                None => year_from(first_day, month.number, rows[month.row].line)?,
            };
            rows[month.row].cells[*column] = format!("{year}-{:02}-01", month.number);
        }
    }
    Ok(!columns.is_empty())
}

/// The months in the rows that have values.
fn months_by_column(rows: &[Row]) -> BTreeMap<usize, Vec<Month>> {
    let mut columns = BTreeMap::<_, Vec<_>>::new();
    let mut headings: &[String] = &[];
    for (index, row) in rows.iter().enumerate() {
        if !row.cells.iter().any(|cell| is_number(cell)) {
            if !row.is_empty() && row.cells.iter().all(|cell| parse(cell).is_none()) {
                headings = &row.cells;
            }
            continue;
        }

        for (column, (cell, heading)) in row.cells.iter().zip(headings).enumerate() {
            let Some((number, year)) = parse(cell) else {
                continue;
            };
            // `01.2025` may be an amount.
            if is_plain_meter(heading) || is_number(cell) && !has_word(heading, MONTH_HEADINGS) {
                continue;
            }
            let year = year.or_else(|| year_beside(row, headings));
            columns.entry(column).or_default().push(Month {
                row: index,
                number,
                year,
            });
        }
    }
    columns
}

/// Keeps the columns with years, or else the one with the most different names. A single name without a year
/// may be that of a person.
fn choose(mut columns: BTreeMap<usize, Vec<Month>>) -> BTreeMap<usize, Vec<Month>> {
    let has_years = |months: &[Month]| months.iter().any(|month| month.year.is_some());
    if columns.values().any(|months| has_years(months)) {
        columns.retain(|_, months| has_years(months));
        return columns;
    }

    let variety = |months: &[Month]| BTreeSet::from_iter(months.iter().map(|month| month.number)).len();
    let best = columns.into_iter().max_by_key(|(_, months)| variety(months));
    best.into_iter()
        .filter(|(_, months)| variety(months) > 1)
        .collect()
}

/// The month and the year in `2025-01`, `01/2025`, `Jan. 2025` or `Januar`.
fn parse(cell: &str) -> Option<(i8, Option<i16>)> {
    if cell.len() > MAX_CELL_BYTES {
        return None;
    }

    let named = |word: &str| i8::try_from(month(word)?).ok();
    let numbered = |word: &str| word.parse().ok().filter(|number| (1..=12).contains(number));
    match &words(cell)[..] {
        [name] => Some((named(name)?, None)),
        [one, other] => [(one, other), (other, one)]
            .into_iter()
            .find_map(|(month, year)| {
                Some((named(month).or_else(|| numbered(month))?, Some(parse_year(year)?)))
            }),
        _ => None,
    }
}

fn parse_year(text: &str) -> Option<i16> {
    text.trim()
        .parse()
        .ok()
        .filter(|year| (1970..2100).contains(year))
}

fn has_word(heading: &str, list: &[&str]) -> bool {
    words(heading).iter().any(|word| list.contains(&word.as_str()))
}

fn year_beside(row: &Row, headings: &[String]) -> Option<i16> {
    let is_year =
        |heading: &String| matches!(&words(heading)[..], [word] if YEAR_HEADINGS.contains(&word.as_str()));
    parse_year(row.cells.get(headings.iter().position(is_year)?)?)
}

/// The year in which a month falls into the twelve months from the first day on.
fn year_from(first_day: Option<&str>, month: i8, line: u64) -> Result<i16, Error> {
    let finding = match first_day.map(|day| (day, day.parse::<Date>())) {
        Some((_, Ok(day))) => return Ok(day.year() + i16::from(month < day.month())),
        Some((day, Err(_))) => format!("the first day {day:?} is not a date"),
        None => format!("line {line}: the months have no year"),
    };
    Err(Error::ask(
        Key::FirstDay,
        finding,
        Advice::example(Key::FirstDay, "2025-01-01"),
    ))
}
