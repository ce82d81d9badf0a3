//! Finds the nodes that wait for the others to elect a leader, although the others never can. The wait
//! protects confirmed writes, so only an operator may end it.

use std::collections::BTreeSet;

use causes::{Command, Kind, message};
use ledger::NodeId;
use protocol::response::node::status::Status;

use super::problems::Problem;

/// A voter whose wait keeps the cluster from electing a leader.
#[derive(Debug, PartialEq, Eq)]
pub struct Blocker {
    node: NodeId,
    reason: Reason,
}

/// Why a node waits for a leader.
#[derive(Debug, PartialEq, Eq)]
enum Reason {
    /// It runs on a copy of its data.
    Copy,
    /// It has no data, and no permit to found the cluster.
    Empty,
    /// It has lost some data.
    Loss,
}

/// Empty if starting the other nodes, or repairing their links, would bring a leader.
pub fn blockers(statuses: &[&Status], dial_outs: &BTreeSet<NodeId>) -> Vec<Blocker> {
    let newest = statuses.iter().max_by_key(|status| status.applied);
    let voters = newest.map_or(&[][..], |status| &status.voters);

    let mut waiting = Vec::new();
    for status in statuses.iter().filter(|status| voters.contains(&status.node)) {
        if let Some(reason) = &status.quarantine {
            waiting.push(Blocker {
                node: status.node,
                reason: match reason.as_str() {
                    "copy" => Reason::Copy,
                    "empty" => Reason::Empty,
                    _ => Reason::Loss,
                },
            });
        }
    }

    let is_waiting = |node: &NodeId| waiting.iter().any(|blocker| blocker.node == *node);
    let others = Vec::from_iter(voters.iter().filter(|node| !is_waiting(node)));
    let can_elect = 2 * others.len() > voters.len() && others.iter().any(|node| !dial_outs.contains(node));
    if can_elect {
        return Vec::new();
    }
    waiting
}

impl Blocker {
    pub(super) fn problem(&self) -> Problem {
        let node = self.node;
        let recovery = message!(
            "stop all nodes, and run `{recover}` on the node with the newest data";
            recover = Command::new("recover")
        );
        let (cause, remedy) = match self.reason {
            Reason::Copy => {
                let remedy = message!(
                    "if the copy was taken after the old node had stopped for good, delete the directory node-{node}/disk/copy in its data \
                     directory. Otherwise it may lack confirmed writes, so {recovery}";
                    recovery = recovery
                );
                ("was started from a copy of its data", remedy)
            }
            Reason::Empty => {
                let remedy = message!(
                    "{recovery}. Only if the cluster has never had a leader, start this node with --accept new-cluster";
                    recovery = recovery
                );
                ("has no data and no permit to found the cluster", remedy)
            }
            Reason::Loss => ("has lost data", recovery),
        };

        let what = format!("{cause}, and waits for an election that the other nodes can't hold without it");
        Problem::new(node, Kind::Unavailable, &what, remedy)
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};
    use serde_json::json;

    use super::*;
    use crate::status::example_status;

    /// A voter for each letter: `r` is reachable and `d` only dials out, `c` is a reachable copy, `e` is
    /// empty and `l` has lost data.
    fn blockers_of(kinds: &str) -> Vec<Blocker> {
        let voters = Vec::from_iter(1..=kinds.len());
        let mut statuses = Vec::new();
        let mut dial_outs = BTreeSet::new();
        for (node, kind) in (1..).zip(kinds.chars()) {
            let quarantine = match kind {
                'c' => Some("copy"),
                'e' => Some("empty"),
                'l' => Some("loss"),
                _ => None,
            };
            statuses.push(example_status(
                &json!({"node": node, "voters": voters, "quarantine": quarantine}),
            ));
            dial_outs.extend((kind == 'd').then_some(node));
        }
        blockers(&Vec::from_iter(&statuses), &dial_outs)
    }

    #[test]
    fn a_wait_is_the_problem_only_if_it_can_never_end() {
        for kinds in ["rdd", "crr", "crd", "lrd", "err", "d", "ccrdd"] {
            assert_eq!(blockers_of(kinds), [], "{kinds}");
        }
        for (kinds, expected) in [
            ("cdd", &[1][..]),
            ("dld", &[2]),
            ("lcr", &[1, 2]),
            ("ccddd", &[1, 2]),
            ("c", &[1]),
            ("ccc", &[1, 2, 3]),
            ("ree", &[2, 3]),
        ] {
            let nodes = Vec::from_iter(blockers_of(kinds).iter().map(|blocker| blocker.node));
            assert_eq!(nodes, expected, "{kinds}");
        }
    }

    #[test]
    fn only_a_copy_may_skip_the_recovery() {
        let text = |kinds| blockers_of(kinds)[0].problem().text;
        assert!(text("cdd").says(phrase!("stopped for good, delete the directory node-1/disk/copy")));
        assert!(text("ldd").contains("gridseal recover") && !text("ldd").contains("delete"));
    }
}
