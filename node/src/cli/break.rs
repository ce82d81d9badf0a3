//! `gridseal break`: injects faults into a development cluster, to show how the other nodes react.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use protocol::request;
use protocol::response::node::cluster::Agreed;
use serde_json::json;
use sorting::CollectMap as _;

use super::Failure;
use super::support::client;
use super::support::poll::Poll;
use server::client::{ApiRequest, Client};
use server::fault_injection::wire::{FaultReport, Injection};
use server::fault_injection::{FaultKind, FaultState};
use server::outln;

/// How long all nodes together may take to answer, and a mended node to catch up.
const PATIENCE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Inject or clear a fault on a node, or a link between two, of the cluster that `gridseal up` runs on this machine.
///
/// Without arguments it lists the injected faults, and shows whether all reachable nodes have the same sealed results. Only
/// development clusters accept faults. Mending the last fault waits up to ten seconds for the node to catch up, except with --json.
#[derive(Debug, Args)]
pub(super) struct Break {
    /// The fault to inject, or mend to clear faults.
    #[arg(requires = "node")]
    what: Option<FaultKind>,
    /// The node's id.
    node: Option<u64>,
    /// A second node's id: cut, deaf, mute, delay and mend then apply only to the link between the two.
    other: Option<u64>,
    /// For delay: the milliseconds to add to each round trip; 50 by default.
    #[arg(long, value_name = "MS", requires = "what")]
    ms: Option<u64>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: each node's faults, the blocked links as [sender, receiver], and any delays as [node, node, ms].
    #[arg(long)]
    json: bool,
}

impl Break {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let nodes = client::addresses(&[], self.cluster.as_deref())?;
        client::check_listening(&nodes).await?;
        let client = Client::new(nodes, PATIENCE);
        let ask = match (self.what, self.node) {
            (Some(harm), Some(node)) => {
                let (other, ms) = (self.other, self.ms);
                ApiRequest::new(
                    "/api/break",
                    &json!(Injection {
                        node,
                        harm,
                        other,
                        ms
                    }),
                )
            }
            _ => ApiRequest::get("/api/break"),
        };
        // If the request kills the node that received it, the client repeats it on the next node, which is harmless.
        let FaultReport {
            nodes, links, delays, ..
        } = client.call(0, &ask).await?.parse("break")?;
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
        let is_healthy = broken.nodes.is_empty() && broken.links.is_empty();
        let mended = self
            .node
            .filter(|_| is_healthy && matches!(self.what, Some(FaultKind::Mend)));
        print_agreement(&client, mended).await
    }
}

/// Prints which nodes agree, once `mended` has caught up. They are compared only up to the newest block that all have, so this also
/// names those that are behind.
async fn print_agreement(client: &Client, mended: Option<u64>) -> Result<(), Failure> {
    let newest = newest_blocks(client).await?.into_values().max().unwrap_or(0);
    let poll = Poll::new(POLL_INTERVAL, PATIENCE);
    let survey = loop {
        let survey = client.fetch(0, &request::cluster::Nodes::new()).await?;
        let is_done = |node| newest == 0 || is_compared(survey.agreed.as_ref(), node, newest);
        if mended.is_none_or(is_done) || !poll.again().await {
            break survey;
        }
    };
    outln!("{}", survey.agreement);
    for (node, block) in newest_blocks(client).await? {
        if block < newest {
            outln!("Node {node} is behind: it doesn't have block {newest} yet.");
        }
    }
    Ok(())
}

/// The newest block of each node that responds, or 0. It asks them directly, because `cluster.nodes` is cached.
async fn newest_blocks(client: &Client) -> Result<BTreeMap<u64, u64>, Failure> {
    let statuses = client.fetch_local_all(&request::cluster::Status::new()).await?;
    let blocks = statuses
        .into_iter()
        .flatten()
        .map(|status| (status.node, status.newest_block.map_or(0, |block| block.index)));
    Ok(blocks.collect_map())
}

/// Whether the comparison in `agreed` covers this node and this block.
fn is_compared(agreed: Option<&Agreed>, node: u64, block: u64) -> bool {
    agreed.is_some_and(|agreed| agreed.block >= block && agreed.includes(node))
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
