//! Incremental allocation: splits a community into connected components and reallocates only those whose values changed.

use std::collections::BTreeSet;

use crate::allocator::Allocator;
use crate::network::{InputError, Network};
use crate::types::{Delivered, Flow, ROOT, Terms, Values};

/// Marks an asset that is in no component.
const NONE: u32 = u32::MAX;

/// Assets connected by contracts and upstreams.
#[derive(Clone, Debug)]
struct Component {
    network: Network,
    values: Values,
    /// The indexes of its contracts in the whole community.
    contracts: Vec<u32>,
}

/// An allocation that is cached while metered values change.
#[derive(Clone, Debug, Default)]
pub struct IncrementalAllocation {
    components: Vec<Component>,
    /// Per asset, its component and its index there; [`NONE`] if it isn't connected to any contract.
    locations: Vec<(u32, u32)>,
    /// Components whose values changed since they were last allocated.
    stale: BTreeSet<u32>,
    delivered: Vec<Delivered>,
}

impl IncrementalAllocation {
    /// Splits a community into components. Nothing is allocated before [`Self::refresh`].
    ///
    /// # Errors
    /// As [`Network::new`] and [`crate::allocate`], except that a cycle is detected only in a component with contracts.
    pub fn new(terms: &Terms, values: &Values) -> Result<IncrementalAllocation, InputError> {
        terms.check()?;
        let (assets, contracts) = (terms.upstream_from.len(), terms.contracts.len());
        if [values.made.len(), values.used.len()] != [assets; 2] || values.caps.len() != contracts {
            return Err(InputError::Length);
        }
        let mut sets = UnionFind::new(assets);
        for (asset, (from, to)) in (0..).zip(terms.upstream_from.iter().zip(&terms.upstream_to)) {
            for up in [*from, *to].into_iter().filter(|up| *up != ROOT) {
                sets.join(asset, up);
            }
        }
        for contract in &terms.contracts {
            sets.join(contract.owner, contract.partner);
        }
        // The component of each set's representative.
        let (mut component_of, mut members) = (vec![NONE; assets], Vec::<Members>::new());
        for (index, contract) in (0..).zip(&terms.contracts) {
            let component = &mut component_of[sets.of(contract.owner) as usize];
            if *component == NONE {
                *component = number(members.len());
                members.push(Members::default());
            }
            members[*component as usize].contracts.push(index);
        }
        let mut locations = vec![(NONE, NONE); assets];
        for asset in 0..number(assets) {
            let component = component_of[sets.of(asset) as usize];
            if component != NONE {
                let own = &mut members[component as usize].assets;
                locations[asset as usize] = (component, number(own.len()));
                own.push(asset);
            }
        }
        let components = members
            .into_iter()
            .map(|members| members.component(terms, values, &locations));
        let components: Vec<Component> = components.collect::<Result<_, InputError>>()?;
        Ok(IncrementalAllocation {
            stale: (0..number(components.len())).collect(),
            components,
            locations,
            delivered: vec![Delivered::default(); contracts],
        })
    }

    /// Adds to an asset's metered generation and consumption.
    pub fn add_metered(&mut self, asset: u32, made: Flow, used: Flow) {
        let (component, index) = self.locations[asset as usize];
        let Some(Component { values, .. }) = self.components.get_mut(component as usize) else {
            return;
        };
        for (column, more) in [(&mut values.made, made), (&mut values.used, used)] {
            let flow = &mut column[index as usize];
            flow.energy = flow.energy.saturating_add(more.energy);
            flow.co2 = flow.co2.saturating_add(more.co2);
        }
        self.stale.insert(component);
    }

    /// Whether [`Self::delivered`] reflects every change.
    pub fn is_current(&self) -> bool {
        self.stale.is_empty()
    }

    /// Reallocates the components that changed.
    pub fn refresh(&mut self) {
        for component in std::mem::take(&mut self.stale) {
            let component = &self.components[component as usize];
            // `new` has checked the lengths, so this can't fail.
            let allocated = Allocator::new(&component.network, &component.values).run();
            for (index, delivered) in component.contracts.iter().zip(allocated) {
                self.delivered[*index as usize] = delivered;
            }
        }
    }

    /// Returns what each contract delivers, as of the last [`Self::refresh`].
    pub fn delivered(&self) -> &[Delivered] {
        &self.delivered
    }
}

/// Converts an index; [`Terms::check`] ensures that there are fewer than 2^32 assets.
fn number(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(NONE)
}

/// The indexes of a component's assets and contracts in the whole community.
#[derive(Default)]
struct Members {
    assets: Vec<u32>,
    contracts: Vec<u32>,
}

impl Members {
    fn component(
        self,
        terms: &Terms,
        values: &Values,
        locations: &[(u32, u32)],
    ) -> Result<Component, InputError> {
        let here = |asset: u32| match asset {
            ROOT => ROOT,
            asset => locations[asset as usize].1,
        };
        let column = |all: &[u32]| {
            self.assets
                .iter()
                .map(|asset| here(all[*asset as usize]))
                .collect()
        };
        let flows = |all: &[Flow]| self.assets.iter().map(|asset| all[*asset as usize]).collect();
        let contracts = self
            .contracts
            .iter()
            .map(|index| terms.contracts[*index as usize]);
        let own = Terms {
            upstream_from: column(&terms.upstream_from),
            upstream_to: column(&terms.upstream_to),
            contracts: contracts
                .map(|contract| crate::Contract {
                    owner: here(contract.owner),
                    partner: here(contract.partner),
                    ..contract
                })
                .collect(),
        };
        let network = Network::new(&own).map_err(|error| match error {
            InputError::Circle(asset) => InputError::Circle(self.assets[asset as usize]),
            error => error,
        })?;
        let values = Values {
            epoch: values.epoch,
            made: flows(&values.made),
            used: flows(&values.used),
            caps: self
                .contracts
                .iter()
                .map(|index| values.caps[*index as usize])
                .collect(),
        };
        Ok(Component {
            network,
            values,
            contracts: self.contracts,
        })
    }
}

/// Disjoint sets of connected assets.
struct UnionFind(Vec<u32>);

impl UnionFind {
    fn new(assets: usize) -> UnionFind {
        UnionFind((0..number(assets)).collect())
    }

    fn of(&mut self, mut asset: u32) -> u32 {
        loop {
            let up = self.0[asset as usize];
            if up == asset {
                return asset;
            }
            // Path compression.
            self.0[asset as usize] = self.0[up as usize];
            asset = up;
        }
    }

    fn join(&mut self, a: u32, b: u32) {
        let (a, b) = (self.of(a), self.of(b));
        self.0[a as usize] = b;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Contract, Delivery, Direction};

    /// Pairs of a roof and a flat below one house each, and a house without contracts.
    fn street(houses: u32) -> (Terms, Values) {
        let (mut terms, mut values) = (Terms::default(), Values::default());
        for house in 0..=houses {
            let top = 3 * house;
            terms.upstream_from.extend([ROOT, top, top]);
            terms.upstream_to.extend([ROOT, top, top]);
            let flow = |energy| Flow { energy, co2: 7 };
            let nothing = Flow::default();
            values
                .made
                .extend([nothing, flow(100 + i64::from(house)), nothing]);
            values.used.extend([nothing, nothing, flow(90)]);
            if house < houses {
                terms.contracts.push(Contract {
                    owner: top + 1,
                    partner: top + 2,
                    direction: Direction::To,
                    delivery: Delivery::Matched,
                    priority: 1,
                    age: house.into(),
                    load_min: 0,
                    price: 0,
                });
                values.caps.push(1_000);
            }
        }
        (terms, values)
    }

    #[test]
    fn components_match_the_full_allocation_and_only_changed_ones_are_stale() {
        let (terms, mut values) = street(5);
        let network = Network::new(&terms).expect("valid terms");
        let mut components = IncrementalAllocation::new(&terms, &values).expect("valid terms");
        components.refresh();
        assert_eq!(
            components.delivered(),
            crate::allocate(&network, &values).expect("matching lengths")
        );

        let more = Flow { energy: 5, co2: 1 };
        components.add_metered(15, more, more);
        assert!(components.is_current(), "the last house has no contract");
        components.add_metered(8, Flow::default(), more);
        assert_eq!(components.stale.len(), 1);
        components.refresh();
        values.used[8].energy += 5;
        values.used[8].co2 += 1;
        let allocated = crate::allocate(&network, &values).expect("matching lengths");
        assert_eq!(allocated[2].energy, 95);
        assert_eq!(components.delivered(), allocated);
    }
}
