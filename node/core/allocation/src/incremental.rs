//! Incremental allocation: reallocates only the [components](crate::components) whose values changed.
//!
//! Components can also be allocated ahead, while an epoch's values arrive. A component becomes *ready* for
//! that at most twice: when all its leaves have a value, and when the caller expects no more values. Work
//! ahead is thus at most two full allocations.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::allocator;
use crate::backing::{Backing, Fill};
use crate::components::Components;
use crate::network::InputError;
use crate::types::{Delivered, Flow, Rules, Terms, Values};

/// A component's values.
#[derive(Clone, Debug)]
struct State {
    values: Values,
    /// The values changed since it was last allocated.
    stale: bool,
    /// Per asset, whether it is a leaf for which nothing was added yet, and their number.
    awaited: Vec<bool>,
    missing: usize,
}

/// An allocation that is cached while metered values change.
#[derive(Clone, Debug, Default)]
pub struct IncrementalAllocation {
    components: Arc<Components>,
    rules: Rules,
    states: Vec<State>,
    /// The number of stale components, and a list that includes them all.
    stale: usize,
    changed: Vec<usize>,
    /// The components that may be allocated ahead, in the order in which they became ready.
    ready: VecDeque<usize>,
    /// Whether [`Self::release_all`] was called.
    released: bool,
    delivered: Vec<Delivered>,
    backing: Option<Box<Backing>>,
}

impl IncrementalAllocation {
    /// Splits a community into components. Nothing is allocated before [`Self::refresh`].
    ///
    /// # Errors
    /// As [`Components::new`] and [`crate::allocate`].
    pub fn new(rules: Rules, terms: &Terms, values: &Values) -> Result<IncrementalAllocation, InputError> {
        IncrementalAllocation::of(rules, Arc::new(Components::new(terms.clone())?), values)
    }

    /// Like [`Self::new`], but takes the components from `cache` if their terms are equal, and otherwise
    /// leaves the new ones there.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn cached(
        cache: &mut Arc<Components>,
        rules: Rules,
        terms: Terms,
        values: &Values,
    ) -> Result<IncrementalAllocation, InputError> {
        if *cache.terms() != terms {
            *cache = Arc::new(Components::new(terms)?);
        }
        IncrementalAllocation::of(rules, Arc::clone(cache), values)
    }

    fn of(
        rules: Rules,
        components: Arc<Components>,
        values: &Values,
    ) -> Result<IncrementalAllocation, InputError> {
        let terms = components.terms();
        let contracts = terms.contracts.len();
        if !values.has_lengths(terms.upstream_from.len(), contracts) {
            return Err(InputError::Length);
        }

        let states = components.all.iter().map(|component| {
            let members = &component.members;
            let is_leaf = &component.network.is_leaf;
            State {
                values: Values {
                    epoch: values.epoch,
                    made: select(&values.made, &members.assets),
                    used: select(&values.used, &members.assets),
                    caps: select(&values.caps, &members.contracts),
                },
                stale: true,
                awaited: is_leaf.clone(),
                missing: is_leaf.iter().filter(|is_leaf| **is_leaf).count(),
            }
        });

        let count = components.all.len();
        Ok(IncrementalAllocation {
            rules,
            states: states.collect(),
            components,
            stale: count,
            changed: (0..count).collect(),
            ready: VecDeque::new(),
            released: false,
            delivered: vec![Delivered::default(); contracts],
            backing: None,
        })
    }

    /// Also computes what is [backed](Self::backed) of these fills, by the values that are
    /// [added](Self::add_metered) from now on. Among members of equal depth, earlier fills go first.
    ///
    /// Metered energy always backs a fill. With `contracts_back_fills`, as from rules 5 on, so does energy
    /// that contracts delivered.
    ///
    /// # Errors
    /// A fill's asset doesn't exist, or the upstreams form a cycle.
    pub fn with_fills(
        mut self,
        fills: Vec<Fill>,
        contracts_back_fills: bool,
    ) -> Result<IncrementalAllocation, InputError> {
        if !fills.is_empty() {
            let backing = Backing::new(self.components.terms(), fills, contracts_back_fills)?;
            self.backing = Some(Box::new(backing));
        }
        Ok(self)
    }

    /// Returns the backed part of each fill, once the allocation [is current](Self::is_current).
    pub fn backed(&self) -> &[Flow] {
        let backed = self
            .backing
            .as_ref()
            .and_then(|backing| backing.backed.as_deref());
        backed.unwrap_or_default()
    }

    /// Adds to an asset's metered generation and consumption.
    pub fn add_metered(&mut self, asset: u32, made: Flow, used: Flow) {
        if let Some(backing) = &mut self.backing {
            add(&mut backing.values, asset as usize, made, used);
            backing.backed = None;
        }

        // An asset in no component can't affect any contract.
        let Some((component, index)) = self.components.locate(asset) else {
            return;
        };
        let state = &mut self.states[component];
        add(&mut state.values, index, made, used);
        if !std::mem::replace(&mut state.stale, true) {
            self.stale += 1;
            self.changed.push(component);
        }

        if std::mem::take(&mut state.awaited[index]) {
            state.missing -= 1;
            if state.missing == 0 {
                self.ready.push_back(component);
            }
        }
    }

    /// Whether [`Self::delivered`] reflects every change.
    pub fn is_current(&self) -> bool {
        self.stale == 0
            && self
                .backing
                .as_ref()
                .is_none_or(|backing| backing.backed.is_some())
    }

    /// Reallocates the components that changed.
    pub fn refresh(&mut self) {
        self.ready.clear();
        for component in std::mem::take(&mut self.changed) {
            self.allocate(component);
        }

        // The backing comes last, because it takes the deliveries as input.
        if let Some(backing) = self.backing.as_mut().filter(|backing| backing.backed.is_none()) {
            backing.backed = Some(backing.run(&self.components.terms().contracts, &self.delivered));
        }
    }

    /// Makes all components ready, because no more values are expected. Only the first call has an effect.
    pub fn release_all(&mut self) {
        if !std::mem::replace(&mut self.released, true) {
            self.ready.extend(&self.changed);
        }
    }

    /// Returns the number of assets and contracts in the next ready component.
    pub fn next_ready(&self) -> Option<usize> {
        let members = &self.components.all[*self.ready.front()?].members;
        Some(members.assets.len() + members.contracts.len())
    }

    /// Reallocates the next ready component.
    pub fn refresh_next_ready(&mut self) {
        if let Some(component) = self.ready.pop_front() {
            self.allocate(component);
        }
    }

    /// Allocates a component if it is stale.
    fn allocate(&mut self, number: usize) {
        let component = &self.components.all[number];
        let state = &mut self.states[number];
        if !std::mem::take(&mut state.stale) {
            return;
        }
        self.stale -= 1;

        // `of` has checked the lengths, so this can't fail.
        let allocated = allocator::run(self.rules, &component.network, &state.values);
        for (index, delivered) in component.members.contracts.iter().zip(allocated) {
            self.delivered[*index as usize] = delivered;
        }
    }

    /// Returns what each contract delivers, as of the last time that its component was allocated.
    pub fn delivered(&self) -> &[Delivered] {
        &self.delivered
    }
}

fn add(values: &mut Values, index: usize, made: Flow, used: Flow) {
    for (column, more) in [(&mut values.made, made), (&mut values.used, used)] {
        let flow = &mut column[index];
        flow.energy = flow.energy.saturating_add(more.energy);
        flow.co2 = flow.co2.saturating_add(more.co2);
    }
}

fn select<T: Copy>(all: &[T], indexes: &[u32]) -> Vec<T> {
    indexes.iter().map(|index| all[*index as usize]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Contract, Delivery, Direction, Network, ROOT};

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
        let mut components = IncrementalAllocation::new(Rules::Two, &terms, &values).expect("valid terms");
        components.refresh();
        assert_eq!(
            components.delivered(),
            crate::allocate(Rules::Two, &network, &values).expect("matching lengths")
        );

        let more = Flow { energy: 5, co2: 1 };
        components.add_metered(15, more, more);
        assert!(components.is_current(), "the last house has no contract");
        components.add_metered(8, Flow::default(), more);
        assert_eq!(components.stale, 1);
        components.refresh();
        values.used[8].energy += 5;
        values.used[8].co2 += 1;
        let allocated = crate::allocate(Rules::Two, &network, &values).expect("matching lengths");
        assert_eq!(allocated[2].energy, 95);
        assert_eq!(components.delivered(), allocated);
    }

    #[test]
    fn a_component_is_allocated_ahead_once_it_is_complete_and_once_when_all_are_released() {
        let (terms, values) = street(3);
        let empty = Values {
            made: vec![Flow::default(); values.made.len()],
            used: vec![Flow::default(); values.used.len()],
            ..values.clone()
        };
        let mut allocation = IncrementalAllocation::new(Rules::Two, &terms, &empty).expect("valid terms");
        let report = |allocation: &mut IncrementalAllocation, assets: &[u32]| {
            for asset in assets {
                allocation.add_metered(*asset, values.made[*asset as usize], values.used[*asset as usize]);
            }
        };
        let energies = |allocation: &IncrementalAllocation| {
            Vec::from_iter(allocation.delivered().iter().map(|delivered| delivered.energy))
        };
        let refresh_ready = |allocation: &mut IncrementalAllocation| {
            while allocation.next_ready().is_some() {
                allocation.refresh_next_ready();
            }
        };
        // The third flat is missing, however often its roof reports.
        report(&mut allocation, &[1, 2, 4, 5, 7, 7]);
        assert_eq!(allocation.next_ready(), Some(4));
        allocation.refresh_next_ready();
        assert_eq!(energies(&allocation), [90, 0, 0], "one step");
        refresh_ready(&mut allocation);
        assert_eq!((energies(&allocation), allocation.stale), (vec![90, 90, 0], 1));

        report(&mut allocation, &[2]);
        refresh_ready(&mut allocation);
        assert_eq!(energies(&allocation), [90, 90, 0], "a correction waits");
        allocation.release_all();
        refresh_ready(&mut allocation);
        assert_eq!((energies(&allocation), allocation.stale), (vec![100, 90, 0], 0));

        report(&mut allocation, &[5]);
        allocation.release_all();
        refresh_ready(&mut allocation);
        assert_eq!(allocation.stale, 1, "only once");
        allocation.refresh();
        assert_eq!(energies(&allocation), [100, 101, 0]);
    }
}
