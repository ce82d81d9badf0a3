//! Users' programs: real processes that call the simulated cluster over loopback HTTP, in lockstep with
//! virtual time.
//!
//! ```text
//! process ─ loopback ─ service ─┬─ the clock, nonces, and the members' sites
//!                               └─ relay ─ simulated network ─ node
//!                                    └─ recorder ─ history
//! ```
//!
//! Virtual time stands still while a program computes. It advances only while every program waits for a
//! response or has ended, and programs are resumed one at a time, in the scenario's order. Real time
//! therefore never affects a run, unless it fails it.
//!
//! Deliberately absent: streams and concurrent requests, since a program that has one open may be waiting or
//! computing. A program that acts for several members overlaps their requests through `exchange` instead.

mod exchange;
mod lockstep;
mod loopback;
mod output;
mod process;
mod reads;
mod recorder;
mod relay;
mod seals;
mod service;

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use checkers::Violation;
use checkers::history::History;
use checkers::history::services::Services;
use ledger::Genesis;
use parking_lot::Mutex;

use self::lockstep::Running;
pub(crate) use self::service::SiteApi;
use crate::env::world::World;
pub(crate) use crate::faults::timeline::program_report::ProgramReport;
use crate::scenario::ProgramSpec;
use crate::support::trace::{self, Origin};

/// When programs start if the cluster has no leader yet.
const LATEST_START_MS: u64 = 1_000;

/// Returns the backend of a node's latest process, unless its ledger is made to compute wrongly.
pub(crate) type Backends = Rc<dyn Fn(u64) -> Option<server::node_backend::NodeBackend>>;

/// What programs need to know about the run.
pub(crate) struct Cluster {
    pub(crate) seed: u64,
    pub(crate) genesis: Genesis,
    /// The Unix time at virtual time 0, in milliseconds.
    pub(crate) origin_ms: u64,
    /// The virtual time by which every program must have ended.
    pub(crate) end_ms: u64,
    pub(crate) history: Arc<Mutex<History>>,
    pub(crate) services: Arc<Mutex<Services>>,
    pub(crate) backends: Backends,
    /// Present in a community with the cluster's market.
    pub(crate) sites: Option<Rc<dyn SiteApi>>,
}

enum State {
    NotStarted,
    Running(Box<Running>),
    Ended(ProgramReport),
}

/// The programs of a run. Dropping this kills them.
pub(crate) struct Programs {
    cluster: Cluster,
    programs: Vec<(ProgramSpec, State)>,
}

impl Programs {
    pub(crate) fn new<'a>(specs: impl Iterator<Item = &'a ProgramSpec>, cluster: Cluster) -> Self {
        let programs = specs.map(|spec| (spec.clone(), State::NotStarted));
        Programs {
            cluster,
            programs: programs.collect(),
        }
    }

    /// Gives each program its turn, after a step of the world, and returns their failures. They start once
    /// there is a leader, or at their own `start`.
    ///
    /// # Errors
    /// A program can't be started.
    pub(crate) fn step(
        &mut self,
        world: &World,
        has_leader: impl Fn() -> bool,
    ) -> io::Result<Vec<Violation>> {
        let at_ms = world.now_ms();
        let mut failures = Vec::new();
        for (position, (spec, state)) in self.programs.iter_mut().enumerate() {
            let is_due = || at_ms >= spec.start_ms.unwrap_or(0) && (at_ms >= LATEST_START_MS || has_leader());
            if matches!(state, State::NotStarted) && is_due() {
                *state = State::Running(Box::new(start(spec, position, &self.cluster, world)?));
            }
            let State::Running(running) = state else { continue };
            let Some(ending) = running.step(at_ms)? else {
                continue;
            };
            let what = format!("the program `{}` {ending}", spec.name);
            trace::enter(at_ms, Origin::Clients);
            trace::record(format_args!("{what}"));
            failures.extend(ending.checker().map(|checker| Violation { at_ms, checker, what }));
            if let State::Running(running) = std::mem::replace(state, State::NotStarted) {
                *state = State::Ended(running.finish(Some(&ending), at_ms));
            }
        }
        Ok(failures)
    }

    /// Whether all programs have ended.
    pub(crate) fn have_ended(&self) -> bool {
        self.programs
            .iter()
            .all(|(_, state)| matches!(state, State::Ended(_)))
    }

    /// Kills the programs that are still running, and returns the reports of all.
    pub(crate) fn finish(&mut self, now_ms: u64) -> Vec<ProgramReport> {
        let reports = self.programs.drain(..).filter_map(|(_, state)| match state {
            State::NotStarted => None,
            State::Running(running) => Some(running.finish(None, now_ms)),
            State::Ended(report) => Some(report),
        });
        reports.collect()
    }
}

/// Shows a program's command, since a scenario may come from somebody else.
pub(crate) fn announce(spec: &ProgramSpec) {
    let command = spec.command_line().replace(char::is_control, " ");
    terminal::errln!("Running {command} in {}", spec.directory.display());
}

fn start(spec: &ProgramSpec, position: usize, cluster: &Cluster, world: &World) -> io::Result<Running> {
    announce(spec);
    let directory = spec.directory.display();
    Running::start(spec, position, cluster, world).map_err(|error| {
        let name = &spec.name;
        let executable = &spec.command[0];
        let hint = match error.kind() {
            _ if !spec.directory.is_dir() => format!("; {directory} is not a directory"),
            io::ErrorKind::NotFound => {
                format!("; expected `{executable}` on the PATH, or a path such as ./client.sh in {directory}")
            }
            _ => String::new(),
        };
        io::Error::new(
            error.kind(),
            format!("can't start the program `{name}`: {error}{hint}"),
        )
    })
}
