//! The client of a cluster's API, re-exported from [`gridseal_client`]. A program that runs no node can
//! depend on that crate alone.

pub use gridseal_client::{
    ApiRequest, ApiResponse, Client, Error, RawResponse, missing_in_words, stream, trust_ca_file,
};
pub use gridseal_client::{new_nonce, simulated_nodes};

/// Connects to `host:port` or `https://host:port`.
///
/// # Errors
/// The network's error; `InvalidData` if the certificate is refused or the port doesn't serve HTTPS.
pub async fn connect(address: &str) -> std::io::Result<raft::BoxStream> {
    Ok(Box::new(gridseal_client::connect(address).await?))
}
