//! Events for the small timelines of unit tests.

use crate::faults::timeline::{Attempt, AttemptResult, EventKind, Topology};

/// A client's write.
pub(super) fn attempt(key: &str, node: u64, asked_ms: u64, heard: AttemptResult) -> EventKind {
    EventKind::Attempt(Attempt {
        key: key.into(),
        node,
        action: "balancing.seal".into(),
        asked_ms,
        heard,
    })
}

pub(super) fn newest_block(index: u64, new_seals: u64) -> EventKind {
    EventKind::NewestBlock {
        index,
        digest: format!("digest {index}"),
        new_seals,
    }
}

/// The voters are 1 to `voters`. Each link is `blocked` in one direction.
pub(super) fn topology(voters: u64, stalled: &[u64], blocked: &[(u64, u64)]) -> EventKind {
    EventKind::Topology(Box::new(Topology {
        voters: vec![(1..=voters).collect()],
        stalled: stalled.iter().copied().collect(),
        blocked: blocked.iter().copied().collect(),
        ..Topology::default()
    }))
}
