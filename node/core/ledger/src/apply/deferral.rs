//! Deferred changes: executed with the date from which they need nobody's consent, and still pending, so that
//! the other parties' signatures can bring them forward.

use crate::base::units::{Epoch, Timestamp};
use crate::crypto::digest::Digest;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::{Missing, Outcome};
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::contract::ppa::Contracts;
use crate::model::contract::{ContractId, Terms};
use crate::model::role::Grant;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

/// The subject of a change.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'a> {
    Rule(&'a AssetId),
    Contract(&'a ContractId),
    Grant(&'a Grant),
}

/// What an action changes, of the things whose changes can be deferred. Every action is listed, so that a new
/// one can't be overlooked.
#[deny(clippy::wildcard_enum_match_arm)]
fn subjects<'a>(action: &'a Action, all: &'a Contracts) -> BTreeSet<Subject<'a>> {
    let ppa = |id| Subject::Contract(all.ppa_id(id));
    match action {
        Action::UpsertAsset {
            asset, rule: Some(_), ..
        }
        | Action::UpsertAssetFrom {
            asset, rule: Some(_), ..
        } => [Subject::Rule(asset)].into(),
        Action::UpsertAssets { assets } => {
            let ruled = assets.iter().filter(|item| item.rule.is_some());
            ruled.map(|item| Subject::Rule(&item.asset)).collect()
        }
        Action::AddContract {
            terms: Terms { id: contract, .. },
            ..
        }
        | Action::ConfirmContract { contract, .. }
        | Action::ChangeContract { contract, .. }
        | Action::ChangeContractFrom { contract, .. } => [ppa(contract)].into(),
        Action::ReplaceContract { replacement } => [ppa(&replacement.contract)].into(),
        Action::AddContracts { contracts } => contracts
            .iter()
            .map(|item| Subject::Contract(&item.terms.id))
            .collect(),
        Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
            contracts.iter().map(ppa).collect()
        }
        Action::Grant { grant } | Action::Revoke { grant } => [Subject::Grant(grant)].into(),
        Action::Settle { .. }
        | Action::SettleRoster { .. }
        | Action::UpsertAsset { rule: None, .. }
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
        | Action::KnowRules { .. }
        | Action::AdoptRules { .. }
        | Action::SetTotals { .. }
        | Action::SetRosterTotals { .. }
        | Action::UpdateReading { .. }
        | Action::SetMarkedTotals { .. }
        | Action::UpsertAssetFrom { rule: None, .. }
        | Action::Endorse { .. }
        | Action::ProposeContract { .. }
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
        | Action::SuspendMembers { .. } => BTreeSet::new(),
    }
}

impl Ledger {
    /// The epoch from which the pending action with this digest applies even without the missing signatures,
    /// if it was deferred.
    pub fn deferred_until(&self, action: &Digest) -> Option<Epoch> {
        self.access.pending(action, self.now)?;
        self.safeguards.deferred.get(action).copied()
    }

    /// Keeps an action pending that was just executed with this date.
    pub(crate) fn defer(
        &mut self,
        index: u64,
        envelope: &Envelope,
        action: Digest,
        (valid_from, mut missing): (Epoch, Missing),
    ) -> Result<Outcome, Refusal> {
        self.add_signature(index, envelope, action, Missing::default())?;

        // Once `valid_from` is the next epoch, there is nothing to bring forward.
        let too_late = valid_from
            .get()
            .saturating_sub(1)
            .saturating_mul(self.epoch_ms().unwrap_or(1));
        if let Some(pending) = self.access.pending.get_mut(&action)
            && let Ok(last) = Timestamp::new(too_late.saturating_sub(1))
        {
            pending.expires = pending.expires.min(last);
        }

        self.safeguards.deferred.insert(action, valid_from);
        missing.parties.truncate(Missing::LISTED);
        Ok(Outcome::Deferred {
            index,
            action,
            valid_from,
            missing,
        })
    }

    /// Prevents earlier deferred changes of the same subject from advancing, which would undo this one or
    /// differ from what was signed.
    pub(crate) fn supersede_deferred(&mut self, action: &Action) {
        if self.safeguards.deferred.is_empty() {
            return;
        }
        let changed = subjects(action, &self.contracts);
        if changed.is_empty() {
            return;
        }

        let pending = &mut self.access.pending;
        self.safeguards.deferred.retain(|digest, _| {
            let stays = pending
                .get(digest)
                .is_some_and(|earlier| subjects(earlier.action(), &self.contracts).is_disjoint(&changed));
            if !stays {
                pending.remove(digest);
            }
            stays
        });
    }

    /// Gives a deferred contract, which has not begun, the `valid_from` of these terms.
    pub(crate) fn advance_contract(
        &mut self,
        work: &mut ApplyContext,
        terms: &Terms,
    ) -> Result<Outcome, Refusal> {
        let number = self.contracts.known(&terms.id)?;
        let contract = &mut self.contracts.get_mut(number).contract;
        contract.terms.valid_from = terms.valid_from;
        let contract = contract.clone();

        self.seal_progress.terms_changed(
            work.index,
            contract.terms.validity(),
            &self.contracts.get(number).sides(),
        );
        Ok(self.contract_set(work, contract, terms.valid_from))
    }
}
