//! The prices that a net load is billed at.

use super::error::{Error, check_length, check_range};
use super::model::MAX_STEPS;

/// The largest net load in a step, in Wh, either way.
pub const MAX_NET_WH: i64 = 1_000_000_000_000;
/// The largest price in millionths per kWh, either way.
pub const MAX_PRICE: i64 = 1_000_000_000_000;

/// Checked prices for each step. Many members can share one value.
#[derive(Clone, Copy, Debug)]
pub struct Prices<'a> {
    pub(super) buy: &'a [i64],
    pub(super) sell: &'a [i64],
}

impl<'a> Prices<'a> {
    /// `buy` is all that a kWh drawn costs, including fees and taxes; `sell` is what a kWh fed in earns.
    /// Either may be negative.
    pub fn new(buy: &'a [i64], sell: &'a [i64]) -> Result<Self, Error> {
        check_length("the series of sell prices", sell.len(), buy.len())?;
        check_series("the buy price in millionths per kWh", buy, MAX_PRICE)?;
        check_series("the sell price in millionths per kWh", sell, MAX_PRICE)?;
        Ok(Self { buy, sell })
    }

    /// The exact cost of a net load, in billionths of the currency.
    pub fn cost(&self, net: &[i64]) -> Result<i128, Error> {
        self.check(net)?;
        Ok(self.total_cost(net))
    }

    pub(super) fn check(&self, net: &[i64]) -> Result<(), Error> {
        check_length("the net load", net.len(), self.buy.len())?;
        check_net(net)
    }

    pub(super) fn total_cost(&self, net: &[i64]) -> i128 {
        net.iter()
            .enumerate()
            .map(|(step, &net)| self.step_cost(step, net))
            .sum()
    }

    pub(super) fn step_cost(&self, step: usize, net: i64) -> i128 {
        i128::from(net) * i128::from(if net > 0 { self.buy[step] } else { self.sell[step] })
    }
}

pub(super) fn check_net(net: &[i64]) -> Result<(), Error> {
    check_series("the net load in Wh", net, MAX_NET_WH)
}

pub(super) fn check_steps(steps: usize) -> Result<(), Error> {
    check_range("the number of steps", None, steps as i128, 0, MAX_STEPS)
}

fn check_series(what: &'static str, series: &[i64], max: i64) -> Result<(), Error> {
    check_steps(series.len())?;
    match series.iter().position(|value| !(-max..=max).contains(value)) {
        Some(step) => check_range(what, Some(step), series[step].into(), -max, max),
        None => Ok(()),
    }
}

/// One pair of price series for members with different tariffs.
///
/// In each step, the buy price is the members' mean weighted by their need, and the sell price is the mean
/// weighted by their surplus, both before batteries. That is what the community pays or earns per kWh if it
/// shares in proportion to need and surplus. Where no member has a need (or a surplus), the plain mean is
/// used. A single tariff stays as it is.
#[derive(Clone, Debug)]
pub struct PooledPrices {
    members: i128,
    /// Buy and sell, for each step.
    sums: Vec<[Sums; 2]>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    plain: i128,
    weighted: i128,
    weight: i128,
}

impl PooledPrices {
    /// A pool without members.
    pub fn new(steps: usize) -> Result<Self, Error> {
        check_steps(steps)?;
        Ok(Self {
            members: 0,
            sums: vec![Default::default(); steps],
        })
    }

    /// Adds a member's net load before batteries, and its prices.
    pub fn add(&mut self, net: &[i64], prices: Prices<'_>) -> Result<(), Error> {
        check_length("the net load", net.len(), self.sums.len())?;
        prices.check(net)?;
        self.members += 1;
        for (step, [buy, sell]) in self.sums.iter_mut().enumerate() {
            for (sums, price, energy) in [
                (buy, prices.buy[step], net[step]),
                (sell, prices.sell[step], -net[step]),
            ] {
                let weight = i128::from(energy.max(0));
                sums.plain += i128::from(price);
                sums.weighted += weight * i128::from(price);
                sums.weight += weight;
            }
        }
        Ok(())
    }

    /// The buy and the sell prices, rounded down.
    pub fn buy_and_sell(&self) -> [Vec<i64>; 2] {
        let mean = |sums: Sums| match sums.weight {
            0 => sums.plain.div_euclid(self.members.max(1)) as i64,
            weight => sums.weighted.div_euclid(weight) as i64,
        };
        [0, 1].map(|side| self.sums.iter().map(|sums| mean(sums[side])).collect())
    }
}
