//! Known causes of broken links: injected faults, nodes of another cluster, and nodes that only dial out,
//! don't vote yet or can't be elected. They are reported in place of their symptoms, whose remedies would
//! send the user to the network.

use std::collections::BTreeSet;
use std::time::Duration;

use causes::{Command, Kind, Message, message};
use gridseal_client::{ApiRequest, Connector};
use ledger::{ClusterId, NodeId};
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use server::fault_injection::FaultKind;
use server::fault_injection::wire::FaultReport;
use tokio::time::timeout;

use super::problems::Problem;
use super::quarantine::Blocker;
use super::stalemate::Stalemate;
use crate::local_nodes::is_loopback;

/// How long a node may take to list the injected faults.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The known causes of broken links in one check of the cluster.
#[derive(Debug, Default)]
pub struct Causes {
    faults: Option<FaultReport>,
    /// The cluster to which most nodes belong, and one of those nodes.
    usual: Option<(NodeId, ClusterId)>,
    /// The nodes of other clusters.
    foreign: Vec<(NodeId, ClusterId)>,
    /// The nodes that only dial out.
    pub dial_outs: BTreeSet<NodeId>,
    /// The voters that wait for an election which can't be held without them.
    pub blockers: Vec<Blocker>,
    /// Present if no running voter can win an election.
    pub stalemate: Option<Stalemate>,
}

/// A node that no leader of its own cluster has reached has applied no genesis, and is told apart only by its
/// file.
fn cluster_of(status: &Status) -> Option<ClusterId> {
    status.configured_cluster.map(|cluster| cluster.0)
}

/// Whether a fault of a node blocks all of its links, in one direction at least.
fn isolates(fault: FaultKind) -> bool {
    use FaultKind::{Cut, Deaf, Kill, Mute, Stop};
    matches!(fault, Cut | Deaf | Mute | Stop | Kill)
}

impl Causes {
    /// Compares the nodes' clusters, without the injected faults.
    pub fn of(statuses: &[&Status]) -> Causes {
        let known = || {
            statuses
                .iter()
                .filter_map(|status| Some((status.node, cluster_of(status)?)))
        };
        let size = |cluster: ClusterId| known().filter(|(_, other)| *other == cluster).count();
        let usual = known().rev().max_by_key(|(_, cluster)| size(*cluster));
        let foreign = known().filter(|(_, cluster)| usual.is_some_and(|(_, usual)| usual != *cluster));
        Causes {
            faults: None,
            usual,
            foreign: foreign.collect(),
            dial_outs: BTreeSet::new(),
            blockers: Vec::new(),
            stalemate: None,
        }
    }

    /// Asks these nodes for the injected faults, until one knows them. Only the nodes that `gridseal up` has
    /// started do, and only a client on their machine may ask.
    pub async fn ask_for_faults(&mut self, addresses: &[&str], connector: &Connector) {
        for &address in addresses.iter().filter(|address| is_loopback(address)) {
            let client = connector.client([address.to_owned()], TIMEOUT);
            if let Ok(Ok(Ok(response))) =
                timeout(TIMEOUT, client.request(0, &ApiRequest::get("/api/break"))).await
            {
                self.faults = response.parse("break").ok();
            }
            if self.faults.is_some() {
                return;
            }
        }
    }

    /// Whether injected faults may have caused the recent elections.
    pub fn has_recent_faults(&self) -> bool {
        self.faults.as_ref().is_some_and(|faults| faults.recent_faults)
    }

    /// Whether a node belongs to another cluster than most.
    pub fn is_foreign(&self, status: &Status) -> bool {
        cluster_of(status).is_some_and(|cluster| self.foreign.contains(&(status.node, cluster)))
    }

    /// Whether two nodes are expected to have no link, which is no fault.
    pub fn both_dial_out(&self, one: NodeId, other: NodeId) -> bool {
        self.dial_outs.contains(&one) && self.dial_outs.contains(&other)
    }

    /// Whether a cause breaks the link between two nodes.
    pub fn separates(&self, one: NodeId, other: NodeId) -> bool {
        let is_isolated = |node: NodeId| {
            let own = self.faults.as_ref().and_then(|faults| faults.nodes.get(&node));
            self.foreign.iter().any(|(foreign, _)| *foreign == node)
                || own.is_some_and(|own| own.iter().copied().any(isolates))
        };
        let is_cut = |link| {
            self.faults
                .as_ref()
                .is_some_and(|faults| faults.links.contains(&link))
        };
        one != other
            && (is_isolated(one) || is_isolated(other) || is_cut((one, other)) || is_cut((other, one)))
    }

    /// The nodes that a cause keeps from a leader or from a majority.
    pub fn cut_off(&self, statuses: &[&Status]) -> Vec<NodeId> {
        let cannot_elect = !self.blockers.is_empty() || self.stalemate.is_some();
        let is_cut_off = |status: &&&Status| {
            let is_apart = |other: NodeId| self.separates(status.node, other);
            let reached = status.voters.iter().filter(|voter| !is_apart(**voter)).count();
            let has_minority = match status.voters.len() {
                // A node that has never had a leader knows no voters.
                0 => self.foreign.iter().any(|(node, _)| is_apart(*node)),
                voters => 2 * reached <= voters,
            };
            let leaders = statuses.iter().filter(|other| other.leads());
            let leader = leaders.max_by_key(|leader| leader.term);
            cannot_elect || has_minority || leader.is_some_and(|leader| is_apart(leader.node))
        };
        statuses
            .iter()
            .filter(is_cut_off)
            .map(|status| status.node)
            .collect()
    }

    /// A problem for each cause that breaks a link or prevents an election.
    pub fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::from_iter(self.blockers.iter().map(Blocker::problem));
        problems.extend(self.stalemate.as_ref().map(Stalemate::problem));
        if let Some((example, usual)) = self.usual {
            problems.extend(self.foreign.iter().map(|(node, cluster)| {
                let what = format!("belongs to cluster {cluster}, but node {example} belongs to another one, {usual}");
                let remedy = "check its address and its --data. The nodes of a cluster need copies of one genesis.json, and the keys \
                              that were made with it";
                Problem::new(*node, Kind::Unavailable, &what, remedy)
            }));
        }
        let Some(faults) = &self.faults else {
            return problems;
        };
        let injected = |node: NodeId, what: String| {
            let remedy =
                message!("to end them, run `{mend}`"; mend = Command::new("break mend").operand(node));
            Problem::new(node, Kind::Unavailable, &what, remedy)
        };
        for (node, own) in faults
            .nodes
            .iter()
            .filter(|(_, own)| own.iter().copied().any(isolates))
        {
            problems.push(injected(*node, format!("has injected faults ({})", names(own))));
        }
        // The page cuts a node off link by link, so the links are listed by the node that has most of them.
        let mut links = Vec::from_iter(faults.links.iter().copied());
        while let Some(node) = most_linked(&links) {
            let what = format!(
                "has injected faults on its links with {}",
                named(&partners(&links, node))
            );
            problems.push(injected(node, what));
            links.retain(|(from, to)| *from != node && *to != node);
        }
        problems
    }

    /// Notes on the injected faults that break no link.
    pub fn notes(&self) -> Vec<Message> {
        let Some(faults) = &self.faults else {
            return Vec::new();
        };
        let own = faults
            .nodes
            .iter()
            .filter(|(_, own)| !own.iter().copied().any(isolates));
        let own = own.map(|(node, own)| format!("node {node} has injected faults ({})", names(own)));
        let delays = faults.delays.iter();
        let delays = delays
            .map(|(a, b, ms)| format!("the link between nodes {a} and {b} has an injected delay of {ms} ms"));
        own.chain(delays)
            .map(|note| message!("{note}; `{mend}` ends all faults"; mend = Command::new("break mend")))
            .collect()
    }
}

fn names<'a>(faults: impl IntoIterator<Item = &'a FaultKind>) -> String {
    let names: Vec<String> = faults
        .into_iter()
        .map(|fault| format!("{fault:?}").to_lowercase())
        .collect();
    names.join(", ")
}

/// The other ends of a node's links, in ascending order.
fn partners(links: &[(NodeId, NodeId)], node: NodeId) -> Vec<NodeId> {
    let both_ways = links.iter().flat_map(|&(from, to)| [(from, to), (to, from)]);
    let mut partners: Vec<NodeId> = both_ways
        .filter(|(own, _)| *own == node)
        .map(|(_, other)| other)
        .collect();
    partners.sort_unstable();
    partners.dedup();
    partners
}

fn most_linked(links: &[(NodeId, NodeId)]) -> Option<NodeId> {
    let nodes = links.iter().flat_map(|&(from, to)| [from, to]);
    nodes.max_by_key(|node| (partners(links, *node).len(), *node))
}

#[cfg(test)]
mod tests {
    use ledger::Digest;
    use phrases::{Only, phrase};
    use serde_json::{Value, json};

    use super::*;
    use crate::status::example_status;

    fn injected(nodes: &Value, links: &Value) -> Causes {
        let report = json!({"nodes": nodes, "links": links, "delays": [], "recent_faults": true, "here": 1})
            .to_string();
        Causes {
            faults: Some(serde_json::from_str(&report).expect("a report")),
            ..Causes::default()
        }
    }

    fn texts(causes: &Causes) -> Vec<String> {
        causes
            .problems()
            .into_iter()
            .map(|problem| problem.text)
            .collect()
    }

    #[test]
    fn a_fault_explains_only_the_links_that_it_breaks() {
        let statuses = [1, 2, 3].map(|node| example_status(&json!({ "node": node })));
        let cut_off = |causes: &Causes| causes.cut_off(&statuses.each_ref());
        for fault in ["cut", "deaf", "mute", "stop", "kill"] {
            let causes = injected(&json!({"3": [fault]}), &json!([]));
            assert!(causes.separates(1, 3) && causes.separates(3, 2) && !causes.separates(1, 2));
            assert_eq!((cut_off(&causes), texts(&causes).len()), (vec![3], 1));
        }
        for fault in ["slow", "wrong", "lose"] {
            let causes = injected(&json!({"3": [fault]}), &json!([]));
            assert!(!causes.separates(1, 3) && texts(&causes).is_empty());
            assert!(causes.notes()[0].contains(fault));
        }
        assert_eq!(cut_off(&injected(&json!({}), &json!([[1, 2]]))), [2]);
        assert!(cut_off(&injected(&json!({}), &json!([[2, 3]]))).is_empty());
    }

    #[test]
    fn the_links_of_a_node_that_the_page_cut_off_are_one_problem() {
        assert_eq!(
            texts(&injected(&json!({}), &json!([[1, 2], [2, 1], [2, 3], [3, 2]]))),
            [Only(phrase!(
                "Node 2 has injected faults on its links with nodes 1 and 3: to end them, run `gridseal break mend 2`."
            ))]
        );
    }

    #[test]
    fn the_minority_is_foreign_and_a_node_that_names_no_cluster_is_not() {
        let status = |node: u64, byte: u8| {
            example_status(&json!({"node": node, "configured_cluster": Digest([byte; 32])}))
        };
        let statuses = [
            status(1, 7),
            status(2, 8),
            status(3, 8),
            example_status(&json!({"node": 4})),
        ];
        let causes = Causes::of(&statuses.each_ref());
        assert_eq!(
            statuses.each_ref().map(|status| causes.is_foreign(status)),
            [true, false, false, false]
        );
        assert!(causes.separates(2, 1) && !causes.separates(2, 4));
    }
}
