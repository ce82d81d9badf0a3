//! Finds the epochs in which a lifetime cap may have kept a PPA from delivering what it should. Only a dry
//! run can tell for sure.

use super::active_ppa::ActivePpa;
use super::case::Case;
use crate::archive::observations::{CappedEpochs, Observations};
use crate::base::epoch_set::EpochSet;

/// Plans to observe the deliveries of all versions of a PPA.
pub(super) fn watch(case: &Case<'_>, ppa: &ActivePpa<'_>, observations: &mut Observations) {
    let Some(owner) = case.ledger.asset_number(&ppa.terms.asset) else {
        return;
    };
    for version in ppa.stored.versions() {
        observations.watch_cap(owner, &version.id);
    }
}

/// The epochs of the period whose seals found the cap used up.
pub(super) fn refused(case: &Case<'_>, ppa: &ActivePpa<'_>, observations: &Observations) -> EpochSet {
    let versions = of_versions(ppa, observations);
    EpochSet::union(versions.iter().map(|found| &found.fulfilled)).within(case.period.clone())
}

/// Each version's last delivery in the period, which the cap may have reduced.
pub(super) fn last_deliveries(case: &Case<'_>, ppa: &ActivePpa<'_>, observations: &Observations) -> EpochSet {
    let versions = of_versions(ppa, observations).into_iter();
    let spans = versions.map(|found| found.delivered.within(case.period.clone()).span());
    spans.filter_map(|mut span| span.next_back()).collect()
}

/// The epochs in which a loss of energy to later ones would affect the period. The observations must begin
/// with the period.
pub(super) fn at_risk(case: &Case<'_>, ppa: &ActivePpa<'_>, observations: &Observations) -> EpochSet {
    let versions = of_versions(ppa, observations);
    let delivered = EpochSet::union(versions.iter().map(|found| &found.delivered));

    // An earlier period's loss concerns this one only if this one got some of the cap.
    let has_delivered = !delivered.within(case.period.clone()).is_empty();
    let start = if has_delivered { 0 } else { case.period.start };
    let last_delivery = delivered.span().end.saturating_sub(1);
    ppa.active.within(start..last_delivery.min(case.period.end))
}

fn of_versions<'a>(ppa: &ActivePpa<'_>, observations: &'a Observations) -> Vec<&'a CappedEpochs> {
    let versions = ppa.stored.versions();
    versions
        .filter_map(|version| observations.capped_epochs(&version.id))
        .collect()
}
