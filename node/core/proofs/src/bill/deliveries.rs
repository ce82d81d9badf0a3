//! What a proof says about deliveries, for the warnings of `gridseal bill`.

use std::collections::BTreeMap;

use ledger::{AssetId, ContractId};

use super::check::Invalid;
use super::figures::Figures;
use super::proof::Proof;

/// All that the billed asset buys from one counterparty, or sells to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Account {
    pub counterparty: AssetId,
    pub buys: bool,
}

impl Proof {
    /// What its own period costs, in millionths of the currency. This doesn't check the signatures.
    #[doc(hidden)]
    pub fn amount(&self) -> Result<i128, Invalid> {
        Ok(Figures::of(self)?.amount())
    }

    /// That amount by counterparty and direction.
    #[doc(hidden)]
    pub fn amounts(&self) -> Result<BTreeMap<Account, i128>, Invalid> {
        let figures = Figures::of(self)?;
        let mut amounts = BTreeMap::new();
        let mut add = |counterparty, buys, amount: i128| {
            *amounts.entry(Account { counterparty, buys }).or_default() += amount;
        };

        for (line, charge) in figures.contracts {
            add(line.counterparty, line.buys, charge.amount_micro);
        }
        for (line, charge) in figures.markets {
            add(line.counterparty, line.buys, charge.amount_micro);
        }
        Ok(amounts)
    }

    /// Whether any line of its own period has another energy or amount than in an earlier proof.
    #[doc(hidden)]
    pub fn has_changed_since(&self, earlier: &Proof) -> Result<bool, Invalid> {
        Ok(Figures::of(self)?.minus(&Figures::of(earlier)?) != Figures::default())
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
        let contracts = Figures::of(self)?.contracts.into_iter();
        let ppa_of = |id: &ContractId| {
            let found = self
                .contracts
                .binary_search_by(|contract| contract.terms().id.cmp(id));
            self.contracts[found.ok()?].ppa.clone()
        };
        Ok(contracts
            .filter(|(_, charge)| charge.energy_wh != 0)
            .map(|(line, _)| ppa_of(&line.contract).unwrap_or(line.contract))
            .collect())
    }
}
