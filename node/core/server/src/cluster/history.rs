//! All that a disk knows, whether or not it is confirmed, so that a recovery can compare it with its source.

use std::io;

use ledger::{Body, Digest, Envelope, Genesis, Ledger};
use raft::Payload;
use raft::offline::Image;

use super::recovery::{apply_log, decode, restore};
use crate::audit::kept_log::Contents;
use crate::audit::record::{self, Record};

/// Receives an action with the index of its entry.
pub type Visitor<'a> = dyn FnMut(u64, &Envelope) + 'a;

/// A disk with its whole log applied. Nothing is verified but the checksums.
pub struct History {
    image: Image,
    ledger: Ledger,
    /// The log up to the snapshot, if the cluster keeps it.
    kept: Option<Contents>,
    snapshot_state: Digest,
}

impl History {
    /// Replays the disk's log to its last entry.
    ///
    /// # Errors
    /// The disk is damaged, or was written by a newer build.
    pub async fn read(image: Image, genesis: &Genesis) -> io::Result<History> {
        let (mut ledger, kept) = restore(&image, genesis).await?;
        let snapshot_state = ledger.state();
        apply_log(&image, &mut ledger, &mut None, u64::MAX).await?;

        Ok(History {
            image,
            ledger,
            kept,
            snapshot_state,
        })
    }

    /// The disk.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// The ledger after the last entry.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The last index in the snapshot; 0 without one.
    pub fn snapshot_index(&self) -> u64 {
        self.image.position().map_or(0, raft::Position::index)
    }

    /// The running digest in the snapshot, which every action changes.
    pub fn snapshot_state(&self) -> Digest {
        self.snapshot_state
    }

    /// Whether the actions in the snapshot can be listed too.
    pub fn keeps_log(&self) -> bool {
        self.kept.is_some()
    }

    /// Visits the actions after the entry at `after` in order, as far as they can be listed.
    ///
    /// # Errors
    /// A file of the log is damaged.
    pub async fn visit_actions(&self, after: u64, visit: &mut Visitor<'_>) -> io::Result<()> {
        if let Some(kept) = &self.kept
            && self.snapshot_index() > after
        {
            let first = self.first_chunk_after(kept, after).await?;
            for chunk in &kept.chunks[first..] {
                visit_chunk(&self.image.attachment(chunk).await?, after, visit)?;
            }
            for chunk in kept.tail_chunks() {
                visit_chunk(&chunk?, after, visit)?;
            }
        }

        for index in self.image.indexes().filter(|index| *index > after) {
            visit_entry(index, &self.image.entry(index).await?, visit)?;
        }
        Ok(())
    }

    /// Searches from the end, because the log may have years that a backup of last night shares.
    async fn first_chunk_after(&self, kept: &Contents, after: u64) -> io::Result<usize> {
        for (number, chunk) in kept.chunks.iter().enumerate().rev() {
            let records = record::unpack(&self.image.attachment(chunk).await?)?;
            if records.first().is_some_and(|(index, _)| *index <= after) {
                return Ok(number);
            }
        }
        Ok(0)
    }
}

fn visit_chunk(chunk: &[u8], after: u64, visit: &mut Visitor<'_>) -> io::Result<()> {
    for (index, record) in record::unpack(chunk)? {
        if let Record::Entry(payload) = record
            && index > after
        {
            visit_entry(index, &payload, visit)?;
        }
    }
    Ok(())
}

fn visit_entry(index: u64, payload: &Payload, visit: &mut Visitor<'_>) -> io::Result<()> {
    if let Payload::App(bytes) = payload
        && let Some(entry) = decode(index, bytes)?
        && let Body::Envelopes { envelopes } = &entry.body
    {
        for envelope in envelopes {
            visit(index, envelope);
        }
    }
    Ok(())
}
