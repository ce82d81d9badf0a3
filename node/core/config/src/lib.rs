//! The files from which a node starts: the cluster file ([`Cluster`]), the genesis with the secret keys
//! ([`identity`]), and the certificate for [`https`].
//!
//! The server, the commands and the simulator all read them through this crate.

mod cluster;
pub mod https;
pub mod identity;
mod pem_block;

pub use cluster::{
    Actors, Archiving, Cluster, ConfigError, Exposure, HttpsFiles, Limits, Log, Member, PeerTlsMode, SHIPPED,
    Sealing, Timing, Tls, api_url, check_address, split_scheme,
};
pub use pem_block::to_pem;
