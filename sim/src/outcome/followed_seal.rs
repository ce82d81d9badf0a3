//! How one seal came about on each node, as a run reports it to `exhaust --steps`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Something that each node does for a seal, in the usual order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Stage {
    /// The log entry with the request is on its disk.
    Stored,
    /// Its ledger has applied that entry.
    Sealed,
    Recomputed,
    Signed,
    /// The log entry whose signatures complete the certificate is on its disk.
    SignaturesStored,
    Certified,
}

/// A node reaches a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Advance {
    pub(crate) at_ms: u64,
    pub(crate) node: u64,
    pub(crate) stage: Stage,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FollowedSeal {
    pub(crate) epoch: u64,
    /// The log index of the entry that made its block.
    pub(crate) block: u64,
    /// The leader that wrote that entry.
    pub(crate) leader: u64,
    /// When a client first asked for it.
    pub(crate) requested_ms: u64,
    pub(crate) advances: Vec<Advance>,
    /// By node: the index of the last entry on its disk when it first started again.
    pub(crate) last_entry_at_restart: BTreeMap<u64, u64>,
}

impl FollowedSeal {
    /// The milliseconds in which the seal advances, from its request to its certificate on the last node.
    pub(crate) fn steps_ms(&self) -> BTreeSet<u64> {
        let last_ms = self.certified_ms().max().unwrap_or(self.requested_ms);
        let advances_ms = self.advances.iter().map(|advance| advance.at_ms);
        let mut steps_ms = BTreeSet::from_iter(advances_ms.chain([self.requested_ms]));
        steps_ms.retain(|at_ms| (self.requested_ms..=last_ms).contains(at_ms));
        steps_ms
    }

    /// When each node had the certificate.
    pub(crate) fn certified_ms(&self) -> impl Iterator<Item = u64> {
        let certified = self
            .advances
            .iter()
            .filter(|advance| advance.stage == Stage::Certified);
        certified.map(|advance| advance.at_ms)
    }

    /// What a node has done before the work of a millisecond.
    pub(crate) fn done_before(&self, node: u64, at_ms: u64) -> BTreeSet<Stage> {
        let earlier = self
            .advances
            .iter()
            .filter(|advance| advance.node == node && advance.at_ms < at_ms);
        earlier.map(|advance| advance.stage).collect()
    }
}
