//! Table rows, and the CSV parser that yields them.

use std::io::{Read, Take};

use csv::ByteRecord;

use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::{is_filled, starts_with_digit};
use crate::base::timestamp::ParsedTime;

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

/// A row whose cells have not been copied.
#[derive(Clone, Copy)]
pub(crate) enum RawRow<'a> {
    Record(&'a ByteRecord),
    /// The text of all cells, and where each ends.
    Joined(&'a str, &'a [u32]),
}

impl<'a> RawRow<'a> {
    /// Empty beyond the row's end. Unlike a [`Row`]'s cell, it may begin with a byte order mark.
    #[inline(always)]
    pub(crate) fn cell(self, column: usize) -> &'a [u8] {
        match self {
            Self::Record(record) => record.get(column).unwrap_or_default(),
            Self::Joined(text, ends) => ends.get(column).map_or(&[], |end| {
                let start = column.checked_sub(1).map_or(0, |before| ends[before]);
                &text.as_bytes()[start as usize..*end as usize]
            }),
        }
    }

    /// `None` unless the cell is ASCII.
    pub(crate) fn text(self, column: usize) -> Option<&'a str> {
        std::str::from_utf8(self.cell(column))
            .ok()
            .filter(|text| text.is_ascii())
    }
}

enum Source<'a> {
    Csv(Box<Csv<'a>>),
    Other(Box<dyn Iterator<Item = Result<Row, Error>> + 'a>),
}

/// The rows of a file, within the limits.
pub(crate) struct Rows<'a> {
    source: Source<'a>,
    count: u64,
    /// Rows since the last one with a number or a date.
    text_rows: u64,
    empty_rows: u64,
    pub(crate) sheets: SheetNames,
}

/// The sheets of a workbook.
#[derive(Clone, Default)]
pub(crate) struct SheetNames {
    pub(crate) chosen: Vec<String>,
    /// Those that the layout's `sheets` lack.
    pub(crate) left_out: Vec<String>,
}

impl<'a> Rows<'a> {
    pub(crate) fn new(rows: impl Iterator<Item = Result<Row, Error>> + 'a) -> Self {
        Self::of_source(Source::Other(Box::new(rows)))
    }

    fn of_source(source: Source<'a>) -> Self {
        Self {
            source,
            count: 0,
            text_rows: 0,
            empty_rows: 0,
            sheets: SheetNames::default(),
        }
    }

    pub(crate) fn separated_by_commas(input: impl Read + 'a) -> Result<Self, Error> {
        delimited(input, |_| b',')
    }

    pub(crate) fn has_commas(&self) -> bool {
        matches!(&self.source, Source::Csv(csv) if csv.separator == b',')
    }

    pub(crate) fn next(&mut self) -> Result<Option<Row>, Error> {
        let mut row = Row::default();
        Ok(self.read(&mut row)?.then_some(row))
    }

    /// Overwrites `row` with the next one, reusing its strings; `false` at the end.
    pub(crate) fn read(&mut self, row: &mut Row) -> Result<bool, Error> {
        let is_read = match &mut self.source {
            Source::Csv(csv) => csv.read(row)?,
            Source::Other(rows) => rows.next().transpose()?.map(|next| *row = next).is_some(),
        };
        if !is_read {
            return Ok(false);
        }
        self.count += 1;
        limits::ROWS.check(self.count)?;
        if row.cells.iter().any(|cell| starts_with_digit(cell)) {
            self.text_rows = 0;
            self.empty_rows = 0;
        } else if row.is_empty() {
            self.empty_rows += 1;
            limits::EMPTY_ROWS.check(self.empty_rows)?;
        } else {
            self.text_rows += 1;
            limits::TEXT_ROWS.check(self.text_rows)?;
        }
        Ok(true)
    }

    /// The next row of a CSV file and its line, without taking it. `None` leaves the end or an error to
    /// [`Self::read`].
    pub(crate) fn peek(&mut self) -> Option<(u64, RawRow<'_>)> {
        match &mut self.source {
            Source::Csv(csv) if self.count < limits::ROWS.max => csv.peek(),
            _ => None,
        }
    }

    /// Takes the row that [`Self::peek`] has shown. One of its cells must begin with a digit.
    pub(crate) fn skip(&mut self) {
        if let Source::Csv(csv) = &mut self.source {
            csv.peeked = None;
        }
        self.count += 1;
        self.text_rows = 0;
        self.empty_rows = 0;
    }
}

/// How many bytes tell what separates columns.
pub(crate) const SNIFFED: usize = 64 * 1024;

/// CSV in UTF-8, with any separator.
pub(crate) fn csv<'a>(input: impl Read + 'a) -> Result<Rows<'a>, Error> {
    delimited(input, separator)
}

fn delimited<'a>(mut text: impl Read + 'a, separator: fn(&[u8]) -> u8) -> Result<Rows<'a>, Error> {
    let mut start = Vec::new();
    text.by_ref().take(SNIFFED as u64).read_to_end(&mut start)?;
    let separator = separator(&start);
    // The reader counts a line when it meets its last character, which after a return belongs to the next
    // record.
    let returns = start
        .iter()
        .position(|byte| *byte == b'\n')
        .is_some_and(|at| at > 0 && start[at - 1] == b'\r');
    let text: Box<dyn Read + 'a> = Box::new(std::io::Cursor::new(start).chain(text));
    let reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.take(0));
    Ok(Rows::of_source(Source::Csv(Box::new(Csv {
        reader,
        record: ByteRecord::new(),
        peeked: None,
        returns,
        separator,
        empty_cells: 0,
    }))))
}

struct Csv<'a> {
    reader: csv::Reader<Take<Box<dyn Read + 'a>>>,
    record: ByteRecord,
    /// The result of [`Self::fetch`], while `record` has not been taken.
    peeked: Option<Result<bool, Error>>,
    /// Whether lines end with a return and a new line.
    returns: bool,
    empty_cells: usize,
    separator: u8,
}

impl Csv<'_> {
    /// Reads the next record; `false` at the end.
    fn fetch(&mut self) -> Result<bool, Error> {
        self.reader.get_mut().set_limit(limits::LINE.max + 1);
        let is_read = (self.reader.read_byte_record(&mut self.record)).map_err(std::io::Error::from)?;
        limits::COLUMNS.check(self.record.len())?;
        let first = self.record.position().map_or(0, csv::Position::line);
        if is_read
            && self.reader.position().line() > first + 1
            && self.record.iter().any(|cell| self.swallows_rows(cell))
        {
            let message = format!(
                "a quoted cell runs over other rows, or over more than {} lines: is its closing quote missing?",
                limits::CELL_LINES
            );
            return Err(Error::broken(self.line(), message));
        }
        if self.reader.get_ref().limit() == 0 {
            return Err(limits::LINE.exceeded());
        }
        Ok(is_read)
    }

    #[cold]
    fn swallows_rows(&self, cell: &[u8]) -> bool {
        let is_row = |line: &[u8]| {
            let mut cells = line.split(|byte| *byte == self.separator);
            cells.clone().count() >= self.record.len().max(2)
                && cells.any(|cell| ParsedTime::parse(&String::from_utf8_lossy(cell), None).is_some())
        };
        let mut further = cell.split(|byte| *byte == b'\n').skip(1);
        further.clone().count() >= limits::CELL_LINES || further.any(is_row)
    }

    fn line(&self) -> u64 {
        line(&self.record, self.reader.position().line(), self.returns)
    }

    fn peek(&mut self) -> Option<(u64, RawRow<'_>)> {
        if self.peeked.is_none() {
            self.peeked = Some(self.fetch());
        }
        matches!(self.peeked, Some(Ok(true))).then(|| (self.line(), RawRow::Record(&self.record)))
    }

    fn read(&mut self, row: &mut Row) -> Result<bool, Error> {
        let is_read = self.peeked.take().unwrap_or_else(|| self.fetch())?;
        let is_blank = self.record.as_slice().trim_ascii().is_empty();
        if is_blank {
            self.empty_cells += self.record.len();
            limits::EMPTY_CELLS.check(self.empty_cells)?;
        }
        // One cell represents an empty row, however wide it is.
        let width = if is_blank { 1 } else { self.record.len() };
        row.cells.resize(width, String::new());
        copy_cells(&self.record, &mut row.cells).map_err(|_| Error::NotUtf8 { line: self.line() })?;
        if is_read {
            row.line = self.line();
            row.sheet = None;
        }
        Ok(is_read)
    }
}

/// The line that a record begins with, when the reader has counted `until` so many. It skips empty lines
/// before a record, and counts the end of its own line with it, unless that is a return and a new line.
fn line(record: &ByteRecord, until: u64, returns: bool) -> u64 {
    let within = memchr::memchr_iter(b'\n', record.as_slice()).count() as u64;
    let before = record.position().map_or(0, csv::Position::line);
    if returns {
        until - within
    } else {
        before.max((until - within).saturating_sub(1))
    }
}

fn copy_cells(record: &ByteRecord, cells: &mut [String]) -> Result<(), std::str::Utf8Error> {
    for (text, cell) in cells.iter_mut().zip(record) {
        let own = std::str::from_utf8(cell)?;
        text.clear();
        // Files that were joined have a byte order mark before each part.
        text.push_str(own.strip_prefix('\u{feff}').unwrap_or(own));
    }
    Ok(())
}

/// What stands outside quotes in most lines. A comma may be a decimal mark, so it comes last.
fn separator(start: &[u8]) -> u8 {
    let lines: Vec<&[u8]> = start
        .split(|byte| matches!(byte, b'\n' | b'\r'))
        .filter(|line| line.len() > 1)
        .collect();
    let count = |line: &[u8], mark: u8| {
        line.split(|byte| *byte == b'"')
            .step_by(2)
            .flatten()
            .filter(|byte| **byte == mark)
            .count()
    };
    // Commas divide all lines alike, and the mark doesn't: `BZN|AT`. The last line may be cut off.
    let is_text = |mark: u8| {
        let commas = count(lines[0], b',');
        let whole = &lines[..lines.len() - 1];
        commas > 0 && count(lines[0], mark) == 0 && whole.iter().all(|line| count(line, b',') == commas)
    };
    let is_in_most_lines = |mark: &u8| {
        lines
            .iter()
            .filter(|line| line.contains(mark) && (!line.contains(&b'"') || count(line, *mark) > 0))
            .count()
            * 2
            > lines.len()
            && !is_text(*mark)
    };
    b";\t|".iter().copied().find(is_in_most_lines).unwrap_or(b',')
}
