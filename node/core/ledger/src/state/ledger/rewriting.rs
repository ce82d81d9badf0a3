//! Writes a small group again after some of its epochs were corrected, instead of a supplement for each.
//!
//! No plan decides when. The new files depend only on the epochs' books, so nodes that rewrite at different
//! times, or skip a version, have the same files once they have caught up.

use crate::base::epoch_set::{EpochSet, only};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::state::archive::{ArchiveFile, ArchivedEpoch, ArchivedEpochRef, GroupPart};
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A small group whose files lack corrections, which are in memory or in supplements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StaleGroup {
    /// Its first epoch.
    pub first: Epoch,
    /// The newest block of its epochs in memory.
    pub newest_block: u64,
    /// Whether more corrections are likely to follow soon.
    pub is_being_sealed: bool,
}

/// A group as it was when its rewrite began.
#[derive(Clone, Debug)]
pub struct OldGroup {
    first: Epoch,
    /// The files that its epochs share.
    pub files: Arc<[ArchiveFile]>,
    /// Its epochs, ascending.
    pub members: Vec<Member>,
}

/// An epoch of an [`OldGroup`].
#[derive(Clone, Debug)]
pub struct Member {
    /// The epoch's number.
    pub epoch: Epoch,
    /// Its part of the old files.
    pub part: GroupPart,
    /// Where its rows come from.
    pub state: MemberState,
}

/// Where a rewrite finds an epoch's rows. Books in memory are not scanned yet.
#[derive(Clone, Debug)]
pub enum MemberState {
    /// In this book, which leaves memory afterwards.
    Evictable(ArchivedEpoch),
    /// In the group's files. Its newer book awaits seals or certificates, and a later rewrite.
    Open(ArchivedEpoch),
    /// In the group's files and any supplement.
    Archived {
        /// The group's files, then the supplement's.
        files: Arc<[ArchiveFile]>,
        /// Snapshots before rules 4 lack it.
        digest: Option<Digest>,
    },
}

impl Member {
    /// Whether what was read from the old files agrees with the ledger.
    pub fn matches(&self, copy: &ArchivedEpoch) -> bool {
        match &self.state {
            MemberState::Archived { digest, .. } => digest.is_none() || *digest == copy.digest(),
            MemberState::Evictable(book) | MemberState::Open(book) => copy.is_beginning_of(book),
        }
    }
}

/// Durable files that take the place of a group, or of a piece of it.
#[derive(Debug)]
pub struct Piece {
    /// Its epochs, ascending.
    pub epochs: Vec<Epoch>,
    /// The table of statements and that of seals.
    pub files: Vec<ArchiveFile>,
    /// One part for each epoch; none for a single epoch, which is no group.
    pub parts: Vec<GroupPart>,
}

impl Ledger {
    /// Whether corrections rewrite small groups. Under earlier rules, that waits until all voters have
    /// announced rules 6. Release 0.13.0 waits too, and nodes can only repair the files that they have in
    /// common.
    pub(super) fn rewrites_groups(&self) -> bool {
        self.has_compact_archive() && (self.has_rules_6() || self.unaware_of(Rules::Six.number()).is_empty())
    }

    /// Whether an epoch in memory has changed since its small group was written, as far as that is known
    /// without hashing.
    pub(super) fn has_outdated_small_group(&self, epoch: Epoch) -> bool {
        self.is_in_small_group(epoch) && self.unchanged_files(epoch).is_none()
    }

    /// Whether small groups have supplements that can be merged into them now.
    pub fn has_supplements_to_merge(&self) -> bool {
        !self.archive.groups.supplemented.is_empty() && self.rewrites_groups()
    }

    /// Whether an archived epoch with these files has a supplement that a rewrite would merge.
    pub(super) fn has_mergeable_supplement(&self, epoch: Epoch, files: &[ArchiveFile]) -> bool {
        !self.own_files(epoch, files).is_empty() && self.is_in_small_group(epoch)
    }

    /// Rebuilds the index of such epochs, which snapshots omit.
    pub(crate) fn index_supplements(&mut self) {
        let mut supplemented = EpochSet::default();
        for (epoch, files) in self.archived_epochs() {
            if self.has_mergeable_supplement(epoch, files) {
                supplemented.insert(only(epoch));
            }
        }
        self.archive.groups.supplemented = supplemented;
    }

    /// The groups that are to be written again. Those that would free memory come first.
    pub fn stale_groups(&self) -> impl Iterator<Item = StaleGroup> {
        let groups = &self.archive.groups;
        let corrected = self.evictable_released().map(|(epoch, _)| epoch);
        let corrected = corrected.filter(|epoch| self.has_outdated_small_group(*epoch));
        let supplemented = groups.supplemented.ranges().flatten().flat_map(Epoch::new);
        let epochs = self.rewrites_groups().then(|| corrected.chain(supplemented));

        let mut firsts = Vec::new();
        let mut seen = BTreeSet::new();
        for first in epochs
            .into_iter()
            .flatten()
            .filter_map(|epoch| groups.first_with(epoch))
        {
            if seen.insert(first) {
                firsts.push(first);
            }
        }
        firsts.into_iter().map(|first| self.stale_group(first))
    }

    fn stale_group(&self, first: Epoch) -> StaleGroup {
        let mut newest_block = 0;
        let mut has_open_epoch = false;
        for (epoch, _) in self.archive.groups.members(first) {
            if let Some(book) = self.epochs.get(&epoch) {
                newest_block = newest_block.max(book.newest_block);
                has_open_epoch |= !self.can_evict(epoch, book);
            }
        }

        StaleGroup {
            first,
            newest_block,
            is_being_sealed: has_open_epoch || Some(newest_block) == self.head_index(),
        }
    }

    /// Describes the group that begins with this epoch, for a rewrite.
    pub fn old_group(&self, first: Epoch) -> Option<OldGroup> {
        let groups = &self.archive.groups;
        let files = Arc::clone(&groups.written.get(&first)?.files);

        let mut members = Vec::new();
        for (epoch, part) in groups.members(first) {
            let state = if let Some((reference, digest)) = self.archive.epochs.get(epoch) {
                MemberState::Archived {
                    files: Arc::clone(&reference.files),
                    digest: *digest,
                }
            } else if let Some(evictable) = self.snapshot_epoch(epoch) {
                MemberState::Evictable(evictable)
            } else {
                MemberState::Open(self.resident_epoch(epoch)?)
            };
            members.push(Member { epoch, part, state });
        }
        Some(OldGroup {
            first,
            files,
            members,
        })
    }

    /// Whether a rewrite of this group may go on. It may not if a snapshot has brought other files.
    pub fn still_has(&self, old: &OldGroup) -> bool {
        // An epoch that was loaded meanwhile only gains rows, so the new files are right for it too.
        let is_as_listed = |member: &Member| match (self.archived_epoch(member.epoch), &member.state) {
            (None, _) => true,
            (Some((now, _)), MemberState::Archived { files, .. }) => *now == **files,
            (Some(_), _) => false,
        };

        let group = self.archive.groups.written.get(&old.first);
        group.is_some_and(|group| group.files == old.files) && old.members.iter().all(is_as_listed)
    }

    /// Replaces a group and its supplements by pieces that have all its epochs; `false` unless the ledger
    /// [still has](Ledger::still_has) it. Those in memory can then be evicted with their piece's files.
    pub fn replace_group(&mut self, old: &OldGroup, pieces: Vec<Piece>) -> bool {
        if !self.still_has(old) {
            return false;
        }

        let archive = &mut *self.archive;
        archive.groups.remove(old.first);
        for piece in pieces {
            let files: Arc<[ArchiveFile]> = piece.files.into();
            for epoch in &piece.epochs {
                archive.clean.remove(epoch);
                archive.groups.supplemented.remove(only(*epoch));
                if let Some((ArchivedEpochRef { bitmap, .. }, digest)) = archive.epochs.remove(*epoch) {
                    let files = Arc::clone(&files);
                    archive
                        .epochs
                        .insert(*epoch, ArchivedEpochRef { files, bitmap }, digest);
                }
            }
            archive
                .groups
                .add(files, piece.epochs.into_iter().zip(piece.parts));
        }
        true
    }
}
