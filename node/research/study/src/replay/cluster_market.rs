//! A variant's auction as a market that the cluster clears: its terms, the members' orders, and the study's
//! fills for comparison.

use std::collections::BTreeMap;

use market::auction::{Auction, Order, Pricing, Side};
use serde_json::{Value, json};

use super::Replay;
use crate::CommunityError;
use crate::input::community::rate::Rate;
use crate::input::quantity::Price;
use crate::input::tariff::Curve;

/// The ledger's limits on a member's orders for one epoch: their number, their energy, and that energy times
/// any price.
const MAX_ORDERS: usize = 1_000;
const MAX_ENERGY: i64 = 10_000_000_000;
const MAX_VALUE: i64 = 10_000_000_000_000_000;

impl Replay {
    /// Returns the asset that has a member's values and orders in a replay
    /// [with the cluster's market](Self::with_cluster_market).
    pub fn member_asset(&self, member: usize) -> String {
        let [drawn, ..] = self.layout.meters(member);
        drawn
    }

    pub(super) fn pricing(&self) -> Result<Pricing, String> {
        let market = self.community().market.as_ref();
        let missing = "the variant has no auction; choose a `variant` with a [market]";
        Ok(market.ok_or(missing)?.pricing())
    }

    fn orders_of(&self, epoch: u64, member: usize) -> impl Iterator<Item = &Order> {
        let book = self.books[self.index(epoch)].iter();
        book.filter(move |order| order.member as usize == member && order.energy > 0)
    }

    /// Returns a member's orders in the study, as `market.setOrders` takes them.
    pub fn orders(&self, epoch: u64, member: usize) -> Vec<Value> {
        let order = |order: &Order| {
            let side = if order.side == Side::Bid { "bid" } else { "offer" };
            json!({"side": side, "energy": order.energy, "price": order.price})
        };
        self.orders_of(epoch, member).map(order).collect()
    }

    /// Returns, by member, the watt-hours that it buys in the study's auction and what it pays. A sale has
    /// negative energy.
    pub fn fills_in_study(&self, epoch: u64) -> Result<Vec<(i64, i64)>, String> {
        let book = &self.books[self.index(epoch)];
        let mut auction = Auction::default();
        let clearing = auction.clear(book, self.pricing()?, epoch);
        let clearing = clearing.map_err(|error| error.to_string())?;
        let mut fills = vec![(0, 0); self.community().member.len()];
        for ((order, fill), payment) in book.iter().zip(clearing.fills).zip(clearing.payments) {
            let (energy, paid) = &mut fills[order.member as usize];
            *energy += if order.side == Side::Bid { *fill } else { -fill };
            *paid += payment;
        }
        Ok(fills)
    }

    /// Returns the lowest and the highest price at which the study would settle any member's imbalance. They
    /// are those of the study's whole period, so that no epoch of a replay depends on when the replay begins
    /// or ends.
    pub(super) fn imbalance_prices(&self) -> Result<(i64, i64), CommunityError> {
        let curve = |rate: &Option<Rate<Price>>| {
            let curve = rate
                .as_ref()
                .map(|rate| Curve::new(rate, |price| price.0, &self.study.values));
            curve.transpose()
        };
        let table = self.market.prices();
        let mut lowest = i64::MAX;
        let mut highest = i64::MIN;
        // Members with the same tariff have the same prices, so one of them is enough.
        for (tariff, member) in table
            .tariff_of
            .iter()
            .copied()
            .zip(0..)
            .collect::<BTreeMap<usize, usize>>()
        {
            let tariff = &self.community().tariffs[tariff];
            let buy = curve(&tariff.imbalance_buy)?;
            let sell = curve(&tariff.imbalance_sell)?;
            for epoch in self.study.values.epochs() {
                let prices = table.of_member(member, epoch);
                let gross = table.gross(member, epoch);
                let premium = buy
                    .as_ref()
                    .map_or(0, |buy| gross.of(buy.at(epoch)) - prices.energy);
                highest = highest.max(prices.buy + premium);
                lowest = lowest.min(sell.as_ref().map_or(prices.sell, |sell| sell.at(epoch)));
            }
        }
        Ok((lowest, highest))
    }

    /// Returns the parameters of `market.open`, except for the id, the gate and the horizon. Fails if the
    /// cluster can't hold the variant's auction, or would refuse one of its orders.
    pub fn market_terms(&self) -> Result<Value, String> {
        let (kind, price_rule, k) = match self.pricing()? {
            Pricing::Uniform { k } => ("uniform", "range", k),
            Pricing::LastPair { k } => ("uniform", "last-pair", k),
            Pricing::PayAsBid => ("pay-as-bid", "range", 0),
        };
        if self.community().sharing.is_some() {
            return Err("a cluster shares before it backs fills, which leaves nothing to trade; set `sharing = false` in the variant".into());
        }
        let (lowest, highest) = self.imbalance_prices().map_err(|error| error.to_string())?;
        let max_energy = MAX_ENERGY.min(MAX_VALUE / lowest.abs().max(highest.abs()).max(1));
        let decimal = |millionths: i64| millionths as f64 / 1e6;
        let limits = format!(
            "prices must be within the imbalance prices, {} to {} per kWh; widen the tariff's `imbalance_sell` and `imbalance_buy`",
            decimal(lowest),
            decimal(highest)
        );
        if lowest > highest {
            return Err(limits);
        }
        for epoch in self.epochs() {
            for (index, member) in self.community().member.iter().enumerate() {
                let orders = || self.orders_of(epoch, index);
                let whose = || format!("the orders of {:?} for {}", member.name, self.study.moment(epoch));
                if let Some(order) = orders().find(|order| !(lowest..=highest).contains(&order.price)) {
                    return Err(format!(
                        "{} have the price {}, but {limits}",
                        whose(),
                        decimal(order.price)
                    ));
                }
                if orders().count() > MAX_ORDERS
                    || orders().map(|order| order.energy).sum::<i64>() > max_energy
                {
                    return Err(format!(
                        "{} are too large; expected up to {MAX_ORDERS} orders and {max_energy} Wh",
                        whose()
                    ));
                }
            }
        }
        Ok(json!({
            "kind": kind, "price_rule": price_rule, "k": decimal(k.into()), "max_energy": max_energy,
            "imbalance_sell": lowest, "min_price": lowest, "max_price": highest, "imbalance_buy": highest,
        }))
    }
}
