//! Collects the signatures of actions that need several.

use super::authorization::Decision;
use super::budget::cost::pending_overhead;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::{Missing, Outcome};
use crate::log::refusal::Refusal;
use crate::state::access::Pending;
use crate::state::ledger::Ledger;

/// The number of signed pending actions at which a key can't start another.
const MOST_ACTIONS: usize = 256;
/// The maximum encoded size of a key's pending actions, including the new one, in bytes.
const MOST_BYTES: u64 = 16 << 20;

impl Ledger {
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
            None => self.start_pending(envelope)?,
        };
        let rest = ((envelope.nonce, envelope.not_after), envelope.signature);
        pending.signatures.insert(envelope.signer, rest);
        self.access.pending.retain(|_, pending| pending.expires >= now);
        self.safeguards
            .deferred
            .retain(|digest, _| self.access.pending.contains_key(digest));
        self.access.pending.insert(action, pending);
        missing.parties.truncate(Missing::LISTED);
        Ok(Outcome::Pending {
            index,
            action,
            missing,
        })
    }

    /// Signs a pending action with meter values by its digest. Values are booked only by an entry that contains them, so their author
    /// must send them again afterwards.
    pub(crate) fn cosign(
        &mut self,
        index: u64,
        envelope: &Envelope,
        digest: Digest,
    ) -> Result<Outcome, Refusal> {
        let pending = self
            .access
            .pending(&digest, self.now)
            .filter(|pending| pending.action.has_values());
        let action = pending
            .ok_or(Refusal::UnknownPending { action: digest })?
            .action
            .clone();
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

    pub(super) fn start_pending(&self, envelope: &Envelope) -> Result<Pending, Refusal> {
        let mut new = Pending::new(&envelope.action, self.now);
        if self.has_limits() {
            new.bytes += pending_overhead(&envelope.action);
        }
        let all = self.access.pending.values();
        let own = all.filter(|pending| {
            pending.expires >= self.now && pending.signatures.contains_key(&envelope.signer)
        });
        let (count, bytes) = own.fold((0, new.bytes), |(count, bytes), pending| {
            (count + 1, bytes + pending.bytes)
        });
        match count < MOST_ACTIONS && bytes <= MOST_BYTES {
            true => Ok(new),
            false => Err(Refusal::TooManyPending {}),
        }
    }

    /// Removes a signature from a pending action, and drops the action if no signature remains.
    pub(crate) fn withdraw(&mut self, signer: &PublicKey, action: &Digest) -> Result<(), Refusal> {
        if let (Some(valid_from), Some(pending)) =
            (self.deferred_until(action), self.access.pending(action, self.now))
            && self.check_role(signer, pending.action()).is_ok()
        {
            return Err(Refusal::AlreadyDeferred { valid_from });
        }
        let now = self.now;
        let pending = self
            .access
            .pending
            .get_mut(action)
            .filter(|pending| pending.expires >= now);
        let left = pending.and_then(|pending| {
            pending
                .signatures
                .remove(signer)
                .map(|_| pending.signatures.len())
        });
        if left.ok_or(Refusal::UnknownPending { action: *action })? == 0 {
            self.access.pending.remove(action);
        }
        Ok(())
    }
}
