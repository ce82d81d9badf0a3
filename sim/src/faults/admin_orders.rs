//! Generates the admin's part of a plan: membership changes, leader transfers, snapshots, key rotations, restarts and incompatible
//! upgrades. Each class has its own random stream.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::{Fault, Plan};
use crate::faults::Loss;
use crate::support::rng::{PerMillion, Rng};

/// The minimum number of voters.
const MIN_VOTERS: usize = 3;
/// The maximum number of voters.
const MAX_VOTERS: usize = 7;

/// Adds this seed's admin operations to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    if nodes < 3 {
        return;
    }
    let start_ms = 3_000.min(end_ms / 4);
    let last = end_ms.saturating_sub(1).max(start_ms);
    // A lost disk costs one voter, and new nodes may not have caught up when founders are removed.
    let min_founders = if plan.at_risk().is_empty() {
        MIN_VOTERS - 1
    } else {
        MIN_VOTERS
    };
    let steps = &mut plan.steps;
    let draw = |class: &str, percent: u32, add: &mut dyn FnMut(&mut Rng)| {
        let rng = &mut Rng::fork(seed, &format!("operations of class {class}"));
        if rng.chance(PerMillion::percent(percent)) {
            add(rng);
        }
    };
    draw("membership", 50, &mut |rng| {
        membership(rng, nodes, min_founders, start_ms..=last, steps);
    });
    draw("changes cut short", 40, &mut |rng| {
        for _ in 0..rng.within(1..=3) {
            steps.push((rng.within(start_ms..=last), Fault::CrashAtChange));
        }
    });
    draw("transfers", 50, &mut |rng| {
        for _ in 0..rng.within(1..=4) {
            steps.push((
                rng.within(start_ms..=last),
                Fault::Transfer(rng.within(1..=nodes)),
            ));
        }
    });
    draw("snapshots", 50, &mut |rng| {
        for _ in 0..rng.within(1..=4) {
            steps.push((
                rng.within(start_ms..=last),
                Fault::Snapshot(rng.within(1..=nodes)),
            ));
        }
    });
    draw("rolling restart", 30, &mut |rng| {
        let mut at = rng.within(start_ms..=last);
        for node in 1..=nodes {
            steps.push((at.min(last), Fault::Restart(node)));
            at += rng.within(500..=4_000);
        }
    });
    draw("keys", 50, &mut |rng| {
        let at = rng.within(start_ms..=last);
        let node = rng.within(1..=nodes);
        steps.push((at, Fault::RotateKey(node)));
        // Until the restart, the node keeps signing with the old key.
        steps.push(((at + rng.within(0..=5_000)).min(last), Fault::Restart(node)));
    });
    draw("newer builds", 30, &mut |rng| {
        let at = rng.within(start_ms..=last);
        let node = rng.within(1..=nodes);
        steps.push((at, Fault::NewerBuild(node, true)));
        let back = (at + rng.within(500..=10_000)).min(end_ms);
        steps.push((back, Fault::NewerBuild(node, false)));
    });
}

/// Generates a sequence of membership changes, which may overlap. It keeps between three and seven voters, and at least `min_founders`
/// of the founders.
fn membership(
    rng: &mut Rng,
    nodes: u64,
    min_founders: usize,
    span: RangeInclusive<u64>,
    steps: &mut Vec<(u64, Fault)>,
) {
    let (start_ms, last_ms) = (*span.start(), *span.end());
    let mut voters: BTreeSet<u64> = (1..=nodes).collect();
    let mut founders = voters.len();
    let mut learners = BTreeSet::new();
    let mut next = nodes + 1;
    // After `RemoveLeader` the remaining members are unknown, so no later removal names a node.
    let mut members_known = true;
    // Some seeds mostly grow, some mostly shrink.
    let grows = PerMillion::percent(*rng.pick(&[25, 50, 75]));
    let mut at = rng.within(start_ms..=last_ms);
    let first = at;
    for _ in 0..rng.within(1..=6) {
        if at > last_ms {
            break;
        }
        let at_minimum = voters.len() <= MIN_VOTERS || founders <= min_founders;
        if at_minimum && voters.len() >= MAX_VOTERS {
            break;
        }
        if at_minimum || (voters.len() < MAX_VOTERS && rng.chance(grows)) {
            join(rng, next, at, last_ms, steps);
            // Some learners stay learners.
            if rng.chance(PerMillion::percent(75)) {
                let promoted = (at + rng.within(0..=5_000)).min(last_ms);
                steps.push((promoted, Fault::Promote(next)));
                voters.insert(next);
            } else {
                learners.insert(next);
            }
            next += 1;
        } else if !members_known || rng.chance(PerMillion::percent(30)) {
            steps.push((at, Fault::RemoveLeader));
            voters.pop_last();
            founders -= 1;
            members_known = false;
        } else {
            let all: Vec<u64> = voters.union(&learners).copied().collect();
            // Favour nodes that joined, since there are few of them.
            let joined: Vec<u64> = all.iter().copied().filter(|node| *node > nodes).collect();
            let node = match joined.is_empty() || rng.chance(PerMillion::percent(60)) {
                true => *rng.pick(&all),
                false => *rng.pick(&joined),
            };
            remove(rng, node, at, last_ms, steps);
            founders -= usize::from(node <= nodes);
            voters.remove(&node);
            learners.remove(&node);
        }
        at += rng.within(300..=6_000);
    }
    let founders: Vec<u64> = voters.into_iter().filter(|node| *node <= nodes).collect();
    if rng.chance(PerMillion::percent(35)) && !founders.is_empty() {
        miss_changes(*rng.pick(&founders), first, at.min(last_ms), steps);
    }
}

/// Keeps a founder down during the membership changes. If their log entries are purged by the time it returns, it learns the membership
/// from a snapshot.
fn miss_changes(node: u64, from: u64, until: u64, steps: &mut Vec<(u64, Fault)>) {
    steps.push((from.saturating_sub(1), Fault::crash(node, None)));
    steps.push((until, Fault::Start(node)));
}

/// Adds a node, and sometimes crashes it while it installs its first snapshot.
fn join(rng: &mut Rng, node: u64, at: u64, last_ms: u64, steps: &mut Vec<(u64, Fault)>) {
    steps.push((at, Fault::Join(node)));
    if rng.chance(PerMillion::percent(30)) {
        let crash = Fault::crash(node, Loss::Some);
        let killed = (at + rng.within(50..=2_000)).min(last_ms);
        steps.push((killed, crash));
        steps.push(((killed + rng.within(1..=2_000)).min(last_ms), Fault::Start(node)));
    }
}

/// Removes a node. Sometimes it is partitioned first, so that it misses its removal and campaigns after the heal.
fn remove(rng: &mut Rng, node: u64, at: u64, last_ms: u64, steps: &mut Vec<(u64, Fault)>) {
    steps.push((at, Fault::Remove(node)));
    if rng.chance(PerMillion::percent(40)) {
        let before = at.saturating_sub(rng.within(1..=200));
        steps.push((before, Fault::Partition([node].into())));
        steps.push(((at + rng.within(1_000..=5_000)).min(last_ms), Fault::Heal));
    }
}

/// See [`Plan::add_joiner`].
pub(super) fn joiner(plan: &mut Plan, seed: u64, nodes: u64) {
    let rng = &mut Rng::fork(seed, "the joiner");
    let node = plan.joiners().last().copied().unwrap_or(nodes) + 1;
    let last = plan.quiet_from_ms.saturating_sub(1);
    let mut at = rng.within(3_000..=9_000);
    for (fault, percent) in [
        (Fault::Join(node), 100),
        (Fault::Promote(node), 80),
        (Fault::RotateKey(node), 80),
    ] {
        if at > last || !rng.chance(PerMillion::percent(percent)) {
            return;
        }
        plan.steps.push((at, fault));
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
            let count = |kind: fn(&Fault) -> bool| orders.iter().filter(|(_, fault)| kind(fault)).count();
            let promoted = count(|fault| matches!(fault, Fault::Promote(_)));
            let removed = count(|fault| matches!(fault, Fault::Remove(_) | Fault::RemoveLeader));
            grown += usize::from(promoted == 2 && removed == 0);
            shrunk += usize::from(promoted == 0 && removed == 2);
            with_orders += usize::from(!orders.is_empty());
            let founders_gone = removed - count(|fault| matches!(fault, Fault::Remove(node) if *node > 5));
            let min_founders = if plan.at_risk().is_empty() { 2 } else { 3 };
            assert!(5 - founders_gone >= min_founders, "seed {seed}");
            for (_, fault) in &orders {
                if let Fault::Promote(node) | Fault::Remove(node) = fault {
                    assert!(*node <= 5 || joiners.contains(node), "seed {seed}: {fault}");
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
            steps: vec![(3_000, Fault::Restart(2)), (5_000, Fault::RotateKey(2))],
            quiet_from_ms: 9_000,
        };
        plan.finish(3);
        assert!(
            plan.steps.contains(&(9_000, Fault::Restart(2))),
            "{:?}",
            plan.steps
        );
        let once = plan.steps.clone();
        plan.finish(3);
        assert_eq!(plan.steps, once, "`finish` is idempotent");
    }

    #[test]
    fn archive_damage_is_followed_by_a_restart() {
        let restarts = |after: Option<Fault>| {
            let damaged = (3_000, Fault::DamageArchive(2));
            let mut plan = Plan {
                steps: [damaged]
                    .into_iter()
                    .chain(after.map(|fault| (4_000, fault)))
                    .collect(),
                quiet_from_ms: 9_000,
            };
            plan.finish(3);
            plan.steps.contains(&(9_000, Fault::Restart(2)))
        };
        assert!(restarts(None));
        assert!(
            !restarts(Some(Fault::Restart(2))),
            "the node has restarted since the damage"
        );
        assert!(restarts(Some(Fault::Restart(1))), "a different node restarted");
    }
}
