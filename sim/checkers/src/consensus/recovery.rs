//! Recovery: once faults have ended and all nodes run, there is a leader within 3 s, all nodes converge within 15 s, and
//! every earlier block is certified on every node within 20 s.

use crate::wording::{self, or_none, short};
use std::collections::BTreeMap;

use super::raft::Finding;
use crate::oracle::digest::hex;

/// The deadline for all nodes to follow the same leader.
pub const LEADER_MS: u64 = 3_000;
/// The deadline for all nodes to have the same state.
pub const EQUAL_MS: u64 = 15_000;
/// The deadline for all blocks from before the recovery to be certified.
pub const CERTIFIED_MS: u64 = 20_000;

/// The status that a node reports at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// Its term.
    pub term: u64,
    /// The leader that it follows.
    pub leader: Option<u64>,
    /// Its applied index.
    pub applied: Option<u64>,
    /// Its state digest at that index.
    pub state: [u8; 32],
    /// The index of its newest block.
    pub newest_block: Option<u64>,
    /// The index of its newest certified block.
    pub certified: Option<u64>,
}

/// Checks that a cluster recovers within the deadlines.
#[derive(Clone, Debug, Default)]
pub struct Recovery {
    healed_at_ms: Option<u64>,
    /// The newest block on any node when the faults ended.
    target: Option<u64>,
    met: [bool; 3],
    reported: [bool; 3],
    /// How many earlier recoveries were completed.
    completed: u64,
}

impl Recovery {
    /// How often the cluster has recovered completely.
    pub(crate) fn completed(&self) -> u64 {
        self.completed + u64::from(self.met == [true; 3])
    }

    /// Checks the status of all nodes. Pass `None` while faults last or a node is not running; that resets the deadlines.
    pub fn look(&mut self, at_ms: u64, nodes: Option<&BTreeMap<u64, View>>) -> Vec<Finding> {
        let Some(nodes) = nodes else {
            *self = Recovery {
                completed: self.completed(),
                ..Recovery::default()
            };
            return Vec::new();
        };
        let newest = nodes.values().filter_map(|view| view.newest_block).max();
        if self.healed_at_ms.is_none() {
            self.healed_at_ms = Some(at_ms);
            self.target = newest;
        }
        let elapsed_ms = at_ms - self.healed_at_ms.unwrap_or(at_ms);
        let mut views = nodes.values();
        let first = views.next();
        let same = |agree: fn(&View, &View) -> bool| {
            first.is_some_and(|first| nodes.values().all(|view| agree(first, view)))
        };
        let conditions = [
            same(|a, b| a.leader.is_some() && (a.leader, a.term) == (b.leader, b.term)),
            same(|a, b| a.applied.is_some() && (a.applied, a.state) == (b.applied, b.state)),
            nodes.values().all(|view| view.certified >= self.target),
        ];
        let bounds: [(u64, &str, Describe); 3] = [
            (
                LEADER_MS,
                "the nodes don't follow one leader",
                |view| match view.leader {
                    Some(leader) => format!("the leader is n{leader} in term {}", view.term),
                    None => format!("there is no leader in term {}", view.term),
                },
            ),
            (EQUAL_MS, "the nodes have not converged", |view| {
                format!(
                    "the state is {} at entry {}",
                    short(&hex(&view.state)),
                    or_none(view.applied)
                )
            }),
            (CERTIFIED_MS, "not every earlier block is certified", |view| {
                let newest = or_none(view.newest_block);
                match view.certified {
                    Some(certified) => {
                        format!("block {certified} is certified, but the newest is block {newest}")
                    }
                    None => format!("nothing is certified, and the newest is block {newest}"),
                }
            }),
        ];
        let mut violations = Vec::new();
        for (i, (bound, message, describe)) in bounds.into_iter().enumerate() {
            self.met[i] |= conditions[i];
            if !self.met[i] && !self.reported[i] && elapsed_ms > bound {
                self.reported[i] = true;
                let (seconds, views) = (bound / 1_000, grouped(nodes, describe));
                violations.push((
                    "recovery",
                    format!("{seconds} s after the faults, with a majority up, {message}: {views}"),
                ));
            }
        }
        violations
    }
}

/// Describes the part of a node's status that one deadline is about.
type Describe = fn(&View) -> String;

/// Describes all nodes, those with the same description together.
fn grouped(nodes: &BTreeMap<u64, View>, describe: Describe) -> String {
    let mut groups: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for (node, view) in nodes {
        groups.entry(describe(view)).or_default().push(*node);
    }
    let groups = groups
        .iter()
        .map(|(text, nodes)| format!("on {}, {text}", wording::nodes(nodes)));
    groups.collect::<Vec<_>>().join("; ")
}
