//! Knows how a node is doing: its status, its notices, and what keeps it from making progress.
//!
//! [`Health`] is separate from the [gateway](crate::gateway), which doesn't use it. It asks the node's parts
//! whenever a [report] is wanted, and keeps only what monitors tell it. It has two monitors of its own,
//! for the [link with the leader](link_monitor) and for [the stored files](storage_check), which also
//! [replaces lost ones](replaced_files).

mod dial_out;
mod link_monitor;
mod replaced_files;
mod report;
mod storage_check;

use std::collections::BTreeMap;
use std::sync::Arc;

use causes::Message;
use config::Timing;
use ledger::{ClusterId, NodeId, Timestamp};
use parking_lot::{Mutex, MutexGuard};
use raft::{Disk, PeerTls, Replica};
use tokio::sync::watch;

pub(crate) use self::dial_out::unlinkable;
use crate::archive::Archive;
use crate::audit::kept_log::KeptLog;
use crate::backend::Stalls;
use crate::backend::waiters::Waiters;
use crate::gateway::{Gateway, MajorityMonitor, PeerProber};
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::disk_watchdog::DiskWatchdog;
use crate::runtime::feed::Backlog;
use crate::runtime::held::HeldSummary;
use crate::runtime::host::HostStatus;
use crate::runtime::notices::Notices;
use crate::runtime::status::StatusCell;
use crate::runtime::supervisor::Supervisor;
use crate::runtime::unendorsed::Unendorsed;

/// The health of one node. Clones share its state.
#[derive(Clone)]
pub struct Health {
    sources: Arc<Sources>,
    noted: Arc<Noted>,
}

/// The parts and settings of a node that its health is read from.
pub(crate) struct Sources {
    pub(crate) gateway: Gateway,
    pub(crate) supervisor: Supervisor,
    pub(crate) status_cell: StatusCell,
    pub(crate) notices: Notices,
    pub(crate) majority: MajorityMonitor,
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) backlog: Arc<Backlog>,
    pub(crate) ready_at: watch::Receiver<Option<u64>>,

    pub(crate) archive: Arc<Archive>,
    pub(crate) kept_log: Option<Arc<KeptLog>>,
    pub(crate) checkpoints: Arc<Checkpoints>,
    /// Used only for its I/O counters.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) disk_watchdog: DiskWatchdog,

    pub(crate) cluster: ClusterId,
    /// Whether reads need a token, so that notices must name no asset.
    pub(crate) is_private: bool,
    pub(crate) timing: Timing,
    pub(crate) time_zone: Option<String>,
    pub(crate) tls: Option<PeerTls>,
    /// Whether TLS between hosts is only preferred, although the operator hasn't accepted plain text.
    pub(crate) is_rolling_out_tls: bool,
}

/// What monitors have last found.
#[derive(Default)]
struct Noted {
    host: Mutex<HostStatus>,
    /// See [`Health::report_member_api`].
    joined_apis: Mutex<BTreeMap<NodeId, String>>,
    unendorsed: Unendorsed,
    stalls: Mutex<Stalls>,
    /// When the last pass of the [`storage_check`] ended.
    storage_checked_at: Mutex<Option<Timestamp>>,
}

impl Health {
    pub(crate) fn new(sources: Sources) -> Health {
        Health {
            sources: Arc::new(sources),
            noted: Arc::default(),
        }
    }

    /// Updates the host status shown in the node's status, notices and metrics. `now` is the host's
    /// wall-clock time.
    pub fn report_host(&self, host: HostStatus, now: Timestamp) {
        let node = self.replica().status().id;
        let notices = &self.sources.notices;
        notices.set("disk space", host.disk_notice(node));
        notices.advise("certificate", host.certificate_notice(node, now));

        *self.noted.host.lock() = host;
        self.sources.gateway.report_shortage(host.low_on);
        notices.set("shortage", host.low_on.map(|resource| resource.shortage_of(node)));
        notices.set("refusing values", self.sources.gateway.why_values_are_refused());
    }

    /// Records the API address of a member that has joined or moved since this node started, so that
    /// `cluster.nodes` can query it.
    pub fn report_member_api(&self, node: NodeId, api: String) {
        self.noted.joined_apis.lock().insert(node, api);
    }

    /// Messages for the operator; the node keeps working.
    pub(crate) fn notices(&self) -> Vec<Message> {
        self.update_held_notice();
        self.sources.notices.list()
    }

    /// Sets or clears the notice about held assets, unless the ledger is busy.
    pub(crate) fn update_held_notice(&self) {
        if let Some(ledger) = self.sources.gateway.ledger().try_read() {
            let epoch_ms = ledger.epoch_ms().unwrap_or_default();
            let notice = HeldSummary::of(&ledger).notice(self.sources.is_private, epoch_ms);
            self.sources.notices.advise("held", notice);
        }
    }

    /// The stalls that the status and the metrics report.
    pub(crate) fn stalls(&self) -> MutexGuard<'_, Stalls> {
        self.noted.stalls.lock()
    }

    fn replica(&self) -> &Replica {
        self.sources.gateway.replica()
    }

    fn prober(&self) -> &PeerProber {
        self.sources.gateway.prober()
    }
}

/// The conditions behind a node's notices and errors, so that the simulator needn't parse their text.
impl Health {
    /// Whether the node doesn't vote yet, because it was started from a copy or has lost data.
    pub fn is_quarantined(&self) -> bool {
        self.replica().is_quarantined()
    }

    /// Whether a peer has refused the node because the cluster is in a later generation.
    pub fn is_superseded(&self) -> bool {
        let rejections = self.replica().rejections();
        rejections
            .borrow()
            .values()
            .any(|why| *why == raft::Rejection::Superseded)
    }

    /// Whether the node has found that the cluster has a leader, and that its own link with it is broken.
    pub fn has_broken_link(&self) -> bool {
        self.sources.majority.broken_link().is_some()
    }

    /// The archive file without which this node can't apply the next entry.
    pub fn awaited_file(&self) -> Option<String> {
        self.replica().awaited_file()
    }

    /// Why the log can't be compacted, if so.
    pub fn checkpoint_problem(&self) -> Option<String> {
        self.sources
            .checkpoints
            .current()
            .problem
            .map(|problem| problem.text)
    }

    /// Describes the last refused snapshot or file of each sender.
    pub fn refused_snapshots(&self) -> BTreeMap<NodeId, String> {
        self.sources.checkpoints.refusals()
    }
}
