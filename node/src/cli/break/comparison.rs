//! Shows which nodes agree, once those that can have caught up.

use std::time::Duration;

use causes::Failure;
use protocol::request;
use protocol::response::node::certificate::named;
use protocol::response::node::cluster::Nodes;
use protocol::response::node::status::Status;
use server::fault_injection::{FaultKind, FaultState};
use session::Session;
use session::poll::Poll;
use session::{certificate, leader};
use terminal::outln;

use super::nodes::UpNodes;
use super::{POLL_INTERVAL, TIMEOUT, faulty_nodes};

/// How long to wait for `cluster.nodes`, which is cached, to show what the nodes have reported.
const REFRESH: Duration = Duration::from_secs(2);

/// Prints which nodes agree, once the `mended` ones have caught up.
pub(super) async fn print(nodes: &UpNodes, faults: &FaultState, mended: &[u64]) -> Result<(), Failure> {
    let all = &nodes.unpaused(faults);
    let newest = statuses(all).await?.iter().map(newest_block).max().unwrap_or(0);
    let faulty = faulty_nodes(faults);

    let poll = Poll::new(POLL_INTERVAL, TIMEOUT);
    let mut survey = all.fetch(0, &request::cluster::Nodes::new()).await?;
    for node in mended.iter().filter(|node| !faulty.contains(node)) {
        while !has_caught_up(&survey, *node, newest, faulty.is_empty()) && poll.again().await {
            survey = all.fetch(0, &request::cluster::Nodes::new()).await?;
        }
    }

    while lists_stopped_node(&survey, nodes).await && poll.again().await {
        survey = all.fetch(0, &request::cluster::Nodes::new()).await?;
    }

    // A node that miscalculates seems to agree until its actors have checked the block.
    let is_undecided = |status: &Status| {
        faults.has(status.node, FaultKind::Wrong)
            && status.alarms.is_empty()
            && status.majority
            && !(leader::is_serving(status) && certificate::has_checked(status, newest))
    };
    while statuses(all).await?.iter().any(is_undecided) && poll.again().await {}

    let statuses = certificate::statuses_after_signing(all).await?;
    let poll = Poll::new(POLL_INTERVAL, REFRESH);
    while statuses.iter().any(|status| is_outdated(&survey, status)) && poll.again().await {
        survey = all.fetch(0, &request::cluster::Nodes::new()).await?;
    }

    outln!("{}", survey.agreement);
    for line in progress(&statuses) {
        outln!("{line}");
    }
    Ok(())
}

async fn statuses(client: &Session) -> Result<Vec<Status>, Failure> {
    let responses = client.fetch_local_all(&request::cluster::Status::new()).await?;
    Ok(responses.into_iter().flatten().collect())
}

/// Whether the survey, which is cached, still has the status of a node that is down.
async fn lists_stopped_node(survey: &Nodes, nodes: &UpNodes) -> bool {
    // The faults are read anew, because one with a duration may have ended.
    let Some(report) = nodes.report().await else {
        return false;
    };
    let faults = report.state();
    survey
        .nodes
        .iter()
        .any(|one| one.status.is_some() && faults.is_silenced(one.node))
}

/// Whether the survey lacks a node's newest block, or is wrong about its alarm.
fn is_outdated(survey: &Nodes, status: &Status) -> bool {
    let mut surveyed = survey.nodes.iter().flat_map(|one| &one.status);
    surveyed.find(|old| old.node == status.node).is_none_or(|old| {
        newest_block(old) < newest_block(status) || old.alarms.is_empty() != status.alarms.is_empty()
    })
}

/// Whether a node is ready and has a block. Without faults, the comparison must also cover both.
fn has_caught_up(survey: &Nodes, node: u64, block: u64, is_healthy: bool) -> bool {
    let mut statuses = survey.nodes.iter().flat_map(|one| &one.status);
    let agreed = survey.agreed.as_ref();
    let is_compared =
        block == 0 || agreed.is_some_and(|agreed| agreed.block >= block && agreed.includes(node));
    statuses.any(|status| {
        status.node == node
            && leader::is_serving(status)
            && status.is_ready()
            && newest_block(status) >= block
    }) && (is_compared || !is_healthy)
}

/// The index of a node's newest block, or 0.
fn newest_block(status: &Status) -> u64 {
    status.newest_block.as_ref().map_or(0, |block| block.index)
}

/// What the comparison leaves out, because it ends at the newest block that all nodes have.
fn progress(statuses: &[Status]) -> Vec<String> {
    let newest = statuses.iter().map(newest_block).max().unwrap_or(0);
    let (current, behind): (Vec<&Status>, Vec<&Status>) =
        statuses.iter().partition(|status| newest_block(status) == newest);
    let mut lines = Vec::new();
    let trusted: Vec<&Status> = current
        .into_iter()
        .filter(|status| status.alarms.is_empty())
        .collect();
    if trusted.len() > 1 && !behind.is_empty() {
        let digest = |status: &Status| status.newest_block.as_ref().map(|block| block.digest);
        let are_same = trusted.iter().all(|status| digest(status) == digest(trusted[0]));
        let nodes = named(&Vec::from_iter(trusted.iter().map(|status| status.node)));
        let verdict = if are_same {
            "is the same on"
        } else {
            "differs between"
        };
        lines.push(format!("The newest block, {newest}, {verdict} {nodes}."));
    }
    lines.extend(certificate::awaited(statuses).map(|awaited| certificate::sentence(awaited) + "."));
    for status in behind {
        lines.push(format!(
            "Node {} is behind: it doesn't have block {newest} yet.",
            status.node
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_nodes_that_are_ahead_are_compared_at_their_newest_block() {
        let status = |node: u64, index: u64, byte: u8| {
            let digest = ledger::Digest([byte; 32]);
            leader::example_status(&json!({"node": node, "newest_block": {
                "index": index, "signatures": 2, "certified": true, "count": 1, "root": digest, "previous": digest, "state": digest, "digest": digest,
            }}))
        };
        let behind = Only(phrase!("Node 3 is behind: it doesn't have block 8 yet."));
        assert_eq!(
            progress(&[status(1, 8, 1), status(2, 8, 1), status(3, 5, 2)]),
            [
                Only(phrase!("The newest block, 8, is the same on nodes 1 and 2.")),
                behind
            ]
        );
        assert_eq!(
            progress(&[status(1, 8, 1), status(2, 8, 3), status(3, 5, 2)]),
            [
                Only(phrase!("The newest block, 8, differs between nodes 1 and 2.")),
                behind
            ]
        );
        assert!(progress(&[status(1, 8, 1), status(2, 8, 1)]).is_empty());
    }
}
