//! Round trips to the other members, and recent elections.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ledger::NodeId;
use raft::Status;
use tokio::time::Instant;

/// A round trip is the median of this many probes, which hides one that had to connect first.
const SAMPLES: usize = 5;
/// How long an election counts as recent.
pub(crate) const RECENT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(crate) struct LinkStats {
    probes: BTreeMap<NodeId, VecDeque<Duration>>,
    /// The newest term, from when this process first knew a leader.
    term: Option<u64>,
    elections: VecDeque<Instant>,
}

impl LinkStats {
    pub(crate) fn probed(&mut self, node: NodeId, took: Duration) {
        let samples = self.probes.entry(node).or_default();
        samples.push_front(took);
        samples.truncate(SAMPLES);
    }

    pub(crate) fn observe(&mut self, status: &Status) {
        self.probes.retain(|node, _| status.addrs.contains_key(node));
        self.elections.retain(|at| at.elapsed() < RECENT);
        if self.term.is_some_and(|term| term < status.term) {
            self.elections.push_back(Instant::now());
        }
        self.term = self.term.or(status.leader).map(|_| status.term);
    }

    pub(crate) fn round_trips(&self) -> BTreeMap<NodeId, Duration> {
        let medians = self.probes.iter().map(|(node, samples)| {
            let mut sorted = Vec::from(samples.clone());
            sorted.sort_unstable();
            (*node, sorted[(sorted.len() - 1) / 2])
        });
        medians.collect()
    }

    pub(crate) fn recent_elections(&self) -> usize {
        self.elections.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn round_trip_outliers_and_the_first_and_old_elections_are_ignored() {
        let mut stats = LinkStats::default();
        for ms in [1, 1, 1, 900, 300, 310, 290] {
            stats.probed(2, Duration::from_millis(ms));
        }
        assert_eq!(stats.round_trips()[&2], Duration::from_millis(300));
        let mut observe = |term, leader| {
            stats.observe(&Status {
                term,
                leader,
                ..Status::default()
            });
            stats.recent_elections()
        };
        let seen = [(0, None), (1, Some(1)), (2, None), (2, Some(3)), (3, Some(1))];
        assert_eq!(seen.map(|(term, leader)| observe(term, leader)), [0, 0, 1, 1, 2]);
        tokio::time::advance(RECENT).await;
        assert_eq!(observe(3, Some(1)), 0);
    }
}
