//! The controls of a single battery.

use super::error::Error;
use super::model::Battery;
use super::plan::{Fleet, Level, bill_levels};
use super::prices::{Prices, check_net, check_steps};

/// A piece has 8 bits for its level.
const MAX_LEVELS: usize = 256;

/// Stores any surplus and covers any need, as far as possible. A car also charges what its next departures
/// need, as late as it can.
pub fn own_use(battery: &Battery, net: &[i64]) -> Result<Vec<i32>, Error> {
    check_net(net)?;
    let mut operation = battery.start();
    Ok(net.iter().map(|net| operation.apply(-net)).collect())
}

/// Charges at full power whenever the battery is plugged in and not full: the rule-based control of a car.
pub fn charge_on_arrival(battery: &Battery, steps: usize) -> Result<Vec<i32>, Error> {
    check_steps(steps)?;
    let mut operation = battery.start();
    Ok((0..steps).map(|_| operation.apply(i64::MAX)).collect())
}

/// The schedule with the lowest bill for the owner alone, knowing all future loads and prices.
///
/// It is optimal, up to the rounding to whole Wh at the terminals, if 0 ≤ sell ≤ buy in every step. With
/// negative prices, or sell above buy, the problem is not convex. The schedule then minimises a convex upper
/// bound of the bill that is exact for an idle battery: it may miss a gain, but up to rounding a stationary
/// battery never raises the bill.
pub fn own_bill(battery: &Battery, net: &[i64], prices: Prices<'_>) -> Result<Vec<i32>, Error> {
    prices.check(net)?;
    let fleet = Fleet { battery, count: 1 };
    let plan = fleet.plan(net, false, |step| {
        bill_levels(prices.buy[step], prices.sell[step])
    });
    Ok(fleet.schedule(&plan, 0))
}

/// Like [`own_bill`], for prices that depend on the level of the net load. `levels` is given a step and an
/// empty list, and must add at least one level, in ascending order.
pub fn at_levels(
    battery: &Battery,
    net: &[i64],
    levels: &mut dyn FnMut(usize, &mut Vec<Level>),
) -> Result<Vec<i32>, Error> {
    check_net(net)?;
    let fleet = Fleet { battery, count: 1 };
    let rise_at_power = fleet.rise_at_power();
    let mut list = Vec::new();
    let mut starts = [0; MAX_LEVELS];

    let plan = fleet.solve(net.len(), false, |step, pieces| {
        list.clear();
        levels(step, &mut list);
        // Without some of the levels between, the prices are coarser, but both ends keep theirs.
        while list.len() > MAX_LEVELS {
            list.remove(list.len() / 2);
        }
        fleet.offer(
            step,
            net[step],
            &list,
            rise_at_power,
            &mut starts[..list.len()],
            pieces,
        );
    });
    Ok(fleet.schedule(&plan, 0))
}
