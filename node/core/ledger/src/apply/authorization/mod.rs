//! Authorization: the only place that decides whether a signed action takes effect, waits for more signatures, or is refused.
//!
//! In a cluster that one party founded, admins and gateways may do everything alone, except that a gateway may take admin actions
//! only in a development cluster. Every other key needs a role (`roles`), and for some actions the consent of others (`consent`).
//! Rules 3 add consent for the future (`notice`) and bounds on contracts (`limits`), and rules 5 the consent of a market's members (`orders`).

mod consent;
mod counterparties;
mod impact;
mod limits;
mod notice;
mod orders;
mod ranking;
mod reach;
mod roles;
mod screening;

pub use ranking::Disclosure;

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::Missing;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::record::Record;
use crate::model::role::Role;
use crate::state::access::Pending;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// The decision on an action that isn't refused.
#[derive(Debug)]
pub(crate) enum Decision {
    /// The action takes effect.
    Execute {
        /// The signer whose role allows it. The others only consent.
        author: PublicKey,
        /// The action to execute instead: the same with `valid_from` filled in.
        dated: Option<Box<Action>>,
        /// For a deferred action: its first epoch, and the signatures that would bring it forward.
        deferral: Option<(Epoch, Missing)>,
    },
    /// The action waits for the missing signatures.
    Wait(Missing),
}

impl Ledger {
    /// Whether the signer is known for this action. Envelopes of unknown signers don't reach the log.
    pub(crate) fn knows(&self, signer: &PublicKey, action: &Action) -> bool {
        let access = &self.access;
        let listed = || access.admins.contains(signer) || access.gateways.contains(signer);
        let for_action = || match action {
            Action::KnowRules { node, .. } => self.membership.keys().get(node) == Some(signer),
            Action::SealEpoch { under: None, .. } => access.policy.is_some() && self.is_node(signer),
            Action::Endorse { .. } => self.is_node(signer),
            Action::Approve { asset, .. } => self.audits(signer, asset),
            _ => false,
        };
        !access.revoked.contains(signer) && (listed() || access.has_grants(signer) || for_action())
    }

    /// The refusal of a signer that the cluster doesn't know.
    pub(crate) fn refuse_stranger(&self, envelope: &Envelope) -> Refusal {
        if self.access.revoked.contains(&envelope.signer) {
            Refusal::SignerRevoked {}
        } else if !self.access.joint {
            Refusal::UnknownSigner {}
        } else if !envelope.verify(self.cluster) {
            Refusal::BadSignature {}
        } else {
            let missing = self.check_role(&envelope.signer, &envelope.action);
            missing.err().unwrap_or(Refusal::UnknownSigner {})
        }
    }

    /// Decides on an action with this digest, given the earlier signatures of the same action.
    pub(crate) fn authorize(
        &self,
        signer: &PublicKey,
        action: &Action,
        digest: &Digest,
    ) -> Result<Decision, Refusal> {
        let Some(genesis) = &self.genesis else {
            return Err(Refusal::NoGenesis {});
        };
        let alone = Decision::Execute {
            author: *signer,
            dated: None,
            deferral: None,
        };
        let is_admin = self.access.admins.contains(signer);
        if self.access.is_unrestricted(signer) {
            let needs_admin = is_admin_action(action) || self.changes_billed_terms(action);
            return if needs_admin && !genesis.development && !is_admin {
                Err(Refusal::NotAdmin {})
            } else {
                Ok(alone)
            };
        }
        let earlier = self
            .access
            .pending(digest, self.now)
            .into_iter()
            .flat_map(Pending::signers);
        let signers: BTreeSet<PublicKey> = earlier.chain([signer]).copied().collect();
        let refusal = match self.check_role(signer, action) {
            Ok(()) => return self.decide(signer, action, digest, &signers),
            Err(refusal) => refusal,
        };
        let author = self.author(action, &signers);
        if author.is_none() && is_admin_action(action) {
            return match (is_admin, self.missing_admins(&signers)) {
                (false, _) => Err(refusal),
                (true, 0) => Ok(alone),
                (true, _) if self.is_in_force(action) && self.deferred_until(digest).is_none() => Ok(alone),
                (true, admins) => Ok(Decision::Wait(Missing {
                    parties: Vec::new(),
                    admins,
                })),
            };
        }
        // Without the role, a signer can only consent to somebody else's action.
        let Some(author) = author else {
            return Err(refusal);
        };
        let needs = self.consent(&author, action)?;
        let concerned = |party: &AssetId| self.access.holds(signer, Role::Operator, party);
        let protected = self.protected(&author, action, &BTreeSet::new());
        let needed = [
            needs.sides,
            needs.counterparties,
            protected.required,
            protected.deferring,
        ];
        if is_admin || needed.iter().flatten().any(concerned) || self.can_attest_move(signer, action) {
            self.decide(&author, action, digest, &signers)
        } else {
            Err(refusal)
        }
    }

    /// The pending actions that have not expired, each with its digest and the signatures that it lacks. If it lacks none, because
    /// roles or contracts have changed since, it takes effect when one of its signers signs it again.
    pub fn pending_actions(&self) -> impl Iterator<Item = (Digest, &Pending, Missing)> {
        let open = self
            .access
            .pending
            .iter()
            .filter(|(_, pending)| pending.expires >= self.now);
        open.map(|(digest, pending)| {
            let action = pending.action();
            let signers = pending.signers().copied().collect();
            let decision = self
                .author(action, &signers)
                .map(|author| self.decide(&author, action, digest, &signers));
            let missing = match decision {
                Some(Ok(Decision::Wait(missing))) => missing,
                None if is_admin_action(action) => Missing {
                    parties: Vec::new(),
                    admins: self.missing_admins(&signers),
                },
                _ => Missing::default(),
            };
            (*digest, pending, missing)
        })
    }

    /// The first of the signers whose role allows the action.
    fn author(&self, action: &Action, signers: &BTreeSet<PublicKey>) -> Option<PublicKey> {
        signers
            .iter()
            .copied()
            .find(|key| self.check_role(key, action).is_ok())
    }

    /// Decides on an action that the author's role allows.
    fn decide(
        &self,
        author: &PublicKey,
        action: &Action,
        digest: &Digest,
        signers: &BTreeSet<PublicKey>,
    ) -> Result<Decision, Refusal> {
        let needs = self.consent(author, action)?;
        self.check_limits(author, needs.dated.as_ref().unwrap_or(action))?;
        let protected = self.protected(author, action, signers);
        let unsigned = |parties: BTreeSet<AssetId>| -> BTreeSet<AssetId> {
            let signed = |party: &AssetId| {
                signers
                    .iter()
                    .any(|key| self.access.holds(key, Role::Operator, party))
            };
            parties.into_iter().filter(|party| !signed(party)).collect()
        };
        let mut parties = unsigned(needs.sides);
        let admins = self.missing_admins(signers);
        let is_deferred = self.deferred_until(digest).is_some();
        parties.extend(protected.required);
        if is_deferred {
            parties.extend(protected.deferring.iter().cloned());
        }
        // The admins can stand in for counterparties, but never for a side of the contract itself.
        let admins_suffice = parties.is_empty();
        if admins > 0 {
            parties.extend(unsigned(needs.counterparties));
        }
        let missing = |parties: BTreeSet<AssetId>, admins| Missing {
            parties: parties.into_iter().collect(),
            admins,
        };
        if !parties.is_empty() || (admins > 0 && self.changes_billed_terms(action)) {
            return Ok(Decision::Wait(missing(
                parties,
                if admins_suffice { admins } else { 0 },
            )));
        }
        let dated = match protected.until {
            Some(epoch) => Some(consent::dated(action, epoch)),
            None => needs
                .dated
                .or_else(|| is_deferred.then(|| consent::dated(action, self.epoch_after(0)))),
        };
        Ok(Decision::Execute {
            author: *author,
            dated: dated.map(Box::new),
            deferral: protected
                .until
                .map(|epoch| (epoch, missing(protected.deferring, 0))),
        })
    }

    /// Whether the action's effect is already in force. An admin's late signature must not make it pending again: after a later reversal, a
    /// single other admin could complete it.
    fn is_in_force(&self, action: &Action) -> bool {
        match action {
            Action::Grant { grant } => self.access.grants.contains(grant),
            Action::Revoke { grant } => !self.access.grants.contains(grant),
            Action::SetAdmins { admins } => self.access.admins == *admins,
            Action::SetSealPolicy { policy } => self.access.policy == Some(*policy),
            Action::SetLimits { key, reset, limits } => {
                self.budgets.merged(*key, *reset, limits).as_ref() == self.budgets.limits.get(key)
            }
            _ => false,
        }
    }

    /// Whether the action adds a document that applies to a billed period.
    fn changes_billed_terms(&self, action: &Action) -> bool {
        let Action::Record {
            asset,
            record: Record::Document { document },
        } = action
        else {
            return false;
        };
        let billed = self.records(asset).and_then(|records| records.last_run());
        billed.is_some_and(|run| document.valid_from <= run.last)
    }

    /// The number of admin signatures still required.
    fn missing_admins(&self, signers: &BTreeSet<PublicKey>) -> u32 {
        let signed = self.access.admins.intersection(signers).count();
        u32::try_from(self.access.threshold().saturating_sub(signed)).unwrap_or(u32::MAX)
    }
}

/// Whether the action is reserved for the admins. An operator may also grant and revoke some roles.
pub(super) fn is_admin_action(action: &Action) -> bool {
    matches!(
        action,
        Action::SetAuditRule { .. }
            | Action::AdoptRules { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::SetLimits { .. }
    )
}
