//! Injects the faults of real nodes' processes and machines, and checks that a node exits exactly when it
//! must.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use rustix::process::Signal;

use super::disk_faults::DiskFaults;
use super::effect::Effect;
use super::supported::is_of_disk;
use crate::chaos::disks;
use crate::chaos::event_log::EventLog;
use crate::chaos::layout::Layout;
use crate::chaos::nodes::Nodes;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Ending, Fault, Step};
use crate::outcome::Report;
use crate::scenario::RunSpec;
use crate::support::rng::Rng;
use crate::support::trace::Origin;

/// After this time, `restart` kills a node that hasn't shut down, as it does in the simulator.
const SHUTDOWN_MS: u64 = 10_000;
/// A node that has stopped by itself is started again within this time, as in the simulator.
const MAX_DOWN_MS: u64 = 3_000;

pub(super) struct Processes {
    // Fields are dropped in this order, so strace detaches before its node is killed.
    disk_faults: DiskFaults,
    nodes: Nodes,
    layout: Layout,
    log: EventLog,
    rng: Rng,
    end_ms: u64,
    /// When each paused node continues.
    paused: BTreeMap<u64, u64>,
    /// When each node that is shutting down is killed.
    restarting: BTreeMap<u64, u64>,
    /// When each node that has exited is started again.
    returning: BTreeMap<u64, u64>,
    /// The nodes that are suspended for a power cut, which [`Processes::complete_power_cuts`] has yet to
    /// perform.
    losing_power: BTreeSet<u64>,
    /// The nodes whose file system is shut down.
    without_power: BTreeSet<u64>,
    clock_offsets_ms: BTreeMap<u64, i64>,
    /// The name under which an exit without a reason is reported.
    exit_checker: Checker,
    justified_exits: u64,
    pub(super) violations: Vec<Violation>,
}

impl Processes {
    /// Takes over the running nodes, and records that they are up.
    pub(super) fn new(
        case: &RunSpec,
        nodes: Nodes,
        layout: &Layout,
        log: EventLog,
        exit_checker: Checker,
    ) -> Self {
        for node in nodes.ids() {
            timeline::add(0, Origin::Node(node), EventKind::Up);
        }

        Processes {
            disk_faults: DiskFaults::new(layout.clone()),
            nodes,
            layout: layout.clone(),
            log,
            rng: Rng::fork(case.seed, "restarts"),
            end_ms: case.duration_ms,
            paused: BTreeMap::new(),
            restarting: BTreeMap::new(),
            returning: BTreeMap::new(),
            losing_power: BTreeSet::new(),
            without_power: BTreeSet::new(),
            clock_offsets_ms: BTreeMap::new(),
            exit_checker,
            justified_exits: 0,
            violations: Vec::new(),
        }
    }

    pub(super) fn is_running(&self, node: u64) -> bool {
        self.nodes.pid(node).is_some() && !self.losing_power.contains(&node)
    }

    pub(super) fn is_stalled(&self, node: u64) -> bool {
        !self.is_running(node) || self.paused.contains_key(&node)
    }

    pub(super) fn paused_until_ms(&self, node: u64) -> Option<u64> {
        self.paused.get(&node).copied()
    }

    /// Performs a step, or returns `None` if it is one of the network.
    pub(super) async fn apply(&mut self, step: &Step, now_ms: u64) -> io::Result<Option<Effect>> {
        let mut effect = Effect::Injected;
        match *step {
            _ if self.disk_faults.conflicts_with(step) => {
                effect = Effect::Missed("the node's disk had another fault")
            }
            _ if is_of_disk(step) => effect = self.begin_disk_fault(step, now_ms).await?,
            Step::End(Ending::QuickDisk { node } | Ending::FreeDisk { node }) => {
                effect = self.disk_faults.end(step, node, now_ms)?
            }
            Step::Inject(Fault::Restart { node }) if !self.is_running(node) => {
                effect = Effect::Missed("the node was down")
            }
            Step::Inject(Fault::Restart { node }) => {
                // A second signal would cut the shutdown short.
                if !self.restarting.contains_key(&node) {
                    self.nodes.signal(node, Signal::TERM);
                }
                self.restarting.entry(node).or_insert(now_ms + SHUTDOWN_MS);
            }
            Step::Inject(Fault::Crash { node, loss, .. }) => self.take_down(node, loss.is_some()),
            Step::End(Ending::Start { node }) if self.is_running(node) => effect = Effect::Needless,
            Step::End(Ending::Start { node }) => self.start(node).await?,
            Step::Inject(Fault::Pause { node, lasts_ms }) => {
                self.pause(node, now_ms.saturating_add(lasts_ms))
            }
            Step::Inject(Fault::Clock { node, by_ms }) => {
                let offset_ms = self.clock_offsets_ms.entry(node).or_default();
                *offset_ms += by_ms;
                self.nodes.set_clock(node, *offset_ms)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(effect))
    }

    async fn begin_disk_fault(&mut self, fault: &Step, now_ms: u64) -> io::Result<Effect> {
        let node = fault.nodes()[0];
        let is_busy = self.is_stalled(node) || self.restarting.contains_key(&node);
        let pid = match self.nodes.pid(node) {
            Some(pid) if !is_busy => pid,
            _ => return Ok(Effect::Missed("the node was down or paused")),
        };

        self.disk_faults.begin(fault, node, pid, now_ms).await?;
        Ok(Effect::Injected)
    }

    fn take_down(&mut self, node: u64, loses_power: bool) {
        self.restarting.remove(&node);
        self.returning.remove(&node);
        if self.is_running(node) {
            timeline::note_of(node, EventKind::Down);
        }

        if loses_power {
            self.nodes.signal(node, Signal::STOP);
            self.losing_power.insert(node);
        } else {
            self.nodes.kill(node);
        }
    }

    /// Cuts the power of several nodes at once. Every process is suspended before any disk loses data, and
    /// every disk has lost its data before any process is killed.
    pub(super) async fn complete_power_cuts(&mut self) -> io::Result<()> {
        // A thread inside a system call only stops when the call returns.
        while !self
            .losing_power
            .iter()
            .all(|node| self.nodes.is_suspended(*node))
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }

        for node in &self.losing_power {
            if self.without_power.insert(*node) {
                disks::cut(&self.layout, *node)?;
            }
        }
        for node in std::mem::take(&mut self.losing_power) {
            self.nodes.kill(node);
        }
        Ok(())
    }

    async fn restore_power(&mut self, node: u64) -> io::Result<()> {
        self.complete_power_cuts().await?;
        if self.without_power.remove(&node) {
            disks::restore(&self.layout, node).await?;
        }
        Ok(())
    }

    async fn start(&mut self, node: u64) -> io::Result<()> {
        self.returning.remove(&node);
        self.restore_power(node).await?;

        self.nodes.start(node)?;
        timeline::note_of(node, EventKind::Up);
        Ok(())
    }

    fn pause(&mut self, node: u64, until_ms: u64) {
        let until_ms = until_ms.clamp(self.paused_until_ms(node).unwrap_or(0), self.end_ms);
        self.paused.insert(node, until_ms);

        self.nodes.signal(node, Signal::STOP);
        timeline::note_of(node, EventKind::Paused(until_ms));
    }

    /// Ends the pauses that are over, judges exits, and starts the nodes that are due.
    pub(super) async fn watch(&mut self, now_ms: u64) -> io::Result<()> {
        for (node, _) in self.paused.extract_if(.., |_, until_ms| *until_ms <= now_ms) {
            self.nodes.signal(node, Signal::CONT);
        }

        let is_due = |at_ms: Option<&u64>| at_ms.is_some_and(|at_ms| *at_ms <= now_ms);
        for node in self.nodes.ids() {
            if let Some(status) = self.nodes.take_exit_status(node) {
                self.judge_exit(node, status, now_ms);
            } else if is_due(self.restarting.get(&node)) {
                self.take_down(node, false);
                self.returning.insert(node, now_ms);
            } else if self.disk_faults.is_overdue(node, now_ms)? {
                self.report_survivor(node);
            }

            if is_due(self.returning.get(&node))
                && !self.paused.contains_key(&node)
                && !self.disk_faults.has_fault(node)
            {
                self.start(node).await?;
                self.log.record(Ending::Start { node }.to_string());
            }
        }
        Ok(())
    }

    fn judge_exit(&mut self, node: u64, status: ExitStatus, now_ms: u64) {
        // A process that has only just started has no signal handler yet.
        let is_orderly = status.success() || status.signal() == Some(Signal::TERM.as_raw());
        if self.restarting.remove(&node).is_some() && is_orderly {
            timeline::note_of(node, EventKind::Down);
            self.returning.insert(node, now_ms);
            return;
        }

        let last_line = self.nodes.last_log_line(node);
        if let Some(reason) = self.disk_faults.explain_exit(node, &last_line, now_ms) {
            self.log.record(format!("n{node} stopped {reason}: {last_line}"));
            self.justified_exits += 1;
            self.returning
                .insert(node, self.end_ms.min(now_ms + self.rng.below(MAX_DOWN_MS)));
        } else {
            self.violate(
                self.exit_checker,
                format!("n{node} exited unexpectedly ({status}): {last_line}"),
            );
        }
        timeline::note_of(
            node,
            EventKind::Stopped(format!("{status}; its last log line is: {last_line}")),
        );
    }

    fn report_survivor(&mut self, node: u64) {
        self.violate(
            Checker::FailStop,
            format!("n{node} keeps running after a failed sync"),
        );
    }

    fn violate(&mut self, checker: Checker, what: String) {
        self.violations.push(Violation {
            at_ms: self.log.now_ms(),
            checker,
            what,
        });
    }

    /// Ends the faults of the disks, and starts every node that is down.
    pub(super) async fn end_all(&mut self, now_ms: u64) -> io::Result<()> {
        self.disk_faults.end_all(now_ms)?;

        for node in self.nodes.ids() {
            if !self.is_running(node) {
                self.start(node).await?;
            }
        }
        Ok(())
    }

    /// Stops the nodes, leaves their disks readable, and reports the findings. `is_complete` says whether the
    /// final checks have passed.
    pub(super) async fn finish(mut self, report: &mut Report, is_complete: bool) -> io::Result<()> {
        self.disk_faults.end_all(report.end_ms())?;
        for node in self.nodes.ids() {
            self.restore_power(node).await?;

            // The final checks can be shorter than a node's time to exit.
            let has_failed_sync = self.disk_faults.conclude_sync_failure(node);
            if has_failed_sync && is_complete {
                self.report_survivor(node);
            }
            // Amid the faults, a node may be starting or stopping, and couldn't shut down in good order.
            if has_failed_sync || report.end_ms() < self.end_ms {
                self.nodes.kill(node);
            }
        }

        report.checked(
            Checker::FailStop,
            self.justified_exits,
            "exit(s) with a valid reason",
        );
        report.counts.append(&mut self.disk_faults.counts);
        report.violations.append(&mut self.violations);
        report.violations.extend(self.nodes.stop(report.end_ms()).await);
        Ok(())
    }
}
