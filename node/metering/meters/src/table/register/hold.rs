//! Power that is logged whenever it changes, and holds from one row to the next.

use super::{NO_SUCH_TIME, Output, Reading, Register};
use crate::base::error::Problem;
use crate::base::timestamp::{IntervalLabel, Moment};
use crate::layout::Layout;
use crate::table::stamp::Stamp;
use crate::table::time_span::TimeSpan;

/// A row of such a log.
#[derive(Clone, Copy)]
pub(super) struct HeldPower {
    /// In Unix seconds.
    at: i64,
    /// `None` if its cell has no number, such as `unavailable`.
    reading: Option<Reading>,
}

impl Register {
    /// Books the time since the last row. A row without a `reading` begins a gap, and the last row has no
    /// duration.
    #[inline(never)]
    pub(crate) fn hold(
        &mut self,
        line: u64,
        stamp: Stamp,
        reading: Option<Reading>,
        out: &mut Output<'_, '_, '_>,
    ) {
        if let Stamp::One(moment, label) = stamp
            && let Err(reason) = self.book_held(moment, label, reading, out)
        {
            out.report.problem(Problem {
                line,
                reason: reason.to_owned(),
            });
        }
    }

    fn book_held(
        &mut self,
        moment: Moment,
        label: IntervalLabel,
        reading: Option<Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let at = self.time_in_order(moment, out.layout)?;
        let current = HeldPower { at, reading };
        let Some(previous) = self.held.replace(current) else {
            return Ok(());
        };

        let (earlier, later) = if out.layout.descending {
            (current, previous)
        } else {
            (previous, current)
        };
        let power = match label {
            IntervalLabel::Start => earlier.reading,
            IntervalLabel::End => later.reading,
        };
        if let Some(power) = power
            && earlier.at < later.at
        {
            let amount = self.amount(&power, None, TimeSpan::new(earlier.at, later.at), out)?;
            self.add(amount, out);
        }
        Ok(())
    }

    /// Unix seconds of a moment. Of a time that the clock shows twice, the one that keeps the rows in order
    /// is meant.
    fn time_in_order(&self, moment: Moment, layout: &Layout) -> Result<i64, &'static str> {
        let descending = layout.descending;
        let [nearer, farther] = [descending, !descending].map(|is_second| match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) if layout.clock.is_skipped(local) => None,
            Moment::Local(local) => layout.clock.seconds(local, is_second),
        });
        let nearer = nearer.ok_or(NO_SUCH_TIME)?;

        let follows = |at: &i64| {
            self.held.is_none_or(|last| {
                if descending {
                    *at <= last.at
                } else {
                    *at >= last.at
                }
            })
        };
        std::iter::once(nearer)
            .chain(farther)
            .find(follows)
            .ok_or("with `hold`, the rows must be in order of time")
    }
}
