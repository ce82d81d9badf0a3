//! Tracks which peers call this node. Every member probes every other regularly, so one that answers but
//! never calls can't get through.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::cadence;

/// The tolerated delay of a probe.
const TOLERANCE: Duration = Duration::from_millis(500);

/// When each peer last called this node. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Callers(Arc<Mutex<BTreeMap<NodeId, Instant>>>);

impl Callers {
    /// The time within which every linked member calls this node, and answers a probe of it.
    pub(crate) fn window(timing: &raft::Timing) -> Duration {
        cadence::probe(timing) + TOLERANCE
    }

    pub(super) fn note(&self, peer: NodeId) {
        self.0.lock().insert(peer, Instant::now());
    }

    pub(crate) fn within(&self, window: Duration) -> BTreeSet<NodeId> {
        let mut callers = self.0.lock();
        callers.retain(|_, at| at.elapsed() <= window);
        callers.keys().copied().collect()
    }
}
