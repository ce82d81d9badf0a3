//! Computes what an epoch's contracts and fills deliver from the shadow ledger's accounts, and caches the
//! latest result.
//!
//! The cache changes no result: a new metered value updates the cached allocation, and a change of any other
//! input drops it.

use std::sync::Arc;

use allocation::flows::EnergyCo2;
use allocation::{Components, Contract, Delivered, Flow, IncrementalAllocation, ROOT, Values};
use ledger::Epoch;
use ledger::base::radix_map::RadixMap;
use ledger::model::contract::{self, Delivery, Direction};
use ledger::model::merit_order::cap;

use crate::account::{Accounts, Change, Posting, Subject, flow};
use crate::asset_numbers::{AssetNum, ROOT_NUM};
use crate::markets::{Markets, NetFill};
use crate::rules_version::Rules;
use crate::terms::{ContractState, Terms};

/// The deliveries of an epoch's valid contracts and fills.
#[derive(Clone, Debug, Default)]
pub(crate) struct Allocation {
    /// The contracts' ages (creation-order numbers), ascending.
    ages: Vec<u32>,
    parts: IncrementalAllocation,
    /// The column index of each asset that has a contract, a fill, an upstream or a downstream.
    places: RadixMap<u32>,
    /// Each member's fill.
    fills: RadixMap<Option<IndexedFill>>,
}

#[derive(Clone, Copy, Debug)]
struct IndexedFill {
    /// The fill's position among those of the allocation.
    place: usize,
    fill: NetFill,
}

impl Allocation {
    /// A contract's delivery; zero if the contract isn't valid.
    pub(crate) fn get(&self, age: u32) -> Delivered {
        // Usually all contracts are valid, and then a contract's age is its index. Otherwise search for it.
        let place = match self.ages.get(age as usize) {
            Some(known) if *known == age => Some(age as usize),
            _ => self.ages.binary_search(&age).ok(),
        };
        let delivered = place.and_then(|place| self.parts.delivered().get(place));
        delivered.copied().unwrap_or_default()
    }

    /// The posting between a member and its market, and the backed part of its fill; `None` if nothing is
    /// backed.
    pub(crate) fn backed(&self, member: AssetNum) -> Option<(Posting, EnergyCo2)> {
        let IndexedFill { place, fill } = (*self.fills.get(member)?)?;
        let backed = self
            .parts
            .backed()
            .get(place)
            .filter(|backed| backed.energy != 0)?;

        let subject = Subject::Market;
        let is_purchase = fill.energy > 0;
        let posting = if is_purchase {
            Posting {
                from: fill.market,
                to: member,
                subject,
            }
        } else {
            Posting {
                from: member,
                to: fill.market,
                subject,
            }
        };
        Some((posting, EnergyCo2::new(backed.energy, backed.co2)))
    }
}

/// The latest allocation, updated incrementally as metered values change.
#[derive(Debug, Default)]
pub(crate) struct AllocationCache {
    latest: Option<(Epoch, Arc<Allocation>)>,
    /// The allocation's components, reused for epochs with the same terms and assets.
    components: Arc<Components>,
    /// The metered changes since the terms changed, or since [`Self::take_new_values`] last succeeded.
    new_values: usize,
}

impl AllocationCache {
    /// Invalidates the cache after a change of terms.
    pub(crate) fn forget(&mut self) {
        *self = AllocationCache::default();
    }

    /// Drops the cached allocation of an epoch that was evicted or has new fills.
    pub(crate) fn forget_of(&mut self, epoch: Epoch) {
        self.latest.take_if(|(known, _)| *known == epoch);
    }

    /// Invalidates other epochs after a contract booked in this one, because less of its total may be left
    /// for them.
    pub(crate) fn forget_others(&mut self, epoch: Epoch) {
        self.latest.take_if(|(known, _)| *known != epoch);
    }

    /// Records a changed posting in this epoch. Only metered postings affect the allocation.
    pub(crate) fn changed(&mut self, epoch: Epoch, change: &Change) {
        if !matches!(change.posting.subject, Subject::Metered(_)) {
            return;
        }
        self.new_values = self.new_values.saturating_add(1);

        let Some((_, allocation)) = self.latest.as_mut().filter(|(known, _)| *known == epoch) else {
            return;
        };
        // An asset without a column has no effect on any contract or fill.
        let Some(place) = allocation.places.get(change.owner).copied() else {
            return;
        };

        let parts = &mut Arc::make_mut(allocation).parts;
        let is_feed_in = change.posting.from == change.owner;
        if is_feed_in {
            parts.add_metered(place, flow(change.amount), Flow::default());
        } else {
            parts.add_metered(place, Flow::default(), flow(change.amount));
        }
    }

    /// Whether at least `count` metered values have changed. If so, counting starts again.
    pub(crate) fn take_new_values(&mut self, count: usize) -> bool {
        let has_enough = self.new_values >= count;
        if has_enough {
            self.new_values = 0;
        }
        has_enough
    }

    /// Allocates the components whose values are complete, or all if no more values are expected.
    pub(crate) fn allocate_ready(&mut self, arrival: Arrival) {
        let Some((_, allocation)) = &mut self.latest else {
            return;
        };
        let parts = &mut Arc::make_mut(allocation).parts;

        if arrival == Arrival::Finished {
            parts.release_all();
        }
        while parts.next_ready().is_some() {
            parts.refresh_next_ready();
        }
    }
}

/// Whether more values are expected for an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    Ongoing,
    Finished,
}

/// The assets in the allocation's input, which refers to them by column index.
#[derive(Default)]
struct Columns {
    assets: Vec<AssetNum>,
    places: RadixMap<u32>,
}

impl Columns {
    /// An asset's column index, which is assigned on first use.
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

    /// The allocation's input for a contract, whose version in force in the epoch is `agreed`.
    fn contract(
        &mut self,
        age: u32,
        state: &ContractState,
        agreed: &contract::Terms,
        epoch: Epoch,
    ) -> Contract {
        Contract {
            owner: self.place(state.owner),
            partner: self.place(state.partner),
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
            priority: state.priority_in(epoch),
            age: u64::from(age),
            load_min: agreed.load_min.get(),
            price: agreed.price.get(),
        }
    }

    /// Adds all assets that have an upstream, and writes the upstreams of every column into `input`.
    fn add_upstreams(&mut self, terms: &Terms, epoch: Epoch, input: &mut allocation::Terms) {
        for asset in terms.with_upstreams() {
            self.place(asset);
        }

        // `place` appends new assets to the list, so the loop reaches all ancestors.
        let mut next = 0;
        while let Some(asset) = self.assets.get(next).copied() {
            let upstreams = Rules::Two.upstreams(terms.links_in(asset, epoch));
            input.upstream_from.push(self.place(upstreams.from));
            input.upstream_to.push(self.place(upstreams.to));
            next += 1;
        }
    }
}

impl AllocationCache {
    /// The contracts' deliveries in an epoch.
    pub(crate) fn get(
        &mut self,
        epoch: Epoch,
        rules: Rules,
        terms: &Terms,
        markets: &Markets,
        accounts: Option<&Accounts>,
    ) -> Result<Arc<Allocation>, String> {
        let allocation = self.select(epoch, rules, terms, markets, accounts)?;
        if !allocation.parts.is_current() {
            Arc::make_mut(allocation).parts.refresh();
        }
        Ok(Arc::clone(allocation))
    }

    /// Makes this epoch's allocation the cached one, without allocating anything.
    pub(crate) fn select(
        &mut self,
        epoch: Epoch,
        rules: Rules,
        terms: &Terms,
        markets: &Markets,
        accounts: Option<&Accounts>,
    ) -> Result<&mut Arc<Allocation>, String> {
        let allocation = match self.latest.take().filter(|(known, _)| *known == epoch) {
            Some((_, allocation)) => allocation,
            None => Arc::new(self.compute(epoch, rules, terms, markets, accounts)?),
        };
        Ok(&mut self.latest.insert((epoch, allocation)).1)
    }

    /// Builds an epoch's allocation from its terms, fills and metered values. Its deliveries are computed on
    /// demand.
    fn compute(
        &mut self,
        epoch: Epoch,
        rules: Rules,
        terms: &Terms,
        markets: &Markets,
        accounts: Option<&Accounts>,
    ) -> Result<Allocation, String> {
        let valid = terms.contracts().filter(|(_, state)| state.served_in(epoch));
        let valid: Vec<_> = valid.collect();
        if valid.is_empty() && markets.fills(epoch).next().is_none() {
            return Ok(Allocation::default());
        }

        let mut columns = Columns::default();
        let mut input = allocation::Terms::default();
        let mut values = Values {
            epoch: epoch.get(),
            ..Values::default()
        };
        for (age, state) in &valid {
            let agreed = terms.terms_of(state.version_in(epoch));
            input.contracts.push(columns.contract(*age, state, agreed, epoch));

            let cap = cap(agreed, 0, terms.used_of_cap(*age, epoch));
            values.caps.push(i64::try_from(cap).unwrap_or(i64::MAX));
        }

        let mut fills = Vec::new();
        let mut by_member = RadixMap::default();
        for fill in markets.fills(epoch) {
            let place = fills.len();
            *by_member.entry(fill.member) = Some(IndexedFill { place, fill });
            fills.push(allocation::Fill {
                asset: columns.place(fill.member),
                market: fill.market,
                energy: fill.energy,
            });
        }

        // This comes last, because the assets of contracts and fills need their upstreams too.
        columns.add_upstreams(terms, epoch, &mut input);
        values.made = vec![Flow::default(); columns.assets.len()];
        values.used = values.made.clone();

        let procedure = match rules {
            Rules::One | Rules::Two => allocation::Rules::Two,
            Rules::Three | Rules::Five | Rules::Six => allocation::Rules::Three,
        };
        let mut parts = IncrementalAllocation::cached(&mut self.components, procedure, input, &values)
            .and_then(|parts| parts.with_fills(fills, rules >= Rules::Five))
            .map_err(|fault| format!("the allocation of epoch {epoch} failed: {fault}"))?;

        for (asset, account) in accounts.into_iter().flat_map(Accounts::iter) {
            if let Some(place) = columns.places.get(asset) {
                let [made, used] = account.values(asset);
                parts.add_metered(*place, made, used);
            }
        }

        Ok(Allocation {
            ages: valid.iter().map(|(age, _)| *age).collect(),
            parts,
            places: columns.places,
            fills: by_member,
        })
    }
}
