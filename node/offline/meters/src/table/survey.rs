//! Samples a table: its first rows, and every later row with a new text or kind of cell.

use std::collections::BTreeSet;

use super::header::{is_heading, is_of_day_columns};
use super::lookahead::Lookahead;
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_filled};
use crate::input::csv::Row;
use crate::layout::{Sample, is_stamp};
use crate::output::outline::Outline;

/// Consecutive rows at the start, which show the step and the trend. A wide table has fewer.
const HEAD_ROWS: usize = 1_000;
const HEAD_CELLS: usize = 400_000;
/// The first rows may still be a title, and the heading follow them.
const TITLE_ROWS: usize = 24;
/// Different texts that are collected per column.
const TEXTS: usize = 32;
/// Beyond this many cells only new kinds of cells are collected; beyond twice as many, nothing.
const CELLS: usize = 1_500_000;

/// What a column has shown so far.
#[derive(Clone, Default)]
struct Seen {
    texts: BTreeSet<String>,
    kinds: u8,
    /// Whether it has had `N/A`, which matters in a column of flags.
    has_placeholder: bool,
}

impl Seen {
    /// Whether a cell is an unsigned number that can add nothing: the texts are full, and its mark has been proved. This spares
    /// most cells the full look.
    fn has_number_like(&self, cell: &str) -> bool {
        let mut others = cell.bytes().filter(|byte| !byte.is_ascii_digit());
        self.texts.len() >= TEXTS
            && match (others.next(), others.next()) {
                (None, _) => cell.len() != 2 || self.kinds & STARTS_ABOVE_12 != 0,
                _ if cell.len() == 2 => false,
                (Some(b','), None) => self.kinds & PROVES_COMMA != 0,
                (Some(b'.'), None) => self.kinds & PROVES_POINT != 0,
                _ => false,
            }
    }
}

/// Three of the bits of [`kinds`].
const PROVES_COMMA: u8 = 1 << 5;
const PROVES_POINT: u8 = 1 << 4;
const STARTS_ABOVE_12: u8 = 1 << 1;

/// One bit for each property of a cell that settles a question about its column.
fn kinds(cell: &str) -> u8 {
    let cell = cell.trim();
    let mut date = cell
        .as_bytes()
        .split(|byte| matches!(byte, b'/' | b'-' | b' '))
        .map(|part| matches!(*part, [tens, ones] if (tens, ones) > (b'1', b'2')));
    let has_mark = memchr::memchr2(b',', b'.', cell.as_bytes()).is_some();
    let mark = has_mark.then(|| DecimalMark::proved_by(cell)).flatten();
    let properties = [
        true,
        has_mark,
        mark == Some(DecimalMark::Comma),
        mark == Some(DecimalMark::Point),
        cell.starts_with('-'),
        cell.ends_with(char::is_alphabetic),
        date.next() == Some(true),
        date.next() == Some(true),
    ];
    properties
        .into_iter()
        .fold(0, |bits, is| bits << 1 | u8::from(is))
}

/// Samples the table below `heading`, whose rows have a date or a time in column `stamp`.
pub(super) fn survey(rows: &mut Lookahead<'_>, heading: &Row, stamp: usize) -> Result<Sample, Error> {
    let mut sample = Sample::default();
    let mut columns: Vec<Seen> = Vec::new();
    let mut cells = 0;
    let mut last = Vec::new();
    sample.is_complete = rows.scan(|row| {
        if row.sheet.is_some() {
            return false;
        }
        if !row.cells.get(stamp).is_some_and(|cell| is_stamp(cell)) {
            if row.is_empty() || row.cells == heading.cells {
                return true;
            } else if is_heading(row, stamp) {
                return false;
            } else if sample.rows.is_empty() {
                // Its time is lost, and it is accounted for when it is read.
                return true;
            }
        } else if (1..TITLE_ROWS).contains(&sample.rows.len()) && is_of_day_columns(row, stamp) {
            return false;
        }
        if columns.len() < row.cells.len() {
            columns.resize(row.cells.len(), Seen::default());
        }
        let mut is_new = false;
        for (seen, cell) in columns.iter_mut().zip(&row.cells) {
            if !is_filled(cell) {
                is_new |= cell.contains('/')
                    && !std::mem::replace(&mut seen.has_placeholder, true)
                    && cells < CELLS;
                continue;
            }
            if seen.has_number_like(cell) {
                continue;
            }
            let kinds = kinds(cell);
            is_new |= kinds & !seen.kinds != 0 && cells < 2 * CELLS;
            seen.kinds |= kinds;
            if seen.texts.len() < TEXTS && cells < CELLS && !seen.texts.contains(cell) {
                is_new |= seen.texts.insert(cell.clone());
            }
        }
        let is_head = sample.head == sample.rows.len() && sample.head < HEAD_ROWS && cells < HEAD_CELLS;
        if is_head || is_new {
            sample.head += usize::from(is_head);
            cells += row.cells.len();
            sample.rows.push(row.cells.clone());
            last.clear();
        } else if row.cells.get(stamp).is_some_and(|cell| is_stamp(cell)) {
            last.clone_from(&row.cells);
        }
        true
    })?;
    sample.rows.extend((!last.is_empty()).then_some(last));
    Ok(sample)
}

/// Adds up the outlined columns of the same table, which begins at column `first`.
pub(super) fn add_up(
    rows: &mut Lookahead<'_>,
    heading: &Row,
    (stamp, first): (usize, usize),
    outlines: &mut [Outline],
) -> Result<(), Error> {
    let is_complete = rows.scan(|row| {
        if row.sheet.is_some() {
            return false;
        }
        // A date may be written only where it changes.
        let has_time = match row.cells.get(stamp).filter(|cell| is_filled(cell)) {
            Some(cell) => is_stamp(cell),
            None => row.cells.iter().any(|cell| is_stamp(cell) && cell.contains(':')),
        };
        for Outline { total, .. } in outlines.iter_mut().filter(|one| has_time && !one.is_measurement) {
            total.add(row.cells.get(first + total.column).map_or("", String::as_str));
        }
        has_time || row.cells == heading.cells || !is_heading(row, stamp)
    })?;
    outlines
        .iter_mut()
        .for_each(|one| one.total.is_partial = !is_complete);
    Ok(())
}
