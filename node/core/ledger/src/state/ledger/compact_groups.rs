//! Decides which groups are archived as compact tables, and which epochs may therefore share a block.
//!
//! A compact group has one table for all its epochs, and the leaves of a shared block once. Any other group has a table for each
//! epoch, with all leaves of its blocks, so that a large epoch can be read alone.

use super::grouping::window_epochs;
use crate::base::units::Epoch;
use crate::log::epoch_range::EpochRange;
use crate::state::archive::{ArchivedEpoch, EvictionPolicy, MemoryUsage};
use crate::state::ledger::Ledger;

// A node checks a peer's files by writing them again, so these three numbers are part of the stored format.
const MAX_COMPACT_BYTES: usize = 1 << 20;
const STATEMENT_BYTES: usize = 32;
const SEAL_BYTES: usize = 256;

/// The maximum number of seals in a shared block. An epoch that ends up outside a compact group stores all its leaves.
const MAX_SHARED_SEALS: usize = EpochRange::MAX_SEALS;

fn estimated_bytes(size: MemoryUsage) -> usize {
    size.statements * STATEMENT_BYTES + size.seals * SEAL_BYTES
}

impl Ledger {
    /// Whether the log has switched on compact tables.
    #[doc(hidden)]
    pub fn has_compact_archive(&self) -> bool {
        self.compact_since.is_some()
    }

    /// Whether a group of these epochs is compact. That doesn't depend on when a node asks, because archivers lag.
    #[doc(hidden)]
    pub fn is_compact_group(&self, epochs: &[ArchivedEpoch]) -> bool {
        let Some(since) = self.compact_since else {
            return false;
        };

        let books = || epochs.iter().map(|archived| &archived.book);
        let bytes: usize = books().map(|book| estimated_bytes(MemoryUsage::of(book))).sum();
        bytes <= MAX_COMPACT_BYTES && books().any(|book| book.newest_block > since)
    }

    /// Whether sealing `next` may share a block with sealing the `earlier` epochs.
    ///
    /// This is a forecast that only affects the archive's size. It assumes that every asset gets a seal.
    #[doc(hidden)]
    pub fn may_share_block(&self, earlier: &[Epoch], next: Epoch, policy: &EvictionPolicy) -> bool {
        let Some(&first) = earlier.first() else {
            return false;
        };

        // Within a window, the table's rows have all leaves of the block, so they take no further space.
        let span = window_epochs(policy);
        if !self.has_compact_archive() || first.get() / span != next.get() / span {
            return false;
        }

        let seals = self.assets.records().len();
        let is_small_and_new = |epoch: Epoch| {
            // Sealing books about a statement for each asset, and two for each contract.
            let statements = 2 * self.sealing_size(epoch);
            let window_bytes = estimated_bytes(MemoryUsage { seals, statements }) as u64 * span;
            window_bytes <= MAX_COMPACT_BYTES as u64 && self.is_never_sealed(epoch)
        };

        // Each of the other earlier epochs was checked when it joined.
        (earlier.len() + 1) * seals <= MAX_SHARED_SEALS && is_small_and_new(first) && is_small_and_new(next)
    }

    /// A correction goes into files of its epoch alone, so it must not share a block.
    fn is_never_sealed(&self, epoch: Epoch) -> bool {
        let has_seals = self.epochs.get(&epoch).is_some_and(|book| book.sealed > 0);
        !has_seals && !self.archive.contains(epoch)
    }
}
