//! Gives a peer the files of an epoch, from which it replaces a group whose own files it has lost.

use bytes::Bytes;
use ledger::Epoch;
use raft::AttachmentReader;

use super::Gateway;
use crate::archive::attachment;

/// The most that a node sends of one epoch's files. A small group has about a megabyte.
const MAX_SENT_BYTES: u64 = 4 << 20;

impl Gateway {
    /// Answers [`EpochFiles`](super::peer_protocol::Request::EpochFiles); `None` if the files are large or damaged.
    pub(super) async fn files_for_peer(&self, epoch: u64) -> Option<Vec<Bytes>> {
        let epoch = Epoch::new(epoch).ok()?;
        let attachments = self.inner.archive.attachments();

        // Hold the files under the ledger's lock, while it still refers to them.
        let (files, _held) = {
            let ledger = self.read_ledger().await;
            let own = ledger.archived_epoch(epoch).map(|(files, _)| files);
            let files = own.or_else(|| Some(ledger.group_of(epoch)?.0))?;
            let held = attachments.hold(files.iter().map(|file| file.name.clone()));
            (Vec::from_iter(files.iter().map(attachment)), held)
        };
        if files.iter().map(|file| file.bytes).sum::<u64>() > MAX_SENT_BYTES {
            return None;
        }

        let mut contents = Vec::new();
        for file in &files {
            contents.push(attachments.read(file, AttachmentReader::Guest).await.ok()?);
        }
        Some(contents)
    }
}
