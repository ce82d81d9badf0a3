//! Asks a peer which leader it hears, which members it reaches, and which members those reach.
//!
//! Every query opens a new connection, as a vote request does: an established one may outlive a port
//! forwarding. A peer asks others only simpler queries than the one it answers, so the nesting ends.
//!
//! Here a node can *dial* another if it gets a connection, directly or by a call-back. The two directions of
//! a link therefore differ only while a standing connection is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use futures::future::{join, join_all};
use futures::stream::{FuturesUnordered, StreamExt as _};
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, Raft, ServerState};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::dial::dial_with;
use super::handshake::hello::Lane;
use super::{Candidacy, Context, Stage, wire, within};
use crate::applier::Applier;
use crate::codec;
use crate::types::{TypeConfig, Vote};

/// The control lane's request kind for a [`Query`].
pub(super) const SURVEY: u8 = 6;
/// Its request kind for the [`Links`] of a member, which the peer asks unless it is that member.
pub(super) const LINKS: u8 = 7;

/// Selects the members that a peer lists in [`Report::reached`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    /// Only itself.
    State,
    /// The requester, if the peer can dial it.
    DialBack,
    /// Those that it can ask for a vote, until they are a majority of each of these sets.
    Majority(Vec<BTreeSet<u64>>),
    /// No supported release asks this. It keeps the next variant's position, which is part of the wire format.
    Unused,
    /// Like `Majority`, of those that can also dial it.
    TwoWayMajority(Vec<BTreeSet<u64>>),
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

/// A member's links.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Links {
    /// The member itself, and those that it can dial and that can dial it.
    pub(crate) two_way: BTreeSet<u64>,
    /// Those among them that could lead. The others have a hung disk or an alarm, are in quarantine, or have
    /// just given way, so their signatures can't be counted on either.
    /// Every member reports them; the `Option` is part of the wire format.
    pub(crate) fit: Option<BTreeSet<u64>>,
    pub(crate) can_lead: bool,
}

/// A leader and its term. Later terms compare greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Leadership {
    pub(crate) term: u64,
    pub(crate) node: u64,
}

/// The newest leader that has sent this node a heartbeat or entries, and when it last did.
#[derive(Default)]
pub(crate) struct LastHeard(Mutex<Option<Heard>>);

/// A later leader compares greater, whenever it was heard. So a deposed leader's messages don't replace its
/// successor's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Heard {
    leader: Leadership,
    at: Instant,
}

impl LastHeard {
    pub(super) fn note(&self, vote: &Vote) {
        let leader = Leadership {
            term: vote.leader_id.term,
            node: vote.leader_id.node_id,
        };

        let mut last = self.0.lock();
        let at = Instant::now();
        *last = (*last).max(Some(Heard { leader, at }));
    }

    fn get(&self) -> Option<Heard> {
        *self.0.lock()
    }
}

/// The links with a peer that make its vote count towards a majority.
#[derive(Clone, Copy)]
enum Needed {
    /// This node can dial it.
    Outbound,
    /// It can also dial this node.
    TwoWay,
}

/// Whether `nodes` include a majority of every set of voters.
pub fn is_quorum(voters: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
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
    /// The leader that this node has heard from recently; itself, if it leads and a majority has responded
    /// recently.
    pub(crate) fn live_leader(self) -> Option<Leadership> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let max_age = 2 * self.context.config.timing.election_max;

        if metrics.state == ServerState::Leader {
            let own = Leadership {
                term: metrics.current_term,
                node: metrics.id,
            };
            let age = metrics.last_quorum_acked?.into_inner().elapsed();
            return (age < max_age).then_some(own);
        }

        let Heard { leader, at } = self.context.last_heard.get()?;
        (leader.term >= metrics.current_term && at.elapsed() < max_age).then_some(leader)
    }

    /// The other members and their addresses.
    fn peers(self) -> BTreeMap<u64, String> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership().nodes();
        let others = members.filter(|(node, _)| **node != metrics.id);
        others.map(|(node, addr)| (*node, addr.0.clone())).collect()
    }

    /// Sends a request to a member. `None` if it accepts the connection and closes it without a response.
    ///
    /// Some requests make the peer query further nodes. Each such level adds a dial and a response to the
    /// `steps` of the timeout.
    async fn request(self, peer: u64, kind: u8, body: &[u8], steps: u32) -> io::Result<Option<Bytes>> {
        // A node that is joining knows no members yet, but must show that it is linked to those that ask.
        let configured = || self.context.addresses.configured().remove(&peer);
        let addr = self
            .peers()
            .remove(&peer)
            .or_else(configured)
            .ok_or(io::ErrorKind::NotFound)?;

        let request = Bytes::from([&[kind], body].concat());
        let mut frames = dial_with(self.context, peer, &addr, Lane::Control, request).await?;
        let deadline = steps * self.context.config.timing.connect;
        match within(deadline, "waiting for the response", frames.next()).await {
            Ok(frame) => wire::open(frame).map(Some).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Queries a member. `None` if it closes the connection without a response.
    pub(crate) async fn ask(self, peer: u64, query: Query) -> io::Result<Option<Report>> {
        let steps = match query {
            Query::State | Query::Unused => 1,
            Query::DialBack | Query::Majority(_) => 3,
            Query::TwoWayMajority(_) => 5,
        };
        let body = self
            .request(peer, SURVEY, &codec::encode_postcard(&query), steps)
            .await?;
        body.map(|body| postcard::from_bytes(&body).map_err(io::Error::other))
            .transpose()
    }

    /// Asks `peer` for the links of `node`. `None` if either closes the connection without a response, or if
    /// `peer` can't reach `node`.
    async fn ask_links(self, peer: u64, node: u64) -> io::Result<Option<Links>> {
        let steps = if peer == node { 5 } else { 7 };
        let body = self
            .request(peer, LINKS, &codec::encode_postcard(&node), steps)
            .await?;
        body.map_or(Ok(None), |body| {
            postcard::from_bytes(&body).map_err(io::Error::other)
        })
    }

    /// Answers a request for the links of `node`.
    pub(super) async fn answer_links(self, node: u64) -> Option<Links> {
        if node == self.context.identity.node {
            return Some(self.own_links().await);
        }
        self.ask_links(node, node).await.ok()?
    }

    /// Tests this node's links.
    pub(crate) async fn own_links(self) -> Links {
        let me = self.context.identity.node;

        // For each node with a two-way link: whether it can lead.
        let mut can_lead = BTreeMap::new();
        for (peer, report) in self.ask_all(&Query::DialBack).await {
            if let Some(report) = report.filter(|report| report.reached.contains(&me)) {
                can_lead.insert(peer, report.can_lead);
            }
        }
        can_lead.insert(me, self.can_lead());

        let fit = can_lead.iter().filter(|(_, can_lead)| **can_lead);
        Links {
            two_way: can_lead.keys().copied().collect(),
            fit: Some(fit.map(|(node, _)| *node).collect()),
            can_lead: self.can_lead(),
        }
    }

    /// The links of this node, of the members that it reaches, and of those that its neighbours reach. `None`
    /// if a member closes the connection without a response, because nobody can tell who is linked to that
    /// member.
    pub(crate) async fn nearby_links(self) -> Option<BTreeMap<u64, Links>> {
        let me = self.context.identity.node;
        let ask = |peer| async move { Some((peer, self.ask_links(peer, peer).await.ok()?)) };
        let (own, reached) = join(self.own_links(), join_all(self.peers().into_keys().map(ask))).await;

        let mut known = BTreeMap::new();
        for (peer, links) in reached.into_iter().flatten() {
            known.insert(peer, links?);
        }

        // For each fit node that this one doesn't reach, find a neighbour that can pass the question on.
        let mut relays = BTreeMap::new();
        for (&peer, links) in known.iter().filter(|(peer, _)| own.two_way.contains(peer)) {
            for &node in links.fit.iter().flatten() {
                if node != me && !known.contains_key(&node) {
                    relays.insert(node, peer);
                }
            }
        }

        let ask_through = |(node, peer)| async move {
            let links = self.ask_links(peer, node).await.ok().flatten()?;
            Some((node, links))
        };
        let relayed = join_all(relays.into_iter().map(ask_through)).await;
        known.extend(relayed.into_iter().flatten());

        known.insert(me, own);
        Some(known)
    }

    /// Queries all other members, and returns the responses of those that were reached.
    pub(crate) async fn ask_all(self, query: &Query) -> BTreeMap<u64, Option<Report>> {
        let ask = |peer| async move { Some((peer, self.ask(peer, query.clone()).await.ok()?)) };
        let responses = join_all(self.peers().into_keys().map(ask)).await;
        responses.into_iter().flatten().collect()
    }

    /// Answers a query of the node `from`.
    pub(crate) async fn answer(self, from: u64, query: Query) -> Report {
        let me = self.context.identity.node;
        let reached = match query {
            Query::State | Query::Unused => BTreeSet::from([me]),
            Query::DialBack => match self.ask(from, Query::State).await {
                Ok(_) => BTreeSet::from([me, from]),
                Err(_) => BTreeSet::from([me]),
            },
            Query::Majority(voters) => self.reach_majority(&voters, Needed::Outbound).await,
            Query::TwoWayMajority(voters) => self.reach_majority(&voters, Needed::TwoWay).await,
        };

        Report {
            can_vote: self.can_store() && self.context.stage() >= Stage::Voting,
            can_lead: self.can_lead(),
            leader: self.live_leader(),
            reached,
        }
    }

    /// This node and the peers whose votes it could get. Returns as soon as they are a majority, so that
    /// broken links cost no time.
    async fn reach_majority(self, voters: &[BTreeSet<u64>], needed: Needed) -> BTreeSet<u64> {
        let ask = |peer| async move { self.could_get_vote(peer, needed).await.then_some(peer) };
        let mut asked: FuturesUnordered<_> = self.peers().into_keys().map(ask).collect();

        let mut reached = BTreeSet::from([self.context.identity.node]);
        while !is_quorum(voters, &reached)
            && let Some(voter) = asked.next().await
        {
            reached.extend(voter);
        }
        reached
    }

    /// Whether `peer` is able to vote, and has the needed links with this node.
    async fn could_get_vote(self, peer: u64, needed: Needed) -> bool {
        let query = match needed {
            Needed::Outbound => Query::State,
            Needed::TwoWay => Query::DialBack,
        };
        let Ok(report) = self.ask(peer, query).await else {
            return false;
        };

        // A peer that sends no report has accepted the connection, but doesn't show that it can dial back.
        let me = self.context.identity.node;
        match needed {
            Needed::Outbound => report.is_none_or(|report| report.can_vote),
            Needed::TwoWay => report.is_some_and(|report| report.can_vote && report.reached.contains(&me)),
        }
    }

    /// Whether this node's disk would store a vote.
    fn can_store(self) -> bool {
        !self.context.disk_hung.load(Ordering::Relaxed)
    }

    /// Whether leadership may be handed to this node.
    fn can_lead(self) -> bool {
        self.can_store()
            && self.context.stage() >= Stage::Campaigning
            && !*self.context.withheld.borrow()
            && self.context.pacing.candidacy() == Candidacy::Full
    }
}
