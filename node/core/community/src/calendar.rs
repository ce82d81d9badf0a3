//! Local days and months. The terms list their zone's offsets, so that no bill depends on a node's time zone
//! data.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, date};
use jiff::tz::{Offset, TimeZone};
use serde::{Deserialize, Serialize};

/// A range of epochs, which are quarter-hours since 1970.
pub type Span = Range<u64>;

/// The span without limits.
pub const ALWAYS: Span = 0..u64::MAX;

const EPOCH_SECONDS: i64 = 900;
const EPOCHS_PER_DAY: u64 = 96;
/// In the year 8985; calendars end soon after.
pub(crate) const LAST_EPOCH: u64 = 246_000_000;

/// Returns the epochs that two spans have in common, if any.
pub(crate) fn overlap(one: &Span, other: &Span) -> Option<Span> {
    Some(one.start.max(other.start)..one.end.min(other.end)).filter(|span| !span.is_empty())
}

/// A calendar month, written as `2026-11`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Month(Date);

impl Month {
    /// Returns `None` unless the year is from 1970 to 8000 and the month from 1 to 12.
    pub fn new(year: i16, month: i8) -> Option<Self> {
        let first = Date::new(year, month, 1).ok()?;
        (1970..=8000).contains(&year).then_some(Self(first))
    }

    /// Returns the month of a day.
    pub fn of(day: Date) -> Self {
        Self(day.first_of_month())
    }

    /// Returns the following month.
    pub fn next(self) -> Self {
        self.last_day().tomorrow().map_or(self, Self)
    }

    /// Returns the month before.
    pub fn previous(self) -> Self {
        self.0.yesterday().map_or(self, Self::of)
    }

    /// Returns its first day.
    pub fn first_day(self) -> Date {
        self.0
    }

    /// Returns its last day.
    pub(crate) fn last_day(self) -> Date {
        self.0.last_of_month()
    }
}

impl Default for Month {
    fn default() -> Self {
        Self(date(1970, 1, 1))
    }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}", self.0.year(), self.0.month())
    }
}

impl FromStr for Month {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.split_once('-')
            .and_then(|(year, month)| Self::new(year.parse().ok()?, month.parse().ok()?))
            .ok_or_else(|| format!("{text:?} is invalid; expected a month such as 2026-11"))
    }
}

impl TryFrom<String> for Month {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Month> for String {
    fn from(month: Month) -> Self {
        month.to_string()
    }
}

/// A time zone as its offsets. The default is UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calendar {
    /// The first epoch of each offset, ascending, and its seconds east of UTC.
    offsets: Vec<(u64, i32)>,
}

impl Calendar {
    /// Takes, in ascending order, the first epoch of each offset and its seconds east of UTC.
    pub fn new(offsets: Vec<(u64, i32)>) -> Self {
        Self { offsets }
    }

    /// Lists a zone's offsets until the year 2100.
    pub fn of_zone(zone: &TimeZone) -> Self {
        const YEAR_2100: i64 = 4_102_444_800;
        let first = (0, zone.to_offset(Timestamp::UNIX_EPOCH));
        let changes = zone.following(Timestamp::UNIX_EPOCH);
        let changes = changes.map(|change| (change.timestamp().as_second(), change.offset()));
        let offsets = std::iter::once(first)
            .chain(changes.take_while(|(second, _)| *second < YEAR_2100))
            .map(|(second, offset)| {
                let epoch = second.unsigned_abs().div_ceil(EPOCH_SECONDS.unsigned_abs());
                (epoch, offset.seconds())
            });
        Self::new(offsets.collect())
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.offsets.is_sorted_by_key(|(epoch, _)| *epoch)
            && self
                .offsets
                .iter()
                .all(|(_, offset)| offset.unsigned_abs() < 86_400)
    }

    fn offset(&self, epoch: u64) -> i32 {
        let begun = self.offsets.partition_point(|(first, _)| *first <= epoch);
        self.offsets[..begun].last().map_or(0, |(_, offset)| *offset)
    }

    /// Returns the local time at which an epoch begins.
    pub fn time(&self, epoch: u64) -> DateTime {
        let second = epoch.min(LAST_EPOCH).cast_signed() * EPOCH_SECONDS + i64::from(self.offset(epoch));
        Offset::UTC.to_datetime(Timestamp::from_second(second).expect("before the year 9999"))
    }

    /// Returns an epoch's day.
    pub fn date(&self, epoch: u64) -> Date {
        self.time(epoch).date()
    }

    /// Returns an epoch's month.
    pub fn month(&self, epoch: u64) -> Month {
        Month::of(self.date(epoch))
    }

    /// Returns the first epoch of a day.
    pub fn begins(&self, day: Date) -> u64 {
        let in_utc = day.duration_since(date(1970, 1, 1)).as_secs() / EPOCH_SECONDS;
        let in_utc = u64::try_from(in_utc).unwrap_or(0);
        // A valid offset is less than a day.
        (in_utc.saturating_sub(EPOCHS_PER_DAY)..=in_utc + EPOCHS_PER_DAY)
            .find(|epoch| self.date(*epoch) >= day)
            .unwrap_or(in_utc)
    }

    /// Returns the epochs of a month.
    pub fn epochs(&self, month: Month) -> Span {
        self.begins(month.first_day())..self.begins(month.next().first_day())
    }

    /// Returns the offsets that apply in a span.
    pub(crate) fn within(&self, span: &Span) -> Self {
        let mut offsets = vec![(0, self.offset(span.start))];
        offsets.extend(
            self.offsets
                .iter()
                .filter(|(epoch, _)| span.contains(epoch))
                .copied(),
        );
        offsets.dedup_by_key(|(_, offset)| *offset);
        Self::new(offsets)
    }
}

/// An epoch in local time.
#[derive(Clone, Debug)]
pub(crate) struct Moment {
    pub(crate) epoch: u64,
    pub(crate) time: DateTime,
    /// All epochs of its day.
    pub(crate) day: Span,
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.time.strftime("%Y-%m-%d %H:%M"))
    }
}
