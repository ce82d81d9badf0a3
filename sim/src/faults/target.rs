//! How a step names nodes.
//!
//! Steps are generic over that. A scenario names each node by a [`Target`], and whatever injects a fault gets
//! only ids, so that it can't mistake an unknown leader for a node.

use std::collections::BTreeSet;
use std::fmt;

/// A node, or whichever node leads when the step is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// The node with this id.
    Node(u64),
    /// The leader, which isn't known in advance.
    Leader,
}

impl Target {
    /// The node's id, unless this is the leader.
    pub(crate) fn id(self) -> Option<u64> {
        match self {
            Target::Node(id) => Some(id),
            Target::Leader => None,
        }
    }
}

impl From<u64> for Target {
    fn from(id: u64) -> Self {
        Target::Node(id)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(id) => write!(f, "n{id}"),
            Target::Leader => f.write_str("the leader"),
        }
    }
}

/// What stands for a node in a step: its id, or a [`Target`].
pub trait NodeRef: Copy + Ord + Into<Target> {}

impl NodeRef for u64 {}
impl NodeRef for Target {}

/// The nodes that a step names, and what they are to it.
pub(super) enum Named<N> {
    /// It names no node.
    Cluster,
    /// It names no node, and has no effect unless there is a leader when it is due.
    Leader,
    Node(N),
    Pair(N, N),
    /// The link from the first node to the second.
    Direction(N, N),
    /// The nodes on one side of a partition.
    Side(BTreeSet<N>),
    /// The nodes of the fault that it ends.
    OfEnded(Vec<N>),
}

impl<N> Named<N> {
    pub(super) fn into_nodes(self) -> Vec<N> {
        match self {
            Named::Cluster | Named::Leader => Vec::new(),
            Named::Node(node) => vec![node],
            Named::Pair(first, second) | Named::Direction(first, second) => vec![first, second],
            Named::Side(side) => side.into_iter().collect(),
            Named::OfEnded(nodes) => nodes,
        }
    }
}

/// One side of a partition, as the trace words it.
pub(super) fn list(side: &BTreeSet<Target>) -> String {
    Vec::from_iter(side.iter().map(Target::to_string)).join(" ")
}
