//! The call lane: concurrent requests on one connection, numbered from 1.
//!
//! A slow response looks the same as a connection that was silently dropped (by a restarted firewall, for example). So the server sends
//! a keep-alive, an empty response with number 0, every half second while it is receiving or handling a request. A response that is
//! being transmitted counts as a sign of life too.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context as Task, Poll};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures::StreamExt;
use futures::future::select;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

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
/// The minimum time without incoming data after which a connection with outstanding requests is closed.
const SILENCE: Duration = Duration::from_secs(2);
/// The size in bytes above which requests use a second connection, so that they don't delay probes and reads on a slow link.
const BULK_BYTES: usize = 64 << 10;
/// If the second connection couldn't be dialled, it is tried again after this long without a large request.
const DIVERSION_IDLE: Duration = Duration::from_secs(10);

/// Sends requests to peers. Clones share their connections.
#[derive(Clone)]
pub(crate) struct CallClient {
    context: Arc<Context>,
    connections: Arc<Mutex<Connections>>,
}

/// The connections, by peer, address, and whether they are for bulk requests.
type Connections = BTreeMap<(u64, String, bool), mpsc::Sender<Request>>;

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
        if request.len() + 64 > self.context.max_frame() {
            return Err(CallError::TooLarge(request.len()));
        }
        let (answer, answered) = oneshot::channel();
        let request = Request {
            body: request,
            deadline: Instant::now() + within,
            answer,
        };
        let connection = self.connection(peer, addr, request.body.len() > BULK_BYTES);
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
    fn connection(&self, peer: u64, addr: &str, bulk: bool) -> mpsc::Sender<Request> {
        let mut connections = self.connections.lock();
        let key = (peer, addr.to_owned(), bulk);
        if let Some(connection) = connections.get(&key)
            && !connection.is_closed()
        {
            return connection.clone();
        }
        let (tx, rx) = mpsc::channel(WINDOW);
        let context = Arc::clone(&self.context);
        let addr = addr.to_owned();
        let fallback = connections
            .get(&(peer, addr.clone(), false))
            .filter(|_| bulk)
            .cloned();
        self.context.seeds.spawn_for_peer(Box::pin(async move {
            run_connection(&context, peer, &addr, rx, fallback).await
        }));
        connections.insert(key, tx.clone());
        tx
    }
}

/// Runs one connection until it breaks. All pending callers then get an error, and the next caller reconnects.
///
/// A router that has lost a port forwarding keeps established connections. So if the dial fails, `fallback` carries the requests.
async fn run_connection(
    context: &Context,
    peer: u64,
    addr: &str,
    mut requests: mpsc::Receiver<Request>,
    fallback: Option<mpsc::Sender<Request>>,
) {
    let mut open = BTreeMap::new();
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
    requests.close();
    let queued = std::iter::from_fn(|| requests.try_recv().ok());
    for request in open.into_values().map(|(request, _)| request).chain(queued) {
        // Sending fails only if the caller has already timed out.
        let _ = request
            .answer
            .send(Err(io::Error::new(error.kind(), error.to_string())));
    }
}

/// Passes requests on to another connection, until that ends or they pause.
async fn divert(requests: &mut mpsc::Receiver<Request>, to: &mpsc::Sender<Request>) {
    let diverting = async {
        while let Ok(Some(request)) = timeout(DIVERSION_IDLE, requests.recv()).await {
            let _ = to.send(request).await;
        }
    };
    select(pin!(to.closed()), pin!(diverting)).await;
}

type InFlight = BTreeMap<u64, (Request, Instant)>;

async fn ask_all(
    mut frames: Frames,
    requests: &mut mpsc::Receiver<Request>,
    open: &mut InFlight,
    silence: Duration,
) -> io::Result<()> {
    let mut number = 0u64;
    let (mut heard, mut partial) = (Instant::now(), 0);
    let mut review = pin!(sleep(REVIEW));
    poll_fn(|cx| {
        loop {
            while open.len() < WINDOW {
                match requests.poll_recv(cx) {
                    Poll::Ready(Some(mut request)) => {
                        number += 1;
                        let body = std::mem::take(&mut request.body);
                        frames.queue(numbered(number, body))?;
                        if open.is_empty() {
                            review.as_mut().reset(Instant::now() + REVIEW);
                        }
                        open.insert(number, (request, Instant::now()));
                    }
                    Poll::Ready(None) => return Poll::Ready(Ok(())),
                    Poll::Pending => break,
                }
            }
            if let Poll::Ready(Err(error)) = frames.poll_flush(cx) {
                return Poll::Ready(Err(error));
            }
            let full = open.len() >= WINDOW;
            while let Poll::Ready(frame) = frames.poll_next(cx) {
                let Some(frame) = frame? else {
                    return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
                };
                heard = Instant::now();
                let mut reader = Reader::new(frame);
                let number = reader.u64("number").map_err(io::Error::other)?;
                if let Some((request, _)) = open.remove(&number) {
                    let _ = request.answer.send(Ok(reader.rest()));
                }
            }
            if frames.partial() != partial {
                (heard, partial) = (Instant::now(), frames.partial());
            }
            while !open.is_empty() && review.as_mut().poll(cx).is_ready() {
                let now = Instant::now();
                // The connection counts as dead if nothing has arrived for `silence`, or between sending a request and its deadline. A
                // request that used up its time while connecting still gets a quarter of `silence`.
                let is_silent = |(request, asked): &(Request, Instant)| {
                    let overdue = request.deadline.max(*asked + silence / 4) <= now;
                    (overdue && *asked >= heard) || heard.max(*asked) + silence <= now
                };
                if open.values().any(is_silent) {
                    return Poll::Ready(Err(io::Error::new(
                        io::ErrorKind::TimedOut,
                        "the peer stopped responding",
                    )));
                }
                open.retain(|_, (request, asked)| request.deadline > now || *asked >= heard);
                review.as_mut().reset(now + REVIEW);
            }
            // If the window was full, `requests` has no waker registered. So loop again if a slot has become free.
            if !(full && open.len() < WINDOW) {
                return Poll::Pending;
            }
        }
    })
    .await
}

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
    let mut told = 0;
    let mut step = move |cx: &mut Task<'_>| -> Poll<io::Result<()>> {
        loop {
            while let Poll::Ready(Some((number, answer))) = working.poll_next_unpin(cx) {
                let answer: Bytes = answer;
                if answer.len() + 64 > max_answer {
                    return Poll::Ready(Err(io::Error::other("the response is too large to send")));
                }
                frames.queue(numbered(number, answer))?;
            }
            let partial = frames.partial();
            let busy = !working.is_empty() || (partial > 0 && partial != told);
            while busy && keep_alive.as_mut().poll(cx).is_ready() {
                told = partial;
                frames.queue(numbered(0, Bytes::new()))?;
                keep_alive.as_mut().reset(Instant::now() + KEEP_ALIVE);
            }
            if let Poll::Ready(Err(error)) = frames.poll_flush(cx) {
                return Poll::Ready(Err(error));
            }
            // Backpressure: read no more requests while too many are running, or while the peer doesn't read its responses.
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
