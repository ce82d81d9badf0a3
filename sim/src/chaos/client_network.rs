//! The clients' network: maps a node's simulated address to its real one.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use futures::future::BoxFuture;
use local_cluster::NodeAddresses;
use raft::{BoxStream, Listener, Network, TcpNetwork};

use crate::clients::workload::http::API_PORT;
use crate::env::host::ip;

/// Real TCP connections, dialled by the nodes' simulated addresses.
#[derive(Debug)]
pub(super) struct ClientNetwork {
    real: BTreeMap<String, String>,
}

impl ClientNetwork {
    pub(super) fn new(addresses: &[NodeAddresses]) -> Self {
        let name = |node: &NodeAddresses| SocketAddr::new(ip(node.id), API_PORT).to_string();
        ClientNetwork {
            real: addresses
                .iter()
                .map(|node| (name(node), node.api.clone()))
                .collect(),
        }
    }
}

impl Network for ClientNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        match self.real.get(addr) {
            Some(real) => TcpNetwork.dial(real),
            None => Box::pin(async move { Err(io::Error::other(format!("no node has the address {addr}"))) }),
        }
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move { Err(io::Error::other(format!("clients can't listen on {addr}"))) })
    }
}
