//! Merges the retry of a large offer with the original, while that is still under way.
//!
//! On a slow link a large batch can take longer than a client waits. If each retry were replicated too, it
//! would delay the next batch, which would be retried in turn.
//!
//! This only saves bandwidth. It is the ledger that keeps a retry from taking effect twice (see
//! [`crate::gateway`]).

use bytes::Bytes;
use futures::future::{FutureExt as _, Shared};
use tokio::sync::oneshot;

use crate::gateway::offer::{NotProposed, Offer};

/// The size in bytes from which offers are deduplicated. Smaller ones are cheap to repeat.
const LARGE_BYTES: usize = 32 << 10;

type Outcome = Shared<oneshot::Receiver<Result<(), NotProposed>>>;

/// The large offers under way.
#[derive(Default)]
pub(super) struct Duplicates(Vec<Original>);

/// An offer that was sent and has no answer yet.
struct Original {
    envelopes: Vec<Bytes>,
    outcome: Outcome,
}

impl Duplicates {
    /// Returns the offer to send, or `None` if it will get the answer of an earlier one.
    pub(super) fn admit(&mut self, mut offer: Offer) -> Option<Offer> {
        if offer.bytes() < LARGE_BYTES || !offer.attestations.is_empty() {
            return Some(offer);
        }
        self.forget_answered();

        // An offer is a retry if an earlier one has all of its envelopes, byte for byte.
        let covers = |earlier: &&Original| {
            offer
                .envelopes
                .iter()
                .all(|envelope| earlier.envelopes.contains(envelope))
        };
        if let Some(original) = self.0.iter().find(covers) {
            relay(original.outcome.clone(), offer.answer);
            return None;
        }

        // Send the answer through a shared channel, so that later retries can get it too.
        let (shared_answer, outcome) = oneshot::channel();
        let outcome = outcome.shared();
        let own_answer = std::mem::replace(&mut offer.answer, shared_answer);
        relay(outcome.clone(), own_answer);
        self.0.push(Original {
            envelopes: offer.envelopes.clone(),
            outcome,
        });
        Some(offer)
    }

    pub(super) fn forget_answered(&mut self) {
        self.0
            .retain(|original| original.outcome.clone().now_or_never().is_none());
    }
}

/// Passes an outcome on to one offer, once it is known.
fn relay(outcome: Outcome, answer: oneshot::Sender<Result<(), NotProposed>>) {
    tokio::spawn(async move {
        // The client may have given up.
        let _ = answer.send(outcome.await.unwrap_or(Err(NotProposed::Unknown)));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_retry_shares_the_answer_only_while_the_original_is_under_way() {
        let mut duplicates = Duplicates::default();
        let mut admit = |contents: &[u8]| {
            let (answer, outcome) = oneshot::channel();
            let envelopes = contents
                .iter()
                .map(|byte| vec![*byte; LARGE_BYTES].into())
                .collect();
            let offer = Offer {
                envelopes,
                attestations: Vec::new(),
                forwarded: false,
                answer,
            };
            (duplicates.admit(offer), outcome)
        };
        let (original, first) = admit(&[1, 2]);
        let (retry, second) = admit(&[2]);
        assert!(retry.is_none());
        assert!(admit(&[2, 3]).0.is_some(), "part of it is new");
        assert!(
            original
                .expect("it is new")
                .answer
                .send(Err(NotProposed::Busy))
                .is_ok()
        );
        assert!(admit(&[2]).0.is_some());
        for outcome in [first, second] {
            assert!(matches!(outcome.await, Ok(Err(NotProposed::Busy))));
        }
    }
}
