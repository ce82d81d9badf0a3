//! Free ports, and the text of a cluster file that uses them.

use std::io;
use std::net::TcpListener;
use std::sync::atomic::{AtomicU32, Ordering};

/// Returns a loopback `host:port` that is free now and was not returned before in this process.
///
/// The port is below the ephemeral range, so no outgoing connection takes it while its node is down.
pub fn free_address() -> io::Result<String> {
    const FIRST: u32 = 10_000;
    const COUNT: u32 = 20_000;
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // Concurrent processes start at different ports.
    let offset = std::process::id().wrapping_mul(211);
    (0..COUNT)
        .map(|_| FIRST + offset.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed)) % COUNT)
        .map(|port| format!("127.0.0.1:{port}"))
        .find(|address| TcpListener::bind(address).is_ok())
        .ok_or_else(|| io::Error::other(format!("no free port between {FIRST} and {}", FIRST + COUNT)))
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
}
