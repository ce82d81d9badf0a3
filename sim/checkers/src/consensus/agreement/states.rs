//! States: at a given log index, every node's ledger has the state that replay gives, across restarts. Within
//! one process the applied index only grows.

use std::collections::BTreeMap;

use crate::consensus::raft::Finding;
use crate::oracle::digest::{Hash, hex};
use crate::wording::short;

/// The state digests that nodes have reported.
#[derive(Clone, Debug, Default)]
pub struct States {
    /// The first digest that was reported for each log index.
    first_reports: BTreeMap<u64, Report>,
    /// What each node had applied when it was last observed.
    applied: BTreeMap<u64, Applied>,
}

#[derive(Clone, Copy, Debug)]
struct Report {
    node: u64,
    state: Hash,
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
            violations.push(("monotonic", message));
        }

        let Some(state) = state else {
            return violations;
        };
        let first = self.first_reports.entry(index).or_insert(Report { node, state });
        if first.state != state {
            let message = format!(
                "at entry {index} the state of n{node} is {}, but that of n{} is {}",
                short(&hex(&state)),
                first.node,
                short(&hex(&first.state))
            );
            violations.push(("state machine safety", message));
        }
        violations
    }

    /// Checks every reported digest against the replayed one.
    pub fn check(&self, replayed: &BTreeMap<u64, String>) -> Vec<Finding> {
        let mut violations = Vec::new();
        for (index, report) in &self.first_reports {
            let Some(expected) = replayed.get(index) else {
                continue;
            };

            let reported = hex(&report.state);
            if reported != *expected {
                let message = format!(
                    "n{} reported state {} at entry {index}, but replay gives {}",
                    report.node,
                    short(&reported),
                    short(expected)
                );
                violations.push(("replay", message));
            }
        }
        violations
    }
}
