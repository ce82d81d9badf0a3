//! The fault plan. The seed generates it before the run starts, so that it can be printed and shrunk.
//!
//! - A plan depends only on the seed, the number of nodes and the duration.
//! - The order and the number of the random draws decide what a seed means. Moving, adding or skipping a draw
//!   changes all later ones of its stream, so a new class of faults gets its own stream; see [`class`].
//! - Steps are sorted by time only, so simultaneous ones are injected in the order in which they were added.

mod admin_orders;
mod class;
mod degraded;
mod disks;
mod draw;
mod extra_classes;
mod sites;
pub(crate) mod star;
pub(crate) mod tunnel;

use std::collections::BTreeSet;

use super::{Ending, Fault, Loss, Order, Step, Target};

/// A schedule of faults. It ends with all partitions healed and all nodes started.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The steps with their virtual times in milliseconds, in time order.
    pub steps: Vec<(u64, Step)>,
    /// The end of the fault phase: no fault is injected after this time.
    pub quiet_from_ms: u64,
}

/// The nodes that join in these steps.
pub(crate) fn joiners(steps: &[(u64, Step)]) -> BTreeSet<u64> {
    let joiners = steps.iter().filter_map(|(_, step)| match step {
        Step::Order(Order::Join { node }) => Some(*node),
        _ => None,
    });
    joiners.collect()
}

impl Plan {
    /// A plan in which all machines lose power and all unsynced writes at `at_ms`, and restart a second
    /// later.
    pub fn blackout(nodes: u64, at_ms: u64, end_ms: u64) -> Self {
        let crashes = (1..=nodes).map(|node| (at_ms, Step::Inject(Fault::power_cut(node, Loss::Everything))));
        let starts = (1..=nodes).map(|node| (at_ms + 1_000, Step::End(Ending::Start { node })));
        Plan {
            steps: crashes.chain(starts).collect(),
            quiet_from_ms: end_ms.max(at_ms + 1_000),
        }
    }

    /// Appends a step. [`Plan::finish`] puts it in time order.
    fn add(&mut self, at_ms: u64, step: impl Into<Step>) {
        self.steps.push((at_ms, step.into()));
    }

    /// The nodes that join during the run.
    pub(crate) fn joiners(&self) -> BTreeSet<u64> {
        joiners(&self.steps)
    }

    /// The admin operations, in time order.
    pub(crate) fn orders(&self) -> Vec<(u64, Step)> {
        let orders = self.steps.iter().filter(|(_, step)| step.is_order());
        orders.cloned().collect()
    }

    /// The nodes whose disk loses or corrupts synced data. Such a node must halt rather than serve that data,
    /// and may never return under its old id, so it need not recover after the fault phase.
    pub(crate) fn damaged(&self) -> BTreeSet<u64> {
        self.steps.iter().filter_map(|(_, step)| step.damages()).collect()
    }

    /// The nodes that may never recover: [`Plan::damaged`], plus those with a damaged archive file. The
    /// latter must pass all checks unless they halt because no node has an intact copy.
    pub(crate) fn at_risk(&self) -> BTreeSet<Target> {
        self.steps.iter().filter_map(|(_, step)| step.risks()).collect()
    }

    /// Sorts the steps and appends those that heal all partitions and restore all nodes at the end.
    /// Idempotent.
    pub(crate) fn finish(&mut self, nodes: u64) {
        // Sort first, because the recovery depends on what happened to each node last.
        self.steps.sort_by_key(|(at, _)| *at);

        for step in self.recovery_steps(nodes) {
            if !self.ends_with(&step) {
                self.add(self.quiet_from_ms, step);
            }
        }
        self.steps.sort_by_key(|(at, _)| *at);
    }

    /// The steps that heal all partitions and restore all nodes.
    fn recovery_steps(&self, nodes: u64) -> Vec<Step> {
        let mut recovery = vec![Step::End(Ending::Heal)];
        for node in (1..=nodes).chain(self.joiners()) {
            recovery.extend([
                Step::End(Ending::QuickNode { node }),
                Step::End(Ending::FreeDisk { node }),
                Step::End(Ending::QuickDisk { node }),
                Step::End(Ending::CurrentBuild { node }),
            ]);
            if self.needs_restart(node) {
                recovery.push(Step::Inject(Fault::Restart { node }));
            }
            recovery.push(Step::End(Ending::Start { node }));
        }
        recovery
    }

    /// Whether a node got a new key or a damaged archive file since its last restart. A running process
    /// notices neither.
    fn needs_restart(&self, node: u64) -> bool {
        for (_, step) in self.steps.iter().rev() {
            match step {
                Step::Order(Order::RotateKey { node: target })
                | Step::Inject(Fault::DamageArchive { node: target })
                    if *target == node =>
                {
                    return true;
                }
                Step::Inject(Fault::Restart { node: target } | Fault::Crash { node: target, .. })
                    if *target == node =>
                {
                    return false;
                }
                _ => {}
            }
        }
        false
    }

    /// Whether the plan has this recovery step at its very end already, and no fault after it that the step
    /// would have to undo.
    fn ends_with(&self, recovery: &Step) -> bool {
        let at_end = self
            .steps
            .iter()
            .rev()
            .filter(|(at_ms, _)| *at_ms == self.quiet_from_ms);
        let mut since_last_fault = at_end.take_while(|(_, step)| !recovery.undoes(step));
        since_last_fault.any(|(_, step)| step == recovery)
    }
}
