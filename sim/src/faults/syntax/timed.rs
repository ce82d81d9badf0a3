//! Puts faults and the steps that undo them in time order.

use crate::faults::in_force::InForce;
use crate::faults::{Fault, Step};

/// A step with its time, and the time at which it is undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TimedStep {
    /// The start in virtual milliseconds.
    pub at_ms: u64,
    pub step: Step,
    /// The time at which the fault is undone, if it is.
    pub until_ms: Option<u64>,
}

/// Returns the faults and the steps that undo them, in time order. If two overlapping faults have the same
/// effect on a node, it is undone when the later one ends. A setting that a shorter one replaced is repeated
/// when that one ends.
pub(crate) fn steps(timed: &[TimedStep]) -> Vec<(u64, Step)> {
    let mut listed = Vec::from_iter(timed);
    listed.sort_by_key(|timed| timed.at_ms);

    let mut steps = Vec::new();
    let mut in_force = InForce::default();
    for next in listed {
        // Ends at the same time come after this fault, so that one which continues another leaves no gap.
        while let Some(end_ms) = in_force.next_end_ms()
            && end_ms < next.at_ms
        {
            steps.extend(in_force.end_due(end_ms).into_iter().map(|step| (end_ms, step)));
        }

        let step = next.with_own_end(timed);
        if step.is_ending() && next.until_ms.is_none() {
            in_force.forget(&step);
        } else {
            in_force.begin(&step, next.until_ms);
        }
        steps.push((next.at_ms, step));
    }

    while let Some(end_ms) = in_force.next_end_ms() {
        steps.extend(in_force.end_due(end_ms).into_iter().map(|step| (end_ms, step)));
    }
    steps
}

impl TimedStep {
    /// Returns the step. Overlapping isolations of the leader may hit different nodes, which an ending step
    /// couldn't tell apart, so each of them carries its own duration.
    fn with_own_end(&self, all: &[TimedStep]) -> Step {
        let (Step::Inject(Fault::IsolateLeader), Some(until_ms)) = (&self.step, self.until_ms) else {
            return self.step.clone();
        };

        let overlapping = all.iter().filter(|other| {
            other.step == self.step
                && other.at_ms <= until_ms
                && other.until_ms.is_none_or(|ms| ms >= self.at_ms)
        });
        match overlapping.count() {
            0 | 1 => self.step.clone(),
            _ => Step::OnLeader {
                step: Box::new(Fault::IsolateLeader.into()),
                lasts_ms: Some(until_ms.saturating_sub(self.at_ms)),
            },
        }
    }
}
