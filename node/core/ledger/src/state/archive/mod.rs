//! Archived epochs, which are stored in files and evicted from memory.
//!
//! Archiving is local to a node. Outcomes, seals, digests and proofs don't depend on it, provided that the
//! epochs an entry [needs](crate::Ledger::needs) are loaded before it is applied. An epoch can be archived
//! when only the root is open and all its seals and clearings are certified. It needs no seal if it has only
//! clearings.
//!
//! Eviction has three steps, so that the ledger is never locked for long: [`crate::Ledger::snapshot_epoch`]
//! shares the epoch, [`ArchivedEpoch::scan`] indexes it without the ledger, and once the files are written,
//! [`crate::Ledger::evict`] drops it if it is unchanged. [`crate::Ledger::load`] brings it back for writing,
//! [`crate::Ledger::cache_archived`] for reading only.
//!
//! [`crate::Ledger::plan_archive`] decides when epochs are evicted, and which of them share their files as a
//! group.
//!
//! Memory then holds the names of the files and a bitmap of the assets with a journal (pages of 4096 bits,
//! shared between epochs). A block's Merkle leaves are dropped with the last epoch that has seals in it;
//! headers and signatures stay. The server owns the files and their format.

mod asset_bitmap;
mod cache_queue;
mod epoch;
mod file;
mod group;

pub use crate::state::archive_row::{Row, SealRow};
pub use epoch::ArchivedEpoch;
pub use epoch::BlockLeaves;
pub use file::ArchiveFile;
pub(crate) use group::Groups;
pub use group::{ArchiveTask, Extent, GroupPart, Slice};

pub(crate) use self::asset_bitmap::AssetBitmap;
pub(crate) use self::group::{Correctable, PlanInputs};
use crate::base::canonical::{Canonical, Decoder, Encoder};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::state::journal::Book;
use crate::state::snapshot::{SnapshotError, inconsistent};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

/// Selects the epochs to evict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EvictionPolicy {
    /// The age in epochs beyond which an epoch is evicted, counted from the newest booked epoch or, if
    /// earlier, the current one.
    pub after_epochs: u64,
    /// The maximum number of seals in memory. Above it, the oldest epochs are evicted regardless of age.
    pub keep_seals: usize,
    /// The maximum number of statements in memory, counting only epochs with seals.
    pub keep_statements: usize,
}

/// Selects the epochs that a node archives: those to evict, except days that await corrections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArchivePolicy {
    /// The age and the memory limits that make an epoch due.
    pub eviction: EvictionPolicy,
    /// Small days stay in memory while their values may be corrected, until they have more seals than this
    /// together.
    pub correctable_seals: usize,
}

/// The policy that keeps no days for corrections.
impl From<EvictionPolicy> for ArchivePolicy {
    fn from(eviction: EvictionPolicy) -> ArchivePolicy {
        ArchivePolicy {
            eviction,
            correctable_seals: 0,
        }
    }
}

/// The size of the epochs with seals that are in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryUsage {
    /// The number of seals.
    pub seals: usize,
    /// The number of statements, plus the [weight](crate::market::Cleared::weight) of clearings.
    pub statements: usize,
}

impl MemoryUsage {
    pub(crate) fn of(book: &Book) -> MemoryUsage {
        match book.sealed {
            0 if !book.has_only_clearings() => MemoryUsage::default(),
            seals => MemoryUsage {
                seals,
                statements: book.statements.len() + book.cleared_weight,
            },
        }
    }

    pub(crate) fn plus(self, more: MemoryUsage) -> MemoryUsage {
        MemoryUsage {
            seals: self.seals + more.seals,
            statements: self.statements + more.statements,
        }
    }

    pub(crate) fn minus(self, less: MemoryUsage) -> MemoryUsage {
        MemoryUsage {
            seals: self.seals - less.seals,
            statements: self.statements - less.statements,
        }
    }

    /// Whether either limit is exceeded.
    pub fn exceeds(self, seals: usize, statements: usize) -> bool {
        self.seals > seals || self.statements > statements
    }
}

/// The in-memory reference to an archived epoch.
#[derive(Clone, Debug)]
pub(crate) struct ArchivedEpochRef {
    pub(crate) files: Arc<[ArchiveFile]>,
    pub(crate) bitmap: AssetBitmap,
    /// The digest of the epoch's book. Snapshots before rules 4 lack it.
    pub(crate) digest: Option<Digest>,
    /// The epoch's data, while it is cached for reading.
    pub(crate) cached: Option<Arc<ArchivedEpoch>>,
}

impl ArchivedEpochRef {
    /// Stores the list of a group's files once for neighbouring epochs.
    pub(crate) fn share(files: Vec<ArchiveFile>, neighbour: Option<&ArchivedEpochRef>) -> Arc<[ArchiveFile]> {
        match neighbour {
            Some(neighbour) if *neighbour.files == *files => Arc::clone(&neighbour.files),
            _ => files.into(),
        }
    }
}

/// All archived epochs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Archive {
    pub(crate) epochs: BTreeMap<Epoch, ArchivedEpochRef>,
    pub(crate) cached: cache_queue::CacheQueue,
    /// Books that were loaded and haven't changed since, with their files.
    pub(crate) clean: BTreeMap<Epoch, (Weak<Book>, Vec<ArchiveFile>)>,
    /// The number of archived seals of each block. A block's leaves are dropped once all its seals are
    /// archived.
    pub(crate) leaves: BTreeMap<u64, u32>,
    /// The groups, encoded separately, because only newer snapshots have them.
    pub(crate) groups: Groups,
    /// The number of evictions since the last compaction.
    pub(crate) evictions: usize,
}

impl Archive {
    pub(crate) fn cached(&self, epoch: Epoch) -> Option<&Arc<ArchivedEpoch>> {
        self.epochs.get(&epoch)?.cached.as_ref()
    }

    pub(crate) fn contains(&self, epoch: Epoch) -> bool {
        // Most lookups are for an epoch newer than any archived one, so test that first.
        let newest = self.epochs.last_key_value();
        newest.is_some_and(|(newest, _)| epoch <= *newest) && self.epochs.contains_key(&epoch)
    }

    /// Panics if the epoch is archived: booking into it without loading it would create a second, wrong book.
    pub(crate) fn assert_live(&self, epoch: Epoch) {
        assert!(
            !self.contains(epoch),
            "epoch {epoch} is archived and was not loaded"
        );
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.count(self.epochs.len());
        let mut before = None;
        for (epoch, reference) in &self.epochs {
            epoch.encode(out);
            reference.files.encode(out);
            reference.bitmap.encode(before.replace(&reference.bitmap), out);
        }
        self.leaves.encode(out);
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Archive, SnapshotError> {
        let mut archive = Archive::default();
        for _ in 0..from.count()? {
            let epoch = Epoch::decode(from)?;
            let files = Canonical::decode(from)?;
            let newest = archive.epochs.last_key_value();
            if newest.is_some_and(|(newest, _)| *newest >= epoch) {
                return Err(inconsistent("order of archived epochs"));
            }
            let before = newest.map(|(_, reference)| reference.bitmap.clone());
            let mut bitmap = AssetBitmap::decode(before.as_ref(), from)?;
            before.iter().for_each(|before| bitmap.share(before));
            let reference = ArchivedEpochRef {
                files: ArchivedEpochRef::share(files, newest.map(|(_, newest)| newest)),
                bitmap,
                digest: None,
                cached: None,
            };
            archive.epochs.insert(epoch, reference);
        }
        archive.leaves = Canonical::decode(from)?;
        Ok(archive)
    }
}
