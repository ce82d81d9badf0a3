//! Reads single rows of an archived epoch, without restoring its book.

use crate::base::canonical::{Canonical as _, Decoder};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::market::ClearingRecord;
use crate::model::asset::Handle;
use crate::model::statement::{Label, Statement};
use crate::state::archive::{ArchivedEpoch, Row};
use crate::state::ledger::Ledger;
use crate::state::symbols::SymbolTable;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Ledger {
    /// The rows and seals of an epoch that is in memory or cached. They are shared, not copied.
    pub fn resident_epoch(&self, epoch: Epoch) -> Option<ArchivedEpoch> {
        let cached = || self.archive.cached(epoch).map(|cached| &cached.book);
        let book = self.epochs.get(&epoch).or_else(cached)?;
        Some(ArchivedEpoch::new(epoch, Arc::clone(book)))
    }

    /// The index of the last entry that booked or sealed in an epoch, or 0. `None` if that requires reading
    /// the archive.
    pub fn last_change(&self, epoch: Epoch) -> Option<u64> {
        let Some((archived, _)) = self.archive.epochs.get(epoch) else {
            let Some(book) = self.epochs.get(&epoch) else {
                return Some(0);
            };
            let last_booking = book.statements.last().map_or(0, |last| last.id.index);
            return Some(book.newest_block.max(last_booking));
        };

        // The group's part is up to date only if the epoch has no further files with corrections.
        let (files, part) = self.archive.groups.of(epoch)?;
        (*archived.files == *files).then_some(part.extent.block)
    }

    /// The statement of a row, with its label if it is metered; `None` if the row is invalid for this ledger.
    pub fn statement_of_row(&self, epoch: Epoch, mut row: Row, label: Option<Label>) -> Option<Statement> {
        // A metered row's subject is the number of its label, and the table below has only that label.
        if row.is_metered() {
            row.subject = 0;
        }
        let symbols = SymbolTable {
            assets: self.assets.records(),
            contracts: self.contracts.records(),
            labels: label.as_slice(),
        };
        let stored = row.stored(self.bounds(), symbols.labels.len())?;
        Some(symbols.statement(epoch, &stored))
    }

    /// The digests of a block's seals, if one of them is of this epoch and the epoch is in memory or cached.
    pub fn block_leaves(&self, index: u64, epoch: Epoch) -> Option<&[Digest]> {
        self.leaves(index, epoch)
    }
}

/// Reads a block's seal digests from an epoch's [`rest`](crate::state::archive::ArchivedEpoch::rest), which
/// contains them only if the block also has clearings, or seals of other epochs.
pub fn shared_leaves(rest: &[u8], block: u64) -> Option<Vec<Digest>> {
    decode_leaves(&mut Decoder::new(rest))?.remove(&block)
}

/// Reads the clearings from an epoch's [`rest`](crate::state::archive::ArchivedEpoch::rest); `None` if it is
/// malformed.
pub fn clearings(rest: &[u8]) -> Option<Vec<ClearingRecord>> {
    let mut from = Decoder::new(rest);
    decode_leaves(&mut from)?;
    match from.remaining() {
        0 => Some(Vec::new()),
        _ => Vec::decode(&mut from).ok(),
    }
}

fn decode_leaves(from: &mut Decoder<'_>) -> Option<BTreeMap<u64, Vec<Digest>>> {
    // Skip the approvals, which come first.
    BTreeMap::<Handle, BTreeSet<PublicKey>>::decode(from).ok()?;
    BTreeMap::decode(from).ok()
}
