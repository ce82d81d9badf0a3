//! Begins and ends the faults that last for a while, so that each is in force for its own time, whatever
//! others overlap with it.

use std::io;

use super::World;
use crate::faults::{Ending, Fault, Step};

/// A delay of a node's disk that is part of a fault of the leader. It is independent of the faults that name
/// the disk.
pub(super) struct Stall {
    pub(super) node: u64,
    pub(super) until_ms: u64,
    /// The least latency of a sync.
    pub(super) min_sync_ms: u64,
    /// The time that is added to every read and sync.
    pub(super) hangs_ms: u64,
}

impl World {
    /// The time `ms` from now, or the end of the fault phase if that comes first.
    pub(super) fn end_after(&self, ms: u64) -> u64 {
        let now = self.now_ms();
        let end_ms = self.now_ms().saturating_add(ms);
        if now <= self.quiet_from_ms {
            end_ms.min(self.quiet_from_ms)
        } else {
            end_ms
        }
    }

    /// Performs a step of the plan.
    pub(super) fn perform_planned(&mut self, step: &Step) -> io::Result<()> {
        if !step.is_ending() {
            self.in_force.begin(step, None);
            return self.perform(step);
        }
        let steps = self.in_force.end_planned(step);
        steps.iter().try_for_each(|step| self.perform(step))
    }

    /// Injects a fault, which is undone at `until_ms`.
    pub(super) fn inject_until(&mut self, fault: Fault, until_ms: u64) -> io::Result<()> {
        let step = Step::Inject(fault);
        self.in_force.begin(&step, Some(until_ms));
        self.perform(&step)
    }

    /// Begins the parts of larger faults that are due, and ends the faults that are over.
    pub(super) fn continue_faults(&mut self, now: u64) -> io::Result<()> {
        for (lasts, fault) in Vec::from_iter(self.parts.extract_if(.., |(lasts, _)| lasts.start <= now)) {
            self.inject_until(fault, lasts.end)?;
        }
        for stall in Vec::from_iter(self.stalls.extract_if(.., |stall| stall.until_ms <= now)) {
            self.record(format!("the stall of n{}'s disk ends", stall.node));
            self.apply_stalls(stall.node);
        }
        let steps = self.in_force.end_due(now);
        steps.iter().try_for_each(|step| self.perform(step))
    }

    pub(super) fn stall(&mut self, stall: Stall) {
        let node = stall.node;
        self.stalls.push(stall);
        self.apply_stalls(node);
    }

    fn apply_stalls(&mut self, node: u64) {
        let stalls = || self.stalls.iter().filter(|stall| stall.node == node);
        let min_sync_ms = stalls().map(|stall| stall.min_sync_ms).max().unwrap_or(0);
        let hangs_ms = stalls().map(|stall| stall.hangs_ms).max().unwrap_or(0);
        if let Some(host) = self.node(node) {
            host.disk().set_min_sync_ms(min_sync_ms);
            host.disk().change(|faults| faults.hangs_ms = hangs_ms);
        }
    }

    /// Starts a node that is down at `at_ms`, or when the last fault ends that keeps it down.
    pub(super) fn start_at(&mut self, node: u64, at_ms: u64) {
        self.in_force.begin(&Fault::crash(node, None).into(), Some(at_ms));
    }

    /// If a node is down and paused, postpones its start to the end of the pause and returns `true`.
    pub(super) fn postpones_start(&mut self, node: u64) -> bool {
        let now = self.now_ms();
        let down = self.node(node).filter(|host| !host.is_running());
        let until_ms = down.map(|host| host.paused_until_ms()).filter(|ms| *ms > now);
        until_ms.inspect(|ms| self.start_at(node, *ms)).is_some()
    }

    /// Starts a node's process, unless one is running. That ends the faults that kept it down.
    pub(super) fn start_process(&mut self, node: u64) -> io::Result<()> {
        self.in_force.forget(&Ending::Start { node }.into());
        self.node(node).map_or(Ok(()), |host| host.start())
    }
}
