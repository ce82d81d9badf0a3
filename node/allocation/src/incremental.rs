//! A community in parts that nothing connects: each is dealt apart, and again only once one of its values has changed.

use std::collections::BTreeSet;

use crate::community::{Delivered, Flow, ROOT, Terms, Values};
use crate::dealing::Dealing;
use crate::network::{Fault, Network};

/// No part.
const NONE: u32 = u32::MAX;

/// Assets that contracts and upstreams connect.
#[derive(Clone, Debug)]
struct Part {
    network: Network,
    values: Values,
    /// The places of its contracts among all.
    contracts: Vec<u32>,
}

/// A community whose deal is kept while its values change.
#[derive(Clone, Debug, Default)]
pub struct Parts {
    parts: Vec<Part>,
    /// For each asset its part, and its place there; [`NONE`] where it has nothing to do with any contract.
    places: Vec<(u32, u32)>,
    /// Parts that were not dealt since a value of theirs changed.
    stale: BTreeSet<u32>,
    delivered: Vec<Delivered>,
}

impl Parts {
    /// Takes a community apart.
    ///
    /// # Errors
    /// As [`Network::new`] and [`crate::deal`]; a circle is found only where there are contracts.
    pub fn new(terms: &Terms, values: &Values) -> Result<Parts, Fault> {
        terms.check()?;
        let (assets, contracts) = (terms.upstream_from.len(), terms.contracts.len());
        if [values.made.len(), values.used.len()] != [assets; 2] || values.caps.len() != contracts {
            return Err(Fault::Length);
        }
        let mut heads = Heads::new(assets);
        for (asset, (from, to)) in (0..).zip(terms.upstream_from.iter().zip(&terms.upstream_to)) {
            for up in [*from, *to].into_iter().filter(|up| *up != ROOT) {
                heads.join(asset, up);
            }
        }
        for contract in &terms.contracts {
            heads.join(contract.owner, contract.partner);
        }
        // The part of each head.
        let (mut part_of, mut columns) = (vec![NONE; assets], Vec::<Columns>::new());
        for (place, contract) in (0..).zip(&terms.contracts) {
            let part = &mut part_of[heads.of(contract.owner) as usize];
            if *part == NONE {
                *part = number(columns.len());
                columns.push(Columns::default());
            }
            columns[*part as usize].contracts.push(place);
        }
        let mut places = vec![(NONE, NONE); assets];
        for asset in 0..number(assets) {
            let part = part_of[heads.of(asset) as usize];
            if part != NONE {
                let members = &mut columns[part as usize].assets;
                places[asset as usize] = (part, number(members.len()));
                members.push(asset);
            }
        }
        let parts = columns
            .into_iter()
            .map(|columns| columns.part(terms, values, &places));
        let parts: Vec<Part> = parts.collect::<Result<_, Fault>>()?;
        Ok(Parts {
            stale: (0..number(parts.len())).collect(),
            parts,
            places,
            delivered: vec![Delivered::default(); contracts],
        })
    }

    /// An asset's meter fed in and drew so much more.
    pub fn meter(&mut self, asset: u32, made: Flow, used: Flow) {
        let (part, place) = self.places[asset as usize];
        let Some(Part { values, .. }) = self.parts.get_mut(part as usize) else {
            return;
        };
        for (column, more) in [(&mut values.made, made), (&mut values.used, used)] {
            let flow = &mut column[place as usize];
            flow.energy = flow.energy.saturating_add(more.energy);
            flow.co2 = flow.co2.saturating_add(more.co2);
        }
        self.stale.insert(part);
    }

    /// Whether all that has changed is dealt.
    pub fn is_settled(&self) -> bool {
        self.stale.is_empty()
    }

    /// Deals what has changed.
    pub fn settle(&mut self) {
        for part in std::mem::take(&mut self.stale) {
            let part = &self.parts[part as usize];
            // `Parts::new` has checked the columns' lengths, so this can't fail.
            let dealt = Dealing::new(&part.network, &part.values).run();
            for (place, delivered) in part.contracts.iter().zip(dealt) {
                self.delivered[*place as usize] = delivered;
            }
        }
    }

    /// What each contract delivers, as of the last [`Parts::settle`].
    pub fn delivered(&self) -> &[Delivered] {
        &self.delivered
    }
}

/// Columns are shorter than 2^32: [`Terms::check`] has seen to it.
fn number(place: usize) -> u32 {
    u32::try_from(place).unwrap_or(NONE)
}

/// A part in the making: the places of its members among all.
#[derive(Default)]
struct Columns {
    assets: Vec<u32>,
    contracts: Vec<u32>,
}

impl Columns {
    fn part(self, terms: &Terms, values: &Values, places: &[(u32, u32)]) -> Result<Part, Fault> {
        let here = |asset: u32| match asset {
            ROOT => ROOT,
            asset => places[asset as usize].1,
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
            .map(|place| terms.contracts[*place as usize]);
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
        let network = Network::new(&own).map_err(|fault| match fault {
            Fault::Circle(asset) => Fault::Circle(self.assets[asset as usize]),
            fault => fault,
        })?;
        let values = Values {
            epoch: values.epoch,
            made: flows(&values.made),
            used: flows(&values.used),
            caps: self
                .contracts
                .iter()
                .map(|place| values.caps[*place as usize])
                .collect(),
        };
        Ok(Part {
            network,
            values,
            contracts: self.contracts,
        })
    }
}

/// Which assets are connected: all of a part have one head.
struct Heads(Vec<u32>);

impl Heads {
    fn new(assets: usize) -> Heads {
        Heads((0..number(assets)).collect())
    }

    fn of(&mut self, mut asset: u32) -> u32 {
        loop {
            let up = self.0[asset as usize];
            if up == asset {
                return asset;
            }
            // The way gets shorter each time.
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
    fn streets(houses: u32) -> (Terms, Values) {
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
    fn parts_deliver_what_the_whole_does_and_only_changed_ones_are_dealt() {
        let (terms, mut values) = streets(5);
        let network = Network::new(&terms).expect("a community");
        let mut parts = Parts::new(&terms, &values).expect("the same");
        parts.settle();
        assert_eq!(
            parts.delivered(),
            crate::deal(&network, &values).expect("it fits")
        );

        let more = Flow { energy: 5, co2: 1 };
        parts.meter(15, more, more);
        assert!(parts.is_settled(), "the last house has no contract");
        parts.meter(8, Flow::default(), more);
        assert_eq!(parts.stale.len(), 1);
        parts.settle();
        values.used[8].energy += 5;
        values.used[8].co2 += 1;
        let dealt = crate::deal(&network, &values).expect("it fits");
        assert_eq!(dealt[2].energy, 95);
        assert_eq!(parts.delivered(), dealt);
    }
}
