//! Checks the parts of a snapshot that depend on eviction against those that a checkpoint's digest covers.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::merkle;
use crate::log::block::Block;
use crate::state::archive::{ArchivedEpoch, BlockLeaves};
use crate::state::ledger::Ledger;
use crate::state::snapshot::{SnapshotError, inconsistent};
use std::sync::Arc;

fn ensure(holds: bool, what: &'static str) -> Result<(), SnapshotError> {
    holds.then_some(()).ok_or(inconsistent(what))
}

impl Ledger {
    fn are_leaves_of(&self, leaves: &[Digest], block: &Block) -> bool {
        let header = &block.header;
        let key = self.salts.blocks.get(header.index);
        leaves.len() == header.count as usize && merkle::block_root(leaves, key) == header.root
    }

    /// Checks the contracts' energy by epoch, the blocks' leaves and the groups of a restored ledger.
    ///
    /// # Errors
    /// Names the first part that doesn't follow from the books and the blocks' headers.
    pub fn check_derived(&self) -> Result<(), SnapshotError> {
        let mut leaves = self.archive.leaves.clone();
        let mut booked = 0;
        for (epoch, book) in self.epochs.iter() {
            if book.sealed == 0 && book.clearings.is_empty() && self.bounds().contracts == 0 {
                continue;
            }
            let resident = ArchivedEpoch::new(*epoch, Arc::clone(book)).tally();
            let by_ppa = self.contracts.by_ppa(&resident.booked);
            for (contract, energy) in by_ppa.iter() {
                let stored = self.contracts.get(*contract).booked.get(*epoch);
                ensure(stored == Some(*energy), "energy of contracts")?;
            }
            booked += by_ppa.len();
            for (index, (own, _)) in resident.blocks {
                let count = leaves.entry(index).or_default();
                *count = count.saturating_add(own);
            }
        }
        let stored = self
            .contracts
            .records()
            .iter()
            .flat_map(|record| record.booked.iter());
        ensure(stored.count() == booked, "energy of contracts")?;
        let counts = self
            .chain
            .blocks
            .iter()
            .map(|(index, block)| (*index, block.peek().header.count))
            .filter(|(_, count)| *count > 0);
        ensure(counts.eq(leaves), "archived leaves of blocks")?;
        for (index, block) in self.chain.blocks.iter() {
            let block = &*block.peek();
            let fits = if self.archive.leaves.get(index) == Some(&block.header.count) {
                block.seals.is_empty()
            } else {
                self.are_leaves_of(&block.seals, block)
            };
            ensure(fits, "leaves of a block")?;
        }
        ensure(self.has_consistent_groups(), "groups of archived epochs")
    }

    fn has_consistent_groups(&self) -> bool {
        let groups = &self.archive.groups;
        let is_placed = |epoch: Epoch| match (self.archive.epochs.get(epoch), groups.of(epoch)) {
            (Some((stored, _)), Some((files, _))) => stored.files.starts_with(files),
            _ => groups.released.contains(&epoch),
        };
        self.grouped_epochs().all(is_placed)
            && groups
                .released
                .iter()
                .all(|epoch| self.epochs.get(epoch).is_some())
    }

    /// The epochs that have a part in a group's files, whether they are archived or in memory.
    pub fn grouped_epochs(&self) -> impl Iterator<Item = Epoch> {
        self.archive.groups.parts.iter().map(|(epoch, ..)| epoch)
    }

    /// Checks that an epoch that was read from files is the one that this ledger has archived.
    ///
    /// # Errors
    /// Its digest or its blocks' leaves differ, or it could not have been evicted.
    pub fn check_archived(&self, archived: &ArchivedEpoch) -> Result<(), SnapshotError> {
        let expected = self.archived_epoch(archived.epoch).and_then(|(_, digest)| digest);
        ensure(
            expected.is_some() && expected == archived.digest(),
            "digest of an archived epoch",
        )?;
        ensure(
            self.is_closed_and_certified(&archived.book),
            "an archived epoch that is still open",
        )?;
        self.check_leaves(std::slice::from_ref(archived))
    }

    /// Checks the leaves that the files of these epochs hold against the blocks' headers.
    ///
    /// # Errors
    /// A block is unknown, or has other leaves.
    pub fn check_leaves(&self, epochs: &[ArchivedEpoch]) -> Result<(), SnapshotError> {
        // The epochs of a group often share their blocks, which are then hashed once.
        let mut checked = BlockLeaves::new();
        for (index, (_, leaves)) in epochs.iter().flat_map(|archived| &archived.blocks) {
            if checked.get(index) == Some(leaves) {
                continue;
            }

            let block = self.chain.blocks.get(index);
            ensure(
                block.is_some_and(|block| self.are_leaves_of(leaves, &block.peek())),
                "leaves of a block",
            )?;
            checked.insert(*index, Arc::clone(leaves));
        }
        Ok(())
    }
}
