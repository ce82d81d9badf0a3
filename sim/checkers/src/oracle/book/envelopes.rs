//! An envelope's way to its execution: admission, deduplication, limits and consent
//! (docs/internals/rules.md, section 8).

use super::{Answered, Applied, Book, NonceEntry};
use crate::oracle::answer::Answer;
use crate::oracle::digest::{self, Hash};
use crate::oracle::entry::{Action, Envelope};
use crate::oracle::model::{Refused, Rules, refuse_if};
use crate::oracle::parties::{Allowed, Decision, Deferral, Past, has_values};

/// How far ahead `not_after` may be.
const MAX_LIFETIME_MS: u64 = 15 * 60 * 1_000;

impl Book {
    pub(super) fn apply_envelopes(&mut self, index: u64, envelopes: Vec<Envelope>, applied: &mut Applied) {
        let signatures: Vec<u8> = envelopes.iter().flat_map(|envelope| envelope.signature).collect();

        for envelope in envelopes {
            let answered = self.apply_envelope(index, &envelope, applied);

            // A retry's outcome is charged too.
            let Envelope { signer, action, .. } = envelope;
            if answered.let_in && self.view().is_limited(&signer, &action) {
                self.parties
                    .usage
                    .add_outcome(&signer, &action, &answered.answer, self.now);
            }
            applied.answers.push(answered);
            applied.asked.push(action);
        }
        self.advance_secret(&signatures);
    }

    fn apply_envelope(&mut self, index: u64, envelope: &Envelope, applied: &mut Applied) -> Answered {
        let answered = |answer| Answered {
            signer: envelope.signer,
            nonce: envelope.nonce,
            answer,
            index,
            duplicate: false,
            let_in: true,
        };
        let rejected = |answer| Answered {
            let_in: false,
            ..answered(answer)
        };
        if let Err(code) = self.check_admission(envelope) {
            return rejected(Answer::Refused(code));
        }

        let digest = digest::digest("action", &envelope.action_bytes);
        if let Some(first) = self.nonces.get_mut(&(envelope.signer, envelope.nonce)) {
            if first.action != digest {
                return rejected(Answer::Refused("nonce_reused".into()));
            }
            // The nonce must be kept for as long as this envelope is valid, or it could be executed again.
            first.not_after = first.not_after.max(envelope.not_after);
            return Answered {
                index: first.index,
                duplicate: true,
                ..answered(first.answer.clone())
            };
        }

        let answer = self
            .perform(index, envelope, &digest, applied)
            .unwrap_or_else(Answer::Refused);
        if let Some(code) = answer.code()
            && self
                .view()
                .leaves_nonce_unused(&envelope.signer, &envelope.action, code)
        {
            return rejected(answer);
        }

        let remembered = NonceEntry {
            not_after: envelope.not_after,
            action: digest,
            answer: answer.clone(),
            index,
        };
        self.nonces.insert((envelope.signer, envelope.nonce), remembered);
        answered(answer)
    }

    /// Checks that an envelope may be admitted: its signer (or its nonce) is known, the rules in force
    /// support its action, its signature is valid, and `not_after` is in range.
    fn check_admission(&self, envelope: &Envelope) -> Result<(), Refused> {
        let cluster = self.cluster.ok_or("no_genesis")?;
        let signer = &envelope.signer;
        let view = self.view();
        let is_signed = || {
            let message = [b"gridseal/envelope/v1\0", &cluster[..], &envelope.signed].concat();
            digest::verifies(signer, &message, &envelope.signature)
        };

        // A signer that has since lost its rights still gets the original outcome when it retries.
        if !view.admits(signer, &envelope.action) && !self.nonces.contains_key(&(*signer, envelope.nonce)) {
            return Err(view.refuse_unknown_key(signer, &envelope.action, is_signed));
        }
        refuse_if(self.oracle.in_force < envelope.required_rules(), "rules_too_old")?;
        refuse_if(!is_signed(), "bad_signature")?;
        refuse_if(envelope.not_after < self.now, "expired")?;
        let latest_ms = self.now.saturating_add(MAX_LIFETIME_MS);
        refuse_if(envelope.not_after > latest_ms, "not_after_too_far")
    }

    /// Executes an admitted action with this digest, or records its signature.
    fn perform(
        &mut self,
        index: u64,
        envelope: &Envelope,
        digest: &Hash,
        applied: &mut Applied,
    ) -> Result<Answer, Refused> {
        let Envelope { signer, action, .. } = envelope;
        if self.view().is_limited(signer, action) {
            self.parties.usage.check_outcomes(signer, self.now)?;
        }
        if let Action::Cosign(pending) = action {
            return self.cosign(envelope, pending);
        }

        match self.view().decide(signer, action, digest)? {
            Decision::Wait { parties, admins } => {
                // The signer's limits are checked already, but nothing is charged before the execution.
                self.view().quote(signer, action, &self.fields)?;
                self.parties.sign(envelope, digest, &self.oracle)?;
                Ok(Answer::Pending(parties, admins))
            }
            Decision::Execute(allowed) => self.complete(index, envelope, digest, &allowed, applied),
        }
    }

    /// Executes an action that has all its signatures, and updates budgets, proposals and pending actions.
    fn complete(
        &mut self,
        index: u64,
        envelope: &Envelope,
        digest: &Hash,
        allowed: &Allowed,
        applied: &mut Applied,
    ) -> Result<Answer, Refused> {
        let action = &envelope.action;
        let quote = self.view().quote(&allowed.author, action, &self.fields)?;
        let past = Past::before(&self.view(), allowed);
        if allowed.deferral.is_some() {
            // A deferred action also stays pending, so check on a copy that there is room for it.
            self.parties.clone().sign(envelope, digest, &self.oracle)?;
        }
        let allowed = &self.view().resolve_pool_priority(allowed)?;
        let lapsing = self.view().lapsing(&allowed.author, action);
        let rules_before = self.oracle.in_force;

        // See "Meter readings" for when a meter's first value fixes its direction.
        let has_metering = self.parties.grants.iter().any(|grant| grant.role == "metering");
        self.oracle.fixes_directions = rules_before >= Rules::Three && (self.parties.joint || has_metering);
        let mut answer = self.execute_allowed(index, allowed, &envelope.signature, applied)?;

        if let Some(quote) = quote {
            self.parties.usage.charge(quote, &self.oracle);
        }
        self.parties.usage.free_closed_epochs(&self.oracle);
        self.parties
            .after_execution(action, &lapsing, rules_before, &self.oracle);
        if let Action::Confirm { contract, .. } = action {
            self.parties.confirmed(contract, allowed.author);
        }

        if let Some(Deferral { parties, from }) = &allowed.deferral
            && self.parties.sign(envelope, digest, &self.oracle).is_ok()
        {
            // Once `from` is the next epoch, there is no earlier date to bring it forward to.
            let deadline_ms = (from - 1).saturating_mul(self.oracle.epoch_ms());
            self.parties.defer(digest, deadline_ms);
            answer = Answer::Deferred(parties.clone(), *from);
        } else {
            self.parties.remove_pending(digest);
        }

        applied.reached.extend(&allowed.reached);
        self.check_past(index, &past, allowed, applied);
        Ok(answer)
    }

    /// Records the past deliveries that an executed action changed without consent.
    fn check_past(&mut self, index: u64, past: &Past, allowed: &Allowed, applied: &mut Applied) {
        for (contract, unsigned_side) in past.changed(&self.view(), allowed) {
            applied.reached.push("a past delivery changed");
            if let Some(side) = unsigned_side {
                self.unconsented.push(format!(
                    "entry {index} changes a past delivery of {contract} without the operator of {side}"
                ));
            }
        }
    }

    /// Signs the pending values, reading or allowances with this name ("Pending actions").
    fn cosign(&mut self, envelope: &Envelope, name: &Hash) -> Result<Answer, Refused> {
        let digest = &self.parties.digest_of(name, self.now).ok_or("unknown_pending")?;
        let action = match self.parties.pending_action(digest, self.now) {
            Some(action) if has_values(action) => action.clone(),
            _ => return Err("unknown_pending".into()),
        };

        let answer = match (self.view().decide(&envelope.signer, &action, digest)?, &action) {
            (Decision::Wait { parties, admins }, _) => Answer::Pending(parties, admins),
            (Decision::Execute(_), Action::Allow(allowances)) => {
                self.parties.allowances.grant(allowances, self.now)?;
                self.parties.remove_pending(digest);
                return Ok(Answer::Done);
            }
            // Values and readings stay pending with nothing missing, until a signer sends them again.
            (Decision::Execute(_), _) => Answer::Pending(Vec::new(), 0),
        };
        self.parties.sign(envelope, digest, &self.oracle)?;
        Ok(answer)
    }
}
