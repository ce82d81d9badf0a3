//! The cause `plain-text`: what would leave this host without TLS, and the option that accepts it.

pub mod wording;

use std::path::Path;

use causes::Report;
use config::identity::host_certificate::generated_files;
use config::{Cluster, Member, PeerTlsMode, Tls};
use gridseal_client::Connector;
use gridseal_client::address::is_loopback;

use crate::error::Error;

/// Stops a command with a key or a token unless it can call at least one of these nodes.
pub fn check_token(nodes: &[String], connector: &Connector) -> Result<(), Error> {
    if nodes.is_empty() || nodes.iter().any(|node| connector.may_send_token(node)) {
        return Ok(());
    }

    let open = Vec::from_iter(nodes.iter().map(|node| wording::token(node)));
    Err(Error::TokenInPlainText { open })
}

/// The open cause if the nodes connect in this mode.
pub fn of_peers(cluster: &Cluster, mode: PeerTlsMode) -> Option<Report> {
    if mode != PeerTlsMode::Off || cluster.accepts_plain_text() {
        return None;
    }
    cluster.remote_peer().map(wording::peers)
}

/// Whether the node's cluster file forbids it to serve plain HTTP.
pub(crate) fn needs_https(cluster: &Cluster, node: &Member) -> bool {
    !is_loopback(&node.bind_api) && !cluster.accepts_plain_text()
}

/// The open cause if this node has no certificate.
pub fn of_api(cluster: &Cluster, node: &Member, data: &Path) -> Option<Report> {
    needs_https(cluster, node).then(|| wording::api(cluster, node, data))
}

/// The open causes of a cluster whose nodes all run from `data`. `file` is `None` for the built-in one.
pub fn of_all_nodes(cluster: &Cluster, file: Option<&Path>, data: &Path) -> Result<Vec<Report>, Error> {
    let tls = file.map_or(Ok(Tls::default()), Tls::read)?;
    let mut open = Vec::from_iter(tls.peers.and_then(|mode| of_peers(cluster, mode)));

    for node in &cluster.nodes {
        if !tls.https.contains_key(&node.id) && !generated_files(data, node.id).key.exists() {
            open.extend(of_api(cluster, node, data));
        }
    }
    Ok(open)
}
