//! Keeps followers that can't be elected from getting ahead of this node.
//!
//! A node votes only for a log that is at least as new as its own. Homes behind routers reach no majority, so
//! if they were ahead of their only server, no node could ever be elected.
//!
//! Followers that can be elected get their entries at once, so that they can commit without a slow leader's
//! disk. A follower that isn't dialled is assumed to reach the nodes that this node dials, which may be wrong
//! if links are cut.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use tokio::sync::watch;

use super::{Context, is_quorum};
use crate::log_store::LogStore;
use crate::status::Status;
use crate::types::{LeaderId, LogId, TypeConfig};

/// Adapts the requests to one peer, whenever that peer can't be elected.
#[derive(Clone)]
pub(super) struct UnelectableGuard {
    pub(super) context: Arc<Context>,
    pub(super) log: LogStore,
    pub(super) status: watch::Receiver<Status>,
    pub(super) peer: u64,
}

impl UnelectableGuard {
    /// Returns the request once it may be sent. A heartbeat has no entries, and so never waits.
    pub(super) async fn hold(
        self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> AppendEntriesRequest<TypeConfig> {
        let Some(last) = request.entries.last() else {
            return request;
        };

        // A change of voters takes effect on arrival, and may be what makes the peer unelectable.
        let mut entries = request.entries.iter();
        let changes_voters = entries.any(|entry| matches!(entry.payload, EntryPayload::Membership(_)));
        if !self.is_dialled() && (changes_voters || !self.reaches_majority()) {
            self.log.wait_until_synced(last.log_id).await;
        }
        request
    }

    /// Lets a founder whose log has only entry 0 get the peer's vote, whatever their ids.
    ///
    /// Each founder writes that entry under its own id, so a founder with a higher id seems to be ahead. The
    /// content is the same, so it is safe to claim the highest.
    pub(super) fn level_founding_entry(
        &self,
        mut request: VoteRequest<TypeConfig>,
    ) -> VoteRequest<TypeConfig> {
        let is_founding = request.last_log_id.is_some_and(|last| last.index() == 0);
        if is_founding && !self.is_dialled() && !self.reaches_majority() {
            let highest = LeaderId {
                term: 0,
                node_id: u64::MAX,
            };
            request.last_log_id = Some(LogId::new(highest, 0));
        }
        request
    }

    fn is_dialled(&self) -> bool {
        self.context.last_dials.has_succeeded(self.peer)
    }

    /// Whether the peer, this node and the nodes that this node dials are a majority.
    fn reaches_majority(&self) -> bool {
        let mut linked: BTreeSet<u64> = self.context.last_dials.succeeded();
        linked.extend([self.peer, self.context.identity.node]);
        is_quorum(&self.status.borrow().voters, &linked)
    }
}
