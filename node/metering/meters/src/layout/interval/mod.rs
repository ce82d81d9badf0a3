//! Reads the sampled rows' times. They show the order of the rows, the [`step`], and whether a time starts or
//! ends its interval ([`label`]).

pub(super) mod label;
pub(super) mod step;

use std::collections::BTreeSet;

use jiff::civil::Date;
use jiff::tz::TimeZone;

use super::candidate::Candidate;
use super::{DAY, SHORTEST_DAY, TimeCell, TimeColumns};
use crate::base::timestamp::{DateOrder, Moment, ParsedTime};

/// Stands in for the date of a profile that has only times of day.
const ANY_DATE: Date = jiff::civil::date(2000, 1, 1);
/// Bounds the number of an interval within its day, which has at most 25 hours of 60 minutes.
const MAX_INTERVAL_NUMBER: i64 = 1_500;

/// What the sampled times show.
pub(super) struct Stamps {
    /// Whether some times have no offset from UTC.
    pub(super) is_local: bool,
    /// The seconds that one value covers.
    pub(super) step: i64,
    is_short_and_uneven: bool,
    /// Whether the newest row comes first.
    pub(super) descending: bool,
    /// Each row's stamp in seconds, as the file's clock shows it.
    pub(super) shown: Vec<Option<i64>>,
    /// The same less each stamp's offset from UTC, where it has one.
    pub(super) exact: Vec<Option<i64>>,
    /// The first row's offset from UTC in seconds, if it has one.
    pub(super) offset: Option<i64>,
    is_utc: bool,
    has_hour_24: bool,
}

/// One row's time.
#[derive(Clone, Copy)]
struct RowTime {
    /// Seconds as the file's clock shows them.
    shown: i64,
    /// The same less the offset from UTC, if the row has one.
    exact: i64,
    written: ParsedTime,
}

impl RowTime {
    fn read(row: &[String], cell: TimeCell, order: Option<DateOrder>) -> Option<Self> {
        let (mut date, time) = cell.read(row, order)?;
        if cell.has_no_date() {
            date.date = Some(ANY_DATE);
        }
        let written = ParsedTime {
            seconds: time.and_then(|time| time.seconds).or(date.seconds),
            offset: time.and_then(|time| time.offset).or(date.offset),
            ..date
        };

        let without_offset = ParsedTime {
            offset: None,
            ..written
        };
        let Moment::Local(civil) = without_offset.moment(None)? else {
            return None;
        };
        let shown = TimeZone::UTC.to_timestamp(civil).ok()?.as_second();
        let exact = shown - written.offset.map_or(0, |offset| i64::from(offset.seconds()));
        Some(Self {
            shown,
            exact,
            written,
        })
    }

    fn read_all(table: &Candidate<'_>, when: &TimeColumns, order: Option<DateOrder>) -> Vec<Option<Self>> {
        let cell = first_cell(table, when);
        let rows = table.sample.rows.iter();
        let TimeColumns::Hour { hour, .. } = when else {
            return rows.map(|row| Self::read(row, cell, order)).collect();
        };

        let step = step::of_numbered_intervals(table, *hour);
        let read = |row: &Vec<String>| {
            let mut time = Self::read(row, cell, order)?;
            let since_midnight = number_of_hour(row.get(*hour)?)?.clamp(0, MAX_INTERVAL_NUMBER) * step;
            time.shown += since_midnight;
            time.exact += since_midnight;
            Some(time)
        };
        rows.map(read).collect()
    }
}

/// Where a row has its only time, its start, or its day.
fn first_cell(table: &Candidate<'_>, when: &TimeColumns) -> TimeCell {
    match when {
        TimeColumns::Between(cell, _) | TimeColumns::One(cell, _) => *cell,
        TimeColumns::Hour { .. } | TimeColumns::Day { .. } => TimeCell::new(table, when.date(), None),
    }
}

impl Stamps {
    pub(super) fn read(table: &Candidate<'_>, when: &TimeColumns, order: Option<DateOrder>) -> Self {
        let rows = RowTime::read_all(table, when, order);

        // Only the sample's head has no gaps. But with many meters, all its rows may have the same time.
        let exact = |rows: &[Option<RowTime>]| Vec::from_iter(rows.iter().flatten().map(|row| row.exact));
        let mut times = exact(&rows[..table.sample.head]);
        if times.iter().all(|time| *time == times[0]) {
            times = exact(&rows);
        }

        let net_forward_moves: i64 = times.windows(2).map(|pair| (pair[1] - pair[0]).signum()).sum();
        let distances = Vec::from_iter(distances(&times.iter().copied().collect()));
        let step = step::choose(table, when, order, &rows, &distances);

        let written = || rows.iter().flatten().map(|row| &row.written);
        Self {
            is_local: written().any(|written| written.offset.is_none()),
            step,
            is_short_and_uneven: step::is_short_and_uneven(&distances, step),
            descending: net_forward_moves < 0 || net_forward_moves == 0 && times.first() > times.last(),
            shown: rows.iter().map(|row| row.map(|row| row.shown)).collect(),
            exact: rows.iter().map(|row| row.map(|row| row.exact)).collect(),
            offset: written()
                .next()
                .and_then(|first| Some(first.offset?.seconds().into())),
            is_utc: written().all(|written| written.offset.is_some_and(|offset| offset.seconds() == 0)),
            has_hour_24: written().any(|written| written.seconds == Some(DAY)),
        }
    }

    /// Whether 00:00 always follows the last time of its own date. `None` if the first `head` rows have no
    /// midnight.
    pub(super) fn midnight_ends_day(&self, head: usize) -> Option<bool> {
        let mut times: Vec<i64> = self.shown.iter().take(head).flatten().copied().collect();
        times.dedup();
        if self.descending {
            times.reverse();
        }
        if !times.iter().any(|time| time % DAY == 0) {
            return None;
        }

        // Read as it is written, such a midnight jumps back by almost a day.
        let begins_day = matches!(times[..], [first, next, ..] if first % DAY == 0 && next - first < DAY);
        let mut jumps_back = times
            .windows(2)
            .filter(|pair| pair[1] % DAY == 0)
            .map(|pair| pair[0] - pair[1]);
        Some(
            !begins_day
                && jumps_back.clone().all(|seconds| (1..DAY).contains(&seconds))
                && jumps_back.any(|seconds| seconds >= SHORTEST_DAY),
        )
    }
}

/// The seconds from each time to the next.
pub(super) fn distances(times: &BTreeSet<i64>) -> impl Iterator<Item = i64> {
    times
        .iter()
        .zip(times.iter().skip(1))
        .map(|(earlier, later)| later - earlier)
}

/// The number in a cell such as `7` or `07:00`.
pub(crate) fn number_of_hour(cell: &str) -> Option<i64> {
    cell.trim().split(':').next()?.parse().ok()
}
