//! Collects what a node reports about itself. Nothing here waits for the ledger.

use std::collections::BTreeSet;

use ledger::NodeId;
use protocol::response::node::status::LastEntry;
use raft::PeerTls;

use super::{Health, dial_out};
use crate::backend::{HealthReport, NodeStatus};

impl Health {
    /// The node's status. Cheap and non-blocking.
    pub fn status(&self) -> NodeStatus {
        let status = self.replica().status();
        let voters: BTreeSet<NodeId> = status.voters.iter().flatten().copied().collect();
        NodeStatus {
            node: status.id,
            leader: status.leader,
            silent_for: self.sources.majority.silent_for(),
            term: status.term,
            applied: status.applied.unwrap_or(0),
            committed: status.committed.unwrap_or(0),
            ready_at: *self.sources.ready_at.borrow(),
            voters: voters.into_iter().collect(),
            configs: status.voters,
            learners: status.learners.into_iter().collect(),
            alarms: self
                .sources
                .gateway
                .alarms()
                .list()
                .into_iter()
                .map(|alarm| alarm.message)
                .collect(),
            pending: self.sources.waiters.len(),
            backlog: self.sources.backlog.messages(),
            disk: self.sources.disk.work(),
        }
    }

    /// The node's view of members, keys and clocks.
    pub fn report(&self) -> HealthReport {
        let status = self.replica().status();
        let stalls = self.stalls().clone();
        let joined_apis = self.noted.joined_apis.lock().clone();
        let probed = self.prober().health();
        let (term, index) = self.replica().last_entry().unwrap_or_default();
        HealthReport {
            unlinkable: dial_out::unlinkable(&status, &probed.registry),
            is_quarantined: self.replica().is_quarantined(),
            has_lost_data: self.replica().data_loss().is_some(),
            started_empty: self.replica().started_empty(),
            unrepaired_files: self.sources.archive.attachments().unrepaired(),
            awaited_file: self.replica().awaited_file(),
            storage_checked_at: *self.noted.storage_checked_at.lock(),
            last_entry: LastEntry { term, index },
            stalls,
            joined_apis,
            awaited_certificate: self.sources.status_cell.awaited_certificate(),
            configured_cluster: Some(self.sources.cluster),
            needs_gateway_key: self.sources.gateway.needs_gateway_key(),
            unknown_keys: self
                .sources
                .tls
                .as_ref()
                .map(PeerTls::unknown_keys)
                .unwrap_or_default(),
            plain_peers: self.plain_peers(),
            broken_link: self.sources.majority.broken_link(),
            changing: status.voters.len() > 1 || status.membership_at > status.committed,
            timing: self.sources.timing,
            time_zone: self.sources.time_zone.clone(),
            refusing_values: self.sources.gateway.why_values_are_refused(),
            refused_keys: self.sources.gateway.refusal_counts().list(),
            actors: *self.sources.backlog.results.lock(),
            host: *self.noted.host.lock(),
            disk_wait: self.sources.disk_watchdog.wait(),
            checkpoints: self.sources.checkpoints.current(),
            unendorsed: self.noted.unendorsed.count(self.sources.gateway.ledger()),
            ..probed
        }
    }

    /// The members that connect in plain text; `None` unless the node is rolling out TLS.
    fn plain_peers(&self) -> Option<Vec<NodeId>> {
        if !self.sources.is_rolling_out_tls {
            return None;
        }
        Some(Vec::from_iter(self.sources.tls.as_ref()?.plain_peers()))
    }
}
