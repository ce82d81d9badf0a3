//! Counts the voters' signatures of a checkpoint (docs/internals/rules.md, "Checkpoints").

use ledger::checkpoint::{Certificate, Context};
use ledger::{Digest, Envelope, NodeId, PublicKey};

use crate::runtime::checkpoints::Signatures;

/// The signatures of one checkpoint that this node has, compared with the state that it computed.
pub(super) struct Tally<'a> {
    pub(super) context: &'a Context,
    pub(super) own_digest: Digest,
    pub(super) signatures: Signatures,
}

impl Tally<'_> {
    /// Whether a majority has signed this node's state.
    pub(super) fn has_majority(&self) -> bool {
        self.has_majority_for(self.own_digest)
    }

    /// Whether a majority has signed another state.
    pub(super) fn is_outvoted(&self) -> bool {
        let mut signed = self.signatures.values();
        signed.any(|(digest, _)| *digest != self.own_digest && self.has_majority_for(*digest))
    }

    /// Whether a voter has signed this node's state.
    pub(super) fn agrees(&self, voter: NodeId) -> bool {
        let key = self.context.voters().key(voter);
        key.is_some_and(|key| self.has_signed(&key, self.own_digest))
    }

    /// The valid ones among the signatures that a peer offers. Voters who already agree are skipped.
    pub(super) fn accept(&self, offered: &Signatures) -> Signatures {
        let voters = self.context.voters().0.iter().flatten();
        voters
            .filter_map(|voter| voter.key)
            .filter(|key| !self.has_signed(key, self.own_digest))
            .filter_map(|key| Some((key, *offered.get(&key)?)))
            .filter(|(key, (digest, signature))| key.verify(&self.context.message(*digest).0, signature))
            .collect()
    }

    /// The certificate made of the signatures of this node's state.
    pub(super) fn certificate(&self, endorsements: Vec<Envelope>) -> Certificate {
        let agreeing = self
            .signatures
            .iter()
            .filter(|(_, (digest, _))| *digest == self.own_digest)
            .map(|(key, (_, signature))| (*key, *signature));
        Certificate::new(self.own_digest, agreeing.collect(), endorsements)
    }

    fn has_majority_for(&self, digest: Digest) -> bool {
        self.context.is_majority(|key| self.has_signed(key, digest))
    }

    fn has_signed(&self, key: &PublicKey, digest: Digest) -> bool {
        self.signatures
            .get(key)
            .is_some_and(|(signed, _)| *signed == digest)
    }
}
