//! Detects seals that the ledger omitted.
//!
//! The ledger repeats its passes over an epoch until one makes no seal. So when a `sealEpoch` is done, every
//! asset in its scope that is still due must be held: a direct downstream asset is open, approvals are
//! missing, or a figure is out of range.

use ledger::base::radix_map::RadixMap;
use ledger::{AssetId, Epoch, StatementId};

use crate::asset_numbers::AssetNum;
use crate::rules_version::{Links, Rules};
use crate::shadow_ledger::ShadowLedger;
use crate::terms::Scope;

impl ShadowLedger {
    /// Checks that nothing is left to seal after a `sealEpoch` that sealed these assets. `next` is the id of
    /// the next statement.
    pub(crate) fn check_nothing_omitted(
        &mut self,
        epoch: Epoch,
        under: Option<&AssetId>,
        sealed: &RadixMap<()>,
        next: StatementId,
    ) -> Result<(), String> {
        let mut scope = Scope::new(under.map(|top| self.names.number(top)), epoch);
        let allocation = match self.load_epoch(epoch)? {
            Rules::One => None,
            Rules::Two | Rules::Three | Rules::Five | Rules::Six => Some(self.allocation_of(epoch)?),
        };
        let Some(book) = self.books.get(&epoch) else {
            return Ok(());
        };

        // Any asset with open statements is due, unless it has to wait for a downstream asset that has some
        // too.
        let mut suspects: Vec<AssetNum> = book.assets().filter(|asset| book.has_open(*asset)).collect();
        let waiting = self.named_upstreams(&suspects, epoch);

        if allocation.is_some() {
            // From rules 2 on, an asset without open statements is also due if its bookings differ from the
            // allocation. So check all that this entry didn't seal.
            let without_journal = self
                .terms
                .owners()
                .filter(|owner| book.sealed_part(*owner).is_none());
            let others = book.assets().chain(without_journal);
            suspects.extend(others.filter(|asset| !sealed.contains(*asset) && !book.has_open(*asset)));
        }

        for asset in suspects {
            if waiting.contains(asset) || !scope.contains(asset, &self.terms) {
                continue;
            }

            // Drafting fails if approvals are missing or a figure is out of range. The ledger was then right
            // not to seal the asset.
            let can_be_sealed = match &allocation {
                Some(allocation) => matches!(
                    self.draft_under_current_rules(allocation, asset, epoch),
                    Ok(Some(_))
                ),
                None => self.draft_under_rules_1(asset, epoch, next).is_ok(),
            };
            if can_be_sealed {
                return Err(format!(
                    "the ledger omitted the seal of {}/{epoch}, which is due and has no reason to be held",
                    self.names.name(asset)
                ));
            }
        }
        Ok(())
    }

    /// The upstreams that the rules of these assets name in an epoch.
    fn named_upstreams(&self, assets: &[AssetNum], epoch: Epoch) -> RadixMap<()> {
        let mut upstreams = RadixMap::default();
        for asset in assets {
            let Links { from, to } = self.terms.links_in(*asset, epoch);
            for upstream in [from, to].into_iter().flatten() {
                upstreams.entry(upstream);
            }
        }
        upstreams
    }
}
