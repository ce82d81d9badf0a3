//! A settlement: a metered amount for `(meter, epoch)`, the only source of physical energy in the ledger.

use crate::base::canonical::canonical_struct;
use crate::base::units::{Epoch, GramsCo2, MAX_SETTLEMENT, Wh};
use crate::model::asset::{AssetId, Handle, Links, ROOT, ROOT_HANDLE};
use crate::model::balancing_rule::Rule;
use crate::model::statement::{Label, MeterSide};
use serde::{Deserialize, Serialize};

/// A metered amount reported by a meter operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settlement {
    /// The meter. Its asset is created if it doesn't exist.
    pub meter: AssetId,
    /// The epoch in which the energy was measured.
    pub epoch: Epoch,
    /// The metered energy; a negative value swaps the sides. At most 2^40 Wh in magnitude.
    pub consumption: Wh,
    /// The tariff or channel, as given by the meter operator.
    pub label: Label,
    /// The CO2 of the energy, as reported. At most 2^40 g in magnitude.
    pub co2eq: GramsCo2,
    /// If set, the meter's journal this many epochs earlier is sealed once the whole batch is booked.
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
    /// The name of a field that exceeds ±2^40, if any.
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

/// Whether a settlement's value exceeds ±2^40.
pub fn beyond(figure: i64) -> bool {
    figure.unsigned_abs() > MAX_SETTLEMENT.unsigned_abs()
}

/// Like [`flow`], with handles instead of ids. Returns the meter's side, the sender and the receiver.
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
/// With `to` the meter delivers to it, else with `from` it draws from it, else it draws from the root. A
/// negative amount swaps the sides.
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
    fn amounts_are_accepted_up_to_the_limit_and_refused_beyond_it() {
        for figure in [0, MAX_SETTLEMENT, -MAX_SETTLEMENT] {
            assert!(!beyond(figure), "{figure}");
        }
        for figure in [MAX_SETTLEMENT + 1, -MAX_SETTLEMENT - 1, i64::MAX, i64::MIN] {
            assert!(beyond(figure), "{figure}");
        }
    }
}
