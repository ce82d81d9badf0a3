//! Largest-remainder apportionment, which divides a pool's energy among its contracts.
//!
//! Unless all weights are 0, the parts add up to exactly the total, and each is its exact proportion rounded
//! down or up.

use std::cmp::Reverse;
use std::iter::Sum;
use std::ops::{Add, Div, Mul, Rem, Sub};

/// Shares are given in millionths.
const FULL_SHARE: i128 = 1_000_000;

/// Returns how much of `available` a pool with these fixed shares divides.
pub(crate) fn fixed_total(available: i128, shares: &[i128]) -> i128 {
    let sum: i128 = shares.iter().sum();
    // Shares that miss 1 only by rounding, such as three times 0.333333, count as 1.
    let is_whole = FULL_SHARE - sum < i128::try_from(shares.len()).unwrap_or(FULL_SHARE);
    if is_whole {
        available
    } else {
        available * sum / FULL_SHARE
    }
}

/// The integer widths that apportionment runs in.
pub(crate) trait Integer:
    Copy
    + Ord
    + From<bool>
    + Sum
    + Add<Output = Self>
    + Sub<Output = Self>
    + Mul<Output = Self>
    + Div<Output = Self>
    + Rem<Output = Self>
    + TryInto<usize>
{
}

impl Integer for i64 {}
impl Integer for i128 {}

/// Divides `total` in proportion to `weights` (each ≥ 0) and writes the result to `parts`. Among equal
/// remainders, index `epoch mod n` is first and the others follow cyclically.
pub fn apportion(total: i64, weights: &[i64], epoch: u64, parts: &mut Vec<i64>) {
    let largest = weights.iter().max().copied().unwrap_or(0);
    if total.checked_mul(largest).is_some() {
        return apportion_in(total, weights, epoch, parts);
    }

    // The products don't fit into 64 bits, so take the slower way.
    let weights: Vec<i128> = weights.iter().copied().map(i128::from).collect();
    let mut wide = Vec::new();
    apportion_in(i128::from(total), &weights, epoch, &mut wide);
    parts.clear();
    // No part exceeds the total.
    parts.extend(wide.into_iter().map(|part| i64::try_from(part).unwrap_or(total)));
}

/// [`apportion`] for an integer type that is wide enough for every `total × weight`.
pub(crate) fn apportion_in<N: Integer>(total: N, weights: &[N], epoch: u64, parts: &mut Vec<N>) {
    // `From<bool>` is the standard conversion that gives 0 and 1 in every integer type.
    let zero = N::from(false);
    let one = N::from(true);

    parts.clear();
    let sum: N = weights.iter().copied().sum();
    if sum == zero {
        parts.resize(weights.len(), zero);
        return;
    }

    // Among equal remainders the lowest `turn` wins. Index `first` has turn 0 and moves with the epoch, so no
    // contract is always favoured.
    let count = weights.len();
    let first = usize::try_from(epoch % count as u64).unwrap_or(0);
    let mut turn = count - first;

    // Round every part down.
    let mut remainders = Vec::with_capacity(count);
    let mut left = total;
    for weight in weights {
        turn = if turn == count { 0 } else { turn };
        let product = total * *weight;
        let part = product / sum;
        parts.push(part);
        left = left - part;
        remainders.push((Reverse(product % sum), turn));
        turn += 1;
    }

    // Give the units that are left to the largest remainders, one each.
    let left = left.try_into().unwrap_or(0);
    if left == 0 {
        return;
    }
    remainders.select_nth_unstable(left - 1);
    for (_, turn) in &remainders[..left] {
        let part = &mut parts[(turn + first) % count];
        *part = *part + one;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leftover_units_go_to_the_largest_remainders_and_ties_rotate() {
        let parts = |total, weights: &[i64], epoch| {
            let mut parts = Vec::new();
            apportion(total, weights, epoch, &mut parts);
            parts
        };
        assert_eq!(parts(10, &[3, 3, 1], 0), [4, 4, 2]);
        assert_eq!(
            [parts(1, &[1, 1, 1], 0), parts(1, &[1, 1, 1], 4)],
            [[1, 0, 0], [0, 1, 0]]
        );
        assert_eq!(parts(2, &[1, 1, 1], 2), [1, 0, 1]);
        assert_eq!(parts(5, &[0, 0], 0), [0, 0]);
        // Products beyond 64 bits.
        assert_eq!(parts(1 << 40, &[1 << 40, 1 << 40], 0), [1 << 39, 1 << 39]);
    }
}
