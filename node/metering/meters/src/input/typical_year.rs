//! Dates the rows of a typical year, which have months and days, but no year.

use jiff::ToSpan as _;
use jiff::civil::Date;

const MIDNIGHT: &str = "00:00:00";

/// The twelve months from the layout's `first_day` on.
pub(super) struct TypicalYear {
    pub(super) first_day: Date,
    /// One for each column of times.
    columns: Vec<Column>,
}

struct Column {
    begins_with_year: bool,
    last_date: Date,
}

impl TypicalYear {
    pub(super) fn new(first_day: Date) -> Self {
        Self {
            first_day,
            columns: Vec::new(),
        }
    }

    pub(super) fn year_of(&self, month: i8, day: i8) -> i16 {
        let is_next = (month, day) < (self.first_day.month(), self.first_day.day());
        self.first_day.year() + i16::from(is_next)
    }

    /// The date of a column's next row. The year ends with the same time as it begins, so in a column of
    /// ends, `01/01 00:00` after `12/31 23:00` is a year later. In a column of starts, it is the first row of
    /// the next meter.
    pub(super) fn follow(&mut self, column: usize, date: Date, time: &str) -> Date {
        let is_turn = date == self.first_day && (time.is_empty() || time.starts_with(MIDNIGHT));
        let Some(column) = self.columns.get_mut(column) else {
            self.columns.push(Column {
                begins_with_year: is_turn,
                last_date: date,
            });
            return date;
        };

        let is_end =
            is_turn && !column.begins_with_year && column.last_date > date.saturating_add(11.months());
        column.last_date = if is_end {
            date.saturating_add(1.year())
        } else {
            date
        };
        column.last_date
    }
}
