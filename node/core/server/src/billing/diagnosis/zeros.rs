//! Finds the sides that had no energy at all. That explains a PPA without a delivery, which otherwise
//! suggests a wrong sign.

use std::collections::BTreeSet;

use ledger::AssetId;

use super::active_ppa::ActivePpa;
use super::case::Case;
use super::sides::Sides;
use super::survey::meters_of;
use crate::api::reader::Part;
use crate::archive::observations::Observations;

/// The deciding sides of the case's PPAs that the reader may read, and whose values in the period are all
/// measured zeros.
pub(super) fn idle_sides<'a>(
    case: &Case<'a>,
    sides: &Sides<'_>,
    observations: &Observations,
) -> BTreeSet<&'a AssetId> {
    let mut idle = BTreeSet::from_iter(case.active_ppas.iter().flat_map(ActivePpa::deciding_sides));

    // A reseller's energy comes from its PPAs, so its own zeros explain nothing.
    idle.retain(|side| !sides.resellers.contains(*side) && case.may_read(Part::Whole, side));
    idle.retain(|side| has_only_zeros(case, side, observations));
    idle
}

fn has_only_zeros(case: &Case<'_>, side: &AssetId, observations: &Observations) -> bool {
    let (meters, outcome) = meters_of(case, side);
    if outcome.is_err() || meters.iter().any(|meter| !meter.is_readable) {
        return false;
    }

    let first_day = case.time.days_of(&case.period).of(case.period.start);
    let mut has_values = false;
    for meter in meters {
        let Some(history) = observations.history(meter.number) else {
            return false;
        };
        if !history.estimated.within(case.period.clone()).is_empty() {
            return false;
        }

        for series in history.labels.values() {
            if series.days_with_energy.span().end > first_day {
                return false;
            }
            has_values |= series.epochs.span().end > case.period.start;
        }
    }
    has_values
}
