//! The contracts that a change of future terms touches: those that it reaches, unless it is ordinary business
//! for them (docs/internals/rules.md, "The future").

use super::reach::{Way, around};
use crate::base::units::{EPOCHS, Epoch};
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::asset::{AssetId, Handle};
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Change, ContractId, Delivery, Record, Status, WHOLE_SHARE};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// A change of terms, or the dated or the undated items of a batch together.
pub(super) struct Impact<'a> {
    /// The assets at which the change begins, each with the direction in which it spreads.
    start: Vec<(Handle, Way)>,
    /// The author; for a confirmation also the proposer, and for a replacement every side that has signed.
    pub(super) authors: Vec<PublicKey>,
    /// The first epoch to which the change would apply.
    pub(super) from: Epoch,
    /// The last affected epoch, for a contract with an end.
    pub(super) until: Option<Epoch>,
    /// Whether the action names its date, so that it can't be deferred.
    pub(super) is_dated: bool,
    pub(super) kind: Kind<'a>,
}

/// The kinds of change that are ordinary business for some of the contracts that they reach.
#[derive(Clone, Copy)]
pub(super) enum Kind<'a> {
    /// A contract with another party begins or resumes.
    Trade(&'a Record),
    /// An asset's first rule names only this upstream.
    Joining(Handle),
    Other,
}

impl Impact<'_> {
    /// Starts the change in the epoch that its action names.
    fn set_date(&mut self, from: Epoch) {
        self.from = from;
        self.is_dated = true;
    }

    /// Adds another item of the same batch.
    fn merge(&mut self, item: Impact<'_>) {
        self.start.extend(item.start);
        self.from = self.from.min(item.from);
        self.until = self.until.zip(item.until).map(|(one, other)| one.max(other));

        let joins_same_group =
            matches!((self.kind, item.kind), (Kind::Joining(one), Kind::Joining(other)) if one == other);
        if !joins_same_group {
            self.kind = Kind::Other;
        }
    }
}

impl Ledger {
    /// The changes of terms that an action makes.
    pub(super) fn impacts(&self, author: &PublicKey, action: &Action) -> Vec<Impact<'_>> {
        let mut impacts = Vec::from_iter(self.impact(author, action));
        for item in action.items().filter_map(|item| self.impact(author, &item)) {
            match impacts.iter_mut().find(|batch| batch.is_dated == item.is_dated) {
                Some(batch) => batch.merge(item),
                None => impacts.push(item),
            }
        }
        impacts
    }

    /// The change of terms that a single action makes; `None` if it can't touch any contract.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn impact(&self, author: &PublicKey, action: &Action) -> Option<Impact<'_>> {
        let mut impact = Impact {
            start: Vec::new(),
            authors: vec![*author],
            from: self.epoch_after(0),
            until: None,
            is_dated: false,
            kind: Kind::Other,
        };

        match action {
            Action::UpsertAsset { asset, rule, .. } => {
                return self.rule_impact(impact, asset, rule.as_ref()?);
            }
            Action::UpsertAssetFrom {
                asset,
                rule,
                valid_from,
                ..
            } => {
                impact.set_date(*valid_from);
                return self.rule_impact(impact, asset, rule.as_ref()?);
            }
            Action::ChangeContract { contract, change } => {
                return self.status_impact(impact, contract, *change);
            }
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            } => {
                impact.set_date(*valid_from);
                return self.status_impact(impact, contract, *change);
            }
            Action::ConfirmContract { contract, terms } => {
                let agreement = self.access.agreement(contract);
                let (_, valid_from) = self.check_confirmation(contract, terms).ok()?;
                impact.from = valid_from;
                impact.is_dated = agreement.is_none_or(|agreement| agreement.is_dated());
                impact
                    .authors
                    .extend(agreement.map(|agreement| agreement.proposal.signer));
                return self.status_impact(impact, contract, Change::Confirm);
            }
            Action::ReplaceContract { replacement } => {
                let (record, terms) = self.check_replacement(replacement).ok()?;
                if !self.may_move_energy(record, &terms) {
                    return None;
                }
                impact.set_date(terms.valid_from?);

                // Every side that has signed is an author. Otherwise the order of the signatures would decide
                // through whose assets the change reaches.
                if let Some(pending) = self.access.pending(&action.digest(), self.now) {
                    impact.authors.extend(
                        pending
                            .signers()
                            .filter(|key| self.check_role(key, action).is_ok()),
                    );
                }
                return self.status_impact(impact, &replacement.contract, Change::Activate);
            }
            Action::AddContract {
                terms,
                status: Status::Active,
                ..
            } => {
                if let Some(valid_from) = terms.valid_from {
                    impact.set_date(valid_from);
                }
                let sides = [&terms.asset, &terms.partner].map(|side| self.assets.handle(side.as_str()));
                impact.start.extend(around(sides.into_iter().flatten()));
                impact.until = terms.valid_until;
            }
            Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
                if let Action::SetMeritOrderFrom { valid_from, .. } = action {
                    impact.set_date(*valid_from);
                }
                let moved = self.reordered(contracts, impact.from);
                impact.start.extend(around(moved.flat_map(Record::sides)));
            }
            Action::Revoke { grant } => {
                let members = self.links_granted_by(grant).into_iter().map(|(member, _)| member);
                impact.start.extend(around(members));
            }
            Action::Settle { .. }
            | Action::SettleRoster { .. }
            | Action::AddRoster { .. }
            | Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. }
            | Action::SetAuditRule { .. }
            | Action::Approve { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::AddContract { .. }
            | Action::KnowRules { .. }
            | Action::AdoptRules { .. }
            | Action::SetTotals { .. }
            | Action::SetRosterTotals { .. }
            | Action::UpdateReading { .. }
            | Action::SetMarkedTotals { .. }
            | Action::UpsertAssets { .. }
            | Action::AddContracts { .. }
            | Action::Endorse { .. }
            | Action::ProposeContract { .. }
            | Action::Grant { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::Withdraw { .. }
            | Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::AllowValues { .. }
            | Action::Record { .. }
            | Action::Cosign { .. }
            | Action::SetLimits { .. }
            | Action::OpenMarket { .. }
            | Action::CloseMarket { .. }
            | Action::AdmitMembers { .. }
            | Action::SetOrders { .. }
            | Action::SuspendMembers { .. } => return None,
        }
        Some(impact)
    }

    /// The contracts of a merit order whose priority it changes.
    pub(super) fn reordered(&self, order: &[ContractId], from: Epoch) -> impl Iterator<Item = &Record> {
        order.iter().zip(1..).filter_map(move |(id, priority)| {
            self.contracts
                .named(id)
                .filter(|record| record.priorities_since(from) != (priority, priority))
        })
    }

    fn rule_impact<'a>(&self, mut impact: Impact<'a>, asset: &AssetId, rule: &Rule) -> Option<Impact<'a>> {
        let handle = self.assets.handle(asset.as_str());
        if handle.is_some_and(|handle| self.has_rule_since(handle, rule, impact.from)) {
            return None;
        }

        let mut upstreams: Vec<_> = rule
            .from
            .iter()
            .chain(&rule.to)
            .map(|id| self.assets.handle(id.as_str()))
            .collect();
        upstreams.dedup();
        if let [Some(group)] = upstreams[..]
            && handle.is_none_or(|handle| self.assets.never_ruled(handle))
        {
            impact.kind = Kind::Joining(group);
        }

        let above = upstreams
            .into_iter()
            .flatten()
            .map(|upstream| (upstream, Way::Up));
        impact.start.extend(around(handle).chain(above));
        Some(impact)
    }

    /// Whether the asset already has this rule, in this epoch and all later ones.
    fn has_rule_since(&self, asset: Handle, rule: &Rule, since: Epoch) -> bool {
        let name = |upstream: Option<Handle>| upstream.map(|upstream| self.assets.id(upstream));
        let rules = self.assets.links_within(asset, (since.get(), EPOCHS));
        rules.into_iter().all(|(links, _)| {
            name(links.from()) == rule.from.as_ref() && name(links.to()) == rule.to.as_ref()
        })
    }

    fn status_impact<'a>(
        &'a self,
        mut impact: Impact<'a>,
        id: &ContractId,
        change: Change,
    ) -> Option<Impact<'a>> {
        let record = self.contracts.named(id)?;
        let is_own = self.one_operates(&impact.authors, &record.sides());

        if matches!(change, Change::Suspend | Change::Cancel) {
            if !impact.is_dated {
                impact.from = self.epoch_after(self.notice_of(id));
            }
            match record.revived_from(impact.from) {
                // A revival counts from the old end, and can't be deferred.
                Some(old_end) => impact.set_date(old_end),
                None if is_own && record.served_since(impact.from) => {}
                // Ending a contract with another party is a right that the contract itself gives.
                None => return None,
            }
        }

        if !is_own {
            impact.kind = Kind::Trade(record);
        }
        impact.start.extend(around(record.sides()));
        impact.until = record.contract.terms.valid_until;
        Some(impact)
    }

    /// The contracts that a change affects, under the terms from an epoch on. A firm contract's delivery is
    /// never affected.
    pub(super) fn touched<'a>(
        &self,
        impact: &Impact<'_>,
        since: Epoch,
        contracts: impl Iterator<Item = &'a Record>,
    ) -> Vec<&'a Record> {
        let mut touched: Vec<&Record> = contracts.filter(|record| !record.is_firm()).collect();
        if touched.is_empty() {
            return touched;
        }

        let reach = self.reach(impact.start.clone(), since, |assets| {
            self.one_operates(&impact.authors, assets)
        });

        match impact.kind {
            Kind::Trade(new) if !new.is_firm() => self.retain_rivals(&mut touched, new, impact.from),
            // Joining a group leaves the group's shared contracts with other parties untouched.
            Kind::Joining(group) if !self.brings_firm_contract(impact, &reach, since) => {
                let is_authors = |side: &Handle| self.one_operates(&impact.authors, &[*side]);
                touched.retain(|old| {
                    old.sides().iter().any(is_authors) || old.owner != group || !old.is_shared()
                });
            }
            Kind::Trade(_) | Kind::Joining(_) | Kind::Other => {}
        }

        touched.retain(|old| old.sides().iter().any(|side| reach.contains(side)));
        touched
    }

    /// Keeps the contracts from which a new non-firm contract could take energy: those that have no better
    /// priority, except for the pool that it joins.
    fn retain_rivals(&self, contracts: &mut Vec<&Record>, new: &Record, from: Epoch) {
        let (new_best, _) = new.priorities_since(from);
        let joins_pool = self.fits_its_pool(new, from);
        contracts.retain(|old| {
            // A pool's new customer only adds to what its suppliers sell, and the reverse.
            let is_opposite = old.owner == new.owner
                && old.is_shared()
                && old.contract.terms.direction != new.contract.terms.direction;
            let is_pooled = joins_pool && (is_opposite || same_pool(old, new, from));
            let (_, old_worst) = old.priorities_since(from);
            !std::ptr::eq(*old, new) && new_best <= old_worst && !is_pooled
        });
    }

    /// Whether a change reaches an asset of its authors that has a firm contract. Such a contract of a
    /// joining asset could draw energy from the group without any metered value.
    fn brings_firm_contract(&self, impact: &Impact<'_>, reach: &BTreeSet<Handle>, since: Epoch) -> bool {
        let is_own = |side: &Handle| reach.contains(side) && self.one_operates(&impact.authors, &[*side]);
        self.contracts
            .ppas()
            .any(|record| record.is_firm() && record.served_since(since) && record.sides().iter().any(is_own))
    }

    /// Whether a contract is shared, and the fixed shares of its pool add up to at most 1 with it.
    fn fits_its_pool(&self, new: &Record, from: Epoch) -> bool {
        let owned = self
            .assets
            .get(new.owner)
            .contracts
            .iter()
            .map(|number| self.contracts.get(*number));
        let pool = owned
            .filter(|old| std::ptr::eq(*old, new) || (old.served_since(from) && same_pool(old, new, from)));
        new.is_shared() && pool.filter_map(fixed_share).map(u64::from).sum::<u64>() <= u64::from(WHOLE_SHARE)
    }
}

fn fixed_share(record: &Record) -> Option<u32> {
    match record.contract.terms.delivery {
        Delivery::Shared { share } => share,
        _ => None,
    }
}

/// Whether two contracts agree in all that makes a pool (docs/internals/rules.md, "Pools").
fn same_pool(one: &Record, other: &Record, from: Epoch) -> bool {
    one.owner == other.owner
        && one.contract.terms.direction == other.contract.terms.direction
        && one.is_shared() == other.is_shared()
        && fixed_share(one).is_some() == fixed_share(other).is_some()
        && one.priorities_since(from) == other.priorities_since(from)
}
