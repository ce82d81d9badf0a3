//! Balances: the 128-bit sums of one asset's side of its statements.
//!
//! The asset's own metered statements are production and consumption. All other flows are pass-through.

use crate::base::canonical::canonical_struct;
use crate::model::asset::AssetId;
use crate::model::statement::{MeterSide, Statement};

/// Energy in watt-hours and the CO2 that belongs to it, in grams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    /// The energy, in watt-hours.
    pub energy: i128,
    /// The CO2, in grams.
    pub co2: i128,
}

canonical_struct!(Flow { energy, co2 });

impl Flow {
    fn add(&mut self, energy: i128, co2: i128) {
        // Sums of less than 2^64 statements of at most 2^53 each: far below 2^127.
        self.energy = self.energy.saturating_add(energy);
        self.co2 = self.co2.saturating_add(co2);
    }
}

/// The flows of a set of statements, from one asset's perspective.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Balance {
    /// The sum of the asset's own outgoing metered statements.
    pub production: Flow,
    /// The sum of the asset's own incoming metered statements.
    pub consumption: Flow,
    /// The sum of all other incoming statements.
    pub inflow: Flow,
    /// The sum of all other outgoing statements.
    pub outflow: Flow,
}

canonical_struct!(Balance {
    production,
    consumption,
    inflow,
    outflow
});

impl Balance {
    /// Adds a statement from the perspective of `asset`. Ignores a statement that doesn't involve it.
    pub fn add(&mut self, asset: &AssetId, statement: &Statement) {
        let own = statement.meter() == Some(asset);
        let energy = statement.energy.wide();
        let co2 = statement.co2eq.wide();
        if statement.from == *asset {
            self.add_side(MeterSide::From, own, energy, co2);
        }
        if statement.to == *asset {
            self.add_side(MeterSide::To, own, energy, co2);
        }
    }

    /// Adds one side of a statement. `own` is true for the asset's own metered statements.
    pub fn add_side(&mut self, side: MeterSide, own: bool, energy: i128, co2: i128) {
        let flow = match (side, own) {
            (MeterSide::From, true) => &mut self.production,
            (MeterSide::To, true) => &mut self.consumption,
            (MeterSide::To, false) => &mut self.inflow,
            (MeterSide::From, false) => &mut self.outflow,
        };
        flow.add(energy, co2);
    }

    /// Adds another balance.
    pub fn merge(&mut self, other: &Balance) {
        self.production.add(other.production.energy, other.production.co2);
        self.consumption
            .add(other.consumption.energy, other.consumption.co2);
        self.inflow.add(other.inflow.energy, other.inflow.co2);
        self.outflow.add(other.outflow.energy, other.outflow.co2);
    }

    /// The residual (step 2): the energy that passed through and must be balanced with an upstream, with its
    /// CO2.
    pub fn residual(&self) -> Flow {
        Flow {
            energy: self.inflow.energy - self.outflow.energy,
            co2: self.inflow.co2 - self.outflow.co2,
        }
    }

    /// The position (step 4): the energy to sell (+) or to buy (−), with its CO2.
    pub fn position(&self) -> Flow {
        let residual = self.residual();
        Flow {
            energy: residual.energy + self.production.energy - self.consumption.energy,
            co2: residual.co2 + self.production.co2 - self.consumption.co2,
        }
    }

    /// The total inflow, including the asset's own consumption.
    pub fn total_in(&self) -> Flow {
        Flow {
            energy: self.inflow.energy + self.consumption.energy,
            co2: self.inflow.co2 + self.consumption.co2,
        }
    }

    /// The total outflow, including the asset's own production.
    pub fn total_out(&self) -> Flow {
        Flow {
            energy: self.outflow.energy + self.production.energy,
            co2: self.outflow.co2 + self.production.co2,
        }
    }
}
