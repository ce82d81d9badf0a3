//! A seeded random number generator that gives the same stream on every platform.

/// A SplitMix64 generator: small, seedable and platform-independent.
#[derive(Clone, Debug)]
pub struct Rng(pub u64);

impl Rng {
    /// Returns the next random `u64`.
    pub fn roll(&mut self) -> u64 {
        let number = allocation::splitmix64(self.0);
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        number
    }

    /// Returns a number below `n`, which must not be zero.
    pub fn below(&mut self, n: u64) -> u64 {
        self.roll() % n
    }

    /// Returns true with a probability of `percent` percent.
    pub fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    /// Returns a number in `low..=high`.
    pub fn between(&mut self, low: i64, high: i64) -> i64 {
        low + i64::try_from(self.below((high - low + 1).unsigned_abs())).expect("a small range")
    }

    /// Generates a value with a probability of `percent` percent.
    pub(crate) fn maybe<T>(&mut self, percent: u64, value: impl FnOnce(&mut Rng) -> T) -> Option<T> {
        if self.chance(percent) {
            Some(value(self))
        } else {
            None
        }
    }

    /// Picks an element of `from`, which must not be empty.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[usize::try_from(self.below(from.len() as u64)).expect("small")]
    }
}
