//! Resolves the faults that name the leader.

use std::io;

use super::World;
use crate::faults::Fault;
use crate::faults::timeline::{self, EventKind};

impl World {
    /// Injects a [`Fault::OnLeader`] and schedules its end on the same node. While no leader is running, it tries again every
    /// millisecond until the fault phase ends.
    pub(super) fn inject_on_leader(&mut self, step: &Fault, lasts_ms: Option<u64>) -> io::Result<()> {
        let (now, quiet) = (self.time.now_ms(), self.quiet_from_ms);
        let leader = (self.leader)().filter(|id| self.node(*id).is_some_and(|host| host.is_running()));
        let Some(leader) = leader.filter(|_| now < quiet) else {
            match now + 1 < quiet {
                true => self.scheduled.push((now + 1, step.clone())),
                false => self.miss(step, "no leader was running before the faults ended"),
            }
            return Ok(());
        };
        let Some(fault) = step.effect().with_leader(leader) else {
            self.miss(step, "the leader was the other node too");
            return Ok(());
        };
        self.record(format!("the leader is n{leader}"));
        timeline::note(EventKind::Resolved(step.clone(), leader));
        self.damaged_nodes.extend(fault.damages());
        if let Some((lasts_ms, end)) = lasts_ms.zip(fault.undone_by()) {
            self.scheduled
                .push((now.saturating_add(lasts_ms).min(quiet), end));
        }
        // A running process neither picks up a new key nor rereads an archive file.
        if matches!(fault, Fault::RotateKey(_) | Fault::DamageArchive(_)) {
            self.scheduled.push((quiet, Fault::Restart(leader)));
        }
        self.inject(&fault)
    }
}
