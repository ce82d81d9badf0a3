//! Turns a table with a column for each day and a row for each time of day into one with a date in each row.

use std::collections::BTreeMap;

use super::lookahead::Lookahead;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::input::csv::Row;
use crate::output::report::Report;

/// The times of day take at most this many columns before the first date: a start and an end.
const MAX_TIME_COLUMNS: usize = 2;
/// A cell with more bytes or fewer digits is not searched for a date.
const MAX_HEADING_BYTES: usize = 80;
const MIN_DATE_DIGITS: usize = 4;
/// The most words that a date may take, with its time of day.
const MAX_DATE_WORDS: usize = 4;

/// The heading of a column of one day: `2026-06-15` and `PV (kWh)` of `PV 2026-06-15 (kWh)`.
struct DayHeading {
    date: String,
    label: String,
}

/// Where the values of each day and label are.
#[derive(Default)]
struct DayColumns<'a> {
    /// In the file's order, since their own order may be in doubt.
    dates: Vec<&'a str>,
    labels: Vec<&'a str>,
    by_date_and_label: BTreeMap<(&'a str, &'a str), usize>,
}

impl<'a> DayColumns<'a> {
    fn new(heading: &Row, days: &'a [Option<DayHeading>]) -> Result<Self, Error> {
        let mut columns = Self::default();
        for (column, day) in days.iter().enumerate() {
            let Some(DayHeading { date, label }) = day else {
                continue;
            };
            if columns.by_date_and_label.insert((date, label), column).is_some() {
                let name = &heading.cells[column];
                let message = format!("two columns are called {name:?}: rename or remove one");
                return Err(Error::broken(heading.line, message));
            }
            if !columns.dates.contains(&date.as_str()) {
                columns.dates.push(date);
            }
            if !columns.labels.contains(&label.as_str()) {
                columns.labels.push(label);
            }
        }
        Ok(columns)
    }

    /// A row's cells for one date, one for each label.
    fn values(&self, row: &Row, date: &str) -> Vec<String> {
        let value = |label: &&str| match self.by_date_and_label.get(&(date, *label)) {
            Some(column) => row.cells[*column].clone(),
            None => String::new(),
        };
        self.labels.iter().map(value).collect()
    }
}

/// If `heading` begins such a table, replaces the table's rows in `rows` and returns `true`.
pub(super) fn unfold(heading: &Row, rows: &mut Lookahead<'_>, report: &mut Report) -> Result<bool, Error> {
    let mut leading = heading.cells.iter().take(MAX_TIME_COLUMNS + 1);
    let Some(first_day @ 1..) = leading.position(|cell| split_date(cell).is_some()) else {
        return Ok(false);
    };
    let corner = Heading::read(&heading.cells[0]);
    let row_count = count_rows_of_times(&corner, rows)?;
    if row_count < 2 {
        return Ok(false);
    }

    let days: Vec<_> = heading.cells.iter().map(|cell| split_date(cell)).collect();
    let columns = DayColumns::new(heading, &days)?;
    limits::STRAY_CELLS.check(row_count * columns.dates.len() * columns.labels.len())?;
    let body = take_rows(rows, row_count, days.len())?;
    for (column, day) in days.iter().enumerate().skip(first_day) {
        if day.is_none() && body.iter().any(|row| is_number(&row.cells[column])) {
            skip(&heading.cells[column], report);
        }
    }

    // Each row is put before the others, so the last comes first, and the heading last.
    let mut put_back = |line: u64, date: &str, times: &[String], values: Vec<String>| {
        rows.put_back(&Row {
            line,
            cells: [&[date.to_owned()], times, &values].concat(),
            sheet: None,
        });
    };
    for date in columns.dates.iter().rev() {
        for row in body.iter().rev() {
            put_back(row.line, date, &row.cells[..first_day], columns.values(row, date));
        }
    }

    let mut times = heading.cells[..first_day].to_vec();
    if is_number(&body[0].cells[0]) && !corner.is_hour() && !corner.is_period() {
        times[0].insert_str(0, "Hour ");
    }
    let name = |label: &&str| {
        if Heading::read(label).label.is_empty() {
            format!("Value {label}")
        } else {
            (*label).to_owned()
        }
    };
    put_back(
        heading.line,
        "Date",
        &times,
        columns.labels.iter().map(name).collect(),
    );
    Ok(true)
}

/// Counts the coming rows that have no date, and begin with a time of day or the number of an interval.
/// `corner` is the heading of their first column.
fn count_rows_of_times(corner: &Heading, rows: &mut Lookahead<'_>) -> Result<usize, Error> {
    let may_be_numbered =
        corner.is_hour() || corner.is_period() || corner.is_time() || corner.word_count() == 0;
    let is_time = |cell: &String| match ParsedTime::parse(cell, None) {
        Some(time) => time.date.is_none(),
        None => may_be_numbered && cell.trim().parse::<u16>().is_ok(),
    };
    let has_date = |cell: &String| {
        !is_number(cell) && ParsedTime::parse(cell, None).is_some_and(|time| time.date.is_some())
    };

    let mut count = 0;
    rows.scan(|row| {
        let belongs =
            row.sheet.is_none() && row.cells.first().is_some_and(is_time) && !row.cells.iter().any(has_date);
        count += usize::from(belongs);
        belongs
    })?;
    Ok(count)
}

/// Takes the next `count` rows, and gives each `width` cells.
fn take_rows(rows: &mut Lookahead<'_>, count: usize, width: usize) -> Result<Vec<Row>, Error> {
    let mut body = vec![Row::default(); count];
    for row in &mut body {
        rows.next(row)?;
        if row.cells.iter().skip(width).any(|cell| is_number(cell)) {
            return Err(Error::broken(
                row.line,
                "the row has more cells than the heading: give each column its date",
            ));
        }
        row.cells.resize(width, String::new());
    }
    Ok(body)
}

/// Leaves out a column without a date.
fn skip(name: &str, report: &mut Report) {
    let heading = Heading::read(name);
    let is_statistic = heading.is_total()
        || heading.is_peak()
        || ["average", "mean", "avg", "mittel"]
            .iter()
            .any(|word| heading.is(word));
    if !is_statistic {
        report.decide(Assumption::guess(
            Point::Other,
            format!("the column {name:?} is no further day"),
        ));
    }
    report.skip(Reason::Known.only_if(is_statistic), name, "no date");
}

/// Finds the longest run of words that is a date. `None` if there is none, or if it has a time of day.
fn split_date(cell: &str) -> Option<DayHeading> {
    if cell.len() > MAX_HEADING_BYTES
        || cell.bytes().filter(u8::is_ascii_digit).count() < MIN_DATE_DIGITS
        || is_number(cell)
    {
        return None;
    }

    let spaced = cell.replace('(', " (").replace('[', " [");
    let words: Vec<&str> = spaced.split_whitespace().collect();
    let mut runs = (1..=words.len().min(MAX_DATE_WORDS))
        .rev()
        .flat_map(|length| (length..=words.len()).map(move |end| end - length..end));
    let (run, time) = runs.find_map(|run| {
        let text = words[run.clone()].join(" ");
        if is_number(&text) {
            return None;
        }
        let time = ParsedTime::parse(&text, None).filter(|time| time.date.is_some())?;
        Some((run, time))
    })?;
    if time.seconds.unwrap_or(0) != 0 {
        return None;
    }

    // Spreadsheets write a date as its midnight.
    let mut date = words[run.clone()].to_vec();
    date.retain(|word| !word.starts_with("00:00"));
    Some(DayHeading {
        date: date.join(" "),
        label: [&words[..run.start], &words[run.end..]].concat().join(" "),
    })
}
