//! Tells waits for the cluster from waits at a *sidelined* node: one that is down, or cut off from the
//! leader, while a majority exists elsewhere.
//!
//! Only the leader and the nodes that it reaches confirm writes. If a wait at another node counted, every
//! pause of the other clients would look like an outage.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::faults::timeline::{AttemptResult, Event, EventKind, Topology};
use crate::report::client_write::Write;
use crate::report::roles::Roles;

/// A write that had waited for less than this when its node was sidelined was merely under way.
const UNDER_WAY_MS: u64 = 1_000;

/// When each node was sidelined, and when there was no majority at all.
#[derive(Default)]
pub(in crate::report) struct Sidelined {
    pub(in crate::report) periods: BTreeMap<u64, Vec<Range<u64>>>,
    without_majority: Vec<Range<u64>>,
}

impl Sidelined {
    pub(in crate::report) fn of(events: &[Event]) -> Self {
        let changes = changes(events);
        let ends_ms = changes.iter().skip(1).map(|(at_ms, _)| *at_ms).chain([u64::MAX]);

        let mut all = Sidelined::default();
        for ((from_ms, nodes), until_ms) in changes.iter().zip(ends_ms) {
            let Some(nodes) = nodes else {
                all.without_majority.push(*from_ms..until_ms);
                continue;
            };
            for node in nodes {
                all.periods.entry(*node).or_default().push(*from_ms..until_ms);
            }
        }
        all
    }

    /// The parts of the writes in which they waited for the cluster, in the order in which they ended.
    pub(in crate::report) fn leave_out<'a>(&self, writes: impl Iterator<Item = Write<'a>>) -> Vec<Write<'a>> {
        let mut parts = Vec::from_iter(writes.flat_map(|write| self.parts(write)));
        parts.sort_by_key(|part| part.ended_ms);
        parts
    }

    fn parts<'a>(&self, write: Write<'a>) -> Vec<Write<'a>> {
        let waited = write.asked_ms..write.ended_ms + 1;
        let periods = self.periods.get(&write.node).into_iter().flatten();

        let mut parts = Vec::new();
        let mut rest = write;
        for period in periods.filter(|period| overlap(period, &waited)) {
            if self.is_outage(&(rest.asked_ms..period.start)) {
                parts.push(Write {
                    ended_ms: period.start,
                    heard: &AttemptResult::NoResponse,
                    ..rest
                });
            }
            rest.asked_ms = period.end;
        }

        let is_whole = rest.asked_ms == write.asked_ms;
        let succeeded_later = rest.is_acknowledged() && rest.asked_ms <= rest.ended_ms;
        if is_whole || succeeded_later || self.is_outage(&(rest.asked_ms..rest.ended_ms)) {
            parts.push(rest);
        }
        parts
    }

    /// Whether the cluster is to blame for a wait just before or after a node was sidelined.
    fn is_outage(&self, wait: &Range<u64>) -> bool {
        let is_long = wait.end.saturating_sub(wait.start) >= UNDER_WAY_MS;
        is_long || self.without_majority.iter().any(|period| overlap(period, wait))
    }
}

pub(in crate::report) fn overlap(a: &Range<u64>, b: &Range<u64>) -> bool {
    a.start.max(b.start) < a.end.min(b.end)
}

/// Each time at which the [sidelined nodes](sidelined_nodes) changed, and who they were from then on.
fn changes(events: &[Event]) -> Vec<(u64, Option<BTreeSet<u64>>)> {
    let mut changes = Vec::new();
    let mut roles = Roles::default();
    let mut topology: Option<&Topology> = None;
    for event in events {
        if let EventKind::Topology(new) = &event.what {
            topology = Some(new.as_ref());
        } else if !roles.note(event) {
            continue;
        }
        if let Some(topology) = topology {
            changes.push((event.at_ms, sidelined_nodes(topology, &roles)));
        }
    }

    changes.dedup_by(|(_, later), (_, earlier)| later == earlier);
    changes
}

/// The voters that reach a majority.
fn possible_leaders(topology: &Topology) -> Vec<u64> {
    let voters = BTreeSet::from_iter(topology.voters.iter().flatten().copied());
    let can_lead = |leader: &u64| {
        let reached = voters.iter().filter(|node| topology.reaches(*leader, **node));
        topology.is_quorum(&reached.copied().collect())
    };
    voters.iter().copied().filter(can_lead).collect()
}

/// The nodes that clients can't dial, and those that the leader doesn't reach, or between two leaders that no
/// possible one reaches. Returns `None` if no node could lead.
fn sidelined_nodes(topology: &Topology, roles: &Roles) -> Option<BTreeSet<u64>> {
    let leaders = match roles.leader(topology) {
        Some(leader) => vec![leader.node],
        None => possible_leaders(topology),
    };
    if leaders.is_empty() {
        return None;
    }

    let mut nodes = topology.stalled.clone();
    nodes.extend(topology.blocked.iter().map(|(_, to)| *to));
    nodes.retain(|node| !leaders.iter().any(|leader| topology.reaches(*leader, *node)));
    nodes.extend(&topology.undiallable);
    Some(nodes)
}

#[cfg(test)]
mod tests {
    use super::AttemptResult::{Done, NoResponse};
    use super::*;
    use crate::faults::timeline::Role;
    use crate::report::test_events::topology;
    use crate::support::trace::Origin;

    #[test]
    fn in_a_partial_partition_the_leader_decides_who_is_sidelined() {
        let cut = |at_ms, links: &[(u64, u64)]| {
            let blocked = Vec::from_iter(links.iter().flat_map(|&(a, b)| [(a, b), (b, a)]));
            let who = Origin::World;
            let what = topology(3, &[], &blocked);
            Event { at_ms, who, what }
        };
        let role = |at_ms, node, role, term| Event {
            at_ms,
            who: Origin::Node(node),
            what: EventKind::Role { role, term },
        };
        let events = [
            cut(0, &[]),
            role(100, 1, Role::Leads, 1),
            role(100, 2, Role::Follows, 1),
            role(100, 3, Role::Follows, 1),
            cut(1_000, &[(1, 2)]),
            role(1_500, 2, Role::Seeks, 1),
            // During the election, all nodes wait for the cluster.
            role(3_000, 3, Role::Seeks, 2),
            role(4_000, 2, Role::Leads, 2),
            role(4_000, 3, Role::Follows, 2),
            // Node 2 still takes itself for the leader, but no majority is left.
            cut(6_000, &[(1, 2), (1, 3), (2, 3)]),
            cut(7_000, &[]),
        ];

        assert_eq!(
            changes(&events),
            [
                (0, Some(BTreeSet::new())),
                (1_000, Some(BTreeSet::from([2]))),
                (3_000, Some(BTreeSet::new())),
                (4_000, Some(BTreeSet::from([1]))),
                (6_000, None),
                (7_000, Some(BTreeSet::new())),
            ]
        );
    }

    #[test]
    fn a_wait_at_a_sidelined_node_counts_only_while_no_majority_exists() {
        let down: [(u64, &[u64]); 5] = [
            (0, &[]),
            (2_000, &[3]),
            (4_000, &[2, 3]),
            (4_500, &[3]),
            (8_000, &[]),
        ];
        let sidelined = Sidelined::of(&down.map(|(at_ms, nodes)| Event {
            at_ms,
            who: Origin::World,
            what: topology(3, nodes, &[]),
        }));

        for (node, waited, heard, expected) in [
            (1, 2_500..3_500, NoResponse, vec![(2_500, 3_500)]),
            (3, 2_500..3_500, NoResponse, vec![]),
            (3, 1_995..2_001, Done, vec![]),
            (3, 7_000..8_010, NoResponse, vec![]),
            (3, 500..3_000, NoResponse, vec![(500, 2_000)]),
            (3, 1_995..8_100, Done, vec![(4_000, 4_500), (8_000, 8_100)]),
        ] {
            let write = Write {
                key: "",
                node,
                asked_ms: waited.start,
                ended_ms: waited.end,
                heard: &heard,
            };
            let parts = sidelined.leave_out([write].into_iter());
            let times = Vec::from_iter(parts.iter().map(|part| (part.asked_ms, part.ended_ms)));
            assert_eq!(times, expected, "n{node}, {waited:?}");
        }
    }
}
