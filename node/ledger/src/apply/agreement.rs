//! Contracts between two parties: one proposes, the other confirms the very same terms, and both signatures are kept.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::contract::{Change, ContractId, Status, Terms};
use crate::model::role::Role;
use crate::state::access::Agreement;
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
        Ok(outcome)
    }

    /// The terms of a contract that can be confirmed under this digest, and the epoch from which it would be active.
    pub(crate) fn check_confirmation(
        &self,
        id: &ContractId,
        digest: &Digest,
    ) -> Result<(&Terms, Epoch), Refusal> {
        let contract = &self.contracts.get(self.contracts.known(id)?).contract;
        // A second confirmation would undo a suspension.
        if contract.status != Status::Proposed {
            return Err(Refusal::ContractStatus {
                contract: id.clone(),
                status: contract.status,
            });
        }
        let agreement = self.access.agreement(id);
        if contract
            .terms
            .digest(agreement.map_or(0, |agreement| agreement.notice))
            != *digest
        {
            return Err(Refusal::TermsDiffer { contract: id.clone() });
        }
        let first = contract.terms.valid_from.unwrap_or_default();
        let undated = agreement.is_some_and(|agreement| {
            matches!(&agreement.proposal.action, Action::ProposeContract { terms, .. } if terms.valid_from.is_none())
        });
        // Nobody asked for the time between such a proposal and its confirmation.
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
    ) -> Result<Outcome, Refusal> {
        let (_, valid_from) = self.check_confirmation(id, digest)?;
        let outcome = self.change_contract(work, id, Change::Confirm, Some(valid_from))?;
        if let Some(agreement) = self.access.agreements.get_mut(id) {
            Arc::make_mut(agreement).confirmation = Some(confirmation.clone());
        }
        Ok(outcome)
    }
}
