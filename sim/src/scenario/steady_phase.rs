//! Gives a generated case a last phase in which nothing changes. Random faults come every few seconds, and
//! would shake loose a cluster that is stuck.

use std::collections::BTreeSet;

use checkers::consensus::situation::MAX_SYNC_MS;

use super::RunSpec;
use crate::faults::plan::{star, tunnel};
use crate::faults::{Ending, Fault, LineProperty, Partition, Step};
use crate::support::rng::{PerMillion, Rng};

/// The length of the phase: the longest time limit of a promise, and time for restarts and orders that were
/// under way.
const STEADY_MS: u64 = 55_000;
/// A shorter case is meant to be quick, and would spend most of its time in the phase, so it gets none.
const MIN_DURATION_MS: u64 = 10_000;
/// The share of seeds that keep all of their faults. Together, these mostly leave a cluster to which nothing
/// is promised.
const KEEPS_ALL: PerMillion = PerMillion::percent(10);
/// The share of the other seeds in which lossy links and slow reads end. These affect every node, and weaken
/// or void the promises.
const SMOOTHS: PerMillion = PerMillion::percent(85);
/// The share of the seeds that cut links for the phase, because partial partitions are rare otherwise.
const CUTS_LINKS: PerMillion = PerMillion::percent(50);
/// The share of the other seeds in which a minority stands behind a tunnel with a small MTU, if the cluster
/// is large enough.
const HAS_TUNNEL: PerMillion = PerMillion::percent(40);

impl RunSpec {
    /// Keeps faults that are in force at the end for [`STEADY_MS`] more, with probes in place of the other
    /// clients. Most seeds keep only those of one node and the slow disks, so that the promises of progress
    /// apply.
    pub(crate) fn with_steady_phase(mut self) -> RunSpec {
        let from_ms = self.duration_ms;
        if from_ms < MIN_DURATION_MS {
            return self;
        }

        // `None` keeps the faults of all nodes.
        let rng = &mut Rng::fork(self.seed, "frozen cuts");
        let mut faulty = None;
        let mut first_steps = Vec::new();
        if !rng.chance(KEEPS_ALL) {
            let node = self
                .lastingly_faulty_node()
                .unwrap_or_else(|| rng.within(1..=self.nodes));
            first_steps = self.end_faults_except_of(node);
            faulty = Some(node);
        }
        self.prolong_faults(faulty);

        first_steps.extend(self.draw_link_faults(rng, faulty));
        if faulty.is_some() && rng.chance(SMOOTHS) {
            first_steps.push(Step::End(Ending::Smooth));
        }

        // A heal would end the star, and a cut would void its promise.
        if star::draw(self.seed, self.nodes, from_ms).is_some() {
            first_steps = vec![Step::End(Ending::Smooth)];
        }

        let position = self.steps.partition_point(|(at_ms, _)| *at_ms < from_ms);
        let first_steps = first_steps.into_iter().map(|step| (from_ms, step));
        self.steps.splice(position..position, first_steps);
        self.duration_ms += STEADY_MS;
        self.mix.probes_from_ms = Some(from_ms);
        self
    }

    /// Moves the final steps behind the phase. A fault that ends by itself has no such step, so it gets
    /// longer, if it is of the `faulty` node or that is `None`.
    fn prolong_faults(&mut self, faulty: Option<u64>) {
        let from_ms = self.duration_ms;
        for (at_ms, step) in &mut self.steps {
            if *at_ms >= from_ms {
                *at_ms += STEADY_MS;
                continue;
            }

            let is_kept = faulty.is_none_or(|node| step.nodes() == [node]);
            let Step::Inject(Fault::Pause { lasts_ms, .. } | Fault::UndiallableLeader { lasts_ms }) = step
            else {
                continue;
            };
            // The generator ends a pause a millisecond early.
            if is_kept && *at_ms + *lasts_ms + 1 >= from_ms {
                *lasts_ms = from_ms + STEADY_MS - *at_ms;
            }
        }
    }

    /// Cuts some links, or puts a minority behind a tunnel, or does neither.
    fn draw_link_faults(&self, rng: &mut Rng, faulty: Option<u64>) -> Vec<Step> {
        if self.nodes >= 3 && rng.chance(CUTS_LINKS) {
            let all =
                (1..=self.nodes).flat_map(|other| (1..other).map(move |node| Partition::Cut { node, other }));
            let mut cuts = Vec::from_iter(all.map(Step::from));
            rng.shuffle(&mut cuts);
            cuts.truncate(rng.within(1..=self.nodes - 1) as usize);
            return cuts;
        }

        if let Some(faulty) = faulty
            && self.nodes >= tunnel::MIN_NODES
            && rng.chance(HAS_TUNNEL)
        {
            return Vec::from_iter(tunnel::draw(rng, self.nodes, faulty));
        }
        Vec::new()
    }

    /// Whether probes write beside a slow disk. They test the promise of writes, which needs the default
    /// request timeout.
    pub(crate) fn probes_slow_disks(&self) -> bool {
        let Some(from_ms) = self.mix.probes_from_ms else {
            return false;
        };

        let mut slow = BTreeSet::new();
        for (at_ms, step) in &self.steps {
            match step.effect() {
                Step::Inject(Fault::LateDisk { node, .. }) => slow.insert(node),
                Step::End(Ending::QuickDisk { node }) if *at_ms <= from_ms => slow.remove(&node),
                _ => continue,
            };
        }
        !slow.is_empty()
    }

    /// A node that stays faulty anyway, or else one that loses large packets.
    fn lastingly_faulty_node(&self) -> Option<u64> {
        let damaged = self.steps.iter().find_map(|(_, step)| step.damages());
        let behind_mtu = self.steps.iter().find_map(|(_, step)| match step {
            Step::Inject(Fault::Line {
                node,
                property: LineProperty::Mtu,
                ..
            }) => Some(*node),
            _ => None,
        });
        damaged.or(self.corrupt.keys().next().copied()).or(behind_mtu)
    }

    /// The steps that leave only the faults of one node, and the disks that are not too slow for the promise
    /// of writes.
    fn end_faults_except_of(&self, faulty: u64) -> Vec<Step> {
        let end = self.steps.partition_point(|(at_ms, _)| *at_ms < self.duration_ms);
        let (during, at_end) = self.steps.split_at(end);

        let may_stay_slow = |node: u64| {
            let since_quick = during.iter().rev().map(|(_, step)| step);
            let mut since_quick =
                since_quick.take_while(|step| **step != Step::End(Ending::QuickDisk { node }));
            !since_quick.any(|step| match *step {
                Step::Inject(Fault::LateDisk { node: slow, sync_ms }) => {
                    slow == node && sync_ms > MAX_SYNC_MS
                }
                Step::Inject(Fault::HangDisk { node: hung }) => hung == node,
                _ => false,
            })
        };

        let ends_now = |step: &&Step| match step {
            Step::End(Ending::QuickDisk { node }) => *node != faulty && !may_stay_slow(*node),
            // A node with a full disk would stop and start again and again, and each start is a change.
            Step::End(Ending::FreeDisk { .. }) => true,
            // Healing has ended these.
            Step::End(Ending::HealOne(_)) => false,
            _ => step.is_ending() && step.nodes() != [faulty],
        };
        let mut steps = Vec::from_iter(at_end.iter().map(|(_, step)| step).filter(ends_now).cloned());

        // A node with a damaged disk would keep restarting too, so it stays down.
        let is_damaged = during.iter().any(|(_, step)| step.damages() == Some(faulty));
        if is_damaged {
            steps.push(Step::Inject(Fault::crash(faulty, None)));
        }
        steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_case_has_no_steady_phase() {
        let short = RunSpec::of_seed(1, 5, 9_000);
        assert_eq!(short.clone().with_steady_phase(), short);
        let longer = RunSpec::of_seed(1, 5, 10_000).with_steady_phase();
        assert_eq!(longer.duration_ms, 65_000);
    }

    #[test]
    fn no_fault_begins_or_is_ended_in_the_steady_phase_and_the_case_round_trips() {
        let mut with_cuts = 0;
        let mut healed = 0;
        let mut smooth = 0;
        let mut tunnels = 0;
        for seed in 0..50 {
            let before = RunSpec::of_seed(seed, RunSpec::founders(seed), 30_000);
            let case = before.clone().with_steady_phase();
            let steps = case.plan().steps;
            assert!(steps.is_sorted_by_key(|(at_ms, _)| *at_ms));
            assert!(
                steps
                    .iter()
                    .all(|(at_ms, _)| !(30_001..case.duration_ms).contains(at_ms))
            );
            let added = steps.iter().filter(|(at_ms, _)| *at_ms == 30_000).count();
            assert_eq!(steps.len(), before.plan().steps.len() + added, "seed {seed}");
            let is_cut = |(at_ms, step): &(u64, Step)| {
                *at_ms == 30_000 && matches!(step, Step::Inject(Fault::Partition(Partition::Cut { .. })))
            };
            with_cuts += usize::from(steps.iter().any(is_cut));
            for (_, step) in &steps {
                if let Step::Inject(Fault::TunnelMtu { side: site, .. }) = step {
                    assert!(
                        site.len() >= 2 && 2 * (site.len() as u64) < case.nodes,
                        "seed {seed}"
                    );
                    tunnels += 1;
                }
            }
            healed += usize::from(steps.contains(&(30_000, Step::End(Ending::Heal))));
            smooth += usize::from(steps.contains(&(30_000, Step::End(Ending::Smooth))));
            assert_eq!(RunSpec::parse("case.toml", &case.to_toml()), Ok(case));
        }
        // At least a third of the seeds must test a lasting partial partition.
        assert!((17..35).contains(&with_cuts), "{with_cuts}");
        assert!((4..15).contains(&tunnels), "{tunnels}");
        assert!((35..50).contains(&healed), "{healed}");
        assert!((30..healed).contains(&smooth), "{smooth}");
    }

    #[test]
    fn a_slow_disk_matters_to_the_probes_unless_it_has_recovered_when_they_begin() {
        for (recovers_ms, expected) in [(5_000, false), (5_001, true)] {
            let mut case = RunSpec {
                steps: vec![
                    (
                        1_000,
                        Step::Inject(Fault::LateDisk {
                            node: 2,
                            sync_ms: 700,
                        }),
                    ),
                    (recovers_ms, Step::End(Ending::QuickDisk { node: 2 })),
                ],
                ..RunSpec::default()
            };
            assert!(!case.probes_slow_disks());
            case.mix.probes_from_ms = Some(5_000);
            assert_eq!(case.probes_slow_disks(), expected);
        }
    }
}
