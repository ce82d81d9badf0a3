//! The gateway's implementation of [`Backend`], which the HTTP API calls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ed25519_dalek::Signer;
use ledger::log::generation::Lineage;
use ledger::{
    Action, AssetId, Envelope, Epoch, Ledger, NodeId, Nonce, PublicKey, Refusal, Signature, Statement,
};
use parking_lot::{RwLock, RwLockReadGuard};
use protocol::response::node::status::LastEntry;
use raft::{AttachmentError, BoxFuture, PeerTls};
use tokio::time::Instant;

use super::read_barrier::CatchUp;
use super::{Gateway, admin_commands, coalescer, dial_out};
use crate::archive::ArchiveStatus;
use crate::archive::estimates::AssetEpochs;
use crate::audit::kept_log::Part;
use crate::backend::{Backend, Grouping, Health, NodeStatus, Receipt, RequestError};
use crate::bill::Period;
use crate::billing::diagnosis::Diagnosis;
use crate::billing::{BillError, Issued, Order};
use crate::community::{Query, RunError, RunStatus};
use crate::fault_injection::{ParentChannel, lost_response};
use crate::keys::identity;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome};
use crate::runtime::events::Events;
use crate::runtime::status::LedgerStatus;

/// The maximum time that a client waits for this node to sign a block.
const SIGNATURE_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum time that a proof request waits for the other nodes' signatures.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(5);

impl Gateway {
    /// Whether this node is set to seal automatically, and its gateway key is missing or revoked.
    fn needs_gateway_key(&self) -> bool {
        let registry = self.prober().registry();
        let own = self.inner.gateway_key.as_ref().map(identity::public);

        let Some(accepted) = &registry.sealing_keys else {
            return false;
        };
        self.inner.sealing.auto && own.is_none_or(|own| !accepted.contains(&own))
    }

    /// Replaces an `expired` refusal with the original outcome, if a time jump expired the envelope but its
    /// nonce is still stored.
    async fn recall_expired(&self, envelope: &Envelope, receipt: Receipt) -> Receipt {
        if !matches!(receipt.outcome.refusal(), Some(Refusal::Expired { .. })) {
            return receipt;
        }

        match self.read_ledger().await.remembered(&envelope.id()) {
            Some((action, outcome)) if action == envelope.action_digest() => Receipt {
                outcome: outcome.clone(),
                duplicate: true,
                ..receipt
            },
            _ => receipt,
        }
    }
}

/// Tells fault injection that a write has taken effect, so that it can lose the response.
fn note_commit(receipt: &Receipt) {
    if !receipt.duplicate && receipt.outcome.refusal().is_none() {
        lost_response::note_commit();
    }
}

impl Backend for Gateway {
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(async move {
            if !self.inner.signs_for_all {
                return Err(RequestError::UnsignedRefused);
            }

            // A request with a nonce needs an envelope of its own, because the ledger recognises its retry by
            // that nonce.
            let merges = nonce.is_none()
                && coalescer::is_small(&action)
                && coalescer::merges(&action, &*self.read_ledger().await);
            let delivered = if merges {
                self.merge(action).await
            } else {
                self.deliver_alone(action, nonce).await
            };
            delivered.inspect(note_commit)
        })
    }

    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(async move {
            let receipt = self.admit_and_deliver(&envelope).await.inspect(note_commit)?;
            Ok(self.recall_expired(&envelope, receipt).await)
        })
    }

    fn grouping(&self) -> Option<Grouping> {
        Some(Grouping {
            signer: identity::public(self.inner.gateway_key.as_ref()?),
            archiving: self.inner.archive.policy(),
        })
    }

    fn count_refusal(&self, key: PublicKey, code: &'static str) {
        self.inner.refusal_counts.add(key, code);
    }

    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(async move {
            let shown = self.inner.archive.show(epoch).await;
            shown.map_err(|why| match why {
                // A disk error shuts the node down.
                AttachmentError::Disk(_) => RequestError::Stopping,
                AttachmentError::Damaged { .. } => why.into(),
            })
        })
    }

    fn kept_log(&self, chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        Box::pin(async move {
            let Some(log) = &self.inner.kept_log else {
                return Ok(None);
            };
            let part = log.read(chunk).await;
            part.map_err(|why| RequestError::Damaged { why: why.to_string() })
        })
    }

    fn exchanged<'a>(&'a self, epoch: Epoch, asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(async move { self.inner.archive.exchanged(epoch, asset).await.ok() })
    }

    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>> {
        Box::pin(self.inner.billing.make(self, order, self.clock()))
    }

    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        Box::pin(async move {
            self.inner
                .archive
                .estimated(asked)
                .await
                .map_err(RequestError::from)
        })
    }

    fn diagnose<'a>(
        &'a self,
        asset: &'a AssetId,
        period: &'a Period,
    ) -> BoxFuture<'a, Result<Diagnosis, BillError>> {
        Box::pin(self.inner.billing.diagnose(asset, period, self.clock()))
    }

    fn archived_values<'a>(
        &'a self,
        epoch: Epoch,
        meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        Box::pin(async move {
            self.inner
                .archive
                .metered(epoch, meters)
                .await
                .map_err(RequestError::from)
        })
    }

    fn billing_run(&self, query: Query, is_final: bool) -> BoxFuture<'_, Result<RunStatus, RunError>> {
        Box::pin(self.run_status(query, is_final))
    }

    fn events(&self) -> Events {
        self.inner.events.clone()
    }

    fn parent(&self) -> Option<&ParentChannel> {
        self.inner.parent.get()
    }

    fn lineage(&self) -> Lineage {
        self.inner.lineage.clone()
    }

    fn notices(&self) -> Vec<String> {
        self.update_held_notice();
        self.inner.notices.list()
    }

    fn archive(&self) -> ArchiveStatus {
        self.inner.archive.status()
    }

    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(self.catch_up(CatchUp::Committed))
    }

    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(self.catch_up(CatchUp::Visible))
    }

    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        self.inner.view.read()
    }

    fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        &self.inner.ledger
    }

    fn glance(&self) -> LedgerStatus {
        self.inner.status_cell.get()
    }

    fn clock(&self) -> ledger::Timestamp {
        self.prober().estimated_time()
    }

    fn is_private(&self) -> bool {
        self.inner.is_private
    }

    fn founding_rules(&self) -> u32 {
        self.inner.founding_rules
    }

    fn health(&self) -> Health {
        let status = self.inner.replica.status();
        let stalls = self.stalls().clone();
        let joined_apis = self.inner.joined_apis.lock().clone();
        let probed = self.prober().health();
        let (term, index) = self.inner.replica.last_entry().unwrap_or_default();
        Health {
            unlinkable: dial_out::unlinkable(&status, &probed.registry),
            is_quarantined: self.inner.replica.is_quarantined(),
            has_lost_data: self.inner.replica.data_loss().is_some(),
            started_empty: self.inner.replica.started_empty(),
            unrepaired_files: self.inner.archive.attachments().unrepaired(),
            awaited_file: self.inner.replica.awaited_file(),
            storage_checked_at: *self.inner.storage_checked_at.lock(),
            last_entry: LastEntry { term, index },
            stalls,
            joined_apis,
            awaited_certificate: self.inner.status_cell.awaited_certificate(),
            configured_cluster: Some(self.inner.cluster),
            needs_gateway_key: self.needs_gateway_key(),
            unknown_keys: self
                .inner
                .tls
                .as_ref()
                .map(PeerTls::unknown_keys)
                .unwrap_or_default(),
            plain_peers: self.plain_peers(),
            broken_link: self.inner.majority.broken_link(),
            changing: status.voters.len() > 1 || status.membership_at > status.committed,
            timing: self.inner.timing,
            time_zone: self.inner.time_zone.clone(),
            refusing_values: self.why_values_are_refused(),
            refused_keys: self.inner.refusal_counts.list(),
            actors: *self.inner.backlog.results.lock(),
            host: *self.inner.host.lock(),
            disk_wait: self.inner.disk_watchdog.wait(),
            checkpoints: self.inner.peers.checkpoints.current(),
            unendorsed: self.inner.unendorsed.count(&self.inner.ledger),
            ..probed
        }
    }

    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        Box::pin(self.ask_dial_outs())
    }

    fn status(&self) -> NodeStatus {
        let status = self.inner.replica.status();
        let voters: BTreeSet<NodeId> = status.voters.iter().flatten().copied().collect();
        NodeStatus {
            node: status.id,
            leader: status.leader,
            silent_for: self.inner.majority.silent_for(),
            term: status.term,
            applied: status.applied.unwrap_or(0),
            committed: status.committed.unwrap_or(0),
            ready_at: *self.inner.ready_at.borrow(),
            voters: voters.into_iter().collect(),
            configs: status.voters,
            learners: status.learners.into_iter().collect(),
            alarms: self
                .inner
                .alarms
                .list()
                .into_iter()
                .map(|alarm| alarm.message)
                .collect(),
            pending: self.inner.waiters.len(),
            backlog: self.inner.backlog.messages(),
            disk: self.inner.disk.work(),
        }
    }

    fn signed(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let mut signed = self.inner.signed.clone();
            let mut alarmed = self.inner.alarms.watch();
            tokio::select! {
                biased;
                _ = alarmed.wait_for(|raised| *raised) => {}
                _ = signed.wait_for(|own| own.is_some_and(|own| own.last() >= index)) => {}
                () = tokio::time::sleep(SIGNATURE_TIMEOUT) => {}
            }
            self.has_signed(index)
        })
    }

    fn has_signed(&self, index: u64) -> bool {
        let own = *self.inner.signed.borrow();
        let Some(own) = own.filter(|own| own.last() >= index) else {
            return false;
        };

        // For a block that this node signed before a restart, look for its signature in the ledger.
        let node = self.inner.replica.status().id;
        let in_log = || {
            let ledger = self.query();
            let block = ledger.block(index);
            block.is_some_and(|block| block.signatures.contains_key(&node))
        };
        !*self.inner.alarms.watch().borrow() && (own.contains(index) || in_log())
    }

    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let deadline = Instant::now() + CERTIFICATE_TIMEOUT;
            loop {
                let applied = {
                    let ledger = self.query();
                    if ledger.block(index).is_some_and(|block| block.certified) {
                        return true;
                    }
                    ledger.applied().unwrap_or(0)
                };

                // The signatures arrive in a later log entry.
                let left = deadline.saturating_duration_since(Instant::now());
                if self.inner.replica.wait_applied(applied + 1, left).await.is_err() {
                    return false;
                }
            }
        })
    }

    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>> {
        Box::pin(async move {
            let now = self.read_ledger().await.now();
            if !self
                .inner
                .seen_commands
                .is_new(order.digest(), order.not_after, now)
            {
                return Err(AdminError::Repeated);
            }

            tracing::info!(task = ?order.order, nonce = order.nonce, "executing an admin command");
            let inner = &self.inner;
            admin_commands::execute(
                &inner.replica,
                &inner.peers.checkpoints,
                &inner.ledger,
                order.order,
            )
            .await
        })
    }

    fn node_key(&self) -> PublicKey {
        PublicKey(self.inner.node_key.verifying_key().to_bytes())
    }

    fn sign(&self, message: &[u8]) -> Signature {
        Signature(self.inner.node_key.sign(message).to_bytes())
    }

    fn nonce(&self) -> Nonce {
        self.inner.entropy.nonce()
    }
}
