//! Decides whether a client's envelope goes into the log. A key with roles needs the permission, the budget
//! and the rate for it.
//!
//! An envelope is let through on this node's state, however old: the ledger checks it again. It is turned
//! away only after a read barrier, because this node may lack a grant, a raised limit, or the envelope's own
//! first attempt.

pub(super) mod archive_budget;
pub(super) mod resource_guard;
mod seal_pacing;

use ledger::base::canonical::Canonical as _;
use ledger::{Envelope, Ledger, Outcome, PublicKey, Refusal};

use super::Gateway;
use crate::backend::{Receipt, RequestError};
use crate::limits::rate::{Exceeded, InFlight, Rate};

/// What to do with a client's envelope.
enum Verdict<'a> {
    /// Send it to the log. If its key has a rate limit, the envelope counts against that while it is in
    /// flight.
    Propose(Option<InFlight<'a>>),
    /// The signature, the time or the signer is wrong.
    Invalid(Receipt),
    /// The log isn't needed to answer this envelope of a known key: it is a retry, or the key lacks the
    /// permission or the budget.
    Answer(Receipt),
    /// Its key has exceeded its rate.
    Wait(Exceeded),
}

impl Verdict<'_> {
    /// Whether a newer state of the ledger might let the envelope through.
    fn may_be_outdated(&self) -> bool {
        match self {
            Verdict::Propose(_) => false,
            Verdict::Invalid(receipt) => receipt.outcome.refusal() != Some(&Refusal::BadSignature {}),
            Verdict::Answer(_) | Verdict::Wait(_) => true,
        }
    }
}

impl Gateway {
    /// Answers a client's envelope, through the log if necessary.
    pub(super) async fn admit_and_deliver(&self, envelope: &Envelope) -> Result<Receipt, RequestError> {
        let mut verdict = self.judge(&*self.read_ledger().await, envelope);
        if verdict.may_be_outdated() {
            self.barrier().await?;
            verdict = self.judge(&*self.read_ledger().await, envelope);
        }

        let is_logged = matches!(verdict, Verdict::Propose(_));
        let mut receipt = match verdict {
            Verdict::Invalid(receipt) => return Ok(receipt),
            Verdict::Wait(Exceeded { why, retry_after }) => {
                self.count_refusal(envelope.signer, "rate_limited");
                return Err(RequestError::RateLimited { why, retry_after });
            }
            Verdict::Answer(receipt) => {
                self.check_alarms()?;
                receipt
            }
            Verdict::Propose(_in_flight) => {
                let (_slot, until) = self.begin()?;
                self.deliver(envelope, until).await?
            }
        };

        // Tell the client if it only has to wait for room in its budget.
        if let Some(&Refusal::OverBudget { used, needed, budget }) = receipt.outcome.refusal()
            && self.fits_after_sealing(&envelope.signer, needed, budget).await
        {
            receipt.outcome = Refusal::AwaitingSeals { used, needed, budget }.into();
        }

        if let Some(refusal) = receipt.outcome.refusal()
            && (!is_logged || refusal.is_limit())
        {
            self.count_refusal(envelope.signer, refusal.code());
        }
        Ok(receipt)
    }

    /// Whether sealing by the cluster file's settings, which the ledger doesn't know, will make room in a
    /// key's budget.
    async fn fits_after_sealing(&self, key: &PublicKey, needed: u64, budget: u64) -> bool {
        let ledger = self.read_ledger().await;
        let sealing = self.inner.sealing;
        if !sealing.auto || self.inner.gateway_key.is_none() || ledger.access().policy().is_some() {
            return false;
        }

        let due_before = ledger.epoch_now().get().saturating_sub(sealing.grace_epochs);
        let remaining: u64 = ledger
            .unsealed_shares(key)
            .filter_map(|(epoch, bytes)| (epoch.get() >= due_before).then_some(bytes))
            .sum();
        ledger.usage(key).stored + remaining + needed <= budget
    }

    /// Judges an envelope by this state of the ledger.
    fn judge(&self, ledger: &Ledger, envelope: &Envelope) -> Verdict<'_> {
        if let Err(refusal) = ledger.check_envelope(envelope) {
            return Verdict::Invalid(unlogged_receipt(ledger, refusal.into()));
        }

        // A key that may do everything has no limits to check. Its retries go into the log too, and the
        // ledger recognises them there.
        let Some(rate) = Rate::of(ledger, envelope) else {
            return Verdict::Propose(None);
        };
        let key = &envelope.signer;
        let charge_rate = || {
            self.inner
                .rates
                .admit(*key, rate, envelope.to_bytes().len(), ledger.now())
        };
        let mut permitted = ledger.check_permission(key, &envelope.action);
        if self.inner.is_private {
            // This refusal takes precedence, because it doesn't depend on whether the values are pending.
            permitted = ledger
                .check_consent_to_values(key, &envelope.action)
                .and(permitted);
        }

        // Look for a retry before refusing anything: it gets the first outcome, even if the key has lost its
        // role or budget since.
        if let Some((outcome, expires_later)) = ledger.outcome_of_retry(envelope) {
            // Only the log can extend a nonce's lifetime. The first outcome stands either way.
            let may_renew = expires_later && permitted.is_ok() && self.why_values_are_refused().is_none();
            if may_renew && let Ok(in_flight) = charge_rate() {
                return Verdict::Propose(Some(in_flight));
            }

            // Another action under a known nonce is a mistake, and no duplicate.
            let duplicate = outcome.refusal() != Some(&Refusal::NonceReused {});
            return Verdict::Answer(Receipt {
                duplicate,
                ..unlogged_receipt(ledger, outcome)
            });
        }

        match permitted.and_then(|()| ledger.check_budget(key, &envelope.action)) {
            Ok(()) => {}
            // The required wait has passed in real time. Admit the envelope, because only a new entry
            // advances an idle ledger's time.
            Err(Refusal::TooManyOutcomes { seconds })
                if self.inner.rates.lag(key, ledger.now()).as_secs() >= seconds => {}
            Err(refusal) => return Verdict::Answer(unlogged_receipt(ledger, refusal.into())),
        }

        match charge_rate() {
            Ok(in_flight) => Verdict::Propose(Some(in_flight)),
            Err(exceeded) => Verdict::Wait(exceeded),
        }
    }
}

/// The receipt of an envelope that stays out of the log. It names the newest applied entry instead of one of
/// its own.
fn unlogged_receipt(ledger: &Ledger, outcome: Outcome) -> Receipt {
    Receipt {
        index: ledger.applied().unwrap_or(0),
        position: 0,
        outcome,
        duplicate: false,
        now: ledger.now(),
    }
}
