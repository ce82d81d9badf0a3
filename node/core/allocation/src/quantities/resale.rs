//! Resale (docs/internals/rules.md, "Resale"): a trader borrows from its purchases, sells, and then buys
//! exactly what it sold.
//!
//! Consecutive sales that may draw on the same purchases form one batch. A buying pool is thus apportioned
//! once for all of them, and together they can reach a purchase's `load_min`.
//!
//! To *borrow* is to book a purchase provisionally, before it is known how much of it the sales will use. A
//! batch ends by reversing what wasn't used, so it leaves the trader no energy that it bought for resale. No
//! sale draws on a purchase with a higher price.

use std::collections::{BTreeMap, BTreeSet};

use super::market::{FixedParts, Market, Relation, Side, UNLIMITED};
use super::open_contracts::{Cursor, List, OpenContracts};

/// How often a batch is repeated with less energy because of `load_min`, before it delivers nothing.
const MAX_RETRIES: usize = 3;
const LOWEST_PRICE: i128 = i64::MIN as i128;

/// An intermediary, and a summary of its open outside purchases.
pub(super) struct Trader {
    pub(super) asset: u32,
    /// Its number among the intermediaries.
    number: u32,
    /// The purchases' prices, ascending and distinct.
    prices: Vec<i64>,
    /// Whether it owns a buying pool with a fixed key.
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

    /// Returns the band of a sale's price; `None` if the sale takes no part in resale, or is cheaper than
    /// every purchase.
    fn band(&self, market: &Market<'_, '_>, sale: u32) -> Option<Band> {
        let sale_price = resale_price(market, sale, Side::Seller)?;
        let above = self
            .prices
            .partition_point(|price| i128::from(*price) <= sale_price);
        Some(Band {
            limit: self.prices[above.checked_sub(1)?].into(),
            next: self.prices.get(above).map_or(UNLIMITED, |price| (*price).into()),
        })
    }
}

/// The sale prices from `limit` up to but excluding `next`. They all cover the purchases priced up to
/// `limit`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Band {
    limit: i128,
    next: i128,
}

/// What a batch found out about the purchases that its band covers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Supply {
    /// They may have more for later sales.
    Remaining,
    /// All were taken, and nothing of it was left.
    Exhausted,
}

/// Returns the price of a contract that can take part in this side's resale.
fn resale_price(market: &Market<'_, '_>, contract: u32, side: Side) -> Option<i128> {
    (market.relation(contract, side) == Relation::Outside).then(|| market.trade(contract).terms.price.into())
}

/// Serves a trader's unmet sales from its unmet purchases.
pub(super) fn resell(market: &mut Market<'_, '_>, open: &mut OpenContracts, trader: &Trader) {
    let mut sales = open.cursor(trader.number, List::Sales);
    let purchases = open.cursor(trader.number, List::OutsidePurchases);
    // Purchases priced below `floor` are exhausted.
    let mut floor = LOWEST_PRICE;
    // No purchase below `cheapest` is unmet. This only serves to skip sales faster.
    let mut cheapest = LOWEST_PRICE;
    let mut singles_buffer = Vec::new();

    // A sale's key is its negated price, so the bound skips the sales that are cheaper than every useful
    // purchase.
    while let Some(sale) = open.next(market, &mut sales, -floor.max(cheapest)) {
        let mut has_run = false;
        if let Some(pool) = market.pool(sale, Side::Seller) {
            open.skip_pool(&mut sales, &pool);

            // A pool forms one batch for each band of its prices, lowest first.
            let mut bands = BTreeSet::new();
            bands.extend(pool.iter().filter_map(|sale| trader.band(market, *sale)));
            for band in bands {
                if band.limit >= floor
                    && let Some(batch) = Batch::new(market, open, trader, band)
                    && let Some(supply) = batch.run_pool(&pool)
                {
                    has_run = true;
                    if supply == Supply::Exhausted {
                        floor = band.next;
                    }
                }
            }
        } else if let Some(band) = trader.band(market, sale)
            && let Some(batch) = Batch::new(market, open, trader, band)
        {
            has_run = true;
            if batch.run_singles(sale, &mut sales, &mut singles_buffer) == Supply::Exhausted {
                floor = band.next;
            }
        }

        // A batch's bookings may have made a purchase unmet again, which the index shows only after the next
        // search.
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
    /// The energy that it has bought so far, and how much it may buy in all.
    taken: i128,
    max_energy: i128,
    /// Whether it has looked for another purchase and found none.
    is_at_end: bool,
}

/// Sales of one band that are served together, with the purchases that they draw on.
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
            max_energy: UNLIMITED,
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

    /// Returns what the customers lack, each up to the room of the unmet sales to it that pay the band's
    /// limit.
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

    /// Serves `first` and the sales of the same band that follow it, none of them in a pool of the trader's.
    /// `sales` is scratch space.
    fn run_singles(mut self, first: u32, following: &mut Cursor, sales: &mut Vec<u32>) -> Supply {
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

        self.buy_what_was_sold(first, |batch| sales.iter().for_each(|sale| batch.sell(*sale)))
    }

    /// Returns the next unmet sale if it belongs to this batch. Only then does the cursor move.
    fn next_single(&mut self, following: &mut Cursor) -> Option<u32> {
        let mut ahead = following.clone();
        let sale = self.open.next(self.market, &mut ahead, -LOWEST_PRICE)?;
        let price = resale_price(self.market, sale, Side::Seller)?;

        let is_in_band = (self.band.limit..self.band.next).contains(&price);
        if !is_in_band || self.market.pool(sale, Side::Seller).is_some() {
            return None;
        }
        *following = ahead;
        Some(sale)
    }

    /// Borrows what a sale needs, and serves it.
    fn sell(&mut self, sale: u32) {
        let room = self.market.room(sale);
        let need = self.market.available(sale, Side::Buyer).min(room);
        self.borrow(sale, need);
        self.market.deliver_matched(sale, room);
    }

    /// Serves the pool's buyers who pay at least the limit. Returns `None` if none of their contracts is
    /// unmet.
    fn run_pool(mut self, pool: &[u32]) -> Option<Supply> {
        let limit = self.band.limit;
        let pays = |market: &Market<'_, '_>, sale: u32| {
            resale_price(market, sale, Side::Seller).is_some_and(|price| price >= limit)
        };
        let first = pool
            .iter()
            .copied()
            .find(|sale| pays(self.market, *sale) && self.market.is_unmet(*sale, Side::Seller))?;

        // A fixed share grows with all that the pool has, so such a pool borrows everything.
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
            batch.market.serve_pool(pool, pays, FixedParts::Discard);
        };
        sell(&mut self);
        Some(self.buy_what_was_sold(first, sell))
    }

    /// Takes from the purchases until the supply for a sale covers `need`, or they run out.
    fn borrow(&mut self, sale: u32, need: i128) {
        while self.market.available(sale, Side::Seller) < need && self.take_next() {}
    }

    /// Whether the purchases have run out, and no supply is left for the batch's first sale.
    fn is_exhausted(&mut self, first: u32) -> bool {
        self.pass.is_at_end && self.market.available(first, Side::Seller) == 0
    }

    /// Replaces what was borrowed by purchases of what was used. Returns the state of the purchases after the
    /// first attempt.
    fn buy_what_was_sold(mut self, first: u32, sell_again: impl Fn(&mut Self)) -> Supply {
        let supply = if self.is_exhausted(first) {
            Supply::Exhausted
        } else {
            Supply::Remaining
        };
        let trader = self.trader.asset;

        for retries_left in (0..=MAX_RETRIES).rev() {
            let used = self.used(first);
            if used == self.pass.taken {
                break;
            }

            // Too much was borrowed. Keep the sales, reverse the purchases, and buy only what was used.
            self.market.undo(self.start, |trade| trade.buyer == trader);
            self.restart(used);
            while self.take_next() {}
            if self.pass.taken == used {
                break;
            }

            // A `load_min` refused the smaller amount, so the sales aren't covered. Reverse them too, and
            // sell only what could be bought.
            self.market.undo(self.start, |_| true);
            if retries_left > 0 {
                self.restart(self.pass.taken);
                sell_again(&mut self);
            }
        }
        supply
    }

    /// Returns how much of what was taken the sales have used.
    fn used(&mut self, first: u32) -> i128 {
        let has_sold = self.market.bookings[self.start..]
            .iter()
            .any(|booking| self.market.trade(booking.contract).seller == self.trader.asset);
        if !has_sold {
            return 0;
        }
        (self.pass.taken - self.market.available(first, Side::Seller)).max(0)
    }

    /// Starts a new pass at the first purchase.
    fn restart(&mut self, max_energy: i128) {
        self.pass = Pass {
            cursor: self.purchases.clone(),
            taken: 0,
            max_energy,
            is_at_end: false,
        };
    }

    /// Takes all that the pass allows from the next purchase or buying pool. Returns false if the pass is
    /// over.
    fn take_next(&mut self) -> bool {
        let market = &mut *self.market;
        let pass = &mut self.pass;
        let limit = self.band.limit;
        let max_energy = pass.max_energy - pass.taken;
        if max_energy == 0 || pass.is_at_end {
            return false;
        }

        let Some(purchase) = self.open.next(market, &mut pass.cursor, limit) else {
            pass.is_at_end = true;
            return false;
        };
        let Some(pool) = market.pool(purchase, Side::Buyer) else {
            pass.taken += market.deliver_supply(purchase, market.room(purchase).min(max_energy));
            return true;
        };

        // A buying pool is taken as a whole, and divided by what its sellers offer within the price limit.
        self.open.skip_pool(&mut pass.cursor, &pool);
        let mut offers = market.pool_rooms(&pool, (self.demand - pass.taken).max(0), FixedParts::Discard);
        for (purchase, offer) in pool.iter().zip(&mut offers) {
            *offer = match resale_price(market, *purchase, Side::Buyer) {
                Some(price) if price <= limit => market.available(*purchase, Side::Seller).min(*offer),
                _ => 0,
            };
        }
        pass.taken += market.divide(&pool, max_energy, offers, Market::deliver_supply);
        true
    }
}
