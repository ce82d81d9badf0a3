//! What a proof says about deliveries, for the warnings of `gridseal bill`.

use ledger::ContractId;

use super::check::Invalid;
use super::figures::Figures;
use super::proof::Proof;

impl Proof {
    /// What its own period costs, in millionths of the currency. This doesn't check the signatures.
    #[doc(hidden)]
    pub fn amount(&self) -> Result<i128, Invalid> {
        Ok(Figures::of(self)?.amount())
    }

    /// The number of recoveries before it.
    #[doc(hidden)]
    pub fn generation(&self) -> u32 {
        self.lineage().number()
    }

    /// The epochs with a certified seal, ascending.
    #[doc(hidden)]
    pub fn sealed_epochs(&self) -> Vec<u64> {
        let sealed = self.epochs.iter().filter(|entry| entry.sealed.is_some());
        sealed.map(|entry| entry.epoch.get()).collect()
    }

    /// The PPA of each version that delivered energy in those epochs, after all corrections.
    #[doc(hidden)]
    pub fn delivering_contracts(&self) -> Result<Vec<ContractId>, Invalid> {
        let deals = Figures::of(self)?.deals.into_iter();
        let ppa_of = |id: &ContractId| {
            let found = self
                .contracts
                .binary_search_by(|contract| contract.terms.0.id.cmp(id));
            self.contracts[found.ok()?].ppa.clone()
        };
        Ok(deals
            .filter(|(_, [energy, _])| *energy != 0)
            .map(|(deal, _)| ppa_of(&deal.contract).unwrap_or(deal.contract))
            .collect())
    }
}
