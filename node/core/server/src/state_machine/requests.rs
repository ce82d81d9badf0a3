//! Gives the outcomes of envelopes to the requests that wait for them.

use std::sync::Arc;

use ledger::{Applied, Envelope, Ledger};

use crate::backend::Receipt;
use crate::backend::waiters::{Completion, Waiters};
use crate::limits::rate::RateLimiter;

/// The requests that wait on this node, and the rates of their keys.
pub(crate) struct Requests {
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) rates: Arc<RateLimiter>,
}

impl Requests {
    /// Gives each envelope's outcome to the rate limiter, and to the requests that wait for it on this node.
    pub(super) fn answer(&self, ledger: &Ledger, index: u64, envelopes: &[Envelope], applied: &Applied) {
        for ((position, answer), envelope) in (0..).zip(&applied.answers).zip(envelopes) {
            self.rates.applied(ledger, envelope, &answer.outcome);

            let completion = Completion {
                envelope: &answer.envelope,
                signature: Some(&envelope.signature),
                action: answer.let_in.then_some(&answer.action),
            };
            self.waiters.deliver(&completion, || Receipt {
                index,
                position,
                outcome: answer.outcome.clone(),
                duplicate: answer.duplicate,
                now: applied.now,
            });
        }
    }

    /// Completes the waiting requests whose entries a snapshot covers, because this node will never apply
    /// those entries.
    pub(super) fn answer_covered(&self, ledger: &Ledger, index: u64) {
        for envelope in self.waiters.pending() {
            let Some((action, outcome)) = ledger.remembered(&envelope) else {
                continue;
            };

            let receipt = Receipt {
                index: outcome.index().unwrap_or(index),
                position: 0,
                outcome: outcome.clone(),
                duplicate: true,
                now: ledger.now(),
            };
            let completion = Completion {
                envelope: &envelope,
                signature: None,
                action: Some(&action),
            };
            self.waiters.deliver(&completion, || receipt);
        }
    }
}
