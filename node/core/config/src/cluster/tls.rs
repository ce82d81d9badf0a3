//! The cluster file's settings for encryption.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use gridseal_client::address::is_loopback;
pub use gridseal_client::address::{api_url, split_scheme};
use ledger::{NodeId, PublicKey};
use serde::Deserialize;

use super::{Cluster, Exposure};

/// Whether connections between nodes use TLS.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "lowercase")]
pub enum PeerTlsMode {
    /// Plain text only.
    #[default]
    Off,
    /// TLS with peers that have it, plain text with the others.
    Preferred,
    /// TLS only.
    Required,
}

/// The `[tls]` table and the related options of each `[[node]]`. Read apart from [`super::Cluster`],
/// because its paths are relative to the file's directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tls {
    /// Whether peer connections use TLS, if the file says so; see [`Cluster::default_peer_tls`]. Ignored in a
    /// jointly founded cluster, which always requires TLS.
    pub peers: Option<PeerTlsMode>,
    /// A PEM file of certificates that clients trust besides the system's.
    pub ca: Option<PathBuf>,
    /// Node keys that are accepted before this node's log has them.
    pub pinned: BTreeMap<NodeId, PublicKey>,
    /// The nodes that serve HTTPS.
    pub https: BTreeMap<NodeId, HttpsFiles>,
}

/// The PEM files of a node that serves HTTPS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpsFiles {
    /// The path of the certificate chain: the node's certificate, followed by any intermediate ones.
    pub cert: PathBuf,
    /// The path of the certificate's private key.
    pub key: PathBuf,
}

impl Tls {
    /// Resolves relative paths against the cluster file's directory.
    pub(super) fn beside(mut self, file: &Path) -> Tls {
        let https = self
            .https
            .values_mut()
            .flat_map(|files| [&mut files.cert, &mut files.key]);
        for path in https.chain(&mut self.ca) {
            *path = file.parent().unwrap_or(file).join(&*path);
        }
        self
    }
}

impl Cluster {
    /// The first address beyond loopback at which a node is reached by its peers, or listens for them.
    #[must_use]
    pub fn remote_peer(&self) -> Option<&str> {
        let addresses = self.nodes.iter().flat_map(|node| [&node.peer, &node.bind_peer]);
        addresses
            .map(String::as_str)
            .find(|address| !is_loopback(address))
    }

    /// The mode of a file without `tls.peers`.
    #[must_use]
    pub fn default_peer_tls(&self) -> PeerTlsMode {
        match self.remote_peer() {
            Some(_) => PeerTlsMode::Required,
            None => PeerTlsMode::Off,
        }
    }

    /// Whether the operator has accepted traffic without TLS beyond loopback.
    #[must_use]
    pub fn accepts_plain_text(&self) -> bool {
        self.accept.contains(Exposure::PLAIN_TEXT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_require_tls_unless_all_are_reached_and_listen_on_loopback() {
        for (second, expected) in [
            ("peer = 'localhost:4'", PeerTlsMode::Off),
            ("peer = '[::1]:4'\nbind_api = '0.0.0.0:3'", PeerTlsMode::Off),
            ("peer = 'b.example:4'", PeerTlsMode::Required),
            (
                "peer = 'b.example:4'\nbind_peer = '127.0.0.1:4'",
                PeerTlsMode::Required,
            ),
            (
                "peer = '127.0.0.1:4'\nbind_peer = '0.0.0.0:4'",
                PeerTlsMode::Required,
            ),
        ] {
            let first = "[[node]]\nid = 1\napi = '127.0.0.1:1'\npeer = '127.0.0.1:2'";
            let text = format!("{first}\n[[node]]\nid = 2\napi = '127.0.0.1:3'\n{second}");
            let cluster = Cluster::parse("c.toml", &text).expect("valid");
            assert_eq!(cluster.default_peer_tls(), expected, "{second}");
        }
    }
}
