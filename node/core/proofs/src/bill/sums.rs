//! The sums on the lines of a bill. They are signed, because a correction is the difference of two of them.

use std::ops::{AddAssign, SubAssign};

/// Traded energy and the money for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Charge {
    pub(super) energy_wh: i128,
    /// In millionths of the currency.
    pub(super) amount_micro: i128,
}

impl Charge {
    pub(super) fn is_zero(self) -> bool {
        self == Charge::default()
    }
}

impl AddAssign for Charge {
    fn add_assign(&mut self, other: Charge) {
        self.energy_wh += other.energy_wh;
        self.amount_micro += other.amount_micro;
    }
}

impl SubAssign for Charge {
    fn sub_assign(&mut self, other: Charge) {
        self.energy_wh -= other.energy_wh;
        self.amount_micro -= other.amount_micro;
    }
}

/// What a meter measured under one label.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MeterEnergy {
    pub(super) drawn_wh: i128,
    pub(super) fed_in_wh: i128,
}

impl SubAssign for MeterEnergy {
    fn sub_assign(&mut self, other: MeterEnergy) {
        self.drawn_wh -= other.drawn_wh;
        self.fed_in_wh -= other.fed_in_wh;
    }
}
