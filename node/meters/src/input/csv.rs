//! Table rows, and the CSV parser that yields them.

use std::io::Read;

use csv::ByteRecord;
use encoding_rs::{Encoding, WINDOWS_1250, WINDOWS_1252};

use crate::base::error::Error;
use crate::base::number::is_filled;
use crate::base::text::words;
use crate::base::{fast_path, limits};
use crate::heading::quantity::Quantity;

/// One line of a table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Row {
    /// Counted from 1.
    pub(crate) line: u64,
    pub(crate) cells: Vec<String>,
    /// The name of the sheet that begins with it.
    pub(crate) sheet: Option<String>,
}

impl Row {
    pub(crate) fn is_empty(&self) -> bool {
        !self.cells.iter().any(|cell| is_filled(cell))
    }
}

/// Overwrites a row with the next one; `false` at the end.
type Source<'a> = Box<dyn FnMut(&mut Row) -> Result<bool, Error> + 'a>;

/// The rows of a file, within the limits.
pub(crate) struct Rows<'a> {
    source: Source<'a>,
    count: u64,
    /// Rows since the last one with a number or a date.
    text_rows: u64,
    empty_rows: u64,
}

impl<'a> Rows<'a> {
    pub(crate) fn new(mut rows: impl Iterator<Item = Result<Row, Error>> + 'a) -> Self {
        Self::of_source(move |row| Ok(rows.next().transpose()?.map(|next| *row = next).is_some()))
    }

    fn of_source(source: impl FnMut(&mut Row) -> Result<bool, Error> + 'a) -> Self {
        Self {
            source: Box::new(source),
            count: 0,
            text_rows: 0,
            empty_rows: 0,
        }
    }

    pub(crate) fn separated_by_commas(input: impl Read + 'a) -> Result<Self, Error> {
        delimited(input, |_| b',')
    }

    pub(crate) fn next(&mut self) -> Result<Option<Row>, Error> {
        let mut row = Row::default();
        Ok(self.read(&mut row)?.then_some(row))
    }

    /// Overwrites `row` with the next one, reusing its strings; `false` at the end.
    pub(crate) fn read(&mut self, row: &mut Row) -> Result<bool, Error> {
        if !(self.source)(row)? {
            return Ok(false);
        }
        self.count += 1;
        limits::ROWS.check(self.count)?;
        if row
            .cells
            .iter()
            .any(|cell| cell.trim_start().starts_with(|c: char| c.is_ascii_digit()))
        {
            (self.text_rows, self.empty_rows) = (0, 0);
        } else if row.is_empty() {
            self.empty_rows += 1;
            limits::EMPTY_ROWS.check(self.empty_rows)?;
        } else {
            self.text_rows += 1;
            limits::TEXT_ROWS.check(self.text_rows)?;
        }
        Ok(true)
    }
}

/// How many bytes tell what separates columns.
pub(crate) const SNIFFED: usize = 64 * 1024;

/// CSV with any separator, in UTF-8 or a Windows code page.
pub(crate) fn csv<'a>(input: impl Read + 'a) -> Result<Rows<'a>, Error> {
    delimited(input, separator)
}

fn delimited<'a>(mut text: impl Read + 'a, separator: fn(&[u8]) -> u8) -> Result<Rows<'a>, Error> {
    let mut start = Vec::new();
    text.by_ref().take(SNIFFED as u64).read_to_end(&mut start)?;
    let separator = separator(&start);
    let letters = letters(&start);
    // The reader counts a line when it meets its last character, which after a return belongs to the next record.
    let returns = start
        .iter()
        .position(|byte| *byte == b'\n')
        .is_some_and(|at| at > 0 && start[at - 1] == b'\r');
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(std::io::Cursor::new(start).chain(text).take(0));
    let mut record = ByteRecord::new();
    let mut empty_cells = 0_usize;
    Ok(Rows::of_source(move |row| {
        reader.get_mut().set_limit(limits::LINE.max + 1);
        let is_read = reader
            .read_byte_record(&mut record)
            .map_err(std::io::Error::from)?;
        limits::COLUMNS.check(record.len())?;
        if reader.get_ref().limit() == 0 {
            return Err(limits::LINE.exceeded());
        }
        let is_blank = record.as_slice().trim_ascii().is_empty();
        if is_blank {
            empty_cells += record.len();
            limits::EMPTY_CELLS.check(empty_cells)?;
        }
        // One cell represents an empty row, however wide it is.
        let width = if is_blank { 1 } else { record.len() };
        row.cells.resize(width, String::new());
        decode_record(&record, letters, &mut row.cells);
        if is_read {
            (row.line, row.sheet) = (line(&record, reader.position().line(), returns), None);
        }
        Ok(is_read)
    }))
}

/// The line that a record begins with, when the reader has counted `until` so many. It skips empty lines before a record, and counts the
/// end of its own line with it, unless that is a return and a new line.
fn line(record: &ByteRecord, until: u64, returns: bool) -> u64 {
    let within = record.as_slice().iter().filter(|byte| **byte == b'\n').count() as u64;
    let before = record.position().map_or(0, csv::Position::line);
    if returns {
        until - within
    } else {
        before.max((until - within).saturating_sub(1))
    }
}

/// Windows' letters of the West, or of Central Europe if these make more words that headings have.
fn letters(start: &[u8]) -> &'static Encoding {
    let known = |letters: &'static Encoding| {
        let text = letters
            .decode_without_bom_handling(&start[..start.len().min(4_096)])
            .0;
        let words = words(&text);
        words
            .iter()
            .filter(|word| Quantity::of(std::slice::from_ref(*word)).is_some())
            .count()
    };
    if known(WINDOWS_1250) > known(WINDOWS_1252) {
        WINDOWS_1250
    } else {
        WINDOWS_1252
    }
}

fn decode_record(record: &ByteRecord, letters: &'static Encoding, cells: &mut [String]) {
    let cells = cells.iter_mut().zip(record);
    match std::str::from_utf8(record.as_slice()) {
        Ok(mut rest) if rest.is_ascii() && fast_path::is_enabled() => {
            for (text, cell) in cells {
                let own;
                (own, rest) = rest.split_at(cell.len());
                text.clear();
                text.push_str(own);
            }
        }
        _ => cells.for_each(|(text, cell)| decode(cell, letters, text)),
    }
}

fn decode(cell: &[u8], letters: &'static Encoding, into: &mut String) {
    match std::str::from_utf8(cell) {
        Ok(text) => text.trim_start_matches('\u{feff}').clone_into(into),
        Err(_) => *into = letters.decode_without_bom_handling(cell).0.into_owned(),
    }
}

/// What stands in most lines. A comma may be a decimal mark, so it comes last.
fn separator(start: &[u8]) -> u8 {
    let lines: Vec<&[u8]> = start
        .split(|byte| *byte == b'\n')
        .filter(|line| line.len() > 1)
        .collect();
    let most = |mark: &u8| lines.iter().filter(|line| line.contains(mark)).count() * 2 > lines.len();
    [b';', b'\t', b'|'].into_iter().find(most).unwrap_or(b',')
}
