//! A ledger that evicts and loads epochs as a node does, with the archive kept in memory.
//!
//! It panics if the ledger is inconsistent: it can't provide an epoch it reported as evictable, or rejects one it exported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ledger::state::archive::{ArchiveFile, ArchivedEpoch, EvictionPolicy, Row, SealRow};
use ledger::{Applied, Digest, Entry, Epoch, Label, Ledger};

/// Evicts every epoch that is eligible.
const EAGER: EvictionPolicy = EvictionPolicy {
    after_epochs: 0,
    keep_seals: 0,
    keep_statements: usize::MAX,
};

/// What an archive's files would hold of an epoch.
#[derive(Debug)]
struct Stored {
    rows: Vec<(Row, Option<Label>)>,
    seals: Vec<SealRow>,
    rest: Vec<u8>,
}

/// A ledger whose epochs come and go.
#[derive(Debug, Default)]
pub struct Archiving {
    /// What it is about.
    pub ledger: Ledger,
    /// How often an epoch was evicted.
    pub evicted: usize,
    /// How often one came back.
    pub loaded: usize,
    archive: BTreeMap<(Epoch, String), Stored>,
}

impl Archiving {
    fn read(&self, epoch: Epoch, files: &[ArchiveFile]) -> ArchivedEpoch {
        let stored = &self.archive[&(epoch, files[0].name.clone())];
        let (rows, seals) = (stored.rows.iter().cloned(), stored.seals.iter().cloned());
        ArchivedEpoch::restore(self.ledger.bounds(), epoch, rows, seals, &stored.rest)
            .expect("our own archive")
    }

    /// Brings an epoch back into memory.
    pub fn load(&mut self, epoch: Epoch) {
        let shown = self.ledger.cached_epoch(epoch);
        let archived = match (&shown, self.ledger.uncached_files(epoch)) {
            (Some(shown), _) => ArchivedEpoch::clone(shown),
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
        let mut lent = self.ledger.snapshot_epoch(epoch).expect("it is evictable").scan();
        self.ledger.add_leaves(&mut lent);
        let files = self.ledger.unchanged_files(epoch).unwrap_or_else(|| {
            let name = format!("file {}", self.evicted);
            let stored = Stored {
                rows: lent.rows().map(|row| (row, lent.label(&row).cloned())).collect(),
                seals: lent.seals().collect(),
                rest: lent.rest(),
            };
            self.archive.insert((epoch, name.clone()), stored);
            vec![ArchiveFile {
                name,
                bytes: 1,
                digest: Digest::ZERO,
            }]
        });
        assert!(self.ledger.evict(&lent, files));
        self.evicted += 1;
        self.sweep();
        true
    }

    /// Removes what the ledger refers to no more. All else is there, and of each epoch one file: of one that was written anew nobody
    /// needs the old.
    fn sweep(&mut self) {
        let needed: BTreeSet<&str> = self.ledger.files().map(|file| &*file.name).collect();
        self.archive.retain(|(_, name), _| needed.contains(&**name));
        assert_eq!(self.archive.len(), needed.len());
        assert!(self.archive.keys().is_sorted_by(|(one, _), (next, _)| one < next));
    }

    /// Applies an entry, once the epochs that it needs are back.
    pub fn apply(&mut self, index: u64, bytes: &[u8]) -> Applied {
        if let Ok(entry) = Entry::decode(bytes) {
            for epoch in self.ledger.needs(&entry) {
                self.load(epoch);
            }
        }
        self.ledger.apply_raw(index, bytes)
    }

    /// A restart from a snapshot, after which memory holds as much as before, and the same may leave it.
    ///
    /// # Errors
    /// It doesn't; what is there before and after.
    pub fn restart(&mut self) -> Result<(), String> {
        let holds = |ledger: &Ledger| (ledger.memory_usage(), ledger.evictable(&EAGER));
        let before = holds(&self.ledger);
        self.ledger = Ledger::restore(&self.ledger.snapshot()).map_err(|error| error.to_string())?;
        match holds(&self.ledger) {
            after if after == before => Ok(()),
            after => Err(format!(
                "memory usage is {before:?} before a restart, but {after:?} after it"
            )),
        }
    }

    /// Makes an epoch readable where it lies.
    pub fn cache_archived(&mut self, epoch: Epoch) {
        if let Some(files) = self.ledger.uncached_files(epoch) {
            let files = files.to_vec();
            let archived = self.read(epoch, &files);
            self.ledger.cache_archived(Arc::new(archived), &files, 10);
        }
    }
}
