//! Validates an epoch's terms and precomputes what depends on them alone: bottom-up order, merit orders and
//! each contract's sides.
//!
//! In a [`Network`] every index is valid and the upstreams form no cycle, so the rest of the crate checks
//! neither.

use crate::flows::EnergyCo2;
use crate::multimap::Multimap;
use crate::types::{Contract, Delivery, Direction, ROOT, Terms};

/// Why terms or values are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputError {
    /// The per-asset or per-contract vectors differ in length.
    Length,
    /// This asset has an upstream that doesn't exist.
    Upstream(u32),
    /// The upstream relation has a cycle at or below this asset.
    Circle(u32),
    /// The contract at this index has an unknown party, or the same party on both sides.
    Party(usize),
}

// These texts must not change: the ledger stores them in the canonical bytes of a `deal_failed` refusal.
impl std::fmt::Display for InputError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            InputError::Length => write!(f, "columns differ in length"),
            InputError::Upstream(asset) => write!(f, "asset {asset} has an upstream that is no asset"),
            InputError::Circle(asset) => write!(f, "asset {asset} is its own upstream, through others"),
            InputError::Party(contract) => write!(f, "contract {contract} needs two assets as its parties"),
        }
    }
}

impl std::error::Error for InputError {}

impl Terms {
    /// Checks the lengths, and that every upstream and party exists.
    pub(crate) fn check(&self) -> Result<(), InputError> {
        let count = self.upstream_from.len();
        if self.upstream_to.len() != count || u32::try_from(count).is_err() {
            return Err(InputError::Length);
        }

        let known = |asset: u32| (asset as usize) < count;
        for (asset, (from, to)) in (0..).zip(self.upstream_from.iter().zip(&self.upstream_to)) {
            if [from, to].into_iter().any(|up| *up != ROOT && !known(*up)) {
                return Err(InputError::Upstream(asset));
            }
        }

        for (index, contract) in self.contracts.iter().enumerate() {
            if !known(contract.owner) || !known(contract.partner) || contract.owner == contract.partner {
                return Err(InputError::Party(index));
            }
        }
        Ok(())
    }
}

/// A contract with precomputed facts about its two sides.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trade {
    pub(crate) terms: Contract,
    pub(crate) seller: u32,
    pub(crate) buyer: u32,
    /// The side that is above the other on some upward path, if any.
    pub(crate) upper: Option<u32>,
    /// Neither side has downstream assets, so only contracts can change their flows.
    pub(crate) between_leaves: bool,
    /// The owner is on the partner's `upstream_to` chain.
    pub(crate) reaches_owner: bool,
    /// The index of the (seller, buyer) pair, and that of the reverse pair if it trades too.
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

    pub(crate) fn is_as_available_sale(&self) -> bool {
        self.terms.delivery == Delivery::AsAvailable && self.terms.direction == Direction::To
    }

    /// Returns the fixed share in millionths, if there is one.
    pub(crate) fn share(&self) -> Option<i128> {
        match self.terms.delivery {
            Delivery::SharedByKey(share) => Some(share.into()),
            _ => None,
        }
    }

    /// Returns a delivery as the partner's inflow, which is negative if the partner supplies it.
    pub(crate) fn partner_inflow(&self, amount: EnergyCo2) -> EnergyCo2 {
        match self.terms.direction {
            Direction::To => amount,
            Direction::From => -amount,
        }
    }

    /// Returns 1 if the partner receives the energy, −1 if it supplies it.
    pub(crate) fn sign(&self) -> i128 {
        match self.terms.direction {
            Direction::To => 1,
            Direction::From => -1,
        }
    }
}

/// An epoch's terms, validated and indexed for [`crate::allocate`].
#[derive(Clone, Debug)]
pub struct Network {
    pub(crate) upstream_from: Vec<u32>,
    pub(crate) upstream_to: Vec<u32>,
    /// All assets, from the bottom to the top.
    pub(crate) order: Vec<u32>,
    /// Each asset's index in `order`.
    pub(crate) rank: Vec<u32>,
    /// Whether the asset has no downstream assets.
    pub(crate) is_leaf: Vec<bool>,
    /// Whether any contract has one side above the other.
    pub(crate) has_upper: bool,
    pub(crate) trades: Vec<Trade>,
    /// The number of distinct (seller, buyer) pairs.
    pub(crate) pairs: usize,
    /// Per owner, its contracts in merit order: purchases before sales, then by priority, then oldest first.
    pub(crate) owned: Multimap,
    /// The sibling groups (assets with the same two upstreams), and each asset's group.
    pub(crate) siblings: Vec<Upstreams>,
    pub(crate) siblings_of: Vec<u32>,
    /// Per asset, the sibling groups that draw from it, and those that deliver to it.
    pub(crate) draw_from: Multimap,
    pub(crate) deliver_to: Multimap,
}

impl Network {
    /// Validates and indexes the terms.
    ///
    /// # Errors
    /// [`InputError`] if they are inconsistent or the upstreams form a cycle.
    pub fn new(terms: &Terms) -> Result<Network, InputError> {
        terms.check()?;
        let count = terms.upstream_from.len();
        let order = bottom_up(terms)?;

        let mut rank = vec![0; count];
        for (index, asset) in (0..).zip(&order) {
            rank[*asset as usize] = index;
        }

        let mut network = Network {
            upstream_from: terms.upstream_from.clone(),
            upstream_to: terms.upstream_to.clone(),
            order,
            rank,
            is_leaf: leaves(terms),
            has_upper: false,
            trades: Vec::with_capacity(terms.contracts.len()),
            pairs: 0,
            owned: merit_orders(terms),
            siblings: Vec::new(),
            siblings_of: Vec::new(),
            draw_from: Multimap::default(),
            deliver_to: Multimap::default(),
        };

        let mut above = Ancestors::new(count);
        for contract in &terms.contracts {
            let trade = network.trade(&mut above, contract);
            network.has_upper |= trade.upper.is_some();
            network.trades.push(trade);
        }
        network.number_pairs();
        network.group_siblings();
        Ok(network)
    }

    fn trade(&self, above: &mut Ancestors, contract: &Contract) -> Trade {
        let Contract { owner, partner, .. } = *contract;
        let upper = if above.of(self.upstreams(), owner).contains(&partner) {
            Some(partner)
        } else if above.of(self.upstreams(), partner).contains(&owner) {
            Some(owner)
        } else {
            None
        };

        Trade {
            terms: *contract,
            seller: contract.seller(),
            buyer: contract.buyer(),
            upper,
            between_leaves: [owner, partner].iter().all(|side| self.is_leaf[*side as usize]),
            reaches_owner: upper == Some(owner) && self.receivers(partner).any(|asset| asset == owner),
            pair: 0,
            reverse: None,
        }
    }

    /// Numbers the pairs of seller and buyer.
    fn number_pairs(&mut self) {
        let mut pairs: Vec<(u32, u32)> = self
            .trades
            .iter()
            .map(|trade| (trade.seller, trade.buyer))
            .collect();
        pairs.sort_unstable();
        pairs.dedup();

        let number = |seller: u32, buyer: u32| {
            let index = pairs.binary_search(&(seller, buyer)).ok()?;
            u32::try_from(index).ok()
        };
        for trade in &mut self.trades {
            trade.pair = number(trade.seller, trade.buyer).unwrap_or_default();
            trade.reverse = number(trade.buyer, trade.seller);
        }
        self.pairs = pairs.len();
    }

    /// Groups the assets by their two upstreams.
    fn group_siblings(&mut self) {
        let upstreams = |asset: usize| Upstreams {
            from: self.upstream_from[asset],
            to: self.upstream_to[asset],
        };
        let count = self.order.len();
        let mut siblings: Vec<Upstreams> = (0..count).map(upstreams).collect();
        siblings.sort_unstable();
        siblings.dedup();

        let number = |asset: usize| siblings.partition_point(|group| *group < upstreams(asset));
        self.siblings_of = (0..count)
            .map(|asset| u32::try_from(number(asset)).unwrap_or(ROOT))
            .collect();

        let by = |side: fn(&Upstreams) -> u32| {
            let numbered = siblings.iter().map(side).zip(0..).filter(|(up, _)| *up != ROOT);
            Multimap::new(count, numbered)
        };
        self.draw_from = by(|group| group.from);
        self.deliver_to = by(|group| group.to);
        self.siblings = siblings;
    }

    /// Returns, per asset, the length of its longest path to the root.
    pub(crate) fn depths(&self) -> Vec<u32> {
        let mut depths = vec![0_u32; self.order.len()];
        // Going from the top down, the depths of an asset's upstreams are known. The root has no entry, and
        // depth 0.
        for asset in self.order.iter().rev().map(|asset| *asset as usize) {
            let depth = |upstream: u32| depths.get(upstream as usize).copied().unwrap_or(0);
            let deeper = depth(self.upstream_from[asset]).max(depth(self.upstream_to[asset]));
            depths[asset] = 1 + deeper;
        }
        depths
    }

    /// Returns `upstream_from` and `upstream_to`.
    pub(crate) fn upstreams(&self) -> [&[u32]; 2] {
        [&self.upstream_from, &self.upstream_to]
    }

    /// Returns the asset's `upstream_to` chain, nearest first.
    pub(crate) fn receivers(&self, asset: u32) -> impl Iterator<Item = u32> {
        chain(&self.upstream_to, asset)
    }

    /// Returns the asset's `upstream_from` chain, nearest first.
    pub(crate) fn suppliers(&self, asset: u32) -> impl Iterator<Item = u32> {
        chain(&self.upstream_from, asset)
    }
}

/// Returns, per asset, whether it is nobody's upstream.
fn leaves(terms: &Terms) -> Vec<bool> {
    let mut is_leaf = vec![true; terms.upstream_from.len()];
    for up in terms.upstream_from.iter().chain(&terms.upstream_to) {
        if let Some(is_leaf) = is_leaf.get_mut(*up as usize) {
            *is_leaf = false;
        }
    }
    is_leaf
}

/// Returns each owner's contracts in merit order.
fn merit_orders(terms: &Terms) -> Multimap {
    let mut sorted: Vec<u32> = (0..).take(terms.contracts.len()).collect();
    sorted.sort_by_key(|index| {
        let contract = &terms.contracts[*index as usize];
        (contract.direction, contract.priority, contract.age)
    });

    let by_owner = sorted
        .into_iter()
        .map(|index| (terms.contracts[index as usize].owner, index));
    Multimap::new(terms.upstream_from.len(), by_owner)
}

/// Follows one kind of upstream from an asset, excluding the asset itself and the root.
fn chain(upstream: &[u32], asset: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(asset), |asset| {
        Some(upstream[*asset as usize]).filter(|up| *up != ROOT)
    })
    .skip(1)
}

/// A reusable breadth-first search for the assets above an asset.
pub(crate) struct Ancestors {
    /// Per asset, the last search that visited it.
    found_by: Vec<u32>,
    search: u32,
    found: Vec<u32>,
}

impl Ancestors {
    pub(crate) fn new(assets: usize) -> Ancestors {
        Ancestors {
            found_by: vec![0; assets],
            search: 0,
            found: Vec::new(),
        }
    }

    /// Returns every asset above this one, through either upstream, once each.
    pub(crate) fn of(&mut self, upstreams: [&[u32]; 2], asset: u32) -> &[u32] {
        self.search += 1;
        self.found.clear();

        // `found` is also the search's queue, and `index` is its head.
        let mut next = asset;
        let mut index = 0;
        loop {
            for up in upstreams.map(|column| column[next as usize]) {
                if up != ROOT && self.found_by[up as usize] != self.search {
                    self.found_by[up as usize] = self.search;
                    self.found.push(up);
                }
            }
            match self.found.get(index) {
                Some(found) => next = *found,
                None => return &self.found,
            }
            index += 1;
        }
    }
}

/// Sorts the assets topologically, each after all those below it.
fn bottom_up(terms: &Terms) -> Result<Vec<u32>, InputError> {
    let upstreams = |asset: u32| {
        [
            terms.upstream_from[asset as usize],
            terms.upstream_to[asset as usize],
        ]
        .into_iter()
        .filter(|up| *up != ROOT)
    };
    let assets = || (0..).take(terms.upstream_to.len());

    // Per asset, the links from assets below it that aren't sorted yet.
    let mut below = vec![0u32; terms.upstream_to.len()];
    for up in assets().flat_map(upstreams) {
        below[up as usize] += 1;
    }

    let mut order: Vec<u32> = assets().filter(|asset| below[*asset as usize] == 0).collect();
    let mut index = 0;
    while let Some(asset) = order.get(index) {
        for up in upstreams(*asset) {
            below[up as usize] -= 1;
            if below[up as usize] == 0 {
                order.push(up);
            }
        }
        index += 1;
    }

    // An asset on a cycle, or above one, never gets its turn.
    match below.iter().position(|below| *below > 0) {
        None => Ok(order),
        Some(asset) => Err(InputError::Circle(u32::try_from(asset).unwrap_or(ROOT))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Values;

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
    fn invalid_terms_are_refused_with_the_offending_index() {
        let terms = |upstreams: &[u32], contracts: &[Contract]| Terms {
            upstream_from: upstreams.to_vec(),
            upstream_to: upstreams.to_vec(),
            contracts: contracts.to_vec(),
        };
        let error = |terms: &Terms| Network::new(terms).err();
        assert_eq!(error(&terms(&[1, ROOT], &[contract(0, 1)])), None);
        assert_eq!(
            error(&terms(&[1, 2, ROOT, 4, 5, 3], &[])),
            Some(InputError::Circle(3))
        );
        assert_eq!(error(&terms(&[0], &[])), Some(InputError::Circle(0)));
        assert_eq!(error(&terms(&[ROOT, 2], &[])), Some(InputError::Upstream(1)));
        assert_eq!(
            error(&terms(&[ROOT; 2], &[contract(0, 1), contract(1, 1)])),
            Some(InputError::Party(1))
        );
        assert_eq!(
            error(&terms(&[ROOT; 2], &[contract(0, ROOT)])),
            Some(InputError::Party(0))
        );
        let mut uneven = terms(&[ROOT; 2], &[]);
        uneven.upstream_to.pop();
        assert_eq!(error(&uneven), Some(InputError::Length));

        let network = Network::new(&terms(&[ROOT; 2], &[])).expect("valid terms");
        assert_eq!(
            crate::allocate(crate::Rules::Three, &network, &Values::default()),
            Err(InputError::Length)
        );
    }
}
