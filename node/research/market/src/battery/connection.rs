//! The limits of a community's connection, as prices: load above them is lost, and surplus beyond them earns
//! nothing.

use super::model::ONE;
use super::plan::{Fleet, Level};
use super::prices::{MAX_NET_WH, Prices};

/// No net load with batteries gets this far, and sums with it can't overflow.
const UNREACHABLE: i64 = 4 * MAX_NET_WH;
/// Keeps the levels of a band apart even if all energy is free.
const MIN_PRICE: i64 = 1_000;

/// A connection whose limits some schedule could exceed.
pub(super) struct Connection<'a> {
    /// By step: the lowest and the highest net load.
    limits: &'a [[i64; 2]],
    prices: Prices<'a>,
    lost_load_price: i64,
    /// The Wh by which plans stay below the upper limit, because each lossy battery rounds its share of a
    /// fleet's plan.
    margin: i64,
}

impl<'a> Connection<'a> {
    /// Returns `None` if the fleets can't reach a limit. Such limits must not change a plan, not even through
    /// a band around them.
    pub(super) fn new(
        limits: &'a [[i64; 2]],
        fleets: &[Fleet<'_>],
        net: &[i64],
        prices: Prices<'a>,
    ) -> Option<Self> {
        let power: i64 = fleets.iter().map(|fleet| fleet.battery.power * fleet.count).sum();
        if (limits.iter().zip(net)).all(|(&[low, high], net)| low <= net - power && net + power <= high) {
            return None;
        }
        let efficiency = fleets.iter().map(|fleet| fleet.battery.efficiency).min()?;
        let dearest =
            (prices.buy.iter().chain(prices.sell)).fold(MIN_PRICE, |largest, price| largest.max(price.abs()));
        let rounded = fleets
            .iter()
            .filter(|fleet| fleet.count > 1 && fleet.battery.efficiency < ONE);
        Some(Self {
            limits,
            prices,
            // Serving load must pay at any price and with any losses. At most 3·10¹⁶, this still fits into a
            // piece's slope.
            lost_load_price: 3 * dearest * (ONE * ONE / (efficiency * efficiency)),
            margin: rounded.map(|fleet| fleet.count).sum(),
        })
    }

    /// Returns a step's price levels. The price jumps at both limits and at 0, and each jump is spread over
    /// `N / 3` levels within `half_width` of it.
    pub(super) fn levels<const N: usize>(&self, step: usize, half_width: i64) -> [Level; N] {
        let buy = self.prices.buy[step];
        let sell = self.prices.sell[step];
        let [low, high] = self.limits[step].map(|limit| limit.clamp(-UNREACHABLE, UNREACHABLE));
        let high = high - self.margin;
        let low = low.min(high);
        let jumps = [
            (low, sell),
            (0.clamp(low, high), buy - sell),
            (high, self.lost_load_price - buy),
        ];
        let parts = const { (N as u64 / 3).cast_signed() };
        // The bands may overlap, so each level first has only its rise in price.
        let mut levels = [Level { from: 0, price: 0 }; N];
        for (band, (at, jump)) in levels[1..].chunks_mut(N / 3).zip(jumps) {
            for (k, level) in (1..).zip(band) {
                level.from = at + half_width * (2 * k - 1 - parts) / parts;
                level.price = jump * k / parts - jump * (k - 1) / parts;
            }
        }
        levels[1..].sort_unstable_by_key(|level| level.from);
        for k in 1..N {
            levels[k].price += levels[k - 1].price;
        }
        levels
    }

    /// Returns the Wh of a net load that are lost, and the cost of what the connection carries.
    pub(super) fn loss_and_cost(&self, load: &[i64]) -> (i128, i128) {
        let mut lost = 0;
        let mut cost = 0;
        for (step, (&load, &[low, high])) in load.iter().zip(self.limits).enumerate() {
            lost += (i128::from(load) - i128::from(high)).max(0);
            cost += self.prices.step_cost(step, load.max(low).min(high));
        }
        (lost, cost)
    }
}
