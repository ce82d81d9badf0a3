//! Computes what bilateral agreements deliver in a quarter-hour, using the ledger's allocation.

use std::collections::BTreeMap;

use allocation::{Contract, Delivered, Direction, Flow, Network, ROOT, Terms};

use crate::CommunityError;
use crate::input::community::{Agreement, Community, Delivery};

/// A community's agreements, prepared for allocation.
///
/// A member's consumption and feed-in are two assets, as on a smart meter. The community is above them and only receives what the
/// agreements leave, so it is omitted, as are members without an agreement.
pub(crate) struct Agreements {
    network: Network,
    caps: Vec<i64>,
    /// The indexes of the members that have agreements.
    parties: Vec<usize>,
    /// For each agreement its seller, its buyer, and the price.
    pub(crate) sides: Vec<(usize, usize, i64)>,
}

impl Agreements {
    /// Returns `None` if there are no agreements. Their `ages` break ties between sellers.
    pub(crate) fn new(community: &Community, ages: &[u64]) -> Result<Option<Self>, CommunityError> {
        if community.ppa.is_empty() {
            return Ok(None);
        }
        let index = |name: &str| community.member_index(name).expect("checked");
        let sides: Vec<(usize, usize, i64)> = community
            .ppa
            .iter()
            .map(|ppa| (index(&ppa.seller), index(&ppa.buyer), ppa.price.0))
            .collect();
        let mut numbers: BTreeMap<usize, u32> = sides
            .iter()
            .flat_map(|(seller, buyer, _)| [(*seller, 0), (*buyer, 0)])
            .collect();
        for (next, number) in (0..).zip(numbers.values_mut()) {
            *number = next;
        }
        let count = u32::try_from(numbers.len()).expect("fewer than 2^32 members");
        let contracts = ages
            .iter()
            .zip(community.ppa.iter().zip(&sides))
            .map(|(age, (ppa, side))| Contract {
                owner: count + numbers[&side.0],
                partner: numbers[&side.1],
                direction: Direction::To,
                delivery: match ppa.delivery {
                    Delivery::Matched => allocation::Delivery::Matched,
                    Delivery::AsAvailable => allocation::Delivery::AsAvailable,
                    Delivery::Firm => allocation::Delivery::Firm,
                },
                priority: 1,
                age: *age,
                load_min: 0,
                price: side.2,
            });
        let terms = Terms {
            upstream_from: vec![ROOT; 2 * numbers.len()],
            upstream_to: vec![ROOT; 2 * numbers.len()],
            contracts: contracts.collect(),
        };
        Ok(Some(Self {
            network: Network::new(&terms).map_err(|error| CommunityError::new(error.to_string()))?,
            caps: community.ppa.iter().map(Agreement::cap).collect(),
            parties: numbers.into_keys().collect(),
            sides,
        }))
    }

    /// Buffers for [`Self::allocate`].
    pub(crate) fn values(&self) -> allocation::Values {
        let flows = vec![Flow::default(); 2 * self.parties.len()];
        allocation::Values {
            epoch: 0,
            made: flows.clone(),
            used: flows,
            caps: self.caps.clone(),
        }
    }

    /// Returns what each agreement delivers, given the members' positions.
    pub(crate) fn allocate(
        &self,
        values: &mut allocation::Values,
        epoch: u64,
        members: &[super::Position],
    ) -> Vec<Delivered> {
        values.epoch = epoch;
        let count = self.parties.len();
        for (index, member) in self.parties.iter().enumerate() {
            let standing = &members[*member];
            values.made[count + index].energy = standing.offers;
            values.used[index] = Flow {
                energy: standing.needs,
                co2: standing.co2,
            };
        }
        allocation::allocate(&self.network, values).expect("the columns have the network's length")
    }
}
