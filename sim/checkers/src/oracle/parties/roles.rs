//! Decides which actions a key's own roles allow (docs/internals/rules.md, "Keys" and "Roles").

use std::collections::BTreeMap;

use super::state::Parties;
use crate::oracle::digest::Key;
use crate::oracle::entry::Action;
use crate::oracle::grant::{AccessChange, Scope};
use crate::oracle::model::{Contract, Oracle, ROOT, Refused, Rules, Terms, refuse_if};
use crate::oracle::orders::{MarketAction, check_lists};
use crate::oracle::versions::Replacement;

/// The state that authorization depends on.
pub(in crate::oracle) struct View<'a> {
    pub(in crate::oracle) parties: &'a Parties,
    pub(in crate::oracle) oracle: &'a Oracle,
    /// The nodes' keys in force.
    pub(in crate::oracle) nodes: &'a BTreeMap<u64, Key>,
}

/// Whether the admins may take an action.
pub(super) fn is_for_admins(action: &Action) -> bool {
    match action {
        Action::Access(change) => !matches!(change, AccessChange::Withdraw(_)),
        Action::SetAuditRule { .. }
        | Action::AdoptRules { .. }
        | Action::RegisterNode { .. }
        | Action::PromoteNode { .. }
        | Action::RevokeNode { .. } => true,
        _ => false,
    }
}

impl View<'_> {
    /// Whether an envelope of this key with this action may reach the log.
    pub(in crate::oracle) fn admits(&self, key: &Key, action: &Action) -> bool {
        let allowed_for_action = match action {
            Action::Approve { asset, .. } => self.audits(key, asset),
            Action::KnowRules { node, .. } => self.nodes.get(node) == Some(key),
            Action::Endorse { .. } => self.is_node(key),
            Action::SealEpoch { under: None, .. } => self.is_node(key) && self.parties.policy.is_some(),
            Action::SealEpochs { .. } => self.seals_ranges_as_node(key) && self.parties.policy.is_some(),
            _ => false,
        };
        (allowed_for_action || self.parties.has_rights(key)) && !self.parties.revoked.contains(key)
    }

    fn seals_ranges_as_node(&self, key: &Key) -> bool {
        self.oracle.in_force >= Rules::Six && self.is_node(key)
    }

    /// The refusal for an unknown key. The missing role is revealed only if the signature is valid.
    pub(in crate::oracle) fn refuse_unknown_key(
        &self,
        key: &Key,
        action: &Action,
        is_signed: impl Fn() -> bool,
    ) -> Refused {
        if self.parties.revoked.contains(key) {
            return "signer_revoked".into();
        }
        if self.parties.joint {
            if !is_signed() {
                return "bad_signature".into();
            }
            if let Err(refusal) = self.may(key, action) {
                return refusal;
            }
        }
        "unknown_signer".into()
    }

    /// Whether a key's roles allow an action.
    pub(super) fn may(&self, key: &Key, action: &Action) -> Result<(), Refused> {
        let on = |role: &str, asset: &str| self.role(key, role, Scope::Asset(asset.to_owned()));
        let may_seal = |asset: &str, epoch: u64| on("operator", asset).and(self.has_ended(epoch));

        match action {
            Action::Batch { items } => items.iter().enumerate().try_for_each(|(position, item)| {
                self.may(key, item)
                    .map_err(|code| format!("{code} in item {position}"))
            }),
            Action::UpsertAsset { asset, rule, .. } => {
                on("operator", asset)?;
                let mut upstreams = rule.iter().flatten().flatten().filter(|name| *name != ROOT);
                upstreams.try_for_each(|upstream| on("operator", upstream).or(on("member", upstream)))
            }
            Action::SetMeritOrder { asset, .. } | Action::Record(asset, _) => on("operator", asset),
            Action::AddContract { terms, .. } | Action::Propose { terms, .. }
                if !self.operates_a_side(key, terms) =>
            {
                on("operator", &terms.asset)
            }
            Action::AddContract { terms, .. } => self.check_both_sides(key, terms),
            Action::Propose { .. } => Ok(()),
            Action::ChangeContract { contract, .. }
            | Action::Confirm { contract, .. }
            | Action::Replace(Replacement { contract, .. }) => {
                self.may_change_contract(key, action, contract)
            }

            Action::Market(
                MarketAction::SetTerms(market, _)
                | MarketAction::Admit(market, _)
                | MarketAction::Suspend(market, _),
            ) => on("operator", market),
            Action::Market(MarketAction::SetOrders(lists)) => {
                check_lists(lists, |list, _| on("operator", &list.asset))
            }

            Action::Settle { settlements: values } | Action::SetTotals { totals: values, .. } => {
                values.iter().try_for_each(|value| {
                    on("metering", &value.meter)?;
                    let sealed = value.autosealed_epoch();
                    sealed.map_or(Ok(()), |epoch| may_seal(&value.meter, epoch))
                })
            }
            Action::AddRoster { meters, .. } => meters.iter().try_for_each(|meter| on("metering", meter)),
            Action::SettleRoster { .. } => {
                let values = self.values(action);
                values.iter().try_for_each(|(meter, _)| on("metering", meter))
            }
            Action::UpdateReading { meter, .. }
            | Action::SetDirection { meter, .. }
            | Action::Exchange { meter, .. } => on("metering", meter),
            Action::Allow(all) => all
                .iter()
                .try_for_each(|allowance| on("metering", &allowance.meter)),

            Action::Seal { asset, epoch } | Action::Correct { asset, epoch } => may_seal(asset, *epoch),
            Action::SealEpoch { epoch, under } => match under.as_deref() {
                None if self.is_node(key) => refuse_if(!self.is_due(*epoch), "not_due"),
                None | Some(ROOT) => self.role(key, "operator", Scope::All).and(self.has_ended(*epoch)),
                Some(asset) => may_seal(asset, *epoch),
            },
            Action::SealEpochs { last, .. } if self.seals_ranges_as_node(key) => {
                refuse_if(!self.is_due(*last), "not_due")
            }
            Action::SealEpochs { last, .. } => {
                self.role(key, "operator", Scope::All).and(self.has_ended(*last))
            }
            Action::Approve { asset, .. } => refuse_if(!self.audits(key, asset), "not_auditor"),

            // These need no role. Their execution checks the signer.
            Action::KnowRules { .. }
            | Action::Cosign(_)
            | Action::Endorse { .. }
            | Action::Access(AccessChange::Withdraw(_)) => Ok(()),
            Action::Access(AccessChange::Grant(grant) | AccessChange::Revoke(grant))
                if grant.role == "member" || grant.role == "reader" =>
            {
                self.role(key, "operator", grant.scope.clone())
            }
            Action::Access(_)
            | Action::SetAuditRule { .. }
            | Action::AdoptRules { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. } => Err("not_admin".into()),
        }
    }

    /// Whether a key's roles allow this action, which changes, confirms or replaces the contract `id`.
    fn may_change_contract(&self, key: &Key, action: &Action, id: &str) -> Result<(), Refused> {
        let terms = &self.contract(id)?.terms;
        // The refusal names no side, because the signer may not learn the contract's parties.
        refuse_if(!self.operates_a_side(key, terms), "missing_role")?;

        let one_side_suffices = match action {
            Action::ChangeContract { change, .. } => change != "confirm",
            Action::Confirm { .. } => {
                let proposal = self.parties.proposals.get(&terms.id);
                proposal.is_some_and(|proposal| self.parties.operates(key, &proposal.offered_to))
            }
            // A replacement then waits for the other side's signature.
            _ => true,
        };
        if one_side_suffices {
            return Ok(());
        }
        self.check_both_sides(key, terms)
    }

    pub(super) fn operates_a_side(&self, key: &Key, terms: &Terms) -> bool {
        terms.sides().iter().any(|side| self.parties.operates(key, side))
    }

    fn check_both_sides(&self, key: &Key, terms: &Terms) -> Result<(), Refused> {
        let operates_both = self.any_operates_all(&[*key], &terms.sides());
        refuse_if(!operates_both, "needs_both_sides")
    }

    /// Whether one of the keys operates all the assets.
    pub(super) fn any_operates_all(&self, keys: &[Key], assets: &[&String]) -> bool {
        keys.iter()
            .any(|key| assets.iter().all(|asset| self.parties.operates(key, asset)))
    }

    pub(super) fn any_operates(&self, keys: &[Key], asset: &str) -> bool {
        keys.iter().any(|key| self.parties.operates(key, asset))
    }

    /// The meters for which an action books values, each with the first epoch that it affects.
    pub(super) fn values(&self, action: &Action) -> Vec<(String, u64)> {
        match action {
            Action::Settle { settlements: values } | Action::SetTotals { totals: values, .. } => values
                .iter()
                .map(|value| (value.meter.clone(), value.epoch))
                .collect(),
            Action::SettleRoster {
                roster, epoch, rows, ..
            } => {
                let meter = |position: u32| self.oracle.rosters.get(roster)?.get(position as usize);
                let meters = rows.iter().filter_map(|(position, ..)| meter(*position));
                meters.map(|meter| (meter.clone(), *epoch)).collect()
            }
            Action::UpdateReading { meter, .. } => {
                let last = self.oracle.readings.get(meter).into_iter();
                last.map(|last| (meter.clone(), last.time / self.oracle.epoch_ms()))
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether an action names a market as a meter, an upstream or a side of a new contract.
    pub(in crate::oracle) fn misuses_market(&self, action: &Action) -> bool {
        let is_market = |id: &String| self.oracle.markets.contains_key(id);
        action.items().iter().any(|item| match item {
            Action::UpsertAsset { rule, .. } => rule.iter().flatten().flatten().any(is_market),
            Action::AddContract { terms, .. } | Action::Propose { terms, .. } => {
                is_market(&terms.asset) || is_market(&terms.partner)
            }
            Action::UpdateReading { meter, .. } => is_market(meter),
            _ => self.values(item).iter().any(|(meter, _)| is_market(meter)),
        })
    }

    pub(super) fn contract(&self, id: &str) -> Result<&Contract, Refused> {
        self.oracle.ppa(id).ok_or_else(|| "unknown_contract".into())
    }

    pub(super) fn is_node(&self, key: &Key) -> bool {
        self.nodes.values().any(|node_key| node_key == key)
    }

    fn audits(&self, key: &Key, asset: &str) -> bool {
        let rule = self.oracle.audit.get(asset);
        rule.is_some_and(|(_, auditors)| auditors.contains(&hex::encode(key)))
    }

    fn role(&self, key: &Key, role: &str, scope: Scope) -> Result<(), Refused> {
        if self.parties.holds(key, role, &scope) {
            Ok(())
        } else {
            Err(format!("missing_role {role} {scope}"))
        }
    }

    fn has_ended(&self, epoch: u64) -> Result<(), Refused> {
        refuse_if(epoch >= self.oracle.current_epoch(), "epoch_not_ended")
    }

    /// Whether nodes may seal an epoch by themselves ("Sealing policy").
    pub(super) fn is_due(&self, epoch: u64) -> bool {
        let current = self.oracle.current_epoch();
        let policy = self.parties.policy;
        policy.is_some_and(|policy| policy.auto && epoch.saturating_add(policy.grace) < current)
    }
}
