//! Reads the kept log of a backup or a stopped node.
//!
//! No entry is applied here, so the disk's Parquet files, which could inflate without limit, are never
//! opened.

use std::io;

use ledger::{Body, Digest, Entry};
use raft::Payload;
use raft::offline::Image;

use crate::audit::kept_log::Contents;
use crate::audit::record::Record;
use crate::checkpoint::snapshot::Snapshot;

/// Returns the whole log, and the newest certified block according to the snapshot.
///
/// # Errors
/// The disk is damaged, or doesn't keep its log.
pub async fn read(image: &Image) -> io::Result<(Contents, Option<(u64, Digest)>)> {
    let committed = image.committed().ok_or_else(|| {
        io::Error::other("it holds no ledger: the cluster had not started when this was written")
    })?;
    let (mut kept, certified) = match image.snapshot().await? {
        Some(bytes) => {
            let Snapshot { ledger, kept, .. } = Snapshot::decode(&bytes).map_err(io::Error::other)?;
            let newest = ledger.certified().and_then(|index| ledger.block(index));
            (
                kept.ok_or_else(|| io::Error::other("its snapshot lacks the kept log"))?,
                newest.map(|block| (block.header.index, block.digest)),
            )
        }
        None => (Contents::default(), None),
    };
    // The stored commit index may lag, so later signature entries count too. Nodes sign only committed
    // blocks.
    let mut last = committed;
    for index in image.indexes().filter(|index| *index > committed) {
        if let Payload::App(bytes) = image.entry(index).await?
            && Entry::decode(&bytes).is_ok_and(|entry| matches!(entry.body, Body::Attestations { .. }))
        {
            last = index;
        }
    }
    for index in image.indexes().take_while(|index| *index <= last) {
        kept.push(index, &Record::Entry(image.entry(index).await?));
    }
    Ok((kept, certified))
}
