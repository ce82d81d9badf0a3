//! [`Solo`] as a backend. What needs no log, it leaves to its bare ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use causes::Message;
use futures::future::BoxFuture;
use ledger::log::generation::Lineage;
use ledger::{
    Action, AssetId, Envelope, Epoch, Ledger, NodeId, Nonce, PublicKey, Signature, Statement, Timestamp,
};
use parking_lot::{RwLock, RwLockReadGuard};

use super::{Solo, key, public};
use crate::archive::ArchiveStatus;
use crate::archive::estimates::AssetEpochs;
use crate::audit::kept_log::Part;
use crate::backend::{
    Archives, Bills, Control, Grouping, HealthReport, Monitoring, NodeStatus, Reads, Receipt, RequestError,
    Signing, Writes,
};
use crate::bill::Period;
use crate::billing::diagnosis::Diagnosis;
use crate::billing::{BillError, Issued, Order};
use crate::community::{self, RunError, RunStatus};
use crate::fault_injection::ParentChannel;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome, AdminTask};
use crate::runtime::events::Events;
use crate::runtime::status::LedgerStatus;

impl Writes for Solo {
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        let nonce = nonce.unwrap_or_else(|| self.nonce());
        Box::pin(async move {
            // Yield once, as a real log would before it commits.
            tokio::task::yield_now().await;
            self.order(self.envelope(&key(3), nonce, action))
        })
    }

    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(async move { self.order(envelope) })
    }

    fn grouping(&self) -> Option<Grouping> {
        Some(Grouping {
            signer: public(&key(3)),
            archiving: config::Archiving::default().policy(),
        })
    }

    fn count_refusal(&self, key: PublicKey, code: &'static str) {
        self.bare.count_refusal(key, code)
    }

    fn nonce(&self) -> Nonce {
        let mut state = self.state.lock();
        state.nonces += 1;
        u128::from(state.nonces).to_be_bytes()
    }
}

impl Reads for Solo {
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        let mut state = self.state.lock();
        state.barriers += 1;
        let fault = state.faults.pop_front();
        Box::pin(async move { fault.map_or(Ok(()), Err) })
    }

    fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        &self.ledger
    }

    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.barrier()
    }

    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        self.bare.query()
    }

    fn glance(&self) -> LedgerStatus {
        self.bare.glance()
    }

    fn clock(&self) -> Timestamp {
        self.bare.clock()
    }

    fn events(&self) -> Events {
        self.events.clone()
    }
}

impl Archives for Solo {
    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>> {
        self.bare.readable(epoch)
    }

    fn exchanged<'a>(&'a self, epoch: Epoch, asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        self.bare.exchanged(epoch, asset)
    }

    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        self.bare.estimated(asked)
    }

    fn archived_values<'a>(
        &'a self,
        epoch: Epoch,
        meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        self.bare.archived_values(epoch, meters)
    }

    fn kept_log(&self, chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        self.bare.kept_log(chunk)
    }

    fn archive(&self) -> ArchiveStatus {
        self.state.lock().archive
    }
}

impl Bills for Solo {
    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>> {
        self.bare.bill(order)
    }

    fn diagnose<'a>(
        &'a self,
        asset: &'a AssetId,
        period: &'a Period,
    ) -> BoxFuture<'a, Result<Diagnosis, BillError>> {
        self.bare.diagnose(asset, period)
    }

    fn billing_run(
        &self,
        query: community::Query,
        is_final: bool,
    ) -> BoxFuture<'_, Result<RunStatus, RunError>> {
        self.bare.billing_run(query, is_final)
    }
}

impl Signing for Solo {
    fn signed(&self, _: u64) -> BoxFuture<'_, bool> {
        let signs = self.state.lock().signs;
        Box::pin(async move {
            // Use tokio's cooperative budget, as a real channel would.
            tokio::task::coop::consume_budget().await;
            signs
        })
    }

    fn has_signed(&self, _: u64) -> bool {
        self.state.lock().signs
    }

    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        self.bare.certified(index)
    }

    fn node_key(&self) -> PublicKey {
        self.bare.node_key()
    }

    fn sign(&self, message: &[u8]) -> Signature {
        self.bare.sign(message)
    }
}

impl Monitoring for Solo {
    fn status(&self) -> NodeStatus {
        self.state.lock().status.clone()
    }

    fn health_report(&self) -> HealthReport {
        self.state.lock().health.clone()
    }

    fn notices(&self) -> Vec<Message> {
        self.bare.notices()
    }

    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        self.bare.dial_outs()
    }

    fn lineage(&self) -> Lineage {
        self.bare.lineage()
    }

    fn is_private(&self) -> bool {
        self.state.lock().is_private
    }

    fn founding_rules(&self) -> u32 {
        self.bare.founding_rules()
    }
}

impl Control for Solo {
    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>> {
        let mut state = self.state.lock();
        let new = state.obeyed.insert(order.digest());
        let leads = state.status.leader == Some(state.status.node);
        Box::pin(async move {
            match order.order {
                _ if !new => Err(AdminError::Repeated),
                AdminTask::Transfer { .. } if !leads => Err(AdminError::NotLeader { leader: None }),
                AdminTask::Transfer { to } => Ok(AdminOutcome::Leads(to)),
                AdminTask::Snapshot {} => Ok(AdminOutcome::Snapshot(Some(7))),
                AdminTask::Repair { .. } => Ok(AdminOutcome::Intact),
            }
        })
    }

    fn parent(&self) -> Option<&ParentChannel> {
        self.bare.parent()
    }
}
