//! Keeps tokens off connections that others can read.

use crate::Connector;
use crate::address::{is_loopback, split_scheme};
use crate::simulator::Simulator;

impl Connector {
    /// Whether a client with a key or a token calls the node at this address.
    #[doc(hidden)]
    #[must_use]
    pub fn may_send_token(&self, address: &str) -> bool {
        let (is_https, _) = split_scheme(address);
        // The simulator's addresses are made up, and its programs' requests never leave this machine.
        is_https || is_loopback(address) || self.accepts_plain_text() || Simulator::detect().is_some()
    }
}

/// Why nothing was sent to this address.
pub(crate) fn refusal(address: &str) -> String {
    format!(
        "{address}: a token would cross the network in plain text, so nothing was sent. Use the node's https:// address, or \
         accept plain-text if a VPN encrypts the connection"
    )
}
