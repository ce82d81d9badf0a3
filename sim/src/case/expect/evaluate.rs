//! Evaluates expectations against the timeline of a run.

use std::collections::BTreeSet;

use server::byzantine::ByzantineConfig;

use crate::case::Case;
use crate::faults::Fault;
use crate::faults::duration::duration;
use crate::faults::timeline::{Attempt, AttemptResult, Cut, Event, EventKind, Role, cuts};
use crate::support::trace::Origin;

/// How long a node may still acknowledge writes that were committed before a partition began, in milliseconds.
const GRACE_MS: u64 = 1_000;

/// Whether an action is a write. Every action other than the listed reads counts as one.
fn is_write(action: &str) -> bool {
    !matches!(
        action,
        "balancing.journal" | "balancing.proof" | "cluster.status" | "cluster.blocks" | "contract.list"
    )
}

/// Returns the writes that were sent to `node`, each with the time at which its client stopped waiting.
fn writes(events: &[Event], node: u64) -> impl Iterator<Item = (u64, &Attempt)> {
    events.iter().filter_map(move |event| match &event.what {
        EventKind::Attempt(attempt) if attempt.node == node && is_write(&attempt.action) => {
            Some((event.at_ms, attempt))
        }
        _ => None,
    })
}

/// Returns the first write that was both sent to `node` and acknowledged between `from_ms` and `to_ms`.
pub(super) fn first_acknowledged(events: &[Event], node: u64, from_ms: u64, to_ms: u64) -> Option<&Attempt> {
    let mut within = writes(events, node)
        .filter(|(at_ms, attempt)| attempt.asked_ms >= from_ms && *at_ms <= to_ms)
        .map(|(_, attempt)| attempt);
    within.find(|attempt| attempt.heard == AttemptResult::Done)
}

/// Checks that no client waited longer than `within_ms` for the response of `node` to a write. Writes whose deadline is after `end_ms`
/// are ignored, because the final checks take nodes down on purpose.
pub(super) fn check_response_time(
    events: &[Event],
    node: u64,
    within_ms: u64,
    end_ms: u64,
) -> Result<(), String> {
    let waits = writes(events, node)
        .filter(|(_, write)| write.asked_ms + within_ms <= end_ms)
        .map(|(at_ms, write)| (at_ms.saturating_sub(write.asked_ms), write));
    match waits.max_by_key(|(waited_ms, _)| *waited_ms) {
        Some((waited_ms, write)) if waited_ms > within_ms => {
            let (asked, waited) = (duration(write.asked_ms), duration(waited_ms));
            Err(format!("{}, sent at {asked}, waited {waited}", write.key))
        }
        Some(_) => Ok(()),
        None => Err("no write was sent to the node".into()),
    }
}

/// Checks that, `within_ms` after its last start, `node` reported as certified every block that any other node had reported [`GRACE_MS`]
/// earlier.
pub(super) fn check_caught_up(
    events: &[Event],
    node: u64,
    within_ms: u64,
    end_ms: u64,
) -> Result<(), String> {
    // Ignore starts after the end, because the final checks may cut the node's power again.
    let starts = events.iter().filter(|event| event.at_ms <= end_ms);
    let starts = starts.filter(|event| (event.who, &event.what) == (Origin::Node(node), &EventKind::Up));
    let up_ms = starts.map(|event| event.at_ms).next_back().unwrap_or(0);
    let until_ms = up_ms + within_ms;
    let certified_index = |event: &Event| match event.what {
        EventKind::Certified(index, _) => Some(index),
        _ => None,
    };
    let newest = events
        .iter()
        .take_while(|event| event.at_ms + GRACE_MS <= until_ms)
        .filter(|event| event.who != Origin::Node(node))
        .filter_map(certified_index)
        .max();
    let own = events
        .iter()
        .take_while(|event| event.at_ms <= until_ms)
        .filter(|event| event.who == Origin::Node(node) && event.at_ms >= up_ms)
        .filter_map(certified_index)
        .last();
    match newest {
        _ if own >= newest && own.is_some() => Ok(()),
        Some(newest) => {
            let until = duration(until_ms);
            let own = own.map_or("none".to_owned(), |own| format!("block {own}"));
            Err(format!(
                "by {until} the node had certified {own}, other nodes block {newest}"
            ))
        }
        None => Err("the node reported no certified block".into()),
    }
}

/// Returns the leader of the newest term at `at_ms`. Fails unless it is the only one and forms a majority with its followers.
pub(super) fn leader_at(case: &Case, events: &[Event], at_ms: u64) -> Result<u64, String> {
    let mut roles = std::collections::BTreeMap::new();
    for event in events.iter().take_while(|event| event.at_ms <= at_ms) {
        match (&event.what, event.who) {
            (EventKind::Role { role, term }, Origin::Node(id)) => {
                roles.insert(id, (*term, *role));
            }
            (EventKind::Down | EventKind::Stopped(_), Origin::Node(id)) => {
                roles.remove(&id);
            }
            _ => {}
        }
    }
    let term = roles.values().map(|(term, _)| *term).max().unwrap_or(0);
    let of_term = |role: Role| roles.values().filter(|now| **now == (term, role)).count();
    let (leaders, followers) = (of_term(Role::Leads), of_term(Role::Follows));
    let leader = roles.iter().find(|(_, now)| **now == (term, Role::Leads));
    let leader = leader.map_or(0, |(node, _)| *node);
    match leaders == 1 && (followers + 1) * 2 > members(case, events, at_ms).len() {
        true => Ok(leader),
        false => Err(format!(
            "at {} the nodes' terms and roles were {roles:?}",
            duration(at_ms)
        )),
    }
}

/// Checks that there was a leader at some moment within `ms` of the scenario's last heal, or of its end if it has no heal.
pub(super) fn check_leader_after_heal(case: &Case, events: &[Event], ms: u64) -> Result<(), String> {
    // The automatic heal at the end doesn't count as one of the scenario's heals, and the final checks after it cut power again.
    let before_end = events.iter().take_while(|event| event.at_ms < case.duration_ms);
    let heals =
        before_end.filter(|event| matches!(event.what, EventKind::Fault(Fault::Heal | Fault::Ends(_))));
    let healed_ms = heals.map(|event| event.at_ms).last().unwrap_or(case.duration_ms);
    let last_ms = healed_ms + ms;
    let changes = events
        .iter()
        .filter(|event| matches!(event.what, EventKind::Role { .. }))
        .map(|event| event.at_ms)
        .filter(|at_ms| (healed_ms..last_ms).contains(at_ms));
    let mut moments = std::iter::once(healed_ms).chain(changes);
    match moments.any(|at_ms| leader_at(case, events, at_ms).is_ok()) {
        true => Ok(()),
        false => leader_at(case, events, last_ms).map(drop),
    }
}

/// Checks that every member ends with its newest block certified. Nodes with a damaged disk or a corrupt ledger are exempt.
pub(super) fn check_all_certified(case: &Case, events: &[Event]) -> Result<(), String> {
    let exempt = case.plan().damaged();
    let has_corrupt_ledger = |node: &u64| case.corrupt.get(node).is_some_and(ByzantineConfig::is_of_ledger);
    for node in members(case, events, u64::MAX)
        .into_iter()
        .filter(|node| !exempt.contains(node) && !has_corrupt_ledger(node))
    {
        let last = events.iter().rev().find_map(|event| match event.what {
            EventKind::Certified(index, head) if event.who == Origin::Node(node) => Some((index, head)),
            _ => None,
        });
        match last {
            Some((index, head)) if index == head => {}
            Some((index, head)) => {
                return Err(format!(
                    "n{node} has certified block {index}, but its newest block is {head}"
                ));
            }
            None => return Err(format!("n{node} reports no certified block")),
        }
    }
    Ok(())
}

/// Returns the expected members at `at_ms`, according to the membership changes that admins had requested by then.
fn members(case: &Case, events: &[Event], at_ms: u64) -> BTreeSet<u64> {
    let mut members: BTreeSet<u64> = (1..=case.nodes).collect();
    for event in events.iter().take_while(|event| event.at_ms <= at_ms) {
        match event.what {
            EventKind::Fault(Fault::Join(node)) => {
                members.insert(node);
            }
            EventKind::Fault(Fault::Remove(node)) | EventKind::Removes(node) => {
                members.remove(&node);
            }
            _ => {}
        }
    }
    members
}

/// Checks that no node on the minority side of a partition acknowledged a write. Fails too if there was no such partition.
pub(super) fn check_minority_refuses(case: &Case, events: &[Event]) -> Result<(), String> {
    let mut no_minority = true;
    for Cut { lasts, fault, leader } in cuts(events) {
        let side: Vec<u64> = match (leader, &fault) {
            (Some(leader), _) => vec![leader],
            (_, Fault::Partition(side)) => {
                let members = members(case, events, lasts.start);
                let is_minority = side.intersection(&members).count() * 2 < members.len();
                let members = members.into_iter();
                members
                    .filter(|node| side.contains(node) == is_minority)
                    .collect()
            }
            _ => continue,
        };
        no_minority = false;
        for node in side {
            if let Some(attempt) = first_acknowledged(events, node, lasts.start + GRACE_MS, lasts.end) {
                let asked = duration(attempt.asked_ms);
                return Err(format!("n{node} acknowledged {}, sent at {asked}", attempt.key));
            }
        }
    }
    match no_minority {
        true => Err("no partition created a minority".into()),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(at_ms: u64, who: Origin, what: EventKind) -> Event {
        Event { at_ms, who, what }
    }

    fn attempt(at_ms: u64, node: u64, asked_ms: u64, heard: AttemptResult) -> Event {
        let attempt = Attempt {
            key: "c1-1".into(),
            node,
            action: "balancing.seal".into(),
            asked_ms,
            heard,
        };
        event(at_ms, Origin::Clients, EventKind::Attempt(attempt))
    }

    #[test]
    fn a_slow_response_fails_the_expectation() {
        let attempts = [
            attempt(1_900, 2, 1_000, AttemptResult::Done),
            attempt(5_001, 2, 3_000, AttemptResult::Unsure(503)),
            attempt(9_000, 3, 1_000, AttemptResult::NoResponse),
        ];
        assert_eq!(check_response_time(&attempts, 2, 2_001, 9_000), Ok(()));
        assert_eq!(
            check_response_time(&attempts, 2, 2_000, 4_999),
            Ok(()),
            "the deadline is after the end"
        );
        let late = check_response_time(&attempts, 2, 2_000, 5_000).unwrap_err();
        assert_eq!(late, "c1-1, sent at 3s, waited 2001ms");
        assert!(
            check_response_time(&attempts, 1, 100, 9_000).is_err(),
            "no write was sent to n1"
        );
    }

    #[test]
    fn a_lagging_node_has_not_caught_up() {
        let certified = |at, node, index| event(at, Origin::Node(node), EventKind::Certified(index, index));
        let events = [
            certified(4_000, 1, 7),
            certified(4_000, 2, 7),
            event(5_000, Origin::Node(2), EventKind::Up),
            certified(5_100, 2, 7),
            certified(5_500, 1, 9),
            certified(7_000, 2, 9),
            certified(9_500, 1, 11),
        ];
        assert_eq!(
            check_caught_up(&events, 2, 1_000, 9_000),
            Ok(()),
            "n2 has what the others had a second earlier"
        );
        let why = check_caught_up(&events, 2, 1_900, 9_000).unwrap_err();
        assert_eq!(
            why,
            "by 6900ms the node had certified block 7, other nodes block 9"
        );
        assert_eq!(check_caught_up(&events, 2, 2_000, 9_000), Ok(()));
        assert!(
            check_caught_up(&events, 3, 2_000, 9_000).is_err(),
            "n3 reports no block"
        );
    }

    #[test]
    fn only_a_write_acknowledged_by_a_partitioned_minority_fails() {
        let case = Case::default();
        let cut = event(
            5_000,
            Origin::World,
            EventKind::Fault(Fault::Partition([1, 2].into())),
        );
        let heal = event(9_000, Origin::World, EventKind::Fault(Fault::Heal));
        let judge = |write: Event| check_minority_refuses(&case, &[cut.clone(), write, heal.clone()]);
        assert!(judge(attempt(7_500, 1, 7_000, AttemptResult::Done)).is_err());
        assert!(
            judge(attempt(7_500, 3, 7_000, AttemptResult::Done)).is_ok(),
            "the majority may acknowledge writes"
        );
        assert!(
            judge(attempt(7_500, 1, 5_100, AttemptResult::Done)).is_ok(),
            "the write may have been committed before the partition"
        );
        assert!(
            judge(attempt(9_500, 1, 7_000, AttemptResult::Done)).is_ok(),
            "the write may have been committed after the heal"
        );
        assert!(judge(attempt(7_500, 1, 7_000, AttemptResult::NoResponse)).is_ok());
        assert!(
            check_minority_refuses(&case, &[heal]).is_err(),
            "there was no partition"
        );
    }

    #[test]
    fn a_leader_needs_a_majority_in_the_newest_term() {
        let case = Case {
            nodes: 3,
            ..Case::default()
        };
        let role = |at, node, role, term| event(at, Origin::Node(node), EventKind::Role { role, term });
        let good = [
            role(1, 1, Role::Leads, 2),
            role(2, 2, Role::Follows, 2),
            role(3, 3, Role::Seeks, 2),
        ];
        assert!(leader_at(&case, &good, 3).is_ok());
        assert!(leader_at(&case, &good, 1).is_err(), "there is no follower yet");
        let newer = [good[0].clone(), good[1].clone(), role(3, 3, Role::Seeks, 3)];
        assert!(leader_at(&case, &newer, 3).is_err(), "a newer term has no leader");
        let dead = [
            good[0].clone(),
            good[1].clone(),
            event(3, Origin::Node(1), EventKind::Down),
        ];
        assert!(leader_at(&case, &dead, 3).is_err(), "the leader is dead");
    }

    #[test]
    fn the_leader_deadline_starts_at_the_last_heal_of_the_scenario() {
        let case = Case {
            nodes: 3,
            duration_ms: 10_000,
            ..Case::default()
        };
        let role = |at, node, role| event(at, Origin::Node(node), EventKind::Role { role, term: 2 });
        let heal = |at| event(at, Origin::World, EventKind::Fault(Fault::Heal));
        let events = [
            heal(5_000),
            role(6_000, 1, Role::Leads),
            role(6_000, 2, Role::Follows),
            heal(10_000),
            event(10_000, Origin::Node(1), EventKind::Down),
        ];
        assert_eq!(check_leader_after_heal(&case, &events, 1_000), Ok(()));
        assert!(
            check_leader_after_heal(&case, &events, 999).is_err(),
            "the election is after the deadline"
        );
        assert!(
            check_leader_after_heal(&case, &events[3..], 999).is_err(),
            "no leader was ever elected"
        );
    }
}
