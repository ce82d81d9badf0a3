//! The names of release 0.1.0, kept so that code written against it still compiles.

pub use crate::{
    CommunityError as Mistake, EpochAllocation as Dealt, LedgerSetup as Books,
    MemberQuantities as Quantities, MeterFiles as Files, MeterValues as Values, PriceRule as Rule,
    QuarterHour as Quarter, SharingKey as Key, TimeOfUse as Hours, indicators as figures,
};

#[doc(hidden)]
impl crate::Study {
    pub fn books(&self) -> Vec<Books> {
        self.ledger_setups()
    }

    pub fn dealt(
        &self,
        books: &Books,
        epochs: std::ops::Range<u64>,
        ages: &[u64],
    ) -> Result<Vec<Dealt>, crate::Error> {
        self.allocations(books, epochs, ages)
    }
}
