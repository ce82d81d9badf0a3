//! Compares the nodes' blocks, and thereby their seals: a block's digest covers its seals and all earlier
//! blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use crate::wording::{self, short};

/// The blocks that nodes have had so far. A digest `D` is displayed in hexadecimal.
#[derive(Default)]
pub struct BlockDigests<D> {
    /// By log index.
    known: BTreeMap<u64, Known<D>>,
    /// The nodes that have had a block in common with another.
    compared: BTreeSet<u64>,
}

/// A block, as the first node that had it computed it.
struct Known<D> {
    node: u64,
    digest: D,
    seals: u64,
    /// Whether another node has had the same block.
    is_confirmed: bool,
}

/// How a node's block relates to the known one at its index.
#[derive(Debug, PartialEq, Eq)]
pub enum BlockComparison {
    /// No node has had a block there before.
    First,
    /// The digests are equal.
    Equal,
    /// The digests differ, which is a violation with this message.
    Differs(String),
}

impl<D: PartialEq + Display> BlockDigests<D> {
    /// Compares a node's block, which has this many `seals`, with the first one at the same index. Equality
    /// is transitive, so that is enough.
    pub fn compare(&mut self, node: u64, index: u64, digest: D, seals: u64) -> BlockComparison {
        let Some(known) = self.known.get_mut(&index) else {
            let first = Known {
                node,
                digest,
                seals,
                is_confirmed: false,
            };
            self.known.insert(index, first);
            return BlockComparison::First;
        };

        if known.digest != digest {
            return BlockComparison::Differs(format!(
                "block {index} has the digest {} on n{node}, but {} on n{}",
                short(&digest.to_string()),
                short(&known.digest.to_string()),
                known.node
            ));
        }

        // A restarted node has its blocks again, but agreeing with itself is no evidence.
        if known.node != node {
            known.is_confirmed = true;
            self.compared.extend([node, known.node]);
        }
        BlockComparison::Equal
    }

    /// The number of seals that at least two nodes computed alike.
    pub fn seals_compared(&self) -> u64 {
        let confirmed = self.known.values().filter(|known| known.is_confirmed);
        confirmed.map(|known| known.seals).sum()
    }

    /// The number of nodes that have had a block in common with another.
    pub fn nodes_compared(&self) -> u64 {
        self.compared.len() as u64
    }
}

/// Compares a block that `signers` certified with the one in the forger's own ledger, which is correct. That
/// ledger must have applied the entry at `index`; `true_digest` is `None` if it made no block there.
pub fn forged_block<'a, D: PartialEq>(
    index: u64,
    digest: D,
    signers: impl IntoIterator<Item = &'a u64>,
    forger: u64,
    true_digest: Option<D>,
) -> Option<String> {
    if true_digest == Some(digest) {
        return None;
    }

    let signers = wording::nodes(signers);
    Some(format!(
        "{signers} certified block {index}, which they computed from what n{forger} forged"
    ))
}
