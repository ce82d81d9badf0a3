//! Gives times to a profile that has only numbers, by adding the start and the end of each row's interval.
//!
//! Only its place dates a row, so whatever could shift the rows is an error or a guess: a missing row, a leap
//! day, a clock change.

use std::cell::RefCell;
use std::collections::VecDeque;

use jiff::civil::Date;
use jiff::{ToSpan as _, ZonedDateTime};

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Strict};
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_filled, is_number, is_present};
use crate::base::timestamp::ParsedTime;
use crate::base::zone;
use crate::heading::Heading;
use crate::input::csv::{Row, Rows};
use crate::options::{Column, Options, Role};
use crate::saved::Layout;

/// This many consecutive rows of numbers begin a profile.
pub(crate) const FIRST_ROWS: usize = 3;
/// The rows of a sheet that are searched for them.
const MAX_TITLE_ROWS: usize = 200;
const REMEDY: &str =
    "Without times, every step needs a row with a number, or with NaN if its value is missing";
const DAY_MINUTES: i64 = 24 * 60;

/// Whether a row has only numbers and missing values. pandas writes `,0` as a heading, so the first cell must
/// not be empty.
pub(crate) fn has_only_numbers(row: &Row) -> bool {
    row.cells.first().is_some_and(|cell| !cell.trim().is_empty())
        && row.cells.iter().all(|cell| is_number(cell) || !is_present(cell))
}

/// The question about rows of numbers from `line` on, if the options lack what would give them times.
pub(crate) fn question(line: u64, options: &Options) -> Option<Error> {
    let key = match (&options.first_day, options.step_minutes) {
        (None, _) => Key::FirstDay,
        (_, None) => Key::Step,
        _ => return None,
    };
    let advice = Advice::key(Key::FirstDay)
        .then(" and ", Advice::key(Key::Step))
        .then(", as in ", Advice::set(Key::FirstDay, "2025-01-01"))
        .then(" and ", Advice::set(Key::Step, 60));
    Some(Error::ask(
        key,
        format!("line {line}: the rows have numbers, but no times"),
        advice,
    ))
}

/// Leaves the rows as they are, unless the layout has a first day and a step, and they have no times.
pub(crate) fn apply<'a>(
    rows: Rows<'a>,
    layout: &'a Layout,
    guesses: &'a RefCell<Vec<Assumption>>,
) -> Rows<'a> {
    let (Some(first_day), Some(minutes)) = (&layout.options.first_day, layout.options.step_minutes) else {
        return rows;
    };

    let mut reader = Reader {
        rows,
        layout,
        first_day,
        minutes: minutes.max(1).into(),
        guesses,
        ahead: VecDeque::new(),
        profile: None,
        has_begun: false,
    };
    Rows::new(std::iter::from_fn(move || reader.next().transpose()))
}

struct Reader<'a> {
    rows: Rows<'a>,
    layout: &'a Layout,
    first_day: &'a str,
    minutes: i64,
    guesses: &'a RefCell<Vec<Assumption>>,
    /// Rows that were read in search of a profile.
    ahead: VecDeque<Row>,
    /// That of the current sheet.
    profile: Option<Profile>,
    has_begun: bool,
}

impl Reader<'_> {
    fn next(&mut self) -> Result<Option<Row>, Error> {
        if self.ahead.is_empty() {
            self.ahead.extend(self.rows.next()?);
        }
        if !self.has_begun || self.ahead.front().is_none_or(|row| row.sheet.is_some()) {
            self.has_begun = true;
            if let Some(profile) = self.profile.take() {
                self.guesses.borrow_mut().extend(profile.guesses(self.layout));
            }
            self.profile = self.find_profile()?;
        }

        let Some(mut row) = self.ahead.pop_front() else {
            return Ok(None);
        };
        if let Some(profile) = &mut self.profile {
            profile.add_times(&mut row)?;
        }
        Ok(Some(row))
    }

    /// Searches the beginning of a sheet, and adds the columns of times to the heading of its profile.
    fn find_profile(&mut self) -> Result<Option<Profile>, Error> {
        let Some(first) = self.find_numbers()? else {
            return Ok(None);
        };
        let (above, rows) = self.ahead.make_contiguous().split_at_mut(first);
        let rows = &rows[..FIRST_ROWS];
        // A row of numbers further up is a value before a damaged row, and no title.
        if let Some(number) = above.iter().find(|row| has_only_numbers(row) && !row.is_empty()) {
            let damaged = above
                .iter()
                .find(|row| row.line > number.line && !has_only_numbers(row));
            return Err(interrupted(damaged.unwrap_or(number).line));
        }
        let mut heading = above.iter_mut().rfind(|row| !row.is_empty());

        let first_index = first_index(rows);
        let names = heading.as_ref().map_or(&[][..], |row| &row.cells);
        let mut beside_index = names.iter().skip(first_index.is_some().into());
        let names_time = |name: &String| {
            let name = Heading::read(name);
            name.is_time() && !name.may_be_energy()
        };
        if beside_index.any(names_time) || first_index.is_none() && has_numeric_times(rows) {
            return Ok(None);
        }

        let widest = rows.iter().map(|row| row.cells.len()).max().unwrap_or(1);
        let decimal = self.layout.options.decimal;
        let may_be_split =
            self.rows.has_commas() && first_index.is_none() && decimal != Some(DecimalMark::Point);
        let is_split =
            may_be_split && names.len() < 2 && (names.len() == 1 || widest == 1 || decimal.is_some());
        if may_be_split && !is_split && names.is_empty() && rows.iter().any(|row| split_number(row).is_some())
        {
            let finding = format!(
                "line {}: the comma could be a decimal mark, or separate two columns",
                rows[0].line
            );
            return Err(Error::ask(Key::Decimal, finding, Advice::choices(Key::Decimal)));
        }

        let width = if is_split { 1 } else { widest.max(names.len()) };
        let mut names = Vec::from_iter((1..=width).map(|number| format!("column {number}")));
        if let Some(heading) = &mut heading {
            if first_index.is_some() {
                // R gives the index no cell in the heading.
                if heading.cells.len() < width {
                    heading.cells.insert(0, String::new());
                }
                heading.cells[0].clear();
            }
            heading.cells.resize(width, String::new());
            names.clone_from(&heading.cells);
            heading.cells.extend(["start", "end"].map(str::to_owned));
        }

        let first_line = rows[0].line;
        let start = self.start(first_line)?;
        Ok(Some(Profile {
            next: start.clone(),
            start,
            minutes: self.minutes,
            first_line,
            next_line: first_line,
            first_index,
            width,
            is_split,
            meter: MeterColumn::find(&names, &self.layout.options),
            count: 0,
        }))
    }

    /// Reads ahead, and returns the place of the sheet's first rows of numbers.
    fn find_numbers(&mut self) -> Result<Option<usize>, Error> {
        let mut run = 0;
        for place in 0..MAX_TITLE_ROWS {
            if place == self.ahead.len() {
                self.ahead.extend(self.rows.next()?);
            }
            let Some(row) = self
                .ahead
                .get(place)
                .filter(|row| place == 0 || row.sheet.is_none())
            else {
                break;
            };

            run = if has_only_numbers(row) || run > 0 && row.is_empty() {
                run + 1
            } else {
                0
            };
            if run == FIRST_ROWS {
                return Ok(Some(place + 1 - FIRST_ROWS));
            }
            // These numbers have times. Rows of numbers further down are a part of their table.
            if run == 0 && has_time_and_number(row) {
                break;
            }
        }
        Ok(None)
    }

    /// The midnight with which the first day begins.
    fn start(&self, line: u64) -> Result<ZonedDateTime, Error> {
        let options = &self.layout.options;
        let name = options.time_zone.as_ref().or(options.usual_zone.as_ref());
        let Some(zone) = name.and_then(|name| zone::named(name)) else {
            let finding = match name {
                Some(name) => format!("unknown time zone {name:?}"),
                None => format!("line {line}: the profile's first day has no time zone"),
            };
            return Err(Error::ask(
                Key::Zone,
                finding,
                Advice::example(Key::Zone, "UTC+1"),
            ));
        };

        let start = self
            .first_day
            .parse::<Date>()
            .and_then(|day| day.to_zoned_datetime(zone));
        start.map_err(|_| {
            let finding = format!("the first day {:?} is not a date", self.first_day);
            Error::ask(
                Key::FirstDay,
                finding,
                Advice::example(Key::FirstDay, "2025-01-01"),
            )
        })
    }
}

fn interrupted(line: u64) -> Error {
    Error::broken(line, format!("the profile is interrupted here. {REMEDY}"))
}

/// The first number of a first column that counts the rows from 0 or 1.
fn first_index(rows: &[Row]) -> Option<i64> {
    let first = index(&rows[0]).filter(|first| (0..=1).contains(first))?;
    let counts = rows
        .iter()
        .zip(first..)
        .all(|(row, place)| row.cells.len() > 1 && index(row) == Some(place));
    counts.then_some(first)
}

fn index(row: &Row) -> Option<i64> {
    row.cells.first()?.trim().parse().ok()
}

fn has_time_and_number(row: &Row) -> bool {
    let is_time = |cell: &String| !is_number(cell) && ParsedTime::parse(cell, None).is_some();
    row.cells.iter().any(is_time) && row.cells.iter().any(|cell| is_number(cell))
}

/// Whether one of several columns has rising numbers that can be times, such as Unix seconds.
fn has_numeric_times(rows: &[Row]) -> bool {
    let width = rows[0].cells.len();
    let has_times = |column: usize| {
        let time = |row: &Row| ParsedTime::parse(row.cells.get(column)?, None)?.moment(None);
        let times: Option<Vec<_>> = rows.iter().map(time).collect();
        times.is_some_and(|times| times.is_sorted())
    };
    width > 1 && (0..width).any(has_times)
}

/// The number in a row, if its two cells can be the parts before and after a decimal comma.
fn split_number(row: &Row) -> Option<String> {
    let [whole, fraction] = &row.cells[..] else {
        return None;
    };
    let number = format!("{whole},{fraction}");
    (is_filled(fraction) && !number.contains('.') && is_number(&number)).then_some(number)
}

/// The column of a profile that says whose each row is.
struct MeterColumn {
    place: usize,
    name: String,
    first_id: Option<String>,
}

impl MeterColumn {
    fn find(names: &[String], options: &Options) -> Option<Self> {
        let is_stated = |name: &String| matches!(options.column(name), Some(Column::Role(Role::Meter)));
        let is_named = |name: &String| {
            let heading = Heading::read(name);
            options.column(name).is_none()
                && heading.unit().is_none()
                && (heading.is_meter() || heading.is_meter_id())
        };

        let stated = names.iter().position(is_stated);
        let place = stated.or_else(|| names.iter().position(is_named))?;
        Some(Self {
            place,
            name: names[place].trim().to_owned(),
            first_id: None,
        })
    }

    /// Refuses a second meter. Each row takes the next step, so the meters would take turns and never
    /// coincide.
    fn check(&mut self, row: &Row) -> Result<(), Error> {
        let Some(id) = row.cells.get(self.place).filter(|cell| is_filled(cell)) else {
            return Ok(());
        };
        let id = id.trim();
        let first = self.first_id.get_or_insert_with(|| id.to_owned());
        if first == id {
            return Ok(());
        }

        let message = format!(
            "the column {:?} names several meters ({first} and {id}), but without times, each row is the step after the one above. \
             Give each meter a column or a file of its own, or add a column of times",
            self.name
        );
        Err(Error::broken(row.line, message))
    }
}

/// Consecutive rows of numbers, each a step after the one before.
struct Profile {
    start: ZonedDateTime,
    /// When the next row begins.
    next: ZonedDateTime,
    minutes: i64,
    first_line: u64,
    /// The line in which the next row must be.
    next_line: u64,
    /// Present if the first column counts the rows.
    first_index: Option<i64>,
    /// The number of columns before the times.
    width: usize,
    /// Whether it has one column, whose decimal commas the CSV parser takes for separators.
    is_split: bool,
    meter: Option<MeterColumn>,
    count: i64,
}

impl Profile {
    fn add_times(&mut self, row: &mut Row) -> Result<(), Error> {
        if row.line < self.first_line || !has_only_numbers(row) {
            return Ok(());
        }
        if let Some(meter) = &mut self.meter {
            meter.check(row)?;
        }
        self.check_place(row)?;

        if self.first_index.is_some() {
            row.cells[0].clear();
        } else if self.is_split
            && let Some(number) = split_number(row)
        {
            row.cells = vec![number];
        }
        if row.cells.iter().skip(self.width).any(|cell| is_filled(cell)) {
            return Err(Error::broken(
                row.line,
                "the row has more cells than the profile has columns",
            ));
        }

        // A day has 23 or 25 hours when clocks change.
        let step = if self.minutes % DAY_MINUTES == 0 {
            (self.minutes / DAY_MINUTES).days()
        } else {
            self.minutes.minutes()
        };
        let end = self.next.checked_add(step);
        let end = end.map_err(|_| Error::broken(row.line, "the profile runs past the year 9999"))?;
        row.cells.resize(self.width, String::new());
        row.cells
            .extend([&self.next, &end].map(|time| time.strftime("%FT%T%:z").to_string()));

        self.next = end;
        self.next_line = row.line + 1;
        self.count += 1;
        Ok(())
    }

    /// Refuses a row that doesn't follow the one before.
    fn check_place(&self, row: &Row) -> Result<(), Error> {
        match self.first_index.map(|first| first + self.count) {
            Some(expected) if index(row) != Some(expected) => Err(Error::broken(
                row.line,
                format!(
                    "the index is {}, but {expected} comes next. {REMEDY}",
                    row.cells[0].trim()
                ),
            )),
            None if row.line > self.next_line => Err(interrupted(self.next_line)),
            _ => Ok(()),
        }
    }

    /// What the times rest on, besides the layout.
    fn guesses(&self, layout: &Layout) -> Vec<Assumption> {
        if layout.has_open_period {
            return Vec::new();
        }

        let mut guesses = Vec::new();
        let mut guess = |what: String, advice: Advice| {
            guesses.push(Assumption::inferred(Point::Other, what, advice).strict(Strict::Passes));
        };

        let minutes = self.count * self.minutes;
        let days = minutes / DAY_MINUTES;
        let first_day = self.start.date();
        let mut dates = first_day.series(1.day()).take(days.unsigned_abs() as usize);
        let has_leap_day = dates.any(|date| (date.month(), date.day()) == (2, 29));
        if minutes % DAY_MINUTES != 0 && self.next.time() != self.start.time() {
            guess(
                format!(
                    "no row is missing or extra, although {} steps of {} minutes are no whole days",
                    self.count, self.minutes
                ),
                Advice::words("a corrected file").then(", or another ", Advice::key(Key::Step)),
            );
        } else if days % 365 == 0 && has_leap_day {
            guess(
                format!("the profile has 29 February, although it has only {days} days"),
                Advice::key(Key::FirstDay).remark(" in a year without that day"),
            );
        } else if days == 366 && !has_leap_day {
            guess(
                "the profile has no 29 February, although it has 366 days".to_owned(),
                Advice::key(Key::FirstDay).remark(" in a leap year"),
            );
        }

        let changes = self.start.time_zone().following(self.start.timestamp());
        let mut changes = changes.take_while(|change| change.timestamp() < self.next.timestamp());
        if self.minutes < DAY_MINUTES
            && let Some(change) = changes.find(|change| change.offset() != self.start.offset())
        {
            let offset = |seconds: i32| zone::of_offset(seconds.into());
            guess(
                format!(
                    "the rows follow each other in {} throughout, and ignore that the clocks change on {}",
                    offset(self.start.offset().seconds()),
                    change
                        .timestamp()
                        .to_zoned_datetime(self.start.time_zone().clone())
                        .date()
                ),
                Advice::set(
                    Key::Zone,
                    offset(self.start.offset().min(change.offset()).seconds()),
                )
                .remark(" to state standard time"),
            );
        }
        guesses
    }
}
