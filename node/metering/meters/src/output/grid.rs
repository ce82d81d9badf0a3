//! The amounts of many rows and series, for booking in bulk.

use std::ops::Range;

use crate::base::energy::{Energy, span_of};

/// An amount that fills exactly one quarter-hour.
#[derive(Clone, Copy)]
pub(crate) struct Quarter {
    pub(crate) energy: Energy,
    pub(crate) line: u64,
    pub(crate) epoch: i32,
    pub(crate) estimated: bool,
}

impl Quarter {
    pub(crate) fn span(&self) -> (i64, i64) {
        span_of(self.epoch.into())
    }
}

/// A column for each series. Row by row, the amounts are in the order in which they would be booked one at a
/// time.
#[derive(Default)]
pub(crate) struct Grid {
    width: usize,
    cells: Vec<Option<Quarter>>,
}

impl Grid {
    /// Sets the size. The cells keep old contents, and must be cleared.
    pub(crate) fn resize(&mut self, width: usize, height: usize) {
        self.width = width;
        self.cells.resize(width * height, None);
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = &[Option<Quarter>]> {
        self.cells.chunks(self.width.max(1))
    }

    /// Empties some columns.
    pub(crate) fn clear(&mut self, columns: Range<usize>) {
        for row in self.cells.chunks_mut(self.width.max(1)) {
            row[columns.clone()].fill(None);
        }
    }

    #[inline]
    pub(crate) fn set(&mut self, row: usize, column: usize, quarter: Quarter) {
        self.cells[row * self.width + column] = Some(quarter);
    }
}
