//! Rounds costs and shares to millionths.

use std::cmp::Reverse;

/// Watt-hours × price gives billionths of the currency.
pub(super) const PER_MILLIONTH: i128 = 1_000;

/// Rounds a cost in billionths, halves away from zero. A game's limit on money makes the result fit.
pub(super) fn to_millionths(cost: i128) -> i64 {
    ((cost + cost.signum() * PER_MILLIONTH / 2) / PER_MILLIONTH) as i64
}

/// Rounds fractions of either sign so that they add up to `total`, their rounded sum. The largest remainders
/// are rounded up, and among equal ones the first.
pub(super) fn round_shares(numerators: &[i128], denominator: i128, total: i64) -> Vec<i64> {
    let mut shares: Vec<i64> = numerators
        .iter()
        .map(|numerator| numerator.div_euclid(denominator) as i64)
        .collect();
    let left = total - shares.iter().sum::<i64>();
    let mut order: Vec<usize> = (0..shares.len()).collect();
    order.sort_by_key(|member| Reverse(numerators[*member].rem_euclid(denominator)));
    for (member, _) in order.into_iter().zip(0..left) {
        shares[member] += 1;
    }
    shares
}
