//! The contracts that an action affects, the start of its change, and which changes are routine.

use super::reach::{Way, around};
use crate::base::units::{EPOCHS, Epoch};
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::asset::{AssetId, Handle};
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Change, ContractId, Delivery, Record, Status, WHOLE_SHARE};
use crate::state::ledger::Ledger;

/// A change of terms, or the dated or the undated items of a batch together.
pub(super) struct Impact<'a> {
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
}

impl Ledger {
    /// The changes of terms that an action makes.
    pub(super) fn impacts(&self, author: &PublicKey, action: &Action) -> Vec<Impact<'_>> {
        let mut impacts = Vec::from_iter(self.impact(author, action));
        for item in action.items().filter_map(|item| self.impact(author, &item)) {
            match impacts.iter_mut().find(|all| all.is_dated == item.is_dated) {
                None => impacts.push(item),
                Some(all) => {
                    all.start.extend(item.start);
                    all.from = all.from.min(item.from);
                    all.until = all.until.zip(item.until).map(|(one, other)| one.max(other));
                    if !matches!((all.kind, item.kind), (Kind::Joining(one), Kind::Joining(other)) if one == other)
                    {
                        all.kind = Kind::Other;
                    }
                }
            }
        }
        impacts
    }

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
                (_, impact.from) = self.check_confirmation(contract, terms).ok()?;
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
                // Otherwise the order of the signatures would decide through whose assets the change reaches.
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
        let name = |upstream: Option<Handle>| upstream.map(|upstream| self.assets.id(upstream));
        let is_repeated = |handle| {
            let mut known = self
                .assets
                .links_within(handle, (impact.from.get(), EPOCHS))
                .into_iter();
            known.all(|(links, _)| {
                (name(links.from()), name(links.to())) == (rule.from.as_ref(), rule.to.as_ref())
            })
        };
        if handle.is_some_and(is_repeated) {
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
                Some(end) => {
                    impact.from = end;
                    impact.is_dated = true;
                }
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

    /// The contracts that a change affects, under the terms from an epoch on. A firm contract's delivery is never affected.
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
        // A joining asset's firm contracts could draw energy from the group without any metered value.
        let is_brought = |record: &Record| {
            let is_own = |side: &Handle| reach.contains(side) && self.one_operates(&impact.authors, &[*side]);
            record.is_firm() && record.served_since(since) && record.sides().iter().any(is_own)
        };
        match impact.kind {
            Kind::Trade(new) if !new.is_firm() => {
                let (best, _) = new.priorities_since(impact.from);
                let joins = self.fits_its_pool(new, impact.from);
                touched.retain(|old| {
                    // A pool's new customer only adds to what its suppliers sell, and the reverse.
                    let is_opposite = old.owner == new.owner
                        && old.is_shared()
                        && old.contract.terms.direction != new.contract.terms.direction;
                    let is_pooled = joins && (is_opposite || same_pool(old, new, impact.from));
                    !std::ptr::eq(*old, new) && best <= old.priorities_since(impact.from).1 && !is_pooled
                });
            }
            Kind::Joining(group) if !self.contracts.ppas().any(is_brought) => touched.retain(|old| {
                let is_party = old
                    .sides()
                    .iter()
                    .any(|side| self.one_operates(&impact.authors, &[*side]));
                is_party || old.owner != group || !old.is_shared()
            }),
            Kind::Trade(_) | Kind::Joining(_) | Kind::Other => {}
        }
        touched.retain(|old| old.sides().iter().any(|side| reach.contains(side)));
        touched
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

fn same_pool(one: &Record, other: &Record, from: Epoch) -> bool {
    let pool = |record: &Record| {
        let key = (record.is_shared(), fixed_share(record).is_some());
        (
            record.owner,
            record.contract.terms.direction,
            key,
            record.priorities_since(from),
        )
    };
    pool(one) == pool(other)
}
