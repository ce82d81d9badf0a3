//! Compares the nodes' blocks as they appear. A block's digest covers its seals and all earlier blocks.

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

/// The blocks that nodes have had so far.
#[derive(Default)]
pub(super) struct Blocks {
    known: BTreeMap<u64, Known>,
    /// By node: the boot number of its process, and the index of the newest block of that process.
    newest: BTreeMap<u64, (u64, u64)>,
    /// The nodes that have had a block in common with another.
    compared: BTreeSet<u64>,
    /// The newest block whose certificate a healthy node has had.
    certified: u64,
}

impl Blocks {
    /// Records a node's new blocks in the timeline. If it `is_healthy`, compares them too, and describes the first that differs.
    pub(super) fn look(&mut self, node: u64, boot: u64, ledger: &Ledger, is_healthy: bool) -> Option<String> {
        let head = ledger.head()?;
        if is_healthy && let Some(index) = ledger.certified().filter(|index| *index > self.certified) {
            self.certified = index;
            timeline::note_of(node, EventKind::FirstCertified(index));
        }

        let before = self.newest.insert(node, (boot, head.header.index));
        let from = match before {
            Some(before) if before == (boot, head.header.index) => return None,
            Some((known_boot, index)) if known_boot == boot => index + 1,
            _ => 0,
        };
        let (mut new_seals, mut violation) = (0, None);
        for block in ledger.blocks(from, usize::MAX).filter(|_| is_healthy) {
            let (index, digest, seals) = (block.header.index, block.digest, block.header.count.into());
            let known = self.known.entry(index).or_insert_with(|| {
                new_seals += seals;
                Known {
                    node,
                    digest,
                    seals,
                    is_confirmed: false,
                }
            });
            // Blocks that are applied together may get their certificates at different times.
            if new_seals > 0 && index < head.header.index {
                let event = EventKind::NewestBlock {
                    index,
                    digest: digest.to_string(),
                    new_seals: std::mem::take(&mut new_seals),
                };
                timeline::note_of(node, event);
            }

            if known.digest != digest {
                violation.get_or_insert_with(|| {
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
        let event = EventKind::NewestBlock {
            index: head.header.index,
            digest: head.digest.to_string(),
            new_seals,
        };
        timeline::note_of(node, event);
        violation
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
