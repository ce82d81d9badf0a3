//! Tables: a heading, rows of values, and whatever people put around them.

use std::ops::Range;

use crate::Summary;
use crate::collect::Collector;
use crate::error::Error;
use crate::heading::{unit, words};
use crate::layout::{Layout, Title, begins_with_digit};
use crate::options::Options;
use crate::row::Values;
use crate::rows::{Row, Rows, is_said};

/// Rows that show what a table's columns are.
const SAMPLE: usize = 1_000;
const DAY: i64 = 86_400;

/// A table that is being read, and where its columns stand.
struct Table {
    columns: Range<usize>,
    values: Values,
}

/// Reads every table of a file.
pub(crate) fn read(
    mut rows: Rows<'_>,
    name: &str,
    options: &Options,
    into: &mut Collector<'_>,
    summary: &mut Summary,
) -> Result<(), Error> {
    let mut title = Title::default();
    let mut above: Option<Row> = None;
    let mut tables: Vec<Table> = Vec::new();
    // The last heading, until something else stands below its table: on each page of a report it comes again.
    let mut last: Option<Vec<String>> = None;
    let mut is_found = false;
    let mut only_days = None;
    let mut unheard: Vec<&String> = options.columns.keys().collect();
    while let Some(row) = rows.next()? {
        if let Some(sheet) = &row.sheet {
            finish(&mut tables, into, summary);
            title.begin_sheet(sheet);
            (above, last) = (None, None);
        }
        if row.is_empty() || take(&mut tables, &row, into, summary) {
            continue;
        }
        if last.as_ref() == Some(&row.cells) {
            continue;
        }
        let with_units = above
            .as_ref()
            .filter(|names| is_of_units(&row) && said(names) == said(&row))
            .map(|names| both(names, &row));
        let heading = with_units.as_ref().unwrap_or(&row);
        // A heading: the first, or that of a second table below.
        let sample: Vec<&Row> = rows.peek(SAMPLE)?.take_while(|row| row.sheet.is_none()).collect();
        let sample: Vec<&Row> = sample.into_iter().filter(|row| !row.is_empty()).collect();
        let is_heading = sample.first().is_some_and(|next| is_above(heading, next));
        let new = match is_heading {
            true => recognise(heading, &sample, &title, name, options, summary),
            false => Ok(Vec::new()),
        };
        let new = match new {
            Err(Error::OnlyDays(line)) => {
                only_days.get_or_insert(line);
                Vec::new()
            }
            other => other?,
        };
        if !new.is_empty() {
            finish(&mut tables, into, summary);
            into.use_zone(crate::zone::named(&summary.zone).unwrap_or(jiff::tz::TimeZone::UTC));
            (tables, is_found, last) = (new, true, Some(row.cells.clone()));
            unheard.retain(|name| !heading.cells.iter().any(|cell| cell.trim() == name.as_str()));
            continue;
        }
        if !tables.is_empty() {
            summary.skipped_lines += 1;
            if is_heading && !row.cells.iter().any(|cell| begins_with_digit(cell)) {
                // What follows has other columns.
                finish(&mut tables, into, summary);
                summary.ignore(format!("the table below line {}", row.line));
            }
        }
        title.read(&row, above.as_ref());
        (above, last) = (Some(row), None);
    }
    finish(&mut tables, into, summary);
    match unheard.first() {
        _ if !is_found => Err(only_days.map_or(Error::NoTable, Error::OnlyDays)),
        // Its values would be missing, and nobody would know.
        Some(name) => Err(Error::NoColumn((*name).clone())),
        None => Ok(()),
    }
}

/// Gives a row to the tables; `false` if it belongs to none.
fn take(tables: &mut [Table], row: &Row, into: &mut Collector<'_>, summary: &mut Summary) -> bool {
    let mut is_taken = false;
    for table in tables {
        let end = table.columns.end.min(row.cells.len());
        if let Some(cells) = row.cells.get(table.columns.start..end) {
            is_taken |= table.values.take(row.line, cells, into, summary);
        }
    }
    is_taken
}

fn finish(tables: &mut Vec<Table>, into: &mut Collector<'_>, summary: &mut Summary) {
    for table in tables.drain(..) {
        table.values.finish(into, summary);
    }
}

fn said(row: &Row) -> usize {
    row.cells.iter().filter(|cell| is_said(cell)).count()
}

/// Whether numbers stand below a row where it has words.
fn is_above(row: &Row, next: &Row) -> bool {
    let mut pairs = row.cells.iter().zip(&next.cells);
    said(row) > 1 && pairs.any(|(cell, next)| begins_with_digit(next) && !begins_with_digit(cell))
}

/// The tables that a heading begins. Some files have two side by side: days beside quarter-hours.
fn recognise(
    heading: &Row,
    sample: &[&Row],
    title: &Title,
    name: &str,
    options: &Options,
    summary: &mut Summary,
) -> Result<Vec<Table>, Error> {
    let mut found = Vec::new();
    for columns in side_by_side(&heading.cells) {
        let part = |row: &Row| {
            let end = columns.end.min(row.cells.len());
            let cells = row.cells.get(columns.start..end).unwrap_or_default();
            Row {
                line: row.line,
                cells: cells.to_vec(),
                sheet: None,
            }
        };
        let (heading, title) = (part(heading), title.above(&columns));
        let sample: Vec<Row> = sample.iter().map(|row| part(row)).collect();
        let sample: Vec<&Row> = sample.iter().collect();
        if let Some(layout) = Layout::recognise(&heading, &sample, &title, options)? {
            found.push((columns, layout, heading, title));
        }
    }
    if found.iter().any(|(_, layout, ..)| layout.step < DAY) {
        found.retain(|(_, layout, ..)| layout.step < DAY);
    }
    let table = |(columns, layout, heading, title): (Range<usize>, Layout, Row, Title)| {
        summary.describe(&layout);
        let values = Values::new(layout, &heading, name, title.meter.as_deref(), options);
        Table { columns, values }
    };
    Ok(found.into_iter().map(table).collect())
}

/// The parts of a heading that repeats itself: `Von;Bis;Wert;Von;Bis;Wert`.
fn side_by_side(names: &[String]) -> Vec<Range<usize>> {
    let length = names
        .iter()
        .rposition(|name| is_said(name))
        .map_or(0, |last| last + 1);
    let repeats = |width: &usize| {
        let pairs = names[..length].iter().zip(&names[*width..length]);
        is_said(&names[0]) && pairs.clone().all(|(name, again)| name.trim() == again.trim())
    };
    let width = (2..=length / 2).find(repeats).unwrap_or(names.len().max(1));
    let starts = (0..length.max(1)).step_by(width);
    starts.map(|start| start..start + width).collect()
}

/// Whether it is the second row of a heading: `[dd.MM.yyyy HH:mm],[Wh],[Wh]`.
fn is_of_units(row: &Row) -> bool {
    let said = || row.cells.iter().filter(|cell| is_said(cell));
    let has_unit = |cell: &String| matches!(&words(cell)[..], [word] if unit(word).is_some());
    let is_format = |cell: &String| {
        let letters = cell.chars().filter(|c| c.is_alphabetic());
        cell.trim().starts_with(['[', '('])
            || letters.clone().count() > 0 && letters.clone().all(|c| "dDmMyYhHsS".contains(c))
    };
    said().any(has_unit) && said().all(|cell| has_unit(cell) || is_format(cell))
}

/// A heading of two rows as one.
fn both(names: &Row, units: &Row) -> Row {
    let cells = names.cells.iter().zip(&units.cells);
    Row {
        line: units.line,
        cells: cells
            .map(|(name, unit)| format!("{} {}", name.trim(), unit.trim()))
            .collect(),
        sheet: None,
    }
}
