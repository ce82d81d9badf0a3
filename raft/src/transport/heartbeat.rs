//! Responds to heartbeats without waiting for earlier entries to be synced.
//!
//! openraft responds only once everything it has accepted is synced. If syncs take longer than the leader's lease, no response arrives in
//! time, and a healthy leader can't write and is replaced. A heartbeat response states that this node still follows the leader and has the
//! log up to some entry. If it has already acknowledged that entry to the same leader, only the first part needs checking.

use std::io;
use std::pin::pin;

use futures::FutureExt as _;
use openraft::Raft;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use parking_lot::Mutex;

use crate::applier::Applier;
use crate::types::{LogId, TypeConfig, Vote};

/// The newest leader that this process has responded to, and the last entry acknowledged to it.
#[derive(Default)]
pub(crate) struct Acknowledged(Mutex<Option<(Vote, Option<LogId>)>>);

impl Acknowledged {
    /// Records that this node has acknowledged the leader's log up to `matching`.
    pub(super) fn note(&self, vote: Vote, matching: Option<LogId>) {
        let mut acknowledged = self.0.lock();
        match &mut *acknowledged {
            Some((leader, last)) if *leader == vote => *last = matching.max(*last),
            Some((leader, _)) if leader.leader_id > vote.leader_id => {}
            acknowledged => *acknowledged = Some((vote, matching)),
        }
    }

    fn covers(&self, vote: Vote, entry: Option<LogId>) -> bool {
        let acknowledged = self.0.lock();
        acknowledged.is_some_and(|(leader, last)| leader == vote && entry <= last)
    }
}

/// Answers a request without entries.
///
/// # Errors
/// openraft has stopped.
pub(super) async fn answer(
    raft: &Raft<TypeConfig, Applier>,
    acknowledged: &Acknowledged,
    request: AppendEntriesRequest<TypeConfig>,
) -> io::Result<AppendResult<TypeConfig>> {
    let (vote, entry) = (request.vote, request.prev_log_id);
    // Always pass the heartbeat to openraft, so that it resets its election timer even if we answer without waiting for it.
    let mut answers = pin!(raft.append_entries(request));
    let early = answers.as_mut().now_or_never();
    if acknowledged.covers(vote, entry) {
        let follows = raft.with_raft_state(move |state| *state.vote_ref() == vote);
        if follows.await.map_err(io::Error::other)? {
            return Ok(Ok(entry));
        }
    }
    let answer = match early {
        Some(answer) => answer,
        None => answers.await,
    };
    let answer = answer.map_err(io::Error::other)?;
    if let Ok(matching) = &answer {
        acknowledged.note(vote, *matching);
    }
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    #[test]
    fn only_entries_acknowledged_to_the_same_leader_are_answered_at_once() {
        let leader = |term, node_id| LeaderId { term, node_id };
        let vote = |term, node_id| Vote {
            leader_id: leader(term, node_id),
            committed: true,
        };
        let entry = |term, index| Some(LogId::new(leader(term, 1), index));
        let acknowledged = Acknowledged::default();
        assert!(!acknowledged.covers(vote(2, 1), None), "it was told nothing");
        acknowledged.note(vote(2, 1), entry(2, 7));
        acknowledged.note(vote(2, 1), entry(2, 5));
        assert!(acknowledged.covers(vote(2, 1), entry(2, 7)) && acknowledged.covers(vote(2, 1), None));
        assert!(!acknowledged.covers(vote(2, 1), entry(2, 8)));
        assert!(!acknowledged.covers(vote(3, 1), entry(2, 7)), "another term");
        acknowledged.note(vote(3, 2), None);
        acknowledged.note(vote(2, 1), entry(2, 9));
        assert!(!acknowledged.covers(vote(2, 1), entry(2, 7)), "an old leader");
        assert!(!acknowledged.covers(vote(3, 2), entry(2, 7)) && acknowledged.covers(vote(3, 2), None));
    }
}
