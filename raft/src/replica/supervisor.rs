//! Background tasks around openraft: status updates, size-triggered snapshots, log purging and shutdown.
//!
//! - The log is never purged beyond the newest snapshot.
//! - If openraft stops without being asked to, a fault is reported and the whole replica stops.
//! - The directory stays locked until the log is closed, so the next process never finds a writer at work.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{Raft, RaftMetrics, ServerState};
use tokio::sync::{mpsc, watch};

use super::fault_of;
use crate::applier::Applier;
use crate::config::SnapshotPolicy;
use crate::disk::DiskLock;
use crate::error::{FatalError, FatalErrorKind};
use crate::fatal::FatalReporter;
use crate::log_store::LogStore;
use crate::runtime::SeededSpawner;
use crate::status::{Role, Status};
use crate::transport::Context;
use crate::types::TypeConfig;

/// The interval at which a certified snapshot is triggered again. openraft ignores a trigger while it handles
/// another.
const RETRIGGER_INTERVAL: Duration = Duration::from_millis(20);

/// Triggers a snapshot whenever enough bytes were applied, or a checkpoint was certified.
pub(super) fn trigger_snapshots(seeds: &SeededSpawner, raft: Raft<TypeConfig, Applier>, applier: Applier) {
    seeds.spawn(async move {
        loop {
            applier.snapshot_due().await;

            // Trigger once, and then again for as long as a snapshot is queued.
            loop {
                if raft.trigger().snapshot().await.is_err() {
                    return;
                }
                if applier.has_queued_snapshot() {
                    tokio::time::sleep(RETRIGGER_INTERVAL).await;
                }
                if !applier.has_queued_snapshot() {
                    break;
                }
            }
        }
    });
}

/// Requests log purges and remembers the requested index. Clones share it.
#[derive(Clone)]
pub(super) struct Purge {
    raft: Raft<TypeConfig, Applier>,
    /// The highest index requested so far.
    asked: Arc<AtomicU64>,
}

impl Purge {
    pub(super) fn new(raft: Raft<TypeConfig, Applier>) -> Purge {
        Purge {
            raft,
            asked: Arc::default(),
        }
    }

    /// Purges the log up to this index, as far as a snapshot covers it.
    pub(super) async fn up_to(&self, index: u64) -> Result<(), Fatal<TypeConfig>> {
        self.asked.fetch_max(index, Ordering::Relaxed);
        self.raft.trigger().purge_log(index).await
    }

    /// Completes a deferred purge. openraft forgets it when the node loses leadership and ignores repeated
    /// requests, so this asks for one more entry.
    async fn finish_deferred(&self) -> Result<(), Fatal<TypeConfig>> {
        match self.asked.load(Ordering::Relaxed) {
            // No purge was ever requested.
            0 => Ok(()),
            asked => self.raft.trigger().purge_log(asked + 1).await,
        }
    }
}

/// The maximum number of entries retained for peers that lag or are receiving an older snapshot. Each costs
/// memory.
const MAX_RETAINED_ENTRIES: u64 = 500_000;
/// The maximum bytes retained for such peers, as a multiple of `keep_bytes`.
const MAX_RETAINED_BYTES_FACTOR: usize = 4;

/// Decides how much of the log is kept behind a snapshot.
struct Retention {
    log: LogStore,
    keep_entries: u64,
    keep_bytes: usize,
}

impl Retention {
    /// The index up to which the log is purged even if a peer still needs it.
    fn floor(&self, snapshot: u64) -> u64 {
        // Limit the log kept for lagging peers in bytes too, so that it can't fill the disk.
        let max_bytes = self.keep_bytes.saturating_mul(MAX_RETAINED_BYTES_FACTOR);
        let by_bytes = self.log.beyond(snapshot, max_bytes).unwrap_or(0);
        let by_count = snapshot.saturating_sub(MAX_RETAINED_ENTRIES);
        by_count.max(by_bytes)
    }

    /// The last index to purge, if any.
    fn last_to_purge(&self, inputs: PurgeInputs, floor: u64) -> Option<u64> {
        let snapshot = inputs.snapshot?;
        let by_count = snapshot.checked_sub(self.keep_entries);
        let by_bytes = self.log.beyond(snapshot, self.keep_bytes);
        let by_policy = by_count.max(by_bytes)?;

        // A peer that is receiving a snapshot needs the entries after it next.
        match inputs.oldest_in_transit {
            Some(in_transit) => Some(by_policy.min(in_transit.max(floor))),
            None => Some(by_policy),
        }
    }
}

/// The indexes whose change may allow another purge.
#[derive(Clone, Copy, PartialEq, Eq)]
struct PurgeInputs {
    /// The last index of the newest snapshot.
    snapshot: Option<u64>,
    purged: Option<u64>,
    /// The last index of the oldest snapshot that is being sent to a peer.
    oldest_in_transit: Option<u64>,
}

/// Purges the log after each new snapshot. Keeps the entries retained by count and size, and those needed by
/// peers that are receiving an older snapshot.
///
/// On a leader, openraft purges the whole requested range, or nothing while a follower lacks part of it. The
/// range is therefore extended only after it is purged; otherwise a constantly lagging follower would retain
/// the whole log.
pub(super) fn purge_behind_snapshots(
    seeds: &SeededSpawner,
    purge: Purge,
    log: LogStore,
    mut status: watch::Receiver<Status>,
    context: Arc<Context>,
    keep: &SnapshotPolicy,
) {
    let retention = Retention {
        log,
        keep_entries: keep.keep_entries,
        keep_bytes: keep.keep_bytes,
    };

    seeds.spawn(async move {
        let mut sending = context.sending.subscribe();
        let mut last_inputs = None;
        let mut requested = None;
        let mut was_leader = false;
        let mut newest_snapshot = None;
        let mut floor = 0;

        loop {
            let Status {
                snapshot,
                purged,
                role,
                ..
            } = *status.borrow_and_update();
            let is_leader = role == Role::Leader;
            if was_leader && !is_leader && purge.finish_deferred().await.is_err() {
                return;
            }
            was_leader = is_leader;

            let inputs = PurgeInputs {
                snapshot,
                purged,
                oldest_in_transit: sending.borrow_and_update().iter().min().copied(),
            };

            if let Some(index) = snapshot
                && snapshot > newest_snapshot
            {
                newest_snapshot = snapshot;
                floor = retention.floor(index);
                context.floor.store(floor, Ordering::Relaxed);
            }

            let is_deferred = is_leader && requested > purged;
            if last_inputs != Some(inputs) && !is_deferred {
                last_inputs = Some(inputs);
                if let Some(last) = retention.last_to_purge(inputs, floor)
                    && Some(last) > requested
                {
                    requested = Some(last);
                    if purge.up_to(last).await.is_err() {
                        return;
                    }
                }
            }

            let changed = tokio::select! {
                biased;
                changed = status.changed() => changed,
                changed = sending.changed() => changed,
            };
            if changed.is_err() {
                return;
            }
        }
    });
}

/// The minimum interval between status updates that only report progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(20);

/// Updates the status, and reports if openraft stops. Leader and membership changes are published
/// immediately; progress is throttled, because each update wakes all watchers.
pub(super) fn mirror_status(
    seeds: &SeededSpawner,
    raft: &Raft<TypeConfig, Applier>,
    mut applied: watch::Receiver<Option<u64>>,
    status: Arc<watch::Sender<Status>>,
    faults: FatalReporter,
) {
    let mut metrics = raft.metrics();
    let mut server = raft.server_metrics();

    seeds.spawn(async move {
        let mut is_closed = false;
        loop {
            let shown = without_contact(&server.borrow_and_update());
            let is_running = publish_status(&mut metrics, &mut applied, &status, &faults);
            if !is_running {
                return;
            }

            if is_closed {
                // openraft publishes a reason for every orderly stop. A channel that closed without one means
                // a panic.
                faults.report(FatalError {
                    kind: FatalErrorKind::Core,
                    message: "openraft panicked".to_owned(),
                });
                return;
            }

            // If a channel has closed, loop once more to read openraft's final metrics.
            let is_open = tokio::select! {
                biased;
                is_open = wait_for_server_change(&mut server, &shown) => is_open,
                is_open = wait_for_progress(&mut metrics, &mut applied) => is_open,
            };
            is_closed = !is_open;
        }
    });
}

type MetricsReceiver = WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>;
type ServerMetricsReceiver = WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

/// Publishes the current status, and reports openraft's fatal error if it has one. Returns whether openraft
/// still runs.
fn publish_status(
    metrics: &mut MetricsReceiver,
    applied: &mut watch::Receiver<Option<u64>>,
    status: &watch::Sender<Status>,
    faults: &FatalReporter,
) -> bool {
    let metrics = metrics.borrow_and_update();
    let current = to_status(&metrics, *applied.borrow_and_update());
    let stop_reason = metrics.running_state.clone().err();
    drop(metrics);

    // Report the fault first, so that whoever sees the stopped status also finds its cause.
    if let Some(fatal) = &stop_reason
        && !matches!(fatal, Fatal::Stopped)
    {
        faults.report(fault_of(fatal));
    }

    status.send_if_modified(|published| {
        let is_changed = *published != current;
        *published = current;
        is_changed
    });
    stop_reason.is_none()
}

/// Waits until the role, the vote, the leader or the membership differs from `shown`. Returns `false` if the
/// channel has closed.
async fn wait_for_server_change(
    server: &mut ServerMetricsReceiver,
    shown: &RaftServerMetrics<TypeConfig>,
) -> bool {
    while server.changed().await.is_ok() {
        if without_contact(&server.borrow_watched()) != *shown {
            return true;
        }
    }
    false
}

/// Waits for any change, and then for [`PROGRESS_INTERVAL`], so that further changes share its update.
/// Returns `false` if a channel has closed.
async fn wait_for_progress(
    metrics: &mut MetricsReceiver,
    applied: &mut watch::Receiver<Option<u64>>,
) -> bool {
    let is_open = tokio::select! {
        biased;
        changed = metrics.changed() => changed.is_ok(),
        changed = applied.changed() => changed.is_ok(),
    };
    tokio::time::sleep(PROGRESS_INTERVAL).await;
    is_open
}

/// The metrics without the time of the leader's last request, which changes with every append.
fn without_contact(metrics: &RaftServerMetrics<TypeConfig>) -> RaftServerMetrics<TypeConfig> {
    let mut metrics = metrics.clone();
    metrics.last_leader_contact = None;
    metrics
}

/// Replaces the known members, and returns those that were removed. An empty membership removes nobody: a
/// founder has none while a leader replaces its first entry.
fn update_members(known: &mut BTreeSet<u64>, now: BTreeSet<u64>) -> BTreeSet<u64> {
    if now.is_empty() {
        return BTreeSet::new();
    }
    let removed = &*known - &now;
    *known = now;
    removed
}

/// Removes the disk pins of removed members, so that their ids can be reused.
pub(super) fn forget_removed(
    seeds: &SeededSpawner,
    context: Arc<Context>,
    mut status: watch::Receiver<Status>,
    faults: FatalReporter,
) {
    seeds.spawn(async move {
        let mut members = BTreeSet::new();
        loop {
            let now: BTreeSet<u64> = status.borrow_and_update().addrs.keys().copied().collect();
            for removed in update_members(&mut members, now) {
                if let Err(error) = context.pins.forget(removed).await {
                    faults.disk(&error);
                    return;
                }
            }

            if status.changed().await.is_err() {
                return;
            }
        }
    });
}

/// Builds the status from openraft's metrics and the applied index. openraft's own includes postponed entries.
pub(super) fn to_status(metrics: &RaftMetrics<TypeConfig>, applied: Option<u64>) -> Status {
    let membership = metrics.membership_config.membership();
    let index = |log_id: &Option<crate::types::LogId>| log_id.map(|log_id| log_id.index());
    Status {
        id: metrics.id,
        leader: metrics.current_leader,
        term: metrics.current_term,
        role: match metrics.state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        },
        last_log: metrics.last_log_index,
        committed: index(&metrics.local_committed),
        applied,
        snapshot: index(&metrics.snapshot),
        purged: index(&metrics.purged),
        membership_at: index(metrics.membership_config.log_id()),
        voters: membership.get_joint_config().clone(),
        learners: membership.non_write_voter_ids().collect(),
        addrs: membership.nodes().map(|(id, addr)| (*id, addr.clone())).collect(),
        matched: metrics
            .replication
            .iter()
            .flatten()
            .map(|(id, matched)| (*id, index(matched)))
            .collect(),
    }
}

/// The channels to the task that shuts the replica down.
pub(super) struct Handle {
    /// Asks for the shutdown.
    pub(super) stop: mpsc::Sender<()>,
    /// Whether the shutdown is complete.
    pub(super) stopped: watch::Receiver<bool>,
}

/// Starts the task that holds the directory lock and shuts the replica down on request or after a fatal
/// error.
pub(super) fn start(
    raft: Raft<TypeConfig, Applier>,
    seeds: SeededSpawner,
    log: LogStore,
    status: Arc<watch::Sender<Status>>,
    faults: FatalReporter,
    lock: DiskLock,
) -> Handle {
    let (stop_tx, mut stop) = mpsc::channel(1);
    let (stopped_tx, stopped) = watch::channel(false);
    let mut shown = status.subscribe();

    tokio::spawn(async move {
        tokio::select! {
            biased;
            // If all handles are dropped, this branch is disabled, and the replica runs until a fault or the
            // end of the process.
            Some(()) = stop.recv() => {}
            () = faults.any() => {}
            // If the task of its state machine has panicked, openraft stops as if it had been asked to.
            _ = shown.wait_for(|status| status.role == Role::Stopped) => faults.panic("a task of openraft"),
        }

        // openraft and the tasks use the log, so they stop before it is closed.
        if let Err(error) = raft.shutdown().await {
            tracing::error!(%error, "openraft failed to shut down");
        }
        seeds.stop().await;
        if let Err(error) = log.close().await {
            faults.disk(&error);
        }

        // Skip the final sync after a fault, because a failing disk may hang.
        let is_clean = faults.watch().borrow().is_none();
        if is_clean && let Err(error) = log.sync_end().await {
            faults.disk(&error);
        }

        status.send_modify(|status| {
            status.role = Role::Stopped;
            status.leader = None;
            status.matched.clear();
        });

        // Unlock first, because whoever awaits the shutdown may open the directory again at once.
        drop(lock);
        stopped_tx.send_replace(true);
    });

    Handle {
        stop: stop_tx,
        stopped,
    }
}

#[cfg(test)]
mod tests {
    use openraft::{Membership, StoredMembership};

    use super::*;

    #[test]
    fn an_empty_membership_removes_no_disk_pin() {
        let mut known = BTreeSet::from([1, 2, 3]);
        assert!(update_members(&mut known, BTreeSet::new()).is_empty());
        assert_eq!(update_members(&mut known, [1, 2].into()), BTreeSet::from([3]));
    }

    /// A new leader must see an unfinished membership change in order to complete it.
    #[test]
    fn the_status_lists_both_voter_sets_of_a_joint_configuration() {
        let sets = [BTreeSet::from([1, 2, 3]), BTreeSet::from([2, 3, 4])];
        let joint = Membership::new_with_defaults(sets.to_vec(), [1, 2, 3, 4]);
        let mut metrics = RaftMetrics::new_initial(2);
        metrics.membership_config = Arc::new(StoredMembership::new(None, joint));
        assert_eq!(to_status(&metrics, None).voters, sets);
    }
}
