//! What a proof says about deliveries and PPAs, for comparing it with other bills and with invoices.

use std::collections::{BTreeMap, BTreeSet};

use community::Month;
use ledger::model::merit_order::Reason;
use ledger::{AssetId, ContractId};

use super::causes::{Epochs, IdleContract};
use super::check::Invalid;
use super::figures::Figures;
use super::proof::{Proof, Sealed};

/// All that the billed asset buys from one counterparty, or sells to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Account {
    pub counterparty: AssetId,
    pub buys: bool,
}

/// What some seals show of contracts.
#[derive(Default)]
struct Traces<'a> {
    epochs: BTreeSet<u64>,
    /// Those that were valid when an epoch was last sealed.
    listed: BTreeSet<&'a ContractId>,
    delivering: BTreeSet<&'a ContractId>,
    /// Those whose deliveries a backdated end has taken back.
    ended: BTreeSet<&'a ContractId>,
}

impl<'a> Traces<'a> {
    fn add(&mut self, sealed: &'a Sealed) {
        self.epochs.insert(sealed.seal.epoch.get());

        let contracts = sealed.seal.contracts.iter();
        let valid = contracts.filter(|served| served.reason != Some(Reason::Ended));
        let listed = BTreeSet::from_iter(valid.map(|served| &served.contract));

        for (contract, energy_wh) in sealed.net_deliveries_wh() {
            if energy_wh != 0 {
                self.delivering.insert(contract);
            } else if !listed.contains(contract) {
                self.ended.insert(contract);
            }
        }
        self.listed.extend(listed);
    }

    /// A backdated end changes no seal of an idle epoch, so these may be in force or not.
    fn idle(&self) -> impl Iterator<Item = (&'a ContractId, Epochs)> {
        let idle = &(&self.listed - &self.ended) - &self.delivering;
        let epochs = Epochs {
            count: self.epochs.len() as u64,
            first: self.epochs.first().copied().unwrap_or_default(),
            last: self.epochs.last().copied().unwrap_or_default(),
        };
        idle.into_iter().map(move |contract| (contract, epochs))
    }

    fn in_force(&self, ended: &[IdleContract]) -> BTreeSet<&'a ContractId> {
        let has_ended = |contract, epochs| {
            ended
                .iter()
                .any(|idle| (&idle.contract, idle.epochs) == (contract, epochs))
        };
        let running = self
            .idle()
            .filter(|(contract, epochs)| !has_ended(*contract, *epochs));
        running
            .map(|(contract, _)| contract)
            .chain(self.delivering.iter().copied())
            .collect()
    }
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

    /// The newest block on whose seals or clearings its own period rests; 0 if there is none.
    #[doc(hidden)]
    pub fn newest_block(&self) -> u64 {
        let of_seals = self.seals().map(|sealed| sealed.block);
        let clearings = self.epochs.iter().filter_map(|entry| entry.cleared.as_ref());
        let of_clearings = clearings.map(|cleared| cleared.block);
        of_seals.chain(of_clearings).max().unwrap_or(0)
    }

    /// The counterparty of each contract whose terms it has.
    #[doc(hidden)]
    pub fn counterparties(&self) -> impl Iterator<Item = (&ContractId, &AssetId)> {
        self.contracts.iter().map(|contract| {
            let terms = contract.terms();
            let is_owner = terms.asset == self.asset;
            (&terms.id, if is_owner { &terms.partner } else { &terms.asset })
        })
    }

    /// The contracts that were in force in each month of its own period. Seals list the asset's own contracts
    /// even while those are idle, but a counterparty's shows only through its deliveries.
    #[doc(hidden)]
    pub fn contracts_in_force(&self) -> BTreeMap<Month, BTreeSet<&ContractId>> {
        let months = self.traces_by_month().into_iter();
        months
            .map(|(month, traces)| (month, traces.in_force(&self.findings.ended)))
            .collect()
    }

    /// The contracts of which only the ledger knows whether they were in force in a month.
    #[doc(hidden)]
    pub fn idle_contracts(&self) -> Vec<IdleContract> {
        let by_month = self.traces_by_month();
        let idle = by_month.values().flat_map(Traces::idle);
        idle.map(|(contract, epochs)| IdleContract {
            contract: contract.clone(),
            epochs,
        })
        .collect()
    }

    fn traces_by_month(&self) -> BTreeMap<Month, Traces<'_>> {
        let Ok(clock) = self.period.clock(self.genesis.epoch_ms) else {
            return BTreeMap::new();
        };

        let mut by_month = BTreeMap::<_, Traces<'_>>::new();
        for sealed in self.seals() {
            if let Some(day) = clock.day(sealed.seal.epoch.get()) {
                by_month.entry(Month::of(day)).or_default().add(sealed);
            }
        }
        by_month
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
