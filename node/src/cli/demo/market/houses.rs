//! What the houses of the study's example street order and measure. No I/O.
//!
//! Both depend only on the epoch, so a request that is repeated, even after a restart, changes nothing.

use serde_json::{Value, json};

pub(super) const MARKET: &str = "street";
pub(super) const HOUSES: usize = 20;
/// The gate closes this part of an epoch before delivery.
pub(super) const GATE: f64 = 0.2;
/// A cent, in the ledger's millionths.
pub(super) const CENT: usize = 10_000;
/// Quarter-hours with less surplus than this many Wh are skipped, so that there is always something to trade.
const LEAST_SURPLUS: i64 = 500;

pub(super) fn name(house: usize) -> String {
    format!("House_{:02}", house + 1)
}

/// The body of `market.open`. Prices range from the example's feed-in payment to its supplier's price with fees.
pub(super) fn terms() -> Value {
    json!({"marketId": MARKET, "gate": GATE, "horizon": 12, "max_energy": 100_000, "price_rule": "last-pair",
        "min_price": 7 * CENT, "max_price": 33 * CENT, "imbalance_sell": 7 * CENT, "imbalance_buy": 33 * CENT})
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
        let is_sunny = |row: &[i64; HOUSES]| row.iter().map(|wh| (-wh).max(0)).sum::<i64>() >= LEAST_SURPLUS;
        Self(rows.filter(is_sunny).collect())
    }

    fn drawn(&self, house: usize, epoch: u64) -> i64 {
        self.0[(epoch % self.0.len() as u64) as usize][house]
    }

    /// An item of `market.setOrdersMany`: exactly what the meter will show, at a limit that differs from house to house.
    pub(super) fn orders(&self, house: usize, epoch: u64) -> Value {
        let orders = match self.drawn(house, epoch) {
            0 => json!([]),
            wh @ 1.. => json!([{"side": "bid", "energy": wh, "price": (12 + house * 7 % HOUSES) * CENT}]),
            wh => json!([{"side": "offer", "energy": -wh, "price": (8 + house * 3) * CENT}]),
        };
        json!({"marketId": MARKET, "assetId": name(house), "epoch": epoch, "revision": 1, "orders": orders})
    }

    /// An item of `balancing.setSettlements`.
    pub(super) fn value(&self, house: usize, epoch: u64) -> Value {
        json!({"meterId": name(house), "epoch": epoch, "drawn": self.drawn(house, epoch), "label": "meter"})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_epoch_has_a_trade_within_the_terms() {
        let houses = Houses::example();
        // Monday noon: the first house uses 44 Wh and produces 285, and the eighth uses 962.
        assert!(houses.0.iter().any(|row| (row[0], row[7]) == (-241, 962)));
        for epoch in 0..houses.0.len() as u64 {
            let prices = |side: &str| -> Vec<u64> {
                let orders = (0..HOUSES).map(|house| houses.orders(house, epoch)["orders"][0].clone());
                orders
                    .filter(|order| order["side"] == side)
                    .filter_map(|order| order["price"].as_u64())
                    .collect()
            };
            let (bids, offers) = (prices("bid"), prices("offer"));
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
