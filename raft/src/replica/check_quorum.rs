//! Suspends the heartbeats of a leader that gets no responses from a majority.
//!
//! A follower that receives heartbeats votes for no other node. So a leader whose heartbeats arrive while responses are lost could neither
//! commit nor be replaced. The Raft dissertation (section 6.2) makes such a leader step down. openraft doesn't, and its alternative
//! (`quorum_loss_probe_interval`) would depose a leader after every stall of `election_max`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Raft, ServerState};

use crate::applier::Applier;
use crate::runtime::SeededSpawner;
use crate::types::TypeConfig;

/// After this many consecutive checks without a majority's response, heartbeats are suspended; after as many more they resume.
const CHECKS: u32 = 3;

/// The handle of the check. Clones share it.
#[derive(Clone, Default)]
pub(super) struct CheckQuorum {
    /// Whether this node considers itself the leader but has suspended its heartbeats.
    is_silent: Arc<AtomicBool>,
    ignores_responses: Arc<AtomicBool>,
}

impl CheckQuorum {
    /// Checks every `election_max`. It counts checks rather than elapsed time, so that a process pause isn't taken for a lost
    /// quorum.
    pub(super) fn watch(
        seeds: &SeededSpawner,
        raft: Raft<TypeConfig, Applier>,
        election_max: Duration,
    ) -> CheckQuorum {
        let check_quorum = CheckQuorum::default();
        let shared = check_quorum.clone();
        let metrics = raft.metrics();
        seeds.spawn(async move {
            let (mut heard, mut checks, mut logged) = (None, 0, false);
            loop {
                tokio::time::sleep(election_max).await;
                let now = {
                    let metrics = metrics.borrow_watched();
                    if metrics.running_state.is_err() {
                        return;
                    }
                    let votes_alone = metrics.membership_config.voter_ids().count() < 2;
                    (metrics.state == ServerState::Leader && !votes_alone).then(|| {
                        let acked = metrics.last_quorum_acked.map(|at| at.into_inner());
                        (metrics.current_term, acked)
                    })
                };
                let is_answered = now != heard && !shared.ignores_responses.load(Ordering::Relaxed);
                let news = now.is_none() || is_answered;
                heard = now;
                checks = if news { 0 } else { checks + 1 };
                let silent = checks / CHECKS % 2 == 1;
                if shared.is_silent.swap(silent, Ordering::Relaxed) != silent {
                    raft.runtime_config().heartbeat(!silent);
                }
                // Heartbeats are suspended and resumed repeatedly during an outage; warn only the first time.
                if silent && !logged {
                    tracing::warn!(
                        "no majority answers: writes are blocked, and other nodes may elect a new leader"
                    );
                    logged = true;
                }
                if logged && news {
                    tracing::info!(leads = now.is_some(), "contact with other nodes restored");
                    logged = false;
                }
            }
        });
        check_quorum
    }

    pub(super) fn is_silent(&self) -> bool {
        self.is_silent.load(Ordering::Relaxed)
    }

    /// Sets whether responses count for nothing, because only heartbeats get them.
    pub(super) fn ignore_responses(&self, ignores: bool) {
        self.ignores_responses.store(ignores, Ordering::Relaxed);
    }
}
