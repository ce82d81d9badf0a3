//! Queues proposals in FIFO order while the leader's lease has lapsed.
//!
//! openraft immediately rejects proposals if no majority has responded for `election_max`. Responses wait for
//! syncs, so with slow disks the lease lapses briefly but often. A proposer that retried periodically would
//! almost always be rejected, and could be overtaken by later ones.

use std::time::Duration;

use openraft::async_runtime::{Instant as _, WatchReceiver};
use openraft::{Raft, RaftMetrics, ServerState};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout_at};

use crate::applier::Applier;
use crate::types::TypeConfig;

/// Admits proposals one at a time, in FIFO order (tokio's mutex is fair).
pub(super) struct LeaseGate {
    raft: Raft<TypeConfig, Applier>,
    /// Held by the proposal at the head of the queue.
    turn: Mutex<()>,
    /// How long a majority's response keeps the lease valid.
    lease: Duration,
    /// Proposals stop waiting after this long without a response from a majority.
    timeout: Duration,
}

/// The state of the leader's lease.
#[derive(Debug, PartialEq, Eq)]
enum Lease {
    /// openraft accepts proposals, or rejects them with its own error.
    Open,
    /// The lease has lapsed. Proposals may wait for its renewal until this deadline.
    Closed(Instant),
}

impl LeaseGate {
    pub(super) fn new(raft: Raft<TypeConfig, Applier>, lease: Duration, timeout: Duration) -> LeaseGate {
        LeaseGate {
            raft,
            turn: Mutex::default(),
            lease,
            timeout,
        }
    }

    /// Waits until openraft accepts proposals. Other callers wait until the guard is dropped. Returns `None`
    /// if no majority responds by the deadline.
    pub(super) async fn pass(&self, deadline: Instant) -> Option<MutexGuard<'_, ()>> {
        let turn = timeout_at(deadline, self.turn.lock()).await.ok()?;

        let mut metrics = self.raft.metrics();
        let since = Instant::now();
        loop {
            let lease = self.lease_state(&metrics.borrow_and_update(), since);
            let Lease::Closed(until) = lease else {
                return Some(turn);
            };

            match timeout_at(until.min(deadline), metrics.changed()).await {
                Ok(Ok(())) => {}
                // If openraft has stopped, let the proposal through, so that it gets openraft's own error.
                Ok(Err(_)) => return Some(turn),
                Err(_) => return None,
            }
        }
    }

    /// `since` is the time of the first check, for a new leader that has no responses yet.
    fn lease_state(&self, metrics: &RaftMetrics<TypeConfig>, since: Instant) -> Lease {
        let votes_alone = metrics.membership_config.voter_ids().count() < 2;
        if metrics.state != ServerState::Leader || votes_alone {
            return Lease::Open;
        }

        let acked = metrics.last_quorum_acked.map(|at| at.into_inner().elapsed());
        match acked {
            Some(ago) if ago < self.lease => Lease::Open,
            Some(ago) => Lease::Closed(Instant::now() + self.timeout.saturating_sub(ago)),
            None => Lease::Closed(since + self.timeout),
        }
    }
}
