//! Checks that ledger time neither runs ahead of the voters' clocks nor falls behind them.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::consensus::progress::{Leading, majority_ms};
use server::backend::{NodeStatus, Reads as _};
use server::node_backend::NodeBackend;

use super::Observer;
use crate::env::host::Host;
use crate::env::world::World;
use crate::harness::cluster::ClusterView;

/// A node's ledger time. The greatest is the latest.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LedgerTime {
    /// In virtual milliseconds.
    pub(super) ms: u64,
    pub(super) node: u64,
}

impl Observer {
    /// Checks that the `latest` ledger time of any node isn't too far ahead, and that the leader's keeps up.
    pub(super) fn check_time(
        &mut self,
        world: &World,
        cluster_view: &ClusterView,
        statuses: &[(&NodeBackend, NodeStatus)],
        latest: LedgerTime,
    ) {
        let now = world.now_ms();
        let clock = |host: &Host| (host.id(), host.clock().now_ms().saturating_sub(self.origin_ms));
        let clocks: BTreeMap<u64, u64> = world.nodes().iter().map(clock).collect();

        let views = statuses.iter().map(|(_, status)| &status.configs[..]);
        self.ceiling.look(now, &clocks, views);
        let violation = self.ceiling.too_fast(latest.node, latest.ms);
        self.watch.checked(
            Checker::Time,
            u64::from(latest.ms > 0),
            "sample(s) compared with the clocks",
        );
        self.watch.complain(now, Checker::Time, violation);

        let leading = self.leading(cluster_view, statuses, clocks);
        if self.has_slow_voter(world) {
            self.pace.note_slow_disk(now);
        }
        let violation = self.pace.look(now, leading);
        self.watch.complain(now, Checker::Time, violation);
    }

    /// The leader, if it has no alarm and belongs to a running, fully connected majority.
    fn leading(
        &self,
        cluster_view: &ClusterView,
        statuses: &[(&NodeBackend, NodeStatus)],
        mut clocks: BTreeMap<u64, u64>,
    ) -> Option<Leading> {
        let node = cluster_view.leader()?;
        let (backend, status) = statuses.iter().find(|(_, status)| status.node == node)?;
        let in_majority = self.watch.serving.majority().contains(&node);
        if status.leader != Some(node) || !status.alarms.is_empty() || !in_majority {
            return None;
        }

        let serving = self.watch.serving.majority();
        clocks.retain(|node, _| serving.contains(node));
        let ledger = backend.ledger().read();
        Some(Leading {
            node,
            term: status.term,
            clock_ms: majority_ms(&status.configs, &clocks),
            ledger_ms: ledger.now().get().saturating_sub(self.origin_ms),
            state: ledger.state().0,
        })
    }
}
