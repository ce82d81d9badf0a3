//! Measures the waits that a deadline can limit. The expectations and the report's availability both take
//! their figures from here.
//!
//! - No measurement knows the limit with which it will be compared.
//! - A wait counts if it began before the faults ended, and then counts in full.

mod catch_up;
mod certificates;
mod final_seals;
mod leader;
pub(super) mod outage;
mod responses;
pub(super) mod sidelined;
mod values;
mod writes;

use std::cmp::Reverse;

use checkers::wording::list;

pub(super) use self::catch_up::catch_up;
pub(super) use self::certificates::{block_waits, certificates, certified_index, first_certified_ms};
pub(super) use self::final_seals::final_seals;
pub(super) use self::leader::{leader, longest_without_leader};
use self::outage::injected_steps;
pub(super) use self::responses::responses;
pub(super) use self::values::value_waits;
pub(super) use self::writes::writes;
use crate::faults::moments::Moments;
use crate::faults::timeline::Event;
use crate::report::availability::Wait;
use crate::report::latency::{POLL_INTERVAL_MS, polled_bound_ms};

/// What is known about the length of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bounds {
    pub(super) from_ms: u64,
    pub(super) min_ms: u64,
    pub(super) end: End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The wait lasted at most this many milliseconds.
    Within(u64),
    /// It was still going on when it could no longer be observed.
    Unseen,
    /// What was awaited can't come any more.
    Never,
}

impl From<Wait> for Bounds {
    fn from(wait: Wait) -> Self {
        Bounds {
            from_ms: wait.from_ms,
            min_ms: wait.ms,
            end: if wait.ongoing {
                End::Unseen
            } else {
                End::Within(wait.ms)
            },
        }
    }
}

impl Bounds {
    /// The figure that reports give: the upper bound, if there is one.
    pub(super) fn figure(self) -> Wait {
        match self.end {
            End::Within(max_ms) => Wait::between(self.from_ms, self.from_ms + max_ms, false),
            End::Unseen | End::Never => Wait::between(self.from_ms, self.from_ms + self.min_ms, true),
        }
    }

    /// Widens the bounds of a wait that was seen by polling real processes.
    fn polled(self) -> Self {
        Bounds {
            from_ms: self.from_ms,
            min_ms: self.min_ms.saturating_sub(POLL_INTERVAL_MS),
            end: match self.end {
                End::Within(seen_ms) => End::Within(polled_bound_ms(seen_ms)),
                open => open,
            },
        }
    }

    /// The bounds of the longest of several waits, which begin with those of the first that has the highest
    /// figure.
    fn longest(waits: &[Bounds]) -> Option<Bounds> {
        if let Some(endless) = waits.iter().find(|wait| wait.end == End::Never) {
            return Some(*endless);
        }

        let min_ms = waits.iter().map(|wait| wait.min_ms).max()?;
        let longest = waits.iter().min_by_key(|wait| Reverse(wait.figure().ms))?;
        Some(Bounds { min_ms, ..*longest })
    }
}

/// The longest wait of one kind in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Measurement {
    pub(super) wait: Bounds,
    /// The subject of a sentence about the wait, such as "the longest wait for a certificate".
    pub(super) name: String,
    /// What was examined, or what ended the wait.
    pub(super) detail: String,
    /// Why even a short wait doesn't show that a limit was kept.
    pub(super) inconclusive: Option<String>,
}

/// A measurement, or why nothing was awaited.
pub(super) type Measured = Result<Measurement, String>;

impl Measurement {
    /// The same measurement, if polls of real processes made it.
    pub(super) fn polled_if(mut self, is_real: bool) -> Self {
        if is_real {
            self.wait = self.wait.polled();
            self.detail += &format!("; the nodes were polled every {POLL_INTERVAL_MS} ms");
        }
        self
    }
}

/// A wait without a known end may have outlasted the longest one, which makes that inconclusive.
fn unfinished(waits: &[Bounds]) -> Option<String> {
    let has_unfinished = waits.iter().any(|wait| wait.end == End::Unseen);
    has_unfinished.then(|| "the end of a shorter wait was not seen".to_owned())
}

/// When the run ended.
fn last_ms(events: &[Event]) -> u64 {
    events.last().map_or(0, |event| event.at_ms)
}

/// Names the fault steps at one time.
fn describe_step(events: &[Event], at_ms: u64) -> String {
    let steps = injected_steps(events, at_ms + 1);
    let simultaneous = steps.iter().filter(|step| step.at_ms == at_ms);
    let causes = simultaneous.map(|step| &step.description);
    format!(
        "the step at {} ({})",
        Moments::of(events).as_written(at_ms),
        list(causes)
    )
}

#[cfg(test)]
mod tests;
