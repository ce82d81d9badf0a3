//! A plan's steps as a list of faults, each with its own length, which is how people write and shrink them.

use super::description::End;
use super::duration::duration;
use super::syntax::TimedStep;
use super::{Ending, Fault, Step};

/// Pairs each fault with the step that ends it. This is the inverse of [`super::syntax::steps`], except that
/// each partition then ends by itself instead of with a `heal`. An ending step that ends nothing stays.
pub(crate) fn faults(steps: &[(u64, Step)]) -> Vec<TimedStep> {
    let mut faults: Vec<TimedStep> = Vec::new();
    for (at_ms, step) in steps {
        let mut has_ended_one = false;
        for earlier in &mut faults {
            if earlier.end_by(step, *at_ms) {
                has_ended_one = true;
                if !step.ends_overlapping() {
                    break;
                }
            }
        }

        // `smooth` also mends the links that `rough` has spoilt.
        if !has_ended_one || *step == Step::End(Ending::Smooth) {
            faults.push(TimedStep::beginning(*at_ms, step));
        }
    }
    faults
}

impl TimedStep {
    fn beginning(at_ms: u64, step: &Step) -> Self {
        let (step, until_ms) = match step {
            // This is how overlapping isolations become steps.
            Step::OnLeader {
                step: inner,
                lasts_ms: Some(ms),
            } if **inner == Step::Inject(Fault::IsolateLeader) => {
                (Step::Inject(Fault::IsolateLeader), Some(at_ms + ms))
            }
            _ => (step.clone(), None),
        };
        TimedStep {
            at_ms,
            step,
            until_ms,
        }
    }

    /// Ends this fault if the step does. Returns whether that is all that the step is for.
    fn end_by(&mut self, step: &Step, at_ms: u64) -> bool {
        if let End::HealedOrAfter { ms, .. } = self.step.how_it_ends() {
            let is_cut_short = *step == Step::End(Ending::Heal) && at_ms < self.at_ms + ms;
            if is_cut_short {
                *self = self.lasting(at_ms - self.at_ms);
            }
            return is_cut_short;
        }

        let is_in_force = self.until_ms.is_none() && !self.step.is_ending();
        let is_ended = is_in_force && step.undoes(&self.step);
        // A replaced setting must not apply again if the one that replaced it is removed or shortened.
        if is_ended || (is_in_force && step.replaces(&self.step)) {
            self.until_ms = Some(at_ms);
        }
        is_ended
    }

    /// How long the fault is in force if all faults end at `end_ms`. Returns `None` if it has no length that a
    /// scenario could set.
    pub(crate) fn length_ms(&self, end_ms: u64) -> Option<u64> {
        let effect = self.step.effect();
        let given_ms = match self.step {
            Step::OnLeader {
                lasts_ms: Some(ms), ..
            } => Some(ms),
            _ => self.until_ms.map(|until_ms| until_ms - self.at_ms),
        };
        if let Some(ms) = given_ms.or(effect.lasts()) {
            return Some(ms);
        }

        // Nothing sets a clock back at the end, so a `for` would add a second jump.
        let lasts_to_end = effect.undone_by().is_some()
            && !effect.is_ending()
            && !matches!(effect, Step::Inject(Fault::Clock { .. }));
        lasts_to_end.then_some(end_ms.saturating_sub(self.at_ms))
    }

    /// The same fault with another [length](TimedStep::length_ms).
    pub(crate) fn lasting(&self, length_ms: u64) -> Self {
        let mut changed = self.clone();
        if let Some(built_in_ms) = changed.step.built_in_ms() {
            *built_in_ms = length_ms;
        } else if let Step::OnLeader { lasts_ms, .. } = &mut changed.step {
            *lasts_ms = Some(length_ms);
        } else {
            changed.until_ms = Some(self.at_ms + length_ms);
        }
        changed
    }

    /// Formats it as an entry of a scenario file, without the `[[fault]]` header.
    pub(crate) fn to_toml(&self) -> String {
        let mut text = self.step.to_toml(self.at_ms);
        if let Some(until_ms) = self.until_ms {
            text += &format!("for = \"{}\"\n", duration(until_ms - self.at_ms));
        }
        text
    }
}

impl<N> Step<N> {
    /// The field that [`Step::lasts`] reads.
    fn built_in_ms(&mut self) -> Option<&mut u64> {
        match self {
            Step::Inject(
                Fault::Pause { lasts_ms, .. }
                | Fault::BlinkLeader { lasts_ms }
                | Fault::HangLeader { lasts_ms }
                | Fault::StallFollowers { lasts_ms }
                | Fault::RestartFollower { lasts_ms }
                | Fault::StrandLeader { lasts_ms }
                | Fault::CornerLeader { lasts_ms }
                | Fault::UndiallableLeader { lasts_ms },
            ) => Some(lasts_ms),
            Step::OnLeader { step, .. } => step.built_in_ms(),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Partition;
    use crate::faults::syntax::tests::examples;

    #[test]
    fn each_fault_gets_the_first_step_that_ends_it() {
        let kill = Step::Inject(Fault::crash(1, None));
        let steps = [
            (10, Step::from(Partition::Ring)),
            (20, kill.clone()),
            (25, Step::Inject(Fault::CornerLeader { lasts_ms: 500 })),
            (30, Step::from(Partition::Cut { node: 1, other: 2 })),
            (40, Step::End(Ending::Heal)),
            (50, Step::End(Ending::Start { node: 1 })),
            (60, Step::End(Ending::Heal)),
            (70, kill.clone()),
        ];

        let listed = faults(&steps).into_iter();
        assert_eq!(
            Vec::from_iter(listed.map(|timed| (timed.length_ms(100), timed.step))),
            [
                (Some(30), Step::from(Partition::Ring)),
                (Some(30), kill.clone()),
                (Some(15), Step::Inject(Fault::CornerLeader { lasts_ms: 15 })),
                (Some(10), Step::from(Partition::Cut { node: 1, other: 2 })),
                (None, Step::End(Ending::Heal)),
                (Some(30), kill),
            ]
        );
    }

    #[test]
    fn a_setting_ends_when_another_replaces_it() {
        let steps = [
            (10, Step::Inject(Fault::LateDisk { node: 1, sync_ms: 50 })),
            (
                20,
                Step::Inject(Fault::LateDisk {
                    node: 1,
                    sync_ms: 900,
                }),
            ),
            (30, Step::Inject(Fault::LateDisk { node: 1, sync_ms: 50 })),
            (90, Step::End(Ending::QuickDisk { node: 1 })),
        ];
        let listed = faults(&steps);
        assert_eq!(
            Vec::from_iter(listed.iter().filter_map(|timed| timed.until_ms)),
            [20, 30, 90]
        );
        assert_eq!(crate::faults::syntax::steps(&listed), steps);
    }

    #[test]
    fn every_fault_with_a_length_takes_another() {
        for (name, fault) in examples() {
            let timed = TimedStep::beginning(1_000, &fault);
            if timed.length_ms(9_000).is_some() {
                let shorter = timed.lasting(7);
                assert_eq!(shorter.length_ms(9_000), Some(7), "{name}");
                assert_eq!(shorter.to_toml().matches("for = ").count(), 1, "{name}");
            }
        }
    }
}
