//! Turns a counter's readings into the energy between them, by the same rules as live readings.

use counter::{Counter, Event, Link, Reading};

use crate::base::decision::Reason;
use crate::base::energy::Energy;
use crate::output::report::Report;

/// What a counter added between two readings, and their tags.
pub(crate) struct Advance<T> {
    pub(crate) span: (i64, i64),
    pub(crate) energy: Energy,
    pub(crate) tags: [T; 2],
}

pub(crate) struct Advances<T>(Counter<T>);

impl<T: Copy> Default for Advances<T> {
    fn default() -> Self {
        Self(Counter::new(None))
    }
}

impl<T: Copy> Advances<T> {
    /// Takes a reading that is later than all before.
    pub(crate) fn push(&mut self, seconds: i64, shown: Energy, tag: T, report: &mut Report) {
        let what = match self.0.push(Reading::new(seconds * 1_000, shown.0, tag)) {
            Some(Event::Returned | Event::SteppedBack) => "counter readings that drop and come back",
            Some(Event::RanAhead) => "counter readings that run ahead",
            _ => return,
        };
        report.skip(
            Reason::Known,
            what,
            "a counter gives only its advance between resets",
        );
    }

    /// Removes the advances that no later reading can change.
    pub(crate) fn settled(&mut self, report: &mut Report) -> Vec<Advance<T>> {
        let advances = between(self.0.settled(), report);
        self.0.forget_until(i64::MAX);
        advances
    }

    pub(crate) fn finish(self, report: &mut Report) -> Vec<Advance<T>> {
        between(self.0.accepted(), report)
    }
}

fn between<T: Copy>(readings: &[Reading<T>], report: &mut Report) -> Vec<Advance<T>> {
    let mut advances = Vec::with_capacity(readings.len());
    for (earlier, later) in readings.iter().zip(readings.iter().skip(1)) {
        match later.link {
            Link::Start => report.began_anew += 1,
            _ => advances.push(Advance {
                span: (earlier.time_ms / 1_000, later.time_ms / 1_000),
                energy: Energy(later.value - earlier.value),
                tags: [earlier.tag, later.tag],
            }),
        }
    }
    advances
}
