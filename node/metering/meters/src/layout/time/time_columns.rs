//! Finds the columns with dates and times.

use std::collections::BTreeSet;

use jiff::ToSpan as _;
use jiff::civil::Date;
use jiff::tz::Offset;

use super::{day_rows, periods};
use crate::base::advice::Advice;
use crate::base::decision::Assumption;
use crate::base::timestamp::{DateOrder, IntervalLabel, ParsedTime, at};
use crate::heading::is_plain_meter;
use crate::input::time_format;
use crate::layout::candidate::Candidate;
use crate::layout::{DAY, HOUR, MINUTE, is_nonzero};
use crate::options::{Column, Role};
use crate::saved::BareDates;

/// The largest distance of a time zone from UTC, in seconds.
pub(in crate::layout) const MAX_ZONE_SHIFT: i64 = 14 * HOUR;
/// Numbers of a day's intervals reach at least this, as hours that count from 0 do.
const MIN_HIGHEST_PERIOD: i64 = 23;
/// A table of numbered intervals has more rows than this for each date.
const MIN_ROWS_PER_DATE: usize = 4;

/// What a date without a time names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::layout) enum DateUnit {
    Day,
    Month,
}

impl DateUnit {
    pub(in crate::layout) fn of(table: &Candidate<'_>) -> Self {
        let given = table.given;
        if given.bare_dates == BareDates::Months
            || given.time_format.as_deref().is_some_and(time_format::is_month)
        {
            Self::Month
        } else {
            Self::Day
        }
    }

    /// The first day after the day or month that begins with `date`.
    pub(in crate::layout) fn after(self, date: Date) -> Date {
        date.saturating_add(match self {
            Self::Day => 1.day(),
            Self::Month => 1.month(),
        })
    }
}

/// The columns of one timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeCell {
    pub(crate) date: usize,
    pub(crate) time: Option<usize>,
    /// The cell has a span, and its end is meant.
    pub(crate) is_end: bool,
    /// The file writes 24:00 as 00:00 of the same date.
    pub(crate) midnight_ends_day: bool,
    /// The cell names the last day or month of a period, which ends when that is over.
    pub(in crate::layout) includes: Option<DateUnit>,
    /// The date's offset from UTC doesn't apply to the time beside it.
    ignores_date_offset: bool,
}

impl TimeCell {
    pub(in crate::layout) fn new(table: &Candidate<'_>, date: usize, time: Option<usize>) -> Self {
        let may_be_local = table.saved.is_none_or(|saved| saved.local_times);

        Self {
            date,
            time,
            is_end: false,
            midnight_ends_day: false,
            includes: None,
            ignores_date_offset: time.is_some() && may_be_local && zone_overrides_dates(table, date),
        }
    }

    /// Whether it is a time of day alone, as in a profile. Its column then stands for the date too.
    pub(in crate::layout) fn has_no_date(self) -> bool {
        self.time == Some(self.date)
    }

    /// What the date's cell says, and the time's if it has one of its own.
    pub(crate) fn read(
        self,
        row: &[String],
        order: Option<DateOrder>,
    ) -> Option<(ParsedTime, Option<ParsedTime>)> {
        let parse = |column: usize, is_end: bool| {
            let cell = row.get(column)?;
            if is_end {
                ParsedTime::parse_end(cell, order)
            } else if self.midnight_ends_day {
                let time = ParsedTime::parse(cell, order)?;
                let seconds = time.seconds.filter(|seconds| *seconds > 0).or(Some(DAY));
                Some(ParsedTime { seconds, ..time })
            } else {
                ParsedTime::parse(cell, order)
            }
        };

        match self.time.filter(|time| *time != self.date) {
            Some(time) => {
                let mut date = parse(self.date, false)?;
                if self.ignores_date_offset {
                    date.offset = None;
                }
                Some((date, Some(parse(time, self.is_end)?)))
            }
            None => {
                let mut written = parse(self.date, self.is_end)?;
                if let Some(unit) = self.includes {
                    written.date = written.date.map(|date| unit.after(date));
                }
                Some((written, None))
            }
        }
    }
}

/// Whether a stated zone wins over the offset in a column of dates.
fn zone_overrides_dates(table: &Candidate<'_>, date: usize) -> bool {
    // R writes a spreadsheet's dates as midnight in UTC, whatever the zone of its times is.
    let is_utc_midnight =
        |written: ParsedTime| written.seconds == Some(0) && written.offset == Some(Offset::UTC);
    let mut dates = table.cells(date).filter_map(|cell| ParsedTime::parse(cell, None));

    states_local_zone(table) && dates.all(is_utc_midnight)
}

/// The guess of a saved layout that reads times in their dates' UTC, where a new one would take the stated
/// zone.
pub(in crate::layout) fn saved_utc_guess(table: &Candidate<'_>, when: &TimeColumns) -> Option<Assumption> {
    let (TimeColumns::Between(cell, _) | TimeColumns::One(cell, _)) = when else {
        return None;
    };
    if table.saved?.local_times
        || table.written(cell.time?)?.offset.is_some()
        || !zone_overrides_dates(table, cell.date)
    {
        return None;
    }

    let what = "times are in UTC like their dates, as when the layout was saved, and not in the stated zone";
    let advice = Advice::words("a new layout, saved with the zone of the times");
    Some(Assumption::to_confirm(what, advice))
}

/// Whether the user has stated another zone than UTC. A community's zone says nothing about prices.
fn states_local_zone(table: &Candidate<'_>) -> bool {
    let mut zone = table.user.time_zone.as_deref();
    if !table.is_series {
        zone = zone.or(table.user.usual_zone.as_deref());
    }
    zone.is_some_and(|zone| zone != "UTC")
}

/// Whether dates without times stand for their midnights. Otherwise the times may be in a column that wasn't
/// recognised.
fn reads_bare_dates(table: &Candidate<'_>) -> bool {
    let given = table.given;
    match given.bare_dates {
        BareDates::Days | BareDates::Months => true,
        BareDates::Skipped => false,
        BareDates::Undecided => {
            let is_left_out = given.is_saved() && table.saved.is_none();
            !is_left_out && given.time_format.as_deref().is_some_and(time_format::is_date)
        }
    }
}

/// How a table gives each value's time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimeColumns {
    /// Both ends.
    Between(TimeCell, TimeCell),
    /// One end, or the moment of a counter's reading.
    One(TimeCell, IntervalLabel),
    /// The day, and the number of an hour or a shorter interval in it: from 0 if it names the start, else
    /// from 1.
    Hour {
        date: usize,
        hour: usize,
        names: IntervalLabel,
    },
    /// A row a day, a column a time.
    Day { date: usize, times: day_rows::Times },
}

impl TimeColumns {
    /// Whether each row has one timestamp, which leaves the length of its interval open.
    pub(in crate::layout) fn is_single(&self) -> bool {
        matches!(self, Self::One(..))
    }

    pub(in crate::layout) fn has_row_per_day(&self) -> bool {
        matches!(self, Self::Day { .. })
    }

    /// The column in which every row of values has something.
    pub(crate) fn date(&self) -> usize {
        match self {
            Self::Between(at, _) | Self::One(at, _) => at.date,
            Self::Hour { date, .. } | Self::Day { date, .. } => *date,
        }
    }

    /// Whether a row has a number other than 0, in the columns of a day's intervals or else in those of the
    /// `series`.
    pub(crate) fn has_energy(&self, mut series: impl Iterator<Item = usize>, row: &[String]) -> bool {
        let has_energy = |column: usize| row.get(column).is_some_and(|cell| is_nonzero(cell));
        match self {
            Self::Day { times, .. } => times.columns.keys().copied().any(has_energy),
            _ => series.any(has_energy),
        }
    }

    pub(crate) fn columns(&self) -> BTreeSet<usize> {
        let of = |at: &TimeCell| [Some(at.date), at.time].into_iter().flatten();
        match self {
            Self::Between(start, end) => of(start).chain(of(end)).collect(),
            Self::One(at, _) => of(at).collect(),
            Self::Hour { date, hour, .. } => [*date, *hour].into(),
            Self::Day { date, .. } => [*date].into(),
        }
    }
}

/// A column of dates, times or both.
#[derive(Clone, Copy)]
pub(in crate::layout) struct TimeColumn {
    pub(in crate::layout) column: usize,
    /// The end of an interval that its role or heading names.
    label: Option<IntervalLabel>,
}

/// All columns that could say when.
#[derive(Clone, Default)]
pub(in crate::layout) struct Found {
    pub(in crate::layout) dates: Vec<TimeColumn>,
    pub(in crate::layout) times: Vec<TimeColumn>,
    /// Those with both a date and a time.
    pub(in crate::layout) timestamps: Vec<TimeColumn>,
    /// The numbers of the hours of the first of the `dates`.
    pub(in crate::layout) hour: Option<usize>,
}

/// The end of an interval that a column's role or heading names.
pub(in crate::layout) fn stated_label(table: &Candidate<'_>, column: usize) -> Option<IntervalLabel> {
    match table.role(column) {
        Some(Column::Role(Role::Start)) => Some(IntervalLabel::Start),
        Some(Column::Role(Role::End)) => Some(IntervalLabel::End),
        _ => table.headings[column].names(),
    }
}

pub(in crate::layout) fn find(table: &Candidate<'_>) -> Found {
    let mut found = Found::default();
    for column in table.columns() {
        let may_have_times = match table.role(column) {
            None => !is_plain_meter(&table.names[column]),
            Some(role) => matches!(role, Column::Role(Role::Start | Role::End | Role::Date)),
        };
        if !may_have_times {
            continue;
        }

        let label = stated_label(table, column);
        let one = TimeColumn { column, label };
        match table.written(column) {
            Some(written) if written.date.is_some() && written.seconds.is_some() => {
                found.timestamps.push(one)
            }
            Some(written) if written.date.is_some() => found.dates.push(one),
            Some(_) => found.times.push(one),
            None if table.headings[column].is_hour()
                && found.dates.len() == 1
                && table.is_numeric(column) =>
            {
                found.hour.get_or_insert(column);
            }
            None => {}
        }
    }

    // A column that the layout names comes before the others.
    found
        .timestamps
        .sort_by_key(|one| table.role(one.column).is_none());
    found
}

/// Whether a column of timestamps is taken instead of those of a date and an hour.
fn replaces_hours(table: &Candidate<'_>, timestamp: usize, date: usize, hour: usize) -> bool {
    // A saved layout ignores the hours, unless it was made for them. So was `stamp = "end"` if they count up
    // to 24.
    let are_hours_meant = table.role(date).or(table.role(hour)).is_some()
        || table.saved.is_some()
        || table.options.stamp == Some(IntervalLabel::End) && periods::highest(table, hour) >= 24;
    if are_hours_meant || !table.varies(timestamp) {
        return false;
    }

    let seconds = |cell: &str| {
        let written = ParsedTime::parse(cell, table.options.dates)?;
        let shown = at(written.date?, written.seconds.unwrap_or(0))?;
        Some(Offset::UTC.to_timestamp(shown).ok()?.as_second())
    };
    let shift = |row: &Vec<String>| {
        let hours = i64::from(row.get(hour)?.trim().split('.').next()?.parse::<u8>().ok()?);
        Some(seconds(row.get(timestamp)?)? - seconds(row.get(date)?)? - hours * HOUR)
    };
    let shifts = BTreeSet::from_iter(table.sample.rows.iter().filter_map(shift));
    let (Some(smallest), Some(largest)) = (shifts.first(), shifts.last()) else {
        return false;
    };

    // The time at which a row was stored is neither within its hour, nor a round time in another zone.
    let is_within_hour = *smallest >= 0 && *largest < HOUR;
    let is_round = |shift: &i64| shift % MINUTE == 0 && shift.abs() <= MAX_ZONE_SHIFT;
    is_within_hour || largest - smallest < 2 * HOUR && shifts.iter().all(is_round)
}

/// Which columns say when (manual, "Several columns of times"). The label of a single time is provisional.
/// `intervals` are the columns of a day that the layout names.
pub(in crate::layout) fn choose(
    table: &Candidate<'_>,
    found: &Found,
    intervals: Option<day_rows::Times>,
) -> Option<TimeColumns> {
    if let Some(times) = intervals {
        let date = found.stated_day(table)?;
        return Some(TimeColumns::Day { date, times });
    }
    let is_period = |column: &usize| matches!(table.role(*column), Some(Column::Role(Role::Period)));
    if let Some(period) = table.columns().find(is_period) {
        return Some(numbered(found.stated_day(table)?, period));
    }

    let mut found = found.clone();
    if let Some(hour) = found.hour
        && !has_role(table, &found.timestamps)
    {
        let date = found.dates[0].column;
        found
            .timestamps
            .retain(|one| replaces_hours(table, one.column, date, hour));
        if found.timestamps.is_empty() {
            return Some(numbered(date, hour));
        }
    }
    found.narrow_timestamps(table);

    let has_only_days = found.times.is_empty()
        && found
            .timestamps
            .iter()
            .all(|one| has_only_midnights(table, one.column));
    let day = found
        .dates
        .first()
        .or(found.timestamps.first())
        .map(|one| one.column);
    let mut day_columns = day_rows::times(&table.names);
    // Beside times of day, `Load 1` to `Load 24` are houses.
    if day_columns.is_none() && has_only_days {
        let is_ignored = |column| matches!(table.role(column), Some(Column::Role(Role::Ignore)));
        day_columns = day_rows::named(&table.names, is_ignored);
    }
    if let Some(times) = day_columns {
        return Some(TimeColumns::Day { date: day?, times });
    }

    if let Some(date) = day
        && has_only_days
        && table.texts(date).len() * MIN_ROWS_PER_DATE < table.sample.rows.len()
        && let Some(period) = table.columns().find(|column| numbers_periods(table, *column))
    {
        return Some(numbered(date, period));
    }

    if found.timestamps.is_empty() && found.times.is_empty() && reads_bare_dates(table) {
        found.timestamps.clone_from(&found.dates);
        found
            .timestamps
            .sort_by_key(|one| (table.role(one.column).is_none(), !varies(table, one.column)));
    }
    found.start_and_end(table).or_else(|| found.first_time(table))
}

impl Found {
    /// The column of dates that the layout names, or else the first.
    fn stated_day(&self, table: &Candidate<'_>) -> Option<usize> {
        let columns = self.dates.iter().chain(&self.timestamps).map(|one| one.column);
        columns.min_by_key(|column| table.role(*column).is_none())
    }

    /// Removes the timestamps that don't give each row's time.
    fn narrow_timestamps(&mut self, table: &Candidate<'_>) {
        if has_role(table, &self.times) && !self.dates.is_empty() && !has_role(table, &self.timestamps) {
            self.timestamps.clear();
        }

        // The period of the whole download may be repeated in every row.
        let varies = |one: &TimeColumn| varies(table, one.column);
        if table.sample.rows.len() > 2 && self.timestamps.iter().any(varies) {
            self.timestamps
                .retain(|one| varies(one) || table.role(one.column).is_some());
        }

        // Spreadsheets write a date as its midnight.
        if self.times.iter().any(varies) && self.dates.is_empty() {
            let is_date = |one: &mut TimeColumn| has_only_midnights(table, one.column);
            self.dates.extend(self.timestamps.extract_if(.., is_date));
        }
    }

    /// The columns that are named as start and end, if there are both.
    fn start_and_end(&self, table: &Candidate<'_>) -> Option<TimeColumns> {
        use IntervalLabel::{End, Start};
        let cell = |date, time| TimeCell::new(table, date, time);
        let named =
            |columns: &[TimeColumn], label| Some(columns.iter().find(|one| one.label == Some(label))?.column);
        if let (Some(start), Some(end)) = (named(&self.timestamps, Start), named(&self.timestamps, End)) {
            return Some(TimeColumns::Between(cell(start, None), cell(end, None)));
        }

        let start = named(&self.times, Start)?;
        let end = named(&self.times, End)?;
        let date = self.dates.first()?.column;
        let end_date = named(&self.dates, End).unwrap_or(date);
        Some(TimeColumns::Between(
            cell(date, Some(start)),
            cell(end_date, Some(end)),
        ))
    }

    /// The first timestamp, or else the first time of day with the first date.
    fn first_time(&self, table: &Candidate<'_>) -> Option<TimeColumns> {
        let single =
            |cell, one: &TimeColumn| TimeColumns::One(cell, one.label.unwrap_or(IntervalLabel::Start));
        let span = |start: TimeCell| {
            TimeColumns::Between(
                start,
                TimeCell {
                    is_end: true,
                    ..start
                },
            )
        };
        if let Some(timestamp) = self.timestamps.first() {
            let cell = TimeCell::new(table, timestamp.column, None);
            if table.has_spans(timestamp.column) {
                return Some(span(cell));
            }
            return Some(single(cell, timestamp));
        }

        let time = self.times.first()?;
        let Some(date) = self.dates.first() else {
            return Some(single(TimeCell::new(table, time.column, Some(time.column)), time));
        };
        let cell = || TimeCell::new(table, date.column, Some(time.column));
        Some(if table.has_spans(time.column) {
            span(cell())
        } else if counts_hours(table, time.column) {
            numbered(date.column, time.column)
        } else {
            single(cell(), time)
        })
    }
}

fn numbered(date: usize, hour: usize) -> TimeColumns {
    let names = IntervalLabel::End;
    TimeColumns::Hour { date, hour, names }
}

/// Whether the layout names one of these columns.
fn has_role(table: &Candidate<'_>, columns: &[TimeColumn]) -> bool {
    columns.iter().any(|one| table.role(one.column).is_some())
}

/// Like [`Candidate::varies`], but spaces around a cell count too.
fn varies(table: &Candidate<'_>, column: usize) -> bool {
    let mut cells = table.cells(column);
    cells.next().is_some_and(|first| cells.any(|cell| cell != first))
}

fn seconds_of_day(cell: &str) -> Option<i64> {
    ParsedTime::parse(cell, None)?.seconds
}

fn has_only_midnights(table: &Candidate<'_>, column: usize) -> bool {
    table
        .cells(column)
        .filter_map(seconds_of_day)
        .all(|seconds| seconds == 0)
}

/// Whether a column numbers the intervals of each day.
fn numbers_periods(table: &Candidate<'_>, column: usize) -> bool {
    let heading = &table.headings[column];
    table.role(column).is_none()
        && heading.is_period()
        && !heading.may_be_energy()
        && periods::highest(table, column) >= MIN_HIGHEST_PERIOD
}

/// Whether a column of times counts the day's hours. `13:00` may do so, but `1:00 PM` is a time on the clock.
fn counts_hours(table: &Candidate<'_>, column: usize) -> bool {
    let is_clock =
        table.given.time_format.is_some() || table.cells(column).any(|cell| cell.contains(['m', 'M']));
    let mut times = table.cells(column).filter_map(seconds_of_day);
    table.headings[column].is_hour() && times.all(|seconds| seconds % HOUR == 0) && !is_clock
}
