//! Keeps tokens off connections that others can read.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::address::{is_loopback, split_scheme};
use crate::simulator::Simulator;

static IS_ACCEPTED: AtomicBool = AtomicBool::new(false);

/// Lets all clients of this process send tokens in plain HTTP to other hosts. Call it only if something else
/// encrypts those connections, such as a VPN.
pub fn accept_plain_text() {
    IS_ACCEPTED.store(true, Ordering::Relaxed);
}

/// Whether a client with a key or a token calls the node at this address.
#[must_use]
pub fn may_send_token(address: &str) -> bool {
    let (is_https, _) = split_scheme(address);
    // The simulator's addresses are made up, and its programs' requests never leave this machine.
    is_https || is_loopback(address) || IS_ACCEPTED.load(Ordering::Relaxed) || Simulator::detect().is_some()
}

/// Why nothing was sent to this address.
pub(crate) fn refusal(address: &str) -> String {
    format!(
        "{address}: a token would cross the network in plain text, so nothing was sent. Use the node's https:// address, or \
         accept plain-text if a VPN encrypts the connection"
    )
}
