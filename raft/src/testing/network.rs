//! An in-memory network: addresses are names, and connections are pipes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use crate::network::{BoxStream, Listener, Network};

/// The size in bytes above which a chunk is large.
const MTU: usize = 1_400;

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

/// One-way links between the members of a [`MemoryNetwork`], by name. Data sent on a closed link is delayed until it reopens.
#[derive(Clone, Default)]
pub(crate) struct Links {
    pub(super) network: MemoryNetwork,
    closed: Arc<watch::Sender<BTreeSet<(String, String)>>>,
    /// The members whose large chunks are never delivered, nor anything after them on the same connection.
    small_mtu: Arc<Mutex<BTreeSet<String>>>,
    /// The members whose large chunks end their connection.
    resetting: Arc<Mutex<BTreeSet<String>>>,
    /// The members whose new connections are refused.
    refused: Arc<Mutex<BTreeSet<String>>>,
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

    /// Refuses the new connections of these members, and of no others.
    pub(crate) fn refuse_dials_from(&self, members: &[&str]) {
        *self.refused.lock() = members.iter().map(|member| (*member).to_owned()).collect();
    }

    /// Forwards bytes until either end closes. Chunks travel concurrently, so latency doesn't limit bandwidth.
    async fn carry(
        self,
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
            while let Some((at, bytes)) = arrives.recv().await {
                sleep_until(at).await;
                if bytes.len() > MTU && self.small_mtu.lock().contains(&way.0) {
                    std::future::pending::<()>().await;
                }
                if bytes.len() > MTU && self.resetting.lock().contains(&way.0) {
                    break;
                }
                // Hold the bytes back while this direction is closed. The wait can't fail, because this task owns a sender.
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
            if self.links.refused.lock().contains(&self.name) {
                return Err(io::ErrorKind::ConnectionRefused.into());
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
            tokio::spawn(self.links.clone().carry(there, from_near, to_far));
            tokio::spawn(self.links.clone().carry(back, from_far, to_near));
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.links.network.listen(addr)
    }
}
