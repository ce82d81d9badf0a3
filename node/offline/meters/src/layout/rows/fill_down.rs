//! Fills empty cells that repeat the row above.

use std::borrow::Cow;

use crate::base::timestamp::{DateOrder, ParsedTime};
use crate::layout::descriptors::Descriptors;
use crate::layout::{TimeColumns, is_stamp};

/// Fills in the meter, the register and the date of rows that leave them out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fill {
    /// Columns, and the last text in each.
    last: Vec<(usize, String)>,
    /// The columns of the date and of the time of day, if they are two.
    date_and_time: Option<(usize, usize)>,
    date: usize,
    order: Option<DateOrder>,
    last_time: String,
}

impl Fill {
    pub(in crate::layout) fn new(
        when: &TimeColumns,
        descriptors: &Descriptors,
        order: Option<DateOrder>,
    ) -> Self {
        let date_and_time = match when {
            TimeColumns::Between(at, _) | TimeColumns::One(at, _) => at
                .time
                .filter(|time| *time != at.date)
                .map(|time| (at.date, time)),
            TimeColumns::Hour { date, hour, .. } => Some((*date, *hour)),
            TimeColumns::Day { .. } => None,
        };
        let unit = descriptors
            .units
            .first()
            .copied()
            .filter(|_| descriptors.units.len() == 1);
        let columns = [
            date_and_time.map(|(date, _)| date),
            descriptors.meter,
            descriptors.register,
            unit,
        ];
        Self {
            last: columns
                .into_iter()
                .flatten()
                .map(|column| (column, String::new()))
                .collect(),
            date_and_time,
            date: when.date(),
            order,
            last_time: String::new(),
        }
    }

    /// The complete row; `None` if it has no time and so no values.
    pub(crate) fn complete<'a>(&mut self, cells: &'a [String]) -> Option<Cow<'a, [String]>> {
        let cell = |column: usize| cells.get(column).map_or("", |cell| cell.trim());
        if !is_stamp(cell(self.date)) {
            let (_, time) = self
                .date_and_time
                .filter(|(_, time)| cell(self.date).is_empty() && is_stamp(cell(*time)))?;
            self.pass_midnight(cell(time))?;
        }
        if let Some((_, time)) = self.date_and_time {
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
        let date = &mut self.last.first_mut()?.1;
        let day = ParsedTime::parse(date, self.order)?.date?;
        let seconds = |text: &str| ParsedTime::parse(text, None)?.seconds;
        if seconds(&self.last_time)
            .zip(seconds(time))
            .is_some_and(|(last, now)| last - now > 12 * 3_600)
        {
            *date = day.tomorrow().ok()?.to_string();
        }
        Some(())
    }
}
