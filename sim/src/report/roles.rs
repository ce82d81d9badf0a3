//! Follows the nodes' roles through a timeline, to tell who really leads.

use std::collections::{BTreeMap, BTreeSet};

use crate::faults::timeline::{Event, EventKind, Role, Topology};
use crate::support::trace::Origin;

/// What the running nodes take themselves for.
#[derive(Default)]
pub(super) struct Roles {
    pub(super) by_node: BTreeMap<u64, RoleInTerm>,
}

#[derive(Clone, Copy)]
pub(super) struct RoleInTerm {
    pub(super) role: Role,
    pub(super) term: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Leader {
    pub(super) node: u64,
    /// The number of followers that it reaches.
    pub(super) followers: u64,
}

impl Roles {
    /// Records an event, and returns whether it concerns a role. Call it in chronological order.
    pub(super) fn note(&mut self, event: &Event) -> bool {
        match (&event.what, event.who) {
            (&EventKind::Role { role, term }, Origin::Node(id)) => {
                self.by_node.insert(id, RoleInTerm { role, term });
            }
            (EventKind::Down | EventKind::Stopped(_), Origin::Node(id)) => {
                self.by_node.remove(&id);
            }
            _ => return false,
        }
        true
    }

    /// The leader and the followers that it reaches must be a majority of the voters: a node that is cut off
    /// keeps its role for as long as it hears of no newer term.
    pub(super) fn leader(&self, topology: &Topology) -> Option<Leader> {
        // If a term has two leaders, the higher id has replaced the lower.
        for (&leader, &RoleInTerm { role, term }) in self.by_node.iter().rev() {
            if role != Role::Leads {
                continue;
            }

            let followers = self
                .by_node
                .iter()
                .filter(|(_, now)| now.role == Role::Follows && now.term == term);
            let mut group: BTreeSet<u64> = followers.map(|(node, _)| *node).chain([leader]).collect();
            group.retain(|node| topology.reaches(leader, *node));
            if topology.is_quorum(&group) {
                return Some(Leader {
                    node: leader,
                    followers: group.len() as u64 - 1,
                });
            }
        }
        None
    }
}
