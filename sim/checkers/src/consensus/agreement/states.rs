//! Compares the nodes' state digests: at a given log index, every node's ledger has the same state, across
//! restarts.
//!
//! [`StateDigests`] takes the samples of simulated nodes and the polls of real ones. [`States`] takes the
//! statuses that the monitor gets, and also compares them with a replay of the log.

use std::collections::BTreeMap;

use super::digests::FirstDigests;
use crate::Checker;
use crate::consensus::raft::Finding;
use crate::oracle::digest::Hash;
use crate::wording::short;

/// The number of polled digests to keep. Nodes are never further apart than this, unless one needs a
/// snapshot.
const MAX_POLLED_STATES: usize = 100_000;

/// The state digests that honest nodes have had, in hexadecimal.
#[derive(Debug, Default)]
pub struct StateDigests {
    first: FirstDigests<String>,
}

impl StateDigests {
    /// Compares a simulated node's state with the first one at the same index, and describes a difference.
    pub fn compare_sampled(&mut self, node: u64, index: u64, state: String) -> Option<String> {
        let first = self.first.compare(node, index, &state)?;
        Some(format!(
            "at entry {index} n{node} has the state {}, but n{} has {}",
            short(&state),
            first.node,
            short(&first.digest)
        ))
    }

    /// The same for a real process. Such a run may be long, so the oldest states are forgotten.
    pub fn compare_polled(&mut self, node: u64, index: u64, state: String) -> Option<String> {
        let difference = self.first.compare(node, index, &state).map(|first| {
            format!(
                "at {index} the state of n{node} is {state}, that of n{} {}",
                first.node, first.digest
            )
        });

        if self.first.by_index.len() > MAX_POLLED_STATES {
            self.first.by_index.pop_first();
        }
        difference
    }

    /// Whether an honest node had a different state at this index. The state is not kept, so it may be that
    /// of a corrupt ledger.
    pub fn differs(&self, index: u64, state: &str) -> bool {
        self.first.differs(index, state)
    }
}

/// The state digests that nodes have reported to the monitor. It also checks that the applied index only
/// grows within one process.
#[derive(Clone, Debug, Default)]
pub struct States {
    first: FirstDigests<Hash>,
    /// What each node had applied when it was last observed.
    applied: BTreeMap<u64, Applied>,
}

#[derive(Clone, Copy, Debug)]
struct Applied {
    /// The incarnation of the node's process.
    life: u64,
    index: u64,
}

impl States {
    /// Checks a node's applied index and its state digest there. `life` is the incarnation of its process.
    pub fn look(&mut self, node: u64, life: u64, index: u64, state: Option<Hash>) -> Vec<Finding> {
        let mut violations = Vec::new();

        let before = self.applied.insert(node, Applied { life, index });
        if let Some(before) = before
            && before.life == life
            && before.index > index
        {
            let message = format!(
                "the applied index of n{node} went back from {} to {index}",
                before.index
            );
            violations.push((Checker::Monotonic, message));
        }

        let Some(state) = state else {
            return violations;
        };
        if let Some(first) = self.first.compare(node, index, &state) {
            let message = format!(
                "at entry {index} the state of n{node} is {}, but that of n{} is {}",
                short(&hex::encode(state)),
                first.node,
                short(&hex::encode(first.digest))
            );
            violations.push((Checker::StateMachineSafety, message));
        }
        violations
    }

    /// Checks every reported digest against the replayed one.
    pub fn check(&self, replayed: &BTreeMap<u64, String>) -> Vec<Finding> {
        let mut violations = Vec::new();
        for (index, report) in &self.first.by_index {
            let Some(expected) = replayed.get(index) else {
                continue;
            };

            let reported = hex::encode(report.digest);
            if reported != *expected {
                let message = format!(
                    "n{} reported state {} at entry {index}, but replay gives {}",
                    report.node,
                    short(&reported),
                    short(expected)
                );
                violations.push((Checker::Replay, message));
            }
        }
        violations
    }
}
