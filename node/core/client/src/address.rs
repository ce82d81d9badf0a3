//! The address of a node's API, and the addresses of a node that only dials out.
//!
//! Such a node has no address that another host could use. Its card has names under two reserved domains
//! (RFC 6761) instead, so that cards, cluster files and the log keep their formats.

use std::net::IpAddr;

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

/// The host of an API or peer address, without the brackets of IPv6.
#[must_use]
pub fn host_of(address: &str) -> &str {
    let (_, authority) = split_scheme(address);
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

/// Whether only this machine can be meant by an API or peer address. No name is resolved, because the answer
/// could change before the connection is made.
#[must_use]
pub fn is_loopback(address: &str) -> bool {
    let host = host_of(address).trim_end_matches('.').to_ascii_lowercase();
    match host.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().is_loopback(),
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_addresses_and_the_names_under_localhost_stay_on_this_machine() {
        for address in [
            "127.0.0.1:1",
            "127.8.9.10:1",
            "[::1]:1",
            "[::ffff:127.0.0.1]:1",
            "LocalHost:1",
            "https://barn.dial-out.localhost:1",
        ] {
            assert!(is_loopback(address), "{address}");
        }
        for address in [
            "0.0.0.0:1",
            "[::]:1",
            "192.0.2.1:1",
            "localhost.example:1",
            "127.0.0.1.example:1",
            "127.0.0.1:1@a.example:1",
        ] {
            assert!(!is_loopback(address), "{address}");
        }
    }
}
