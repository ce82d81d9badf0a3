//! Simulated TCP, behind [`raft::Network`].
//!
//! Turmoil's TCP never retransmits, so a partition silently kills every connection it touches. Here, as in
//! real TCP, bytes wait and *resume* when the partition heals. Connections can reset in mid-frame, a power
//! cut leaves half-open connections, a paused process keeps its sockets, and the window fills when the
//! receiver doesn't read. As in turmoil, each machine has its own tokio runtime ([`crate::env::host`]), so a
//! crash can occur at any await point.
//!
//! Invariant: the bytes of a connection arrive once and in order, or the connection ends. Packet loss,
//! duplication and reordering appear only as delay. Delivery takes a whole number of milliseconds, at least
//! one.
//!
//! Not modelled: congestion control, DNS (an address is `ip:port`, one IP per machine), and shutting down the
//! read half.

mod grade;
mod handle;
mod lines;
mod link;
mod mtu;
mod stream;
mod version_skew;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::Waker;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::Mutex;

pub(crate) use self::handle::NetHandle;
use self::lines::Lines;
use self::link::Link;
pub(crate) use self::link::{Quality, draw_quality};
pub(crate) use self::mtu::Tunnel;
use crate::action_logs::{self, Socket};
use crate::faults::LineProperty;
use crate::support::rng::Rng;
use crate::support::trace;

/// The number of unread bytes in one direction of a connection at which the writer blocks.
const WINDOW: usize = 256 << 10;
/// The retransmission interval for packets to a machine without power.
const RETRY_MS: u64 = 1_000;

/// The simulated network, including all packets in flight.
#[derive(Clone)]
pub(crate) struct SimNet(Arc<Mutex<NetState>>);

type ConnId = u64;

/// Indices into `Conn::ends`: the end that dialled and the end that accepted.
const DIALER: usize = 0;
const ACCEPTER: usize = 1;

/// The port on which the nodes listen for each other.
pub(crate) const PEER_PORT: u16 = 4000;

struct NetState {
    now: u64,
    rng: Rng,
    machines: BTreeMap<IpAddr, HostState>,
    links: BTreeMap<(IpAddr, IpAddr), Link>,
    lines: Lines,
    /// Machines that reach others over the links of a node, and that node.
    sites: BTreeMap<IpAddr, IpAddr>,
    /// Machines that receive nothing on connections that others opened.
    undiallable: BTreeSet<IpAddr>,
    /// The pairs of machines in which the second refuses connections from the first.
    refusals: BTreeSet<(IpAddr, IpAddr)>,
    conns: BTreeMap<ConnId, Conn>,
    next_conn: ConnId,
    /// Packets in flight, ordered by arrival time and then by the order of sending.
    queue: BTreeMap<(u64, u64), Packet>,
    /// Incremented by every cut and every heal.
    cuts_version: u64,
    /// Packets held at each cut link, in order, with the time at which they were sent.
    held: BTreeMap<(IpAddr, IpAddr), Vec<(u64, Packet)>>,
    /// By connection and receiving end: a packet that is too large for its path, and those that wait behind
    /// it.
    oversized: BTreeMap<(ConnId, usize), Vec<Packet>>,
    tunnels: Vec<Tunnel>,
    next_packet: u64,
    /// Wakers to call after the lock on this state is released.
    wake: Vec<Waker>,
    segments: u64,
    /// The bytes delivered in both directions, by the port that accepted their connection.
    bytes: BTreeMap<u16, u64>,
    /// How many packets each small MTU has dropped.
    mtu_drops: BTreeMap<mtu::Limit, u64>,
    /// A port, and a text to look for in the connections to it.
    watched: Option<(u16, &'static str)>,
    /// How many segments were searched for that text, and how many had it.
    searched: u64,
    sightings: u64,
}

#[derive(Default)]
struct HostState {
    /// The generation of the current process. Lower generations are dead.
    boots: u64,
    /// False while the machine has no power. It then sends nothing, not even resets.
    powered: bool,
    /// Whether the current process speaks the next version of the peer protocol.
    newer: bool,
    listeners: BTreeMap<u16, Backlog>,
}

#[derive(Default)]
struct Backlog {
    arrived: VecDeque<ConnId>,
    waker: Option<Waker>,
}

struct Conn {
    ends: [End; 2],
    /// Whether a middlebox has dropped the connection: nothing arrives any more, and neither end is notified.
    lost: bool,
    established: bool,
}

impl Conn {
    fn is_between(&self, a: IpAddr, b: IpAddr) -> bool {
        let ips = self.ends.each_ref().map(|end| end.addr.ip());
        ips == [a, b] || ips == [b, a]
    }

    fn is_between_nodes(&self) -> bool {
        self.ends[ACCEPTER].addr.port() == PEER_PORT
    }

    /// Adds an event to the trace. Between nodes, the log file has the messages instead.
    fn trace(&self, what: fmt::Arguments<'_>) {
        if self.is_between_nodes() {
            trace::record_unlogged(what);
        } else {
            trace::record(what);
        }
    }
}

struct End {
    addr: SocketAddr,
    /// `addr` as text, cached because every segment is traced.
    name: Box<str>,
    /// The generation of the process that owns this end.
    boot: u64,
    inbox: VecDeque<Bytes>,
    /// Whether the peer's FIN has arrived.
    fin_received: bool,
    broken: Option<io::ErrorKind>,
    /// Whether this end has sent its FIN.
    fin_sent: bool,
    /// Whether the process has dropped this end or died.
    closed: bool,
    /// The remaining send window in bytes.
    credit: usize,
    /// Bytes that this end has read but not yet credited to the peer's window.
    uncredited: usize,
    /// The arrival time of the last packet queued for this end. Later packets must not overtake it.
    last_due: u64,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl End {
    fn new(addr: SocketAddr, boot: u64) -> Self {
        End {
            addr,
            name: addr.to_string().into(),
            boot,
            inbox: VecDeque::new(),
            fin_received: false,
            broken: None,
            fin_sent: false,
            closed: false,
            credit: WINDOW,
            uncredited: 0,
            last_due: 0,
            reader: None,
            writer: None,
        }
    }
}

/// A packet in flight to one end of a connection.
struct Packet {
    conn: ConnId,
    to: usize,
    kind: PacketKind,
}

enum PacketKind {
    Syn,
    SynAck,
    Data(Bytes),
    Fin,
    Reset(io::ErrorKind),
    /// A window update: the peer has read this many bytes.
    Credit(usize),
}

impl SimNet {
    /// Creates an empty network that draws its delays and faults from `rng`.
    pub(crate) fn new(rng: Rng) -> Self {
        SimNet(Arc::new(Mutex::new(NetState {
            now: 0,
            rng,
            machines: BTreeMap::new(),
            links: BTreeMap::new(),
            lines: Lines::default(),
            sites: BTreeMap::new(),
            undiallable: BTreeSet::new(),
            refusals: BTreeSet::new(),
            conns: BTreeMap::new(),
            next_conn: 0,
            queue: BTreeMap::new(),
            cuts_version: 0,
            held: BTreeMap::new(),
            oversized: BTreeMap::new(),
            tunnels: Vec::new(),
            next_packet: 0,
            wake: Vec::new(),
            segments: 0,
            bytes: BTreeMap::new(),
            mtu_drops: BTreeMap::new(),
            watched: None,
            searched: 0,
            sightings: 0,
        })))
    }

    /// Runs `op` on the locked state, then calls the wakers that it queued.
    fn with<T>(&self, op: impl FnOnce(&mut NetState) -> T) -> T {
        let (result, wake) = {
            let mut state = self.0.lock();
            let result = op(&mut state);
            (result, std::mem::take(&mut state.wake))
        };
        for waker in wake {
            waker.wake();
        }
        result
    }

    /// Returns the handle for a new process on this machine and invalidates earlier ones. For `newer` see
    /// [`version_skew`].
    pub(crate) fn attach(&self, ip: IpAddr, newer: bool) -> NetHandle {
        self.with(|state| {
            let machine = state.machines.entry(ip).or_default();
            machine.boots += 1;
            machine.powered = true;
            machine.newer = newer;
            NetHandle {
                net: self.clone(),
                ip,
                boot: machine.boots,
            }
        })
    }

    /// Kills the process on a machine. Normally its kernel resets its connections. With `power_cut` the
    /// machine goes silent instead, and peers notice only through a timeout, or through a reset once the
    /// machine is back.
    pub(crate) fn crash(&self, ip: IpAddr, power_cut: bool) {
        self.with(|state| state.crash(ip, power_cut));
    }

    /// Delivers everything due by `now`.
    pub(crate) fn advance(&self, now: u64) {
        self.with(|state| {
            state.now = now;
            while let Some(entry) = state.queue.first_entry() {
                if entry.key().0 > now {
                    break;
                }
                let packet = entry.remove();
                state.deliver(packet);
            }
        });
    }

    /// Whether data is in flight that arrives after `at_ms`.
    pub(crate) fn has_data_after(&self, at_ms: u64) -> bool {
        let state = self.0.lock();
        let mut later = state.queue.range((at_ms + 1, 0)..);
        later.any(|(_, packet)| matches!(packet.kind, PacketKind::Data(_)))
    }

    /// Cuts the link from `from` to `to`, in that direction only. Packets already in flight still arrive.
    pub(crate) fn cut(&self, from: IpAddr, to: IpAddr) {
        self.with(|state| {
            state.cuts_version += 1;
            state.link(from, to).cut = true;
        });
    }

    /// A counter of cuts and heals. While it is unchanged, so is [`SimNet::cuts`].
    pub(crate) fn cuts_version(&self) -> u64 {
        self.0.lock().cuts_version
    }

    /// Returns the cut links as `(from, to)` pairs.
    pub(crate) fn cuts(&self) -> BTreeSet<(IpAddr, IpAddr)> {
        let state = self.0.lock();
        let cut = state.links.iter().filter(|(_, link)| link.cut);
        cut.map(|(direction, _)| *direction).collect()
    }

    /// Heals the links for which `heals(from, to)` is true. Held packets are sent at their next TCP
    /// retransmission time.
    pub(crate) fn heal(&self, heals: impl Fn(IpAddr, IpAddr) -> bool) {
        self.with(|state| {
            state.cuts_version += 1;
            for ((from, to), link) in &mut state.links {
                link.cut &= !heals(*from, *to);
            }
            let now = state.now;
            let healed = state.held.extract_if(.., |(from, to), _| heals(*from, *to));
            let healed: Vec<_> = healed.collect();
            for (_, waiting) in healed {
                for (since, packet) in waiting {
                    state.send_at(link::retransmit_ms(since, now), packet);
                }
            }
        });
    }

    /// Sets the machines that can't be dialled. Packets held for machines that become diallable are sent at
    /// their next TCP retransmission time.
    pub(crate) fn set_undiallable(&self, machines: BTreeSet<IpAddr>) {
        let before = std::mem::replace(&mut self.0.lock().undiallable, machines);
        if !before.is_empty() {
            let cuts = self.cuts();
            self.heal(|from, to| before.contains(&to) && !cuts.contains(&(from, to)));
        }
    }

    pub(crate) fn set_refusals(&self, refusals: BTreeSet<(IpAddr, IpAddr)>) {
        self.0.lock().refusals = refusals;
    }

    /// Whether `to` takes connections from `from`. A cut may still keep them from arriving.
    pub(crate) fn admits(&self, from: IpAddr, to: IpAddr) -> bool {
        let state = self.0.lock();
        !state.undiallable.contains(&to) && !state.refusals.contains(&(from, to))
    }

    /// Places `machine` beside the node `site`: its traffic with other nodes takes that node's links, with
    /// their cuts and delays.
    pub(crate) fn place(&self, machine: IpAddr, site: IpAddr) {
        self.0.lock().sites.insert(machine, site);
    }

    pub(crate) fn is_diallable(&self, machine: IpAddr) -> bool {
        !self.0.lock().undiallable.contains(&machine)
    }

    /// Sets a property of the line between `machine` and the other `nodes`.
    pub(crate) fn set_line(&self, machine: IpAddr, nodes: Vec<IpAddr>, property: LineProperty, value: u64) {
        self.with(|state| {
            state.lines.nodes.extend(nodes);
            state.lines.values.insert((machine, property), value);
            state.retry_oversized();
        });
    }

    /// Resets every link to the default quality.
    pub(crate) fn restore_quality(&self) {
        self.with(|state| {
            state.lines = Lines::default();
            for link in state.links.values_mut() {
                link.quality = Quality::default();
            }
            state.retry_oversized();
        });
    }

    /// Sets the quality of the link from `from` to `to`, in that direction only.
    pub(crate) fn set_quality(&self, from: IpAddr, to: IpAddr, quality: Quality) {
        self.with(|state| state.link(from, to).quality = quality);
    }

    /// Resets every connection between two machines.
    pub(crate) fn reset(&self, a: IpAddr, b: IpAddr) {
        self.with(|state| {
            let between = state.conns.iter().filter(|(_, conn)| conn.is_between(a, b));
            let ids: Vec<ConnId> = between.map(|(id, _)| *id).collect();
            for id in ids {
                state.reset_both_ends(id);
            }
        });
    }

    /// Silently drops all connections between two machines, as a restarted firewall would. Data sent on them
    /// from now on is discarded, and neither end is notified.
    pub(crate) fn lose(&self, a: IpAddr, b: IpAddr) {
        self.with(|state| {
            let between = state.conns.values_mut().filter(|conn| conn.is_between(a, b));
            between.for_each(|conn| conn.lost = true);
        });
    }

    /// Starts counting the segments that contain `text` on connections to `port`.
    pub(crate) fn watch(&self, port: u16, text: &'static str) {
        self.0.lock().watched = Some((port, text));
    }

    /// Returns the number of segments that [`SimNet::watch`] has searched.
    pub(crate) fn searched(&self) -> u64 {
        self.0.lock().searched
    }

    /// Returns the number of segments that matched [`SimNet::watch`].
    pub(crate) fn sightings(&self) -> u64 {
        self.0.lock().sightings
    }

    /// Returns the number of segments delivered so far and their total size in bytes.
    pub(crate) fn work(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.segments, state.bytes.values().sum())
    }

    /// Returns the bytes delivered so far on the connections to a port.
    pub(crate) fn bytes_of_port(&self, port: u16) -> u64 {
        self.0.lock().bytes.get(&port).copied().unwrap_or(0)
    }
}

impl NetState {
    fn link(&mut self, from: IpAddr, to: IpAddr) -> &mut Link {
        self.links.entry((from, to)).or_default()
    }

    fn alive(&self, ip: IpAddr, boot: u64) -> bool {
        self.machines
            .get(&ip)
            .is_some_and(|machine| machine.powered && machine.boots == boot)
    }

    /// Whether either end of the connection runs a newer build.
    fn is_newer(&self, conn: ConnId) -> bool {
        let mut ends = self.conns.get(&conn).into_iter().flat_map(|conn| &conn.ends);
        ends.any(|end| {
            self.machines
                .get(&end.addr.ip())
                .is_some_and(|machine| machine.newer)
        })
    }

    /// Sends a packet to the end `to` of a connection from the other end.
    fn send(&mut self, conn: ConnId, to: usize, kind: PacketKind) {
        self.send_at(self.now, Packet { conn, to, kind });
    }

    /// Like [`NetState::send`], but the packet is sent at `send_ms`.
    fn send_at(&mut self, send_ms: u64, packet: Packet) {
        let Packet { conn: id, to, .. } = packet;
        let Some(conn) = self.conns.get(&id).filter(|conn| !conn.lost) else {
            return;
        };
        let ends = (conn.ends[1 - to].addr.ip(), conn.ends[to].addr.ip());
        let site = |machine| self.sites.get(&machine).copied().unwrap_or(machine);
        let sites = (site(ends.0), site(ends.1));
        let direction = if sites.0 == sites.1 { ends } else { sites };
        let link = self.links.entry(direction).or_default();
        if link.cut || (to == ACCEPTER && self.undiallable.contains(&direction.1)) {
            if matches!(packet.kind, PacketKind::Data(_)) {
                let sender = Socket {
                    connection: id,
                    side: 1 - to,
                };
                action_logs::data_held(sender, send_ms);
            }
            self.held.entry(direction).or_default().push((send_ms, packet));
            return;
        }
        let is_data = matches!(packet.kind, PacketKind::Data(_));
        let breaks = is_data && self.rng.chance(link.quality.reset);
        let due = if breaks {
            self.now + 1
        } else {
            let bytes = match &packet.kind {
                PacketKind::Data(bytes) => bytes.len() as u64,
                _ => 0,
            };
            send_ms
                + link.draw_ms(&mut self.rng)
                + self.lines.delay_ms(&mut self.rng, direction, id, bytes, send_ms)
        };
        let split = link.quality.split;
        match packet.kind {
            // Part of the data arrives, then both ends see a reset.
            PacketKind::Data(bytes) if breaks => {
                let part = bytes.slice(..self.rng.index(bytes.len()));
                if !part.is_empty() {
                    self.enqueue(due, id, to, PacketKind::Data(part));
                }
                self.reset_both_ends(id);
            }
            PacketKind::Data(bytes) if bytes.len() > 1 && self.rng.chance(split) => {
                let at = 1 + self.rng.index(bytes.len() - 1);
                self.enqueue(due, id, to, PacketKind::Data(bytes.slice(..at)));
                let later = self.rng.within(0..=3);
                self.enqueue(due + later, id, to, PacketKind::Data(bytes.slice(at..)));
            }
            kind => self.enqueue(due, id, to, kind),
        }
    }

    fn reset_both_ends(&mut self, conn: ConnId) {
        for to in [DIALER, ACCEPTER] {
            let due = self.now + self.rng.within(1..=4);
            self.enqueue(due, conn, to, PacketKind::Reset(io::ErrorKind::ConnectionReset));
        }
    }

    /// Queues a packet behind all earlier packets to the same end.
    fn enqueue(&mut self, due: u64, conn: ConnId, to: usize, kind: PacketKind) {
        let Some(connection) = self.conns.get_mut(&conn) else {
            return;
        };
        let end = &mut connection.ends[to];
        let due = due.max(end.last_due);
        end.last_due = due;
        self.queue
            .insert((due, self.next_packet), Packet { conn, to, kind });
        self.next_packet += 1;
    }

    fn deliver(&mut self, packet: Packet) {
        let Some(Packet { conn: id, to, kind }) = self.pass_mtu(packet) else {
            return;
        };
        let Some(conn) = self.conns.get_mut(&id) else {
            return;
        };
        let addr = conn.ends[to].addr;
        let boot = conn.ends[to].boot;
        let powered = self
            .machines
            .get(&addr.ip())
            .is_some_and(|machine| machine.powered);
        if !powered {
            // A machine without power can't send a reset. The sender retransmits until its own deadline
            // expires.
            if !matches!(kind, PacketKind::Reset(_) | PacketKind::Credit(_)) {
                self.enqueue(self.now + RETRY_MS, id, to, kind);
            }
            return;
        }
        if let PacketKind::Syn = kind {
            return self.accept_syn(id, addr);
        }
        let alive = self
            .machines
            .get(&addr.ip())
            .is_some_and(|machine| machine.boots == boot);
        let end = &mut conn.ends[to];
        if end.closed || !alive {
            end.closed = true;
            if !matches!(kind, PacketKind::Reset(_) | PacketKind::Credit(_)) {
                self.send(id, 1 - to, PacketKind::Reset(io::ErrorKind::ConnectionReset));
            }
            self.remove_if_closed(id);
            return;
        }
        match kind {
            PacketKind::Syn => {}
            PacketKind::SynAck => {
                conn.established = true;
                self.wake.extend(end.reader.take());
            }
            PacketKind::Data(bytes) => {
                self.segments += 1;
                *self.bytes.entry(conn.ends[ACCEPTER].addr.port()).or_default() += bytes.len() as u64;
                if let Some((port, text)) = self.watched
                    && conn.ends[ACCEPTER].addr.port() == port
                {
                    self.searched += 1;
                    self.sightings +=
                        u64::from(bytes.windows(text.len()).any(|part| part == text.as_bytes()));
                }
                conn.trace(format_args!(
                    "net {} > {} {} bytes",
                    conn.ends[1 - to].name,
                    conn.ends[to].name,
                    bytes.len()
                ));
                let end = &mut conn.ends[to];
                if end.broken.is_none() {
                    end.inbox.push_back(bytes);
                    self.wake.extend(end.reader.take());
                }
            }
            PacketKind::Fin => {
                end.fin_received = true;
                self.wake.extend(end.reader.take());
            }
            PacketKind::Reset(error) => {
                let peer = conn.ends[1 - to].addr;
                conn.trace(format_args!("net {peer} > {addr} {error}"));
                if conn.is_between_nodes() {
                    let peer = node_at(peer.ip());
                    let what = format_args!("gets an error on a connection with n{peer}: {error}");
                    trace::annotate(node_at(addr.ip()), what);
                }

                let end = &mut conn.ends[to];
                end.broken.get_or_insert(error);
                // As in TCP, a reset also discards unread data.
                end.inbox.clear();
                self.wake.extend(end.reader.take());
                self.wake.extend(end.writer.take());
            }
            PacketKind::Credit(n) => {
                end.credit += n;
                self.wake.extend(end.writer.take());
            }
        }
    }

    /// Handles a SYN: queues the connection at the listener, or refuses it.
    fn accept_syn(&mut self, id: ConnId, addr: SocketAddr) {
        let listener = self.machines.get_mut(&addr.ip()).and_then(|machine| {
            let boot = machine.boots;
            machine
                .listeners
                .get_mut(&addr.port())
                .map(|backlog| (backlog, boot))
        });
        let Some(conn) = self.conns.get_mut(&id) else {
            return;
        };

        let is_refused = self.refusals.contains(&(conn.ends[DIALER].addr.ip(), addr.ip()));
        match listener {
            Some((backlog, boot)) if !conn.ends[DIALER].closed && !is_refused => {
                conn.ends[ACCEPTER].boot = boot;
                backlog.arrived.push_back(id);
                self.wake.extend(backlog.waker.take());
                self.send(id, DIALER, PacketKind::SynAck);
            }
            _ => {
                conn.ends[ACCEPTER].closed = true;
                self.send(id, DIALER, PacketKind::Reset(io::ErrorKind::ConnectionRefused));
            }
        }
    }

    fn crash(&mut self, ip: IpAddr, power_cut: bool) {
        let Some(machine) = self.machines.get_mut(&ip) else {
            return;
        };
        machine.boots += 1;
        machine.powered = !power_cut;
        machine.listeners.clear();
        let mut orphans = Vec::new();
        for (id, conn) in &mut self.conns {
            for side in [DIALER, ACCEPTER] {
                let end = &mut conn.ends[side];
                if end.addr.ip() == ip && !end.closed {
                    end.closed = true;
                    end.reader = None;
                    end.writer = None;
                    orphans.push((*id, 1 - side));
                }
            }
        }
        for (conn, to) in orphans {
            if !power_cut {
                self.send(conn, to, PacketKind::Reset(io::ErrorKind::ConnectionReset));
            }
            self.remove_if_closed(conn);
        }
    }

    /// Removes a connection if both of its ends are closed.
    fn remove_if_closed(&mut self, id: ConnId) {
        if self
            .conns
            .get(&id)
            .is_some_and(|conn| conn.ends.iter().all(|end| end.closed))
        {
            self.conns.remove(&id);
            action_logs::connection_closed(id);
        }
    }

    /// Closes an end that its process has dropped.
    fn close(&mut self, id: ConnId, side: usize) {
        let Some(conn) = self.conns.get_mut(&id) else {
            return;
        };
        let end = &mut conn.ends[side];
        if end.closed {
            return;
        }
        end.closed = true;
        let ip = end.addr.ip();
        let boot = end.boot;
        let unread = !end.inbox.is_empty();
        let fin_sent = end.fin_sent;
        if self.alive(ip, boot) {
            let kind = if unread {
                PacketKind::Reset(io::ErrorKind::ConnectionReset)
            } else if fin_sent {
                return self.remove_if_closed(id);
            } else {
                PacketKind::Fin
            };
            self.send(id, 1 - side, kind);
        }
        self.remove_if_closed(id);
    }
}

#[cfg(test)]
mod tests;

/// Returns the node whose machine has this address. The inverse of `host::ip`.
fn node_at(ip: IpAddr) -> u64 {
    match ip {
        IpAddr::V4(ip) => u64::from(ip.to_bits() & 0xff_ffff),
        IpAddr::V6(_) => 0,
    }
}
