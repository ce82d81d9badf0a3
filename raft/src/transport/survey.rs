//! Asks a peer which leader it hears and which members it reaches.
//!
//! Every query opens a new connection, as a vote request does: an established one may outlive a port forwarding. A peer asks others
//! only simpler queries than the one it answers, so the nesting ends.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, Raft, ServerState};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::dial::dial_with;
use super::hello::Lane;
use super::{Context, Stage, wire, within};
use crate::applier::Applier;
use crate::codec;
use crate::types::{TypeConfig, Vote};

/// The control lane's request kind for a [`Query`].
pub(super) const SURVEY: u8 = 6;

/// Selects the members that a peer lists in [`Report::reached`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    /// Only itself.
    State,
    /// The requester, if the peer can dial it.
    DialBack,
    /// Those that it can ask for a vote, until they are a majority of each of these sets.
    Majority(Vec<BTreeSet<u64>>),
    /// Those that it can dial and that can dial it.
    TwoWayLinks,
}

/// The response to a [`Query`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) can_vote: bool,
    pub(crate) can_lead: bool,
    /// See [`Survey::live_leader`].
    pub(crate) leader: Option<Leadership>,
    /// Always includes the peer itself.
    pub(crate) reached: BTreeSet<u64>,
}

/// A leader and its term. Later terms compare greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Leadership {
    pub(crate) term: u64,
    pub(crate) node: u64,
}

/// The newest leader that has sent this node a heartbeat or entries, and when it last did.
#[derive(Default)]
pub(crate) struct LastHeard(Mutex<Option<(Leadership, Instant)>>);

impl LastHeard {
    pub(super) fn note(&self, vote: &Vote) {
        let (term, node) = (vote.leader_id.term, vote.leader_id.node_id);
        let mut last = self.0.lock();
        *last = (*last).max(Some((Leadership { term, node }, Instant::now())));
    }
}

/// Whether `nodes` include a majority of every set of voters.
pub(crate) fn is_quorum(voters: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
    voters
        .iter()
        .all(|set| 2 * set.intersection(nodes).count() > set.len())
}

/// Sends and answers queries. It waits neither for openraft nor for the log.
#[derive(Clone, Copy)]
pub(crate) struct Survey<'a> {
    pub(crate) context: &'a Context,
    pub(crate) raft: &'a Raft<TypeConfig, Applier>,
}

impl Survey<'_> {
    /// The leader that this node has heard from recently; itself, if it leads and a majority has responded recently.
    pub(crate) fn live_leader(self) -> Option<Leadership> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (term, node) = (metrics.current_term, metrics.id);
        let (leader, age) = match metrics.state {
            ServerState::Leader => (
                Leadership { term, node },
                metrics.last_quorum_acked?.into_inner().elapsed(),
            ),
            _ => self
                .context
                .last_heard
                .0
                .lock()
                .map(|(leader, at)| (leader, at.elapsed()))?,
        };
        (leader.term >= term && age < 2 * self.context.config.timing.election_max).then_some(leader)
    }

    /// The other members and their addresses.
    fn peers(self) -> BTreeMap<u64, String> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership().nodes();
        let others = members.filter(|(node, _)| **node != metrics.id);
        others.map(|(node, addr)| (*node, addr.0.clone())).collect()
    }

    /// Queries a member. `None` if it accepts the connection and closes it without a response, as builds without surveys do.
    pub(crate) async fn ask(self, peer: u64, query: Query) -> io::Result<Option<Report>> {
        let addr = self.peers().remove(&peer).ok_or(io::ErrorKind::NotFound)?;
        let request = Bytes::from([&[SURVEY], &codec::encode_postcard(&query)[..]].concat());
        let mut frames = dial_with(self.context, peer, &addr, Lane::Control, request).await?;
        // Some queries make the peer query further nodes. Each such level adds a dial and a response to the timeout.
        let steps = match query {
            Query::State => 1,
            Query::DialBack | Query::Majority(_) => 3,
            Query::TwoWayLinks => 5,
        };
        let deadline = steps * self.context.config.timing.connect;
        match within(deadline, "waiting for the response", frames.next()).await {
            Ok(frame) => {
                let body = wire::open(frame).map_err(io::Error::other)?;
                postcard::from_bytes(&body).map(Some).map_err(io::Error::other)
            }
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Queries all other members, and returns the responses of those that were reached.
    pub(crate) async fn ask_all(self, query: &Query) -> BTreeMap<u64, Option<Report>> {
        let ask = |peer| async move { Some((peer, self.ask(peer, query.clone()).await.ok()?)) };
        let responses = futures::future::join_all(self.peers().into_keys().map(ask)).await;
        responses.into_iter().flatten().collect()
    }

    /// Answers a query of the node `from`.
    pub(crate) async fn answer(self, from: u64, query: Query) -> Report {
        let me = self.context.identity.node;
        let mut reached = BTreeSet::from([me]);
        match query {
            Query::State => {}
            Query::DialBack => reached.extend(self.ask(from, Query::State).await.is_ok().then_some(from)),
            Query::Majority(voters) => {
                let ask = |peer| async move {
                    let report = self.ask(peer, Query::State).await.ok()?;
                    report.is_none_or(|report| report.can_vote).then_some(peer)
                };
                let mut asked: FuturesUnordered<_> = self.peers().into_keys().map(ask).collect();
                while !is_quorum(&voters, &reached)
                    && let Some(voter) = asked.next().await
                {
                    reached.extend(voter);
                }
            }
            Query::TwoWayLinks => {
                for (peer, report) in self.ask_all(&Query::DialBack).await {
                    reached.extend(
                        report
                            .is_some_and(|report| report.reached.contains(&me))
                            .then_some(peer),
                    );
                }
            }
        }
        let stage = self.context.stage();
        let can_store = !self.context.disk_hung.load(Ordering::Relaxed);
        Report {
            can_vote: can_store && stage >= Stage::Voting,
            can_lead: can_store && stage >= Stage::Campaigning && !*self.context.withheld.borrow(),
            leader: self.live_leader(),
            reached,
        }
    }
}
