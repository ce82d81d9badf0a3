//! Tells a cluster that is down from one that is worth waiting for.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use config::identity;
use futures::stream::{FuturesUnordered, StreamExt as _};
use gridseal_client::address::is_loopback;
use gridseal_client::{Client, Connector, simulated_nodes};
use tokio::time::timeout;

use crate::cluster_file;
use crate::error::Error;

/// How long a node may take to accept or refuse a connection.
const CONNECT: Duration = Duration::from_secs(1);

/// The nodes that a command calls, and how it reaches them.
#[derive(Clone, Debug)]
pub struct Nodes {
    /// Each is `host:port` or `https://host:port`.
    pub addresses: Vec<String>,
    /// What their clients trust and accept.
    pub connector: Connector,
    /// Whether the command has read the file of a production cluster, which `up` doesn't start.
    pub has_production_file: bool,
}

impl Nodes {
    /// A client of these nodes, without credentials.
    pub fn client(&self, call_timeout: Duration) -> Client {
        self.connector.client(self.addresses.clone(), call_timeout)
    }

    /// Whether the command's cluster file, or the genesis in this directory, is a production cluster's.
    fn is_production(&self) -> bool {
        self.has_production_file
            || identity::load_genesis(Path::new(cluster_file::DATA)).is_ok_and(|genesis| !genesis.development)
    }
}

/// Fails if all of these nodes refuse connections, since there is then no cluster to wait for, or if retrying
/// can't help because their certificates are refused.
pub async fn check_listening(nodes: &Nodes) -> Result<(), Error> {
    if simulated_nodes().is_some() {
        return Ok(());
    }
    let mut untrusted = None;
    let mut attempts: FuturesUnordered<_> = nodes
        .addresses
        .iter()
        .map(|node| async move { (node, timeout(CONNECT, nodes.connector.connect(node)).await) })
        .collect();
    while let Some((node, attempt)) = attempts.next().await {
        match attempt {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {}
            Ok(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                untrusted.get_or_insert(Error::Untrusted {
                    node: node.clone(),
                    source: error,
                });
            }
            // The node is listening, or has another problem that the request itself will report.
            _ => return Ok(()),
        }
    }

    Err(untrusted.unwrap_or_else(|| Error::ConnectionRefused {
        nodes: nodes.addresses.clone(),
        is_started_by_up: nodes.addresses.iter().all(|node| is_loopback(node)) && !nodes.is_production(),
    }))
}
