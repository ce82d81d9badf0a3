//! Estimates Shapley values from seeded permutations, each with its reverse (antithetic sampling).

use allocation::splitmix64;

use super::pro_rata::prefix_savings;
use super::rounding::{round_shares, to_millionths};
use super::{
    Analysis, Assessment, Coalitions, Error, Game, MAX_SAMPLED_MEMBERS, MAX_SAMPLED_WORK, in_parallel,
};

/// The coalitions that the samples met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Samples {
    seed: u64,
    alone: Vec<i64>,
    /// For each sample and each k from 0 to n: the cost of the permutation's first k members, and that of the
    /// others.
    cuts: Vec<(i64, i64)>,
}

impl Game {
    /// Estimates Shapley values. A sample is one permutation and its reverse. The result doesn't depend on
    /// `threads`.
    ///
    /// # Errors
    /// At once, for fewer than 2 samples or beyond [`MAX_SAMPLED_MEMBERS`] or [`MAX_SAMPLED_WORK`].
    pub fn sample(&self, samples: u64, seed: u64, threads: usize) -> Result<Analysis, Error> {
        let members = self.loads.len();
        let max =
            MAX_SAMPLED_MEMBERS.min(MAX_SAMPLED_WORK / self.weighted_steps().max(1) as u64) / members as u64;
        if !(2..=max).contains(&samples) {
            return Err(Error::Samples { most: max });
        }
        let mut totals = vec![0; self.savings.len()];
        for loads in &self.loads {
            for (total, load) in totals.iter_mut().zip(loads) {
                *total += i64::from(*load);
            }
        }
        let total = self.cost(&(0..members).collect::<Vec<_>>());
        let mut cuts = vec![(0, total); samples as usize * (members + 1)];
        in_parallel(&mut cuts, members + 1, threads, |first, rows| {
            for (sample, cuts) in (first..).zip(rows.chunks_mut(members + 1)) {
                self.walk(&permutation(seed, sample, members), &totals, &mut cuts[1..]);
                // Floating-point sums may depend on the order of the members.
                cuts[members].0 = total;
            }
        });
        let drawn = Samples {
            seed,
            alone: self.costs_alone(),
            cuts,
        };
        let mut sums = vec![0; members];
        drawn.each_marginal(|member, both| sums[member] += both);
        Ok(Analysis {
            shapley: round_shares(&sums, 2 * i128::from(samples), total),
            standard_errors: Some(drawn.standard_errors(&sums, samples.into())),
            total,
            coalitions: Coalitions::Sampled(drawn),
        })
    }

    /// Lets the members join one by one, and writes the costs of those who have joined and of the rest.
    fn walk(&self, order: &[usize], totals: &[i64], cuts: &mut [(i64, i64)]) {
        let mut nets = vec![0; totals.len()];
        let mut joined = 0;
        let mut rest = self.additive.iter().sum::<i128>();
        let saved = prefix_savings(&self.pro_rata, order.iter().copied());
        let saved_by_rest = prefix_savings(&self.pro_rata, order.iter().rev().copied());
        for (count, (member, cut)) in (1..).zip(order.iter().zip(cuts)) {
            joined += self.additive[*member];
            rest -= self.additive[*member];
            let mut costs = (joined - saved[count], rest - saved_by_rest[order.len() - count]);
            for (((net, load), total), saving) in nets
                .iter_mut()
                .zip(&self.loads[*member])
                .zip(totals)
                .zip(&self.savings)
            {
                *net += i64::from(*load);
                costs.0 += import_cost(*net, *saving);
                costs.1 += import_cost(total - *net, *saving);
            }
            *cut = (to_millionths(costs.0), to_millionths(costs.1));
        }
    }
}

impl Samples {
    fn each(&self) -> impl Iterator<Item = (Vec<usize>, &[(i64, i64)])> {
        let members = self.alone.len();
        let rows = self.cuts.chunks(members + 1).enumerate();
        rows.map(move |(sample, cuts)| (permutation(self.seed, sample, members), cuts))
    }

    /// Visits each member in each sample, with the sum of its marginal costs in both directions.
    fn each_marginal(&self, mut visit: impl FnMut(usize, i128)) {
        for (order, cuts) in self.each() {
            for (member, pair) in order.into_iter().zip(cuts.windows(2)) {
                visit(
                    member,
                    i128::from(pair[1].0 - pair[0].0) + i128::from(pair[0].1 - pair[1].1),
                );
            }
        }
    }

    /// A permutation and its reverse are not independent, so their mean counts as one observation.
    fn standard_errors(&self, sums: &[i128], samples: i128) -> Vec<i64> {
        // The sum of squares could overflow, so it is kept as quotient and remainder.
        let divisor = 4 * samples * (samples - 1);
        let mut variances = vec![(0, 0); sums.len()];
        self.each_marginal(|member, both| {
            let square = (both - sums[member] / samples).pow(2);
            variances[member].0 += square / divisor;
            variances[member].1 += square % divisor;
        });
        variances
            .iter()
            .map(|(quotient, remainder)| (quotient + remainder / divisor).isqrt() as i64)
            .collect()
    }

    /// Compares the bills with the cost of every coalition met. A 128-bit hash recognises those that were met
    /// before.
    pub(super) fn examine(&self, bills: &[i64], tolerance: i64, assessment: &mut Assessment) {
        let hash_of = |member: usize| {
            u128::from(splitmix64(2 * member as u64)) << 64 | u128::from(splitmix64(2 * member as u64 + 1))
        };
        let mut stable = Vec::new();
        let mut better = Vec::new();
        let mut examine = |hash: u128, gain: i64, members: &[usize]| {
            if gain > tolerance {
                better.push(hash);
                assessment.keep_worst(gain, || members.to_vec());
            } else {
                stable.push(hash);
            }
        };
        for (member, (bill, alone)) in bills.iter().zip(&self.alone).enumerate() {
            examine(hash_of(member), bill - alone, &[member]);
        }
        let all_billed: i64 = bills.iter().sum();
        let all_hash = (0..bills.len()).fold(0, |hash, member| hash ^ hash_of(member));
        for (order, cuts) in self.each() {
            let mut hash = 0;
            let mut billed = 0;
            for (size, member) in (1..).zip(&order) {
                hash ^= hash_of(*member);
                billed += bills[*member];
                examine(hash, billed - cuts[size].0, &order[..size]);
                if size < order.len() {
                    examine(
                        all_hash ^ hash,
                        all_billed - billed - cuts[size].1,
                        &order[size..],
                    );
                }
            }
        }
        assessment.better_alone = count_distinct(better);
        assessment.examined = assessment.better_alone + count_distinct(stable);
    }
}

fn count_distinct(mut hashes: Vec<u128>) -> u64 {
    hashes.sort_unstable();
    hashes.dedup();
    hashes.len() as u64
}

/// The part of a coalition's cost in a step that is not additive.
fn import_cost(net: i64, saving: i64) -> i128 {
    i128::from(net.max(0)) * i128::from(saving)
}

/// A Fisher–Yates shuffle that depends only on its arguments.
fn permutation(seed: u64, sample: usize, members: usize) -> Vec<usize> {
    let stream = splitmix64(splitmix64(seed).wrapping_add(sample as u64));
    let mut order: Vec<usize> = (0..members).collect();
    for last in 1..members {
        let random = splitmix64(stream.wrapping_add(last as u64));
        order.swap(last, (random % (last as u64 + 1)) as usize);
    }
    order
}
