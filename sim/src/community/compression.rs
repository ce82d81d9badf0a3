//! Finds the runs whose result depends on `quarter_hour`.
//!
//! The members' pauses are compressed with the community's clock, but the nodes' timeouts aren't. When a
//! stalled cluster recovers, its overdue seals race the members' retries, and the compression decides who
//! wins.

use std::collections::BTreeSet;

use super::Scenario;
use crate::faults::timeline::{EventKind, Timeline, Topology};

/// What follows the statement that a result depends on `quarter_hour`.
pub(crate) const ADVICE: &str = "Compressed time favours the members' retries over the recovering nodes, which hides late values \
    and corrections. `quarter_hour = \"60s\"` is closest to real time.";

/// Whether the cluster lost its majority, or fell behind with its seals for another reason, such as full
/// disks. `first_sealed_ms` has the virtual time of each epoch's first seal.
pub(super) fn has_stalled(
    scenario: &Scenario,
    timeline: &Timeline,
    first_sealed_ms: impl Iterator<Item = u64>,
) -> bool {
    let clock = &scenario.clock;
    let lost_majority = timeline.events.iter().any(|event| match &event.what {
        EventKind::Topology(topology) => event.at_ms >= clock.span_ms().start && !has_majority(topology),
        _ => false,
    });

    let sealed_late = clock.epochs().zip(first_sealed_ms).any(|(epoch, sealed_ms)| {
        let due_ms = clock.start_ms(epoch + 1 + scenario.grace_epochs);
        sealed_ms > due_ms + clock.quarter_ms / 2
    });
    lost_majority || sealed_late
}

/// Whether any voter could lead a majority.
fn has_majority(topology: &Topology) -> bool {
    let voters = || topology.voters.iter().flatten().copied();
    voters().any(|leader| {
        let reached: BTreeSet<u64> = voters().filter(|node| topology.reaches(leader, *node)).collect();
        topology.is_quorum(&reached)
    })
}
