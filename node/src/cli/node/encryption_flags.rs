//! The options of `gridseal node` that override the cluster file's encryption.

use std::path::PathBuf;

use clap::Args;
use config::{HttpsFiles, PeerTlsMode};
use host::encryption::Overrides;

#[derive(Debug, Args)]
pub(in crate::cli) struct EncryptionFlags {
    /// Whether connections between nodes use TLS; overrides tls.peers of the cluster file.
    #[arg(long, value_name = "MODE")]
    peer_tls: Option<PeerTlsMode>,
    /// Serve the API over HTTPS with this PEM certificate chain; overrides https_cert of the cluster file.
    #[arg(long, value_name = "FILE", requires = "https_key")]
    https_cert: Option<PathBuf>,
    /// The certificate's PEM private key.
    #[arg(long, value_name = "FILE", requires = "https_cert")]
    https_key: Option<PathBuf>,
}

impl EncryptionFlags {
    pub(super) fn overrides(&self) -> Overrides {
        let named = self.https_cert.clone().zip(self.https_key.clone());
        Overrides {
            peer_tls: self.peer_tls,
            https: named.map(|(cert, key)| HttpsFiles { cert, key }),
        }
    }
}
