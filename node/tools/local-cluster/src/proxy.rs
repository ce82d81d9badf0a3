//! A TCP proxy in front of the nodes' peer ports that can cut, delay, throttle or reset each direction of
//! each link.
//!
//! There is one listener per node. It reads the caller's id from a connection's first frame, raft's hello: 8
//! bytes of frame header, 6 of magic, 2 of version, 1 of lane, 32 of cluster, then `from` and `to`, 8 bytes
//! big-endian each. A call-back begins with a frame of that shape too, so a refusal concerns the node that
//! dials, whichever node asked for the connection.
//!
//! As on a real network, cutting one direction holds its bytes (and a close) on all connections between the
//! two nodes, and delivers them when the cut ends. A proxy can't drop or reorder bytes; that takes network
//! namespaces.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use crate::throttle::Throttle;

const MAGIC: &[u8] = b"GSPEER";
const HELLO: usize = 67;
const MAGIC_AT: std::ops::Range<usize> = 8..14;
const FROM_AT: std::ops::Range<usize> = 51..59;
/// How long to wait for a hello, or for the last write before a reset.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes under way in one direction of a connection; more stay with the sender.
const IN_FLIGHT: usize = 256 << 10;

/// The faults on one direction of a link.
#[derive(Clone, Debug, Default)]
struct Link {
    /// So many faults cut it just now.
    cuts: u32,
    /// So many refuse connections.
    refusals: u32,
    /// How long bytes take, milliseconds.
    delay_ms: u64,
    /// Limits its rate, possibly together with that of other links.
    throttle: Option<Arc<Throttle>>,
    /// How often connections were reset, and how many more bytes the last reset let through.
    resets: (u64, usize),
}

/// All proxies of one cluster.
#[derive(Clone, Debug, Default)]
pub struct Proxy(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    links: BTreeMap<(u64, u64), watch::Sender<Link>>,
    /// Connections that were forwarded.
    forwarded: u64,
    /// Connections that were not raft's.
    invalid: u64,
}

impl Proxy {
    /// Listens on a free port for node `to`, which itself listens at `target`; returns `host:port`.
    pub async fn serve(&self, to: u64, on: IpAddr, target: String) -> io::Result<String> {
        let listener = TcpListener::bind((on, 0)).await?;
        let address = listener.local_addr()?.to_string();
        let proxy = self.clone();
        tokio::spawn(async move {
            loop {
                let Ok((inbound, _)) = listener.accept().await else {
                    // Out of descriptors, perhaps: some will be closed.
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    continue;
                };
                let proxy = proxy.clone();
                let target = target.clone();
                // Its errors are those of a connection that broke: its ends notice themselves.
                tokio::spawn(async move { drop(proxy.forward(to, inbound, &target).await) });
            }
        });
        Ok(address)
    }

    fn change(&self, from: u64, to: u64, change: impl FnOnce(&mut Link)) {
        self.0
            .lock()
            .links
            .entry((from, to))
            .or_default()
            .send_modify(change);
    }

    fn link(&self, from: u64, to: u64) -> watch::Receiver<Link> {
        self.0.lock().links.entry((from, to)).or_default().subscribe()
    }

    /// Holds all bytes in this direction until [`Proxy::mend`] has been called once per cut.
    pub fn cut(&self, from: u64, to: u64) {
        self.change(from, to, |link| link.cuts += 1);
    }

    /// Takes one cut back.
    pub fn mend(&self, from: u64, to: u64) {
        self.change(from, to, |link| link.cuts = link.cuts.saturating_sub(1));
    }

    /// Starts or stops resetting new connections. Calls nest.
    pub fn refuse(&self, from: u64, to: u64, refuse: bool) {
        self.change(from, to, |link| {
            link.refusals = if refuse {
                link.refusals + 1
            } else {
                link.refusals.saturating_sub(1)
            };
        });
    }

    /// Delays bytes by `ms`; 0 ends the delay.
    pub fn delay(&self, from: u64, to: u64, ms: u64) {
        self.change(from, to, |link| link.delay_ms = ms);
    }

    /// Limits the link to `rate` bytes per second; `None` ends the limit.
    pub fn slow(&self, from: u64, to: u64, rate: Option<u64>) {
        self.limit_uplink(from, &[to], rate);
    }

    /// Limits all that a node sends to these peers to `rate` bytes per second; `None` ends the limit.
    pub fn limit_uplink(&self, from: u64, peers: &[u64], rate: Option<u64>) {
        let throttle = rate.map(Throttle::new).map(Arc::new);
        for to in peers {
            self.change(from, *to, |link| link.throttle.clone_from(&throttle));
        }
    }

    /// Resets every connection between two, each after at most `after` more bytes per direction, possibly
    /// mid-frame.
    pub fn reset(&self, a: u64, b: u64, after: usize) {
        for (from, to) in [(a, b), (b, a)] {
            self.change(from, to, |link| link.resets = (link.resets.0 + 1, after));
        }
    }

    /// Resets and refuses all connections between two nodes until [`Proxy::heal`].
    pub fn disconnect(&self, a: u64, b: u64) {
        self.refuse(a, b, true);
        self.refuse(b, a, true);
        self.reset(a, b, 0);
    }

    /// Ends all refusals.
    pub fn heal(&self) {
        for link in self.0.lock().links.values() {
            link.send_modify(|link| link.refusals = 0);
        }
    }

    /// How many connections were forwarded, and how many were not raft's.
    pub fn counts(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.forwarded, state.invalid)
    }

    async fn forward(&self, to: u64, mut inbound: TcpStream, target: &str) -> io::Result<()> {
        inbound.set_nodelay(true)?;
        let mut hello = [0; HELLO];
        timeout(TIMEOUT, inbound.read_exact(&mut hello)).await??;
        let from = <[u8; 8]>::try_from(&hello[FROM_AT])
            .map(u64::from_be_bytes)
            .unwrap_or_default();
        if hello[MAGIC_AT] != *MAGIC {
            self.0.lock().invalid += 1;
            return Err(io::Error::other("not raft's hello"));
        }
        let mut there = self.link(from, to);
        let mut back = self.link(to, from);
        // Read before the refusals, so that a concurrent `disconnect` either refuses this connection or
        // resets it.
        let resets = (there.borrow().resets.0, back.borrow().resets.0);
        if there.borrow_and_update().refusals > 0 {
            return inbound.set_zero_linger();
        }
        // The handshake needs both ways.
        or_closed(there.wait_for(|link| link.cuts == 0).await)?;
        or_closed(back.wait_for(|link| link.cuts == 0).await)?;
        let mut outbound = TcpStream::connect(target).await?;
        outbound.set_nodelay(true)?;
        self.0.lock().forwarded += 1;
        let ended = {
            let (in_read, in_write) = inbound.split();
            let (out_read, out_write) = outbound.split();
            tokio::try_join!(
                pump(in_read, out_write, there, resets.0, hello.to_vec()),
                pump(out_read, in_write, back, resets.1, Vec::new()),
            )
        };
        if ended.is_err() {
            // Both ends learn of it as of a reset, even if only one had it.
            inbound.set_zero_linger()?;
            outbound.set_zero_linger()?;
        }
        ended.map(|_| ())
    }
}

/// Turns a dropped [`Proxy`] into an I/O error.
fn or_closed<T>(told: Result<T, watch::error::RecvError>) -> io::Result<()> {
    told.map(drop).map_err(|_| io::ErrorKind::BrokenPipe.into())
}

/// Forwards `first` and then one direction's bytes until EOF, or until the link's reset count differs from
/// `resets`.
async fn pump(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut link: watch::Receiver<Link>,
    resets: u64,
    first: Vec<u8>,
) -> io::Result<()> {
    let mut size = first.len();
    let delay = Duration::from_millis(link.borrow().delay_ms);
    let mut queue = VecDeque::from([(Instant::now() + delay, first)]);
    // When the throttle lets the next bytes pass, and how many.
    let mut turn: Option<(Instant, usize)> = None;
    let mut ended = false;
    let mut buffer = vec![0; 16 << 10];

    loop {
        let now = link.borrow_and_update().clone();
        if now.resets.0 != resets {
            let mut left = now.resets.1;
            for (_, bytes) in &queue {
                let some = &bytes[..bytes.len().min(left)];
                left -= some.len();
                // The receiver may be gone already, which is what this is about.
                drop(timeout(TIMEOUT, to.write_all(some)).await);
            }
            return Err(io::ErrorKind::ConnectionReset.into());
        }

        let open = now.cuts == 0;
        let due = turn.map(|(due, _)| due).or(queue.front().map(|(due, _)| *due));
        if open && ended && due.is_none() {
            return to.shutdown().await;
        }

        tokio::select! {
            changed = link.changed() => {
                or_closed(changed)?;
                turn = None;
            }
            () = sleep_until(due.unwrap_or_else(Instant::now)), if open && due.is_some() => {
                let Some((_, bytes)) = queue.front_mut() else { continue };
                if let Some(throttle) = &now.throttle && turn.is_none() {
                    turn = Some(throttle.reserve(Instant::now(), bytes.len()));
                    continue;
                }

                let len = turn.take().map_or(bytes.len(), |(_, len)| len);
                to.write_all(&bytes[..len]).await?;
                size -= len;
                bytes.drain(..len);
                queue.pop_front_if(|(_, bytes)| bytes.is_empty());
            }
            read = from.read(&mut buffer), if open && !ended && size < IN_FLIGHT => {
                let read = read?;
                if read == 0 {
                    ended = true;
                } else {
                    size += read;
                    queue.push_back((Instant::now() + Duration::from_millis(now.delay_ms), buffer[..read].to_vec()));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOON: Duration = Duration::from_secs(20);
    /// Nothing arrives for so long: it is held.
    const HELD: Duration = Duration::from_millis(300);

    /// Node 2 that echoes, behind a proxy, and a connection of node 1 to it that has said hello.
    async fn echo() -> (Proxy, String, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let target = listener.local_addr().expect("bound").to_string();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let (mut read, mut write) = stream.split();
                    let _ = tokio::io::copy(&mut read, &mut write).await;
                });
            }
        });
        let proxy = Proxy::default();
        let address = proxy
            .serve(2, [127, 0, 0, 1].into(), target)
            .await
            .expect("it listens");
        let stream = greeted(&address).await;
        (proxy, address, stream)
    }

    async fn greeted(address: &str) -> TcpStream {
        let mut stream = TcpStream::connect(address).await.expect("it accepts");
        let mut hello = [0; HELLO];
        hello[MAGIC_AT].copy_from_slice(MAGIC);
        hello[FROM_AT].copy_from_slice(&1_u64.to_be_bytes());
        stream.write_all(&hello).await.expect("sent");
        stream
    }

    async fn echoed(stream: &mut TcpStream, len: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; len];
        match timeout(SOON, stream.read_exact(&mut bytes))
            .await
            .expect("in time")
        {
            Ok(_) => Some(bytes),
            Err(_) => None,
        }
    }

    async fn silent(stream: &mut TcpStream) -> bool {
        timeout(HELD, stream.read_u8()).await.is_err()
    }

    #[tokio::test]
    async fn bytes_pass_both_ways_and_an_end_too() {
        let (proxy, _, mut stream) = echo().await;
        assert_eq!(
            echoed(&mut stream, HELLO)
                .await
                .map(|hello| hello[MAGIC_AT].to_vec()),
            Some(MAGIC.to_vec())
        );
        let sent: Vec<u8> = (0..100_000_u32).map(|n| n.to_le_bytes()[0]).collect();
        stream.write_all(&sent).await.expect("sent");
        assert_eq!(echoed(&mut stream, sent.len()).await, Some(sent));
        stream.shutdown().await.expect("ended");
        assert_eq!(
            timeout(SOON, stream.read(&mut [0]))
                .await
                .expect("in time")
                .expect("an end"),
            0
        );
        assert_eq!(proxy.counts(), (1, 0));
    }

    #[tokio::test]
    async fn a_cut_of_either_way_holds_bytes_and_mending_delivers_them() {
        for (from, to) in [(1, 2), (2, 1)] {
            let (proxy, _, mut stream) = echo().await;
            echoed(&mut stream, HELLO).await.expect("hello");
            proxy.cut(from, to);
            proxy.cut(from, to);
            stream.write_all(b"held").await.expect("taken");
            assert!(silent(&mut stream).await, "cut n{from}>n{to}");
            proxy.mend(from, to);
            assert!(
                silent(&mut stream).await,
                "one of two cuts of n{from}>n{to} is left"
            );
            proxy.mend(from, to);
            assert_eq!(echoed(&mut stream, 4).await, Some(b"held".to_vec()));
        }
    }

    #[tokio::test]
    async fn who_dials_into_a_cut_waits_and_a_cut_elsewhere_is_not_noticed() {
        let (proxy, address, _first) = echo().await;
        proxy.cut(2, 1);
        proxy.cut(1, 3);
        let mut stream = greeted(&address).await;
        assert!(silent(&mut stream).await);
        proxy.mend(2, 1);
        assert!(echoed(&mut stream, HELLO).await.is_some());
    }

    #[tokio::test]
    async fn a_reset_is_an_error_and_a_refusal_keeps_new_connections_out() {
        let (proxy, address, mut stream) = echo().await;
        echoed(&mut stream, HELLO).await.expect("hello");
        proxy.reset(1, 2, 3);
        let broken = timeout(SOON, stream.read_u8()).await.expect("in time");
        assert!(broken.is_err());
        proxy.refuse(1, 2, true);
        let mut refused = greeted(&address).await;
        assert_eq!(echoed(&mut refused, 1).await, None);
        proxy.refuse(1, 2, false);
        let mut again = greeted(&address).await;
        assert!(echoed(&mut again, HELLO).await.is_some());
    }

    #[tokio::test]
    async fn disconnected_nodes_stay_apart_until_healed() {
        let (proxy, address, mut stream) = echo().await;
        echoed(&mut stream, HELLO).await.expect("hello");
        proxy.disconnect(2, 1);
        assert_eq!(echoed(&mut stream, 1).await, None);
        assert_eq!(echoed(&mut greeted(&address).await, 1).await, None);
        proxy.heal();
        assert!(echoed(&mut greeted(&address).await, HELLO).await.is_some());
    }

    #[tokio::test]
    async fn delays_are_kept_and_order_with_them() {
        let (proxy, _, mut stream) = echo().await;
        echoed(&mut stream, HELLO).await.expect("hello");
        proxy.delay(1, 2, 200);
        let sent = Instant::now();
        stream.write_all(b"ab").await.expect("sent");
        assert_eq!(echoed(&mut stream, 2).await, Some(b"ab".to_vec()));
        assert!(
            sent.elapsed() >= Duration::from_millis(200),
            "{:?}",
            sent.elapsed()
        );
    }

    #[tokio::test]
    async fn connections_share_an_uplink_until_its_limit_ends() {
        let (proxy, address, first) = echo().await;
        let mut streams = [first, greeted(&address).await];
        for stream in &mut streams {
            echoed(stream, HELLO).await.expect("hello");
        }
        let bytes = Vec::from_iter((0..10_000_u32).map(|n| n.to_le_bytes()[0]));

        let began = Instant::now();
        proxy.limit_uplink(1, &[2, 3], Some(50_000));
        for stream in &mut streams {
            stream.write_all(&bytes).await.expect("sent");
        }
        for stream in &mut streams {
            assert_eq!(echoed(stream, bytes.len()).await.as_ref(), Some(&bytes));
        }
        assert!(began.elapsed() >= Duration::from_millis(400));

        proxy.slow(1, 2, Some(1));
        streams[0].write_all(&bytes).await.expect("sent");
        assert!(silent(&mut streams[0]).await);
        proxy.slow(1, 2, None);
        assert_eq!(echoed(&mut streams[0], bytes.len()).await, Some(bytes));
    }

    #[tokio::test]
    async fn strangers_are_not_forwarded() {
        let (proxy, address, _first) = echo().await;
        let mut stranger = TcpStream::connect(&address).await.expect("it accepts");
        stranger.write_all(&[b'G'; HELLO]).await.expect("sent");
        assert_eq!(echoed(&mut stranger, 1).await, None);
        assert_eq!(proxy.counts().1, 1);
    }
}
