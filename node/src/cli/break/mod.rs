//! `gridseal break`: injects faults into a development cluster, to show how the other nodes react.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use protocol::request;
use protocol::response::node::certificate::named;
use protocol::response::node::cluster::Nodes;
use protocol::response::node::status::Status;
use serde_json::json;

use super::Failure;
use super::support::poll::Poll;
use super::support::{certificate, client, leader};
use server::client::{ApiRequest, Client};
use server::fault_injection::wire::{FaultReport, Injection};
use server::fault_injection::{FaultKind, FaultState};
use server::outln;

const PATH: &str = "/api/break";
/// How long all nodes together may take to answer, to elect a leader, and to catch up after a fault.
const PATIENCE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Inject or clear a fault on a node, or a link between two, of the cluster that `gridseal up` runs on this machine.
///
/// Without arguments it lists the injected faults, and shows whether all reachable nodes have the same sealed results, which are
/// behind, and whose signatures a certificate lacks. Only development clusters accept faults. Mending a node waits up to ten seconds
/// for it to catch up, except with --json.
#[derive(Debug, Args)]
pub(super) struct Break {
    /// The fault to inject, or mend to clear faults.
    what: Option<FaultKind>,
    /// The node's id, or `leader`. Without it, mend clears all faults.
    #[arg(value_parser = target)]
    node: Option<Target>,
    /// A second node: cut, deaf, mute, delay and mend then apply only to the link between the two.
    #[arg(value_parser = target)]
    other: Option<Target>,
    /// For delay: the milliseconds to add to each round trip; 50 by default.
    #[arg(long, value_name = "MS", requires = "node")]
    ms: Option<u64>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: each node's faults, the blocked links as [sender, receiver], and any delays as [node, node, ms].
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug)]
enum Target {
    Node(u64),
    Leader,
}

fn target(text: &str) -> Result<Target, &'static str> {
    match text {
        "leader" => Ok(Target::Leader),
        _ => text
            .parse()
            .map(Target::Node)
            .map_err(|_| "expected a node's id, or `leader`"),
    }
}

impl Break {
    pub(super) async fn run(self) -> Result<(), Failure> {
        if self.node.is_none() && self.what.is_some_and(|harm| harm != FaultKind::Mend) {
            let message = "a fault needs a node: add its id, or `leader`, as in `gridseal break cut leader`";
            return Err(Failure::Usage(message.to_owned()));
        }
        let nodes = client::addresses(&[], self.cluster.as_deref())?;
        client::check_listening(&nodes).await?;
        let client = Client::new(nodes, PATIENCE);
        let mut report = send(&client, &ApiRequest::get(PATH)).await?;
        let injections = self.injections(&client, &report).await?;
        for injection in &injections {
            report = send(&client, &ApiRequest::new(PATH, &json!(injection))).await?;
        }
        let FaultReport {
            nodes, links, delays, ..
        } = report;
        let broken = FaultState { nodes, links };
        if self.json {
            let mut all = json!(broken);
            if !delays.is_empty() {
                all["delays"] = json!(delays);
            }
            return client::print(&all, false);
        }
        for line in lines(&broken, &delays) {
            outln!("{line}");
        }
        let still_faulty = faulty_nodes(&broken);
        let mended = injections
            .iter()
            .filter(|injection| injection.harm == FaultKind::Mend);
        let mut mended: Vec<u64> = mended.map(|injection| injection.node).collect();
        mended.retain(|node| !still_faulty.contains(node));
        print_comparison(&client, &mended, still_faulty.is_empty()).await
    }

    /// The requests that the command line asks for, given the faults in effect.
    async fn injections(&self, client: &Client, report: &FaultReport) -> Result<Vec<Injection>, Failure> {
        let Some(harm) = self.what else {
            return Ok(Vec::new());
        };
        let (other, ms) = (self.resolve(client, self.other).await?, self.ms);
        let mut nodes = Vec::from_iter(self.resolve(client, self.node).await?);
        if nodes.is_empty() {
            nodes = faulty_nodes(&FaultState {
                nodes: report.nodes.clone(),
                links: report.links.clone(),
            });
            nodes.extend(report.delays.iter().map(|(node, ..)| node));
            nodes.sort_unstable();
            nodes.dedup();
        }
        Ok(nodes
            .into_iter()
            .map(|node| Injection {
                node,
                harm,
                other,
                ms,
            })
            .collect())
    }

    async fn resolve(&self, client: &Client, target: Option<Target>) -> Result<Option<u64>, Failure> {
        match target {
            None => Ok(None),
            Some(Target::Node(node)) => Ok(Some(node)),
            Some(Target::Leader) => {
                let message = "the cluster has no leader that a majority has confirmed; name a node by its id, or run `gridseal break mend`";
                let leader = leader::wait_within(client, PATIENCE).await?.status.leader;
                let leader = leader.ok_or_else(|| Failure::Unavailable(message.to_owned()))?;
                if !self.json {
                    outln!("The leader was node {leader}.");
                }
                Ok(Some(leader))
            }
        }
    }
}

/// If the request kills the node that received it, the client repeats it on the next node, which is harmless.
async fn send(client: &Client, request: &ApiRequest) -> Result<FaultReport, Failure> {
    Ok(client.call(0, request).await?.parse("break")?)
}

/// The nodes that have a fault or a blocked link, some of them more than once.
fn faulty_nodes(broken: &FaultState) -> Vec<u64> {
    let ends = broken.links.iter().flat_map(|&(from, to)| [from, to]);
    broken.nodes.keys().copied().chain(ends).collect()
}

/// Prints which nodes agree, once the `mended` ones have caught up. `is_healthy` means that no fault keeps another node behind.
async fn print_comparison(first: &Client, mended: &[u64], is_healthy: bool) -> Result<(), Failure> {
    let mut survey = first.fetch(0, &request::cluster::Nodes::new()).await?;
    // The nodes may know more of each other than this command's cluster file does.
    let listed = survey.nodes.iter().filter(|node| !node.api.is_empty());
    let client = Client::new(listed.map(|node| node.api.clone()), PATIENCE);
    let statuses = client.fetch_local_all(&request::cluster::Status::new()).await?;
    let newest = statuses.iter().flatten().map(newest_block).max().unwrap_or(0);
    let poll = Poll::new(POLL_INTERVAL, PATIENCE);
    while !mended
        .iter()
        .all(|node| has_caught_up(&survey, *node, newest, is_healthy))
        && poll.again().await
    {
        survey = first.fetch(0, &request::cluster::Nodes::new()).await?;
    }
    outln!("{}", survey.agreement);
    // This asks the nodes directly, because `cluster.nodes` is cached.
    for line in progress(&certificate::statuses_after_signing(&client).await?) {
        outln!("{line}");
    }
    Ok(())
}

/// Whether a node is ready and has a block. Without faults, the comparison must also cover both.
fn has_caught_up(survey: &Nodes, node: u64, block: u64, is_healthy: bool) -> bool {
    let mut statuses = survey.nodes.iter().flat_map(|one| &one.status);
    let agreed = survey.agreed.as_ref();
    let is_compared =
        block == 0 || agreed.is_some_and(|agreed| agreed.block >= block && agreed.includes(node));
    statuses.any(|status| status.node == node && leader::is_serving(status) && newest_block(status) >= block)
        && (is_compared || !is_healthy)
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

/// One line for each injected fault.
fn lines(broken: &FaultState, delays: &[(u64, u64, u64)]) -> Vec<String> {
    let harms = broken.nodes.iter().map(|(node, harms)| {
        let harms: Vec<String> = harms
            .iter()
            .map(|harm| format!("{harm:?}").to_lowercase())
            .collect();
        format!("Node {node} has injected faults: {}.", harms.join(", "))
    });
    let links = broken.links.iter().filter_map(|(from, to)| {
        let is_both = broken.links.contains(&(*to, *from));
        match is_both {
            true => (from < to).then(|| format!("Nodes {from} and {to} can't reach each other.")),
            false => Some(format!("Node {to} receives nothing from node {from}.")),
        }
    });
    let delays = delays
        .iter()
        .map(|(a, b, ms)| format!("Round trips between nodes {a} and {b} take {ms} ms longer."));
    let lines: Vec<String> = harms.chain(links).chain(delays).collect();
    match lines.is_empty() {
        true => vec!["No faults are injected.".to_owned()],
        false => lines,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_that_are_ahead_are_compared_at_their_newest_block() {
        let status = |node: u64, index: u64, byte: u8| {
            let digest = ledger::Digest([byte; 32]);
            leader::example_status(&json!({"node": node, "newest_block": {
                "index": index, "signatures": 2, "certified": true, "count": 1, "root": digest, "previous": digest, "state": digest, "digest": digest,
            }}))
        };
        let behind = "Node 3 is behind: it doesn't have block 8 yet.";
        assert_eq!(
            progress(&[status(1, 8, 1), status(2, 8, 1), status(3, 5, 2)]),
            ["The newest block, 8, is the same on nodes 1 and 2.", behind]
        );
        assert_eq!(
            progress(&[status(1, 8, 1), status(2, 8, 3), status(3, 5, 2)]),
            ["The newest block, 8, differs between nodes 1 and 2.", behind]
        );
        assert!(progress(&[status(1, 8, 1), status(2, 8, 1)]).is_empty());
    }

    #[test]
    fn each_faulty_node_and_blocked_link_gets_one_line() {
        let broken = FaultState {
            nodes: [(2, [FaultKind::Cut, FaultKind::Slow].into())].into(),
            links: [(1, 2), (2, 1), (3, 1)].into(),
        };
        assert_eq!(
            lines(&broken, &[]),
            [
                "Node 2 has injected faults: cut, slow.",
                "Nodes 1 and 2 can't reach each other.",
                "Node 1 receives nothing from node 3.",
            ]
        );
        assert_eq!(lines(&FaultState::default(), &[]), ["No faults are injected."]);
    }
}
