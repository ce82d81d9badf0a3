//! Finds out whose signatures the cluster's newest block lacks.

use std::time::Duration;

use protocol::request::cluster;
use protocol::response::node::certificate::AwaitedCertificate;
use protocol::response::node::status::Status;

use crate::poll::Poll;
use crate::{Error, Session};

/// How long to wait for the signatures of nodes that work.
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);

/// What the newest block lacks according to the node that has applied the most. One that is cut off may not
/// know that block.
pub fn awaited<'a>(statuses: impl IntoIterator<Item = &'a Status>) -> Option<&'a AwaitedCertificate> {
    let newest = statuses.into_iter().max_by_key(|status| status.applied)?;
    newest.awaited_certificate.as_ref()
}

/// Whether a node has applied a log entry, and its actors have finished with it.
pub fn has_checked(status: &Status, index: u64) -> bool {
    status.applied >= index + status.actors.lag
}

/// The statuses of the nodes that respond. It gives working nodes a moment to sign a new block, so that they
/// aren't named as missing.
pub async fn statuses_after_signing(session: &Session) -> Result<Vec<Status>, Error> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    loop {
        let responses = session.fetch_local_all(&cluster::Status::new()).await?;
        let statuses: Vec<Status> = responses.into_iter().flatten().collect();
        let is_signing = awaited(&statuses).is_some_and(|awaited| {
            let mut ready = statuses.iter().filter(|status| status.is_ready());
            ready.any(|status| awaited.missing.contains(&status.node))
        });
        if !is_signing || !poll.again().await {
            return Ok(statuses);
        }
    }
}

/// Describes a missing certificate in a sentence without its full stop.
pub fn sentence(awaited: &AwaitedCertificate) -> String {
    let mut text = awaited.to_string();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}
