//! Decides which groups are archived as compact tables, and which epochs may therefore share a block.
//!
//! A compact group has one table for all its epochs, and the leaves of a shared block once. Any other group
//! has a table for each epoch, with all leaves of its blocks, so that a large epoch can be read alone.
//!
//! Compact groups are *small*: a correction [writes them again](super::rewriting).

use super::grouping::window_epochs;
use crate::base::epoch_set::only;
use crate::base::units::Epoch;
use crate::log::epoch_range::EpochRange;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::state::archive::{ArchivedEpoch, EvictionPolicy, MemoryUsage};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;
use std::ops::Range;

// A node checks a peer's files by writing them again, so these three numbers are part of the stored format.
const MAX_COMPACT_BYTES: usize = 1 << 20;
const STATEMENT_BYTES: usize = 32;
const SEAL_BYTES: usize = 256;

/// The maximum number of seals in a shared block. An epoch that ends up outside a compact group stores all
/// its leaves.
const MAX_SHARED_SEALS: usize = EpochRange::MAX_SEALS;

/// Corrections share blocks while this many of their epochs would fit a compact table.
const MIN_PIECE_EPOCHS: u64 = 16;

fn fits_compact_table(epochs: &[ArchivedEpoch]) -> bool {
    let bytes = |archived: &ArchivedEpoch| estimated_bytes(MemoryUsage::of(&archived.book));
    epochs.iter().map(bytes).sum::<usize>() <= MAX_COMPACT_BYTES
}

/// Halves a group that is written again until each piece fits a compact table or is a single epoch. Epochs
/// only grow, so the pieces don't depend on the versions that a node has written in between.
pub fn pieces_of(epochs: &[ArchivedEpoch]) -> Vec<Range<usize>> {
    let mut pieces = Vec::new();
    let mut pending = Vec::new();
    pending.push(0..epochs.len());
    while let Some(piece) = pending.pop() {
        if piece.len() == 1 || fits_compact_table(&epochs[piece.clone()]) {
            pieces.push(piece);
        } else {
            let middle = piece.start + piece.len() / 2;
            pending.extend([middle..piece.end, piece.start..middle]);
        }
    }
    pieces
}

fn estimated_bytes(size: MemoryUsage) -> usize {
    size.statements * STATEMENT_BYTES + size.seals * SEAL_BYTES
}

impl Ledger {
    /// Whether the log has switched on compact tables.
    pub fn has_compact_archive(&self) -> bool {
        self.compact_since.is_some()
    }

    /// Whether a group of these epochs is compact. That doesn't depend on when a node asks, because archivers
    /// lag.
    pub fn is_compact_group(&self, epochs: &[ArchivedEpoch]) -> bool {
        let Some(since) = self.compact_since else {
            return false;
        };

        fits_compact_table(epochs) && epochs.iter().any(|archived| archived.book.newest_block > since)
    }

    /// Whether an epoch's group is compact, or is from before compact tables and might have been. Only the
    /// group's files decide that, and it also holds for the pieces that replace them.
    pub(super) fn is_in_small_group(&self, epoch: Epoch) -> bool {
        let groups = &self.archive.groups;
        let (Some((files, part)), Some(first)) = (groups.of(epoch), groups.first_with(epoch)) else {
            return false;
        };
        if part.is_compact(files) {
            return true;
        }

        let mut statements = 0u64;
        for (_, part) in groups.members(first) {
            if self.compact_since.is_some_and(|since| part.extent.block > since) {
                return false;
            }
            statements = statements.saturating_add(part.extent.statements);
        }
        statements <= (MAX_COMPACT_BYTES / STATEMENT_BYTES) as u64
    }

    /// Whether sealing `next` may share a block with sealing the `earlier` epochs.
    ///
    /// This is a forecast that only affects the archive's size. It assumes that each of an epoch's own assets
    /// gets a new seal.
    pub fn may_share_block(&self, earlier: &[Epoch], next: Epoch, policy: &EvictionPolicy) -> bool {
        let Some(&first) = earlier.first() else {
            return false;
        };

        // Within a window, the table's rows have all leaves of the block, so they take no further space.
        let span = window_epochs(policy);
        if !self.has_compact_archive() || first.get() / span != next.get() / span {
            return false;
        }

        // Each of the other earlier epochs was checked when it joined.
        let max_seals = MAX_SHARED_SEALS / (earlier.len() + 1);
        [first, next].into_iter().all(|epoch| {
            let table_epochs = if self.will_join_group(epoch) {
                span
            } else if self.is_in_small_group(epoch) && self.rewrites_groups() {
                span.min(MIN_PIECE_EPOCHS)
            } else {
                // The correction gets files of its own, which would need all leaves of the block.
                return false;
            };
            self.forecast(epoch, table_epochs)
                .is_some_and(|new_seals| new_seals <= max_seals)
        })
    }

    /// Whether no plan has included an epoch yet.
    fn will_join_group(&self, epoch: Epoch) -> bool {
        let has_seals = self.epochs.get(&epoch).is_some_and(|book| book.sealed > 0);
        !self.archive.contains(epoch) && (!has_seals || self.epochs.is_unplanned(epoch))
    }

    /// The number of seals that sealing an epoch may add; `None` if a window of `span` such epochs wouldn't
    /// fit a compact table.
    pub(super) fn forecast(&self, epoch: Epoch, span: u64) -> Option<usize> {
        let book = self.epochs.get(&epoch);
        let sealed = book.map_or(0, |book| book.sealed);
        let booked = book.map_or(0, |book| book.statements.len() + book.cleared_weight);
        let fits = |seals: usize, statements: usize| {
            estimated_bytes(MemoryUsage { seals, statements }) as u64 * span <= MAX_COMPACT_BYTES as u64
        };

        // A large epoch is recognised without visiting the contracts.
        if !fits(sealed, booked) {
            return None;
        }

        // Sealing books about a statement for each asset and each value, and two for each contract.
        let own = self.own_parties(epoch);
        let statements = 2 * (own.assets + own.contracts + booked);
        fits(sealed + own.assets, statements).then_some(own.assets)
    }

    /// Counts what takes part in an epoch. Idle assets don't, however many the ledger has.
    fn own_parties(&self, epoch: Epoch) -> OwnParties {
        let book = self.epochs.get(&epoch);
        let archived = self.archive.assets_in(epoch);
        let has_journal = |asset: &Handle| {
            book.is_some_and(|book| book.journals.contains(*asset))
                || archived.is_some_and(|assets| assets.contains(*asset))
        };
        let mut pending: Vec<Handle> = Vec::new();
        if let Some(book) = book {
            pending.extend(book.journals.iter().map(|(asset, _)| asset));
        }
        if let Some(assets) = archived {
            pending.extend(assets.iter());
        }

        // A contract's other side is sealed too, even if its own values haven't arrived.
        let mut contracts = 0;
        for record in self.contracts.ppas() {
            let is_concerned = record.is_firm() || record.sides().iter().any(has_journal);
            if is_concerned && record.served_within(only(epoch)).next().is_some() {
                contracts += 1;
                pending.extend(record.sides());
            }
        }

        let mut assets = BTreeSet::from([ROOT_HANDLE]);
        while let Some(asset) = pending.pop() {
            if assets.insert(asset) {
                pending.extend(self.assets.links_in(asset, epoch).upstreams());
            }
        }
        OwnParties {
            assets: assets.len(),
            contracts,
        }
    }
}

/// The numbers of assets and contracts that take part in an epoch.
struct OwnParties {
    /// Those with values, both sides of the contracts, and all their upstreams.
    assets: usize,
    /// Those in force that are firm or have a side with values.
    contracts: usize,
}
