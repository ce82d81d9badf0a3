//! The background task that moves epochs from memory into files, one group or one batch of single epochs at a
//! time. When there is neither, it [writes corrected groups again](super::rewriter).
//!
//! A batch has whichever epochs are ready, so batches differ between nodes. An epoch's files don't depend on
//! its batch.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use ledger::state::archive::{ArchiveFile, ArchiveTask, ArchivedEpoch};
use ledger::{Epoch, Ledger};
use raft::{Attachment, AttachmentGuard, Priority, Replica, Role};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout_at};

use super::format::{self, Grouped, Names};
use super::{Archive, PendingEviction, WRITTEN_EPOCH_BYTES, file, group};
use crate::runtime::status;

/// The maximum number of epochs in a batch: a day of quarter-hours.
const MAX_BATCH_EPOCHS: usize = 96;
/// The maximum number of statements and seals in a batch of several epochs. All its files are in memory at
/// once.
const MAX_BATCH_ROWS: usize = 20_000;

/// Work on up to this many rows takes less than a millisecond, and isn't worth a thread.
const MAX_INLINE_ROWS: usize = 256;
/// Encoding an epoch's empty tables takes about as long as this many rows.
const ROWS_PER_ENCODING: usize = 128;

/// What the archiver does next.
pub(super) enum Task {
    Planned(ArchiveTask),
    /// Write the group that begins with this epoch again.
    Rewrite(Epoch),
}

/// An epoch of a batch that needs new files.
struct Unwritten {
    /// Its position in the batch.
    position: usize,
    /// The part of it that its group's files have.
    grouped: Option<Grouped>,
}

impl Archive {
    /// Archives epochs until the replica stops, and stops the replica if archiving fails. Starts before the
    /// replica, which replays its log before its handle is available.
    pub(crate) async fn keep(
        self: Arc<Self>,
        ready_at: watch::Receiver<Option<u64>>,
        replica: watch::Receiver<Option<Replica>>,
    ) {
        let stopped = async {
            if let Some(replica) = known(replica.clone()).await {
                let mut status = replica.watch_status();
                let _ = status.wait_for(|status| status.role == Role::Stopped).await;
            }
        };
        tokio::select! {
            error = self.run(ready_at) => {
                if let Some(replica) = known(replica.clone()).await {
                    replica.disk_failed(&error);
                }
            }
            () = stopped => {}
        }
    }

    /// Archives until an error occurs, which stops the replica because memory would be unbounded. `ready_at`
    /// is the commit index at startup, once known; catching up to it takes priority.
    pub(super) async fn run(&self, ready_at: watch::Receiver<Option<u64>>) -> io::Error {
        let _guard = ArchiverGuard(self);
        self.running.store(true, Ordering::Release);
        loop {
            let next_rewrite = self.rewrite_schedule.lock().deadline();
            match next_rewrite {
                Some(deadline) => timeout_at(deadline, self.due.notified())
                    .await
                    .unwrap_or_default(),
                None => self.due.notified().await,
            }

            if let Err(error) = self.archive_all(&ready_at).await {
                tracing::error!(%error, "archiver stopped");
                return error;
            }
        }
    }

    /// Archives all epochs that are due and can be evicted.
    pub(super) async fn archive_all(&self, ready_at: &watch::Receiver<Option<u64>>) -> io::Result<()> {
        loop {
            let _alone = self.writing.lock().await;
            let Some((task, pace)) = self.next(ready_at) else {
                return Ok(());
            };

            match task {
                Task::Planned(ArchiveTask::Epoch(_)) => self.archive_batch(pace).await?,
                Task::Planned(ArchiveTask::Group(epochs)) => self.archive_group(epochs, pace).await?,
                Task::Rewrite(first) => self.rewrite_group(first).await?,
            }
        }
    }

    /// The next archiving task, and whether it may yield to all other work.
    pub(super) fn next(&self, ready_at: &watch::Receiver<Option<u64>>) -> Option<(Task, Priority)> {
        let ledger = status::read(&self.ledger);
        let task = ledger.next_archive_task().map(Task::Planned).or_else(|| {
            let mut schedule = self.rewrite_schedule.lock();
            schedule
                .next(ledger.stale_groups(), Instant::now())
                .map(Task::Rewrite)
        });
        self.at_work.store(task.is_some(), Ordering::Release);
        self.measure(&ledger);
        let ready_at = *ready_at.borrow();
        let ready = ready_at.is_some() && ledger.applied() >= ready_at;
        let held = ledger.memory_usage();
        let is_late = self.limits.is_late(held) || ledger.has_archive_backlog();
        let pace = if self.limits.is_full(held) || (ready && is_late) {
            Priority::Beside
        } else {
            Priority::Behind
        };
        task.map(|task| (task, pace))
    }

    /// Evicts a batch of epochs that join no group, after writing what no file holds yet.
    async fn archive_batch(&self, pace: Priority) -> io::Result<()> {
        let epochs = next_batch(&status::read(&self.ledger));
        let mut epochs = self.scan(epochs, pace).await?;

        let mut files = Vec::new();
        let mut unwritten = Vec::new();
        let mut held = {
            let ledger = status::read(&self.ledger);
            for (position, archived) in epochs.iter_mut().enumerate() {
                ledger.add_leaves(archived);
                if let Some(unchanged) = ledger.unchanged_files(archived.epoch()) {
                    files.push(unchanged);
                    continue;
                }

                let group = ledger.group_of(archived.epoch());
                files.push(
                    group
                        .as_ref()
                        .map(|(files, _)| files.to_vec())
                        .unwrap_or_default(),
                );
                let grouped = group.map(|(files, part)| Grouped::of(files, &part));
                unwritten.push(Unwritten { position, grouped });
            }

            // Take the guard under the ledger's lock, while the ledger still refers to the files, so that no
            // sweep deletes them.
            let names = files.iter().flatten().map(|file| file.name.clone());
            vec![self.attachments.hold(names)]
        };

        // The group's files may have all of an epoch. Finding that out takes hashing, so the ledger is
        // unlocked first.
        unwritten.retain(|one| {
            one.grouped
                .is_none_or(|grouped| !grouped.has_all_of(&epochs[one.position]))
        });

        let epochs: Arc<[ArchivedEpoch]> = epochs.into();
        if !unwritten.is_empty() {
            let positions: Vec<usize> = unwritten.iter().map(|one| one.position).collect();
            let supplements = unwritten.iter().filter(|one| one.grouped.is_some()).count();
            let encoded = self.encode_batch(&epochs, unwritten, pace).await?;
            let written = self.write(encoded, &mut held).await?;
            for (position, own) in positions.iter().zip(written.chunks(format::TABLES.len())) {
                files[*position].extend_from_slice(own);
            }
            self.written
                .fetch_add(positions.len() as u64 * WRITTEN_EPOCH_BYTES, Ordering::Relaxed);
            self.supplements.fetch_add(supplements as u64, Ordering::Relaxed);
        }

        let evicted = self.evict(Arc::clone(&epochs), files).await;
        drop(held);
        tracing::debug!(epochs = epochs.len(), evicted, "archived");

        // These may be the last references to the books, and large ones are slow to free.
        compute(rows(&epochs), pace, || drop(epochs)).await
    }

    /// The files of each of the `unwritten` epochs in turn.
    async fn encode_batch(
        &self,
        epochs: &Arc<[ArchivedEpoch]>,
        unwritten: Vec<Unwritten>,
        pace: Priority,
    ) -> io::Result<Vec<(Attachment, Bytes)>> {
        let names = self.names(epochs, pace).await?;
        let work = rows(epochs) + unwritten.len() * ROWS_PER_ENCODING;

        let epochs = Arc::clone(epochs);
        let cluster = self.cluster;
        let encode = move || {
            let mut files = Vec::new();
            for Unwritten { position, grouped } in unwritten {
                files.extend(format::encode(&epochs[position], grouped, cluster, &names)?);
            }
            Ok(files)
        };
        compute(work, pace, encode).await?
    }

    /// Writes a group as it was planned, and evicts those of its epochs that haven't changed since.
    async fn archive_group(&self, epochs: Vec<ArchivedEpoch>, pace: Priority) -> io::Result<()> {
        let mut epochs = self.scan(epochs, pace).await?;
        let is_compact = {
            let ledger = status::read(&self.ledger);
            ledger.add_shared_leaves(&mut epochs);
            ledger.is_compact_group(&epochs)
        };
        let epochs: Arc<[ArchivedEpoch]> = epochs.into();
        let names = self.names(&epochs, pace).await?;
        let shared = Arc::clone(&epochs);
        let cluster = self.cluster;
        let encode = move || group::encode(&shared, is_compact, cluster, &names);
        let encoded = raft::spawn_background(pace, encode).await??;

        // Check that the group is still due: a snapshot installed meanwhile may have archived these epochs in
        // other files.
        if status::read(&self.ledger).is_next_group(&epochs) {
            let mut held = Vec::new();
            let files = self.write(encoded.files, &mut held).await?;
            let add = || {
                self.ledger
                    .write()
                    .add_group(&epochs, files.clone(), encoded.parts)
            };
            if raft::block_in_place(add) {
                let evicted = self.evict(Arc::clone(&epochs), vec![files; epochs.len()]).await;
                tracing::debug!(epochs = epochs.len(), evicted, "archived a group");
            }
        }

        compute(rows(&epochs), pace, || drop(epochs)).await
    }

    /// Scans each epoch. Those that the last checkpoint has hashed aren't hashed again.
    pub(super) async fn scan(
        &self,
        epochs: Vec<ArchivedEpoch>,
        pace: Priority,
    ) -> io::Result<Vec<ArchivedEpoch>> {
        let digests = self.checkpoints.digests.lock().subset(&epochs);
        compute(rows(&epochs), pace, move || digests.scan(epochs)).await
    }

    /// Looks up the assets and contracts that these epochs mention.
    pub(super) async fn names(&self, epochs: &Arc<[ArchivedEpoch]>, pace: Priority) -> io::Result<Names> {
        let epochs = Arc::clone(epochs);
        let mut names = compute(rows(&epochs), pace, move || Names::meet(&epochs)).await?;
        raft::block_in_place(|| names.learn(&self.ledger));
        Ok(names)
    }

    /// Writes files durably. They stay as long as the guards that are added to `held`.
    pub(super) async fn write(
        &self,
        encoded: Vec<(Attachment, Bytes)>,
        held: &mut Vec<AttachmentGuard>,
    ) -> io::Result<Vec<ArchiveFile>> {
        let files = encoded.iter().map(|(attachment, _)| file(attachment)).collect();
        held.extend(self.attachments.write_all(encoded).await?);
        Ok(files)
    }

    /// Evicts the unchanged ones of these epochs while no entry is about to be applied: now, or right after
    /// the current batch. Returns their number.
    pub(super) async fn evict(&self, epochs: Arc<[ArchivedEpoch]>, files: Vec<Vec<ArchiveFile>>) -> usize {
        let (told, answer) = oneshot::channel();
        *self.leaving.lock() = Some(PendingEviction { epochs, files, told });
        {
            let mut ledger = raft::block_in_place(|| self.ledger.write());
            if !self.is_applying() {
                self.leave(&mut ledger);
            }
        }
        answer.await.unwrap_or(0)
    }
}

/// The oldest epochs that join no group and can be evicted, as many as fit into a batch.
fn next_batch(ledger: &Ledger) -> Vec<ArchivedEpoch> {
    let mut batch = Vec::new();
    let mut total = 0;
    for archived in ledger.released_epochs().take(MAX_BATCH_EPOCHS) {
        total += rows_of(&archived);
        if total > MAX_BATCH_ROWS && !batch.is_empty() {
            break;
        }
        batch.push(archived);
    }
    batch
}

fn rows(epochs: &[ArchivedEpoch]) -> usize {
    epochs.iter().map(rows_of).sum()
}

/// The number of an epoch's statements and seals, plus the weight of its clearings.
fn rows_of(archived: &ArchivedEpoch) -> usize {
    let cleared: usize = archived.clearings().map(|record| record.cleared.weight()).sum();
    archived.len() + archived.seal_count() + cleared
}

/// Does work on this many rows, on a thread of its own unless they are few.
async fn compute<T: Send + 'static>(
    rows: usize,
    pace: Priority,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if rows <= MAX_INLINE_ROWS {
        return Ok(work());
    }
    raft::spawn_background(pace, work).await
}

/// Waits for the replica to start. Returns `None` if it failed to.
async fn known(mut replica: watch::Receiver<Option<Replica>>) -> Option<Replica> {
    replica.wait_for(Option::is_some).await.ok()?.clone()
}

/// Releases the state machine's backpressure when the archiver exits.
struct ArchiverGuard<'a>(&'a Archive);

impl Drop for ArchiverGuard<'_> {
    fn drop(&mut self) {
        let archive = self.0;
        let ledger = archive.ledger.read();
        archive.running.store(false, Ordering::Release);
        archive.at_work.store(false, Ordering::Release);
        archive.measure(&ledger);
    }
}
