//! Tells a change of step from missing rows: only a run of rows at the same new distance changes the step.
//!
//! This applies only where rows have one time each and nothing states the step (`Variation::ByRun`), and
//! never to counters. Each register starts with its table's step. Readings whose distance is another of the
//! [`STEPS`] are held back. If enough follow at the same distance ([`required_run`]), that becomes the step,
//! also for them. Otherwise they keep the old step, and what it doesn't cover is a gap.

use jiff::Timestamp;

use super::{Output, Reading, Register};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Strict};
use crate::base::energy::{EPOCH_SECONDS, Flow};
use crate::base::error::Problem;
use crate::base::timestamp::IntervalLabel;
use crate::layout::{STEPS, Variation};
use crate::table::stamp::Stamp;
use crate::table::time_span::{HOUR, TimeSpan};

/// Distances that prove a shorter step. A single stray row makes two.
const SHORTER_RUN: i64 = 3;
/// Distances that prove a longer step.
const LONGER_RUN: i64 = 5;
/// Seconds that such a run of power must last too, since a wrong guess would invent energy.
const POWER_RUN_SECONDS: i64 = 6 * HOUR;

#[derive(Default)]
pub(super) struct Pace {
    /// The step, while it differs from the table's.
    step: Option<i64>,
    /// Readings after the waiting one, each `distance` seconds from the one before.
    held: Vec<Reading>,
    distance: i64,
    /// The last change, if it made the step longer.
    lengthened: Option<StepChange>,
}

/// A change of step, in the order of the rows.
#[derive(Clone, Copy)]
struct StepChange {
    old_seconds: i64,
    new_seconds: i64,
    /// The first row at the new distance.
    line: u64,
}

impl Pace {
    #[inline]
    pub(super) fn is_usual(&self) -> bool {
        self.step.is_none() && self.held.is_empty()
    }
}

impl Register {
    /// Takes the next value. `line_before` is the previous row of its type, whether or not that had a value.
    #[inline]
    pub(crate) fn push(&mut self, next: &Reading, line_before: u64, out: &mut Output<'_, '_, '_>) {
        if next.usual_span.is_none() {
            self.clock_changes.observe(
                next.line,
                next.stamp,
                self.settings.is_counter,
                out.layout,
                out.report,
            );
        }

        let adjoins = || {
            let spans = self
                .waiting
                .as_ref()
                .and_then(|last| last.usual_span)
                .zip(next.usual_span);
            spans.is_some_and(|(last, next)| last.end == next.start || last.start == next.end)
        };
        if out.layout.holds == Some(true) && next.unit.is_power() {
            self.hold(next.line, next.stamp, Some(*next), out);
        } else if out.layout.variation != Variation::ByRun
            || self.settings.is_counter
            || self.pace.is_usual() && adjoins()
        {
            self.book_waiting(Some(next), out);
            self.waiting = Some(*next);
        } else {
            self.push_irregular(next, line_before, out);
        }
    }

    /// Takes a value that may begin or continue a run at a new distance.
    #[inline(never)]
    fn push_irregular(&mut self, next: &Reading, line_before: u64, out: &mut Output<'_, '_, '_>) {
        let layout = out.layout;
        // An empty cell between two values is a gap.
        let last = self
            .pace
            .held
            .last()
            .or(self.waiting.as_ref())
            .filter(|last| last.line == line_before);
        let distance = last.and_then(|last| last.stamp.until(next.stamp)).unwrap_or(0);
        let distance = if layout.descending { -distance } else { distance };

        if distance != self.pace.distance {
            self.release(out);
        }
        self.pace.distance = distance;
        self.pace.held.push(*next);

        let step = self.pace.step.unwrap_or(layout.step);
        if distance == step || !STEPS.contains(&distance) {
            return self.release(out);
        }
        let change = StepChange {
            old_seconds: step,
            new_seconds: distance,
            line: self.pace.held[0].line,
        };
        if self.pace.held.len() as u64 >= required_run(change, next, out).unsigned_abs() {
            self.change_step(change, next, out);
        }
    }

    /// Adopts the distance of the held readings as the step, and passes them on. `next` is the last of them.
    fn change_step(&mut self, change: StepChange, next: &Reading, out: &mut Output<'_, '_, '_>) {
        let layout = out.layout;
        // Otherwise the file is a series of prices or the like.
        let is_metered = out.report.series_period.is_none();
        // A run from the register's first value on is no change: its step only differs from the table's.
        let is_at_start = self.previous.is_none();

        // Meters rarely go back to their old step, so the rows in between have probably been lost.
        if let Some(earlier) = self.pace.lengthened
            && earlier.old_seconds == change.new_seconds
            && is_metered
        {
            let reason = format!(
                "for a while, rows are {} minutes apart. If rows are missing, use --step-minutes {}; if the step changed, split the file here",
                change.old_seconds / 60,
                change.new_seconds / 60
            );
            out.report.problem(Problem {
                line: earlier.line,
                reason,
            });
        }
        self.pace.lengthened = (change.new_seconds > change.old_seconds && !is_at_start).then_some(change);
        self.pace.step = Some(change.new_seconds).filter(|step| *step != layout.step);

        if !is_at_start && is_metered {
            report_change(self.waiting.as_ref().unwrap_or(next), change, out);
        } else if self.pace.step.is_some() {
            let minutes = change.new_seconds / 60;
            let what = format!("values last {minutes} minutes where the rows are regularly that far apart");
            let guess = Assumption::inferred(Point::Other, what, Advice::key(Key::Step));
            out.report.decide(guess.strict(Strict::Refuses));
        }

        // The first distance of the run belongs to the waiting value if that lasts until the next row.
        let lasts_until_next = matches!(next.stamp, Stamp::One(_, IntervalLabel::Start)) != layout.descending;
        if let Some(waiting) = &mut self.waiting
            && (lasts_until_next || is_at_start)
        {
            waiting.step = change.new_seconds;
            waiting.usual_span = None;
        }
        self.release(out);
    }

    /// Passes the held readings on, with the current step.
    pub(super) fn release(&mut self, out: &mut Output<'_, '_, '_>) {
        let mut held = std::mem::take(&mut self.pace.held);
        for mut next in held.drain(..) {
            if let Some(step) = self.pace.step {
                next.step = step;
                next.usual_span = None;
            }
            self.book_waiting(Some(&next), out);
            self.waiting = Some(next);
        }
        self.pace.held = held;
    }

    /// Reports missing rows between the last value and this one, if they leave a quarter-hour incomplete.
    pub(super) fn check_short_gap(
        &self,
        last: TimeSpan,
        span: TimeSpan,
        reading: &Reading,
        out: &mut Output<'_, '_, '_>,
    ) {
        let line = reading.line;
        let gap = if out.layout.descending {
            TimeSpan::new(span.end, last.start)
        } else {
            TimeSpan::new(last.end, span.start)
        };
        let is_jitter = gap.seconds() * 2 <= span.seconds().min(last.seconds());
        // The summary shows missing quarter-hours anyway.
        let is_whole_quarter_hours = gap.start % EPOCH_SECONDS == 0 && gap.end % EPOCH_SECONDS == 0;
        if is_jitter || is_whole_quarter_hours {
            return;
        }

        if out.report.series_period.is_some() {
            let reason = "rows before this one are missing, so a quarter-hour has no mean".to_owned();
            out.report
                .problem_at(Some(gap.bounds()), Problem { line, reason });
        } else {
            if !self.is_plant_off(gap, reading) {
                let (_, gaps) = out.report.short_gaps.get_or_insert((line, 0));
                *gaps += 1;

                // `hold = false` is the user's answer that no power flows where rows are missing.
                let is_answered = out.layout.holds == Some(false) && reading.unit.is_power();
                if !is_answered {
                    out.booking.mark_gap(self.settings.source, gap);
                }
            }
            if out.layout.holds.is_none() && reading.unit.is_power() {
                let energy = reading
                    .unit
                    .energy(reading.number, gap.seconds())
                    .unwrap_or_default();
                out.report.decide(
                    Assumption::guess(Key::Hold, "no power flows where rows are missing")
                        .risking(energy.rounded()),
                );
            }
        }
    }

    /// Whether the gap before this reading is a plant's night, which includes 01:00, or lies between two of
    /// its zeros, as at dusk. An inverter stops and starts within a quarter-hour.
    fn is_plant_off(&self, gap: TimeSpan, reading: &Reading) -> bool {
        if self.settings.flow != Flow::FedIn {
            return false;
        }

        let offset = self.utc_offset.unwrap_or(0);
        let day_from_one_o_clock = |time: i64| (time + offset - HOUR).div_euclid(24 * HOUR);
        let is_night = day_from_one_o_clock(gap.start) != day_from_one_o_clock(gap.end);
        let is_between_zeros = self.last_was_zero && reading.number.is_zero();
        is_night || is_between_zeros
    }
}

/// How many equal distances in a row prove a change of step. `reading` is the latest value.
fn required_run(change: StepChange, reading: &Reading, out: &Output<'_, '_, '_>) -> i64 {
    let table_step = out.layout.step;
    let is_metered_power = reading.unit.is_power() && out.report.series_period.is_none();
    match change.new_seconds {
        // A shorter step that isn't below the table's needs only one distance: values of the longer step
        // would overlap.
        new if (table_step..change.old_seconds).contains(&new) => 1,
        new if new < change.old_seconds => SHORTER_RUN,
        // A run has one distance less than it has values.
        new if is_metered_power && new != table_step => POWER_RUN_SECONDS / new - 1,
        _ => LONGER_RUN,
    }
}

/// Lists a change of step as an assumption, since a regular loss of rows looks the same. It names the time,
/// so a layout that accepts it accepts no other change. For power, where the total depends on it, it is a
/// question too.
fn report_change(at: &Reading, change: StepChange, out: &mut Output<'_, '_, '_>) {
    let mut from = change.old_seconds / 60;
    let mut to = change.new_seconds / 60;
    if out.layout.descending {
        std::mem::swap(&mut from, &mut to);
    }

    let span = at.stamp.rough_span(out.layout);
    let time = span.and_then(|span| Timestamp::from_second(span.start).ok());
    let place = time.map_or_else(|| format!("line {}", at.line), |time| time.to_string());
    let change = format!("the step changes from {from} to {to} minutes near {place}");
    let option = Advice::set(Key::Step, from.min(to));
    let guess = Assumption::inferred(Point::Other, format!("{change}, with no rows missing"), option)
        .strict(Strict::Refuses);

    if at.unit.is_power() {
        out.report.step_question.get_or_insert((at.line, guess.clone()));
    }
    out.report.decide(guess);
}
