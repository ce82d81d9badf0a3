//! The server side of the binary stream; [`crate::base::stream_protocol`] describes the format.
//!
//! One task serves one connection: it reads what has arrived, submits each frame, and writes all finished
//! responses at once. A client that sends faster than the node responds, or reads too slowly, gets
//! backpressure from the socket. Open requests, their bytes, unread responses and the idle time before the
//! next request are all limited. Large frames of all connections share a memory budget.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use axum::extract::{Request, State};
use axum::http::header::{CONNECTION, UPGRADE};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use bytes::{Buf, BytesMut};
use futures::StreamExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use futures::stream::FuturesUnordered;
use hyper_util::rt::TokioIo;
use ledger::base::canonical::Canonical;
use ledger::{Action, Envelope, Outcome};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::time::{Instant, Sleep, sleep};

use crate::api::guard;
use crate::api::http::memory_budget::Permit;
use crate::api::http::request::{accepted, admit};
use crate::api::http::response::NOW;
use crate::api::http::{ApiError, AppState, InputError, batch_errors, ids};
use crate::backend::Receipt;
use crate::base::stream_protocol::{self, Frame, PROTOCOL, StreamRequest, StreamResponse};
use crate::runtime::http_server::IDLE_TIMEOUT;

/// The maximum number of in-flight requests per connection.
const MAX_OPEN_REQUESTS: usize = 4_096;
/// The maximum size of a client's unread responses, in bytes. Above it, no further requests are read.
const MAX_UNREAD_BYTES: usize = 1 << 20;
/// The buffer size for one read, in bytes.
const READ_BYTES: usize = 64 << 10;
/// A connection without open requests is idle if it transfers fewer bytes than this within [`IDLE_TIMEOUT`].
const MIN_ACTIVE_BYTES: usize = 64 << 10;

pub(crate) async fn open(State(state): State<AppState>, mut request: Request) -> Response {
    if request.method() != Method::GET || !wants_stream(request.headers()) {
        return state.error_response(&ApiError::NoUpgrade);
    }

    let upgrade = hyper::upgrade::on(&mut request);
    let now = HeaderValue::from(state.now().get());
    tokio::spawn(async move {
        let served = match upgrade.await {
            Ok(upgraded) => serve(state, TokioIo::new(upgraded)).await,
            Err(error) => Err(io::Error::other(error)),
        };
        if let Err(error) = served {
            tracing::debug!(%error, "stream closed with an error");
        }
    });

    let mut response = Response::default();
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
    headers.insert(NOW, now);
    response
}

fn wants_stream(headers: &HeaderMap) -> bool {
    let upgrade = headers.get(UPGRADE).and_then(|value| value.to_str().ok());
    upgrade.is_some_and(|protocol| protocol.trim().eq_ignore_ascii_case(PROTOCOL))
}

/// A request whose response is ready.
struct Completed {
    number: u64,
    request_bytes: usize,
    response: StreamResponse,
}

struct Connection<S> {
    state: AppState,
    io: S,
    inbox: BytesMut,
    /// The memory for the large frame that is arriving.
    reserved: Option<MaybeDone<BoxFuture<'static, Permit>>>,
    outbox: BytesMut,
    open: FuturesUnordered<BoxFuture<'static, Completed>>,
    /// The total size of the requests in `open`.
    open_bytes: usize,
    /// No request follows: the client has closed its side, or sent an invalid frame.
    is_closing: bool,
    /// Bytes transferred since the idle timer was reset.
    transferred_bytes: usize,
    /// The idle timer, which fires when no request has been open for too long.
    idle_timer: Pin<Box<Sleep>>,
}

/// Serves a stream until the client closes it or goes idle.
pub(crate) async fn serve<S: AsyncRead + AsyncWrite + Unpin>(state: AppState, io: S) -> io::Result<()> {
    let mut connection = Connection {
        state,
        io,
        inbox: BytesMut::new(),
        reserved: None,
        outbox: BytesMut::new(),
        open: FuturesUnordered::new(),
        open_bytes: 0,
        is_closing: false,
        transferred_bytes: 0,
        idle_timer: Box::pin(sleep(IDLE_TIMEOUT)),
    };
    std::future::poll_fn(|cx| connection.poll(cx)).await
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            // Read requests, collect responses, then write once: each step feeds the next.
            let starved = self.poll_requests(cx)?;
            if !self.open.is_empty() || self.transferred_bytes >= MIN_ACTIVE_BYTES {
                self.transferred_bytes = 0;
                self.idle_timer.as_mut().reset(Instant::now() + IDLE_TIMEOUT);
            }
            self.poll_responses(cx);
            let flushed = self.poll_flush(cx)?;
            if self.is_closing && self.open.is_empty() && flushed.is_ready() {
                return pin!(&mut self.io).poll_shutdown(cx);
            }

            // Repeat if this freed capacity for requests that are still buffered. Otherwise one of the
            // futures just polled will wake this task.
            if starved || !self.has_capacity() {
                let timeout = self.idle_timer.as_mut().poll(cx);
                return timeout.map(|()| Err(io::ErrorKind::TimedOut.into()));
            }
        }
    }

    fn has_capacity(&self) -> bool {
        self.open.len() < MAX_OPEN_REQUESTS
            && self.outbox.len() < MAX_UNREAD_BYTES
            && self.open_bytes < 2 * self.state.limits.body_bytes
    }

    /// Accepts requests while there is capacity. Returns whether it ran out of input.
    fn poll_requests(&mut self, cx: &mut Context<'_>) -> io::Result<bool> {
        while !self.is_closing && self.has_capacity() {
            match stream_protocol::take(&mut self.inbox, self.state.limits.body_bytes) {
                Ok(Some(frame)) => self.dispatch(frame),
                Ok(None) if self.poll_memory(cx).is_pending() => return Ok(true),
                Ok(None) => {
                    self.inbox.reserve(READ_BYTES);
                    match pin!(self.io.read_buf(&mut self.inbox)).poll(cx)? {
                        Poll::Ready(0) => self.is_closing = true,
                        Poll::Ready(read) => self.transferred_bytes += read,
                        Poll::Pending => return Ok(true),
                    }
                }
                Err(no_frame) => {
                    let error = ApiError::Frame(no_frame.to_string());
                    failed(&self.state, &error).put(0, &mut self.outbox);
                    self.is_closing = true;
                }
            }
        }
        Ok(self.is_closing)
    }

    /// Waits until there is memory for the frame that has begun to arrive, if it is large.
    fn poll_memory(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(bytes) = stream_protocol::next_length(&self.inbox).filter(|bytes| *bytes > READ_BYTES)
        else {
            return Poll::Ready(());
        };
        let reserved = self.reserved.get_or_insert_with(|| {
            let budget = self.state.frame_budget.clone();
            maybe_done(Box::pin(async move { budget.acquire(bytes).await }))
        });
        Pin::new(reserved).poll(cx)
    }

    /// Collects all finished responses, even if the client isn't reading: an unpolled request would keep its
    /// slot in the node, and there are at most [`MAX_OPEN_REQUESTS`].
    fn poll_responses(&mut self, cx: &mut Context<'_>) {
        while let Poll::Ready(Some(completed)) = self.open.poll_next_unpin(cx) {
            self.open_bytes -= completed.request_bytes;
            completed.response.put(completed.number, &mut self.outbox);
        }
    }

    fn dispatch(&mut self, frame: Frame) {
        let number = frame.number;
        let request_bytes = frame.content.len();
        let reserved = self.reserved.take();
        if reserved.is_some() {
            // Replace the buffer, so that the large allocation is freed together with its frame.
            self.inbox = BytesMut::from(&self.inbox[..]);
        }

        let Some(request) = StreamRequest::read(frame) else {
            let error = ApiError::Frame("the frame contains neither settlements nor an envelope".to_owned());
            failed(&self.state, &error).put(number, &mut self.outbox);
            self.is_closing = true;
            return;
        };

        self.open_bytes += request_bytes;
        let state = self.state.clone();
        self.open.push(Box::pin(async move {
            let response = execute(&state, request).await;
            // A large frame counts against the shared budget until its request is done.
            drop(reserved);
            Completed {
                number,
                request_bytes,
                response,
            }
        }));
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.outbox.has_remaining() {
            match Pin::new(&mut self.io).poll_write(cx, &self.outbox)? {
                Poll::Ready(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(written) => {
                    self.transferred_bytes += written;
                    self.outbox.advance(written);
                }
                Poll::Pending => return Poll::Pending,
            }
        }
        Pin::new(&mut self.io).poll_flush(cx)
    }
}

/// Executes a request, and counts it in the metrics.
async fn execute(state: &AppState, request: StreamRequest) -> StreamResponse {
    let started = Instant::now();
    let (name, result) = match request {
        StreamRequest::Settle { nonce, action } => ("stream.settle", settle(state, nonce, &action).await),
        StreamRequest::Envelope(bytes) => ("stream.envelope", envelope(state, &bytes).await),
    };

    let (status, response) = match result {
        Ok(receipt) => (StatusCode::OK, reply(&receipt)),
        Err(error) => (error.status().0, failed(state, &error)),
    };
    state.metrics.answered(name, status.as_u16(), started.elapsed());
    response
}

async fn settle(state: &AppState, nonce: Option<ledger::Nonce>, bytes: &[u8]) -> Result<Receipt, ApiError> {
    let mut action = Action::from_bytes(bytes).map_err(|error| {
        ApiError::invalid_bytes("settlements", bytes, format!("a canonical Settle ({error})"))
    })?;

    match &mut action {
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => {
            check_batch_size(state, settlements.len())?;
            ids::normalize_meters(&*state.backend, settlements).await?;
        }
        Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
            check_batch_size(state, batch.rows.len())?
        }
        _ => {
            let expected = "settlements or totals; other actions must be signed";
            return Err(ApiError::invalid_bytes("settlements", bytes, expected));
        }
    }

    admit(&*state.backend, state.limits, &action).await?;
    accepted(state.backend.submit(action, nonce).await?)
        .map_err(|error| locate(error, state, || Action::from_bytes(bytes).ok()))
}

fn locate(error: ApiError, state: &AppState, action: impl FnOnce() -> Option<Action>) -> ApiError {
    batch_errors::locate(error, &*state.backend, batch_errors::in_batch, action)
}

async fn envelope(state: &AppState, bytes: &[u8]) -> Result<Receipt, ApiError> {
    let envelope = Envelope::from_bytes(bytes).map_err(|error| {
        ApiError::invalid_bytes("envelope", bytes, format!("a canonical envelope ({error})"))
    })?;

    admit(&*state.backend, state.limits, &envelope.action).await?;
    let receipt = state.backend.submit_envelope(envelope).await?;
    accepted(guard::restrict(&*state.backend, bytes, receipt)).map_err(|error| {
        let decode_action = || Envelope::from_bytes(bytes).ok().map(|envelope| envelope.action);
        locate(error, state, decode_action)
    })
}

fn check_batch_size(state: &AppState, count: usize) -> Result<(), ApiError> {
    let limit = state.limits.batch;
    if count == 0 {
        return Err(ApiError::missing("settlements", "at least one settlement"));
    }
    if count > limit {
        return Err(InputError::BatchTooLarge { count, limit }.into());
    }
    Ok(())
}

fn reply(receipt: &Receipt) -> StreamResponse {
    // A pending action must not get the status `done`, which means that the values are booked.
    let pending = |message| StreamResponse::Failed {
        status: StatusCode::ACCEPTED.as_u16(),
        now: receipt.now,
        code: "pending".to_owned(),
        message,
    };

    let (first, count) = match &receipt.outcome {
        Outcome::Pending { action, .. } => {
            return pending(format!(
                "the signature was recorded, but action {action} takes effect only once others have signed it"
            ));
        }
        Outcome::Deferred {
            action, valid_from, ..
        } => {
            return pending(format!(
                "action {action} applies only from epoch {valid_from} on, unless others sign it"
            ));
        }
        Outcome::Settled { first, count, .. } | Outcome::Totals { first, count, .. } => (*first, *count),
        _ => (0, 0),
    };
    StreamResponse::Done {
        index: receipt.outcome.index().unwrap_or(receipt.index),
        first,
        count,
        now: receipt.now,
    }
}

fn failed(state: &AppState, error: &ApiError) -> StreamResponse {
    let (status, code) = error.status();
    StreamResponse::Failed {
        status: status.as_u16(),
        now: error.now().unwrap_or_else(|| state.now()),
        code: code.to_owned(),
        message: match error.retry_after() {
            Some(seconds) => format!("{error}{}{seconds} s", stream_protocol::RETRY_AFTER),
            None => error.to_string(),
        },
    }
}
