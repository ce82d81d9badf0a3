//! Decodes archived epochs from their files, for the entries that change them and for readers.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ledger::state::archive::{ArchiveFile, ArchivedEpoch};
use ledger::state::snapshot::Bounds;
use ledger::{Digest, Epoch, Ledger};
use raft::{AttachmentError, AttachmentGuard, AttachmentReader};

use super::content::Content;
use super::source::Source;
use super::{Archive, format};
use crate::runtime::feed::ApplyEvent;

/// No further epoch is read together with tables of this size.
const BATCH_BYTES: u64 = 1 << 20;
/// Tables up to this size, which are those of a small epoch or two, aren't worth a thread switch.
const MAX_INLINE_BYTES: usize = 16 << 10;
const MAX_INLINE_EPOCHS: usize = 8;

/// What is needed to read an archived epoch without the ledger.
struct StoredEpoch {
    epoch: Epoch,
    tables: Vec<Source>,
    bounds: Bounds,
    digest: Option<Digest>,
    _held: AttachmentGuard,
}

impl StoredEpoch {
    fn decode(&self, contents: &[Content]) -> io::Result<ArchivedEpoch> {
        let epoch = self.epoch;
        let archived =
            format::decode(epoch, self.bounds, contents).map_err(|error| self.invalid(&error.to_string()))?;

        if self.digest.is_some() && self.digest != archived.digest() {
            return Err(self.invalid(&format!(
                "epoch {epoch} doesn't have the digest that the ledger recorded"
            )));
        }
        Ok(archived)
    }

    /// The checksums match, so the files were written like this, and fetching a peer's copy wouldn't help.
    fn invalid(&self, why: &str) -> io::Error {
        let names: Vec<&str> = self.tables.iter().map(|table| table.file.name.as_str()).collect();
        let message = format!("archive/{}: {why}", names.join(", archive/"));
        io::Error::new(io::ErrorKind::InvalidData, message)
    }
}

impl Archive {
    /// Loads archived epochs into memory for the entries that need them.
    ///
    /// # Errors
    /// A disk operation failed, which stops the replica. Or a file is damaged and no other node supplied it,
    /// which makes the entries wait.
    pub(crate) async fn load(&self, epochs: BTreeSet<Epoch>) -> Result<(), AttachmentError> {
        let loaded = self.load_in_batches(epochs).await;
        if loaded.is_err() {
            // No entry follows for now. Without evictions there might be no room for the next attempt.
            self.applied(&mut self.ledger.write(), false);
        }
        loaded
    }

    async fn load_in_batches(&self, mut epochs: BTreeSet<Epoch>) -> Result<(), AttachmentError> {
        while !epochs.is_empty() {
            let mut decoded = Vec::new();
            let mut stored = Vec::new();
            {
                // Under one lock, each archived epoch is either cached or not, whatever concurrent readers
                // do.
                let ledger = self.ledger.read();
                let mut bytes = 0;
                while bytes < BATCH_BYTES
                    && let Some(epoch) = epochs.pop_first()
                {
                    bytes += ledger.archived_bytes(epoch).unwrap_or(0);
                    decoded.extend(ledger.cached_epoch(epoch));
                    stored.extend(self.locate(&ledger, epoch));
                }
            }

            let read = self.read_epochs(&stored, AttachmentReader::Machine).await?;
            decoded.extend(read.into_iter().map(Arc::new));
            self.make_resident(decoded);
        }
        Ok(())
    }

    /// Gives epochs back to the ledger and to the actors.
    fn make_resident(&self, epochs: Vec<Arc<ArchivedEpoch>>) {
        let mut loaded = Vec::new();
        for archived in epochs {
            if self.ledger.write().load(&archived) {
                loaded.push(archived.epoch());
            }
        }
        if loaded.is_empty() {
            return;
        }

        self.thaws.fetch_add(loaded.len() as u64, Ordering::Relaxed);
        self.loaded.store(true, Ordering::Release);
        for epoch in &loaded {
            tracing::debug!(%epoch, "loaded from the archive");
        }

        // Export only now. An export shares the contracts, so each further load would copy them.
        let ledger = self.ledger.read();
        self.feed(ApplyEvent::Loaded {
            index: ledger.applied().unwrap_or(0),
            export: ledger.export_epochs(&loaded),
            epochs: loaded,
        });
    }

    /// Reads an epoch from its files for a client; `None` if it is in memory.
    pub(super) async fn read_epoch(
        &self,
        epoch: Epoch,
    ) -> Result<Option<(ArchivedEpoch, Vec<ArchiveFile>)>, AttachmentError> {
        let Some(stored) = self.locate(&self.view.read(), epoch) else {
            return Ok(None);
        };

        let files = stored.tables.iter().map(|table| table.file.clone()).collect();
        let mut read = self.read_epochs(&[stored], AttachmentReader::Guest).await?;
        Ok(read.pop().map(|archived| (archived, files)))
    }

    /// Finds an epoch's tables and protects their files; `None` if it is in memory.
    fn locate(&self, ledger: &Ledger, epoch: Epoch) -> Option<StoredEpoch> {
        let tables = Source::all(ledger, epoch)?;
        Some(StoredEpoch {
            epoch,
            bounds: ledger.bounds(),
            digest: ledger.archived_epoch(epoch).and_then(|(_, digest)| digest),
            _held: self.hold(&tables),
            tables,
        })
    }

    async fn read_epochs(
        &self,
        epochs: &[StoredEpoch],
        reader: AttachmentReader,
    ) -> Result<Vec<ArchivedEpoch>, AttachmentError> {
        let tables: Vec<Source> = epochs.iter().flat_map(|stored| stored.tables.clone()).collect();
        let contents = self.read(&tables, reader).await?;
        self.loads.fetch_add(epochs.len() as u64, Ordering::Relaxed);

        // Restoring many epochs takes time, even if their compact tables are already decoded.
        let bytes: usize = contents.iter().map(Content::encoded_bytes).sum();
        let is_large = bytes > MAX_INLINE_BYTES || epochs.len() > MAX_INLINE_EPOCHS;
        raft::block_in_place_if(is_large, || {
            let mut decoded = Vec::with_capacity(epochs.len());
            let mut rest = &contents[..];
            for stored in epochs {
                let (own, others) = rest.split_at(stored.tables.len());
                decoded.push(stored.decode(own)?);
                rest = others;
            }
            Ok(decoded)
        })
    }
}
