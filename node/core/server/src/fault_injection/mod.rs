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
mod kind;
mod live;
pub(crate) mod lost_response;
pub(crate) mod machine;
mod network;
mod parent_channel;
mod roster;
mod state;
pub mod wire;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::base::seams::{Entropy as _, SystemEntropy};

pub use disk::SlowDisk;
pub use kind::FaultKind;
pub use live::{LiveCommand, LiveState, LiveStatus};
pub use network::CutNetwork;
pub use parent_channel::{ParentChannel, ParentMessage, ParentRequest, json_line};
pub use roster::{AddedNode, Roster};
pub use state::{Delays, FaultState, Shape, Slowdown};

/// The direction of traffic, seen from this node.
#[derive(Clone, Copy, Debug)]
enum Direction {
    In,
    Out,
}

/// One node's view of the faults, as last sent by its parent.
#[derive(Clone, Debug)]
pub struct ActiveFaults {
    node: NodeId,
    broken: watch::Receiver<FaultState>,
    roster: Arc<Mutex<Roster>>,
}

impl ActiveFaults {
    /// The added node that has this peer address.
    fn added_node_at(&self, address: &str) -> Option<NodeId> {
        let roster = self.roster.lock();
        let node = roster.added.iter().find(|node| node.peer == address)?;
        Some(node.id)
    }

    /// How long data takes. Only the end that has dialled knows the other one, so it adds all of the latency.
    fn latency(&self, way: Direction, other: Option<NodeId>) -> Duration {
        let ms = other.map(|other| self.broken.borrow().latency_ms(self.node, way, other, draw));
        Duration::from_millis(ms.unwrap_or(0))
    }

    fn sync_delay(&self) -> Duration {
        Duration::from_millis(self.broken.borrow().sync_ms(self.node, draw))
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

fn draw(range: RangeInclusive<u64>) -> u64 {
    let mut bytes = [0; 8];
    SystemEntropy.fill(&mut bytes);
    range.start() + u64::from_le_bytes(bytes) % (range.end() - range.start() + 1)
}
