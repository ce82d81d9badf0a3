//! Generates the admin's part of a plan: membership changes, leader transfers, snapshots, key rotations,
//! restarts and incompatible upgrades. Each class has its own random stream.

use std::collections::BTreeSet;

use super::Plan;
use super::class::{Bounds, Class};
use crate::faults::{Ending, Fault, Loss, Order, Partition, Step};
use crate::support::rng::{PerMillion, Rng};

/// The minimum number of voters.
const MIN_VOTERS: usize = 3;
/// The maximum number of voters.
const MAX_VOTERS: usize = 7;

/// The classes, each with the percentage of the seeds that have it. Simultaneous steps are injected in this
/// order.
const CLASSES: &[Class] = &[
    Class::new("membership", 50, membership_changes),
    Class::new("changes cut short", 40, crashes_at_changes),
    Class::new("transfers", 50, transfers),
    Class::new("snapshots", 50, snapshots),
    Class::new("rolling restart", 30, rolling_restart),
    Class::new("keys", 50, key_rotation),
    Class::new("newer builds", 30, newer_build),
];

/// Adds this seed's admin operations to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    if nodes < 3 {
        return;
    }

    let bounds = Bounds::new(nodes, end_ms);
    for class in CLASSES {
        class.add_to(plan, seed, "operations", bounds);
    }
}

fn crashes_at_changes(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    for _ in 0..rng.within(1..=3) {
        plan.add(bounds.draw_time(rng), Fault::CrashAtChange);
    }
}

fn transfers(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    for _ in 0..rng.within(1..=4) {
        let at = bounds.draw_time(rng);
        let node = bounds.draw_node(rng);
        plan.add(at, Order::Transfer { node });
    }
}

fn snapshots(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    for _ in 0..rng.within(1..=4) {
        let at = bounds.draw_time(rng);
        let node = bounds.draw_node(rng);
        plan.add(at, Order::Snapshot { node });
    }
}

fn rolling_restart(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let mut at = bounds.draw_time(rng);
    for node in 1..=bounds.nodes {
        plan.add(at.min(bounds.last_ms), Fault::Restart { node });
        at += rng.within(500..=4_000);
    }
}

fn key_rotation(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let at = bounds.draw_time(rng);
    let node = bounds.draw_node(rng);
    plan.add(at, Order::RotateKey { node });

    // Until the restart, the node keeps signing with the old key.
    let restarted = (at + rng.within(0..=5_000)).min(bounds.last_ms);
    plan.add(restarted, Fault::Restart { node });
}

fn newer_build(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    let at = bounds.draw_time(rng);
    let node = bounds.draw_node(rng);
    let until = bounds.draw_after(rng, at, 500..=10_000);

    plan.add(at, Fault::NewerBuild { node });
    plan.add(until, Ending::CurrentBuild { node });
}

/// Generates a sequence of membership changes, which may overlap. It keeps between three and seven voters,
/// and some of the founders.
fn membership_changes(plan: &mut Plan, rng: &mut Rng, bounds: Bounds) {
    // A lost disk costs one voter, and new nodes may not have caught up when founders are removed.
    let min_founders = if plan.at_risk().is_empty() {
        MIN_VOTERS - 1
    } else {
        MIN_VOTERS
    };
    // Some seeds mostly grow, some mostly shrink.
    let grows = PerMillion::percent(*rng.pick(&[25, 50, 75]));
    let first_at = bounds.draw_time(rng);

    let mut members = Members::new(bounds);
    let mut at = first_at;
    for _ in 0..rng.within(1..=6) {
        let can_shrink = members.voters.len() > MIN_VOTERS && members.founders > min_founders;
        let can_grow = members.voters.len() < MAX_VOTERS;
        if at > bounds.last_ms || (!can_shrink && !can_grow) {
            break;
        }

        if !can_shrink || (can_grow && rng.chance(grows)) {
            members.add_node(plan, rng, at);
        } else if !members.are_known || rng.chance(PerMillion::percent(30)) {
            members.remove_leader(plan, at);
        } else {
            members.remove_node(plan, rng, at);
        }
        at += rng.within(300..=6_000);
    }

    // Sometimes a founder is down during the changes. If their log entries are purged by the time it returns,
    // it learns the membership from a snapshot.
    let founders: Vec<u64> = members
        .voters
        .into_iter()
        .filter(|node| *node <= bounds.nodes)
        .collect();
    if rng.chance(PerMillion::percent(35)) && !founders.is_empty() {
        let node = *rng.pick(&founders);
        plan.add(first_at.saturating_sub(1), Fault::crash(node, None));
        plan.add(at.min(bounds.last_ms), Ending::Start { node });
    }
}

/// The members that the cluster has after the changes that are planned so far.
struct Members {
    bounds: Bounds,
    voters: BTreeSet<u64>,
    learners: BTreeSet<u64>,
    /// How many founders are left at least.
    founders: usize,
    /// The id of the next node that joins.
    next_id: u64,
    /// After `RemoveLeader` only the number of voters is known, so no later removal names a node.
    are_known: bool,
}

impl Members {
    fn new(bounds: Bounds) -> Self {
        let voters: BTreeSet<u64> = (1..=bounds.nodes).collect();
        Members {
            bounds,
            founders: voters.len(),
            voters,
            learners: BTreeSet::new(),
            next_id: bounds.nodes + 1,
            are_known: true,
        }
    }

    /// Adds a learner, and usually promotes it.
    fn add_node(&mut self, plan: &mut Plan, rng: &mut Rng, at: u64) {
        let last_ms = self.bounds.last_ms;
        let node = self.next_id;
        self.next_id += 1;
        plan.add(at, Order::Join { node });

        // Sometimes it crashes while it installs its first snapshot.
        if rng.chance(PerMillion::percent(30)) {
            let killed = (at + rng.within(50..=2_000)).min(last_ms);
            let restarted = (killed + rng.within(1..=2_000)).min(last_ms);
            plan.add(killed, Fault::crash(node, Loss::Some));
            plan.add(restarted, Ending::Start { node });
        }

        if rng.chance(PerMillion::percent(75)) {
            let promoted = (at + rng.within(0..=5_000)).min(last_ms);
            plan.add(promoted, Order::Promote { node });
            self.voters.insert(node);
        } else {
            self.learners.insert(node);
        }
    }

    fn remove_leader(&mut self, plan: &mut Plan, at: u64) {
        plan.add(at, Order::RemoveLeader);

        // Any voter may be leading by then, so assume that it is a founder.
        self.voters.pop_last();
        self.founders -= 1;
        self.are_known = false;
    }

    /// Removes a random voter or learner.
    fn remove_node(&mut self, plan: &mut Plan, rng: &mut Rng, at: u64) {
        debug_assert!(
            self.are_known,
            "a removal names only a node that is still a member"
        );

        // Favour nodes that joined, since there are few of them.
        let all: Vec<u64> = self.voters.union(&self.learners).copied().collect();
        let joined: Vec<u64> = all
            .iter()
            .copied()
            .filter(|node| *node > self.bounds.nodes)
            .collect();
        let node = if joined.is_empty() || rng.chance(PerMillion::percent(60)) {
            *rng.pick(&all)
        } else {
            *rng.pick(&joined)
        };
        plan.add(at, Order::Remove { node });

        // Sometimes it is partitioned first, so that it misses its removal and campaigns after the heal.
        if rng.chance(PerMillion::percent(40)) {
            let cut_off = at.saturating_sub(rng.within(1..=200));
            let healed = (at + rng.within(1_000..=5_000)).min(self.bounds.last_ms);
            plan.add(cut_off, Partition::around(node));
            plan.add(healed, Ending::Heal);
        }

        if node <= self.bounds.nodes {
            self.founders -= 1;
        }
        self.voters.remove(&node);
        self.learners.remove(&node);
    }
}

/// See [`Plan::add_joiner`].
pub(super) fn joiner(plan: &mut Plan, seed: u64, nodes: u64) {
    let rng = &mut Rng::fork(seed, "the joiner");
    let node = plan.joiners().last().copied().unwrap_or(nodes) + 1;
    let last = plan.quiet_from_ms.saturating_sub(1);

    let mut at = rng.within(3_000..=9_000);
    for (step, percent) in [
        (Step::Order(Order::Join { node }), 100),
        (Step::Order(Order::Promote { node }), 80),
        (Step::Order(Order::RotateKey { node }), 80),
    ] {
        if at > last || !rng.chance(PerMillion::percent(percent)) {
            return;
        }
        plan.add(at, step);
        at += rng.within(1_000..=6_000);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_grow_to_seven_shrink_to_three_and_name_only_existing_nodes() {
        let (mut grown, mut shrunk, mut with_orders) = (0, 0, 0);
        for seed in 0..300 {
            let plan = Plan::draw_with_operations(seed, 5, 30_000);
            assert!(plan.steps.is_sorted_by_key(|(at, _)| *at));
            assert!(
                plan.steps.iter().all(|(at, _)| *at <= plan.quiet_from_ms),
                "seed {seed}"
            );
            let joiners = plan.joiners();
            let orders = plan.orders();
            let count = |kind: fn(&Step) -> bool| orders.iter().filter(|(_, step)| kind(step)).count();
            let promoted = count(|step| matches!(step, Step::Order(Order::Promote { .. })));
            let removed =
                count(|step| matches!(step, Step::Order(Order::Remove { .. } | Order::RemoveLeader)));
            grown += usize::from(promoted == 2 && removed == 0);
            shrunk += usize::from(promoted == 0 && removed == 2);
            with_orders += usize::from(!orders.is_empty());
            let founders_gone =
                removed - count(|step| matches!(step, Step::Order(Order::Remove { node }) if *node > 5));
            let min_founders = if plan.at_risk().is_empty() { 2 } else { 3 };
            assert!(5 - founders_gone >= min_founders, "seed {seed}");
            for (_, step) in &orders {
                if let Step::Order(Order::Promote { node } | Order::Remove { node }) = step {
                    assert!(*node <= 5 || joiners.contains(node), "seed {seed}: {step}");
                }
            }
        }
        assert!(
            grown > 3 && shrunk > 3,
            "{grown} seeds only grow to seven, {shrunk} only shrink to three"
        );
        assert!(
            (200..300).contains(&with_orders),
            "{with_orders} of 300 seeds have admin operations"
        );
    }

    #[test]
    fn a_key_rotation_is_followed_by_a_restart() {
        let mut plan = Plan {
            steps: vec![
                (3_000, Step::Inject(Fault::Restart { node: 2 })),
                (5_000, Step::Order(Order::RotateKey { node: 2 })),
            ],
            quiet_from_ms: 9_000,
        };
        plan.finish(3);
        assert!(
            plan.steps
                .contains(&(9_000, Step::Inject(Fault::Restart { node: 2 }))),
            "{:?}",
            plan.steps
        );
        let once = plan.steps.clone();
        plan.finish(3);
        assert_eq!(plan.steps, once, "`finish` is idempotent");
    }

    #[test]
    fn archive_damage_is_followed_by_a_restart() {
        let restarts = |after: Option<Step>| {
            let damaged = (3_000, Step::Inject(Fault::DamageArchive { node: 2 }));
            let mut plan = Plan {
                steps: [damaged]
                    .into_iter()
                    .chain(after.map(|step| (4_000, step)))
                    .collect(),
                quiet_from_ms: 9_000,
            };
            plan.finish(3);
            plan.steps
                .contains(&(9_000, Step::Inject(Fault::Restart { node: 2 })))
        };
        assert!(restarts(None));
        assert!(
            !restarts(Some(Step::Inject(Fault::Restart { node: 2 }))),
            "the node has restarted since the damage"
        );
        assert!(
            restarts(Some(Step::Inject(Fault::Restart { node: 1 }))),
            "a different node restarted"
        );
    }
}
