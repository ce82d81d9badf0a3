//! Books the advances of a counter, whose rows may be newest first or come from several downloads.

use super::{DAY, NEVER, Output, Reading, Register, TOO_MUCH};
use crate::base::energy::Energy;
use crate::output::advances::{Advance, Advances};
use crate::table::booking::Amount;
use crate::table::stamp::{Stamp, length};

/// Readings that are passed to the counter at once.
const BATCH: usize = 64;

/// A reading's line, and whether it is estimated.
type Tag = (u64, bool);

/// Consecutive rows in the table's order of time.
#[derive(Default)]
pub(super) struct Run {
    advances: Advances<Tag>,
    /// Never empty. If the newest row comes first, the readings wait here until the run can be split.
    pending: Vec<(i64, Energy, Tag)>,
}

impl Run {
    /// Splits off the oldest day of a run that is newest first, if the counter is steady for a day on either side.
    /// Both parts have the reading between them.
    fn split(&mut self) -> Option<Self> {
        let (oldest, ..) = *self.pending.last()?;
        let [from, middle] = [2, 1].map(|days| {
            self.pending
                .partition_point(|(at, ..)| *at >= oldest + days * DAY)
        });
        let around = &self.pending[from.checked_sub(2)?..];
        let may_be_false = self.pending[middle - 1].1.0 == 0 && self.pending[0].1.0 != 0;
        if may_be_false || !around.is_sorted_by(|later, earlier| later.1 >= earlier.1) {
            return None;
        }
        let pending = self.pending[middle - 1..].to_vec();
        self.pending.truncate(middle);
        Some(Self {
            pending,
            ..Self::default()
        })
    }

    fn pass_on(&mut self, out: &mut Output<'_, '_, '_>) {
        for (at, shown, tag) in self.pending.drain(..) {
            self.advances.push(at, shown, tag, out.report);
        }
    }
}

impl Register {
    #[inline(never)]
    pub(super) fn count(
        &mut self,
        reading: &Reading,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let layout = out.layout;
        let at = match reading.stamp {
            Stamp::One(moment, _) => self
                .seconds(moment, &layout.clock, layout.descending)
                .ok_or(NEVER)?,
            Stamp::From(start) => start + layout.step,
            Stamp::Between(from, until) => {
                let start = self
                    .seconds(from, &layout.clock, layout.descending)
                    .ok_or(NEVER)?;
                start + length(start, from, until, layout).ok_or(NEVER)?
            }
        };
        let shown = reading.unit.energy(reading.number, 0).ok_or(TOO_MUCH)?;
        match self.counter.as_ref().and_then(|run| run.pending.last().copied()) {
            Some((last, before, _)) if (last, before) == (at, shown) => return Ok(()),
            Some((last, ..)) if last == at => {
                return Err("the counter has another reading for the same time in an earlier row");
            }
            Some((last, ..)) if (at < last) != layout.descending => self.end_run(out),
            _ => {}
        }
        let mut run = self.counter.take().unwrap_or_default();
        if run.pending.len() == BATCH && !layout.descending {
            run.pass_on(out);
            self.book_advances(run.advances.settled(out.report), out);
        } else if run.pending.len() >= 8 * BATCH
            && run.pending.len().is_power_of_two()
            && let Some(older) = run.split()
        {
            self.counter = Some(std::mem::replace(&mut run, Box::new(older)));
            self.end_run(out);
        }
        run.pending.push((at, shown, (reading.line, reading.estimated)));
        self.counter = Some(run);
        Ok(())
    }

    pub(super) fn end_run(&mut self, out: &mut Output<'_, '_, '_>) {
        if let Some(mut run) = self.counter.take() {
            if out.layout.descending {
                run.pending.reverse();
            }
            run.pass_on(out);
            self.book_advances(run.advances.finish(out.report), out);
        }
    }

    /// Books them in the order of the rows.
    fn book_advances(&mut self, mut advances: Vec<Advance<Tag>>, out: &mut Output<'_, '_, '_>) {
        if out.layout.descending {
            advances.reverse();
        }
        for Advance { span, energy, tags } in advances {
            let (line, estimated) = tags[usize::from(!out.layout.descending)];
            let estimated = estimated || span.1 - span.0 > out.layout.step;
            self.add(
                Amount {
                    span,
                    energy,
                    estimated,
                    line,
                    spans_next_row: false,
                },
                out,
            );
        }
    }
}
