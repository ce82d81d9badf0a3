//! Splits a community into connected components, which are allocated independently.
//!
//! No contract or upstream link crosses between components, except at the root, so allocating them one by one
//! gives the same result as allocating the whole.

use crate::network::{InputError, Network};
use crate::types::{Contract, ROOT, Terms};

/// Marks an asset that is in no component.
const NONE: u32 = u32::MAX;

/// Assets connected by contracts and upstreams.
#[derive(Debug)]
pub(crate) struct Component {
    pub(crate) network: Network,
    pub(crate) members: Members,
}

/// The indexes of a component's assets and contracts in the whole community.
#[derive(Debug, Default)]
pub(crate) struct Members {
    pub(crate) assets: Vec<u32>,
    pub(crate) contracts: Vec<u32>,
}

/// An asset's component, and its index there.
#[derive(Clone, Copy, Debug)]
struct Location {
    component: u32,
    index: u32,
}

/// A community's components that have contracts. They depend on the terms alone, so epochs with equal terms
/// can share them.
#[derive(Debug, Default)]
pub struct Components {
    terms: Terms,
    pub(crate) all: Vec<Component>,
    /// Per asset. The component is [`NONE`] if it isn't connected to any contract.
    locations: Vec<Location>,
}

impl Components {
    /// Splits a community.
    ///
    /// # Errors
    /// As [`Network::new`], except that a cycle is detected only in a component with contracts.
    pub fn new(terms: Terms) -> Result<Components, InputError> {
        terms.check()?;
        let assets = terms.upstream_from.len();
        let mut sets = UnionFind::connect(&terms);

        // Only a set with a contract becomes a component. `component_of` is indexed by the set's
        // representative.
        let mut component_of = vec![NONE; assets];
        let mut members = Vec::<Members>::new();
        for (index, contract) in (0..).zip(&terms.contracts) {
            let component = &mut component_of[sets.of(contract.owner) as usize];
            if *component == NONE {
                *component = number(members.len());
                members.push(Members::default());
            }
            members[*component as usize].contracts.push(index);
        }

        let nowhere = Location {
            component: NONE,
            index: NONE,
        };
        let mut locations = vec![nowhere; assets];
        for asset in 0..number(assets) {
            let component = component_of[sets.of(asset) as usize];
            if component != NONE {
                let own = &mut members[component as usize].assets;
                locations[asset as usize] = Location {
                    component,
                    index: number(own.len()),
                };
                own.push(asset);
            }
        }

        let all = members
            .into_iter()
            .map(|members| members.component(&terms, &locations));
        Ok(Components {
            all: all.collect::<Result<_, InputError>>()?,
            terms,
            locations,
        })
    }

    /// The terms that were split.
    pub fn terms(&self) -> &Terms {
        &self.terms
    }

    /// Returns an asset's component and its index there.
    pub(crate) fn locate(&self, asset: u32) -> Option<(usize, usize)> {
        let Location { component, index } = self.locations[asset as usize];
        (component != NONE).then_some((component as usize, index as usize))
    }
}

/// Converts an index; [`Terms::check`] ensures that there are fewer than 2^32 assets.
fn number(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(NONE)
}

impl Members {
    /// Builds the network of these members, in which assets have their indexes within the component.
    fn component(self, terms: &Terms, locations: &[Location]) -> Result<Component, InputError> {
        let local = |asset: u32| match asset {
            ROOT => ROOT,
            asset => locations[asset as usize].index,
        };
        let column = |all: &[u32]| {
            self.assets
                .iter()
                .map(|asset| local(all[*asset as usize]))
                .collect()
        };

        let contracts = self
            .contracts
            .iter()
            .map(|index| terms.contracts[*index as usize]);
        let own = Terms {
            upstream_from: column(&terms.upstream_from),
            upstream_to: column(&terms.upstream_to),
            contracts: contracts
                .map(|contract| Contract {
                    owner: local(contract.owner),
                    partner: local(contract.partner),
                    ..contract
                })
                .collect(),
        };

        // An error must name the asset by its index in the whole community.
        let network = Network::new(&own).map_err(|error| match error {
            InputError::Circle(asset) => InputError::Circle(self.assets[asset as usize]),
            error => error,
        })?;
        Ok(Component {
            network,
            members: self,
        })
    }
}

/// Disjoint sets of connected assets.
struct UnionFind(Vec<u32>);

impl UnionFind {
    /// Joins each asset with its upstreams, except the root, and with its contract partners.
    fn connect(terms: &Terms) -> UnionFind {
        let mut sets = UnionFind((0..number(terms.upstream_from.len())).collect());
        for (asset, (from, to)) in (0..).zip(terms.upstream_from.iter().zip(&terms.upstream_to)) {
            for up in [*from, *to].into_iter().filter(|up| *up != ROOT) {
                sets.join(asset, up);
            }
        }
        for contract in &terms.contracts {
            sets.join(contract.owner, contract.partner);
        }
        sets
    }

    /// Returns the representative of an asset's set.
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
        let a = self.of(a);
        let b = self.of(b);
        self.0[a as usize] = b;
    }
}
