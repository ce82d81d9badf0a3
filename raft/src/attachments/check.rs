//! Checks whole files that no reader is waiting for: in the background, before an entry needs them, after a
//! backup has found them damaged, and when an operator may have put them back.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use sha256::Sha256;
use tokio::time::{Instant, timeout_at};

use super::{Attachment, AttachmentError, Attachments, DAMAGED, DIR, MISSING, UNREADABLE, lost, unreadable};
use crate::disk::Scanner;

/// An intact file is trusted for a second for each of these bytes. Otherwise a large one would be hashed
/// again for each of its many parts that is needed.
const TRUSTED_BYTES_PER_SECOND: u32 = 4 << 20;

impl Attachments {
    /// The number of damaged or missing files that no member has supplied, although all were asked.
    pub fn unrepaired(&self) -> u64 {
        let damaged = self.0.damaged.lock();
        damaged.values().filter(|damage| damage.tried.is_some()).count() as u64
    }

    pub(crate) fn is_damaged(&self, name: &str) -> bool {
        self.0.damaged.lock().contains_key(name)
    }

    /// Whether this is one of the [unrepaired](Attachments::unrepaired) files.
    pub(crate) fn is_lost(&self, attachment: &Attachment) -> bool {
        let damaged = self.0.damaged.lock();
        let damage = damaged.get(&attachment.name);
        damage.is_some_and(|damage| damage.attachment == *attachment && damage.tried.is_some())
    }

    /// Waits until a file is [unrepaired](Attachments::unrepaired) that isn't in `known`. It adds that file,
    /// and removes those that are intact again.
    pub async fn wait_for_loss(&self, known: &mut BTreeSet<String>) {
        let mut changed = self.0.changed.subscribe();
        loop {
            let mut is_new = false;
            {
                let damaged = self.0.damaged.lock();
                known.retain(|name| damaged.contains_key(name));
                for (name, damage) in &*damaged {
                    is_new |= damage.tried.is_some() && known.insert(name.clone());
                }
            }
            if is_new {
                return;
            }

            // Waiting on the channel can't fail, because `self` owns its sender.
            let _ = changed.changed().await;
        }
    }

    /// Makes sure that this node has an intact copy of a held file, and so can also supply it to the others.
    ///
    /// # Errors
    /// The file is damaged, and no member has supplied it by the deadline.
    pub async fn ensure_intact(
        &self,
        attachment: &Attachment,
        deadline: Instant,
    ) -> Result<(), AttachmentError> {
        let name = &attachment.name;
        if self.is_trusted(name) {
            return Ok(());
        }

        let Ok(repaired) = timeout_at(deadline, self.repair(attachment)).await else {
            return Err(unreadable(
                attachment,
                "still being checked or fetched".to_owned(),
            ));
        };
        repaired?;

        let until = Instant::now() + Duration::from_secs(attachment.bytes) / TRUSTED_BYTES_PER_SECOND;
        self.0.trusted_until.lock().insert(name.clone(), until);
        Ok(())
    }

    fn is_trusted(&self, name: &str) -> bool {
        let is_damaged = self.is_damaged(name);

        let now = Instant::now();
        let mut trusted_until = self.0.trusted_until.lock();
        trusted_until.retain(|_, until| *until > now);
        trusted_until.contains_key(name) && !is_damaged
    }

    /// If the file is damaged, waits until it is repaired or all members have been asked for it.
    pub(crate) async fn repair(&self, attachment: &Attachment) -> Result<(), AttachmentError> {
        let Some(defect) = self.defect(attachment, &mut Scanner::unthrottled()).await else {
            return Ok(());
        };

        self.report(attachment, defect);
        match self.wait_for_repair(attachment).await {
            Some(what) => Err(lost(attachment, what)),
            None => Ok(()),
        }
    }

    /// Ends the repair of a file that no member has supplied, if it is intact by now. Returns whether it is.
    pub(crate) async fn notice_return(&self, attachment: &Attachment) -> bool {
        let name = &attachment.name;
        let was_tried = self
            .0
            .damaged
            .lock()
            .get(name)
            .is_some_and(|damage| damage.tried.is_some());
        if !was_tried
            || self
                .defect(attachment, &mut Scanner::unthrottled())
                .await
                .is_some()
        {
            return false;
        }

        tracing::warn!("{DIR}/{name} is intact again");
        self.0.damaged.lock().remove(name);
        self.0.changed.send_replace(());
        true
    }

    /// What is wrong with the local file. No error stops the replica, because an operator may be copying the
    /// file right now.
    pub(crate) async fn defect(
        &self,
        attachment: &Attachment,
        scanner: &mut Scanner,
    ) -> Option<&'static str> {
        self.find_defect(attachment, scanner)
            .await
            .unwrap_or(Some(UNREADABLE))
    }

    async fn find_defect(
        &self,
        attachment: &Attachment,
        scanner: &mut Scanner,
    ) -> io::Result<Option<&'static str>> {
        let Some(file) = self.open_local(&attachment.path()?).await? else {
            return Ok(Some(MISSING));
        };
        if file.size().await? != attachment.bytes {
            return Ok(Some(DAMAGED));
        }

        let mut hash = Sha256::new();
        scanner
            .scan(&*file, 0..attachment.bytes, |piece| hash.update(piece))
            .await?;
        Ok((hash.finalize() != attachment.digest).then_some(DAMAGED))
    }
}
