//! The background task that moves epochs from memory into files, one at a time.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ledger::Epoch;
use ledger::state::archive::{ArchiveFile, ArchivedEpoch};
use raft::{AttachmentGuard, Priority, Replica, Role};
use tokio::sync::{oneshot, watch};

use super::format::{self, Names};
use super::{Archive, PendingEviction, file};
use crate::runtime::status;

impl Archive {
    /// Moves epochs out until the replica stops, and stops it when that fails. It begins before the replica, which applies what its log has
    /// before it is known.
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

    /// Runs until something fails, for which the replica stops: without an archivist memory would have no bound. `ready_at` tells what was committed when the node
    /// started, once that is known: until it is applied, a node has more urgent things to do.
    pub(super) async fn run(&self, ready_at: watch::Receiver<Option<u64>>) -> io::Error {
        let _guard = ArchiverGuard(self);
        loop {
            self.due.notified().await;
            if let Err(error) = self.archive_all(&ready_at).await {
                tracing::error!(%error, "archiver stopped");
                return error;
            }
        }
    }

    /// Archives everything that should leave memory and can.
    pub(super) async fn archive_all(&self, ready_at: &watch::Receiver<Option<u64>>) -> io::Result<()> {
        while let Some((epoch, pace)) = self.next(ready_at) {
            self.archive(epoch, pace).await?;
        }
        Ok(())
    }

    /// The next epoch to archive, and whether that can give way to everything else.
    pub(super) fn next(&self, ready_at: &watch::Receiver<Option<u64>>) -> Option<(Epoch, Priority)> {
        let ledger = status::read(&self.ledger);
        let epoch = ledger.evictable(&self.limits.policy());
        self.at_work.store(epoch.is_some(), Ordering::Release);
        self.measure(&ledger);
        let ready_at = *ready_at.borrow();
        let ready = ready_at.is_some() && ledger.applied() >= ready_at;
        let held = ledger.memory_usage();
        let pace = match self.limits.is_full(held) || (ready && self.limits.is_late(held)) {
            true => Priority::Beside,
            false => Priority::Behind,
        };
        epoch.map(|epoch| (epoch, pace))
    }

    async fn archive(&self, epoch: Epoch, pace: Priority) -> io::Result<()> {
        let Some(lent) = status::read(&self.ledger).snapshot_epoch(epoch) else {
            return Ok(());
        };
        let mut lent = raft::spawn_background(pace, || lent.scan()).await?;
        let unchanged = {
            let ledger = status::read(&self.ledger);
            ledger.add_leaves(&mut lent);
            let files = ledger.unchanged_files(epoch);
            // The ledger refers to them at this moment.
            files.map(|files| {
                let names = files.iter().map(|file| file.name.clone());
                let held = self.attachments.hold(names);
                (files, vec![held])
            })
        };
        let lent = Arc::new(lent);
        let (files, held) = match unchanged {
            Some(unchanged) => unchanged,
            None => self.write(&lent, pace).await?,
        };
        let bytes: u64 = files.iter().map(|file| file.bytes).sum();
        let evicted = self.evict(Arc::clone(&lent), files).await;
        drop(held);
        tracing::debug!(%epoch, statements = lent.len(), bytes, evicted, "archived");
        // Nobody else may have the book any more: to drop it takes a while.
        raft::spawn_background(pace, || drop(lent)).await
    }

    /// Writes an epoch's files, which are durable then.
    async fn write(
        &self,
        lent: &Arc<ArchivedEpoch>,
        pace: Priority,
    ) -> io::Result<(Vec<ArchiveFile>, Vec<AttachmentGuard>)> {
        let (lent, cluster) = (Arc::clone(lent), self.cluster);
        let met = Arc::clone(&lent);
        let mut names = raft::spawn_background(pace, move || Names::meet(&met)).await?;
        raft::block_in_place(|| names.learn(&self.ledger));
        let encoded = raft::spawn_background(pace, move || format::encode(&lent, cluster, &names)).await??;
        let (mut files, mut held) = (Vec::new(), Vec::new());
        for (attachment, content) in encoded {
            held.push(self.attachments.write(&attachment, content).await?);
            files.push(file(&attachment));
        }
        Ok((files, held))
    }

    /// Evicts an unchanged epoch while no entry is about to be applied: now, or right after the current batch.
    async fn evict(&self, book: Arc<ArchivedEpoch>, files: Vec<ArchiveFile>) -> bool {
        let (told, answer) = oneshot::channel();
        *self.leaving.lock() = Some(PendingEviction { book, files, told });
        {
            let mut ledger = raft::block_in_place(|| self.ledger.write());
            if !self.is_applying() {
                self.leave(&mut ledger);
            }
        }
        answer.await.unwrap_or(false)
    }
}

/// The replica once it has started; `None` if it could not.
async fn known(mut replica: watch::Receiver<Option<Replica>>) -> Option<Replica> {
    replica.wait_for(Option::is_some).await.ok()?.clone()
}

/// Releases the state machine's backpressure when the archiver exits.
struct ArchiverGuard<'a>(&'a Archive);

impl Drop for ArchiverGuard<'_> {
    fn drop(&mut self) {
        let archive = self.0;
        let ledger = archive.ledger.read();
        archive.at_work.store(false, Ordering::Release);
        archive.measure(&ledger);
    }
}
