//! Collects the signatures of actions that need several.
//!
//! A pending action is identified by its digest, so the envelopes of different signers add up if they have
//! the same action. An expired one may still be stored, but counts as absent.
//!
//! The digest of meter values confirms a guess of them. So under rules 6 such an action gets an *alias*, and
//! outcomes, `Cosign` and `Withdraw` know it by no other *name*. The name of any other action is its digest.

use super::authorization::Decision;
use super::budget::cost::pending_overhead;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::crypto::salt::Salt;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::{Missing, Outcome};
use crate::log::refusal::Refusal;
use crate::state::access::Pending;
use crate::state::ledger::Ledger;

/// The number of signed pending actions at which a key can't start another.
const MAX_ACTIONS: usize = 256;
/// The maximum encoded size of a key's pending actions, including the new one, in bytes.
const MAX_BYTES: u64 = 16 << 20;

impl Ledger {
    /// The name of the pending action with this digest.
    pub fn pending_name(&self, action: &Digest) -> Digest {
        self.pending_salt(action)
            .map_or(*action, |salt| salt.alias(action))
    }

    /// The salt of the pending action with this digest, if it has an alias. Whoever learns it can check a
    /// guess of the action's values.
    pub fn pending_salt(&self, action: &Digest) -> Option<Salt> {
        self.salts.actions.get(action).copied()
    }

    /// The digest of the pending action with this name, and that action.
    pub fn pending_named(&self, name: &Digest) -> Option<(Digest, &Pending)> {
        let mut salted = self.salts.actions.iter();
        let digest = match salted.find(|(digest, salt)| salt.alias(digest) == *name) {
            Some((digest, _)) => *digest,
            None if self.salts.actions.contains_key(name) => return None,
            None => *name,
        };
        Some((digest, self.access.pending(&digest, self.now)?))
    }

    /// Records a signature of the action with this digest.
    pub(crate) fn add_signature(
        &mut self,
        index: u64,
        envelope: &Envelope,
        action: Digest,
        mut missing: Missing,
    ) -> Result<Outcome, Refusal> {
        let now = self.now;
        let mut pending = match self.access.pending(&action, now) {
            Some(pending) => pending.clone(),
            None => {
                let new = self.start_pending(envelope)?;
                if self.has_rules_6() && envelope.action.has_values() {
                    let salt = Salt::of_action(&envelope.signature);
                    self.salts.actions.insert(action, salt);
                }
                new
            }
        };
        // With the signer and the action, this is enough to rebuild the envelope.
        let signed = ((envelope.nonce, envelope.not_after), envelope.signature);
        pending.signatures.insert(envelope.signer, signed);

        // Expired actions are dropped here, so that they can't accumulate.
        self.access.pending.retain(|_, pending| pending.expires >= now);
        self.safeguards
            .deferred
            .retain(|digest, _| self.access.pending.contains_key(digest));

        self.access.pending.insert(action, pending);
        self.salts
            .actions
            .retain(|digest, _| self.access.pending.contains_key(digest));

        missing.parties.truncate(Missing::LISTED);
        Ok(Outcome::Pending {
            index,
            action: self.pending_name(&action),
            missing,
        })
    }

    /// Signs a pending action with meter values by its name. Values are booked only by an entry that
    /// contains them, so their author must send them again afterwards.
    pub(crate) fn cosign(
        &mut self,
        index: u64,
        envelope: &Envelope,
        name: Digest,
    ) -> Result<Outcome, Refusal> {
        let (digest, pending) = self
            .pending_named(&name)
            .filter(|(_, pending)| pending.action.has_values())
            .ok_or(Refusal::UnknownPending { action: name })?;
        let action = pending.action.clone();

        let missing = match (self.authorize(&envelope.signer, &action, &digest)?, &*action) {
            (Decision::Wait(missing), _) => missing,
            (Decision::Execute { .. }, Action::AllowValues { allowances }) => {
                self.allow_values(allowances)?;
                self.access.pending.remove(&digest);
                return Ok(Outcome::Access { index });
            }
            (Decision::Execute { .. }, _) => Missing::default(),
        };
        self.add_signature(index, envelope, digest, missing)
    }

    /// A pending action without signatures, unless the envelope's signer has too many already. Nothing is
    /// stored.
    pub(super) fn start_pending(&self, envelope: &Envelope) -> Result<Pending, Refusal> {
        let mut new = Pending::new(&envelope.action, self.now);
        if self.has_limits() {
            new.bytes += pending_overhead(&envelope.action);
        }

        let mut count = 0;
        let mut bytes = new.bytes;
        for pending in self.access.pending.values() {
            if pending.expires >= self.now && pending.signatures.contains_key(&envelope.signer) {
                count += 1;
                bytes += pending.bytes;
            }
        }

        if count >= MAX_ACTIONS || bytes > MAX_BYTES {
            return Err(Refusal::TooManyPending {});
        }
        Ok(new)
    }

    /// Removes a signature from a pending action, and drops the action if no signature remains.
    pub(crate) fn withdraw(&mut self, signer: &PublicKey, name: &Digest) -> Result<(), Refusal> {
        let unknown = || Refusal::UnknownPending { action: *name };
        let (action, pending) = self.pending_named(name).ok_or_else(unknown)?;

        // A deferred action has been executed already, so its author can't take it back.
        if let Some(valid_from) = self.deferred_until(&action)
            && self.check_role(signer, pending.action()).is_ok()
        {
            return Err(Refusal::AlreadyDeferred { valid_from });
        }

        let pending = self.access.pending.get_mut(&action).ok_or_else(unknown)?;
        pending.signatures.remove(signer).ok_or_else(unknown)?;
        if pending.signatures.is_empty() {
            self.access.pending.remove(&action);
        }
        Ok(())
    }
}
