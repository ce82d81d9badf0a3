//! Keeps a new election from overtaking one that is only waiting for disks.
//!
//! A vote is synced by the candidate, then by the voter, and again by both once it has won. Each sync may
//! outlast the election timeout, after which openraft begins the next round and discards this one. So a node
//! neither requests nor grants pre-votes while an election that it takes part in may still be decided. With
//! quick disks that takes milliseconds.
//!
//! Every campaign but a successor's begins with a pre-vote, so this covers them all. openraft's switch
//! `runtime_config().elect` would miss those of [`super::leader_failure`], and can't be set between the end
//! of a sync and the overdue timeout that follows it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::log_store::VoteWrite;

/// How a node may become the leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Candidacy {
    /// By a handover or an election.
    #[default]
    Full,
    /// It tells its peers that it can't lead, so none hands over to it. It still campaigns when there is no
    /// leader.
    ElectionOnly,
    /// It doesn't campaign either.
    Withdrawn,
}

/// Decides when this node takes part in pre-votes.
#[derive(Default)]
pub(crate) struct Pacing {
    /// The number of this node's requests for a vote that are unanswered.
    open_requests: AtomicUsize,
    held_until: Mutex<Option<Instant>>,
    candidacy: Mutex<Candidacy>,
}

/// Counts a request for a vote as unanswered until it is dropped.
pub(super) struct OpenRequest<'a>(&'a Pacing);

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        self.0.open_requests.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Pacing {
    pub(super) fn open_request(&self) -> OpenRequest<'_> {
        self.open_requests.fetch_add(1, Ordering::Relaxed);
        OpenRequest(self)
    }

    /// Whether this node awaits votes, or has stored one so recently that the others may still be storing
    /// theirs. It takes their disks to be as slow as its own, and waits for two more syncs, but no longer
    /// than `limit`.
    pub(super) fn is_election_open(&self, last_write: VoteWrite, limit: Duration) -> bool {
        let is_storing = match last_write {
            VoteWrite::Never => false,
            VoteWrite::Running => true,
            VoteWrite::Done { at, took } => at.elapsed() < limit.min(2 * took),
        };
        is_storing || self.open_requests.load(Ordering::Relaxed) > 0
    }

    /// Keeps this node from campaigning for a while. It still votes for others.
    pub(crate) fn hold(&self, time: Duration) {
        let mut until = self.held_until.lock();
        *until = (*until).max(Some(Instant::now() + time));
    }

    pub(crate) fn set_candidacy(&self, candidacy: Candidacy) {
        *self.candidacy.lock() = candidacy;
    }

    pub(super) fn candidacy(&self) -> Candidacy {
        *self.candidacy.lock()
    }

    /// Whether this node must not campaign now.
    pub(super) fn is_held(&self) -> bool {
        self.candidacy() == Candidacy::Withdrawn
            || self.held_until.lock().is_some_and(|until| Instant::now() < until)
    }
}
