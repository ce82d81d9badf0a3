//! Detects a leader whose log contradicts what this node has committed.
//!
//! Raft rules that out as long as disks keep what they synced. It happens when a majority was started from older copies. openraft would
//! then truncate committed entries under a state machine that has applied them, so the node stops instead, with its history intact.

use std::io;

use openraft::raft::AppendEntriesRequest;

use crate::fault::Faults;
use crate::log_store::LogStore;
use crate::types::{LogId, TypeConfig};

/// Returns whether the request may be passed to openraft. If not, a fault has been reported.
pub(super) fn check(log: &LogStore, faults: &Faults, request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let (vote, Some(committed)) = log.vote_and_committed() else {
        return true;
    };
    // A deposed leader may have anything; openraft rejects it.
    if vote.is_some_and(|vote| vote.leader_id > request.vote.leader_id) {
        return true;
    }
    // Leaders never get older along a log, so no committed entry has a later leader than the last one.
    let contradicts = |id: &LogId| id.index() <= committed.index() && id.leader_id > committed.leader_id;
    let ids = request.entries.iter().map(|entry| entry.log_id);
    let Some(id) = request.prev_log_id.into_iter().chain(ids).find(contradicts) else {
        return true;
    };
    let message = format!(
        "the leader, node {}, has another entry {} than this node has committed: a majority was started from older copies of \
         their data. This node has entries that they lost. Keep its data, stop all nodes, and choose one history with \
         `gridseal recover`",
        request.vote.leader_id.node_id,
        id.index()
    );
    faults.disk(&io::Error::new(io::ErrorKind::InvalidData, message));
    false
}
