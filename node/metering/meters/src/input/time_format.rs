//! Applies a layout's `time_format`, by rewriting the cells that have it in ISO 8601.

use std::ops::Range;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::fmt::strtime;

use crate::base::advice::Advice;
use crate::base::decision::Key;
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::base::text::plain_spaces;
use crate::input::csv::{Row, Rows};
use crate::input::typical_year::TypicalYear;

/// Whether a format has no time of day.
pub(crate) fn is_date(format: &str) -> bool {
    strtime::format(format, Date::constant(2026, 1, 1)).is_ok()
}

/// Whether a format names whole months, such as `%b %Y`.
pub(crate) fn is_month(format: &str) -> bool {
    let example =
        strtime::format(format, Date::constant(2026, 1, 1)).and_then(|text| strtime::parse(format, text));
    example.is_ok_and(|time| time.year().and(time.month()).is_some() && time.day().is_none())
}

/// The format of a cell that names a month in one of the usual ways.
pub(crate) fn of_month(cell: &str) -> Option<&'static str> {
    const FORMATS: [&str; 4] = ["%Y-%m", "%m/%Y", "%b %Y", "%B %Y"];
    FORMATS
        .into_iter()
        .find(|format| strtime::parse(format, cell).is_ok())
}

/// The year for a format that has a month and a day, but no year.
fn typical_year(format: &str, first_day: Option<&str>) -> Result<Option<TypicalYear>, Error> {
    let example =
        strtime::format(format, Timestamp::UNIX_EPOCH).and_then(|text| strtime::parse(format, text));
    let lacks_year =
        example.is_ok_and(|time| time.year().is_none() && time.month().and(time.day()).is_some());
    if !lacks_year {
        return Ok(None);
    }

    let finding = match first_day.map(|day| (day, day.parse())) {
        Some((_, Ok(day))) => return Ok(Some(TypicalYear::new(day))),
        Some((day, Err(_))) => format!("the first day {day:?} is not a date"),
        None => format!("the time format {format:?} has no year"),
    };
    Err(Error::ask(
        Key::FirstDay,
        finding,
        Advice::example(Key::FirstDay, "2025-01-01"),
    ))
}

pub(crate) fn apply<'a>(
    mut rows: Rows<'a>,
    format: &str,
    first_day: Option<&str>,
) -> Result<Rows<'a>, Error> {
    let mut format = Format {
        text: plain_spaces(format).into_owned(),
        places: Vec::new(),
        has_matched: false,
        is_month: is_month(format),
        year: typical_year(format, first_day)?,
    };

    Ok(Rows::new(std::iter::from_fn(move || match rows.next() {
        Ok(Some(mut row)) => Some(format.rewrite(&mut row).map(|()| row)),
        Ok(None) if !format.has_matched => Some(Err(Error::Unreadable(format!(
            "no cell has the time format {:?}. Leave it out for the usual formats of dates and times; otherwise, for example, \"%d/%m/%Y %I %p\" reads 15/06/2026 1 PM",
            format.text
        )))),
        other => other.transpose(),
    })))
}

struct Format {
    text: String,
    /// The cells of each time in the last row.
    places: Vec<Range<usize>>,
    has_matched: bool,
    /// A month is rewritten as its first day.
    is_month: bool,
    /// Present if the format has no year.
    year: Option<TypicalYear>,
}

impl Format {
    fn rewrite(&mut self, row: &mut Row) -> Result<(), Error> {
        if row.sheet.is_some() {
            self.places.clear();
        }
        let read = |places: &[Range<usize>]| -> Option<Vec<_>> {
            places.first()?;
            places
                .iter()
                .map(|place| self.parse(row.cells.get(place.clone())?))
                .collect()
        };
        let times = match read(&self.places) {
            Some(times) => times,
            None => {
                self.check_is_text(row)?;
                let places = self.find(&row.cells);
                let times = read(&places).unwrap_or_default();
                self.places = places;
                times
            }
        };

        for (column, (place, [mut date, time])) in self.places.iter().zip(times).enumerate() {
            if let Some(year) = &mut self.year
                && let Ok(day) = date.parse()
            {
                date = year.follow(column, day, &time).to_string();
            }

            self.has_matched = true;
            match &mut row.cells[place.clone()] {
                [first, second] => {
                    *first = date;
                    *second = time;
                }
                cells => {
                    cells.fill(String::new());
                    format!("{date} {time}").trim().clone_into(&mut cells[0]);
                }
            }
        }
        Ok(())
    }

    /// Refuses a row of values whose time has another format, which would otherwise be inferred.
    fn check_is_text(&self, row: &Row) -> Result<(), Error> {
        for cells in self
            .places
            .iter()
            .filter_map(|place| row.cells.get(place.clone()))
        {
            let text = cells.join(" ");
            let has_value = row
                .cells
                .iter()
                .any(|cell| is_number(cell) && !cells.contains(cell));
            if has_value
                && text.trim().starts_with(|c: char| c.is_ascii_digit())
                && self.parse(cells).is_none()
            {
                // 29 February has the format, but not every year has that day.
                let year = self
                    .year
                    .as_ref()
                    .map(|year| format!(", in the year from {}", year.first_day));
                return Err(Error::broken(
                    row.line,
                    format!(
                        "{text:?} is not a valid time in the format {:?}{}",
                        self.text,
                        year.unwrap_or_default()
                    ),
                ));
            }
        }
        Ok(())
    }

    /// A space in the format may stand for the border between two cells.
    fn find(&self, cells: &[String]) -> Vec<Range<usize>> {
        let mut places = Vec::new();
        let mut start = 0;
        let widest = self.text.split_whitespace().count();
        while start < cells.len() {
            let is_time = |end: &usize| {
                // After the first time, a short number is a value even if it could be an hour.
                let is_value = !places.is_empty() && cells[start].len() < 8 && is_number(&cells[start]);
                !is_value
                    && cells
                        .get(start..*end)
                        .and_then(|cells| self.parse(cells))
                        .is_some()
            };
            let end = (start + 1..=start + widest).find(is_time);
            places.extend(end.map(|end| start..end));
            start = end.unwrap_or(start + 1);
        }
        places
    }

    /// The date and the time of day, either of which may be empty.
    fn parse(&self, cells: &[String]) -> Option<[String; 2]> {
        let cells: Vec<&str> = cells.iter().map(|cell| cell.trim()).collect();
        if cells.contains(&"") {
            return None;
        }
        let text = plain_spaces(&cells.join(" "))
            .replace("a.m.", "am")
            .replace("p.m.", "pm");
        let parse = |text: &str| strtime::parse(&self.text, text).ok();
        // The parser knows no hour 24, so that is read as 23 and corrected.
        let end_of_day = || {
            text.rmatch_indices("24").find_map(|(at, _)| {
                parse(&format!("{}23{}", &text[..at], &text[at + 2..])).filter(|time| time.hour() == Some(23))
            })
        };
        let (mut parsed, later) = parse(&text)
            .map(|time| (time, 0))
            .or_else(|| Some((end_of_day()?, 1)))?;
        if let Some(moment) = parsed.timestamp() {
            return Some(["%F", "%TZ"].map(|part| moment.strftime(part).to_string()));
        }
        if self.is_month {
            parsed.set_day(Some(1)).ok()?;
        }
        if let Some(year) = &self.year {
            parsed
                .set_year(Some(year.year_of(parsed.month()?, parsed.day()?)))
                .ok()?;
        }

        let has_date = parsed.year().or(parsed.iso_week_year()).is_some() || parsed.day().is_some();
        let date = if has_date {
            parsed.to_date().ok()?.to_string()
        } else {
            String::new()
        };
        if parsed.hour().is_none() {
            return has_date.then(|| [date, String::new()]);
        }
        let time = parsed.to_time().ok()?;
        let offset = parsed.offset().map(|offset| offset.to_string());
        Some([
            date,
            format!(
                "{:02}:{:02}:{:02}{}",
                time.hour() + later,
                time.minute(),
                time.second(),
                offset.unwrap_or_default()
            ),
        ])
    }
}
