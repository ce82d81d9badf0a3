//! A lower bound on the community's cost, by Lagrangian relaxation.
//!
//! If every battery trades alone at an internal price, the problem falls apart into one for each battery. Any
//! series of internal prices gives a valid bound. The prices at which the batteries' demand balances the net
//! load give a tight one.

use super::model::{ONE, Status};
use super::pieces::Piece;
use super::plan::Fleet;
use super::prices::Prices;

/// A cost that no valid schedules can go below. `values` holds each fleet's value of stored energy; it
/// affects only the tightness.
pub(super) fn lower_bound(
    fleets: &[Fleet<'_>],
    values: &[Vec<i128>],
    net: &[i64],
    prices: Prices<'_>,
) -> i128 {
    let internal = internal_prices(fleets, values, net, prices);
    let power: i64 = fleets.iter().map(|fleet| fleet.battery.power * fleet.count).sum();
    let supplier = net.iter().enumerate().map(|(step, &net)| {
        // The cost is linear on each side of 0, so the minimum is at one of three loads, whichever of buy and
        // sell is higher.
        let cost =
            |load: i64| prices.step_cost(step, load) - i128::from(internal[step]) * i128::from(load - net);
        cost(net - power)
            .min(cost(net + power))
            .min(cost(0.clamp(net - power, net + power)))
    });
    supplier.sum::<i128>()
        + fleets
            .iter()
            .map(|&fleet| least_cost(fleet, &internal))
            .sum::<i128>()
}

/// In each step, the lowest price from sell to buy at which the batteries' demand and the net load add up to
/// at most 0.
fn internal_prices(fleets: &[Fleet<'_>], values: &[Vec<i128>], net: &[i64], prices: Prices<'_>) -> Vec<i64> {
    // The prices at which a fleet stops charging or starts discharging, each with the fall in demand.
    let mut thresholds = Vec::new();
    let clear = |step: usize| {
        thresholds.clear();
        let mut demand = net[step];
        for (fleet, values) in fleets.iter().zip(values) {
            let battery = fleet.battery;
            if let Status::Plugged { .. } = battery.status(step) {
                let charge = battery.terminals(battery.max_rise * fleet.count);
                demand += charge;
                thresholds.push((values[step] / fleet.charge_slope(1), charge));
                thresholds.push((
                    values[step] / fleet.discharge_slope(1),
                    -battery.terminals(-battery.max_fall * fleet.count),
                ));
            }
        }
        thresholds.sort_unstable();
        let mut price = i128::MIN;
        for &(threshold, fall) in &thresholds {
            if demand > 0 {
                price = threshold;
                demand -= fall;
            }
        }
        let buy = prices.buy[step];
        let sell = prices.sell[step];
        if demand > 0 {
            buy
        } else {
            price.clamp(buy.min(sell).into(), buy.max(sell).into()) as i64
        }
    };
    (0..net.len()).map(clear).collect()
}

/// The fleet's least cost at one price for both directions, without rounding at the terminals.
///
/// At a negative price it may charge and discharge in the same step, which can only lower the result.
fn least_cost(fleet: Fleet<'_>, prices: &[i64]) -> i128 {
    let mut battery = fleet.battery.clone();
    let count = fleet.count;
    // No step moves more than the capacity, unless a load drains the store meanwhile.
    if battery.load.is_none() {
        battery.max_rise = battery.max_rise.min(battery.capacity);
    }
    battery.max_fall = battery.max_fall.min(battery.capacity);
    let fleet = Fleet {
        battery: &battery,
        count,
    };
    let plan = fleet.solve(prices.len(), false, |step, pieces| {
        pieces.insert(Piece::new(
            fleet.discharge_slope(prices[step]),
            false,
            step,
            0,
            battery.max_fall * count,
        ));
        pieces.insert(Piece::new(
            fleet.charge_slope(prices[step]),
            true,
            step,
            0,
            battery.max_rise * count,
        ));
    });
    let one = i128::from(ONE);
    let efficiency = i128::from(battery.efficiency);
    let costs = plan.moves.iter().zip(prices).map(|(&[fall, rise], &price)| {
        let price = i128::from(price);
        // Rounding wastes less than 1/η Wh per battery, and at a negative price waste earns money.
        let waste = if price < 0 { count } else { 0 };
        (price * i128::from(rise + waste) * one).div_euclid(efficiency)
            + (-price * i128::from(fall) * efficiency).div_euclid(one)
    });
    costs.sum()
}
