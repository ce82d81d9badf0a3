//! Carries out one attempt to hand over.

use ledger::NodeId;
use raft::{ChangeError, Replica, Status};
use tokio::time::timeout;

use super::policy::Reason;
use crate::gateway::roll_call;

/// Looks for a successor and hands over. `None` if no voter is better connected, which needs no explanation.
pub(super) async fn run(replica: Replica, reason: Reason) -> Option<Result<NodeId, ChangeError>> {
    Some(match reason {
        Reason::Stalled => replica.give_way().await,
        Reason::Alarm | Reason::HungDisk => replica.transfer_leader(None).await,
        Reason::Undiallable => replica.transfer_to_diallable_voter().await,
        Reason::Links => {
            let successor = replica.better_connected_voter().await?;
            match keeps_up(&replica, successor).await {
                true => replica.transfer_leader(Some(successor)).await,
                false => Err(ChangeError::Refused(format!(
                    "node {successor} is better connected, but it is catching up or its disk is slow"
                ))),
            }
        }
    })
}

/// Whether a voter syncs a new entry within an election timeout after the majority. A slower one would still be storing its own vote
/// when the others elect another leader. The entry also exposes a hung disk in an idle cluster.
async fn keeps_up(replica: &Replica, voter: NodeId) -> bool {
    // A leader that can't commit the entry may still hand over.
    let _ = timeout(replica.timing().append, roll_call(replica, |_| true)).await;
    let needed = replica.status().committed;
    let has_synced = |now: &Status| now.matched.get(&voter).is_some_and(|matched| *matched >= needed);
    let mut status = replica.watch_status();
    let synced = timeout(replica.timing().election_min, status.wait_for(has_synced)).await;
    matches!(synced, Ok(Ok(_)))
}
