//! Gives a generated case a last phase in which nothing changes. Random faults come every few seconds, and would shake loose a cluster
//! that is stuck.

use super::RunSpec;
use crate::faults::Fault;
use crate::support::rng::{PerMillion, Rng};

/// The length of the phase: the longest time limit of a promise, and time for restarts and orders that were under way.
const FROZEN_MS: u64 = 45_000;
/// A shorter case is meant to be quick, and would spend most of its time in the phase, so it gets none.
const MIN_DURATION_MS: u64 = 10_000;

impl RunSpec {
    /// Keeps the faults that are in force at the end for [`FROZEN_MS`] more, with probes in place of the other clients. Half of the seeds
    /// also cut a few links then, because partial partitions are rare otherwise.
    pub(crate) fn with_frozen_phase(mut self) -> RunSpec {
        let from_ms = self.duration_ms;
        if from_ms < MIN_DURATION_MS {
            return self;
        }
        for (at_ms, fault) in &mut self.steps {
            if *at_ms >= from_ms {
                *at_ms += FROZEN_MS;
            } else if let Fault::Pause(_, ms) | Fault::UndiallableLeader(ms) = fault
                // The generator ends a pause a millisecond early.
                && *at_ms + *ms + 1 >= from_ms
            {
                *ms = from_ms + FROZEN_MS - *at_ms;
            }
        }
        let rng = &mut Rng::fork(self.seed, "frozen cuts");
        if self.nodes >= 3 && rng.chance(PerMillion::percent(50)) {
            let mut links =
                Vec::from_iter((1..=self.nodes).flat_map(|b| (1..b).map(move |a| Fault::Cut(a, b))));
            rng.shuffle(&mut links);
            links.truncate(rng.within(1..=self.nodes - 1) as usize);
            let position = self.steps.partition_point(|(at_ms, _)| *at_ms < from_ms);
            let cuts = links.into_iter().map(|cut| (from_ms, cut));
            self.steps.splice(position..position, cuts);
        }
        self.duration_ms += FROZEN_MS;
        self.mix.probes_from_ms = Some(from_ms);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_case_has_no_frozen_phase() {
        let short = RunSpec::of_seed(1, 5, 9_000);
        assert_eq!(short.clone().with_frozen_phase(), short);
        let longer = RunSpec::of_seed(1, 5, 10_000).with_frozen_phase();
        assert_eq!(longer.duration_ms, 55_000);
    }

    #[test]
    fn no_fault_begins_or_is_ended_in_the_frozen_phase_and_the_case_round_trips() {
        let mut with_cuts = 0;
        for seed in 0..50 {
            let before = RunSpec::of_seed(seed, RunSpec::founders(seed), 30_000);
            let case = before.clone().with_frozen_phase();
            let steps = case.plan().steps;
            assert!(steps.is_sorted_by_key(|(at_ms, _)| *at_ms));
            assert!(
                steps
                    .iter()
                    .all(|(at_ms, _)| !(30_001..case.duration_ms).contains(at_ms))
            );
            let added = steps.iter().filter(|(at_ms, _)| *at_ms == 30_000).count();
            assert_eq!(steps.len(), before.plan().steps.len() + added, "seed {seed}");
            with_cuts += usize::from(added > 0);
            assert_eq!(RunSpec::parse("case.toml", &case.to_toml()), Ok(case));
        }
        assert!((10..40).contains(&with_cuts), "{with_cuts}");
    }
}
