//! Hashes and stores the seals of closed assets. No figure depends on a hash, so this is done for many assets
//! at once, which is faster on processors that hash several messages in parallel.

use crate::base::units::Epoch;
use crate::crypto::digest::digest_each;
use crate::log::event::{Event, Sealed};
use crate::model::asset::Handle;
use crate::model::balance::Balance;
use crate::model::seal::Seal;
use crate::model::statement::{Statement, StatementId};
use crate::state::journal::{Journal, SealRecord};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::symbols::SymbolTable;
use std::sync::Arc;

/// The most seals that are hashed together. They are few enough for their statements to be still in the
/// processor's cache.
pub(super) const MAX_BATCH: usize = 64;

/// An asset whose closing is booked, and whose seal still lacks its watermark and root.
pub(super) struct Closing {
    pub(super) asset: Handle,
    pub(super) seal: Seal,
    /// The balance that the seal covers.
    pub(super) balance: Balance,
    /// The id that the first of `postings` has, or would have.
    pub(super) first: StatementId,
    pub(super) postings: Vec<Statement>,
}

impl Ledger {
    /// Completes, stores and emits the pending seals in order. Nothing may have been booked to their assets
    /// since they were closed.
    pub(super) fn finish_seals(&mut self, work: &mut ApplyContext, pending: &mut Vec<Closing>, epoch: Epoch) {
        if pending.is_empty() {
            return;
        }

        // First hash the journals, because a seal's digest covers its journal's Merkle root.
        let book = Arc::make_mut(self.epochs.entry(epoch));
        let symbols = SymbolTable {
            assets: self.assets.records(),
            contracts: self.contracts.records(),
            labels: book.labels.all(),
        };
        let assets = pending.iter().map(|closing| closing.asset);
        let trees = Vec::from_iter(book.forest(epoch, assets, symbols, &mut self.leaves).finish());
        for (Closing { seal, .. }, (frontier, root)) in pending.iter_mut().zip(&trees) {
            seal.watermark = frontier.len();
            seal.root = *root;
        }

        let digests = digest_each(pending, |closing, out| closing.seal.write_preimage(out));
        for ((closing, (frontier, _)), digest) in pending.drain(..).zip(trees).zip(digests) {
            let seal = Arc::new(closing.seal);
            let record = SealRecord {
                seal: Arc::clone(&seal),
                digest,
                index: work.index,
                leaf: u32::try_from(work.seals.len()).unwrap_or(u32::MAX),
                booked: u32::try_from(closing.postings.len()).unwrap_or(u32::MAX),
            };
            let journal = book.journals.filled(closing.asset, Journal::of);
            journal.seal(record, closing.balance, frontier);

            work.seals.push(digest);
            work.event(Event::Sealed(Arc::new(Sealed {
                seal,
                digest,
                first: closing.first,
                residual: None,
                turns: Vec::new(),
                lines: closing.postings,
            })));
        }
    }
}
