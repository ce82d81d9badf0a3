//! Computes an epoch's allocation by converting the ledger's terms and values into the input of
//! [`allocation`].

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::log::refusal::Refusal;
use crate::model::asset::{Assets, Handle, ROOT_HANDLE};
use crate::model::contract;
use crate::model::contract::{Delivery, Direction};
use crate::model::merit_order::cap;
use crate::state::allocation_cache::EpochAllocation;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;

use allocation::{Fill, Flow, IncrementalAllocation, ROOT, Values};
use std::sync::Arc;

impl Ledger {
    /// The contracts' deliveries in an epoch.
    pub(crate) fn allocation_of(&mut self, epoch: Epoch) -> Result<Arc<EpochAllocation>, Refusal> {
        let newest = self
            .allocations
            .newest
            .take()
            .filter(|(known, _)| *known == epoch);
        let mut allocation = if let Some((_, allocation)) = newest {
            allocation
        } else if let Some((_, allocation)) = self.allocations.prepared.take_if(|(known, _)| *known == epoch)
        {
            // Reset the credit, so that queued entries are applied before the next epoch is prepared.
            self.allocations.credit = 0;
            Arc::new(allocation)
        } else {
            Arc::new(self.set_up_allocation(epoch)?)
        };

        if !allocation.parts.is_current() {
            Arc::make_mut(&mut allocation).parts.refresh();
        }
        self.allocations.newest = Some((epoch, Arc::clone(&allocation)));
        Ok(allocation)
    }

    /// Gives the members with fills their columns, and returns the fills.
    fn add_fills(
        &self,
        epoch: Epoch,
        input: &mut AllocationInput,
        allocation: &mut EpochAllocation,
    ) -> Result<Vec<Fill>, Refusal> {
        let mut fills = Vec::new();
        for record in self.clearings_in(epoch) {
            let market = self.assets.known(&record.cleared.clearing.market)?;
            for fill in record.cleared.trades() {
                let member = self.assets.known(&fill.asset)?;
                let energy = fill.bought - fill.sold;
                let sides = if energy < 0 {
                    [member, market]
                } else {
                    [market, member]
                };
                allocation.members.push(member);
                *allocation.fills.entry(member) = (fills.len(), sides);
                fills.push(Fill {
                    asset: input.place(member),
                    market,
                    energy,
                });
            }
        }
        Ok(fills)
    }

    /// Sets up an epoch's allocation with its values so far. No component is allocated yet.
    pub(super) fn set_up_allocation(&mut self, epoch: Epoch) -> Result<EpochAllocation, Refusal> {
        let valid = |(_, record): &(u32, &contract::Record)| record.served_in(epoch);
        let contracts: Vec<_> = self.contracts.numbered().filter(valid).collect();
        if contracts.is_empty() && self.clearings_in(epoch).next().is_none() {
            return Ok(EpochAllocation::default());
        }

        let mut input = AllocationInput::default();
        let mut owners = Vec::with_capacity(contracts.len());
        for (number, record) in &contracts {
            owners.push((*number, record.owner));
            input.add_contract(record, self.contracts.view(record).terms_in(epoch), epoch);
        }
        input.values.epoch = epoch.get();
        let mut allocation = EpochAllocation {
            contracts: owners,
            ..EpochAllocation::default()
        };
        let fills = self.add_fills(epoch, &mut input, &mut allocation)?;

        let (terms, values, places) = input.finish(&self.assets, epoch);
        let rules = match self.rules_of(epoch) {
            Rules::One | Rules::Two => allocation::Rules::Two,
            Rules::Three | Rules::Four | Rules::Five | Rules::Six => allocation::Rules::Three,
        };
        let parts = IncrementalAllocation::cached(&mut self.allocations.components, rules, terms, &values)
            .and_then(|parts| parts.with_fills(fills, self.contracts_back_fills(epoch)));
        allocation.parts = parts.map_err(|fault| Refusal::DealFailed {
            epoch,
            fault: fault.to_string(),
        })?;
        allocation.places = places;

        if let Some(book) = self.book(epoch) {
            book.statements
                .iter()
                .for_each(|stored| allocation.meter(&stored));
        }
        Ok(allocation)
    }
}

/// The allocation's input, with assets as column indices.
#[derive(Default)]
struct AllocationInput {
    assets: Vec<Handle>,
    places: RadixMap<u32>,
    terms: allocation::Terms,
    values: Values,
}

impl AllocationInput {
    /// Adds a contract, with the terms of its version that is in force in the epoch.
    fn add_contract(&mut self, record: &contract::Record, terms: &contract::Terms, epoch: Epoch) {
        let contract = allocation::Contract {
            owner: self.place(record.owner),
            partner: self.place(record.partner),
            direction: match terms.direction {
                Direction::To => allocation::Direction::To,
                Direction::From => allocation::Direction::From,
            },
            delivery: match terms.delivery {
                Delivery::AsAvailable => allocation::Delivery::AsAvailable,
                Delivery::Matched => allocation::Delivery::Matched,
                Delivery::Firm => allocation::Delivery::Firm,
                Delivery::Shared { share: None } => allocation::Delivery::SharedByNeed,
                Delivery::Shared { share: Some(share) } => allocation::Delivery::SharedByKey(share),
            },
            priority: record.priority_in(epoch),
            age: u64::from(record.age),
            load_min: terms.load_min.get(),
            price: terms.price.get(),
        };
        self.terms.contracts.push(contract);

        let cap_wh = cap(terms, 0, record.used_of_cap(epoch));
        self.values.caps.push(i64::try_from(cap_wh).unwrap_or(i64::MAX));
    }

    /// The column of an asset, which gets the next one if it has none yet.
    fn place(&mut self, asset: Handle) -> u32 {
        if asset == ROOT_HANDLE {
            return ROOT;
        }
        if let Some(place) = self.places.get(asset) {
            return *place;
        }
        let place = u32::try_from(self.assets.len()).unwrap_or(ROOT);
        *self.places.entry(asset) = place;
        self.assets.push(asset);
        place
    }

    /// Adds all assets that are connected to these through upstreams, with or without values, so that the
    /// terms don't depend on which meters have reported.
    fn finish(mut self, assets: &Assets, epoch: Epoch) -> (allocation::Terms, Values, RadixMap<u32>) {
        // The list grows while it is read, because `place` appends the assets that are new.
        let mut place = 0;
        while let Some(asset) = self.assets.get(place).copied() {
            let upstreams = Rules::Two.upstreams(assets.links_in(asset, epoch));
            let [from, to] = upstreams.map(|upstream| self.place(upstream));
            self.terms.upstream_from.push(from);
            self.terms.upstream_to.push(to);
            for below in &assets.get(asset).downstream {
                if assets.links_in(*below, epoch).names(asset) {
                    self.place(*below);
                }
            }
            place += 1;
        }

        self.values.made = vec![Flow::default(); self.assets.len()];
        self.values.used = vec![Flow::default(); self.assets.len()];
        (self.terms, self.values, self.places)
    }
}

#[cfg(test)]
mod tests {
    use crate::base::units::{Epoch, MicroCurrency, Timestamp, Wh};
    use crate::log::refusal::Refusal;
    use crate::model::asset::AssetId;
    use crate::model::contract::{Delivery, Direction, Status, Terms};
    use crate::state::ledger::{ApplyContext, Ledger};
    use crate::state::rules_version::{NEWEST, Rules};

    #[test]
    fn a_failed_allocation_seals_nothing() {
        let name = |id: &str| AssetId::try_from(id).expect("an id");
        let (mut ledger, epoch) = (Ledger::new(), Epoch::default());
        ledger.in_force.rules = Rules::of(NEWEST).expect("known rules");
        let terms = Terms {
            id: "solar".try_into().expect("an id"),
            asset: name("roof"),
            partner: name("flat"),
            direction: Direction::To,
            delivery: Delivery::Firm,
            energy: Wh::new(100).expect("small"),
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from: None,
            valid_until: None,
            price: MicroCurrency::ZERO,
        };
        let mut work = ApplyContext::new(1, Timestamp::ZERO);
        ledger
            .add_contract(&mut work, &terms, Status::Active, 1)
            .expect("a contract");
        // Create the cycle directly, because every action that would create one is refused.
        let [roof, flat] = ["roof", "flat"].map(|id| ledger.assets.handle(id).expect("a party"));
        ledger.assets.link(roof, Some(flat), None);
        ledger.assets.link(flat, Some(roof), None);

        let mut work = ApplyContext::new(2, Timestamp::ZERO);
        let one = ledger.seal(&mut work, &name("roof"), epoch).map(drop);
        let all = ledger.seal_epoch(&mut work, epoch, None).map(drop);
        for result in [one, all] {
            assert!(matches!(result, Err(Refusal::DealFailed { .. })), "{result:?}");
        }
        assert!(work.seals.is_empty() && work.applied.events.is_empty());
    }
}
