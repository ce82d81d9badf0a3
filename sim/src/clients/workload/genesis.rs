//! The keys, addresses and epoch length of a seed's cluster, shared by nodes and clients.

use ed25519_dalek::SigningKey;
use ledger::{Digest, NodeId, PublicKey};

use crate::env::host::ip;
pub(crate) use crate::env::network::PEER_PORT;
use crate::support::rng::Rng;

/// Length of an epoch; not related to virtual time, since the clients name epochs themselves.
pub(crate) const EPOCH_LENGTH_MS: u64 = 900_000;
/// The length of an epoch in a jointly founded cluster, whose epochs follow the ledger's time.
pub(crate) const PARTIES_EPOCH_LENGTH_MS: u64 = 2_000;
/// An id that no simulated cluster has.
pub(super) const OTHER_CLUSTER: Digest = Digest([0xee; 32]);

/// A node's signing key after `renewed` key rotations.
pub(crate) fn node_key(seed: u64, node: NodeId, renewed: u64) -> SigningKey {
    match renewed {
        0 => key(seed, "node", node),
        n => key(seed, &format!("node, renewed {n} times,"), node),
    }
}

/// A node's peer address.
pub(crate) fn peer(node: NodeId) -> String {
    format!("{}:{PEER_PORT}", ip(node))
}

/// Derives a key from the seed. `owner` and `id` are `node` and a node id, `gateway` and 0, or `admin` and 0
/// to 2.
pub(crate) fn key(seed: u64, owner: &str, id: u64) -> SigningKey {
    SigningKey::from_bytes(&Rng::fork(seed, &format!("key of {owner} {id}")).bytes())
}

/// The public key of a signing key.
pub(crate) fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}
