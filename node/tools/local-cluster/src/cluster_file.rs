//! Free ports, and the text of a cluster file that uses them.

use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

use parking_lot::Mutex;

/// These ports are below the ephemeral range, so no outgoing connection takes one while its node is down.
const PORTS: Range<u16> = 10_000..30_000;
/// How many ports are reserved at once.
const BLOCK: u16 = 100;

/// Hands out ports from blocks that no other allocator uses, in this process or another.
struct Allocator {
    /// A block is reserved by a UDP socket on its first port, until the process ends.
    reservations: Vec<UdpSocket>,
    unused: Range<u16>,
}

impl Allocator {
    const fn new() -> Self {
        Self {
            reservations: Vec::new(),
            unused: 0..0,
        }
    }

    fn next(&mut self) -> Option<u16> {
        loop {
            let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
            if let Some(port) = self.unused.find(is_free) {
                return Some(port);
            }
            let reserve = |first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?));
            let (first, reservation) = PORTS.step_by(BLOCK.into()).find_map(reserve)?;
            self.reservations.push(reservation);
            self.unused = first..first + BLOCK;
        }
    }
}

/// Returns a loopback `host:port` that is free now and was not returned before, in this process or in another
/// that still runs.
pub fn free_address() -> io::Result<String> {
    static ALLOCATOR: Mutex<Allocator> = Mutex::new(Allocator::new());
    let port = ALLOCATOR.lock().next();
    port.map(|port| format!("127.0.0.1:{port}"))
        .ok_or_else(|| io::Error::other(format!("no free port between {} and {}", PORTS.start, PORTS.end)))
}

/// One `[[node]]` table of a cluster file. Addresses are `host:port`.
#[derive(Clone, Debug)]
pub struct NodeAddresses {
    /// The node's id.
    pub id: u64,
    /// Where clients reach it.
    pub api: String,
    /// Where its peers reach it, possibly through a proxy.
    pub peer: String,
    /// Where it listens for peers.
    pub bind_peer: String,
    /// False for a node that joins later.
    pub genesis: bool,
}

impl NodeAddresses {
    /// A founding node that its peers reach directly.
    pub fn new(id: u64, api: String, peer: String) -> Self {
        Self {
            id,
            api,
            bind_peer: peer.clone(),
            peer,
            genesis: true,
        }
    }

    /// The same on two free loopback ports.
    pub fn free(id: u64) -> io::Result<Self> {
        Ok(Self::new(id, free_address()?, free_address()?))
    }
}

/// Returns the text of a cluster file, to which further tables can be appended.
pub fn cluster_file<'a>(
    epoch_ms: u64,
    development: bool,
    nodes: impl IntoIterator<Item = &'a NodeAddresses>,
) -> String {
    let mut text = format!("epoch_ms = {epoch_ms}\ndevelopment = {development}\n");
    for node in nodes {
        text += &format!(
            "[[node]]\nid = {}\napi = \"{}\"\npeer = \"{}\"\nbind_peer = \"{}\"\ngenesis = {}\n",
            node.id, node.api, node.peer, node.bind_peer, node.genesis
        );
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn addresses_differ() {
        let node = super::NodeAddresses::free(1).expect("two ports");
        assert_ne!(node.api, node.peer);
    }

    /// Nothing listens on the ports, as while their nodes are down.
    #[test]
    fn two_allocators_never_return_the_same_port() {
        let mut allocators = [super::Allocator::new(), super::Allocator::new()];
        let ports: std::collections::BTreeSet<u16> = (0..500)
            .map(|turn| allocators[turn % 2].next().expect("a port"))
            .collect();
        assert_eq!(ports.len(), 500);
    }
}
