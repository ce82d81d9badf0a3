//! Recovery: once faults have ended and all nodes run, there is a leader within 3 s, all nodes converge
//! within 15 s, and every earlier block is certified on every node within 20 s.

use std::collections::BTreeMap;

use super::agreement;
use super::raft::Finding;
use crate::Checker;
use crate::wording::{self, or_none, short};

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
    /// When the faults ended. `None` while they last.
    healed_at_ms: Option<u64>,
    /// The newest block on any node when the faults ended.
    target: Option<u64>,
    /// In the order of [`Goal::ALL`].
    goals: [GoalStatus; 3],
    /// How many earlier recoveries were completed.
    completed: u64,
    /// Whether too few voters are sound for a certificate.
    lacks_signers: bool,
}

impl Recovery {
    /// How often the cluster has recovered completely.
    pub(crate) fn completed(&self) -> u64 {
        self.completed + u64::from(self.goals.iter().all(|status| status.was_met))
    }

    /// While signers are lacking, the blocks need not be certified.
    pub(crate) fn set_lacks_signers(&mut self, lacks_signers: bool) {
        self.lacks_signers = lacks_signers;
    }

    /// Checks the status of all nodes. Pass `None` while faults last or a node is not running; that resets
    /// the deadlines.
    pub fn look(&mut self, at_ms: u64, nodes: Option<&BTreeMap<u64, View>>) -> Vec<Finding> {
        let Some(nodes) = nodes else {
            *self = Recovery {
                completed: self.completed(),
                lacks_signers: self.lacks_signers,
                ..Recovery::default()
            };
            return Vec::new();
        };

        if self.healed_at_ms.is_none() {
            self.healed_at_ms = Some(at_ms);
            self.target = nodes.values().filter_map(|view| view.newest_block).max();
        }
        let elapsed_ms = at_ms - self.healed_at_ms.unwrap_or(at_ms);

        let mut violations = Vec::new();
        for (goal, status) in Goal::ALL.into_iter().zip(&mut self.goals) {
            status.was_met |= goal.is_met(nodes, self.target);
            let is_waived = self.lacks_signers && matches!(goal, Goal::Certified);
            if status.was_met || status.was_reported || is_waived || elapsed_ms <= goal.deadline_ms() {
                continue;
            }

            status.was_reported = true;
            let message = format!(
                "{} s after the faults, with a majority up, {}: {}",
                goal.deadline_ms() / 1_000,
                goal.failure(),
                describe_nodes(nodes, goal)
            );
            violations.push((Checker::Recovery, message));
        }
        violations
    }
}

/// What the cluster must reach once after the faults. It needn't hold later, because clients go on writing.
#[derive(Clone, Copy)]
enum Goal {
    OneLeader,
    EqualStates,
    Certified,
}

#[derive(Clone, Copy, Debug, Default)]
struct GoalStatus {
    was_met: bool,
    /// Whether its missed deadline has been reported.
    was_reported: bool,
}

impl Goal {
    const ALL: [Goal; 3] = [Goal::OneLeader, Goal::EqualStates, Goal::Certified];

    fn deadline_ms(self) -> u64 {
        match self {
            Goal::OneLeader => LEADER_MS,
            Goal::EqualStates => EQUAL_MS,
            Goal::Certified => CERTIFIED_MS,
        }
    }

    /// Whether the nodes meet the goal now. `target` is the block that must be certified.
    fn is_met(self, nodes: &BTreeMap<u64, View>, target: Option<u64>) -> bool {
        let first = nodes.values().next();
        let mut views = nodes.values();
        match self {
            Goal::OneLeader => first.is_some_and(|first| {
                first.leader.is_some()
                    && views.all(|view| view.leader == first.leader && view.term == first.term)
            }),
            Goal::EqualStates => {
                first.is_some_and(|first| first.applied.is_some())
                    && agreement::all_equal(views.map(|view| (view.applied, view.state)))
            }
            Goal::Certified => views.all(|view| view.certified >= target),
        }
    }

    fn failure(self) -> &'static str {
        match self {
            Goal::OneLeader => "the nodes don't follow one leader",
            Goal::EqualStates => "the nodes have not converged",
            Goal::Certified => "not every earlier block is certified",
        }
    }

    /// Describes the part of a node's status that the goal is about.
    fn describe(self, view: &View) -> String {
        match self {
            Goal::OneLeader => match view.leader {
                Some(leader) => format!("the leader is n{leader} in term {}", view.term),
                None => format!("there is no leader in term {}", view.term),
            },
            Goal::EqualStates => format!(
                "the state is {} at entry {}",
                short(&hex::encode(view.state)),
                or_none(view.applied)
            ),
            Goal::Certified => {
                let newest = or_none(view.newest_block);
                match view.certified {
                    Some(certified) => {
                        format!("block {certified} is certified, but the newest is block {newest}")
                    }
                    None => format!("nothing is certified, and the newest is block {newest}"),
                }
            }
        }
    }
}

/// Describes all nodes, those with the same description together.
fn describe_nodes(nodes: &BTreeMap<u64, View>, goal: Goal) -> String {
    let mut groups: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for (node, view) in nodes {
        groups.entry(goal.describe(view)).or_default().push(*node);
    }

    let groups = groups
        .iter()
        .map(|(text, nodes)| format!("on {}, {text}", wording::nodes(nodes)));
    groups.collect::<Vec<_>>().join("; ")
}
