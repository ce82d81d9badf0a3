//! Authorization: decides whose signatures an action needs (docs/internals/rules.md, "Who may do what"). An
//! action that has them can still be refused when it is executed, and `KnowRules`, `Withdraw`, `Endorse` and
//! `Cosign` check their signer only then.
//!
//! In a cluster that one party founded, admins and gateways may do everything alone, except that a gateway
//! may take admin actions only in a development cluster. Every other key needs a role for the action
//! ([`roles`]), which makes it the action's *author*. From version 3 of the rules on, its contracts must also
//! stay within bounds ([`limits`]).
//!
//! # When a change needs another party's consent
//!
//! An author acts alone, unless the change could take away what another party relies on. That party consents
//! by signing the same action with a key that operates its asset. So an author that operates all the assets
//! named below needs no other party. There are four cases:
//!
//! 1. **The contract itself** ([`consent`]). One side proposes a contract, and the other confirms it. Either
//!    side may cancel a proposal, and may suspend or cancel a contract with the agreed notice. Both sides
//!    must sign to activate or replace it, to end it with less notice, to cut short a firm contract that has
//!    a last epoch, or to postpone a cancellation.
//! 2. **The past** ([`consent`]). Terms that apply from an epoch that has begun, and meter values older than
//!    the correction window, can alter what was delivered. They need the [`counterparties`]: the sides of all
//!    contracts that the change can reach, and each reached asset that has traded in a market since then,
//!    with that market. They can consent to old values in advance, with `AllowValues`. Terms that name no
//!    first epoch avoid this: if another party is a counterparty, they apply from the next epoch.
//! 3. **A contract's notice period** ([`notice`], from rules 3 on). A *firm* contract delivers its quantity
//!    whatever the meters show; any other depends on the energy that is left for it. Changing an asset's
//!    upstream, a group's members, a merit order or another contract could take that energy sooner than a
//!    side could cancel. Within the notice period, such a change needs both sides. [`impact`] exempts
//!    ordinary business, such as a new non-firm contract with a worse priority or in the same pool.
//! 4. **A market member's orders** ([`orders`], from rules 5 on). A change that puts a member downstream of a
//!    non-firm contract, which would take its energy first, needs that member if it has orders or fills in
//!    the affected epochs of the next two days.
//!
//! # While a signature is missing
//!
//! The action is *pending*: it changes nothing, and each further signature has it decided anew. In cases 3
//! and 4, a change that names no first epoch is *deferred* instead: it is executed with effect from the end
//! of the protection, and the missing signatures can still bring it forward. A replacement or a revival of a
//! contract is never deferred, and neither is a change that also lacks a signature of case 1 or 2.
//!
//! The admins can sign in place of the counterparties of case 2, but of nobody else. They are also needed
//! for a document that applies to a billed period. In case 3, a new upstream needs no consent once a metering
//! party attests that the meter has moved. [`Ledger::decide`] puts all this together.

mod consent;
mod counterparties;
mod impact;
mod limits;
mod links;
mod notice;
mod orders;
mod ranking;
mod reach;
mod roles;
mod screening;

pub use ranking::Disclosure;

use self::consent::with_valid_from;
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

impl Decision {
    fn execute_as_signed(author: &PublicKey) -> Decision {
        Decision::Execute {
            author: *author,
            dated: None,
            deferral: None,
        }
    }
}

impl Ledger {
    /// Whether the signer is known for this action. Envelopes of unknown signers don't reach the log.
    pub(crate) fn knows(&self, signer: &PublicKey, action: &Action) -> bool {
        let access = &self.access;
        let is_listed = || access.admins.contains(signer) || access.gateways.contains(signer);
        let is_known_for_action = || match action {
            Action::KnowRules { node, .. } => self.membership.keys().get(node) == Some(signer),
            Action::SealEpoch { under: None, .. } => access.policy.is_some() && self.is_node(signer),
            Action::SealEpochs { .. } => {
                self.has_rules_6() && access.policy.is_some() && self.is_node(signer)
            }
            Action::Endorse { .. } => self.is_node(signer),
            Action::Approve { asset, .. } => self.audits(signer, asset),
            _ => false,
        };
        !access.revoked.contains(signer)
            && (is_listed() || access.has_grants(signer) || is_known_for_action())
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
        let is_admin = self.access.admins.contains(signer);

        if self.access.is_unrestricted(signer) {
            let needs_admin = is_admin_action(action) || self.changes_billed_terms(action);
            if needs_admin && !genesis.development && !is_admin {
                return Err(Refusal::NotAdmin {});
            }
            return Ok(Decision::execute_as_signed(signer));
        }

        let pending = self.access.pending(digest, self.now);
        let earlier_signers = pending.into_iter().flat_map(Pending::signers);
        let signers: BTreeSet<PublicKey> = earlier_signers.chain([signer]).copied().collect();
        let Err(missing_role) = self.check_role(signer, action) else {
            return self.decide(signer, action, digest, &signers);
        };

        // Without the role, a signer can only consent to somebody else's action, or act as an admin.
        let Some(author) = self.author(action, &signers) else {
            if is_admin && is_admin_action(action) {
                return Ok(self.decide_admin_action(signer, action, digest, &signers));
            }
            return Err(missing_role);
        };

        let is_needed = self.operates_needed_party(signer, &author, action)?;
        if is_admin || is_needed || self.can_attest_move(signer, action) {
            self.decide(&author, action, digest, &signers)
        } else {
            Err(missing_role)
        }
    }

    /// Whether the key operates an asset whose consent the author's action needs.
    fn operates_needed_party(
        &self,
        key: &PublicKey,
        author: &PublicKey,
        action: &Action,
    ) -> Result<bool, Refusal> {
        let consent = self.consent(author, action)?;
        let protected = self.protected(author, action, &BTreeSet::new());
        let needed = [
            consent.sides,
            consent.counterparties,
            protected.required,
            protected.deferring,
        ];
        let is_operated = |party: &AssetId| self.access.holds(key, Role::Operator, party);
        Ok(needed.iter().flatten().any(is_operated))
    }

    /// Decides on an admin's signature of an admin action that no signer's role allows.
    fn decide_admin_action(
        &self,
        admin: &PublicKey,
        action: &Action,
        digest: &Digest,
        signers: &BTreeSet<PublicKey>,
    ) -> Decision {
        let admins = self.missing_admins(signers);

        // A deferred revocation only seems to be in force: the grant is gone, but its links haven't ended.
        if admins == 0 || (self.is_in_force(action) && self.deferred_until(digest).is_none()) {
            return Decision::execute_as_signed(admin);
        }
        Decision::Wait(Missing {
            parties: Vec::new(),
            admins,
        })
    }

    /// The pending actions that have not expired, each with its digest and the signatures that it lacks. If
    /// it lacks none, because roles or contracts have changed since, it takes effect when one of its signers
    /// signs it again.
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
        let consent = self.consent(author, action)?;
        self.check_limits(author, consent.dated.as_ref().unwrap_or(action))?;
        let protected = self.protected(author, action, signers);
        let is_unsigned = |party: &AssetId| {
            let operates = |key| self.access.holds(key, Role::Operator, party);
            !signers.iter().any(operates)
        };

        // These parties must sign themselves. An action that was deferred has been executed already, so it
        // now waits for those who can bring it forward.
        let was_deferred = self.deferred_until(digest).is_some();
        let mut parties: BTreeSet<AssetId> = consent.sides.into_iter().filter(is_unsigned).collect();
        parties.extend(protected.required);
        if was_deferred {
            parties.extend(protected.deferring.iter().cloned());
        }

        // The admins can stand in for counterparties, but not for any of the parties above.
        let admins_suffice = parties.is_empty();
        let missing_admins = self.missing_admins(signers);
        if missing_admins > 0 {
            parties.extend(consent.counterparties.into_iter().filter(is_unsigned));
        }

        if !parties.is_empty() || (missing_admins > 0 && self.changes_billed_terms(action)) {
            return Ok(Decision::Wait(Missing {
                parties: parties.into_iter().collect(),
                admins: if admins_suffice { missing_admins } else { 0 },
            }));
        }

        // Only protected parties are missing, so the change is deferred until their protection ends.
        if let Some(first_epoch) = protected.until {
            let missing = Missing {
                parties: protected.deferring.into_iter().collect(),
                admins: 0,
            };
            return Ok(Decision::Execute {
                author: *author,
                dated: Some(Box::new(with_valid_from(action, first_epoch))),
                deferral: Some((first_epoch, missing)),
            });
        }

        // Nobody is missing. That brings a deferred change forward to its usual date.
        let mut dated = consent.dated;
        if was_deferred && dated.is_none() {
            dated = Some(with_valid_from(action, self.epoch_after(0)));
        }
        Ok(Decision::Execute {
            author: *author,
            dated: dated.map(Box::new),
            deferral: None,
        })
    }

    /// Whether the action's effect is already in force. An admin's late signature must not make it pending
    /// again: after a later reversal, a single other admin could complete it.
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
