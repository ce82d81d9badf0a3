//! Steps in which a shared kWh is worth different amounts to members on the same side.
//!
//! A coalition divides the shared energy in proportion to need and surplus, so each kWh saves the buyers'
//! weighted mean worth less the sellers'. That takes a division for each coalition, which is done in floating
//! point and in a fixed order.

use std::ops::Add;

/// A member's net load, and what a shared kWh is worth to it.
pub(super) type Entry = (i32, i64);

/// Such a step counts as this many ordinary ones towards the limits of time and memory.
pub(super) const WEIGHT: usize = 4;

/// The sums of some members in one step: watt-hours, and their worth in billionths.
#[derive(Clone, Copy, Default)]
pub(super) struct Sides {
    need: f64,
    need_worth: f64,
    surplus: f64,
    surplus_worth: f64,
}

impl Sides {
    pub(super) fn of(&(load, worth): &Entry) -> Self {
        let need = f64::from(load.max(0));
        let surplus = -f64::from(load.min(0));
        Self {
            need,
            need_worth: need * worth as f64,
            surplus,
            surplus_worth: surplus * worth as f64,
        }
    }

    /// Returns what sharing saves these members, in billionths.
    #[inline]
    pub(super) fn saving(self) -> f64 {
        (self.need_worth * self.surplus - self.surplus_worth * self.need)
            / self.need.max(self.surplus).max(1.0)
    }
}

impl Add for Sides {
    type Output = Self;

    #[inline]
    fn add(self, other: Self) -> Self {
        Self {
            need: self.need + other.need,
            need_worth: self.need_worth + other.need_worth,
            surplus: self.surplus + other.surplus,
            surplus_worth: self.surplus_worth + other.surplus_worth,
        }
    }
}

/// Returns what the first 0, 1, 2, … members of `order` save in all steps, in billionths.
pub(super) fn prefix_savings(
    steps: &[Vec<Entry>],
    order: impl ExactSizeIterator<Item = usize> + Clone,
) -> Vec<i128> {
    let mut savings = vec![0.0; order.len() + 1];
    for step in steps {
        let mut sides = Sides::default();
        for (member, saving) in order.clone().zip(&mut savings[1..]) {
            sides = sides + Sides::of(&step[member]);
            *saving += sides.saving();
        }
    }
    savings.into_iter().map(|saving| saving as i128).collect()
}
