//! The digests of statements and seals, their blocks, and certification (docs/internals/rules.md, section 7).

use std::collections::BTreeSet;

use super::{Applied, Block, Book, StatementId};
use crate::oracle::digest::{self, Hash, Key};
use crate::oracle::entry::Attestation;
use crate::oracle::model::Seal;

impl Book {
    /// Records the digests of the statements and seals that an action added.
    pub(super) fn record_digests(
        &mut self,
        index: u64,
        statements_before: usize,
        seals_before: usize,
        applied: &mut Applied,
    ) {
        for s in &self.oracle.statements[statements_before..] {
            let position = applied.booked.len() as u64;
            let hash = digest::statement(index, position, s);
            for side in [&s.from, &s.to] {
                self.journals
                    .entry((side.clone(), s.epoch))
                    .or_default()
                    .push(hash);
                if let Some(last) = self.booked_last.get_mut(side) {
                    *last = index;
                } else {
                    self.booked_last.insert(side.clone(), index);
                }
            }
            self.statement_ids.push(StatementId { index, position });
            applied.booked.push((position, s.clone()));
        }

        for seal in &self.oracle.seals[seals_before..] {
            let hash = self.seal_digest(seal);
            self.seals
                .entry((seal.asset.clone(), seal.epoch))
                .or_default()
                .push(hash);
            applied.seals.push(hash);
        }
    }

    fn seal_digest(&self, seal: &Seal) -> Hash {
        let key = (seal.asset.clone(), seal.epoch);
        let previous = self
            .seals
            .get(&key)
            .and_then(|versions| versions.last())
            .copied()
            .unwrap_or_default();
        let journal = self
            .journals
            .get(&key)
            .map_or(&[][..], |journal| &journal[..seal.watermark.min(journal.len())]);
        let approvals: Vec<Key> = seal
            .approvals
            .iter()
            .filter_map(|key| hex::decode(key).ok()?.try_into().ok())
            .collect();

        digest::seal(
            &self.cluster.unwrap_or_default(),
            &previous,
            &digest::root(journal),
            seal,
            &approvals,
        )
    }

    /// Creates a block without leaves if the newest is uncertified and has other voters. Signing it certifies
    /// the blocks of former voters.
    pub(super) fn apply_empty_block(&mut self, index: u64, state: Hash) {
        let newest = self.blocks.values().next_back();
        if newest.is_some_and(|block| !block.certified && block.voters != self.voters_with_keys()) {
            self.create_block(index, &[], Vec::new(), state);
        }
    }

    pub(super) fn create_block(&mut self, index: u64, leaves: &[Hash], seals: Vec<Hash>, state: Hash) {
        let previous = self
            .blocks
            .last_key_value()
            .map_or([0; 32], |(_, block)| block.digest);
        let voters = self.voters_with_keys();
        let header = format!(
            r#"{{"cluster":"{}","count":{},"index":{index},"previous":"{}","root":"{}","state":"{}","voters":"{}"}}"#,
            hex::encode(self.cluster.unwrap_or_default()),
            leaves.len(),
            hex::encode(previous),
            hex::encode(self.block_root(index, leaves)),
            hex::encode(state),
            hex::encode(digest::voters(&voters)),
        );

        let digest = digest::digest("header", header.as_bytes());
        let block = Block {
            header,
            digest,
            seals,
            voters,
            signers: BTreeSet::new(),
            certified: false,
        };
        self.blocks.insert(index, block);
    }

    pub(super) fn apply_attestations(
        &mut self,
        index: u64,
        attestations: &[Attestation],
        applied: &mut Applied,
    ) {
        for attestation in attestations {
            let refusal = self.attest(attestation).err();
            if refusal == Some("key_revoked") && !self.removed_nodes.contains(&attestation.node) {
                applied.overtaken += 1;
            }
            applied.attested.push(refusal);
        }

        applied.certified = self.certify();
        if let Some(newest) = applied.certified.last() {
            self.certified_by.insert(index, *newest);
        }
    }

    /// Adds a signature to its block. It must be made with the key that the node had at the block's index.
    fn attest(&mut self, attestation: &Attestation) -> Result<(), &'static str> {
        let block = self.blocks.get_mut(&attestation.index).ok_or("unknown_block")?;
        let voter = block
            .voters
            .iter()
            .flatten()
            .find(|(node, _)| *node == attestation.node);
        let key = voter.and_then(|(_, key)| *key).ok_or("not_a_voter")?;

        if self.revoked_node_keys.contains(&key) {
            return Err("key_revoked");
        }
        if attestation.header != block.digest {
            return Err("header_differs");
        }
        if block.signers.contains(&attestation.node) {
            return Err("already_attested");
        }
        if !digest::signs_header(&key, &block.header, &attestation.signature) {
            return Err("bad_signature");
        }

        block.signers.insert(attestation.node);
        Ok(())
    }

    /// Certifies the newest block that has a quorum, and all earlier ones, because it commits to them.
    /// Returns the indexes of those that weren't certified before.
    fn certify(&mut self) -> Vec<u64> {
        let mut newest_first = self.blocks.iter().rev();
        let Some((&newest, _)) = newest_first.find(|(_, block)| !block.certified && block.has_quorum())
        else {
            return Vec::new();
        };

        let mut certified = Vec::new();
        for (index, block) in self.blocks.range_mut(..=newest) {
            if !block.certified {
                block.certified = true;
                certified.push(*index);
            }
        }
        certified
    }
}
