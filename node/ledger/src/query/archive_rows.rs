//! Reads single rows of an archived epoch, without restoring its book.

use crate::base::canonical::{Canonical as _, Decoder};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::model::asset::Handle;
use crate::model::statement::{Label, Statement};
use crate::state::archive::Row;
use crate::state::ledger::Ledger;
use crate::state::symbols::SymbolTable;
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    /// The statement of a row, with its label if it is metered; `None` if it is none of this ledger's.
    pub fn statement_of_row(&self, epoch: Epoch, mut row: Row, label: Option<Label>) -> Option<Statement> {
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

/// The digests of a block's seals out of an epoch's [`rest`](crate::state::archive::ArchivedEpoch::rest). It has them if the block
/// also has seals of other epochs.
pub fn shared_leaves(rest: &[u8], block: u64) -> Option<Vec<Digest>> {
    let mut from = Decoder::new(rest);
    BTreeMap::<Handle, BTreeSet<PublicKey>>::decode(&mut from).ok()?;
    BTreeMap::<u64, Vec<Digest>>::decode(&mut from)
        .ok()?
        .remove(&block)
}
