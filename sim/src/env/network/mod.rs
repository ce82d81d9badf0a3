//! Simulated TCP, behind [`raft::Network`].
//!
//! Turmoil's TCP never retransmits, so a partition silently kills every connection it touches. Here, as in real TCP, bytes wait and
//! *resume* when the partition heals. Connections can reset in mid-frame, a power cut leaves half-open connections, a paused process
//! keeps its sockets, and the window fills when the receiver doesn't read. As in turmoil, each machine has its own tokio runtime
//! ([`crate::env::host`]), so a crash can occur at any await point.
//!
//! Invariant: the bytes of a connection arrive once and in order, or the connection ends. Packet loss, duplication and reordering
//! appear only as delay. Delivery takes a whole number of milliseconds, at least one.
//!
//! Not modelled: congestion control, DNS (an address is `ip:port`, one IP per machine), and shutting down the read half.

mod handle;
mod lines;
mod link;
mod stream;
mod version_skew;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use parking_lot::Mutex;

pub use self::handle::NetHandle;
use self::lines::Lines;
use self::link::Link;
pub use self::link::{Quality, draw_quality};
use crate::faults::LineProperty;
use crate::support::rng::Rng;
use crate::support::trace;

/// Bytes that may be under way in one direction of a connection before the writer waits for the reader.
const WINDOW: usize = 256 << 10;
/// A machine that is down is asked again after this long.
const RETRY_MS: u64 = 1_000;

/// The network and all that is under way in it.
#[derive(Clone)]
pub struct SimNet(Arc<Mutex<NetState>>);

type ConnId = u64;

/// The two ends of a connection: who dialed, and who accepted.
const DIALER: usize = 0;
const ACCEPTER: usize = 1;

struct NetState {
    now: u64,
    rng: Rng,
    machines: BTreeMap<IpAddr, HostState>,
    links: BTreeMap<(IpAddr, IpAddr), Link>,
    lines: Lines,
    /// Machines that receive nothing on connections that others opened.
    undiallable: BTreeSet<IpAddr>,
    conns: BTreeMap<ConnId, Conn>,
    next_conn: ConnId,
    /// By when they are due, then by when they were sent.
    queue: BTreeMap<(u64, u64), Packet>,
    /// How often links were cut and healed.
    cuts: u64,
    /// Sent into a cut link: when, and what. In order.
    held: BTreeMap<(IpAddr, IpAddr), Vec<(u64, Packet)>>,
    next_packet: u64,
    /// To be woken when the core is no longer borrowed.
    wake: Vec<Waker>,
    segments: u64,
    bytes: u64,
    /// A port, and a text to look for in the connections to it.
    watched: Option<(u16, &'static str)>,
    sightings: u64,
}

#[derive(Default)]
struct HostState {
    /// Which process runs there; those before it are dead.
    boots: u64,
    /// False while it has no power: it answers nothing, not even no.
    powered: bool,
    /// Whether that process speaks the next version of the peers' protocol.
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
    /// Something on the way has forgotten it: nothing arrives any more, and neither end is told.
    lost: bool,
    established: bool,
}

impl Conn {
    fn is_between(&self, a: IpAddr, b: IpAddr) -> bool {
        let ips = self.ends.each_ref().map(|end| end.addr.ip());
        ips == [a, b] || ips == [b, a]
    }
}

struct End {
    addr: SocketAddr,
    /// The same in words: each segment is told of.
    name: Box<str>,
    /// The process that owns it.
    boot: u64,
    inbox: VecDeque<Bytes>,
    /// The other side will send no more.
    finished: bool,
    broken: Option<io::ErrorKind>,
    /// This side has said it will send no more.
    shut: bool,
    /// The process has dropped it, or died.
    gone: bool,
    /// What it may still send before the other side has read.
    credit: usize,
    /// What this side has read and not yet told the other.
    owed: usize,
    /// Nothing may arrive here before what was sent earlier.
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
            finished: false,
            broken: None,
            shut: false,
            gone: false,
            credit: WINDOW,
            owed: 0,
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
    what: PacketKind,
}

enum PacketKind {
    Syn,
    SynAck,
    Data(Bytes),
    Fin,
    Reset(io::ErrorKind),
    /// The other side has read so much.
    Credit(usize),
}

impl SimNet {
    /// An empty network, whose delays this stream decides.
    pub fn new(rng: Rng) -> Self {
        SimNet(Arc::new(Mutex::new(NetState {
            now: 0,
            rng,
            machines: BTreeMap::new(),
            links: BTreeMap::new(),
            lines: Lines::default(),
            undiallable: BTreeSet::new(),
            conns: BTreeMap::new(),
            next_conn: 0,
            queue: BTreeMap::new(),
            cuts: 0,
            held: BTreeMap::new(),
            next_packet: 0,
            wake: Vec::new(),
            segments: 0,
            bytes: 0,
            watched: None,
            sightings: 0,
        })))
    }

    /// Borrows the core, and wakes whom it wants woken afterwards.
    fn with<T>(&self, op: impl FnOnce(&mut NetState) -> T) -> T {
        let (result, wake) = {
            let mut core = self.0.lock();
            let result = op(&mut core);
            (result, std::mem::take(&mut core.wake))
        };
        for waker in wake {
            waker.wake();
        }
        result
    }

    /// Returns the handle for a new process on this machine and invalidates earlier ones. For `newer` see [`version_skew`].
    pub fn attach(&self, ip: IpAddr, newer: bool) -> NetHandle {
        self.with(|core| {
            let machine = core.machines.entry(ip).or_default();
            machine.boots += 1;
            (machine.powered, machine.newer) = (true, newer);
            NetHandle {
                net: self.clone(),
                ip,
                boot: machine.boots,
            }
        })
    }

    /// Ends the process on a machine. With `power_cut` the machine goes silent, and its peers learn of it only
    /// when they hear nothing, or when it is back and knows nothing of their connections; else its kernel
    /// resets them.
    pub fn crash(&self, ip: IpAddr, power_cut: bool) {
        self.with(|core| core.crash(ip, power_cut));
    }

    /// Delivers everything due by `now`.
    pub fn advance(&self, now: u64) {
        self.with(|core| {
            core.now = now;
            while let Some(entry) = core.queue.first_entry() {
                if entry.key().0 > now {
                    break;
                }
                let packet = entry.remove();
                core.deliver(packet);
            }
        });
    }

    /// Lets nothing through from one machine to another, in this direction. What is under way still arrives.
    pub fn cut(&self, from: IpAddr, to: IpAddr) {
        self.with(|core| {
            core.cuts += 1;
            core.link(from, to).cut = true;
        });
    }

    /// How often links were cut and healed: while it stays the same, so does [`SimNet::cuts`].
    pub fn cuts_version(&self) -> u64 {
        self.0.lock().cuts
    }

    /// The ways, from one machine to another, that nothing gets through.
    pub fn cuts(&self) -> BTreeSet<(IpAddr, IpAddr)> {
        let core = self.0.lock();
        let cut = core.links.iter().filter(|(_, link)| link.cut);
        cut.map(|(way, _)| *way).collect()
    }

    /// Heals the cut ways from one machine to another that it is asked about; what waited is sent again when TCP would.
    pub fn heal(&self, heals: impl Fn(IpAddr, IpAddr) -> bool) {
        self.with(|core| {
            core.cuts += 1;
            for ((from, to), link) in &mut core.links {
                link.cut &= !heals(*from, *to);
            }
            let now = core.now;
            let healed = core.held.extract_if(.., |(from, to), _| heals(*from, *to));
            let healed: Vec<_> = healed.collect();
            for (_, waiting) in healed {
                for (since, packet) in waiting {
                    core.send_at(link::retransmit_ms(since, now), packet);
                }
            }
        });
    }

    /// Sets the machines that can't be dialled. What waited for the others is sent again when TCP would.
    pub(crate) fn set_undiallable(&self, machines: BTreeSet<IpAddr>) {
        let before = std::mem::replace(&mut self.0.lock().undiallable, machines);
        if !before.is_empty() {
            let cuts = self.cuts();
            self.heal(|from, to| before.contains(&to) && !cuts.contains(&(from, to)));
        }
    }

    pub(crate) fn is_diallable(&self, machine: IpAddr) -> bool {
        !self.0.lock().undiallable.contains(&machine)
    }

    /// Sets a property of the line between `machine` and the other `nodes`.
    pub(crate) fn set_line(&self, machine: IpAddr, nodes: Vec<IpAddr>, property: LineProperty, value: u64) {
        let lines = &mut self.0.lock().lines;
        lines.nodes.extend(nodes);
        lines.values.insert((machine, property), value);
    }

    /// Resets every link to the default quality.
    pub fn restore_quality(&self) {
        self.with(|core| {
            core.lines = Lines::default();
            for link in core.links.values_mut() {
                link.quality = Quality::default();
            }
        });
    }

    /// Changes the quality of the way from one machine to another, in this direction.
    pub fn set_quality(&self, from: IpAddr, to: IpAddr, quality: Quality) {
        self.with(|core| core.link(from, to).quality = quality);
    }

    /// Resets every connection between two machines.
    pub fn reset(&self, a: IpAddr, b: IpAddr) {
        self.with(|core| {
            let between = core.conns.iter().filter(|(_, conn)| conn.is_between(a, b));
            let ids: Vec<ConnId> = between.map(|(id, _)| *id).collect();
            for id in ids {
                core.break_both(id);
            }
        });
    }

    /// Something between two machines forgets their connections, as a firewall does that was restarted: what is sent on them from here on
    /// vanishes, and neither end is told.
    pub fn lose(&self, a: IpAddr, b: IpAddr) {
        self.with(|core| {
            let between = core.conns.values_mut().filter(|conn| conn.is_between(a, b));
            between.for_each(|conn| conn.lost = true);
        });
    }

    /// Looks for a text in all segments of connections to this port from now on.
    pub fn watch(&self, port: u16, text: &'static str) {
        self.0.lock().watched = Some((port, text));
    }

    /// How many segments had that text.
    pub fn sightings(&self) -> u64 {
        self.0.lock().sightings
    }

    /// Segments delivered so far, and the bytes in them.
    pub fn work(&self) -> (u64, u64) {
        let core = self.0.lock();
        (core.segments, core.bytes)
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

    /// Whether one of its two ends is of a newer build.
    fn is_newer(&self, conn: ConnId) -> bool {
        let mut ends = self.conns.get(&conn).into_iter().flat_map(|conn| &conn.ends);
        ends.any(|end| {
            self.machines
                .get(&end.addr.ip())
                .is_some_and(|machine| machine.newer)
        })
    }

    /// Sends something to one end of a connection, from the other.
    fn send(&mut self, conn: ConnId, to: usize, what: PacketKind) {
        self.send_at(self.now, Packet { conn, to, what });
    }

    /// As [`NetState::send`], leaving at a later time.
    fn send_at(&mut self, leaves: u64, packet: Packet) {
        let Packet { conn: id, to, .. } = packet;
        let Some(conn) = self.conns.get(&id).filter(|conn| !conn.lost) else {
            return;
        };
        let way = (conn.ends[1 - to].addr.ip(), conn.ends[to].addr.ip());
        let link = self.links.entry(way).or_default();
        if link.cut || (to == ACCEPTER && self.undiallable.contains(&way.1)) {
            self.held.entry(way).or_default().push((leaves, packet));
            return;
        }
        let is_data = matches!(packet.what, PacketKind::Data(_));
        let breaks = is_data && self.rng.chance(link.quality.reset);
        let due = if breaks {
            self.now + 1
        } else {
            let bytes = match &packet.what {
                PacketKind::Data(bytes) => bytes.len() as u64,
                _ => 0,
            };
            leaves + link.draw_ms(&mut self.rng) + self.lines.delay_ms(&mut self.rng, way, id, bytes, leaves)
        };
        let split = link.quality.split;
        match packet.what {
            // Part of it arrives, then both ends learn that the connection is gone.
            PacketKind::Data(bytes) if breaks => {
                let part = bytes.slice(..self.rng.index(bytes.len()));
                if !part.is_empty() {
                    self.put(due, id, to, PacketKind::Data(part));
                }
                self.break_both(id);
            }
            PacketKind::Data(bytes) if bytes.len() > 1 && self.rng.chance(split) => {
                let at = 1 + self.rng.index(bytes.len() - 1);
                self.put(due, id, to, PacketKind::Data(bytes.slice(..at)));
                let later = self.rng.within(0..=3);
                self.put(due + later, id, to, PacketKind::Data(bytes.slice(at..)));
            }
            what => self.put(due, id, to, what),
        }
    }

    fn break_both(&mut self, conn: ConnId) {
        for to in [DIALER, ACCEPTER] {
            let due = self.now + self.rng.within(1..=4);
            self.put(due, conn, to, PacketKind::Reset(io::ErrorKind::ConnectionReset));
        }
    }

    /// Queues something, behind all that goes to the same end.
    fn put(&mut self, due: u64, conn: ConnId, to: usize, what: PacketKind) {
        let Some(between) = self.conns.get_mut(&conn) else {
            return;
        };
        let end = &mut between.ends[to];
        let due = due.max(end.last_due);
        end.last_due = due;
        self.queue
            .insert((due, self.next_packet), Packet { conn, to, what });
        self.next_packet += 1;
    }

    fn deliver(&mut self, packet: Packet) {
        let Packet { conn: id, to, what } = packet;
        let Some(conn) = self.conns.get_mut(&id) else {
            return;
        };
        let (addr, boot) = (conn.ends[to].addr, conn.ends[to].boot);
        let powered = self
            .machines
            .get(&addr.ip())
            .is_some_and(|machine| machine.powered);
        if !powered {
            // Nobody is there to say no. The sender tries again, and its own deadlines decide.
            if !matches!(what, PacketKind::Reset(_) | PacketKind::Credit(_)) {
                self.put(self.now + RETRY_MS, id, to, what);
            }
            return;
        }
        if let PacketKind::Syn = what {
            return self.accept_syn(id, addr);
        }
        let alive = self
            .machines
            .get(&addr.ip())
            .is_some_and(|machine| machine.boots == boot);
        let end = &mut conn.ends[to];
        if end.gone || !alive {
            end.gone = true;
            if !matches!(what, PacketKind::Reset(_) | PacketKind::Credit(_)) {
                self.send(id, 1 - to, PacketKind::Reset(io::ErrorKind::ConnectionReset));
            }
            self.forget(id);
            return;
        }
        match what {
            PacketKind::Syn => {}
            PacketKind::SynAck => {
                conn.established = true;
                self.wake.extend(end.reader.take());
            }
            PacketKind::Data(bytes) => {
                self.segments += 1;
                self.bytes += bytes.len() as u64;
                if let Some((port, text)) = self.watched
                    && conn.ends[ACCEPTER].addr.port() == port
                {
                    self.sightings +=
                        u64::from(bytes.windows(text.len()).any(|part| part == text.as_bytes()));
                }
                trace::record(format_args!(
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
                end.finished = true;
                self.wake.extend(end.reader.take());
            }
            PacketKind::Reset(kind) => {
                trace::record(format_args!("net {} > {} {kind}", conn.ends[1 - to].addr, addr));
                let end = &mut conn.ends[to];
                end.broken.get_or_insert(kind);
                // What had arrived and was not read is gone as well, as TCP has it.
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
        match listener {
            Some((backlog, boot)) if !conn.ends[DIALER].gone => {
                conn.ends[ACCEPTER].boot = boot;
                backlog.arrived.push_back(id);
                self.wake.extend(backlog.waker.take());
                self.send(id, DIALER, PacketKind::SynAck);
            }
            _ => {
                conn.ends[ACCEPTER].gone = true;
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
                if end.addr.ip() == ip && !end.gone {
                    end.gone = true;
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
            self.forget(conn);
        }
    }

    /// Forgets a connection that neither side has any more.
    fn forget(&mut self, id: ConnId) {
        if self
            .conns
            .get(&id)
            .is_some_and(|conn| conn.ends.iter().all(|end| end.gone))
        {
            self.conns.remove(&id);
        }
    }

    /// The process has dropped its end.
    fn close(&mut self, id: ConnId, side: usize) {
        let Some(conn) = self.conns.get_mut(&id) else {
            return;
        };
        let end = &mut conn.ends[side];
        if end.gone {
            return;
        }
        end.gone = true;
        let (ip, boot, unread, shut) = (end.addr.ip(), end.boot, !end.inbox.is_empty(), end.shut);
        if self.alive(ip, boot) {
            let what = if unread {
                PacketKind::Reset(io::ErrorKind::ConnectionReset)
            } else if shut {
                return self.forget(id);
            } else {
                PacketKind::Fin
            };
            self.send(id, 1 - side, what);
        }
        self.forget(id);
    }
}

#[cfg(test)]
mod tests;
