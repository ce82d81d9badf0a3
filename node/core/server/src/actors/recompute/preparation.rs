//! Allocates the next epoch to be sealed while its values arrive, so that its certificate comes sooner.

use super::rules_version::Rules;
use super::shadow_ledger::ShadowLedger;

/// No more values are expected for an epoch once the next has one statement per this many of its own.
const NEXT_EPOCH_SHARE: usize = 4;

impl ShadowLedger {
    /// Precomputes the next epoch's allocation as far as possible. Call it between entries; it changes no result.
    pub(crate) fn prepare(&mut self) {
        let contracts = self.terms.contract_count();
        if self.in_force < Rules::Two || contracts == 0 {
            return;
        }
        // Selecting an epoch takes time in proportion to the contracts and assets, and each change of terms undoes it. To amortize that
        // cost, do it only after enough new values.
        let is_paid = self
            .allocations
            .pay(contracts.max(self.names.all().len()).div_ceil(2));
        let is_over = is_paid && self.select_next_epoch();
        self.allocations.allocate_ready(is_over);
    }

    /// Caches the allocation of the oldest epoch that is newer than all with seals. Returns whether its values have all come.
    fn select_next_epoch(&mut self) -> bool {
        let unsealed = (self.books.iter().rev())
            .take_while(|(epoch, book)| book.rules.is_none() && !self.deferred.contains_key(epoch));
        let Some((&epoch, _)) = unsealed.last() else {
            return false;
        };
        self.open_accounts(epoch);
        let [own, following] = [0, 1].map(|nth| {
            let book = self.books.range(epoch..).nth(nth);
            book.map_or(0, |(_, book)| book.statements.numbers().len())
        });
        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        // An error can be ignored here, because sealing the epoch hits it again and reports it.
        let is_selected = self
            .allocations
            .select(epoch, self.in_force, &self.terms, &self.markets, accounts)
            .is_ok();
        self.book_of(epoch).trim();
        is_selected && following * NEXT_EPOCH_SHARE >= own
    }
}
