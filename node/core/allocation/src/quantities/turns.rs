//! The order of one priority's direct trades. Its parties are renumbered, so that the cost doesn't depend on the network's size.

use crate::multimap::Multimap;
use crate::network::{Network, Trade};
use crate::turn_order::{Graph, order_owners, tie_break};
use crate::types::ROOT;

pub(super) struct Turns<'a> {
    network: &'a Network,
    epoch: u64,
    all_turns: &'a [u32],
    /// The renumbered assets, and each asset's index among them; [`ROOT`] if it has none.
    assets: Vec<u32>,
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

    /// Takes all contracts of a priority, oldest first, and returns the non-firm ones in the order in which they are served.
    pub(super) fn serving_order(&mut self, level: &[u32]) -> Vec<u32> {
        let network = self.network;
        let trade = |contract: &u32| &network.trades[*contract as usize];
        let mut contracts: Vec<u32> = level
            .iter()
            .copied()
            .filter(|contract| !trade(contract).is_firm())
            .collect();
        if contracts.len() == network.trades.len() {
            return self
                .all_turns
                .iter()
                .flat_map(|owner| network.owned.of(*owner))
                .copied()
                .collect();
        }
        contracts.sort_by_key(|contract| trade(contract).terms.direction);
        if contracts
            .windows(2)
            .all(|pair| trade(&pair[0]).terms.owner == trade(&pair[1]).terms.owner)
        {
            return contracts;
        }

        // Owners are numbered first, so each is new at its oldest contract.
        let mut owners = Vec::new();
        for terms in level.iter().map(|contract| &trade(contract).terms) {
            let owner = self.number(terms.owner);
            if owner as usize == owners.len() {
                owners.push((tie_break(self.epoch, terms.age), owner));
            }
        }
        owners.sort_unstable();
        let renumbered = |trade: &Trade| Trade {
            seller: self.number(trade.seller),
            buyer: self.number(trade.buyer),
            ..*trade
        };
        let trades: Vec<Trade> = contracts.iter().map(trade).map(renumbered).collect();
        let (mut from, mut to, mut is_leaf) = (Vec::new(), Vec::new(), Vec::new());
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
        let turns = order_owners(&graph, owners.into_iter().map(|(_, owner)| owner).collect());
        let served = turns.into_iter().flat_map(|owner| owned.of(owner));
        served.map(|index| contracts[*index as usize]).collect()
    }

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
