//! Serves HTTP over the network seam, with a connection limit and idle timeouts.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use config::https::HttpsIdentity;
use futures::FutureExt as _;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use raft::BoxStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Sleep, sleep};

use super::caller::Owner;
use super::https;

/// The maximum number of open connections; further ones wait in the listen backlog. Equal to the default
/// limit of waiting requests.
const CONNECTIONS: usize = 4096;

/// How long a client may take to send a request's head or a stream's next request. Longer than clients
/// usually keep idle connections.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(90);

/// How long a client may leave a response unread before the connection is closed and its memory freed.
const STALL: Duration = Duration::from_secs(30);

/// Serves until signalled to stop, then returns once the in-flight requests are answered.
pub(crate) async fn serve(mut listener: HttpListener, app: Router, mut stopping: watch::Receiver<bool>) {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    // Each connection's task holds a receiver of this, so it is closed once all have ended.
    let connections = watch::Sender::new(());
    loop {
        let connection = tokio::select! {
            biased;
            // A closed channel also ends the loop, because it means that the node was dropped.
            _ = stopping.wait_for(|stop| *stop) => break,
            connection = listener.accept() => connection,
        };
        let service = TowerToHyperService::new(app.clone());
        let from = connection.from.clone();
        let owner = listener.owner.as_ref();
        let caller = owner.map(|owner| owner.identify(&from.0, &listener.addr()));
        let service = service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(from.clone());
            if let Some(caller) = caller {
                request.extensions_mut().insert(caller);
            }
            service
                .call(request)
                .map(|Ok(response)| match response.extensions().get() {
                    Some(DropConnection) => Err(io::Error::other("an injected fault dropped the response")),
                    None => Ok(response),
                })
        });
        let http = http.clone();
        let identity = listener.https.clone();
        let mut stopping = stopping.clone();
        let open = connections.subscribe();
        tokio::spawn(async move {
            let _open = open;
            let mut told = pin!(async {
                let _ = stopping.wait_for(|stop| *stop).await;
            });
            let stream: BoxStream = match identity {
                None => Box::new(connection),
                Some(identity) => tokio::select! {
                    biased;
                    () = &mut told => return,
                    accepted = Box::pin(https::accept(&identity, connection)) => match accepted {
                        Ok(stream) => stream,
                        Err(error) => return tracing::debug!(%error, "TLS handshake with a client failed"),
                    },
                },
            };
            let mut served = pin!(
                http.serve_connection(TokioIo::new(stream), service)
                    .with_upgrades()
            );
            let ended = tokio::select! {
                ended = served.as_mut() => ended,
                () = told => {
                    served.as_mut().graceful_shutdown();
                    served.await
                }
            };
            if let Err(error) = ended {
                tracing::debug!(%error, "client connection failed");
            }
        });
    }
    drop(listener);
    connections.closed().await;
}

/// In a response's extensions: closes the connection instead of sending it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DropConnection;

/// The client's address, stored in each request's extensions.
#[derive(Clone, Debug)]
pub(crate) struct ClientAddr(pub(crate) Arc<str>);

/// The listener for client connections.
pub(crate) struct HttpListener {
    inner: Box<dyn raft::Listener>,
    places: Arc<Semaphore>,
    https: Option<HttpsIdentity>,
    /// Present if the node serves only its owner.
    owner: Option<Owner>,
}

impl HttpListener {
    pub(crate) fn new(inner: Box<dyn raft::Listener>, https: Option<HttpsIdentity>) -> Self {
        HttpListener {
            inner,
            https,
            owner: None,
            places: Arc::new(Semaphore::new(CONNECTIONS)),
        }
    }

    /// Adds its [`Caller`](super::caller::Caller) to each request.
    pub(crate) fn identify_callers(&mut self, owner: Owner) {
        self.owner = Some(owner);
    }

    /// The bound address, including the assigned port.
    pub(crate) fn addr(&self) -> String {
        self.inner.local_addr()
    }
}

impl HttpListener {
    async fn accept(&mut self) -> Connection {
        // Acquiring fails only on a closed semaphore, and this one is never closed.
        let place = Arc::clone(&self.places).acquire_owned().await.ok();
        loop {
            match self.inner.accept().await {
                Ok((stream, from)) => {
                    return Connection {
                        stream,
                        from: ClientAddr(from.into()),
                        stalled: None,
                        _place: place,
                    };
                }
                Err(error) => {
                    // The usual cause is a lack of file descriptors, so give other connections time to close.
                    tracing::warn!(%error, "can't accept a connection");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }
}

/// A connection that releases its slot when it closes, and fails if the client stops reading.
pub(crate) struct Connection {
    stream: BoxStream,
    from: ClientAddr,
    /// The write timeout, which runs while writes are blocked.
    stalled: Option<Pin<Box<Sleep>>>,
    _place: Option<OwnedSemaphorePermit>,
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, buf);
        if written.is_ready() {
            self.stalled = None;
            return written;
        }
        let until = self.stalled.get_or_insert_with(|| Box::pin(sleep(STALL)));
        until
            .as_mut()
            .poll(cx)
            .map(|()| Err(io::ErrorKind::TimedOut.into()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use raft::BoxFuture;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
    use tokio::sync::mpsc;
    use tokio::time::Instant;

    use super::*;

    /// A listener that yields the connections sent over a channel.
    struct Handed(mpsc::Receiver<DuplexStream>);

    impl raft::Listener for Handed {
        fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
            Box::pin(async {
                match self.0.recv().await {
                    Some(stream) => Ok((Box::new(stream) as BoxStream, "test".to_owned())),
                    None => std::future::pending().await,
                }
            })
        }

        fn local_addr(&self) -> String {
            "test".to_owned()
        }
    }

    /// Connects to a server that responds to `GET /` after a second. The returned closure stops it and waits
    /// for its end.
    async fn connect() -> (DuplexStream, impl AsyncFnOnce()) {
        connect_to(None).await
    }

    async fn connect_to(https: Option<HttpsIdentity>) -> (DuplexStream, impl AsyncFnOnce()) {
        let (give, handed) = mpsc::channel(1);
        let (stop, stopping) = watch::channel(false);
        let hello = || async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            "hello"
        };
        let app = Router::new().route("/", get(hello));
        let listener = HttpListener::new(Box::new(Handed(handed)), https);
        let served = tokio::spawn(serve(listener, app, stopping));
        let (client, server) = tokio::io::duplex(1 << 10);
        give.send(server).await.expect("it listens");
        let stop = async move || {
            stop.send_replace(true);
            let ended = tokio::time::timeout(IDLE_TIMEOUT / 9, served).await;
            ended.expect("it ends").expect("no panic");
        };
        (client, stop)
    }

    async fn ask(client: &mut DuplexStream) {
        client
            .write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n")
            .await
            .expect("it hears");
        let mut answer = [0; 512];
        let n = client.read(&mut answer).await.expect("it answers");
        assert!(answer[..n].starts_with(b"HTTP/1.1 200"), "{:?}", &answer[..n]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_tls_handshake_is_closed() {
        let certificates = Arc::new(rustls::server::ResolvesServerCertUsingSni::new());
        let config = rustls::ServerConfig::builder_with_provider(gridseal_client::https::provider())
            .with_safe_default_protocol_versions()
            .expect("TLS 1.3")
            .with_no_client_auth();
        let identity = HttpsIdentity::new(config.with_cert_resolver(certificates), Vec::new());
        for begun in [&b""[..], b"\x16\x03\x01\x02\x00\x01"] {
            let (mut client, _stop) = connect_to(Some(identity.clone())).await;
            client.write_all(begun).await.expect("it reads");
            let ended = tokio::time::timeout(2 * https::HANDSHAKE_TIMEOUT, client.read(&mut [0; 1])).await;
            assert_eq!(ended.expect("it is closed").expect("without an error"), 0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_is_idle_or_sends_incomplete_headers_times_out() {
        for begun in [&b""[..], b"GET / HTTP/1.1\r\nho"] {
            let (mut client, _stop) = connect().await;
            // Each request restarts the idle timeout.
            for _ in 0..3 {
                tokio::time::sleep(IDLE_TIMEOUT / 2).await;
                ask(&mut client).await;
            }
            let since = Instant::now();
            client.write_all(begun).await.expect("it hears");
            let mut rest = Vec::new();
            let ended = tokio::time::timeout(2 * IDLE_TIMEOUT, client.read_to_end(&mut rest)).await;
            ended.expect("it is closed").expect("in order");
            assert!(since.elapsed() >= IDLE_TIMEOUT, "{:?}", since.elapsed());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_its_responses_is_disconnected() {
        let (mut client, stop) = connect().await;
        let hello = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n";
        // Request more responses than the connection can buffer.
        client.write_all(&hello.repeat(20)).await.expect("it hears");
        tokio::time::sleep(STALL * 2).await;
        let begun = Instant::now();
        let mut taken = Vec::new();
        let ended = client.read_to_end(&mut taken).await;
        assert!(ended.is_ok() && begun.elapsed() < STALL, "{:?}", begun.elapsed());
        assert!(
            taken.len() < 20 * hello.len() * 4,
            "it was cut off before the last answer"
        );
        stop().await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_is_closed_at_once_when_the_node_stops() {
        let (mut client, stop) = connect().await;
        ask(&mut client).await;
        stop().await;
        let mut rest = Vec::new();
        let ended = tokio::time::timeout(IDLE_TIMEOUT / 9, client.read_to_end(&mut rest)).await;
        ended.expect("it is closed").expect("in order");
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_waits_until_requests_in_flight_are_answered() {
        let (mut client, stop) = connect().await;
        let asking = tokio::spawn(async move { ask(&mut client).await });
        tokio::time::sleep(Duration::from_millis(500)).await;
        stop().await;
        assert!(asking.is_finished(), "the process would have ended");
        asking.await.expect("an answer");
    }
}
