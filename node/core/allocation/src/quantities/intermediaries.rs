//! The steps that follow a priority's direct trades. They concern only *intermediaries*: assets with non-firm purchases and sales.

use std::collections::BTreeSet;

use super::market::{Market, Relation, Side};
use super::open_contracts::{ANY, List, OpenContracts};
use super::resale::{Trader, resell};
use crate::network::Network;

struct Intermediary {
    trader: Trader,
    /// The length of its longest path to the root.
    depth: u32,
    /// Whether it has an open sale to an asset above or below it. Otherwise no supply exceeds its surplus.
    sells_vertically: bool,
    /// The intermediaries that have an open purchase from it.
    customers: BTreeSet<u32>,
}

pub(super) struct Intermediaries {
    /// In the order of their first sales by priority and age.
    all: Vec<Intermediary>,
    /// Per asset, its index in `all`.
    numbers: Vec<Option<u32>>,
    open: OpenContracts,
}

impl Intermediaries {
    /// Returns `None` if there are none. `ranked` are the contracts by priority and age.
    pub(super) fn new(market: &Market<'_, '_>, ranked: &[u32]) -> Option<Self> {
        let network = market.network;
        let mut sides = vec![[false; 2]; network.order.len()];
        for trade in network.trades.iter().filter(|trade| !trade.is_firm()) {
            for side in Side::BOTH {
                sides[side.asset(trade) as usize][side as usize] = true;
            }
        }
        let count = sides.iter().filter(|sides| **sides == [true; 2]).count();
        if count == 0 {
            return None;
        }
        let (mut all, mut numbers, depths) = (Vec::new(), vec![None; sides.len()], depths(network));
        for trade in ranked.iter().map(|contract| market.trade(*contract)) {
            let seller = trade.seller as usize;
            if !trade.is_firm() && sides[seller] == [true; 2] && numbers[seller].is_none() {
                let number = u32::try_from(all.len()).unwrap_or(u32::MAX);
                numbers[seller] = Some(number);
                all.push(Intermediary {
                    trader: Trader::new(trade.seller, number),
                    depth: depths[seller],
                    sells_vertically: false,
                    customers: BTreeSet::new(),
                });
            }
            if all.len() == count {
                break;
            }
        }
        let open = OpenContracts::new(market, ranked, &numbers, count);
        Some(Intermediaries { all, numbers, open })
    }

    /// Opens a priority's contracts after their direct trades, and runs steps 2 to 4.
    pub(super) fn serve(&mut self, market: &mut Market<'_, '_>, contracts: &[u32]) {
        let mut parties = BTreeSet::new();
        for &contract in contracts {
            self.open.insert(market, contract);
            let trade = market.trade(contract);
            let [seller, buyer] = Side::BOTH.map(|side| self.numbers[side.asset(trade) as usize]);
            if let Some(number) = seller {
                let seller = &mut self.all[number as usize];
                seller.sells_vertically |= trade.upper.is_some();
                seller.customers.extend(buyer);
                parties.insert(number);
            }
            if let Some(number) = buyer {
                self.all[number as usize].trader.open_purchase(market, contract);
                parties.insert(number);
            }
        }
        market.changed.clear();
        for number in self.sweep(market, List::Sales) {
            let supplied = &self.all[number as usize];
            if market.surplus(supplied.trader.asset) > 0 {
                parties.extend(&supplied.customers);
            }
        }
        for number in parties {
            resell(market, &mut self.open, &self.all[number as usize].trader);
        }
        if market.network.has_upper {
            self.sweep(market, List::MemberPurchases);
        }
    }

    /// From the top down, serves again the sales of those who have bought at this priority (step 2), or the purchases from members of
    /// those who have sold to others (step 4). Returns who had a turn.
    fn sweep(&mut self, market: &mut Market<'_, '_>, list: List) -> Vec<u32> {
        let (mut due, mut done) = (BTreeSet::new(), Vec::new());
        let (mut seen, mut current) = (0, None);
        loop {
            for &(contract, _) in &market.bookings[seen..] {
                let side = match list {
                    List::Sales => Side::Buyer,
                    _ if market.relation(contract, Side::Seller) == Relation::Member => continue,
                    _ => Side::Seller,
                };
                let number = self.numbers[side.asset(market.trade(contract)) as usize];
                let place = number.map(|number| (self.all[number as usize].depth, number));
                due.extend(place.filter(|_| place > current));
            }
            (seen, current) = (market.bookings.len(), due.pop_first());
            let Some((_, number)) = current else { return done };
            self.serve_again(market, number, list);
            done.push(number);
        }
    }

    fn serve_again(&mut self, market: &mut Market<'_, '_>, number: u32, list: List) {
        let intermediary = &self.all[number as usize];
        let mut cursor = self.open.cursor(number, list);
        let side = cursor.side;
        while let Some(contract) = self.open.next(market, &mut cursor, ANY) {
            if market.available(contract, side) == 0 {
                if market.relation(contract, side) == Relation::Member
                    || (!intermediary.sells_vertically && market.surplus(intermediary.trader.asset) <= 0)
                {
                    return;
                }
            } else if let Some(pool) = market.pool(contract, side) {
                self.open.skip_pool(&mut cursor, &pool);
                market.serve_pool(
                    &pool,
                    |market, contract| {
                        list == List::Sales || market.relation(contract, side) == Relation::Member
                    },
                    true,
                );
            } else {
                market.deliver_matched(contract, market.room(contract));
            }
        }
    }
}

fn depths(network: &Network) -> Vec<u32> {
    let mut depths = vec![0; network.order.len()];
    for asset in network.order.iter().rev().map(|asset| *asset as usize) {
        let [from, to] = network
            .upstreams()
            .map(|column| depths.get(column[asset] as usize).copied().unwrap_or(0));
        depths[asset] = 1 + from.max(to);
    }
    depths
}
