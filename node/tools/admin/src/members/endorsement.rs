//! Finds the sets of voters that a verifier can't link to the genesis. No single node decides which they are,
//! because an admin's signature would make a forged set trusted.

use std::collections::BTreeSet;
use std::time::Duration;

use causes::{Explain as _, Kind};
use protocol::request;
use protocol::response::node::cluster::Unlinked;
use session::Session;
use session::poll::Poll;

use super::error::Error;

/// How long the nodes may disagree or be silent, as they can right after an election.
const TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until more than half of `node_count` nodes report the same sets.
pub async fn unlinked(session: &Session, node_count: usize) -> Result<Unlinked, Error> {
    let poll = Poll::new(POLL_INTERVAL, TIMEOUT);
    loop {
        let report = majority_report(session, node_count).await;
        if !report
            .as_ref()
            .is_err_and(|error| error.kind() == Kind::Unavailable)
            || !poll.again().await
        {
            return report;
        }
    }
}

async fn majority_report(session: &Session, node_count: usize) -> Result<Unlinked, Error> {
    let statuses = session.fetch_local_all(&request::cluster::Status::new()).await?;
    let responses = session.fetch_all(&request::cluster::Unlinked::new()).await?;

    let mut reports = Vec::new();
    let mut last_error = None;
    for (status, response) in statuses.into_iter().zip(responses) {
        match (status, response) {
            (Ok(status), Ok(report)) => reports.push((status.node, report)),
            (_, Err(why)) | (Err(why), _) => last_error = Some(why),
        }
    }

    // Two addresses may lead to one node, whose report must count only once.
    let is_agreed = |report: &&Unlinked| {
        let equal = reports.iter().filter(|(_, other)| other == *report);
        2 * BTreeSet::from_iter(equal.map(|(node, _)| node)).len() > node_count
    };
    let agreed = reports.iter().map(|(_, report)| report).find(is_agreed);
    agreed.cloned().ok_or(Error::NoAgreedVoters {
        node_count,
        last_error,
    })
}
