//! The loop that runs a cluster with its clients, the user's programs and all checkers.
//!
//! Scenarios and communities share it. Each brings its clients, and a [`Driver`] that says when the run is
//! over.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use checkers::evidence::Evidence;
use checkers::history::History;
use checkers::history::services::Services;
use checkers::monitor::Conclusion;
use parking_lot::Mutex;

use crate::clients::program::Programs;
use crate::env::host::Program;
use crate::env::world::{Setup, World};
use crate::faults::{Plan, timeline};
use crate::harness::cluster::{self, ClusterSetup};
use crate::harness::observer::Observer;
use crate::outcome::Report;
use crate::scenario::RunSpec;
use crate::support::trace::{self, Origin};

/// What one kind of run does in each millisecond. The methods are called in this order.
pub(crate) trait Driver {
    /// Whether the run ends instead of taking another step.
    fn is_over(&self, simulation: &Simulation) -> bool;

    /// The nodes and the clients have worked. Returns whether the user's programs get their turn.
    fn before_programs(&mut self, simulation: &Simulation) -> ProgramTurn;

    /// The last chance to schedule faults of its own before the observer looks.
    fn before_checks(&mut self, _: &mut Simulation) {}

    /// The observer has looked.
    fn after_checks(&mut self, simulation: &mut Simulation);
}

/// Whether the user's programs run in a millisecond.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProgramTurn {
    Skip,
    /// They run, but wait with their start for a leader.
    StartOnceLed,
    Run,
}

/// A running cluster. Fields are dropped in declaration order, and drops can appear in the trace: the programs
/// must be killed before the nodes stop, and `view`, which holds the nodes' backends, must be last.
pub(crate) struct Simulation {
    pub(crate) programs: Programs,
    pub(crate) world: World,
    pub(crate) observer: Observer,
    pub(crate) history: Arc<Mutex<History>>,
    pub(crate) services: Arc<Mutex<Services>>,
    pub(crate) view: cluster::Shared,
}

/// Starts a case's nodes and these clients.
pub(crate) fn start_world(
    case: &RunSpec,
    plan: Plan,
    setup: &ClusterSetup,
    view: &cluster::Shared,
    clients: Program,
) -> io::Result<World> {
    let view_for_leader = Arc::clone(view);
    let view_for_change = Arc::clone(view);
    let setup_for_keys = setup.clone();

    World::new(Setup {
        seed: case.seed,
        nodes: case.nodes,
        node: setup.program(),
        clients: Some(clients),
        leader: Rc::new(move || view_for_leader.lock().leader()),
        leader_of_change: Rc::new(move || view_for_change.lock().leader_of_change()),
        new_key: Rc::new(move |node| setup_for_keys.renew_key(node)),
        rough: case.rough,
        plan,
    })
}

impl Simulation {
    /// Advances virtual time until the driver ends the run.
    pub(crate) fn run(&mut self, driver: &mut impl Driver) -> io::Result<()> {
        while !driver.is_over(self) {
            self.world.step()?;

            let turn = driver.before_programs(self);
            if turn != ProgramTurn::Skip {
                let may_start = || turn == ProgramTurn::Run || self.view.lock().leader().is_some();
                let failures = self.programs.step(&self.world, may_start)?;
                self.view.lock().violations.extend(failures);
            }

            driver.before_checks(self);
            self.observer.look(&self.world);
            driver.after_checks(self);
        }
        Ok(())
    }

    /// Ends the programs, and creates the report, with the violations found by sampling the nodes.
    pub(crate) fn begin_report(&mut self, seed: u64) -> Report {
        // The report must include the faults that were still waiting for their trigger.
        self.world.miss_armed();

        let mut report = Report::new(seed, &self.world);
        report.add_programs(self.programs.finish(self.world.now_ms()));
        report.deliveries = std::mem::take(&mut self.observer.deliveries);

        let mut view = self.view.lock();
        report.count("rules", view.rules());
        report.violations = std::mem::take(&mut view.violations);
        report
    }

    /// Stops all processes, and runs the checkers that need the whole log and history, the oracle among them.
    /// `is_complete` says whether the clients got to their end.
    ///
    /// Returns `None` if they panicked, which is recorded as a violation.
    pub(crate) fn conclude(mut self, is_complete: bool) -> Option<(Conclusion, Evidence)> {
        let at_ms = self.world.now_ms();
        drop(self.world);

        let mut history = self.history.lock();
        history.began = timeline::started(&mut 0);
        trace::enter(at_ms, Origin::World);

        self.observer.watch.set_services(self.services.lock().clone());
        let observer = self.observer;
        catch_unwind(AssertUnwindSafe(|| {
            observer.conclude(at_ms, &history, is_complete)
        }))
        .ok()
    }
}
