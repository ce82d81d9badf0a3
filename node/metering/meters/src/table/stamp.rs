//! The time of a value, and the interval that it stands for.

use jiff::civil::DateTime;
use jiff::{Span, Timestamp};

use super::time_span::{DAY, HOUR, TimeSpan};
use crate::base::energy::EPOCH_SECONDS;
use crate::base::fast_path;
use crate::base::timestamp::{self, IntervalLabel, LocalTime, Moment};
use crate::layout::{Layout, TimeColumns};

/// A distance between rows is a step of days or months if it is within this fraction of the table's step: an
/// eighth covers months of 28 to 31 days, and days of 23 to 25 hours.
const CALENDAR_TOLERANCE_DIVISOR: i64 = 8;

/// When a value was, as its row says.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stamp {
    Between(Moment, Moment),
    One(Moment, IntervalLabel),
    /// The start, already known.
    From(i64),
}

impl Stamp {
    /// An estimate of the interval from the table's step. It exists also where the time is skipped or
    /// repeated.
    pub(crate) fn rough_span(self, layout: &Layout) -> Option<TimeSpan> {
        let at = match self {
            Self::From(at) | Self::One(Moment::Exact(at), _) | Self::Between(Moment::Exact(at), _) => at,
            Self::One(Moment::Local(at), _) | Self::Between(Moment::Local(at), _) => {
                first_instant(&layout.clock, at)?
            }
        };
        Some(match self {
            Self::One(_, IntervalLabel::End) => TimeSpan::ending(at, layout.step),
            _ => TimeSpan::starting(at, layout.step),
        })
    }

    /// Seconds from a single stamp to another, by the file's clock.
    #[inline]
    pub(super) fn until(self, other: Self) -> Option<i64> {
        match (self, other) {
            (Self::One(Moment::Exact(own), _), Self::One(Moment::Exact(other), _)) => Some(other - own),
            (Self::One(Moment::Local(own), _), Self::One(Moment::Local(other), _)) => {
                Some(clock_seconds(own, other))
            }
            _ => None,
        }
    }

    /// The interval in Unix seconds, if the neighbouring rows are a step away. It is the same for all values
    /// of a row, which spares each of them the time zone. `None` near a clock change, where it depends on the
    /// register's other values.
    pub(crate) fn usual_span(self, layout: &Layout) -> Option<TimeSpan> {
        let seconds = |moment| match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) => layout.clock.steady_seconds(local),
        };
        Some(match self {
            _ if !fast_path::is_enabled() => return None,
            // Weeks and months differ in length.
            Self::One(Moment::Local(_), _) if layout.step > DAY => return None,
            Self::From(start) => TimeSpan::starting(start, layout.step),
            Self::Between(from, until) => {
                let start = seconds(from)?;
                TimeSpan::starting(start, length(start, from, until, layout)?)
            }
            Self::One(moment, IntervalLabel::Start) => {
                let start = aligned(seconds(moment)?, layout.step);
                TimeSpan::starting(start, layout.step)
            }
            Self::One(moment, IntervalLabel::End) => TimeSpan::ending(seconds(moment)?, layout.step),
        })
    }
}

/// Moves the start of an hour's value back to a quarter-hour. PVGIS stamps its hours `06:10`, `07:10`.
pub(super) fn aligned(start: i64, step: i64) -> i64 {
    if step == HOUR {
        start - start.rem_euclid(EPOCH_SECONDS)
    } else {
        start
    }
}

/// Seconds from one time on the clock to another.
#[inline]
pub(super) fn clock_seconds(from: DateTime, until: DateTime) -> i64 {
    if from.date() == until.date() && fast_path::is_enabled() {
        return seconds_of(until) - seconds_of(from);
    }
    from.duration_until(until).as_secs()
}

pub(super) fn seconds_of(local: DateTime) -> i64 {
    i64::from(local.hour()) * 3_600 + i64::from(local.minute()) * 60 + i64::from(local.second())
}

/// The time that the clock would show a second earlier, if it never changed.
pub(super) fn second_before(local: DateTime) -> Option<DateTime> {
    timestamp::at(local.date(), seconds_of(local) - 1)
}

/// Unix seconds of a local time. If the clock shows it twice, the first is meant.
#[inline]
pub(super) fn first_instant(clock: &LocalTime, local: DateTime) -> Option<i64> {
    clock.seconds(local, false)
}

/// Whether rows this far apart are one step of days or months apart.
pub(super) fn is_calendar_step(seconds: i64, step: i64) -> bool {
    (seconds - step).abs() <= step / CALENDAR_TOLERANCE_DIVISOR
}

/// The seconds that a value lasts whose row states both ends. `start` is `from` in Unix seconds.
///
/// In the nights when clocks change, one end may be an hour off, so the time that has elapsed differs from
/// that on the clock. The table's step then decides between the two.
pub(super) fn length(start: i64, from: Moment, until: Moment, layout: &Layout) -> Option<i64> {
    let elapsed = match until {
        Moment::Exact(end) => end - start,
        Moment::Local(end) => first_instant(&layout.clock, end)? - start,
    };
    let on_clock = match (from, until) {
        (Moment::Local(from), Moment::Local(until)) => clock_seconds(from, until),
        _ => elapsed,
    };
    let elapsed = complete_quarter_hour(elapsed);
    let on_clock = complete_quarter_hour(on_clock);

    let ends_in_repeated_hour = || matches!(until, Moment::Local(end) if layout.clock.is_twice(end));
    let has_one_date = || matches!(layout.when, TimeColumns::Between(start, end) if start.date == end.date);
    Some(match on_clock {
        // A day has 23 or 25 hours when clocks change.
        _ if elapsed > 0 && on_clock > HOUR && layout.step > HOUR => elapsed,
        _ if elapsed == layout.step || on_clock == layout.step => layout.step,
        // The step has changed since the first rows.
        1..=HOUR => on_clock,
        _ if elapsed > 0 => elapsed,
        // `23:45-00:00`
        ..=-1 if (1..=HOUR).contains(&(on_clock + DAY)) => on_clock + DAY,
        // `02:45-02:00`, when clocks go back.
        ..=-1 if on_clock > -HOUR && ends_in_repeated_hour() => on_clock + HOUR,
        // A session from 22:00 to 06:00 has only the date of its start.
        ..=-1 if on_clock > -DAY && has_one_date() => on_clock + DAY,
        _ => layout.step,
    })
}

/// Some files end an interval with its last minute or second, as in 00:00 to 00:14. This adds what is
/// missing.
fn complete_quarter_hour(seconds: i64) -> i64 {
    match EPOCH_SECONDS - seconds % EPOCH_SECONDS {
        missing @ (1 | 60) => seconds + missing,
        _ => seconds,
    }
}

/// The start by the new clock, if a row begins just as the clocks change and has the old clock's time for
/// that: `02:00` to `01:15`.
pub(super) fn start_by_new_clock(from: Moment, until: Moment, layout: &Layout) -> Option<DateTime> {
    let (Moment::Local(from), Moment::Local(until)) = (from, until) else {
        return None;
    };
    if (1..=HOUR).contains(&clock_seconds(from, until)) {
        return None;
    }

    let just_before = second_before(from)?;
    let instant = Timestamp::from_second(first_instant(&layout.clock, just_before)? + 1).ok()?;
    let start = layout.clock.zone().to_datetime(instant);
    (1..=HOUR).contains(&clock_seconds(start, until)).then_some(start)
}

/// How long a value lasts in a table whose `step` is whole days. `to_neighbour` is the seconds to the row at
/// its other end.
pub(super) fn calendar_length(local: DateTime, step: i64, to_neighbour: Option<i64>) -> Option<Span> {
    match to_neighbour {
        Some(seconds) if is_calendar_step(seconds, step) => Span::new().try_days(seconds / DAY).ok(),
        _ if local.day() == 1 && (28..=31).contains(&(step / DAY)) => Some(Span::new().months(1)),
        _ => Span::new().try_days(step / DAY).ok(),
    }
}

/// The days of 23 to 25 hours that start or end at a local time.
pub(super) fn calendar_span(
    local: DateTime,
    label: IntervalLabel,
    length: Span,
    layout: &Layout,
) -> Option<TimeSpan> {
    let (start, end) = match label {
        IntervalLabel::Start => (local, local.checked_add(length).ok()?),
        IntervalLabel::End => (local.checked_sub(length).ok()?, local),
    };
    Some(TimeSpan {
        start: first_instant(&layout.clock, start)?,
        end: first_instant(&layout.clock, end)?,
    })
}
