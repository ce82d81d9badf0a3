//! Suspends the heartbeats of a leader that gets no responses from a majority.
//!
//! A follower that receives heartbeats votes for no other node. So a leader whose heartbeats arrive while
//! responses are lost could neither commit nor be replaced. The Raft dissertation (section 6.2) makes such a
//! leader step down. openraft doesn't, and its alternative (`quorum_loss_probe_interval`) would depose a
//! leader after every stall of `election_max`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::InstantOf;
use openraft::{Raft, RaftMetrics, ServerState};

use crate::applier::Applier;
use crate::runtime::SeededSpawner;
use crate::types::TypeConfig;

/// After this many consecutive checks without a majority's response, heartbeats are suspended; after as many
/// more they resume.
const CHECKS_PER_PHASE: u32 = 3;

/// The handle of the check. Clones share it.
#[derive(Clone, Default)]
pub(super) struct CheckQuorum {
    /// Whether this node considers itself the leader but has suspended its heartbeats.
    is_silent: Arc<AtomicBool>,
    /// See [`CheckQuorum::ignore_responses`].
    ignores_responses: Arc<AtomicBool>,
}

/// A leader's latest response from a majority. It changes between two checks if a majority has responded, or
/// a new term has begun.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Contact {
    term: u64,
    acknowledged_at: Option<InstantOf<TypeConfig>>,
}

impl Contact {
    /// `None` if this node needs no responses, because it doesn't lead or is the only voter.
    fn of(metrics: &RaftMetrics<TypeConfig>) -> Option<Contact> {
        let votes_alone = metrics.membership_config.voter_ids().count() < 2;
        if metrics.state != ServerState::Leader || votes_alone {
            return None;
        }

        Some(Contact {
            term: metrics.current_term,
            acknowledged_at: metrics.last_quorum_acked.map(|at| at.into_inner()),
        })
    }
}

impl CheckQuorum {
    /// Checks every `election_max`. It counts checks rather than elapsed time, so that a process pause isn't
    /// taken for a lost quorum.
    pub(super) fn watch(
        seeds: &SeededSpawner,
        raft: Raft<TypeConfig, Applier>,
        election_max: Duration,
    ) -> CheckQuorum {
        let check_quorum = CheckQuorum::default();
        seeds.spawn(check_quorum.clone().run(raft, election_max));
        check_quorum
    }

    /// Runs until openraft stops.
    async fn run(self, raft: Raft<TypeConfig, Applier>, election_max: Duration) {
        let metrics = raft.metrics();
        let mut last_contact = None;
        let mut failed_checks = 0;
        let mut has_warned = false;

        loop {
            tokio::time::sleep(election_max).await;
            let contact = {
                let metrics = metrics.borrow_watched();
                if metrics.running_state.is_err() {
                    return;
                }
                Contact::of(&metrics)
            };

            let is_answered = contact != last_contact && !self.ignores_responses.load(Ordering::Relaxed);
            let has_passed = contact.is_none() || is_answered;
            last_contact = contact;
            failed_checks = if has_passed { 0 } else { failed_checks + 1 };

            // Every second phase is silent. In the others, the heartbeats find out whether the majority is
            // back.
            let phase = failed_checks / CHECKS_PER_PHASE;
            let is_silent = phase % 2 == 1;
            let was_silent = self.is_silent.swap(is_silent, Ordering::Relaxed);
            if was_silent != is_silent {
                raft.runtime_config().heartbeat(!is_silent);
            }

            // Heartbeats are suspended and resumed repeatedly during an outage; warn only the first time.
            if is_silent && !has_warned {
                tracing::warn!(
                    "no majority answers: writes are blocked, and other nodes may elect a new leader"
                );
                has_warned = true;
            }
            if has_warned && has_passed {
                tracing::info!(leads = contact.is_some(), "contact with other nodes restored");
                has_warned = false;
            }
        }
    }

    pub(super) fn is_silent(&self) -> bool {
        self.is_silent.load(Ordering::Relaxed)
    }

    /// Sets whether responses count for nothing, because only heartbeats get them.
    pub(super) fn ignore_responses(&self, ignores: bool) {
        self.ignores_responses.store(ignores, Ordering::Relaxed);
    }
}
