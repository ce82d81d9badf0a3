//! Makes a leader resign if it can dial its followers, but they can't dial it.
//!
//! Raft needs only the leader's connections, so such a leader would stay in office while no follower could forward a request. Every
//! member probes every other regularly. A follower that answers but never calls therefore can't get through. If no voter that the
//! leader reaches has two-way links with a majority, it stays, and serves at least its own clients.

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
/// The topic of the notice.
const TOPIC: &str = "undiallable";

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
        loop {
            sleep(INTERVAL).await;
            if !self.is_undiallable().await {
                self.inner.notices.set(TOPIC, None);
                continue;
            }
            // After a start, a pause or a partition, the followers need time to reconnect.
            sleep(self.call_window()).await;
            if !self.is_undiallable().await {
                continue;
            }
            let status = self.replica().status();
            let notice = format!(
                "no majority can connect to the peer address of node {}, which leads until another node can win an election. Check its \
                 firewall, port forwarding and DNS name",
                status.id
            );
            self.inner.notices.set(TOPIC, Some(notice));
            match self.replica().transfer_to_diallable_voter().await {
                // This node may not hear of its successor.
                Ok(_) | Err(ChangeError::Unknown(_)) => tracing::warn!("gave up leadership"),
                Err(error) => tracing::debug!(%error, "can't hand leadership over"),
            }
        }
    }

    /// The time within which every member that can dial this node calls it.
    fn call_window(&self) -> Duration {
        cadence::probe(self.replica().timing()) + INTERVAL
    }

    pub(super) fn recent_callers(&self) -> BTreeSet<NodeId> {
        self.inner.peers.callers.within(self.call_window())
    }

    /// Whether this node leads and reaches a majority, but no majority has called recently.
    async fn is_undiallable(&self) -> bool {
        let status = self.replica().status();
        let is_dialled = || is_majority(&status, &self.recent_callers());
        if is_dialled() || status.role != Role::Leader {
            return false;
        }
        self.voters_answer(&status, |others| is_majority(&status, others))
            .await
            && !is_dialled()
    }

    /// Probes the other voters, and returns whether `enough` of them answer.
    async fn voters_answer(&self, status: &Status, enough: impl Fn(&BTreeSet<NodeId>) -> bool) -> bool {
        let mut probes = FuturesUnordered::new();
        for &node in status.voters.iter().flatten() {
            if node != status.id {
                probes.push(async move { probe(self.replica(), node).await.is_ok().then_some(node) });
            }
        }
        let mut answering = BTreeSet::new();
        while !enough(&answering) {
            let Some(answered) = probes.next().await else {
                return false;
            };
            answering.extend(answered);
        }
        true
    }
}
