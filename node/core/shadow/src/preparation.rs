//! Allocates the next epoch to be sealed while its values arrive, so that its certificate comes sooner.

use crate::allocation_cache::Arrival;
use crate::rules_version::Rules;
use crate::shadow_ledger::ShadowLedger;

/// No more values are expected for an epoch once the next has one statement per this many of its own.
const NEXT_EPOCH_SHARE: usize = 4;

impl ShadowLedger {
    /// Precomputes the next epoch's allocation as far as possible. Call it between entries; it changes no
    /// result.
    pub fn prepare(&mut self) {
        let contracts = self.terms.contract_count();
        if self.in_force < Rules::Two || contracts == 0 {
            return;
        }

        // Selecting an epoch takes time in proportion to the contracts and assets, and each change of terms
        // undoes it. To amortize that cost, do it only after enough new values.
        let values_needed = contracts.max(self.names.all().len()).div_ceil(2);
        let arrival = if self.allocations.take_new_values(values_needed) {
            self.select_next_epoch()
        } else {
            Arrival::Ongoing
        };
        self.allocations.allocate_ready(arrival);
    }

    /// Caches the allocation of the oldest epoch that is newer than all with seals. Returns whether its
    /// values have all come.
    fn select_next_epoch(&mut self) -> Arrival {
        // Only a seal gives a book its rules, and a deferred epoch has seals too.
        let newest_first = self.books.iter().rev();
        let unsealed = newest_first
            .take_while(|(epoch, book)| book.rules.is_none() && !self.deferred.contains_key(epoch));
        let Some((&epoch, _)) = unsealed.last() else {
            return Arrival::Ongoing;
        };

        self.open_accounts(epoch);
        let statements_in = |nth| {
            let book = self.books.range(epoch..).nth(nth);
            book.map_or(0, |(_, book)| book.statements.numbers().len())
        };
        let own = statements_in(0);
        let following = statements_in(1);

        let accounts = self.books.get(&epoch).and_then(|book| book.accounts.as_ref());
        // An error can be ignored here, because sealing the epoch hits it again and reports it.
        let is_selected = self
            .allocations
            .select(epoch, self.in_force, &self.terms, &self.markets, accounts)
            .is_ok();
        self.book_of(epoch).trim();

        if is_selected && following * NEXT_EPOCH_SHARE >= own {
            Arrival::Finished
        } else {
            Arrival::Ongoing
        }
    }
}
