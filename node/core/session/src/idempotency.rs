//! The keys that make a write safe to retry.

use causes::Failure;
use gridseal_client::new_nonce;

/// A random idempotency key.
pub fn random_key() -> Result<String, Failure> {
    Ok(hex::encode(new_nonce()?))
}
