//! Generated order books, and their results by a computation that shares nothing with the nodes' auction.

use std::cmp::Reverse;

use serde_json::{Value, json};

use crate::cli::Failure;
use crate::cli::bench::population::mixed;

pub(super) const MARKET: &str = "market";

pub(super) fn member_id(member: u64) -> String {
    format!("member-{member}")
}

/// The market's books. Even members bid, and odd ones offer.
pub(super) struct Books {
    pub(super) members: u64,
    pub(super) orders_each: u64,
}

impl Books {
    /// A member's orders, as price and energy. Offers are from 5 to 25 ct, and bids from 15 to 35.
    fn orders(&self, member: u64, epoch: u64) -> Vec<(u64, u64)> {
        let seed = mixed(mixed(epoch) ^ member);
        let lowest = if member.is_multiple_of(2) { 150_000 } else { 50_000 };
        let random = (0..self.orders_each).map(|order| mixed(seed ^ order));
        random
            .map(|bits| (lowest + bits % 200_000, 1 + (bits >> 32) % 1_000))
            .collect()
    }

    /// The items of `market.setOrdersMany`.
    pub(super) fn lists(&self, epoch: u64) -> impl Iterator<Item = Value> {
        (0..self.members).map(move |member| {
            let side = if member.is_multiple_of(2) { "bid" } else { "offer" };
            let order = |(price, energy): (u64, u64)| json!({"side": side, "price": price, "energy": energy});
            let orders: Value = self.orders(member, epoch).into_iter().map(order).collect();
            json!({"marketId": MARKET, "assetId": member_id(member), "epoch": epoch, "revision": 1, "orders": orders})
        })
    }

    /// The items of `balancing.setSettlements`, which back every order.
    pub(super) fn values(&self, epoch: u64) -> impl Iterator<Item = Value> {
        (0..self.members).map(move |member| {
            let wh: i64 = self
                .orders(member, epoch)
                .iter()
                .map(|(_, wh)| wh.cast_signed())
                .sum();
            let drawn = if member.is_multiple_of(2) { wh } else { -wh };
            json!({"meterId": member_id(member), "epoch": epoch, "drawn": drawn, "label": "meter"})
        })
    }

    /// Compares a clearing with what the epoch's orders imply.
    pub(super) fn check(&self, epoch: u64, clearing: &Value) -> Result<(), Failure> {
        let side = |first: u64| {
            (first..self.members)
                .step_by(2)
                .flat_map(|member| self.orders(member, epoch))
                .collect()
        };
        let (volume, price) = match_orders(side(0), side(1));
        let expected =
            json!({"epoch": epoch, "volume": volume, "price": price, "surplus": 0, "members": self.members});
        let mut fields = expected.as_object().into_iter().flatten();
        match fields.all(|(name, value)| clearing[name] == *value) {
            true => Ok(()),
            false => Err(Failure::Broken(format!(
                "the book cleared as {clearing}, but its orders imply {expected}"
            ))),
        }
    }
}

/// Matches the best bid with the best offer while they cross. Returns the volume, and the middle of the last pair's prices.
fn match_orders(mut bids: Vec<(u64, u64)>, mut offers: Vec<(u64, u64)>) -> (u64, Option<u64>) {
    bids.sort_unstable();
    offers.sort_unstable_by_key(|offer| Reverse(*offer));
    let (mut volume, mut price) = (0, None);
    while let (Some((bid, wanted)), Some((offer, offered))) = (bids.last_mut(), offers.last_mut())
        && *bid >= *offer
    {
        let energy = u64::min(*wanted, *offered);
        (volume, price) = (volume + energy, Some(u64::midpoint(*bid, *offer)));
        *wanted -= energy;
        *offered -= energy;
        bids.pop_if(|(_, left)| *left == 0);
        offers.pop_if(|(_, left)| *left == 0);
    }
    (volume, price)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matching_stops_at_the_last_pair_that_crosses() {
        let (bids, offers) = (
            vec![(20, 300), (30, 500), (9, 100)],
            vec![(25, 900), (8, 400), (12, 200)],
        );
        assert_eq!(match_orders(bids, offers), (600, Some(16)));
        assert_eq!(match_orders(vec![(9, 100)], vec![(10, 100)]), (0, None));
    }

    #[test]
    fn a_clearing_that_lacks_a_watt_hour_fails_the_check() {
        let books = Books {
            members: 2,
            orders_each: 50,
        };
        let (volume, price) = match_orders(books.orders(0, 7), books.orders(1, 7));
        let clearing =
            |volume: u64| json!({"epoch": 7, "volume": volume, "price": price, "surplus": 0, "members": 2});
        assert_eq!(books.check(7, &clearing(volume)), Ok(()));
        assert!(books.check(7, &clearing(volume - 1)).is_err());
    }
}
