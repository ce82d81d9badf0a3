//! `gridseal break`: injects faults into a development cluster, to show how the other nodes react.

mod choice;
mod comparison;
mod nodes;
mod word;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use causes::{Command, Failure};
use clap::Args;
use gridseal_client::Connector;
use local_cluster::faults::{Target, duration, read_duration};
use server::fault_injection::wire::Injection;
use server::fault_injection::{FaultKind, FaultState};
use session::leader;
use terminal::outln;

use self::choice::Choice;
use self::nodes::UpNodes;
use self::word::Word;
use super::fault_wording;
use super::support::client;
use crate::cli::printed_commands::{Printed as _, printed};

/// How long all nodes together may take to answer, to elect a leader, and to catch up after a fault.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Inject or clear a fault on a node, or a link between two, of the cluster that `gridseal up` runs on this
/// machine.
///
/// Without arguments it lists the injected faults, and shows whether all reachable nodes have the same sealed
/// results, which are behind, and whose signatures a certificate lacks. Only development clusters accept
/// faults. Mending, healing or restarting a node waits up to ten seconds for it to catch up, except with --json.
/// `wrong` and `restart` return once the node has restarted, and `stop` and `kill` once its process has exited.
/// One node must keep running.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal break partition 3          cut node 3 off from the others
  gridseal break delay 1 2 --ms 80    slow down the link between nodes 1 and 2
  gridseal break pause 2 --for 1s     suspend node 2 for a second
  gridseal break mend")]
pub(super) struct Break {
    /// The fault to inject, or mend or heal to clear faults.
    what: Option<Word>,
    /// A node's id, `leader` or `follower`. Without one, mend and heal apply to all nodes. With two, cut, deaf,
    /// mute, delay, mend and heal apply only to the link between them. Faults of a process or a disk take any
    /// number.
    #[arg(value_name = "NODE")]
    nodes: Vec<Choice>,
    /// End this fault, and no other, after a time such as 5s or 2m. The command doesn't wait for that.
    #[arg(long = "for", value_name = "TIME", requires = "what", value_parser = read_duration)]
    for_ms: Option<u64>,
    /// For round-trip, slow-link and slow-disk: a time up to 10s, such as 300ms.
    #[arg(long = "by", value_name = "TIME", requires = "what", value_parser = read_duration)]
    by_ms: Option<u64>,
    /// For delay: the milliseconds to add to each round trip; 50 by default.
    #[arg(long, value_name = "MS", requires = "what", conflicts_with = "by_ms")]
    ms: Option<u64>,
    /// Nodes to contact, as host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: each node's faults, the blocked links as [sender, receiver], any delays as [node, node,
    /// ms], and any further faults as shapes and slowdowns.
    #[arg(long)]
    json: bool,
}

impl Break {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        self.refuse_ids_as_addresses()?;
        self.check_arguments()?;
        let given = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        let (nodes, mut faults) = UpNodes::find(&given, self.node.is_empty()).await?;

        let mut recovering = Vec::new();
        if let Some(Word(harm)) = self.what {
            let named = self.resolve(harm, &nodes, &faults).await?;
            if harm == FaultKind::Partition && nodes.ids().all(|node| named.contains(&node)) {
                let message = "a partition needs two sides; name only the nodes of one";
                return Err(Failure::usage(message.to_owned()));
            }

            let injection = Injection {
                ms: self.by_ms.or(self.ms),
                for_ms: self.for_ms,
                ..Injection::new(harm, &named)
            };
            recovering = recovering_nodes(&injection, &faults);
            faults = nodes.inject(&injection, &faults).await?;
        }

        if self.json {
            return client::print(&faults, false);
        }
        for line in fault_wording::list(&faults) {
            outln!("{line}");
        }
        if let Some(ms) = self.for_ms {
            outln!("The new fault ends by itself after {}.", duration(ms));
        }
        comparison::print(&nodes, &faults, &recovering).await
    }

    /// This command with other nodes.
    fn naming(&self, nodes: impl IntoIterator<Item = Choice>) -> Command {
        let fault = Command::new("break").operand(self.what.map_or("FAULT", |Word(harm)| harm.name()));
        nodes
            .into_iter()
            .fold(fault, Command::operand)
            .optional("ms", self.ms)
            .optional("by", self.by_ms.map(duration))
            .optional("for", self.for_ms.map(duration))
    }

    /// `--node 3` looks like the node that gets the fault.
    fn refuse_ids_as_addresses(&self) -> Result<(), Failure> {
        let misplaced = Vec::from_iter(self.node.iter().filter_map(|value| value.parse().ok()));
        if misplaced.is_empty() {
            return Ok(());
        }

        Err(Failure::usage(format!(
            "--node takes an address to contact. Name the node after the fault, as in `{}`",
            self.naming(self.nodes.iter().copied().chain(misplaced)).printed()
        )))
    }

    fn check_arguments(&self) -> Result<(), Failure> {
        let Some(word @ Word(harm)) = self.what else {
            return Ok(());
        };
        if harm == FaultKind::RoundTrip && self.by_ms.or(self.ms).is_none() {
            let example = self.naming(self.nodes.iter().copied()).option("by", "300ms");
            return Err(Failure::usage(format!(
                "{harm} needs its time, as in `{}`",
                example.printed()
            )));
        }

        let expected = word.node_count();
        if expected.contains(&self.nodes.len()) {
            return Ok(());
        }

        let roles = [Choice::Target(Target::Leader), Choice::Follower];
        let example = self.naming(roles.into_iter().take(*expected.start())).printed();
        Err(Failure::usage(match expected.into_inner() {
            (0, 0) => format!("{harm} takes no node, as in `{example}`"),
            (2, 2) => format!("{harm} takes the sender and the receiver, as in `{example}`"),
            _ if self.nodes.is_empty() => {
                format!("a fault needs a node: add its id, `leader` or `follower`, as in `{example}`")
            }
            (1, 1) => format!("{harm} takes one node, as in `{example}`"),
            _ => format!(
                "expected one node, or the two ends of a link; to cut several nodes off, use `{}`",
                printed("break partition")
            ),
        }))
    }

    /// The ids of the nodes on the command line.
    async fn resolve(
        &self,
        harm: FaultKind,
        nodes: &UpNodes,
        faults: &FaultState,
    ) -> Result<Vec<u64>, Failure> {
        if let Some(ids) = self.nodes.iter().map(|choice| choice.id()).collect() {
            return Ok(ids);
        }

        let status = leader::wait_within(&nodes.unpaused(faults), TIMEOUT)
            .await?
            .status;
        let Some(leader) = status.leader else {
            return Err(Failure::unavailable(format!(
                "the cluster has no leader that a majority has confirmed; name a node by its id, or run `{}`",
                printed("break mend")
            )));
        };

        // A fault is meant for a sound follower, and a remedy for one that needs it. Clients and the page begin
        // with the first node, so that is chosen last.
        let mut voters = status.voters;
        if harm.is_remedy() {
            voters.sort_by_key(|node| Reverse((damage(faults, *node), *node)));
        } else {
            voters.sort_by_key(|node| (damage(faults, *node), Reverse(*node)));
        }
        let Some(ids) = choice::resolve(&self.nodes, leader, &voters) else {
            let message = format!("the cluster has too few followers besides its leader, node {leader}");
            return Err(Failure::refused(message));
        };

        if !self.json {
            for (choice, node) in self.nodes.iter().zip(&ids) {
                if choice.id().is_none() {
                    outln!("The {choice} was node {node}.");
                }
            }
        }
        Ok(ids)
    }
}

/// Orders nodes from the soundest to the one that the faults affect most.
fn damage(faults: &FaultState, node: u64) -> impl Ord + use<> {
    let links = faults
        .links
        .iter()
        .filter(|(from, to)| [*from, *to].contains(&node));
    let delays = faults
        .delays
        .iter()
        .filter(|(low, high, _)| [*low, *high].contains(&node));
    let slowdowns = faults.slowdowns.iter().filter(|slowdown| slowdown.affects(node));
    (
        faults.is_silenced(node),
        faults.nodes.contains_key(&node),
        links.count(),
        delays.count() + slowdowns.count(),
    )
}

/// The nodes that have to catch up after a request.
fn recovering_nodes(injection: &Injection, before: &FaultState) -> Vec<u64> {
    let named = injection.named();
    if injection.harm.is_remedy() && named.is_empty() {
        return faulty_nodes(before).into_iter().collect();
    }
    if injection.harm.is_remedy() || injection.harm == FaultKind::Restart {
        return named;
    }
    Vec::new()
}

/// The nodes that have a fault or a blocked link.
fn faulty_nodes(broken: &FaultState) -> BTreeSet<u64> {
    let ends = broken.links.iter().flat_map(|&(from, to)| [from, to]);
    broken.nodes.keys().copied().chain(ends).collect()
}
