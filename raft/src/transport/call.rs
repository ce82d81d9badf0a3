//! The call lane: concurrent requests on one connection, numbered from 1.
//!
//! A slow response looks the same as a connection that was silently dropped (by a restarted firewall, for
//! example). So the server sends a keep-alive, an empty response with number 0, every half second while it is
//! receiving or handling a request. A response that is being transmitted counts as a sign of life too.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context as Task, Poll};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures::StreamExt;
use futures::future::select;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::Context;
use super::dial::dial;
use super::frame::Frames;
use super::handshake::hello::Lane;
use crate::codec::Reader;
use crate::error::CallError;
use crate::service::Service;

/// The number of queued or outstanding requests per peer at which callers must wait.
const WINDOW: usize = 1024;
/// The interval between checks for requests that will get no response.
const REVIEW: Duration = Duration::from_millis(250);

/// The interval between keep-alives while a request is being received or handled.
const KEEP_ALIVE: Duration = Duration::from_millis(500);
/// The number of the response that is a keep-alive. No request has it.
pub(super) const KEEP_ALIVE_NUMBER: u64 = 0;
/// The bytes of a frame that a request or response must leave free for its number and framing.
const OVERHEAD_BYTES: usize = 64;
/// The minimum time without incoming data after which a connection with outstanding requests is closed.
const SILENCE: Duration = Duration::from_secs(2);
/// The size in bytes above which requests use a second connection, so that they don't delay probes and reads
/// on a slow link.
const BULK_BYTES: usize = 64 << 10;
/// If the second connection couldn't be dialled, it is tried again after this long without a large request.
const DIVERSION_IDLE: Duration = Duration::from_secs(10);

/// Sends requests to peers. Clones share their connections.
#[derive(Clone)]
pub(crate) struct CallClient {
    context: Arc<Context>,
    connections: Arc<Mutex<Connections>>,
}

/// The queue of each connection's task.
type Connections = BTreeMap<ConnectionKey, mpsc::Sender<Request>>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionKey {
    peer: u64,
    addr: String,
    size: RequestSize,
}

/// Which of the two connections to a peer a request uses; see [`BULK_BYTES`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RequestSize {
    Small,
    Bulk,
}

impl RequestSize {
    fn of(body: &Bytes) -> RequestSize {
        if body.len() > BULK_BYTES {
            RequestSize::Bulk
        } else {
            RequestSize::Small
        }
    }
}

struct Request {
    body: Bytes,
    deadline: Instant,
    answer: oneshot::Sender<io::Result<Bytes>>,
}

impl CallClient {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        CallClient {
            context,
            connections: Arc::default(),
        }
    }

    /// Sends a request to the peer at an address.
    pub(crate) async fn call(
        &self,
        peer: u64,
        addr: &str,
        request: Bytes,
        within: Duration,
    ) -> Result<Bytes, CallError> {
        if request.len() + OVERHEAD_BYTES > self.context.max_frame() {
            return Err(CallError::TooLarge(request.len()));
        }

        let (answer, answered) = oneshot::channel();
        let request = Request {
            body: request,
            deadline: Instant::now() + within,
            answer,
        };
        let connection = self.connection(peer, addr, RequestSize::of(&request.body));

        let asking = async {
            if connection.send(request).await.is_err() {
                return Err(io::Error::from(io::ErrorKind::ConnectionReset));
            }
            answered
                .await
                .unwrap_or_else(|_| Err(io::ErrorKind::ConnectionReset.into()))
        };

        match timeout(within, asking).await {
            Err(_) => Err(CallError::Deadline(peer)),
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(_)) if self.context.seeds.is_stopped() => Err(CallError::Stopped),
            Ok(Err(error)) => Err(CallError::Unreachable {
                peer,
                message: error.to_string(),
            }),
        }
    }

    /// Returns the connection to a peer, replacing it if it has closed.
    fn connection(&self, peer: u64, addr: &str, size: RequestSize) -> mpsc::Sender<Request> {
        let mut connections = self.connections.lock();
        let key_for = |size| ConnectionKey {
            peer,
            addr: addr.to_owned(),
            size,
        };
        let key = key_for(size);
        if let Some(connection) = connections.get(&key)
            && !connection.is_closed()
        {
            return connection.clone();
        }

        let fallback = match size {
            RequestSize::Bulk => connections.get(&key_for(RequestSize::Small)).cloned(),
            RequestSize::Small => None,
        };

        let (tx, rx) = mpsc::channel(WINDOW);
        let context = Arc::clone(&self.context);
        let addr = addr.to_owned();
        self.context.seeds.spawn_for_peer(Box::pin(async move {
            run_connection(&context, peer, &addr, rx, fallback).await
        }));
        connections.insert(key, tx.clone());
        tx
    }
}

/// Runs one connection until it breaks. All pending callers then get an error, and the next caller
/// reconnects.
///
/// A router that has lost a port forwarding keeps established connections. So if the dial fails, `fallback`
/// carries the requests.
async fn run_connection(
    context: &Context,
    peer: u64,
    addr: &str,
    mut requests: mpsc::Receiver<Request>,
    fallback: Option<mpsc::Sender<Request>>,
) {
    let mut open = InFlight::new();
    let silence = SILENCE.max(context.config.timing.append);
    let ended = match dial(context, peer, addr, Lane::Call).await {
        Ok(frames) => ask_all(frames, &mut requests, &mut open, silence).await,
        Err(error) => {
            if let Some(fallback) = fallback {
                divert(&mut requests, &fallback).await;
            }
            Err(error)
        }
    };
    let Err(error) = ended else { return };

    // Close the queue before draining it, so that no request can arrive after the last one was answered.
    requests.close();
    let queued = Vec::from_iter(std::iter::from_fn(|| requests.try_recv().ok()));
    for request in &queued {
        let frame = || numbered(0, request.body.clone()).into();
        drop(context.unsent(peer, Lane::Call, frame));
    }

    for request in open.into_values().map(|sent| sent.request).chain(queued) {
        // Sending fails only if the caller has already timed out.
        let _ = request
            .answer
            .send(Err(io::Error::new(error.kind(), error.to_string())));
    }
}

/// Passes requests on to another connection, until that one ends or none has come for [`DIVERSION_IDLE`].
async fn divert(requests: &mut mpsc::Receiver<Request>, to: &mpsc::Sender<Request>) {
    let diverting = async {
        while let Ok(Some(request)) = timeout(DIVERSION_IDLE, requests.recv()).await {
            let _ = to.send(request).await;
        }
    };
    select(pin!(to.closed()), pin!(diverting)).await;
}

/// The requests that await a response, by their numbers.
type InFlight = BTreeMap<u64, SentRequest>;

struct SentRequest {
    /// The request, without its body.
    request: Request,
    sent_at: Instant,
}

impl SentRequest {
    /// Whether this request shows that the connection is dead: nothing has arrived for `silence` while it was
    /// waiting, or nothing at all between its sending and its deadline.
    fn shows_dead_connection(&self, last_heard: Instant, silence: Duration, now: Instant) -> bool {
        // A request that used up its time while connecting still gets a quarter of `silence`.
        let is_overdue = self.request.deadline.max(self.sent_at + silence / 4) <= now;
        let is_unheard = self.sent_at >= last_heard;
        (is_overdue && is_unheard) || last_heard.max(self.sent_at) + silence <= now
    }
}

/// Sends requests and delivers their responses, until the queue is closed or the connection fails. The
/// requests that are unanswered by then remain in `open`.
async fn ask_all(
    mut frames: Frames,
    requests: &mut mpsc::Receiver<Request>,
    open: &mut InFlight,
    silence: Duration,
) -> io::Result<()> {
    let last_heard = Instant::now();
    let next_review = pin!(sleep(REVIEW));
    let mut caller = Caller {
        frames: &mut frames,
        requests,
        open,
        silence,
        last_number: 0,
        last_heard,
        partial_bytes: 0,
        next_review,
    };
    poll_fn(|cx| caller.poll(cx)).await
}

/// The client's side of one connection.
struct Caller<'a> {
    frames: &'a mut Frames,
    requests: &'a mut mpsc::Receiver<Request>,
    open: &'a mut InFlight,
    silence: Duration,
    /// The number of the newest request.
    last_number: u64,
    /// When the last bytes arrived.
    last_heard: Instant,
    /// How much of an incomplete response had arrived by then.
    partial_bytes: usize,
    next_review: Pin<&'a mut Sleep>,
}

impl Caller<'_> {
    fn poll(&mut self, cx: &mut Task<'_>) -> Poll<io::Result<()>> {
        loop {
            if self.poll_queue_requests(cx)?.is_ready() {
                return Poll::Ready(Ok(()));
            }
            if let Poll::Ready(Err(error)) = self.frames.poll_flush(cx) {
                return Poll::Ready(Err(error));
            }
            let was_full = self.is_window_full();

            // Read before the review, so that a pause of this process isn't taken for the peer's silence.
            self.deliver_responses(cx)?;
            self.review_if_due(cx)?;

            // If the window was full, `requests` has no waker registered. So loop again if a slot has become
            // free.
            if !was_full || self.is_window_full() {
                return Poll::Pending;
            }
        }
    }

    fn is_window_full(&self) -> bool {
        debug_assert!(self.open.len() <= WINDOW, "only a free slot admits a request");
        self.open.len() >= WINDOW
    }

    /// Queues the waiting requests for sending, as far as the window allows. Ready once no more can come.
    fn poll_queue_requests(&mut self, cx: &mut Task<'_>) -> Poll<io::Result<()>> {
        while !self.is_window_full() {
            let Some(mut request) = std::task::ready!(self.requests.poll_recv(cx)) else {
                return Poll::Ready(Ok(()));
            };

            self.last_number += 1;
            let body = std::mem::take(&mut request.body);
            self.frames.queue(numbered(self.last_number, body))?;

            // Reviews pause while no request is open.
            if self.open.is_empty() {
                self.next_review.as_mut().reset(Instant::now() + REVIEW);
            }
            let sent_at = Instant::now();
            self.open
                .insert(self.last_number, SentRequest { request, sent_at });
        }
        Poll::Pending
    }

    /// Hands the responses that have arrived to their callers, and notes any sign of life.
    fn deliver_responses(&mut self, cx: &mut Task<'_>) -> io::Result<()> {
        while let Poll::Ready(frame) = self.frames.poll_next(cx) {
            let Some(frame) = frame? else {
                return Err(io::ErrorKind::UnexpectedEof.into());
            };
            self.last_heard = Instant::now();

            // A keep-alive matches no request, and neither does the response to one that a review has
            // dropped.
            let mut reader = Reader::new(frame);
            let number = reader.u64("number").map_err(io::Error::other)?;
            if let Some(sent) = self.open.remove(&number) {
                let _ = sent.request.answer.send(Ok(reader.rest()));
            }
        }

        if self.frames.partial() != self.partial_bytes {
            self.last_heard = Instant::now();
            self.partial_bytes = self.frames.partial();
        }
        Ok(())
    }

    /// Fails if the connection is dead, and otherwise drops the requests whose callers have given up.
    fn review_if_due(&mut self, cx: &mut Task<'_>) -> io::Result<()> {
        while !self.open.is_empty() && self.next_review.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            let is_dead = |sent: &SentRequest| sent.shows_dead_connection(self.last_heard, self.silence, now);
            if self.open.values().any(is_dead) {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "the peer stopped responding",
                ));
            }

            // An expired request stays if nothing has arrived since it was sent, because it may yet show that
            // the connection is dead.
            self.open
                .retain(|_, sent| sent.request.deadline > now || sent.sent_at >= self.last_heard);
            self.next_review.as_mut().reset(now + REVIEW);
        }
        Ok(())
    }
}

/// The parts of a request's or response's frame.
fn numbered(number: u64, content: Bytes) -> [Bytes; 2] {
    let mut head = BytesMut::with_capacity(8);
    head.put_u64(number);
    [head.freeze(), content]
}

/// Serves a peer's requests until it disconnects.
///
/// # Errors
/// Returns the error that broke the connection.
pub(super) async fn serve(
    max_answer: usize,
    mut frames: Frames,
    from: u64,
    service: &Arc<dyn Service>,
) -> io::Result<()> {
    let mut working = FuturesUnordered::new();
    let mut keep_alive = Box::pin(sleep(KEEP_ALIVE));
    // How much of an incomplete request had arrived at the last keep-alive.
    let mut acknowledged_bytes = 0;

    let mut step = move |cx: &mut Task<'_>| -> Poll<io::Result<()>> {
        loop {
            while let Poll::Ready(Some((number, answer))) = working.poll_next_unpin(cx) {
                let answer: Bytes = answer;
                if answer.len() + OVERHEAD_BYTES > max_answer {
                    return Poll::Ready(Err(io::Error::other("the response is too large to send")));
                }
                frames.queue(numbered(number, answer))?;
            }

            // An incomplete request earns a keep-alive only while it grows. Otherwise a stalled transfer
            // would never time out.
            let partial_bytes = frames.partial();
            let is_receiving = partial_bytes > 0 && partial_bytes != acknowledged_bytes;
            let is_busy = !working.is_empty() || is_receiving;
            while is_busy && keep_alive.as_mut().poll(cx).is_ready() {
                acknowledged_bytes = partial_bytes;
                frames.queue(numbered(KEEP_ALIVE_NUMBER, Bytes::new()))?;
                keep_alive.as_mut().reset(Instant::now() + KEEP_ALIVE);
            }

            if let Poll::Ready(Err(error)) = frames.poll_flush(cx) {
                return Poll::Ready(Err(error));
            }

            // Backpressure: read no more requests while too many are running, or while the peer doesn't read
            // its responses.
            if working.len() >= WINDOW || frames.queued() >= WINDOW {
                return Poll::Pending;
            }

            match frames.poll_next(cx)? {
                Poll::Ready(Some(frame)) => {
                    let mut reader = Reader::new(frame);
                    let number = reader.u64("number").map_err(io::Error::other)?;
                    let request = reader.rest();
                    let service = Arc::clone(service);

                    if working.is_empty() {
                        keep_alive.as_mut().reset(Instant::now() + KEEP_ALIVE);
                    }
                    working.push(async move { (number, service.serve(from, request).await) });
                }
                Poll::Ready(None) => return Poll::Ready(Ok(())),
                Poll::Pending => return Poll::Pending,
            }
        }
    };
    poll_fn(|cx| step(cx)).await
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_queued_call_is_sent_as_soon_as_the_window_has_a_free_slot() {
        let (near, far) = tokio::io::duplex(1 << 20);
        let (asking, mut requests) = mpsc::channel(2 * WINDOW);
        let mut answers = Vec::new();
        for _ in 0..WINDOW + 1 {
            let (answer, answered) = oneshot::channel();
            let request = Request {
                body: Bytes::from_static(b"?"),
                deadline: Instant::now() + Duration::from_secs(9),
                answer,
            };
            asking.try_send(request).expect("room");
            answers.push(answered);
        }
        // The peer answers a full window of requests in one write.
        let peer = async move {
            let mut frames = Frames::new(Box::new(far), 64);
            for asked in [WINDOW, 1] {
                for _ in 0..asked {
                    let request = frames.next().await.expect("a request");
                    frames.queue([request]).expect("small enough");
                }
                frames.flush().await.expect("it listens");
            }
        };
        let since = Instant::now();
        // Use separate tasks, so that one future's wake-up can't hide a missing wake-up of another.
        tokio::spawn(peer);
        let frames = Frames::new(Box::new(near), 64);
        tokio::spawn(async move { ask_all(frames, &mut requests, &mut InFlight::new(), SILENCE).await });
        let answered = futures::future::join_all(answers).await;
        assert!(answered.iter().all(Result::is_ok));
        assert!(since.elapsed() < REVIEW / 2, "{:?}", since.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_to_a_silent_peer_times_out() {
        // Test one request deadline below the silence timeout and one above it.
        for within in [1, 60].map(Duration::from_secs) {
            let (near, _far) = tokio::io::duplex(64 << 10);
            let frames = Frames::new(Box::new(near), 1 << 10);
            let (asking, mut requests) = mpsc::channel(1);
            // New requests must not extend the timeout.
            let many = async {
                loop {
                    let (answer, _) = oneshot::channel();
                    let request = Request {
                        body: Bytes::from_static(b"still there?"),
                        deadline: Instant::now() + within,
                        answer,
                    };
                    asking.send(request).await.expect("the connection is held");
                    sleep(REVIEW / 3).await;
                }
            };
            let mut open = InFlight::new();
            let ended = async {
                tokio::select! {
                    ended = ask_all(frames, &mut requests, &mut open, SILENCE) => ended,
                    () = many => Ok(()),
                }
            };
            let ended = timeout(SILENCE + 2 * REVIEW, ended).await;
            let error = ended.expect("in time").expect_err("nobody answers");
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        }
    }

    /// A service that echoes each request.
    struct Echo;

    impl Service for Echo {
        fn serve(&self, _from: u64, request: Bytes) -> BoxFuture<'_, Bytes> {
            Box::pin(async move { request })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_does_not_time_out_during_a_slow_transfer() {
        const LARGE: usize = 256 << 10;
        // The link carries 1 KiB per 25 ms, so the request and the response each take more than six seconds.
        let ((near, here), (there, far)) = (tokio::io::duplex(1 << 10), tokio::io::duplex(1 << 10));
        let ((from_near, to_near), (from_far, to_far)) = (tokio::io::split(here), tokio::io::split(there));
        for (mut from, mut to) in [(from_near, to_far), (from_far, to_near)] {
            tokio::spawn(async move {
                let mut piece = [0; 1 << 10];
                while let Ok(read @ 1..) = from.read(&mut piece).await {
                    sleep(Duration::from_millis(25)).await;
                    to.write_all(&piece[..read]).await.expect("both ends are there");
                }
            });
        }
        let service: Arc<dyn Service> = Arc::new(Echo);
        let serving = Frames::new(Box::new(far), 2 * LARGE);
        tokio::spawn(async move { serve(2 * LARGE, serving, 1, &service).await });
        let (asking, mut requests) = mpsc::channel(1);
        let frames = Frames::new(Box::new(near), 2 * LARGE);
        tokio::spawn(async move { ask_all(frames, &mut requests, &mut InFlight::new(), SILENCE).await });
        let (answer, answered) = oneshot::channel();
        let request = Request {
            body: Bytes::from(vec![7; LARGE]),
            deadline: Instant::now() + Duration::from_secs(60),
            answer,
        };
        asking.send(request).await.expect("room");
        let answer = answered
            .await
            .expect("the connection is kept")
            .expect("an answer");
        assert_eq!(answer.len(), LARGE);
    }
}
