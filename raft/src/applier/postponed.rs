//! Postpones committed entries while the state machine lacks a file that one of them needs.
//!
//! The replica stays up meanwhile: it votes, stores the log and serves its files. It goes on once the file is
//! back, or once a peer's snapshot has replaced the entry.
//!
//! openraft is told that these entries are applied. Otherwise it couldn't finish its replay at the start,
//! would stop answering heartbeats once its queue is full, and couldn't send snapshots. The entries stay in
//! the log, which is purged only behind a snapshot.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::Ordering;

use openraft::storage::ApplyResponder;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{Applier, SnapshotData, next};
use crate::attachments::{AttachmentError, DIR};
use crate::types::{LogId, SnapshotMeta, TypeConfig};

/// The proposals that wait for their entries to be applied, in log order.
#[derive(Default)]
pub(super) struct Callers(VecDeque<(u64, ApplyResponder<TypeConfig>)>);

impl Callers {
    pub(super) fn push(&mut self, entry: LogId, responder: ApplyResponder<TypeConfig>) {
        self.0.push_back((entry.index(), responder));
    }

    pub(super) fn answer_up_to(&mut self, applied: u64) {
        while let Some((_, responder)) = self.0.pop_front_if(|(index, _)| *index <= applied) {
            responder.send(());
        }
    }
}

/// The committed entries after the last applied one.
struct Postponed {
    last: LogId,
    callers: Callers,
    /// The file that the next batch lacks; `None` while the state machine catches up.
    awaited_file: Option<String>,
}

#[derive(Default)]
pub(super) struct Postponement {
    entries: Mutex<Option<Postponed>>,
    begun: Notify,
    /// Held while postponed entries are applied or a snapshot is installed, which different tasks do.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Postponement {
    /// Postpones the entries up to `last`.
    pub(super) fn begin(&self, file: String, last: LogId, callers: Callers) {
        *self.entries.lock() = Some(Postponed {
            last,
            callers,
            awaited_file: None,
        });
        self.wait_for(file);
        self.begun.notify_one();
    }

    /// Postpones the entries up to `last` too, if earlier ones are postponed. Returns whether it did.
    pub(super) fn extend(&self, last: LogId, callers: &mut Callers) -> bool {
        let mut entries = self.entries.lock();
        let Some(postponed) = &mut *entries else {
            return false;
        };

        postponed.last = last;
        postponed.callers.0.append(&mut callers.0);
        true
    }

    fn wait_for(&self, file: String) {
        tracing::error!(
            "the next log entry needs {DIR}/{file}; waiting for that file, or for another member's newer snapshot"
        );
        if let Some(postponed) = &mut *self.entries.lock() {
            postponed.awaited_file = Some(file);
        }
    }

    /// Records that the state machine has got to this index.
    pub(super) fn advance(&self, applied: Option<u64>) {
        let mut entries = self.entries.lock();
        let (Some(postponed), Some(applied)) = (&mut *entries, applied) else {
            return;
        };

        postponed.awaited_file = None;
        postponed.callers.answer_up_to(applied);
        if postponed.last.index() <= applied {
            tracing::warn!(applied, "caught up with the entries that waited for a file");
            *entries = None;
        }
    }

    fn last(&self) -> Option<LogId> {
        self.entries.lock().as_ref().map(|postponed| postponed.last)
    }
}

impl Applier {
    /// The name of the file without which the next entry can't be applied.
    pub(crate) fn awaited_file(&self) -> Option<String> {
        self.postponement.entries.lock().as_ref()?.awaited_file.clone()
    }

    pub(crate) fn has_postponed(&self) -> bool {
        self.postponement.last().is_some()
    }

    pub(crate) async fn wait_until_postponed(&self) {
        while !self.has_postponed() {
            self.postponement.begun.notified().await;
        }
    }

    /// The last applied entry.
    pub(crate) fn last_applied(&self) -> Option<LogId> {
        self.applied.lock_off_executor().last
    }

    /// Applies postponed entries, until none is left or a file is lacking.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) async fn resume(&self) -> io::Result<()> {
        let attachments = &self.store.attachments;
        if self
            .awaited_file()
            .is_some_and(|file| attachments.is_damaged(&file))
        {
            return Ok(());
        }

        loop {
            let _turn = self.postponement.turn.lock().await;
            let Some(last) = self.postponement.last() else {
                return Ok(());
            };

            let start = next(self.last_applied());
            let batch = self.log.read(start, last.index() + 1, self.batch_bytes).await?;
            if batch.first().map(|entry| entry.log_id.index()) != Some(start) {
                return Err(io::Error::other(format!(
                    "the log lacks committed entries from index {start} on"
                )));
            }

            match self.apply_entries(batch).await {
                Ok(()) => self.postponement.advance(*self.progress.borrow()),
                Err(AttachmentError::Damaged { name, .. }) => {
                    self.postponement.wait_for(name);
                    return Ok(());
                }
                Err(AttachmentError::Disk(error)) => return Err(error),
            }

            // Cached entries need no I/O, and a long backlog must not delay heartbeats.
            tokio::task::yield_now().await;
        }
    }

    /// Whether a snapshot that ends with this entry replaces postponed entries, and no others. A later one
    /// would have to go through openraft, which takes snapshots only from a leader.
    pub(crate) fn can_skip_to(&self, entry: LogId) -> bool {
        Some(entry.index()) > *self.progress.borrow()
            && Some(entry) <= self.postponement.last()
            && self.log.contains(entry)
    }

    /// Installs a verified snapshot in place of postponed entries, unless they have been applied meanwhile.
    /// openraft would ignore it, because it knows these entries to be committed.
    ///
    /// # Errors
    /// The disk failed, or the state machine refused the snapshot. Either stops the replica.
    pub(crate) async fn skip_to(&self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let _turn = self.postponement.turn.lock().await;
        if !meta.last_log_id.is_some_and(|last| self.can_skip_to(last)) {
            return Ok(());
        }

        self.install(meta, snapshot).await?;
        self.is_unreported.store(true, Ordering::Release);
        self.due.notify_one();
        Ok(())
    }
}
