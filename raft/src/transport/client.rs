//! Implements openraft's network traits: the client side of appends, votes, leadership transfers and
//! snapshots.
//!
//! openraft knows nothing of quarantines, delayed campaigns or withheld snapshots. They are enforced here, by
//! failing its request as if the peer were unreachable.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::time::Instant;

use super::append::{AppendLane, Session};
use super::dial::dial_with;
use super::frame::Frames;
use super::handshake::hello::Lane;
use super::leader_failure::BROKEN;
use super::unelectable::UnelectableGuard;
use super::{Cause, Context, Stage, snapshot, wire, within};
use crate::applier::SnapshotData;
use crate::codec;
use crate::log_store::LogStore;
use crate::status::Status;
use crate::types::{Entry, PeerAddr, Snapshot, TypeConfig, Vote};

/// Request kinds of the control lane.
pub(super) const VOTE: u8 = 1;
pub(super) const PRE_VOTE: u8 = 2;
pub(super) const TRANSFER: u8 = 3;

/// How long the log after a sent snapshot is retained. By then openraft is replicating it and retains it
/// itself.
const LOG_RETENTION: Duration = Duration::from_secs(1);

type RpcError = RPCError<TypeConfig>;

/// The TLS connections of recent pre-votes. The vote reuses them, so an election takes no more round trips
/// than in plain text.
#[derive(Default)]
pub(crate) struct PreVoteConnections(Mutex<BTreeMap<u64, KeptConnection>>);

struct KeptConnection {
    usable_until: Instant,
    frames: Frames,
}

impl PreVoteConnections {
    fn keep(&self, peer: u64, frames: Frames, usable_until: Instant) {
        self.0
            .lock()
            .insert(peer, KeptConnection { usable_until, frames });
    }

    fn take(&self, peer: u64) -> Option<Frames> {
        let kept = self.0.lock().remove(&peer)?;
        (Instant::now() < kept.usable_until).then_some(kept.frames)
    }
}

/// Creates a [`PeerClient`] for each of openraft's tasks.
pub(crate) struct ClientFactory {
    pub(crate) context: Arc<Context>,
    pub(crate) log: LogStore,
    pub(crate) status: watch::Receiver<Status>,
}

impl RaftNetworkFactory<TypeConfig> for ClientFactory {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, addr: &PeerAddr) -> PeerClient {
        let founding = self.log.founding_entry().await;
        PeerClient {
            founding,
            ..self.client(target, addr, self.context.config.timing.append)
        }
    }

    /// openraft sends no heartbeat while one is in flight, so a silent connection must be replaced well
    /// before the election timeout.
    async fn new_heartbeat_client(&mut self, target: u64, addr: &PeerAddr) -> PeerClient {
        self.client(target, addr, 2 * self.context.config.timing.heartbeat)
    }
}

impl ClientFactory {
    fn client(&self, target: u64, addr: &PeerAddr, append_timeout: Duration) -> PeerClient {
        let appends = AppendLane::new(Arc::clone(&self.context), target, addr.clone(), append_timeout);
        let unelectable = UnelectableGuard {
            context: Arc::clone(&self.context),
            log: self.log.clone(),
            status: self.status.clone(),
            peer: target,
        };

        PeerClient {
            context: Arc::clone(&self.context),
            log: self.log.clone(),
            target,
            addr: addr.clone(),
            appends: Mutex::new(appends),
            founding: None,
            unelectable,
        }
    }
}

/// The client of one peer for one openraft task. Appends reuse a connection; votes, transfers and snapshots
/// are rare and open a new one.
pub(crate) struct PeerClient {
    context: Arc<Context>,
    log: LogStore,
    target: u64,
    addr: PeerAddr,
    /// The connection of the append lane. (The lock is never contended: it lets openraft share what only one
    /// task uses.)
    appends: Mutex<AppendLane>,
    /// Entry 0, on a group's first leader; see [`with_founding_entry`].
    founding: Option<Entry>,
    unelectable: UnelectableGuard,
}

impl PeerClient {
    /// Sends one request on the control lane and returns the response.
    async fn control<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: u8,
        request: &Q,
        option: &RPCOption,
    ) -> Result<A, RpcError> {
        if self.context.stage() < Stage::Campaigning {
            return Err(RPCError::Unreachable(Unreachable::from_string(
                "this node is in quarantine",
            )));
        }

        let mut body = BytesMut::new();
        body.put_u8(kind);
        body.put_slice(&codec::encode_postcard(request));

        // openraft leaves it to the transport to enforce this timeout.
        let deadline = option.hard_ttl();
        let mut frames = within(deadline, "dialing", self.send_control(body.freeze()))
            .await
            .map_err(|e| RPCError::Unreachable(Unreachable::new(&e)))?;

        // A voter syncs its vote before it responds, as it does an entry. openraft counts a late vote while
        // its election is running.
        let deadline = match kind {
            VOTE => deadline.max(self.context.config.timing.append),
            _ => deadline,
        };
        let answer = within(deadline, "waiting for the response", frames.next())
            .await
            .map_err(|error| self.no_response(&error, deadline))?;

        if kind == PRE_VOTE && frames.peer_key.is_some() {
            // Keep the TLS connection for the vote that follows, but only for half as long as the peer keeps
            // it open.
            let until = Instant::now() + self.context.config.timing.connect / 2;
            self.context.pre_voted.keep(self.target, frames, until);
        }

        let content =
            wire::open(answer).map_err(|why| RPCError::Unreachable(Unreachable::from_string(why)))?;
        postcard::from_bytes(&content).map_err(|e| RPCError::Network(NetworkError::new(&e)))
    }

    /// Sends a request on the connection of a recent pre-vote, or else on a new one. Returns that connection.
    async fn send_control(&self, body: Bytes) -> io::Result<Frames> {
        let Some(mut frames) = self.context.pre_voted.take(self.target) else {
            return dial_with(&self.context, self.target, &self.addr.0, Lane::Control, body).await;
        };

        frames.queue([body])?;
        frames.flush().await?;
        Ok(frames)
    }

    /// The error for a control request that was sent, but got no response within `deadline`.
    fn no_response(&self, error: &io::Error, deadline: Duration) -> RpcError {
        if error.kind() != io::ErrorKind::TimedOut {
            return RPCError::Network(NetworkError::new(error));
        }

        RPCError::Timeout(Timeout {
            action: RPCTypes::Vote,
            id: self.context.identity.node,
            target: self.target,
            timeout: deadline,
        })
    }
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let requests = Box::pin(stream::once(std::future::ready(request)));
        let mut answers = RaftNetworkV2::stream_append(self, requests, option).await?;
        match answers.next().await {
            Some(answer) => answer,
            None => Err(RPCError::Network(NetworkError::from_string("no answer"))),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let founding = self.founding.clone();
        let requests = requests.map(move |request| with_founding_entry(request, founding.as_ref()));

        let unelectable = self.unelectable.clone();
        let requests = Box::pin(requests.then(move |request| unelectable.clone().hold(request)));

        let session = Session::new(self.appends.get_mut(), requests);
        let answers: BoxStream<'s, _> = Box::pin(stream::unfold(session, Session::next));
        Box::pin(std::future::ready(Ok(answers)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let _open = self.context.pacing.open_request();
        let request = self.unelectable.level_founding_entry(request);
        self.control(VOTE, &wire::VoteRequest::from(request), &option)
            .await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.context.election_cause.note(Cause::Silent);
        if self.context.pacing.is_held() || self.context.is_election_open(&self.log) {
            let why = "this node delays its campaign";
            return Err(RPCError::Unreachable(Unreachable::from_string(why)));
        }

        let request = self.unelectable.level_founding_entry(request);
        self.control(PRE_VOTE, &wire::VoteRequest::from(request), &option)
            .await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        self.control(TRANSFER, &request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let SnapshotData::Stored(file) = snapshot.snapshot else {
            return Err(StreamingError::Network(NetworkError::from_string(
                "the snapshot is not stored yet",
            )));
        };

        let covered = snapshot.meta.last_log_id.map_or(0, |last| last.index());
        let term = vote.leader_id.term;
        let failures = &self.context.append_failures;
        let _retained = RetainedLog::after(covered, &self.context);

        let mut withheld = self.context.withheld.subscribe();
        tokio::select! {
            biased;
            _ = withheld.wait_for(|withheld| *withheld) => {
                let why = "this node withholds its snapshots";
                Err(StreamingError::Unreachable(Unreachable::from_string(why)))
            }
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = snapshot::send(&self.context, self.target, &self.addr.0, vote, snapshot.meta, file) => {
                match &sent {
                    Ok(_) => failures.clear(self.target),
                    Err(error) if is_lost_in_transit(error) => failures.add(self.target, term),
                    Err(_) => {}
                }
                sent.map(SnapshotResponse::new)
                    .map_err(|e| StreamingError::Unreachable(Unreachable::new(&e)))
            }
        }
    }
}

/// Whether a transfer has timed out or broken off, as opposed to being rejected by its receiver.
fn is_lost_in_transit(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::TimedOut || BROKEN.contains(&error.kind())
}

/// Extends a request that begins right after entry 0 to include that entry.
///
/// Each founder writes entry 0 under its own id, so the first leader's conflicts with the others'. They would
/// delete theirs, and know no members until the next request. If the leader failed in between, none of them
/// could campaign.
fn with_founding_entry(
    mut request: AppendEntriesRequest<TypeConfig>,
    founding: Option<&Entry>,
) -> AppendEntriesRequest<TypeConfig> {
    if let Some(entry) = founding.filter(|entry| request.prev_log_id == Some(entry.log_id)) {
        request.prev_log_id = None;
        request.entries.insert(0, entry.clone());
    }
    request
}

/// Retains the log after a snapshot that is being sent. It is a guard because openraft may drop the transfer
/// at any point.
struct RetainedLog<'a> {
    /// The last index of the snapshot.
    covered: u64,
    context: &'a Arc<Context>,
}

impl<'a> RetainedLog<'a> {
    fn after(covered: u64, context: &'a Arc<Context>) -> Self {
        context.sending.send_modify(|sending| sending.push(covered));
        RetainedLog { covered, context }
    }
}

impl Drop for RetainedLog<'_> {
    fn drop(&mut self) {
        // No task can be spawned once the runtime is gone.
        if tokio::runtime::Handle::try_current().is_err() {
            return;
        }

        let covered = self.covered;
        let context = Arc::clone(self.context);
        self.context.seeds.spawn(async move {
            tokio::time::sleep(LOG_RETENTION).await;
            context.sending.send_modify(|sending| {
                if let Some(at) = sending.iter().position(|index| *index == covered) {
                    sending.swap_remove(at);
                }
            });
        });
    }
}

/// Splits a request on the control lane into its kind and body.
pub(super) fn split_control(frame: &Bytes) -> Option<(u8, Bytes)> {
    frame.first().map(|kind| (*kind, frame.slice(1..)))
}
