//! Holds back a request to seal an epoch while many earlier seals await their certificates.
//!
//! The ledger seals faster than the actors recompute. Without this, a client that seals large epochs back to
//! back would fill the nodes' memory with unchecked seals, and settlements would wait behind each of them.
//! The request waits here, outside the log.

use std::time::Duration;

use ledger::Action;
use tokio::time::Instant;

use crate::gateway::{Deadlines, Gateway};
use crate::runtime::status;

/// The number of uncertified seals at which sealing the next epoch waits.
const MAX_UNCERTIFIED: u64 = 50_000;
/// The longest wait. A cluster that can't certify, for lack of signers, must still be able to seal.
const MAX_WAIT: Duration = Duration::from_secs(5);

impl Gateway {
    /// Waits for earlier certificates if the action seals an epoch.
    pub(in crate::gateway) async fn pace_sealing(&self, action: &Action, until: Deadlines) {
        if matches!(action, Action::SealEpoch { .. } | Action::SealEpochs { .. }) {
            self.await_certificates(until).await;
        }
    }

    /// Waits until few seals lack their certificates, for at most half of the request's time.
    pub(in crate::gateway) async fn await_certificates(&self, until: Deadlines) {
        let now = Instant::now();
        let deadline = now + MAX_WAIT.min(until.first.saturating_duration_since(now) / 2);
        loop {
            let applied = {
                let ledger = self.read_ledger().await;
                if !status::has_uncertified(&ledger, MAX_UNCERTIFIED) {
                    return;
                }
                ledger.applied().unwrap_or(0)
            };

            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() || self.inner.replica.wait_applied(applied + 1, left).await.is_err() {
                return;
            }
        }
    }
}
