//! Power that is logged whenever it changes, and holds from one row to the next.

use super::{NEVER, Output, Reading, Register};
use crate::base::error::Problem;
use crate::base::timestamp::{IntervalLabel, Moment};
use crate::table::stamp::Stamp;

impl Register {
    /// Books the time since the last row. A row without a `reading` begins a gap, and the last row has no duration.
    #[inline(never)]
    pub(crate) fn hold(
        &mut self,
        line: u64,
        stamp: Stamp,
        reading: Option<Reading>,
        out: &mut Output<'_, '_, '_>,
    ) {
        if let Stamp::One(moment, label) = stamp
            && let Err(reason) = self.book_held((moment, label), reading, out)
        {
            out.report.problem(Problem {
                line,
                reason: reason.to_owned(),
            });
        }
    }

    fn book_held(
        &mut self,
        (moment, label): (Moment, IntervalLabel),
        reading: Option<Reading>,
        out: &mut Output<'_, '_, '_>,
    ) -> Result<(), &'static str> {
        let clock = &out.layout.clock;
        let descending = out.layout.descending;
        // Of a time that the clock shows twice, the one that keeps the rows in order is meant.
        let times = [descending, !descending].map(|is_second| match moment {
            Moment::Exact(seconds) => Some(seconds),
            Moment::Local(local) => clock
                .seconds(local, is_second)
                .filter(|_| !clock.is_skipped(local)),
        });
        times[0].ok_or(NEVER)?;
        let follows = |at: &i64| {
            self.held
                .is_none_or(|(last, _)| if descending { *at <= last } else { *at >= last })
        };
        let now = (
            times
                .into_iter()
                .flatten()
                .find(follows)
                .ok_or("with `hold`, the rows must be in order of time")?,
            reading,
        );
        let Some(before) = self.held.replace(now) else {
            return Ok(());
        };
        let (earlier, later) = if descending { (now, before) } else { (before, now) };
        let power = if label == IntervalLabel::Start {
            earlier.1
        } else {
            later.1
        };
        if let Some(power) = power.filter(|_| earlier.0 < later.0) {
            let amount = self.amount(&power, None, (earlier.0, later.0), out)?;
            self.add(amount, out);
        }
        Ok(())
    }
}
