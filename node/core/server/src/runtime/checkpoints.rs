//! What a node knows about checkpoints, shared by its state machine, its certifier and the service for its
//! peers.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use ledger::checkpoint::DigestCache;
use ledger::{Body, Digest, Entry, NodeId, PublicKey, Signature, Timestamp};
use parking_lot::Mutex;
use raft::Replica;
use tokio::sync::{Notify, watch};

use super::notices::Notices;

/// The log entry of a checkpoint. It doesn't advance the ledger's time, so its bytes are always the same.
pub(crate) static ENTRY: LazyLock<Bytes> = LazyLock::new(|| {
    let at = Timestamp::ZERO;
    let body = Body::Checkpoint {};
    Entry { at, body }.encode().into()
});

/// The number of checkpoints whose signatures are kept for slower nodes.
const REMEMBERED: usize = 64;
/// The maximum number of senders in the notice of refusals, and the characters of each reason, which may
/// quote the sender.
const MAX_SENDERS: usize = 16;
const REASON_CHARS: usize = 300;

/// The verified signatures under one checkpoint, each with the digest that its voter computed.
pub(crate) type Signatures = BTreeMap<PublicKey, (Digest, Signature)>;

/// A node's checkpoints, for monitoring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CheckpointStatus {
    /// Whether the ledger's rules require certified snapshots.
    pub(crate) required: bool,
    /// The index of the newest certified snapshot, which may still be being written.
    pub(crate) certified: Option<u64>,
    /// How long the last checkpoint took to capture and hash.
    pub(crate) digest_time: Duration,
    /// Why a snapshot that is due has not been certified.
    pub(crate) problem: Option<String>,
    /// The number of snapshots and files refused since startup.
    pub(crate) refused: u64,
}

/// The progress towards the next snapshot.
#[derive(Default)]
pub(crate) struct Progress {
    /// A snapshot at this index or a later one is due.
    pub(crate) wanted: Option<u64>,
    /// Whether it must not wait for its blocks to be certified.
    pub(crate) overdue: bool,
    /// The index of the newest checkpoint that this node has applied or restored.
    pub(crate) newest: Option<u64>,
    /// The index of the newest checkpoint that it is done with, certified or not.
    pub(crate) finished: Option<u64>,
    /// This node's snapshots are certified from this index on.
    pub(crate) first_certified: Option<u64>,
}

/// One node's shared state.
#[derive(Default)]
pub(crate) struct Checkpoints {
    pub(crate) status: watch::Sender<CheckpointStatus>,
    pub(crate) progress: Mutex<Progress>,
    /// The digests of the books at the last checkpoint, or in the restored snapshot.
    pub(crate) digests: Mutex<DigestCache>,
    /// Wakes the certifier.
    pub(crate) wake: Notify,
    signatures: Mutex<BTreeMap<u64, Signatures>>,
    refusals: Mutex<BTreeMap<NodeId, String>>,
    proposing: tokio::sync::Mutex<()>,
    notices: Notices,
}

impl Checkpoints {
    pub(crate) fn new(notices: Notices) -> Checkpoints {
        Checkpoints {
            notices,
            ..Checkpoints::default()
        }
    }

    pub(crate) fn current(&self) -> CheckpointStatus {
        self.status.borrow().clone()
    }

    pub(crate) fn is_required(&self) -> bool {
        self.status.borrow().required
    }

    pub(crate) fn certified(&self) -> Option<u64> {
        self.status.borrow().certified
    }

    /// Records that a snapshot at `index` or later is due.
    pub(crate) fn want(&self, index: u64) {
        let mut progress = self.progress.lock();
        progress.wanted = progress.wanted.max(Some(index));
        self.wake.notify_one();
    }

    /// Records that this node has a certified snapshot at `index`.
    pub(crate) fn set_certified(&self, index: u64) {
        self.status
            .send_modify(|status| status.certified = status.certified.max(Some(index)));
        self.finish(index);
        let mut progress = self.progress.lock();
        progress.first_certified.get_or_insert(index);
        progress.overdue = false;
    }

    /// Records that this node is done with the checkpoint at `index`.
    pub(crate) fn finish(&self, index: u64) {
        let mut progress = self.progress.lock();
        progress.newest = progress.newest.max(Some(index));
        progress.finished = progress.finished.max(Some(index));
    }

    pub(crate) fn signatures(&self, index: u64) -> Signatures {
        self.signatures.lock().get(&index).cloned().unwrap_or_default()
    }

    /// Keeps signatures for the peers that ask for them.
    pub(crate) fn remember(&self, index: u64, signatures: Signatures) {
        let mut all = self.signatures.lock();
        all.entry(index).or_default().extend(signatures);
        if all.len() > REMEMBERED {
            all.pop_first();
        }
    }

    /// On the leader: logs a checkpoint, unless there is one at `from` or later. One that is under way is
    /// superseded only once the leader has signed it or is stalled: the node that asks has its certificate by
    /// then, or couldn't capture it.
    pub(crate) async fn propose(&self, replica: &Replica, from: u64) {
        let Ok(_alone) = self.proposing.try_lock() else {
            return;
        };
        let is_stalled = self.status.borrow().problem.is_some();
        let is_due = {
            let progress = self.progress.lock();
            let has_signed = progress
                .newest
                .is_some_and(|index| self.signatures.lock().contains_key(&index));
            progress.newest < Some(from) && (progress.finished == progress.newest || has_signed || is_stalled)
        };
        if is_due
            && self.is_required()
            // A leader that applies nothing would never see its checkpoint, and log ever more.
            && replica.awaited_file().is_none()
            && let Err(error) = replica.propose(vec![ENTRY.clone()]).await
        {
            tracing::debug!(%error, "proposing a checkpoint failed");
        }
    }

    /// Sets or clears the reason why the log isn't compacted.
    pub(crate) fn set_problem(&self, node: NodeId, problem: Option<String>) {
        let notice = problem
            .as_ref()
            .map(|why| format!("node {node}: the log can't be compacted: {why}"));
        self.notices.set("checkpoint", notice);
        self.status.send_modify(|status| status.problem = problem);
    }

    /// Waits until the certifier next reports a problem, and returns it.
    pub(crate) async fn stalled(&self) -> String {
        let mut status = self.status.subscribe();
        loop {
            // The sender lives in `self`.
            let _ = status.changed().await;
            if let Some(problem) = &status.borrow().problem {
                return problem.clone();
            }
        }
    }

    /// Describes the last refused snapshot or file of each sender.
    pub(crate) fn refusals(&self) -> BTreeMap<NodeId, String> {
        self.refusals.lock().clone()
    }

    /// Raises the notice that `node` has refused what `sender` sent. It stays until a restart.
    pub(crate) fn refused(&self, node: NodeId, sender: NodeId, reason: &str) {
        self.status.send_modify(|status| status.refused += 1);
        let mut refusals = self.refusals.lock();
        if refusals.len() < MAX_SENDERS {
            let reason: String = reason
                .chars()
                .filter(|c| !c.is_control())
                .take(REASON_CHARS)
                .collect();
            refusals.insert(sender, format!("refused a snapshot from node {sender}: {reason}"));
        }
        let all: String = refusals
            .values()
            .map(|what| format!("node {node} {what}. "))
            .collect();
        let notice =
            format!("{all}It kept its own state. Check the sender, and remove it if it can't be trusted");
        self.notices.set("refused snapshots", Some(notice));
    }
}
