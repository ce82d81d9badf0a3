//! What the ledger has on disk: its archive, the kept log, and what the node knew before its restart.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use ledger::base::canonical::DecodeError;
use ledger::state::ledger::CheckedEpochs;
use ledger::{Entry, Ledger};
use parking_lot::RwLock;
use raft::{AttachmentError, BoxFuture, Committed, Payload};

use crate::archive::Archive;
use crate::audit::kept_log::KeptLog;
use crate::audit::record::Record;

/// The I/O that must be done before a batch is applied.
pub(super) type Preparation = BoxFuture<'static, Result<(), AttachmentError>>;

/// Does all I/O before a batch is applied, so that applying never waits.
pub(crate) struct Storage {
    pub(super) archive: Arc<Archive>,
    /// Present if the cluster keeps its log.
    pub(super) kept_log: Option<Arc<KeptLog>>,
    /// The entries already decoded to find the epochs that they need, with their indices.
    decoded: VecDeque<(u64, Entry)>,
    /// What the node knew before its restart, until the ledger reaches the state for which that holds.
    checked_epochs: Option<CheckedEpochs>,
}

impl Storage {
    pub(crate) fn new(
        archive: Arc<Archive>,
        kept_log: Option<Arc<KeptLog>>,
        checked_epochs: Option<CheckedEpochs>,
    ) -> Self {
        Storage {
            archive,
            kept_log,
            decoded: VecDeque::new(),
            checked_epochs,
        }
    }

    /// Writes the kept log's full chunks, and loads the archived epochs that the entries need.
    pub(super) fn prepare(&mut self, ledger: &RwLock<Ledger>, batch: &[Committed]) -> Option<Preparation> {
        let flush = self.kept_log.as_ref().and_then(KeptLog::flush);
        let load = self.load_epochs(&ledger.read(), batch);
        let Some(flush) = flush else { return load };
        Some(Box::pin(async move {
            flush.await?;
            if let Some(load) = load {
                load.await?;
            }
            Ok(())
        }))
    }

    /// Decodes the entries, and loads the archived epochs that they need.
    fn load_epochs(&mut self, ledger: &Ledger, batch: &[Committed]) -> Option<Preparation> {
        self.decoded.clear();

        // Pause first, so that an epoch which is in memory now is still there when the batch is applied.
        self.archive.pause_evictions();

        // With an empty archive there is nothing to load, so skip decoding the entries.
        ledger.archived_epochs().next()?;

        for committed in batch {
            if let Payload::App(bytes) = &committed.payload
                && let Ok(entry) = Entry::decode(bytes)
            {
                self.decoded.push_back((committed.index, entry));
            }
        }

        let needed = ledger.needs_of_all(self.decoded.iter().map(|(_, entry)| entry));
        if needed.is_empty() {
            return None;
        }

        let archive = Arc::clone(&self.archive);
        Some(Box::pin(async move { archive.load(needed).await }))
    }

    /// Decodes an entry. Most entries are already decoded and cached.
    pub(super) fn decode(&mut self, index: u64, bytes: &Bytes) -> Result<Entry, DecodeError> {
        match self.decoded.pop_front() {
            Some((known, entry)) if known == index => Ok(entry),
            _ => Entry::decode(bytes),
        }
    }

    /// Appends an entry to the kept log, if there is one.
    pub(super) fn keep(&self, committed: &Committed) {
        if let Some(log) = &self.kept_log {
            log.push(committed.index, &Record::Entry(committed.payload.clone()));
        }
    }

    /// Hands the ledger what the node knew before its restart. The ledger takes it only in the state for
    /// which it holds.
    pub(super) fn offer_checked_epochs(&mut self, ledger: &mut Ledger) {
        let Some(known) = &self.checked_epochs else {
            return;
        };
        if ledger.adopt_checked_epochs(known) {
            self.checked_epochs = None;
        }
    }

    /// The names of the files that belong to a snapshot of this ledger.
    pub(super) fn files(&self, ledger: &RwLock<Ledger>) -> BTreeSet<String> {
        let chunks = self.kept_log.iter().flat_map(|log| log.files());
        ledger
            .read()
            .files()
            .map(|file| file.name.clone())
            .chain(chunks)
            .collect()
    }
}
