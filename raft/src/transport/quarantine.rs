//! Quarantine for a node that was started from a copy of its disk.
//!
//! A copy may have forgotten votes and acknowledged entries. If it voted, a node that lacks committed entries could become leader and
//! overwrite them. So it takes no part in Raft, and polls the other members until one of two things happens:
//!
//! - A leader confirms its leadership without this node. The node then catches up with that leader before it votes again.
//! - At least half of the voters are copies, so the others can never elect a leader: the cluster is being restored. Unless all voters are copies, they first
//!   only vote, so that a node with its original disk wins if there is one.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use openraft::Raft;
use openraft::raft::ReadPolicy;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::dial::dial_with;
use super::hello::Lane;
use super::{Context, Stage, wire, within};
use crate::applier::Applier;
use crate::status::Status;
use crate::types::TypeConfig;

/// The question of the control lane that a quarantined node asks.
pub(super) const PROBE: u8 = 4;
/// Between two rounds of probes.
const PAUSE: Duration = Duration::from_millis(100);
/// How long the copies leave the election to nodes with their original disks.
const HEAD_START: Duration = Duration::from_secs(5);

/// Where a quarantine starts.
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
    /// This node is in quarantine too.
    Copy,
    /// This node leads, as a majority has just confirmed, and has committed up to this index.
    Leader(u64),
    /// Neither.
    Other,
}

/// Answers a probe of the node `from`.
pub(super) async fn answer(context: &Context, raft: &Raft<TypeConfig, Applier>, from: u64) -> ProbeResponse {
    if context.stage() != Stage::Trusted {
        return ProbeResponse::Copy;
    }
    // The copy's log may be shorter than this leader remembers. Fails if this node doesn't lead.
    if !matches!(raft.trigger().allow_next_revert(&from, true).await, Ok(Ok(()))) {
        return ProbeResponse::Other;
    }
    match leadership(context, raft).await {
        Some(index) => ProbeResponse::Leader(index),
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

/// Runs until the quarantine has ended.
pub(crate) async fn run(
    context: Arc<Context>,
    raft: Raft<TypeConfig, Applier>,
    status: watch::Receiver<Status>,
    quarantine: Quarantine,
) {
    let me = context.identity.node;
    let (mut record, mut restoring_since) = match quarantine {
        Quarantine::Undecided(record) => (Some(record), None),
        Quarantine::Restoring => (None, Some(Instant::now())),
    };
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
            return context.advance(Stage::Trusted);
        }
        let others = addrs.iter().filter(|(peer, _)| **peer != me);
        let ask = async |(peer, addr): (&u64, &crate::PeerAddr)| {
            (*peer, probe(&context, *peer, &addr.0).await.ok())
        };
        let answers = join_all(others.map(ask)).await;
        let leader = answers.iter().find_map(|(_, answer)| match answer {
            Some(ProbeResponse::Leader(index)) => Some(*index),
            _ => None,
        });
        let leader = match leader {
            None if context.stage() == Stage::Campaigning => leadership(&context, &raft).await,
            leader => leader,
        };
        if let Some(index) = leader {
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
            if let Err(error) = record.await {
                return context.faults.disk(&error);
            }
            restoring_since = Some(Instant::now());
        }
        if let Some(since) = restoring_since {
            let campaign = since.elapsed() >= HEAD_START || copies().all(|(copies, all)| copies == all);
            context.advance(if campaign {
                Stage::Campaigning
            } else {
                Stage::Voting
            });
        }
        sleep(PAUSE).await;
    }
}
