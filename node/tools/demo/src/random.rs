//! Seeded choices for the demonstration, the same on every machine. Not for keys or nonces.

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

/// A seeded stream of numbers.
#[derive(Debug, Clone)]
pub(super) struct Seeded(SplitMix64);

impl Seeded {
    pub(super) fn new(seed: u64) -> Self {
        Self(SplitMix64::seed_from_u64(seed))
    }

    /// A number in `least..=most`. The bias of the remainder is below 2^-50 at the ranges used here.
    pub(super) fn between(&mut self, min: u64, max: u64) -> u64 {
        min + self.0.next_u64() % (max - min + 1)
    }

    /// `many` different numbers below `below`, in random order.
    pub(super) fn distinct(&mut self, many: usize, below: usize) -> Vec<usize> {
        let mut all: Vec<usize> = (0..below).collect();
        for place in (1..all.len()).rev() {
            let other = usize::try_from(self.between(0, place as u64)).unwrap_or(0);
            all.swap(place, other);
        }
        all.truncate(many);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_match_the_splitmix64_reference_and_stay_in_range() {
        // First outputs of SplitMix64 for seed 0, as its author's reference prints them.
        let mut zero = Seeded::new(0);
        assert_eq!(
            [zero.0.next_u64(), zero.0.next_u64()],
            [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4]
        );
        let mut seeded = Seeded::new(7);
        assert!(
            (0..1_000)
                .map(|_| seeded.between(3, 5))
                .all(|n| (3..=5).contains(&n))
        );
        let mut drawn = seeded.distinct(25, 145);
        drawn.sort_unstable();
        drawn.dedup();
        assert_eq!(drawn.len(), 25);
        assert!(drawn.iter().all(|&n| n < 145));
    }
}
