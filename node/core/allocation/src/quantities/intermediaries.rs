//! Steps 2 to 4 of a [priority](super). They concern only *intermediaries*: assets with non-firm purchases
//! and sales.
//!
//! A contract is *open* once its priority has been reached. From then on, these steps may serve it again at
//! every later priority.

use std::collections::BTreeSet;

use super::market::{FixedParts, Market, Relation, Side};
use super::open_contracts::{ANY, List, OpenContracts};
use super::resale::{Trader, resell};

/// Whether an asset has non-firm sales and purchases.
#[derive(Clone, Copy, Default)]
struct Activity {
    sells: bool,
    buys: bool,
}

impl Activity {
    fn is_intermediary(self) -> bool {
        self.sells && self.buys
    }
}

/// An intermediary's place in the top-down order: nearest to the root first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    depth: u32,
    number: u32,
}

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
        let mut activities = vec![Activity::default(); network.order.len()];
        for trade in network.trades.iter().filter(|trade| !trade.is_firm()) {
            activities[trade.seller as usize].sells = true;
            activities[trade.buyer as usize].buys = true;
        }
        let count = activities
            .iter()
            .filter(|activity| activity.is_intermediary())
            .count();
        if count == 0 {
            return None;
        }

        // Number each intermediary at its first sale.
        let mut all = Vec::new();
        let mut numbers = vec![None; activities.len()];
        let depths = network.depths();
        for trade in ranked.iter().map(|contract| market.trade(*contract)) {
            let seller = trade.seller as usize;
            if !trade.is_firm() && activities[seller].is_intermediary() && numbers[seller].is_none() {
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
        debug_assert_eq!(all.len(), count, "every intermediary has a first sale");

        let open = OpenContracts::new(market, ranked, &numbers, count);
        Some(Intermediaries { all, numbers, open })
    }

    /// Opens a priority's contracts after their direct trades, and runs steps 2 to 4.
    pub(super) fn serve(&mut self, market: &mut Market<'_, '_>, contracts: &[u32]) {
        let mut resellers = self.open_contracts(market, contracts);
        // Only this priority's contracts have changed so far, and they have just been indexed.
        market.changed.clear();

        // Step 2. Whoever still has a surplus afterwards may supply its customers' resale.
        for number in self.serve_top_down(market, List::Sales) {
            let supplied = &self.all[number as usize];
            if market.surplus(supplied.trader.asset) > 0 {
                resellers.extend(&supplied.customers);
            }
        }

        // Step 3.
        for number in resellers {
            resell(market, &mut self.open, &self.all[number as usize].trader);
        }

        // Step 4 comes last, because it depends on what the groups have sold in the others.
        if market.network.has_upper {
            self.serve_top_down(market, List::MemberPurchases);
        }
    }

    /// Opens contracts, and returns the intermediaries among their parties.
    fn open_contracts(&mut self, market: &Market<'_, '_>, contracts: &[u32]) -> BTreeSet<u32> {
        let mut parties = BTreeSet::new();
        for &contract in contracts {
            self.open.insert(market, contract);

            let trade = market.trade(contract);
            let seller = self.numbers[trade.seller as usize];
            let buyer = self.numbers[trade.buyer as usize];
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
        parties
    }

    /// From the top down, serves again the sales of those who have bought at this priority (step 2), or the
    /// purchases from members of those who have sold to others (step 4). Returns who had a turn.
    fn serve_top_down(&mut self, market: &mut Market<'_, '_>, list: List) -> Vec<u32> {
        let mut due = BTreeSet::new();
        let mut served = Vec::new();
        let mut bookings_seen = 0;
        let mut previous: Option<Place> = None;

        loop {
            // A turn's bookings can make others due. Only later places count, so nobody has two turns and the
            // loop ends.
            for booking in &market.bookings[bookings_seen..] {
                if let Some(place) = self.made_due_by(market, booking.contract, list)
                    && previous.is_none_or(|previous| place > previous)
                {
                    due.insert(place);
                }
            }
            bookings_seen = market.bookings.len();

            let Some(place) = due.pop_first() else {
                return served;
            };
            self.serve_again(market, place.number, list);
            served.push(place.number);
            previous = Some(place);
        }
    }

    /// Returns the intermediary that has reason to serve its `list` again after a delivery under this
    /// contract.
    fn made_due_by(&self, market: &Market<'_, '_>, contract: u32, list: List) -> Option<Place> {
        let trade = market.trade(contract);
        let asset = if list == List::Sales {
            trade.buyer
        } else if market.relation(contract, Side::Seller) != Relation::Member {
            trade.seller
        } else {
            return None;
        };

        let number = self.numbers[asset as usize]?;
        let depth = self.all[number as usize].depth;
        Some(Place { depth, number })
    }

    /// Serves the unmet contracts in one of an intermediary's lists, in order.
    fn serve_again(&mut self, market: &mut Market<'_, '_>, number: u32, list: List) {
        let intermediary = &self.all[number as usize];
        let mut cursor = self.open.cursor(number, list);
        let side = cursor.side;
        let is_with_member =
            |market: &Market<'_, '_>, contract: u32| market.relation(contract, side) == Relation::Member;

        while let Some(contract) = self.open.next(market, &mut cursor, ANY) {
            if market.available(contract, side) == 0 {
                // Supply differs between contracts, so a later one may still have some. The rules stop at a
                // member, though, and without vertical sales no contract has more than the surplus.
                if is_with_member(market, contract)
                    || (!intermediary.sells_vertically && market.surplus(intermediary.trader.asset) <= 0)
                {
                    return;
                }
                continue;
            }

            if let Some(pool) = market.pool(contract, side) {
                self.open.skip_pool(&mut cursor, &pool);
                let is_eligible = |market: &Market<'_, '_>, contract: u32| {
                    list == List::Sales || is_with_member(market, contract)
                };
                market.serve_pool(&pool, is_eligible, FixedParts::Keep);
            } else {
                market.deliver_matched(contract, market.room(contract));
            }
        }
    }
}
