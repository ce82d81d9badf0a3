//! Compares the nodes' blocks as they appear. A block's digest covers its seals and all earlier blocks.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use checkers::evidence::Evidence;
use checkers::wording::{counted, short};
use ledger::{Digest, Ledger};

use crate::faults::timeline::{self, EventKind};

/// A block, as the first healthy node that had it computed it.
struct Known {
    node: u64,
    digest: Digest,
    seals: u64,
    /// Whether another node has had the same block.
    is_confirmed: bool,
}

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
    known: BTreeMap<u64, Known>,
    /// The position of each node.
    positions: BTreeMap<u64, Position>,
    /// The nodes that have had a block in common with another.
    compared: BTreeSet<u64>,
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
            let known = match self.known.entry(index) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let seals = u64::from(block.header.count);
                    comparison.new_seals += seals;
                    entry.insert(Known {
                        node,
                        digest,
                        seals,
                        is_confirmed: false,
                    })
                }
            };

            // Blocks that are applied together may get their certificates at different times.
            if comparison.new_seals > 0 && index < newest {
                let event = EventKind::NewestBlock {
                    index,
                    digest: digest.to_string(),
                    new_seals: std::mem::take(&mut comparison.new_seals),
                };
                timeline::note_of(node, event);
            }

            if known.digest != digest {
                comparison.violation.get_or_insert_with(|| {
                    format!(
                        "block {index} has the digest {} on n{node}, but {} on n{}",
                        short(&digest.to_string()),
                        short(&known.digest.to_string()),
                        known.node
                    )
                });
            } else if known.node != node {
                known.is_confirmed = true;
                self.compared.extend([node, known.node]);
            }
        }
        comparison
    }

    /// Adds the number of seals that at least two nodes computed alike.
    pub(super) fn add_evidence(&self, evidence: &mut Evidence) {
        let confirmed = self.known.values().filter(|known| known.is_confirmed);
        let nodes = counted(self.compared.len() as u64, "node(s)");
        let seals: u64 = confirmed.map(|known| known.seals).sum();
        evidence.seals_compared += seals;
        evidence.add("agreement", seals, format!("seal(s) compared among {nodes}"));
    }
}
