//! Keeps the files of a received snapshot under temporary names until it is accepted, so that a refused one
//! replaces nothing.
//!
//! A staged file is identified by name, length and digest. It outlasts an interrupted transfer until the next
//! sweep, so a retry doesn't send it again.

use std::io;

use bytes::Bytes;

use super::{Attachment, AttachmentGuard, Attachments, Draft, bad};

impl Draft {
    /// Syncs a checked file, and leaves it under its temporary name.
    pub(crate) async fn stage(self) -> io::Result<AttachmentGuard> {
        let attachments = &self.hold.attachments;
        self.file.sync().await.map_err(|error| attachments.fail(error))?;
        let duplicate = attachments.0.staged.lock().insert(self.attachment, self.draft);
        if let Some(duplicate) = duplicate {
            attachments.0.disk.remove(&duplicate).await?;
        }
        Ok(self.hold)
    }
}

impl Attachments {
    /// Reads a staged or local file that a peer has named. The peer may be wrong, so a mismatch starts no
    /// repair.
    pub(crate) async fn read_offered(&self, attachment: &Attachment) -> io::Result<Bytes> {
        let staged = self.0.staged.lock().get(attachment).cloned();
        let path = staged.unwrap_or(attachment.path()?);
        match self
            .read_local(&path, attachment, &(0..attachment.bytes), attachment.digest)
            .await?
        {
            Ok(content) => Ok(content),
            Err(what) => {
                self.0.differing.lock().insert(attachment.clone());
                Err(bad(&path, what))
            }
        }
    }

    /// Gives the staged files of an accepted snapshot their names. A disk error stops the replica.
    pub(crate) async fn accept_staged(&self, attachments: &[Attachment]) -> io::Result<()> {
        let _alone = self.0.sweeping.lock().await;
        let drafts: Vec<_> = attachments
            .iter()
            .filter_map(|one| self.0.staged.lock().remove_entry(one))
            .collect();
        if drafts.is_empty() {
            Ok(())
        } else {
            self.rename(drafts).await.map_err(|error| self.fail(error))
        }
    }

    /// Removes the staged files that no transfer holds. A disk error stops the replica.
    pub(crate) async fn discard_staged(&self) -> io::Result<()> {
        let _alone = self.0.sweeping.lock().await;
        let unused: Vec<_> = {
            let mut staged = self.0.staged.lock();
            let held = self.0.held.lock();
            staged
                .extract_if(.., |one, _| !held.contains_key(&one.name))
                .collect()
        };
        for (_, draft) in unused {
            self.0
                .disk
                .remove(&draft)
                .await
                .map_err(|error| self.fail(error))?;
        }
        Ok(())
    }
}
