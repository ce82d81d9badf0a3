//! Starts an election early when the leader's process has died.
//!
//! A follower that loses its connection from the leader dials the leader. If the connection is *refused*, and
//! the leader's standing connection has ended too, the process was killed (a leader that shuts down cleanly
//! transfers leadership first). The follower then drops the lease that stops it from voting for others, and
//! requests pre-votes after short random delays until there is a leader.
//!
//! This affects only *when* an election is attempted. A leader that is alive after all (its port may be
//! blocked for this node only) is protected by the other nodes' leases: the pre-votes fail, and the term
//! doesn't advance. A timeout proves nothing, and is left to the election timeout. No read relies on a lease,
//! so dropping one is always safe.

use std::io;
use std::time::Duration;

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;

use super::dial::dial;
use super::handshake::hello::Lane;
use super::{Cause, Context};
use crate::applier::Applier;
use crate::types::{LeaderId, TypeConfig, Vote};

/// The maximum delay before a pre-vote. Much longer than a vote's sync, so that followers rarely collide.
const MAX_DELAY: Duration = Duration::from_millis(30);
/// The maximum number of probes of the leader's port while connections keep breaking.
const MAX_PROBES: usize = 20;
/// The interval between probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(5);
/// The errors seen on a connection that breaks, such as one that was accepted by an exiting process.
pub(super) const BROKEN: [io::ErrorKind; 3] = [
    io::ErrorKind::ConnectionReset,
    io::ErrorKind::BrokenPipe,
    io::ErrorKind::UnexpectedEof,
];
/// The number of pre-vote attempts before falling back to the election timeout.
const MAX_ATTEMPTS: usize = 10;

/// Handles the end of a connection on which `peer` sent appends.
pub(super) async fn lost(context: &Context, raft: &Raft<TypeConfig, Applier>, peer: u64) {
    let Some(Leader { vote, addr }) = as_leader(raft, peer) else {
        return;
    };
    if !is_gone(context, peer, &addr).await {
        return;
    }

    tracing::info!(leader = peer, "connection to the leader refused");
    if as_leader(raft, peer).is_some() {
        context.election_cause.note(Cause::Exited);
    }

    // Expire the dead leader's lease by handling a leadership transfer in its name. The transfer's target is
    // not this node, so it starts no election.
    let released = raft
        .handle_transfer_leader(TransferLeaderRequest::new(vote, peer, None))
        .await;
    if released.is_err() {
        return;
    }

    for _ in 0..MAX_ATTEMPTS {
        tokio::time::sleep(random_delay(context)).await;
        let is_still_leader = as_leader(raft, peer).is_some_and(|leader| leader.vote == vote);
        if !is_still_leader {
            return;
        }

        let with_pre_vote = true;
        if raft.trigger().elect(with_pre_vote).await.is_err() {
            return;
        }
    }
}

struct Leader {
    vote: Vote,
    addr: String,
}

/// The vote and address of `peer`, if it is this node's leader.
fn as_leader(raft: &Raft<TypeConfig, Applier>, peer: u64) -> Option<Leader> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    if metrics.current_leader != Some(peer) || metrics.id == peer {
        return None;
    }

    // Build the vote from the current term, because the vote in the metrics is the persisted one and may be
    // older.
    let leader_id = LeaderId {
        term: metrics.current_term,
        node_id: peer,
    };
    let vote = Vote {
        leader_id,
        committed: true,
    };
    let addr = metrics.membership_config.membership().get_node(&peer)?;
    Some(Leader {
        vote,
        addr: addr.0.clone(),
    })
}

/// Whether the peer refuses connections; a timeout doesn't count. A connection that breaks at once is
/// retried, since an exiting process may close its port last.
async fn is_gone(context: &Context, peer: u64, addr: &str) -> bool {
    for _ in 0..MAX_PROBES {
        match dial(context, peer, addr, Lane::Control).await {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return true,
            Err(error) if BROKEN.contains(&error.kind()) => tokio::time::sleep(PROBE_INTERVAL).await,
            _ => return false,
        }
    }
    false
}

fn random_delay(context: &Context) -> Duration {
    let micros = u64::try_from(MAX_DELAY.as_micros()).unwrap_or(u64::MAX);
    Duration::from_micros(context.seeds.draw() % micros)
}
