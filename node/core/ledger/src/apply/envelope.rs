//! Answers an envelope: checks its signature and expiry, and makes sure that a retried request takes effect
//! only once.
//!
//! A client that gets no answer can't know whether its request was committed, so it sends it again, and the
//! log may hold it twice. Every attempt has the same *id*: the signer's key, and a nonce that the client
//! chose for this request. The ledger stores the action's digest and the outcome under that id, in its
//! [nonce table](crate::state::nonce). For an envelope that passes the checks:
//!
//! | its id is | the envelope |
//! | --- | --- |
//! | not stored | is new. It is performed, and its outcome is stored, even a refusal |
//! | stored with the same digest | is a retry. It gets the stored outcome, and isn't performed again |
//! | stored with another digest | is refused with [`Refusal::NonceReused`] |
//!
//! - The table is part of the replicated state and of snapshots, so any node recognises a retry, also after a
//!   restart.
//! - An outcome is stored until the latest `not_after` of its attempts has passed. By then all of them are
//!   refused as expired, so no envelope takes effect twice. One that is signed anew after that counts as a
//!   new request.
//! - `not_after` may be at most [`LIFETIME_MS`] ahead, which bounds how long one attempt occupies the table.
//! - Two kinds of refusal aren't stored ([`Ledger::forgets`]), so the same envelope may succeed later. One is
//!   a reached limit. The other is any refusal for a key with a budget whose roles only operators have
//!   granted, because operators can create such keys at will.
//! - A node signs for a client that has no signing key. It derives the nonce from the `Idempotency-Key`
//!   header, if there is one.

use super::authorization::Decision;
use crate::base::canonical::Canonical;
use crate::crypto::digest::Digest;
use crate::log::action::Action;
use crate::log::envelope::{Envelope, EnvelopeRef, LIFETIME_MS};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::state::ledger::{ApplyContext, EnvelopeResult, Ledger};
use crate::state::nonce::NonceEntry;

/// Marks an envelope's result in an entry's transcript. The tags of events are in [`ApplyContext::event`].
const ENVELOPE_RESULT_TAG: u8 = 0;

/// How an envelope got its outcome.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Handling {
    /// It was new, and its outcome is now stored under its id.
    First,
    /// It was a retry, and got the stored outcome.
    Retry,
    /// It was refused, and nothing was stored. The refusal says nothing about other envelopes with its id.
    Rejected,
}

impl Ledger {
    /// Gives an envelope its outcome, and adds that to the entry's results. `digest` is the digest of its
    /// action.
    pub(super) fn answer(&mut self, work: &mut ApplyContext, envelope: &Envelope, digest: Digest) {
        let id = envelope.id();
        let (outcome, handling) = self.perform_once(work, envelope, digest);
        let is_admitted = handling != Handling::Rejected;
        let is_retry = handling == Handling::Retry;

        if is_admitted {
            // A retry is charged too, because it can keep the outcome stored for longer.
            self.charge_outcome(envelope, &outcome);

            // This is unrelated to retries. Older builds can't decode a stored replacement, even a refused or
            // pending one, so the ledger records that it has admitted one.
            if matches!(envelope.action, Action::ReplaceContract { .. }) && !self.replacements.in_use {
                self.replacements.in_use = true;
            }
            // They can't decode a range's outcome either. With a compact archive, the snapshot has a version
            // that they refuse.
            if matches!(envelope.action, Action::SealEpochs { .. }) {
                self.compact_since.get_or_insert(work.index);
            }
        }

        work.record(ENVELOPE_RESULT_TAG, |out| {
            id.encode(out);
            digest.encode(out);
            is_retry.encode(out);
            outcome.encode(out);
        });
        work.applied.answers.push(EnvelopeResult {
            envelope: id,
            action: digest,
            let_in: is_admitted,
            outcome,
            duplicate: is_retry,
        });
    }

    /// Performs a new envelope and stores its outcome, or returns the stored outcome for a retry.
    fn perform_once(
        &mut self,
        work: &mut ApplyContext,
        envelope: &Envelope,
        digest: Digest,
    ) -> (Outcome, Handling) {
        // The checks come first. Otherwise a forged envelope could use up a signer's nonce, or obtain its
        // outcome.
        if let Err(refusal) = self.check_envelope_with(envelope, || digest) {
            return (refusal.into(), Handling::Rejected);
        }

        match self.nonces.recall(envelope, digest) {
            Ok(Some(first_outcome)) => return (first_outcome, Handling::Retry),
            Err(nonce_reused) => return (nonce_reused.into(), Handling::Rejected),
            Ok(None) => {}
        }

        let outcome = match self.perform(work, envelope, digest) {
            Ok(outcome) => outcome,
            Err(refusal) if self.forgets(envelope, &refusal) => return (refusal.into(), Handling::Rejected),
            // A refusal is stored too. Otherwise a delayed copy could succeed after the client was told that
            // the request had failed.
            Err(refusal) => refusal.into(),
        };

        let remembered = NonceEntry {
            not_after: envelope.not_after,
            action: digest,
            outcome: outcome.clone(),
        };
        self.nonces.remember(envelope.id(), remembered);
        (outcome, Handling::First)
    }

    /// The action digest and outcome recorded for an envelope id, while they are retained.
    pub fn remembered(&self, id: &EnvelopeRef) -> Option<(Digest, &Outcome)> {
        let known = self.nonces.entries().get(id)?;
        Some((known.action, known.outcome.get()))
    }

    /// Like [`Ledger::remembered`], but a list of seals may name another epoch. Correcting it would take
    /// memory for as long as it is stored.
    pub fn remembered_without_seals(&self, id: &EnvelopeRef) -> Option<&Outcome> {
        Some(self.nonces.entries().get(id)?.outcome.unexpanded())
    }

    /// Checks whether an envelope would be admitted at the ledger's current time, ignoring retries. Nodes
    /// call this before proposing.
    ///
    /// # Errors
    /// Returns the refusal that applying the envelope would produce.
    pub fn check_envelope(&self, envelope: &Envelope) -> Result<(), Refusal> {
        self.check_envelope_with(envelope, || envelope.action_digest())
    }

    /// [`Ledger::check_envelope`], where `digest` returns the action's digest. It isn't called for an unknown
    /// signer.
    fn check_envelope_with(
        &self,
        envelope: &Envelope,
        digest: impl FnOnce() -> Digest,
    ) -> Result<(), Refusal> {
        if self.genesis.is_none() {
            return Err(Refusal::NoGenesis {});
        }

        // A retry still gets its stored outcome if the signer has lost its rights since.
        let remembered = self.nonces.entries().contains_key(&envelope.id());
        if !remembered && !self.knows(&envelope.signer, &envelope.action) {
            return Err(self.refuse_stranger(envelope));
        }

        self.check_rules(&envelope.action)?;
        if !envelope.verify_with(self.cluster, digest()) {
            return Err(Refusal::BadSignature {});
        }

        let not_after = envelope.not_after;
        let now = self.now;
        if not_after < now {
            return Err(Refusal::Expired { not_after, now });
        }
        if not_after > now.plus(LIFETIME_MS) {
            return Err(Refusal::NotAfterTooFar { not_after, now });
        }
        Ok(())
    }

    /// Whether the cluster knows the envelope's signer, for its action.
    pub fn knows_signer(&self, envelope: &Envelope) -> bool {
        self.knows(&envelope.signer, &envelope.action)
    }

    /// Whether the envelope is not a retry and its signer may sign its action, which may still lack other
    /// signatures. Its signature and time are not checked.
    pub fn is_new_and_authorized(&self, envelope: &Envelope) -> bool {
        let Envelope { signer, action, .. } = envelope;
        !self.nonces.entries().contains_key(&envelope.id())
            && self.knows(signer, action)
            && self.authorize(signer, action, &action.digest()).is_ok()
    }

    /// Whether the envelope's action lacks no further signature. Its own signature and time are not checked.
    pub fn is_last_signature(&self, envelope: &Envelope) -> bool {
        let Envelope { signer, action, .. } = envelope;
        let decision = self.authorize(signer, action, &action.digest());
        matches!(decision, Ok(Decision::Execute { .. }))
    }
}
