//! [`Backend`]: the interface between the HTTP API and a node.
//!
//! The API knows nothing of Raft, envelope signing or clocks. A node implements the traits with its
//! [`NodeBackend`](crate::node_backend::NodeBackend), and tests with a [`BareLedger`]. They may be called from
//! any task and under simulation: all I/O goes through the node's seams.
//!
//! Every implementation guarantees:
//! - a [`Receipt`] is returned only after its entry is applied to [`Reads::ledger`], so its effects can be
//!   read at once;
//! - any [`RequestError`] but [`RequestError::Unknown`] means that the action had no effect and never will;
//! - after [`Reads::barrier`] returns, the ledger has everything that was acknowledged before the call.

mod bare_ledger;
mod error;
pub(crate) mod late_signature;
mod report;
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

pub use self::bare_ledger::BareLedger;
pub use self::error::{ChangeRefusal, RequestError};
pub(crate) use self::report::Stalls;
pub use self::report::{HealthReport, NodeStatus, Registry};
use crate::archive::ArchiveStatus;
use crate::archive::estimates::AssetEpochs;
use crate::audit::kept_log::Part;
use crate::bill::Period;
use crate::billing::diagnosis::Diagnosis;
use crate::billing::{BillError, Issued, Order};
use crate::community::{self, RunError, RunStatus};
use crate::fault_injection::ParentChannel;
use crate::runtime::admin_command::{AdminCommand, AdminError, AdminOutcome};
use crate::runtime::events::Events;
use crate::runtime::status::LedgerStatus;

/// See [`Writes::grouping`].
#[derive(Clone, Copy, Debug)]
pub struct Grouping {
    /// The key that signs for clients, under which the ledger remembers their earlier attempts.
    pub(crate) signer: PublicKey,
    /// Tells which epochs will be archived together, and so may share a block.
    pub(crate) archiving: EvictionPolicy,
}

/// The interface of a node to its HTTP layer. Whatever has all of its parts implements it.
pub trait Backend:
    Writes + Reads + Archives + Bills + Signing + Monitoring + Control + Send + Sync + 'static
{
}

impl<T> Backend for T where
    T: Writes + Reads + Archives + Bills + Signing + Monitoring + Control + Send + Sync + 'static
{
}

/// Submits actions.
pub trait Writes {
    /// Submits an unsigned action, which the gateway signs with its own key (development clusters only), and
    /// waits until it is applied locally. With `nonce`, a retry on any node has no effect and gets the
    /// original outcome; without it, the gateway generates a fresh nonce.
    fn submit(&self, action: Action, nonce: Option<Nonce>) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// Submits a client's signed envelope and waits until it is applied on this node.
    fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>>;

    /// What a request needs to seal several epochs with one action; `None` if this backend signs no such
    /// action.
    fn grouping(&self) -> Option<Grouping>;

    /// Notes for the log and the metrics that a known key's request was refused with this code.
    fn count_refusal(&self, key: PublicKey, code: &'static str);

    /// 128 random bits, for ids that the HTTP layer generates.
    fn nonce(&self) -> Nonce;
}

/// The ledger's present state, and its changes.
pub trait Reads {
    /// Waits until the local ledger reflects every write acknowledged by any node before the call.
    fn barrier(&self) -> BoxFuture<'_, Result<(), RequestError>>;

    /// The ledger. Take short read guards, and never hold one across an await.
    fn ledger(&self) -> &Arc<RwLock<Ledger>>;

    /// [`Reads::barrier`] for [`Reads::query`]. A node need not wait for committed entries that no client
    /// can have seen yet.
    fn query_barrier(&self) -> BoxFuture<'_, Result<(), RequestError>>;

    /// A read guard for a query. During a large seal, a node gives the [state before it](Ledger::read_copy)
    /// instead of waiting.
    fn query(&self) -> RwLockReadGuard<'_, Ledger>;

    /// The ledger's status. A node returns it without waiting for the ledger's lock, which may be held for
    /// seconds.
    fn glance(&self) -> LedgerStatus;

    /// The timestamp that an entry would get now. An idle ledger's time lags behind it.
    fn clock(&self) -> Timestamp;

    /// The node's event stream.
    fn events(&self) -> Events;
}

/// Reads epochs and log entries that may be on disk only.
pub trait Archives {
    /// Loads an epoch into the read cache if it is archived. It may be evicted again later.
    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>>;

    /// The watt-hours that an asset received and delivered, as in [`Ledger::exchanged`], in an epoch that may
    /// be archived. It reads only the data needed. `None` if that can't be read.
    fn exchanged<'a>(&'a self, epoch: Epoch, asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>>;

    /// Those of the assets' epochs in which their positions rest on estimated meter values.
    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>>;

    /// The meters' own statements in an archived epoch, in booking order. `None` if they are to be read from
    /// the ledger instead.
    fn archived_values<'a>(
        &'a self,
        epoch: Epoch,
        meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>>;

    /// The chunk of the kept log with this number; `None` after the last, and if the cluster keeps no log.
    fn kept_log(&self, chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>>;

    /// The status of the archive.
    fn archive(&self) -> ArchiveStatus;
}

/// Makes bills and a community's invoices.
pub trait Bills {
    /// An asset's bill at the ledger's present state, confirmed by the voters that respond.
    fn bill<'a>(&'a self, order: &'a Order) -> BoxFuture<'a, Result<Issued, BillError>>;

    /// The diagnosis of a period without its bill.
    fn diagnose<'a>(
        &'a self,
        asset: &'a AssetId,
        period: &'a Period,
    ) -> BoxFuture<'a, Result<Diagnosis, BillError>>;

    /// Starts or polls a community's billing run; the voters sign a final one.
    fn billing_run(
        &self,
        query: community::Query,
        is_final: bool,
    ) -> BoxFuture<'_, Result<RunStatus, RunError>>;
}

/// The node's key, and the signatures of blocks.
pub trait Signing {
    /// Whether this node's actors verified the block of entry `index` and this node signed its header. Waits
    /// for up to about a second. Returns `false` on timeout, and immediately if an alarm is raised.
    fn signed(&self, index: u64) -> BoxFuture<'_, bool>;

    /// Like `signed`, but without waiting. Must not be called with the ledger locked.
    fn has_signed(&self, index: u64) -> bool;

    /// Whether the local ledger has a quorum of signatures for the block of entry `index`. Waits for up to a
    /// few seconds.
    fn certified(&self, index: u64) -> BoxFuture<'_, bool>;

    /// The key with which this node signs.
    fn node_key(&self) -> PublicKey;

    /// Signs a message with the node's key: its own reader token, or a seal's token once [`Signing::signed`]
    /// has returned `true`.
    fn sign(&self, message: &[u8]) -> Signature;
}

/// What a node says about itself and its cluster.
pub trait Monitoring {
    /// The node's status. Cheap and non-blocking.
    fn status(&self) -> NodeStatus;

    /// The node's view of members, keys and clocks. Doesn't wait for the ledger.
    fn health_report(&self) -> HealthReport;

    /// Messages for the operator; the node keeps working.
    fn notices(&self) -> Vec<Message>;

    /// The members that only dial out, each with its `cluster.status` as JSON if it is another node and has
    /// answered.
    fn dial_outs(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<Bytes>>>;

    /// The generation of the cluster that this node belongs to.
    fn lineage(&self) -> Lineage;

    /// Whether reads need a token, as they do by default outside a development cluster. A node knows this
    /// before it has applied the genesis.
    fn is_private(&self) -> bool;

    /// The rules that the configured genesis names. A node knows them before it has applied the genesis.
    fn founding_rules(&self) -> u32;
}

/// What admins and the parent process make a node do.
pub trait Control {
    /// Executes an admin command at most once. Its signature, target node and time have already been checked.
    fn obey(&self, order: AdminCommand) -> BoxFuture<'_, Result<AdminOutcome, AdminError>>;

    /// The channel to the parent process, if fault injection is enabled.
    fn parent(&self) -> Option<&ParentChannel>;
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
