//! Detects a leader whose log contradicts what this node has committed.
//!
//! Raft rules that out as long as disks keep what they synced. It happens when a majority was started from
//! older copies. openraft would then truncate committed entries under a state machine that has applied them,
//! so the node stops instead, with its history intact.

use std::cmp::Ordering;

use openraft::raft::AppendEntriesRequest;

use crate::error::{FatalError, FatalErrorKind};
use crate::fatal::FatalReporter;
use crate::log_store::LogStore;
use crate::types::{LogId, TypeConfig};

/// Returns whether the request may be passed to openraft. If not, a fault has been reported.
pub(super) fn check(
    log: &LogStore,
    faults: &FatalReporter,
    request: &AppendEntriesRequest<TypeConfig>,
) -> bool {
    let (vote, Some(committed)) = log.vote_and_committed() else {
        return true;
    };

    // A deposed leader's entries may conflict without a fork. Pass its request on to openraft, which rejects
    // it.
    let newest = vote.map_or(committed.leader_id, |vote| {
        vote.leader_id.max(committed.leader_id)
    });
    if newest > request.vote.leader_id {
        return true;
    }

    let entry_ids = request.entries.iter().map(|entry| entry.log_id);
    let mut ids = request.prev_log_id.into_iter().chain(entry_ids);
    let Some(id) = ids.find(|id| contradicts(id, &committed)) else {
        return true;
    };

    let message = format!(
        "the leader, node {}, has an entry {} that differs from the one this node committed: a majority was started from older copies of \
         their data. This node has entries that they lost. Keep its data, stop all nodes, and choose one history with \
         `gridseal recover`",
        request.vote.leader_id.node_id,
        id.index()
    );
    faults.report(FatalError {
        kind: FatalErrorKind::Fork,
        message,
    });
    false
}

/// Whether no log can have both entries. Leader ids never decrease along a log.
fn contradicts(id: &LogId, committed: &LogId) -> bool {
    match id.index().cmp(&committed.index()) {
        Ordering::Less => id.leader_id > committed.leader_id,
        Ordering::Equal => id.leader_id != committed.leader_id,
        Ordering::Greater => id.leader_id < committed.leader_id,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    #[test]
    fn an_entry_conflicts_with_a_committed_one_if_their_leaders_are_out_of_order() {
        let id = |node_id, index| LogId::new(LeaderId { term: 2, node_id }, index);
        let at = |index| [1, 2, 3].map(|leader| contradicts(&id(leader, index), &id(2, 10)));
        assert_eq!(at(9), [false, false, true]);
        assert_eq!(at(10), [true, false, true]);
        assert_eq!(at(11), [true, false, false]);
    }
}
