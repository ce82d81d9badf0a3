//! Evaluates expectations against the timeline of a run.

use std::collections::BTreeSet;
use std::ops::Range;

use checkers::wording::{self, counted, list};
use server::byzantine::ByzantineConfig;

use crate::case::Case;
use crate::case::verdict::Verdict;
use crate::faults::Fault;
use crate::faults::duration::duration;
use crate::faults::timeline::{Attempt, AttemptResult, Cut, Event, EventKind, Role, cuts};
use crate::support::trace::Origin;

/// How long a node may still acknowledge writes that were committed before a partition began, in milliseconds.
const GRACE_MS: u64 = 1_000;

/// Why an expectation about writes was not checked.
const NO_WRITE: &str = "no write was sent there at that time";

/// Whether an action is a write. Every action other than the listed reads counts as one.
pub(super) fn is_write(action: &str) -> bool {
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

/// Returns the writes that were both sent to `node` and acknowledged within a time window.
fn acknowledged(events: &[Event], node: u64, window: Range<u64>) -> impl Iterator<Item = &Attempt> {
    writes(events, node)
        .filter(move |(at_ms, write)| write.asked_ms >= window.start && *at_ms <= window.end)
        .map(|(_, write)| write)
        .filter(|write| write.heard == AttemptResult::Done)
}

/// Counts the writes that waited at `node` during a time window and were not acknowledged in it.
fn unacknowledged(events: &[Event], node: u64, window: &Range<u64>) -> usize {
    let waiting =
        writes(events, node).filter(|(at_ms, write)| write.asked_ms < window.end && *at_ms >= window.start);
    waiting
        .filter(|(at_ms, write)| write.heard != AttemptResult::Done || *at_ms > window.end)
        .count()
}

/// Checks that `node` acknowledged a write that was sent to it within a time window.
pub(super) fn check_acknowledges(events: &[Event], node: u64, window: Range<u64>) -> Verdict {
    match (
        unacknowledged(events, node, &window),
        acknowledged(events, node, window).count(),
    ) {
        (1.., 0) => Verdict::Violated("no write was acknowledged".into()),
        (_, done) => Verdict::from_count(done, "write(s) acknowledged", NO_WRITE),
    }
}

/// Checks that no node acknowledged a write in its time window, although clients sent some.
pub(super) fn check_acknowledges_none(events: &[Event], windows: &[(u64, Range<u64>)]) -> Verdict {
    let (mut total, mut asked) = (0, BTreeSet::new());
    for (node, window) in windows.iter().filter(|(_, window)| !window.is_empty()) {
        if let Some(write) = acknowledged(events, *node, window.clone()).next() {
            let sent = duration(write.asked_ms);
            return Verdict::Violated(format!("n{node} acknowledged {}, sent at {sent}", write.key));
        }
        let count = unacknowledged(events, *node, window);
        total += count;
        asked.extend((count > 0).then_some(*node));
    }
    let what = format!("write(s) sent to {}, none acknowledged", wording::nodes(&asked));
    Verdict::from_count(total, &what, NO_WRITE)
}

/// Checks that `node` has an event of some kind, which the evidence calls `what`.
pub(super) fn first_event(
    events: &[Event],
    node: u64,
    is_wanted: impl Fn(&EventKind) -> bool,
    what: &str,
    why_none: &str,
) -> Verdict {
    let mut found = events
        .iter()
        .filter(|event| event.who == Origin::Node(node) && is_wanted(&event.what));
    match found.next() {
        Some(first) => {
            let count = counted(1 + found.count() as u64, what);
            Verdict::Met(format!("{count}, from {} on", duration(first.at_ms)))
        }
        None => Verdict::Violated(why_none.to_owned()),
    }
}

/// Checks that no client waited longer than `within_ms` for the response of `node` to a write. Writes whose deadline is after `end_ms`
/// are ignored, because the final checks take nodes down on purpose.
pub(super) fn check_response_time(events: &[Event], node: u64, within_ms: u64, end_ms: u64) -> Verdict {
    let waits = writes(events, node)
        .filter(|(_, write)| write.asked_ms + within_ms <= end_ms)
        .map(|(at_ms, write)| (at_ms.saturating_sub(write.asked_ms), write));
    let waits: Vec<(u64, &Attempt)> = waits.collect();
    match waits.iter().copied().max_by_key(|(waited_ms, _)| *waited_ms) {
        Some((waited_ms, write)) if waited_ms > within_ms => {
            let (asked, waited) = (duration(write.asked_ms), duration(waited_ms));
            Verdict::Violated(format!("{}, sent at {asked}, waited {waited}", write.key))
        }
        Some((waited_ms, _)) => {
            let count = counted(waits.len() as u64, "write(s)");
            Verdict::Met(format!("{count}, the longest wait {}", duration(waited_ms)))
        }
        None => Verdict::NotChecked("no write was sent to the node".into()),
    }
}

/// Checks that, `within_ms` after its last start, `node` reported as certified every block that any other node had reported [`GRACE_MS`]
/// earlier.
pub(super) fn check_caught_up(events: &[Event], node: u64, within_ms: u64, end_ms: u64) -> Verdict {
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
    let until = duration(until_ms);
    match (own, newest) {
        (Some(own), _) if Some(own) >= newest => {
            Verdict::Met(format!("it had certified block {own} by {until}"))
        }
        (_, Some(newest)) => {
            let own = own.map_or("none".to_owned(), |own| format!("block {own}"));
            Verdict::Violated(format!(
                "by {until} the node had certified {own}, other nodes block {newest}"
            ))
        }
        (_, None) => Verdict::NotChecked(format!("no node had certified a block by {until}")),
    }
}

/// Returns the leader of the newest term at `at_ms` and the number of its followers. Fails unless it is the only leader and forms a
/// majority with them.
fn leader_at(case: &Case, events: &[Event], at_ms: u64) -> Result<(u64, u64), String> {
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
    let describe = |(node, (term, role)): (&u64, &(u64, Role))| match role {
        Role::Leads => format!("n{node} led in term {term}"),
        Role::Follows => format!("n{node} followed in term {term}"),
        Role::Seeks => format!("n{node} knew no leader in term {term}"),
    };
    match leaders == 1 && (followers + 1) * 2 > members(case, events, at_ms).len() {
        true => Ok((leader, followers as u64)),
        false => Err(format!(
            "at {} no majority followed one leader (running: {})",
            duration(at_ms),
            list(roles.iter().map(describe))
        )),
    }
}

/// Checks that `node` is the leader at `at_ms`.
pub(super) fn check_leads(case: &Case, events: &[Event], node: u64, at_ms: u64) -> Result<String, String> {
    match leader_at(case, events, at_ms)? {
        (leader, followers) if leader == node => Ok(format!("with {}", counted(followers, "follower(s)"))),
        (leader, _) => Err(format!("n{leader} is the leader")),
    }
}

/// Checks that there was a leader at some moment within `ms` of the scenario's last heal, or of its end if it has no heal.
pub(super) fn check_leader_after_heal(case: &Case, events: &[Event], ms: u64) -> Result<String, String> {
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
    let led_ms = moments
        .find(|at_ms| leader_at(case, events, *at_ms).is_ok())
        .unwrap_or(last_ms);
    let (leader, followers) = leader_at(case, events, led_ms)?;
    let (followers, after) = (counted(followers, "follower(s)"), duration(led_ms - healed_ms));
    Ok(format!("n{leader} leads {followers} after {after}"))
}

/// Checks that every member ends with its newest block certified. Nodes with a damaged disk or a corrupt ledger are exempt.
pub(super) fn check_all_certified(case: &Case, events: &[Event]) -> Verdict {
    let mut damaged = case.plan().damaged();
    damaged.extend(events.iter().filter_map(|event| match &event.what {
        EventKind::Fault(fault) => fault.damages(),
        _ => None,
    }));
    let has_corrupt_ledger = |node: &u64| case.corrupt.get(node).is_some_and(ByzantineConfig::is_of_ledger);
    let (exempt, checked): (Vec<u64>, Vec<u64>) = members(case, events, u64::MAX)
        .into_iter()
        .partition(|node| damaged.contains(node) || has_corrupt_ledger(node));
    let is_block = |event: &Event| matches!(event.what, EventKind::NewestBlock { .. });
    if checked.is_empty() || !events.iter().any(is_block) {
        return Verdict::NotChecked("no healthy node had a block".into());
    }
    let mut newest = 0;
    for node in &checked {
        let last = events.iter().rev().find_map(|event| match event.what {
            EventKind::Certified(index, head) if event.who == Origin::Node(*node) => Some((index, head)),
            _ => None,
        });
        match last {
            Some((index, head)) if index == head => newest = newest.max(head),
            Some((index, head)) => {
                return Verdict::Violated(format!(
                    "n{node} has certified block {index}, but its newest block is {head}"
                ));
            }
            None => return Verdict::Violated(format!("n{node} reports no certified block")),
        }
    }
    let evidence = format!(
        "up to block {newest} on {}",
        counted(checked.len() as u64, "node(s)")
    );
    Verdict::Met(match exempt.is_empty() {
        true => evidence,
        false => format!("{evidence}; {} left out", wording::nodes(&exempt)),
    })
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

/// Checks that no node on the minority side of a partition acknowledged a write.
pub(super) fn check_minority_refuses(case: &Case, events: &[Event]) -> Verdict {
    let mut windows = Vec::new();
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
        windows.extend(
            side.into_iter()
                .map(|node| (node, lasts.start + GRACE_MS..lasts.end)),
        );
    }
    match windows.is_empty() {
        true => Verdict::NotChecked("no partition created a minority".into()),
        false => check_acknowledges_none(events, &windows),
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
        assert_eq!(
            check_response_time(&attempts, 2, 2_001, 9_000).to_result(),
            Ok(())
        );
        assert_eq!(
            check_response_time(&attempts, 2, 2_000, 4_999).to_result(),
            Ok(()),
            "the deadline is after the end"
        );
        let late = check_response_time(&attempts, 2, 2_000, 5_000)
            .to_result()
            .unwrap_err();
        assert_eq!(late, "c1-1, sent at 3s, waited 2001ms");
        assert!(
            check_response_time(&attempts, 1, 100, 9_000).to_result().is_err(),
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
            check_caught_up(&events, 2, 1_000, 9_000).to_result(),
            Ok(()),
            "n2 has what the others had a second earlier"
        );
        let why = check_caught_up(&events, 2, 1_900, 9_000).to_result().unwrap_err();
        assert_eq!(
            why,
            "by 6900ms the node had certified block 7, other nodes block 9"
        );
        assert_eq!(check_caught_up(&events, 2, 2_000, 9_000).to_result(), Ok(()));
        assert!(
            check_caught_up(&events, 3, 2_000, 9_000).to_result().is_err(),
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
        assert!(judge(attempt(7_500, 1, 7_000, AttemptResult::Done)).is_violated());
        let unchecked = Verdict::NotChecked(NO_WRITE.into());
        assert_eq!(
            judge(attempt(7_500, 3, 7_000, AttemptResult::Done)),
            unchecked,
            "the majority may acknowledge writes"
        );
        assert_eq!(
            judge(attempt(7_500, 1, 5_100, AttemptResult::Done)),
            unchecked,
            "the write may have been committed before the partition"
        );
        assert!(
            judge(attempt(9_500, 1, 7_000, AttemptResult::Done)).is_met(),
            "the write may have been committed after the heal"
        );
        assert_eq!(
            judge(attempt(7_500, 1, 7_000, AttemptResult::NoResponse)),
            Verdict::Met("1 write sent to n1, none acknowledged".into())
        );
        assert_eq!(
            check_minority_refuses(&case, &[heal]),
            Verdict::NotChecked("no partition created a minority".into())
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
        assert_eq!(
            check_leader_after_heal(&case, &events, 1_000).unwrap(),
            "n1 leads 1 follower after 1s"
        );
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
