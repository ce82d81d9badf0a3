//! Reads from the node's archive and its kept log.

use std::collections::BTreeSet;

use ledger::{AssetId, Epoch, Statement};
use raft::{AttachmentError, BoxFuture};

use super::NodeBackend;
use crate::archive::ArchiveStatus;
use crate::archive::estimates::AssetEpochs;
use crate::audit::kept_log::Part;
use crate::backend::{Archives, RequestError};

impl Archives for NodeBackend {
    fn readable(&self, epoch: Epoch) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(async move {
            let shown = self.inner.archive.show(epoch).await;
            shown.map_err(|why| match why {
                // A disk error shuts the node down.
                AttachmentError::Disk(_) => RequestError::Stopping,
                AttachmentError::Damaged { .. } => why.into(),
            })
        })
    }

    fn exchanged<'a>(&'a self, epoch: Epoch, asset: &'a AssetId) -> BoxFuture<'a, Option<(i128, i128)>> {
        Box::pin(async move { self.inner.archive.exchanged(epoch, asset).await.ok() })
    }

    fn estimated<'a>(&'a self, asked: &'a AssetEpochs) -> BoxFuture<'a, Result<AssetEpochs, RequestError>> {
        Box::pin(async move {
            self.inner
                .archive
                .estimated(asked)
                .await
                .map_err(RequestError::from)
        })
    }

    fn archived_values<'a>(
        &'a self,
        epoch: Epoch,
        meters: &'a BTreeSet<AssetId>,
    ) -> BoxFuture<'a, Result<Option<Vec<Statement>>, RequestError>> {
        Box::pin(async move {
            self.inner
                .archive
                .metered(epoch, meters)
                .await
                .map_err(RequestError::from)
        })
    }

    fn kept_log(&self, chunk: usize) -> BoxFuture<'_, Result<Option<Part>, RequestError>> {
        Box::pin(async move {
            let Some(log) = &self.inner.kept_log else {
                return Ok(None);
            };
            let part = log.read(chunk).await;
            part.map_err(|why| RequestError::Damaged { why: why.to_string() })
        })
    }

    fn archive(&self) -> ArchiveStatus {
        self.inner.archive.status()
    }
}
