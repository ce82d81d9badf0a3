//! A running node's [`Backend`](crate::backend::Backend). It passes each call to the part whose job it is:
//! writes and read barriers to the [`Gateway`], bills to the [`Biller`], and the status to [`Health`].

mod admin_commands;
mod archives;
mod billing;
mod signing;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use causes::Message;
use ed25519_dalek::SigningKey;
use ledger::log::generation::Lineage;
use ledger::{Action, AssetId, Envelope, Ledger, NodeId, Nonce, PublicKey, Signature};
use parking_lot::{RwLock, RwLockReadGuard};
use raft::BoxFuture;
use tokio::sync::watch;

pub(crate) use self::admin_commands::SeenCommands;
pub(crate) use self::billing::Biller;
use crate::api;
use crate::archive::Archive;
use crate::audit::kept_log::KeptLog;
use crate::backend::{
    Bills, Control, Grouping, HealthReport, Monitoring, NodeStatus, Reads, Receipt, RequestError, Writes,
};
use crate::base::seams::Entropy;
use crate::bill::Period;
use crate::billing::diagnosis::Diagnosis;
use crate::billing::{BillError, Claim, Issued, Order};
use crate::community::{Query, RunError, RunStatus};
use crate::fault_injection::ParentChannel;
use crate::gateway::{Gateway, Witness};
use crate::health::Health;
use crate::keys::last_signed::SignedRange;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome};
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::events::Events;
use crate::runtime::read_view::ReadView;
use crate::runtime::status::{LedgerStatus, StatusCell};

/// A running node, as its API and callers in the same process see it. Clones share its state.
#[derive(Clone)]
pub struct NodeBackend {
    inner: Arc<Parts>,
}

/// What a [`NodeBackend`] is made of.
pub(crate) struct Parts {
    pub(crate) gateway: Gateway,
    pub(crate) health: Health,
    pub(crate) biller: Arc<Biller>,

    pub(crate) view: ReadView,
    pub(crate) status_cell: StatusCell,
    pub(crate) events: Events,
    pub(crate) archive: Arc<Archive>,
    pub(crate) kept_log: Option<Arc<KeptLog>>,
    pub(crate) checkpoints: Arc<Checkpoints>,

    pub(crate) node_key: SigningKey,
    /// The blocks that this node computed and signed.
    pub(crate) signed: watch::Receiver<Option<SignedRange>>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Admin commands that this process has received.
    pub(crate) seen_commands: SeenCommands,
    pub(crate) parent: OnceLock<ParentChannel>,

    pub(crate) lineage: Lineage,
    /// Whether reads need a token.
    pub(crate) is_private: bool,
    /// The rules that the configured genesis names.
    pub(crate) founding_rules: u32,
}

impl NodeBackend {
    pub(crate) fn new(parts: Parts) -> NodeBackend {
        NodeBackend {
            inner: Arc::new(parts),
        }
    }

    /// The part that submits requests.
    pub fn gateway(&self) -> &Gateway {
        &self.inner.gateway
    }

    /// The part that knows how the node is doing.
    pub fn health(&self) -> &Health {
        &self.inner.health
    }

    /// Lets the parent process inject faults into this node.
    pub fn enable_fault_injection(&self, parent: ParentChannel) {
        // A node has only one parent process, so a second call is ignored.
        let _ = self.inner.parent.set(parent);
    }

    /// Makes this node dial another at an address that the cluster file has got since the start.
    pub fn report_peer_address(&self, node: NodeId, peer: String) {
        self.gateway().replica().configure_address(node, peer);
    }

    /// For the peer service. The reference is weak, because the node's replica owns that service.
    pub(crate) fn witness(&self) -> Weak<dyn Witness> {
        Arc::<Parts>::downgrade(&self.inner)
    }
}

impl Writes for NodeBackend {
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        self.gateway().submit(action, nonce)
    }

    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        self.gateway().submit_envelope(envelope)
    }

    fn grouping(&self) -> Option<Grouping> {
        self.gateway().grouping()
    }

    fn count_refusal(&self, key: PublicKey, code: &'static str) {
        self.gateway().count_refusal(key, code);
    }

    fn nonce(&self) -> Nonce {
        self.inner.entropy.nonce()
    }
}

impl Reads for NodeBackend {
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.gateway().barrier()
    }

    fn ledger(&self) -> &Arc<RwLock<Ledger>> {
        self.gateway().ledger()
    }

    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.gateway().query_barrier()
    }

    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        self.inner.view.read()
    }

    fn glance(&self) -> LedgerStatus {
        self.inner.status_cell.get()
    }

    fn clock(&self) -> ledger::Timestamp {
        self.gateway().prober().estimated_time()
    }

    fn events(&self) -> Events {
        self.inner.events.clone()
    }
}

impl Bills for NodeBackend {
    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>> {
        Box::pin(
            self.inner
                .biller
                .bills
                .make(&*self.inner.biller, order, self.clock()),
        )
    }

    fn diagnose<'a>(
        &'a self,
        asset: &'a AssetId,
        period: &'a Period,
    ) -> BoxFuture<'a, Result<Diagnosis, BillError>> {
        Box::pin(self.inner.biller.bills.diagnose(asset, period, self.clock()))
    }

    fn billing_run(&self, query: Query, is_final: bool) -> BoxFuture<'_, Result<RunStatus, RunError>> {
        Box::pin(self.inner.biller.run_status(query, is_final))
    }
}

impl Monitoring for NodeBackend {
    fn status(&self) -> NodeStatus {
        self.health().status()
    }

    fn health_report(&self) -> HealthReport {
        self.health().report()
    }

    fn notices(&self) -> Vec<Message> {
        self.health().notices()
    }

    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        Box::pin(self.health().ask_dial_outs())
    }

    fn lineage(&self) -> Lineage {
        self.inner.lineage.clone()
    }

    fn is_private(&self) -> bool {
        self.inner.is_private
    }

    fn founding_rules(&self) -> u32 {
        self.inner.founding_rules
    }
}

impl Control for NodeBackend {
    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>> {
        Box::pin(async move {
            let now = self.gateway().read_ledger().await.now();
            if !self
                .inner
                .seen_commands
                .is_new(order.digest(), order.not_after, now)
            {
                return Err(AdminError::Repeated);
            }

            tracing::info!(task = ?order.order, nonce = order.nonce, "executing an admin command");
            admin_commands::execute(
                self.gateway().replica(),
                &self.inner.checkpoints,
                self.gateway().ledger(),
                order.order,
            )
            .await
        })
    }

    fn parent(&self) -> Option<&ParentChannel> {
        self.inner.parent.get()
    }
}

impl Witness for Parts {
    fn status_json(self: Arc<Self>) -> Bytes {
        api::status_json(&NodeBackend { inner: self })
    }

    fn confirm_bill(&self, claim: Claim) -> BoxFuture<'_, Option<Signature>> {
        Box::pin(Arc::clone(&self.biller).confirm_bill(claim))
    }

    fn confirm_run(&self, query: Query) -> BoxFuture<'_, Option<Signature>> {
        Box::pin(Arc::clone(&self.biller).confirm_run(query))
    }
}
