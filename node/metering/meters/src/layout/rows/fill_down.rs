//! Fills empty cells that repeat the row above.

use std::borrow::Cow;

use crate::base::timestamp::{DateOrder, ParsedTime};
use crate::layout::descriptors::Descriptors;
use crate::layout::{HOUR, TimeColumns, is_stamp};

/// A time of day that goes back by more than this has passed midnight. A clock change sets it back by less.
const MAX_SETBACK: i64 = 12 * HOUR;

/// Fills in the meter, the register and the date of rows that leave them out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fill {
    /// The columns to fill, and the last text in each. The date is the first, if it is one of them.
    last: Vec<(usize, String)>,
    date: usize,
    /// The column of the time of day, if that is not the date's.
    time: Option<usize>,
    order: Option<DateOrder>,
    last_time: String,
}

impl Fill {
    pub(in crate::layout) fn new(
        when: &TimeColumns,
        descriptors: &Descriptors,
        order: Option<DateOrder>,
    ) -> Self {
        let date = when.date();
        let time = match when {
            TimeColumns::Between(cell, _) | TimeColumns::One(cell, _) => {
                cell.time.filter(|time| *time != date)
            }
            TimeColumns::Hour { hour, .. } => Some(*hour),
            TimeColumns::Day { .. } => None,
        };

        // A date can be left out only beside a time of day.
        let columns = [
            time.and(Some(date)),
            descriptors.meter,
            descriptors.register,
            descriptors.only_unit(),
        ];
        Self {
            last: columns
                .into_iter()
                .flatten()
                .map(|column| (column, String::new()))
                .collect(),
            date,
            time,
            order,
            last_time: String::new(),
        }
    }

    /// The complete row; `None` if it has no time and so no values.
    pub(crate) fn complete<'a>(&mut self, cells: &'a [String]) -> Option<Cow<'a, [String]>> {
        let cell = |column: usize| cells.get(column).map_or("", |cell| cell.trim());
        if !is_stamp(cell(self.date)) {
            let time = self.time?;
            if !cell(self.date).is_empty() || !is_stamp(cell(time)) {
                return None;
            }
            self.pass_midnight(cell(time))?;
        }
        if let Some(time) = self.time {
            cell(time).clone_into(&mut self.last_time);
        }

        let mut row = Cow::Borrowed(cells);
        for (column, last) in &mut self.last {
            if !cell(*column).is_empty() {
                cell(*column).clone_into(last);
            } else if !last.is_empty() {
                let row = row.to_mut();
                row.resize(row.len().max(*column + 1), String::new());
                row[*column].clone_from(last);
            }
        }
        Some(row)
    }

    /// Moves the remembered date on if the time of day has started again; `None` if no date is remembered.
    fn pass_midnight(&mut self, time: &str) -> Option<()> {
        let (_, date) = self.last.first_mut()?;
        let day = ParsedTime::parse(date, self.order)?.date?;
        let seconds = |text: &str| ParsedTime::parse(text, None)?.seconds;
        if seconds(&self.last_time)
            .zip(seconds(time))
            .is_some_and(|(last, next)| last - next > MAX_SETBACK)
        {
            *date = day.tomorrow().ok()?.to_string();
        }
        Some(())
    }
}
