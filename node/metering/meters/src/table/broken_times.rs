//! Rows of values at the top of a table whose times are lost, as where a spreadsheet has written `########`.

use super::header::{cell, filled_cells};
use super::lookahead::Lookahead;
use crate::base::error::Error;
use crate::base::number::{Decimal, DecimalMark, is_number, is_present};
use crate::base::text::words;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::input::csv::Row;
use crate::layout::{Sample, has_day_columns, is_stamp};

/// A number above this multiple of its column's largest sampled value is a sum or an id.
const MAX_VALUE_RATIO: f64 = 2.0;

/// Whether a cell is what programs write for a time that they can't show: `########`, `#VALUE!`,
/// `Invalid Date`.
fn is_error(cell: &str) -> bool {
    const WORDS: &[&str] = &["invalid", "error", "err", "nat", "fehler", "ungultig"];
    cell.starts_with("###")
        || cell.starts_with('#') && cell.ends_with(['!', '?'])
        || words(cell).iter().any(|word| WORDS.contains(&word.as_str()))
}

fn has_number(row: &Row) -> bool {
    row.cells.iter().any(|cell| is_number(cell))
}

/// If `row` may be a heading, and such rows come between it and rows with a time, the column of the times.
/// `next` is the row below.
///
/// A single row counts only if its time is an error, since it may hold sums or ids instead.
pub(super) fn stamp_below(row: &Row, next: &Row, rows: &mut Lookahead<'_>) -> Result<Option<usize>, Error> {
    if !has_number(next) || filled_cells(row) == 0 || has_number(row) && !has_day_columns(&row.cells) {
        return Ok(None);
    }

    let is_time =
        |column: &usize| is_error(cell(next, *column)) || Heading::read(cell(row, *column)).is_time();
    let mut texts = (0..next.cells.len())
        .filter(|column| !is_stamp(cell(next, *column)) && !is_number(cell(next, *column)));
    let Some(column) = texts.clone().find(is_time).or_else(|| texts.next()) else {
        return Ok(None);
    };

    let has_date = |row: &Row| {
        let mut cells = row.cells.iter();
        cells.any(|cell| ParsedTime::parse(cell, None).is_some_and(|time| time.date.is_some()))
    };
    let first = cell(next, column);
    let mut lost_rows = 0;
    let mut has_time = false;
    rows.scan(|below| {
        if below.sheet.is_some() || below.is_empty() {
            return below.sheet.is_none();
        }
        let text = cell(below, column);
        has_time = ParsedTime::parse(text, None).is_some();
        let is_lost = !is_stamp(text)
            && has_number(below)
            && (is_error(text) || (text == first || !is_present(text)) && !has_date(below));
        lost_rows += usize::from(is_lost);
        is_lost
    })?;

    let has_lost_times = lost_rows > 1 || lost_rows == 1 && is_error(first);
    Ok((has_time && has_lost_times).then_some(column))
}

/// The rows above a table's first time that seem to have values, from the bottom up. `last` is the lowest
/// row.
pub(super) fn with_values(
    above: &[Row],
    last: &Row,
    heading: &Row,
    stamp_column: usize,
    sample: &Sample,
) -> Vec<Row> {
    let number = |cell: &str| Some(Decimal::parse(cell, DecimalMark::in_cell(cell))?.lossy().abs());
    let is_like_values = |(column, text): (usize, &String)| {
        let mut values = sample.rows.iter().filter_map(|row| number(row.get(column)?));
        number(text).is_none_or(|own| values.any(|value| own <= MAX_VALUE_RATIO * value))
    };
    let is_unlabelled = heading.line < last.line
        && !is_present(cell(last, stamp_column))
        && last.cells.iter().enumerate().all(is_like_values);

    let is_lost = |row: &&Row| is_error(cell(row, stamp_column)) || row.line == last.line && is_unlabelled;
    let rows = std::iter::once(last).chain(above.iter().rev());
    rows.take_while(|row| has_number(row))
        .filter(is_lost)
        .cloned()
        .collect()
}
