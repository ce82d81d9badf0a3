//! Resolves the steps that name the leader.

use std::io;

use super::World;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Order, Partition, Step};

impl World {
    /// Performs a [`Step::OnLeader`] and schedules its end on the same node. While no leader is running, it
    /// tries again every millisecond until the fault phase ends.
    pub(super) fn perform_on_leader(&mut self, step: &Step, lasts_ms: Option<u64>) -> io::Result<()> {
        if step.effect() == Step::Inject(Fault::IsolateLeader) {
            return self.isolate_leader(lasts_ms.unwrap_or(u64::MAX));
        }
        let now = self.time.now_ms();
        let quiet = self.quiet_from_ms;
        let leader = (self.leader)().filter(|id| self.node(*id).is_some_and(|host| host.is_running()));
        let Some(leader) = leader.filter(|_| now < quiet) else {
            if now + 1 < quiet {
                self.scheduled.push((now + 1, step.clone()));
            } else {
                self.miss(step, "no leader was running before the faults ended");
            }
            return Ok(());
        };
        let Some(resolved) = step.effect().with_leader(leader) else {
            self.miss(step, "the leader was the other node too");
            return Ok(());
        };
        self.record(format!("the leader is n{leader}"));
        timeline::note(EventKind::Resolved(step.clone(), leader));
        // A clock that jumps without a duration stays shifted.
        if lasts_ms.is_some() || !matches!(resolved, Step::Inject(Fault::Clock { .. })) {
            let until_ms = self.end_after(lasts_ms.unwrap_or(u64::MAX));
            self.in_force.begin(&resolved, Some(until_ms));
        }
        // A running process neither picks up a new key nor rereads an archive file.
        if matches!(
            resolved,
            Step::Order(Order::RotateKey { .. }) | Step::Inject(Fault::DamageArchive { .. })
        ) {
            self.schedule(quiet, Fault::Restart { node: leader });
        }
        self.perform(&resolved)
    }

    /// Like [`Fault::IsolateLeader`], but ends on the same node after `ms`.
    fn isolate_leader(&mut self, ms: u64) -> io::Result<()> {
        let Some(leader) = (self.leader)() else {
            self.miss_fault(&Fault::IsolateLeader, "there was no leader");
            return Ok(());
        };
        self.record(format!("the leader is n{leader}"));
        self.inject_until(Partition::around(leader).into(), self.end_after(ms))
    }
}
