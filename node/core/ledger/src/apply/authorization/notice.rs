//! Consent for the future: during its notice period, a contract is safe from changes that its sides have not
//! signed (docs/internals/rules.md, "The future"). A proposal has no such protection, and lapses instead.

use super::impact::{Impact, Kind};
use super::orders::{Exposed, Items};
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
    /// The parties whose contracts or orders are protected from an action, unless they are among its signers.
    pub(super) fn protected(
        &self,
        author: &PublicKey,
        action: &Action,
        signers: &BTreeSet<PublicKey>,
    ) -> Protected {
        let mut protected = self.protected_contracts(author, action, signers);
        let exposed = |items| self.exposed_members(action, items, signers.iter().chain([author]));

        for Exposed { member, .. } in exposed(Items::Dated) {
            protected.required.insert(member);
        }
        for Exposed { member, until } in exposed(Items::All) {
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
        if !self.has_safeguards() || signers.iter().any(|key| self.can_attest_move(key, action)) {
            return protected;
        }

        for impact in self.impacts(author, action) {
            self.add_protected_sides(&mut protected, &impact, signers);
        }
        protected
    }

    /// Adds the sides that haven't signed, of the contracts that a change touches within their notice period.
    fn add_protected_sides(
        &self,
        protected: &mut Protected,
        impact: &Impact<'_>,
        signers: &BTreeSet<PublicKey>,
    ) {
        // Epochs that have begun are the past, which has its own consent.
        let next_epoch = self.epoch_after(0);
        let from = impact.from.max(next_epoch);
        if impact.until.is_some_and(|last| last < from) {
            return;
        }

        // This is `None` unless the contract is served between the change's start and the end of its notice.
        let protection_end = |record: &Record| {
            let notice = self.access.agreement(&record.contract.terms.id)?.notice;
            record.served_until(from, self.epoch_after(notice))
        };
        let under_protection = self
            .access
            .agreements()
            .filter(|(_, agreement)| agreement.notice > 0)
            .filter_map(|(id, _)| self.contracts.named(id))
            .filter(|record| protection_end(record).is_some() && self.is_between_parties(record));

        for record in self.touched(impact, next_epoch, under_protection) {
            for side in record.sides() {
                if self.one_operates(signers.iter().chain(&impact.authors), &[side]) {
                    continue;
                }

                let side = self.assets.id(side).clone();
                if impact.is_dated {
                    protected.required.insert(side);
                } else {
                    protected.deferring.insert(side);
                    protected.until = protected.until.max(protection_end(record));
                }
            }
        }
    }

    /// Whether two parties signed a contract. A party's contract with itself must not restrict other parties.
    fn is_between_parties(&self, record: &Record) -> bool {
        let Some(agreement) = self.access.agreement(&record.contract.terms.id) else {
            return false;
        };
        let Some(confirmation) = &agreement.confirmation else {
            return false;
        };

        let proposer = &agreement.proposal.signer;
        let confirmer = &confirmation.signer;
        let operates_both = |key| self.one_operates([key], &record.sides());
        proposer != confirmer && !(operates_both(proposer) && operates_both(confirmer))
    }

    /// Whether the action sets rules only of assets that the key meters and doesn't operate. Its signature
    /// then attests that these meters really moved, which replaces the consent for the future.
    pub fn can_attest_move(&self, key: &PublicKey, action: &Action) -> bool {
        if !self.has_safeguards() {
            return false;
        }

        let only_meters = |asset: &AssetId| {
            self.access.holds(key, Role::Metering, asset) && !self.access.holds(key, Role::Operator, asset)
        };
        match action {
            Action::UpsertAsset { asset, .. } | Action::UpsertAssetFrom { asset, .. } => only_meters(asset),
            Action::UpsertAssets { assets } => assets
                .iter()
                .all(|item| item.rule.is_none() || only_meters(&item.asset)),
            _ => false,
        }
    }

    /// The open proposals that lapse if the author's action is executed (docs/internals/rules.md, "Contracts
    /// between two parties").
    pub(crate) fn lapsing_proposals(&self, author: &PublicKey, action: &Action) -> Vec<ContractId> {
        if self.safeguards.proposals.is_empty() || self.access.is_unrestricted(author) {
            return Vec::new();
        }

        let mut lapsing = Vec::new();
        for impact in self.impacts(author, action) {
            // A confirmation's proposer doesn't count as an author here.
            let authors = match action {
                Action::ReplaceContract { .. } => &impact.authors[..],
                _ => std::slice::from_ref(author),
            };
            let is_by_authors = |record: &&Record| {
                self.proposing_side(record)
                    .is_some_and(|side| self.one_operates(authors, &[side]))
            };

            // Only a better priority displaces a proposal, so that several proposals of equal priority can
            // all be confirmed.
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
                open.filter(is_by_authors).filter(is_outranked),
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
