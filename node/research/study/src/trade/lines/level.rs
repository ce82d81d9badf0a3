//! The axis on which members give way, with exact arithmetic on its points.

use std::cmp::Ordering;

/// The stages, in the order of falling flow. Against exports, members pass through the first three backwards.
pub(super) const CURTAIL: usize = 0;
pub(super) const CHARGE_MORE: usize = 1;
pub(super) const DISCHARGE_LESS: usize = 2;
pub(super) const CHARGE_LESS: usize = 3;
pub(super) const DISCHARGE_MORE: usize = 4;
pub(super) const SHED_LOAD: usize = 5;
pub(super) const STAGES: usize = 6;

/// A stage, and the fraction `part / whole` of it that has been passed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Level {
    pub(super) stage: usize,
    pub(super) part: i64,
    pub(super) whole: i64,
}

/// A level's fraction of an amount.
pub(super) struct Portion {
    pub(super) rounded_down: i64,
    pub(super) is_exact: bool,
}

impl Level {
    /// The level at which nobody gives way.
    pub(super) const REQUESTED: Self = Self::start_of(CHARGE_LESS);

    pub(super) const fn start_of(stage: usize) -> Self {
        Self {
            stage,
            part: 0,
            whole: 1,
        }
    }

    pub(super) const fn end_of(stage: usize) -> Self {
        Self {
            stage,
            part: 1,
            whole: 1,
        }
    }

    /// Returns the part of an amount that the level has passed.
    pub(super) fn of(self, amount: i64) -> Portion {
        // Division is much faster in 64 bits, which most products fit.
        if let Some(product) = amount.checked_mul(self.part) {
            return Portion {
                rounded_down: product / self.whole,
                is_exact: product % self.whole == 0,
            };
        }

        let product = i128::from(amount) * i128::from(self.part);
        let whole = i128::from(self.whole);
        Portion {
            rounded_down: (product / whole) as i64,
            is_exact: product % whole == 0,
        }
    }
}

impl Ord for Level {
    fn cmp(&self, other: &Self) -> Ordering {
        // Multiplying crosswise compares the fractions exactly.
        let own_part = i128::from(self.part) * i128::from(other.whole);
        let other_part = i128::from(other.part) * i128::from(self.whole);
        (self.stage, own_part).cmp(&(other.stage, other_part))
    }
}

impl PartialOrd for Level {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Level {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Level {}

/// A flow that falls by `fall` over a whole stage, from `start`.
#[derive(Clone, Copy, Default)]
pub(super) struct Linear {
    pub(super) start: i64,
    pub(super) fall: i64,
}

impl Linear {
    pub(super) fn constant(flow: i64) -> Self {
        Self { start: flow, fall: 0 }
    }

    /// Compares the flow at a level with an amount.
    pub(super) fn compare(self, level: Level, amount: i64) -> Ordering {
        let excess = (i128::from(self.start) - i128::from(amount)) * i128::from(level.whole);
        excess.cmp(&(i128::from(self.fall) * i128::from(level.part)))
    }
}
