//! Finds the columns with dates and times.

use std::collections::BTreeSet;

use jiff::ToSpan as _;
use jiff::civil::Date;
use jiff::tz::Offset;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Strict};
use crate::base::timestamp::{DateOrder, IntervalLabel, ParsedTime, at};
use crate::input::time_format;
use crate::layout::candidate::Candidate;
use crate::layout::{day_rows, periods};
use crate::options::{Column, Role};

/// What a date without a time names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::layout) enum DateUnit {
    Day,
    Month,
}

impl DateUnit {
    pub(in crate::layout) fn of(table: &Candidate<'_>) -> Self {
        if table
            .given
            .time_format
            .as_deref()
            .is_some_and(time_format::is_month)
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
                let seconds = time.seconds.filter(|seconds| *seconds > 0).or(Some(86_400));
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

/// The warning for a saved layout that reads times in their dates' UTC, where a new one would take the stated zone.
pub(in crate::layout) fn saved_utc_warning(table: &Candidate<'_>, when: &TimeColumns) -> Option<Assumption> {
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
    Some(Assumption {
        only_warns: true,
        ..Assumption::inferred(Point::Other, what, advice).strict(Strict::Passes)
    })
}

/// Whether the user has stated another zone than UTC. A community's zone says nothing about prices.
fn states_local_zone(table: &Candidate<'_>) -> bool {
    let mut zone = table.user.time_zone.as_deref();
    if !table.is_series {
        zone = zone.or(table.user.usual_zone.as_deref());
    }
    zone.is_some_and(|zone| zone != "UTC")
}

/// Whether dates without times stand for their midnights. Otherwise the times may be in a column that wasn't recognised.
fn reads_bare_dates(table: &Candidate<'_>) -> bool {
    let given = table.given;
    let is_left_out = given.skips_days || given.is_saved() && table.saved.is_none();
    !is_left_out && given.time_format.as_deref().is_some_and(time_format::is_date)
}

/// How a table gives each value's time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimeColumns {
    /// Both ends.
    Between(TimeCell, TimeCell),
    /// One end, or the moment of a counter's reading.
    One(TimeCell, IntervalLabel),
    /// The day, and the number of an hour or a shorter interval in it: from 0 if it names the start, else from 1.
    Hour {
        date: usize,
        hour: usize,
        names: IntervalLabel,
    },
    /// A row a day, a column a time.
    Day { date: usize, times: day_rows::Times },
}

impl TimeColumns {
    /// The column in which every row of values has something.
    pub(crate) fn date(&self) -> usize {
        match self {
            Self::Between(at, _) | Self::One(at, _) => at.date,
            Self::Hour { date, .. } | Self::Day { date, .. } => *date,
        }
    }

    /// Whether a row has a number other than 0, in the columns of a day's intervals or else in those of the `series`.
    pub(crate) fn has_energy(&self, mut series: impl Iterator<Item = usize>, row: &[String]) -> bool {
        let has_energy = |column: usize| {
            row.get(column)
                .is_some_and(|cell| cell.contains(|c| matches!(c, '1'..='9')))
        };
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

/// Columns with moments of one kind, and the ends that their headings name.
type Stamps = Vec<(usize, Option<IntervalLabel>)>;

/// The largest distance of a time zone from UTC, in seconds.
pub(in crate::layout) const MAX_ZONE_SHIFT: i64 = 14 * 3_600;

/// All columns that could say when.
#[derive(Clone, Default)]
pub(in crate::layout) struct Found {
    pub(in crate::layout) dates: Stamps,
    pub(in crate::layout) times: Stamps,
    /// Those with both a date and a time.
    pub(in crate::layout) both: Stamps,
    /// The numbers of the hours of the first of the `dates`.
    pub(in crate::layout) hour: Option<usize>,
}

pub(in crate::layout) fn find(table: &Candidate<'_>) -> Found {
    let mut found = Found::default();
    for column in 0..table.names.len() {
        let said = table.role(column);
        if !matches!(
            said,
            None | Some(Column::Role(Role::Start | Role::End | Role::Date))
        ) {
            continue;
        }
        let heading = &table.headings[column];
        let names = match said {
            Some(Column::Role(Role::Start)) => Some(IntervalLabel::Start),
            Some(Column::Role(Role::End)) => Some(IntervalLabel::End),
            _ => heading.names(),
        };
        match table.written(column) {
            Some(written) if written.date.is_some() && written.seconds.is_some() => {
                found.both.push((column, names))
            }
            Some(written) if written.date.is_some() => found.dates.push((column, names)),
            Some(_) => found.times.push((column, names)),
            None if heading.is_hour() && found.dates.len() == 1 && table.is_numeric(column) => {
                found.hour.get_or_insert(column);
            }
            None => {}
        }
    }

    // A column that the layout names comes before the others.
    found
        .both
        .sort_by_key(|(column, _)| table.role(*column).is_none());
    found
}

/// Whether a column of timestamps is taken instead of those of a date and an hour.
fn replaces_hours(table: &Candidate<'_>, timestamp: usize, date: usize, hour: usize) -> bool {
    // A saved layout ignores the hours, unless it was made for them. So was `stamp = "end"` if they count up to 24.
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
        Some(seconds(row.get(timestamp)?)? - seconds(row.get(date)?)? - hours * 3_600)
    };
    let shifts = BTreeSet::from_iter(table.sample.rows.iter().filter_map(shift));
    let (Some(least), Some(most)) = (shifts.first(), shifts.last()) else {
        return false;
    };

    // The time at which a row was stored is neither within its hour, nor a round time in another zone.
    let is_within_hour = *least >= 0 && *most < 3_600;
    let is_round = |shift: &i64| shift % 60 == 0 && shift.abs() <= MAX_ZONE_SHIFT;
    is_within_hour || most - least < 2 * 3_600 && shifts.iter().all(is_round)
}

/// Which columns say when.
pub(in crate::layout) fn when(table: &Candidate<'_>, found: &Found) -> Option<TimeColumns> {
    let Found {
        mut dates,
        times,
        mut both,
        hour,
    } = found.clone();
    let is_stated = |set: &Stamps| set.iter().any(|(column, _)| table.role(*column).is_some());
    if let Some(hour) = hour
        && !is_stated(&both)
    {
        let date = dates[0].0;
        both.retain(|(column, _)| replaces_hours(table, *column, date, hour));
        if both.is_empty() {
            return Some(TimeColumns::Hour {
                date,
                hour,
                names: IntervalLabel::End,
            });
        }
    }
    if is_stated(&times) && !dates.is_empty() && !is_stated(&both) {
        both.clear();
    }

    // The period of the whole download may be repeated in every row.
    let varies = |column: &usize| {
        table
            .cells(*column)
            .any(|cell| Some(cell) != table.cells(*column).next())
    };
    if table.sample.rows.len() > 2 && both.iter().any(|(column, _)| varies(column)) {
        both.retain(|(column, _)| varies(column) || table.role(*column).is_some());
    }
    // Spreadsheets write a date as its midnight.
    let is_midnight = |cell: &str| {
        ParsedTime::parse(cell, None).is_none_or(|written| written.seconds.is_none_or(|seconds| seconds == 0))
    };
    if times.iter().any(|(column, _)| varies(column)) && dates.is_empty() {
        dates.extend(both.extract_if(.., |(column, _)| table.cells(*column).all(is_midnight)));
    }
    let has_only_days = times.is_empty()
        && both
            .iter()
            .all(|(column, _)| table.cells(*column).all(is_midnight));
    let day = dates.first().or(both.first()).map(|(column, _)| *column);
    let is_ignored = |column| matches!(table.role(column), Some(Column::Role(Role::Ignore)));
    // Beside times of day, `Load 1` to `Load 24` are houses.
    let named = || has_only_days.then(|| day_rows::named(&table.names, is_ignored))?;
    if let Some(times) = day_rows::times(&table.names).or_else(named) {
        return Some(TimeColumns::Day { date: day?, times });
    }
    let is_period = |column: &usize| {
        table.role(*column).is_none()
            && table.headings[*column].is_period()
            && !table.headings[*column].may_be_energy()
            && periods::highest(table, *column) >= 23
    };
    if let Some(date) =
        day.filter(|date| has_only_days && table.texts(*date).len() * 4 < table.sample.rows.len())
        && let Some(hour) = (0..table.names.len()).find(is_period)
    {
        return Some(TimeColumns::Hour {
            date,
            hour,
            names: IntervalLabel::End,
        });
    }

    if both.is_empty() && times.is_empty() && reads_bare_dates(table) {
        both.clone_from(&dates);
        both.sort_by_key(|(column, _)| (table.role(*column).is_none(), !varies(column)));
    }

    let at = |date: usize, time: Option<usize>| TimeCell::new(table, date, time);
    let span = |start: TimeCell| {
        TimeColumns::Between(
            start,
            TimeCell {
                is_end: true,
                ..start
            },
        )
    };
    let is_span = |column: usize| table.written(column).is_some_and(|written| written.is_span);
    let find = |set: &Stamps, names| {
        set.iter()
            .find(|(_, own)| *own == Some(names))
            .map(|(column, _)| *column)
    };
    if let (Some(start), Some(end)) = (find(&both, IntervalLabel::Start), find(&both, IntervalLabel::End)) {
        return Some(TimeColumns::Between(at(start, None), at(end, None)));
    }
    if let (Some(start), Some(end), Some((date, _))) = (
        find(&times, IntervalLabel::Start),
        find(&times, IntervalLabel::End),
        dates.first(),
    ) {
        let end_date = find(&dates, IntervalLabel::End).unwrap_or(*date);
        return Some(TimeColumns::Between(
            at(*date, Some(start)),
            at(end_date, Some(end)),
        ));
    }
    if let Some((column, names)) = both.first() {
        if is_span(*column) {
            return Some(span(at(*column, None)));
        }
        return Some(TimeColumns::One(
            at(*column, None),
            names.unwrap_or(IntervalLabel::Start),
        ));
    }
    if dates.is_empty() && !times.is_empty() {
        return Some(TimeColumns::One(
            at(times[0].0, Some(times[0].0)),
            times[0].1.unwrap_or(IntervalLabel::Start),
        ));
    }
    let date = dates.first()?.0;
    let (time, names) = *times.first()?;
    if is_span(time) {
        return Some(span(at(date, Some(time))));
    }
    let hours = || {
        table.cells(time).all(|cell| {
            ParsedTime::parse(cell, None).is_none_or(|w| w.seconds.is_none_or(|s| s % 3_600 == 0))
        })
    };
    // `13:00` may count the day's hours, but `1:00 PM` is a time on the clock.
    let is_clock =
        table.given.time_format.is_some() || table.cells(time).any(|cell| cell.contains(['m', 'M']));
    if table.headings[time].is_hour() && hours() && !is_clock {
        return Some(TimeColumns::Hour {
            date,
            hour: time,
            names: IntervalLabel::End,
        });
    }
    Some(TimeColumns::One(
        at(date, Some(time)),
        names.unwrap_or(IntervalLabel::Start),
    ))
}
