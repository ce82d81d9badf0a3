//! The cluster file's settings for encryption.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub use gridseal_client::address::{api_url, split_scheme};
use ledger::{NodeId, PublicKey};
use serde::Deserialize;

/// Whether connections between nodes use TLS.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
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
    /// Whether peer connections use TLS. Ignored in a jointly founded cluster, which always requires TLS.
    pub peers: PeerTlsMode,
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
