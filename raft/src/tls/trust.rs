//! Decides which key a peer may authenticate with.
//!
//! The registry comes from the log, so a node that is behind doesn't know the newest keys, and can't get the
//! log from a leader that has one. It therefore also accepts keys that the operator has pinned, and keys in
//! the registry of a peer that it trusts. Neither overrides a revocation in its own registry.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A node's Ed25519 public key.
pub type NodeKey = [u8; 32];

/// The node keys as of the last applied log entry.
#[derive(Clone, Debug, Default)]
pub struct KeyRegistry {
    /// The keys in force.
    pub keys: BTreeMap<u64, NodeKey>,
    /// Keys that are never accepted again.
    pub revoked: BTreeSet<NodeKey>,
    /// Nodes that were removed. Each is accepted with its last key until it has left Raft's membership,
    /// because that change may need its vote.
    pub removed: BTreeSet<u64>,
}

/// Why a key is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distrust {
    Removed,
    Revoked,
    /// The key belongs to this other node.
    OtherNode(u64),
    Unknown,
}

impl Distrust {
    /// The reason for the logs of both nodes: `by` refuses the `key` of `node`.
    pub(crate) fn describe(self, node: u64, key: &NodeKey, by: u64) -> String {
        let shown = format!("node {node} presented the key {}", URL_SAFE_NO_PAD.encode(key));
        match self {
            Distrust::Removed => format!("node {node} was removed from the cluster"),
            Distrust::Revoked => format!("{shown}, which is revoked"),
            Distrust::OtherNode(owner) => format!("{shown}, which belongs to node {owner}"),
            Distrust::Unknown => format!("{shown}, which node {by} doesn't know as registered"),
        }
    }
}

/// All that a node knows about its peers' keys.
#[derive(Default)]
pub(super) struct Trust {
    registry: KeyRegistry,
    pub(super) pinned: BTreeMap<u64, NodeKey>,
    /// Raft's members.
    pub(super) members: BTreeSet<u64>,
    /// The last key that each node had in the registry, and the keys that were seen to be replaced.
    last: BTreeMap<u64, NodeKey>,
    replaced: BTreeSet<NodeKey>,
    /// By peer: the key it authenticated with, and the keys in its registry.
    reported: BTreeMap<u64, (NodeKey, BTreeMap<u64, NodeKey>)>,
}

impl Trust {
    pub(super) fn registered(&self) -> &BTreeMap<u64, NodeKey> {
        &self.registry.keys
    }

    pub(super) fn set_registry(&mut self, registry: KeyRegistry) {
        for (node, key) in &registry.keys {
            let before = self.last.insert(*node, *key);
            self.replaced.extend(before.filter(|before| before != key));
        }
        self.registry = registry;
    }

    /// Records a peer's registry. It counts as long as that peer's key is accepted without relying on other
    /// peers.
    pub(super) fn report(&mut self, peer: u64, peer_key: NodeKey, keys: BTreeMap<u64, NodeKey>) {
        self.reported.insert(peer, (peer_key, keys));
    }

    pub(super) fn check(&self, node: u64, key: &NodeKey) -> Result<(), Distrust> {
        let is_reported = || {
            self.reported.iter().any(|(peer, (peer_key, keys))| {
                keys.get(&node) == Some(key) && self.check_locally(*peer, peer_key).is_ok()
            })
        };
        match self.check_locally(node, key) {
            Err(Distrust::Unknown) if is_reported() => Ok(()),
            verdict => verdict,
        }
    }

    fn check_locally(&self, node: u64, key: &NodeKey) -> Result<(), Distrust> {
        let is_pinned = self.pinned.get(&node) == Some(key) && !self.replaced.contains(key);
        if self.registry.removed.contains(&node) {
            let is_its_key = is_pinned || self.last.get(&node) == Some(key);
            return if is_its_key && self.members.contains(&node) {
                Ok(())
            } else {
                Err(Distrust::Removed)
            };
        }
        if self.registry.revoked.contains(key) {
            return Err(Distrust::Revoked);
        }
        match self.registry.keys.iter().find(|(_, known)| *known == key) {
            Some((owner, _)) if *owner == node => Ok(()),
            Some((owner, _)) => Err(Distrust::OtherNode(*owner)),
            None if is_pinned => Ok(()),
            None => Err(Distrust::Unknown),
        }
    }

    /// The keys that are accepted for a node, the registered one first.
    pub(super) fn accepted(&self, node: u64) -> Vec<NodeKey> {
        let reported = self.reported.values().map(|(_, keys)| keys);
        let sources = [&self.last, &self.pinned].into_iter().chain(reported);
        let mut accepted = Vec::new();
        for key in sources.filter_map(|keys| keys.get(&node)) {
            if !accepted.contains(key) && self.check(node, key).is_ok() {
                accepted.push(*key);
            }
        }
        accepted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registry(keys: &[(u64, u8)], revoked: &[u8], removed: &[u64]) -> KeyRegistry {
        KeyRegistry {
            keys: keys.iter().map(|(node, key)| (*node, [*key; 32])).collect(),
            revoked: revoked.iter().map(|key| [*key; 32]).collect(),
            removed: removed.iter().copied().collect(),
        }
    }

    #[test]
    fn pinned_and_reported_keys_count_until_they_or_their_reporter_are_revoked() {
        let mut trust = Trust::default();
        trust.set_registry(registry(&[(1, 1), (2, 2)], &[9], &[]));
        trust.pinned = [(3, [3; 32]), (5, [9; 32])].into();
        trust.report(2, [2; 32], registry(&[(4, 4), (6, 9), (7, 1)], &[], &[]).keys);
        trust.report(4, [4; 32], registry(&[(8, 8)], &[], &[]).keys);
        for (node, key, verdict) in [
            (1, 1, Ok(())),
            (3, 3, Ok(())),
            (4, 4, Ok(())),
            (1, 4, Err(Distrust::Unknown)),
            (5, 9, Err(Distrust::Revoked)),
            (6, 9, Err(Distrust::Revoked)),
            (7, 1, Err(Distrust::OtherNode(1))),
            (8, 8, Err(Distrust::Unknown)),
        ] {
            assert_eq!(trust.check(node, &[key; 32]), verdict, "node {node}, key {key}");
        }
        trust.set_registry(registry(&[(1, 1), (2, 12)], &[2, 9], &[]));
        assert_eq!(trust.check(4, &[4; 32]), Err(Distrust::Unknown));
    }

    #[test]
    fn a_removed_node_keeps_only_its_last_key_and_only_while_it_is_a_member() {
        let mut trust = Trust {
            pinned: [(2, [2; 32])].into(),
            members: [1, 2].into(),
            ..Trust::default()
        };
        trust.set_registry(registry(&[(1, 1), (2, 2)], &[], &[]));
        trust.set_registry(registry(&[(1, 1), (2, 12)], &[2], &[]));
        trust.set_registry(registry(&[(1, 1)], &[2, 12], &[2]));
        assert_eq!(trust.accepted(2), [[12; 32]]);
        trust.members.remove(&2);
        assert_eq!(trust.check(2, &[12; 32]), Err(Distrust::Removed));
    }
}
