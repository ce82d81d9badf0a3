//! On the leader, proposes the [entry](Body::CompactArchive) that switches on compact tables.

use std::time::Duration;

use ledger::{Body, Entry, Timestamp};
use raft::Role;

use crate::gateway::Gateway;

/// Between these bounds, each applied entry prompts a check, so that a new cluster gets the entry right after
/// its genesis.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// Runs until the ledger has the entry or the node stops.
pub(crate) async fn run(gateway: Gateway) {
    let replica = gateway.replica();
    while !gateway.is_stopping() {
        let (has_begun, applied) = {
            let ledger = gateway.read_ledger().await;
            if ledger.has_compact_archive() {
                return;
            }
            (ledger.genesis().is_some(), ledger.applied().unwrap_or(0))
        };

        let leads = replica.status().role == Role::Leader && !gateway.alarms().raised();
        // A member that is too old would halt at this entry before an operator could learn of it.
        if has_begun && leads && gateway.prober().too_old().is_empty() {
            let entry = Entry {
                at: Timestamp::ZERO,
                body: Body::CompactArchive {},
            };
            // After an unknown outcome the entry may be logged twice, which the ledger ignores.
            match replica.propose(vec![entry.encode().into()]).await {
                Ok(_) => tracing::info!("switched on compact archive tables"),
                Err(error) => {
                    tracing::debug!(%error, "switching on compact archive tables failed; will retry")
                }
            }
        }

        tokio::time::sleep(MIN_PAUSE).await;
        // A timeout only prompts the next check.
        let _ = replica.wait_applied(applied + 1, MAX_PAUSE).await;
    }
}
