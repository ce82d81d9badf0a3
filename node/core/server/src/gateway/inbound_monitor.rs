//! Makes a leader resign if it can dial its followers, but they can't dial it.
//!
//! Raft needs only the leader's connections, so such a leader would stay in office while no follower could forward a request. Every
//! member probes every other regularly. A follower that answers but never calls therefore can't get through.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::NodeId;
use parking_lot::Mutex;
use raft::{ChangeError, Role, Status};
use tokio::time::{Instant, sleep};

use super::peer_prober::probe;
use super::{Gateway, cadence};

/// The interval between checks, which is also the tolerated delay of a probe.
const INTERVAL: Duration = Duration::from_millis(500);

/// When each peer last called this node.
#[derive(Default)]
pub(super) struct Callers(Mutex<BTreeMap<NodeId, Instant>>);

impl Callers {
    pub(super) fn note(&self, peer: NodeId) {
        self.0.lock().insert(peer, Instant::now());
    }

    fn within(&self, window: Duration) -> BTreeSet<NodeId> {
        let mut callers = self.0.lock();
        callers.retain(|_, at| at.elapsed() <= window);
        callers.keys().copied().collect()
    }
}

/// Whether this node and `peers` are a majority.
fn is_majority(status: &Status, peers: &BTreeSet<NodeId>) -> bool {
    let counts = |node: &&NodeId| **node == status.id || peers.contains(node);
    status
        .voters
        .iter()
        .all(|voters| 2 * voters.iter().filter(counts).count() > voters.len())
}

impl Gateway {
    /// Transfers leadership whenever a majority can't dial this leader. Runs until it is dropped.
    pub(crate) async fn resign_when_undiallable(self) {
        let window = cadence::probe(self.replica().timing()) + INTERVAL;
        loop {
            sleep(INTERVAL).await;
            if self.successor_if_undialled(window).await.is_none() {
                continue;
            }
            // After a start, a pause or a partition, the followers need time to reconnect.
            sleep(window).await;
            let Some(successor) = self.successor_if_undialled(window).await else {
                continue;
            };
            tracing::warn!(
                successor,
                "no majority can connect to this node's peer address: handing leadership over. Check its firewall, port forwarding and DNS name"
            );
            let term = self.replica().status().term;
            // Even if the successor fails, heartbeats have stopped and the others elect a leader. This node may not hear of it.
            if let Err(ChangeError::Unknown(_)) = self.replica().transfer_leader(Some(successor)).await {
                let _ = self
                    .replica()
                    .watch_status()
                    .wait_for(|now| now.term != term)
                    .await;
            }
        }
    }

    /// Returns a voter that answers, if this node leads and reaches a majority, but no majority has called within `window`.
    async fn successor_if_undialled(&self, window: Duration) -> Option<NodeId> {
        let status = self.replica().status();
        let is_dialled = || is_majority(&status, &self.inner.peers.callers.within(window));
        if is_dialled() || status.role != Role::Leader {
            return None;
        }
        let mut probes = FuturesUnordered::new();
        for &node in status.voters.iter().flatten() {
            if node != status.id {
                probes.push(async move { probe(self.replica(), node).await.is_ok().then_some(node) });
            }
        }
        let mut answering = BTreeSet::new();
        while !is_majority(&status, &answering) {
            answering.extend(probes.next().await?);
        }
        let successor = answering.into_iter().max_by_key(|node| status.matched.get(node));
        successor.filter(|_| !is_dialled())
    }
}
