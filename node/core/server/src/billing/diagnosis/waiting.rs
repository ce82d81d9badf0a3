//! Finds the proposals and requests that can still change the period once they are approved.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Change, Status, Terms};
use ledger::{Action, ContractId, Epoch, Role};

use super::case::Case;
use super::found::{Finding, Found, Waiting};
use super::sides::Sides;

/// What a pending action would do to one PPA.
struct Effect<'a> {
    terms: &'a Terms,
    epochs: Range<u64>,
    is_new: bool,
}

/// What waits, by the billed asset's PPA that it concerns.
type ByPpa<'a> = BTreeMap<&'a ContractId, BTreeSet<Waiting>>;

pub(super) fn of<'a>(case: &Case<'a>, sides: &Sides<'a>) -> Vec<Found> {
    let mut own = ByPpa::new();
    let mut found = Vec::new();
    add_proposals(case, &mut own);
    add_pending_actions(case, sides, &mut own, &mut found);

    for (id, mut all) in own {
        // Once the billed side has signed a PPA, it is no longer a mere offer.
        if all.contains(&Waiting::Signed) {
            all.remove(&Waiting::Offered);
        }
        found.extend(
            all.into_iter()
                .map(|waiting| Found::own(Some(id), Finding::Waiting(waiting))),
        );
    }
    found
}

/// Adds the billed asset's proposals that can still be confirmed (docs/internals/rules.md, "Contracts between
/// two parties").
fn add_proposals<'a>(case: &Case<'a>, found: &mut ByPpa<'a>) {
    for place in 0..case.ppas.len() {
        let terms = case.ppas.ppa(place).terms();
        if is_own(case, terms)
            && confirming(case, &terms.id).is_some_and(|effect| is_in_period(case, &effect.epochs))
        {
            let agreement = case.ledger.access().agreement(&terms.id);
            let is_offered = agreement.is_some_and(|agreement| agreement.offered_to == *case.asset);
            let waiting = if is_offered {
                Waiting::Offered
            } else {
                Waiting::Signed
            };
            found.entry(&terms.id).or_default().insert(waiting);
        }
    }
}

/// Adds the actions that lack signatures (docs/internals/rules.md, "Pending actions").
fn add_pending_actions<'a>(
    case: &Case<'a>,
    sides: &Sides<'a>,
    own: &mut ByPpa<'a>,
    of_rivals: &mut Vec<Found>,
) {
    let access = case.ledger.access();
    // Reversed, so that the nearest way to a side wins.
    let ways = sides.dependencies.iter().rev();
    let stops = BTreeMap::from_iter(ways.map(|way| (way.side, way.stop)));

    for (digest, pending, missing) in case.ledger.pending_actions() {
        // A deferred action applies from this epoch on anyway, so its approval changes only earlier ones.
        let in_force_from = case.ledger.deferred_until(&digest).map_or(EPOCHS, Epoch::get);
        let has_signed = pending
            .signers()
            .any(|key| access.holds(key, Role::Operator, case.asset));
        let is_asked = missing.parties.contains(case.asset);

        for Effect {
            terms,
            epochs,
            is_new,
        } in effects(case, pending.action())
        {
            if !is_in_period(case, &(epochs.start..epochs.end.min(in_force_from))) {
                continue;
            }

            if is_own(case, terms) {
                let waiting = if !is_new {
                    Waiting::Change
                } else if has_signed {
                    Waiting::Signed
                } else {
                    Waiting::Offered
                };
                own.entry(&terms.id).or_default().insert(waiting);
            } else if (is_asked || has_signed)
                && let Some(stop) = stops.get(&terms.asset).or(stops.get(&terms.partner))
            {
                let waiting = if !is_new {
                    Waiting::RivalChange
                } else if has_signed {
                    Waiting::SignedRival
                } else {
                    Waiting::NewRival
                };
                of_rivals.push(sides.found_at(case, *stop, Finding::Waiting(waiting)));
            }
        }
    }
}

fn is_own(case: &Case<'_>, terms: &Terms) -> bool {
    terms.asset == *case.asset || terms.partner == *case.asset
}

fn is_in_period(case: &Case<'_>, epochs: &Range<u64>) -> bool {
    epochs.start.max(case.period.start) < epochs.end.min(case.period.end)
}

fn effects<'a>(case: &Case<'a>, action: &'a Action) -> Vec<Effect<'a>> {
    // A request without a date that needs another party applies from the epoch after its approval.
    let next_epoch = case.time.current_epoch + 1;
    let adding = |terms: &'a Terms| Effect {
        terms,
        epochs: terms.valid_from.map_or(next_epoch, Epoch::get)..expiry(terms),
        is_new: true,
    };
    let ordering =
        |ids: &[ContractId], from| Vec::from_iter(ids.iter().filter_map(|id| changing(case, id, from)));

    match action {
        Action::AddContract { terms, .. } => vec![adding(terms)],
        Action::AddContracts { contracts } => contracts.iter().map(|new| adding(&new.terms)).collect(),
        Action::ConfirmContract { contract, .. } => Vec::from_iter(confirming(case, contract)),
        Action::ChangeContract { contract, change } => {
            Vec::from_iter(setting_status(case, contract, *change, next_epoch))
        }
        Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        } => Vec::from_iter(setting_status(case, contract, *change, valid_from.get())),
        Action::SetMeritOrder { contracts, .. } => ordering(contracts, next_epoch),
        Action::SetMeritOrderFrom {
            contracts,
            valid_from,
            ..
        } => ordering(contracts, valid_from.get()),
        Action::ReplaceContract { replacement } => {
            // The ledger keeps a replacement that another has overtaken, but will never execute it.
            let id = &replacement.contract;
            if case.ledger.ppa(id).is_none_or(|ppa| ppa.newest().id != *id) {
                return Vec::new();
            }
            Vec::from_iter(changing(
                case,
                id,
                replacement.valid_from.map_or(next_epoch, Epoch::get),
            ))
        }
        _ => Vec::new(),
    }
}

/// `None` unless it is a proposal that can still be confirmed.
fn confirming<'a>(case: &Case<'a>, id: &ContractId) -> Option<Effect<'a>> {
    let ppa = case.ledger.ppa(id)?;
    if !is_proposal(ppa) || ppa.cancelled_from().is_some() || case.ledger.has_lapsed(id) {
        return None;
    }

    let mut epochs = ppa.lifetime();
    // A proposal without a date is active only from the epoch after its confirmation.
    if let Some(agreement) = case.ledger.access().agreement(id)
        && let Action::ProposeContract { terms, .. } = &agreement.proposal.action
        && terms.valid_from.is_none()
    {
        epochs.start = case.time.current_epoch + 1;
    }
    Some(Effect {
        terms: ppa.terms(),
        epochs,
        is_new: true,
    })
}

/// `None` for a proposal, which delivers nothing however it is changed.
fn changing<'a>(case: &Case<'a>, id: &ContractId, from: u64) -> Option<Effect<'a>> {
    let ppa = case.ledger.ppa(id).filter(|ppa| !is_proposal(*ppa))?;
    let lifetime = ppa.lifetime();
    Some(Effect {
        terms: ppa.terms(),
        epochs: from.max(lifetime.start)..lifetime.end,
        is_new: false,
    })
}

fn setting_status<'a>(case: &Case<'a>, id: &ContractId, change: Change, from: u64) -> Option<Effect<'a>> {
    let mut effect = changing(case, id, from)?;

    // A later cancellation revives the PPA between its two ends.
    if change == Change::Cancel && effect.epochs.end < from {
        let start = effect.terms.valid_from.unwrap_or_default().get();
        effect.epochs = effect.epochs.end.max(start)..from.min(expiry(effect.terms));
    }
    Some(effect)
}

fn is_proposal(ppa: Ppa<'_>) -> bool {
    ppa.statuses()
        .iter()
        .all(|(_, status)| *status == Status::Proposed)
}

/// The first epoch after the terms' `valid_until`.
fn expiry(terms: &Terms) -> u64 {
    terms.valid_until.map_or(EPOCHS, |last| last.get() + 1)
}
