//! Generations: the history of a cluster between two recoveries.
//!
//! A cluster is founded in generation 0. An admin who restores a backup, or continues from the last surviving
//! node, signs a [`Recovery`], which starts the next generation. The log is kept up to the recovery's *cut*;
//! what the old generation did after the cut is abandoned.
//!
//! From generation 1 on, the `state` of a block header is a commitment to the generation and the running
//! digest ([`Lineage::commit`]), and a proof opens that commitment with a [`GenerationProof`]. Headers keep
//! their fields, so a verifier that knows nothing of generations still accepts the proofs of a recovered
//! cluster.

use crate::base::canonical::{Canonical, canonical_struct};
use crate::crypto::digest::{ClusterId, Digest, digest, digest_of};
use crate::crypto::key::{PublicKey, Signature};
use crate::log::block::Header;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub use crate::log::voters::Member;

/// How far a new generation's log indexes start after its cut. The abandoned history used the indexes right
/// after the cut; skipping them keeps block numbers, statement ids and event ids unambiguous.
pub const INDEX_GAP: u64 = 1_000_000_000;

/// Further admins' signatures over the bytes of [`Recovery::digest`].
pub type Cosignatures = BTreeMap<PublicKey, Signature>;

/// An admin's decision to start a new generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recovery {
    /// The cluster, whose id stays the same.
    pub cluster: ClusterId,
    /// The id of the generation that ends.
    pub parent: Digest,
    /// A random value that makes two recoveries of one backup different generations.
    pub salt: Digest,
    /// The last log index that is kept.
    pub cut: u64,
    /// The index of the last block that is kept; 0 if there is none.
    pub block: u64,
    /// The digest of that block's header; zeros if there is none.
    pub head: Digest,
    /// The running digest at the cut.
    pub state: Digest,
    /// The voters of the new generation, in ascending order.
    pub members: Vec<Member>,
    /// The key of the signing admin.
    pub admin: PublicKey,
    /// The admin's signature over the bytes of [`Recovery::digest`].
    pub signature: Signature,
}

canonical_struct!(Recovery {
    cluster,
    parent,
    salt,
    cut,
    block,
    head,
    state,
    members,
    admin,
    signature
});

impl Recovery {
    /// The digest of all fields but the signature.
    pub fn digest(&self) -> Digest {
        let unsigned = Recovery {
            signature: Signature([0; 64]),
            ..self.clone()
        };
        digest("recovery", &unsigned.to_bytes())
    }

    /// Whether `signature` is valid for the key `admin`.
    pub fn is_signed(&self) -> bool {
        self.admin.verify(&self.digest().0, &self.signature)
    }

    /// The keys among `admin` and `cosignatures` whose signatures are valid.
    pub fn signers(&self, cosignatures: &Cosignatures) -> BTreeSet<PublicKey> {
        let digest = self.digest();
        let all = cosignatures.iter().chain([(&self.admin, &self.signature)]);
        let valid = all.filter(|(key, signature)| key.verify(&digest.0, signature));
        valid.map(|(key, _)| *key).collect()
    }

    /// The corresponding entry in a [`Lineage`].
    pub fn link(&self) -> Link {
        Link {
            block: self.block,
            head: self.head,
            recovery: self.digest(),
        }
    }
}

/// The summary of a recovery that proofs include.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// The index of the last block that was kept; 0 if there is none.
    pub block: u64,
    /// The digest of that block's header.
    pub head: Digest,
    /// The result of [`Recovery::digest`].
    pub recovery: Digest,
}

/// The recoveries that led to a generation, oldest first. Empty for generation 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Lineage(pub Vec<Link>);

impl Lineage {
    /// The generation's number. Two recoveries of one backup have the same number, but different ids.
    pub fn number(&self) -> u32 {
        u32::try_from(self.0.len()).unwrap_or(u32::MAX)
    }

    /// The generation's id: zeros for generation 0, then the digest of the parent's id and the fields of the
    /// [`Link`].
    pub fn id(&self) -> Digest {
        self.0.iter().fold(Digest::ZERO, |parent, link| {
            digest_of("generation", |out| {
                parent.encode(out);
                link.block.encode(out);
                link.head.encode(out);
                link.recovery.encode(out);
            })
        })
    }

    /// The `state` of a block header of this generation, given the running digest.
    pub fn commit(&self, state: Digest) -> Digest {
        if self.0.is_empty() {
            state
        } else {
            digest("generation-state", &[self.id().0, state.0].concat())
        }
    }
}

/// A proof of the generation that a block belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GenerationProof {
    /// The block's generation.
    pub lineage: Lineage,
    /// The running digest after the block's entry.
    pub state: Digest,
}

impl GenerationProof {
    /// Whether the header commits to this generation.
    pub fn opens(&self, header: &Header) -> bool {
        self.lineage.commit(self.state) == header.state
    }
}

/// The ledger's record of its generations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Generations {
    /// The recoveries, oldest first.
    pub(crate) recoveries: Vec<Recovery>,
    /// The running digest of each block made after the first recovery, by log index.
    states: BTreeMap<u64, Digest>,
}

canonical_struct!(Generations { recoveries, states });

impl Generations {
    /// The generation that a log index belongs to.
    pub(crate) fn lineage_at(&self, index: u64) -> Lineage {
        let before = self.recoveries.iter().filter(|recovery| recovery.cut < index);
        Lineage(before.map(Recovery::link).collect())
    }

    /// Returns the `state` for the header of a new block, and stores the running digest for its generation
    /// proof.
    pub(crate) fn commit(&mut self, index: u64, state: Digest) -> Digest {
        if !self.recoveries.is_empty() {
            self.states.insert(index, state);
        }
        self.lineage_at(index).commit(state)
    }

    /// The generation proof of a block; `None` in generation 0.
    pub(crate) fn generation_proof(&self, index: u64) -> Option<GenerationProof> {
        Some(GenerationProof {
            state: *self.states.get(&index)?,
            lineage: self.lineage_at(index),
        })
    }
}
