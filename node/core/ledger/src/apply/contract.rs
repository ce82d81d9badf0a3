//! Adds and changes contracts, and sets their merit order.
//!
//! A change applies from an epoch `valid_from` on, or to all epochs under rules 1, where that is `None`.
//! Every change drops the cached allocations, and notes the epochs whose seals it may affect.

use crate::base::units::Epoch;
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::contract::{Change, Contract, ContractId, Delivery, Status, Terms, WHOLE_SHARE};
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

impl Ledger {
    /// Validates a new contract.
    ///
    /// # Errors
    /// Returns the refusal that adding the contract would produce.
    pub fn check_contract(&self, terms: &Terms, priority: i64) -> Result<(), Refusal> {
        if terms.asset == *ROOT || terms.partner == *ROOT {
            return Err(Refusal::RootIsNoParty {});
        }
        if self.contracts.number(terms.id.as_str()).is_some() {
            return Err(Refusal::ContractExists {
                contract: terms.id.clone(),
            });
        }
        if terms.asset == terms.partner {
            return Err(Refusal::SameParty {
                asset: terms.asset.clone(),
            });
        }

        if matches!(terms.delivery, Delivery::Shared { share: Some(share) } if share > WHOLE_SHARE) {
            return Err(Refusal::OutOfRange {
                figure: "share".to_owned(),
            });
        }
        if let Some(figure) = terms.negative() {
            return Err(Refusal::OutOfRange {
                figure: figure.to_owned(),
            });
        }
        if priority.unsigned_abs() > crate::base::units::MAX_FIGURE.unsigned_abs() {
            return Err(Refusal::OutOfRange {
                figure: "priority".to_owned(),
            });
        }
        Ok(())
    }

    /// Adds a contract. Its parties are created if missing.
    pub(crate) fn add_contract(
        &mut self,
        work: &mut ApplyContext,
        terms: &Terms,
        status: Status,
        priority: i64,
    ) -> Result<Outcome, Refusal> {
        self.check_contract(terms, priority)?;
        self.check_pool_of_new(terms, status, priority)?;
        Ok(self.insert_contract(work, terms, status, priority))
    }

    /// Adds a contract that has passed all checks.
    pub(super) fn insert_contract(
        &mut self,
        work: &mut ApplyContext,
        terms: &Terms,
        status: Status,
        priority: i64,
    ) -> Outcome {
        let owner = self.named(work, &terms.asset);
        let partner = self.named(work, &terms.partner);
        let valid_from = self.valid_from(None, |ledger| ledger.first_epoch_of(terms));

        let contract = Contract {
            terms: Terms {
                valid_from: valid_from.or(terms.valid_from),
                ..terms.clone()
            },
            status,
            priority,
            balanced: 0,
        };
        let number = self.contracts.push(contract.clone(), [owner, partner]);
        self.assets.get_mut(owner).contracts.push(number);
        if self.has_rules_6() && terms.energy_total.is_some() {
            self.cap_in_order_of_time(number);
        }

        if status == Status::Active {
            self.seal_progress
                .terms_changed(work.index, contract.terms.validity(), &[owner, partner]);
        }
        self.contract_set(work, contract, valid_from)
    }

    /// Emits the event for a contract that was added or changed, from an epoch on or for all epochs.
    pub(super) fn contract_set(
        &mut self,
        work: &mut ApplyContext,
        contract: Contract,
        valid_from: Option<Epoch>,
    ) -> Outcome {
        self.allocations.forget();
        let contract = self.announce(work, contract, valid_from);
        let index = work.index;
        match valid_from {
            None => Outcome::Contract { index, contract },
            Some(valid_from) => Outcome::ContractFrom {
                index,
                contract,
                valid_from,
            },
        }
    }

    /// Emits the event, which has the stored terms, and returns the contract as reads show it in that epoch.
    fn announce(&self, work: &mut ApplyContext, contract: Contract, valid_from: Option<Epoch>) -> Contract {
        work.event(Event::contract_set(&contract, valid_from));
        valid_from
            .and_then(|epoch| self.contract_in(&contract.terms.id, epoch))
            .unwrap_or(contract)
    }

    /// Confirms, suspends, activates or cancels a contract.
    pub(crate) fn change_contract(
        &mut self,
        work: &mut ApplyContext,
        id: &ContractId,
        change: Change,
        given: Option<Epoch>,
    ) -> Result<Outcome, Refusal> {
        let number = self.contracts.known(id)?;
        let owner = self
            .assets
            .known(&self.contracts.get(number).contract.terms.asset)?;
        let valid_from = self.valid_from(given, |ledger| ledger.after_booked(owner));

        let record = self.contracts.get(number);
        let status = valid_from.map_or(record.contract.status, |epoch| record.status_in(epoch));
        let next = change.from(status).ok_or_else(|| Refusal::ContractStatus {
            contract: id.clone(),
            status,
        })?;
        self.check_pool_of_status(id, next, valid_from.unwrap_or_default())?;

        let record = self.contracts.get_mut(number);
        let mut changed = record.valid_since(valid_from);
        // A later cancellation revives the epochs since the earlier one.
        if let Some(end) = record.history.as_ref().and_then(|history| history.end) {
            changed.start = changed.start.min(end.get());
        }
        self.seal_progress
            .terms_changed(work.index, changed, &record.sides());

        let contract = match valid_from {
            None => {
                record.contract.status = next;
                record.contract.clone()
            }
            Some(valid_from) => {
                record.set_status(next, valid_from);
                record.as_of(valid_from)
            }
        };
        Ok(self.contract_set(work, self.as_version(id, contract), valid_from))
    }

    /// Gives the listed contracts of `asset` the priorities 1, 2, 3…; others keep theirs.
    pub(crate) fn set_merit_order(
        &mut self,
        work: &mut ApplyContext,
        asset: &AssetId,
        listed: &[ContractId],
        given: Option<Epoch>,
    ) -> Result<Outcome, Refusal> {
        let owner = self.assets.known(asset)?;
        let valid_from = self.valid_from(given, |ledger| ledger.after_booked(owner));
        let numbers = self.check_merit_order(asset, listed)?;
        self.check_pools_of_order(asset, listed, valid_from.unwrap_or_default())?;

        let mut contracts = Vec::with_capacity(numbers.len());
        for ((number, id), priority) in numbers.into_iter().zip(listed).zip(1..) {
            let record = self.contracts.get_mut(number);
            self.seal_progress
                .terms_changed(work.index, record.valid_since(valid_from), &record.sides());
            let contract = match valid_from {
                None => {
                    record.contract.priority = priority;
                    record.contract.clone()
                }
                Some(valid_from) => {
                    record.set_priority(priority, valid_from);
                    record.as_of(valid_from)
                }
            };
            contracts.push(self.announce(work, self.as_version(id, contract), valid_from));
        }
        self.allocations.forget();

        let index = work.index;
        Ok(match valid_from {
            None => Outcome::MeritOrder { index, contracts },
            Some(valid_from) => Outcome::MeritOrderFrom {
                index,
                contracts,
                valid_from,
            },
        })
    }

    /// Checks that `asset` owns each listed contract and that none is repeated. Returns their numbers.
    fn check_merit_order(&self, asset: &AssetId, listed: &[ContractId]) -> Result<Vec<u32>, Refusal> {
        let mut numbers = Vec::with_capacity(listed.len());
        let mut seen = BTreeSet::new();
        for id in listed {
            let number = self.contracts.known(id)?;
            if self.contracts.get(number).contract.terms.asset != *asset {
                return Err(Refusal::ForeignContract {
                    contract: id.clone(),
                    asset: asset.clone(),
                });
            }
            if !seen.insert(number) {
                return Err(Refusal::RepeatedContract { contract: id.clone() });
            }
            numbers.push(number);
        }
        Ok(numbers)
    }
}
