//! Finds the energy that the PPAs' dates leave out, and the firm deliveries that have no start or that nothing
//! sealed.

use std::collections::{BTreeMap, BTreeSet};

use ledger::Epoch;
use ledger::model::contract::Delivery;
use ledger::model::merit_order::cap;
use proofs::bill::{IdleContract, Proof};

use super::active_ppa::ActivePpa;
use super::case::Case;
use super::found::{Finding, Found};
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

pub(super) fn of(case: &Case<'_>, observations: &Observations) -> Vec<Found> {
    let mut found = Vec::new();

    let awaited = BTreeSet::from_iter(case.ledger.firm_epochs(case.period.clone(), Some(case.asset)));
    let is_firm = |ppa: &&ActivePpa<'_>| ppa.terms.delivery == Delivery::Firm && case.ledger.rules() >= 2;
    for ppa in case.active_ppas.iter().filter(is_firm) {
        // It delivers in whichever old epoch is sealed, even before anybody had agreed to it.
        if ppa.span().start == 0 {
            let is_active = ppa.is_active_within(&case.period);
            found.extend(is_active.then(|| Found::own(Some(&ppa.terms.id), Finding::FirmWithoutStart)));
            continue;
        }

        let epochs = unsealed(case, ppa, observations, &awaited);
        if !epochs.is_empty() {
            found.push(Found::own(Some(&ppa.terms.id), Finding::UnsealedFirm(epochs)));
        }
    }

    // A forgotten `--from` makes a PPA begin on the day on which it is added.
    let mut with_energy = observations.with_energy().without(&case.traded);
    if !case.has_earlier_ppas
        && let Some(first) = case.active_ppas.iter().min_by_key(|ppa| ppa.span().start)
    {
        let epochs = with_energy.within(0..first.span().start);
        if !epochs.is_empty() {
            with_energy = with_energy.without(&epochs);
            found.push(Found::own(Some(&first.terms.id), Finding::BeforeFirstPpa(epochs)));
        }
    }

    found.extend(uncovered(case, &with_energy));
    found
}

/// The PPAs that a month's seals still list, although they are no longer active in it. An invoice would
/// otherwise take their buyers for idle customers, who owe the monthly fee.
pub(super) fn ended_while_idle(case: &Case<'_>) -> Vec<IdleContract> {
    let mut idle = case.proof.map(Proof::idle_contracts).unwrap_or_default();
    idle.retain(|IdleContract { contract, epochs }| {
        let month = epochs.first..epochs.last + 1;
        let is_it = |ppa: &&ActivePpa<'_>| ppa.stored.versions().any(|version| version.id == *contract);
        !case
            .active_ppas
            .iter()
            .filter(is_it)
            .any(|ppa| ppa.is_active_within(&month))
    });
    idle
}

/// A firm PPA that began long before the founding causes no seals, and a bill is final without them, unless
/// they are `awaited`.
fn unsealed(
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    observations: &Observations,
    awaited: &BTreeSet<Epoch>,
) -> EpochSet {
    let is_forgotten = |epoch: &Epoch| {
        let terms = ppa.stored.terms_in(*epoch);
        let cap_wh = cap(terms, 0, ppa.stored.used_of_cap(*epoch));
        let delivers = cap_wh >= terms.load_min.wide().max(1);
        let is_pending = awaited.contains(epoch) || case.ledger.is_held(*epoch);
        delivers && !observations.is_booked(*epoch) && !is_pending
    };
    let ended = ppa.active.within(case.ended());
    ended
        .epochs()
        .flat_map(Epoch::new)
        .filter(is_forgotten)
        .map(Epoch::get)
        .collect()
}

/// Attributes each epoch that no PPA of two parties covers to their next PPA, or else to their last one.
fn uncovered(case: &Case<'_>, with_energy: &EpochSet) -> Vec<Found> {
    let mut by_parties = BTreeMap::<_, Vec<_>>::new();
    for ppa in &case.active_ppas {
        by_parties.entry((ppa.seller, ppa.buyer)).or_default().push(ppa);
    }

    let mut found = Vec::new();
    for mut ppas in by_parties.into_values() {
        ppas.sort_by_key(|ppa| ppa.span().start);

        let mut ends_last = ppas[0];
        let mut covered_until = 0;
        for ppa in ppas {
            let epoch = ppa.span().start;
            let uncovered = with_energy.within(covered_until..epoch).len();
            if uncovered > 0 {
                found.push(Found::own(
                    Some(&ppa.terms.id),
                    Finding::Starts { epoch, uncovered },
                ));
            }
            if covered_until < ppa.span().end {
                covered_until = ppa.span().end;
                ends_last = ppa;
            }
        }

        let epoch = covered_until;
        let uncovered = with_energy.within(epoch..u64::MAX).len();
        if uncovered > 0 {
            found.push(Found::own(
                Some(&ends_last.terms.id),
                Finding::Ends { epoch, uncovered },
            ));
        }
    }
    found
}
