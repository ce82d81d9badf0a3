//! The double auction: clears one order book, at a uniform price or pay-as-bid.
//!
//! The volume is the most that can be traded at one price. Each side is filled best price first. Orders at
//! the last price share what is left in proportion to their energy, by [`apportion`] in the order of the
//! book. The book is never sorted, so the time is linear.

use std::fmt;
use std::hint::select_unpredictable;

use crate::apportion::apportion;

/// The most orders in a book. Members are numbered below it, too.
pub const MAX_ORDERS: usize = 1_000_000;
/// The most watt-hours in an order.
pub const MAX_ENERGY: i64 = 1_000_000_000_000;
/// The largest magnitude of a price.
pub const MAX_PRICE: i64 = 1_000_000_000_000_000;
/// The limit of volume × largest price, which keeps all sums of payments within `i64`.
const MAX_VALUE: i128 = 1_000 * 1_000_000_000_000_000_000;
const MILLION: u32 = 1_000_000;
/// Each round of the selection splits the price range into 2 to this power buckets.
const BUCKET_BITS: u32 = 6;

/// Whether an order buys or sells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// Buys at its price or less.
    Bid,
    /// Sells at its price or more.
    Offer,
}

/// A limit order. A member may have several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Order {
    /// Who places it.
    pub member: u32,
    /// Bid or offer.
    pub side: Side,
    /// Watt-hours. An order of 0 has no effect.
    pub energy: i64,
    /// The limit price, which may be negative.
    pub price: i64,
}

/// What served orders pay. Each payment is rounded to a millionth, halves away from zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pricing {
    /// One price for all. The buyers' payments are apportioned among the sellers, so money adds up to zero.
    Uniform {
        /// Where the price lies among those that clear the book: 0 is the lowest, 1,000,000 the highest.
        k: u32,
    },
    /// Buyers pay their bids and sellers get their offers. The market keeps the difference.
    PayAsBid,
    /// Like `Uniform`, but unfilled orders don't bound the price.
    LastPair {
        /// Where the price lies: 0 is the highest filled offer, 1,000,000 the lowest filled bid.
        k: u32,
    },
}

/// A cleared book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clearing<'a> {
    /// Watt-hours traded.
    pub volume: i64,
    /// The uniform price, or for pay-as-bid the buyers' mean price weighted by energy, rounded down. `None`
    /// without trade.
    pub price: Option<i64>,
    /// The sum of `payments`, 0 at a uniform price. Where bids equal offers, rounding can make it slightly
    /// negative.
    pub surplus: i64,
    /// Watt-hours bought or sold, by order.
    pub fills: &'a [i64],
    /// Millionths of the currency paid, by order; negative if received.
    pub payments: &'a [i64],
}

/// Why a book was refused. Orders are given by their index in the book, so that the caller can name file and
/// line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// A member would trade with itself: its bid is at or above its offer.
    SelfCrossing {
        /// The member's highest bid.
        bid: usize,
        /// The first offer that the bid crosses.
        offer: usize,
    },
    /// The order's energy is negative or above [`MAX_ENERGY`].
    Energy(usize),
    /// The order's price is beyond [`MAX_PRICE`].
    Price(usize),
    /// The order's member is not below [`MAX_ORDERS`].
    Member(usize),
    /// The book has more than [`MAX_ORDERS`] orders.
    TooManyOrders,
    /// The payments might not fit in 64 bits.
    TooMuchMoney,
    /// `k` is above 100 %.
    K,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SelfCrossing { .. } => {
                "a member's bid crosses its own offer; its bids must be below all its offers"
            }
            Self::Energy(_) => "an order's energy is out of range; expected 0 to 1 TWh",
            Self::Price(_) => "an order's price is out of range; expected -10^9 to 10^9 per kWh",
            Self::Member(_) => "too many members; an auction takes at most 1,000,000",
            Self::TooManyOrders => "too many orders; a book takes at most 1,000,000",
            Self::TooMuchMoney => {
                "the volume at the book's largest price is worth more than 10^12; check the units"
            }
            Self::K => "k is out of range; expected 0 % to 100 %",
        })
    }
}

impl std::error::Error for Error {}

/// Clears books. It keeps only buffers, so a result doesn't depend on earlier books.
#[derive(Clone, Debug, Default)]
pub struct Auction {
    fills: Vec<i64>,
    payments: Vec<i64>,
    /// Price and energy of the orders that the selection has not ruled out.
    candidates: Vec<(i64, i64)>,
    /// By member.
    highest_bid: Vec<Option<usize>>,
    /// The orders among which an amount is apportioned, their weights and their parts.
    chosen: Vec<usize>,
    weights: Vec<i64>,
    parts: Vec<i64>,
}

/// What one pass over a valid book finds.
struct Summary {
    demand: i64,
    supply: i64,
    lowest: i64,
    highest: i64,
    /// Members strictly ascend, so none has two orders.
    ascending: bool,
}

impl Auction {
    /// Clears a book. `epoch` rotates the ties in rounding.
    ///
    /// # Errors
    /// If a member's orders cross each other or a number is out of range.
    pub fn clear(&mut self, book: &[Order], pricing: Pricing, epoch: u64) -> Result<Clearing<'_>, Error> {
        if matches!(pricing, Pricing::Uniform { k } | Pricing::LastPair { k } if k > MILLION) {
            return Err(Error::K);
        }
        let summary = Summary::of(book)?;
        if !summary.ascending {
            self.check_self_crossing(book)?;
        }
        for buffer in [&mut self.fills, &mut self.payments] {
            buffer.clear();
            buffer.resize(book.len(), 0);
        }
        let mut volume = 0;
        if summary.demand > 0 && summary.supply > 0 {
            let marginal = self.marginal_price(book, &summary);
            volume = self.fill(book, marginal, epoch);
        }
        if i128::from(volume) * i128::from(summary.highest.max(-summary.lowest)) > MAX_VALUE {
            return Err(Error::TooMuchMoney);
        }
        let price = (volume > 0).then(|| match pricing {
            Pricing::Uniform { k } => self.pay_uniform(book, k, true, epoch),
            Pricing::LastPair { k } => self.pay_uniform(book, k, false, epoch),
            Pricing::PayAsBid => self.pay_as_bid(book, volume),
        });
        Ok(Clearing {
            volume,
            price,
            surplus: self.payments.iter().sum(),
            fills: &self.fills,
            payments: &self.payments,
        })
    }

    fn check_self_crossing(&mut self, book: &[Order]) -> Result<(), Error> {
        for order in book {
            let member = order.member as usize;
            if member >= self.highest_bid.len() {
                self.highest_bid.resize(member + 1, None);
            }
            self.highest_bid[member] = None;
        }
        let orders = |side| {
            book.iter()
                .enumerate()
                .filter(move |(_, order)| order.side == side && order.energy > 0)
        };
        for (index, bid) in orders(Side::Bid) {
            let highest = &mut self.highest_bid[bid.member as usize];
            if highest.is_none_or(|other| book[other].price < bid.price) {
                *highest = Some(index);
            }
        }
        for (offer, order) in orders(Side::Offer) {
            if let Some(bid) = self.highest_bid[order.member as usize]
                && book[bid].price >= order.price
            {
                return Err(Error::SelfCrossing { bid, offer });
            }
        }
        Ok(())
    }

    /// Returns the lowest price p at which the supply at ≤ p covers the demand at > p. The volume is largest
    /// there: orders that are better than p are served in full, and worse ones not at all.
    ///
    /// Adding the demand at ≤ p to both sides shows that p is a weighted quantile of all orders: the lowest
    /// price up to which their energy reaches the total demand. Radix selection finds it in at most nine
    /// rounds, and usually in one for a few distinct prices.
    fn marginal_price(&mut self, book: &[Order], summary: &Summary) -> i64 {
        self.candidates.clear();
        self.candidates
            .extend(book.iter().map(|order| (order.price, order.energy)));
        let mut lowest = summary.lowest;
        let mut highest = summary.highest;
        let mut rank = summary.demand;
        while lowest < highest {
            let shift = ((highest - lowest).ilog2() + 1).saturating_sub(BUCKET_BITS);
            let bucket_of = move |price: i64| (price.abs_diff(lowest) >> shift) as usize;
            let mut buckets = [0; 1 << BUCKET_BITS];
            for (price, energy) in &self.candidates {
                buckets[bucket_of(*price)] += energy;
            }
            let mut bucket = 0;
            while buckets[bucket] < rank {
                rank -= buckets[bucket];
                bucket += 1;
            }
            let mut kept = 0;
            for index in 0..self.candidates.len() {
                let candidate = self.candidates[index];
                self.candidates[kept] = candidate;
                kept += usize::from(bucket_of(candidate.0) == bucket);
            }
            self.candidates.truncate(kept);
            lowest = MAX_PRICE;
            highest = -MAX_PRICE;
            for (price, _) in &self.candidates {
                lowest = lowest.min(*price);
                highest = highest.max(*price);
            }
        }
        lowest
    }

    /// Sets the fills and returns the volume.
    fn fill(&mut self, book: &[Order], marginal: i64, epoch: u64) -> i64 {
        let mut demand = 0;
        let mut both = 0;
        for (order, fill) in book.iter().zip(&mut self.fills) {
            let is_bid = order.side == Side::Bid;
            let margin = select_unpredictable(is_bid, order.price - marginal, marginal - order.price);
            *fill = select_unpredictable(margin >= 0, order.energy, 0);
            demand += select_unpredictable(is_bid, *fill, 0);
            both += *fill;
        }
        let supply = both - demand;
        if demand != supply {
            // The longer side is cut back at the marginal price.
            let longer = if demand > supply { Side::Bid } else { Side::Offer };
            self.choose(book, |order, fill| {
                (order.side == longer) & (order.price == marginal) & (fill > 0)
            });
            let left = self.weights.iter().sum::<i64>() - (demand - supply).abs();
            apportion(left, &self.weights, epoch, &mut self.parts);
            for (index, part) in self.chosen.iter().zip(&self.parts) {
                self.fills[*index] = *part;
            }
        }
        demand.min(supply)
    }

    /// Sets the payments and returns the price.
    fn pay_uniform(&mut self, book: &[Order], k: u32, counts_unfilled: bool, epoch: u64) -> i64 {
        let mut low = -MAX_PRICE;
        let mut high = MAX_PRICE;
        for (order, fill) in book.iter().zip(&self.fills) {
            let is_bid = order.side == Side::Bid;
            let served = *fill > 0;
            let short = counts_unfilled & (*fill < order.energy);
            let is_floor = select_unpredictable(is_bid, short, served);
            let is_ceiling = select_unpredictable(is_bid, served, short);
            low = low.max(select_unpredictable(is_floor, order.price, -MAX_PRICE));
            high = high.min(select_unpredictable(is_ceiling, order.price, MAX_PRICE));
        }
        let price = low + (i128::from(high - low) * i128::from(k) / i128::from(MILLION)) as i64;
        let mut paid = 0;
        for ((order, fill), payment) in book.iter().zip(&self.fills).zip(&mut self.payments) {
            *payment = value(select_unpredictable(order.side == Side::Bid, *fill, 0), price);
            paid += *payment;
        }
        self.choose(book, |order, fill| (order.side == Side::Offer) & (fill > 0));
        apportion(paid.abs(), &self.weights, epoch, &mut self.parts);
        for (index, part) in self.chosen.iter().zip(&self.parts) {
            self.payments[*index] = -paid.signum() * part;
        }
        price
    }

    /// Sets the payments and returns the buyers' mean price.
    fn pay_as_bid(&mut self, book: &[Order], volume: i64) -> i64 {
        let mut bids = 0;
        for ((order, fill), payment) in book.iter().zip(&self.fills).zip(&mut self.payments) {
            let is_bid = order.side == Side::Bid;
            *payment = value(*fill, select_unpredictable(is_bid, order.price, -order.price));
            bids += i128::from(select_unpredictable(is_bid, *fill, 0)) * i128::from(order.price);
        }
        bids.div_euclid(volume.into()) as i64
    }

    /// Lists the orders that pass a test of order and fill, with their fills as weights.
    fn choose(&mut self, book: &[Order], test: impl Fn(&Order, i64) -> bool) {
        self.chosen.resize(book.len(), 0);
        let mut count = 0;
        for (index, (order, fill)) in book.iter().zip(&self.fills).enumerate() {
            self.chosen[count] = index;
            count += usize::from(test(order, *fill));
        }
        self.chosen.truncate(count);
        self.weights.clear();
        self.weights
            .extend(self.chosen.iter().map(|index| self.fills[*index]));
    }
}

impl Summary {
    fn of(book: &[Order]) -> Result<Self, Error> {
        if book.len() > MAX_ORDERS {
            return Err(Error::TooManyOrders);
        }
        let mut demand = 0;
        let mut both = 0;
        let mut lowest = MAX_PRICE;
        let mut highest = -MAX_PRICE;
        let mut ascending = true;
        let mut next = 0;
        for (index, order) in book.iter().enumerate() {
            if !(0..=MAX_ENERGY).contains(&order.energy) {
                return Err(Error::Energy(index));
            }
            if !(-MAX_PRICE..=MAX_PRICE).contains(&order.price) {
                return Err(Error::Price(index));
            }
            if order.member as usize >= MAX_ORDERS {
                return Err(Error::Member(index));
            }
            demand += select_unpredictable(order.side == Side::Bid, order.energy, 0);
            both += order.energy;
            lowest = lowest.min(order.price);
            highest = highest.max(order.price);
            ascending &= order.member >= next;
            next = order.member + 1;
        }
        Ok(Self {
            demand,
            supply: both - demand,
            lowest,
            highest,
            ascending,
        })
    }
}

/// Millionths of the currency for some energy, halves away from zero. The product is within [`MAX_VALUE`].
fn value(energy: i64, price: i64) -> i64 {
    let magnitude = match energy.checked_mul(price.abs()) {
        Some(product) => ((product.unsigned_abs() + 500) / 1_000).cast_signed(),
        None => ((i128::from(energy) * i128::from(price.abs()) + 500) / 1_000) as i64,
    };
    magnitude * price.signum()
}
