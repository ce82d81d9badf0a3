//! Where a diagnosis reads epochs: a node's archive, or a ledger that has them all in memory.

use futures::future::BoxFuture;
use ledger::{DryRun, Epoch, Ledger};
use raft::AttachmentError;

use crate::archive::Archive;
use crate::archive::observations::Observations;

pub(crate) trait Source: Sync {
    /// Adds all epochs of the observations' window.
    fn observe<'a>(
        &'a self,
        observations: &'a mut Observations,
    ) -> BoxFuture<'a, Result<(), AttachmentError>>;

    /// Prepares a dry run; `None` if the epoch isn't at hand.
    fn copy_epoch(&self, epoch: Epoch) -> BoxFuture<'_, Result<Option<DryRun>, AttachmentError>>;
}

impl Source for Archive {
    fn observe<'a>(
        &'a self,
        observations: &'a mut Observations,
    ) -> BoxFuture<'a, Result<(), AttachmentError>> {
        Box::pin(Archive::observe(self, observations))
    }

    fn copy_epoch(&self, epoch: Epoch) -> BoxFuture<'_, Result<Option<DryRun>, AttachmentError>> {
        Box::pin(async move { self.dry_run(epoch).await.map(|(run, _)| Some(run)) })
    }
}

impl Source for Ledger {
    fn observe<'a>(
        &'a self,
        observations: &'a mut Observations,
    ) -> BoxFuture<'a, Result<(), AttachmentError>> {
        observations.add_all_resident(self);
        Box::pin(std::future::ready(Ok(())))
    }

    fn copy_epoch(&self, epoch: Epoch) -> BoxFuture<'_, Result<Option<DryRun>, AttachmentError>> {
        Box::pin(async move { Ok(self.dry_run(epoch, None)) })
    }
}
