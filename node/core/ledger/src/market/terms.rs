//! A market's terms. A gate can't be refused, so their bounds exclude every book that the auction would
//! reject.

use super::orders::{Fill, MAX_LIST_ORDERS, OrderList, Side};
use super::refusal::MarketRefusal;
use crate::base::canonical::{canonical_struct, string_enum};
use crate::base::units::{Epoch, MAX_FIGURE, Timestamp, round_div};
use allocation::auction::{MAX_PRICE, Pricing};
use serde::{Deserialize, Serialize};

/// The maximum number of a market's members.
pub const MAX_MEMBERS: usize = 100_000;
/// The longest horizon, in epochs.
pub const MAX_HORIZON: u64 = 10_000;
const MAX_ENERGY: i64 = 10_i64.pow(10);
/// The bound on a member's energy times a price. All members together stay within the auction's bound.
const MAX_VALUE: i64 = 10_i64.pow(16);
const MILLION: i64 = 1_000_000;

string_enum!(
    /// What filled orders pay.
    MarketKind: "kind of market" {
        /// One price for all.
        Uniform = "uniform",
        /// Their own limits. The market keeps the difference.
        PayAsBid = "pay-as-bid",
    }
);

string_enum!(
    /// The prices among which `k` chooses a uniform one.
    PriceRule: "price rule" {
        /// Those that clear the book.
        Range = "range",
        /// From the highest filled offer to the lowest filled bid.
        LastPair = "last-pair",
    }
);

/// The terms of an epoch's auction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct MarketTerms {
    pub kind: MarketKind,
    pub price_rule: PriceRule,
    /// 0 takes the lowest of the rule's prices, and 1,000,000 the highest.
    pub k: u32,
    /// How long before its epoch a book closes, in millionths of an epoch.
    pub gate: u64,
    /// How many epochs after the current one take orders.
    pub horizon: u64,
    /// The limit on the sum of an asset's orders.
    pub max_energy: i64,
    pub min_price: i64,
    pub max_price: i64,
    /// The price that a seller pays for energy that it lacked.
    pub imbalance_buy: i64,
    /// The price that a buyer gets for energy that it didn't use.
    pub imbalance_sell: i64,
}

canonical_struct!(MarketTerms {
    kind,
    price_rule,
    k,
    gate,
    horizon,
    max_energy,
    min_price,
    max_price,
    imbalance_buy,
    imbalance_sell
});

impl MarketTerms {
    /// Validates the terms.
    ///
    /// # Errors
    /// Names the first term that is out of range.
    pub fn check(&self) -> Result<(), MarketRefusal> {
        let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        let within = |term: &str, value: i64, min: i64, max: i64| {
            if (min..=max).contains(&value) {
                Ok(())
            } else {
                Err(MarketRefusal::InvalidTerms {
                    term: term.to_owned(),
                    value,
                    min,
                    max,
                })
            }
        };
        within("k", self.k.into(), 0, MILLION)?;
        within("horizon", signed(self.horizon), 1, signed(MAX_HORIZON))?;
        within("gate", signed(self.gate), 0, signed(self.horizon) * MILLION - 1)?;
        within("min_price", self.min_price, -MAX_PRICE, MAX_PRICE)?;
        within("max_price", self.max_price, self.min_price, MAX_PRICE)?;
        within("imbalance_buy", self.imbalance_buy, self.max_price, MAX_PRICE)?;
        within("imbalance_sell", self.imbalance_sell, -MAX_PRICE, self.min_price)?;
        let largest = self.imbalance_buy.max(-self.imbalance_sell).max(1);
        within(
            "max_energy",
            self.max_energy,
            1,
            MAX_ENERGY.min(MAX_VALUE / largest),
        )
    }

    /// Validates a list by itself and against the limits.
    pub(crate) fn check_orders(&self, list: &OrderList) -> Result<(), MarketRefusal> {
        if !(1..=MAX_FIGURE.unsigned_abs()).contains(&list.revision) {
            return Err(MarketRefusal::InvalidRevision {});
        }
        if list.orders.len() > MAX_LIST_ORDERS {
            return Err(MarketRefusal::TooManyOrders {});
        }
        let energies = list.orders.iter().map(|order| order.energy);
        if let Some((order, energy)) = (0..).zip(energies.clone()).find(|(_, energy)| *energy < 1) {
            return Err(MarketRefusal::InvalidEnergy { order, energy });
        }
        let min = self.min_price;
        let max = self.max_price;
        let prices = list.orders.iter().map(|order| order.price);
        if let Some((order, price)) = (0..).zip(prices).find(|(_, price)| !(min..=max).contains(price)) {
            return Err(MarketRefusal::PriceLimit {
                order,
                price,
                min,
                max,
            });
        }
        let energy = energies.fold(0, i64::saturating_add);
        let max = self.max_energy;
        if energy > max {
            return Err(MarketRefusal::EnergyLimit { energy, max });
        }
        let prices = |side: Side| {
            let orders = list.orders.iter().filter(move |order| order.side == side);
            orders.map(|order| order.price)
        };
        match prices(Side::Bid).max().zip(prices(Side::Offer).min()) {
            Some((bid, offer)) if bid >= offer => Err(MarketRefusal::SelfCrossing { bid, offer }),
            _ => Ok(()),
        }
    }

    /// The time from which an epoch's book takes no orders.
    pub fn gate_at(&self, epoch: Epoch, epoch_ms: u64) -> Timestamp {
        let start = u128::from(epoch.get()) * u128::from(epoch_ms);
        let lead = u128::from(self.gate) * u128::from(epoch_ms) / 1_000_000;
        Timestamp::ZERO.plus(u64::try_from(start.saturating_sub(lead)).unwrap_or(u64::MAX))
    }

    /// The unbacked energy of a fill, and the member's payment for it. `None` unless `backed` is a part of
    /// the fill.
    pub fn imbalance(&self, fill: &Fill, backed: i64) -> Option<(i64, i64)> {
        let filled = fill.bought.checked_add(fill.sold)?;
        let energy = (0..=filled).contains(&backed).then(|| filled - backed)?;
        let price = if fill.sold > 0 {
            i128::from(self.imbalance_buy)
        } else {
            -i128::from(self.imbalance_sell)
        };
        let payment = round_div(i128::from(energy) * price, 1_000)?;
        Some((energy, payment.try_into().ok()?))
    }

    pub(super) fn pricing(&self) -> Pricing {
        match (self.kind, self.price_rule) {
            (MarketKind::Uniform, PriceRule::Range) => Pricing::Uniform { k: self.k },
            (MarketKind::Uniform, PriceRule::LastPair) => Pricing::LastPair { k: self.k },
            (MarketKind::PayAsBid, _) => Pricing::PayAsBid,
        }
    }
}
