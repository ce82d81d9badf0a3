//! Changes the members, always by joint consensus.
//!
//! openraft's own voter change skips the joint configuration where it can, and may otherwise join three sets.
//! Applications derive their own quorums from the membership entries, so this module writes the
//! configurations itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::raft::Precondition;
use openraft::{ChangeMembers, EntryPayload, Membership, RaftMetrics, ServerState};
use tokio::time::timeout;

use super::Replica;
use crate::error::ChangeError;
use crate::types::{LogId, PeerAddr, TypeConfig};

impl Replica {
    /// On the leader: adds a learner and returns the entry's index. The learner may still be catching up.
    pub fn add_learner(&self, id: u64, addr: PeerAddr) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(self.change(async move {
            let added = self.0.raft.add_learner(id, addr, false).await;
            Ok(added.map_err(change_error)?.log_id)
        }))
    }

    /// On the leader: makes exactly these members the voters, by joint consensus; voters that are not among
    /// them become learners. Returns the index of the final configuration.
    ///
    /// # Errors
    /// See [`ChangeError`]; a joint configuration may be left behind, which the next change completes.
    pub fn change_voters(&self, voters: BTreeSet<u64>) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(self.change(self.replace_voters(Some(voters), None)))
    }

    /// On the leader: removes a member, voter or learner. Returns the index of the final configuration. A
    /// leader that removes itself hands leadership over a moment later.
    pub fn remove(&self, id: u64) -> BoxFuture<'_, Result<u64, ChangeError>> {
        Box::pin(self.change(async move {
            let status = self.status();
            if status.voters.iter().any(|voters| voters.contains(&id)) {
                self.replace_voters(None, Some(id)).await
            } else if status.learners.contains(&id) {
                let change = ChangeMembers::RemoveNodes(BTreeSet::from([id]));
                let removed = self.0.raft.change_membership(change, false).await;
                Ok(removed.map_err(change_error)?.log_id)
            } else {
                Err(ChangeError::Refused(format!("node {id} is not a member")))
            }
        }))
    }

    /// Runs a change with a timeout, and returns the index of its last entry.
    async fn change(
        &self,
        change: impl Future<Output = Result<LogId, ChangeError>>,
    ) -> Result<u64, ChangeError> {
        let change = async {
            // openraft refuses changes until a new leader has committed its first entry.
            let mut metrics = self.0.raft.metrics();
            while awaits_first_commit(&metrics.borrow_and_update()) {
                metrics.changed().await.map_err(|_| ChangeError::Stopped)?;
            }
            change.await
        };

        // A membership change commits two entries (the joint and the final configuration), so allow two
        // proposal timeouts.
        match timeout(2 * self.timing().propose, self.0.seeds.scope(change)).await {
            Ok(changed) => changed.map(|last| last.index()),
            Err(_) => Err(ChangeError::Unknown("not committed before the deadline".into())),
        }
    }

    /// Changes to `voters`, by default the newest set, and removes the member `leaving`.
    async fn replace_voters(
        &self,
        voters: Option<BTreeSet<u64>>,
        leaving: Option<u64>,
    ) -> Result<LogId, ChangeError> {
        self.leader_status()?;
        let current = self
            .0
            .raft
            .with_raft_state(|state| Arc::clone(state.membership_state.effective()));
        let current = current.await.map_err(|_| ChangeError::Stopped)?;

        let sets = current.membership().get_joint_config();
        let newest = sets.last().cloned().unwrap_or_default();
        let mut voters = voters.unwrap_or_else(|| newest.clone());
        voters.retain(|id| Some(*id) != leaving);
        let mut members: BTreeMap<u64, PeerAddr> =
            current.nodes().map(|(id, addr)| (*id, addr.clone())).collect();

        // A joint configuration comes first, unless the new voters already are one of the current sets.
        let mut previous = *current.log_id();
        if !sets.contains(&voters) {
            let joint = vec![newest, voters.clone()];
            previous = Some(self.append_membership(previous, joint, members.clone()).await?);
        }

        // The leaving member may be a voter in the joint configuration, so only the final one drops it.
        members.retain(|id, _| Some(*id) != leaving);
        self.append_membership(previous, vec![voters], members).await
    }

    /// Commits a configuration, provided that the newest one is still the entry `previous`.
    async fn append_membership(
        &self,
        previous: Option<LogId>,
        voters: Vec<BTreeSet<u64>>,
        members: BTreeMap<u64, PeerAddr>,
    ) -> Result<LogId, ChangeError> {
        let membership = Membership::new(voters, members).map_err(|unknown| {
            ChangeError::Refused(format!(
                "node {} must be added as a learner before it can vote",
                unknown.node_id
            ))
        })?;

        let unchanged = Precondition::LastMembershipLogId {
            last_membership_log_id: previous,
        };
        let appending = self
            .0
            .raft
            .append_membership(membership, EntryPayload::Blank, [unchanged]);
        Ok(appending.await.map_err(change_error)?.log_id)
    }
}

/// Whether this node leads, but has committed no entry of its own yet.
fn awaits_first_commit(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let author = metrics
        .local_committed
        .map(|last| (last.leader_id.term, last.leader_id.node_id));
    metrics.state == ServerState::Leader && author != Some((metrics.current_term, metrics.id))
}

fn change_error(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ChangeError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => ChangeError::NotLeader {
            leader: forward.leader_id,
        },
        RaftError::APIError(unknown @ ClientWriteError::LogEntryDiscarded(_)) => {
            ChangeError::Unknown(unknown.to_string())
        }
        RaftError::APIError(refused) => ChangeError::Refused(refused.to_string()),
        RaftError::Fatal(_) => ChangeError::Stopped,
    }
}
