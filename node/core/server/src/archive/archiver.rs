//! The background task that moves epochs from memory into files, one epoch or group at a time.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use ledger::Epoch;
use ledger::state::archive::{ArchiveFile, ArchiveTask, ArchivedEpoch, Extent};
use raft::{Attachment, AttachmentGuard, Priority, Replica, Role};
use tokio::sync::{oneshot, watch};

use super::format::{self, Names};
use super::{Archive, PendingEviction, file, group};
use crate::runtime::status;

impl Archive {
    /// Archives epochs until the replica stops, and stops the replica if archiving fails. Starts before the replica, which replays its log
    /// before its handle is available.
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

    /// Archives until an error occurs, which stops the replica because memory would be unbounded. `ready_at` is the commit index
    /// at startup, once known; catching up to it takes priority.
    pub(super) async fn run(&self, ready_at: watch::Receiver<Option<u64>>) -> io::Error {
        let _guard = ArchiverGuard(self);
        self.running.store(true, Ordering::Release);
        loop {
            self.due.notified().await;
            if let Err(error) = self.archive_all(&ready_at).await {
                tracing::error!(%error, "archiver stopped");
                return error;
            }
        }
    }

    /// Archives all epochs that are due and can be evicted.
    pub(super) async fn archive_all(&self, ready_at: &watch::Receiver<Option<u64>>) -> io::Result<()> {
        while let Some((task, pace)) = self.next(ready_at) {
            match task {
                ArchiveTask::Epoch(epoch) => self.archive_epoch(epoch, pace).await?,
                ArchiveTask::Group(epochs) => self.archive_group(epochs, pace).await?,
            }
        }
        Ok(())
    }

    /// The next archiving task, and whether it may yield to all other work.
    pub(super) fn next(&self, ready_at: &watch::Receiver<Option<u64>>) -> Option<(ArchiveTask, Priority)> {
        let ledger = status::read(&self.ledger);
        let task = ledger.next_archive_task();
        self.at_work.store(task.is_some(), Ordering::Release);
        self.measure(&ledger);
        let ready_at = *ready_at.borrow();
        let ready = ready_at.is_some() && ledger.applied() >= ready_at;
        let held = ledger.memory_usage();
        let is_late = self.limits.is_late(held) || ledger.has_archive_backlog();
        let pace = match self.limits.is_full(held) || (ready && is_late) {
            true => Priority::Beside,
            false => Priority::Behind,
        };
        task.map(|task| (task, pace))
    }

    /// Evicts one epoch, after writing what no file holds yet.
    async fn archive_epoch(&self, epoch: Epoch, pace: Priority) -> io::Result<()> {
        let Some(lent) = status::read(&self.ledger).snapshot_epoch(epoch) else {
            return Ok(());
        };
        let mut lent = self.scan(vec![lent], pace).await?.remove(0);
        let (mut files, unchanged, grouped, existing) = {
            let ledger = status::read(&self.ledger);
            ledger.add_leaves(&mut lent);
            let (unchanged, group) = (ledger.unchanged_files(epoch), ledger.group_of(epoch));
            let is_unchanged = unchanged.is_some();
            let files = unchanged
                .or_else(|| group.map(|(files, _)| files.to_vec()))
                .unwrap_or_default();
            // Take the guard under the ledger's lock, while the ledger still refers to the files, so that no sweep deletes them.
            let existing = self.attachments.hold(files.iter().map(|file| file.name.clone()));
            (files, is_unchanged, group.map(|(_, part)| part.extent), existing)
        };
        let complete = unchanged || grouped.is_some_and(|grouped| grouped == Extent::of(&lent));
        let lent: Arc<[ArchivedEpoch]> = Arc::new([lent]);
        let mut held = vec![existing];
        if !complete {
            let (names, epochs, cluster) = (self.names(&lent, pace).await?, Arc::clone(&lent), self.cluster);
            let encode = move || format::encode(&epochs[0], grouped, cluster, &names);
            let encoded = raft::spawn_background(pace, encode).await??;
            files.extend(self.write(encoded, &mut held).await?);
        }
        let evicted = self.evict(Arc::clone(&lent), files).await;
        drop(held);
        tracing::debug!(%epoch, evicted, "archived");
        // This may be the last reference to the epoch's book, which is slow to free, so drop it in the background.
        raft::spawn_background(pace, || drop(lent)).await
    }

    /// Writes a group as it was planned, and evicts those of its epochs that haven't changed since.
    async fn archive_group(&self, epochs: Vec<ArchivedEpoch>, pace: Priority) -> io::Result<()> {
        let mut epochs = self.scan(epochs, pace).await?;
        {
            let ledger = status::read(&self.ledger);
            epochs.iter_mut().for_each(|archived| ledger.add_leaves(archived));
        }
        let epochs: Arc<[ArchivedEpoch]> = epochs.into();
        let (names, shared, cluster) = (
            self.names(&epochs, pace).await?,
            Arc::clone(&epochs),
            self.cluster,
        );
        let encoded = raft::spawn_background(pace, move || group::encode(&shared, cluster, &names)).await??;
        // Check that the group is still due: a snapshot installed meanwhile may have archived these epochs in other files.
        if status::read(&self.ledger).is_next_group(&epochs) {
            let mut held = Vec::new();
            let files = self.write(encoded.files, &mut held).await?;
            let add = || {
                self.ledger
                    .write()
                    .add_group(&epochs, files.clone(), encoded.parts)
            };
            if raft::block_in_place(add) {
                let evicted = self.evict(Arc::clone(&epochs), files).await;
                tracing::debug!(epochs = epochs.len(), evicted, "archived a group");
            }
        }
        raft::spawn_background(pace, || drop(epochs)).await
    }

    /// Scans each epoch. Those that the last checkpoint has hashed aren't hashed again.
    async fn scan(&self, epochs: Vec<ArchivedEpoch>, pace: Priority) -> io::Result<Vec<ArchivedEpoch>> {
        let digests = self.checkpoints.digests.lock().clone();
        raft::spawn_background(pace, move || digests.scan(epochs)).await
    }

    /// Looks up the assets and contracts that these epochs mention.
    async fn names(&self, epochs: &Arc<[ArchivedEpoch]>, pace: Priority) -> io::Result<Names> {
        let epochs = Arc::clone(epochs);
        let mut names = raft::spawn_background(pace, move || Names::meet(&epochs)).await?;
        raft::block_in_place(|| names.learn(&self.ledger));
        Ok(names)
    }

    /// Writes files durably. They stay as long as the guards that are added to `held`.
    async fn write(
        &self,
        encoded: Vec<(Attachment, Bytes)>,
        held: &mut Vec<AttachmentGuard>,
    ) -> io::Result<Vec<ArchiveFile>> {
        let mut files = Vec::new();
        for (attachment, content) in encoded {
            held.push(self.attachments.write(&attachment, content).await?);
            files.push(file(&attachment));
        }
        Ok(files)
    }

    /// Evicts the unchanged ones of these epochs while no entry is about to be applied: now, or right after the current batch.
    /// Returns their number.
    async fn evict(&self, epochs: Arc<[ArchivedEpoch]>, files: Vec<ArchiveFile>) -> usize {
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
