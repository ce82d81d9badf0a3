//! Finds the span of time that a reading covers.
//!
//! A reading with one time lasts its [`Reading::step`], with three exceptions:
//!
//! - A step of days, weeks or months follows the calendar.
//! - If a logger is a little early or late, the value may last until the neighbouring row instead.
//! - In a short table of power with uneven steps ([`Variation::ByRow`]), it lasts since the row before.
//!
//! The comments' examples are of Central Europe, where the clocks skip or repeat the hour from 02:00 to
//! 03:00.

use jiff::civil::DateTime;

use super::{Reading, Register};
use crate::base::timestamp::{IntervalLabel, Moment, at};
use crate::layout::{Layout, Variation};
use crate::table::stamp::{
    Stamp, aligned, calendar_length, calendar_span, first_instant, length, second_before, seconds_of,
    start_by_new_clock,
};
use crate::table::time_span::{DAY, HOUR, TimeSpan};

/// The longest step of a meter that gives power. A longer distance means that rows are missing.
const MAX_POWER_STEP: i64 = HOUR;
/// A logger's times may be early or late by its step divided by this.
const JITTER_DIVISOR: i64 = 10;
/// Ends from this hour of the day on are not searched for a clock change.
const END_OF_NIGHT_HOUR: i8 = 5;

/// How a row's time touches the hour that the clocks skip.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SpringChange {
    StartsInSkippedHour,
    EndsInSkippedHour,
    /// It ends at 02:00 or at 03:00.
    EndsAtChange,
}

impl SpringChange {
    pub(super) fn of(stamp: Stamp, layout: &Layout) -> Option<Self> {
        let is_skipped = |local: DateTime| local.hour() < END_OF_NIGHT_HOUR && layout.clock.is_skipped(local);
        match stamp {
            Stamp::Between(from, until) if start_by_new_clock(from, until, layout).is_some() => None,
            Stamp::Between(Moment::Local(start), _)
            | Stamp::One(Moment::Local(start), IntervalLabel::Start)
                if layout.clock.is_skipped(start) && !layout.is_daily =>
            {
                Some(Self::StartsInSkippedHour)
            }
            Stamp::One(Moment::Local(end), IntervalLabel::End) if end.hour() < END_OF_NIGHT_HOUR => {
                let is_last_second_skipped = second_before(end).is_some_and(is_skipped);
                if is_skipped(end) != is_last_second_skipped {
                    return Some(Self::EndsAtChange);
                }
                is_last_second_skipped.then_some(Self::EndsInSkippedHour)
            }
            _ => None,
        }
    }
}

impl Register {
    /// The span of any reading; `None` if its time doesn't exist.
    pub(super) fn span_by_clock(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        layout: &Layout,
    ) -> Option<TimeSpan> {
        if let Stamp::One(Moment::Local(local), label) = reading.stamp
            && reading.step % DAY == 0
        {
            let distance = self.neighbour_distance(reading, next, layout);
            if distance.is_none_or(|seconds| seconds % DAY == 0) {
                let length = calendar_length(local, reading.step, distance)?;
                return calendar_span(local, label, length, layout);
            }
        }

        Some(match reading.stamp {
            Stamp::From(start) => TimeSpan::starting(start, layout.step),
            Stamp::Between(from, until) => self.span_between(from, until, layout)?,
            Stamp::One(moment, IntervalLabel::Start) => {
                let start = aligned(self.instant(moment, layout)?, reading.step);
                let length = self.jittered_length(reading, next, layout);
                TimeSpan::starting(start, length.unwrap_or(reading.step))
            }
            Stamp::One(moment, IntervalLabel::End) => {
                let end = self.end_instant(moment, reading.step, next, layout)?;
                self.span_until(end, reading, next, layout)
            }
        })
    }

    /// Unix seconds of a moment. Where the clock shows a time twice, the register's rows with that time mean
    /// its two occurrences in turn, so this must be called only once for each row.
    pub(super) fn instant(&mut self, moment: Moment, layout: &Layout) -> Option<i64> {
        match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) if layout.clock.is_twice(local) => {
                let is_repeat = self.seen_once.remove(&local);
                if !is_repeat {
                    self.seen_once.insert(local);
                }
                let is_second = is_repeat != layout.descending;
                layout.clock.seconds(local, is_second)
            }
            Moment::Local(local) => first_instant(&layout.clock, local),
        }
    }

    /// The span of a row that states both ends.
    pub(super) fn span_between(&mut self, from: Moment, until: Moment, layout: &Layout) -> Option<TimeSpan> {
        let corrected = start_by_new_clock(from, until, layout);
        let from = corrected.map_or(from, Moment::Local);

        // A corrected time counts as an occurrence too, but is the later one even if the earlier row is
        // missing.
        let mut start = self.instant(from, layout)?;
        if let Some(local) = corrected {
            start = layout.clock.seconds(local, true)?;
        }
        Some(TimeSpan::starting(start, length(start, from, until, layout)?))
    }

    /// Unix seconds of a stamp that names an end.
    ///
    /// Some files end the first pass of the repeated hour at 03:00, although the clock then shows 02:00
    /// again. The following row gives that away: its time is earlier, or with a step of an hour, the same.
    fn end_instant(
        &mut self,
        moment: Moment,
        step: i64,
        next: Option<&Reading>,
        layout: &Layout,
    ) -> Option<i64> {
        let later_row = if layout.descending {
            self.previous
        } else {
            next.map(|next| next.stamp)
        };
        if let Moment::Local(local) = moment
            && let Some(Stamp::One(Moment::Local(later), _)) = later_row
            && (later < local || later == local && step == HOUR)
            && !layout.clock.is_twice(local)
            && let Some(last_second) = second_before(local)
            && layout.clock.is_twice(last_second)
        {
            if layout.descending {
                // Such a file has 02:00 only once, and means the earlier one.
                self.seen_once.extend(at(local.date(), seconds_of(local) - HOUR));
            }
            return first_instant(&layout.clock, last_second).map(|seconds| seconds + 1);
        }
        self.instant(moment, layout)
    }

    /// Seconds to the stamp of the row at the value's other end.
    #[inline]
    pub(super) fn neighbour_distance(
        &self,
        reading: &Reading,
        next: Option<&Reading>,
        layout: &Layout,
    ) -> Option<i64> {
        let Stamp::One(_, label) = reading.stamp else {
            return None;
        };
        let lasts_until_next = (label == IntervalLabel::Start) != layout.descending;
        let neighbour = if lasts_until_next {
            next?.stamp
        } else {
            self.previous?
        };
        reading.stamp.until(neighbour).map(i64::abs)
    }

    /// That distance, if it is to replace the step because the logger wrote a little early or late.
    #[inline]
    pub(super) fn jittered_length(
        &self,
        reading: &Reading,
        next: Option<&Reading>,
        layout: &Layout,
    ) -> Option<i64> {
        let seconds = self.neighbour_distance(reading, next, layout)?;
        if reading.step == DAY {
            // The offset from UTC has changed.
            let is_exact = matches!(reading.stamp, Stamp::One(Moment::Exact(_), _));
            return (is_exact && seconds.abs_diff(DAY) == HOUR.unsigned_abs()).then_some(seconds);
        }

        // An amount stays the same if it ends early; power would lose energy.
        let matters = seconds < reading.step || reading.unit.is_power();
        let is_near = reading.step < HOUR && (seconds - reading.step).abs() <= reading.step / JITTER_DIVISOR;
        (matters && is_near).then_some(seconds)
    }

    /// The span of a value whose stamp names its end.
    #[inline]
    pub(super) fn span_until(
        &self,
        end: i64,
        reading: &Reading,
        next: Option<&Reading>,
        layout: &Layout,
    ) -> TimeSpan {
        let length = if layout.variation == Variation::ByRow && reading.unit.is_power() {
            self.uneven_step(end, reading, next, layout)
        } else {
            self.jittered_length(reading, next, layout)
                .unwrap_or(reading.step)
        };
        TimeSpan::ending(end, length)
    }

    /// How long a power lasts where the step changes from row to row: since the earlier row. Beside a gap it
    /// keeps the last value's length, and in the first row it takes the distance to the next.
    fn uneven_step(&self, end: i64, reading: &Reading, next: Option<&Reading>, layout: &Layout) -> i64 {
        let is_step = |step: &i64| (1..=MAX_POWER_STEP).contains(step);
        let since_earlier = if layout.descending {
            self.neighbour_distance(reading, next, layout)
        } else {
            self.last_span.map(|last| end - last.end)
        };
        let until_next = || match next.map(|next| next.stamp) {
            Some(Stamp::One(Moment::Exact(next), _)) => Some(next - end).filter(is_step),
            _ => None,
        };
        since_earlier
            .filter(is_step)
            .or_else(|| self.last_span.map(TimeSpan::seconds))
            .or_else(until_next)
            .unwrap_or(layout.step)
    }
}
