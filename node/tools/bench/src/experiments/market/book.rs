//! Generated order books, and their results by a computation that shares nothing with the nodes' auction.

use std::cmp::Reverse;

use causes::Failure;
use ledger::market::{Clearing, Side};
use protocol::request::balancing::SetSettlement;
use protocol::request::market::{Order, SetOrders};
use protocol::response::books::market::Summary;

use crate::population::mixed;

pub(super) const MARKET: &str = "market";

pub(super) fn member_id(member: u64) -> String {
    format!("member-{member}")
}

/// The figures of a clearing that follow from its orders.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    epoch: u64,
    volume: i64,
    price: Option<i64>,
    surplus: i64,
    members: u64,
}

impl From<&Summary> for Outcome {
    fn from(listed: &Summary) -> Self {
        Self {
            epoch: listed.epoch,
            volume: listed.volume,
            price: listed.price,
            surplus: listed.surplus,
            members: listed.members.into(),
        }
    }
}

impl From<&Clearing> for Outcome {
    fn from(proved: &Clearing) -> Self {
        Self {
            epoch: proved.epoch.get(),
            volume: proved.volume,
            price: proved.price,
            surplus: proved.surplus,
            members: proved.members.into(),
        }
    }
}

/// The market's books. Even members bid, and odd ones offer.
pub(super) struct Books {
    pub(super) members: u64,
    pub(super) orders_each: u64,
}

impl Books {
    /// A member's orders, as price and energy. Offers are from 5 to 25 ct, and bids from 15 to 35.
    fn orders(&self, member: u64, epoch: u64) -> Vec<(i64, i64)> {
        let seed = mixed(mixed(epoch) ^ member);
        let lowest = if member.is_multiple_of(2) { 150_000 } else { 50_000 };
        let random = (0..self.orders_each).map(|order| mixed(seed ^ order));
        random
            .map(|bits| {
                (
                    lowest + (bits % 200_000).cast_signed(),
                    1 + (bits >> 32).cast_signed() % 1_000,
                )
            })
            .collect()
    }

    /// The items of `market.setOrdersMany`.
    pub(super) fn lists(&self, epoch: u64) -> impl Iterator<Item = SetOrders> {
        (0..self.members).map(move |member| {
            let side = if member.is_multiple_of(2) {
                Side::Bid
            } else {
                Side::Offer
            };
            let order = |(price, energy)| Order { side, energy, price };
            let orders = self.orders(member, epoch).into_iter().map(order).collect();
            SetOrders::new(MARKET, member_id(member), epoch, 1, orders)
        })
    }

    /// The items of `balancing.setSettlements`, which back every order.
    pub(super) fn values(&self, epoch: u64) -> impl Iterator<Item = SetSettlement> {
        (0..self.members).map(move |member| {
            let wh: i64 = self.orders(member, epoch).iter().map(|(_, wh)| wh).sum();
            let drawn = if member.is_multiple_of(2) { wh } else { -wh };
            SetSettlement::new(member_id(member), epoch, drawn, "meter")
        })
    }

    /// Compares a clearing with what the epoch's orders imply.
    pub(super) fn check(&self, epoch: u64, clearing: &Outcome) -> Result<(), Failure> {
        let side = |first: u64| {
            (first..self.members)
                .step_by(2)
                .flat_map(|member| self.orders(member, epoch))
                .collect()
        };
        let (volume, price) = match_orders(side(0), side(1));
        let expected = Outcome {
            epoch,
            volume,
            price,
            surplus: 0,
            members: self.members,
        };
        if *clearing == expected {
            Ok(())
        } else {
            Err(Failure::broken(format!(
                "the book cleared as {clearing:?}, but its orders imply {expected:?}"
            )))
        }
    }
}

/// Matches the best bid with the best offer while they cross. Returns the volume, and the middle of the last
/// pair's prices.
fn match_orders(mut bids: Vec<(i64, i64)>, mut offers: Vec<(i64, i64)>) -> (i64, Option<i64>) {
    bids.sort_unstable();
    offers.sort_unstable_by_key(|offer| Reverse(*offer));
    let mut volume = 0;
    let mut price = None;
    while let (Some((bid, wanted)), Some((offer, offered))) = (bids.last_mut(), offers.last_mut())
        && *bid >= *offer
    {
        let energy = i64::min(*wanted, *offered);
        volume += energy;
        price = Some(i64::midpoint(*bid, *offer));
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
        let clearing = |volume| Outcome {
            epoch: 7,
            volume,
            price,
            surplus: 0,
            members: 2,
        };
        assert_eq!(books.check(7, &clearing(volume)), Ok(()));
        assert!(books.check(7, &clearing(volume - 1)).is_err());
    }
}
