//! Finds the epochs in which a lifetime cap may have kept a PPA from delivering what it should. Only a dry run can tell for sure.

use ledger::Epoch;

use super::case::Case;
use super::deal::Deal;
use crate::archive::observations::{CappedEpochs, Observations};
use crate::base::epoch_set::EpochSet;

pub(super) fn watch(case: &Case<'_>, deal: &Deal<'_>, observations: &mut Observations) {
    let Some(owner) = case.ledger.asset_number(&deal.terms.asset) else {
        return;
    };
    for version in deal.ppa.versions() {
        observations.watch_cap(owner, &version.id);
    }
}

/// Plans to observe the whole terms of the PPAs whose caps are used up, since any period may have got them. `None` without such a PPA.
pub(super) fn plan_used_up(case: &Case<'_>) -> Option<Observations> {
    let used_up = Vec::from_iter(case.deals.iter().filter(|deal| deal.is_used_up_in(&case.period)));
    if used_up.is_empty() {
        return None;
    }

    let terms = EpochSet::union(used_up.iter().map(|deal| &deal.active));
    let mut observations = Observations::new(case.ledger, terms.span(), case.time.days_of(&case.period));
    for deal in used_up {
        watch(case, deal, &mut observations);
    }
    Some(observations)
}

/// The epochs of the period that may take some of a cap's room.
pub(super) fn limited(case: &Case<'_>, deal: &Deal<'_>, observations: &Observations) -> Vec<Epoch> {
    let mut epochs = Vec::new();
    for found in of_versions(deal, observations) {
        // The last delivery may have been reduced.
        let delivered = found.delivered.within(case.period.clone());
        epochs.extend(delivered.span().next_back());
        epochs.extend(found.fulfilled.within(case.period.clone()).epochs());
    }
    epochs.into_iter().flat_map(Epoch::new).collect()
}

/// The epochs that may have lost energy to later ones, so that the period is affected. The likeliest come first.
pub(super) fn passed_over(case: &Case<'_>, deal: &Deal<'_>, observations: &Observations) -> Vec<Epoch> {
    let versions = of_versions(deal, observations);
    let delivered = EpochSet::union(versions.iter().map(|found| &found.delivered));

    // An earlier period's loss concerns this one only if this one got some of the cap.
    let has_delivered = !delivered.within(case.period.clone()).is_empty();
    let start = if has_delivered { 0 } else { case.period.start };
    let last_delivery = delivered.span().end.saturating_sub(1);
    let relevant = start..last_delivery.min(case.period.end);

    let mut epochs = Vec::new();
    for found in &versions {
        epochs.extend(found.fulfilled.within(relevant.clone()).epochs());
    }

    // A pool divides by what is left of the caps, so with a whole cap nearly any delivery would be larger.
    if !deal.is_in_pool() {
        for found in &versions {
            let sealed_last = found.sealed_last.map(Epoch::get);
            epochs.extend(sealed_last.filter(|epoch| relevant.contains(epoch)));
            epochs.extend(found.doubtful.within(relevant.clone()).epochs());
        }
    }
    epochs.into_iter().flat_map(Epoch::new).collect()
}

fn of_versions<'a>(deal: &Deal<'_>, observations: &'a Observations) -> Vec<&'a CappedEpochs> {
    let versions = deal.ppa.versions();
    versions
        .filter_map(|version| observations.capped_epochs(&version.id))
        .collect()
}
