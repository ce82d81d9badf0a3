//! Converts one register's readings to intervals and energy, across clock changes and counter restarts.
//!
//! A reading arrives at [`Register::push`], where [`pace`] may change its step. It then waits for the next
//! one, [`timing`] finds its span, and its energy goes to the booking. Counters ([`count`]) and power that
//! holds ([`hold`]) get their spans from consecutive rows instead, and [`lane`] is the fast path for regular
//! rows.

mod count;
mod hold;
pub(crate) mod lane;
mod pace;
mod timing;

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::DateTime;

use crate::base::energy::{EPOCH_SECONDS, Energy, Flow, Unit};
use crate::base::error::Problem;
use crate::base::number::Decimal;
use crate::base::timestamp::IntervalLabel;
use crate::layout::shape::{Daily, Trend};
use crate::layout::{Layout, SHORTEST_DAY};
use crate::output::report::Report;
use crate::table::booking::{Amount, Booking};
use crate::table::clock_change::ClockChanges;
use crate::table::stamp::Stamp;
use crate::table::time_span::TimeSpan;
use timing::SpringChange;

/// A value as its row gives it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub(crate) line: u64,
    pub(crate) stamp: Stamp,
    /// The seconds that it lasts, if the stamp names only one end.
    pub(crate) step: i64,
    /// See [`Stamp::usual_span`].
    pub(crate) usual_span: Option<TimeSpan>,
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
    fn signed(&self, amount: Energy) -> Energy {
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
    pub(crate) settings: RegisterSettings,
    waiting: Option<Reading>,
    pace: pace::Pace,
    /// The last row of a power that holds.
    held: Option<hold::HeldPower>,
    /// The stamp of the reading before the waiting one.
    previous: Option<Stamp>,
    /// Times that its clock shows twice, and that have come an odd number of times.
    seen_once: BTreeSet<DateTime>,
    clock_changes: ClockChanges,
    /// The span of the value before the waiting one.
    last_span: Option<TimeSpan>,
    /// Whether that value was 0.
    last_was_zero: bool,
    counter: count::Run,
    /// Zeros that end when the clocks go forward, by their end; `None` once another value has that end.
    fillers: BTreeMap<i64, Option<Amount>>,
    /// Seconds that its clock was ahead of UTC at the first value.
    utc_offset: Option<i64>,
    /// How its numbers moved. They are negated where the newest row comes first.
    pub(crate) trend: Trend,
    pub(crate) daily: Daily,
}

/// Where values last at most this many seconds, a missing row can leave a quarter-hour incomplete.
const MAX_SHORT_STEP: i64 = 600;

const NO_SUCH_TIME: &str = "this local time does not exist in the time zone";
const TOO_MUCH_ENERGY: &str = "more energy than any meter counts";

impl Register {
    pub(crate) fn new(settings: RegisterSettings) -> Self {
        Self {
            settings,
            waiting: None,
            pace: pace::Pace::default(),
            held: None,
            previous: None,
            seen_once: BTreeSet::new(),
            clock_changes: ClockChanges::default(),
            last_span: None,
            last_was_zero: false,
            counter: count::Run::default(),
            fillers: BTreeMap::new(),
            utc_offset: None,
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

        // A zero that no other value has replaced is real. Shorter steps have given its quarter-hour a value
        // already.
        let zeros = std::mem::take(&mut self.fillers).into_values().flatten();
        for zero in zeros.filter(|zero| zero.span.seconds() >= EPOCH_SECONDS) {
            self.add(zero, out);
        }
    }

    #[inline(always)]
    fn book_waiting(&mut self, next: Option<&Reading>, out: &mut Output<'_, '_, '_>) {
        let Some(reading) = self.waiting else { return };
        let number = reading.number.lossy();
        self.trend
            .add(if out.layout.descending { -number } else { number });

        let booked = if self.settings.is_counter {
            self.count(&reading, next, out)
        } else {
            self.book(&reading, next, out)
        };
        self.previous = Some(reading.stamp);

        if let Err(reason) = booked {
            out.report.problem_at(
                reading.stamp.rough_span(out.layout).map(TimeSpan::bounds),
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
        let Some(usual) = reading.usual_span else {
            return self.book_by_clock(reading, next, out);
        };
        let span = match reading.stamp {
            Stamp::One(_, IntervalLabel::Start) => match self.jittered_length(reading, next, out.layout) {
                Some(length) => TimeSpan::starting(usual.start, length),
                None => usual,
            },
            Stamp::One(_, IntervalLabel::End) => self.span_until(usual.end, reading, next, out.layout),
            Stamp::Between(..) | Stamp::From(_) => usual,
        };
        let amount = self.amount(reading, next, span, out)?;
        self.add(amount, out);
        Ok(())
    }

    /// Books a reading without a usual span: near a clock change, of weeks or months, or with a step of its
    /// own.
    #[inline(never)]
    fn book_by_clock(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        // Some files fill the hour that the clocks skip with zeros.
        let is_zero = reading.number.is_zero();
        let spring_change = SpringChange::of(reading.stamp, out.layout);
        match spring_change {
            Some(SpringChange::StartsInSkippedHour | SpringChange::EndsInSkippedHour) if is_zero => {
                return Ok(());
            }
            Some(SpringChange::StartsInSkippedHour) => return Err(NO_SUCH_TIME),
            _ => {}
        }

        let span = self
            .span_by_clock(reading, next, out.layout)
            .ok_or(NO_SUCH_TIME)?;
        let amount = self.amount(reading, next, span, out)?;

        // 02:00 and 03:00 are the same moment in that night, and either may be the filler.
        if spring_change == Some(SpringChange::EndsAtChange) {
            if is_zero {
                self.fillers.entry(span.end).or_insert(Some(amount));
                return Ok(());
            }
            self.fillers.insert(span.end, None);
        }
        self.add(amount, out);
        Ok(())
    }

    /// The energy of a reading over a span. Also notes the span as the last one, and any short gap before it.
    #[inline(always)]
    fn amount(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        span: TimeSpan,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<Amount, &'static str> {
        if span.end <= span.start {
            return Err("it ends before it begins");
        }

        let energy = reading
            .unit
            .energy(reading.number, span.seconds())
            .ok_or(TOO_MUCH_ENERGY)?;
        let amount = Amount {
            span,
            energy,
            estimated: reading.estimated,
            spans_next_row: span.seconds() >= SHORTEST_DAY
                && next
                    .and_then(|next| next.stamp.rough_span(out.layout))
                    .is_some_and(|next| (span.start..span.end).contains(&next.start)),
            line: reading.line,
        };

        if let Some(last) = self.last_span
            && span.seconds().min(last.seconds()) <= MAX_SHORT_STEP
        {
            self.check_short_gap(last, span, reading, out);
        }
        self.last_span = Some(span);
        self.last_was_zero = reading.number.is_zero();
        Ok(amount)
    }

    #[inline(always)]
    fn add(&mut self, amount: Amount, out: &mut Output<'_, '_, '_>) {
        let TimeSpan { start, end } = amount.span;
        let offset = *self.utc_offset.get_or_insert_with(|| {
            out.layout
                .bare_offset
                .unwrap_or_else(|| out.layout.clock.offset(start))
        });
        self.daily
            .add((start + offset, end + offset), amount.energy.lossy());

        let energy = self.settings.signed(amount.energy);
        out.booking
            .add(self.settings.source, Amount { energy, ..amount }, out.report);
    }
}
