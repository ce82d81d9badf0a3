//! Fair shares of a community's bill: Shapley values, and the coalitions that would do better alone.
//!
//! A [`Game`] defines the cost of every coalition. [`Game::exact`] computes all of them and [`Game::sample`]
//! some. Both return an [`Analysis`], against which any number of bills can be assessed. Money is in
//! millionths of the currency.

mod error;
mod exact;
mod game;
mod pro_rata;
mod rounding;
mod sampled;

pub use error::Error;
pub use game::{Game, Prices};

/// The most members for exact Shapley values. Their coalitions take 24 MiB.
pub const MAX_EXACT_MEMBERS: usize = 20;
/// The limit of coalitions × steps with both need and surplus, for exact values.
const MAX_EXACT_WORK: u64 = 1 << 38;
/// The limit of samples × members × steps with both need and surplus.
const MAX_SAMPLED_WORK: u64 = 1 << 37;
/// The limit of samples × members. It keeps the samples and an assessment within about 512 MiB.
const MAX_SAMPLED_MEMBERS: u64 = 1 << 22;
/// The limit of the magnitudes of all costs, and of all bills, added up.
const MAX_MONEY: i128 = 1_000_000_000_000_000_000;

/// The Shapley values of a game, and the costs of the coalitions that were examined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Analysis {
    /// By member. They add up to `total` exactly. Exact values are less than a millionth from the true
    /// fractions.
    pub shapley: Vec<i64>,
    /// By member, rounded down; `None` if the values are exact.
    pub standard_errors: Option<Vec<i64>>,
    /// The cost of all members together.
    pub total: i64,
    coalitions: Coalitions,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Coalitions {
    /// Costs, indexed by the set of members as bits.
    All(Vec<i64>),
    Sampled(sampled::Samples),
}

/// How fair some bills are.
///
/// With samples, the coalitions examined are each member alone and every beginning and end of a sampled
/// permutation, each counted once. `better_alone` and the gain of `worst` are then lower bounds. Since every
/// size of coalition is drawn equally often, `better_alone / examined` does not estimate the share among all
/// coalitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assessment {
    /// The sum over members of |bill − Shapley value|.
    pub distance: i64,
    /// The number of coalitions examined: 2ⁿ − 1 if exact. The whole community is one of them.
    pub examined: u64,
    /// How many of them would save more than the tolerance alone.
    pub better_alone: u64,
    /// The one of these that would save most; among equals, the first found.
    pub worst: Option<Coalition>,
}

/// A coalition that would do better alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coalition {
    /// In ascending order.
    pub members: Vec<usize>,
    /// Its members' bills minus its cost alone.
    pub gain: i64,
}

impl Analysis {
    /// Compares the members' bills with the Shapley values and the coalitions' costs.
    ///
    /// A coalition does better alone if it saves more than `tolerance`. Its cost is rounded once, so for
    /// bills that are rounded in every step, the tolerance should cover their rounding.
    ///
    /// # Errors
    /// If there is not one bill for each member, or the bills are too large.
    pub fn assess(&self, bills: &[i64], tolerance: u64) -> Result<Assessment, Error> {
        if bills.len() != self.shapley.len() {
            return Err(Error::Length {
                expected: self.shapley.len(),
                found: bills.len(),
            });
        }
        if bills.iter().map(|bill| i128::from(*bill).abs()).sum::<i128>() > MAX_MONEY {
            return Err(Error::TooMuchMoney);
        }
        let tolerance = i64::try_from(tolerance).unwrap_or(i64::MAX);
        let mut assessment = Assessment {
            distance: bills
                .iter()
                .zip(&self.shapley)
                .map(|(bill, fair)| (bill - fair).abs())
                .sum(),
            examined: 0,
            better_alone: 0,
            worst: None,
        };
        match &self.coalitions {
            Coalitions::All(costs) => exact::examine(costs, bills, tolerance, &mut assessment),
            Coalitions::Sampled(samples) => samples.examine(bills, tolerance, &mut assessment),
        }
        Ok(assessment)
    }
}

impl Assessment {
    /// Keeps a coalition that does better alone if it is the worst so far.
    fn keep_worst(&mut self, gain: i64, members: impl FnOnce() -> Vec<usize>) {
        if self.worst.as_ref().is_none_or(|worst| gain > worst.gain) {
            let mut members = members();
            members.sort_unstable();
            self.worst = Some(Coalition { members, gain });
        }
    }
}

/// Splits `rows` of `width` values among at most `threads` threads. `work` gets the index of its first row,
/// and its rows.
fn in_parallel<T: Send>(rows: &mut [T], width: usize, threads: usize, work: impl Fn(usize, &mut [T]) + Sync) {
    let each = (rows.len() / width).div_ceil(threads.clamp(1, 256));
    std::thread::scope(|scope| {
        for (index, part) in rows.chunks_mut(each * width).enumerate() {
            let work = &work;
            scope.spawn(move || work(index * each, part));
        }
    });
}
