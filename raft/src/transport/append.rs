//! The append lane: pipelined `AppendEntries` requests, with responses in the same order.
//!
//! A response names no request, so it always belongs to the oldest one in flight. A connection is therefore
//! reused only after a session in which every request was answered, and is closed after any other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context as Task, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use openraft::network::RPCTypes;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use parking_lot::Mutex;
use tokio::io::ReadHalf;
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep, sleep};

use super::dial::dial;
use super::frame::Frames;
use super::handshake::hello::Lane;
use super::{Context, wire};
use crate::codec;
use crate::network::BoxStream;
use crate::types::{LogId, PeerAddr, TypeConfig};

/// The maximum number of requests in flight to one peer. Two full batches fill the pipeline; small ones need
/// more.
const WINDOW: usize = 32;
/// The maximum payload bytes in flight to one peer, unless a single request is larger.
const WINDOW_BYTES: usize = 8 << 20;

type Answer = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// By peer: how often entries or a snapshot have timed out or broken off since the peer last acknowledged
/// any.
#[derive(Default)]
pub(crate) struct AppendFailures(Mutex<BTreeMap<u64, Failures>>);

/// One peer's failures in the newest term that had any.
#[derive(Default)]
struct Failures {
    term: u64,
    count: u32,
}

impl AppendFailures {
    /// Counts a failure, unless it is from an earlier term than those already counted.
    pub(super) fn add(&self, peer: u64, term: u64) {
        let mut all = self.0.lock();
        let failures = all.entry(peer).or_default();
        if term > failures.term {
            *failures = Failures { term, count: 0 };
        }
        if term == failures.term {
            failures.count = failures.count.saturating_add(1);
        }
    }

    pub(super) fn clear(&self, peer: u64) {
        self.0.lock().remove(&peer);
    }

    /// The peers with more than one failure in this term. A single one may be due to a lost connection, or to
    /// a pause of this process.
    pub(crate) fn repeated(&self, term: u64) -> BTreeSet<u64> {
        let all = self.0.lock();
        let repeated = all
            .iter()
            .filter(|(_, failures)| failures.term == term && failures.count > 1);
        repeated.map(|(peer, _)| *peer).collect()
    }
}

/// The append connection to one peer, which outlives the sessions that use it.
pub(super) struct AppendLane {
    context: Arc<Context>,
    target: u64,
    addr: PeerAddr,
    /// The timeout for the response to the oldest request, not counting its transmission.
    timeout: Duration,
    /// The connection that the next session reuses.
    idle: Option<Frames>,
}

impl AppendLane {
    pub(super) fn new(context: Arc<Context>, target: u64, addr: PeerAddr, timeout: Duration) -> Self {
        Self {
            context,
            target,
            addr,
            timeout,
            idle: None,
        }
    }
}

/// One stream of appends to a peer. Dropping it before its end closes the connection.
pub(super) struct Session<'s, S> {
    lane: &'s mut AppendLane,
    requests: S,
    requests_ended: bool,
    /// `None` until the first request makes the session dial.
    frames: Option<Frames>,
    /// The in-flight requests, oldest first.
    open: VecDeque<InFlight>,
    /// The deadline for a response to the oldest request, or for progress in writing the queued data.
    deadline: Pin<Box<Sleep>>,
    /// Whether an error or a rejection was returned, after which no response follows.
    ended: bool,
}

/// An in-flight request.
struct InFlight {
    /// The payload size, in bytes.
    bytes: usize,
    /// The peer's last matching log id once it accepts the request.
    end: Option<LogId>,
    /// The leader's term, if the request has entries.
    entries_term: Option<u64>,
}

/// The result of polling a session.
enum Event {
    Response(AppendResult<TypeConfig>),
    /// All requests were answered and no more will come.
    Done,
}

enum SessionError {
    TimedOut,
    /// The peer lags beyond the log's retention limit. With no request in flight, openraft purges the log and
    /// sends a snapshot.
    Behind,
    Io(io::Error),
}

impl From<io::Error> for SessionError {
    fn from(error: io::Error) -> Self {
        SessionError::Io(error)
    }
}

impl<'s, S> Session<'s, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    pub(super) fn new(lane: &'s mut AppendLane, requests: S) -> Self {
        let frames = lane.idle.take();
        let deadline = Box::pin(sleep(lane.timeout));
        Session {
            lane,
            requests,
            requests_ended: false,
            frames,
            open: VecDeque::new(),
            deadline,
            ended: false,
        }
    }

    /// Returns the next response, and the session for receiving further ones.
    pub(super) async fn next(mut self) -> Option<(Answer, Self)> {
        if self.ended {
            return None;
        }

        if self.frames.is_none() {
            let first = self.requests.next().await?;
            if let Err(error) = self.connect_and_send(&first).await {
                self.ended = true;
                return Some((Err(error), self));
            }
        }

        match poll_fn(|cx| self.poll(cx)).await {
            Ok(Event::Done) => {
                self.lane.idle = self.frames.take();
                None
            }
            Ok(Event::Response(answer)) => {
                // The follower closes the connection after it rejects an append, so the session ends.
                self.ended = answer.is_err();
                Some((Ok(answer), self))
            }
            Err(error) => {
                let error = self.fail(error);
                Some((Err(error), self))
            }
        }
    }

    async fn connect_and_send(
        &mut self,
        first: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), RPCError<TypeConfig>> {
        let context = &self.lane.context;
        let target = self.lane.target;
        let unsent = context.unsent(target, Lane::Append, || wire::encode_append(first));

        let dialled = dial(context, target, &self.lane.addr.0, Lane::Append).await;
        let frames = dialled.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))?;
        unsent.connected();
        self.frames = Some(frames);

        self.send(first)
            .map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }

    /// Ends the session, and returns the error for openraft.
    fn fail(&mut self, error: SessionError) -> RPCError<TypeConfig> {
        self.ended = true;

        match error {
            SessionError::TimedOut => {
                self.count_failure();
                RPCError::Timeout(Timeout {
                    action: RPCTypes::AppendEntries,
                    id: self.lane.context.identity.node,
                    target: self.lane.target,
                    timeout: self.lane.timeout,
                })
            }
            SessionError::Behind => {
                let behind = io::Error::other("the peer is too far behind to catch up from the log");
                RPCError::Network(NetworkError::new(&behind))
            }
            SessionError::Io(error) => {
                self.count_failure();
                RPCError::Network(NetworkError::new(&error))
            }
        }
    }

    /// Counts a failed connection, if entries were in flight on it.
    fn count_failure(&self) {
        if let Some(term) = self.open.iter().find_map(|open| open.entries_term) {
            self.lane.context.append_failures.add(self.lane.target, term);
        }
    }

    fn send(&mut self, request: &AppendEntriesRequest<TypeConfig>) -> io::Result<()> {
        let Some(frames) = &mut self.frames else {
            return Err(io::ErrorKind::NotConnected.into());
        };

        let forged = self.lane.context.forge_entries(self.lane.target, request);
        frames.queue(wire::encode_append(forged.as_ref().unwrap_or(request)))?;

        let bytes = request.entries.iter().map(codec::entry_bytes).sum();
        let end = request.last_log_id();
        let entries_term = (!request.entries.is_empty()).then_some(request.vote.leader_id.term);
        self.open.push_back(InFlight {
            bytes,
            end,
            entries_term,
        });
        debug_assert!(
            self.open.len() <= WINDOW,
            "a request is sent only if the window has room"
        );

        // The deadline is that of the oldest request, so later ones don't extend it.
        if self.open.len() == 1 {
            self.restart_deadline();
        }
        Ok(())
    }

    fn restart_deadline(&mut self) {
        let timing = &self.lane.context.config.timing;
        // Allow for the transfer time too: the whole request may still be in the buffers of the kernel or a
        // proxy.
        let transfer = timing.transfer(self.open.front().map_or(0, |oldest| oldest.bytes));
        self.deadline
            .as_mut()
            .reset(Instant::now() + self.lane.timeout + transfer);
    }

    /// Whether the peer is being sent entries that should be purged. (A heartbeat has none.)
    fn is_left_behind(&self) -> bool {
        let floor = self.lane.context.floor.load(Ordering::Relaxed);
        let oldest = self.open.front().filter(|open| open.bytes > 0);
        oldest.is_some_and(|open| open.end.is_some_and(|end| end.index() < floor))
    }

    fn has_room(&self) -> bool {
        let bytes: usize = self.open.iter().map(|open| open.bytes).sum();
        self.open.len() < WINDOW && bytes < WINDOW_BYTES
    }

    /// Sends what the window allows, and waits for the next response.
    fn poll(&mut self, cx: &mut Task<'_>) -> Poll<Result<Event, SessionError>> {
        // Look for a blocked write before queueing more, which would always leave something to write.
        let blocked = self.frames.as_ref().filter(|frames| !frames.is_flushed());
        let blocked_at = blocked.map(Frames::written);
        self.queue_requests(cx)?;

        let Some(frames) = &mut self.frames else {
            return Poll::Ready(Err(io::Error::from(io::ErrorKind::NotConnected).into()));
        };
        if let Poll::Ready(Err(error)) = frames.poll_flush(cx) {
            return Poll::Ready(Err(error.into()));
        }
        if self.requests_ended && self.open.is_empty() && frames.is_flushed() {
            return Poll::Ready(Ok(Event::Done));
        }

        // A large request on a slow link may outlast the timeout, so progress extends it. Only a previously
        // blocked write counts as progress, because the kernel buffers the others even if the peer is dead.
        let has_progressed = blocked_at.is_some_and(|at| frames.written() > at);
        if has_progressed {
            self.restart_deadline();
        }

        // Read before checking the deadline, so that a response that has arrived counts even if this task
        // runs late.
        if let Some(Poll::Ready(frame)) = self.frames.as_mut().map(|frames| frames.poll_next(cx)) {
            let frame = frame?.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
            let answer = self.accept_response(frame)?;
            return Poll::Ready(Ok(Event::Response(answer)));
        }

        if self.is_left_behind() {
            return Poll::Ready(Err(SessionError::Behind));
        }
        if !self.open.is_empty() && self.deadline.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(SessionError::TimedOut));
        }
        Poll::Pending
    }

    /// Takes the requests that openraft has ready, as far as the window has room.
    fn queue_requests(&mut self, cx: &mut Task<'_>) -> io::Result<()> {
        while !self.requests_ended && self.has_room() {
            match self.requests.poll_next_unpin(cx) {
                Poll::Ready(Some(request)) => self.send(&request)?,
                Poll::Ready(None) => self.requests_ended = true,
                Poll::Pending => break,
            }
        }
        Ok(())
    }

    /// Completes the oldest request with this response.
    fn accept_response(&mut self, frame: Bytes) -> io::Result<AppendResult<TypeConfig>> {
        let Some(answered) = self.open.pop_front() else {
            return Err(io::Error::other("unexpected response: no request is outstanding"));
        };

        // A response to a heartbeat doesn't show that entries get through.
        if answered.entries_term.is_some() {
            self.lane.context.append_failures.clear(self.lane.target);
        }
        self.restart_deadline();

        wire::decode_append_answer(frame).map_err(io::Error::other)
    }
}

/// Serves appends until the leader closes, or openraft ends the stream because it refused one.
///
/// openraft reads the requests from the connection in its own task, which bounds the number in flight; this
/// task only writes responses. An intermediate task would cost one more wake-up per record.
///
/// # Errors
/// Returns the error that broke the connection.
pub(super) async fn serve<A, F>(frames: Frames, append: F) -> io::Result<()>
where
    F: FnOnce(Requests) -> A,
    A: Stream<Item = io::Result<AppendResult<TypeConfig>>> + Send,
{
    let (reading, mut writing) = frames.split();
    let (ended, mut end) = oneshot::channel();
    let requests = Requests {
        frames: reading,
        ended: Some(ended),
    };

    let mut answers = std::pin::pin!(append(requests));
    let mut is_finished = false;

    poll_fn(move |cx| {
        while !is_finished && let Poll::Ready(answer) = answers.as_mut().poll_next(cx) {
            match answer {
                Some(answer) => {
                    let answer = answer?;
                    is_finished = answer.is_err();
                    writing.queue([wire::encode_append_answer(&answer)])?;
                }
                None => is_finished = true,
            }
        }

        let flushed = writing.poll_flush(cx)?;
        if is_finished {
            // Close the write half after the last response. The leader then closes too, which ends the read
            // half.
            std::task::ready!(flushed);
            return writing.poll_shutdown(cx);
        }

        // If the leader has closed the connection, stop without sending the outstanding responses.
        Pin::new(&mut end).poll(cx).map(|end| end.unwrap_or(Ok(())))
    })
    .await
}

/// The requests of one connection, as a stream for openraft.
pub(super) struct Requests {
    frames: Frames<ReadHalf<BoxStream>>,
    /// Reports why the stream ended.
    ended: Option<oneshot::Sender<io::Result<()>>>,
}

impl Stream for Requests {
    type Item = AppendEntriesRequest<TypeConfig>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Task<'_>) -> Poll<Option<Self::Item>> {
        let Requests { frames, ended } = &mut *self;
        let end = match std::task::ready!(frames.poll_next(cx)) {
            Ok(Some(frame)) => match wire::decode_append(frame) {
                Ok(request) => return Poll::Ready(Some(request)),
                Err(malformed) => Err(io::Error::other(malformed)),
            },
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        };

        if let Some(ended) = ended.take() {
            // Sending fails only if the task that writes the responses has already ended.
            let _ = ended.send(end);
        }
        Poll::Ready(None)
    }
}
