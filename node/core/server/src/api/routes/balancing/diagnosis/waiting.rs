//! Finds the proposals and requests that the reader may see, and that can still change the period once they are approved.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Change, Status, Terms};
use ledger::{Action, ContractId, Epoch, Role};

use super::case::Case;
use super::sides::Sides;
use crate::api::routes::parties::pending::may_see;

/// What awaits approval.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Waiting {
    /// The PPA itself, which the billed side has signed.
    Signed,
    /// A change of the PPA.
    Change,
    /// A change of another PPA that competes with it.
    RivalChange,
    /// The PPA itself, which was only offered to the billed side.
    Offered,
    /// A new PPA that would compete with it.
    NewRival,
}

/// What a pending action would do to one PPA.
struct Effect<'a> {
    terms: &'a Terms,
    epochs: Range<u64>,
    is_new: bool,
}

/// What waits, by the billed asset's PPA that it concerns.
pub(super) fn of<'a>(case: &Case<'a>, sides: &Sides<'a>) -> BTreeMap<&'a ContractId, BTreeSet<Waiting>> {
    let access = case.ledger.access();
    let is_own = |terms: &Terms| terms.asset == *case.asset || terms.partner == *case.asset;
    let is_in_period =
        |epochs: &Range<u64>| epochs.start.max(case.period.start) < epochs.end.min(case.period.end);
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();

    for place in 0..case.ppas.len() {
        let terms = case.ppas.ppa(place).terms();
        if is_own(terms) && confirming(case, &terms.id).is_some_and(|effect| is_in_period(&effect.epochs)) {
            let is_offered = access
                .agreement(&terms.id)
                .is_some_and(|agreement| agreement.offered_to == *case.asset);
            let waiting = if is_offered {
                Waiting::Offered
            } else {
                Waiting::Signed
            };
            found.entry(&terms.id).or_default().insert(waiting);
        }
    }

    // Reversed, so that the nearest way to a side wins.
    let ways = BTreeMap::from_iter(sides.dependencies.iter().rev().map(|way| (way.side, way.deal)));
    for (digest, pending, missing) in case.ledger.pending_actions() {
        if !may_see(case.ledger, case.reader, pending, &missing) {
            continue;
        }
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
            if !is_in_period(&(epochs.start..epochs.end.min(in_force_from))) {
                continue;
            }

            if is_own(terms) {
                let waiting = match (is_new, has_signed) {
                    (false, _) => Waiting::Change,
                    (true, true) => Waiting::Signed,
                    (true, false) => Waiting::Offered,
                };
                found.entry(&terms.id).or_default().insert(waiting);
            } else if (is_asked || has_signed || case.reader.reads_contract(case.ledger, terms))
                && let Some(deal) = ways.get(&terms.asset).or(ways.get(&terms.partner))
            {
                let waiting = if is_new {
                    Waiting::NewRival
                } else {
                    Waiting::RivalChange
                };
                found
                    .entry(&case.deals[*deal].terms.id)
                    .or_default()
                    .insert(waiting);
            }
        }
    }

    for all in found.values_mut() {
        if all.contains(&Waiting::Signed) {
            all.remove(&Waiting::Offered);
        }
    }
    found
}

fn effects<'a>(case: &Case<'a>, action: &'a Action) -> Vec<Effect<'a>> {
    // A request without a date that needs another party applies from the epoch after its approval.
    let next = case.time.current + 1;
    let adding = |terms: &'a Terms| Effect {
        terms,
        epochs: terms.valid_from.map_or(next, Epoch::get)..expiry(terms),
        is_new: true,
    };
    let ordering =
        |ids: &[ContractId], from| Vec::from_iter(ids.iter().filter_map(|id| changing(case, id, from)));

    match action {
        Action::AddContract { terms, .. } => vec![adding(terms)],
        Action::AddContracts { contracts } => contracts.iter().map(|new| adding(&new.terms)).collect(),
        Action::ConfirmContract { contract, .. } => Vec::from_iter(confirming(case, contract)),
        Action::ChangeContract { contract, change } => {
            Vec::from_iter(setting_status(case, contract, *change, next))
        }
        Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        } => Vec::from_iter(setting_status(case, contract, *change, valid_from.get())),
        Action::SetMeritOrder { contracts, .. } => ordering(contracts, next),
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
                replacement.valid_from.map_or(next, Epoch::get),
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
    if let Some(agreement) = case.ledger.access().agreement(id)
        && let Action::ProposeContract { terms, .. } = &agreement.proposal.action
        && terms.valid_from.is_none()
    {
        epochs.start = case.time.current + 1;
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

fn expiry(terms: &Terms) -> u64 {
    terms.valid_until.map_or(EPOCHS, |last| last.get() + 1)
}
