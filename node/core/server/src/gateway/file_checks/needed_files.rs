//! Keeps an action out of the log if a file that it needs is lost.
//!
//! Every node must load an entry's archived epochs before it applies that entry or any later one, so such an
//! entry would stop all nodes, and again after each restart. One intact copy is enough, because the others
//! fetch it.
//!
//! The whole file is checked, even if the epoch is cached or is only a part of it: the other nodes have other
//! caches, and fetch only whole files.

use std::collections::BTreeSet;

use ledger::Action;
use raft::Attachment;
use tokio::time::Instant;

use crate::archive::attachment;
use crate::gateway::{Gateway, RequestError};

/// The files that have been found intact for one request or wave.
#[derive(Default)]
pub(in crate::gateway) struct IntactFiles(BTreeSet<Attachment>);

impl Gateway {
    /// Makes sure that this node has intact copies of all archive files that an action needs.
    ///
    /// # Errors
    /// `FileLost` if no node can supply one, and `Damaged` if it hasn't arrived by the deadline.
    pub(in crate::gateway) async fn check_needed_files(
        &self,
        action: &Action,
        intact: &mut IntactFiles,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let attachments = self.inner.archive.attachments();

        // Hold the files under the ledger's lock, while it still refers to them.
        let (files, _held) = {
            let ledger = self.read_ledger().await;
            let mut files = BTreeSet::new();
            for epoch in ledger.needs_of(action) {
                if let Some((of_epoch, _)) = ledger.archived_epoch(epoch) {
                    files.extend(of_epoch.iter().map(attachment));
                }
            }
            if files.is_subset(&intact.0) {
                return Ok(());
            }

            let held = attachments.hold(files.iter().map(|file| file.name.clone()));
            (files, held)
        };

        for file in files {
            if !intact.0.contains(&file) {
                attachments.ensure_intact(&file, deadline).await?;
                intact.0.insert(file);
            }
        }
        Ok(())
    }
}
