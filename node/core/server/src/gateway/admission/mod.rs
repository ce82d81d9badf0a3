//! Decides whether a client's envelope goes into the log. A key with roles needs the permission, the budget and the rate for it.
//!
//! An envelope is let through on this node's state, however old: the ledger checks it again. It is turned away only after a read
//! barrier, because this node may lack a grant, a raised limit, or the envelope's own first attempt.

pub(super) mod archive_budget;
pub(super) mod resource_guard;

use ledger::base::canonical::Canonical as _;
use ledger::{Envelope, Ledger, Outcome, PublicKey, Refusal};

use super::Gateway;
use crate::backend::{Backend as _, Receipt, RequestError};
use crate::limits::rate::{Exceeded, InFlight, Rate};

enum Verdict<'a> {
    Propose(Option<InFlight<'a>>),
    /// The signature, the time or the signer is wrong.
    Invalid(Receipt),
    /// The log isn't needed to answer this envelope of a known key.
    Answer(Receipt),
    Wait(Exceeded),
}

impl Gateway {
    /// Answers a client's envelope, through the log if necessary.
    pub(super) async fn admit_and_deliver(&self, envelope: &Envelope) -> Result<Receipt, RequestError> {
        let mut verdict = self.judge(&*self.read_ledger().await, envelope);
        match &verdict {
            Verdict::Propose(_) => {}
            Verdict::Invalid(receipt) if receipt.outcome.refusal() == Some(&Refusal::BadSignature {}) => {}
            _ => {
                self.barrier().await?;
                verdict = self.judge(&*self.read_ledger().await, envelope);
            }
        }
        let (mut receipt, is_logged) = match verdict {
            Verdict::Invalid(receipt) => return Ok(receipt),
            Verdict::Wait(Exceeded { why, retry_after }) => {
                self.count_refusal(envelope.signer, "rate_limited");
                return Err(RequestError::RateLimited { why, retry_after });
            }
            Verdict::Answer(receipt) => {
                self.check_alarms()?;
                (receipt, false)
            }
            Verdict::Propose(_in_flight) => {
                let (_place, until) = self.begin()?;
                (self.deliver(envelope, until).await?, true)
            }
        };
        if let Some(&Refusal::OverBudget { used, needed, budget }) = receipt.outcome.refusal()
            && self.fits_after_sealing(&envelope.signer, needed, budget).await
        {
            receipt.outcome = Refusal::AwaitingSeals { used, needed, budget }.into();
        }
        if let Some(refusal) = receipt
            .outcome
            .refusal()
            .filter(|refusal| !is_logged || refusal.is_limit())
        {
            self.count_refusal(envelope.signer, refusal.code());
        }
        Ok(receipt)
    }

    /// Whether sealing by the cluster file's settings, which the ledger doesn't know, will make room in a key's budget.
    async fn fits_after_sealing(&self, key: &PublicKey, needed: u64, budget: u64) -> bool {
        let (ledger, sealing) = (self.read_ledger().await, self.inner.sealing);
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

    fn judge(&self, ledger: &Ledger, envelope: &Envelope) -> Verdict<'_> {
        let receipt = |outcome: Outcome, duplicate| Receipt {
            index: ledger.applied().unwrap_or(0),
            position: 0,
            outcome,
            duplicate,
            now: ledger.now(),
        };
        if let Err(refusal) = ledger.check_envelope(envelope) {
            return Verdict::Invalid(receipt(refusal.into(), false));
        }
        let Some(rate) = Rate::of(ledger, envelope) else {
            return Verdict::Propose(None);
        };
        let (key, action) = (&envelope.signer, &envelope.action);
        let admit = || {
            let in_flight = self
                .inner
                .rates
                .admit(*key, rate, envelope.to_bytes().len(), ledger.now())?;
            Ok(Verdict::Propose(Some(in_flight)))
        };
        let permitted = ledger.check_permission(key, action);
        if let Some((outcome, renews)) = ledger.outcome_of_retry(envelope) {
            // Only the log can extend a nonce's lifetime. The first outcome stands either way.
            let may_renew = renews && permitted.is_ok() && self.why_values_are_refused().is_none();
            let renewal = may_renew.then(admit).and_then(Result::ok);
            let duplicate = outcome.refusal() != Some(&Refusal::NonceReused {});
            return renewal.unwrap_or_else(|| Verdict::Answer(receipt(outcome, duplicate)));
        }
        match permitted.and_then(|()| ledger.check_budget(key, action)) {
            Ok(()) => admit().unwrap_or_else(Verdict::Wait),
            // The required wait has passed in real time. Admit the envelope, because only a new entry advances an idle ledger's time.
            Err(Refusal::TooManyOutcomes { seconds })
                if self.inner.rates.lag(key, ledger.now()).as_secs() >= seconds =>
            {
                admit().unwrap_or_else(Verdict::Wait)
            }
            Err(refusal) => Verdict::Answer(receipt(refusal.into(), false)),
        }
    }
}
