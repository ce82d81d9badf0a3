//! An in-memory network: addresses are names, and connections are pipes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use crate::network::{BoxStream, Listener, Network};

/// The size in bytes above which a chunk is large.
const MTU: usize = 1_400;

/// The length of the frame that asks for a standing connection, and its body.
const STANDING_REQUEST: (usize, u8) = (9, 8);

/// What a firewall does to a new connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Firewall {
    Refuses,
    Drops,
}

type Backlogs = BTreeMap<String, mpsc::UnboundedSender<BoxStream>>;

#[derive(Clone, Default)]
pub(crate) struct MemoryNetwork(Arc<Mutex<Backlogs>>);

impl MemoryNetwork {
    /// Refuses new connections to an address while `during` runs. Established ones continue.
    pub(crate) async fn refusing(&self, addr: &str, during: impl Future<Output = ()>) {
        let backlog = self.0.lock().remove_entry(addr);
        during.await;
        self.0.lock().extend(backlog);
    }
}

struct Pipe {
    addr: String,
    backlog: mpsc::UnboundedReceiver<BoxStream>,
}

impl Network for MemoryNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            // Dialling must take some time, or a retry loop would keep virtual time from advancing.
            tokio::time::sleep(Duration::from_micros(200)).await;
            let (near, far) = duplex(64 << 10);
            let sent = self.0.lock().get(addr).map(|backlog| backlog.send(Box::new(far)));
            match sent {
                Some(Ok(())) => Ok(Box::new(near) as BoxStream),
                _ => Err(io::ErrorKind::ConnectionRefused.into()),
            }
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let (tx, backlog) = mpsc::unbounded_channel();
            self.0.lock().insert(addr.to_owned(), tx);
            Ok(Box::new(Pipe {
                addr: addr.to_owned(),
                backlog,
            }) as Box<dyn Listener>)
        })
    }
}

impl Listener for Pipe {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(async move {
            let stream = self.backlog.recv().await.ok_or(io::ErrorKind::NotConnected)?;
            Ok((stream, "pipe".to_owned()))
        })
    }

    fn local_addr(&self) -> String {
        self.addr.clone()
    }
}

/// One-way links between the members of a [`MemoryNetwork`], by name. Data sent on a closed link is delayed
/// until it reopens.
#[derive(Clone, Default)]
pub(crate) struct Links {
    pub(super) network: MemoryNetwork,
    closed: Arc<watch::Sender<BTreeSet<(String, String)>>>,
    /// The members whose large chunks are never delivered, nor anything after them on the same connection.
    small_mtu: Arc<Mutex<BTreeSet<String>>>,
    /// The members whose large chunks end their connection.
    resetting: Arc<Mutex<BTreeSet<String>>>,
    /// By dialling and dialled member: what keeps new connections from being opened.
    firewalls: Arc<Mutex<BTreeMap<(String, String), Firewall>>>,
    /// The number of dials so far, which also numbers the connections.
    dials: Arc<AtomicU64>,
    /// The connections below this number deliver nothing any more.
    forgotten_below: Arc<AtomicU64>,
    /// Whether a request for a standing connection ends its connection.
    lacks_call_backs: Arc<AtomicBool>,
    /// The latency of each chunk.
    delay: Duration,
}

impl Links {
    /// Links with the given latency.
    pub(crate) fn slow(delay: Duration) -> Links {
        Links {
            delay,
            ..Links::default()
        }
    }

    /// The network as the member at this address sees it.
    pub(crate) fn of(&self, name: &str) -> Link {
        Link {
            links: self.clone(),
            name: name.to_owned(),
        }
    }

    pub(crate) fn close(&self, from: &str, to: &str) {
        self.closed.send_modify(|closed| {
            closed.insert((from.to_owned(), to.to_owned()));
        });
    }

    pub(crate) fn open(&self, from: &str, to: &str) {
        self.closed.send_modify(|closed| {
            closed.remove(&(from.to_owned(), to.to_owned()));
        });
    }

    pub(crate) fn lose_large_chunks_from(&self, from: &str) {
        self.small_mtu.lock().insert(from.to_owned());
    }

    pub(crate) fn reset_large_chunks_from(&self, from: &str) {
        self.resetting.lock().insert(from.to_owned());
    }

    /// Links on which no standing connection comes about. They must not use TLS.
    pub(crate) fn without_call_backs() -> Links {
        let links = Links::default();
        links.lacks_call_backs.store(true, Ordering::Relaxed);
        links
    }

    /// Keeps a member from opening new connections to another.
    pub(crate) fn block_dials(&self, from: u64, to: u64, firewall: Firewall) {
        let way = (format!("node{from}"), format!("node{to}"));
        self.firewalls.lock().insert(way, firewall);
    }

    pub(crate) fn allow_all_dials(&self) {
        self.firewalls.lock().clear();
    }

    pub(crate) fn dials(&self) -> u64 {
        self.dials.load(Ordering::Relaxed)
    }

    /// Silences all established connections, as a router does that restarts.
    pub(crate) fn forget_connections(&self) {
        self.forgotten_below.store(self.dials(), Ordering::Relaxed);
    }

    fn ends_connection(&self, from: &str, chunk: &[u8]) -> bool {
        let (len, body) = STANDING_REQUEST;
        if chunk.len() == len && chunk.ends_with(&[body]) {
            return self.lacks_call_backs.load(Ordering::Relaxed);
        }
        chunk.len() > MTU && self.resetting.lock().contains(from)
    }

    /// Forwards bytes until either end closes. Chunks travel concurrently, so latency doesn't limit
    /// bandwidth.
    async fn carry(
        self,
        connection: u64,
        way: (String, String),
        mut from: ReadHalf<BoxStream>,
        mut to: WriteHalf<BoxStream>,
    ) -> io::Result<()> {
        let (departs, mut arrives) = mpsc::channel(64);
        let delay = self.delay;
        let departing = async move {
            let mut bytes = vec![0; 16 << 10];
            loop {
                let read = from.read(&mut bytes).await?;
                let piece = (Instant::now() + delay, bytes[..read].to_vec());
                if read == 0 || departs.send(piece).await.is_err() {
                    return Ok(());
                }
            }
        };
        let mut closed = self.closed.subscribe();
        let arriving = async move {
            let is_forgotten = || connection < self.forgotten_below.load(Ordering::Relaxed);
            loop {
                let arrival = arrives.recv().await;
                if is_forgotten() {
                    std::future::pending::<()>().await;
                }
                let Some((at, bytes)) = arrival else { break };

                sleep_until(at).await;
                if bytes.len() > MTU && self.small_mtu.lock().contains(&way.0) {
                    std::future::pending::<()>().await;
                }
                if self.ends_connection(&way.0, &bytes) {
                    break;
                }
                // Hold the bytes back while this direction is closed. The wait can't fail, because this task
                // owns a sender.
                let _ = closed.wait_for(|closed| !closed.contains(&way)).await;
                to.write_all(&bytes).await?;
            }
            to.shutdown().await
        };
        futures::future::try_join(departing, arriving).await.map(drop)
    }
}

/// See [`Links::of`].
pub(crate) struct Link {
    links: Links,
    name: String,
}

impl Network for Link {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            // As with TCP, connecting takes one round trip.
            sleep(2 * self.links.delay).await;
            let connection = self.links.dials.fetch_add(1, Ordering::Relaxed);

            let way = (self.name.clone(), addr.to_owned());
            let firewall = self.links.firewalls.lock().get(&way).copied();
            match firewall {
                Some(Firewall::Refuses) => return Err(io::ErrorKind::ConnectionRefused.into()),
                Some(Firewall::Drops) => std::future::pending().await,
                None => {}
            }

            let far = self.links.network.dial(addr).await?;
            let (near, middle) = duplex(64 << 10);
            let (from_near, to_near) = split(Box::new(middle) as BoxStream);
            let (from_far, to_far) = split(far);
            let (there, back) = (
                (self.name.clone(), addr.to_owned()),
                (addr.to_owned(), self.name.clone()),
            );
            // The two forwarding tasks end with the connection, or with the test's runtime.
            tokio::spawn(self.links.clone().carry(connection, there, from_near, to_far));
            tokio::spawn(self.links.clone().carry(connection, back, from_far, to_near));
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.links.network.listen(addr)
    }
}
