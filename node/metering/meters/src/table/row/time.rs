//! Parses a row's timestamps.

use jiff::civil::Date;

use super::cell;
use crate::base::number::is_present;
use crate::base::timestamp::{IntervalLabel, Moment, ParsedTime, at};
use crate::layout::{Layout, SHORTEST_DAY, TimeCell, TimeColumns, number_of_hour};
use crate::table::stamp::{Stamp, first_instant};
use crate::table::time_span::{DAY, Day, HOUR};

/// What is remembered from row to row.
#[derive(Clone, Copy)]
pub(super) struct Times {
    /// The last row of a table that numbers its intervals.
    last_numbered: Option<Numbered>,
    /// The last row of a profile without dates.
    profile: Option<ProfileTime>,
    /// The date of the last row, if that was in the last hour of its day.
    evening: Option<Date>,
}

/// A date, and the number of an interval in it.
#[derive(Clone, Copy)]
struct Numbered {
    date: Date,
    number: i64,
}

#[derive(Clone, Copy)]
struct ProfileTime {
    date: Date,
    /// Since midnight; negative before the first row.
    seconds: i64,
}

impl Times {
    pub(super) fn new(layout: &Layout) -> Self {
        Self {
            last_numbered: None,
            evening: None,
            profile: layout.first_day.map(|date| ProfileTime { date, seconds: -1 }),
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
            TimeColumns::One(at, label) => Stamp::One(self.moment(layout, at, cells)?, label),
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
        let last = self.profile?;
        let seconds = time.seconds?;
        let date = if seconds < last.seconds {
            last.date.tomorrow().ok()?
        } else {
            last.date
        };
        self.profile = Some(ProfileTime { date, seconds });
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
        Day { date, midnight }: Day,
        text: &str,
        label: IntervalLabel,
    ) -> Result<Stamp, String> {
        let end = at(date, DAY).and_then(|end| first_instant(&layout.clock, end));
        let count = end.map_or(0, |end| (end - midnight) / layout.step);
        let first = i64::from(label == IntervalLabel::End);
        let last = first + count - 1;
        let number = text
            .trim()
            .parse()
            .ok()
            .filter(|number| (first..=last).contains(number));
        let number = number
            .ok_or_else(|| format!("{text:?} is not among the intervals of {date}, {first} to {last}"))?;

        // A day that ends after 23 to 25 intervals has hours, which would be booked with this table's shorter
        // step.
        if let Some(before) = self.last_numbered.replace(Numbered { date, number })
            && (23..=25).contains(&before.number)
            && before.date < date
            && number == first
        {
            return Err(format!(
                "{} seems to have hours, unlike other days: split the file where that changes",
                before.date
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
        label: IntervalLabel,
    ) -> Result<Stamp, String> {
        let day = day(layout, date)?;
        if layout.step < HOUR {
            return self.period(layout, day, hour, label);
        }

        let number = number_of_hour(hour).filter(|number| (0..=25).contains(number));
        let number = number.ok_or_else(|| format!("{hour:?} is not an hour of a day"))?;
        if label == IntervalLabel::Start {
            let local = if number < 24 {
                at(day.date, number * HOUR)
            } else {
                None
            };
            let local = local.ok_or_else(|| format!("{hour:?} is not an hour from 0 to 23"))?;
            return Ok(Stamp::One(Moment::Local(local), IntervalLabel::Start));
        }

        let number = match self.last_numbered {
            Some(before) if number == 0 && before.date == day.date => before.number + 1,
            _ => number,
        };
        self.last_numbered = Some(Numbered {
            date: day.date,
            number,
        });
        Ok(Stamp::From(day.midnight + (number - 1) * HOUR))
    }
}

/// The seconds from midnight to the end of a numbered interval, if it has a value and not every day is that
/// long.
pub(super) fn late_interval_end(layout: &Layout, cells: &[String]) -> Option<i64> {
    let TimeColumns::Hour { hour, names, .. } = layout.when else {
        return None;
    };
    // Hours from 0 to 23 are times on the clock.
    if names == IntervalLabel::Start && layout.step >= HOUR {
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

/// Parses the date in a cell, and finds when that day begins.
pub(super) fn day(layout: &Layout, text: &str) -> Result<Day, String> {
    let date = ParsedTime::parse(text, layout.order).and_then(|written| written.date);
    let date = date.ok_or_else(|| format!("{text:?} is not a valid date"))?;
    let midnight = first_instant(&layout.clock, date.to_datetime(jiff::civil::Time::midnight()))
        .ok_or_else(|| format!("{text:?} has no midnight in this time zone"))?;
    Ok(Day { date, midnight })
}
