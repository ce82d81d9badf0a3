//! Checks that a node reports its hung disk, and doesn't remain the leader.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::monitor::Monitor;

use crate::env::world::World;
use crate::harness::cluster::ClusterView;

/// How long after a sync began to hang the node must report a wait of at least [`REPORTED_S`].
const REPORT_MS: u64 = 6_000;
const REPORTED_S: u64 = 5;
/// How long such a node may lead while the others could elect a leader without it.
const HANDOVER_MS: u64 = 10_000;

#[derive(Default)]
pub(super) struct HungDisks {
    /// How long each disk has hung.
    stalled: Timers,
    /// How long each node has led with a hung disk.
    leading: Timers,
}

/// By node: since when a condition has held, or `None` once its deadline has passed.
#[derive(Default)]
struct Timers(BTreeMap<u64, Option<u64>>);

impl Timers {
    /// Returns true once when the condition has held for `deadline_ms` without a break.
    fn expires(&mut self, node: u64, holds: bool, now_ms: u64, deadline_ms: u64) -> bool {
        if !holds {
            self.0.remove(&node);
            return false;
        }
        let since = self.0.entry(node).or_insert(Some(now_ms));
        since.take_if(|since| now_ms >= *since + deadline_ms).is_some()
    }
}

impl HungDisks {
    pub(super) fn look(
        &mut self,
        world: &World,
        cluster_view: &ClusterView,
        watch: &mut Monitor,
        grace_ms: u64,
    ) {
        let now = world.now_ms();
        for host in world.nodes() {
            let node = host.id();
            let is_stalled = host.is_awake(now) && host.disk().is_log_stalled();

            let backend = cluster_view.backend(node);
            if self
                .stalled
                .expires(node, is_stalled && backend.is_some(), now, REPORT_MS)
            {
                let is_reported = backend
                    .is_some_and(|backend| backend.health().report().disk_wait.as_secs() >= REPORTED_S);
                let what = format!("n{node} doesn't report that its disk has hung for {REPORT_MS} ms");
                watch.complain(now, Checker::Liveness, (!is_reported).then_some(what));
                watch.count("a hung disk reported", is_reported.into());
                watch.checked(Checker::Liveness, 1, "hung disk(s) reported");
            }

            // The serving majority has no node with a hung disk.
            let leads =
                is_stalled && cluster_view.leader() == Some(node) && !watch.serving.majority().is_empty();
            let deadline_ms = HANDOVER_MS + grace_ms;
            if self.leading.expires(node, leads, now, deadline_ms) {
                let what = format!("n{node} still leads, although its disk has hung for {deadline_ms} ms");
                watch.complain(now, Checker::Liveness, Some(what));
            }
        }
    }
}
