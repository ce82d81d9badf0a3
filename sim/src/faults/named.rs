//! The nodes that a step names.

use std::collections::BTreeSet;

use super::{NodeRef, Partition};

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

impl<N: NodeRef> From<&Partition<N>> for Named<N> {
    #[deny(clippy::wildcard_enum_match_arm)]
    fn from(partition: &Partition<N>) -> Self {
        match *partition {
            Partition::Split { ref side } => Named::Side(side.clone()),
            Partition::OneWay { from, to } => Named::Direction(from, to),
            Partition::Cut { node, other } => Named::Pair(node, other),
            Partition::Ring | Partition::Shatter => Named::Cluster,
            Partition::Bridge { node } => Named::Node(node),
        }
    }
}
