//! Passes the ledger's node keys to the peers' TLS.

use ledger::Ledger;
use raft::{KeyRegistry, PeerTls};

/// Follows the node keys entry by entry, so a revoked key is refused from the entry that revokes it.
#[derive(Default)]
pub(crate) struct PeerKeys {
    tls: Option<PeerTls>,
    /// The number of keys, revoked keys and removed nodes when they were last passed on. Every change raises
    /// it.
    published: usize,
}

impl PeerKeys {
    pub(crate) fn new(tls: Option<PeerTls>) -> Self {
        PeerKeys { tls, published: 0 }
    }

    /// Passes the keys on if they have changed. A ledger without a genesis has none, and changes nothing.
    pub(crate) fn publish(&mut self, ledger: &Ledger) {
        let Some(tls) = &self.tls else { return };
        let keys = ledger.node_keys();
        let revoked = ledger.revoked_keys();
        let removed = &ledger.members().removed;
        let count = keys.len() + revoked.len() + removed.len();
        if std::mem::replace(&mut self.published, count) != count {
            tls.set_registry(KeyRegistry {
                keys: keys.iter().map(|(node, key)| (*node, key.0)).collect(),
                revoked: revoked.iter().map(|key| key.0).collect(),
                removed: removed.clone(),
            });
        }
    }
}
