//! Groups: neighbouring epochs that share one pair of files.
//!
//! A group's files are written once and never replaced. Statements and seals are only ever appended to an
//! epoch, so the files stay correct after a late value; what the epoch gains is stored in a *supplement*, a
//! pair of files of its own.

use super::epoch::ArchivedEpoch;
use super::file::ArchiveFile;
use crate::base::canonical::{Canonical, Decoder, Encoder, canonical_struct};
use crate::base::units::Epoch;
use crate::crypto::digest::{Digest, digest};
use crate::state::journal::Book;
use crate::state::snapshot::{SnapshotError, inconsistent};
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
    rest: Digest,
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
    pub slices: Vec<Slice>,
    /// The extent of the epoch that the group's files contain.
    pub extent: Extent,
}

canonical_struct!(GroupPart { slices, extent });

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

/// The groups that are written or planned.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    /// The files of each written group.
    pub(crate) files: Vec<Vec<ArchiveFile>>,
    /// The epochs of written groups, archived or in memory, with their group's position in `files`.
    pub(crate) parts: BTreeMap<Epoch, (u32, GroupPart)>,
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
    pub(crate) fn of(&self, epoch: Epoch) -> Option<(&[ArchiveFile], &GroupPart)> {
        let (group, part) = self.parts.get(&epoch)?;
        Some((self.files.get(*group as usize)?, part))
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        self.files.encode(out);
        self.parts.encode(out);
        self.released.encode(out);
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Groups, SnapshotError> {
        let groups = Groups {
            files: Canonical::decode(from)?,
            parts: Canonical::decode(from)?,
            released: Canonical::decode(from)?,
            ..Groups::default()
        };
        let inside = |(file, slice): (&ArchiveFile, &Slice)| {
            slice.table_bytes <= slice.bytes && slice.offset.saturating_add(slice.bytes) <= file.bytes
        };
        let fits = |(files, part): (&[ArchiveFile], &GroupPart)| {
            files.len() == part.slices.len() && files.iter().zip(&part.slices).all(inside)
        };
        let valid = |epoch: &Epoch| groups.of(*epoch).is_some_and(fits);
        if groups.parts.keys().all(valid) {
            Ok(groups)
        } else {
            Err(inconsistent("groups of archived epochs"))
        }
    }
}
