//! Corrections under rules 1: the next version of a seal, which covers the late statements and reverses no
//! booking (docs/internals/rules.md, "Corrections").

use crate::base::units::Epoch;
use crate::log::refusal::Refusal;
use crate::model::asset::Handle;
use crate::model::seal::SealRef;
use crate::state::ledger::{ApplyContext, Ledger};

impl Ledger {
    /// Creates seal version n + 1 of `(asset, epoch)` over its late statements, under rules 1.
    pub(crate) fn correct_under_rules_1(
        &mut self,
        work: &mut ApplyContext,
        handle: Handle,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        let asset = self.assets.id(handle);
        let journal = self.journal_of(handle, epoch).map(|(_, journal)| journal);
        let Some(journal) = journal.filter(|journal| journal.is_sealed()) else {
            return Err(Refusal::NotSealed {
                asset: asset.clone(),
                epoch,
            });
        };
        if journal.open_entries().is_empty() {
            return Err(Refusal::NothingLate {
                asset: asset.clone(),
                epoch,
            });
        }

        self.make_seal(work, handle, epoch)
    }
}
