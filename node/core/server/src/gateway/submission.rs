//! Where a client's request enters the gateway.

use config::identity;
use ledger::{Action, Envelope, Nonce, PublicKey, Refusal};
use raft::BoxFuture;

use super::{Gateway, coalescer};
use crate::backend::{Grouping, Receipt, RequestError};
use crate::fault_injection::lost_response;

impl Gateway {
    /// See [`Writes::submit`](crate::backend::Writes::submit).
    pub(crate) fn submit(
        &self,
        action: Action,
        nonce: Option<Nonce>,
    ) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(async move {
            if !self.inner.signs_for_all {
                return Err(RequestError::UnsignedRefused);
            }

            // A request with a nonce needs an envelope of its own, because the ledger recognises its retry by
            // that nonce.
            let merges = nonce.is_none()
                && coalescer::is_small(&action)
                && coalescer::merges(&action, &*self.read_ledger().await);
            let delivered = if merges {
                self.merge(action).await
            } else {
                self.deliver_alone(action, nonce).await
            };
            delivered.inspect(note_commit)
        })
    }

    /// See [`Writes::submit_envelope`](crate::backend::Writes::submit_envelope).
    pub(crate) fn submit_envelope(&self, envelope: Envelope) -> BoxFuture<'_, Result<Receipt, RequestError>> {
        Box::pin(async move {
            let receipt = self.admit_and_deliver(&envelope).await.inspect(note_commit)?;
            Ok(self.recall_expired(&envelope, receipt).await)
        })
    }

    /// See [`Writes::grouping`](crate::backend::Writes::grouping).
    pub(crate) fn grouping(&self) -> Option<Grouping> {
        Some(Grouping {
            signer: identity::public(self.inner.gateway_key.as_ref()?),
            archiving: self.inner.archive.policy(),
        })
    }

    /// See [`Writes::count_refusal`](crate::backend::Writes::count_refusal).
    pub(crate) fn count_refusal(&self, key: PublicKey, code: &'static str) {
        self.inner.refusal_counts.add(key, code);
    }

    /// Whether this node is set to seal automatically, and its gateway key is missing or revoked.
    pub(crate) fn needs_gateway_key(&self) -> bool {
        let registry = self.prober().registry();
        let own = self.inner.gateway_key.as_ref().map(identity::public);

        let Some(accepted) = &registry.sealing_keys else {
            return false;
        };
        self.inner.sealing.auto && own.is_none_or(|own| !accepted.contains(&own))
    }

    /// Replaces an `expired` refusal with the original outcome, if a time jump expired the envelope but its
    /// nonce is still stored.
    async fn recall_expired(&self, envelope: &Envelope, receipt: Receipt) -> Receipt {
        if !matches!(receipt.outcome.refusal(), Some(Refusal::Expired { .. })) {
            return receipt;
        }

        match self.read_ledger().await.remembered(&envelope.id()) {
            Some((action, outcome)) if action == envelope.action_digest() => Receipt {
                outcome: outcome.clone(),
                duplicate: true,
                ..receipt
            },
            _ => receipt,
        }
    }
}

/// Tells fault injection that a write has taken effect, so that it can lose the response.
fn note_commit(receipt: &Receipt) {
    if !receipt.duplicate && receipt.outcome.refusal().is_none() {
        lost_response::note_commit();
    }
}
