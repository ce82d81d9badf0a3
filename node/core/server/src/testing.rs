//! Test fixtures: a one-node cluster whose only key has every role.

use ed25519_dalek::SigningKey;
use ledger::{Genesis, PublicKey, Timestamp};

/// The test key pair.
pub(crate) fn key() -> (SigningKey, PublicKey) {
    let key = SigningKey::from_bytes(&[1; 32]);
    let public = PublicKey(key.verifying_key().to_bytes());
    (key, public)
}

/// The genesis of the test cluster.
pub(crate) fn genesis() -> Genesis {
    let (_, public) = key();
    Genesis {
        salt: [7; 32],
        created: Timestamp::ZERO,
        epoch_ms: 900_000,
        nodes: vec![(1, public)],
        admins: vec![public],
        gateways: vec![public],
        development: true,
    }
}
