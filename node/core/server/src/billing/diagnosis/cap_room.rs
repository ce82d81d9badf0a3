//! Checks whether a correction has returned energy to a lifetime cap that an epoch of the period lacked.

use ledger::model::contract::Delivery;
use ledger::{DryRun, Epoch, Ledger};
use raft::AttachmentError;
use tokio::time::Instant;

use super::active_ppa::ActivePpa;
use super::caps;
use super::case::Case;
use super::dry_runs::{MAX_ROUND_TIME, Search, find_epoch};
use super::found::{Cap, Finding, Found, Resealing};
use super::sides::Sides;
use super::source::Source;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The findings about the caps with room among the case's PPAs and their rivals.
pub(super) async fn of(
    source: &dyn Source,
    case: &Case<'_>,
    sides: &Sides<'_>,
    observations: &Observations,
) -> Result<Vec<Found>, AttachmentError> {
    let deadline = Instant::now() + MAX_ROUND_TIME;
    let mut found = Vec::new();

    for ppa in &case.active_ppas {
        let mut epochs = caps::refused(case, ppa, observations);
        // In a pool, a PPA also gains if another one's cap has less room than it had at the seal.
        if !shares_pool_with_cap(case, sides, ppa) {
            epochs.include(&caps::last_deliveries(case, ppa, observations));
        }
        if let Some(finding) = try_resealing(source, case, ppa, &epochs, deadline).await? {
            found.push(Found::own(Some(&ppa.terms.id), finding));
        }
    }

    // There may be thousands of rivals, so only those get dry runs that a seal has turned away.
    for rival in sides.capped_rivals.values() {
        let epochs = caps::refused(case, &rival.ppa, observations);
        if let Some(finding) = try_resealing(source, case, &rival.ppa, &epochs, deadline).await? {
            found.push(sides.found_at(case, rival.stop, finding));
        }
    }
    Ok(found)
}

fn shares_pool_with_cap(case: &Case<'_>, sides: &Sides<'_>, ppa: &ActivePpa<'_>) -> bool {
    let rivals = sides.capped_rivals.values().map(|rival| &rival.ppa);
    let mut others = case
        .active_ppas
        .iter()
        .chain(rivals)
        .filter(|other| other.terms.id != ppa.terms.id);
    ppa.is_in_pool()
        && others.any(|other| {
            other.is_in_pool()
                && other.terms.asset == ppa.terms.asset
                && other.stored.is_capped_in_sealing_order()
        })
}

/// Finds out whether sealing one of these epochs again would make the PPA deliver more.
async fn try_resealing(
    source: &dyn Source,
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    epochs: &EpochSet,
    deadline: Instant,
) -> Result<Option<Finding>, AttachmentError> {
    let epochs = Vec::from_iter(epochs.epochs().flat_map(Epoch::new));
    let cap = match find_epoch(source, ppa, &epochs, deadline, DryRun::delivers_more).await? {
        Search::NotFound => return Ok(None),
        Search::Unfinished => Cap::Unchecked,
        Search::Found(epoch) => Cap::HasRoom {
            epochs: ppa.active.within(case.period.clone()),
            resealing: resealing(source, case, ppa, epoch, deadline).await?,
        },
    };

    let contract = ppa.terms.id.clone();
    Ok(Some(Finding::Cap { contract, cap }))
}

/// What it takes to make the PPA deliver more in this epoch.
async fn resealing(
    source: &dyn Source,
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    epoch: Epoch,
    deadline: Instant,
) -> Result<Resealing, AttachmentError> {
    if ppa.is_in_pool() {
        return Ok(Resealing::Impossible);
    }
    if has_capped_pool(case.ledger, epoch) {
        return Ok(Resealing::Forced(epoch.get()));
    }

    // In a cluster of several parties, there may be nobody who can seal whole epochs.
    Ok(
        match find_epoch(source, ppa, &[epoch], deadline, DryRun::delivers_more_under_owner).await? {
            Search::Found(_) => Resealing::Under(ppa.terms.asset.clone()),
            Search::NotFound | Search::Unfinished => Resealing::WholeEpochs,
        },
    )
}

fn has_capped_pool(ledger: &Ledger, epoch: Epoch) -> bool {
    let pooled = ledger.list_ppas(None).only(|record| {
        record.is_capped_in_sealing_order()
            && matches!(record.as_ref().terms.delivery, Delivery::Shared { .. })
            && record.as_of(epoch).served_in(epoch)
    });
    !pooled.is_empty()
}
