//! The figures of one asset: what its meter and others moved, and the residual that it hands on.
//!
//! Sums wrap and products stop at the ends of 128 bits: far beyond any figure that a ledger keeps, and the same whatever the
//! order in which they are added.

/// Energy in watt-hours and the CO2 that goes with it, in grams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    /// Watt-hours.
    pub energy: i128,
    /// Grams.
    pub co2: i128,
}

impl Mix {
    /// A mix of these.
    pub fn new(energy: impl Into<i128>, co2: impl Into<i128>) -> Mix {
        Mix {
            energy: energy.into(),
            co2: co2.into(),
        }
    }

    /// The CO2 of `energy` out of this mix: its part, rounded half away from zero; 0 where the mix has no energy.
    pub fn of(self, energy: i128) -> i128 {
        if self.energy <= 0 || energy == 0 {
            return 0;
        }
        let product = self.co2.saturating_mul(energy);
        let (whole, rest) = (product / self.energy, product % self.energy);
        whole
            + if rest.unsigned_abs() >= self.energy.unsigned_abs().div_ceil(2) {
                rest.signum()
            } else {
                0
            }
    }

    /// So much energy out of this mix, with its CO2.
    pub fn part(self, energy: i128) -> Mix {
        Mix {
            energy,
            co2: self.of(energy),
        }
    }
}

impl std::ops::Add for Mix {
    type Output = Mix;

    fn add(self, other: Mix) -> Mix {
        Mix {
            energy: self.energy.wrapping_add(other.energy),
            co2: self.co2.wrapping_add(other.co2),
        }
    }
}

impl std::ops::Neg for Mix {
    type Output = Mix;

    fn neg(self) -> Mix {
        Mix {
            energy: self.energy.wrapping_neg(),
            co2: self.co2.wrapping_neg(),
        }
    }
}

impl std::ops::Sub for Mix {
    type Output = Mix;

    fn sub(self, other: Mix) -> Mix {
        self + -other
    }
}

impl std::ops::AddAssign for Mix {
    fn add_assign(&mut self, other: Mix) {
        *self = *self + other;
    }
}

impl std::ops::SubAssign for Mix {
    fn sub_assign(&mut self, other: Mix) {
        *self = *self - other;
    }
}

/// What moved on an asset's side in an epoch, without its own residual, contracts and counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// Its meter's, going out.
    pub made: Mix,
    /// Its meter's, coming in.
    pub used: Mix,
    /// Others', coming in.
    pub got: Mix,
    /// Others', going out.
    pub gave: Mix,
}

/// The lines with which an asset hands on what passed through.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Residual {
    /// To `upstream_from`: what the asset's own meter had drawn from there.
    pub net_out: Mix,
    /// To `upstream_to`: the rest of a surplus.
    pub end_out: Mix,
    /// From `upstream_to`: what the asset's own meter had delivered there.
    pub net_in: Mix,
    /// From `upstream_from`: the rest of a deficit.
    pub end_in: Mix,
}

impl Figures {
    /// What others moved in, less what they moved out.
    pub fn residual(&self) -> i128 {
        self.got.energy - self.gave.energy
    }

    /// What the asset has to sell (+) or must buy (−), before its own contracts.
    pub fn standing(&self) -> i128 {
        self.residual() + self.made.energy - self.used.energy
    }

    /// The same, with a mix of less than nothing counted on the other side.
    pub(crate) fn turned(mut self) -> Figures {
        if self.gave.energy < 0 {
            self.got -= self.gave;
            self.gave = Mix::default();
        }
        if self.got.energy < 0 {
            self.gave -= self.got;
            self.got = Mix::default();
        }
        self
    }

    /// What the asset hands on: first with the upstream with which its own meter moved it, then with the other one.
    pub fn close(&self) -> Residual {
        let residual = self.residual();
        let Figures {
            made,
            used,
            got,
            gave,
        } = self.turned();
        let mut lines = Residual::default();
        if residual > 0 {
            let netted = residual.min(used.energy).max(0);
            lines.net_out = used.part(netted);
            lines.end_out = got.part(residual - netted);
        } else if residual < 0 {
            let netted = (-residual).min(made.energy).max(0);
            lines.net_in = made.part(netted);
            lines.end_in = gave.part(-residual - netted);
        }
        lines
    }
}

impl Residual {
    /// The CO2 that goes out with it, less what comes in.
    pub(crate) fn co2(&self) -> i128 {
        let out = self.net_out + self.end_out;
        (out - self.net_in - self.end_in).co2
    }
}
