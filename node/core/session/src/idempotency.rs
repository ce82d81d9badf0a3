//! The keys that make a write safe to retry.

use gridseal_client::new_nonce;

use crate::Error;

/// A random idempotency key.
pub fn random_key() -> Result<String, Error> {
    Ok(hex::encode(new_nonce()?))
}
