//! Logs each change of leader.

use std::sync::Arc;

use tokio::sync::watch;

use crate::status::Status;
use crate::transport::{Cause, Context};

/// Logs one line for each term in which this node learns of a leader. Runs until the replica stops.
pub(super) async fn run(context: Arc<Context>, mut status: watch::Receiver<Status>) {
    let mut known: Option<(u64, u64)> = None;
    loop {
        let led = |status: &Status| status.leader.map(|leader| (status.term, leader));
        let news = status.wait_for(|status| led(status) > known).await;
        let Some((term, leader)) = news.ok().and_then(|status| led(&status)) else {
            return;
        };
        let previous = known.replace((term, leader)).map(|(_, previous)| previous);
        let reason = previous.and(context.vacancy.take()).map(Cause::text);
        match leader == context.identity.node {
            true => tracing::info!(leader, term, previous, reason, "became the leader"),
            false => tracing::info!(leader, term, previous, reason, "following the leader"),
        }
    }
}
