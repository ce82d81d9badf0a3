//! [`Backend`]: the interface between the HTTP API and a node.
//!
//! The API knows nothing of Raft, envelope signing or clocks. A node implements the trait with its gateway,
//! and tests with a bare ledger. It may be called from any task and under simulation: all I/O goes through
//! the node's seams.
//!
//! Every implementation guarantees:
//! - a [`Receipt`] is returned only after its entry is applied to [`Backend::ledger`], so its effects can be
//!   read at once;
//! - any [`RequestError`] but [`RequestError::Unknown`] means that the action had no effect and never will;
//! - after [`Backend::barrier`] returns, the ledger has everything that was acknowledged before the call.

mod error;
mod health;
pub(crate) mod late_signature;
pub(crate) mod waiters;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use causes::Message;
use futures::future::BoxFuture;
use ledger::log::generation::Lineage;
use ledger::state::archive::EvictionPolicy;
use ledger::{
    Action, AssetId, Envelope, Epoch, Ledger, NodeId, Nonce, Outcome, PublicKey, Signature, Statement,
    Timestamp,
};
use parking_lot::{RwLock, RwLockReadGuard};

pub use self::error::{ChangeRefusal, RequestError};
pub(crate) use self::health::Stalls;
pub use self::health::{Health, NodeStatus, Registry};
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

/// See [`Backend::grouping`].
#[derive(Clone, Copy, Debug)]
pub struct Grouping {
    /// The key that signs for clients, under which the ledger remembers their earlier attempts.
    pub(crate) signer: PublicKey,
    /// Tells which epochs will be archived together, and so may share a block.
    pub(crate) archiving: EvictionPolicy,
}

/// The interface of a node to its HTTP layer.
pub trait Backend: Send + Sync + 'static {
    /// Submits an unsigned action, which the gateway signs with its own key (development clusters only), and
    /// waits until it is applied locally. With `nonce`, a retry on any node has no effect and gets the
    /// original outcome; without it, the gateway generates a fresh nonce.
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// Submits a client's signed envelope and waits until it is applied on this node.
    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// What a request needs to seal several epochs with one action; `None` if this backend signs no such
    /// action.
    fn grouping(&self) -> Option<Grouping> {
        None
    }

    /// Notes for the log and the metrics that a known key's request was refused with this code.
    fn count_refusal(&self, _key: PublicKey, _code: &'static str) {}

    /// Waits until the local ledger reflects every write acknowledged by any node before the call.
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>>;

    /// The ledger. Take short read guards, and never hold one across an await.
    fn ledger(&self) -> &Arc<RwLock<Ledger>>;

    /// [`Backend::barrier`] for [`Backend::query`]. A node need not wait for committed entries that no client
    /// can have seen yet.
    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>> {
        self.barrier()
    }

    /// A read guard for a query. During a large seal, a node gives the [state before it](Ledger::read_copy)
    /// instead of waiting.
    fn query(&self) -> RwLockReadGuard<'_, Ledger> {
        status::read(self.ledger())
    }

    /// The ledger's status. A node returns it without waiting for the ledger's lock, which may be held for
    /// seconds.
    fn glance(&self) -> LedgerStatus {
        LedgerStatus::of(&self.ledger().read())
    }

    /// Whether reads need a token, as they do by default outside a development cluster. A node knows this
    /// before it has applied the genesis.
    fn is_private(&self) -> bool {
        let ledger = self.ledger().read();
        ledger.genesis().is_some_and(|genesis| !genesis.development)
    }

    /// The rules that the configured genesis names. A node knows them before it has applied the genesis.
    fn founding_rules(&self) -> u32 {
        self.ledger()
            .read()
            .genesis()
            .map_or(1, ledger::Genesis::founding_rules)
    }

    /// Loads an epoch into the read cache if it is archived. It may be evicted again later.
    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>>;

    /// The watt-hours that an asset received and delivered, as in [`Ledger::exchanged`], in an epoch that may
    /// be archived. It reads only the data needed. `None` if that can't be read.
    fn exchanged<'a>(&'a self, _epoch: Epoch, _asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(std::future::ready(None))
    }

    /// An asset's bill at the ledger's present state, confirmed by the voters that respond.
    /// Without an archive and peers, it is read from the ledger and stays unconfirmed.
    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>> {
        let ledger = self.ledger().read().read_copy();
        Box::pin(async move { order.issue_resident(&ledger, self.clock()).await })
    }

    /// Those of the assets' epochs in which their positions rest on estimated meter values.
    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        let found = estimates::of_resident(&self.ledger().read(), asked);
        Box::pin(std::future::ready(Ok(found)))
    }

    /// The diagnosis of a period without its bill.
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

    /// The meters' own statements in an archived epoch, in booking order. `None` if they are to be read from
    /// the ledger instead.
    fn archived_values<'a>(
        &'a self,
        _epoch: Epoch,
        _meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Starts or polls a community's billing run; the voters sign a final one. Without an archive and peers,
    /// it is computed at once from the ledger, and only this node signs.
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

    /// The chunk of the kept log with this number; `None` after the last, and if the cluster keeps no log.
    fn kept_log(&self, _chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// The node's event stream; empty by default.
    fn events(&self) -> Events {
        let events = Events::default();
        events.end();
        events
    }

    /// The channel to the parent process, if fault injection is enabled.
    fn parent(&self) -> Option<&ParentChannel> {
        None
    }

    /// The generation of the cluster that this node belongs to.
    fn lineage(&self) -> Lineage {
        Lineage::default()
    }

    /// Messages for the operator; the node keeps working.
    fn notices(&self) -> Vec<Message> {
        Vec::new()
    }

    /// The timestamp that an entry would get now. An idle ledger's time lags behind it.
    fn clock(&self) -> Timestamp {
        self.glance().now
    }

    /// The status of the archive.
    fn archive(&self) -> ArchiveStatus;

    /// The node's status. Cheap and non-blocking.
    fn status(&self) -> NodeStatus;

    /// The node's view of members, keys and clocks. Doesn't wait for the ledger.
    fn health(&self) -> Health {
        Health::default()
    }

    /// The members that only dial out, each with its `cluster.status` as JSON if it is another node and has
    /// answered.
    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>> {
        Box::pin(std::future::ready(BTreeMap::new()))
    }

    /// Whether this node's actors verified the block of entry `index` and this node signed its header. Waits
    /// for up to about a second. Returns `false` on timeout, and immediately if an alarm is raised.
    fn signed(&self, index: u64) -> BoxFuture<'_, bool>;

    /// Like `signed`, but without waiting. Must not be called with the ledger locked.
    fn has_signed(&self, index: u64) -> bool;

    /// Whether the local ledger has a quorum of signatures for the block of entry `index`. Waits for up to a
    /// few seconds.
    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let ledger = self.ledger().read();
            ledger.block(index).is_some_and(|block| block.certified)
        })
    }

    /// Executes an admin command at most once. Its signature, target node and time have already been checked.
    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>>;

    /// The key with which this node signs.
    fn node_key(&self) -> PublicKey;

    /// Signs a message with the node's key: its own reader token, or a seal's token once [`Backend::signed`]
    /// has returned `true`.
    fn sign(&self, message: &[u8]) -> Signature;

    /// 128 random bits, for ids that the HTTP layer generates.
    fn nonce(&self) -> Nonce;
}

/// The result of a submitted action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The index of the log entry that contains the request.
    pub index: u64,
    /// The zero-based index of the request's envelope in that entry.
    pub position: u32,
    /// The ledger's outcome, which may be a refusal.
    pub outcome: Outcome,
    /// Whether the request was a retry and had no further effect.
    pub duplicate: bool,
    /// The ledger's time after the entry.
    pub now: Timestamp,
}
