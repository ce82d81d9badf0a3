//! Checks whole files that no reader is waiting for: those that a backup has found damaged, and those that an
//! operator may have put back.

use super::{Attachment, AttachmentError, Attachments, DIR, MISSING, UNREADABLE, read_checked, unreadable};

impl Attachments {
    /// The number of damaged or missing files that no member has supplied, although all were asked.
    pub fn unrepaired(&self) -> u64 {
        let damaged = self.0.damaged.lock();
        damaged.values().filter(|damage| damage.tried.is_some()).count() as u64
    }

    /// If the file is damaged, waits until it is repaired or all members have been asked for it.
    pub(crate) async fn repair(&self, attachment: &Attachment) -> Result<(), AttachmentError> {
        let Some(defect) = self.defect(attachment).await else {
            return Ok(());
        };

        self.report(attachment, defect);
        match self.wait_for_repair(attachment).await {
            Some(what) => Err(unreadable(attachment, what)),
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
        if !was_tried || self.defect(attachment).await.is_some() {
            return false;
        }

        tracing::warn!("{DIR}/{name} is intact again");
        self.0.damaged.lock().remove(name);
        self.0.changed.send_replace(());
        true
    }

    /// What is wrong with the local file. No error stops the replica, because an operator may be copying the
    /// file right now.
    async fn defect(&self, attachment: &Attachment) -> Option<&'static str> {
        let reading = async {
            match self.open_local(&attachment.path()?).await? {
                Some(file) => {
                    read_checked(&*file, attachment, &(0..attachment.bytes), attachment.digest).await
                }
                None => Ok(Err(MISSING)),
            }
        };
        reading.await.map_or(Some(UNREADABLE), Result::err)
    }
}
