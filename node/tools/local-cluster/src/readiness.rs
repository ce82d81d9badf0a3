//! Waits for nodes that have just been started.

use std::time::Duration;

use causes::{Failure, message};
use gridseal_client::{ApiRequest, with_own_advice};
use session::Session;
use session::leader;
use session::poll::Poll;
use session::wait_notice::WaitNotice;
use terminal::errln;
use tokio::time::Instant;

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);
/// How long the nodes may take to be ready.
const READY: Duration = Duration::from_secs(60);
/// How long a node may take before the others are asked whether it was removed.
const REMOVED: Duration = Duration::from_secs(3);

/// Waits until a majority is ready, warns if a node isn't, and returns the ready nodes' positions.
pub async fn majority(client: &Session, ids: &[u64], may_time_out: bool) -> Result<Vec<usize>, Failure> {
    let waiting = WaitNotice::new(client.reporter());
    loop {
        let (ready, late) = readiness(client, ids, &waiting).await?;
        warn_of_unlisted_voters(client, ids).await;
        match late {
            Some(late) if 2 * ready.len() <= ids.len() => {
                if may_time_out {
                    return Err(late);
                }
            }
            Some(late) => {
                client.reporter().note(
                    late.reworded(|why| format!("{why}. Continuing without it."))
                        .message,
                );
                return Ok(ready);
            }
            None => return Ok(ready),
        }
    }
}

/// Waits until all members among the nodes `ids` are ready, and returns their positions.
pub async fn members(client: &Session, ids: &[u64]) -> Result<Vec<usize>, Failure> {
    let (ready, late) = readiness(client, ids, &WaitNotice::new(client.reporter())).await?;
    warn_of_unlisted_voters(client, ids).await;
    late.map_or(Ok(ready), Err)
}

/// Waits until every node says that it is ready.
pub async fn ready(client: &Session) -> Result<(), Failure> {
    match readiness(client, &[], &WaitNotice::new(client.reporter())).await? {
        (_, Some(late)) => Err(late),
        (_, None) => Ok(()),
    }
}

/// Returns the positions of the nodes that become ready in time, and the error of the first that doesn't.
/// `ids` are the nodes' ids in the client's order; those that aren't members are skipped.
async fn readiness(
    client: &Session,
    ids: &[u64],
    waiting: &WaitNotice,
) -> Result<(Vec<usize>, Option<Failure>), Failure> {
    let started = Instant::now();
    let poll = Poll::new(PAUSE, READY);
    let mut members = Vec::new();
    let mut late = None;
    for node in 0..client.len() {
        loop {
            if let Some(id) = ids.get(node)
                && started.elapsed() > REMOVED
                && is_removed(client, *id).await?
            {
                errln!("Node {id} is not a member of the cluster, and is ignored.");
                break;
            }
            let said = match client.request(node, &ApiRequest::get("/readyz")).await? {
                Ok(answer) if answer.is_ok() => {
                    members.push(node);
                    break;
                }
                Ok(answer) => format!("{} answers {} {}", answer.node, answer.status, answer.body).into(),
                Err(silence) => with_own_advice(silence),
            };
            waiting.on(message!("a node is not ready: {said}"; said = said));
            if !poll.again().await {
                let message = message!(
                    "not ready after {} s: {said}; see the nodes' logs",
                    READY.as_secs();
                    said = said
                );
                late.get_or_insert(Failure::unavailable(message));
                break;
            }
        }
    }
    Ok((members, late))
}

/// Warns if the cluster has voters besides the nodes `ids` of the cluster file.
async fn warn_of_unlisted_voters(client: &Session, ids: &[u64]) {
    // If no node responds, the caller reports that.
    let Ok(view) = leader::best_view(client).await else {
        return;
    };
    let voters = view.status.voters;
    let unlisted: Vec<String> = voters
        .iter()
        .filter(|id| !ids.contains(id))
        .map(ToString::to_string)
        .collect();
    if !unlisted.is_empty() {
        errln!(
            "warning: this cluster has {} voters, and a certificate needs the signatures of {}. These are not in the cluster file, and \
             weren't started: {}. Unless they run elsewhere, name the file that lists all nodes with --cluster FILE, or start over in a \
             new directory with --data DIR.",
            voters.len(),
            ledger::log::voters::quorum(voters.len()),
            unlisted.join(", ")
        );
    }
}

/// Whether a ready node reports that node `id` is not a member.
async fn is_removed(client: &Session, id: u64) -> Result<bool, Failure> {
    let statuses = leader::views(client)
        .await?
        .into_iter()
        .flatten()
        .map(|view| view.status);
    let best = statuses
        .filter(|status| status.is_ready())
        .max_by_key(leader::rank);
    Ok(best.is_some_and(|status| !status.voters.contains(&id) && !status.learners.contains(&id)))
}
