//! The order of one priority's direct trades: its owners take [turns](crate::turn_order), and each serves its
//! purchases and then its sales, oldest first.
//!
//! The priority's parties are renumbered from 0, so that the cost doesn't depend on the network's size.

use crate::multimap::Multimap;
use crate::network::{Network, Trade};
use crate::turn_order::{Graph, order_owners, tie_break};
use crate::types::ROOT;

pub(super) struct Turns<'a> {
    network: &'a Network,
    epoch: u64,
    /// The turn order over all contracts.
    all_turns: &'a [u32],
    /// The renumbered assets, by local number. Empty between two priorities.
    assets: Vec<u32>,
    /// Per asset, its local number; [`ROOT`] if it has none.
    local: Vec<u32>,
}

impl<'a> Turns<'a> {
    pub(super) fn new(network: &'a Network, epoch: u64, all_turns: &'a [u32]) -> Self {
        Turns {
            network,
            epoch,
            all_turns,
            assets: Vec::new(),
            local: vec![ROOT; network.order.len()],
        }
    }

    /// Takes all contracts of a priority, oldest first, and returns the non-firm ones in the order in which
    /// they are served.
    pub(super) fn serving_order(&mut self, same_priority: &[u32]) -> Vec<u32> {
        let network = self.network;
        let trade = |contract: &u32| &network.trades[*contract as usize];
        let mut contracts: Vec<u32> = same_priority
            .iter()
            .copied()
            .filter(|contract| !trade(contract).is_firm())
            .collect();

        // If these are all the contracts that there are, their turn order is known already.
        if contracts.len() == network.trades.len() {
            return self
                .all_turns
                .iter()
                .flat_map(|owner| network.owned.of(*owner))
                .copied()
                .collect();
        }

        // The sort is stable, so each direction stays oldest first. A single owner needs no turn order.
        contracts.sort_by_key(|contract| trade(contract).terms.direction);
        if contracts
            .windows(2)
            .all(|pair| trade(&pair[0]).terms.owner == trade(&pair[1]).terms.owner)
        {
            return contracts;
        }

        let owners = self.number_owners(same_priority);
        self.order_by_turns(&contracts, owners)
    }

    /// Numbers the owners of these contracts, which are oldest first, and returns their local numbers by the
    /// epoch's tie-break.
    fn number_owners(&mut self, contracts: &[u32]) -> Vec<u32> {
        debug_assert!(self.assets.is_empty(), "owners are numbered before other assets");

        let mut owners = Vec::new();
        for contract in contracts {
            let terms = &self.network.trades[*contract as usize].terms;
            let owner = self.number(terms.owner);
            // An owner gets the next free number at its oldest contract, whose age decides the tie-break.
            let is_new = owner as usize == owners.len();
            if is_new {
                owners.push((tie_break(self.epoch, terms.age), owner));
            }
        }

        owners.sort_unstable();
        owners.into_iter().map(|(_, owner)| owner).collect()
    }

    /// Sorts contracts by the turns of their `owners`, and forgets the local numbers. Each owner's contracts
    /// keep their order.
    fn order_by_turns(&mut self, contracts: &[u32], owners: Vec<u32>) -> Vec<u32> {
        let network = self.network;
        let trade = |contract: &u32| &network.trades[*contract as usize];
        let renumbered = |trade: &Trade| Trade {
            seller: self.number(trade.seller),
            buyer: self.number(trade.buyer),
            ..*trade
        };
        let trades: Vec<Trade> = contracts.iter().map(trade).map(renumbered).collect();

        // Numbering an upstream appends it to `assets`, so this loop reaches every asset above the parties.
        let mut from = Vec::new();
        let mut to = Vec::new();
        let mut is_leaf = Vec::new();
        while let Some(&asset) = self.assets.get(from.len()) {
            from.push(self.number(network.upstream_from[asset as usize]));
            to.push(self.number(network.upstream_to[asset as usize]));
            is_leaf.push(network.is_leaf[asset as usize]);
        }

        let owned = trades
            .iter()
            .map(|trade| self.local[trade.terms.owner as usize])
            .zip(0..);
        let owned = Multimap::new(self.assets.len(), owned);
        for asset in self.assets.drain(..) {
            self.local[asset as usize] = ROOT;
        }

        let graph = Graph {
            upstreams: [&from, &to],
            is_leaf: &is_leaf,
            trades: &trades,
            owned: &owned,
        };
        let turns = order_owners(&graph, owners);
        let served = turns.into_iter().flat_map(|owner| owned.of(owner));
        served.map(|index| contracts[*index as usize]).collect()
    }

    /// Returns an asset's local number, and gives it the next one if it has none. The root keeps [`ROOT`].
    fn number(&mut self, asset: u32) -> u32 {
        let Some(local) = self.local.get_mut(asset as usize) else {
            return ROOT;
        };
        if *local == ROOT {
            *local = u32::try_from(self.assets.len()).unwrap_or(ROOT);
            self.assets.push(asset);
        }
        *local
    }
}
