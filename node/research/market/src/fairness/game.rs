//! The cost of every coalition, built step by step.
//!
//! If a coalition needs D and has a surplus of G in a step, it shares min(D, G) = D − max(D − G, 0), and each
//! shared kWh saves `buy − shared − sell`. So its cost is a sum over its members, plus saving × max(net
//! load, 0) for each step with both need and surplus.

use super::pro_rata::{self, Entry};
use super::rounding::{PER_MILLIONTH, to_millionths};
use super::{Error, MAX_MONEY};

const MAX_MEMBERS: usize = 1_000_000;
const MAX_PRICE: u64 = 1_000_000_000_000_000;
/// The most values kept, at 4 bytes each.
const MAX_VALUES: usize = 1 << 28;

/// A member's prices in one step. Any of them may be negative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prices {
    /// For energy from the supplier, with grid fees and taxes.
    pub buy: i64,
    /// For energy fed in.
    pub sell: i64,
    /// The fees that the receiver pays on shared energy.
    pub shared: i64,
}

/// The cost of each coalition: what its members pay to supplier and grid if they share among themselves
/// alone.
///
/// - A coalition shares all it can in every step, even where fees make that a loss. The price between members
///   cancels out.
/// - Net loads are the same in every coalition. That holds for batteries run for their owner, but not for
///   those run for the community.
/// - For [`Game::add_step`], all with a need must have the same `buy − shared`, and all with a surplus the
///   same `sell`, if the step has both. [`Game::add_step_pro_rata`] takes any tariffs.
/// - A cost is summed exactly and rounded once to a millionth, halves away from zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Game {
    /// By member: the cost alone, in billionths.
    alone: Vec<i128>,
    /// By member: the additive part of a coalition's cost, in billionths.
    pub(super) additive: Vec<i128>,
    /// By member and kept step: the net load.
    pub(super) loads: Vec<Vec<i32>>,
    /// By kept step: what a shared kWh saves.
    pub(super) savings: Vec<i64>,
    /// By step with differing tariffs, and member.
    pub(super) pro_rata: Vec<Vec<Entry>>,
    /// A bound on the magnitude of any cost and on the summed magnitudes of marginal costs, in billionths.
    bound: i128,
}

impl Game {
    /// Starts a game without steps.
    ///
    /// # Errors
    /// Unless there are 1 to 1,000,000 members.
    pub fn new(members: usize) -> Result<Self, Error> {
        if !(1..=MAX_MEMBERS).contains(&members) {
            return Err(Error::Members);
        }
        Ok(Self {
            alone: vec![0; members],
            additive: vec![0; members],
            loads: vec![Vec::new(); members],
            savings: Vec::new(),
            pro_rata: Vec::new(),
            bound: 0,
        })
    }

    /// Adds a step. `net` has each member's use minus production in watt-hours, and `prices` returns a
    /// member's prices, the same on every call.
    ///
    /// # Errors
    /// If tariffs differ where it matters or a limit is exceeded. The game is then unchanged.
    pub fn add_step(&mut self, net: &[i64], prices: impl Fn(usize) -> Prices) -> Result<(), Error> {
        self.check_length(net)?;
        let mut bound = self.bound;
        let mut energy = 0;
        for (member, load) in net.iter().enumerate() {
            let own = prices(member);
            if i32::try_from(*load).is_err()
                || [own.buy, own.sell, own.shared]
                    .iter()
                    .any(|price| price.unsigned_abs() > MAX_PRICE)
            {
                return Err(Error::OutOfRange(member));
            }
            bound += cost_alone(*load, own).abs();
            energy += i128::from(load.abs());
        }
        let saving = saving(net, &prices)?;
        bound += i128::from(saving.abs()) * energy;
        if saving != 0 && (self.weighted_steps() + 1) * (net.len() + 2) > MAX_VALUES {
            return Err(Error::TooManySteps);
        }
        self.raise_bound(bound)?;
        for (member, load) in net.iter().enumerate() {
            let alone = cost_alone(*load, prices(member));
            self.alone[member] += alone;
            self.additive[member] += alone - i128::from(saving) * i128::from(*load.max(&0));
        }
        if saving != 0 {
            self.savings.push(saving);
            for (loads, load) in self.loads.iter_mut().zip(net) {
                loads.push(*load as i32);
            }
        }
        Ok(())
    }

    /// Like [`Self::add_step`], for any tariffs. A coalition divides the shared energy in proportion to its
    /// members' need and surplus. Where tariffs differ, the saving has the precision of `f64`.
    ///
    /// # Errors
    /// If a limit is exceeded. The game is then unchanged.
    pub fn add_step_pro_rata(&mut self, net: &[i64], prices: impl Fn(usize) -> Prices) -> Result<(), Error> {
        match self.add_step(net, &prices) {
            Err(Error::DifferentTariffs(..)) => {}
            other => return other,
        }
        if (self.weighted_steps() + pro_rata::WEIGHT) * (net.len() + 2) > MAX_VALUES {
            return Err(Error::TooManySteps);
        }
        let members = || {
            net.iter()
                .enumerate()
                .map(|(member, load)| (*load, prices(member)))
        };
        let step: Vec<Entry> = members()
            .map(|(load, own)| (load as i32, worth(load, own)))
            .collect();
        let largest = i128::from(step.iter().map(|(_, worth)| worth.abs()).max().unwrap_or(0));
        let bounds =
            members().map(|(load, own)| cost_alone(load, own).abs() + 4 * largest * i128::from(load.abs()));
        self.raise_bound(self.bound + bounds.sum::<i128>())?;
        for (member, (load, own)) in members().enumerate() {
            self.alone[member] += cost_alone(load, own);
            self.additive[member] += cost_alone(load, own);
        }
        self.pro_rata.push(step);
        Ok(())
    }

    /// Returns the number of steps that the limits of time and memory count.
    pub(super) fn weighted_steps(&self) -> usize {
        self.savings.len() + pro_rata::WEIGHT * self.pro_rata.len()
    }

    /// Returns the cost of one coalition of distinct members.
    ///
    /// # Panics
    /// If the game has no such member.
    pub fn cost(&self, members: &[usize]) -> i64 {
        let mut cost: i128 = members.iter().map(|member| self.additive[*member]).sum();
        for (step, saving) in self.savings.iter().enumerate() {
            let net: i64 = members
                .iter()
                .map(|member| i64::from(self.loads[*member][step]))
                .sum();
            cost += i128::from(*saving) * i128::from(net.max(0));
        }
        to_millionths(cost - pro_rata::prefix_savings(&self.pro_rata, members.iter().copied())[members.len()])
    }

    /// Adds what each member pays in any coalition, such as monthly fees.
    ///
    /// # Errors
    /// If there is not one amount for each member, or the amounts are too large.
    pub fn add_fixed_costs(&mut self, costs: &[i64]) -> Result<(), Error> {
        self.check_length(costs)?;
        let costs = costs.iter().map(|cost| i128::from(*cost) * PER_MILLIONTH);
        self.raise_bound(self.bound + costs.clone().map(i128::abs).sum::<i128>())?;
        for (member, cost) in costs.enumerate() {
            self.alone[member] += cost;
            self.additive[member] += cost;
        }
        Ok(())
    }

    /// Returns each member's cost without sharing.
    pub fn costs_alone(&self) -> Vec<i64> {
        self.alone.iter().copied().map(to_millionths).collect()
    }

    fn check_length(&self, values: &[i64]) -> Result<(), Error> {
        let expected = self.alone.len();
        let found = values.len();
        if expected == found {
            Ok(())
        } else {
            Err(Error::Length { expected, found })
        }
    }

    fn raise_bound(&mut self, bound: i128) -> Result<(), Error> {
        if bound > MAX_MONEY * PER_MILLIONTH {
            return Err(Error::TooMuchMoney);
        }
        self.bound = bound;
        Ok(())
    }
}

fn cost_alone(load: i64, prices: Prices) -> i128 {
    i128::from(load) * i128::from(if load > 0 { prices.buy } else { prices.sell })
}

/// Returns the price between members at which a member neither gains nor loses by sharing.
fn worth(load: i64, prices: Prices) -> i64 {
    if load > 0 {
        prices.buy - prices.shared
    } else {
        prices.sell
    }
}

/// Returns what a shared kWh saves in a step, or 0 if nothing can be shared.
fn saving(net: &[i64], prices: impl Fn(usize) -> Prices) -> Result<i64, Error> {
    let (Some(buyer), Some(seller)) = (
        net.iter().position(|load| *load > 0),
        net.iter().position(|load| *load < 0),
    ) else {
        return Ok(0);
    };
    let worth = |member: usize| worth(net[member], prices(member));
    let to_buyers = worth(buyer);
    let to_sellers = worth(seller);
    for (member, load) in net.iter().enumerate().filter(|(_, load)| **load != 0) {
        let (first, expected) = if *load > 0 {
            (buyer, to_buyers)
        } else {
            (seller, to_sellers)
        };
        if worth(member) != expected {
            return Err(Error::DifferentTariffs(first, member));
        }
    }
    Ok(to_buyers - to_sellers)
}
