//! The keys, addresses and epoch length of a seed's cluster, shared by nodes and clients.

use ed25519_dalek::SigningKey;
use ledger::{NodeId, PublicKey};

use crate::env::host::ip;
use crate::support::rng::Rng;

/// The port nodes listen on for each other.
pub(crate) const PEER_PORT: u16 = 4000;
/// Length of an epoch; not related to virtual time, since the clients name epochs themselves.
pub(crate) const EPOCH_LENGTH_MS: u64 = 900_000;
/// The same in a jointly founded cluster, whose epochs follow the ledger's time.
pub(crate) const PARTIES_EPOCH_LENGTH_MS: u64 = 2_000;

/// The keys that a node signs with, one after the other.
pub fn node_key(seed: u64, node: NodeId, renewed: u64) -> SigningKey {
    match renewed {
        0 => key(seed, "node", node),
        n => key(seed, &format!("node, renewed {n} times,"), node),
    }
}

/// Where a node's peers reach it.
pub fn peer(node: NodeId) -> String {
    format!("{}:{PEER_PORT}", ip(node))
}

/// The keys of a seed's cluster: of `node` so and so, of `gateway` 0, of `admin` 0 to 2.
pub fn key(seed: u64, whose: &str, id: u64) -> SigningKey {
    let mut bytes = [0; 32];
    Rng::fork(seed, &format!("key of {whose} {id}")).fill(&mut bytes);
    SigningKey::from_bytes(&bytes)
}

/// The public half.
pub fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}
