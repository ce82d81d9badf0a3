//! What the houses of the study's example street order and measure. No I/O.
//!
//! Both depend only on the epoch, so a request that is repeated, even after a restart, changes nothing.

use community::money::CENT;
use ledger::market::Side;
use protocol::request::balancing::SetSettlement;
use protocol::request::market::{Open, Order, SetOrders};

/// The id of the street's market.
pub const MARKET: &str = "street";
pub(super) const HOUSES: usize = 20;
/// The gate closes this part of an epoch before delivery.
pub(super) const GATE: f64 = 0.2;
/// Quarter-hours with less surplus than this many Wh are skipped, so that there is always something to trade.
const MIN_SURPLUS: i64 = 500;

pub(super) fn name(house: usize) -> String {
    format!("House_{:02}", house + 1)
}

/// The body of `market.open`. Prices range from the example's feed-in payment to its supplier's price with
/// fees.
pub(super) fn terms() -> Open {
    let max_energy = 100_000;
    let feed_in = 7 * CENT;
    let supply = 33 * CENT;
    Open::new(MARKET, max_energy, feed_in, supply, supply, feed_in)
        .gate(GATE)
        .horizon(12)
        .price_rule("last-pair")
}

/// The Wh that each house drew in each sunny quarter-hour; negative if it fed in.
pub(super) struct Houses(Vec<[i64; HOUSES]>);

impl Houses {
    pub(super) fn example() -> Self {
        let [_, (_, csv)] = study::EXAMPLE;
        let rows = csv.lines().skip(1).map(|line| {
            // After the time, each house's load, and then the first houses' production.
            let cells: Vec<i64> = line
                .split(',')
                .skip(1)
                .filter_map(|cell| cell.parse().ok())
                .collect();
            std::array::from_fn(|house| cells[house] - cells.get(HOUSES + house).unwrap_or(&0))
        });
        let is_sunny = |row: &[i64; HOUSES]| row.iter().map(|wh| (-wh).max(0)).sum::<i64>() >= MIN_SURPLUS;
        Self(rows.filter(is_sunny).collect())
    }

    fn drawn(&self, house: usize, epoch: u64) -> i64 {
        self.0[(epoch % self.0.len() as u64) as usize][house]
    }

    /// The street's demand as a percentage of its demand and supply together.
    fn scarcity(&self, epoch: u64) -> i64 {
        let values = || (0..HOUSES).map(|house| self.drawn(house, epoch));
        100 * values().filter(|wh| *wh > 0).sum::<i64>() / values().map(i64::abs).sum::<i64>()
    }

    /// An item of `market.setOrdersMany`: exactly what the meter will show. The limit differs from house to
    /// house, and rises when power is scarce.
    pub(super) fn orders(&self, house: usize, epoch: u64) -> SetOrders {
        let scarcity = self.scarcity(epoch);
        let order = |side, energy, tenths_of_cent: usize, scarcity_cents: i64| Order {
            side,
            energy,
            price: (tenths_of_cent as u64).cast_signed() * CENT / 10 + scarcity_cents * CENT * scarcity / 100,
        };
        let orders = match self.drawn(house, epoch) {
            0 => Vec::new(),
            wh @ 1.. => vec![order(Side::Bid, wh, 100 + 7 * (house * 7 % HOUSES), 9)],
            wh => vec![order(Side::Offer, -wh, 70 + 15 * house, 10)],
        };
        SetOrders::new(MARKET, name(house), epoch, 1, orders)
    }

    /// An item of `balancing.setSettlements`.
    pub(super) fn value(&self, house: usize, epoch: u64) -> SetSettlement {
        SetSettlement::new(name(house), epoch, self.drawn(house, epoch), "meter")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn price_and_volume_move_also_while_a_node_is_cut_off() {
        use allocation::auction::{self, Auction, Pricing};
        let houses = Houses::example();
        let clear = |epoch: u64, is_cut: bool| {
            let present = (0..HOUSES).filter(|house| !is_cut || house % 3 != 2);
            let orders = present.flat_map(|house| houses.orders(house, epoch).orders);
            let book: Vec<auction::Order> = orders
                .zip(0..)
                .map(|(order, member)| auction::Order {
                    member,
                    side: if order.side == Side::Bid {
                        auction::Side::Bid
                    } else {
                        auction::Side::Offer
                    },
                    energy: order.energy,
                    price: order.price,
                })
                .collect();
            let mut auction = Auction::default();
            let clearing = auction
                .clear(&book, Pricing::LastPair { k: 500_000 }, epoch)
                .expect("valid");
            (clearing.price.expect("a trade"), clearing.volume)
        };
        let [whole, cut] = [false, true]
            .map(|is_cut| Vec::from_iter((0..houses.0.len() as u64).map(|epoch| clear(epoch, is_cut))));
        for run in whole.windows(4).chain(cut.windows(4)) {
            assert!(run.iter().any(|(price, _)| *price != run[0].0), "{run:?}");
            assert!(run.iter().any(|(_, volume)| *volume != run[0].1), "{run:?}");
        }
        let moved_by_the_cut = whole.iter().zip(&cut).filter(|(a, b)| a.0 != b.0).count();
        assert!(3 * moved_by_the_cut > whole.len(), "{moved_by_the_cut}");
    }

    #[test]
    fn every_epoch_has_a_trade_within_the_terms() {
        let houses = Houses::example();
        // Monday noon: the first house uses 44 Wh and produces 285, and the eighth uses 962.
        assert!(houses.0.iter().any(|row| (row[0], row[7]) == (-241, 962)));
        for epoch in 0..houses.0.len() as u64 {
            let prices = |side: Side| -> Vec<i64> {
                let orders = (0..HOUSES).flat_map(|house| houses.orders(house, epoch).orders);
                orders
                    .filter(|order| order.side == side)
                    .map(|order| order.price)
                    .collect()
            };
            let (bids, offers) = (prices(Side::Bid), prices(Side::Offer));
            assert!(
                !offers.is_empty() && offers.iter().min() <= bids.iter().max(),
                "{epoch}"
            );
            assert!(
                bids.iter()
                    .chain(&offers)
                    .all(|price| (70_000..=330_000).contains(price))
            );
        }
    }
}
