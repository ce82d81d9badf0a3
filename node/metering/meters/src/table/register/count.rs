//! Books the advances of a counter, whose rows may be newest first or come from several downloads.
//!
//! The power limit follows from all readings, so they wait until their table ends. A very large table is
//! booked in parts.

use jiff::Span;

use super::{NO_SUCH_TIME, Output, Reading, Register, TOO_MUCH_ENERGY};
use crate::base::timestamp::{IntervalLabel, Moment};
use crate::counters::seams::Side;
use crate::counters::{Count, CountAt};
use crate::layout::Layout;
use crate::output::advances::{Advance, Counts, PowerLimits, usual_step};
use crate::table::booking::Amount;
use crate::table::stamp::{Stamp, calendar_span, is_calendar_step};
use crate::table::time_span::{DAY, TimeSpan};

/// Fewer readings are not booked as a part. Half of them outlast a quarter-hour, so a part never ends before
/// a seam.
const MIN_PART_READINGS: usize = 2_048;

/// A table's step of fewer seconds may be only the time from one meter to the next, if a logger reads several
/// in turn.
const MIN_COUNTER_STEP: i64 = 60;

/// Consecutive rows in the table's order of time.
#[derive(Default)]
pub(super) struct Run {
    counts: Vec<Count>,
    /// The limits of the parts that are booked already, which a quiet part must not lower.
    limits: PowerLimits,
}

impl Register {
    /// Adds a reading to the run. One that is out of order begins a new run, as another download does.
    #[inline(never)]
    pub(super) fn count(
        &mut self,
        reading: &Reading,
        next: Option<&Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let at = self
            .time_of_count(reading, next, out.layout)
            .ok_or(NO_SUCH_TIME)?;
        let shown = reading.unit.energy(reading.number, 0).ok_or(TOO_MUCH_ENERGY)?;
        match self.counter.counts.last() {
            Some(last) if (last.at, last.shown) == (at, shown) => return Ok(()),
            Some(last) if last.at == at => {
                return Err("the counter has another reading for the same time in an earlier row");
            }
            Some(last) if (at < last.at) != out.layout.descending => self.end_run(out),
            _ => {}
        }

        self.counter.counts.push(Count {
            at,
            shown,
            place: reading.line.try_into().unwrap_or(u32::MAX),
            estimated: reading.estimated,
        });
        Ok(())
    }

    /// When a count was read: at its row's time, or at the end of its interval if the row or `count_at` says
    /// so.
    fn time_of_count(&mut self, reading: &Reading, next: Option<&Reading>, layout: &Layout) -> Option<i64> {
        let step = reading.step;
        let is_at_end = layout.counter_options.count_at == Some(CountAt::IntervalEnd);
        Some(match reading.stamp {
            Stamp::One(Moment::Local(start), label @ IntervalLabel::Start) if is_at_end && step == DAY => {
                calendar_span(start, label, Span::new().days(1), layout)?.end
            }
            Stamp::One(start, IntervalLabel::Start) if is_at_end => {
                // Months differ in length, and so do the days on which clocks change.
                let length = self.neighbour_distance(reading, next, layout);
                let length = length.filter(|length| step >= DAY && is_calendar_step(*length, step));
                self.instant(start, layout)? + length.unwrap_or(step)
            }
            Stamp::One(moment, _) => self.instant(moment, layout)?,
            Stamp::From(start) => start + layout.step,
            Stamp::Between(from, until) => self.span_between(from, until, layout)?.end,
        })
    }

    /// Books all readings that are waiting.
    pub(super) fn end_run(&mut self, out: &mut Output<'_, '_, '_>) {
        let Run { mut counts, limits } = std::mem::take(&mut self.counter);
        if counts.is_empty() {
            return;
        }
        if out.layout.descending {
            counts.reverse();
        }
        let id = out.booking.counter_id(self.settings.source);
        let counts = Counts::new(&id, &counts, &out.layout.counter_options, out.report);
        self.book_advances(counts.explain(limits).advances(out.report), out);
    }

    /// Books most of the waiting readings. The last eighth stays, because later rows may show that it is a
    /// glitch.
    pub(crate) fn book_part(&mut self, out: &mut Output<'_, '_, '_>) {
        let run = &mut self.counter;
        let descending = out.layout.descending;
        let length = run.counts.len();
        if length < MIN_PART_READINGS {
            return;
        }

        // The part ends between the middle of the readings and their last eighth.
        let middle = run.counts[length / 2].at;
        let late = run.counts[length - length / 8].at;
        let (side, times) = if descending {
            (Side::Before, late..middle)
        } else {
            (Side::After, middle..late)
        };

        let mut in_order = run.counts.clone();
        if descending {
            in_order.reverse();
        }
        let id = out.booking.counter_id(self.settings.source);
        let counts = Counts::new(&id, &in_order, &out.layout.counter_options, out.report);
        let mut explained = counts.explain(run.limits);
        let Some(cut) = explained.postpone(side, &times) else {
            // They are all false, or repeats of a frozen logger.
            return run.counts.retain(|count| !times.contains(&count.at));
        };

        run.limits = explained.limits;
        run.counts = run
            .counts
            .iter()
            .copied()
            .skip_while(|count| count.at != cut)
            .collect();
        self.book_advances(explained.advances(out.report), out);
    }

    /// Books them in the order of the rows.
    fn book_advances(&mut self, mut advances: Vec<Advance>, out: &mut Output<'_, '_, '_>) {
        if out.layout.descending {
            advances.reverse();
        }

        // A counter's step only decides which advances span a missing reading, and so are estimates.
        let step = match out.layout.step {
            ..MIN_COUNTER_STEP => usual_step(advances.iter().map(|advance| advance.seconds)),
            step => step,
        };
        // Of its two readings, an advance takes the line and the flag of the one that is lower in the file.
        let lower_row = usize::from(!out.layout.descending);
        for advance in advances {
            let (start, end) = advance.span;
            let amount = Amount {
                span: TimeSpan { start, end },
                energy: advance.energy,
                estimated: advance.estimated[lower_row] || advance.spans_gap(step),
                line: advance.places[lower_row].into(),
                spans_next_row: false,
            };
            self.add(amount, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::saved::Layout;

    #[test]
    fn a_catch_up_counts_once_if_a_part_ends_just_after_it() {
        let row = |at: i64| {
            let shown = if (1_000..2_900).contains(&at) { 1_000 } else { at };
            format!("{};{}\n", 1_780_272_000 + 900 * at, 8_000_000 + 70 * shown)
        };
        let text = format!("Time;Import (Wh)\n{}", String::from_iter((0..=3_100).map(row)));
        let mut layout = Layout::from_toml("counter = true\nmax_kw = 15").expect("a layout");
        layout.allow_guesses();

        let mut values = Vec::new();
        layout
            .read("a.csv", text.as_bytes(), &mut |value| values.push(value.drawn))
            .expect("a table");
        assert!(values == [70; 3_100]);
    }

    #[test]
    fn a_jump_in_a_later_part_than_an_accepted_leap_is_counted_and_named() {
        let row = |at: i64| {
            let jumps = 200_000 * i64::from(at >= 4) + 30_000 * i64::from(at >= 8_640);
            format!("{};{}\n", 1_780_272_000 + 900 * at, 8_000_000 + 70 * at + jumps)
        };
        let text = format!("Time;Import (Wh)\n{}", String::from_iter((0..=9_000).map(row)));
        let leap = |time| format!("a counter's leap at {time} is energy, and no false reading or new meter");
        let accepted = leap("2026-06-01T01:00:00Z");
        let layout = format!("counter = true\naccepted = [{accepted:?}]");
        let mut layout = Layout::from_toml(&layout).expect("a layout");
        layout.allow_guesses();

        let mut drawn = 0;
        let report = layout
            .read("a.csv", text.as_bytes(), &mut |value| drawn += value.drawn)
            .expect("a table");
        assert_eq!(drawn, 860_000);
        let named = Vec::from_iter(report.guesses().map(|guess| guess.what.clone()));
        assert_eq!(named, [leap("2026-08-30T00:00:00Z")]);
    }

    /// Unit tests have small parts.
    #[test]
    fn a_table_that_is_booked_in_parts_gives_each_quarter_hour_once() {
        let row = |at: i64| {
            let count = (8_000_000 + 70 * at) * i64::from(at % 100 < 60);
            format!("{};{count}\n", 1_780_272_000 + 900 * at)
        };
        let layout = Layout::from_toml("counter = true\nno_guess = true").expect("a layout");
        for rows in [
            String::from_iter((0..=9_050).map(row)),
            (0..=9_050).rev().map(row).collect(),
        ] {
            let (text, mut values) = (format!("Time;Import (Wh)\n{rows}"), Vec::new());
            let report = layout
                .read("a.csv", text.as_bytes(), &mut |value| values.push(value.drawn))
                .expect("a table");
            assert_eq!((report.bad_rows, report.began_anew), (0, 0));
            assert!(values == [70; 9_050]);
        }
    }
}
