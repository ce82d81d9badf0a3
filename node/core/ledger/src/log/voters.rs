//! Voters: the nodes whose signatures certify a block, and the quorum.
//!
//! Raft supplies the voters ([`crate::Ledger::apply_membership`]) and the ledger their keys. During a
//! membership change there are two configurations, and each needs its own quorum.

use crate::base::canonical::{Canonical, canonical_struct};
use crate::crypto::digest::{Digest, digest};
use crate::crypto::key::PublicKey;
use crate::log::refusal::Refusal;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use crate::base::id::NodeId;

/// A voting node and its signing key, if it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Voter {
    /// The node's id.
    pub node: NodeId,
    /// The node's signing key. A node without one counts as a voter but can't sign.
    pub key: Option<PublicKey>,
}

canonical_struct!(Voter { node, key });

/// The configurations in force: one, or two while the membership changes; each sorted by node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Voters(pub Vec<Vec<Voter>>);

impl Voters {
    /// The digest of `list of configurations, each a list of (node, key?)`: the header's `voters`.
    pub fn digest(&self) -> Digest {
        digest("voters", &self.0.to_bytes())
    }

    /// The key with which `node` votes, if it votes and has one.
    pub fn key(&self, node: NodeId) -> Option<PublicKey> {
        self.0
            .iter()
            .flatten()
            .find(|voter| voter.node == node)
            .and_then(|voter| voter.key)
    }

    /// Whether `node` votes in any configuration.
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.iter().flatten().any(|voter| voter.node == node)
    }

    /// Whether these signers are a quorum of every configuration. False if there is no configuration or an
    /// empty one.
    pub fn certified_by(&self, signers: &BTreeSet<NodeId>) -> bool {
        !self.0.is_empty()
            && self.0.iter().all(|config| {
                let signed = config
                    .iter()
                    .filter(|voter| signers.contains(&voter.node))
                    .count();
                !config.is_empty() && signed >= quorum(config.len())
            })
    }
}

impl Canonical for Voters {
    fn encode(&self, out: &mut crate::base::canonical::Encoder) {
        self.0.encode(out);
    }

    fn decode(
        from: &mut crate::base::canonical::Decoder<'_>,
    ) -> Result<Self, crate::base::canonical::DecodeError> {
        Vec::decode(from).map(Voters)
    }
}

/// The certification quorum of `n` voters: `⌊(n + b) / 2⌋ + 1` with `b = ⌊(n − 1) / 3⌋`, so that two quorums
/// have an honest voter in common even if `b` sign anything.
pub fn quorum(n: usize) -> usize {
    let faulty = n.saturating_sub(1) / 3;
    (n + faulty) / 2 + 1
}

/// The desired membership, towards which the leader moves Raft's. Certificates use the membership that Raft
/// has reached ([`Voters`]).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// The nodes that joined after the genesis, with the address at which their peers reach them.
    pub joined: BTreeMap<NodeId, String>,
    /// Nodes that should vote.
    pub voters: BTreeSet<NodeId>,
    /// Nodes that were removed permanently.
    pub removed: BTreeSet<NodeId>,
}

canonical_struct!(Members {
    joined,
    voters,
    removed
});

/// A voter of a new generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The node's id.
    pub node: NodeId,
    /// The node's block signing key.
    pub key: PublicKey,
    /// The node's peer address.
    pub peer: String,
}

canonical_struct!(Member { node, key, peer });

/// The current voters and the nodes' keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct Membership {
    configs: Vec<BTreeSet<NodeId>>,
    keys: BTreeMap<NodeId, PublicKey>,
    revoked: BTreeSet<PublicKey>,
    members: Members,
    /// The voters, derived from the other fields and shared by all blocks created while they are in force.
    voters: Arc<Voters>,
}

impl Membership {
    /// Registers the genesis nodes. They become the voters unless a Raft membership was already applied.
    pub(crate) fn begin(&mut self, nodes: &[(NodeId, PublicKey)]) {
        self.keys = nodes.iter().copied().collect();
        self.members.voters = self.keys.keys().copied().collect();
        if self.configs.is_empty() {
            self.configs = vec![self.keys.keys().copied().collect()];
        }
        self.derive();
    }

    pub(crate) fn set(&mut self, configs: Vec<BTreeSet<NodeId>>) {
        self.configs = configs;
        self.derive();
    }

    /// The nodes that the admins chose as voters, and that vote in every configuration.
    pub(crate) fn established(&self) -> impl Iterator<Item = &NodeId> {
        let votes = |node: &&NodeId| self.configs.iter().all(|config| config.contains(*node));
        self.members.voters.iter().filter(votes)
    }

    /// Registers a node's key. A key belongs to one node permanently, and so does an id.
    pub(crate) fn register(
        &mut self,
        node: NodeId,
        key: PublicKey,
        peer: Option<&String>,
    ) -> Result<(), Refusal> {
        if self.members.removed.contains(&node) {
            return Err(Refusal::NodeRemoved { node });
        }
        let anothers = self
            .keys
            .iter()
            .any(|(other, theirs)| *other != node && *theirs == key);
        if anothers || self.revoked.contains(&key) {
            return Err(Refusal::KeyTaken {});
        }
        if let Some(old) = self.keys.insert(node, key)
            && old != key
        {
            self.revoked.insert(old);
        }
        if let Some(peer) = peer {
            self.members.joined.insert(node, peer.clone());
        }
        self.derive();
        Ok(())
    }

    /// Promotes a member to voter.
    pub(crate) fn promote(&mut self, node: NodeId) -> Result<(), Refusal> {
        if !self.keys.contains_key(&node) {
            return Err(Refusal::UnknownNode { node });
        }
        self.members.voters.insert(node);
        Ok(())
    }

    /// Revokes a node's key, vote and membership.
    pub(crate) fn revoke(&mut self, node: NodeId) -> Result<(), Refusal> {
        if self.members.voters.iter().all(|voter| *voter == node) {
            return Err(Refusal::LastVoter { node });
        }
        let key = self.keys.remove(&node).ok_or(Refusal::UnknownNode { node })?;
        self.members.voters.remove(&node);
        self.members.joined.remove(&node);
        self.members.removed.insert(node);
        self.revoked.insert(key);
        self.derive();
        Ok(())
    }

    /// Makes these the only members and voters. All others are removed, and keys that are no longer used are
    /// revoked. An id that was removed before may return with a new key: its old disk belongs to an earlier
    /// generation and is refused.
    pub(crate) fn replace(
        &mut self,
        members: &[Member],
        founders: &[(NodeId, PublicKey)],
    ) -> Result<(), Refusal> {
        let keys: BTreeMap<NodeId, PublicKey> =
            members.iter().map(|member| (member.node, member.key)).collect();
        let used: BTreeSet<PublicKey> = keys.values().copied().collect();
        let moved = |(node, key): (&NodeId, &PublicKey)| used.contains(key) && keys.get(node) != Some(key);
        if used.len() != keys.len() || !used.is_disjoint(&self.revoked) || self.keys.iter().any(moved) {
            return Err(Refusal::KeyTaken {});
        }
        self.revoked
            .extend(self.keys.values().filter(|key| !used.contains(key)));
        let known = self.members.removed.iter().chain(self.keys.keys());
        let joined = members
            .iter()
            .filter(|member| founders.iter().all(|(founder, _)| *founder != member.node));
        self.members = Members {
            joined: joined.map(|member| (member.node, member.peer.clone())).collect(),
            voters: keys.keys().copied().collect(),
            removed: known.filter(|node| !keys.contains_key(node)).copied().collect(),
        };
        self.keys = keys;
        self.set(vec![self.members.voters.clone()]);
        Ok(())
    }

    fn derive(&mut self) {
        let config = |nodes: &BTreeSet<NodeId>| {
            nodes
                .iter()
                .map(|node| Voter {
                    node: *node,
                    key: self.keys.get(node).copied(),
                })
                .collect()
        };
        self.voters = Arc::new(Voters(self.configs.iter().map(config).collect()));
    }

    pub(crate) fn members(&self) -> &Members {
        &self.members
    }

    pub(crate) fn voters(&self) -> &Arc<Voters> {
        &self.voters
    }

    pub(crate) fn keys(&self) -> &BTreeMap<NodeId, PublicKey> {
        &self.keys
    }

    pub(crate) fn revoked(&self) -> &BTreeSet<PublicKey> {
        &self.revoked
    }

    pub(crate) fn is_revoked(&self, key: &PublicKey) -> bool {
        self.revoked.contains(key)
    }
}

impl Canonical for Membership {
    fn encode(&self, out: &mut crate::base::canonical::Encoder) {
        self.configs.encode(out);
        self.keys.encode(out);
        self.revoked.encode(out);
        self.members.encode(out);
    }

    fn decode(
        from: &mut crate::base::canonical::Decoder<'_>,
    ) -> Result<Self, crate::base::canonical::DecodeError> {
        let mut membership = Membership {
            configs: Canonical::decode(from)?,
            keys: Canonical::decode(from)?,
            revoked: Canonical::decode(from)?,
            members: Canonical::decode(from)?,
            voters: Arc::default(),
        };
        membership.derive();
        Ok(membership)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_sizes_match_the_specification() {
        for (n, q) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 4), (6, 4), (7, 5)] {
            assert_eq!(quorum(n), q, "{n} voters");
        }
    }

    #[test]
    fn the_latest_registered_address_of_a_node_wins() {
        let mut membership = Membership::default();
        for (peer, reached_at) in [("old:1", "old:1"), ("new:1", "new:1"), ("", "new:1")] {
            let peer = Some(peer.to_owned()).filter(|peer| !peer.is_empty());
            membership
                .register(4, PublicKey([4; 32]), peer.as_ref())
                .expect("a new node, or the same");
            assert_eq!(membership.members().joined[&4], reached_at);
        }
    }

    #[test]
    fn a_quorum_is_the_smallest_size_at_which_any_two_share_an_honest_voter() {
        for n in 1..=50usize {
            let b = (n - 1) / 3;
            // Two quorums of q share at least 2q − n voters, which must exceed the b dishonest ones.
            let least = (1..=n).find(|q| 2 * q > n + b).expect("all n always suffice");
            assert_eq!(quorum(n), least, "{n} voters");
        }
    }
}
