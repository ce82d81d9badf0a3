//! A ledger that evicts and loads epochs as a node does, with the archive kept in memory.
//!
//! It panics if the ledger is inconsistent: if the ledger can't provide an epoch that it reported as
//! evictable, or rejects one that it exported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ledger::state::archive::{ArchiveFile, ArchivedEpoch, BlockLeaves, EvictionPolicy, Row, SealRow};
use ledger::{Applied, Digest, Entry, Epoch, Label, Ledger};

/// Evicts every epoch that is eligible.
const EAGER: EvictionPolicy = EvictionPolicy {
    after_epochs: 0,
    keep_seals: 0,
    keep_statements: usize::MAX,
};

/// The content of an epoch's archive files.
#[derive(Debug)]
struct Stored {
    rows: Vec<(Row, Option<Label>)>,
    seals: Vec<SealRow>,
    rest: Vec<u8>,
}

/// A ledger whose epochs are evicted to an in-memory archive and loaded back.
#[derive(Debug, Default)]
pub struct Archiving {
    /// The ledger under test.
    pub ledger: Ledger,
    /// The number of evictions.
    pub evicted: usize,
    /// The number of loads.
    pub loaded: usize,
    archive: BTreeMap<(Epoch, String), Stored>,
}

impl Archiving {
    fn read(&self, epoch: Epoch, files: &[ArchiveFile]) -> ArchivedEpoch {
        let stored = &self.archive[&(epoch, files[0].name.clone())];
        let rows = stored.rows.iter().cloned();
        let seals = stored.seals.iter().cloned();
        ArchivedEpoch::restore(
            self.ledger.bounds(),
            epoch,
            rows,
            seals,
            &stored.rest,
            &BlockLeaves::new(),
        )
        .expect("our own archive")
    }

    /// Loads an archived epoch back into memory.
    pub fn load(&mut self, epoch: Epoch) {
        let cached = self.ledger.cached_epoch(epoch);
        let archived = match (&cached, self.ledger.uncached_files(epoch)) {
            (Some(cached), _) => ArchivedEpoch::clone(cached),
            (None, Some(files)) => self.read(epoch, files),
            (None, None) => panic!("{epoch} is not archived"),
        };
        assert!(self.ledger.load(&archived));
        assert!(!self.ledger.load(&archived));
        self.loaded += 1;
        self.sweep();
    }

    /// Evicts the next eligible epoch; returns whether there was one.
    pub fn evict(&mut self) -> bool {
        let Some(epoch) = self.ledger.evictable(&EAGER) else {
            return false;
        };
        let mut snapshot = self.ledger.snapshot_epoch(epoch).expect("it is evictable").scan();
        self.ledger.add_leaves(&mut snapshot);
        let files = self.ledger.unchanged_files(epoch).unwrap_or_else(|| {
            let name = format!("file {}", self.evicted);
            let stored = Stored {
                rows: snapshot
                    .rows()
                    .map(|row| (row, snapshot.label(&row).cloned()))
                    .collect(),
                seals: snapshot.seals().collect(),
                rest: snapshot.rest(),
            };
            self.archive.insert((epoch, name.clone()), stored);
            vec![ArchiveFile {
                name,
                bytes: 1,
                digest: Digest::ZERO,
            }]
        });
        assert!(self.ledger.evict(&snapshot, files));
        self.evicted += 1;
        self.sweep();
        true
    }

    /// Removes the files that the ledger no longer refers to. Asserts that all files that it does refer to
    /// exist, and that each epoch has only one, because rewriting an epoch makes its old file obsolete.
    fn sweep(&mut self) {
        let needed: BTreeSet<&str> = self.ledger.files().map(|file| &*file.name).collect();
        self.archive.retain(|(_, name), _| needed.contains(&**name));
        assert_eq!(self.archive.len(), needed.len());
        assert!(self.archive.keys().is_sorted_by(|(one, _), (next, _)| one < next));
    }

    /// Loads the epochs that an entry needs, and applies it.
    pub fn apply(&mut self, index: u64, bytes: &[u8]) -> Applied {
        if let Ok(entry) = Entry::decode(bytes) {
            for epoch in self.ledger.needs(&entry) {
                self.load(epoch);
            }
        }
        self.ledger.apply_raw(index, bytes)
    }

    /// Restarts the ledger from a snapshot. Its memory usage and the next evictable epoch must stay the same.
    ///
    /// # Errors
    /// Returns the values before and after the restart if they differ.
    pub fn restart(&mut self) -> Result<(), String> {
        let usage = |ledger: &Ledger| (ledger.memory_usage(), ledger.evictable(&EAGER));
        let before = usage(&self.ledger);
        self.ledger = Ledger::restore(&self.ledger.snapshot()).map_err(|error| error.to_string())?;
        match usage(&self.ledger) {
            after if after == before => Ok(()),
            after => Err(format!(
                "memory usage is {before:?} before a restart, but {after:?} after it"
            )),
        }
    }

    /// Caches an archived epoch, so that it can be read without being loaded.
    pub fn cache_archived(&mut self, epoch: Epoch) {
        if let Some(files) = self.ledger.uncached_files(epoch) {
            let files = files.to_vec();
            let archived = self.read(epoch, &files);
            self.ledger.cache_archived(Arc::new(archived), &files, 10);
        }
    }
}
