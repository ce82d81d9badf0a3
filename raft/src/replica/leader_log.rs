//! Logs each change of leader.

use std::sync::Arc;

use tokio::sync::watch;

use crate::status::Status;
use crate::transport::{Cause, Context, Leadership};

/// Logs one line for each term in which this node learns of a leader. Runs until the replica stops.
pub(super) async fn run(context: Arc<Context>, mut status: watch::Receiver<Status>) {
    let mut known: Option<Leadership> = None;
    loop {
        let newer = status.wait_for(|status| leadership(status) > known).await;
        let Some(current) = newer.ok().and_then(|status| leadership(&status)) else {
            return;
        };
        let previous = known.replace(current).map(|previous| previous.node);

        // Take the cause even for the first leader, whose line has none, so that it isn't blamed for the next
        // change.
        let cause = context.election_cause.take();
        let reason = previous.and(cause).map(Cause::text);

        let Leadership { term, node: leader } = current;
        if leader == context.identity.node {
            tracing::info!(leader, term, previous, reason, "became the leader");
        } else {
            tracing::info!(leader, term, previous, reason, "following the leader");
        }
    }
}

fn leadership(status: &Status) -> Option<Leadership> {
    Some(Leadership {
        term: status.term,
        node: status.leader?,
    })
}
