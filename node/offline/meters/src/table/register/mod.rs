//! Converts one register's readings to intervals and energy, across clock changes and counter restarts.

mod count;
mod hold;
pub(crate) mod lane;
mod pace;

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::DateTime;

use crate::base::energy::{Energy, Flow, Unit};
use crate::base::error::Problem;
use crate::base::number::Decimal;
use crate::base::timestamp::{IntervalLabel, LocalTime, Moment};
use crate::layout::shape::{Daily, Trend};
use crate::layout::{Layout, SHORTEST_DAY};
use crate::output::report::Report;
use crate::table::booking::{Amount, Booking};
use crate::table::clock_change::ClockChanges;
use crate::table::stamp::{
    DAY, Stamp, aligned, calendar_length, calendar_span, length, seconds_of, start_by_new_clock,
};

/// A value as its row gives it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub(crate) line: u64,
    pub(crate) stamp: Stamp,
    /// The seconds that it lasts, if the stamp names only one end.
    pub(crate) step: i64,
    /// See [`Stamp::usual_span`].
    pub(crate) usual_span: Option<(i64, i64)>,
    pub(crate) number: Decimal,
    pub(crate) unit: Unit,
    pub(crate) estimated: bool,
}

/// What is the same for all values of a register.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RegisterSettings {
    /// Its number in the [`Booking`].
    pub(crate) source: usize,
    pub(crate) flow: Flow,
    /// If its signs give the direction: whether the positive ones are fed in.
    pub(crate) positive_is_fed_in: Option<bool>,
    pub(crate) is_counter: bool,
}

impl RegisterSettings {
    /// Gives an amount the sign of its direction: drawn is positive.
    #[inline]
    fn direct(&self, amount: Energy) -> Energy {
        match (self.flow, self.positive_is_fed_in) {
            (_, Some(true)) => Energy(-amount.0),
            (Flow::FedIn, Some(false)) => amount,
            (flow, _) => flow.direct(amount),
        }
    }
}

/// Where a register's values go.
pub(crate) struct Output<'a, 'b, 'c> {
    pub(crate) layout: &'a Layout,
    pub(crate) booking: &'a mut Booking<'b, 'c>,
    pub(crate) report: &'a mut Report,
}

/// A register waits with each value for the next one: only then some times are clear.
pub(crate) struct Register {
    pub(crate) meaning: RegisterSettings,
    waiting: Option<Reading>,
    pace: pace::Pace,
    /// The time of the last row of a power that holds, and its value if it had one.
    held: Option<(i64, Option<Reading>)>,
    /// The stamp of the reading before the waiting one.
    previous: Option<Stamp>,
    /// Times that its clock shows twice, and that have come an odd number of times.
    once: BTreeSet<DateTime>,
    clock_changes: ClockChanges,
    /// The end of the last value, and how long it took.
    last: Option<(i64, i64)>,
    counter: count::Run,
    /// Zeros that end when the clocks go forward, by their end; `None` once another value has that end.
    fillers: BTreeMap<i64, Option<Amount>>,
    /// Seconds that its clock was ahead of UTC at the first value.
    offset: Option<i64>,
    /// How its numbers moved. They are negated where the newest row comes first.
    pub(crate) trend: Trend,
    pub(crate) daily: Daily,
}

/// Longest step of a meter that gives power: what is longer are rows that are missing.
const LONGEST_STEP: i64 = 3_600;

const NEVER: &str = "this local time does not exist in the time zone";
const TOO_MUCH: &str = "more energy than any meter counts";

impl Register {
    pub(crate) fn new(meaning: RegisterSettings) -> Self {
        Self {
            meaning,
            waiting: None,
            pace: pace::Pace::default(),
            held: None,
            previous: None,
            once: BTreeSet::new(),
            clock_changes: ClockChanges::default(),
            last: None,
            counter: count::Run::default(),
            fillers: BTreeMap::new(),
            offset: None,
            trend: Trend::default(),
            daily: Daily::default(),
        }
    }

    /// Books the last value.
    pub(crate) fn finish(&mut self, out: &mut Output<'_, '_, '_>) {
        self.release(out);
        self.book_waiting(None, out);
        self.waiting = None;
        self.end_run(out);
        // Steps shorter than a quarter-hour have given it a value already.
        let zeros = std::mem::take(&mut self.fillers).into_values().flatten();
        for zero in zeros.filter(|zero| zero.span.1 - zero.span.0 >= 900) {
            self.add(zero, out);
        }
    }

    #[inline(always)]
    fn book_waiting(&mut self, next: Option<&Reading>, out: &mut Output<'_, '_, '_>) {
        let Some(reading) = self.waiting else { return };
        let number = reading.number.lossy();
        self.trend
            .add(if out.layout.descending { -number } else { number });
        let booked = if self.meaning.is_counter {
            self.count(&reading, next, out)
        } else {
            self.book(&reading, next, out)
        };
        self.previous = Some(reading.stamp);
        if let Err(reason) = booked {
            out.report.problem_at(
                reading.stamp.rough_span(out.layout),
                Problem {
                    line: reading.line,
                    reason: reason.to_owned(),
                },
            );
        }
    }

    #[inline]
    fn book(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let Some((start, end)) = reading.usual_span else {
            return self.book_by_clock(reading, next, out);
        };
        let span = match reading.stamp {
            Stamp::One(_, IntervalLabel::Start) => {
                let length = self.jittered(reading, next, out.layout);
                (start, length.map_or(end, |length| start + length))
            }
            Stamp::One(_, IntervalLabel::End) => (end - self.step(end, reading, next, out.layout), end),
            Stamp::Between(..) | Stamp::From(_) => (start, end),
        };
        let amount = self.amount(reading, next, span, out)?;
        self.add(amount, out);
        Ok(())
    }

    /// Books a reading that may be at a clock change.
    #[inline(never)]
    fn book_by_clock(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let layout = out.layout;
        // Some fill the hour that the clocks skip with zeros.
        let is_zero = reading.number.is_zero();
        let is_skipped = |local: DateTime| local.hour() < 5 && layout.clock.is_skipped(local);
        let mut is_filler = false;
        let mut ends_at_change = false;
        match reading.stamp {
            Stamp::Between(from, until) if start_by_new_clock(from, until, layout).is_some() => {}
            Stamp::Between(Moment::Local(start), _)
            | Stamp::One(Moment::Local(start), IntervalLabel::Start)
                if layout.clock.is_skipped(start) && !layout.is_daily =>
            {
                return if is_zero { Ok(()) } else { Err(NEVER) };
            }
            Stamp::One(Moment::Local(end), IntervalLabel::End) if end.hour() < 5 => {
                let before =
                    crate::base::timestamp::at(end.date(), seconds_of(end) - 1).is_some_and(is_skipped);
                is_filler = is_skipped(end) && before;
                ends_at_change = is_skipped(end) != before;
            }
            _ => {}
        }
        if is_filler && is_zero {
            return Ok(());
        }
        let span = match reading.stamp {
            Stamp::From(start) => (start, start + layout.step),
            Stamp::One(Moment::Local(local), label)
                if reading.step % DAY == 0
                    && self
                        .to_neighbour(reading, next, layout)
                        .is_none_or(|seconds| seconds % DAY == 0) =>
            {
                calendar_length(local, reading.step, self.to_neighbour(reading, next, layout))
                    .and_then(|length| calendar_span(local, label, length, layout))
                    .ok_or(NEVER)?
            }
            Stamp::Between(from, until) => self.span(from, until, layout).ok_or(NEVER)?,
            Stamp::One(moment, IntervalLabel::Start) => {
                let start = self
                    .seconds(moment, &layout.clock, layout.descending)
                    .ok_or(NEVER)?;
                let start = aligned(start, reading.step);
                (
                    start,
                    start + self.jittered(reading, next, layout).unwrap_or(reading.step),
                )
            }
            Stamp::One(moment, IntervalLabel::End) => {
                let end = self.end(moment, reading.step, next, layout).ok_or(NEVER)?;
                (end - self.step(end, reading, next, layout), end)
            }
        };
        let amount = self.amount(reading, next, span, out)?;
        // 02:00 and 03:00 are the same moment in that night, and either may be the filler.
        if ends_at_change && is_zero {
            self.fillers.entry(span.1).or_insert(Some(amount));
            return Ok(());
        } else if ends_at_change {
            self.fillers.insert(span.1, None);
        }
        self.add(amount, out);
        Ok(())
    }

    /// The energy of a reading over a span.
    #[inline(always)]
    fn amount(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        span: (i64, i64),
        out: &mut Output<'_, '_, '_>,
    ) -> Result<Amount, &'static str> {
        if span.1 <= span.0 {
            return Err("it ends before it begins");
        }

        let energy = reading
            .unit
            .energy(reading.number, span.1 - span.0)
            .ok_or(TOO_MUCH)?;
        let amount = Amount {
            span,
            energy,
            estimated: reading.estimated,
            spans_next_row: span.1 - span.0 >= SHORTEST_DAY
                && next
                    .and_then(|next| next.stamp.rough_span(out.layout))
                    .is_some_and(|(start, _)| (span.0..span.1).contains(&start)),
            line: reading.line,
        };
        if span.1 - span.0 <= 600 {
            self.check_short_gap(span, reading, out);
        }
        self.last = Some((span.1, span.1 - span.0));
        Ok(amount)
    }

    #[inline(always)]
    fn add(&mut self, amount: Amount, out: &mut Output<'_, '_, '_>) {
        let (start, end) = amount.span;
        let offset = *self.offset.get_or_insert_with(|| {
            out.layout
                .bare_offset
                .unwrap_or_else(|| out.layout.clock.offset(start))
        });
        self.daily
            .add((start + offset, end + offset), amount.energy.lossy());
        let energy = self.meaning.direct(amount.energy);
        out.booking
            .add(self.meaning.source, Amount { energy, ..amount }, out.report);
    }

    /// Unix seconds of a moment. The n-th time that a register gives a time that the clock shows twice, it is the n-th.
    fn seconds(&mut self, moment: Moment, clock: &LocalTime, descending: bool) -> Option<i64> {
        match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) if clock.is_twice(local) => {
                let again = self.once.remove(&local) || !self.once.insert(local);
                clock.seconds(local, again != descending)
            }
            Moment::Local(local) => clock.seconds(local, false),
        }
    }

    /// Unix seconds of both ends of a row.
    fn span(&mut self, from: Moment, until: Moment, layout: &Layout) -> Option<(i64, i64)> {
        let corrected = start_by_new_clock(from, until, layout);
        let from = corrected.map_or(from, Moment::Local);

        // A corrected time counts as an occurrence too, but is the later one even if the earlier row is missing.
        let mut start = self.seconds(from, &layout.clock, layout.descending)?;
        if let Some(local) = corrected {
            start = layout.clock.seconds(local, true)?;
        }
        Some((start, start + length(start, from, until, layout)?))
    }

    /// Where a stamp names the end, the first of the two hours may end at 03:00 by the file, and by the clock at 02:00 again.
    fn end(&mut self, moment: Moment, step: i64, next: Option<&Reading>, layout: &Layout) -> Option<i64> {
        let later = if layout.descending {
            self.previous
        } else {
            next.map(|next| next.stamp)
        };
        if let Moment::Local(local) = moment
            && let Some(Stamp::One(Moment::Local(after), _)) = later
            && (after < local || after == local && step == 3_600)
            && !layout.clock.is_twice(local)
            && let Some(before) = crate::base::timestamp::at(local.date(), seconds_of(local) - 1)
            && layout.clock.is_twice(before)
        {
            if layout.descending {
                // Such a file has 02:00 only once, and means the earlier one.
                self.once.extend(crate::base::timestamp::at(
                    local.date(),
                    seconds_of(local) - 3_600,
                ));
            }
            return layout.clock.seconds(before, false).map(|seconds| seconds + 1);
        }
        self.seconds(moment, &layout.clock, layout.descending)
    }

    /// Seconds to the stamp of the row at the value's other end.
    #[inline]
    fn to_neighbour(&self, reading: &Reading, next: Option<&Reading>, layout: &Layout) -> Option<i64> {
        let Stamp::One(_, names) = reading.stamp else {
            return None;
        };
        let neighbour = if (names == IntervalLabel::Start) != layout.descending {
            next?.stamp
        } else {
            self.previous?
        };
        reading.stamp.until(neighbour).map(i64::abs)
    }

    /// That time, if it is within a tenth of the step: loggers write a few seconds early or late.
    #[inline]
    fn jittered(&self, reading: &Reading, next: Option<&Reading>, layout: &Layout) -> Option<i64> {
        let seconds = self.to_neighbour(reading, next, layout)?;
        if reading.step == DAY {
            // The offset from UTC has changed.
            let is_exact = matches!(reading.stamp, Stamp::One(Moment::Exact(_), _));
            return (is_exact && seconds.abs_diff(DAY) == 3_600).then_some(seconds);
        }
        // An amount stays the same if it ends early; power would lose energy.
        let matters = seconds < reading.step || reading.unit.is_power();
        let is_near = reading.step < LONGEST_STEP && (seconds - reading.step).abs() <= reading.step / 10;
        (matters && is_near).then_some(seconds)
    }

    /// How long a value that names its end took. Power may come in steps that change from row to row.
    fn step(&self, end: i64, reading: &Reading, next: Option<&Reading>, layout: &Layout) -> i64 {
        if !layout.step_changes || !reading.unit.is_power() {
            return self.jittered(reading, next, layout).unwrap_or(reading.step);
        }
        let is_step = |step: &i64| (1..=LONGEST_STEP).contains(step);
        let since = if layout.descending {
            self.to_neighbour(reading, next, layout)
        } else {
            self.last.map(|(last, _)| end - last)
        };
        let since = since.filter(is_step);
        let until = || match next.map(|next| next.stamp) {
            Some(Stamp::One(Moment::Exact(next), _)) => Some(next - end).filter(is_step),
            _ => None,
        };
        since
            .or_else(|| self.last.map(|(_, step)| step))
            .or_else(until)
            .unwrap_or(layout.step)
    }
}
