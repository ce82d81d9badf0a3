//! Quarantine for a node that was started from a copy of its disk, or that has lost a file.
//!
//! A copy may have forgotten votes and acknowledged entries. If it voted, a node that lacks committed entries could become leader and
//! overwrite them. So it takes no part in Raft, and polls the other members until one of two things happens:
//!
//! - A leader confirms its leadership without this node. The node then catches up with that leader before it votes again.
//! - At least half of the voters are copies, so the others can never elect a leader: the cluster is being restored. Unless all voters are copies, they first
//!   only vote, so that a node with its original disk wins if there is one.
//!
//! Only the first applies after a lost file, because nobody chose to go back to an earlier state.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use openraft::Raft;
use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::ReadPolicy;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::dial::dial_with;
use super::handshake::hello::Lane;
use super::{Context, Stage, wire, within};
use crate::applier::Applier;
use crate::status::Status;
use crate::types::TypeConfig;

/// The control lane's request kind for a quarantined node's probe.
pub(super) const PROBE: u8 = 4;
/// The interval between rounds of probes.
const PAUSE: Duration = Duration::from_millis(100);
/// How long the copies leave the election to nodes with their original disks.
const HEAD_START: Duration = Duration::from_secs(5);

/// The initial state of a quarantine.
pub enum Quarantine {
    /// Nothing is known about the other nodes. If the cluster turns out to be restored, the future is awaited before the node votes, and
    /// must record that durably: its peers may then leave their quarantine, and would no longer count as copies after a restart.
    Undecided(BoxFuture<'static, io::Result<()>>),
    /// An earlier run has recorded that the cluster is being restored.
    Restoring,
}

/// The response to a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ProbeResponse {
    /// This node is a copy in quarantine.
    Copy,
    /// A majority has just confirmed this node's leadership. The requester needs the log up to this index.
    Leader(u64),
    /// This node is neither a restored copy nor a confirmed leader.
    Other,
}

/// Answers a probe of the node `from`.
pub(super) async fn answer(context: &Context, raft: &Raft<TypeConfig, Applier>, from: u64) -> ProbeResponse {
    if context.stage() != Stage::Trusted {
        return match context.loss {
            Some(_) => ProbeResponse::Other,
            None => ProbeResponse::Copy,
        };
    }
    // Tell openraft that the peer's log may have become shorter. This fails if this node isn't the leader.
    if !matches!(raft.trigger().allow_next_revert(&from, true).await, Ok(Ok(()))) {
        return ProbeResponse::Other;
    }
    // The peer must also regain the entries that it acknowledged earlier, because they may still count towards a commit.
    let acknowledged = raft
        .metrics()
        .borrow_watched()
        .replication
        .as_ref()
        .and_then(|all| *all.get(&from)?);
    match leadership(context, raft).await {
        Some(index) => ProbeResponse::Leader(index.max(acknowledged.map_or(0, |last| last.index()))),
        None => ProbeResponse::Other,
    }
}

/// The commit index, if a majority confirms that this node leads.
async fn leadership(context: &Context, raft: &Raft<TypeConfig, Applier>) -> Option<u64> {
    let confirming = raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let confirmed = timeout(context.config.timing.election_max, confirming).await;
    Some(confirmed.ok()?.ok()?.read_log_id().index())
}

async fn probe(context: &Context, peer: u64, addr: &str) -> io::Result<ProbeResponse> {
    let request = Bytes::from_static(&[PROBE]);
    let mut frames = dial_with(context, peer, addr, Lane::Control, request).await?;
    let deadline = context.config.timing.connect + context.config.timing.election_max;
    let answer = within(deadline, "waiting for the response", frames.next()).await?;
    postcard::from_bytes(&wire::open(answer).map_err(io::Error::other)?).map_err(io::Error::other)
}

/// Runs until the quarantine has ended. `quarantine` is `None` after a lost file.
pub(crate) async fn run(
    context: Arc<Context>,
    raft: Raft<TypeConfig, Applier>,
    status: watch::Receiver<Status>,
    quarantine: Option<Quarantine>,
) -> io::Result<()> {
    let me = context.identity.node;
    let (mut record, mut restoring_since) = match quarantine {
        Some(Quarantine::Undecided(record)) => (Some(record), None),
        Some(Quarantine::Restoring) => (None, Some(Instant::now())),
        None => (None, None),
    };
    let timing = &context.config.timing;
    let head_start = HEAD_START.max(4 * timing.election_max);
    let mut target = None;
    while context.stage() != Stage::Trusted {
        let Status {
            voters,
            addrs,
            applied,
            ..
        } = status.borrow().clone();
        if target.is_some_and(|target| applied >= Some(target)) {
            tracing::info!(applied, "caught up with the cluster; this node votes again");
            context.advance(Stage::Trusted);
            break;
        }
        // Ask the configured peers too: the entry that added the current leader to the membership may be among the lost ones.
        let mut peers: BTreeMap<u64, String> = context.addresses.configured();
        peers.extend(addrs.into_iter().map(|(peer, addr)| (peer, addr.0)));
        let others = peers.iter().filter(|(peer, _)| **peer != me);
        let ask = async |(peer, addr): (&u64, &String)| (*peer, probe(&context, *peer, addr).await.ok());
        let answers = join_all(others.map(ask)).await;
        let leader = answers.iter().find_map(|(peer, answer)| match answer {
            Some(ProbeResponse::Leader(index)) => Some((*peer, *index)),
            _ => None,
        });
        let leader = match leader {
            None if context.stage() == Stage::Campaigning => {
                leadership(&context, &raft).await.map(|index| (me, index))
            }
            leader => leader,
        };
        if let Some((leader, index)) = leader {
            *context.confirmed_leader.lock() = Some(leader);
            target.get_or_insert(index);
            context.advance(Stage::CatchingUp);
        }
        let is_copy = |node: &&u64| **node == me || answers.contains(&(**node, Some(ProbeResponse::Copy)));
        let copies = || {
            voters
                .iter()
                .map(|set| (set.iter().filter(is_copy).count(), set.len()))
        };
        if !voters.is_empty()
            && copies().all(|(copies, all)| 2 * copies >= all)
            && let Some(record) = record.take()
        {
            record.await?;
            restoring_since = Some(Instant::now());
        }
        if let Some(since) = restoring_since {
            let campaign = since.elapsed() >= head_start || copies().all(|(copies, all)| copies == all);
            context.advance(if campaign {
                Stage::Campaigning
            } else {
                Stage::Voting
            });
        }
        sleep(PAUSE.max(timing.heartbeat)).await;
    }
    Ok(())
}
