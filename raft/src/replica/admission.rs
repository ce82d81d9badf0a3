//! Whether the group accepts this node and its disk.

use std::collections::BTreeMap;
use std::io;

use futures::future::BoxFuture;
use openraft::Raft;
use tokio::sync::watch;

use super::Replica;
use crate::applier::Applier;
use crate::disk::Disk;
use crate::log_store::LogStore;
use crate::manifest;
use crate::transport::{self, Rejection, Stage};
use crate::types::TypeConfig;

/// Awaits the end of the quarantine, and then allows elections. `incomplete` is the disk if it is marked as
/// having lost a file, and that mark is then cleared.
pub(super) async fn rejoin(
    quarantine: impl Future<Output = io::Result<()>>,
    raft: &Raft<TypeConfig, Applier>,
    log: &LogStore,
    incomplete: Option<&dyn Disk>,
) -> io::Result<()> {
    quarantine.await?;
    raft.runtime_config().elect(true);

    let Some(disk) = incomplete else { return Ok(()) };

    // Applied entries may not be synced yet, so flush the log before marking the disk as complete.
    log.flush().await?;
    manifest::mark_complete(disk).await
}

impl Replica {
    /// The id that this node's disk got when it was first used.
    pub fn disk_id(&self) -> u128 {
        self.0.context.identity.disk
    }

    /// Whether the disk had neither log entries nor a snapshot when the replica started.
    pub fn started_empty(&self) -> bool {
        self.0.started_empty
    }

    /// Exchanges a hello with a peer, which need not be a member yet.
    ///
    /// # Errors
    /// `PermissionDenied` if either side refuses the other, or a network error.
    pub fn greet<'a>(&'a self, peer: u64, addr: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(transport::greet(&self.0.context, peer, addr))
    }

    /// The peers that refuse this node permanently, as of the last attempt to connect to each.
    pub fn rejections(&self) -> watch::Receiver<BTreeMap<u64, Rejection>> {
        self.0.context.rejections.watch()
    }

    /// Whether the node is still in the quarantine of [`StartOptions`](super::StartOptions).
    pub fn is_quarantined(&self) -> bool {
        self.0.context.stage() != Stage::Trusted
    }

    /// Ends the quarantine at once. Only safe if the disk has everything that the node ever wrote, so it has
    /// no effect after a [loss](Replica::data_loss).
    pub fn end_quarantine(&self) {
        if self.0.context.loss.is_none() {
            self.0.context.advance(Stage::Trusted);
        }
    }

    /// Describes the file that was missing or too short at the start, until the node has caught up and votes
    /// again.
    pub fn data_loss(&self) -> Option<&str> {
        let loss = self.0.context.loss.as_deref()?;
        self.is_quarantined().then_some(loss)
    }
}
