//! Observes a run with a forged log, in which only the honest nodes' agreement with each other is checked.

use std::collections::BTreeSet;
use std::sync::Arc;

use checkers::Checker;
use checkers::Violation;
use checkers::evidence::Evidence;
use server::backend::{Monitoring as _, Reads as _};

use super::Observer;
use crate::env::world::World;

impl Observer {
    /// Replaces [`Observer::look`]. Records the topology, the blocks and the deliveries, and returns a
    /// difference between two nodes that are not `forgers`, if this step has shown one.
    pub(crate) fn look_at_forged_log(&mut self, world: &World, forgers: &BTreeSet<u64>) -> Option<Violation> {
        let at_ms = world.now_ms();
        self.excuse_affected_nodes(world);
        let shared = Arc::clone(&self.cluster_view);
        let mut view = shared.lock();

        let has_news = self.changes.look(world);
        if self.changes.take_due(at_ms, has_news) {
            let leader = view.leader().and_then(|leader| view.backend(leader));
            let voters = leader.map(|leader| leader.status().configs).unwrap_or_default();
            self.topology.look(world, &voters);
        }

        let mut different_block = None;
        let active = world
            .nodes()
            .iter()
            .filter(|host| host.is_running() && host.has_worked());
        for node in active.map(|host| host.id()) {
            let Some(backend) = view.backend(node).cloned() else {
                continue;
            };
            let ledger = backend.ledger().read();
            let is_honest = !forgers.contains(&node) && !self.corrupt_ledgers.contains(&node);
            different_block = different_block.or(self.blocks.look(node, view.life(node), &ledger, is_honest));

            // A deceived node may make no block where another makes one, so the states are compared too.
            if let Some(applied) = ledger.applied()
                && self.applied.insert(node, applied) != Some(applied)
            {
                self.deliveries.look(at_ms, node, &ledger, is_honest);
                if is_honest {
                    view.observe(node, Some(applied), ledger.state().to_string());
                }
            }
        }

        // The nodes' other violations rest on assumptions that a forged log breaks.
        let mut of_nodes = std::mem::take(&mut view.violations).into_iter();
        let different_state = of_nodes.find(|violation| violation.checker == Checker::Agreement);
        different_state.or(different_block.map(|what| Violation {
            at_ms,
            checker: Checker::Agreement,
            what,
        }))
    }

    /// What [`Observer::look_at_forged_log`] has compared.
    pub(crate) fn evidence_of_forged_log(&self, forgers: &BTreeSet<u64>) -> Evidence {
        let mut evidence = Evidence::default();
        self.blocks.add_evidence(&mut evidence);
        for node in forgers {
            evidence.leave_out(*node, "it was set to forge the log", &[Checker::Agreement]);
        }
        for node in &self.corrupt_ledgers {
            evidence.leave_out(
                *node,
                "its ledger was made to compute wrongly",
                &[Checker::Agreement],
            );
        }
        evidence
    }
}
