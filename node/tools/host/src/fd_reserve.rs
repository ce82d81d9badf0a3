//! Keeps file descriptors in reserve for a node's own files and outgoing connections, by refusing incoming
//! connections.
//!
//! The kernel hands out the lowest free descriptor, so that number tells how full the table is, whatever
//! fills it. Clients are refused once it reaches the reserve at the table's top. Connections to the peer port
//! may take half of the reserve; the rest is for the log, snapshots, the archive and connections to other
//! nodes.

use std::io;
use std::os::fd::AsRawFd as _;
use std::sync::Arc;
use std::time::Duration;

use raft::{BoxFuture, BoxStream, Listener, Network};
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// The maximum number of refused clients that are sent a 429 at once; further ones are just disconnected.
const ANSWERED: usize = 4;
/// How long a refused client has to read its answer.
const LINGER: Duration = Duration::from_millis(250);
/// The least time between two warnings.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// A network whose listeners leave the reserve free.
pub struct ReservingNetwork {
    /// The network that makes the connections.
    pub inner: Arc<dyn Network>,
    /// The address at which the node listens for clients.
    pub clients: String,
}

impl Network for ReservingNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        self.inner.dial(addr)
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            Ok(Box::new(ReservingListener {
                inner: self.inner.listen(addr).await?,
                for_clients: addr == self.clients,
                answering: Arc::new(Semaphore::new(ANSWERED)),
                warned: None,
            }) as Box<dyn Listener>)
        })
    }
}

struct ReservingListener {
    inner: Box<dyn Listener>,
    for_clients: bool,
    answering: Arc<Semaphore>,
    warned: Option<Instant>,
}

impl ReservingListener {
    /// The limit on descriptors, if too few are left for another connection. It is read each time, since
    /// `prlimit` may change it.
    fn exhausted(&self) -> Option<u64> {
        let limit = getrlimit(Resource::Nofile).current?;
        let reserve = (limit / 4).clamp(24, 256) / if self.for_clients { 1 } else { 2 };
        let lowest_free = rustix::io::fcntl_dupfd_cloexec(io::stderr(), 0).map(|copy| copy.as_raw_fd());
        let has_room = lowest_free.is_ok_and(|lowest| u64::from(lowest.unsigned_abs()) + reserve <= limit);
        (!has_room).then_some(limit)
    }

    fn refuse(&mut self, stream: BoxStream, limit: u64) {
        if self.warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.warned = Some(Instant::now());
            let port = self.inner.local_addr();
            tracing::warn!(
                limit,
                port,
                "refusing connections: nearly all file descriptors are in use; raise the limit (ulimit -n)"
            );
        }
        if self.for_clients
            && let Ok(permit) = Arc::clone(&self.answering).try_acquire_owned()
        {
            tokio::spawn(async move {
                // The connection is closed whether or not the client reads this.
                let _ = timeout(LINGER, answer_busy(stream)).await;
                drop(permit);
            });
        }
    }
}

impl Listener for ReservingListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(async move {
            loop {
                let (stream, from) = self.inner.accept().await?;
                match self.exhausted() {
                    None => return Ok((stream, from)),
                    Some(limit) => self.refuse(stream, limit),
                }
            }
        })
    }

    fn local_addr(&self) -> String {
        self.inner.local_addr()
    }
}

async fn answer_busy(mut stream: BoxStream) -> io::Result<()> {
    let body = r#"{"error":{"code":"busy","message":"the node has too many open connections; try again, or use another node"}}"#;
    let answer = format!(
        "HTTP/1.1 429 Too Many Requests\r\ncontent-type: application/json\r\nretry-after: 1\r\nconnection: close\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(answer.as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with an unread request would reset the connection, and the answer might be lost.
    tokio::io::copy(&mut stream, &mut tokio::io::sink())
        .await
        .map(drop)
}

/// Raises the file descriptor limit as far as allowed, because each client connection needs one.
pub fn raise_descriptors() {
    const ENOUGH: u64 = 8_192;
    /// macOS has no hard limit, but may refuse a soft limit above its `OPEN_MAX`.
    const WITHOUT_HARD_LIMIT: u64 = 10_240;
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum.or(limit.current.max(Some(WITHOUT_HARD_LIMIT)));
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::warn!(%error, "can't raise the file descriptor limit");
    }
    let limit = getrlimit(Resource::Nofile).current;
    if limit.is_some_and(|limit| limit < ENOUGH) {
        tracing::warn!(
            ?limit,
            "low file descriptor limit: connections are refused when it is reached; raise the limit (ulimit -n)"
        );
    }
}
