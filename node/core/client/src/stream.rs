//! A client of the binary stream ([`protocol::stream`]).
//!
//! Concurrent requests share one connection and are written in batches. There is no reconnect: if the
//! connection breaks, or the node closes it after 90 idle seconds, the outcome is unknown, and the caller
//! retries on a new one with the same nonce.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ledger::base::canonical::Canonical;
use ledger::{Action, Envelope, Nonce, Settlement};
use parking_lot::Mutex;
use protocol::stream::{PATH, PROTOCOL, StreamRequest, StreamResponse};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};

use crate::address::split_scheme;
use crate::connector::{Connector, process_default};

/// The capacity of the send queue; callers wait when it is full.
const QUEUE: usize = 4_096;
/// The maximum size of a response, in bytes.
const MAX_RESPONSE: usize = 256 << 10;
/// The maximum size of the initial HTTP response's head, in bytes.
const HEAD: usize = 16 << 10;
/// The longest time that an envelope waits for its signer's limits.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// A stream connection. Clones share it, and it closes when the last one is dropped.
#[derive(Clone, Debug)]
pub struct StreamClient {
    requests: mpsc::Sender<(StreamRequest, ResponseSender)>,
}

type ResponseSender = oneshot::Sender<StreamResponse>;

/// The waiting callers by request number. `None` once the connection has closed.
type Open = Arc<Mutex<Option<BTreeMap<u64, ResponseSender>>>>;

impl StreamClient {
    /// Connects to a node's API at `host:port` or `https://host:port`, with the process's default
    /// [`Connector`].
    ///
    /// # Errors
    /// A network error occurred, or the node responded without opening a stream.
    pub async fn connect(addr: &str) -> io::Result<StreamClient> {
        StreamClient::connect_with(&process_default(), addr).await
    }

    /// Like [`StreamClient::connect`], with this connector.
    ///
    /// # Errors
    /// As [`StreamClient::connect`].
    pub async fn connect_with(connector: &Connector, addr: &str) -> io::Result<StreamClient> {
        StreamClient::over(connector.connect(addr).await?, split_scheme(addr).1).await
    }

    /// Opens a stream over a connection to a node's API. `host` is the node's host name.
    pub async fn over<S>(mut io: S, host: &str) -> io::Result<StreamClient>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let head = format!(
            "GET {PATH} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: {PROTOCOL}\r\n\r\n"
        );
        io.write_all(head.as_bytes()).await?;
        io.flush().await?;
        let inbox = switched(&mut io).await?;
        let (reading, writing) = tokio::io::split(io);
        let (requests, queue) = mpsc::channel(QUEUE);
        let open: Open = Arc::new(Mutex::new(Some(BTreeMap::new())));
        tokio::spawn(write(writing, queue, Arc::clone(&open)));
        tokio::spawn(async move {
            let ended = read(reading, inbox, &open).await;
            if let Err(error) = ended {
                tracing::debug!(%error, "stream closed");
            }
            // Dropping the senders fails all requests that still await a response.
            open.lock().take();
        });
        Ok(StreamClient { requests })
    }

    /// Books settlements atomically. With a nonce, retries are deduplicated.
    ///
    /// # Errors
    /// The connection ended: the outcome is unknown.
    pub async fn settle(
        &self,
        settlements: Vec<Settlement>,
        nonce: Option<Nonce>,
    ) -> io::Result<StreamResponse> {
        self.request(StreamRequest::settle(&Action::Settle { settlements }, nonce))
            .await
    }

    /// Atomically sets meters' totals; `consumption` is the energy drawn. With a nonce, a retry doesn't
    /// overwrite later updates.
    ///
    /// # Errors
    /// The connection ended: the outcome is unknown.
    pub async fn set(&self, totals: Vec<Settlement>, nonce: Option<Nonce>) -> io::Result<StreamResponse> {
        self.request(StreamRequest::settle(&Action::SetTotals { totals }, nonce))
            .await
    }

    /// Submits a signed envelope. After a 429 it waits as told and retries, for up to a minute.
    ///
    /// # Errors
    /// The connection ended: the outcome is unknown.
    pub async fn submit(&self, envelope: &Envelope) -> io::Result<StreamResponse> {
        let bytes = Bytes::from(envelope.to_bytes());
        let mut left = MAX_WAIT;
        loop {
            let response = self.request(StreamRequest::Envelope(bytes.clone())).await?;
            let Some(wait) = response.retry_after().filter(|wait| *wait <= left) else {
                return Ok(response);
            };
            left -= wait;
            tokio::time::sleep(wait).await;
        }
    }

    /// Sends a request and waits for its response.
    ///
    /// # Errors
    /// The connection ended: the outcome is unknown.
    pub async fn request(&self, request: StreamRequest) -> io::Result<StreamResponse> {
        let lost = || io::Error::new(io::ErrorKind::ConnectionAborted, "the stream has ended");
        let (answer, reply) = oneshot::channel();
        self.requests.send((request, answer)).await.map_err(|_| lost())?;
        reply.await.map_err(|_| lost())
    }
}

/// Reads the response's head and returns the bytes that followed it.
async fn switched(io: &mut (impl AsyncRead + Unpin)) -> io::Result<BytesMut> {
    let mut inbox = BytesMut::new();
    let end = loop {
        if let Some(end) = inbox.windows(4).position(|window| window == b"\r\n\r\n") {
            break end + 4;
        }
        if inbox.len() > HEAD {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the HTTP response head is too long",
            ));
        }
        if io.read_buf(&mut inbox).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    };
    let head = inbox.split_to(end);
    if head.starts_with(b"HTTP/1.1 101 ") {
        return Ok(inbox);
    }
    let text = String::from_utf8_lossy(&head);
    let status = text.lines().next().unwrap_or_default();
    let mut headers = text.lines().filter_map(|line| line.split_once(':'));
    let location = headers.find(|(name, _)| name.eq_ignore_ascii_case("location"));
    let redirect = location.map_or(String::new(), |(_, target)| {
        format!("; it redirects to {}", target.trim())
    });
    Err(io::Error::other(format!(
        "stream upgrade refused: {status}{redirect}"
    )))
}

/// Writes requests, batching all that are queued.
async fn write<S: AsyncWrite>(
    mut writing: WriteHalf<S>,
    mut queue: mpsc::Receiver<(StreamRequest, ResponseSender)>,
    open: Open,
) {
    let mut asked = Vec::new();
    let mut out = BytesMut::new();
    let mut number = 0u64;
    while queue.recv_many(&mut asked, QUEUE).await > 0 {
        // The first request woke this task. Yield, so that other tasks on this thread can add theirs to the
        // batch.
        tokio::task::yield_now().await;
        asked.extend(std::iter::from_fn(|| queue.try_recv().ok()).take(QUEUE));
        {
            let mut open = open.lock();
            let Some(open) = open.as_mut() else { return };
            for (request, answer) in asked.drain(..) {
                number += 1;
                request.put(number, &mut out);
                open.insert(number, answer);
            }
        }
        if writing.write_all(&out).await.is_err() || writing.flush().await.is_err() {
            return;
        }
        out.clear();
    }
    // All handles were dropped. The node answers the outstanding requests and then closes the connection.
    let _ = writing.shutdown().await;
}

/// Reads responses until the node closes the connection.
async fn read<S: AsyncRead>(mut reading: ReadHalf<S>, mut inbox: BytesMut, open: &Open) -> io::Result<()> {
    loop {
        while let Some(frame) = protocol::stream::take(&mut inbox, MAX_RESPONSE).map_err(io::Error::other)? {
            let number = frame.number;
            let reply = StreamResponse::read(frame)?;
            let answer = open.lock().as_mut().and_then(|open| open.remove(&number));
            match answer {
                // The caller may have stopped waiting.
                Some(answer) => drop(answer.send(reply)),
                None => {
                    return Err(io::Error::other(format!(
                        "response to an unknown request: {reply:?}"
                    )));
                }
            }
        }
        inbox.reserve(64 << 10);
        if reading.read_buf(&mut inbox).await? == 0 {
            return Ok(());
        }
    }
}
