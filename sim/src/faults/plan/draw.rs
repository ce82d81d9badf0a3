//! Draws a seed's plan: the basic classes of faults, and then those of the other generators.

use super::class::Bounds;
use super::{Plan, admin_orders, degraded, disks, extra_classes, sites};
use crate::faults::{Ending, Fault, Loss, Partition};
use crate::support::rng::{PerMillion, Rng};

/// The fault classes that a seed enables (swarm testing). Each has probability one half, except
/// `all_at_once`.
#[derive(Clone, Copy, Debug)]
struct Swarm {
    partitions: bool,
    one_way: bool,
    resets: bool,
    crashes: bool,
    all_at_once: bool,
    pauses: bool,
    sync_errors: bool,
    slow_disks: bool,
    clocks: bool,
}

impl Swarm {
    fn draw(rng: &mut Rng) -> Self {
        let mut half = || rng.chance(PerMillion::percent(50));
        Swarm {
            partitions: half(),
            one_way: half(),
            resets: half(),
            crashes: half(),
            all_at_once: half() && half() && half(),
            pauses: half(),
            sync_errors: half(),
            slow_disks: half(),
            clocks: half(),
        }
    }
}

impl Plan {
    /// Draws a plan for nodes 1 to `nodes`, with faults from 3 s until `end_ms`.
    ///
    /// Every plan has at least one partition that leaves a majority connected and later heals, and at least
    /// one crash. The seed's enabled fault classes add the rest. If the plan has a [`Fault::CornerLeader`],
    /// that may be its only partition.
    pub(crate) fn draw(seed: u64, nodes: u64, end_ms: u64) -> Self {
        let rng = &mut Rng::fork(seed, "faults");
        let swarm = Swarm::draw(rng);
        let mut plan = Plan {
            steps: Vec::new(),
            quiet_from_ms: end_ms,
        };
        let bounds = Bounds::new(nodes, end_ms);
        let span_ms = end_ms - bounds.start_ms;

        let partitions = if swarm.partitions { 1 + span_ms / 10_000 } else { 1 };
        for _ in 0..partitions {
            plan.add_partition(rng, swarm, bounds);
        }

        let crashes = if swarm.crashes { 1 + span_ms / 12_000 } else { 1 };
        for _ in 0..crashes {
            let at = bounds.draw_time(rng);
            let node = bounds.draw_node(rng);
            let restarted = bounds.draw_after(rng, at, 0..=10_000);
            plan.add_crash(rng, node, at, restarted);
        }

        if swarm.all_at_once {
            let at = bounds.draw_time(rng);
            for node in 1..=nodes {
                let restarted = bounds.draw_after(rng, at, 0..=3_000);
                plan.add_crash(rng, node, at, restarted);
            }
        }

        let rounds = (bounds.last_ms - bounds.start_ms) / 5_000 + 1;
        for _ in 0..rounds {
            plan.add_small_faults(rng, swarm, bounds);
        }
        if swarm.sync_errors {
            plan.add_sync_errors(rng, bounds);
        }

        extra_classes::add_to(&mut plan, seed, bounds);
        plan.finish(nodes);
        plan
    }

    /// Adds at most one reset, pause, slow disk and clock jump. A time is drawn for each, even if the seed
    /// doesn't enable its class.
    fn add_small_faults(&mut self, rng: &mut Rng, swarm: Swarm, bounds: Bounds) {
        let at = bounds.draw_time(rng);
        if swarm.resets {
            let a = bounds.draw_node(rng);
            let b = bounds.draw_node(rng);
            if a != b {
                self.add(at, Fault::Reset { node: a, other: b });
            }
        }

        let at = bounds.draw_time(rng);
        if swarm.pauses {
            let longest = *rng.pick(&[1_000, 5_000, 20_000]);
            let ms = rng.within(100..=longest).min(bounds.last_ms - at);
            let node = bounds.draw_node(rng);
            self.add(at, Fault::Pause { node, lasts_ms: ms });
        }

        let at = bounds.draw_time(rng);
        if swarm.slow_disks {
            let node = bounds.draw_node(rng);
            let until = rng.within(at..=bounds.last_ms);
            self.add(at, Fault::SlowDisk { node });
            self.add(until, Ending::QuickDisk { node });
        }

        let at = bounds.draw_time(rng);
        if swarm.clocks {
            // The clock jumps by up to an hour, forwards or backwards.
            let ms = i64::try_from(rng.below(7_200_000)).unwrap_or(0) - 3_600_000;
            let node = bounds.draw_node(rng);
            self.add(at, Fault::Clock { node, by_ms: ms });
        }
    }

    fn add_sync_errors(&mut self, rng: &mut Rng, bounds: Bounds) {
        for _ in 0..rng.within(1..=3) {
            let node = bounds.draw_node(rng);
            let at = bounds.draw_time(rng);
            let fault = match rng.below(2) {
                0 => Fault::FailSync { node },
                _ => Fault::FailFileSync { node },
            };
            self.add(at, fault);
        }
    }

    /// Adds a partition, and the step that heals it.
    fn add_partition(&mut self, rng: &mut Rng, swarm: Swarm, bounds: Bounds) {
        let at = bounds.draw_time(rng);
        let peers = bounds.nodes.saturating_sub(1).max(1);
        let fault = match rng.below(4) {
            0 if swarm.one_way => {
                let from = bounds.draw_node(rng);
                let distance = rng.within(1..=peers);
                let to = 1 + (from - 1 + distance) % bounds.nodes;
                Fault::Partition(Partition::OneWay { from, to })
            }
            1 => Fault::IsolateLeader,
            _ => {
                let mut ids: Vec<u64> = (1..=bounds.nodes).collect();
                rng.shuffle(&mut ids);
                let minority = rng.within(1..=peers / 2);
                ids.truncate(usize::try_from(minority).unwrap_or(1));
                let side = ids.into_iter().collect();
                Fault::Partition(Partition::Split { side })
            }
        };

        self.add(at, fault);
        self.add(bounds.draw_after(rng, at, 500..=20_000), Ending::Heal);
    }

    /// Adds a crash of a random kind, and the restart.
    pub(super) fn add_crash(&mut self, rng: &mut Rng, node: u64, at: u64, restarted: u64) {
        let loss = *rng.pick(&[None, Some(Loss::Everything), Some(Loss::Some), Some(Loss::Some)]);
        let silent = loss.is_some() && rng.chance(PerMillion::percent(50));
        self.add(at, Fault::Crash { node, silent, loss });
        self.add(restarted, Ending::Start { node });
    }

    /// Like [`Plan::draw`], with admin operations: membership changes, leader transfers, key rotations and
    /// restarts. Nodes may also lose files or large packets, or become undiallable.
    pub(crate) fn draw_with_operations(seed: u64, nodes: u64, end_ms: u64) -> Self {
        let mut plan = Plan::draw(seed, nodes, end_ms);

        // The order matters, because a generator looks at the nodes that the earlier ones put at risk.
        sites::add_to(&mut plan, seed, nodes, end_ms);
        disks::add_to(&mut plan, seed, nodes, end_ms);
        degraded::add_to(&mut plan, seed, nodes, end_ms);
        admin_orders::add_to(&mut plan, seed, nodes, end_ms);

        plan.finish(nodes);
        plan
    }

    /// Adds a node that joins, is promoted, and then gets a new key, which it uses only after a restart. Some
    /// seeds stop before the promotion or the key rotation.
    pub(crate) fn add_joiner(&mut self, seed: u64, nodes: u64) {
        admin_orders::joiner(self, seed, nodes);
        self.finish(nodes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Step;

    #[test]
    fn every_plan_has_a_partition_and_a_crash_and_ends_in_time() {
        let mut all_at_once = 0;
        for seed in 0..300 {
            let plan = Plan::draw(seed, 5, 30_000);
            assert!(plan.steps.is_sorted_by_key(|(at, _)| *at));
            assert!(
                plan.steps.iter().all(|(at, _)| *at <= plan.quiet_from_ms),
                "seed {seed}"
            );
            assert!(
                plan.steps
                    .iter()
                    .any(|(_, step)| matches!(step, Step::Inject(Fault::Crash { .. })))
            );
            let mut cut = false;
            for (_, step) in &plan.steps {
                if let Step::Inject(Fault::Partition(Partition::Split { side })) = step {
                    assert!(
                        (1..=2).contains(&side.len()),
                        "seed {seed}: {step} leaves no majority"
                    );
                }
                cut |= matches!(
                    step,
                    Step::Inject(
                        Fault::Partition(Partition::Split { .. } | Partition::OneWay { .. })
                            | Fault::IsolateLeader
                            | Fault::CornerLeader { .. }
                    )
                );
            }
            assert!(cut);
            let crashed_at: Vec<u64> = plan
                .steps
                .iter()
                .filter_map(|(at, step)| matches!(step, Step::Inject(Fault::Crash { .. })).then_some(*at))
                .collect();
            all_at_once += usize::from(crashed_at.windows(5).any(|w| w[0] == w[4]));
        }
        assert!((10..100).contains(&all_at_once), "{all_at_once} of 300");
    }
}
