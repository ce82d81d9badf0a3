//! Free loopback ports, for local clusters and for the tests of `raft`.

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

#[cfg(test)]
mod tests {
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
