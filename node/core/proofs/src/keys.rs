//! Public keys in their text form, and signed envelopes.

use ed25519_dalek::SigningKey;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::{Action, ClusterId, Envelope, Nonce, PublicKey, Timestamp};

/// The public half of a key.
#[must_use]
pub fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

/// Signs an action for a cluster.
pub fn sign_envelope(
    key: &SigningKey,
    cluster: ClusterId,
    nonce: Nonce,
    not_after: Timestamp,
    action: Action,
) -> Envelope {
    Envelope::sign(key, cluster, nonce, not_after, action)
}

/// A public key as JWK's `x`: base64url without padding.
#[must_use]
pub fn key_x(key: &PublicKey) -> String {
    base64url(&key.0)
}

/// Parses a public key from a JWK's `x`.
///
/// # Errors
/// Returns a message if `x` isn't the base64url of 32 bytes.
pub fn parse_key_x(x: &str) -> Result<PublicKey, String> {
    let bytes = base64url_decode(x).ok_or_else(|| format!("{x:?} is not base64url without padding"))?;
    let bytes: [u8; 32] = bytes
        .try_into()
        .map_err(|bytes: Vec<u8>| format!("{x:?} has {} bytes, expected 32", bytes.len()))?;
    Ok(PublicKey(bytes))
}
