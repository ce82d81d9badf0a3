//! Faults on purpose, in a development cluster that `gridseal up` started: so that one can watch what the others make of them.
//!
//! Who has them done is `up`, the parent of the nodes: it starts and stops them, and tells them what their networks and disks are to
//! suffer, over the node's standard input, which is a socket. A node asks its parent over the same socket for what its page or a
//! command wants. So there is no port, file or key for it, and a node that has no such parent can't be broken.

mod disk;
mod network;
mod parent_channel;

use std::collections::{BTreeMap, BTreeSet};

use ledger::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

pub use disk::SlowDisk;
pub use network::CutNetwork;
pub use parent_channel::{ParentChannel, ParentMessage, json_line};

#[doc(hidden)]
pub use crate::compat::fault_injection_names::*;

/// What can be done to a node. The first three, and mending, also to the link between two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum FaultKind {
    /// The other nodes and this one hear nothing of each other. Clients still reach it
    Cut,
    /// It hears nothing of the other nodes, which hear it
    Deaf,
    /// The other nodes hear nothing of it, and it hears them
    Mute,
    /// Each write to its disk takes a fifth of a second
    Slow,
    /// It starts again, and computes each block of seals with a watt-hour too much
    Wrong,
    /// It hands over and ends
    Stop,
    /// It ends at once, as in a power cut
    Kill,
    /// It suffers nothing any more, and runs
    Mend,
}

/// What somebody wants done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultCommand {
    /// To whom.
    pub node: NodeId,
    /// What.
    pub harm: FaultKind,
    /// Only to the link between the two.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<NodeId>,
}

/// What is broken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultState {
    /// What nodes suffer.
    pub nodes: BTreeMap<NodeId, BTreeSet<FaultKind>>,
    /// Nothing that the first says reaches the second.
    pub links: BTreeSet<(NodeId, NodeId)>,
}

/// Which way something goes, as a node sees it.
#[derive(Clone, Copy, Debug)]
enum Direction {
    In,
    Out,
}

impl FaultState {
    /// Whether the node suffers this.
    pub fn has(&self, node: NodeId, harm: FaultKind) -> bool {
        self.nodes.get(&node).is_some_and(|harms| harms.contains(&harm))
    }

    /// Whether anything comes from another node, or goes there. Whom a node doesn't know is cut off only with all others.
    fn is_open(&self, node: NodeId, way: Direction, other: Option<NodeId>) -> bool {
        let (harm, link) = match way {
            Direction::In => (FaultKind::Deaf, other.map(|other| (other, node))),
            Direction::Out => (FaultKind::Mute, other.map(|other| (node, other))),
        };
        let is_link_cut = link.is_some_and(|link| self.links.contains(&link));
        !(self.has(node, FaultKind::Cut) || self.has(node, harm) || is_link_cut)
    }
}

/// What a node's own seams suffer, as its parent last said.
#[derive(Clone, Debug)]
pub struct ActiveFaults {
    node: NodeId,
    broken: watch::Receiver<FaultState>,
}

impl ActiveFaults {
    fn is_slow(&self) -> bool {
        self.broken.borrow().has(self.node, FaultKind::Slow)
    }

    fn is_open(&self, way: Direction, other: Option<NodeId>) -> bool {
        self.broken.borrow().is_open(self.node, way, other)
    }

    /// Waits until it is.
    async fn open(mut self, way: Direction, other: Option<NodeId>) {
        let node = self.node;
        let is_open = |broken: &FaultState| broken.is_open(node, way, other);
        if self.broken.wait_for(is_open).await.is_err() {
            // The parent is gone, and the node ends.
            std::future::pending().await
        }
    }
}
