//! The time of a value, and the interval that it stands for.

use jiff::civil::DateTime;
use jiff::{Span, Timestamp};

use crate::base::fast_path;
use crate::base::timestamp::{IntervalLabel, Moment};
use crate::layout::{Layout, TimeColumns};

pub(super) const DAY: i64 = 86_400;

/// When a value was, as its row says.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stamp {
    Between(Moment, Moment),
    One(Moment, IntervalLabel),
    /// The start, already known.
    From(i64),
}

impl Stamp {
    /// About the interval, also where the time is skipped or repeated.
    pub(crate) fn rough_span(self, layout: &Layout) -> Option<(i64, i64)> {
        let at = match self {
            Self::From(at) | Self::One(Moment::Exact(at), _) | Self::Between(Moment::Exact(at), _) => at,
            Self::One(Moment::Local(at), _) | Self::Between(Moment::Local(at), _) => {
                layout.clock.seconds(at, false)?
            }
        };
        Some(match self {
            Self::One(_, IntervalLabel::End) => (at - layout.step, at),
            _ => (at, at + layout.step),
        })
    }

    /// Seconds from a single stamp to another, by the file's clock.
    #[inline]
    pub(super) fn until(self, other: Self) -> Option<i64> {
        match (self, other) {
            (Self::One(Moment::Exact(own), _), Self::One(Moment::Exact(other), _)) => Some(other - own),
            (Self::One(Moment::Local(own), _), Self::One(Moment::Local(other), _)) => {
                Some(by_clock(own, other))
            }
            _ => None,
        }
    }

    /// The interval in Unix seconds, if the neighbouring rows are a step away. It is the same for all values of a row, which spares
    /// each of them the time zone. `None` near a clock change, where it depends on the register's other values.
    pub(crate) fn usual_span(self, layout: &Layout) -> Option<(i64, i64)> {
        let seconds = |moment| match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) => layout.clock.steady_seconds(local),
        };
        Some(match self {
            _ if !fast_path::is_enabled() => return None,
            // Weeks and months differ in length.
            Self::One(Moment::Local(_), _) if layout.step > DAY => return None,
            Self::From(start) => (start, start + layout.step),
            Self::Between(from, until) => {
                let start = seconds(from)?;
                (start, start + length(start, from, until, layout)?)
            }
            Self::One(moment, IntervalLabel::Start) => {
                let start = aligned(seconds(moment)?, layout.step);
                (start, start + layout.step)
            }
            Self::One(moment, IntervalLabel::End) => {
                let end = seconds(moment)?;
                (end - layout.step, end)
            }
        })
    }
}

/// Moves the start of an hour's value back to a quarter-hour.
pub(super) fn aligned(start: i64, step: i64) -> i64 {
    if step == 3_600 {
        start - start.rem_euclid(900)
    } else {
        start
    }
}

/// Seconds from one time on the clock to another.
#[inline]
pub(super) fn by_clock(from: DateTime, until: DateTime) -> i64 {
    if from.date() == until.date() && fast_path::is_enabled() {
        return seconds_of(until) - seconds_of(from);
    }
    from.duration_until(until).as_secs()
}

pub(super) fn seconds_of(local: DateTime) -> i64 {
    i64::from(local.hour()) * 3_600 + i64::from(local.minute()) * 60 + i64::from(local.second())
}

/// Seconds between the two ends of a value. In the nights when clocks change one of them may be an hour off: the usual step
/// decides.
pub(super) fn length(start: i64, from: Moment, until: Moment, layout: &Layout) -> Option<i64> {
    let (exact, by_clock) = match (from, until) {
        (_, Moment::Exact(end)) => (end - start, end - start),
        (Moment::Local(from), Moment::Local(until)) => {
            (layout.clock.seconds(until, false)? - start, by_clock(from, until))
        }
        (Moment::Exact(_), Moment::Local(until)) => {
            let length = layout.clock.seconds(until, false)? - start;
            (length, length)
        }
    };
    // Some name the last minute or second: 00:00 to 00:14.
    let is_inclusive = |length: i64| matches!(length % 900, 840 | 899);
    let whole = |length: i64| {
        if is_inclusive(length) {
            length + 900 - length % 900
        } else {
            length
        }
    };
    let exact = whole(exact);
    let by_clock = whole(by_clock);
    Some(match (exact, by_clock) {
        // A day has 23 or 25 hours when clocks change.
        (1.., 3_601..) if layout.step > 3_600 => exact,
        _ if exact == layout.step || by_clock == layout.step => layout.step,
        // The step has changed since the first rows.
        (_, 1..=3_600) => by_clock,
        (1.., _) => exact,
        // `23:45-00:00`, and `02:45-02:00` when clocks go back.
        (_, -86_399..=-82_800) => by_clock + 86_400,
        (_, -3_599..=-1) if matches!(until, Moment::Local(end) if layout.clock.is_twice(end)) => {
            by_clock + 3_600
        }
        // A session from 22:00 to 06:00 has only the date of its start.
        (_, -86_399..=-1) if matches!(layout.when, TimeColumns::Between(start, end) if start.date == end.date) => {
            by_clock + 86_400
        }
        _ => layout.step,
    })
}

/// The start by the new clock, if a row begins just as the clocks change and has the old clock's time for that: `02:00` to `01:15`.
pub(super) fn start_by_new_clock(from: Moment, until: Moment, layout: &Layout) -> Option<DateTime> {
    let (Moment::Local(from), Moment::Local(until)) = (from, until) else {
        return None;
    };
    if (1..=3_600).contains(&by_clock(from, until)) {
        return None;
    }

    let just_before = crate::base::timestamp::at(from.date(), seconds_of(from) - 1)?;
    let instant = Timestamp::from_second(layout.clock.seconds(just_before, false)? + 1).ok()?;
    let start = layout.clock.zone().to_datetime(instant);
    (1..=3_600).contains(&by_clock(start, until)).then_some(start)
}

/// How long a value lasts in a table whose `step` is whole days. `to_neighbour` is the seconds to the row at its other end.
pub(super) fn calendar_length(local: DateTime, step: i64, to_neighbour: Option<i64>) -> Option<Span> {
    match to_neighbour {
        Some(seconds) if (seconds - step).abs() <= step / 8 => Span::new().try_days(seconds / DAY).ok(),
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
) -> Option<(i64, i64)> {
    let (start, end) = match label {
        IntervalLabel::Start => (local, local.checked_add(length).ok()?),
        IntervalLabel::End => (local.checked_sub(length).ok()?, local),
    };
    layout
        .clock
        .seconds(start, false)
        .zip(layout.clock.seconds(end, false))
}
