//! The text of a cluster file for nodes on this machine.

use std::io;

use ports::free_address;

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
