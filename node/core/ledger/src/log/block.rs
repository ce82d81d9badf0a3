//! Seal blocks, which nodes sign. Each log entry that produces seals or clearings produces one block, and
//! blocks form a hash chain.

use crate::base::canonical::canonical_struct;
use crate::crypto::digest::{ClusterId, Digest, digest};
use crate::crypto::jws;
use crate::crypto::key::{PublicKey, Signature};
use crate::log::voters::{NodeId, Voters};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The header of a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Header {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The index of the log entry that made the seals.
    pub index: u64,
    /// The number of seals and clearings; 0 only in an [empty block](crate::Body::EmptyBlock).
    pub count: u32,
    /// The Merkle root over the seals' digests, in creation order.
    pub root: Digest,
    /// The digest of the previous block's header; zeros for the first block.
    pub previous: Digest,
    /// The ledger's running digest after this entry; after a recovery, a commitment to that and to the
    /// [`crate::log::generation`].
    pub state: Digest,
    /// The digest of the voters in force at this index.
    pub voters: Digest,
}

canonical_struct!(Header {
    cluster,
    index,
    count,
    root,
    previous,
    state,
    voters
});

impl Header {
    /// The header as RFC 8785 canonical JSON: member names sorted, no white space; digests are lower-case
    /// hexadecimal strings, `count` and `index` integers below 2^53. These bytes are what is signed.
    pub fn to_json(&self) -> String {
        format!(
            r#"{{"cluster":"{}","count":{},"index":{},"previous":"{}","root":"{}","state":"{}","voters":"{}"}}"#,
            self.cluster, self.count, self.index, self.previous, self.root, self.state, self.voters
        )
    }

    /// The digest of the header's canonical JSON, which the next block stores as `previous`.
    pub fn digest(&self) -> Digest {
        digest("header", self.to_json().as_bytes())
    }

    /// The JWS signing input for this header and the signing node's key.
    pub fn signing_input(&self, key: &PublicKey) -> String {
        jws::signing_input(key, self.to_json().as_bytes())
    }
}

/// A node's signature over a header, as stored in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attestation {
    /// The signing node.
    pub node: NodeId,
    /// The index of the block's entry.
    pub index: u64,
    /// The digest of the header that was signed.
    pub header: Digest,
    /// The signature over [`Header::signing_input`].
    pub signature: Signature,
}

canonical_struct!(Attestation {
    node,
    index,
    header,
    signature
});

/// A block and its signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The signed header.
    pub header: Header,
    /// The header's digest.
    pub digest: Digest,
    /// The voters in force at the block's index, with their keys at that time.
    pub voters: Arc<Voters>,
    /// The digests of its clearings and seals, in order: the leaves of its Merkle tree.
    pub seals: Vec<Digest>,
    /// The signatures so far.
    pub signatures: BTreeMap<NodeId, Signature>,
    /// Whether this block or a later one has a quorum of signatures.
    pub certified: bool,
}

canonical_struct!(Block {
    header,
    digest,
    voters,
    seals,
    signatures,
    certified
});
