//! Tracks whether this node can reach a majority.
//!
//! Raft's state doesn't show it: an isolated leader keeps leading, and a follower keeps naming a dead leader
//! until a majority elects another. A read point ([`super::read_barrier`]) does, because a majority must
//! confirm it; an idle node requests one periodically. Newly committed entries count too, since a read point
//! can take longer than a write on slow disks. Neither counts while the link with the leader is known to be
//! broken ([`super::link_monitor`]): each needs only one direction, and a request needs both.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raft::LeaderLink;
use tokio::time::Instant;

use super::cadence;

/// The result of the latest read rounds. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct MajorityMonitor(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// The time without a response after which the majority counts as lost. It is longer than an election.
    timeout: Duration,
    /// The last time at which a majority was known to be reachable.
    answered: Instant,
    /// The last known commit index, as of that time or later.
    committed: Option<u64>,
    /// The time without a response, if it exceeds the timeout.
    silent_for: Option<Duration>,
    /// The link with the leader if it is broken, and for how long it has been.
    broken_link: Option<(LeaderLink, Duration)>,
}

impl MajorityMonitor {
    /// Creates the monitor for a starting node, which gets the usual timeout.
    pub(crate) fn new(timing: &raft::Timing) -> MajorityMonitor {
        let state = State {
            timeout: cadence::majority_check(timing) + timing.append,
            answered: Instant::now(),
            committed: None,
            silent_for: None,
            broken_link: None,
        };
        MajorityMonitor(Arc::new(Mutex::new(state)))
    }

    /// Records that a read point requested at `asked` was received.
    pub(super) fn answered(&self, asked: Instant) {
        let mut state = self.0.lock();
        state.answered = asked;
        state.silent_for = None;
    }

    /// Records another failed request for a read point. `committed` is the last known commit index.
    pub(super) fn silent(&self, committed: Option<u64>) {
        let mut state = self.0.lock();
        if committed > state.committed {
            // Only a majority can have committed the new entries.
            state.answered = Instant::now();
            state.committed = committed;
        }

        let silent = state.answered.elapsed();
        state.silent_for = (silent > state.timeout).then_some(silent);
    }

    /// See [`super::NodeStatus::silent_for`]. Reads no clock, because the caller may run on a different one.
    pub(crate) fn silent_for(&self) -> Option<Duration> {
        let state = self.0.lock();
        state.silent_for.max(state.broken_link.map(|(_, time)| time))
    }

    pub(crate) fn broken_link(&self) -> Option<LeaderLink> {
        self.0.lock().broken_link.map(|(link, _)| link)
    }

    /// Records the state of the link with the leader, and logs a new fault.
    pub(crate) fn set_broken_link(&self, broken: Option<(LeaderLink, Duration)>) {
        if let Some((link, _)) = broken
            && self.broken_link() != Some(link)
        {
            tracing::warn!(
                link.leader,
                link.outbound,
                link.inbound,
                "the link with the leader is broken"
            );
        }
        self.0.lock().broken_link = broken;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_majority_counts_as_lost_after_the_timeout_until_it_responds_again() {
        const TIMEOUT: Duration = Duration::from_secs(3);
        let majority = MajorityMonitor::new(&raft::Timing::default());
        let mut shown = Vec::new();
        for _ in 0..3 {
            tokio::time::advance(TIMEOUT / 2).await;
            majority.silent(None);
            shown.push(majority.silent_for());
        }
        assert_eq!(shown, [None, None, Some(TIMEOUT * 3 / 2)]);
        majority.answered(Instant::now());
        assert_eq!(majority.silent_for(), None);
        for (committed, silent_for) in [(5, None), (5, Some(2 * TIMEOUT)), (6, None)] {
            tokio::time::advance(2 * TIMEOUT).await;
            majority.silent(Some(committed));
            assert_eq!(majority.silent_for(), silent_for, "{committed}");
        }
    }
}
