//! Compares the histories of a forked log, whose blocks need not have the same indexes.
//!
//! Two blocks are on one chain if one is an ancestor of the other. That must hold for all blocks that one
//! honest node signs (`one chain`), and for all blocks that have a quorum (`one history`).

use std::collections::{BTreeMap, BTreeSet};

use crate::Checker;
use crate::consensus::raft::Finding;
use crate::oracle::digest::Hash;

/// The tree of all blocks that honest nodes have had.
#[derive(Debug, Default)]
pub struct Chains {
    /// The blocks, by their digests.
    blocks: BTreeMap<Hash, Block>,
    /// The newest block that each node has signed.
    last_signed: BTreeMap<u64, Hash>,
    /// The signatures that were checked, each as the node and the block.
    signatures: BTreeSet<(u64, Hash)>,
    /// The newest block that has a quorum.
    last_certified: Option<Hash>,
}

#[derive(Debug)]
struct Block {
    index: u64,
    previous: Hash,
}

impl Chains {
    /// Adds a block. Its ancestors must be added before it is checked.
    pub fn add(&mut self, index: u64, block: Hash, previous: Hash) {
        self.blocks.insert(block, Block { index, previous });
    }

    /// Checks a node's signature against its earlier ones. A block that was never added is neither checked
    /// nor counted.
    pub fn signed(&mut self, node: u64, block: Hash) -> Option<Finding> {
        if !self.blocks.contains_key(&block) || !self.signatures.insert((node, block)) {
            return None;
        }
        let (older, newer) = advance(&self.blocks, self.last_signed.entry(node).or_insert(block), block)?;
        Some((
            Checker::OneChain,
            format!("n{node} signed block {older} of one chain and block {newer} of another"),
        ))
    }

    /// Checks a block that has a quorum, if the dishonest nodes' signatures are counted, against the earlier
    /// such blocks.
    pub fn certified(&mut self, block: Hash) -> Option<Finding> {
        let (older, newer) = advance(&self.blocks, self.last_certified.get_or_insert(block), block)?;
        let message = format!(
            "with the forgers' signatures, block {older} of one chain and block {newer} of another have a quorum"
        );
        Some((Checker::OneHistory, message))
    }

    /// Whether this signature was checked.
    pub fn has_signed(&self, node: u64, block: Hash) -> bool {
        self.signatures.contains(&(node, block))
    }

    /// The number of signatures that were checked.
    pub fn signatures(&self) -> u64 {
        self.signatures.len() as u64
    }
}

/// Moves `tip` to `block` if that is newer. Returns both indexes in ascending order if the two are on
/// different chains.
fn advance(blocks: &BTreeMap<Hash, Block>, tip: &mut Hash, block: Hash) -> Option<(u64, u64)> {
    let mut pair = [(blocks.get(tip)?.index, *tip), (blocks.get(&block)?.index, block)];
    pair.sort_unstable();
    let [(older_index, older), (newer_index, newer)] = pair;
    *tip = newer;

    // Follow the newer block's chain back to the older one's index. If they are on one chain, that leads to
    // the older block.
    let mut ancestor = newer;
    while let Some(known) = blocks.get(&ancestor)
        && known.index > older_index
    {
        ancestor = known.previous;
    }
    (ancestor != older).then_some((older_index, newer_index))
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    /// Blocks 1, 2 and 3 form a chain. Blocks 4 and 5 fork after block 1, and block 6 has no common ancestor
    /// with any.
    fn forked() -> Chains {
        let mut chains = Chains::default();
        for (index, block, previous) in [
            (10, 1, 0),
            (20, 2, 1),
            (30, 3, 2),
            (20, 4, 1),
            (25, 5, 4),
            (40, 6, 0),
        ] {
            chains.add(index, [block; 32], [previous; 32]);
        }
        chains
    }

    #[test]
    fn blocks_conflict_unless_one_is_an_ancestor_of_the_other() {
        for (blocks, conflicts) in [
            (&[1, 3, 2, 3][..], 0),
            (&[5, 1], 0),
            (&[2, 4], 1),
            (&[2, 5], 1),
            (&[3, 1, 5], 1),
            (&[1, 6], 1),
        ] {
            let mut chains = forked();
            let signed = blocks.iter().filter_map(|block| chains.signed(3, [*block; 32]));
            assert_eq!(signed.count(), conflicts, "{blocks:?}");
            let certified = blocks.iter().filter_map(|block| chains.certified([*block; 32]));
            assert_eq!(certified.count(), conflicts, "{blocks:?}");
        }
    }

    #[test]
    fn each_node_is_compared_only_with_itself() {
        let mut chains = forked();
        for (node, block) in [(3, 2), (3, 2), (4, 5), (3, 99)] {
            assert_eq!(chains.signed(node, [block; 32]), None);
        }
        assert_eq!(chains.signatures(), 2);
        assert!(chains.has_signed(3, [2; 32]) && !chains.has_signed(4, [2; 32]));
        let (checker, message) = chains.signed(3, [5; 32]).expect("a violation");
        assert_eq!(checker, Checker::OneChain);
        assert_eq!(
            message,
            Only(phrase!("n3 signed block 20 of one chain and block 25 of another"))
        );
    }
}
