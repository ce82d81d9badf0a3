//! Consent for the future: during its notice period, a contract is safe from changes that its sides have not signed.

use super::impact::Kind;
use super::orders::Items;
use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::asset::AssetId;
use crate::model::contract::{ContractId, Record};
use crate::model::role::Role;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// The parties of affected contracts, and the members with affected orders, whose operators have not signed.
#[derive(Debug, Default)]
pub(super) struct Protected {
    /// The assets without whose consent the action waits, because it has an explicit date.
    pub(super) required: BTreeSet<AssetId>,
    /// The assets without whose consent the action is deferred.
    pub(super) deferring: BTreeSet<AssetId>,
    /// The epoch by which the contracts of `deferring` could have been ended, and their orders delivered.
    pub(super) until: Option<Epoch>,
}

impl Ledger {
    pub(super) fn protected(
        &self,
        author: &PublicKey,
        action: &Action,
        signers: &BTreeSet<PublicKey>,
    ) -> Protected {
        let mut protected = self.protected_contracts(author, action, signers);
        let exposed = |items| self.exposed_members(action, items, signers.iter().chain([author]));
        protected
            .required
            .extend(exposed(Items::Dated).into_iter().map(|(member, _)| member));
        for (member, until) in exposed(Items::All) {
            protected.deferring.insert(member);
            protected.until = protected.until.max(Some(until));
        }
        protected
    }

    fn protected_contracts(
        &self,
        author: &PublicKey,
        action: &Action,
        signers: &BTreeSet<PublicKey>,
    ) -> Protected {
        let mut protected = Protected::default();
        let next = self.epoch_after(0);
        if !self.has_safeguards() || signers.iter().any(|key| self.can_attest_move(key, action)) {
            return protected;
        }
        for impact in self.impacts(author, action) {
            let from = impact.from.max(next);
            if impact.until.is_some_and(|last| last < from) {
                continue;
            }
            let end = |record: &Record| {
                let notice = self.access.agreement(&record.contract.terms.id)?.notice;
                record.served_until(from, self.epoch_after(notice))
            };
            let agreed = self
                .access
                .agreements()
                .filter(|(_, agreement)| agreement.notice > 0);
            let running = agreed
                .filter_map(|(id, _)| self.contracts.named(id))
                .filter(|record| end(record).is_some() && self.is_between_parties(record));
            for record in self.touched(&impact, next, running) {
                for side in record.sides() {
                    if self.one_operates(signers.iter().chain(&impact.authors), &[side]) {
                        continue;
                    }
                    let side = self.assets.id(side).clone();
                    if impact.is_dated {
                        protected.required.insert(side);
                    } else {
                        protected.deferring.insert(side);
                        protected.until = protected.until.max(end(record));
                    }
                }
            }
        }
        protected
    }

    /// Whether two parties signed a contract. A party's contract with itself must not restrict other parties.
    fn is_between_parties(&self, record: &Record) -> bool {
        let agreement = self.access.agreement(&record.contract.terms.id);
        let keys = agreement
            .and_then(|agreement| Some([agreement.proposal.signer, agreement.confirmation.as_ref()?.signer]));
        keys.is_some_and(|keys| {
            keys[0] != keys[1] && !keys.iter().all(|key| self.one_operates([key], &record.sides()))
        })
    }

    /// Whether the action sets rules only of assets that the key meters and doesn't operate. Its signature then attests that these meters
    /// really moved, which replaces the consent for the future.
    pub fn can_attest_move(&self, key: &PublicKey, action: &Action) -> bool {
        let meters = |asset: &AssetId| {
            self.access.holds(key, Role::Metering, asset) && !self.access.holds(key, Role::Operator, asset)
        };
        self.has_safeguards()
            && match action {
                Action::UpsertAsset { asset, .. } | Action::UpsertAssetFrom { asset, .. } => meters(asset),
                Action::UpsertAssets { assets } => assets
                    .iter()
                    .all(|item| item.rule.is_none() || meters(&item.asset)),
                _ => false,
            }
    }

    /// The open proposals that lapse if the author's action is executed.
    pub(crate) fn lapsing_proposals(&self, author: &PublicKey, action: &Action) -> Vec<ContractId> {
        if self.safeguards.proposals.is_empty() || self.access.is_unrestricted(author) {
            return Vec::new();
        }
        let mut lapsing = Vec::new();
        for impact in self.impacts(author, action) {
            let authors = match action {
                Action::ReplaceContract { .. } => &impact.authors[..],
                _ => std::slice::from_ref(author),
            };
            let is_authors = |record: &&Record| {
                self.proposing_side(record)
                    .is_some_and(|side| self.one_operates(authors, &[side]))
            };
            // Only a better priority displaces a proposal, so that several proposals of equal priority can all be confirmed.
            let is_outranked = |record: &&Record| match impact.kind {
                Kind::Trade(new) if !new.is_firm() => new.contract.priority < record.contract.priority,
                _ => true,
            };
            let open = self
                .safeguards
                .proposals
                .keys()
                .filter_map(|id| self.contracts.named(id));
            lapsing.extend(self.touched(
                &impact,
                Epoch::default(),
                open.filter(is_authors).filter(is_outranked),
            ));
            // The priority was part of the offer, whichever side changes it.
            if let Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } =
                action
            {
                lapsing.extend(self.reordered(contracts, impact.from));
            }
        }
        lapsing.retain(|record| !self.one_operates([author], &record.sides()));
        lapsing
            .into_iter()
            .map(|record| record.contract.terms.id.clone())
            .collect()
    }
}
