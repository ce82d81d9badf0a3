//! Parses regular rows into blocks. A regular row has a later quarter-hour than the row before, and only
//! simple numbers and gaps.

use super::tally;
use super::time::Times;
use crate::base::energy::Unit;
use crate::base::number::{DecimalMark, Simple, is_number, is_present};
use crate::input::csv::RawRow;
use crate::layout::{Fill, Layout, Tally, Term, Variation};
use crate::table::lookahead::Lookahead;
use crate::table::register::lane::{Block, RowTime};
use crate::table::stamp::Stamp;

/// Cells in a block, unless that gives fewer or more rows than these. Each block loads the state of every
/// register into the processor's caches again, so a wide table needs many rows in it.
const BLOCK_CELLS: usize = if cfg!(test) { 100 } else { 100_000 };
const MIN_BLOCK_ROWS: usize = 8;
const MAX_BLOCK_ROWS: usize = 256;

/// Where and how the numbers of a lane are written.
pub(super) struct Column {
    pub(super) index: usize,
    pub(super) mark: Option<DecimalMark>,
    pub(super) unit: Unit,
}

/// The parser of one run.
pub(super) struct Parser<'a> {
    pub(super) layout: &'a Layout,
    pub(super) fill: &'a mut Fill,
    pub(super) times: &'a mut Times,
    pub(super) time_columns: &'a [usize],
    /// A row in which only the time columns are filled.
    pub(super) time_cells: &'a mut [String],
    pub(super) columns: Vec<Column>,
    /// Columns of values that have no lane. A value in one of them ends the run.
    pub(super) idle: Vec<usize>,
    /// For each of the table's columns, its place in `columns`. The checks use it to parse no number twice.
    pub(super) places: Vec<Option<usize>>,
    /// The columns that only the checks read.
    pub(super) checked: Vec<usize>,
    pub(super) tallies: Vec<Tally>,
    /// The latest epoch so far.
    pub(super) epoch: i32,
    /// The line of the last row.
    pub(super) line: u64,
}

impl Parser<'_> {
    /// Finds the columns of the checks, once `columns` is complete.
    pub(super) fn prepare_checks(&mut self) {
        let layout = self.layout;
        let checked = || layout.checks.columns();
        self.places = vec![None; checked().max().map_or(0, |last| last + 1)];
        for (at, column) in self.columns.iter().enumerate() {
            if let Some(place) = self.places.get_mut(column.index) {
                *place = Some(at);
            }
        }
        self.checked = checked()
            .filter(|column| self.places[*column].is_none())
            .collect();
    }

    /// Overwrites a block with the next rows; `false` if the run ends before it is full.
    pub(super) fn fill(&mut self, block: &mut Block, rows: &mut Lookahead<'_>) -> bool {
        block.times.clear();
        block.numbers.clear();
        for _ in 0..(BLOCK_CELLS / self.columns.len()).clamp(MIN_BLOCK_ROWS, MAX_BLOCK_ROWS) {
            let Some(time) = (rows.peek()).and_then(|(line, row)| self.row(line, row, &mut block.numbers))
            else {
                block.numbers.truncate(block.times.len() * self.columns.len());
                return false;
            };
            block.times.push(time);
            rows.skip();
            #[cfg(test)]
            crate::base::fast_path::BLOCK_ROWS.with(|count| count.set(count.get() + 1));
        }
        true
    }

    /// Appends a row's numbers. If the row is not regular, only `numbers` may have changed.
    fn row(&mut self, line: u64, row: RawRow<'_>, numbers: &mut Vec<Simple>) -> Option<RowTime> {
        for column in self.time_columns {
            let text = row
                .text(*column)
                .filter(|text| text.starts_with(|c: char| c.is_ascii_digit()))?;
            text.clone_into(&mut self.time_cells[*column]);
        }
        // A copy, so that a row that is not regular leaves no trace.
        let mut times = *self.times;
        let stamp = times.stamp(self.layout, self.time_cells).ok()?;
        let time = RowTime::new(line, stamp, stamp.usual_span(self.layout))?;

        let is_still_dormant = |column: &usize| {
            row.text(*column)
                .is_some_and(|text| text.is_empty() || !is_number(text))
        };
        // Half an hour and an hour are steps too, so the general code must see whether a run of them follows.
        let may_change_step =
            self.layout.variation == Variation::ByRun && matches!(time.epoch.abs_diff(self.epoch), 2 | 4);
        let is_regular = time.epoch > self.epoch
            && !may_change_step
            && self.idle.iter().all(|column| is_gap(row, *column))
            && self.layout.dormant.iter().all(is_still_dormant)
            && self.parse_numbers(row, numbers)
            && self.confirms_layout(line, stamp, row, numbers);
        if !is_regular {
            return None;
        }

        // A later row may leave out the date.
        self.fill.complete(self.time_cells);
        *self.times = times;
        self.epoch = time.epoch;
        self.line = line;
        Some(time)
    }

    /// Checks the row whose numbers are the last of `numbers`, and adds it to the tallies if it passes.
    fn confirms_layout(&mut self, line: u64, stamp: Stamp, row: RawRow<'_>, numbers: &[Simple]) -> bool {
        let layout = self.layout;
        let places = &self.places;
        let numbers = &numbers[numbers.len() - self.columns.len()..];
        let number = |term: &Term| match places[term.column] {
            Some(place) => Some(term.scaled(numbers[place].decimal()?)),
            None => term.of(row.text(term.column)?),
        };
        let holds = self.checked.iter().all(|column| row.cell(*column).is_ascii())
            && layout.checks.in_row.iter().all(|check| check.holds(number));
        if holds {
            tally(&mut self.tallies, layout, line, stamp, layout.step, number);
        }
        holds
    }

    /// Appends a number for each lane; `false` if a cell is neither a simple number nor a gap.
    #[inline(never)]
    fn parse_numbers(&self, row: RawRow<'_>, numbers: &mut Vec<Simple>) -> bool {
        let start = numbers.len();
        numbers.resize(start + self.columns.len(), Simple::None);
        for (column, number) in self.columns.iter().zip(&mut numbers[start..]) {
            let parsed = Simple::parse(row.cell(column.index), column.mark);
            if column.unit.accepts(parsed) {
                *number = parsed;
            } else if !is_gap(row, column.index) {
                return false;
            }
        }
        true
    }
}

#[inline(never)]
fn is_gap(row: RawRow<'_>, column: usize) -> bool {
    row.cell(column).is_empty() || row.text(column).is_some_and(|text| !is_present(text))
}
