//! Rows that can be scanned before they are taken.

use std::collections::VecDeque;

use crate::base::error::Error;
use crate::input::csv::{RawRow, Row, Rows};

/// Bytes of rows that are kept ahead at most. What a longer table shows later is checked as it is read.
const MAX_BYTES_AHEAD: usize = if cfg!(test) { 16 << 10 } else { 32 << 20 };

/// A row in two allocations.
struct Packed {
    /// The row without its cells.
    row: Row,
    text: Box<str>,
    /// Where each cell ends.
    ends: Box<[u32]>,
}

impl Packed {
    fn new(row: &Row) -> Self {
        let cells = &row.cells;
        let mut end = 0;
        let mut ends = Vec::with_capacity(cells.len());
        for cell in cells {
            // The limits keep a row far below 4 GiB.
            end += u32::try_from(cell.len()).unwrap_or(0);
            ends.push(end);
        }

        Self {
            row: Row {
                line: row.line,
                cells: Vec::new(),
                sheet: row.sheet.clone(),
            },
            text: cells.concat().into(),
            ends: ends.into(),
        }
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.text.len() + size_of_val(&*self.ends)
    }

    /// Overwrites a row, and reuses its strings.
    fn unpack(&self, row: &mut Row) {
        let mut cells = std::mem::take(&mut row.cells);
        cells.resize(self.ends.len(), String::new());
        let mut start = 0;
        for (cell, end) in cells.iter_mut().zip(&self.ends) {
            cell.clear();
            cell.push_str(self.text.get(start..*end as usize).unwrap_or_default());
            start = *end as usize;
        }
        *row = Row {
            cells,
            ..self.row.clone()
        };
    }
}

pub(super) struct Lookahead<'a> {
    rows: Rows<'a>,
    ahead: VecDeque<Packed>,
    bytes_ahead: usize,
    scanned_bytes: usize,
}

impl<'a> Lookahead<'a> {
    pub(super) fn new(rows: Rows<'a>) -> Self {
        Self {
            rows,
            ahead: VecDeque::new(),
            bytes_ahead: 0,
            scanned_bytes: 0,
        }
    }

    /// Takes the next row into `row`; `false` at the end.
    pub(super) fn next(&mut self, row: &mut Row) -> Result<bool, Error> {
        if let Some(packed) = self.ahead.pop_front() {
            self.bytes_ahead -= packed.size();
            packed.unpack(row);
            return Ok(true);
        }
        self.rows.read(row)
    }

    /// The next row and its line, without taking it. `None` if only [`Self::next`] can tell what comes.
    pub(super) fn peek(&mut self) -> Option<(u64, RawRow<'_>)> {
        match self.ahead.front() {
            Some(Packed { row, text, ends }) => row
                .sheet
                .is_none()
                .then_some((row.line, RawRow::Joined(text, ends))),
            None => self.rows.peek(),
        }
    }

    /// Takes the row that [`Self::peek`] has shown. One of its cells must begin with a digit.
    pub(super) fn skip(&mut self) {
        match self.ahead.pop_front() {
            Some(packed) => self.bytes_ahead -= packed.size(),
            None => self.rows.skip(),
        }
    }

    /// Makes a row the next one again. It doesn't begin its sheet a second time.
    pub(super) fn put_back(&mut self, row: &Row) {
        let mut packed = Packed::new(row);
        packed.row.sheet = None;
        self.bytes_ahead += packed.size();
        self.ahead.push_front(packed);
    }

    /// Bytes that all scans have visited so far.
    pub(super) fn scanned_bytes(&self) -> usize {
        self.scanned_bytes
    }

    /// Shows `visit` the coming rows until it returns `false`. Returns `false` if the window was full before
    /// that.
    pub(super) fn scan(&mut self, mut visit: impl FnMut(&Row) -> bool) -> Result<bool, Error> {
        let mut row = Row::default();
        for packed in &self.ahead {
            self.scanned_bytes += packed.size();
            packed.unpack(&mut row);
            if !visit(&row) {
                return Ok(true);
            }
        }

        while self.bytes_ahead < MAX_BYTES_AHEAD {
            if !self.rows.read(&mut row)? {
                return Ok(true);
            }
            let goes_on = visit(&row);
            let packed = Packed::new(&row);
            self.bytes_ahead += packed.size();
            self.scanned_bytes += packed.size();
            self.ahead.push_back(packed);
            if !goes_on {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use crate::base::error::Error;
    use crate::output::report::Report;

    /// Reads 500 rows, more than the window of these tests holds. Returns the watt-hours fed in too.
    fn read(heading: &str, early: &str, last: &str) -> (Result<Report, Error>, i64) {
        let row = |at: u64| {
            format!(
                "{};{}\n",
                1_780_264_800 + at * 900,
                if at < 499 { early } else { last }
            )
        };
        let text = format!("start;{heading}\n{}", (0..500).map(row).collect::<String>());
        let mut fed_in = 0;
        let report = crate::Layout::default().read("a.csv", text.as_bytes(), &mut |value| {
            fed_in -= value.drawn.min(0)
        });
        (report, fed_in)
    }

    #[test]
    fn what_first_appears_beyond_the_window_is_taken_or_stops_the_import() {
        let (report, fed_in) = read("Bezug (kWh);Einspeisung (kWh)", "0,1;", "0,1;0,3");
        assert_eq!((report.expect("readable").values, fed_in), (501, 300));
        let unknown = read("Bezug (kWh);Cleo", "0,1;", "0,1;0,3")
            .0
            .expect_err("a question");
        assert!(
            unknown.to_string().says_first(phrase!("line 501: column 3 Cleo")),
            "{unknown}"
        );
        for last in ["GG;1", "Bezug;1,234"] {
            let report = read("Register;Wert (kWh)", "Bezug;1", last).0.expect("readable");
            assert_eq!(
                report.problems.first().map(|problem| problem.line),
                Some(501),
                "{last}"
            );
        }
    }
}
