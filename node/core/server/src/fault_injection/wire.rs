//! The request and response bodies of `/api/break`, which a node shares with `gridseal break`.

use std::collections::{BTreeMap, BTreeSet};

use ledger::NodeId;
use serde::{Deserialize, Serialize};

use super::{Delays, FaultKind};

/// A request to inject or remove a fault.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Injection {
    /// The target node.
    pub node: NodeId,
    /// The kind of fault.
    pub harm: FaultKind,
    /// If set, restricts the fault to the link with this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other: Option<NodeId>,
    /// For a delay: the milliseconds to add to each round trip.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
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
    /// Whether any fault began or ended in the time for which the responding node counts recent elections.
    pub recent_faults: bool,
    /// The responding node.
    pub here: NodeId,
    /// The nodes that were told to stop, and whose processes haven't exited yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopping: Vec<NodeId>,
}
