//! Parses a row's timestamps.

use jiff::civil::Date;

use super::cell;
use crate::base::number::is_present;
use crate::base::timestamp::{IntervalLabel, Moment, ParsedTime, at};
use crate::layout::{Layout, SHORTEST_DAY, TimeCell, TimeColumns, number_of_hour};
use crate::table::stamp::Stamp;

/// What is remembered from row to row.
#[derive(Clone, Copy)]
pub(super) struct Times {
    /// The last row's day, and its hour's number.
    hour: Option<(Date, i64)>,
    /// The day of a profile without dates, and its last time.
    day: Option<(Date, i64)>,
    /// The date of the last row, if that was in the last hour of its day.
    evening: Option<Date>,
}

impl Times {
    pub(super) fn new(layout: &Layout) -> Self {
        Self {
            hour: None,
            evening: None,
            day: layout.first_day.map(|day| (day, -1)),
        }
    }

    pub(super) fn stamp(&mut self, layout: &Layout, cells: &[String]) -> Result<Stamp, String> {
        Ok(match layout.when {
            TimeColumns::Between(start, end) => Stamp::Between(
                self.moment(layout, start, cells)?,
                self.moment(layout, end, cells)?,
            ),
            TimeColumns::One(at, IntervalLabel::End) if layout.is_midnight_unseen && !layout.descending => {
                let moment = self.moment(layout, at, cells)?;
                Stamp::One(self.end_of_day(moment), IntervalLabel::End)
            }
            TimeColumns::One(at, names) => Stamp::One(self.moment(layout, at, cells)?, names),
            TimeColumns::Hour { date, hour, names } => {
                self.hour(layout, cell(cells, date), cell(cells, hour), names)?
            }
            TimeColumns::Day { .. } => return Err("a row a day has no time of its own".to_owned()),
        })
    }

    fn moment(&mut self, layout: &Layout, at: TimeCell, cells: &[String]) -> Result<Moment, String> {
        let read = at.read(cells, layout.order);
        let moment = match read {
            Some((time, _)) if at.time == Some(at.date) => self.of_profile(time),
            _ => read.and_then(|(date, time)| date.moment(time)),
        };
        moment.ok_or_else(|| {
            let time = at
                .time
                .filter(|time| *time != at.date)
                .map(|time| cell(cells, time));
            let text = format!("{} {}", cell(cells, at.date), time.unwrap_or_default());
            format!("{:?} is not a valid time", text.trim_end())
        })
    }

    /// Reads 00:00 after the last hour of the same date as 24:00.
    fn end_of_day(&mut self, moment: Moment) -> Moment {
        let Moment::Local(local) = moment else {
            return moment;
        };
        if self.evening == Some(local.date()) && local.time() == jiff::civil::Time::midnight() {
            return local.tomorrow().map_or(moment, Moment::Local);
        }
        self.evening = (local.hour() == 23).then(|| local.date());
        moment
    }

    /// In a profile of times alone, a new day begins when they start again.
    fn of_profile(&mut self, time: ParsedTime) -> Option<Moment> {
        let (date, last) = self.day?;
        let seconds = time.seconds?;
        let date = if seconds < last {
            date.tomorrow().ok()?
        } else {
            date
        };
        self.day = Some((date, seconds));
        ParsedTime {
            date: Some(date),
            ..time
        }
        .moment(None)
    }

    /// The n-th interval since midnight.
    fn period(
        &mut self,
        layout: &Layout,
        (day, midnight): (Date, i64),
        text: &str,
        names: IntervalLabel,
    ) -> Result<Stamp, String> {
        let end = at(day, 86_400).and_then(|end| layout.clock.seconds(end, false));
        let count = end.map_or(0, |end| (end - midnight) / layout.step);
        let first = i64::from(names == IntervalLabel::End);
        let last = first + count - 1;
        let number = text
            .trim()
            .parse()
            .ok()
            .filter(|number| (first..=last).contains(number));
        let number = number
            .ok_or_else(|| format!("{text:?} is not among the intervals of {day}, {first} to {last}"))?;
        if let Some((before, 23..=25)) = self.hour.replace((day, number))
            && before < day
            && number == first
        {
            return Err(format!(
                "{before} seems to have hours, unlike other days: split the file where that changes"
            ));
        }
        Ok(Stamp::From(midnight + (number - first) * layout.step))
    }

    /// The n-th hour of a day, which has 23 or 25 when clocks change. Some write 0 for the last.
    fn hour(
        &mut self,
        layout: &Layout,
        date: &str,
        hour: &str,
        names: IntervalLabel,
    ) -> Result<Stamp, String> {
        let (day, midnight) = midnight(layout, date)?;
        if layout.step < 3_600 {
            return self.period(layout, (day, midnight), hour, names);
        }
        let number = number_of_hour(hour).filter(|number| (0..=25).contains(number));
        let number = number.ok_or_else(|| format!("{hour:?} is not an hour of a day"))?;
        if names == IntervalLabel::Start {
            let local = at(day, number * 3_600).filter(|_| number < 24);
            let local = local.ok_or_else(|| format!("{hour:?} is not an hour from 0 to 23"))?;
            return Ok(Stamp::One(Moment::Local(local), IntervalLabel::Start));
        }
        let number = match self.hour {
            Some((last, before)) if number == 0 && last == day => before + 1,
            _ => number,
        };
        self.hour = Some((day, number));
        Ok(Stamp::From(midnight + (number - 1) * 3_600))
    }
}

/// The seconds from midnight to the end of a numbered interval, if it has a value and not every day is that long.
pub(super) fn late_interval_end(layout: &Layout, cells: &[String]) -> Option<i64> {
    let TimeColumns::Hour { hour, names, .. } = layout.when else {
        return None;
    };
    // Hours from 0 to 23 are times on the clock.
    if names == IntervalLabel::Start && layout.step >= 3_600 {
        return None;
    }

    let count = number_of_hour(cell(cells, hour))?.checked_add((names == IntervalLabel::Start).into())?;
    let elapsed = count.checked_mul(layout.step)?;
    let has_value = || {
        layout
            .series
            .iter()
            .any(|one| is_present(cell(cells, one.column)))
    };
    (elapsed > SHORTEST_DAY && has_value()).then_some(elapsed)
}

/// A day, and Unix seconds of its beginning.
pub(super) fn midnight(layout: &Layout, date: &str) -> Result<(Date, i64), String> {
    let day = ParsedTime::parse(date, layout.order).and_then(|written| written.date);
    let day = day.ok_or_else(|| format!("{date:?} is not a valid date"))?;
    let start = layout
        .clock
        .seconds(day.to_datetime(jiff::civil::Time::midnight()), false);
    Ok((
        day,
        start.ok_or_else(|| format!("{date:?} has no midnight in this time zone"))?,
    ))
}
