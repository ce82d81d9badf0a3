//! A backend without a log, an archive or peers, on which tests of this and other crates run the real API.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use causes::Message;
use config::identity;
use ed25519_dalek::{Signer as _, SigningKey};
use futures::future::BoxFuture;
use ledger::log::generation::Lineage;
use ledger::{
    Action, AssetId, Envelope, Epoch, Ledger, NodeId, Nonce, PublicKey, Signature, Statement, Timestamp,
};
use parking_lot::{RwLock, RwLockReadGuard};

use super::{
    Archives, Bills, Control, Grouping, HealthReport, Monitoring, NodeStatus, Reads, Receipt, RequestError,
    Signing, Writes,
};
use crate::archive::ArchiveStatus;
use crate::archive::estimates::{self, AssetEpochs};
use crate::audit::kept_log::Part;
use crate::bill::Period;
use crate::billing::diagnosis::{self, Diagnosis, Subject};
use crate::billing::{BillError, Issued, Order};
use crate::community::{self, Finished, Progress, Resident, RunError, RunStatus};
use crate::fault_injection::ParentChannel;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome};
use crate::runtime::events::Events;
use crate::runtime::status::{self, LedgerStatus};

/// Serves reads from a ledger in memory, and refuses all writes. Its bills stay unconfirmed, and only its own
/// key signs a billing run.
pub struct BareLedger {
    ledger: Arc<RwLock<Ledger>>,
    node_key: SigningKey,
}

impl BareLedger {
    /// Serves this ledger as the node that has this key.
    pub fn new(ledger: Arc<RwLock<Ledger>>, node_key: SigningKey) -> BareLedger {
        BareLedger { ledger, node_key }
    }
}

impl Writes for BareLedger {
    fn submit(&self, _action: Action, _nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(ready(Err(RequestError::Stopping)))
    }

    fn submit_envelope(&self, _envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(ready(Err(RequestError::Stopping)))
    }

    fn grouping(&self) -> Option<Grouping> {
        None
    }

    fn count_refusal(&self, _key: PublicKey, _code: &'static str) {}

    fn nonce(&self) -> Nonce {
        Nonce::default()
    }
}

impl Reads for BareLedger {
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(ready(Ok(())))
    }

    fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        &self.ledger
    }

    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.barrier()
    }

    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        status::read(self.ledger())
    }

    fn glance(&self) -> LedgerStatus {
        LedgerStatus::of(&self.ledger().read())
    }

    fn clock(&self) -> Timestamp {
        self.glance().now
    }

    fn events(&self) -> Events {
        let events = Events::default();
        events.end();
        events
    }
}

impl Archives for BareLedger {
    fn readable(&self, _epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(ready(Ok(())))
    }

    fn exchanged<'a>(&'a self, _epoch: Epoch, _asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(ready(None))
    }

    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        let found = estimates::of_resident(&self.ledger().read(), asked);
        Box::pin(ready(Ok(found)))
    }

    fn archived_values<'a>(
        &'a self,
        _epoch: Epoch,
        _meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        Box::pin(ready(Ok(None)))
    }

    fn kept_log(&self, _chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        Box::pin(ready(Ok(None)))
    }

    fn archive(&self) -> ArchiveStatus {
        ArchiveStatus::default()
    }
}

impl Bills for BareLedger {
    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>> {
        let ledger = self.ledger().read().read_copy();
        Box::pin(async move { order.issue_resident(&ledger, self.clock()).await })
    }

    fn diagnose<'a>(
        &'a self,
        asset: &'a AssetId,
        period: &'a Period,
    ) -> BoxFuture<'a, Result<Diagnosis, BillError>> {
        let ledger = self.ledger().read().read_copy();
        Box::pin(async move {
            let subject = Subject::now(&ledger, asset, period, self.clock());
            diagnosis::of(&ledger, &ledger, subject).await
        })
    }

    fn billing_run(
        &self,
        query: community::Query,
        is_final: bool,
    ) -> BoxFuture<'_, Result<RunStatus, RunError>> {
        let resident = Resident(self.ledger().read().read_copy());
        Box::pin(async move {
            let computed = community::compute(&resident, &query, &Progress::default(), || ()).await?;
            let signatures = match computed.signable() {
                Some(run) if is_final => {
                    let message = run.header().signed_bytes(resident.0.cluster(), &query.community);
                    Some([(self.node_key(), self.sign(&message))].into())
                }
                _ => None,
            };
            Ok(RunStatus::Finished(Arc::new(Finished { computed, signatures })))
        })
    }
}

impl Signing for BareLedger {
    fn signed(&self, _index: u64) -> BoxFuture<'_, bool> {
        Box::pin(ready(true))
    }

    fn has_signed(&self, _index: u64) -> bool {
        true
    }

    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let ledger = self.ledger().read();
            ledger.block(index).is_some_and(|block| block.certified)
        })
    }

    fn node_key(&self) -> PublicKey {
        identity::public(&self.node_key)
    }

    fn sign(&self, message: &[u8]) -> Signature {
        Signature(self.node_key.sign(message).to_bytes())
    }
}

impl Monitoring for BareLedger {
    fn status(&self) -> NodeStatus {
        NodeStatus::default()
    }

    fn health_report(&self) -> HealthReport {
        HealthReport::default()
    }

    fn notices(&self) -> Vec<Message> {
        Vec::new()
    }

    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        Box::pin(ready(BTreeMap::new()))
    }

    fn lineage(&self) -> Lineage {
        Lineage::default()
    }

    fn is_private(&self) -> bool {
        let ledger = self.ledger().read();
        ledger.genesis().is_some_and(|genesis| !genesis.development)
    }

    fn founding_rules(&self) -> u32 {
        self.ledger()
            .read()
            .genesis()
            .map_or(1, ledger::Genesis::founding_rules)
    }
}

impl Control for BareLedger {
    fn obey(&self, _order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>> {
        Box::pin(ready(Err(AdminError::Stopping)))
    }

    fn parent(&self) -> Option<&ParentChannel> {
        None
    }
}
