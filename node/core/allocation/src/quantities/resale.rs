//! Resale (docs/reference/rules.md, "Resale"): a trader borrows from its purchases, sells, and then buys exactly what it sold.
//!
//! Consecutive sales that may draw on the same purchases form one batch. A buying pool is thus apportioned once for all of them, and
//! together they can reach a purchase's `load_min`.

use std::collections::{BTreeMap, BTreeSet};

use super::market::{Market, Relation, Side, UNLIMITED};
use super::open_contracts::{Cursor, List, OpenContracts};

/// How often a batch is repeated with less energy because of `load_min`, before it delivers nothing.
const RETRIES: usize = 3;
const LOWEST_PRICE: i128 = i64::MIN as i128;

/// An intermediary, and a summary of its open outside purchases.
pub(super) struct Trader {
    pub(super) asset: u32,
    number: u32,
    /// Ascending and distinct.
    prices: Vec<i64>,
    has_fixed_pool: bool,
}

impl Trader {
    pub(super) fn new(asset: u32, number: u32) -> Trader {
        Trader {
            asset,
            number,
            prices: Vec::new(),
            has_fixed_pool: false,
        }
    }

    pub(super) fn open_purchase(&mut self, market: &Market<'_, '_>, contract: u32) {
        if market.relation(contract, Side::Buyer) == Relation::Outside {
            let trade = market.trade(contract);
            if let Err(index) = self.prices.binary_search(&trade.terms.price) {
                self.prices.insert(index, trade.terms.price);
            }
            self.has_fixed_pool |= trade.share().is_some() && trade.terms.owner == self.asset;
        }
    }

    /// Returns the highest purchase price that a sale covers, and the next higher one.
    fn band(&self, market: &Market<'_, '_>, sale: u32) -> Option<Band> {
        let covered = price(market, sale, Side::Seller)?;
        let above = self.prices.partition_point(|price| i128::from(*price) <= covered);
        Some(Band {
            limit: self.prices[above.checked_sub(1)?].into(),
            next: self.prices.get(above).map_or(UNLIMITED, |price| (*price).into()),
        })
    }
}

/// The sale prices from `limit` up to but excluding `next`. They all cover the purchases priced up to `limit`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Band {
    limit: i128,
    next: i128,
}

/// Returns the price of a contract that can take part in this side's resale.
fn price(market: &Market<'_, '_>, contract: u32, side: Side) -> Option<i128> {
    (market.relation(contract, side) == Relation::Outside).then(|| market.trade(contract).terms.price.into())
}

/// Serves a trader's unmet sales from its unmet purchases.
pub(super) fn resell(market: &mut Market<'_, '_>, open: &mut OpenContracts, trader: &Trader) {
    let mut sales = open.cursor(trader.number, List::Sales);
    let purchases = open.cursor(trader.number, List::OutsidePurchases);
    // Purchases priced below `floor` are exhausted. None below `cheapest` is unmet, which only serves to skip sales faster.
    let (mut floor, mut cheapest) = (LOWEST_PRICE, LOWEST_PRICE);
    let mut singles = Vec::new();
    while let Some(sale) = open.next(market, &mut sales, -floor.max(cheapest)) {
        let mut has_run = false;
        if let Some(pool) = market.pool(sale, Side::Seller) {
            open.skip_pool(&mut sales, &pool);
            let mut bands = BTreeSet::new();
            bands.extend(pool.iter().filter_map(|sale| trader.band(market, *sale)));
            for band in bands {
                if band.limit >= floor
                    && let Some(batch) = Batch::new(market, open, trader, band)
                    && let Some(is_exhausted) = batch.run_pool(&pool)
                {
                    has_run = true;
                    floor = if is_exhausted { band.next } else { floor };
                }
            }
        } else if let Some(band) = trader.band(market, sale)
            && let Some(batch) = Batch::new(market, open, trader, band)
        {
            has_run = true;
            if batch.run_singles(sale, &mut sales, &mut singles) {
                floor = band.next;
            }
        }
        cheapest = if has_run {
            LOWEST_PRICE
        } else {
            open.least_key(&purchases)
        };
    }
}

/// One pass over a batch's purchases.
#[derive(Clone)]
struct Pass {
    cursor: Cursor,
    taken: i128,
    most: i128,
    is_at_end: bool,
}

struct Batch<'r, 'a, 'b> {
    market: &'r mut Market<'a, 'b>,
    open: &'r mut OpenContracts,
    trader: &'r Trader,
    band: Band,
    /// The first unmet purchase.
    purchases: Cursor,
    pass: Pass,
    /// What the trader and its customers could take at the start; the base of fixed buying shares.
    demand: i128,
    /// The position of its first booking.
    start: usize,
}

impl<'r, 'a, 'b> Batch<'r, 'a, 'b> {
    /// Returns `None` if the band covers no unmet purchase.
    fn new(
        market: &'r mut Market<'a, 'b>,
        open: &'r mut OpenContracts,
        trader: &'r Trader,
        band: Band,
    ) -> Option<Self> {
        let mut purchases = open.cursor(trader.number, List::OutsidePurchases);
        open.seek(market, &mut purchases, band.limit)?;
        let pass = Pass {
            cursor: purchases.clone(),
            taken: 0,
            most: UNLIMITED,
            is_at_end: false,
        };
        let start = market.bookings.len();
        let mut batch = Batch {
            market,
            open,
            trader,
            band,
            purchases,
            pass,
            demand: 0,
            start,
        };
        if trader.has_fixed_pool {
            batch.demand = batch.customers_demand() - batch.market.surplus(trader.asset);
        }
        Some(batch)
    }

    fn customers_demand(&mut self) -> i128 {
        let mut sales = self.open.cursor(self.trader.number, List::Sales);
        let mut rooms = BTreeMap::<u32, i128>::new();
        while let Some(sale) = self.open.next(self.market, &mut sales, -self.band.limit) {
            *rooms.entry(self.market.trade(sale).buyer).or_default() +=
                self.market.room_for(sale, Side::Seller);
        }
        rooms
            .into_iter()
            .map(|(customer, room)| room.min(-self.market.surplus(customer)))
            .sum()
    }

    /// Serves `first` and the sales of the same band that follow it. Returns whether the purchases are exhausted.
    fn run_singles(mut self, first: u32, following: &mut Cursor, sales: &mut Vec<u32>) -> bool {
        sales.clear();
        let mut next = Some(first);
        while let Some(sale) = next {
            self.sell(sale);
            sales.push(sale);
            next = if self.is_exhausted(first) {
                None
            } else {
                self.next_single(following)
            };
        }
        self.settle(first, |batch| sales.iter().for_each(|sale| batch.sell(*sale)))
    }

    fn next_single(&mut self, following: &mut Cursor) -> Option<u32> {
        let mut ahead = following.clone();
        let sale = self.open.next(self.market, &mut ahead, -LOWEST_PRICE)?;
        let is_in_band = (self.band.limit..self.band.next).contains(&price(self.market, sale, Side::Seller)?);
        (is_in_band && self.market.pool(sale, Side::Seller).is_none()).then(|| {
            *following = ahead;
            sale
        })
    }

    fn sell(&mut self, sale: u32) {
        let room = self.market.room(sale);
        let need = self.market.available(sale, Side::Buyer).min(room);
        self.borrow(sale, need);
        self.market.deliver_matched(sale, room);
    }

    /// Serves the pool's buyers who pay at least the limit. Returns whether the purchases are exhausted, or `None` if none is unmet.
    fn run_pool(mut self, pool: &[u32]) -> Option<bool> {
        let limit = Some(self.band.limit);
        let pays = |market: &Market<'_, '_>, sale: u32| price(market, sale, Side::Seller) >= limit;
        let first = pool
            .iter()
            .copied()
            .find(|sale| pays(self.market, *sale) && self.market.is_unmet(*sale, Side::Seller))?;
        let mut need = 0;
        for &sale in pool {
            if self.market.trade(sale).share().is_some() {
                need = UNLIMITED;
            } else if pays(self.market, sale) {
                need += self
                    .market
                    .available(sale, Side::Buyer)
                    .min(self.market.room(sale));
            }
        }
        let sell = |batch: &mut Self| {
            batch.borrow(first, need);
            batch.market.serve_pool(pool, pays, false);
        };
        sell(&mut self);
        Some(self.settle(first, sell))
    }

    fn borrow(&mut self, sale: u32, need: i128) {
        while self.market.available(sale, Side::Seller) < need && self.take_next() {}
    }

    fn is_exhausted(&mut self, first: u32) -> bool {
        self.pass.is_at_end && self.market.available(first, Side::Seller) == 0
    }

    /// Replaces what was borrowed by purchases of what was used. Returns whether the first attempt exhausted the purchases.
    fn settle(mut self, first: u32, sell_again: impl Fn(&mut Self)) -> bool {
        let (is_exhausted, trader) = (self.is_exhausted(first), self.trader.asset);
        for retries in (0..=RETRIES).rev() {
            let mut bookings = self.market.bookings[self.start..].iter();
            let used = match bookings.any(|(contract, _)| self.market.trade(*contract).seller == trader) {
                true => (self.pass.taken - self.market.available(first, Side::Seller)).max(0),
                false => 0,
            };
            if used == self.pass.taken {
                break;
            }
            self.market.undo(self.start, |trade| trade.buyer == trader);
            self.restart(used);
            while self.take_next() {}
            if self.pass.taken == used {
                break;
            }
            self.market.undo(self.start, |_| true);
            if retries > 0 {
                self.restart(self.pass.taken);
                sell_again(&mut self);
            }
        }
        is_exhausted
    }

    fn restart(&mut self, most: i128) {
        self.pass = Pass {
            cursor: self.purchases.clone(),
            taken: 0,
            most,
            is_at_end: false,
        };
    }

    /// Takes all that the pass allows from the next purchase or buying pool. Returns false if the pass is over.
    fn take_next(&mut self) -> bool {
        let (market, pass, limit) = (&mut *self.market, &mut self.pass, self.band.limit);
        let most = pass.most - pass.taken;
        if most == 0 || pass.is_at_end {
            return false;
        }
        let Some(purchase) = self.open.next(market, &mut pass.cursor, limit) else {
            pass.is_at_end = true;
            return false;
        };
        let Some(pool) = market.pool(purchase, Side::Buyer) else {
            pass.taken += market.deliver_supply(purchase, market.room(purchase).min(most));
            return true;
        };
        self.open.skip_pool(&mut pass.cursor, &pool);
        let mut offers = market.rooms(&pool, (self.demand - pass.taken).max(0), false);
        for (purchase, offer) in pool.iter().zip(&mut offers) {
            *offer = match price(market, *purchase, Side::Buyer) {
                Some(price) if price <= limit => market.available(*purchase, Side::Seller).min(*offer),
                _ => 0,
            };
        }
        pass.taken += market.divide(&pool, most, offers, Market::deliver_supply);
        true
    }
}
