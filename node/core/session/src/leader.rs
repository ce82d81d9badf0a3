//! Finds a leader that a majority has confirmed, for `status` and the admin commands.
//!
//! A node's status alone proves nothing: a restarted node names the leader that it had before, and a node
//! that has lost its leader takes seconds to notice. A linearizable read does, because it succeeds only after
//! a majority has acknowledged the leader.

use std::time::Duration;

use causes::Failure;
use gridseal_client::{ApiRequest, ApiResponse, Client, Error};
use protocol::Call as _;
use protocol::request::cluster;
use protocol::response::node::status::Status;
use tokio::time::timeout;

use crate::poll::Poll;
use crate::wait_notice::WaitNotice;

/// How long a command that needs a leader waits for one.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long a command that also works without a leader waits for one.
const ELECTION: Duration = Duration::from_secs(5);
/// The timeout of one confirmation.
const CONFIRMATION: Duration = Duration::from_secs(5);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(100);

/// One node's response to `cluster.status`.
#[derive(Debug)]
pub struct View {
    /// The node's position in the client.
    pub position: usize,
    /// What it reported.
    pub status: Status,
    /// The ledger's time on that node, in milliseconds.
    pub now: u64,
}

impl View {
    fn of(position: usize, response: Result<ApiResponse, String>) -> Result<View, Error> {
        let response = response.map_err(Error::NoAnswer)?;
        if matches!(response.status, 429 | 503) {
            return Err(Error::NoAnswer(response.explanation()));
        }
        let no_time = || Error::NoAnswer(format!("{} didn't report the ledger's time", response.node));
        let now = response.now.ok_or_else(no_time);
        Ok(View {
            position,
            status: response.parse(cluster::Status::NAME)?,
            now: now?,
        })
    }
}

/// Asks all nodes for their status. The results are in the client's order.
pub async fn views(client: &Client) -> Result<Vec<Result<View, Error>>, Failure> {
    let responses = client
        .request_all(&ApiRequest::of(&cluster::Status::new()))
        .await?;
    let responses = responses.into_iter().enumerate();
    Ok(responses
        .map(|(position, response)| View::of(position, response))
        .collect())
}

/// Orders nodes from the least to the best informed.
pub fn rank(status: &Status) -> impl Ord + use<> {
    (
        is_serving(status),
        status.majority,
        status.term,
        status.leads(),
        status.applied,
    )
}

/// The view of the best-informed node that responds. Its leader is not confirmed.
pub async fn best_view(client: &Client) -> Result<View, Failure> {
    let views = views(client).await?.into_iter();
    // Among errors, prefer one that may be temporary, so that the caller retries.
    let best = views.max_by_key(|view| {
        let is_temporary = matches!(view, Err(Error::NoAnswer(_)));
        (view.as_ref().ok().map(|view| rank(&view.status)), is_temporary)
    });
    match best {
        Some(Ok(view)) => Ok(view),
        Some(Err(Error::NoAnswer(why))) => Err(Failure::Unavailable(format!("no node responded: {why}"))),
        Some(Err(error)) => Err(error.into()),
        None => Err(Failure::Usage("there are no nodes to contact".to_owned())),
    }
}

/// Has a majority confirm the leader that the node at `position` named in `before`. Returns that node's view
/// afterwards, which reflects every write acknowledged before this call, or `None` if the leader wasn't
/// confirmed.
pub async fn confirm(client: &Client, position: usize, before: &Status) -> Option<View> {
    if !is_serving(before) {
        return None;
    }
    let send = async |request| {
        timeout(CONFIRMATION, client.request(position, &request))
            .await
            .ok()?
            .ok()
    };
    // This read needs no token.
    let read = send(ApiRequest::of(&cluster::Voters::new())).await?.ok()?;
    if !read.is_ok() {
        return None;
    }
    // The read may have waited for an election, in which case it confirmed another leader.
    let after = View::of(position, send(ApiRequest::of(&cluster::Status::new())).await?).ok()?;
    ((after.status.term, after.status.leader) == (before.term, before.leader)).then_some(after)
}

/// Waits for a confirmed leader, and returns the view of a node that is up to date.
pub async fn wait(client: &Client) -> Result<View, Failure> {
    require_within(client, TIMEOUT).await
}

/// Like [`wait`], with this time limit.
pub async fn require_within(client: &Client, limit: Duration) -> Result<View, Failure> {
    let view = wait_within(client, limit).await?;
    match view.status.leader {
        Some(_) => Ok(view),
        None => Err(Failure::Unavailable(no_leader(&view.status))),
    }
}

/// Like [`wait`], for commands that also work without a majority. After a few seconds it returns the best
/// view, with no leader.
pub async fn wait_briefly(client: &Client) -> Result<View, Failure> {
    wait_within(client, ELECTION).await
}

/// Like [`wait_briefly`], with this time limit.
pub async fn wait_within(client: &Client, limit: Duration) -> Result<View, Failure> {
    let poll = Poll::new(PAUSE, limit);
    let notice = WaitNotice::new();
    loop {
        let mut best = best_view(client).await;
        let why = match &mut best {
            Ok(view) => {
                if let Some(confirmed) = confirm(client, view.position, &view.status).await {
                    return Ok(confirmed);
                }
                view.status.leader = None;
                no_leader(&view.status)
            }
            Err(Failure::Unavailable(why)) => why.clone(),
            Err(_) => return best,
        };
        if !poll.again().await {
            return best;
        }
        notice.on(&why);
    }
}

fn no_leader(status: &Status) -> String {
    let reason = status.missing.first();
    let reason = reason.map(|why| format!(" (node {}: {why})", status.node));
    format!(
        "the cluster has no leader that a majority has confirmed{}",
        reason.unwrap_or_default()
    )
}

/// A response for tests: that of a ready leader of three nodes, with these `fields` replaced.
#[doc(hidden)]
pub fn example_status(fields: &serde_json::Value) -> Status {
    let minimal = include_str!("../../protocol/src/response/node/minimal_status.json");
    let mut status: serde_json::Value = serde_json::from_str(minimal).expect("JSON");
    for (name, value) in fields.as_object().expect("an object") {
        status[name] = value.clone();
    }
    serde_json::from_value(status).expect("a status")
}

/// Whether a node names a leader and has caught up since its start. Each alarm is also listed in `missing`,
/// but is ignored here, because admins must be able to repair a cluster that has one.
pub fn is_serving(status: &Status) -> bool {
    let missing = status.missing.len();
    status.leader.is_some() && !status.removed && !status.disk_hung && missing <= status.alarms.len()
}
