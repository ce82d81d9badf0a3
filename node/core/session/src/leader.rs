//! Finds a leader that a majority has confirmed, for `status` and the admin commands.
//!
//! A node's status alone proves nothing: a restarted node names the leader that it had before, and a node
//! that has lost its leader takes seconds to notice. A linearizable read does, because it succeeds only after
//! a majority has acknowledged the leader.

use std::time::Duration;

use causes::{Explain as _, Kind};
use gridseal_client::ApiRequest;
use protocol::Call as _;
use protocol::request::cluster;
use protocol::response::node::status::Status;
use tokio::time::timeout;

use crate::poll::Poll;
use crate::wait_notice::WaitNotice;
use crate::{Error, Response, Session};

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
    fn of(position: usize, response: Result<Response, String>) -> Result<View, Error> {
        let response = response.map_err(Error::silence)?;
        if matches!(response.status, 429 | 503) {
            return Err(Error::silence(response.explanation()));
        }
        let no_time = || Error::silence(format!("{} didn't report the ledger's time", response.node));
        let now = response.now.ok_or_else(no_time);
        Ok(View {
            position,
            status: response.parse(cluster::Status::NAME)?,
            now: now?,
        })
    }
}

/// Asks all nodes for their status. The results are in the client's order.
pub async fn views(session: &Session) -> Result<Vec<Result<View, Error>>, Error> {
    let responses = session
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
pub async fn best_view(session: &Session) -> Result<View, Error> {
    let views = views(session).await?.into_iter();
    // Among errors, prefer one that may be temporary, so that the caller retries.
    let best = views.max_by_key(|view| {
        let is_temporary = view
            .as_ref()
            .is_err_and(|error| error.kind() == Kind::Unavailable);
        (view.as_ref().ok().map(|view| rank(&view.status)), is_temporary)
    });
    match best {
        Some(Ok(view)) => Ok(view),
        Some(Err(error)) if error.kind() == Kind::Unavailable => {
            Err(Error::NoNodeResponded { why: error.message() })
        }
        Some(Err(error)) => Err(error),
        None => Err(Error::NoNodes),
    }
}

/// Has a majority confirm the leader that the node at `position` named in `before`. Returns that node's view
/// afterwards, which reflects every write acknowledged before this call, or `None` if the leader wasn't
/// confirmed.
pub async fn confirm(session: &Session, position: usize, before: &Status) -> Option<View> {
    if !is_serving(before) {
        return None;
    }
    let send = async |request| {
        timeout(CONFIRMATION, session.request(position, &request))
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
pub async fn wait(session: &Session) -> Result<View, Error> {
    require_within(session, TIMEOUT).await
}

/// Like [`wait`], with this time limit.
pub async fn require_within(session: &Session, limit: Duration) -> Result<View, Error> {
    let view = wait_within(session, limit).await?;
    match view.status.leader {
        Some(_) => Ok(view),
        None => Err(no_leader(&view.status)),
    }
}

/// Like [`wait`], for commands that also work without a majority. After a few seconds it returns the best
/// view, with no leader.
pub async fn wait_briefly(session: &Session) -> Result<View, Error> {
    wait_within(session, ELECTION).await
}

/// Like [`wait_briefly`], with this time limit.
pub async fn wait_within(session: &Session, limit: Duration) -> Result<View, Error> {
    let poll = Poll::new(PAUSE, limit);
    let notice = WaitNotice::new(session.reporter());
    loop {
        let mut best = best_view(session).await;
        let why = match &mut best {
            Ok(view) => {
                if let Some(confirmed) = confirm(session, view.position, &view.status).await {
                    return Ok(confirmed);
                }
                view.status.leader = None;
                no_leader(&view.status).message()
            }
            Err(error) if error.kind() == Kind::Unavailable => error.message(),
            Err(_) => return best,
        };
        if !poll.again().await {
            return best;
        }
        notice.on(why);
    }
}

fn no_leader(status: &Status) -> Error {
    Error::NoLeader {
        node: status.node,
        reason: status.missing.first().cloned(),
    }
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
