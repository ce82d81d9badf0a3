//! Tells a change of step from missing rows: only a run of rows at the same new distance changes the step.

use jiff::Timestamp;

use super::{Output, Reading, Register};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Strict};
use crate::base::error::Problem;
use crate::base::timestamp::IntervalLabel;
use crate::layout::STEPS;
use crate::table::stamp::Stamp;

/// Distances that prove a shorter step. A single stray row makes two.
const SHORTER_RUN: i64 = 3;
/// Distances that prove a longer step.
const LONGER_RUN: i64 = 5;
/// Seconds that such a run of power must last too, since a wrong guess would invent energy.
const POWER_RUN: i64 = 6 * 3_600;

#[derive(Default)]
pub(super) struct Pace {
    /// The step, while it differs from the table's.
    step: Option<i64>,
    /// Readings after the waiting one, each `distance` seconds from the one before.
    held: Vec<Reading>,
    distance: i64,
    /// If the last change made the step longer: the step before it, and its line.
    lengthened: Option<(i64, u64)>,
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
                self.meaning.is_counter,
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
            spans.is_some_and(|(last, next)| last.1 == next.0 || last.0 == next.1)
        };
        if out.layout.holds == Some(true) && next.unit.is_power() {
            self.hold(next.line, next.stamp, Some(*next), out);
        } else if !out.layout.infers_steps || self.meaning.is_counter || self.pace.is_usual() && adjoins() {
            self.book_waiting(Some(next), out);
            self.waiting = Some(*next);
        } else {
            self.push_irregular(next, line_before, out);
        }
    }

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
        let needed = match distance {
            _ if distance == step || !STEPS.contains(&distance) => return self.release(out),
            _ if (layout.step..step).contains(&distance) => 1,
            _ if distance < step => SHORTER_RUN,
            _ if next.unit.is_power() && out.report.series_period.is_none() && distance != layout.step => {
                POWER_RUN / distance - 1
            }
            _ => LONGER_RUN,
        };
        if (self.pace.held.len() as u64) < needed.unsigned_abs() {
            return;
        }
        // Meters rarely go back to their old step, so the rows in between have probably been lost.
        if let Some((_, line)) = self.pace.lengthened.filter(|(before, _)| *before == distance)
            && out.report.series_period.is_none()
        {
            let reason = format!(
                "for a while, rows are {} minutes apart. If rows are missing, use --step-minutes {}; if the step changed, split the file here",
                step / 60,
                distance / 60
            );
            out.report.problem(Problem { line, reason });
        }
        self.pace.lengthened =
            (distance > step && self.previous.is_some()).then_some((step, self.pace.held[0].line));
        self.pace.step = Some(distance).filter(|step| *step != layout.step);
        if self.previous.is_some() && out.report.series_period.is_none() {
            report_change(self.waiting.as_ref().unwrap_or(next), [step, distance], out);
        } else if self.pace.step.is_some() {
            let minutes = distance / 60;
            out.report.decide(
                Assumption::inferred(
                    Point::Other,
                    format!("values last {minutes} minutes where the rows are regularly that far apart"),
                    Advice::key(Key::Step),
                )
                .strict(Strict::Refuses),
            );
        }
        // The first distance of the run belongs to the waiting value if that lasts until the next row.
        let lasts_until_next = matches!(next.stamp, Stamp::One(_, IntervalLabel::Start)) != layout.descending;
        if let Some(waiting) = &mut self.waiting
            && (lasts_until_next || self.previous.is_none())
        {
            waiting.step = distance;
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

    /// Reports missing rows between the last value and one of less than a quarter-hour, if they leave a quarter-hour incomplete.
    pub(super) fn check_short_gap(
        &self,
        (start, end): (i64, i64),
        reading: &Reading,
        out: &mut Output<'_, '_, '_>,
    ) {
        let line = reading.line;
        let Some((last_end, length)) = self.last else {
            return;
        };
        let gap = if out.layout.descending {
            (end, last_end - length)
        } else {
            (last_end, start)
        };
        if (gap.1 - gap.0) * 2 <= end - start || gap.0 % 900 == 0 && gap.1 % 900 == 0 {
            return;
        }
        if out.report.series_period.is_some() {
            let reason = "rows before this one are missing, so a quarter-hour has no mean".to_owned();
            out.report.problem_at(Some(gap), Problem { line, reason });
        } else {
            out.report.short_gaps.get_or_insert((line, 0)).1 += 1;
            if out.layout.holds.is_none() && reading.unit.is_power() {
                let energy = reading
                    .unit
                    .energy(reading.number, gap.1 - gap.0)
                    .unwrap_or_default();
                out.report.decide(
                    Assumption::guess(Key::Hold, "no power flows where rows are missing")
                        .risking(energy.rounded()),
                );
            }
        }
    }
}

/// Lists a change of step as an assumption, since a regular loss of rows looks the same. It names the time, so a layout that accepts
/// it accepts no other change. For power, where the total depends on it, it is a question too.
fn report_change(at: &Reading, mut steps: [i64; 2], out: &mut Output<'_, '_, '_>) {
    if out.layout.descending {
        steps.reverse();
    }
    let [from, to] = steps.map(|seconds| seconds / 60);
    let span = at.stamp.rough_span(out.layout);
    let time = span.and_then(|(start, _)| Timestamp::from_second(start).ok());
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
