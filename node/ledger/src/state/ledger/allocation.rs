//! Computes an epoch's allocation by converting the ledger's terms and values into the input of [`allocation`].

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::contract;
use crate::model::contract::{Delivery, Direction};
use crate::model::merit_order::cap;
use crate::state::allocation_cache::{EpochAllocation, metered};
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use crate::state::stored::Stored;

use allocation::{Flow, IncrementalAllocation, ROOT, Values};
use std::sync::Arc;

impl Ledger {
    /// What contracts deliver in an epoch.
    pub(crate) fn allocation_of(&mut self, epoch: Epoch) -> Result<Arc<EpochAllocation>, Refusal> {
        let known = self
            .allocations
            .newest
            .take()
            .filter(|(known, _)| *known == epoch);
        let mut allocation = match known {
            Some((_, allocation)) => allocation,
            None => Arc::new(self.work_out(epoch)?),
        };
        if !allocation.parts.is_current() {
            Arc::make_mut(&mut allocation).parts.refresh();
        }
        self.allocations.newest = Some((epoch, Arc::clone(&allocation)));
        Ok(allocation)
    }

    fn work_out(&self, epoch: Epoch) -> Result<EpochAllocation, Refusal> {
        let valid = |(_, record): &(u32, &contract::Record)| record.served_in(epoch);
        let contracts: Vec<_> = (0..).zip(self.contracts.records().iter()).filter(valid).collect();
        if contracts.is_empty() {
            return Ok(EpochAllocation::default());
        }
        let mut numbers = AllocationInput::default();
        let mut owners = Vec::with_capacity(contracts.len());
        for (number, record) in &contracts {
            let terms = &record.contract.terms;
            owners.push((*number, record.owner));
            let contract = allocation::Contract {
                owner: numbers.place(record.owner),
                partner: numbers.place(record.partner),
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
                age: u64::from(*number),
                load_min: terms.load_min.get(),
                price: terms.price.get(),
            };
            numbers.terms.contracts.push(contract);
            let here = record.booked.get(&epoch).copied().unwrap_or(0);
            // What it booked here counts for nothing: the allocation is worked out as if all had been known from the start.
            let cap = cap(terms, 0, record.contract.balanced - here);
            numbers.values.caps.push(i64::try_from(cap).unwrap_or(i64::MAX));
        }
        if let Some(book) = self.book(epoch) {
            book.statements.iter().for_each(|stored| numbers.meter(&stored));
        }
        numbers.values.epoch = epoch.get();
        let upstreams = |asset| Rules::Two.upstreams(self.links_in(asset, epoch));
        let (terms, values, places) = numbers.finish(upstreams);
        let parts = IncrementalAllocation::new(&terms, &values).map_err(|fault| Refusal::DealFailed {
            epoch,
            fault: fault.to_string(),
        })?;
        Ok(EpochAllocation {
            contracts: owners,
            parts,
            places,
        })
    }
}

/// Assets as places in columns.
#[derive(Default)]
struct AllocationInput {
    assets: Vec<Handle>,
    places: RadixMap<u32>,
    terms: allocation::Terms,
    values: Values,
}

impl AllocationInput {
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
        self.values.made.push(Flow::default());
        self.values.used.push(Flow::default());
        place
    }

    /// Takes in a statement if it is metered.
    fn meter(&mut self, stored: &Stored) {
        let Some((asset, made, used)) = metered(stored) else {
            return;
        };
        let place = self.place(asset) as usize;
        for (column, more) in [(&mut self.values.made, made), (&mut self.values.used, used)] {
            let flow = &mut column[place];
            flow.energy = flow.energy.saturating_add(more.energy);
            flow.co2 = flow.co2.saturating_add(more.co2);
        }
    }

    /// Adds everything above.
    fn finish(
        mut self,
        upstreams: impl Fn(Handle) -> [Handle; 2],
    ) -> (allocation::Terms, Values, RadixMap<u32>) {
        let mut place = 0;
        while let Some(asset) = self.assets.get(place) {
            let [from, to] = upstreams(*asset).map(|upstream| self.place(upstream));
            self.terms.upstream_from.push(from);
            self.terms.upstream_to.push(to);
            place += 1;
        }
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
    use crate::state::rules_version::Rules;

    #[test]
    fn a_failed_deal_seals_nothing() {
        let name = |id: &str| AssetId::try_from(id).expect("an id");
        let (mut ledger, epoch) = (Ledger::new(), Epoch::default());
        ledger.in_force.rules = Rules::Two;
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
        // No action can close a cycle of upstreams.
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
