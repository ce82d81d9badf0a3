//! The heading of a table, put together from the rows above its values.

use std::collections::BTreeSet;

use crate::base::error::Error;
use crate::base::number::{is_filled, is_number};
use crate::base::text::words;
use crate::base::timestamp::ParsedTime;
use crate::base::unit::{unit, watt_seconds};
use crate::base::zone;
use crate::heading::{Heading, is_plain_meter};
use crate::input::csv::Row;
use crate::input::time_format;
use crate::layout::{Sample, Title, clean, has_day_columns, is_stamp, known};
use crate::options::{Column, Options};
use crate::saved::OPEN_OFFSET;

/// In a row of units, a column of values may have an unknown one of up to this many characters: `m3/h`.
const MAX_UNIT_CHARS: usize = 5;
/// The names of the columns are at most this many rows above their units.
const MAX_ROWS_TO_NAMES: usize = 4;
/// The directions of the columns are at most this many rows above their names.
const MAX_ROWS_TO_DIRECTIONS: usize = 2;
/// The letters of formats of dates and times, in English and German: `dd.MM.yyyy HH:mm`, `TT.MM.JJJJ`.
const FORMAT_LETTERS: &str = "dDmMyYhHsSTJ";

/// A cell's trimmed text; empty if the cell is missing or not filled.
pub(super) fn cell(row: &Row, column: usize) -> &str {
    row.cells
        .get(column)
        .map_or("", |cell| if is_filled(cell) { cell.trim() } else { "" })
}

pub(super) fn filled_cells(row: &Row) -> usize {
    row.cells.iter().filter(|cell| is_filled(cell)).count()
}

/// The number of columns up to the last filled cell.
pub(super) fn filled_width(cells: &[String]) -> usize {
    cells
        .iter()
        .rposition(|cell| is_filled(cell))
        .map_or(0, |last| last + 1)
}

/// Whether any of these columns has a heading in `row` that implies a direction.
fn names_flow(row: &Row, columns: &[usize]) -> bool {
    columns
        .iter()
        .any(|column| Heading::read(cell(row, *column)).flow().is_some())
}

/// The first column in which `next` has a date or a time and `row` has none: `row` may be the last row of a
/// heading.
pub(super) fn stamp_below(row: &Row, next: &Row) -> Option<usize> {
    let has_time = |column: &usize| {
        !is_plain_meter(cell(row, *column)) && ParsedTime::parse(cell(next, *column), None).is_some()
    };
    let columns: Vec<usize> = (0..next.cells.len()).filter(has_time).collect();
    // A long number may be an id, so it counts only if nothing else is there.
    let column = columns
        .iter()
        .find(|column| !is_number(cell(next, **column)))
        .or(columns.first())?;
    (!is_stamp(cell(row, *column)) && !is_of_day_columns(next, *column)).then_some(*column)
}

/// Whether a row that seems to have a time in `stamp_column` is the heading of a table with a column for each
/// time of day.
pub(super) fn is_of_day_columns(row: &Row, stamp_column: usize) -> bool {
    ParsedTime::parse(cell(row, stamp_column), None).is_none_or(|time| time.date.is_none())
        && has_day_columns(&row.cells)
}

/// Whether a row among values begins another table, and is no remark or sum.
pub(super) fn is_heading(row: &Row, stamp_column: usize) -> bool {
    let names_time_or_energy = |cell: &String| {
        let heading = Heading::read(cell);
        heading.is_time() || heading.may_be_energy()
    };
    let has_numbers = row.cells.iter().any(|cell| is_number(cell));
    let has_names = cell(row, stamp_column).is_empty() && filled_cells(row) > 1;
    filled_cells(row) > 1
        && (has_day_columns(&row.cells)
            || !has_numbers && (has_names || row.cells.iter().any(names_time_or_energy)))
}

/// If `row` is a heading with a time, the error that names the cell below it.
pub(super) fn unreadable_time(row: &Row, next: &Row, options: &Options) -> Option<Error> {
    let has_digits = |column: &usize| cell(next, *column).contains(|c: char| c.is_ascii_digit());
    let column = (0..row.cells.len()).filter(has_digits).find(|column| {
        Heading::read(cell(row, *column)).is_time() || time_format::of_month(cell(next, *column)).is_some()
    })?;

    let advice = match (cell(next, column), time_format::of_month(cell(next, column))) {
        (_, Some(format)) => format!(", such as {format:?} for months"),
        ("0" | "1", None) => ", or `first_day` and `step_minutes` if it only counts the rows".to_owned(),
        _ => String::new(),
    };
    let message = format!(
        "{:?} in {} is not a time like 2026-06-01 10:15: state its `time_format` in a layout{advice}",
        cell(next, column),
        cell(row, column)
    );

    let has_values = row
        .cells
        .iter()
        .any(|cell| Heading::read(cell).may_be_energy() || options.column(cell).is_some());
    (has_values && is_heading(row, column)).then(|| Error::broken(next.line, message))
}

/// The rows above a table's values.
pub(super) struct Header<'a> {
    /// From the top down, without `last`.
    pub(super) above: &'a [Row],
    pub(super) last: &'a Row,
    /// The column of dates or times.
    pub(super) stamp_column: usize,
    pub(super) sample: &'a Sample,
}

impl Header<'_> {
    /// The heading as one row. Names of meters above groups of columns go into `title`.
    pub(super) fn compose(&self, title: &mut Title, options: &Options) -> Row {
        let values = self.value_columns();
        let has_units = self.ends_with_units(&values);
        let with_units = |names: &Row| self.join(names, self.last, &values);

        // A row that the user's layout or a known one describes needs no guessing.
        let rows_above =
            (self.above.iter().rev()).map(|row| if has_units { with_units(row) } else { row.clone() });
        let is_described = |row: &Row| options.fits(&row.cells) || known::find(&row.cells).is_some();
        let described = std::iter::once(self.last.clone())
            .chain(rows_above)
            .find(is_described);
        let heading = described.unwrap_or_else(|| {
            let heading = if has_units {
                self.names_above_units(&values).map(with_units)
            } else {
                self.names_above_sums(&values).cloned()
            };
            self.with_directions(heading.unwrap_or_else(|| self.last.clone()), &values)
        });

        self.name_groups(&heading, &values, title);
        heading
    }

    /// Where the rows have more cells than a heading, moves it right by up to `offset` columns, and numbers
    /// those without a name.
    pub(super) fn widen(&self, heading: &mut Row, offset: u16) {
        let named = filled_width(&heading.cells);
        let used = self
            .sample
            .rows
            .iter()
            .map(|row| filled_width(row))
            .max()
            .unwrap_or(0);
        if used <= named {
            return;
        }

        let first_time = heading
            .cells
            .iter()
            .position(|cell| Heading::read(cell).is_time());
        let offset = match offset {
            OPEN_OFFSET if first_time == Some(self.stamp_column) => 0,
            _ => usize::from(offset).min(used - named),
        };
        let name = |column: usize| match column.checked_sub(offset).filter(|own| *own < named) {
            Some(own) => heading.cells[own].clone(),
            None => format!("column {}", column + 1),
        };
        heading.cells = (0..used).map(name).collect();
    }

    /// The texts that may state the unit of the listed column: its heading, columns of units, the cells
    /// around its heading, and titles.
    pub(super) fn captions(&self, heading: &Row, options: &Options) -> Vec<String> {
        let columns = || 0..heading.cells.len();
        let Some(own) = columns()
            .find(|column| matches!(options.column(cell(heading, *column)), Some(Column::Values(_))))
        else {
            return Vec::new();
        };

        // Of several columns of units, the nearest on the right counts, or else the nearest on the left.
        let has_units = |column: &usize| {
            let name = Heading::read(cell(heading, *column));
            name.is_unit() || name.is("currency") || name.is("wahrung")
        };
        let unit_column = columns()
            .filter(has_units)
            .min_by_key(|column| (*column < own, column.abs_diff(own)));
        let unit = unit_column.and_then(|column| self.sample.rows.first()?.get(column).cloned());

        let rows = std::iter::once(self.last).chain(self.above.iter().rev());
        let around = rows.map(|row| {
            let is_title = filled_cells(row) <= 2 && row.line < heading.line;
            if is_title {
                row.cells.join(" ")
            } else {
                cell(row, own).to_owned()
            }
        });
        std::iter::once(cell(heading, own).to_owned())
            .chain(unit)
            .chain(around)
            .collect()
    }

    fn value_columns(&self) -> Vec<usize> {
        let has_number = |column: &usize| {
            let mut cells = self.sample.rows.iter().filter_map(|row| row.get(*column));
            *column != self.stamp_column && cells.any(|cell| is_number(cell))
        };
        (0..self.sample.width()).filter(has_number).collect()
    }

    /// Whether the last row has only units and formats: `[dd.MM.yyyy HH:mm],[Wh],[Wh]`.
    fn ends_with_units(&self, values: &[usize]) -> bool {
        let has_unit =
            |cell: &str| matches!(&words(cell)[..], [word] if unit(word).or(watt_seconds(cell)).is_some());
        let is_format = |cell: &str| {
            let mut letters = cell.chars().filter(|c| c.is_alphabetic()).peekable();
            cell.starts_with(['[', '('])
                || letters.peek().is_some() && letters.all(|c| FORMAT_LETTERS.contains(c))
        };

        let mut cells = (0..self.last.cells.len()).map(|column| (column, cell(self.last, column)));
        cells.clone().any(|(_, cell)| has_unit(cell))
            && cells.all(|(column, cell)| {
                let is_other_unit = values.contains(&column) && cell.chars().count() <= MAX_UNIT_CHARS;
                cell.is_empty() || has_unit(cell) || is_format(cell) || is_other_unit
            })
    }

    /// The row that names the columns whose units are in the last row.
    fn names_above_units(&self, values: &[usize]) -> Option<&Row> {
        let previous = self.above.last()?;
        if filled_cells(previous) == filled_cells(self.last) && !cell(previous, self.stamp_column).is_empty()
        {
            return Some(previous);
        }

        let is_names = |row: &&Row| {
            self.belongs_to_heading(row) && values.iter().any(|column| !cell(row, *column).is_empty())
        };
        let nearby = self.above.iter().rev().take(MAX_ROWS_TO_NAMES);
        nearby
            .filter(is_names)
            .find(|row| names_flow(row, values))
            .or(Some(previous).filter(is_names))
    }

    /// Whether a row belongs to the heading, and is no `key; value` of the title.
    fn belongs_to_heading(&self, row: &Row) -> bool {
        let first = cell(row, self.stamp_column);
        first.is_empty() || Heading::read(first).is_time() || cell(self.last, self.stamp_column).is_empty()
    }

    /// The heading above, if the last row has the sums of the columns.
    fn names_above_sums(&self, values: &[usize]) -> Option<&Row> {
        let numbers = values
            .iter()
            .filter(|column| is_number(cell(self.last, **column)))
            .count();
        let first = Heading::read(cell(self.last, self.stamp_column));
        let is_sums = numbers * 2 > values.len()
            && !first.is_time()
            && !first.is_meter()
            && !has_day_columns(&self.last.cells);
        if !is_sums {
            return None;
        }

        let is_names = |row: &&Row| {
            let named = values
                .iter()
                .filter(|column| !is_number(cell(row, **column)) && !cell(row, **column).is_empty());
            let is_energy = |column: &usize| Heading::read(cell(row, *column)).may_be_energy();
            named.count() * 2 > values.len() && (first.is_total() || values.iter().any(is_energy))
        };
        self.above.iter().rev().find(is_names)
    }

    /// Adds the directions of a row above: `Bezug;;Einspeisung;` over `HT;NT;HT;NT`.
    fn with_directions(&self, mut heading: Row, values: &[usize]) -> Row {
        let line = heading.line;
        let above = self
            .above
            .iter()
            .rev()
            .filter(|row| row.line < line)
            .take(MAX_ROWS_TO_DIRECTIONS);
        // `Exported: 1 June` names no direction.
        let is_remark = |row: &Row| {
            filled_cells(row) == 1 && (cell(row, 0).starts_with('#') || cell(row, 0).contains(": "))
        };
        let mut above = above.filter(|row| self.belongs_to_heading(row) && !is_remark(row));

        if names_flow(&heading, values) {
            if let Some(upper) = above.next()
                && cell(&heading, self.stamp_column).is_empty()
            {
                copy_time_names(upper, &mut heading, values);
            }
            return heading;
        }

        let has_direction = |row: &&Row| {
            values
                .iter()
                .any(|column| Heading::read(cell(row, *column)).has_direction_word())
        };
        match above.find(has_direction) {
            Some(upper) => self.join(upper, &heading, values),
            None => heading,
        }
    }

    /// Two rows as one. A merged cell of the upper row is empty after its first column.
    fn join(&self, upper: &Row, lower: &Row, values: &[usize]) -> Row {
        let merged = merged_cells(upper, Some(self.stamp_column));
        let cells = (0..upper.cells.len().max(lower.cells.len())).map(|column| {
            let name = if values.contains(&column) && !cell(lower, column).is_empty() {
                merged(column)
            } else {
                cell(upper, column)
            };
            format!("{name} {}", cell(lower, column)).trim().to_owned()
        });
        Row {
            cells: cells.collect(),
            ..lower.clone()
        }
    }

    /// Where headings repeat, a row above says whose each group of columns is: `Anna;;Ben;` over
    /// `Bezug;Einspeisung;Bezug;Einspeisung`.
    fn name_groups(&self, heading: &Row, values: &[usize], title: &mut Title) {
        let is_value = |column: &usize| {
            let heading = Heading::read(cell(heading, *column));
            !(heading.is_quality() || heading.is_time()) || heading.unit().is_some()
        };
        let values: Vec<usize> = values.iter().copied().filter(is_value).collect();
        let headings: BTreeSet<&str> = values.iter().map(|column| cell(heading, *column)).collect();
        if headings.len() == values.len() || values.iter().all(|column| title.meter_above(*column).is_some())
        {
            return;
        }

        // A row names the groups if it tells all columns with the same heading apart.
        let names_of = |row: &Row| {
            let merged = merged_cells(row, None);
            let names: Vec<String> = values.iter().map(|column| clean(merged(*column))).collect();
            let pairs: BTreeSet<_> = names
                .iter()
                .zip(values.iter().map(|column| cell(heading, *column)))
                .collect();
            let is_name = |name: &String| {
                let name = Heading::read(name);
                (!name.label.is_empty() || name.meter.is_some()) && !name.is_resolution() && !name.is_time()
            };
            (pairs.len() == values.len() && names.iter().all(is_name)).then_some(names)
        };

        // A row with ids of metering points is preferred to the nearest row.
        let found: Vec<Vec<String>> = self.above.iter().rev().filter_map(names_of).collect();
        let ids = found
            .iter()
            .find(|names| names.iter().any(|name| zone::of_meter(name).is_some()));
        if let Some(names) = ids.or(found.first()) {
            title.name_columns(&values, names);
        }
    }
}

/// Fills the blanks of a heading with the names of the times, which may be a row further up.
fn copy_time_names(upper: &Row, heading: &mut Row, values: &[usize]) {
    for (column, own) in heading.cells.iter_mut().enumerate() {
        let name = cell(upper, column);
        if !values.contains(&column) && Heading::read(name).is_time() && !is_filled(own) {
            name.clone_into(own);
        }
    }
}

/// For each column, the nearest text at or left of it, other than that in column `except`.
fn merged_cells<'a>(row: &'a Row, except: Option<usize>) -> impl Fn(usize) -> &'a str {
    let mut last = "";
    let mut texts = Vec::with_capacity(row.cells.len());
    for column in 0..row.cells.len() {
        last = match cell(row, column) {
            _ if Some(column) == except => "",
            "" => last,
            text => text,
        };
        texts.push(last);
    }
    move |column| texts.get(column).or(texts.last()).copied().unwrap_or_default()
}
