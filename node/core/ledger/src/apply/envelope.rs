//! Admits an envelope: checks its signature and expiry, and detects duplicate requests by their nonce.

use crate::crypto::digest::Digest;
use crate::log::envelope::{Envelope, EnvelopeRef, LIFETIME_MS};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::state::ledger::Ledger;

impl Ledger {
    /// The action digest and outcome recorded for an envelope id, while they are retained.
    pub fn remembered(&self, id: &EnvelopeRef) -> Option<(Digest, &Outcome)> {
        let known = self.nonces.entries().get(id)?;
        Some((known.action, known.outcome.get()))
    }

    /// Checks whether an envelope would be admitted at the ledger's current time, ignoring retries. Nodes call this before
    /// proposing.
    ///
    /// # Errors
    /// Returns the refusal that applying the envelope would produce.
    pub fn check_envelope(&self, envelope: &Envelope) -> Result<(), Refusal> {
        self.check_envelope_with(envelope, || envelope.action_digest())
    }

    fn check_envelope_with(
        &self,
        envelope: &Envelope,
        action: impl FnOnce() -> Digest,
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
        if !envelope.verify_with(self.cluster, action()) {
            return Err(Refusal::BadSignature {});
        }
        let (not_after, now) = (envelope.not_after, self.now);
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

    /// Whether the envelope is not a retry and its signer may sign its action, which may still lack other signatures. Its signature and
    /// time are not checked.
    pub fn is_new_and_authorized(&self, envelope: &Envelope) -> bool {
        let (signer, action) = (&envelope.signer, &envelope.action);
        !self.nonces.entries().contains_key(&envelope.id())
            && self.knows(signer, action)
            && self.authorize(signer, action, &action.digest()).is_ok()
    }

    /// Admits an envelope. Returns `None` if it should be executed, or the original outcome if it is a retry.
    pub(crate) fn admit(&mut self, envelope: &Envelope, action: Digest) -> Result<Option<Outcome>, Refusal> {
        self.check_envelope_with(envelope, || action)?;
        self.nonces.recall(envelope, action)
    }
}
