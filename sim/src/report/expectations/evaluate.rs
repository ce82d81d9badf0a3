//! Evaluates expectations against the timeline of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use checkers::wording::{self, counted, list};
use server::byzantine::ByzantineConfig;

use crate::faults::moments::Moments;
use crate::faults::timeline::{Event, EventKind, Role, Topology};
use crate::faults::{Order, Step};
use crate::report::client_write::Write;
use crate::report::roles::{Leader, RoleInTerm, Roles};
use crate::report::verdict::Verdict;
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

/// How long a node may still acknowledge writes that were committed before a partition began, in
/// milliseconds.
const GRACE_MS: u64 = 1_000;

/// Why an expectation about writes was not checked.
const NO_WRITE: &str = "no write was sent there at that time";

/// Returns the writes that were both sent to `node` and acknowledged within a time window.
fn acknowledged(events: &[Event], node: u64, window: Range<u64>) -> impl Iterator<Item = Write<'_>> {
    Write::sent_to(node, events)
        .filter(move |write| write.asked_ms >= window.start && write.ended_ms <= window.end)
        .filter(Write::is_acknowledged)
}

/// Counts the writes that waited at `node` during a time window and were not acknowledged in it.
fn unacknowledged(events: &[Event], node: u64, window: &Range<u64>) -> usize {
    Write::sent_to(node, events)
        .filter(|write| write.asked_ms < window.end && write.ended_ms >= window.start)
        .filter(|write| !write.is_acknowledged() || write.ended_ms > window.end)
        .count()
}

/// Checks that `node` acknowledged a write that was sent to it within a time window.
pub(super) fn check_acknowledges(events: &[Event], node: u64, window: Range<u64>) -> Verdict {
    let done = acknowledged(events, node, window.clone()).count();
    if done == 0 && unacknowledged(events, node, &window) > 0 {
        return Verdict::missing("no write was acknowledged".into());
    }
    Verdict::from_count(done, "write(s) acknowledged", NO_WRITE)
}

/// Checks that no node acknowledged a write in its time window, although clients sent some.
pub(super) fn check_acknowledges_none(events: &[Event], windows: &[(u64, Range<u64>)]) -> Verdict {
    let mut total = 0;
    let mut asked = BTreeSet::new();
    for (node, window) in windows.iter().filter(|(_, window)| !window.is_empty()) {
        if let Some(write) = acknowledged(events, *node, window.clone()).next() {
            let sent = Moments::of(events).as_written(write.asked_ms);
            return Verdict::wrong(format!("n{node} acknowledged {}, sent at {sent}", write.key));
        }

        let count = unacknowledged(events, *node, window);
        total += count;
        if count > 0 {
            asked.insert(*node);
        }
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
    let Some(first) = found.next() else {
        return Verdict::missing(why_none.to_owned());
    };

    let count = counted(1 + found.count() as u64, what);
    let from = Moments::of(events).as_written(first.at_ms);
    Verdict::Met(format!("{count}, from {from} on"))
}

fn topology_at(events: &[Event], at_ms: u64) -> Topology {
    let latest = events.iter().rev().find_map(|event| match &event.what {
        EventKind::Topology(topology) if event.at_ms <= at_ms => Some(Topology::clone(topology)),
        _ => None,
    });
    latest.unwrap_or_default()
}

/// Returns the leader at `at_ms`, or why there was none.
fn leader_at(events: &[Event], at_ms: u64) -> Result<Leader, String> {
    let mut roles = Roles::default();
    for event in events.iter().take_while(|event| event.at_ms <= at_ms) {
        roles.note(event);
    }
    if let Some(found) = roles.leader(&topology_at(events, at_ms)) {
        return Ok(found);
    }

    let describe = |(node, RoleInTerm { role, term }): (&u64, &RoleInTerm)| match role {
        Role::Leads => format!("n{node} claimed to lead in term {term}"),
        Role::Follows => format!("n{node} followed in term {term}"),
        Role::Seeks => format!("n{node} knew no leader in term {term}"),
    };
    Err(format!(
        "at {} no leader reached a majority of the voters (running: {})",
        Moments::of(events).as_written(at_ms),
        list(roles.by_node.iter().map(describe))
    ))
}

/// Checks that `node` is the leader at `at_ms`.
pub(super) fn check_leads(events: &[Event], node: u64, at_ms: u64) -> Verdict {
    match leader_at(events, at_ms) {
        Ok(leader) if leader.node == node => {
            Verdict::Met(format!("with {}", counted(leader.followers, "follower(s)")))
        }
        Ok(leader) => Verdict::wrong(format!("n{} is the leader", leader.node)),
        Err(why) => Verdict::missing(why),
    }
}

/// Checks that every member ends with its newest block certified. Nodes with a damaged disk or a corrupt
/// ledger are exempt.
pub(super) fn check_all_certified(case: &RunSpec, events: &[Event]) -> Verdict {
    if case.has_log_forger() {
        return Verdict::NotChecked("a run with a forged log has no final checks".into());
    }

    let damaged = BTreeSet::from_iter(events.iter().filter_map(|event| match &event.what {
        EventKind::Step(step) => step.damages(),
        _ => None,
    }));
    let has_corrupt_ledger = |node: &u64| case.corrupt.get(node).is_some_and(ByzantineConfig::is_of_ledger);
    let (exempt, checked): (Vec<u64>, Vec<u64>) = final_members(case, events)
        .into_iter()
        .partition(|node| damaged.contains(node) || has_corrupt_ledger(node));

    let is_block = |event: &Event| matches!(event.what, EventKind::NewestBlock { .. });
    if checked.is_empty() || !events.iter().any(is_block) {
        return Verdict::NotChecked("no healthy node had a block".into());
    }

    // A node that has fallen behind considers all of its own blocks certified.
    let required = settled_block(events, &checked);
    let mut newest = 0;
    for node in &checked {
        let last = events.iter().rev().find_map(|event| match event.what {
            EventKind::Certified(index, head) if event.who == Origin::Node(*node) => Some((index, head)),
            _ => None,
        });
        let Some((index, head)) = last else {
            return Verdict::missing(format!("n{node} reports no certified block"));
        };

        if head < required {
            let why = format!("n{node} ends at block {head}, but there is a block {required}");
            return Verdict::wrong(why);
        }
        if index != head {
            let why = format!("n{node} has certified block {index}, but its newest block is {head}");
            return Verdict::wrong(why);
        }
        newest = newest.max(head);
    }

    let nodes = counted(checked.len() as u64, "node(s)");
    Verdict::met_without(format!("up to block {newest} on {nodes}"), &exempt)
}

/// The newest block that any of these nodes had early enough for the others to get it.
fn settled_block(events: &[Event], nodes: &[u64]) -> u64 {
    let end_ms = events.last().map_or(0, |event| event.at_ms);
    let settled = events.iter().take_while(|event| event.at_ms + GRACE_MS <= end_ms);
    let blocks = settled.filter_map(|event| match (&event.what, event.who) {
        (EventKind::NewestBlock { index, .. }, Origin::Node(node)) if nodes.contains(&node) => Some(*index),
        _ => None,
    });
    blocks.max().unwrap_or(0)
}

/// Returns the members that the admins asked for, and any node that still votes at the end because its
/// removal was refused.
fn final_members(case: &RunSpec, events: &[Event]) -> BTreeSet<u64> {
    let mut members: BTreeSet<u64> = (1..=case.nodes).collect();
    for event in events {
        match event.what {
            EventKind::Step(Step::Order(Order::Join { node })) => {
                members.insert(node);
            }
            EventKind::Step(Step::Order(Order::Remove { node })) | EventKind::Removes(node) => {
                members.remove(&node);
            }
            _ => {}
        }
    }
    members.extend(topology_at(events, u64::MAX).voters.into_iter().flatten());
    members
}

/// Checks that no node acknowledged a write while partitions kept it from a majority of the voters.
pub(super) fn check_minority_refuses(events: &[Event]) -> Verdict {
    let mut windows = Vec::new();
    let mut open = BTreeMap::new();
    let mut end_ms = u64::MAX;
    for event in events {
        match (&event.what, event.who) {
            (EventKind::CutOff(true), Origin::Node(node)) => {
                open.insert(node, event.at_ms + GRACE_MS);
            }
            (EventKind::CutOff(false), Origin::Node(node)) => {
                if let Some(from_ms) = open.remove(&node) {
                    windows.push((node, from_ms..event.at_ms));
                }
            }
            (EventKind::Quiet, _) => {
                end_ms = event.at_ms;
                break;
            }
            _ => {}
        }
    }

    windows.extend(open.into_iter().map(|(node, from_ms)| (node, from_ms..end_ms)));
    if windows.is_empty() {
        Verdict::NotChecked("no partition created a minority".into())
    } else {
        check_acknowledges_none(events, &windows)
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;
    use crate::faults::timeline::AttemptResult;
    use crate::report::test_events::{self, newest_block};

    fn event(at_ms: u64, who: Origin, what: EventKind) -> Event {
        Event { at_ms, who, what }
    }

    fn attempt(at_ms: u64, node: u64, asked_ms: u64, heard: AttemptResult) -> Event {
        event(
            at_ms,
            Origin::Clients,
            test_events::attempt("c1-1", node, asked_ms, heard),
        )
    }

    #[test]
    fn only_a_write_acknowledged_by_a_partitioned_minority_fails() {
        let cut = event(5_000, Origin::Node(1), EventKind::CutOff(true));
        let heal = event(9_000, Origin::Node(1), EventKind::CutOff(false));
        let judge = |write: Event| check_minority_refuses(&[cut.clone(), write, heal.clone()]);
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
        let unanswered = judge(attempt(7_500, 1, 7_000, AttemptResult::NoResponse));
        let evidence = phrase!("1 write sent to n1, none acknowledged");
        assert!(
            matches!(&unanswered, Verdict::Met(text) if *text == Only(evidence)),
            "{unanswered:?}"
        );

        let undivided = check_minority_refuses(&[heal]);
        let reason = phrase!("no partition created a minority");
        assert!(
            matches!(&undivided, Verdict::NotChecked(text) if *text == Only(reason)),
            "{undivided:?}"
        );
    }

    /// The voters 1 to 3, of which node 1 can't reach those that are `blocked`.
    fn topology(at_ms: u64, stalled: &[u64], blocked: &[u64]) -> Event {
        let blocked = Vec::from_iter(blocked.iter().map(|node| (1, *node)));
        event(at_ms, Origin::World, test_events::topology(3, stalled, &blocked))
    }

    #[test]
    fn a_leader_must_reach_a_majority_of_the_voters_in_its_term() {
        let role = |at, node, role, term| event(at, Origin::Node(node), EventKind::Role { role, term });
        let good = [
            topology(0, &[], &[]),
            role(1, 1, Role::Leads, 2),
            role(1, 4, Role::Follows, 2),
            role(2, 2, Role::Follows, 2),
            role(2, 3, Role::Seeks, 3),
        ];
        assert_eq!(
            leader_at(&good, 2),
            Ok(Leader {
                node: 1,
                followers: 2
            })
        );
        assert!(leader_at(&good, 1).is_err(), "a learner has no vote");
        for change in [
            role(3, 2, Role::Seeks, 3),
            event(3, Origin::Node(1), EventKind::Down),
            topology(3, &[1], &[]),
            topology(3, &[2], &[]),
            topology(3, &[], &[2]),
        ] {
            let mut events = good.to_vec();
            events.push(change);
            assert!(leader_at(&events, 3).is_err(), "{:?}", events.last());
        }
    }

    #[test]
    fn a_voter_that_lacks_a_block_or_its_certificate_is_not_certified() {
        let judge = |index: u64, head: u64| {
            let events = [
                topology(0, &[], &[]),
                event(
                    1,
                    Origin::World,
                    EventKind::Step(Step::Order(Order::Remove { node: 3 })),
                ),
                event(2, Origin::Node(1), newest_block(9, 1)),
                event(3, Origin::Node(1), EventKind::Certified(9, 9)),
                event(3, Origin::Node(2), EventKind::Certified(9, 9)),
                event(5_000, Origin::Node(3), EventKind::Certified(index, head)),
            ];
            let case = RunSpec {
                nodes: 3,
                ..RunSpec::default()
            };
            check_all_certified(&case, &events).status()
        };
        assert_eq!(
            [judge(9, 9), judge(7, 9), judge(7, 7)],
            ["met", "violated", "violated"]
        );
    }
}
