//! Takes a request to its receipt: signs it, offers it to the leader, and waits until it is applied on this
//! node.
//!
//! ```text
//! submit ─ sign ─ register ─┬─ batcher ─ propose (leader) ─ Raft ─┐
//!                           └─ batcher ─ call the leader ─────────┤
//!          receipt ◄─ waiters ◄─────────── state machine here ◄───┘
//! ```
//!
//! An envelope with an unknown outcome is offered again to the current leader until the request times out.
//! Any [`RequestError`] but `Unknown` guarantees that the request had no effect and never will.
//!
//! # How a retry is recognised
//!
//! A request may thus reach the log several times, sent again by the gateway or by its client. Only the first
//! copy takes effect.
//!
//! 1. **All attempts have the same id,** the envelope's signer and nonce ([`EnvelopeRef`]). The expiry time
//!    and the signature may differ.
//!    - A client that signs its own envelopes repeats its nonce.
//!    - For an unsigned request, the signer is the gateway key, which all nodes share. The nonce is a hash of
//!      the request's idempotency key ([`protocol::input::nonce::from_idempotency_key`]), so the client may
//!      retry on any node.
//!    - Without such a key the nonce is random. It then covers the gateway's own attempts ([`delivery`]), but
//!      a client's retry is a new request.
//! 2. **The ledger decides,** when it applies an envelope. It stores the action's digest and outcome under
//!    the id, until the envelope's expiry time `not_after` ([`Ledger::remembered`]). A later envelope with
//!    that id isn't executed. If it has the same action, it gets the stored outcome in a [`Receipt`] marked
//!    `duplicate`; otherwise it is refused as `NonceReused`. The table is replicated state, so it survives
//!    restarts and changes of leader.
//! 3. **The outcome reaches every attempt** that waits on this node with the same action, because [`Waiters`]
//!    are found by the id.
//!
//! An expiry time is at most 15 minutes ahead, and a retry with a later one extends the record. Once the
//! record is dropped, a copy of the old envelope is refused as expired, but a newly signed one counts as a
//! new request. So does the retry of a request that was turned away without using up its nonce, for example
//! by a rate limit.
//!
//! The gateway keeps no record of finished requests, but it can answer a retry from the ledger's table in two
//! cases. If the signer has a rate limit, the retry gets the stored outcome, usually without a log entry, so
//! that it isn't turned away by a limit that the first attempt has passed ([`admission`]). If a time jump has
//! expired a client's envelope while its outcome is still stored, that outcome replaces the refusal.

mod admin_commands;
mod admission;
mod backend_impl;
mod batcher;
mod billing;
mod billing_runs;
mod cadence;
mod callers;
mod coalescer;
mod delivery;
mod dial_out;
mod file_checks;
mod freshness;
mod link_monitor;
mod majority_monitor;
mod membership_check;
mod offer;
mod peer_prober;
pub(crate) mod peer_protocol;
mod peer_service;
mod read_barrier;
mod resealer;
pub(crate) mod seal_waves;
mod timestamp;
mod visible_index;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use ledger::log::generation::Lineage;
use ledger::{ClusterId, EnvelopeRef, Ledger};
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard};
use raft::{Disk, PeerTls, Replica};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::Instant;

pub use self::peer_protocol::labels::request_id;
use crate::audit::kept_log::KeptLog;
pub use crate::backend::{Backend, NodeStatus, Receipt, RequestError};
pub use crate::keys::identity::sign_envelope;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::read_view::ReadView;
pub(crate) use admin_commands::SeenCommands;
pub(crate) use admission::archive_budget::ARCHIVE_SHARES;
pub(crate) use batcher::Batcher;
pub(crate) use callers::Callers;
pub(crate) use coalescer::Coalescer;
pub(crate) use freshness::Freshness;
pub(crate) use majority_monitor::MajorityMonitor;
pub(crate) use membership_check::{has_majority, roll_call};
pub(crate) use offer::Offer;
pub(crate) use peer_prober::PeerProber;
pub(crate) use peer_prober::copy_seen_version;
pub(crate) use peer_service::PeerService;
pub(crate) use read_barrier::start_barrier;

use crate::archive::Archive;
use crate::backend::Stalls;
use crate::backend::waiters::{Slot, Waiters};
use crate::base::config::{Sealing, Timing};
use crate::base::seams::Entropy;
use crate::billing::Billing;
use crate::fault_injection::ParentChannel;
use crate::keys::last_signed::SignedRange;
use crate::limits::rate::RateLimiter;
use crate::limits::refusal_counts::RefusalCounts;
use crate::runtime::alarm::Alarms;
use crate::runtime::events::Events;
use crate::runtime::feed::Backlog;
use crate::runtime::held::HeldSummary;
use crate::runtime::host::HostStatus;
use crate::runtime::notices::Notices;
use crate::runtime::status::{self, StatusCell};
use crate::runtime::supervisor::Supervisor;
use crate::runtime::unendorsed::Unendorsed;

/// The deadlines of the requests in one envelope. They differ only if the [`coalescer`] has merged several.
#[derive(Clone, Copy, Debug)]
struct Deadlines {
    /// The earliest deadline. Delivery fails then if it has certainly had no effect.
    first: Instant,
    /// The latest deadline. Delivery goes on until then if an attempt may have had an effect.
    last: Instant,
}

impl Deadlines {
    fn one(deadline: Instant) -> Self {
        Deadlines {
            first: deadline,
            last: deadline,
        }
    }
}

/// The gateway of one node. Clones share its state.
#[derive(Clone)]
pub struct Gateway {
    inner: Arc<Inner>,
}

/// The gateway's shared state.
pub(crate) struct Inner {
    pub(crate) replica: Replica,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) view: ReadView,
    pub(crate) status_cell: StatusCell,
    pub(crate) events: Events,
    pub(crate) parent: OnceLock<ParentChannel>,
    pub(crate) archive: Arc<Archive>,
    pub(crate) billing: Billing,
    pub(crate) kept_log: Option<Arc<KeptLog>>,
    /// The budget for loading archived epochs ([`admission::archive_budget`]).
    pub(crate) archived: Semaphore,
    pub(crate) cluster: ClusterId,
    /// Checks membership changes on the leader, and holds the prober.
    pub(crate) peers: Arc<PeerService>,
    pub(crate) node_key: SigningKey,
    /// The key that signs the scheduler's actions and unsigned requests; `None` if the cluster doesn't know
    /// this gateway.
    pub(crate) gateway_key: Option<SigningKey>,
    /// The settings that apply while the log has no sealing policy.
    pub(crate) sealing: Sealing,
    /// Whether this node signs unsigned client requests.
    pub(crate) signs_for_all: bool,
    /// Whether several parties founded the cluster.
    pub(crate) is_joint: bool,
    /// Whether reads need a token.
    pub(crate) is_private: bool,
    /// The rules that the configured genesis names.
    pub(crate) founding_rules: u32,
    /// Tracks when this node was last known to be up to date.
    pub(crate) freshness: Freshness,
    /// Tracks whether a majority responds to this node.
    pub(crate) majority: MajorityMonitor,
    pub(crate) supervisor: Supervisor,
    /// The requests that wait on this node for an outcome.
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) rates: Arc<RateLimiter>,
    pub(crate) refusal_counts: RefusalCounts,
    pub(crate) coalescer: Coalescer,
    /// The queue of the [`batcher`].
    pub(crate) offers: mpsc::Sender<Offer>,
    /// The queue of the [`read_barrier`] task.
    pub(crate) readers: mpsc::Sender<read_barrier::Reader>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Used only for its I/O counters.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) disk_watchdog: DiskWatchdog,
    pub(crate) alarms: Alarms,
    pub(crate) notices: Notices,
    pub(crate) timing: Timing,
    pub(crate) time_zone: Option<String>,
    pub(crate) host: Mutex<HostStatus>,
    /// See [`Gateway::report_member_api`].
    pub(crate) joined_apis: Mutex<std::collections::BTreeMap<ledger::NodeId, String>>,
    pub(crate) unendorsed: Unendorsed,
    pub(crate) stalls: Mutex<Stalls>,
    /// When the last background pass of the [`file_checks`] ended.
    pub(crate) storage_checked_at: Mutex<Option<ledger::Timestamp>>,
    pub(crate) tls: Option<PeerTls>,
    /// Whether TLS between hosts is only preferred, although the operator hasn't accepted plain text.
    pub(crate) is_rolling_out_tls: bool,
    pub(crate) lineage: Lineage,
    /// The blocks that this node computed and signed.
    pub(crate) signed: watch::Receiver<Option<SignedRange>>,
    /// The entries that are applied but not yet processed by the actors.
    pub(crate) backlog: Arc<Backlog>,
    /// See [`NodeStatus::ready_at`].
    pub(crate) ready_at: watch::Sender<Option<u64>>,
    /// Admin commands that this process has received.
    pub(crate) seen_commands: SeenCommands,
    /// The request timeout.
    pub(crate) request_timeout: Duration,
}

impl Gateway {
    pub(crate) fn new(inner: Inner) -> Self {
        let inner = Arc::new(inner);
        // This can't fail, because each peer service is given to only one gateway.
        let _ = inner.peers.gateway.set(Arc::downgrade(&inner));
        Gateway { inner }
    }

    /// Lets the parent process inject faults into this node.
    pub fn enable_fault_injection(&self, parent: ParentChannel) {
        // A node has only one parent process, so a second call is ignored.
        let _ = self.inner.parent.set(parent);
    }

    /// The members that connect in plain text; `None` unless the node is rolling out TLS.
    fn plain_peers(&self) -> Option<Vec<ledger::NodeId>> {
        if !self.inner.is_rolling_out_tls {
            return None;
        }
        Some(Vec::from_iter(self.inner.tls.as_ref()?.plain_peers()))
    }

    /// Updates the host status shown in the node's status, notices and metrics. `now` is the host's
    /// wall-clock time.
    pub fn report_host(&self, host: HostStatus, now: ledger::Timestamp) {
        let node = self.inner.replica.status().id;
        let notices = &self.inner.notices;
        notices.set("disk space", host.disk_notice(node));
        notices.set("certificate", host.certificate_notice(node, now));

        *self.inner.host.lock() = host;
        self.report_shortage(host.low_on);
    }

    /// Records the API address of a member that has joined or moved since this node started, so that
    /// `cluster.nodes` can query it.
    pub fn report_member_api(&self, node: ledger::NodeId, api: String) {
        self.inner.joined_apis.lock().insert(node, api);
    }

    /// Makes this node dial another at an address that the cluster file has got since the start.
    pub fn report_peer_address(&self, node: ledger::NodeId, peer: String) {
        self.replica().configure_address(node, peer);
    }

    pub(crate) async fn read_ledger(&self) -> RwLockReadGuard<'_, Ledger> {
        status::read_async(&self.inner.ledger).await
    }

    /// Sets or clears the notice about held assets, unless the ledger is busy.
    fn update_held_notice(&self) {
        if let Some(ledger) = self.inner.ledger.try_read() {
            let epoch_ms = ledger.epoch_ms().unwrap_or_default();
            let notice = HeldSummary::of(&ledger).notice(self.inner.is_private, epoch_ms);
            self.inner.notices.set("held", notice);
        }
    }

    /// Fails if this node was removed, its disk hangs, or it waits for a file. It applies no more entries, so
    /// it would serve stale data and never learn a write's outcome.
    fn check_member(&self) -> Result<(), RequestError> {
        if self.prober().is_removed() {
            return Err(RequestError::Removed);
        }
        if self.inner.disk_watchdog.is_hung() {
            return Err(RequestError::DiskHung);
        }
        if let Some(file) = self.awaited_file() {
            let what =
                "damaged or missing, and this node can't apply the next log entry without it".to_owned();
            return Err(RequestError::FileLost { file, what });
        }
        Ok(())
    }

    /// The archive file without which this node can't apply the next entry.
    pub fn awaited_file(&self) -> Option<String> {
        self.inner.replica.awaited_file()
    }

    /// The stalls that the status and the metrics report.
    pub(crate) fn stalls(&self) -> MutexGuard<'_, Stalls> {
        self.inner.stalls.lock()
    }

    pub(crate) fn prober(&self) -> &PeerProber {
        &self.inner.peers.prober
    }

    /// Reserves a request slot and computes the request's deadlines.
    fn begin(&self) -> Result<(Slot, Deadlines), RequestError> {
        self.check_member()?;
        let slot = self.inner.waiters.reserve_slot().ok_or(RequestError::Busy {
            retry_after: Duration::from_secs(1),
        })?;
        Ok((slot, Deadlines::one(Instant::now() + self.inner.request_timeout)))
    }

    /// The underlying replica, for membership and shutdown.
    pub(crate) fn replica(&self) -> &Replica {
        &self.inner.replica
    }

    #[cfg(test)]
    pub(crate) fn backlog(&self) -> &Backlog {
        &self.inner.backlog
    }

    #[cfg(test)]
    pub(crate) fn view(&self) -> &ReadView {
        &self.inner.view
    }

    /// This node's alarms.
    pub fn alarms(&self) -> &Alarms {
        &self.inner.alarms
    }

    /// All requests waiting for an outcome on this node, each with a number unique in this process and
    /// whether the ledger has the outcome. A request that was waiting when its outcome arrived must be
    /// notified immediately.
    pub fn waiting(&self) -> Vec<(u64, bool)> {
        let ledger = self.inner.ledger.read();
        let action = |envelope: &EnvelopeRef| ledger.remembered(envelope).map(|(action, _)| action);
        self.inner.waiters.waiting(action)
    }

    /// Whether the node is shutting down.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.inner.supervisor.stopping().borrow() || self.inner.replica.status().role == raft::Role::Stopped
    }
}

/// The conditions behind a node's notices and errors, so that the simulator needn't parse their text.
impl Gateway {
    /// Whether the node doesn't vote yet, because it was started from a copy or has lost data.
    pub fn is_quarantined(&self) -> bool {
        self.inner.replica.is_quarantined()
    }

    /// Whether a peer has refused the node because the cluster is in a later generation.
    pub fn is_superseded(&self) -> bool {
        let rejections = self.inner.replica.rejections();
        rejections
            .borrow()
            .values()
            .any(|why| *why == raft::Rejection::Superseded)
    }

    /// Whether the node has found that the cluster has a leader, and that its own link with it is broken.
    pub fn has_broken_link(&self) -> bool {
        self.inner.majority.broken_link().is_some()
    }

    /// Why the log can't be compacted, if so.
    pub fn checkpoint_problem(&self) -> Option<String> {
        self.inner.peers.checkpoints.current().problem
    }

    /// Describes the last refused snapshot or file of each sender.
    pub fn refused_snapshots(&self) -> BTreeMap<ledger::NodeId, String> {
        self.inner.peers.checkpoints.refusals()
    }
}
