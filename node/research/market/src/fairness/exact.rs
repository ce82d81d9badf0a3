//! The costs of all coalitions, and exact Shapley values.
//!
//! A coalition is a set of bits. Its low bits choose a column and its high bits a row, so its net load in a
//! step is the column's plus the row's. The loop over a row's columns is then one that the compiler
//! vectorises.

use std::ops::Add;

use super::pro_rata::{Entry, Sides};
use super::rounding::{PER_MILLIONTH, round_shares, to_millionths};
use super::{
    Analysis, Assessment, Coalitions, Error, Game, MAX_EXACT_MEMBERS, MAX_EXACT_WORK, MAX_MONEY, in_parallel,
};

const COLUMN_BITS: usize = 9;
/// Steps that are summed in 64 bits before the sum is widened.
const BATCH: usize = 64;
/// The least common multiple of 1 to 20. It makes all Shapley weights integers, and is far smaller than 20!.
const DENOMINATOR: i128 = 232_792_560;

impl Game {
    /// Computes exact Shapley values. The result doesn't depend on `threads`.
    ///
    /// # Errors
    /// At once, beyond [`MAX_EXACT_MEMBERS`] or [`MAX_EXACT_WORK`].
    pub fn exact(&self, threads: usize) -> Result<Analysis, Error> {
        let members = self.loads.len();
        let max =
            MAX_EXACT_MEMBERS.min((MAX_EXACT_WORK / self.weighted_steps().max(1) as u64).ilog2() as usize);
        if members > max {
            return Err(Error::TooManyForExact { members, most: max });
        }
        let bits = members.min(COLUMN_BITS);
        let (narrow, wide): (Vec<usize>, Vec<usize>) =
            (0..self.savings.len()).partition(|step| self.is_narrow(*step));
        let mut costs = subset_sums(self.additive.iter().copied());
        in_parallel(&mut costs, 1 << bits, threads, |first, rows| {
            for steps in narrow.chunks(BATCH) {
                self.add_narrow(steps, bits, first, rows);
            }
            for step in &wide {
                self.add_wide(*step, bits, first, rows);
            }
            for steps in self.pro_rata.chunks(BATCH) {
                add_pro_rata(steps, bits, first, rows);
            }
        });
        Ok(analyse(&costs, members))
    }

    /// Whether a step's net loads and saving fit in 32 bits, and a batch of such steps in 64.
    fn is_narrow(&self, step: usize) -> bool {
        let energy: u64 = self
            .loads
            .iter()
            .map(|loads| u64::from(loads[step].unsigned_abs()))
            .sum();
        let saving = self.savings[step].unsigned_abs();
        energy < 1 << 31 && saving < 1 << 32 && energy * saving < (1 << 63) / BATCH as u64
    }

    fn add_narrow(&self, steps: &[usize], bits: usize, first: usize, rows: &mut [i128]) {
        let tables: Vec<(Vec<i32>, Vec<i32>)> =
            steps.iter().map(|step| self.net_loads(*step, bits)).collect();
        let mut gains = vec![0; 1 << bits];
        let mut losses = vec![0; 1 << bits];
        for (row, costs) in (first..).zip(rows.chunks_mut(1 << bits)) {
            for (step, (by_column, by_row)) in steps.iter().zip(&tables) {
                let saving = self.savings[*step];
                let sums = if saving > 0 { &mut gains } else { &mut losses };
                add_imports(sums, by_column, by_row[row], saving.unsigned_abs() as u32);
            }
            for ((cost, gain), loss) in costs.iter_mut().zip(&mut gains).zip(&mut losses) {
                *cost += i128::from(std::mem::take(gain)) - i128::from(std::mem::take(loss));
            }
        }
    }

    fn add_wide(&self, step: usize, bits: usize, first: usize, rows: &mut [i128]) {
        let (by_column, by_row) = self.net_loads::<i64>(step, bits);
        let saving = i128::from(self.savings[step]);
        for (row, costs) in by_row[first..].iter().zip(rows.chunks_mut(1 << bits)) {
            for (cost, column) in costs.iter_mut().zip(&by_column) {
                *cost += saving * i128::from((row + column).max(0));
            }
        }
    }

    /// Returns a step's net loads by column and by row.
    fn net_loads<N: Copy + Default + Add<Output = N> + From<i32>>(
        &self,
        step: usize,
        bits: usize,
    ) -> (Vec<N>, Vec<N>) {
        let sums = |members: &[Vec<i32>]| subset_sums(members.iter().map(|loads| N::from(loads[step])));
        (sums(&self.loads[..bits]), sums(&self.loads[bits..]))
    }
}

impl Analysis {
    /// Analyses any game from the costs of all its coalitions, indexed by their members as bits. The first
    /// cost is ignored.
    ///
    /// # Errors
    /// Unless there are 2ⁿ costs for 1 to [`MAX_EXACT_MEMBERS`] members, or if they are too large.
    pub fn from_costs(members: usize, costs: &[i64]) -> Result<Self, Error> {
        match members {
            0 => return Err(Error::Members),
            1..=MAX_EXACT_MEMBERS => {}
            _ => {
                return Err(Error::TooManyForExact {
                    members,
                    most: MAX_EXACT_MEMBERS,
                });
            }
        }
        if costs.len() != 1 << members {
            return Err(Error::Length {
                expected: 1 << members,
                found: costs.len(),
            });
        }
        if costs
            .iter()
            .any(|cost| i128::from(*cost).abs() * members as i128 > MAX_MONEY)
        {
            return Err(Error::TooMuchMoney);
        }
        let costs: Vec<i128> = costs
            .iter()
            .map(|cost| i128::from(*cost) * PER_MILLIONTH)
            .collect();
        Ok(analyse(&costs, members))
    }
}

/// `costs` are in billionths.
fn analyse(costs: &[i128], members: usize) -> Analysis {
    let total = to_millionths(costs[costs.len() - 1]);
    Analysis {
        shapley: round_shares(
            &shapley_numerators(costs, members),
            DENOMINATOR * PER_MILLIONTH,
            total,
        ),
        standard_errors: None,
        total,
        coalitions: Coalitions::All(costs.iter().copied().map(to_millionths).collect()),
    }
}

fn add_pro_rata(steps: &[Vec<Entry>], bits: usize, first: usize, rows: &mut [i128]) {
    let sums = |members: &[Entry]| subset_sums(members.iter().map(Sides::of));
    let tables: Vec<_> = steps
        .iter()
        .map(|step| (sums(&step[..bits]), sums(&step[bits..])))
        .collect();
    let mut savings = vec![0.0; 1 << bits];
    for (row, costs) in (first..).zip(rows.chunks_mut(1 << bits)) {
        for (by_column, by_row) in &tables {
            let row = by_row[row];
            for (saving, column) in savings.iter_mut().zip(by_column) {
                *saving += (*column + row).saving();
            }
        }
        for (cost, saving) in costs.iter_mut().zip(&mut savings) {
            *cost -= std::mem::take(saving) as i128;
        }
    }
}

/// The inner loop. It is not inlined so that the compiler sees a 32 × 32 bit product of slices that don't
/// overlap.
#[inline(never)]
fn add_imports(sums: &mut [u64], columns: &[i32], row: i32, saving: u32) {
    for (sum, column) in sums.iter_mut().zip(columns) {
        *sum += u64::from((column + row).max(0).cast_unsigned()) * u64::from(saving);
    }
}

/// Returns the sum of every subset, indexed by its bits.
fn subset_sums<N: Copy + Default + Add<Output = N>>(values: impl ExactSizeIterator<Item = N>) -> Vec<N> {
    let mut sums = vec![N::default(); 1 << values.len()];
    for (bit, value) in values.enumerate() {
        let (without, with) = sums.split_at_mut(1 << bit);
        for (with, without) in with.iter_mut().zip(without) {
            *with = *without + value;
        }
    }
    sums
}

/// Returns the Shapley values times [`DENOMINATOR`].
fn shapley_numerators(costs: &[i128], members: usize) -> Vec<i128> {
    // A member joins a given coalition of s others with probability s! (n − 1 − s)! / n!.
    let mut weights = vec![0; members + 1];
    weights[0] = DENOMINATOR / members as i128;
    for size in 1..members {
        weights[size] = weights[size - 1] * size as i128 / (members - size) as i128;
    }
    // A cost counts against everyone as the coalition joined. For its members that is undone, and it counts
    // as the coalition formed.
    let mut numerators = vec![0; members];
    let mut joined = 0;
    for (coalition, cost) in costs.iter().enumerate().skip(1) {
        let size = coalition.count_ones() as usize;
        joined += cost * weights[size];
        let formed = cost * (weights[size - 1] + weights[size]);
        for member in members_of(coalition) {
            numerators[member] += formed;
        }
    }
    numerators.iter().map(|numerator| numerator - joined).collect()
}

fn members_of(mut coalition: usize) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let member = coalition.trailing_zeros() as usize;
        coalition &= coalition.checked_sub(1)?;
        Some(member)
    })
}

/// Compares the bills with the cost of every coalition.
pub(super) fn examine(costs: &[i64], bills: &[i64], tolerance: i64, assessment: &mut Assessment) {
    let billed = subset_sums(bills.iter().copied());
    for (coalition, (billed, cost)) in billed.iter().zip(costs).enumerate().skip(1) {
        assessment.examined += 1;
        if billed - cost > tolerance {
            assessment.better_alone += 1;
            assessment.keep_worst(billed - cost, || members_of(coalition).collect());
        }
    }
}
