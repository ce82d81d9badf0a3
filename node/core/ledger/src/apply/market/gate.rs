//! Clears the books whose gate has come, however late (docs/internals/rules.md, "Clearing"). If late books
//! were void, a leader could watch the delivery and then choose.

use crate::base::epoch_set::only;
use crate::base::units::Epoch;
use crate::log::event::Event;
use crate::market::{ClearingRecord, ClosedBook, ENTRY_WEIGHT};
use crate::model::asset::AssetId;
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::markets::OpenBook;
use std::sync::Arc;

impl Ledger {
    /// Clears as many due books as one entry may. Returns whether there were any.
    pub(crate) fn clear_due_books(&mut self, work: &mut ApplyContext) -> bool {
        let mut weight = 0;
        while weight < ENTRY_WEIGHT
            && self.next_gate().is_some_and(|gate| gate <= self.now)
            && let Some((market, epoch, book)) = self.markets.pop()
        {
            weight += self.clear_book(work, &market, epoch, book);
            // Release the budget only for a sealed epoch, because an unsealed one keeps its cleared orders in
            // memory.
            if self.book(epoch).is_some_and(|book| book.sealed > 0) {
                self.release_shares(epoch);
            }
        }
        weight > 0
    }

    /// Clears a book, and makes the clearing a leaf of the entry's block. Returns the book's weight.
    fn clear_book(&mut self, work: &mut ApplyContext, id: &AssetId, epoch: Epoch, book: OpenBook) -> usize {
        let market = self.markets.entry(id);

        // Orders are numbered by their members' admission.
        let mut lists = Vec::from_iter(book.lists.into_values());
        lists.sort_by_cached_key(|placed| market.ranks.get(&placed.asset).copied());
        let closed = ClosedBook {
            cluster: self.cluster,
            market: id.clone(),
            epoch,
            terms: book.terms,
            gate_at: book.gate_at,
            lists,
        };

        let cleared = Arc::new(closed.clear(self.now));
        market.record(&cleared, work.index);
        self.book_mut(epoch).add_clearing(ClearingRecord {
            cleared: Arc::clone(&cleared),
            index: work.index,
            leaf: u32::try_from(work.seals.len()).unwrap_or(u32::MAX),
        });

        // The epoch may have been allocated, or even sealed, without these fills.
        self.allocations.cleared(epoch);
        self.seal_progress.invalidate(only(epoch));

        work.seals.push(cleared.clearing.digest());
        work.event(Event::Cleared(Arc::clone(&cleared)));
        cleared.weight()
    }

    /// Drops all uncleared books, because a recovery may have lost their newest orders or cancellations.
    pub(crate) fn void_books(&mut self) {
        while let Some((market, epoch, _)) = self.markets.pop() {
            self.markets.entry(&market).voided.insert(epoch);
            self.release_shares(epoch);
        }
    }
}
