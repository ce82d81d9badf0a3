//! Reads, writes and removes many small files at once. One by one, thread switches and directory syncs would
//! cost more than the files.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::{Attachment, AttachmentError, AttachmentGuard, AttachmentReader, Attachments, DIR, PIECE};

/// The number of files that are written before any is synced, which saves the file system a third of its
/// work. More would gain little, and use up the node's spare file descriptors.
const MAX_OPEN_FILES: usize = 8;

/// A range of a file, with the range's SHA-256.
type Part = (Attachment, Range<u64>, [u8; 32]);

impl Attachments {
    /// Like [`Attachments::write`] for each file, with one sync of the directory.
    pub async fn write_all(&self, files: Vec<(Attachment, Bytes)>) -> io::Result<Vec<AttachmentGuard>> {
        let store = self.clone();
        self.run_batch(async move { store.write_and_rename(files).await })
            .await
    }

    async fn write_and_rename(&self, files: Vec<(Attachment, Bytes)>) -> io::Result<Vec<AttachmentGuard>> {
        let mut synced = Vec::new();
        let mut guards = Vec::new();

        for chunk in files.chunks(MAX_OPEN_FILES) {
            let mut drafts = Vec::new();
            for (attachment, content) in chunk {
                let mut draft = self.begin(attachment.clone()).await?;
                draft.hash = None;
                for piece in content.chunks(PIECE) {
                    draft.write(content.slice_ref(piece)).await?;
                }
                draft.check()?;
                drafts.push(draft);
            }

            for draft in drafts {
                draft.file.sync().await?;
                synced.push((draft.attachment, draft.draft));
                guards.push(draft.hold);
            }
        }

        self.rename(synced).await?;
        Ok(guards)
    }

    /// Like [`Attachments::read_range`] for each part, but opens each file only once. Nothing is kept for a
    /// later call, which therefore notices any damage since this one.
    pub async fn read_all(
        &self,
        parts: Vec<Part>,
        reader: AttachmentReader,
    ) -> Result<Vec<Bytes>, AttachmentError> {
        if parts.is_empty() {
            return Ok(Vec::new());
        }

        let parts: Arc<[Part]> = parts.into();
        let shared = Arc::clone(&parts);
        let store = self.clone();
        let intact = self
            .run_batch(async move { store.read_intact(&shared).await })
            .await?;

        let mut contents = Vec::with_capacity(parts.len());
        for ((attachment, range, digest), content) in parts.iter().zip(intact) {
            contents.push(match content {
                Some(content) => content,
                // This reports the damage, and waits for the repair.
                None => {
                    self.read_range(attachment, range.clone(), *digest, reader)
                        .await?
                }
            });
        }
        Ok(contents)
    }

    /// The content of each part; `None` if it is damaged or missing.
    async fn read_intact(&self, parts: &[Part]) -> io::Result<Vec<Option<Bytes>>> {
        let mut by_file: BTreeMap<&Attachment, Vec<usize>> = BTreeMap::new();
        for (position, (attachment, ..)) in parts.iter().enumerate() {
            by_file.entry(attachment).or_default().push(position);
        }

        let mut contents = vec![None; parts.len()];
        for (attachment, positions) in by_file {
            let Some(file) = self.open_local(&attachment.path()?).await? else {
                continue;
            };
            for position in positions {
                let (_, range, digest) = &parts[position];
                contents[position] = super::read_checked(&*file, attachment, range, *digest)
                    .await?
                    .ok();
            }
        }
        Ok(contents)
    }

    /// Removes these files. The caller holds the lock for sweeping.
    pub(super) async fn remove_all(&self, names: Vec<String>) -> io::Result<()> {
        let disk = Arc::clone(&self.0.disk);
        self.run_batch(async move {
            for name in names {
                disk.remove(&format!("{DIR}/{name}")).await?;
            }
            Ok(())
        })
        .await
    }

    /// Runs disk operations as [one batch](crate::Disk::run_batch). An error stops the replica.
    async fn run_batch<T: Send + 'static>(
        &self,
        operations: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        let batch = async move { drop(sender.send(operations.await)) };
        self.0.disk.run_batch(Box::pin(batch)).await;

        let result = receiver
            .await
            .unwrap_or_else(|_| Err(io::Error::other("a batch of disk operations was aborted")));
        result.map_err(|error| self.fail(error))
    }
}
