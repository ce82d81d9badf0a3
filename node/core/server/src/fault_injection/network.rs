//! A network that can be partitioned or delayed. Data waits until the link heals, as with TCP retransmission.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use ledger::NodeId;
use raft::{BoxFuture, BoxStream, Listener, Network};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::delay::DelayQueue;
use super::{ActiveFaults, Direction};

/// The peer network, with injectable partitions. Client connections are not affected.
pub struct CutNetwork<N> {
    /// The wrapped network.
    pub inner: N,
    /// The active faults, which determine the links that are cut.
    pub suffered: ActiveFaults,
    /// The listen address for clients.
    pub clients: String,
    /// Node ids by address. The dialling side enforces a cut link, since only it knows the other end.
    pub peers: BTreeMap<String, NodeId>,
}

impl<N: Network> Network for CutNetwork<N> {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let other = self.peers.get(addr).copied();
            let other = other.or_else(|| self.suffered.added_node_at(addr));
            // Like a TCP handshake, connecting needs both directions to be open.
            self.suffered.clone().open(Direction::In, other).await;
            self.suffered.clone().open(Direction::Out, other).await;
            let stream = self.inner.dial(addr).await?;
            let mut stream = CutStream::new(stream, self.suffered.clone(), other);
            stream.dialled = Some(addr.to_owned());
            Ok(Box::new(stream) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let inner = self.inner.listen(addr).await?;
            if addr == self.clients {
                return Ok(inner);
            }
            let faults = self.suffered.clone();
            Ok(Box::new(CutListener { inner, faults }) as Box<dyn Listener>)
        })
    }
}

struct CutListener {
    inner: Box<dyn Listener>,
    faults: ActiveFaults,
}

impl Listener for CutListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(async move {
            let (stream, from) = self.inner.accept().await?;
            let stream = CutStream::new(stream, self.faults.clone(), None);
            Ok((Box::new(stream) as BoxStream, from))
        })
    }

    fn local_addr(&self) -> String {
        self.inner.local_addr()
    }
}

struct CutStream {
    inner: BoxStream,
    faults: ActiveFaults,
    /// The node at the other end, if known.
    other: Option<NodeId>,
    /// The other end's address, if this node dialled it.
    dialled: Option<String>,
    /// While the link is cut, the futures that resolve when it reopens: one for reads and one for writes.
    deaf: Option<BoxFuture<'static, ()>>,
    mute: Option<BoxFuture<'static, ()>>,
    delayed: DelayQueue,
}

impl CutStream {
    fn new(inner: BoxStream, faults: ActiveFaults, other: Option<NodeId>) -> Self {
        CutStream {
            inner,
            faults,
            other,
            dialled: None,
            deaf: None,
            mute: None,
            delayed: DelayQueue::default(),
        }
    }

    /// Returns `Pending` while the link is cut in this direction.
    fn poll_open(&mut self, way: Direction, cx: &mut Context<'_>) -> Poll<()> {
        // A starting node may dial an added one before its parent has named it.
        if self.other.is_none()
            && let Some(address) = &self.dialled
        {
            self.other = self.faults.added_node_at(address);
        }

        let waiting = match way {
            Direction::In => &mut self.deaf,
            Direction::Out => &mut self.mute,
        };
        if waiting.is_none() && !self.faults.is_open(way, self.other) {
            *waiting = Some(Box::pin(self.faults.clone().open(way, self.other)));
        }
        if let Some(open) = waiting {
            ready!(open.as_mut().poll(cx));
            *waiting = None;
        }
        Poll::Ready(())
    }
}

impl AsyncRead for CutStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_open(Direction::In, cx));
        let this = &mut *self;
        let delay = this.faults.delay(this.other);
        this.delayed.poll_read(Pin::new(&mut this.inner), delay, cx, buf)
    }
}

impl AsyncWrite for CutStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(Direction::Out, cx));
        Pin::new(&mut self.inner).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(Direction::Out, cx));
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raft::TcpNetwork;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::sync::watch;
    use tokio::time::timeout;

    use super::super::{FaultKind, FaultState};
    use super::*;

    /// How long to wait for an operation that should complete, or for one that should be held.
    fn limit(completes: bool) -> Duration {
        Duration::from_millis(if completes { 60_000 } else { 50 })
    }

    fn state_with(harm: FaultKind) -> FaultState {
        FaultState {
            nodes: [(1, [harm].into())].into(),
            ..FaultState::default()
        }
    }

    fn links(links: &[(NodeId, NodeId)]) -> FaultState {
        FaultState {
            links: links.iter().copied().collect(),
            ..FaultState::default()
        }
    }

    #[tokio::test]
    async fn data_sent_over_a_cut_link_arrives_when_the_link_is_restored() {
        let (breaking, broken) = watch::channel(FaultState::default());
        let mut listener = TcpNetwork.listen("127.0.0.1:0").await.expect("a free port");
        let addr = listener.local_addr();
        let network = CutNetwork {
            inner: TcpNetwork,
            suffered: ActiveFaults {
                node: 1,
                broken,
                delays: Default::default(),
                roster: Default::default(),
            },
            clients: String::new(),
            peers: [(addr.clone(), 2)].into(),
        };
        let mut node = network.dial(&addr).await.expect("it listens");
        let (mut other, _) = listener.accept().await.expect("it was dialled");
        let mut byte = [0];
        for (broken, hears, says) in [
            (FaultState::default(), true, true),
            (state_with(FaultKind::Deaf), false, true),
            (state_with(FaultKind::Mute), true, false),
            (state_with(FaultKind::Cut), false, false),
            (links(&[(2, 1)]), false, true),
            (links(&[(1, 2)]), true, false),
            (links(&[(1, 2), (2, 1)]), false, false),
            (links(&[(1, 3), (3, 1), (2, 3), (3, 2)]), true, true),
        ] {
            breaking.send_replace(broken.clone());
            other.write_all(&[1]).await.expect("sent");
            let heard = timeout(limit(hears), node.read_exact(&mut byte)).await.is_ok();
            let said = timeout(limit(says), node.write_all(&[2])).await.is_ok();
            assert_eq!((heard, said), (hears, says), "{broken:?}");
            let dials = timeout(limit(hears && says), network.dial(&addr)).await.is_ok();
            assert_eq!(dials, hears && says, "{broken:?}");
            breaking.send_replace(FaultState::default());
            if !heard {
                node.read_exact(&mut byte).await.expect("it arrives");
            }
            if !said {
                node.write_all(&[2]).await.expect("it goes out");
            }
            other.read_exact(&mut byte).await.expect("it arrives");
            assert_eq!(byte, [2]);
        }
    }

    #[tokio::test]
    async fn a_cut_also_blocks_connections_that_the_node_has_accepted() {
        let (breaking, broken) = watch::channel(FaultState::default());
        let network = CutNetwork {
            inner: TcpNetwork,
            suffered: ActiveFaults {
                node: 1,
                broken,
                delays: Default::default(),
                roster: Default::default(),
            },
            clients: String::new(),
            peers: BTreeMap::new(),
        };
        let mut listener = network.listen("127.0.0.1:0").await.expect("a free port");
        let mut other = TcpNetwork.dial(&listener.local_addr()).await.expect("it listens");
        let (mut node, _) = listener.accept().await.expect("it was dialled");
        breaking.send_replace(state_with(FaultKind::Cut));
        other.write_all(&[1]).await.expect("sent");
        let mut byte = [0];
        assert!(timeout(limit(false), node.read_exact(&mut byte)).await.is_err());
        breaking.send_replace(FaultState::default());
        node.read_exact(&mut byte).await.expect("it arrives");
    }
}
