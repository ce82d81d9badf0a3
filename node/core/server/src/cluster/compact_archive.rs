//! On the leader, proposes the [entry](Body::CompactArchive) that switches on compact tables, once all
//! members are known to read them.

use std::time::Duration;

use ledger::log::entry::COMPACT_ARCHIVE_VERSION;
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
        if has_begun && leads && gateway.prober().is_read_by_all(COMPACT_ARCHIVE_VERSION) {
            let entry = Entry {
                at: Timestamp::ZERO,
                body: Body::CompactArchive {},
            };
            // After an unknown outcome the entry may be logged twice, which the ledger ignores.
            match replica.propose(vec![entry.encode().into()]).await {
                Ok(_) => tracing::info!(
                    "switched on compact archive tables, which releases up to 0.9.0 can't read"
                ),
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
