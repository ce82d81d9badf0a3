//! Collects an entry's seals into a block, and records the nodes' signatures of blocks.
//!
//! A block names its predecessor and the voters at its entry. Only those voters' signatures are stored for
//! it, one each.

use crate::crypto::digest::Digest;
use crate::crypto::merkle;
use crate::log::block::{Attestation, Block, Header};
use crate::log::chain::StoredBlock;
use crate::log::refusal::Refusal;
use crate::state::ledger::{AttestationResult, Ledger};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Ledger {
    /// Whether the newest block is uncertified and has other voters or keys than those in force. Its own
    /// voters may never reach their quorum, but a later block under the current ones certifies it through the
    /// chain.
    pub fn needs_empty_block(&self) -> bool {
        self.head()
            .is_some_and(|head| !head.certified && *head.voters != *self.voters())
    }

    /// Creates the block for the seals of the entry at `index`.
    pub(crate) fn make_block(&mut self, index: u64, seals: Vec<Digest>) -> Header {
        let voters = Arc::clone(self.membership.voters());
        if self.has_rules_6() {
            self.salts.blocks.push(index, self.salts.secret.block_key(index));
        }

        let header = Header {
            cluster: self.cluster,
            index,
            count: u32::try_from(seals.len()).unwrap_or(u32::MAX),
            root: merkle::block_root(&seals, self.salts.blocks.get(index)),
            previous: self.chain.head(),
            state: self.generations.commit(index, self.state),
            voters: voters.digest(),
        };

        let block = Block {
            header: header.clone(),
            digest: header.digest(),
            voters,
            seals,
            signatures: BTreeMap::new(),
            certified: false,
        };
        self.chain
            .blocks
            .insert(index, StoredBlock::Full(Arc::new(block)));
        header
    }

    /// Stores an attestation's signature if it is valid.
    pub(crate) fn attest(&mut self, attestation: &Attestation) -> AttestationResult {
        let result = self.check_attestation(attestation);
        let Attestation { node, index, .. } = *attestation;
        if result.is_ok()
            && let Some(block) = self.chain.blocks.get_mut(&index).map(StoredBlock::make_mut)
        {
            block.signatures.insert(node, attestation.signature);
            self.chain.touched.insert(index);
            self.chain.pack(index);
        }
        AttestationResult { node, index, result }
    }

    /// Checks that applying this attestation now would store its signature.
    ///
    /// # Errors
    /// Returns the refusal that applying it would produce. [`Refusal::HeaderDiffers`] is based on the digest
    /// alone: the signature can't be verified without the other header, so it is a hint, not a proof.
    pub(crate) fn check_attestation(&self, attestation: &Attestation) -> Result<(), Refusal> {
        let Attestation {
            node,
            index,
            header: signed,
            signature,
        } = *attestation;
        let block = self
            .chain
            .blocks
            .get(&index)
            .ok_or(Refusal::UnknownBlock { index })?;

        let key = block.voters.key(node).ok_or(Refusal::NotAVoter { node, index })?;
        if self.membership.is_revoked(&key) {
            return Err(Refusal::KeyRevoked { node });
        }

        if signed != block.digest {
            return Err(Refusal::HeaderDiffers {
                node,
                index,
                signed,
                header: block.digest,
            });
        }
        if block.signatures.contains_key(&node) {
            return Err(Refusal::AlreadyAttested { node, index });
        }

        // The signature comes last, because it is by far the most expensive check.
        if key.verify(block.header.signing_input(&key).as_bytes(), &signature) {
            Ok(())
        } else {
            Err(Refusal::BadSignature {})
        }
    }
}
