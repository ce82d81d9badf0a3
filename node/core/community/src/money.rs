//! The arithmetic of prices, VAT and fees, which studies and billing runs have in common.

use std::ops::Range;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

/// 100 %, in millionths.
pub const WHOLE: i64 = 1_000_000;
/// In millionths of the currency.
pub const CENT: i64 = 10_000;

/// Divides by a positive number, rounding halves away from zero.
pub(crate) fn divide(amount: i128, divisor: i128) -> i128 {
    (amount.abs() + divisor / 2) / divisor * amount.signum()
}

/// Returns the value of some energy, rounded as the ledger rounds a contract's: halves away from zero. An
/// overflow gives `i64::MAX`.
#[inline]
pub fn cost(watt_hours: i64, price: i64) -> i64 {
    match watt_hours.checked_mul(price) {
        Some(product @ 0..) => ((product.unsigned_abs() + 500) / 1_000).cast_signed(),
        Some(product) => -((product.unsigned_abs() + 500) / 1_000).cast_signed(),
        None => large_cost(watt_hours, price),
    }
}

#[cold]
fn large_cost(watt_hours: i64, price: i64) -> i64 {
    i64::try_from(divide(i128::from(watt_hours) * i128::from(price), 1_000)).unwrap_or(i64::MAX)
}

/// Multiplies an amount by a factor in millionths, rounding halves away from zero. Saturates.
#[inline]
pub fn scale(amount: i64, factor: i64) -> i64 {
    if factor == WHOLE {
        return amount;
    }
    let scaled = divide(i128::from(amount) * i128::from(factor), WHOLE.into());
    scaled.clamp((-i64::MAX).into(), i64::MAX.into()) as i64
}

/// Returns `amount × part / whole`, rounded towards zero.
pub fn part_of(amount: i64, part: i64, whole: i64) -> i64 {
    i64::try_from(i128::from(amount) * i128::from(part) / i128::from(whole)).unwrap_or(i64::MAX)
}

/// Divides an amount by weights whose sum is positive. Each part is the difference of two running totals, so
/// they add up exactly.
pub fn split(amount: i64, weights: &[i64]) -> impl Iterator<Item = i64> {
    let whole: i64 = weights.iter().sum();
    let mut weight_so_far = 0;
    let mut amount_so_far = 0;
    weights.iter().map(move |weight| {
        weight_so_far += weight;
        let part = part_of(amount, weight_so_far, whole) - amount_so_far;
        amount_so_far += part;
        part
    })
}

/// Returns the part of a monthly fee that falls on one of the epochs of a `day`. The parts of a month add up
/// to the fee.
pub fn part_of_month(fee: i64, date: Date, day: &Range<u64>, epoch: u64) -> i64 {
    // As in `split`, a part is the difference of two running totals: first of days, then of the day's epochs.
    let part = |amount: i128, index: i128, count: i128| amount * (index + 1) / count - amount * index / count;
    let daily = part(
        fee.into(),
        i128::from(date.day() - 1),
        date.days_in_month().into(),
    );
    let count = day.end.saturating_sub(day.start).max(1);
    let index = epoch.saturating_sub(day.start);
    i64::try_from(part(daily, index.into(), count.into())).unwrap_or(fee)
}

/// A tariff's prices in a quarter-hour. VAT is included where it is due.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Prices {
    /// From the supplier, the grid's fees included.
    pub buy: i64,
    /// What the supplier pays.
    pub sell: i64,
    /// The supplier's part of `buy`.
    pub energy: i64,
    /// The same without VAT.
    pub net_energy: i64,
    /// The grid's fees on energy of other members.
    pub within: i64,
}

impl Prices {
    /// Takes a tariff's net prices, and 1 plus its VAT rate.
    #[inline]
    pub fn new([buy, sell, grid, grid_community]: [i64; 4], gross: i64) -> Self {
        Self {
            buy: scale(buy + grid, gross),
            sell,
            energy: scale(buy, gross),
            net_energy: buy,
            within: scale(grid_community, gross),
        }
    }
}

/// A rule that sets the price of shared energy in each quarter-hour, from the buyer's tariff.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PriceRule {
    /// The mean of the supplier's two prices.
    MidMarket,
    /// Between the two, and higher when energy is scarce.
    SupplyDemand,
    /// Shared energy is free.
    BillSharing,
    /// `buy` when the members need more than they offer, else `sell`.
    Marginal,
}

impl PriceRule {
    /// Returns the price for a supply of `offered` and a demand of `needed` watt-hours.
    #[inline]
    pub fn price(self, offered: i64, needed: i64, buy: i64, sell: i64) -> i64 {
        match self {
            Self::MidMarket => (buy + sell) / 2,
            Self::BillSharing => 0,
            Self::Marginal if needed > offered => buy,
            Self::Marginal => sell,
            // The formula has a pole where `sell` is negative.
            Self::SupplyDemand if offered >= needed || buy <= sell || sell <= 0 => sell,
            Self::SupplyDemand => {
                let [offered, needed, buy, sell] = [offered, needed, buy, sell].map(i128::from);
                let divisor = (buy - sell) * offered + sell * needed;
                i64::try_from(sell * buy * needed / divisor).unwrap_or(i64::MAX)
            }
        }
    }
}

/// A member's trades with other members in one quarter-hour.
#[derive(Clone, Copy, Debug, Default)]
pub struct Position {
    /// Watt-hours.
    pub bought: i64,
    /// Watt-hours.
    pub sold: i64,
    /// What the member owes for them.
    pub amount: i128,
    /// The part of `bought` that has its own grid fee.
    fee_paid: i64,
}

impl Position {
    /// Books a purchase and returns its net value. `gross` is 1 plus the VAT rate on it.
    pub fn buy(&mut self, energy: i64, price: i64, gross: i64) -> i64 {
        let net = cost(energy, price);
        self.bought += energy;
        self.amount += i128::from(scale(net, gross));
        net
    }

    /// Books a sale.
    pub fn sell(&mut self, energy: i64, value: i64) {
        self.sold += energy;
        self.amount -= i128::from(value);
    }

    /// Charges a net grid fee on bought energy, instead of the tariff's.
    pub fn pay_grid_fee(&mut self, energy: i64, fee: i64, gross: i64) {
        self.fee_paid += energy;
        self.amount += i128::from(cost(energy, scale(fee, gross)));
    }

    /// Returns what the supplier delivers and what it takes, if the meters show a net draw of `need`.
    pub fn grid(&self, need: i64) -> (i64, i64) {
        let rest = need - self.bought + self.sold;
        (rest.max(0), (-rest).max(0))
    }

    /// Returns what the member owes to other members, the supplier and the grid operator together.
    pub fn total(&self, need: i64, prices: &Prices) -> i128 {
        let (from_grid, to_grid) = self.grid(need);
        let value = |energy, price| i128::from(cost(energy, price));
        self.amount + value(from_grid, prices.buy) - value(to_grid, prices.sell)
            + value(self.bought - self.fee_paid, prices.within)
    }
}
