//! Tells the operator why a leader makes no progress, or has given way.

use std::collections::BTreeSet;

use ledger::NodeId;
use raft::FailingVoters;

use super::policy::{Decision, Reason};
use crate::runtime::notices::Notices;

const CHECK_PATH: &str = "Check the MTU and the firewalls of the network between the nodes, and their disks";
const CHECK_MACHINE: &str = "Check its disk and the load on its machine";

/// Keeps a notice for each fault that nothing else would name.
pub(super) fn update(notices: &Notices, node: NodeId, decision: &Decision, failing: &FailingVoters) {
    let has = |reason| decision.faults.contains(&reason);

    notices.set("undiallable", has(Reason::Undiallable).then(|| undiallable(node)));
    notices.set("stalled", has(Reason::Stalled).then(|| stalled(node, failing)));
    notices.set("lagging", has(Reason::Lagging).then(|| lagging(node)));
    notices.set("gave way", decision.gave_way.map(|reason| gave_way(node, reason)));
}

/// The reason as a clause about the leader.
pub(super) fn describe(reason: Reason) -> &'static str {
    match reason {
        Reason::Stalled => "its log entries reach no majority",
        Reason::Alarm => "it has raised an alarm",
        Reason::HungDisk => "its disk hangs",
        Reason::Undiallable => "no majority can connect to it",
        Reason::Lagging => "it applies log entries much later than another voter",
        Reason::Links => "another node has more links",
    }
}

fn undiallable(node: NodeId) -> String {
    format!(
        "no majority can connect to the peer address of node {node}, which leads until another node can win an election. Check \
         its firewall, port forwarding and DNS name"
    )
}

fn stalled(node: NodeId, failing: &FailingVoters) -> String {
    let mut sentences = vec![format!(
        "the log entries of node {node} reach no majority. It leads until the others can elect a leader without it"
    )];
    if !failing.undiallable.is_empty() {
        let nodes = list(&failing.undiallable);
        sentences.push(format!(
            "It can't connect to {nodes}. Check that all nodes run, and that no firewall blocks them"
        ));
    }
    if !failing.losing_entries.is_empty() {
        let nodes = list(&failing.losing_entries);
        sentences.push(format!(
            "Its entries for {nodes} time out, or their connections break. {CHECK_PATH}"
        ));
    }
    sentences.join(". ")
}

fn lagging(node: NodeId) -> String {
    format!(
        "node {node} applies log entries much later than another voter, which delays all requests. It leads until the others can \
         elect a quicker node without it. {CHECK_MACHINE}"
    )
}

fn gave_way(node: NodeId, reason: Reason) -> String {
    let (cause, remedy) = match reason {
        Reason::Lagging => (
            "it applied log entries much later than another voter",
            CHECK_MACHINE,
        ),
        _ => ("its log entries reached no majority", CHECK_PATH),
    };
    format!("node {node} recently stopped leading, because {cause}. {remedy}")
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    format!(
        "node{} {}",
        formatting::plural(nodes.len()),
        formatting::list(nodes)
    )
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn the_mtu_is_blamed_only_for_voters_that_accept_connections() {
        let mut failing = FailingVoters::default();
        failing.undiallable.extend([2, 3]);
        let notice = stalled(1, &failing);
        assert!(notice.says(phrase!("can't connect to nodes 2, 3.")), "{notice}");
        assert!(!notice.contains("MTU"), "{notice}");

        failing.losing_entries.insert(4);
        let notice = stalled(1, &failing);
        assert!(notice.says(phrase!("entries for node 4 time out")), "{notice}");
        assert!(notice.contains("MTU"), "{notice}");
    }
}
