//! Decides whether a signed action is refused, waits for more signatures, or is executed.

use std::collections::BTreeSet;

use super::consent::set_default_valid_from;
use super::roles::{View, is_for_admins};
use super::state::current_epoch;
use crate::oracle::digest::{Hash, Key};
use crate::oracle::entry::{Action, Record};
use crate::oracle::grant::AccessChange;
use crate::oracle::model::Refused;

/// The decision on an action that isn't refused.
pub(in crate::oracle) enum Decision {
    Execute(Box<Allowed>),
    /// The action needs the signatures of these assets' operators, or else of this many more admins.
    Wait(Vec<String>, usize),
}

/// An action that has all the signatures that it needs.
pub(in crate::oracle) struct Allowed {
    /// The action, with the `valid_from` that applies.
    pub(in crate::oracle) action: Action,
    pub(in crate::oracle) author: Key,
    /// The coverage counters to increment.
    pub(in crate::oracle) reached: Vec<&'static str>,
    pub(super) signers: BTreeSet<Key>,
    /// If it is deferred: the assets whose operators can bring it forward, and the epoch from which it applies.
    pub(in crate::oracle) deferral: Option<(Vec<String>, u64)>,
    /// Whether it was deferred, and is now brought forward.
    pub(in crate::oracle) brought_forward: bool,
}

impl View<'_> {
    /// Decides on a signature of the action with this digest.
    pub(in crate::oracle) fn decide(
        &self,
        signer: &Key,
        action: &Action,
        digest: &Hash,
    ) -> Result<Decision, Refused> {
        let parties = self.parties;
        if let Action::Access(AccessChange::Withdraw(withdrawn)) = action
            && let Some(change) = parties.pending_action(withdrawn, self.oracle.clock.0)
            && parties.is_deferred(change, self.oracle.clock.0)
            && self.may(signer, change).is_ok()
        {
            return Err("already_deferred".into());
        }
        let is_admin = parties.admins.contains(signer);
        let earlier = parties.signers(digest, self.oracle.clock.0);
        let signers: BTreeSet<Key> = earlier.iter().chain([signer]).copied().collect();
        let brought_forward = parties.is_deferred(action, self.oracle.clock.0) && !parties.is_gateway(signer);
        let exposed = self.exposed(action, false);
        let allow = |author: &Key, action: Action, coverage: Option<&'static str>, deferral| {
            let exposes = !parties.is_gateway(author)
                && exposed
                    .iter()
                    .any(|(member, _)| !parties.operates(author, member));
            Ok(Decision::Execute(Box::new(Allowed {
                reached: coverage
                    .into_iter()
                    .chain(self.coverage_label(author, &action))
                    .chain(exposes.then_some("a change above a member's orders"))
                    .collect(),
                action: self.resolve_last_priority(action),
                deferral,
                brought_forward,
                author: *author,
                signers: signers.clone(),
            })))
        };
        let execute = |author: &Key, action, coverage| allow(author, action, coverage, None);
        if parties.is_gateway(signer) {
            return if is_admin
                || parties.development
                || !(is_for_admins(action) || parties.records.reopens(action))
            {
                execute(signer, action.clone(), None)
            } else {
                Err("not_admin".into())
            };
        }
        let admins = parties.admins_missing(&signers);
        let own_roles = self.may(signer, action);
        let mut candidates = std::iter::once(signer).chain(&earlier);
        let Some(author) = candidates.find(|key| self.may(key, action).is_ok()) else {
            if !(is_admin && is_for_admins(action)) {
                own_roles?;
            }
            let changes_nothing = match action {
                Action::Access(AccessChange::Grant(grant)) => parties.grants.contains(grant),
                Action::Access(AccessChange::Revoke(grant)) => !parties.grants.contains(grant),
                Action::Access(AccessChange::SetAdmins(keys)) => keys.iter().eq(&parties.admins),
                Action::Access(AccessChange::SetPolicy(policy)) => parties.policy == Some(*policy),
                Action::Access(AccessChange::SetLimits(key, reset, values)) => {
                    parties.usage.limits_after(*key, *reset, values) == parties.usage.limits
                }
                _ => false,
            };
            return match admins {
                1.. if changes_nothing && !brought_forward => execute(signer, action.clone(), None),
                0 => execute(signer, action.clone(), Some("an action of the admins' majority")),
                _ => Ok(Decision::Wait(Vec::new(), admins)),
            };
        };
        let mut needs = self.needs(author, action)?;
        let all_touched = self.touched(author, action, &BTreeSet::new());
        let mut needed = needs
            .sides
            .union(&needs.counterparties)
            .chain(&all_touched.by_dated)
            .chain(&all_touched.by_undated);
        if !is_admin && !self.attests(signer, action) && !needed.any(|party| parties.operates(signer, party))
        {
            own_roles?;
        }
        if admins > 0 && parties.records.reopens(action) {
            return Ok(Decision::Wait(Vec::new(), admins));
        }
        self.check_bounds(author, &needs.action)?;
        let touched = self.touched(author, action, &signers);
        needs.sides.extend(touched.by_dated);
        if brought_forward {
            needs.sides.extend(touched.by_undated.clone());
            set_default_valid_from(&mut needs.action, current_epoch(self.oracle) + 1);
        }
        let missing = |keys: &BTreeSet<Key>, assets: &BTreeSet<String>| -> BTreeSet<String> {
            let unsigned = |asset: &&String| !keys.iter().any(|key| parties.operates(key, asset));
            assets.iter().filter(unsigned).cloned().collect()
        };
        let sides = missing(&signers, &needs.sides);
        let others = missing(&signers, &needs.counterparties);
        let first_16 = |assets: BTreeSet<String>| assets.into_iter().take(16).collect();
        match (sides.is_empty(), others.is_empty() || admins == 0) {
            (false, true) => return Ok(Decision::Wait(first_16(sides), 0)),
            (false, false) => return Ok(Decision::Wait(first_16(&sides | &others), 0)),
            (true, false) => return Ok(Decision::Wait(first_16(others), admins)),
            (true, true) => {}
        }
        if let Some(from) = touched.free_from {
            let mut later = action.clone();
            set_default_valid_from(&mut later, from);
            return allow(
                author,
                later,
                Some("a change deferred"),
                Some((first_16(touched.by_undated), from)),
            );
        }
        let author_only = [*author].into();
        let coverage = if brought_forward {
            Some("a deferred change brought forward")
        } else if !others.is_empty() {
            Some("the past changed with the admins' consent")
        } else if !missing(&author_only, &needs.sides).is_empty() {
            Some("a contract changed by both sides")
        } else if !missing(&author_only, &needs.counterparties).is_empty() {
            Some("the past changed with the counterparties' consent")
        } else {
            None
        };
        execute(author, needs.action, coverage)
    }

    /// The coverage counter for this kind of action, if there is one.
    fn coverage_label(&self, author: &Key, action: &Action) -> Option<&'static str> {
        match action {
            Action::Record(_, Record::Run(_)) => Some("a billing run recorded"),
            Action::Record(..) if self.parties.records.reopens(action) => Some("billed terms changed"),
            Action::Replace(_) => Some("a contract replaced"),
            Action::Confirm { .. } => Some("a proposal confirmed"),
            Action::Access(AccessChange::Revoke(_)) => Some("a grant revoked"),
            Action::Access(AccessChange::ReplaceKey(..)) => Some("a key replaced"),
            Action::Access(AccessChange::SetAdmins(_)) => Some("the admins replaced"),
            Action::SealEpoch { .. } if self.is_node(author) => Some(super::SEALED_BY_NODE),
            _ => None,
        }
    }
}
