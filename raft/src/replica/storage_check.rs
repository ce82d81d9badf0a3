//! Looks for damage in the files that nobody reads, while other members still have intact copies.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures::future::BoxFuture;

use super::Replica;
use crate::attachments::Attachment;
use crate::disk::Scanner;

/// The result of [`Replica::check_storage`].
#[derive(Debug)]
pub struct StorageCheck {
    /// The time that the throttle allowed for the reads. It depends only on the files' number and sizes.
    pub reading_time: Duration,
    /// Present if the newest snapshot is damaged.
    pub damaged_snapshot: Option<DamagedSnapshot>,
}

/// A snapshot from which the replica couldn't restart. A later snapshot replaces it.
#[derive(Debug)]
pub struct DamagedSnapshot {
    /// The last index that it covers.
    pub index: u64,
    /// What is wrong with it.
    pub error: io::Error,
}

impl Replica {
    /// Reads the newest snapshot, its attachments and the state machine's `files` at a throttled rate.
    /// Damaged attachments are fetched from the other members, which this doesn't wait for.
    pub fn check_storage(&self, mut files: BTreeSet<Attachment>) -> BoxFuture<'_, StorageCheck> {
        Box::pin(async move {
            let applier = &self.0.applier;
            if let Some((_, snapshot)) = applier.newest() {
                files.extend(snapshot.attachments.iter().cloned());
            }

            let mut scanner = Scanner::throttled();
            for file in &files {
                self.check_attachment(file, &mut scanner).await;
            }

            let mut damaged_snapshot = None;
            if let Some(index) = applier.covered().map(|last| last.index())
                && let Err(error) = applier.store().verify(index, &mut scanner).await
            {
                damaged_snapshot = Some(DamagedSnapshot { index, error });
            }

            StorageCheck {
                reading_time: scanner.paused(),
                damaged_snapshot,
            }
        })
    }

    async fn check_attachment(&self, file: &Attachment, scanner: &mut Scanner) {
        let attachments = &self.0.context.attachments;
        if attachments.defect(file, scanner).await.is_none() {
            return;
        }

        // A pass can take hours, and holds no file, so this one may have been deleted for a good reason. It
        // may even have been written again since.
        let _held = attachments.hold([file.name.clone()]);
        if self.0.applier.attached().contains(&file.name)
            && let Some(defect) = attachments.defect(file, scanner).await
        {
            attachments.report(file, defect);
        }
    }
}
