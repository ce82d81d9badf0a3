//! Files that have only days, billing periods or months.
//!
//! Beside shorter intervals, such a table is their summary, and is skipped. Only the end of a file shows that
//! there are none, so its rows are kept until a table is found, and read again if none is.

use crate::base::error::Error;
use crate::input::csv::Row;
use crate::input::months;
use crate::saved::{BareDates, Layout};

/// A file with more cells than this has more days than may be spread over their quarter-hours, or is no such
/// file.
const MAX_KEPT_CELLS: usize = 1_000_000;

/// The rows of a file in which no table has been found yet.
#[derive(Default)]
pub(super) struct KeptRows {
    rows: Vec<Row>,
    cells: usize,
}

impl KeptRows {
    /// `None` if the layout already says how dates without times are read.
    pub(super) fn new(given: &Layout) -> Option<Self> {
        (given.bare_dates == BareDates::Undecided && given.time_format.is_none()).then(Self::default)
    }

    /// Adds a row; `None` if there are too many.
    pub(super) fn with(mut self, row: &Row) -> Option<Self> {
        self.cells += row.cells.len().max(1);
        self.rows.push(row.clone());
        (self.cells <= MAX_KEPT_CELLS).then_some(self)
    }

    /// The rows with a date for each period, and the layout that reads them. `None` if they have neither a
    /// table of days nor one of months.
    pub(super) fn into_periods(
        mut self,
        has_days: bool,
        given: &Layout,
    ) -> Result<Option<(Vec<Row>, Layout)>, Error> {
        let bare_dates = if has_days {
            BareDates::Days
        } else if months::rewrite(&mut self.rows, given.options.first_day.as_deref())? {
            BareDates::Months
        } else {
            return Ok(None);
        };

        let layout = Layout {
            bare_dates,
            ..given.clone()
        };
        Ok(Some((self.rows, layout)))
    }
}
