//! States: at a given log index, every node's ledger has the state that replay gives, across restarts. Within one process the applied
//! index only grows.

use std::collections::BTreeMap;

use crate::consensus::raft::Finding;
use crate::oracle::digest::{Hash, hex};
use crate::wording::short;

/// The state digests that nodes have reported.
#[derive(Clone, Debug, Default)]
pub struct States {
    /// By log index: the first node that reported a digest, and that digest.
    seen: BTreeMap<u64, (u64, Hash)>,
    /// By node: its process incarnation, and the last applied index of that process.
    applied: BTreeMap<u64, (u64, u64)>,
}

impl States {
    /// Checks a node's applied index and its state digest there. `life` is the incarnation of its process.
    pub fn look(&mut self, node: u64, life: u64, index: u64, state: Option<Hash>) -> Vec<Finding> {
        let mut violations = Vec::new();
        let before = self.applied.insert(node, (life, index));
        if let Some((_, before)) = before.filter(|(known, before)| *known == life && *before > index) {
            violations.push((
                "monotonic",
                format!("the applied index of n{node} went back from {before} to {index}"),
            ));
        }
        if let Some(state) = state {
            let (first, known) = self.seen.entry(index).or_insert((node, state));
            if *known != state {
                let (ours, theirs) = (hex(&state), hex(known));
                violations.push((
                    "state machine safety",
                    format!(
                        "at entry {index} the state of n{node} is {}, but that of n{first} is {}",
                        short(&ours),
                        short(&theirs)
                    ),
                ));
            }
        }
        violations
    }

    /// Checks every reported digest against the replayed one.
    pub fn check(&self, replayed: &BTreeMap<u64, String>) -> Vec<Finding> {
        let differing = self.seen.iter().filter_map(|(index, (node, state))| {
            let (replayed, state) = (replayed.get(index)?, hex(state));
            (*replayed != state).then(|| {
                format!(
                    "n{node} reported state {} at entry {index}, but replay gives {}",
                    short(&state),
                    short(replayed)
                )
            })
        });
        differing.map(|message| ("replay", message)).collect()
    }
}
