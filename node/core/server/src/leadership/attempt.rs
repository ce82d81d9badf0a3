//! Carries out one attempt to hand over.

use std::time::Duration;

use futures::future::join;
use ledger::NodeId;
use raft::{ChangeError, Replica, Status};
use tokio::time::timeout;

use super::lag::QuickerVoter;
use super::policy::Reason;
use crate::gateway::roll_call;

/// The longest sync of a quick disk.
const QUICK_SYNC: Duration = Duration::from_millis(200);
/// The longest round trip of a supported network.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(300);

/// Looks for a successor and hands over. `None` if no voter is better connected, which needs no explanation.
pub(super) async fn run(
    replica: Replica,
    reason: Reason,
    quicker_voters: Vec<QuickerVoter>,
) -> Option<Result<NodeId, ChangeError>> {
    Some(match reason {
        Reason::Stalled => replica.give_way().await,
        Reason::Alarm | Reason::HungDisk => replica.transfer_leader(None).await,
        Reason::Undiallable => replica.transfer_to_diallable_voter().await,
        Reason::Lagging => give_way_to_any(&replica, quicker_voters).await,
        Reason::Links => {
            let successor = replica.better_connected_voter().await?;
            if keeps_up(&replica, successor).await {
                replica.transfer_leader(Some(successor)).await
            } else {
                Err(ChangeError::Refused(format!(
                    "node {successor} is better connected, but it is catching up or its disk is slow"
                )))
            }
        }
    })
}

/// Hands over to the first of these voters that would do better, and can win the election.
async fn give_way_to_any(replica: &Replica, voters: Vec<QuickerVoter>) -> Result<NodeId, ChangeError> {
    let mut refusals = Vec::new();
    for QuickerVoter { node, is_far_ahead } in voters {
        if !is_far_ahead && !has_quick_disk(replica, node).await {
            refusals.push(format!("node {node} has a slow disk too"));
            continue;
        }

        match replica.give_way_to(node).await {
            Err(ChangeError::Refused(why)) => refusals.push(why),
            result => return result,
        }
    }
    Err(ChangeError::Refused(refusals.join("; ")))
}

/// Whether a voter syncs a new entry promptly, however long the other nodes take.
async fn has_quick_disk(replica: &Replica, voter: NodeId) -> bool {
    let limit = QUICK_SYNC + replica.timing().heartbeat.min(MAX_ROUND_TRIP);
    let before = replica.status().last_log;
    let has_synced = |now: &Status| now.matched.get(&voter).is_some_and(|matched| *matched > before);
    let mut status = replica.watch_status();
    let syncing = async { matches!(timeout(limit, status.wait_for(has_synced)).await, Ok(Ok(_))) };

    // The roll call only supplies the entry. It wouldn't end before this node has applied that.
    let appending = timeout(limit, roll_call(replica, |_| true));
    let (is_quick, _) = join(syncing, appending).await;
    is_quick
}

/// Whether a voter syncs a new entry within an election timeout after the majority. A slower one would still
/// be storing its own vote when the others elect another leader. The entry also exposes a hung disk in an
/// idle cluster.
async fn keeps_up(replica: &Replica, voter: NodeId) -> bool {
    // A leader that can't commit the entry may still hand over.
    let _ = timeout(replica.timing().append, roll_call(replica, |_| true)).await;
    let needed = replica.status().committed;
    let has_synced = |now: &Status| now.matched.get(&voter).is_some_and(|matched| *matched >= needed);
    let mut status = replica.watch_status();
    let synced = timeout(replica.timing().election_min, status.wait_for(has_synced)).await;
    matches!(synced, Ok(Ok(_)))
}
