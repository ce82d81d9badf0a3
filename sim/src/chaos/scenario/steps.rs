//! Performs a scenario's steps on real processes, and records in the timeline what took effect and when.

use std::collections::{BTreeSet, VecDeque};
use std::io;

use super::effect::Effect;
use super::links::Links;
use super::processes::Processes;
use crate::chaos::event_log::EventLog;
use crate::faults::in_force::InForce;
use crate::faults::timeline::{self, EventKind, Topology};
use crate::faults::{Ending, Fault, Order, Partition, Step};
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

/// A step that begins later than this after its tick, as after a remount, bears its own time.
const MAX_LAG_MS: u64 = 50;

pub(super) struct Steps {
    pub(super) processes: Processes,
    nodes: u64,
    links: Links,
    log: EventLog,
    planned: VecDeque<(u64, Step)>,
    /// The steps that name the leader, and wait until there is one.
    waiting: Vec<Step>,
    in_force: InForce,
    end_ms: u64,
    has_ended: bool,
    /// The time of the current tick. Its steps share it, so that reports show them as simultaneous.
    now_ms: u64,
    leader: Option<u64>,
    recorded_topology: Topology,
    recorded_cut_off: BTreeSet<u64>,
}

impl Steps {
    pub(super) fn new(case: &RunSpec, processes: Processes, links: Links, log: EventLog) -> Self {
        Steps {
            processes,
            nodes: case.nodes,
            links,
            log,
            planned: case.steps.iter().cloned().collect(),
            waiting: Vec::new(),
            in_force: InForce::default(),
            end_ms: case.duration_ms,
            has_ended: false,
            now_ms: 0,
            leader: None,
            recorded_topology: Topology::default(),
            recorded_cut_off: BTreeSet::new(),
        }
    }

    /// Does everything that is due. `leader` is that of the newest known term.
    pub(super) async fn tick(&mut self, leader: Option<u64>) -> io::Result<()> {
        self.now_ms = self.log.now_ms();
        self.leader = leader;
        self.processes.watch(self.now_ms).await?;

        if self.now_ms < self.end_ms {
            self.perform_due().await?;
            self.processes.complete_power_cuts().await?;
        } else if !self.has_ended {
            self.end_all().await?;
        }
        self.record_topology();
        Ok(())
    }

    async fn perform_due(&mut self) -> io::Result<()> {
        for step in self.in_force.end_due(self.now_ms) {
            self.perform(&step).await?;
        }
        for step in std::mem::take(&mut self.waiting) {
            self.perform(&step).await?;
        }

        while let Some((_, step)) = self.planned.pop_front_if(|(at_ms, _)| *at_ms <= self.now_ms) {
            if step.is_ending() {
                for ending in self.in_force.end_planned(&step) {
                    self.perform(&ending).await?;
                }
            } else {
                self.in_force.begin(&step, None);
                self.perform(&step).await?;
            }
        }
        Ok(())
    }

    async fn perform(&mut self, step: &Step) -> io::Result<()> {
        if self.log.now_ms() > self.now_ms + MAX_LAG_MS {
            self.now_ms = self.log.now_ms();
        }

        let Some(resolved) = self.resolve(step) else {
            return Ok(());
        };

        match self.apply(&resolved).await? {
            Effect::Injected => {
                self.schedule_end(step, &resolved);
                self.log.record(resolved.to_string());
                self.note(EventKind::Step(resolved));
            }
            Effect::Needless => {}
            Effect::Missed(why) => self.miss(&resolved, why),
        }
        Ok(())
    }

    /// Puts the leader's id into a step that names it. Returns `None` if the step must wait, or has no
    /// target.
    fn resolve(&mut self, step: &Step) -> Option<Step> {
        let Step::OnLeader { step: aimed, .. } = step else {
            return Some(step.clone());
        };
        let Some(leader) = self.leader.filter(|leader| self.processes.is_running(*leader)) else {
            self.waiting.push(step.clone());
            return None;
        };

        let resolved = match **aimed {
            Step::Inject(Fault::IsolateLeader) => Some(Partition::around(leader).into()),
            _ => aimed.with_leader(leader),
        };
        match resolved {
            Some(_) => self.note(EventKind::Resolved(step.clone(), leader)),
            None => self.miss(step, "the leader was the other node too"),
        }
        resolved
    }

    /// A step that names the leader has no ending in the plan, which doesn't know the node.
    fn schedule_end(&mut self, step: &Step, resolved: &Step) {
        match (step, resolved) {
            // A clock that jumps without a duration stays shifted.
            (Step::OnLeader { lasts_ms: None, .. }, Step::Inject(Fault::Clock { .. })) => {}
            (Step::OnLeader { lasts_ms, .. }, _) => {
                let until_ms = lasts_ms.map_or(self.end_ms, |ms| self.now_ms + ms);
                self.in_force.begin(resolved, Some(until_ms));
            }
            _ => {}
        }
    }

    async fn apply(&mut self, step: &Step) -> io::Result<Effect> {
        // A node that is both killed and paused returns when the last of these faults ends.
        if let Step::End(Ending::Start { node }) = *step
            && let Some(until_ms) = self.processes.paused_until_ms(node)
            && !self.processes.is_running(node)
        {
            self.in_force
                .begin(&Step::Inject(Fault::crash(node, None)), Some(until_ms));
            return Ok(Effect::Needless);
        }

        match *step {
            Step::Inject(Fault::IsolateLeader) => {
                let Some(leader) = self.leader else {
                    return Ok(Effect::Missed("there was no leader"));
                };
                self.note(EventKind::Aimed(leader));
                self.links
                    .cut(&Fault::IsolateLeader, &Partition::around(leader))
                    .await
            }
            Step::Inject(Fault::Reset { node, other })
                if !self.processes.is_running(node) || !self.processes.is_running(other) =>
            {
                Ok(Effect::Missed("the node was down"))
            }
            // The admin sends it, and reports if it fails.
            Step::Order(Order::Transfer { .. }) => Ok(Effect::Injected),
            _ => match self.processes.apply(step, self.now_ms).await? {
                Some(effect) => Ok(effect),
                None => self.links.apply(step).await,
            },
        }
    }

    async fn end_all(&mut self) -> io::Result<()> {
        self.has_ended = true;
        for step in &self.waiting {
            self.miss(step, "no leader was running before the faults ended");
        }

        // A clock jump is ended by the opposite jump, so none of them may be left out.
        let mut jumps = self.in_force.end_due(u64::MAX);
        jumps.retain(|step| matches!(step, Step::Inject(Fault::Clock { .. })));
        for (_, step) in &self.planned {
            if let Step::Inject(Fault::Clock { .. }) = step {
                jumps.push(step.clone());
            } else if !step.is_ending() && !step.is_order() {
                self.miss(step, "the faults ended before it");
            }
        }

        self.note(EventKind::Quiet);
        self.log
            .record("all faults end, and the final checks begin, which can take a minute");
        for jump in jumps {
            self.apply(&jump).await?;
        }
        self.links.end_all().await?;
        self.processes.end_all(self.now_ms).await
    }

    fn record_topology(&mut self) {
        let voters = BTreeSet::from_iter(1..=self.nodes);
        let is_stalled = |node: &u64| self.processes.is_stalled(*node);
        let topology = Topology {
            stalled: voters.iter().copied().filter(is_stalled).collect(),
            blocked: self.links.unanswered(),
            voters: vec![voters],
            ..Topology::default()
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

    fn miss(&self, step: &Step, why: &'static str) {
        self.note(EventKind::Missed {
            due_ms: self.now_ms,
            step: step.clone(),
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
