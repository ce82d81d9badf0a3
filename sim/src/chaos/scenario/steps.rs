//! Performs a scenario's steps on real processes, and records in the timeline what took effect and when.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;

use checkers::Violation;
use rustix::process::Signal;

use super::links::Links;
use crate::case::RunSpec;
use crate::chaos::nodes::Nodes;
use crate::chaos::report::EventLog;
use crate::faults::Fault;
use crate::faults::in_force::InForce;
use crate::faults::timeline::{self, EventKind, Topology};
use crate::support::trace::Origin;

/// After this time, `restart` kills a node that hasn't shut down, as it does in the simulator.
const SHUTDOWN_MS: u64 = 10_000;

/// What became of a step.
enum Effect {
    Struck,
    /// It would have ended a fault that wasn't in force.
    Needless,
    /// It had no effect, for this reason.
    Missed(&'static str),
}

pub(super) struct Steps {
    pub(super) nodes: Nodes,
    links: Links,
    log: EventLog,
    planned: VecDeque<(u64, Fault)>,
    /// The steps that name the leader, and wait until there is one.
    waiting: Vec<Fault>,
    in_force: InForce,
    /// When each paused node continues.
    paused: BTreeMap<u64, u64>,
    /// When each node that is shutting down is killed.
    restarting: BTreeMap<u64, u64>,
    end_ms: u64,
    has_ended: bool,
    /// The time of the current tick. Its steps share it, so that reports show them as simultaneous.
    now_ms: u64,
    leader: Option<u64>,
    recorded_topology: Topology,
    recorded_cut_off: BTreeSet<u64>,
    /// The nodes' unexpected exits.
    pub(super) violations: Vec<Violation>,
}

impl Steps {
    /// Takes over the running nodes, and records that they are up.
    pub(super) fn new(case: &RunSpec, nodes: Nodes, links: Links, log: EventLog) -> Self {
        for node in nodes.ids() {
            timeline::add(0, Origin::Node(node), EventKind::Up);
        }
        Steps {
            nodes,
            links,
            log,
            planned: case.steps.iter().cloned().collect(),
            waiting: Vec::new(),
            in_force: InForce::default(),
            paused: BTreeMap::new(),
            restarting: BTreeMap::new(),
            end_ms: case.duration_ms,
            has_ended: false,
            now_ms: 0,
            leader: None,
            recorded_topology: Topology::default(),
            recorded_cut_off: BTreeSet::new(),
            violations: Vec::new(),
        }
    }

    /// Does everything that is due. `leader` is that of the newest known term.
    pub(super) fn tick(&mut self, leader: Option<u64>) -> io::Result<()> {
        self.now_ms = self.log.now_ms();
        self.leader = leader;
        self.watch_processes()?;

        if self.now_ms < self.end_ms {
            self.perform_due()?;
        } else if !self.has_ended {
            self.end_all()?;
        }
        self.record_topology();
        Ok(())
    }

    fn perform_due(&mut self) -> io::Result<()> {
        for step in self.in_force.end_due(self.now_ms) {
            self.perform(&step)?;
        }
        for step in std::mem::take(&mut self.waiting) {
            self.perform(&step)?;
        }

        while let Some((_, step)) = self.planned.pop_front_if(|(at_ms, _)| *at_ms <= self.now_ms) {
            if step.is_ending() {
                for ending in self.in_force.end_planned(&step) {
                    self.perform(&ending)?;
                }
            } else {
                self.in_force.begin(&step, None);
                self.perform(&step)?;
            }
        }
        Ok(())
    }

    fn perform(&mut self, step: &Fault) -> io::Result<()> {
        if let Fault::OnLeader(_, lasts_ms) = step {
            return self.perform_on_leader(step, *lasts_ms);
        }

        match self.apply(step)? {
            Effect::Struck => {
                self.log.record(step.to_string());
                self.note(EventKind::Fault(step.clone()));
            }
            Effect::Needless => {}
            Effect::Missed(why) => self.miss(step, why),
        }
        Ok(())
    }

    fn perform_on_leader(&mut self, step: &Fault, lasts_ms: Option<u64>) -> io::Result<()> {
        let Some(leader) = self.leader.filter(|leader| self.is_running(*leader)) else {
            self.waiting.push(step.clone());
            return Ok(());
        };
        let fault = match step.effect() {
            Fault::IsolateLeader => Some(Fault::Partition([leader].into())),
            fault => fault.with_leader(leader),
        };
        let Some(fault) = fault else {
            self.miss(step, "the leader was the other node too");
            return Ok(());
        };

        self.note(EventKind::Resolved(step.clone(), leader));
        let until_ms = lasts_ms.map_or(self.end_ms, |ms| self.now_ms + ms);
        self.in_force.begin(&fault, Some(until_ms));
        self.perform(&fault)
    }

    fn apply(&mut self, step: &Fault) -> io::Result<Effect> {
        match *step {
            Fault::Heal => self.links.heal(),
            Fault::Ends(ref cut) => {
                if !self.links.end(cut) {
                    return Ok(Effect::Needless);
                }
            }
            Fault::IsolateLeader => {
                let Some(leader) = self.leader else {
                    return Ok(Effect::Missed("there was no leader"));
                };
                self.note(EventKind::Aimed(leader));
                return Ok(self.cut(step, &Fault::Partition([leader].into())));
            }
            Fault::Reset(a, b) if self.is_running(a) && self.is_running(b) => self.links.reset(a, b),
            Fault::Restart(node) if self.is_running(node) => {
                // A second signal would cut the shutdown short.
                if !self.restarting.contains_key(&node) {
                    self.nodes.signal(node, Signal::TERM);
                }
                self.restarting.entry(node).or_insert(self.now_ms + SHUTDOWN_MS);
            }
            Fault::Reset(..) | Fault::Restart(_) => return Ok(Effect::Missed("the node was down")),
            Fault::Crash { node, .. } => self.kill(node),
            Fault::Start(node) => return self.start(node),
            Fault::Pause(node, ms) => self.pause(node, ms),
            // The admin sends it, and reports if it fails.
            Fault::Transfer(_) => {}
            _ => return Ok(self.cut(step, step)),
        }
        Ok(Effect::Struck)
    }

    fn cut(&mut self, fault: &Fault, shape: &Fault) -> Effect {
        if self.links.cut(fault, shape) {
            Effect::Struck
        } else {
            Effect::Missed("it cuts no link in this cluster")
        }
    }

    fn is_running(&self, node: u64) -> bool {
        self.nodes.pid(node).is_some()
    }

    fn kill(&mut self, node: u64) {
        self.restarting.remove(&node);
        if self.is_running(node) {
            self.nodes.kill(node);
            self.note_of(node, EventKind::Down);
        }
    }

    fn start(&mut self, node: u64) -> io::Result<Effect> {
        if self.is_running(node) {
            return Ok(Effect::Needless);
        }
        // A node that is both killed and paused returns when the last of these faults ends.
        if let Some(until_ms) = self.paused.get(&node) {
            self.in_force.begin(&Fault::crash(node, None), Some(*until_ms));
            return Ok(Effect::Needless);
        }

        self.nodes.start(node)?;
        self.note_of(node, EventKind::Up);
        Ok(Effect::Struck)
    }

    fn pause(&mut self, node: u64, ms: u64) {
        let earlier_ms = self.paused.get(&node).copied().unwrap_or(0);
        let until_ms = self.now_ms.saturating_add(ms).clamp(earlier_ms, self.end_ms);
        self.paused.insert(node, until_ms);
        self.nodes.signal(node, Signal::STOP);
        self.note_of(node, EventKind::Paused(until_ms));
    }

    /// Ends the pauses that are over, completes restarts, and reports any other exit.
    fn watch_processes(&mut self) -> io::Result<()> {
        for (node, _) in self.paused.extract_if(.., |_, until_ms| *until_ms <= self.now_ms) {
            self.nodes.signal(node, Signal::CONT);
        }

        for node in self.nodes.ids() {
            match (self.nodes.take_exit_status(node), self.restarting.get(&node)) {
                // A process that has only just started has no signal handler yet, and so no exit code.
                (Some(status), Some(_)) if matches!(status.code(), Some(0) | None) => {
                    self.restarting.remove(&node);
                    self.note_of(node, EventKind::Down);
                    self.start(node)?;
                }
                (Some(status), _) => {
                    let last_line = self.nodes.last_log_line(node);
                    self.violations.push(Violation {
                        at_ms: self.now_ms,
                        checker: "fail-stop",
                        what: format!("n{node} exited unexpectedly ({status}): {last_line}"),
                    });
                    self.note_of(node, EventKind::Stopped(last_line));
                }
                (None, Some(deadline_ms)) if *deadline_ms <= self.now_ms => {
                    self.kill(node);
                    self.start(node)?;
                }
                (None, _) => {}
            }
        }
        Ok(())
    }

    fn end_all(&mut self) -> io::Result<()> {
        self.has_ended = true;
        for step in &self.waiting {
            self.miss(step, "no leader was running before the faults ended");
        }
        for (_, step) in &self.planned {
            if !step.is_ending() && !step.is_order() {
                self.miss(step, "the faults ended before it");
            }
        }

        self.note(EventKind::Quiet);
        self.log.record("all faults end, and the final checks begin");
        self.links.heal();
        for node in self.nodes.ids() {
            self.start(node)?;
        }
        Ok(())
    }

    fn record_topology(&mut self) {
        let voters = BTreeSet::from_iter(self.nodes.ids());
        let is_stalled = |node: &u64| !self.is_running(*node) || self.paused.contains_key(node);
        let topology = Topology {
            stalled: voters.iter().copied().filter(is_stalled).collect(),
            blocked: self.links.blocked(),
            voters: vec![voters],
        };
        if topology == self.recorded_topology {
            return;
        }

        let cut_off = self.links.cut_off();
        for node in cut_off.symmetric_difference(&self.recorded_cut_off) {
            self.note_of(*node, EventKind::CutOff(cut_off.contains(node)));
        }
        self.note(EventKind::Topology(Box::new(topology.clone())));
        self.recorded_topology = topology;
        self.recorded_cut_off = cut_off;
    }

    fn miss(&self, step: &Fault, why: &'static str) {
        self.note(EventKind::Missed {
            due_ms: self.now_ms,
            fault: step.clone(),
            why,
        });
    }

    fn note(&self, what: EventKind) {
        timeline::add(self.now_ms, Origin::World, what);
    }

    fn note_of(&self, node: u64, what: EventKind) {
        timeline::add(self.now_ms, Origin::Node(node), what);
    }
}
