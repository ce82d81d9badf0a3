//! Resolves the faults that name the leader.

use std::io;

use super::World;
use crate::faults::Fault;
use crate::faults::timeline::{self, EventKind};

/// The pending ends of faults. A node returns when its last fault ends, but which faults overlap is known only once the leader is.
#[derive(Default)]
pub(super) struct Overlaps {
    /// The steps that will undo the active faults of the plan.
    planned: Vec<Fault>,
    /// The steps that undo faults on a leader, with their times.
    on_leader: Vec<(u64, Fault)>,
}

impl Overlaps {
    /// Tracks a step of the plan. Returns `false` if it ends a fault that one on the leader outlasts.
    pub(super) fn admit(&mut self, step: &Fault, now: u64) -> bool {
        if let Some(position) = self.planned.iter().position(|end| end == step) {
            self.planned.swap_remove(position);
            return !self.is_outlasted(step, now);
        }
        let end = step
            .undone_by()
            .filter(|end| end != step && !self.planned.contains(end));
        self.planned.extend(end);
        true
    }

    /// Takes the ends of faults on a leader that are due, and returns those that no other fault outlasts.
    pub(super) fn take_due(&mut self, now: u64) -> Vec<(u64, Fault)> {
        let mut due = Vec::from_iter(self.on_leader.extract_if(.., |(at, _)| *at <= now));
        due.retain(|(_, end)| !self.is_outlasted(end, now));
        due
    }

    /// Whether no fault on a leader is waiting for its end.
    pub(super) fn is_settled(&self) -> bool {
        self.on_leader.is_empty()
    }

    fn is_outlasted(&self, end: &Fault, now: u64) -> bool {
        let is_later = |(at, other): &(u64, Fault)| *at > now && other == end;
        end.ends_overlapping() && (self.planned.contains(end) || self.on_leader.iter().any(is_later))
    }
}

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
            // The leader is running, so no earlier crash holds it.
            self.overlaps.planned.retain(|end| *end != Fault::Start(leader));
            self.overlaps
                .on_leader
                .push((now.saturating_add(lasts_ms).min(quiet), end));
        }
        // A running process neither picks up a new key nor rereads an archive file.
        if matches!(fault, Fault::RotateKey(_) | Fault::DamageArchive(_)) {
            self.scheduled.push((quiet, Fault::Restart(leader)));
        }
        self.inject(&fault)
    }
}
