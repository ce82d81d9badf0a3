//! Checks that no party changes another party's past deliveries without consent.
//!
//! The specification determines who must consent by following links. This module instead compares the
//! allocations of past and current epochs before and after an action. It therefore finds effects that the
//! links miss, even if the ledger and the oracle agree.

use std::collections::{BTreeMap, BTreeSet};

use super::decision::Allowed;
use super::roles::View;
use crate::oracle::entry::Action;

/// What each contract delivers in the epochs that an action may change only with consent.
pub(in crate::oracle) struct Past {
    by_epoch: BTreeMap<u64, BTreeMap<String, i128>>,
}

/// The watt-hours that each contract delivers in an epoch, unless they are 0.
fn deliveries(view: &View<'_>, epoch: u64) -> BTreeMap<String, i128> {
    let all = view
        .oracle
        .allocated(epoch)
        .unwrap_or_default()
        .contracts
        .into_iter();
    let energies = all.map(|(contract, delivered)| (contract, delivered.trade.energy));
    energies.filter(|(_, energy)| *energy != 0).collect()
}

/// Whether an action may change an epoch's deliveries only with consent.
fn is_protected(view: &View<'_>, allowed: &Allowed, epoch: u64) -> bool {
    if view.parties.is_gateway(&allowed.author) {
        return false;
    }

    let current = view.oracle.current_epoch();
    match &allowed.action {
        Action::UpsertAsset { .. }
        | Action::SetMeritOrder { .. }
        | Action::AddContract { .. }
        | Action::Batch { .. }
        | Action::Propose { .. }
        | Action::Confirm { .. }
        | Action::Replace(_)
        | Action::ChangeContract { .. } => epoch <= current,
        // A seal uses up `energy_total`, which other epochs then lack.
        Action::Settle { settlements } if settlements.iter().any(|value| value.autoseal.is_some()) => false,
        // The consent was given with the allowances.
        Action::SetTotals { totals, .. } if view.parties.allowances.cover(totals, view.oracle.now_ms()) => {
            false
        }
        Action::Settle { .. }
        | Action::SetTotals { .. }
        | Action::SettleRoster { .. }
        | Action::UpdateReading { .. } => view.parties.is_beyond_window(epoch, current),
        _ => false,
    }
}

/// A side of this contract that hasn't consented to an action, if there is one.
fn unsigned_side(view: &View<'_>, allowed: &Allowed, id: &str) -> Option<String> {
    // The admins can sign for the past, and the other side of a confirmation has signed the proposal.
    let by_admins = view.parties.admins_missing(&allowed.signers) == 0;
    let is_confirmation = matches!(&allowed.action, Action::Confirm { contract, .. } if contract == id);
    if by_admins || is_confirmation {
        return None;
    }

    let has_signed = |side: &str| allowed.signers.iter().any(|key| view.parties.operates(key, side));
    let sides = view.oracle.contracts[id].terms.sides();
    sides.into_iter().find(|side| !has_signed(side)).cloned()
}

impl Past {
    /// Records the deliveries before an action is executed.
    pub(in crate::oracle) fn before(view: &View<'_>, allowed: &Allowed) -> Past {
        let epochs = view
            .oracle
            .epochs()
            .filter(|epoch| is_protected(view, allowed, *epoch));
        Past {
            by_epoch: epochs.map(|epoch| (epoch, deliveries(view, epoch))).collect(),
        }
    }

    /// Returns the contracts whose deliveries the executed action changed, each with a side that has not
    /// consented, if there is one.
    pub(in crate::oracle) fn changed(
        &self,
        view: &View<'_>,
        allowed: &Allowed,
    ) -> Vec<(String, Option<String>)> {
        let mut changed = BTreeSet::new();
        for (epoch, before) in &self.by_epoch {
            let after = deliveries(view, *epoch);
            let contracts = before.keys().chain(after.keys());
            changed.extend(contracts.filter(|id| before.get(*id) != after.get(*id)).cloned());
        }

        let with_side = |id: &String| (id.clone(), unsigned_side(view, allowed, id));
        changed.iter().map(with_side).collect()
    }
}
