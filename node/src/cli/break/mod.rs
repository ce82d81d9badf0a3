//! `gridseal break`: injects faults into a development cluster, to show how the other nodes react.

mod comparison;
mod word;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use admin::reachability::{self, Nodes};
use causes::{Command, Failure};
use clap::Args;
use gridseal_client::{ApiRequest, Connector};
use protocol::request;
use protocol::response::node::certificate::named;
use serde_json::json;
use server::fault_injection::wire::{FaultReport, Injection};
use server::fault_injection::{FaultKind, FaultState};
use session::Session;
use session::leader;
use session::poll::Poll;
use terminal::outln;

use self::word::Word;
use super::fault_wording::Faults;
use super::support::client;
use crate::cli::support::client::keyless;
use crate::cli::printed_commands::{Printed as _, printed};

const PATH: &str = "/api/break";
/// How long all nodes together may take to answer, to elect a leader, and to catch up after a fault.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node may take to stop, start and replay its log.
const RESTART: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Inject or clear a fault on a node, or a link between two, of the cluster that `gridseal up` runs on this
/// machine.
///
/// Without arguments it lists the injected faults, and shows whether all reachable nodes have the same sealed
/// results, which are behind, and whose signatures a certificate lacks. Only development clusters accept
/// faults. Mending or healing a node waits up to ten seconds for it to catch up, except with --json. `wrong`
/// returns once the node has restarted with that fault, and `stop` and `kill` once its process has exited.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal break partition 3          cut node 3 off from the others
  gridseal break delay 1 2 --ms 80    slow down the link between nodes 1 and 2
  gridseal break mend")]
pub(super) struct Break {
    /// The fault to inject, or mend or heal to clear faults.
    what: Option<Word>,
    /// A node's id, or `leader`. Without one, mend and heal apply to all nodes. With two, cut, deaf, mute,
    /// delay, mend and heal apply only to the link between them. The others take any number.
    #[arg(value_name = "NODE", value_parser = target)]
    nodes: Vec<Target>,
    /// For delay: the milliseconds to add to each round trip; 50 by default.
    #[arg(long, value_name = "MS", requires = "nodes")]
    ms: Option<u64>,
    /// Nodes to contact, as host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: each node's faults, the blocked links as [sender, receiver], and any delays as [node,
    /// node, ms].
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
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        self.refuse_ids_as_addresses()?;
        self.check_node_count()?;
        let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        reachability::check_listening(&nodes).await?;
        let client = keyless(nodes.client(TIMEOUT));
        let mut faults = send(&client, &ApiRequest::get(PATH)).await?;

        // The nodes may know more of each other than this command's cluster file does.
        let survey = client.fetch(0, &request::cluster::Nodes::new()).await?;
        let listed = survey.nodes.into_iter().filter(|node| !node.api.is_empty());
        let apis = BTreeMap::from_iter(listed.map(|node| (node.node, node.api)));
        let all = keyless(nodes.connector.client(apis.values().cloned(), TIMEOUT));
        let ids = Vec::from_iter(apis.into_keys());

        let injections = self.injections(&self.resolve(&client).await?, &ids, &faults)?;
        for injection in &injections {
            let node = injection.node;
            let was_wrong = faults.state.has(node, FaultKind::Wrong);
            faults = send(&client, &ApiRequest::new(PATH, &json!(injection))).await?;

            // The next request needs a node that is neither stopping nor starting.
            let Some(position) = ids.iter().position(|id| *id == node) else {
                continue;
            };
            if faults.is_down(node) {
                await_stop(&all, position, node).await?;
            } else if was_wrong != faults.state.has(node, FaultKind::Wrong) {
                await_restart(&all, position, node).await?;
            }
        }

        if self.json {
            let mut report = json!(faults.state);
            if !faults.delays.is_empty() {
                report["delays"] = json!(faults.delays);
            }
            return client::print(&report, false);
        }
        for line in faults.list() {
            outln!("{line}");
        }
        let mended = injections.iter().filter(|injection| is_remedy(injection.harm));
        let mended = Vec::from_iter(mended.map(|injection| injection.node));
        comparison::print(&client, &all, &faults.state, &mended).await
    }

    /// `--node 3` looks like the node that gets the fault.
    fn refuse_ids_as_addresses(&self) -> Result<(), Failure> {
        let misplaced = Vec::from_iter(self.node.iter().filter_map(|value| target(value).ok()));
        if misplaced.is_empty() {
            return Ok(());
        }

        let nodes = self.nodes.iter().chain(&misplaced).map(|target| match target {
            Target::Node(node) => node.to_string(),
            Target::Leader => "leader".to_owned(),
        });
        let fault = Command::new("break").operand(self.what.map_or("FAULT", Word::name));
        let meant = nodes.fold(fault, Command::operand).optional("ms", self.ms);
        Err(Failure::usage(format!(
            "--node takes an address to contact. Name the node after the fault, as in `{}`",
            meant.printed()
        )))
    }

    fn check_node_count(&self) -> Result<(), Failure> {
        let message = match (self.what, self.nodes.len()) {
            (Some(Word::Fault(kind)), 0) if is_remedy(kind) => return Ok(()),
            (Some(word), 0) => format!(
                "a fault needs a node: add its id, or `leader`, as in `{}`",
                Command::new("break")
                    .operand(word.name())
                    .operand("leader")
                    .printed()
            ),
            (Some(Word::Fault(kind)), 3..) if applies_to_links(kind) => format!(
                "expected one node, or the two ends of a link; to cut several nodes off, use `{}`",
                printed("break partition")
            ),
            _ => return Ok(()),
        };
        Err(Failure::usage(message))
    }

    /// The requests that the command line asks for. `nodes` are those that it names.
    fn injections(&self, nodes: &[u64], all: &[u64], faults: &Faults) -> Result<Vec<Injection>, Failure> {
        let (harm, places) = match (self.what, nodes) {
            (None, _) => return Ok(Vec::new()),
            (Some(Word::Partition), _) => (FaultKind::Cut, partition(nodes, all)?),
            (Some(Word::Fault(kind)), [_, _, ..]) if !applies_to_links(kind) => {
                check_several(kind, nodes, all, faults)?;
                (kind, nodes.iter().map(|node| (*node, None)).collect())
            }
            (Some(Word::Fault(kind)), [node, rest @ ..]) => (kind, vec![(*node, rest.first().copied())]),
            (Some(Word::Fault(kind)), []) => {
                let mut faulty = faulty_nodes(&faults.state);
                faulty.extend(faults.delays.iter().map(|(node, ..)| node));
                (kind, faulty.into_iter().map(|node| (node, None)).collect())
            }
        };

        let ms = self.ms;
        Ok(places
            .into_iter()
            .map(|(node, other)| Injection {
                node,
                harm,
                other,
                ms,
            })
            .collect())
    }

    /// The ids of the nodes on the command line.
    async fn resolve(&self, client: &Session) -> Result<Vec<u64>, Failure> {
        let mut ids = Vec::new();
        for target in &self.nodes {
            ids.push(match target {
                Target::Node(node) => *node,
                Target::Leader => self.find_leader(client).await?,
            });
        }
        Ok(ids)
    }

    async fn find_leader(&self, client: &Session) -> Result<u64, Failure> {
        let message = format!(
            "the cluster has no leader that a majority has confirmed; name a node by its id, or run `{}`",
            printed("break mend")
        );
        let leader = leader::wait_within(client, TIMEOUT).await?.status.leader;
        let leader = leader.ok_or(Failure::unavailable(message))?;

        if !self.json {
            outln!("The leader was node {leader}.");
        }
        Ok(leader)
    }
}

fn is_remedy(kind: FaultKind) -> bool {
    matches!(kind, FaultKind::Mend | FaultKind::Heal)
}

fn applies_to_links(kind: FaultKind) -> bool {
    is_remedy(kind)
        || matches!(
            kind,
            FaultKind::Cut | FaultKind::Deaf | FaultKind::Mute | FaultKind::Delay
        )
}

fn check_known(nodes: &[u64], all: &[u64]) -> Result<(), Failure> {
    match nodes.iter().find(|node| !all.contains(node)) {
        Some(node) => Err(Failure::refused(format!(
            "there is no node {node}, only {}",
            named(all)
        ))),
        None => Ok(()),
    }
}

/// Each node gets a request of its own, so whatever would refuse a later one must be found before the first
/// is sent.
fn check_several(kind: FaultKind, nodes: &[u64], all: &[u64], faults: &Faults) -> Result<(), Failure> {
    check_known(nodes, all)?;

    let leaves_none = all
        .iter()
        .all(|node| nodes.contains(node) || faults.is_down(*node));
    if leaves_none && matches!(kind, FaultKind::Stop | FaultKind::Kill) {
        let message = "one node must keep running, to take the next command; name fewer nodes";
        return Err(Failure::refused(message.to_owned()));
    }
    Ok(())
}

/// The cuts that separate a group from all other nodes: a node, and the other end if only one link is meant.
fn partition(group: &[u64], all: &[u64]) -> Result<Vec<(u64, Option<u64>)>, Failure> {
    check_known(group, all)?;

    let (group, others): (Vec<u64>, Vec<u64>) = all.iter().partition(|node| group.contains(node));
    match (&group[..], &others[..]) {
        (_, []) => Err(Failure::usage(
            "a partition needs two sides; name only the nodes of one".to_owned(),
        )),
        ([node], _) | (_, [node]) => Ok(vec![(*node, None)]),
        _ => Ok(group
            .iter()
            .flat_map(|&node| others.iter().map(move |&other| (node, Some(other))))
            .collect()),
    }
}

/// If the request kills the node that received it, the client repeats it on the next node, which is harmless.
async fn send(client: &Session, request: &ApiRequest) -> Result<Faults, Failure> {
    let mut position = 0;
    loop {
        // A node that is stopping or starting refuses everything, which says nothing about the request.
        let response = client.call(position, request).await?;
        if response.is_ok() || position + 1 >= client.len() || takes_faults(client, position).await {
            return Ok(response.parse::<FaultReport>("break")?.into());
        }
        position += 1;
    }
}

/// Whether `up` answers through this node. It does so only through a process that was started with the node's
/// present faults.
async fn takes_faults(client: &Session, position: usize) -> bool {
    let response = client.request(position, &ApiRequest::get(PATH)).await;
    matches!(response, Ok(Ok(response)) if response.is_ok())
}

async fn await_restart(client: &Session, position: usize, node: u64) -> Result<(), Failure> {
    let poll = Poll::new(POLL_INTERVAL, RESTART);
    while !takes_faults(client, position).await {
        if !poll.again().await {
            return Err(Failure::unavailable(format!(
                "node {node} hasn't restarted within {} s; see the terminal of `{up}`",
                RESTART.as_secs(),
                up = printed("up")
            )));
        }
    }
    Ok(())
}

/// A node closes its API first, and goes on voting and signing while it hands over. Only `up` knows when it
/// has exited, and tells through the other nodes. The API still counts, because no other node may run.
async fn await_stop(client: &Session, position: usize, node: u64) -> Result<(), Failure> {
    let nodes = Nodes {
        addresses: vec![client.address(position).to_owned()],
        connector: client.connector().clone(),
        has_production_file: false,
    };
    let poll = Poll::new(POLL_INTERVAL, RESTART);
    while reachability::check_listening(&nodes).await.is_ok() || is_stopping(client, node).await {
        if !poll.again().await {
            return Err(Failure::unavailable(format!(
                "node {node} hasn't stopped within {} s; see the terminal of `{up}`",
                RESTART.as_secs(),
                up = printed("up")
            )));
        }
    }
    Ok(())
}

async fn is_stopping(client: &Session, node: u64) -> bool {
    for position in 0..client.len() {
        if let Ok(Ok(response)) = client.request(position, &ApiRequest::get(PATH)).await
            && response.is_ok()
        {
            let stopping = response.body["stopping"].as_array();
            return stopping.is_some_and(|nodes| nodes.contains(&json!(node)));
        }
    }
    // If no node can tell, the last one that runs is restarting, and the command's next request says so.
    false
}

/// The nodes that have a fault or a blocked link.
fn faulty_nodes(broken: &FaultState) -> BTreeSet<u64> {
    let ends = broken.links.iter().flat_map(|&(from, to)| [from, to]);
    broken.nodes.keys().copied().chain(ends).collect()
}
