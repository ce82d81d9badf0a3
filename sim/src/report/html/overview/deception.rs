//! Finds the nodes that a dishonest one has deceived.

use std::collections::{BTreeMap, BTreeSet};

use crate::action_logs::Recording;
use crate::outcome::Report;
use crate::scenario::RunSpec;

#[derive(Default)]
pub(super) struct Deception {
    /// The nodes that forge what they send. Their own ledgers are correct, so their blocks show what the
    /// others should have, even if most of those are deceived.
    pub(super) forgers: BTreeSet<u64>,
    /// By node: when it first had a forged entry that was committed. Its blocks needn't show that, because it
    /// may make none where it lacks values.
    pub(super) deceived_ms: BTreeMap<u64, u64>,
}

impl Deception {
    pub(super) fn of(case: &RunSpec, report: &Report) -> Self {
        let mut forgers = BTreeSet::new();
        for (node, how) in &case.corrupt {
            let forges = how.what.forges_log() || how.what.forges_snapshots();
            if forges && report.timeline.has_misbehaved(*node) {
                forgers.insert(*node);
            }
        }

        let mut deceived_ms = BTreeMap::new();
        if !forgers.is_empty()
            && let Some(recording) = &report.action_logs
        {
            deceived_ms = first_forged_entries_ms(recording);
        }
        Deception { forgers, deceived_ms }
    }

    pub(super) fn has_deceived(&self, node: u64, at_ms: u64) -> bool {
        self.deceived_ms
            .get(&node)
            .is_some_and(|from_ms| *from_ms <= at_ms)
    }
}

fn first_forged_entries_ms(recording: &Recording) -> BTreeMap<u64, u64> {
    let mut first_ms = BTreeMap::new();
    for rivals in recording.entries.rivals(0..=u64::MAX) {
        for entry in rivals.iter().filter(|entry| entry.is_forged(rivals)) {
            let Some(committed_ms) = entry.committed_ms else {
                continue;
            };

            for copy in &entry.copies {
                let at_ms = copy.stored_ms.max(committed_ms);
                let first = first_ms.entry(copy.node).or_insert(at_ms);
                *first = at_ms.min(*first);
            }
        }
    }
    first_ms
}
