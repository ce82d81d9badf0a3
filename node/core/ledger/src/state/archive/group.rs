//! Groups: neighbouring epochs that share one pair of files.
//!
//! Statements and seals are only ever appended to an epoch, so a group's files stay correct after a late
//! value. A small group is then written again. A large one keeps its files, and what the epoch gains is
//! stored in a *supplement*, a pair of files of its own.

use super::epoch::ArchivedEpoch;
use super::file::ArchiveFile;
use crate::base::canonical::canonical_struct;
use crate::base::epoch_set::EpochSet;
use crate::base::run_map::RunMap;
use crate::base::units::Epoch;
use crate::crypto::digest::{Digest, digest};
use crate::state::journal::Book;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The range of a group's file that is read for one epoch. The slices of a file cover it without gaps.
///
/// In a compact group, each epoch's slice is the whole file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slice {
    /// The slice's byte offset in the file.
    pub offset: u64,
    /// The length in bytes.
    pub bytes: u64,
    /// The length in bytes of the epoch's table, at the start of the slice. Only the last slice has more: the
    /// file's footer. In a compact group, this is an equal share of the file, so that limits count the file
    /// once.
    pub table_bytes: u64,
    /// The slice's SHA-256 digest.
    pub digest: Digest,
}

canonical_struct!(Slice {
    offset,
    bytes,
    table_bytes,
    digest
});

/// The size of an epoch at a point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The number of statements.
    pub statements: u64,
    /// The index of the newest block with a seal of the epoch.
    pub block: u64,
    /// The digest of [`ArchivedEpoch::rest`].
    pub(super) rest: Digest,
}

canonical_struct!(Extent {
    statements,
    block,
    rest
});

impl Extent {
    /// The extent of a scanned epoch that has its leaves.
    pub fn of(archived: &ArchivedEpoch) -> Extent {
        Extent::with_rest(archived, &archived.rest())
    }

    /// The extent of an epoch in a compact group. It omits the leaves, which would be hashed again for each
    /// epoch of their block.
    pub fn compact(archived: &ArchivedEpoch) -> Extent {
        Extent::with_rest(archived, &archived.rest_without_leaves())
    }

    fn with_rest(archived: &ArchivedEpoch, rest: &[u8]) -> Extent {
        Extent {
            statements: archived.len() as u64,
            block: archived.book.newest_block,
            rest: digest("archive-rest", rest),
        }
    }
}

/// An epoch's part of its group's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupPart {
    /// The epoch's location: one slice for each file.
    pub slices: Arc<[Slice]>,
    /// The extent of the epoch that the group's files contain.
    pub extent: Extent,
}

impl GroupPart {
    /// Whether the group with these files is compact. A group has several epochs, so no other slice is a
    /// whole file.
    pub fn is_compact(&self, files: &[ArchiveFile]) -> bool {
        let first = files.first().zip(self.slices.first());
        first.is_some_and(|(file, slice)| slice.bytes == file.bytes)
    }
}

/// The next archiving task.
#[derive(Clone, Debug)]
pub enum ArchiveTask {
    /// Evict this epoch, after writing what its group's files don't hold; all of it, if it has no group.
    Epoch(Epoch),
    /// Write these epochs, which are not scanned yet, as a group.
    Group(Vec<ArchivedEpoch>),
}

/// The epochs of a group as they were when it was planned.
pub(crate) type Planned = Vec<(Epoch, Arc<Book>)>;

/// A group that is written.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) files: Arc<[ArchiveFile]>,
    /// Its last epoch. Other groups may have some of the epochs before that.
    pub(super) last: Epoch,
}

/// Where an epoch is in a group's files. That is the same for all epochs of a compact group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    /// The group's first epoch.
    pub(super) group: Epoch,
    pub(super) slices: Arc<[Slice]>,
}

impl Placement {
    fn part(&self, extent: Extent) -> GroupPart {
        GroupPart {
            slices: Arc::clone(&self.slices),
            extent,
        }
    }
}

/// The groups that are written or planned.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    /// The written groups, by their first epochs.
    pub(crate) written: BTreeMap<Epoch, Group>,
    /// The epochs of written groups, archived or in memory.
    pub(crate) parts: RunMap<Placement, Extent>,
    /// The archived epochs of small groups that have a supplement. Snapshots omit this index.
    pub(crate) supplemented: EpochSet,
    /// Epochs in memory that join no further group, and are evicted whenever they can be.
    pub(crate) released: BTreeSet<Epoch>,
    /// Groups to be written, oldest first. Snapshots omit them; a restored ledger plans them again.
    pub(crate) planned: VecDeque<Planned>,
    pub(crate) planned_at: Option<PlanInputs>,
}

/// The figures whose change calls for a new plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlanInputs {
    pub(crate) reference_epoch: u64,
    pub(crate) newest_block: Option<u64>,
    pub(crate) certified_block: Option<u64>,
    pub(crate) expected_seals: usize,
    /// `None` if no window waits for corrections.
    pub(crate) correctable: Option<Correctable>,
}

/// The figures that decide which windows wait for corrections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Correctable {
    pub(crate) first_window: u64,
    /// The last entry that changed any terms, which decide how many assets a correction may concern.
    pub(crate) terms_index: u64,
}

impl Groups {
    /// The files of an epoch's group and its part of them.
    pub(crate) fn of(&self, epoch: Epoch) -> Option<(&[ArchiveFile], GroupPart)> {
        let (placement, extent) = self.parts.get(epoch)?;
        Some((
            &self.written.get(&placement.group)?.files,
            placement.part(*extent),
        ))
    }

    /// The first epoch of the group that has this one.
    pub(crate) fn first_with(&self, epoch: Epoch) -> Option<Epoch> {
        self.parts.get(epoch).map(|(placement, _)| placement.group)
    }

    /// The epochs of the group that begins with `first`, ascending.
    pub(crate) fn members(&self, first: Epoch) -> impl Iterator<Item = (Epoch, GroupPart)> {
        let last = self.written.get(&first).map_or(first, |group| group.last);
        self.parts
            .range(first..=last)
            .filter(move |(_, placement, _)| placement.group == first)
            .map(|(epoch, placement, extent)| (epoch, placement.part(*extent)))
    }

    /// Records that these ascending epochs share their files. It does nothing if there are none.
    pub(crate) fn add(&mut self, files: Arc<[ArchiveFile]>, parts: impl Iterator<Item = (Epoch, GroupPart)>) {
        let mut first = None;
        for (epoch, GroupPart { slices, extent }) in parts {
            let group = *first.get_or_insert(epoch);
            self.parts.insert(epoch, Placement { group, slices }, extent);

            let files = Arc::clone(&files);
            self.written.insert(group, Group { files, last: epoch });
        }
    }

    /// Forgets the group that begins with `first`.
    pub(crate) fn remove(&mut self, first: Epoch) {
        for (epoch, _) in Vec::from_iter(self.members(first)) {
            self.parts.remove(epoch);
        }
        self.written.remove(&first);
    }
}
