//! A plan's steps as a list of faults, each with its own length, which is how people write and shrink them.

use super::Fault;
use super::description::End;
use super::duration::duration;
use super::syntax::TimedFault;

/// Pairs each fault with the step that ends it. This is the inverse of [`super::syntax::steps`], except that
/// each partition then ends by itself instead of with a `heal`. An ending step that ends nothing stays.
pub(crate) fn faults(steps: &[(u64, Fault)]) -> Vec<TimedFault> {
    let mut faults: Vec<TimedFault> = Vec::new();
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
        if !has_ended_one || *step == Fault::Smooth {
            faults.push(TimedFault::beginning(*at_ms, step));
        }
    }
    faults
}

impl TimedFault {
    fn beginning(at_ms: u64, step: &Fault) -> Self {
        let (fault, until_ms) = match step {
            // This is how overlapping isolations become steps.
            Fault::OnLeader(inner, Some(ms)) if **inner == Fault::IsolateLeader => {
                (Fault::IsolateLeader, Some(at_ms + ms))
            }
            _ => (step.clone(), None),
        };
        TimedFault {
            at_ms,
            fault,
            until_ms,
        }
    }

    /// Ends this fault if the step does. Returns whether that is all that the step is for.
    fn end_by(&mut self, step: &Fault, at_ms: u64) -> bool {
        if let End::HealedOrAfter { ms, .. } = self.fault.how_it_ends() {
            let is_cut_short = *step == Fault::Heal && at_ms < self.at_ms + ms;
            if is_cut_short {
                *self = self.lasting(at_ms - self.at_ms);
            }
            return is_cut_short;
        }

        let is_in_force = self.until_ms.is_none() && !self.fault.is_ending();
        let is_ended = is_in_force && step.undoes(&self.fault);
        // A replaced setting must not apply again if the one that replaced it is removed or shortened.
        if is_ended || (is_in_force && step.replaces(&self.fault)) {
            self.until_ms = Some(at_ms);
        }
        is_ended
    }

    /// How long the fault is in force if all faults end at `end_ms`. Returns `None` if it has no length that a
    /// scenario could set.
    pub(crate) fn length_ms(&self, end_ms: u64) -> Option<u64> {
        let effect = self.fault.effect();
        let given_ms = match self.fault {
            Fault::OnLeader(_, Some(ms)) => Some(ms),
            _ => self.until_ms.map(|until_ms| until_ms - self.at_ms),
        };
        if let Some(ms) = given_ms.or(effect.lasts()) {
            return Some(ms);
        }

        // Nothing sets a clock back at the end, so a `for` would add a second jump.
        let lasts_to_end =
            effect.undone_by().is_some() && !effect.is_ending() && !matches!(effect, Fault::Clock(..));
        lasts_to_end.then_some(end_ms.saturating_sub(self.at_ms))
    }

    /// The same fault with another [length](TimedFault::length_ms).
    pub(crate) fn lasting(&self, length_ms: u64) -> Self {
        let mut changed = self.clone();
        if let Some(built_in_ms) = changed.fault.built_in_ms() {
            *built_in_ms = length_ms;
        } else if let Fault::OnLeader(_, lasts_ms) = &mut changed.fault {
            *lasts_ms = Some(length_ms);
        } else {
            changed.until_ms = Some(self.at_ms + length_ms);
        }
        changed
    }

    /// Formats it as an entry of a scenario file, without the `[[fault]]` header.
    pub(crate) fn to_toml(&self) -> String {
        let mut text = self.fault.to_step(self.at_ms);
        if let Some(until_ms) = self.until_ms {
            text += &format!("for = \"{}\"\n", duration(until_ms - self.at_ms));
        }
        text
    }
}

impl Fault {
    /// The field that [`Fault::lasts`] reads.
    fn built_in_ms(&mut self) -> Option<&mut u64> {
        match self {
            Fault::Pause(_, ms)
            | Fault::BlinkLeader(ms)
            | Fault::HangLeader(ms)
            | Fault::StallFollowers(ms)
            | Fault::RestartFollower(ms)
            | Fault::StrandLeader(ms)
            | Fault::CornerLeader(ms)
            | Fault::UndiallableLeader(ms) => Some(ms),
            Fault::OnLeader(fault, _) => fault.built_in_ms(),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::syntax::tests::examples;

    #[test]
    fn each_fault_gets_the_first_step_that_ends_it() {
        let kill = Fault::crash(1, None);
        let steps = [
            (10, Fault::Ring),
            (20, kill.clone()),
            (25, Fault::CornerLeader(500)),
            (30, Fault::Cut(1, 2)),
            (40, Fault::Heal),
            (50, Fault::Start(1)),
            (60, Fault::Heal),
            (70, kill.clone()),
        ];

        let listed = faults(&steps).into_iter();
        assert_eq!(
            Vec::from_iter(listed.map(|timed| (timed.length_ms(100), timed.fault))),
            [
                (Some(30), Fault::Ring),
                (Some(30), kill.clone()),
                (Some(15), Fault::CornerLeader(15)),
                (Some(10), Fault::Cut(1, 2)),
                (None, Fault::Heal),
                (Some(30), kill),
            ]
        );
    }

    #[test]
    fn a_setting_ends_when_another_replaces_it() {
        let steps = [
            (10, Fault::LateDisk(1, 50)),
            (20, Fault::LateDisk(1, 900)),
            (30, Fault::LateDisk(1, 50)),
            (90, Fault::SlowDisk(1, false)),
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
            let timed = TimedFault::beginning(1_000, &fault);
            if timed.length_ms(9_000).is_some() {
                let shorter = timed.lasting(7);
                assert_eq!(shorter.length_ms(9_000), Some(7), "{name}");
                assert_eq!(shorter.to_toml().matches("for = ").count(), 1, "{name}");
            }
        }
    }
}
