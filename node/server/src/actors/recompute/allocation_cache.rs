//! Computes what an epoch's contracts deliver from the shadow ledger's accounts, and caches the latest result.

use std::sync::Arc;

use allocation::{Contract, Delivered, Flow, IncrementalAllocation, ROOT, Values};
use ledger::Epoch;
use ledger::base::radix_map::RadixMap;
use ledger::model::contract::{Delivery, Direction};
use ledger::model::merit_order::cap;

use super::account::{Accounts, Change, Subject, flow};
use super::asset_numbers::{AssetNum, ROOT_NUM};
use super::rules_version::Rules;
use super::terms::Terms;

/// What the valid contracts of an epoch deliver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Allocation {
    /// The contracts' ages, ascending.
    ages: Vec<u32>,
    parts: IncrementalAllocation,
    /// The assets' places in the columns.
    places: RadixMap<u32>,
}

impl Allocation {
    /// What a contract delivers; nothing if it isn't valid.
    pub(crate) fn get(&self, age: u32) -> Delivered {
        // Mostly all are valid.
        let place = match self.ages.get(age as usize) {
            Some(known) if *known == age => Some(age as usize),
            _ => self.ages.binary_search(&age).ok(),
        };
        let delivered = place.and_then(|place| self.parts.delivered().get(place));
        delivered.copied().unwrap_or_default()
    }
}

/// The latest allocation, updated incrementally as metered values change.
#[derive(Debug, Default)]
pub(crate) struct AllocationCache(Option<(Epoch, Arc<Allocation>)>);

impl AllocationCache {
    /// A term changed.
    pub(crate) fn forget(&mut self) {
        self.0 = None;
    }

    /// An epoch is gone.
    pub(crate) fn forget_of(&mut self, epoch: Epoch) {
        self.0.take_if(|(known, _)| *known == epoch);
    }

    /// A contract booked something in this epoch: others may have less left of its total.
    pub(crate) fn forget_others(&mut self, epoch: Epoch) {
        self.0.take_if(|(known, _)| *known != epoch);
    }

    /// A line changed in this epoch: only what was metered matters.
    pub(crate) fn changed(&mut self, epoch: Epoch, change: &Change) {
        let Some((_, deal)) = self.0.as_mut().filter(|(known, _)| *known == epoch) else {
            return;
        };
        if !matches!(change.line.subject, Subject::Metered(_)) {
            return;
        }
        let (more, nothing) = (flow(change.mix), Flow::default());
        let [made, used] = match change.line.from == change.by {
            true => [more, nothing],
            false => [nothing, more],
        };
        match deal.places.get(change.by).copied() {
            Some(place) => Arc::make_mut(deal).parts.add_metered(place, made, used),
            // It may stand below others.
            None => self.0 = None,
        }
    }
}

/// Assets as places in the columns of the deal.
#[derive(Default)]
struct Columns {
    assets: Vec<AssetNum>,
    places: RadixMap<u32>,
}

impl Columns {
    fn place(&mut self, asset: AssetNum) -> u32 {
        if asset == ROOT_NUM {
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
}

impl AllocationCache {
    /// What contracts deliver in an epoch.
    pub(super) fn get(
        &mut self,
        epoch: Epoch,
        terms: &Terms,
        accounts: Option<&Accounts>,
    ) -> Result<Arc<Allocation>, String> {
        let known = self.0.take().filter(|(known, _)| *known == epoch);
        let mut deal = match known {
            Some((_, deal)) => deal,
            None => Arc::new(Self::compute(epoch, terms, accounts)?),
        };
        if !deal.parts.is_current() {
            Arc::make_mut(&mut deal).parts.refresh();
        }
        self.0 = Some((epoch, Arc::clone(&deal)));
        Ok(deal)
    }

    fn compute(epoch: Epoch, all_terms: &Terms, accounts: Option<&Accounts>) -> Result<Allocation, String> {
        let valid = all_terms.contracts().filter(|(_, owned)| owned.served_in(epoch));
        let valid: Vec<_> = valid.collect();
        if valid.is_empty() {
            return Ok(Allocation::default());
        }
        let (mut columns, mut terms) = (Columns::default(), allocation::Terms::default());
        let mut values = Values {
            epoch: epoch.get(),
            ..Values::default()
        };
        for (age, owned) in &valid {
            let agreed = &owned.contract.terms;
            terms.contracts.push(Contract {
                owner: columns.place(owned.owner),
                partner: columns.place(owned.partner),
                direction: match agreed.direction {
                    Direction::To => allocation::Direction::To,
                    Direction::From => allocation::Direction::From,
                },
                delivery: match agreed.delivery {
                    Delivery::AsAvailable => allocation::Delivery::AsAvailable,
                    Delivery::Matched => allocation::Delivery::Matched,
                    Delivery::Firm => allocation::Delivery::Firm,
                    Delivery::Shared { share: None } => allocation::Delivery::SharedByNeed,
                    Delivery::Shared { share: Some(share) } => allocation::Delivery::SharedByKey(share),
                },
                priority: owned.priority_in(epoch),
                age: u64::from(*age),
                load_min: agreed.load_min.get(),
                price: agreed.price.get(),
            });
            let elsewhere = owned.contract.balanced - all_terms.booked_in(*age, epoch);
            let cap = cap(agreed, 0, elsewhere);
            values.caps.push(i64::try_from(cap).unwrap_or(i64::MAX));
        }
        let mut metered: Vec<[Flow; 2]> = Vec::new();
        for (asset, account) in accounts.into_iter().flat_map(|accounts| accounts.iter()) {
            let place = columns.place(asset) as usize;
            metered.resize(metered.len().max(place + 1), [Flow::default(); 2]);
            metered[place] = account.values(asset);
        }
        // With everything above them.
        let mut place = 0;
        while let Some(asset) = columns.assets.get(place).copied() {
            let [from, to] = Rules::Two
                .upstreams(all_terms.links_in(asset, epoch))
                .map(|upstream| columns.place(upstream));
            terms.upstream_from.push(from);
            terms.upstream_to.push(to);
            place += 1;
        }
        metered.resize(columns.assets.len(), [Flow::default(); 2]);
        (values.made, values.used) = metered.into_iter().map(|[made, used]| (made, used)).unzip();
        let parts = IncrementalAllocation::new(&terms, &values);
        Ok(Allocation {
            ages: valid.iter().map(|(age, _)| *age).collect(),
            parts: parts.map_err(|fault| format!("the allocation of epoch {epoch} failed: {fault}"))?,
            places: columns.places,
        })
    }
}
