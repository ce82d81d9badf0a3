//! The request and response bodies of `/api/break`, which a node shares with `gridseal break`.

use std::collections::{BTreeMap, BTreeSet};

use ledger::NodeId;
use serde::{Deserialize, Serialize};

use super::{Delays, FaultKind, FaultState, Shape, Slowdown};

/// A request to inject or remove a fault. It is carried out as a whole or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Injection {
    /// The kind of fault.
    pub harm: FaultKind,
    /// The target node, or the sender of a link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// If set, restricts the fault to the link with this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other: Option<NodeId>,
    /// Further target nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// For a fault that slows something down: by how many milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
    /// The milliseconds after which the fault ends by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
}

impl Injection {
    /// The request for a fault that names these nodes, and has no times.
    pub fn new(harm: FaultKind, named: &[NodeId]) -> Injection {
        let (node, other, nodes) = match *named {
            [node] => (Some(node), None, Vec::new()),
            [node, other] if harm.applies_to_links() => (Some(node), Some(other), Vec::new()),
            _ => (None, None, named.to_vec()),
        };
        Injection {
            harm,
            node,
            other,
            nodes,
            ms: None,
            for_ms: None,
        }
    }

    /// Whether it is a partition that every node has to enforce, and not just one that is set apart.
    pub fn divides_all_nodes(&self) -> bool {
        match self.harm {
            FaultKind::Ring | FaultKind::Bridge => true,
            FaultKind::Partition => self.named().len() > 1,
            _ => false,
        }
    }

    /// All nodes that it names, in order.
    pub fn named(&self) -> Vec<NodeId> {
        Vec::from_iter(self.node.iter().chain(&self.other).chain(&self.nodes).copied())
    }
}

/// The faults in effect after a request.
#[derive(Debug, Serialize, Deserialize)]
pub struct FaultReport {
    /// Faults by node.
    pub nodes: BTreeMap<NodeId, BTreeSet<FaultKind>>,
    /// Blocked links, as (sender, receiver).
    pub links: BTreeSet<(NodeId, NodeId)>,
    /// The delayed links.
    pub delays: Delays,
    /// The partitions that have a name of their own.
    #[serde(default)]
    pub shapes: BTreeSet<Shape>,
    /// The slow lines, links and disks.
    #[serde(default)]
    pub slowdowns: BTreeSet<Slowdown>,
    /// Whether any fault began or ended in the time for which the responding node counts recent elections.
    pub recent_faults: bool,
    /// The responding node.
    pub here: NodeId,
    /// The nodes that were told to stop or to restart, and whose processes haven't exited yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopping: Vec<NodeId>,
}

impl FaultReport {
    /// The faults alone.
    pub fn state(&self) -> FaultState {
        FaultState {
            nodes: self.nodes.clone(),
            links: self.links.clone(),
            delays: self.delays.clone(),
            shapes: self.shapes.clone(),
            slowdowns: self.slowdowns.clone(),
        }
    }
}
