//! An asset's four flows and its residual (docs/internals/rules.md, "An asset's flows" and "Targets of an
//! asset's postings").
//!
//! Sums wrap and products saturate at 128 bits, far beyond the ledger's limits. Wrapping keeps sums
//! independent of their order.

/// An amount of energy and its CO2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EnergyCo2 {
    /// Watt-hours.
    pub energy: i128,
    /// Grams.
    pub co2: i128,
}

impl EnergyCo2 {
    /// Creates an amount from watt-hours and grams.
    pub fn new(energy: impl Into<i128>, co2: impl Into<i128>) -> EnergyCo2 {
        EnergyCo2 {
            energy: energy.into(),
            co2: co2.into(),
        }
    }

    /// Returns the proportional CO2 of `energy`, rounded half away from zero, or 0 if this amount's energy is
    /// ≤ 0.
    pub fn of(self, energy: i128) -> i128 {
        if self.energy <= 0 || energy == 0 || self.co2 == 0 {
            return 0;
        }

        let product = self.co2.saturating_mul(energy);
        let whole = product / self.energy;
        let rest = product % self.energy;

        let is_half_or_more = rest.unsigned_abs() >= self.energy.unsigned_abs().div_ceil(2);
        if is_half_or_more {
            whole + rest.signum()
        } else {
            whole
        }
    }

    /// Returns `energy` with its proportional CO2.
    pub fn part(self, energy: i128) -> EnergyCo2 {
        EnergyCo2 {
            energy,
            co2: self.of(energy),
        }
    }
}

impl std::ops::Add for EnergyCo2 {
    type Output = EnergyCo2;

    fn add(self, other: EnergyCo2) -> EnergyCo2 {
        EnergyCo2 {
            energy: self.energy.wrapping_add(other.energy),
            co2: self.co2.wrapping_add(other.co2),
        }
    }
}

impl std::ops::Neg for EnergyCo2 {
    type Output = EnergyCo2;

    fn neg(self) -> EnergyCo2 {
        EnergyCo2 {
            energy: self.energy.wrapping_neg(),
            co2: self.co2.wrapping_neg(),
        }
    }
}

impl std::ops::Sub for EnergyCo2 {
    type Output = EnergyCo2;

    fn sub(self, other: EnergyCo2) -> EnergyCo2 {
        self + -other
    }
}

impl std::ops::AddAssign for EnergyCo2 {
    fn add_assign(&mut self, other: EnergyCo2) {
        *self = *self + other;
    }
}

impl std::ops::SubAssign for EnergyCo2 {
    fn sub_assign(&mut self, other: EnergyCo2) {
        *self = *self - other;
    }
}

/// An asset's flows in an epoch, excluding its own residual, contract and counter statements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AssetFlows {
    /// Generation: own outflow.
    pub made: EnergyCo2,
    /// Consumption: own inflow.
    pub used: EnergyCo2,
    /// Foreign inflow.
    pub got: EnergyCo2,
    /// Foreign outflow.
    pub gave: EnergyCo2,
}

/// The targets of an asset's residual postings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Residual {
    /// To `upstream_from`: the part of a surplus that is netted against the asset's consumption.
    pub net_out: EnergyCo2,
    /// To `upstream_to`: the rest of a surplus.
    pub end_out: EnergyCo2,
    /// From `upstream_to`: the part of a deficit that is netted against the asset's generation.
    pub net_in: EnergyCo2,
    /// From `upstream_from`: the rest of a deficit.
    pub end_in: EnergyCo2,
}

impl AssetFlows {
    /// Returns `R`: foreign inflow minus foreign outflow.
    pub fn residual(&self) -> i128 {
        self.got.energy - self.gave.energy
    }

    /// Returns the standing `P`: what the asset can sell (+) or must buy (−), before its own contracts.
    pub fn standing(&self) -> i128 {
        self.residual() + self.made.energy - self.used.energy
    }

    /// Moves a foreign flow with negative energy to the other side: first `gave`, then `got`.
    pub(crate) fn normalised(mut self) -> AssetFlows {
        if self.gave.energy < 0 {
            self.got -= self.gave;
            self.gave = EnergyCo2::default();
        }
        if self.got.energy < 0 {
            self.gave -= self.got;
            self.got = EnergyCo2::default();
        }
        self
    }

    /// Splits the residual: it is netted against the asset's own metered flow first, and the rest is passed
    /// on.
    pub fn close(&self) -> Residual {
        let residual = self.residual();
        let AssetFlows {
            made,
            used,
            got,
            gave,
        } = self.normalised();

        let mut postings = Residual::default();
        if residual > 0 {
            let netted = residual.min(used.energy).max(0);
            postings.net_out = used.part(netted);
            postings.end_out = got.part(residual - netted);
        } else if residual < 0 {
            let netted = (-residual).min(made.energy).max(0);
            postings.net_in = made.part(netted);
            postings.end_in = gave.part(-residual - netted);
        }
        postings
    }
}

impl Residual {
    /// Returns the outgoing minus the incoming CO2.
    pub(crate) fn co2(&self) -> i128 {
        let out = self.net_out + self.end_out;
        (out - self.net_in - self.end_in).co2
    }
}
