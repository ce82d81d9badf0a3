//! Deliberate faults. [`byzantine`] makes a node compute or sign wrong results, and `forger` makes it send
//! forged data to its peers; `machine` puts both into the state machine. The other modules inject faults into
//! a development cluster started by `gridseal up`.
//!
//! `up` is the nodes' parent process. It starts and stops them, and sends network and disk faults over each
//! node's standard input, which is a socket. A node forwards requests from its page or the command line over
//! the same socket. There is no port, file or key, so faults can't be injected into a node without such a
//! parent.

pub mod byzantine;
mod delay;
mod disk;
pub(crate) mod forger;
mod live;
pub(crate) mod lost_response;
pub(crate) mod machine;
mod network;
mod parent_channel;
mod roster;
pub mod wire;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

pub use disk::SlowDisk;
pub use live::{LiveCommand, LiveState, LiveStatus};
pub use network::CutNetwork;
pub use parent_channel::{ParentChannel, ParentMessage, ParentRequest, json_line};
pub use roster::{AddedNode, Roster};

/// A fault of a node. `Cut`, `Deaf`, `Mute`, `Delay`, `Mend` and `Heal` also apply to a single link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultKind {
    /// No traffic passes to or from its peers.
    Cut,
    /// No traffic comes from its peers.
    Deaf,
    /// No traffic goes to its peers.
    Mute,
    /// Each sync of its disk is delayed.
    Slow,
    /// It computes wrong seals.
    Wrong,
    /// It has stopped gracefully.
    Stop,
    /// Its process was killed.
    Kill,
    /// Ends all faults.
    Mend,
    /// Responses between it and its peers are delayed.
    Delay,
    /// It commits new writes, but drops their responses.
    Lose,
    /// Ends `Cut`, `Deaf` and `Mute`.
    Heal,
}

/// The delayed links: the two nodes, lower id first, and the milliseconds that are added to each round trip.
pub type Delays = Vec<(NodeId, NodeId, u64)>;

/// A request to inject or remove a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultCommand {
    /// The target node.
    pub node: NodeId,
    /// The kind of fault.
    pub harm: FaultKind,
    /// If set, restricts the fault to the link with this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<NodeId>,
}

/// The faults in effect in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultState {
    /// Faults by node.
    pub nodes: BTreeMap<NodeId, BTreeSet<FaultKind>>,
    /// Blocked links, as (sender, receiver).
    pub links: BTreeSet<(NodeId, NodeId)>,
}

/// The direction of traffic, seen from this node.
#[derive(Clone, Copy, Debug)]
enum Direction {
    In,
    Out,
}

impl FaultState {
    /// Whether this fault is active on the node.
    pub fn has(&self, node: NodeId, harm: FaultKind) -> bool {
        self.nodes.get(&node).is_some_and(|harms| harms.contains(&harm))
    }

    /// Whether traffic passes from or to another node. An unidentified peer is cut off only if all peers are.
    fn is_open(&self, node: NodeId, way: Direction, other: Option<NodeId>) -> bool {
        let (harm, link) = match way {
            Direction::In => (FaultKind::Deaf, other.map(|other| (other, node))),
            Direction::Out => (FaultKind::Mute, other.map(|other| (node, other))),
        };
        let is_link_cut = link.is_some_and(|link| self.links.contains(&link));
        !(self.has(node, FaultKind::Cut) || self.has(node, harm) || is_link_cut)
    }
}

/// One node's view of the faults, as last sent by its parent.
#[derive(Clone, Debug)]
pub struct ActiveFaults {
    node: NodeId,
    broken: watch::Receiver<FaultState>,
    delays: Arc<Mutex<Delays>>,
    roster: Arc<Mutex<Roster>>,
}

impl ActiveFaults {
    /// The added node that has this peer address.
    fn added_node_at(&self, address: &str) -> Option<NodeId> {
        let roster = self.roster.lock();
        let node = roster.added.iter().find(|node| node.peer == address)?;
        Some(node.id)
    }

    fn delay(&self, other: Option<NodeId>) -> Duration {
        let link = other.map(|other| (self.node.min(other), self.node.max(other)));
        let delays = self.delays.lock();
        let found = delays.iter().find(|(a, b, _)| Some((*a, *b)) == link);
        Duration::from_millis(found.map_or(0, |(.., ms)| *ms))
    }

    fn is_slow(&self) -> bool {
        self.broken.borrow().has(self.node, FaultKind::Slow)
    }

    fn is_open(&self, way: Direction, other: Option<NodeId>) -> bool {
        self.broken.borrow().is_open(self.node, way, other)
    }

    /// Waits until the link is open in this direction.
    async fn open(mut self, way: Direction, other: Option<NodeId>) {
        let node = self.node;
        let is_open = |broken: &FaultState| broken.is_open(node, way, other);
        if self.broken.wait_for(is_open).await.is_err() {
            // The parent process has exited, so this node is about to stop. Keep the link closed until then.
            std::future::pending().await
        }
    }
}
