//! A settlement: a metered amount for `(meter, epoch)`, the only source of physical energy in the ledger.

use crate::base::canonical::canonical_struct;
use crate::base::units::{Epoch, GramsCo2, MAX_SETTLEMENT, Wh};
use crate::model::asset::{AssetId, Handle, Links, ROOT, ROOT_HANDLE};
use crate::model::balancing_rule::Rule;
use crate::model::statement::{Label, MeterSide};
use serde::{Deserialize, Serialize};

/// What a meter operator reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settlement {
    /// The meter; it becomes an asset if it is none yet.
    pub meter: AssetId,
    /// The time unit it was measured in.
    pub epoch: Epoch,
    /// How much flowed; negative swaps the sides. At most 2^40 Wh in magnitude.
    pub consumption: Wh,
    /// The tariff or channel, as given by the meter operator.
    pub label: Label,
    /// The CO2 it carries, as given. At most 2^40 g in magnitude.
    pub co2eq: GramsCo2,
    /// Seal this meter's epoch this many epochs earlier once the whole batch is booked.
    pub autoseal: Option<u64>,
}

canonical_struct!(Settlement {
    meter,
    epoch,
    consumption,
    label,
    co2eq,
    autoseal
});

impl Settlement {
    /// The name of the figure that is beyond ±2^40, if one is.
    pub fn out_of_range(&self) -> Option<&'static str> {
        if beyond(self.consumption.get()) {
            Some("consumption")
        } else if beyond(self.co2eq.get()) {
            Some("co2eq")
        } else {
            None
        }
    }
}

/// Whether a settlement's figure is beyond ±2^40.
pub fn beyond(figure: i64) -> bool {
    figure.unsigned_abs() > MAX_SETTLEMENT.unsigned_abs()
}

/// The same as [`flow`], on numbers instead of names: the meter's side, then who delivers and who receives.
pub(crate) fn sides(links: Links, meter: Handle, consumption: i64) -> (MeterSide, Handle, Handle) {
    let (side, partner) = match (links.to(), links.from()) {
        (Some(to), _) => (MeterSide::From, to),
        (None, Some(from)) => (MeterSide::To, from),
        (None, None) => (MeterSide::To, ROOT_HANDLE),
    };
    match if consumption < 0 { side.other() } else { side } {
        MeterSide::From => (MeterSide::From, meter, partner),
        MeterSide::To => (MeterSide::To, partner, meter),
    }
}

/// The meter's side of a settlement, and the asset on the other side.
///
/// With `to` the meter delivers to it, else with `from` it draws from it, else it draws from the root. A negative
/// amount swaps the sides.
pub fn flow(rule: &Rule, consumption: Wh) -> (MeterSide, AssetId) {
    let (side, partner) = match (&rule.to, &rule.from) {
        (Some(to), _) => (MeterSide::From, to.clone()),
        (None, Some(from)) => (MeterSide::To, from.clone()),
        (None, None) => (MeterSide::To, ROOT.clone()),
    };
    (if consumption.get() < 0 { side.other() } else { side }, partner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_reach_to_the_bound_and_no_farther() {
        for figure in [0, MAX_SETTLEMENT, -MAX_SETTLEMENT] {
            assert!(!beyond(figure), "{figure}");
        }
        for figure in [MAX_SETTLEMENT + 1, -MAX_SETTLEMENT - 1, i64::MAX, i64::MIN] {
            assert!(beyond(figure), "{figure}");
        }
    }
}
