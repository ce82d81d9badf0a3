//! Contracts between two parties: one proposes, the other confirms the very same terms, and both signatures
//! are kept.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::salt::Salt;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::Handle;
use crate::model::contract::{Change, ContractId, Record, Status, Terms};
use crate::model::role::Role;
use crate::state::access::{Agreement, PENDING_MS};
use crate::state::ledger::{ApplyContext, Ledger};
use std::sync::Arc;

impl Ledger {
    /// Creates a proposed contract. Without `valid_from` it begins with the next epoch.
    pub(crate) fn propose_contract(
        &mut self,
        work: &mut ApplyContext,
        proposal: &Envelope,
        terms: &Terms,
        priority: i64,
        notice: u64,
    ) -> Result<Outcome, Refusal> {
        self.check_contract(terms, priority)?;
        if Epoch::new(notice).is_err() {
            return Err(Refusal::OutOfRange {
                figure: "notice".to_owned(),
            });
        }

        let signer = &proposal.signer;
        let by_owner =
            self.access.is_unrestricted(signer) || self.access.holds(signer, Role::Operator, &terms.asset);
        let offered_to = if by_owner { &terms.partner } else { &terms.asset };
        // A proposal must not create an asset in somebody else's scope.
        self.assets.known(offered_to)?;

        let dated = Terms {
            valid_from: terms.valid_from.or(Some(self.epoch_after(0))),
            ..terms.clone()
        };
        let outcome = self.add_contract(work, &dated, Status::Proposed, priority)?;

        let agreement = Agreement {
            notice,
            offered_to: offered_to.clone(),
            proposal: proposal.clone(),
            confirmation: None,
        };
        self.access
            .agreements
            .insert(terms.id.clone(), Arc::new(agreement));

        if self.has_safeguards() {
            let now = self.now;
            let open = &mut self.safeguards.proposals;
            open.retain(|_, expires| *expires >= now);
            open.insert(terms.id.clone(), now.plus(PENDING_MS));
        }
        Ok(outcome)
    }

    /// Under rules 6: the salt with which a confirmation can name a proposal's terms. A party that must
    /// consent to that confirmation sees it, and could guess the price from the plain digest.
    pub fn proposal_salt(&self, id: &ContractId) -> Option<Salt> {
        let agreement = self.access.agreement(id).filter(|_| self.has_rules_6())?;
        Some(Salt::of_action(&agreement.proposal.signature))
    }

    /// Whether a contract is a proposal that can no longer be confirmed.
    pub fn has_lapsed(&self, id: &ContractId) -> bool {
        self.has_safeguards()
            && self.is_proposal(id)
            && self
                .safeguards
                .proposals
                .get(id)
                .is_none_or(|expires| *expires < self.now)
    }

    fn is_proposal(&self, id: &ContractId) -> bool {
        self.access.agreement(id).is_some()
            && self
                .contract(id)
                .is_some_and(|contract| contract.status == Status::Proposed)
    }

    /// The notice period of the PPA that has a version with this id, in epochs.
    pub(crate) fn notice_of(&self, id: &ContractId) -> u64 {
        self.access
            .agreement(self.contracts.ppa_id(id))
            .map_or(0, |agreement| agreement.notice)
    }

    /// The side that proposed a contract.
    pub(crate) fn proposing_side(&self, record: &Record) -> Option<Handle> {
        let offered_to = &self.access.agreement(&record.contract.terms.id)?.offered_to;
        record
            .sides()
            .into_iter()
            .find(|side| self.assets.id(*side) != offered_to)
    }

    /// Starts the 30-day confirmation period of the proposals made before rules 3.
    pub(crate) fn carry_over_proposals(&mut self) {
        let open = self.access.agreements.keys().filter(|id| self.is_proposal(id));
        self.safeguards.proposals = open.map(|id| (id.clone(), self.now.plus(PENDING_MS))).collect();
        self.lapse_orphaned_proposals();
    }

    /// Expires the proposals whose signer is no longer authorized to make them.
    pub(crate) fn lapse_orphaned_proposals(&mut self) {
        let is_backed = |id: &ContractId| {
            let key = &self.access.agreement(id)?.proposal.signer;
            let side = self.assets.id(self.proposing_side(self.contracts.named(id)?)?);
            Some(self.access.is_unrestricted(key) || self.access.holds(key, Role::Operator, side))
        };

        let mut open = self.safeguards.proposals.clone();
        open.retain(|id, _| is_backed(id) == Some(true));
        self.safeguards.proposals = open;
    }

    /// The terms of a contract that can be confirmed under this digest, and the epoch from which it would be
    /// active.
    pub(crate) fn check_confirmation(
        &self,
        id: &ContractId,
        digest: &Digest,
    ) -> Result<(&Terms, Epoch), Refusal> {
        let contract = &self.contracts.get(self.contracts.known(id)?).contract;
        let confirmation = Action::ConfirmContract {
            contract: id.clone(),
            terms: *digest,
        };
        // A second confirmation would undo a suspension.
        if contract.status != Status::Proposed && self.deferred_until(&confirmation.digest()).is_none() {
            return Err(Refusal::ContractStatus {
                contract: id.clone(),
                status: contract.status,
            });
        }

        let agreement = self.access.agreement(id);
        let notice = agreement.map_or(0, |agreement| agreement.notice);
        let stored = contract.terms.digest(notice);
        let alias = self.proposal_salt(id).map(|salt| salt.alias(&stored));
        if *digest != stored && Some(*digest) != alias {
            return Err(Refusal::TermsDiffer { contract: id.clone() });
        }
        if self.has_lapsed(id) {
            return Err(Refusal::ProposalLapsed { contract: id.clone() });
        }

        let first = contract.terms.valid_from.unwrap_or_default();
        let undated = agreement.is_some_and(|agreement| !agreement.is_dated());
        // A proposal without a start date doesn't apply to the epochs before its confirmation.
        let valid_from = if undated {
            first.max(self.epoch_after(0))
        } else {
            first
        };
        Ok((&contract.terms, valid_from))
    }

    /// Activates a proposed contract.
    pub(crate) fn confirm_contract(
        &mut self,
        work: &mut ApplyContext,
        confirmation: &Envelope,
        id: &ContractId,
        digest: &Digest,
        deferred_until: Option<Epoch>,
    ) -> Result<Outcome, Refusal> {
        let (_, valid_from) = self.check_confirmation(id, digest)?;
        let outcome = self.change_contract(work, id, Change::Confirm, deferred_until.or(Some(valid_from)))?;

        self.safeguards.proposals.remove(id);
        if let Some(agreement) = self.access.agreements.get_mut(id) {
            Arc::make_mut(agreement).confirmation = Some(confirmation.clone());
        }
        Ok(outcome)
    }
}
