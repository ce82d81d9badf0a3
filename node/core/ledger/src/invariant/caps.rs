//! I5: a contract books at most `min(energy, load_max)` in an epoch and `energy_total` in its lifetime, and
//! never less than `load_min`. Within a seal, it is served only after every higher-ranked contract took all
//! it could or had a reason not to.
//!
//! Of a PPA that was added under rules 6, only earlier epochs count against `energy_total`. Later ones may
//! exceed it until they are sealed again.

use super::InvariantChecker;
use crate::base::units::Epoch;
use crate::log::event::{Event, Sealed};
use crate::model::contract::{Contract, ContractId, Delivery, Direction};
use crate::model::merit_order::{PartnerView, Reason};
use crate::model::statement::{Kind, Statement};
use std::collections::{BTreeMap, BTreeSet};

impl InvariantChecker {
    pub(super) fn check_caps(&mut self, events: &[Event]) -> Result<(), String> {
        for event in events {
            match event {
                Event::Booked { statement } => self.record_delivery(statement),
                Event::Sealed(sealed) => sealed
                    .statements()
                    .for_each(|statement| self.record_delivery(statement)),
                _ => {}
            }

            match event {
                Event::RulesAdopted { rules } => self.rules = *rules,
                Event::ContractSet { contract } | Event::ContractSetFrom { contract, .. } => {
                    let id = &contract.terms.id;
                    let is_new = self.contracts.insert(id.clone(), contract.clone()).is_none();
                    if is_new && self.rules >= 6 {
                        self.in_order_of_time.insert(id.clone(), BTreeMap::new());
                    }
                    self.dated |= matches!(event, Event::ContractSetFrom { .. });
                }
                Event::ContractReplaced { ppa, terms } => {
                    let first = self.contracts.get(ppa).ok_or("an unknown contract")?;
                    let version = Contract {
                        terms: terms.clone(),
                        ..first.clone()
                    };
                    self.contracts.insert(terms.id.clone(), version);
                    self.ppas.insert(terms.id.clone(), ppa.clone());
                    self.dated = true;
                }
                // Only seals of rules 2 and later have a standing.
                Event::Sealed(sealed) if sealed.seal.standing.is_some() => self.check_totals(sealed)?,
                Event::Sealed(sealed) => {
                    // Skip the merit order check once terms vary by epoch, because the checker doesn't track
                    // their history.
                    if !self.dated {
                        self.check_turns(sealed)?;
                    }
                    self.record_turns(sealed);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds a statement to its PPA's energy, if that PPA's cap goes to the earliest epochs.
    fn record_delivery(&mut self, statement: &Statement) {
        let Kind::Contract { contract, .. } = &statement.kind else {
            return;
        };
        let ppa = self.ppas.get(contract).unwrap_or(contract);
        if let Some(by_epoch) = self.in_order_of_time.get_mut(ppa) {
            let sign = if statement.back { -1 } else { 1 };
            *by_epoch.entry(statement.epoch).or_default() += sign * statement.energy.wide();
        }
    }

    /// Adds what a seal of rules 1 booked to its contracts' totals.
    fn record_turns(&mut self, sealed: &Sealed) {
        for turn in &sealed.turns {
            let id = turn.contract.clone();
            let taken = turn.taken.wide();
            *self.booked.entry(id.clone()).or_default() += taken;
            *self.booked_in.entry((id, sealed.seal.epoch)).or_default() += taken;
        }
    }

    /// Checks the bounds of rules 2, which apply to a contract's total in the epoch.
    fn check_totals(&mut self, sealed: &Sealed) -> Result<(), String> {
        let mut delivering = BTreeSet::new();
        // A reversed version is listed last, and returns its part of the lifetime cap to its successor.
        for served in sealed.seal.contracts.iter().rev() {
            let total = served.total.unwrap_or_default().wide();
            let ppa = self.ppas.get(&served.contract).unwrap_or(&served.contract);
            if total != 0 && !delivering.insert(ppa) {
                return Err(format!("two versions of {ppa} deliver in {}", sealed.seal.id()));
            }

            let known = self.contracts.get(&served.contract);
            let terms = &known.ok_or("an unknown contract")?.terms;
            let cap = terms
                .load_max
                .map_or(terms.energy, |max| max.min(terms.energy))
                .wide();

            // The seal states the epoch's total, which replaces that of its previous version.
            let here = (served.contract.clone(), sealed.seal.epoch);
            let before = self.booked_in.insert(here, total).unwrap_or(0);
            let in_lifetime = self.booked.entry(ppa.clone()).or_default();
            *in_lifetime += total - before;
            let counted = match self.in_order_of_time.get(ppa) {
                Some(_) if total == 0 => 0,
                Some(by_epoch) => {
                    total
                        + by_epoch
                            .range(..sealed.seal.epoch)
                            .map(|(_, wh)| wh)
                            .sum::<i128>()
                }
                None => *in_lifetime,
            };

            let within = (0..=cap).contains(&total)
                && (total == 0 || total >= terms.load_min.wide())
                && terms.energy_total.is_none_or(|max| counted <= max.wide());
            if !within || (total == 0) != served.reason.is_some() {
                return Err(format!(
                    "{} has {served:?}, its terms are {terms:?}",
                    sealed.seal.id()
                ));
            }
        }
        Ok(())
    }

    /// Replays the merit order of a seal of rules 1, from the contracts' terms and the bookings so far.
    fn check_turns(&self, sealed: &Sealed) -> Result<(), String> {
        let epoch = sealed.seal.epoch;
        let mut due: Vec<&Contract> = self
            .contracts
            .values()
            .filter(|contract| contract.terms.asset == sealed.seal.asset && contract.served_in(epoch))
            .collect();
        due.sort_by_key(|contract| (contract.priority, contract.terms.id.as_str()));

        let order: Vec<&ContractId> = sealed.turns.iter().map(|turn| &turn.contract).collect();
        let expected_order: Vec<&ContractId> = due.iter().map(|contract| &contract.terms.id).collect();
        if order != expected_order {
            return Err(format!(
                "{} served contracts in the order {order:?}",
                sealed.seal.id()
            ));
        }

        let served = sealed.seal.contracts.iter();
        let listed: Vec<_> = served
            .map(|served| (&served.contract, served.energy, served.reason))
            .collect();
        let turns = sealed
            .turns
            .iter()
            .map(|turn| (&turn.contract, turn.taken, turn.reason));
        if !turns.eq(listed.iter().copied()) {
            return Err(format!("{} lists {listed:?}", sealed.seal.id()));
        }

        // What the owner has left to sell; negative if it has to buy.
        let mut left = i128::from(sealed.seal.position.get());
        for (turn, contract) in sealed.turns.iter().zip(due) {
            let taken = i128::from(turn.taken.get());
            let expected = self.expected_turn(contract, epoch, left, turn.partner);
            if (taken, turn.reason) != expected {
                return Err(format!(
                    "{} took {:?} at its turn, expected {expected:?}",
                    turn.contract,
                    (taken, turn.reason)
                ));
            }
            if (taken > 0) != turn.booked.is_some() {
                return Err(format!(
                    "{} took {taken} but booked {:?}",
                    turn.contract, turn.booked
                ));
            }

            left += if contract.terms.direction == Direction::To {
                -taken
            } else {
                taken
            };
        }
        Ok(())
    }

    /// What a contract must take at its turn under rules 1, and the reason if that is nothing.
    fn expected_turn(
        &self,
        contract: &Contract,
        epoch: Epoch,
        left: i128,
        partner: PartnerView,
    ) -> (i128, Option<Reason>) {
        let terms = &contract.terms;
        let partner_position = match partner {
            PartnerView::Sealed {} => return (0, Some(Reason::PartnerSealed)),
            PartnerView::Open { position } => position.energy,
        };

        let in_epoch = self
            .booked_in
            .get(&(terms.id.clone(), epoch))
            .copied()
            .unwrap_or(0);
        let in_lifetime = self.booked.get(&terms.id).copied().unwrap_or(0);
        let mut limits = vec![i128::from(terms.energy.get()) - in_epoch];
        limits.extend(terms.load_max.map(|max| i128::from(max.get()) - in_epoch));
        limits.extend(
            terms
                .energy_total
                .map(|total| i128::from(total.get()) - in_lifetime),
        );
        if limits.iter().any(|limit| *limit <= 0) {
            return (0, Some(Reason::Fulfilled));
        }

        let (offer, need) = match terms.direction {
            Direction::To => (left, -partner_position),
            Direction::From => (-left, partner_position),
        };
        if terms.delivery != Delivery::Firm {
            limits.push(offer);
        }
        if terms.delivery == Delivery::Matched {
            limits.push(need);
        }

        match limits.into_iter().min().unwrap_or(0) {
            ..=0 => (0, Some(Reason::Exhausted)),
            least if least < i128::from(terms.load_min.get()) => (0, Some(Reason::BelowLoadMin)),
            least => (least, None),
        }
    }
}
