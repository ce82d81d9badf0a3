//! The node's signatures, and the wait for a block's certificate.

use std::time::Duration;

use ed25519_dalek::Signer as _;
use ledger::{PublicKey, Signature};
use raft::BoxFuture;
use tokio::time::Instant;

use super::NodeBackend;
use crate::backend::{Reads as _, Signing};

/// The maximum time that a proof request waits for the other nodes' signatures.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(5);

impl Signing for NodeBackend {
    fn signed(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            self.gateway().await_signature(index).await;
            self.has_signed(index)
        })
    }

    fn has_signed(&self, index: u64) -> bool {
        let own = *self.inner.signed.borrow();
        let Some(own) = own.filter(|own| own.last() >= index) else {
            return false;
        };

        // For a block that this node signed before a restart, look for its signature in the ledger.
        let node = self.gateway().replica().status().id;
        let in_log = || {
            let ledger = self.query();
            let block = ledger.block(index);
            block.is_some_and(|block| block.signatures.contains_key(&node))
        };
        !*self.gateway().alarms().watch().borrow() && (own.contains(index) || in_log())
    }

    fn certified(&self, index: u64) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let deadline = Instant::now() + CERTIFICATE_TIMEOUT;
            loop {
                let applied = {
                    let ledger = self.query();
                    if ledger.block(index).is_some_and(|block| block.certified) {
                        return true;
                    }
                    ledger.applied().unwrap_or(0)
                };

                // The signatures arrive in a later log entry.
                let left = deadline.saturating_duration_since(Instant::now());
                if self
                    .gateway()
                    .replica()
                    .wait_applied(applied + 1, left)
                    .await
                    .is_err()
                {
                    return false;
                }
            }
        })
    }

    fn node_key(&self) -> PublicKey {
        self.gateway().node_key()
    }

    fn sign(&self, message: &[u8]) -> Signature {
        Signature(self.inner.node_key.sign(message).to_bytes())
    }
}
