//! Checks whether the lifetime caps that are used up went to the earliest epochs with energy.
//!
//! An epoch can have lost energy only if it was last sealed while the cap was used up, and a later one has a
//! delivery. A dry run then tells whether it did.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::{ContractId, DryRun, Epoch};
use raft::AttachmentError;
use tokio::time::Instant;

use super::active_ppa::ActivePpa;
use super::caps;
use super::case::Case;
use super::dry_runs::{MAX_ROUND_TIME, Search, find_epoch};
use super::found::{Cap, Finding, Found};
use super::sides::Sides;
use super::source::Source;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// The number of epochs of all histories that one pass collects. Each takes about 50 bytes.
const MAX_HISTORY_EPOCHS: usize = 250_000;
/// After this time, no further pass begins.
const MAX_TIME: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
enum CapOrder {
    Right,
    Wrong,
    /// There is too much to read, or there are too many dry runs.
    Unchecked,
}

/// A PPA that delivered in the period or later.
struct Suspect<'a, 'b> {
    ppa: &'b ActivePpa<'a>,
    /// The epochs whose loss of energy to later ones would affect the period.
    at_risk: EpochSet,
}

/// The findings about the used-up caps among the case's PPAs and their rivals.
pub(super) async fn of(
    source: &dyn Source,
    case: &Case<'_>,
    sides: &Sides<'_>,
) -> Result<Vec<Found>, AttachmentError> {
    let is_used_up = |ppa: &ActivePpa<'_>| ppa.is_used_up_in(&case.period);
    let own = Vec::from_iter(case.active_ppas.iter().filter(|ppa| is_used_up(ppa)));
    let rivals = Vec::from_iter(
        sides
            .capped_rivals
            .values()
            .filter(|rival| is_used_up(&rival.ppa)),
    );

    let all = Vec::from_iter(own.iter().copied().chain(rivals.iter().map(|rival| &rival.ppa)));
    let orders = orders(source, case, all).await?;
    let finding = |ppa: &ActivePpa<'_>| Finding::Cap {
        contract: id(ppa).clone(),
        cap: match orders[id(ppa)] {
            CapOrder::Right => Cap::UsedUp {
                total_wh: ppa.terms.energy_total.unwrap_or_default().wide(),
            },
            CapOrder::Wrong => Cap::OutOfOrder,
            CapOrder::Unchecked => Cap::Unchecked,
        },
    };

    let mut found = Vec::from_iter(own.into_iter().map(|ppa| Found::own(Some(id(ppa)), finding(ppa))));
    for rival in rivals {
        if orders[id(&rival.ppa)] != CapOrder::Right {
            found.push(sides.found_at(case, rival.stop, finding(&rival.ppa)));
        }
    }
    Ok(found)
}

/// The order of each of these used-up caps.
async fn orders<'a>(
    source: &dyn Source,
    case: &Case<'_>,
    active_ppas: Vec<&ActivePpa<'a>>,
) -> Result<BTreeMap<&'a ContractId, CapOrder>, AttachmentError> {
    let mut orders = BTreeMap::from_iter(active_ppas.iter().map(|ppa| (id(ppa), CapOrder::Unchecked)));

    // From rules 6 on, a cap's order is right once the bill is final.
    let (active_ppas, newer): (Vec<_>, Vec<_>) = active_ppas
        .into_iter()
        .partition(|ppa| ppa.stored.is_capped_in_sealing_order());
    orders.extend(newer.into_iter().map(|ppa| (id(ppa), CapOrder::Right)));
    if active_ppas.is_empty() {
        return Ok(orders);
    }

    // A cap that was used up before the period can't affect it, however long its history is.
    let mut recent = threads::block_in_place(|| plan_recent(case, &active_ppas));
    if recent.is_too_large(case.ledger) {
        return Ok(orders);
    }
    source.observe(&mut recent).await?;

    let mut suspects = Vec::new();
    for ppa in active_ppas {
        let at_risk = caps::at_risk(case, ppa, &recent);
        if at_risk.is_empty() {
            orders.insert(id(ppa), CapOrder::Right);
        } else {
            suspects.push(Suspect { ppa, at_risk });
        }
    }

    let latest_start = Instant::now() + MAX_TIME;
    let epochs = whole_terms(case, &suspects).booked_epochs();
    let per_pass = (MAX_HISTORY_EPOCHS / epochs.max(1)).max(1);
    for batch in suspects.chunks(per_pass) {
        let mut histories = threads::block_in_place(|| plan_histories(case, batch));
        if Instant::now() >= latest_start || histories.is_too_large(case.ledger) {
            continue;
        }
        source.observe(&mut histories).await?;

        let deadline = Instant::now() + MAX_ROUND_TIME;
        for suspect in batch {
            let order = judge(source, suspect, &histories, deadline).await?;
            orders.insert(id(suspect.ppa), order);
        }
    }
    Ok(orders)
}

fn id<'a>(ppa: &ActivePpa<'a>) -> &'a ContractId {
    &ppa.terms.id
}

/// Plans to observe the deliveries from the period on.
fn plan_recent(case: &Case<'_>, active_ppas: &[&ActivePpa<'_>]) -> Observations {
    let terms = EpochSet::union(active_ppas.iter().map(|ppa| &ppa.active));
    let window = case.period.start..terms.span().end;

    let mut observations = case.observations(window);
    for ppa in active_ppas {
        caps::watch(case, ppa, &mut observations);
    }
    observations
}

/// Empty observations that span all epochs in which the suspects are active.
fn whole_terms(case: &Case<'_>, suspects: &[Suspect<'_, '_>]) -> Observations {
    let terms = EpochSet::union(suspects.iter().map(|suspect| &suspect.ppa.active));
    case.observations(terms.span())
}

/// Plans to observe when the suspects delivered, and when their sides were sealed.
fn plan_histories(case: &Case<'_>, suspects: &[Suspect<'_, '_>]) -> Observations {
    let mut observations = whole_terms(case, suspects);
    for Suspect { ppa, .. } in suspects {
        let Some(owner) = case.ledger.asset_number(&ppa.terms.asset) else {
            continue;
        };

        let versions = ppa.stored.versions().map(|version| version.id.clone());
        let witnesses = [ppa.seller, ppa.buyer]
            .into_iter()
            .filter_map(|side| case.ledger.asset_number(side));
        observations.watch_cap_history(owner, versions.collect(), witnesses.collect());
    }
    observations
}

/// Checks whether a suspect would deliver more in an epoch that was sealed after its cap was used up.
async fn judge(
    source: &dyn Source,
    suspect: &Suspect<'_, '_>,
    histories: &Observations,
    deadline: Instant,
) -> Result<CapOrder, AttachmentError> {
    let ppa = suspect.ppa;
    let Some(history) = histories.cap_history(id(ppa)) else {
        return Ok(CapOrder::Unchecked);
    };
    let limited = history.sealed_when(|delivered| ppa.cap_has_room_after(delivered) == Some(false));
    let passed_over = limited.intersection(&suspect.at_risk);

    let epochs = Vec::from_iter(passed_over.epochs().flat_map(Epoch::new));
    let search = find_epoch(source, ppa, &epochs, deadline, DryRun::delivers_more_if_first).await?;
    Ok(match search {
        Search::Found(_) => CapOrder::Wrong,
        Search::NotFound => CapOrder::Right,
        Search::Unfinished => CapOrder::Unchecked,
    })
}
