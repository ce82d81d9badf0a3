//! Schedules that lower the bill of a whole community.
//!
//! Identical batteries are planned as one. Different ones take turns, each planning against the others'
//! latest plans. On the real bill such turns stall, because the price jumps from sell to buy at a net load of
//! 0 and no battery gains by moving alone. The first turns therefore spread the jump over a band of net
//! loads, which is then narrowed to nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::bound::lower_bound;
use super::connection::Connection;
use super::error::{Error, check_length, check_range};
use super::model::Battery;
use super::plan::{Fleet, Level, Plan, bill_levels};
use super::prices::{MAX_NET_WH, Prices};

/// The limit on batteries × steps. Each takes 4 bytes, and each different battery another 32 per step.
const MAX_BATTERY_STEPS: i64 = 100_000_000;
/// The price levels within the band.
const LEVELS: usize = 16;
const LAST_LEVEL: i64 = (LEVELS as u64).cast_signed() - 1;
/// How often the band is halved.
const BANDS: u32 = 10;
/// The rounds of turns for each band, and for the real bill.
const ROUNDS: usize = 3;
/// The bands of a draft, which has a single round in each.
const DRAFT_BANDS: RangeInclusive<u32> = 2..=6;
/// A draft is kept if better schedules could add at most this share to what it saves.
const MAX_DRAFT_GAP_PERCENT: i128 = 1;

/// The result of [`community`]. Costs are in billionths of the currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommunityPlan {
    /// A valid schedule for each battery, in the order given.
    pub schedules: Vec<Vec<i32>>,
    /// The cost with these schedules; never above `start_cost`.
    pub cost: i128,
    /// The cost with the starting schedules.
    pub start_cost: i128,
    /// No valid schedules cost less than this.
    pub lower_bound: i128,
}

impl CommunityPlan {
    /// The most that better schedules could save. It includes what rounding to whole Wh costs.
    pub fn gap(&self) -> i128 {
        self.cost - self.lower_bound
    }
}

/// Lowers the cost of the community's total net load at `prices`, knowing the future.
///
/// `net` is the sum over all members, without these batteries. `start` has a valid schedule for each battery;
/// it is returned unchanged unless cheaper ones are found. For identical batteries and 0 ≤ sell ≤ buy the
/// result is optimal up to rounding.
///
/// The objective treats the community as one customer, so it leaves out fees on shared energy. For members
/// with different tariffs, use [`PooledPrices`](super::PooledPrices); the costs and the bound then refer to
/// the pooled prices, not to the sum of the members' bills.
///
/// The time grows with steps × different batteries; with more than one kind, each is planned about 35 times.
/// With flexible loads, six times are enough if the lower bound then shows that at most another 1 % of the
/// savings can be gained.
pub fn community(
    batteries: &[Battery],
    start: Vec<Vec<i32>>,
    net: &[i64],
    prices: Prices<'_>,
) -> Result<CommunityPlan, Error> {
    plan(batteries, start, net, prices, &[])
}

/// Like [`community`], behind a connection. `limits` has the lowest and the highest net load that it carries
/// in each step.
///
/// The schedules first minimise the load above the limits, and then the cost, to which surplus beyond them
/// adds nothing. `start` is returned unless they are better in that order.
pub fn community_within(
    batteries: &[Battery],
    start: Vec<Vec<i32>>,
    net: &[i64],
    prices: Prices<'_>,
    limits: &[[i64; 2]],
) -> Result<Vec<Vec<i32>>, Error> {
    check_length("the list of limits", limits.len(), net.len())?;
    Ok(plan(batteries, start, net, prices, limits)?.schedules)
}

/// `limits` may be empty. If they can bind, the result has no lower bound, and may cost more than `start`.
fn plan(
    batteries: &[Battery],
    start: Vec<Vec<i32>>,
    net: &[i64],
    prices: Prices<'_>,
    limits: &[[i64; 2]],
) -> Result<CommunityPlan, Error> {
    prices.check(net)?;
    check_length("the list of starting schedules", start.len(), batteries.len())?;
    check_range(
        "batteries × steps",
        None,
        batteries.len() as i128 * net.len() as i128,
        0,
        MAX_BATTERY_STEPS,
    )?;
    let power = batteries.iter().map(|battery| i128::from(battery.power)).sum();
    check_range(
        "the batteries' total power in Wh per step",
        None,
        power,
        0,
        MAX_NET_WH,
    )?;
    let mut kinds: BTreeMap<&Battery, Vec<usize>> = BTreeMap::new();
    for (index, (battery, schedule)) in batteries.iter().zip(&start).enumerate() {
        check_length("a starting schedule", schedule.len(), net.len())?;
        battery.states(schedule)?;
        kinds.entry(battery).or_default().push(index);
    }
    let fleets: Vec<_> = kinds
        .iter()
        .map(|(battery, indices)| Fleet {
            battery,
            count: indices.iter().map(|_| 1).sum(),
        })
        .collect();

    let connection = Connection::new(limits, &fleets, net, prices);
    let mut turns = Turns {
        connection: connection.as_ref(),
        fleets: &fleets,
        net,
        prices,
        load: net.to_vec(),
        plans: Vec::from_iter(fleets.iter().map(|_| Plan::default())),
        values: vec![Vec::new(); fleets.len()],
    };
    let lower_bound = turns.run(prices.total_cost(&load_with(&start, net)));

    let mut schedules = vec![Vec::new(); batteries.len()];
    for ((fleet, plan), indices) in fleets.iter().zip(&turns.plans).zip(kinds.values()) {
        for (share, &index) in (0..).zip(indices) {
            schedules[index] = fleet.schedule(plan, share);
        }
    }
    let [(lost, cost), (start_lost, start_cost)] = [&schedules, &start].map(|schedules| {
        let load = load_with(schedules, net);
        match &connection {
            Some(connection) => connection.loss_and_cost(&load),
            None => (0, prices.total_cost(&load)),
        }
    });
    let (schedules, cost) = if (lost, cost) < (start_lost, start_cost) {
        (schedules, cost)
    } else {
        (start, start_cost)
    };
    Ok(CommunityPlan {
        schedules,
        cost,
        start_cost,
        lower_bound,
    })
}

fn load_with(schedules: &[Vec<i32>], net: &[i64]) -> Vec<i64> {
    let mut load = net.to_vec();
    for schedule in schedules {
        load.iter_mut()
            .zip(schedule)
            .for_each(|(load, &energy)| *load += i64::from(energy));
    }
    load
}

/// The fleets' latest plans.
struct Turns<'a> {
    connection: Option<&'a Connection<'a>>,
    fleets: &'a [Fleet<'a>],
    net: &'a [i64],
    prices: Prices<'a>,
    /// The net load with all plans.
    load: Vec<i64>,
    plans: Vec<Plan>,
    values: Vec<Vec<i128>>,
}

impl Turns<'_> {
    /// Plans all fleets, and returns the best lower bound found on the way.
    fn run(&mut self, start_cost: i128) -> i128 {
        let mut bound = i128::MIN;

        // Every flexible load is a kind of its own, so a street of them takes long. Within limits, no bound
        // could vouch for a draft.
        let has_loads = self.fleets.iter().any(|fleet| fleet.battery.load.is_some());
        if has_loads && self.fleets.len() > 1 && self.connection.is_none() {
            for band in DRAFT_BANDS {
                self.round_in_band(band);
            }
            bound = self.bound();
            self.round_on_bill();

            let cost = self.prices.total_cost(&self.load);
            if (cost - bound) * 100 <= (start_cost - cost) * MAX_DRAFT_GAP_PERCENT {
                return bound;
            }
        }

        if self.fleets.len() > 1 {
            for band in 1..=BANDS {
                for _ in 0..ROUNDS {
                    self.round_in_band(band);
                }
                bound = bound.max(self.bound());
            }
        }

        for _ in 0..ROUNDS.min(self.fleets.len()) {
            self.round_on_bill();
        }
        bound.max(self.bound())
    }

    /// Lets each fleet plan once, with the jumps in price spread over a band.
    fn round_in_band(&mut self, band: u32) {
        // The first band is as wide as the batteries' joint reach in a step.
        let reach: i64 = self
            .fleets
            .iter()
            .map(|fleet| fleet.battery.power.min(fleet.battery.capacity) * fleet.count)
            .sum();
        let half_width = reach >> band;

        let Prices { buy, sell } = self.prices;
        match self.connection {
            Some(connection) => self.round(|step| connection.levels::<{ 3 * LEVELS - 2 }>(step, half_width)),
            None => {
                let starts = band_starts(half_width);
                self.round(|step| band_levels(buy[step], sell[step], &starts));
            }
        }
    }

    /// Lets each fleet plan once, at the real prices.
    fn round_on_bill(&mut self) {
        let Prices { buy, sell } = self.prices;
        match self.connection {
            Some(connection) => self.round(|step| connection.levels::<4>(step, 0)),
            None => self.round(|step| bill_levels(buy[step], sell[step])),
        }
    }

    fn bound(&self) -> i128 {
        match self.connection {
            Some(_) => i128::MIN,
            None => lower_bound(self.fleets, &self.values, self.net, self.prices),
        }
    }

    /// Lets each fleet plan once.
    fn round<const N: usize>(&mut self, levels: impl Fn(usize) -> [Level; N]) {
        for ((fleet, plan), values) in self.fleets.iter().zip(&mut self.plans).zip(&mut self.values) {
            let book = |load: &mut [i64], plan: &Plan, sign: i64| {
                for (load, [fall, rise]) in load.iter_mut().zip(&plan.moves) {
                    *load += sign * fleet.battery.terminals(rise - fall);
                }
            };
            book(&mut self.load, plan, -1);
            *plan = fleet.plan(&self.load, true, &levels);
            *values = std::mem::take(&mut plan.values);
            book(&mut self.load, plan, 1);
        }
    }
}

/// The net loads at which a band's levels begin. They go from `-half_width` to `half_width`.
fn band_starts(half_width: i64) -> [i64; LEVELS] {
    let mut starts = [0; LEVELS];
    for (k, start) in (0..).zip(&mut starts) {
        *start = half_width * (2 * k - 1 - LAST_LEVEL) / LAST_LEVEL;
    }
    starts
}

/// Prices that rise evenly from `sell` to `buy` across a band.
fn band_levels(buy: i64, sell: i64, starts: &[i64; LEVELS]) -> [Level; LEVELS] {
    let mut levels = starts.map(|from| Level { from, price: 0 });
    for (k, level) in (0..).zip(&mut levels) {
        level.price = sell + (buy - sell) * k / LAST_LEVEL;
    }
    levels
}
