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
//! Memory then holds one reference for each run of epochs with the same files and assets, which is a day if
//! that is small. It has the names of the files and a bitmap of the assets with a journal (pages of 4096
//! bits, shared between runs). Only an epoch's digest, which checkpoints cover, and its [`Extent`] are its own.
//! A block's Merkle leaves are dropped with the last epoch that has seals in it; headers and signatures stay.
//! The server owns the files and their format.

mod asset_bitmap;
mod cache_queue;
mod encoding;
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
use crate::base::run_map::RunMap;
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::state::journal::Book;
use std::collections::BTreeMap;
use std::ops::RangeBounds;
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

/// The in-memory reference to a run of archived epochs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ArchivedEpochRef {
    pub(crate) files: Arc<[ArchiveFile]>,
    pub(crate) bitmap: AssetBitmap,
}

impl ArchivedEpochRef {
    /// Neighbours often have the same files, or many of the same assets, which are then kept only once.
    pub(crate) fn sharing_with(mut self, neighbour: Option<&ArchivedEpochRef>) -> ArchivedEpochRef {
        if let Some(neighbour) = neighbour {
            self.bitmap.share(&neighbour.bitmap);
            if self.files == neighbour.files {
                self.files = Arc::clone(&neighbour.files);
            }
        }
        self
    }
}

/// All archived epochs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Archive {
    /// Each epoch has the digest of its book, unless it comes from a snapshot before rules 4.
    pub(crate) epochs: RunMap<ArchivedEpochRef, Option<Digest>>,
    pub(crate) cached: cache_queue::CacheQueue,
    /// Books that were loaded and haven't changed since, with their files.
    pub(crate) clean: BTreeMap<Epoch, (Weak<Book>, Arc<[ArchiveFile]>)>,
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
        self.cached.get(epoch)
    }

    /// The assets with a journal in an archived epoch.
    pub(crate) fn assets_in(&self, epoch: Epoch) -> Option<&AssetBitmap> {
        self.epochs.get(epoch).map(|(reference, _)| &reference.bitmap)
    }

    /// The archived epochs of a range, except those with only clearings.
    pub(crate) fn booked_epochs(&self, range: impl RangeBounds<Epoch>) -> impl Iterator<Item = Epoch> {
        let epochs = self.epochs.range(range);
        epochs.filter_map(|(epoch, reference, _)| (!reference.bitmap.is_empty()).then_some(epoch))
    }

    pub(crate) fn contains(&self, epoch: Epoch) -> bool {
        // Most lookups are for an epoch newer than any archived one, so test that first.
        Some(epoch) <= self.epochs.last_epoch() && self.epochs.get(epoch).is_some()
    }

    /// Panics if the epoch is archived: booking into it without loading it would create a second, wrong book.
    pub(crate) fn assert_live(&self, epoch: Epoch) {
        assert!(
            !self.contains(epoch),
            "epoch {epoch} is archived and was not loaded"
        );
    }
}
