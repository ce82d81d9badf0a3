//! The address of a node's API, and the addresses of a node that only dials out.
//!
//! Such a node has no address that another host could use. Its card has names under two reserved domains
//! (RFC 6761) instead, so that cards, cluster files and the log keep their formats.

/// The domain of the API of a node that only dials out. Its names mean this host, also to browsers and curl.
pub const DIAL_OUT_API_DOMAIN: &str = ".dial-out.localhost";
/// The domain of its peer address, which never resolves.
pub const DIAL_OUT_PEER_DOMAIN: &str = ".dial-out.invalid";

/// Whether an API or peer address is that of a node that only dials out.
#[must_use]
pub fn is_dial_out(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.ends_with(DIAL_OUT_API_DOMAIN) || host.ends_with(DIAL_OUT_PEER_DOMAIN)
}

/// The port of an address on this host's loopback interface.
#[must_use]
pub fn on_loopback(address: &str) -> String {
    format!("127.0.0.1:{}", address.rsplit(':').next().unwrap_or_default())
}

/// Splits an API address, `host:port` or `https://host:port`, into whether it uses HTTPS and `host:port`.
#[must_use]
pub fn split_scheme(address: &str) -> (bool, &str) {
    match address.strip_prefix("https://") {
        Some(authority) => (true, authority),
        None => (false, address),
    }
}

/// The URL of an API address.
#[must_use]
pub fn api_url(address: &str) -> String {
    match split_scheme(address) {
        (true, _) => address.to_owned(),
        (false, authority) => format!("http://{authority}"),
    }
}
