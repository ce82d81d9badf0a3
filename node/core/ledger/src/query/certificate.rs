//! Certificates: offline proofs that a seal or a clearing is final.
//!
//! A [`Proof`] contains the seal, its Merkle path to its block's root, the block's header, the following
//! headers up to the first one with a quorum (none if the block has one), the signatures as a JWS, and the
//! voters. [`verify`] needs only that and the verifier's own list of node keys.
//!
//! # Recomputing the seal's digest from its JSON
//!
//! The members of `seal` are encoded as in [`crate::base::canonical`], in the order `cluster, asset, epoch,
//! version, watermark, previous, root, upstream_from, upstream_to, residual, position, energy_in, energy_out,
//! co2_in, co2_out, contracts, approvals`: digests and keys as their bytes, ids as strings, numbers as
//! integers, `contracts` as a list of `contract, energy, reason?`, `approvals` as a list of keys. SHA-256
//! over `gridseal/seal/v1\0` and these bytes is the leaf. It is hashed together with the path's `salt`, if
//! there is one.
//!
//! # Which signatures count
//!
//! A signature counts if it has exactly the protected header of [`crate::crypto::jws::protected`], the
//! verifier lists its key, and its node votes with that key at the certified header's index. This is checked
//! per configuration, because a forged configuration could give the same nodes other keys. The voters must
//! hash to the header's `voters`, and the verifier's list must equal them exactly (in a joint configuration,
//! one of the two sets). The header itself names the voters, so accepting a superset would let any listed
//! node forge a header in which it is the only voter. Verifying an old seal therefore needs the list of its
//! time.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::jws;
use crate::crypto::key::{PublicKey, Signature};
use crate::crypto::merkle::{self, Path};
use crate::log::block::{Block, Header};
use crate::log::voters::{NodeId, Voter, Voters, quorum};
use crate::market::{Clearing, FillProof};
use crate::model::asset::AssetId;
use crate::model::seal::Seal;
use crate::state::ledger::Ledger;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One signature of a JWS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JwsSignature {
    /// The protected header, base64url.
    pub protected: String,
    /// The signature, base64url.
    pub signature: String,
}

/// A JWS in general JSON serialization (RFC 7515 §7.2.1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The bytes of the certified header, base64url.
    pub payload: String,
    /// The signatures, one per node.
    pub signatures: Vec<JwsSignature>,
}

/// Everything needed to verify a seal offline, except the node keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The seal's content.
    pub seal: Seal,
    /// The Merkle path from the seal's digest to the header's root.
    pub path: Path,
    /// The header of the block that contains the seal.
    pub header: Header,
    /// The subsequent headers up to the one that was signed; empty if that is `header`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chain: Vec<Header>,
    /// The signatures over the last of these headers.
    pub certificate: Certificate,
    /// The voters at the signed header's index.
    pub voters: Voters,
}

/// Like a [`Proof`], for a clearing and optionally one member's fill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are those of a `Proof`")]
pub struct ClearingProof {
    pub clearing: Clearing,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<FillProof>,
    pub path: Path,
    pub header: Header,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chain: Vec<Header>,
    pub certificate: Certificate,
    pub voters: Voters,
}

/// The part of a proof that doesn't depend on the kind of its leaf.
struct Inclusion<'a> {
    path: &'a Path,
    header: &'a Header,
    chain: &'a [Header],
    certificate: &'a Certificate,
    voters: &'a Voters,
}

/// The place of a leaf in the chain.
struct Location<'a> {
    path: Path,
    /// The block that contains the leaf.
    block: &'a Block,
    /// The block whose signatures cover it: the same or a later one.
    signed: &'a Block,
    /// The headers after `block`, up to that of `signed`.
    chain: Vec<Header>,
}

/// The result of a successful verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The seal's digest.
    pub digest: Digest,
    /// The nodes whose signatures count.
    pub signers: BTreeSet<NodeId>,
    /// The number of voters and of required signatures in each configuration.
    pub quorums: Vec<(usize, usize)>,
    /// The number of headers between the seal's block and the signed one.
    pub distance: usize,
}

/// The reason why a proof is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum VerifyError {
    /// The path doesn't lead from the seal to the header's root.
    #[error("the path does not lead from the seal's content (digest {digest}) to the block's root {root}")]
    Path {
        /// The digest of the content as given.
        digest: Digest,
        /// The expected root.
        root: Digest,
    },
    /// Seal and header belong to different clusters.
    #[error("the header at {index} belongs to a different cluster than the seal")]
    Cluster {
        /// The header's block index.
        index: u64,
    },
    /// A header doesn't link to its predecessor.
    #[error("the header at {index} does not follow the header before it")]
    Chain {
        /// The header's block index.
        index: u64,
    },
    /// The JWS payload is not the expected header.
    #[error("the certificate's payload is not the header at {index}")]
    Payload {
        /// The header's block index.
        index: u64,
    },
    /// The voters are not those of the header.
    #[error("the voters do not hash to the `voters` of the header at {index}")]
    Voters {
        /// The header's block index.
        index: u64,
    },
    /// A voter's key isn't on the verifier's list.
    #[error("node {node} votes with a key that is not on your list")]
    Untrusted { node: NodeId },
    /// The verifier lists nodes that don't vote.
    #[error(
        "the voters at {index} are {voters:?}, but your list also has {listed:?}: it must be exactly the list that \
         was in force then, or one of its nodes could forge a certificate alone"
    )]
    Listed {
        /// The index of the header.
        index: u64,
        /// The voters.
        voters: BTreeSet<NodeId>,
        /// The listed nodes that are not voters, or that vote with another key.
        listed: BTreeSet<NodeId>,
    },
    /// A signature is invalid.
    #[error("signature {place} (from 0) is invalid: {fault}")]
    Signature { place: usize, fault: &'static str },
    /// Too few voters signed.
    #[error(
        "{signed} of {voters} voters signed; {needed} are needed. Signatures arrive shortly after sealing: fetch the proof again"
    )]
    Quorum {
        /// The number of valid signatures.
        signed: usize,
        voters: usize,
        /// The number of signatures required.
        needed: usize,
    },
    /// A member's path doesn't lead to the clearing's root.
    #[error("the clearing does not contain this fill of `{asset}`")]
    Fill { asset: AssetId },
}

/// Verifies a proof against the verifier's own list of node keys. Performs no I/O.
///
/// # Errors
/// Returns the first [`VerifyError`], checking in the order content, path, chain, payload, voters,
/// signatures, quorum.
pub fn verify(proof: &Proof, trusted: &[(NodeId, PublicKey)]) -> Result<Verdict, VerifyError> {
    let inclusion = Inclusion {
        path: &proof.path,
        header: &proof.header,
        chain: &proof.chain,
        certificate: &proof.certificate,
        voters: &proof.voters,
    };
    verify_leaf(proof.seal.digest(), proof.seal.cluster, &inclusion, trusted)
}

/// Like [`verify`], for a clearing.
///
/// # Errors
/// The member's fill is not part of the clearing, or as for [`verify`].
pub fn verify_clearing(
    proof: &ClearingProof,
    trusted: &[(NodeId, PublicKey)],
) -> Result<Verdict, VerifyError> {
    let clearing = &proof.clearing;
    if let Some(member) = proof.member.as_ref().filter(|member| !member.is_in(clearing)) {
        return Err(VerifyError::Fill {
            asset: member.fill.asset.clone(),
        });
    }
    let inclusion = Inclusion {
        path: &proof.path,
        header: &proof.header,
        chain: &proof.chain,
        certificate: &proof.certificate,
        voters: &proof.voters,
    };
    verify_leaf(clearing.digest(), clearing.cluster, &inclusion, trusted)
}

fn verify_leaf(
    digest: Digest,
    cluster: Digest,
    proof: &Inclusion<'_>,
    trusted: &[(NodeId, PublicKey)],
) -> Result<Verdict, VerifyError> {
    let root = proof.header.root;
    if proof.path.root(&digest, u64::from(proof.header.count)) != Some(root) {
        return Err(VerifyError::Path { digest, root });
    }
    if proof.header.cluster != cluster {
        return Err(VerifyError::Cluster {
            index: proof.header.index,
        });
    }

    let signed = follow_chain(proof.header, proof.chain)?;
    let index = signed.index;
    let payload = signed.to_json();
    if jws::base64url_decode(&proof.certificate.payload).as_deref() != Some(payload.as_bytes()) {
        return Err(VerifyError::Payload { index });
    }

    if proof.voters.digest() != signed.voters {
        return Err(VerifyError::Voters { index });
    }
    check_list(index, proof.voters, trusted)?;

    let signers = signers(proof, &payload)?;
    check_quorums(proof.voters, &signers)?;

    let configs = proof.voters.0.iter();
    Ok(Verdict {
        digest,
        signers: signers.into_keys().collect(),
        quorums: configs
            .map(|config| (config.len(), quorum(config.len())))
            .collect(),
        distance: proof.chain.len(),
    })
}

/// Checks that each header links to the one before it, and returns the last.
fn follow_chain<'a>(first: &'a Header, chain: &'a [Header]) -> Result<&'a Header, VerifyError> {
    let mut last = first;
    for next in chain {
        let index = next.index;
        if next.cluster != last.cluster {
            return Err(VerifyError::Cluster { index });
        }
        if next.previous != last.digest() || index <= last.index {
            return Err(VerifyError::Chain { index });
        }
        last = next;
    }
    Ok(last)
}

/// Checks that a quorum of each configuration has signed.
fn check_quorums(voters: &Voters, signers: &BTreeMap<NodeId, PublicKey>) -> Result<(), VerifyError> {
    // Without any configuration, the loop below would accept a proof that nobody signed.
    if voters.0.is_empty() {
        return Err(VerifyError::Quorum {
            signed: 0,
            voters: 0,
            needed: 1,
        });
    }

    let has_signed = |voter: &&Voter| voter.key.is_some() && signers.get(&voter.node) == voter.key.as_ref();
    for config in &voters.0 {
        let signed = config.iter().filter(has_signed).count();
        let needed = quorum(config.len());
        if signed < needed {
            return Err(VerifyError::Quorum {
                signed,
                voters: config.len(),
                needed,
            });
        }
    }
    Ok(())
}

/// Checks that the verifier's list matches the voters, or one of their two configurations.
fn check_list(index: u64, voters: &Voters, trusted: &[(NodeId, PublicKey)]) -> Result<(), VerifyError> {
    let trusted: BTreeSet<(NodeId, PublicKey)> = trusted.iter().copied().collect();
    // Keep the given order and any duplicates, so that a list that repeats a voter is detected.
    let keyed = |config: &[Voter]| -> Vec<(NodeId, PublicKey)> {
        config
            .iter()
            .filter_map(|voter| Some((voter.node, voter.key?)))
            .collect()
    };
    let mut configs = voters.0.iter().map(|config| keyed(config));
    if configs.any(|config| config.iter().eq(&trusted)) {
        return Ok(());
    }

    // The list is wrong. The rest only finds out how, for the message.
    let all: Vec<(NodeId, PublicKey)> = voters.0.iter().flat_map(|config| keyed(config)).collect();
    if let Some((node, _)) = all.iter().find(|voter| !trusted.contains(voter)) {
        return Err(VerifyError::Untrusted { node: *node });
    }
    Err(VerifyError::Listed {
        index,
        voters: all.iter().map(|(node, _)| *node).collect(),
        listed: trusted
            .iter()
            .filter(|listed| !all.contains(listed))
            .map(|(node, _)| *node)
            .collect(),
    })
}

/// The voters with a valid signature, and their keys.
fn signers(proof: &Inclusion<'_>, payload: &str) -> Result<BTreeMap<NodeId, PublicKey>, VerifyError> {
    let mut signers = BTreeMap::new();
    for (place, signature) in proof.certificate.signatures.iter().enumerate() {
        let broken = |fault| VerifyError::Signature { place, fault };
        let voter = proof.voters.0.iter().flatten().find_map(|voter| {
            let key = voter.key?;
            let expected = jws::base64url(jws::protected(&key, jws::TYP_BLOCK).as_bytes());
            (expected == signature.protected).then_some((voter.node, key))
        });
        let (node, key) = voter
            .ok_or_else(|| broken("its protected header names no voter's key, or another alg or typ"))?;

        let bytes = jws::base64url_decode(&signature.signature).and_then(|bytes| bytes.try_into().ok());
        let bytes: [u8; 64] = bytes.ok_or_else(|| broken("it is not 64 bytes long"))?;
        let input = jws::signing_input(&key, payload.as_bytes());
        if !key.verify(input.as_bytes(), &Signature(bytes)) {
            return Err(broken("it does not match the key and this header"));
        }
        if signers.insert(node, key).is_some() {
            return Err(broken("its node signed twice"));
        }
    }
    Ok(signers)
}

impl Ledger {
    /// The proof of a seal (of the newest version if none is given), with all signatures so far; it verifies
    /// once the block is certified. `None` if there is no such seal.
    pub fn proof(&self, asset: &AssetId, epoch: Epoch, version: Option<u32>) -> Option<Proof> {
        let record = self.seal_record(asset, epoch, version)?;
        let Location {
            path,
            block,
            signed,
            chain,
        } = self.locate(epoch, record.index, record.leaf)?;
        Some(Proof {
            seal: Seal::clone(&record.seal),
            path,
            header: block.header.clone(),
            chain,
            certificate: certificate(signed),
            voters: Voters::clone(&signed.voters),
        })
    }

    /// The proof of a clearing, with the member's fill if it had a list. `None` if there is no such clearing.
    pub fn clearing_proof(
        &self,
        market: &AssetId,
        epoch: Epoch,
        member: Option<&AssetId>,
    ) -> Option<ClearingProof> {
        let record = self.clearing(market, epoch)?;
        let Location {
            path,
            block,
            signed,
            chain,
        } = self.locate(epoch, record.index, record.leaf)?;
        Some(ClearingProof {
            clearing: record.cleared.clearing.clone(),
            member: member.and_then(|member| record.cleared.fill_proof(member)),
            path,
            header: block.header.clone(),
            chain,
            certificate: certificate(signed),
            voters: Voters::clone(&signed.voters),
        })
    }

    /// Locates a leaf of the block at `index`.
    fn locate(&self, epoch: Epoch, index: u64, leaf: u32) -> Option<Location<'_>> {
        let block: &Block = self.chain.blocks.get(&index)?;
        let leaves = self.leaves(index, epoch)?;
        let path = merkle::block_path(leaves, usize::try_from(leaf).ok()?, self.salts.blocks.get(index))?;

        // A block may be certified through a later one. Until it is certified, its own signatures are shown.
        let has_own_quorum = |block: &&Block| {
            let signers = block.signatures.keys().copied().collect();
            block.voters.certified_by(&signers)
        };
        let signed = if block.certified {
            self.blocks(index, usize::MAX).find(has_own_quorum)?
        } else {
            block
        };

        let mut chain = Vec::new();
        if signed.header.index > index {
            let later = self.chain.blocks.range(index + 1..=signed.header.index);
            chain.extend(later.map(|(_, block)| block.header.clone()));
        }
        Some(Location {
            path,
            block,
            signed,
            chain,
        })
    }
}

/// A block's header and signatures as a JWS.
pub fn certificate(block: &Block) -> Certificate {
    let signature = |(node, signature): (&NodeId, &Signature)| {
        let key = block.voters.key(*node)?;
        Some(JwsSignature {
            protected: jws::base64url(jws::protected(&key, jws::TYP_BLOCK).as_bytes()),
            signature: jws::base64url(&signature.0),
        })
    };
    Certificate {
        payload: jws::base64url(block.header.to_json().as_bytes()),
        signatures: block.signatures.iter().filter_map(signature).collect(),
    }
}
