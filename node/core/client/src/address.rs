//! The address of a node's API.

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
