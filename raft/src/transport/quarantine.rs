//! Quarantine for a node that was started from a copy of its disk, or that has lost a file.
//!
//! A copy may have forgotten votes and acknowledged entries. If it voted, a node that lacks committed entries
//! could become leader and overwrite them. So it takes no part in Raft, and polls the other members until one
//! of two things happens:
//!
//! - A leader confirms its leadership without this node. The node then catches up with that leader before it
//!   votes again.
//! - At least half of the voters are copies, so the others can never elect a leader: the cluster is being
//!   restored. Unless all voters are copies, they first only vote, so that a node with its original disk wins
//!   if there is one.
//!
//! Only the first applies after a lost file, because nobody chose to go back to an earlier state, and with
//! [`Quarantine::UntilLeader`].

use std::collections::{BTreeMap, BTreeSet};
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
use crate::types::{PeerAddr, TypeConfig};

/// The control lane's request kind for a quarantined node's probe.
pub(super) const PROBE: u8 = 4;
/// The interval between rounds of probes.
const PAUSE: Duration = Duration::from_millis(100);
/// How long the copies leave the election to nodes with their original disks.
const HEAD_START: Duration = Duration::from_secs(5);

/// The initial state of a quarantine.
pub enum Quarantine {
    /// Nothing is known about the other nodes. If the cluster turns out to be restored, the future is awaited
    /// before the node votes, and must record that durably: its peers may then leave their quarantine, and
    /// would no longer count as copies after a restart.
    Undecided(BoxFuture<'static, io::Result<()>>),
    /// An earlier run has recorded that the cluster is being restored.
    Restoring,
    /// Only a leader ends the wait, however many voters are copies.
    UntilLeader,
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

    // The peer must also regain the entries that it acknowledged earlier, because they may still count
    // towards a commit.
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

/// A node whose leadership a majority has confirmed.
struct ConfirmedLeader {
    node: u64,
    /// The quarantined node needs the log up to this index.
    needed_index: u64,
}

/// The responses to one round of probes.
struct Round {
    me: u64,
    /// By peer. `None` if the probe has failed.
    responses: BTreeMap<u64, Option<ProbeResponse>>,
}

impl Round {
    /// Probes all other nodes at once.
    async fn probe_all(context: &Context, members: BTreeMap<u64, PeerAddr>) -> Round {
        let me = context.identity.node;

        // Ask the configured peers too: the entry that added the current leader to the membership may be
        // among the lost ones.
        let mut peers: BTreeMap<u64, String> = context.addresses.configured();
        peers.extend(members.into_iter().map(|(peer, addr)| (peer, addr.0)));
        peers.remove(&me);

        let ask = async |(peer, addr): (&u64, &String)| (*peer, probe(context, *peer, addr).await.ok());
        let responses = join_all(peers.iter().map(ask)).await;
        Round {
            me,
            responses: responses.into_iter().collect(),
        }
    }

    fn leader(&self) -> Option<ConfirmedLeader> {
        self.responses
            .iter()
            .find_map(|(&node, &response)| match response {
                Some(ProbeResponse::Leader(needed_index)) => Some(ConfirmedLeader { node, needed_index }),
                _ => None,
            })
    }

    /// The number of copies among these voters. This node counts as one.
    fn copies_among(&self, voters: &BTreeSet<u64>) -> usize {
        let is_copy =
            |node: u64| node == self.me || self.responses.get(&node) == Some(&Some(ProbeResponse::Copy));
        voters.iter().filter(|node| is_copy(**node)).count()
    }

    /// Whether at least half of each set of voters are copies, so that the others can never elect a leader.
    fn shows_restore(&self, voters: &[BTreeSet<u64>]) -> bool {
        !voters.is_empty() && voters.iter().all(|set| 2 * self.copies_among(set) >= set.len())
    }

    fn shows_only_copies(&self, voters: &[BTreeSet<u64>]) -> bool {
        voters.iter().all(|set| self.copies_among(set) == set.len())
    }
}

/// Runs until the quarantine has ended. `quarantine` is `None` after a lost file.
pub(crate) async fn run(
    context: Arc<Context>,
    raft: Raft<TypeConfig, Applier>,
    status: watch::Receiver<Status>,
    quarantine: Option<Quarantine>,
) -> io::Result<()> {
    let me = context.identity.node;
    let timing = &context.config.timing;
    let head_start = HEAD_START.max(4 * timing.election_max);

    // If both stay `None`, the node never takes part in a restore.
    let mut record_restore = None;
    let mut restoring_since = None;
    match quarantine {
        Some(Quarantine::Undecided(record)) => record_restore = Some(record),
        Some(Quarantine::Restoring) => restoring_since = Some(Instant::now()),
        Some(Quarantine::UntilLeader) | None => {}
    }

    let mut needed_index = None;
    while context.stage() != Stage::Trusted {
        let Status {
            voters,
            addrs,
            applied,
            ..
        } = status.borrow().clone();
        if needed_index.is_some_and(|needed| applied >= Some(needed)) {
            tracing::info!(applied, "caught up with the cluster; this node votes again");
            context.advance(Stage::Trusted);
            break;
        }

        // A node that campaigns may have become the leader itself.
        let round = Round::probe_all(&context, addrs).await;
        let mut leader = round.leader();
        if leader.is_none() && context.stage() == Stage::Campaigning {
            let confirmed = leadership(&context, &raft).await;
            leader = confirmed.map(|needed_index| ConfirmedLeader {
                node: me,
                needed_index,
            });
        }

        // The first index is enough, and a node might never catch up with one that keeps moving.
        if let Some(leader) = leader {
            *context.confirmed_leader.lock() = Some(leader.node);
            needed_index.get_or_insert(leader.needed_index);
            context.advance(Stage::CatchingUp);
        }

        // Record the restore before voting; see `Quarantine::Undecided`.
        if round.shows_restore(&voters)
            && let Some(record) = record_restore.take()
        {
            record.await?;
            restoring_since = Some(Instant::now());
        }
        if let Some(since) = restoring_since {
            let may_campaign = since.elapsed() >= head_start || round.shows_only_copies(&voters);
            let stage = if may_campaign {
                Stage::Campaigning
            } else {
                Stage::Voting
            };
            context.advance(stage);
        }

        sleep(PAUSE.max(timing.heartbeat)).await;
    }
    Ok(())
}
