//! What the application needs to replace a leader that makes no progress. The application decides when that
//! is so.

use std::collections::BTreeSet;

use futures::future::join_all;

use super::Replica;
use crate::status::Status;
use crate::transport::{Candidacy, Query};

/// The voters that a leader can't send its entries to. No voter is in both sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailingVoters {
    /// The last attempt to connect to these has failed. Older connections, such as that of the heartbeats,
    /// may still work.
    pub undiallable: BTreeSet<u64>,
    /// These accept connections, but entries or snapshots have repeatedly timed out or broken off, without
    /// any arriving since.
    pub losing_entries: BTreeSet<u64>,
}

impl Replica {
    /// On the leader with this status: the voters that it can't send its entries to.
    pub fn failing_voters(&self, status: &Status) -> FailingVoters {
        let context = &self.0.context;
        let repeated = context.append_failures.repeated(status.term);

        let mut failing = FailingVoters::default();
        for &voter in status.voters.iter().flatten() {
            if context.reachability.has_outage(voter) {
                failing.undiallable.insert(voter);
            } else if repeated.contains(&voter) {
                failing.losing_entries.insert(voter);
            }
        }
        failing
    }

    /// Sets how this node may become the leader. It votes for others in any case.
    pub fn set_candidacy(&self, candidacy: Candidacy) {
        self.0.context.pacing.set_candidacy(candidacy);
    }

    /// While this is set, a leader suspends and resumes its heartbeats as if no majority answered them. That
    /// lets the others elect a leader although this node can't ask them to.
    pub fn interrupt_heartbeats(&self, interrupts: bool) {
        self.0.check_quorum.ignore_responses(interrupts);
    }

    /// Whether only connections have failed, and one of them works now. Voters that return after an outage
    /// become possible successors before replication has retried.
    pub(super) async fn is_outage_over(&self, failing: &FailingVoters) -> bool {
        if !failing.losing_entries.is_empty() {
            return false;
        }

        let ask = |voter: &u64| self.survey().ask(*voter, Query::State);
        let answers = join_all(failing.undiallable.iter().map(ask)).await;
        answers.iter().any(Result::is_ok)
    }
}
