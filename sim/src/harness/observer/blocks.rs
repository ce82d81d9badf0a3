//! Passes the nodes' blocks to [`checkers::consensus::agreement`] as they appear, and records them in the
//! timeline.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::consensus::agreement::{BlockComparison, BlockDigests};
use checkers::evidence::Evidence;
use checkers::wording::counted;
use ledger::{Digest, Ledger};

use crate::faults::timeline::{self, EventKind};

/// How far a node's blocks have been looked at.
#[derive(Clone, Copy, PartialEq)]
struct Position {
    /// The boot number of its process.
    boot: u64,
    /// The index of the newest block of that process.
    index: u64,
}

/// The result of comparing a node's new blocks with the known ones.
#[derive(Default)]
struct Comparison {
    /// The number of seals that the node is the first to have, and that are not in the timeline yet.
    new_seals: u64,
    /// Describes the first block that differs.
    violation: Option<String>,
}

/// The blocks that nodes have had so far.
#[derive(Default)]
pub(super) struct Blocks {
    /// Those of the healthy nodes.
    digests: BlockDigests<Digest>,
    /// The position of each node.
    positions: BTreeMap<u64, Position>,
    /// The newest block whose certificate a healthy node has had.
    certified: u64,
}

impl Blocks {
    /// Records a node's new blocks in the timeline. If it `is_healthy`, compares them too, and describes the
    /// first that differs.
    pub(super) fn look(&mut self, node: u64, boot: u64, ledger: &Ledger, is_healthy: bool) -> Option<String> {
        let head = ledger.head()?;
        if is_healthy && let Some(index) = ledger.certified().filter(|index| *index > self.certified) {
            self.certified = index;
            timeline::note_of(node, EventKind::FirstCertified(index));
        }

        let position = Position {
            boot,
            index: head.header.index,
        };
        let from = match self.positions.insert(node, position) {
            Some(before) if before == position => return None,
            Some(before) if before.boot == boot => before.index + 1,
            // A new process has loaded or computed all its blocks anew.
            _ => 0,
        };

        let comparison = if is_healthy {
            self.compare(node, ledger, from, position.index)
        } else {
            Comparison::default()
        };

        let event = EventKind::NewestBlock {
            index: position.index,
            digest: head.digest.to_string(),
            new_seals: comparison.new_seals,
        };
        timeline::note_of(node, event);
        comparison.violation
    }

    /// Compares a healthy node's blocks from the index `from` on with those that the first healthy node had.
    /// Records new blocks in the timeline, except the `newest`.
    fn compare(&mut self, node: u64, ledger: &Ledger, from: u64, newest: u64) -> Comparison {
        let mut comparison = Comparison::default();
        for block in ledger.blocks(from, usize::MAX) {
            let index = block.header.index;
            let digest = block.digest;
            let seals = u64::from(block.header.count);
            match self.digests.compare(node, index, digest, seals) {
                BlockComparison::First => comparison.new_seals += seals,
                BlockComparison::Equal => {}
                BlockComparison::Differs(what) => {
                    comparison.violation.get_or_insert(what);
                }
            }

            // Blocks that are applied together may get their certificates at different times.
            if comparison.new_seals > 0 && index < newest {
                let event = EventKind::NewestBlock {
                    index,
                    digest: digest.to_string(),
                    new_seals: std::mem::take(&mut comparison.new_seals),
                };
                timeline::note_of(node, event);
            }
        }
        comparison
    }

    /// Adds the number of seals that at least two nodes computed alike.
    pub(super) fn add_evidence(&self, evidence: &mut Evidence) {
        let nodes = counted(self.digests.nodes_compared(), "node(s)");
        let seals = self.digests.seals_compared();
        evidence.seals_compared += seals;
        evidence.add(
            Checker::Agreement,
            seals,
            format!("seal(s) compared among {nodes}"),
        );
    }
}
