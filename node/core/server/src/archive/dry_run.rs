//! Dry runs of sealing. An archived epoch is read for one, but neither loaded nor cached.

use ledger::{DryRun, Epoch, Outstanding, Revision};
use raft::AttachmentError;

use super::Archive;

impl Archive {
    /// Prepares a dry run of the epoch's present revision.
    pub(crate) async fn dry_run(&self, epoch: Epoch) -> Result<(DryRun, Revision), AttachmentError> {
        // Retry if the epoch is corrected or evicted while its files are being read.
        loop {
            let read = self.read_epoch(epoch).await?;
            let ledger = self.view.read();
            let current = read
                .as_ref()
                .filter(|(_, files)| ledger.uncached_files(epoch) == Some(&files[..]));
            if let Some(run) = ledger.dry_run(epoch, current.map(|(archived, _)| archived)) {
                return Ok((run, ledger.revision(epoch)));
            }
        }
    }

    /// Carries out a dry run, and remembers if it finds nothing. `None` if sealing the epoch would be
    /// refused.
    pub(crate) fn outstanding(&self, epoch: Epoch, run: DryRun, revision: Revision) -> Option<Outstanding> {
        let outstanding = threads::block_in_place(|| run.run()).ok()?;
        if outstanding.is_empty() {
            self.view.write_cache().mark_checked(epoch, revision);
        }
        Some(outstanding)
    }
}
