//! Samples a table: its first rows, and every later row with a new text or kind of cell.
//!
//! The first rows are consecutive, so the layout takes the table's step from the distances between their
//! times. The later rows settle what the first may leave open, such as the decimal mark or the order of day
//! and month.

use std::collections::BTreeSet;

use super::header::{is_heading, is_of_day_columns};
use super::lookahead::Lookahead;
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_filled};
use crate::input::csv::Row;
use crate::layout::{Sample, is_stamp};
use crate::output::outline::Outline;

/// Consecutive rows at the start, which show the step and the trend. A wide table has fewer.
const MAX_HEAD_ROWS: usize = 1_000;
const MAX_HEAD_CELLS: usize = 400_000;
/// The first rows may still be a title, and the heading follow them.
const MAX_TITLE_ROWS: usize = 24;
/// Different texts that are collected per column.
const MAX_TEXTS: usize = 32;
/// Once the sample has this many cells, a new text no longer adds a row to it.
const MAX_CELLS_FOR_TEXTS: usize = 1_500_000;
/// Once it has this many, neither does a new kind of cell.
const MAX_CELLS: usize = 2 * MAX_CELLS_FOR_TEXTS;

/// What a column has shown so far.
#[derive(Clone, Default)]
struct Seen {
    texts: BTreeSet<String>,
    kinds: u8,
    /// Whether it has had `N/A`, which matters in a column of flags.
    has_placeholder: bool,
}

impl Seen {
    /// Records a cell, and returns whether it shows something new that the sample still has room for.
    #[inline]
    fn add(&mut self, cell: &str, sampled_cells: usize) -> bool {
        let collects_texts = sampled_cells < MAX_CELLS_FOR_TEXTS;
        if !is_filled(cell) {
            let is_first_placeholder = cell.contains('/') && !self.has_placeholder;
            self.has_placeholder |= is_first_placeholder;
            return is_first_placeholder && collects_texts;
        }
        if self.has_number_like(cell) {
            return false;
        }

        let kinds = kinds(cell);
        let mut is_new = kinds & !self.kinds != 0 && sampled_cells < MAX_CELLS;
        self.kinds |= kinds;
        if self.texts.len() < MAX_TEXTS && collects_texts && !self.texts.contains(cell) {
            is_new |= self.texts.insert(cell.to_owned());
        }
        is_new
    }

    /// Whether a cell is an unsigned number that can add nothing: the texts are full, and its mark has been
    /// proved. This spares most cells the full look.
    fn has_number_like(&self, cell: &str) -> bool {
        let mut non_digits = cell.bytes().filter(|byte| !byte.is_ascii_digit());
        self.texts.len() >= MAX_TEXTS
            && match (non_digits.next(), non_digits.next()) {
                // Two characters may be a day of the month, which would prove the order of a date.
                (None, _) => cell.len() != 2 || self.kinds & FIRST_ABOVE_12 != 0,
                _ if cell.len() == 2 => false,
                (Some(b','), None) => self.kinds & PROVES_COMMA != 0,
                (Some(b'.'), None) => self.kinds & PROVES_POINT != 0,
                _ => false,
            }
    }
}

// The bits of `kinds`.
const IS_FILLED: u8 = 1 << 7;
const HAS_MARK: u8 = 1 << 6;
const PROVES_COMMA: u8 = 1 << 5;
const PROVES_POINT: u8 = 1 << 4;
const IS_NEGATIVE: u8 = 1 << 3;
const ENDS_WITH_LETTER: u8 = 1 << 2;
const FIRST_ABOVE_12: u8 = 1 << 1;
const SECOND_ABOVE_12: u8 = 1;

/// One bit for each property of a cell that settles a question about its column.
fn kinds(cell: &str) -> u8 {
    let cell = cell.trim();
    // A part of a date that is above 12 is no month.
    let mut above_12 = cell
        .as_bytes()
        .split(|byte| matches!(byte, b'/' | b'-' | b' '))
        .map(|part| matches!(*part, [tens, ones] if (tens, ones) > (b'1', b'2')));
    let has_mark = memchr::memchr2(b',', b'.', cell.as_bytes()).is_some();
    let mark = has_mark.then(|| DecimalMark::proved_by(cell)).flatten();

    let bit = |bit: u8, is_set: bool| bit * u8::from(is_set);
    IS_FILLED
        | bit(HAS_MARK, has_mark)
        | bit(PROVES_COMMA, mark == Some(DecimalMark::Comma))
        | bit(PROVES_POINT, mark == Some(DecimalMark::Point))
        | bit(IS_NEGATIVE, cell.starts_with('-'))
        | bit(ENDS_WITH_LETTER, cell.ends_with(char::is_alphabetic))
        | bit(FIRST_ABOVE_12, above_12.next() == Some(true))
        | bit(SECOND_ABOVE_12, above_12.next() == Some(true))
}

/// Samples the table below `heading`, whose rows have a date or a time in `stamp_column`.
pub(super) fn survey(rows: &mut Lookahead<'_>, heading: &Row, stamp_column: usize) -> Result<Sample, Error> {
    let mut sample = Sample::default();
    let mut columns: Vec<Seen> = Vec::new();
    let mut sampled_cells = 0;
    let mut last_row = Vec::new();
    sample.is_complete = rows.scan(|row| {
        if row.sheet.is_some() {
            return false;
        }
        let has_time = row.cells.get(stamp_column).is_some_and(|cell| is_stamp(cell));
        if !has_time {
            if row.is_empty() || row.cells == heading.cells {
                return true;
            } else if is_heading(row, stamp_column) {
                return false;
            } else if sample.rows.is_empty() {
                // Its time is lost, and it is accounted for when it is read.
                return true;
            }
        } else if (1..MAX_TITLE_ROWS).contains(&sample.rows.len()) && is_of_day_columns(row, stamp_column) {
            return false;
        }

        if columns.len() < row.cells.len() {
            columns.resize(row.cells.len(), Seen::default());
        }
        let mut is_new = false;
        for (seen, cell) in columns.iter_mut().zip(&row.cells) {
            is_new |= seen.add(cell, sampled_cells);
        }

        let is_head =
            sample.head == sample.rows.len() && sample.head < MAX_HEAD_ROWS && sampled_cells < MAX_HEAD_CELLS;
        if is_head || is_new {
            sample.head += usize::from(is_head);
            sampled_cells += row.cells.len();
            sample.rows.push(row.cells.clone());
            last_row.clear();
        } else if has_time {
            last_row.clone_from(&row.cells);
        }
        true
    })?;

    // The table's last time helps to tell whether its times are starts or ends.
    if !last_row.is_empty() {
        sample.rows.push(last_row);
    }
    Ok(sample)
}

/// Adds up the outlined columns of the same table, which begins at `first_column`.
pub(super) fn add_up(
    rows: &mut Lookahead<'_>,
    heading: &Row,
    stamp_column: usize,
    first_column: usize,
    outlines: &mut [Outline],
) -> Result<(), Error> {
    let is_complete = rows.scan(|row| {
        if row.sheet.is_some() {
            return false;
        }
        // A date may be written only where it changes.
        let has_time = match row.cells.get(stamp_column).filter(|cell| is_filled(cell)) {
            Some(cell) => is_stamp(cell),
            None => row.cells.iter().any(|cell| is_stamp(cell) && cell.contains(':')),
        };
        if !has_time {
            return row.cells == heading.cells || !is_heading(row, stamp_column);
        }
        for Outline { total, .. } in outlines.iter_mut().filter(|one| !one.is_measurement) {
            total.add(
                row.cells
                    .get(first_column + total.column)
                    .map_or("", String::as_str),
            );
        }
        true
    })?;

    for outline in outlines {
        outline.total.is_partial = !is_complete;
    }
    Ok(())
}
