//! The append lane: pipelined `AppendEntries` requests, with responses in the same order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context as Task, Poll};
use std::time::Duration;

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

/// The maximum number of requests in flight to one peer. Two full batches fill the pipeline; small ones need more.
const WINDOW: usize = 32;
/// The maximum payload bytes in flight to one peer, unless a single request is larger.
const WINDOW_BYTES: usize = 8 << 20;

type Answer = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// By peer: a term, and how often entries or a snapshot have timed out or broken off in it since the peer last acknowledged any.
#[derive(Default)]
pub(crate) struct AppendFailures(Mutex<BTreeMap<u64, (u64, u32)>>);

impl AppendFailures {
    pub(super) fn add(&self, peer: u64, term: u64) {
        let mut all = self.0.lock();
        let known = all.entry(peer).or_default();
        *known = (*known).max((term, 0));
        if known.0 == term {
            known.1 = known.1.saturating_add(1);
        }
    }

    pub(super) fn clear(&self, peer: u64) {
        self.0.lock().remove(&peer);
    }

    /// The peers with more than one failure in this term. A single one may be due to a lost connection, or to a pause of this process.
    pub(crate) fn repeated(&self, term: u64) -> BTreeSet<u64> {
        let all = self.0.lock();
        let repeated = all.iter().filter(|(_, (of, count))| *of == term && *count > 1);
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
    frames: Option<Frames>,
    /// The in-flight requests.
    open: VecDeque<InFlight>,
    /// The deadline for a response to the oldest request, or for progress in writing the queued data.
    deadline: Pin<Box<Sleep>>,
    ended: bool,
}

/// An in-flight request.
struct InFlight {
    /// The payload size, in bytes.
    bytes: usize,
    /// The peer's last matching log id once it accepts the request.
    end: Option<LogId>,
    /// The leader's term, if the request has entries.
    entries_in: Option<u64>,
}

/// The result of polling a session.
enum Event {
    Response(AppendResult<TypeConfig>),
    /// All requests were answered and no more will come.
    Done,
}

enum SessionError {
    TimedOut,
    /// The peer lags beyond the log's retention limit. With no request in flight, openraft purges the log and sends a snapshot.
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
            match dial(
                &self.lane.context,
                self.lane.target,
                &self.lane.addr.0,
                Lane::Append,
            )
            .await
            {
                Ok(frames) => self.frames = Some(frames),
                Err(error) => {
                    self.ended = true;
                    return Some((Err(RPCError::Unreachable(Unreachable::new(&error))), self));
                }
            }
            if let Err(error) = self.send(&first) {
                self.ended = true;
                return Some((Err(RPCError::Network(NetworkError::new(&error))), self));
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
            Err(SessionError::TimedOut) => {
                self.ended = true;
                self.count_failure();
                let timeout = Timeout {
                    action: RPCTypes::AppendEntries,
                    id: self.lane.context.identity.node,
                    target: self.lane.target,
                    timeout: self.lane.timeout,
                };
                Some((Err(RPCError::Timeout(timeout)), self))
            }
            Err(SessionError::Behind) => {
                self.ended = true;
                let behind = io::Error::other("the peer is too far behind to catch up from the log");
                Some((Err(RPCError::Network(NetworkError::new(&behind))), self))
            }
            Err(SessionError::Io(error)) => {
                self.ended = true;
                self.count_failure();
                Some((Err(RPCError::Network(NetworkError::new(&error))), self))
            }
        }
    }

    /// Counts a failed connection, if entries were in flight on it.
    fn count_failure(&self) {
        if let Some(term) = self.open.iter().find_map(|open| open.entries_in) {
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
        let entries_in = (!request.entries.is_empty()).then_some(request.vote.leader_id.term);
        self.open.push_back(InFlight {
            bytes,
            end,
            entries_in,
        });
        if self.open.len() == 1 {
            self.restart_deadline();
        }
        Ok(())
    }

    fn restart_deadline(&mut self) {
        let timing = &self.lane.context.config.timing;
        // Allow for the transfer time too: the whole request may still be in the buffers of the kernel or a proxy.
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

    fn poll(&mut self, cx: &mut Task<'_>) -> Poll<Result<Event, SessionError>> {
        let stuck = self.frames.as_ref().filter(|frames| !frames.is_flushed());
        let stuck_at = stuck.map(Frames::written);
        while !self.requests_ended && self.has_room() {
            match self.requests.poll_next_unpin(cx) {
                Poll::Ready(Some(request)) => self.send(&request)?,
                Poll::Ready(None) => self.requests_ended = true,
                Poll::Pending => break,
            }
        }
        let Some(frames) = &mut self.frames else {
            return Poll::Ready(Err(io::Error::from(io::ErrorKind::NotConnected).into()));
        };
        if let Poll::Ready(Err(error)) = frames.poll_flush(cx) {
            return Poll::Ready(Err(error.into()));
        }
        let has_progressed = stuck_at.is_some_and(|at| frames.written() > at);
        if self.requests_ended && self.open.is_empty() && frames.is_flushed() {
            return Poll::Ready(Ok(Event::Done));
        }
        if has_progressed {
            // A large request on a slow link may outlast the timeout, so progress extends it. Only a previously blocked write counts as
            // progress, because the kernel buffers the others even if the peer is dead.
            self.restart_deadline();
        }
        if let Some(Poll::Ready(frame)) = self.frames.as_mut().map(|frames| frames.poll_next(cx)) {
            let frame = frame?.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
            let Some(answered) = self.open.pop_front() else {
                return Poll::Ready(Err(io::Error::other(
                    "unexpected response: no request is outstanding",
                )
                .into()));
            };
            if answered.entries_in.is_some() {
                self.lane.context.append_failures.clear(self.lane.target);
            }
            self.restart_deadline();
            let answer = wire::decode_append_answer(frame).map_err(io::Error::other)?;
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
}

/// Serves appends until the leader closes, or openraft ends the stream because it refused one.
///
/// openraft reads the requests from the connection in its own task, which bounds the number in flight; this task only writes
/// responses. An intermediate task would cost one more wake-up per record.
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
    let mut last = false;
    poll_fn(move |cx| {
        while !last && let Poll::Ready(answer) = answers.as_mut().poll_next(cx) {
            match answer {
                Some(answer) => {
                    let answer = answer?;
                    last = answer.is_err();
                    writing.queue([wire::encode_append_answer(&answer)])?;
                }
                None => last = true,
            }
        }
        let flushed = writing.poll_flush(cx)?;
        if last {
            // Close the write half after the last response. The leader then closes too, which ends the read half.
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
