//! What a client needs to know to seal many epochs: whether their order matters, and which need no sealing.

use crate::base::units::Epoch;
use crate::state::ledger::Ledger;

impl Ledger {
    /// Whether any contract has a lifetime cap. Only then does sealing one epoch affect the seals of another.
    pub fn has_lifetime_caps(&self) -> bool {
        let mut records = self.contracts.records().iter();
        records.any(|record| record.contract.terms.energy_total.is_some())
    }

    /// Returns a test for epochs in which sealing would certainly change nothing. It needs no archived data.
    ///
    /// The test may miss such epochs: it knows only what was sealed since this ledger was restored from a snapshot.
    pub fn up_to_date(&self) -> impl Fn(Epoch) -> bool {
        let has_caps = self.has_lifetime_caps();
        move |epoch| !has_caps && self.allocations.complete.contains(&epoch)
    }
}
