//! What an epoch's terms alone say: who stands below whom, who trades with whom, in which order.

use crate::community::{Contract, Delivery, Direction, ROOT, Terms};
use crate::groups::Groups;

/// Terms with which something is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The columns of the assets, or of the contracts, differ in length.
    Length,
    /// This asset has an upstream that doesn't exist.
    Upstream(u32),
    /// This asset stands above itself.
    Circle(u32),
    /// This contract, by its place, has a party that doesn't exist, or the same one twice.
    Party(usize),
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Fault::Length => write!(f, "columns differ in length"),
            Fault::Upstream(asset) => write!(f, "asset {asset} has an upstream that is no asset"),
            Fault::Circle(asset) => write!(f, "asset {asset} is its own upstream, through others"),
            Fault::Party(contract) => write!(f, "contract {contract} needs two assets as its parties"),
        }
    }
}

impl std::error::Error for Fault {}

impl Terms {
    /// Whether all that they name exists.
    pub(crate) fn check(&self) -> Result<(), Fault> {
        let count = self.upstream_from.len();
        if self.upstream_to.len() != count || u32::try_from(count).is_err() {
            return Err(Fault::Length);
        }
        let known = |asset: u32| (asset as usize) < count;
        for (asset, (from, to)) in (0..).zip(self.upstream_from.iter().zip(&self.upstream_to)) {
            if [from, to].into_iter().any(|up| *up != ROOT && !known(*up)) {
                return Err(Fault::Upstream(asset));
            }
        }
        for (place, contract) in self.contracts.iter().enumerate() {
            if !known(contract.owner) || !known(contract.partner) || contract.owner == contract.partner {
                return Err(Fault::Party(place));
            }
        }
        Ok(())
    }
}

/// A contract with what its terms say of its two sides.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trade {
    pub(crate) terms: Contract,
    pub(crate) seller: u32,
    pub(crate) buyer: u32,
    /// Which of its sides lies above the other, on any way up.
    pub(crate) upper: Option<u32>,
    /// Neither side has anyone below it, so others change what it has only by contracts with it.
    pub(crate) is_lowest: bool,
    /// What the partner has left reaches the owner.
    pub(crate) reaches_owner: bool,
    /// The number of the pair of seller and buyer, and that of the two the other way round.
    pub(crate) pair: u32,
    pub(crate) reverse: Option<u32>,
}

/// The two upstreams that some assets share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Upstreams {
    pub(crate) from: u32,
    pub(crate) to: u32,
}

impl Trade {
    pub(crate) fn is_firm(&self) -> bool {
        self.terms.delivery == Delivery::Firm
    }

    /// 1 where the partner gets energy, −1 where he gives it.
    pub(crate) fn sign(&self) -> i128 {
        match self.terms.direction {
            Direction::To => 1,
            Direction::From => -1,
        }
    }
}

/// The terms of an epoch, made ready for dealing.
#[derive(Clone, Debug)]
pub struct Network {
    pub(crate) upstream_from: Vec<u32>,
    pub(crate) upstream_to: Vec<u32>,
    /// All assets, from the bottom to the top.
    pub(crate) order: Vec<u32>,
    /// Each asset's place there.
    pub(crate) rank: Vec<u32>,
    /// Whether nobody stands below the asset.
    pub(crate) lowest: Vec<bool>,
    /// Whether one side of a contract lies above the other.
    pub(crate) has_upper: bool,
    pub(crate) trades: Vec<Trade>,
    /// How many pairs of a seller and a buyer there are.
    pub(crate) pairs: usize,
    /// For each owner his contracts, in merit order.
    pub(crate) owned: Groups,
    /// The pairs of upstreams that occur, and each asset's.
    pub(crate) crowds: Vec<Upstreams>,
    pub(crate) crowd_of: Vec<u32>,
    /// For each asset the pairs in which it is drawn from, and those in which it is delivered to.
    pub(crate) draw_from: Groups,
    pub(crate) deliver_to: Groups,
}

impl Network {
    /// Makes terms ready.
    ///
    /// # Errors
    /// [`Fault`] if they are no terms.
    pub fn new(terms: &Terms) -> Result<Network, Fault> {
        terms.check()?;
        let count = terms.upstream_from.len();
        let order = bottom_up(terms)?;
        let mut rank = vec![0; count];
        for (place, asset) in (0..).zip(&order) {
            rank[*asset as usize] = place;
        }
        let mut lowest = vec![true; count];
        for up in terms.upstream_from.iter().chain(&terms.upstream_to) {
            if let Some(lowest) = lowest.get_mut(*up as usize) {
                *lowest = false;
            }
        }
        let mut network = Network {
            upstream_from: terms.upstream_from.clone(),
            upstream_to: terms.upstream_to.clone(),
            order,
            rank,
            lowest,
            has_upper: false,
            trades: Vec::with_capacity(terms.contracts.len()),
            pairs: 0,
            owned: Groups::default(),
            crowds: Vec::new(),
            crowd_of: Vec::new(),
            draw_from: Groups::default(),
            deliver_to: Groups::default(),
        };
        let mut above = Above::new(count);
        for contract in &terms.contracts {
            let trade = network.trade(&mut above, contract);
            network.has_upper |= trade.upper.is_some();
            network.trades.push(trade);
        }
        network.pair_up();
        network.crowd_up();
        let mut merit_order: Vec<u32> = (0..).take(terms.contracts.len()).collect();
        merit_order.sort_by_key(|place| {
            let contract = &terms.contracts[*place as usize];
            (contract.direction, contract.priority, contract.age)
        });
        network.owned = Groups::new(
            count,
            merit_order
                .into_iter()
                .map(|place| (terms.contracts[place as usize].owner, place)),
        );
        Ok(network)
    }

    fn trade(&self, above: &mut Above, contract: &Contract) -> Trade {
        let (owner, partner) = (contract.owner, contract.partner);
        let (seller, buyer) = match contract.direction {
            Direction::To => (owner, partner),
            Direction::From => (partner, owner),
        };
        let upper = if above.of(self, owner).contains(&partner) {
            Some(partner)
        } else if above.of(self, partner).contains(&owner) {
            Some(owner)
        } else {
            None
        };
        Trade {
            terms: *contract,
            seller,
            buyer,
            upper,
            is_lowest: [owner, partner].iter().all(|side| self.lowest[*side as usize]),
            reaches_owner: upper == Some(owner) && self.receivers(partner).any(|asset| asset == owner),
            pair: 0,
            reverse: None,
        }
    }

    /// Numbers the pairs of seller and buyer.
    fn pair_up(&mut self) {
        let mut pairs: Vec<(u32, u32)> = self
            .trades
            .iter()
            .map(|trade| (trade.seller, trade.buyer))
            .collect();
        pairs.sort_unstable();
        pairs.dedup();
        let number = |seller: u32, buyer: u32| {
            let place = pairs.binary_search(&(seller, buyer)).ok()?;
            u32::try_from(place).ok()
        };
        for trade in &mut self.trades {
            trade.pair = number(trade.seller, trade.buyer).unwrap_or_default();
            trade.reverse = number(trade.buyer, trade.seller);
        }
        self.pairs = pairs.len();
    }

    /// Numbers the pairs of upstreams.
    fn crowd_up(&mut self) {
        let upstreams = |asset: usize| Upstreams {
            from: self.upstream_from[asset],
            to: self.upstream_to[asset],
        };
        let count = self.order.len();
        let mut crowds: Vec<Upstreams> = (0..count).map(upstreams).collect();
        crowds.sort_unstable();
        crowds.dedup();
        let number = |asset: usize| crowds.partition_point(|crowd| *crowd < upstreams(asset));
        self.crowd_of = (0..count)
            .map(|asset| u32::try_from(number(asset)).unwrap_or(ROOT))
            .collect();
        let by = |side: fn(&Upstreams) -> u32| {
            let numbered = crowds.iter().map(side).zip(0..).filter(|(up, _)| *up != ROOT);
            Groups::new(count, numbered)
        };
        self.draw_from = by(|crowd| crowd.from);
        self.deliver_to = by(|crowd| crowd.to);
        self.crowds = crowds;
    }

    /// Whom a surplus of the asset reaches, one after the other.
    pub(crate) fn receivers(&self, asset: u32) -> impl Iterator<Item = u32> {
        chain(&self.upstream_to, asset)
    }

    /// Whom a deficit of the asset is drawn from, one after the other.
    pub(crate) fn suppliers(&self, asset: u32) -> impl Iterator<Item = u32> {
        chain(&self.upstream_from, asset)
    }
}

fn chain(upstream: &[u32], asset: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(asset), |asset| {
        Some(upstream[*asset as usize]).filter(|up| *up != ROOT)
    })
    .skip(1)
}

/// Finds everything above an asset.
pub(crate) struct Above {
    /// By which search an asset was found last.
    found_by: Vec<u32>,
    search: u32,
    found: Vec<u32>,
}

impl Above {
    pub(crate) fn new(assets: usize) -> Above {
        Above {
            found_by: vec![0; assets],
            search: 0,
            found: Vec::new(),
        }
    }

    /// What was found last.
    pub(crate) fn last(&self) -> &[u32] {
        &self.found
    }

    /// Everything above the asset, on any way up, each once.
    pub(crate) fn of(&mut self, network: &Network, asset: u32) -> &[u32] {
        self.search += 1;
        self.found.clear();
        let (mut next, mut place) = (asset, 0);
        loop {
            for up in [
                network.upstream_from[next as usize],
                network.upstream_to[next as usize],
            ] {
                if up != ROOT && self.found_by[up as usize] != self.search {
                    self.found_by[up as usize] = self.search;
                    self.found.push(up);
                }
            }
            match self.found.get(place) {
                Some(found) => next = *found,
                None => return &self.found,
            }
            place += 1;
        }
    }
}

/// All assets, each after everything below it.
fn bottom_up(terms: &Terms) -> Result<Vec<u32>, Fault> {
    let upstreams = |asset: u32| {
        [
            terms.upstream_from[asset as usize],
            terms.upstream_to[asset as usize],
        ]
        .into_iter()
        .filter(|up| *up != ROOT)
    };
    let assets = || (0..).take(terms.upstream_to.len());
    let mut below = vec![0u32; terms.upstream_to.len()];
    for up in assets().flat_map(upstreams) {
        below[up as usize] += 1;
    }
    let mut order: Vec<u32> = assets().filter(|asset| below[*asset as usize] == 0).collect();
    let mut place = 0;
    while let Some(asset) = order.get(place) {
        for up in upstreams(*asset) {
            below[up as usize] -= 1;
            if below[up as usize] == 0 {
                order.push(up);
            }
        }
        place += 1;
    }
    match below.iter().position(|below| *below > 0) {
        None => Ok(order),
        Some(asset) => Err(Fault::Circle(u32::try_from(asset).unwrap_or(ROOT))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::community::Values;

    fn contract(owner: u32, partner: u32) -> Contract {
        Contract {
            owner,
            partner,
            direction: Direction::To,
            delivery: Delivery::Matched,
            priority: 1,
            age: 0,
            load_min: 0,
            price: 0,
        }
    }

    #[test]
    fn what_is_no_community_is_refused_with_its_place() {
        let terms = |upstreams: &[u32], contracts: &[Contract]| Terms {
            upstream_from: upstreams.to_vec(),
            upstream_to: upstreams.to_vec(),
            contracts: contracts.to_vec(),
        };
        let fault = |terms: &Terms| Network::new(terms).err();
        assert_eq!(fault(&terms(&[1, ROOT], &[contract(0, 1)])), None);
        assert_eq!(fault(&terms(&[1, 2, ROOT, 4, 5, 3], &[])), Some(Fault::Circle(3)));
        assert_eq!(fault(&terms(&[0], &[])), Some(Fault::Circle(0)));
        assert_eq!(fault(&terms(&[ROOT, 2], &[])), Some(Fault::Upstream(1)));
        assert_eq!(
            fault(&terms(&[ROOT; 2], &[contract(0, 1), contract(1, 1)])),
            Some(Fault::Party(1))
        );
        assert_eq!(
            fault(&terms(&[ROOT; 2], &[contract(0, ROOT)])),
            Some(Fault::Party(0))
        );
        let mut uneven = terms(&[ROOT; 2], &[]);
        uneven.upstream_to.pop();
        assert_eq!(fault(&uneven), Some(Fault::Length));

        let network = Network::new(&terms(&[ROOT; 2], &[])).expect("a community");
        assert_eq!(crate::deal(&network, &Values::default()), Err(Fault::Length));
    }
}
