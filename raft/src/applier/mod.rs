//! Adapts the state machine to openraft: applies batches of committed entries, and builds and installs
//! snapshots.
//!
//! # Invariants
//!
//! - The state machine, the last applied log id and the membership change under one lock, so a snapshot names
//!   exactly the entries that it contains. A batch may hold that lock for seconds, so other tasks wait for it
//!   off the executor.
//! - A snapshot is installed only once it is durable.
//! - A snapshot gets its final name only once the log it covers is on disk and the entries which that log
//!   replaced are gone: entries are applied as soon as they are queued, and after a crash a snapshot must not
//!   contradict the log.
//! - openraft counts [postponed] entries as applied, so only [`Applier::progress`] tells how far the state
//!   machine is.

mod postponed;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload as Kind, OptionalSend};
use parking_lot::Mutex;
use tokio::sync::watch;

use self::postponed::{Callers, Postponement};
use crate::attachments::{Attachment, AttachmentError, AttachmentGuard, MISSING};
use crate::checkpoint::Position;
use crate::codec;
use crate::config::SnapshotPolicy;
use crate::error::{FatalError, FatalErrorKind};
use crate::fatal::{FatalOnPanic, FatalReporter};
use crate::log_store::LogStore;
use crate::snapshot::{Draft, SnapshotFile, SnapshotStore};
use crate::state_machine::{Capture, Committed, Payload, StateMachine};
use crate::threads::{ChunkStream, Priority, block_in_place, block_in_place_if};
use crate::types::{Entry, LogId, PeerAddr, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

/// Payload bytes from which a batch is applied off the executor, because it outlasts the thread switch.
const LARGE_BATCH: usize = 16 << 10;

/// Entries since the last snapshot after which the next stops waiting for the state machine to settle. The
/// limit in bytes is twice the snapshot threshold.
const MAX_UNSETTLED_ENTRIES: u64 = 100_000;

/// The snapshot data type used with openraft.
pub(crate) enum SnapshotData {
    /// A snapshot stored at its final path.
    Stored(SnapshotFile),
    /// A received snapshot, made durable when it is installed. Its attachments are already stored locally.
    Received(Box<Draft>, Vec<AttachmentGuard>),
    /// No data, for a snapshot that covers no entry. openraft only processes its vote.
    Empty,
}

/// The state machine and its applied state.
struct Applied {
    machine: Box<dyn StateMachine>,
    last: Option<LogId>,
    membership: StoredMembership,
    /// Payload bytes since the last snapshot, plus the machine's extra work.
    bytes: u64,
    /// The sum of [`StateMachine::take_extra_work`] since the last snapshot, in bytes of log.
    extra_work: u64,
    /// Whether a requested snapshot is waiting for the state machine to settle.
    awaited: bool,
    /// Whether the next snapshot is written at normal priority.
    urgent: bool,
    /// The number of entries that the newest snapshot covered when a checkpoint was last requested.
    requested_after: Option<u64>,
}

impl Applied {
    /// Starts counting towards the next snapshot, whose threshold is `due`.
    fn restart_interval(&mut self, due: u64) {
        let since = std::mem::take(&mut self.bytes);
        let extra_work = std::mem::take(&mut self.extra_work);
        // The next snapshot is urgent if twice the threshold has accumulated, or if it would save a restart
        // much replay work.
        self.urgent |= since >= due.saturating_mul(2) || extra_work >= due / 2;
        self.awaited = false;
    }
}

/// A state that is still to be written, with a hold on its files.
pub(crate) struct Captured {
    meta: SnapshotMeta,
    capture: Capture,
    held: AttachmentGuard,
}

/// Applies entries to the state machine. Clones share it.
#[derive(Clone)]
pub(crate) struct Applier {
    applied: Arc<FatalOnPanic<Applied>>,
    newest: Arc<Mutex<Option<(SnapshotMeta, SnapshotFile)>>>,
    /// The certified state that becomes the next snapshot.
    certified: Arc<Mutex<Option<Captured>>>,
    /// Whether the newest snapshot was installed without openraft, which has yet to learn of it.
    is_unreported: Arc<AtomicBool>,
    postponement: Arc<Postponement>,
    store: SnapshotStore,
    log: LogStore,
    progress: Arc<watch::Sender<Option<u64>>>,
    /// Notified when a snapshot is due by size, or certified.
    due: Arc<tokio::sync::Notify>,
    due_bytes: u64,
    due_entries: u64,
    batch_bytes: usize,
    faults: FatalReporter,
}

impl Applier {
    /// Restores the machine from the newest snapshot, if there is one.
    ///
    /// # Errors
    /// A disk fault if the snapshot can't be read, or a machine fault if the state machine rejects it.
    pub(crate) async fn open(
        machine: Box<dyn StateMachine>,
        log: LogStore,
        store: SnapshotStore,
        newest: Option<(SnapshotMeta, SnapshotFile)>,
        policy: &SnapshotPolicy,
        batch_bytes: usize,
        faults: FatalReporter,
    ) -> Result<Applier, FatalError> {
        let empty = Applied {
            machine,
            last: None,
            membership: StoredMembership::default(),
            bytes: 0,
            extra_work: 0,
            awaited: false,
            urgent: false,
            requested_after: None,
        };
        let applier = Applier {
            applied: Arc::new(FatalOnPanic::new(empty, "the state machine", faults.clone())),
            newest: Arc::new(Mutex::new(None)),
            certified: Arc::default(),
            is_unreported: Arc::default(),
            postponement: Arc::default(),
            store,
            log,
            progress: Arc::new(watch::Sender::new(None)),
            due: Arc::new(tokio::sync::Notify::new()),
            due_bytes: if policy.every_bytes == 0 {
                u64::MAX
            } else {
                policy.every_bytes
            },
            due_entries: policy.every_entries,
            batch_bytes,
            faults,
        };
        let disk_fault = |e: io::Error| FatalError::disk(&e);
        let attachments = &applier.store.attachments;
        let present = attachments
            .open(applier.faults.clone())
            .await
            .map_err(disk_fault)?;
        if let Some((meta, file)) = newest {
            for missing in file.attachments.iter().filter(|a| !present.contains(&a.name)) {
                attachments.report(missing, MISSING);
            }
            applier.restore(meta, file, None, true).await?;
        }
        applier.sweep().await.map_err(disk_fault)?;
        Ok(applier)
    }

    /// The file of the newest snapshot that has this SHA-256.
    pub(crate) fn attachment(&self, digest: [u8; 32]) -> Option<Attachment> {
        let newest = self.newest.lock();
        let (_, snapshot) = newest.as_ref()?;
        snapshot
            .attachments
            .iter()
            .find(|file| file.digest == digest)
            .cloned()
    }

    /// The last applied index.
    pub(crate) fn progress(&self) -> watch::Receiver<Option<u64>> {
        self.progress.subscribe()
    }

    /// The members and their addresses, as of the last applied entry.
    pub(crate) fn members(&self) -> BTreeMap<u64, PeerAddr> {
        let membership = self.applied.lock_off_executor().membership.clone();
        membership.nodes().map(|(id, addr)| (*id, addr.clone())).collect()
    }

    /// Waits until a snapshot is due by size, or certified.
    pub(crate) async fn snapshot_due(&self) {
        self.due.notified().await;
    }

    /// The newest durable snapshot.
    pub(crate) fn newest(&self) -> Option<(SnapshotMeta, SnapshotFile)> {
        self.newest.lock().clone()
    }

    /// The last entry that the newest durable snapshot covers.
    pub(crate) fn covered(&self) -> Option<LogId> {
        self.newest.lock().as_ref().and_then(|(meta, _)| meta.last_log_id)
    }

    /// Queues a certified state as the next snapshot, unless a newer one is queued.
    pub(crate) fn queue_certified(&self, position: Position, capture: Capture) {
        let captured = self.hold(position.into_meta(), capture);
        let mut queued = self.certified.lock();
        if queued
            .as_ref()
            .is_none_or(|queued| queued.meta.last_log_id < captured.meta.last_log_id)
        {
            *queued = Some(captured);
            self.due.notify_one();
        }
    }

    /// Whether a certified state or an installed snapshot waits for openraft to ask for it.
    pub(crate) fn has_queued_snapshot(&self) -> bool {
        self.certified.lock().is_some() || self.is_unreported.load(Ordering::Acquire)
    }

    fn hold(&self, meta: SnapshotMeta, capture: Capture) -> Captured {
        let names = capture.attachments.iter().map(|a| a.name.clone());
        let held = self.store.attachments.hold(names);
        Captured { meta, capture, held }
    }

    fn builder(&self, applied: &mut Applied, captured: Captured) -> Builder {
        Builder::New {
            captured: Mutex::new(Some(Box::new(captured))),
            priority: if std::mem::take(&mut applied.urgent) {
                Priority::Beside
            } else {
                Priority::Behind
            },
            applier: Box::new(self.clone()),
        }
    }

    async fn restore(
        &self,
        meta: SnapshotMeta,
        file: SnapshotFile,
        verified: Option<bytes::Bytes>,
        starting: bool,
    ) -> Result<(), FatalError> {
        let body = match verified {
            Some(body) => body,
            None => file.load().await.map_err(|e| FatalError::disk(&e))?,
        };
        // A snapshot that covers no entry is the initial state, so there is nothing to restore.
        if let Some(position) = Position::of(&meta) {
            let last = position.last;
            let mut applied = self.applied.lock();
            let restore = || applied.machine.restore_at(body, &position);
            // During startup no heartbeats run yet, so the restore may block the executor.
            let restored = block_in_place_if(!starting, restore);
            restored.map_err(|e| FatalError {
                kind: FatalErrorKind::Machine,
                message: format!("{}: {e}", file.path),
            })?;
            applied.last = Some(last);
            applied.membership = meta.last_membership.clone();
            applied.bytes = 0;
            applied.extra_work = 0;
            applied.awaited = false;
            drop(applied);
            self.progress.send_replace(Some(last.index()));
        }
        *self.newest.lock() = Some((meta, file));
        Ok(())
    }

    /// Removes the attachments that nothing refers to any more.
    async fn sweep(&self) -> io::Result<()> {
        self.store.attachments.sweep(|| self.attached()).await
    }

    /// The names of the files that the state machine or the newest snapshot refers to.
    pub(crate) fn attached(&self) -> BTreeSet<String> {
        let mut names = self.applied.lock_off_executor().machine.attached();
        if let Some((_, newest)) = &*self.newest.lock() {
            names.extend(newest.attachments.iter().map(|a| a.name.clone()));
        }
        names
    }

    pub(crate) fn store(&self) -> &SnapshotStore {
        &self.store
    }

    /// Writes a captured state as a snapshot.
    async fn save(&self, captured: Captured, priority: Priority) -> io::Result<(SnapshotMeta, SnapshotFile)> {
        let Captured { meta, capture, held } = captured;
        self.log.flush().await?;
        let body = ChunkStream::of(priority, capture.encode).map_err(|e| self.fail(e))?;
        let saved = self.store.save(meta, capture.attachments, body).await;
        let (meta, file) = saved.map_err(|e| self.fail(e))?;
        {
            let mut newest = self.newest.lock();
            // Don't replace a newer snapshot that was received while this one was being written.
            if newest
                .as_ref()
                .is_none_or(|(known, _)| known.last_log_id <= meta.last_log_id)
            {
                *newest = Some((meta.clone(), file.clone()));
            }
        }
        drop(held);
        self.sweep().await.map_err(|e| self.fail(e))?;
        Ok((meta, file))
    }

    /// Makes a snapshot durable, and replaces the state by it.
    async fn install(&self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let (meta, file, verified, received) = match snapshot {
            SnapshotData::Stored(file) => (meta.clone(), file, None, None),
            SnapshotData::Empty => return Err(io::Error::other("an empty snapshot can't be installed")),
            SnapshotData::Received(mut draft, held) => {
                let verified = draft.verified.take();
                self.log.flush().await?;
                let (meta, file) = self.store.finish(*draft).await.map_err(|e| self.fail(e))?;
                (meta, file, verified, Some(held))
            }
        };
        if let Err(fault) = self.restore(meta.clone(), file.clone(), verified, false).await {
            // Delete a received snapshot that the state machine rejects, so that a restart uses the previous
            // one.
            if received.is_some() && fault.kind == FatalErrorKind::Machine {
                self.store
                    .remove_rejected(&file)
                    .await
                    .map_err(|e| self.fail(e))?;
            }
            let error = io::Error::other(fault.message.clone());
            self.faults.report(fault);
            return Err(error);
        }
        self.postponement.advance(*self.progress.borrow());
        self.store.replace(&meta).await.map_err(|e| self.fail(e))?;
        drop(received);
        self.sweep().await.map_err(|e| self.fail(e))
    }

    /// Applies entries in batches that end at checkpoints.
    async fn apply_entries(&self, entries: Vec<Entry>) -> Result<(), AttachmentError> {
        let mut committed: Vec<Committed> = entries.iter().map(to_committed).collect();
        let mut entries = &entries[..];
        while !entries.is_empty() {
            let checkpoint = {
                let applied = self.applied.lock();
                committed
                    .iter()
                    .position(|entry| applied.machine.is_checkpoint(entry))
            };
            let end = checkpoint.map_or(entries.len(), |at| at + 1);
            let rest = committed.split_off(end);
            self.apply_batch(&entries[..end], committed, checkpoint.is_some())
                .await?;
            entries = &entries[end..];
            committed = rest;
        }
        Ok(())
    }

    async fn apply_batch(
        &self,
        batch: &[Entry],
        committed: Vec<Committed>,
        is_checkpoint: bool,
    ) -> Result<(), AttachmentError> {
        let Some(last) = batch.last().map(|entry| entry.log_id) else {
            return Ok(());
        };
        let bytes: usize = batch.iter().map(codec::entry_bytes).sum();
        let newest_membership = batch.iter().rev().find_map(|entry| match &entry.payload {
            Kind::Membership(membership) => {
                Some(StoredMembership::new(Some(entry.log_id), membership.clone()))
            }
            _ => None,
        });
        let room = self.applied.lock().machine.room();
        if let Some(room) = room {
            room.await;
        }
        let large = bytes >= LARGE_BATCH;
        let preparing = {
            let mut applied = self.applied.lock();
            block_in_place_if(large, || applied.machine.prepare(&committed))
        };
        if let Some(preparing) = preparing {
            preparing.await.map_err(|error| match error {
                AttachmentError::Disk(error) => self.fail(error).into(),
                damaged @ AttachmentError::Damaged { .. } => damaged,
            })?;
        }
        let mut applied = self.applied.lock();
        block_in_place_if(large, || applied.machine.apply(committed));
        applied.last = Some(last);
        // Cap the extra work, so that one expensive batch can't make a snapshot overdue. An overdue one
        // ignores `is_settled`.
        let extra_work = applied.machine.take_extra_work();
        applied.bytes += bytes as u64 + extra_work.min(self.due());
        applied.extra_work += extra_work;
        if let Some(membership) = newest_membership {
            applied.membership = membership;
        }
        if is_checkpoint {
            let membership = applied.membership.clone();
            block_in_place(|| applied.machine.checkpoint(Position { last, membership }));
            applied.restart_interval(self.due());
        }
        let due = if applied.awaited {
            self.is_ready_for_snapshot(&applied)
        } else {
            applied.bytes >= self.due() || self.is_checkpoint_due(&applied)
        };
        drop(applied);
        self.progress.send_replace(Some(last.index()));
        if due {
            self.due.notify_one();
        }
        Ok(())
    }

    /// Whether enough entries follow the newest checkpoint. openraft counts from its last trigger, which can
    /// be much later.
    fn is_checkpoint_due(&self, applied: &Applied) -> bool {
        let covered = next(self.covered());
        applied.requested_after.is_some_and(|earlier| earlier < covered)
            && (1..=next(applied.last).saturating_sub(covered)).contains(&self.due_entries)
    }

    /// Whether a snapshot may be taken now; see [`StateMachine::is_settled`].
    fn is_ready_for_snapshot(&self, applied: &Applied) -> bool {
        let covered = next(self.covered());
        applied.machine.is_settled()
            || next(applied.last).saturating_sub(covered) >= MAX_UNSETTLED_ENTRIES
            || applied.bytes >= self.due().saturating_mul(2)
    }

    /// The snapshot threshold in log bytes. It is at least half the last snapshot's size, which bounds write
    /// amplification.
    fn due(&self) -> u64 {
        let newest = self.newest.lock().as_ref().map_or(0, |(_, file)| file.body_bytes);
        self.due_bytes.max(newest / 2)
    }

    /// Stops the replica after a disk error outside the log.
    fn fail(&self, error: io::Error) -> io::Error {
        self.faults.disk(&error);
        error
    }
}

/// The number of entries up to and including `last`.
fn next(last: Option<LogId>) -> u64 {
    last.map_or(0, |last| last.index() + 1)
}

fn to_committed(entry: &Entry) -> Committed {
    let leader = entry.log_id.committed_leader_id();
    Committed {
        index: entry.log_id.index(),
        term: leader.term,
        leader: leader.node_id,
        payload: match &entry.payload {
            Kind::Blank => Payload::Blank,
            Kind::Normal(data) => Payload::App(data.0.clone()),
            Kind::Membership(membership) => Payload::Membership(membership.get_joint_config().clone()),
        },
    }
}

impl RaftStateMachine<TypeConfig> for Applier {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.applied.lock();
        Ok((applied.last, applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut stream: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut entries = Vec::<Entry>::new();
        let mut callers = Callers::default();
        while let Some(item) = stream.next().await {
            let (entry, responder) = item?;
            if let Some(responder) = responder {
                callers.push(entry.log_id, responder);
            }
            entries.push(entry);
        }

        let Some(last) = entries.last().map(|entry| entry.log_id) else {
            return Ok(());
        };
        if self.postponement.extend(last, &mut callers) {
            return Ok(());
        }

        let mut done = 0;
        while done < entries.len() {
            let batch = self.log.first_batch(&entries[done..], self.batch_bytes).await?;
            done += batch.len();
            match self.apply_entries(batch).await {
                Ok(()) => callers.answer_up_to(entries[done - 1].log_id.index()),
                Err(AttachmentError::Damaged { name, .. }) => {
                    self.postponement.begin(name, last, callers);
                    break;
                }
                Err(AttachmentError::Disk(error)) => return Err(error),
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        if !force {
            if self.is_unreported.swap(false, Ordering::AcqRel) {
                return self.newest().map(|newest| Builder::Installed(Box::new(newest)));
            }

            let mut applied = self.applied.lock();
            let certified = self.certified.lock().take();
            if let Some(certified) = certified {
                let is_newer = certified.meta.last_log_id > self.covered();
                return is_newer.then(|| self.builder(&mut applied, certified));
            }
            applied.awaited = !self.is_ready_for_snapshot(&applied) || self.awaited_file().is_some();
            if applied.awaited {
                return None;
            }
            if applied.machine.request_checkpoint() {
                applied.requested_after = Some(next(self.covered()));
                applied.restart_interval(self.due());
                return None;
            }
        }
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let mut applied = self.applied.lock();
        applied.restart_interval(self.due());
        let meta = SnapshotMeta {
            last_log_id: applied.last,
            last_membership: applied.membership.clone(),
        };
        let capture = block_in_place(|| applied.machine.snapshot());
        self.builder(&mut applied, self.hold(meta, capture))
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let _turn = self.postponement.turn.lock().await;
        self.install(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot<SnapshotData>>> {
        Ok(self.newest().map(|(meta, file)| Snapshot {
            meta,
            snapshot: SnapshotData::Stored(file),
        }))
    }
}

/// Gives openraft its next snapshot.
pub(crate) enum Builder {
    /// Writes a captured state to disk while the state machine keeps running.
    New {
        captured: Mutex<Option<Box<Captured>>>,
        priority: Priority,
        applier: Box<Applier>,
    },
    /// A peer's snapshot that has replaced postponed entries.
    Installed(Box<(SnapshotMeta, SnapshotFile)>),
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot<SnapshotData>> {
        let (meta, file) = match self {
            Builder::Installed(installed) => (**installed).clone(),
            Builder::New {
                captured,
                priority,
                applier,
            } => {
                let Some(captured) = captured.get_mut().take() else {
                    return Err(io::Error::other("a snapshot is built once"));
                };
                applier.save(*captured, *priority).await?
            }
        };
        Ok(Snapshot {
            meta,
            snapshot: SnapshotData::Stored(file),
        })
    }
}
