//! Keeps track of the rows that belong to no table: titles, headings, sums, remarks and unreadable values.

use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::is_number;
use crate::input::csv::Row;
use crate::input::untimed;
use crate::layout::{Title, is_stamp};
use crate::options::Options;

/// Rows above a table that are kept as possible parts of its heading.
const MAX_ROWS_ABOVE: usize = 24;
/// Consecutive rows that may be a title. Of a longer run, only the last [`MAX_ROWS_ABOVE`] are read too.
const MAX_TITLE_ROWS: usize = 1_000;
/// This many rows with a time of day and a number are metered values, even if no heading says so.
pub(super) const MANY_ROWS: u64 = 24;

/// Rows that have numbers and came while no table was open.
pub(super) struct Strays {
    pub(super) first_line: u64,
    /// How many of them have a time of day.
    timed_rows: u64,
}

impl Strays {
    pub(super) fn are_metered_values(&self) -> bool {
        self.timed_rows >= MANY_ROWS
    }
}

/// Rows that have only numbers, as a profile without times does.
struct Untimed {
    first_line: u64,
    rows: usize,
}

#[derive(Default)]
pub(super) struct Outside {
    /// The latest rows since the last table, from the top down.
    pub(super) above: Vec<Row>,
    /// The number of rows since the last row of values, or since the sheet began.
    run: usize,
    /// The totals of the whole file, for its limits.
    rows: usize,
    cells: usize,
    /// Those of this sheet that the report doesn't list yet.
    pub(super) strays: Option<Strays>,
    untimed: Option<Untimed>,
}

impl Outside {
    /// Counts a row against the file's limits.
    pub(super) fn count(&mut self, row: &Row) -> Result<(), Error> {
        self.rows += 1;
        self.cells += row.cells.len();
        limits::STRAY_ROWS.check(self.rows)?;
        limits::STRAY_CELLS.check(self.cells)
    }

    /// Forgets the rows above, after a row of values or at the start of a sheet.
    #[inline]
    pub(super) fn end_run(&mut self) {
        self.run = 0;
        self.above.clear();
    }

    pub(super) fn is_run_short(&self) -> bool {
        self.run < MAX_ROWS_ABOVE
    }

    /// Notes a row that came while no table was open, if it has a number.
    pub(super) fn note_stray(&mut self, row: &Row) {
        if row.cells.iter().any(|cell| is_number(cell)) {
            let strays = self.strays.get_or_insert(Strays {
                first_line: row.line,
                timed_rows: 0,
            });
            let has_time_of_day = row.cells.iter().any(|cell| is_stamp(cell) && cell.contains(':'));
            strays.timed_rows += u64::from(has_time_of_day);
        }
    }

    /// Keeps a row as a possible part of the next table's title and heading.
    pub(super) fn remember(&mut self, row: &Row, title: &mut Title) {
        if untimed::has_only_numbers(row) {
            let untimed = self.untimed.get_or_insert(Untimed {
                first_line: row.line,
                rows: 0,
            });
            untimed.rows += 1;
        }

        self.run += 1;
        if self.run <= MAX_TITLE_ROWS {
            title.read(row, self.above.last());
        }

        if self.above.len() == MAX_ROWS_ABOVE {
            self.above.remove(0);
        }
        self.above.push(row.clone());
    }

    /// Reads the rows at the end of a run that was too long for a title.
    pub(super) fn catch_up_on_title(&mut self, title: &mut Title) {
        let unread = self.run.saturating_sub(MAX_TITLE_ROWS);
        for at in self.above.len().saturating_sub(unread)..self.above.len() {
            title.read(&self.above[at], self.above[..at].last());
        }
        self.run -= unread;
    }

    /// Asks for the times of the rows that have only numbers, if there are enough of them for a profile.
    pub(super) fn profile_question(&self, options: &Options) -> Option<Error> {
        let profile = self.untimed.as_ref()?;
        if profile.rows < untimed::FIRST_ROWS {
            return None;
        }
        untimed::question(profile.first_line, options)
    }
}
