//! The real HTTP server that one program calls: a loopback port for each node, and one for the clock.
//!
//! It makes progress only while it is polled, and spawns no tasks: their ids are process-wide, and would
//! change the simulated runtimes' order (see `align_task_ids` in [`crate::env::world`]).

use std::cell::RefCell;
use std::collections::VecDeque;
use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Far above any node's limit, so that the node's refusal arrives.
const MAX_BODY_BYTES: usize = 64 << 20;

/// Takes the response to a request. Dropping it closes the connection without one.
pub(super) type Responder = oneshot::Sender<Response<Bytes>>;

/// A complete request from the program.
pub(super) struct Call {
    /// The node whose port received it, or `None` for the clock's port.
    pub(super) node: Option<u64>,
    pub(super) request: Request<Bytes>,
    pub(super) responder: Responder,
}

pub(super) struct Loopback {
    server: Server,
    runtime: Runtime,
}

#[derive(Default)]
struct Server {
    listeners: Vec<(Option<u64>, TcpListener)>,
    connections: FuturesUnordered<LocalBoxFuture<'static, ()>>,
    calls: Rc<RefCell<VecDeque<Call>>>,
}

impl Loopback {
    pub(super) fn bind(nodes: &[u64]) -> io::Result<Loopback> {
        let runtime = Builder::new_current_thread().enable_io().enable_time().build()?;
        let mut server = Server::default();
        for node in std::iter::once(None).chain(nodes.iter().copied().map(Some)) {
            let listener = runtime.block_on(TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))))?;
            server.listeners.push((node, listener));
        }
        Ok(Loopback { server, runtime })
    }

    /// The clock's address, and then each node's.
    pub(super) fn addresses(&self) -> io::Result<Vec<(Option<u64>, String)>> {
        let listeners = self.server.listeners.iter();
        listeners
            .map(|(node, listener)| Ok((*node, listener.local_addr()?.to_string())))
            .collect()
    }

    /// Sends pending responses, and waits up to `limit` of real time for a request.
    pub(super) fn wait(&mut self, limit: Duration) -> Option<Call> {
        let next = std::future::poll_fn(|cx| self.server.poll_call(cx));
        let waited = self
            .runtime
            .block_on(async { tokio::time::timeout(limit, next).await });
        waited.ok()
    }

    /// Returns a request that has arrived already, and notices closed connections.
    pub(super) fn arrived(&mut self) -> Option<Call> {
        self.runtime.block_on(async {
            // The runtime polls the sockets at each yield. A request takes one poll to be accepted, and
            // another to be read.
            for _ in 0..3 {
                tokio::task::yield_now().await;
                if let Some(call) = std::future::poll_fn(|cx| self.server.poll_call(cx)).now_or_never() {
                    return Some(call);
                }
            }
            None
        })
    }
}

impl Server {
    fn poll_call(&mut self, cx: &mut Context<'_>) -> Poll<Call> {
        for (node, listener) in &self.listeners {
            while let Poll::Ready(Ok((stream, _))) = listener.poll_accept(cx) {
                let connection = serve(stream, *node, Rc::clone(&self.calls));
                self.connections.push(connection.boxed_local());
            }
        }
        while let Poll::Ready(Some(())) = self.connections.poll_next_unpin(cx) {}
        self.calls
            .borrow_mut()
            .pop_front()
            .map_or(Poll::Pending, Poll::Ready)
    }
}

/// Serves one request. Connections aren't reused, because many HTTP libraries silently resend a request if a
/// reused one closes.
async fn serve(stream: TcpStream, node: Option<u64>, calls: Rc<RefCell<VecDeque<Call>>>) {
    let service = service_fn(move |request: Request<Incoming>| {
        let calls = Rc::clone(&calls);
        async move {
            let (head, body) = request.into_parts();
            let body = Limited::new(body, MAX_BODY_BYTES).collect().await?.to_bytes();
            let (responder, response) = oneshot::channel();
            calls.borrow_mut().push_back(Call {
                node,
                request: Request::from_parts(head, body),
                responder,
            });
            Ok::<_, Box<dyn Error + Send + Sync>>(response.await?.map(Full::new))
        }
    });
    let mut builder = http1::Builder::new();
    builder.keep_alive(false).auto_date_header(false);
    // After an error the connection is closed, which is how the program learns of it.
    let _ = builder.serve_connection(TokioIo::new(stream), service).await;
}
