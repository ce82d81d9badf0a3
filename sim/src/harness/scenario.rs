//! Runs a case on the full product: nodes, clients, the fault plan and all checkers.
//!
//! A run has three phases: the planned faults, the clients' final checks, and the checks that need the whole
//! log and history. A violation ends the first two early, but the third still runs on what happened until
//! then. A case with a forged log has only the first.

use std::io;
use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use checkers::history::History;
use checkers::history::services::Services;
use config::Timing;
use parking_lot::Mutex;

use crate::clients::program::{self, Programs};
use crate::clients::workload::genesis::PEER_PORT;
use crate::clients::workload::rest::Rest;
use crate::clients::workload::roster::{self, Roster};
use crate::clients::workload::{self, parties};
use crate::env::clock::EPOCH_MS;

use crate::faults::{Fault, Order, Plan, Step};
use crate::harness::cluster::{ClusterSetup, ClusterView, sound_backends};
use crate::harness::dishonest::Dishonest;
use crate::harness::final_phase_faults::FinalPhaseFaults;
use crate::harness::ledger_fuzz;
use crate::harness::observer::{CorrectableEpochs, Observer};
use crate::harness::seal_follower::SealFollower;
use crate::harness::simulation::{Driver, ProgramTurn, Simulation, start_world};
use crate::outcome::trade::TradeResult;
use crate::outcome::{PEER_BYTES, Report};
use crate::scenario::RunSpec;
use crate::scenario::timing::{BEYOND_TIMING, WIDE_AREA_GRACE_MS};
use crate::support::rng::{PerMillion, Rng};

/// Virtual time after the last fault within which the cluster must pass all final checks.
const FINAL_CHECKS_MS: u64 = 60_000;

/// Extra time if the final checks include an idle period.
const IDLE_MS: u64 = 2 * workload::IDLE.as_secs() * 1_000;

/// Extra time if one node is down when the final checks begin.
const NODE_DOWN_MS: u64 = 20_000;

/// Extra time if power fails after each of three consecutive blocks. [`FINAL_CHECKS_MS`] covers only one such
/// failure.
const POWER_LOSS_MS: u64 = 20_000;

/// Extra time to read every journal on every node. There may be tens of thousands.
const READ_STATE_MS: u64 = 600_000;

/// Extra time if the leader seals automatically, because it retries a held seal only after half a minute.
const HELD_SEAL_MS: u64 = 45_000;

/// Extra time if the final checks use services, which wait for unreachable voters.
const SERVICES_MS: u64 = 180_000;

/// Virtual time for which a run with a planted bug continues after the first violation.
const AFTER_VIOLATION_MS: u64 = 15_000;

/// How often the run looks whether the final checks can stop waiting.
const REST_INTERVAL_MS: u64 = 200;

/// Runs a case. If `expected_checkers` is empty, the first violation ends the run. Otherwise the run
/// continues until one of those checkers reports a violation, for at most [`AFTER_VIOLATION_MS`]: with a
/// planted bug, it matters which checker detects it.
pub fn run(case: &RunSpec, expected_checkers: &[Checker]) -> io::Result<Report> {
    let (mut run, mut simulation) = Run::set_up(case)?;
    if run.dishonest.forges_log {
        return run.with_forged_log(simulation);
    }

    // Other checkers notice an accepted forgery before it is certified.
    let awaits_forgery = case
        .expect
        .iter()
        .any(|expect| expect.broken() == Some(Checker::Forgery));
    run.awaited_checkers = if awaits_forgery {
        &[Checker::Forgery]
    } else {
        expected_checkers
    };
    simulation.run(&mut run)?;
    run.check_at_rest(&mut simulation);

    let mut report = run.begin_report(&mut simulation);
    if let Some(own) = &run.trade {
        report.trade = TradeResult::measure(case, &own.bills.lock(), &simulation.history.lock(), &mut report);
    }
    if let Some(trade) = &case.trade {
        report.awaited_seals = trade.awaited_seals(&simulation.history.lock());
    }
    if let (Some(follower), Some(trade)) = (&run.follower, &case.trade) {
        report.followed_seal = follower.finish(trade, &simulation.history.lock());
    }
    check_encryption(&mut simulation);
    count_coverage(&mut simulation);
    run.conclude(simulation, &mut report);
    Ok(report)
}

/// What a scenario adds to its [`Simulation`].
struct Run<'a> {
    final_faults: FinalPhaseFaults,
    setup: ClusterSetup,
    rest: Rest,
    dishonest: Dishonest,
    follower: Option<SealFollower>,
    case: &'a RunSpec,
    trade: Option<workload::OwnTrade>,
    /// The checkers for whose violation the run waits after another one; see [`run`].
    awaited_checkers: &'a [Checker],
    /// Virtual time after the last fault within which the clients must finish.
    time_limit_ms: u64,
    first_violation_ms: Option<u64>,
    /// Whether a violation has ended the run.
    is_cut_short: bool,
    /// Whether the clients have begun to read the final state.
    is_at_rest: bool,
    /// What the nodes had exchanged when the faults ended.
    peer_bytes: Option<u64>,
}

impl Driver for Run<'_> {
    fn is_over(&self, simulation: &Simulation) -> bool {
        let world = &simulation.world;
        let is_late = world.now_ms() >= world.quiet_from_ms() + self.time_limit_ms;
        self.is_cut_short || world.clients_done() || is_late
    }

    fn before_programs(&mut self, simulation: &Simulation) -> ProgramTurn {
        let world = &simulation.world;
        if self.peer_bytes.is_none() && world.now_ms() >= self.case.duration_ms {
            self.peer_bytes = Some(world.net().bytes_of_port(PEER_PORT));
        }
        ProgramTurn::StartOnceLed
    }

    fn before_checks(&mut self, simulation: &mut Simulation) {
        if let Some(label) = self.final_faults.inject(&mut simulation.world) {
            simulation.observer.watch.count(label, 1);
        }
    }

    fn after_checks(&mut self, simulation: &mut Simulation) {
        let Simulation {
            world,
            observer,
            history,
            view,
            ..
        } = simulation;
        if let Some(follower) = &mut self.follower {
            follower.look(world);
        }
        let found = self.dishonest.look(world, &view.lock());
        view.lock().violations.extend(found);

        if world.now_ms().is_multiple_of(REST_INTERVAL_MS) {
            self.rest
                .release_if(|goal| observer.has_reached(goal, world, &self.setup.cluster));
        }
        if !self.is_at_rest && history.lock().phase == workload::AT_REST {
            self.is_at_rest = true;
            self.time_limit_ms += READ_STATE_MS;
            // A snapshot needs a certificate.
            if observer.has_sound_quorum() {
                observer.look_left_alone(world, &self.setup.cluster.log);
            }
        }

        self.is_cut_short = self.violation_ends_run(simulation);
    }
}

impl<'a> Run<'a> {
    /// Creates the checkers and starts the nodes and the clients.
    fn set_up(case: &'a RunSpec) -> io::Result<(Self, Simulation)> {
        case.note_day();
        let seed = case.seed;
        let nodes = case.nodes;
        let view: Arc<Mutex<ClusterView>> = Arc::default();
        let history: Arc<Mutex<History>> = Arc::default();
        let services: Arc<Mutex<Services>> = Arc::default();
        let plan = case.plan();
        let roster = Roster::new(nodes, plan.orders().len());
        let mut observer = new_observer(case, &view, &roster);
        let follower = case.follows.map(SealFollower::new);
        let mut setup =
            ClusterSetup::new(case, &plan.joiners(), Arc::clone(&view)).map_err(io::Error::other)?;
        setup.seal_events = follower.as_ref().map(|follower| follower.events.clone());
        observer.correctable = CorrectableEpochs::new(setup.cluster.archive.archive_policy());
        let options = workload_options(case, &plan, &setup, Arc::clone(&roster));

        // With one node down the others are a quorum, provided that all founding nodes vote and none is
        // otherwise faulty.
        let can_spare_a_node =
            options.unmoved && case.corrupt.len() == observer.forgers.len() && !case.parties;
        let final_faults = FinalPhaseFaults::draw(
            seed,
            nodes,
            can_spare_a_node && case.mix.thorough,
            roster,
            Arc::clone(&view),
        );
        let time_limit_ms = time_limit_ms(&options, &final_faults, observer.grace_ms) + case.trade_work_ms();

        let rest = Rest::default();
        let trade = case.trade.as_ref().map(workload::OwnTrade::new);
        let settings = workload::ClusterSettings {
            trade: trade.clone(),
            is_real: false,
            rules: case.rules,
            extra_timeout: Duration::from_millis(2 * case.grace_ms().saturating_sub(WIDE_AREA_GRACE_MS)),
        };
        let clients = if case.parties {
            parties::program(options, Arc::clone(&history), Arc::clone(&services), rest.clone())
        } else {
            workload::program(
                options,
                settings,
                Arc::clone(&history),
                Arc::clone(&services),
                rest.clone(),
            )
        };

        let world = start_world(case, plan, &setup, &view, clients)?;
        if case.parties {
            world.net().watch(PEER_PORT, parties::WATCHED);
        }
        if case.lying_disks {
            observer.watch.distrust_disks();
            for host in world.nodes() {
                host.disk().change(|faults| faults.lies = true);
            }
        }

        let cluster = program::Cluster {
            seed,
            genesis: setup.genesis.clone(),
            origin_ms: EPOCH_MS,
            end_ms: case.duration_ms,
            history: Arc::clone(&history),
            services: Arc::clone(&services),
            backends: sound_backends(case, &view),
            sites: None,
        };
        let simulation = Simulation {
            programs: Programs::new(case.programs.iter(), cluster),
            world,
            observer,
            history,
            services,
            view,
        };
        let run = Run {
            final_faults,
            setup,
            rest,
            dishonest: Dishonest::new(case),
            follower,
            case,
            trade,
            awaited_checkers: &[],
            time_limit_ms,
            first_violation_ms: None,
            is_cut_short: false,
            is_at_rest: false,
            peer_bytes: None,
        };
        Ok((run, simulation))
    }

    /// Runs a case whose leader forges the log to its end. That breaks the assumptions of the usual checkers,
    /// so it has a loop without them, and no final checks; see [`Dishonest`].
    fn with_forged_log(mut self, mut simulation: Simulation) -> io::Result<Report> {
        let Simulation {
            programs,
            world,
            observer,
            view,
            ..
        } = &mut simulation;
        let forgers = self.case.log_forgers();
        let mut violations = Vec::new();
        let mut have_disagreed = false;
        while world.now_ms() < self.case.duration_ms {
            world.step()?;
            let has_leader = || view.lock().leader().is_some();
            violations.extend(programs.step(world, has_leader)?);
            violations.extend(self.dishonest.look(world, &view.lock()));

            // Nodes that have diverged differ at every later entry too.
            let disagreement = observer.look_at_forged_log(world, &forgers);
            if !have_disagreed {
                have_disagreed = disagreement.is_some();
                violations.extend(disagreement);
            }
        }

        let mut report = self.begin_report(&mut simulation);
        report.add_evidence(simulation.observer.evidence_of_forged_log(&forgers));
        report.violations = violations;
        Ok(report)
    }

    /// Records the time of the first violation, and returns whether the run must end now; see [`run`].
    fn violation_ends_run(&mut self, simulation: &Simulation) -> bool {
        let monitor = &simulation.observer.watch;
        let view = simulation.view.lock();
        if !monitor.is_broken() && view.violations.is_empty() {
            return false;
        }
        let now_ms = simulation.world.now_ms();
        let first_ms = *self.first_violation_ms.get_or_insert(now_ms);

        let mut violations = monitor.violations().iter().chain(&view.violations);
        let detected = violations.any(|violation| self.awaited_checkers.contains(&violation.checker));
        self.awaited_checkers.is_empty() || detected || now_ms > first_ms + AFTER_VIOLATION_MS
    }

    /// Checks the disks and memory of the idle nodes, if the clients' final checks passed.
    fn check_at_rest(&self, simulation: &mut Simulation) {
        let Simulation { world, observer, .. } = simulation;
        let has_passed = world.clients_done() && world.clients_failed().is_none();
        if has_passed && !self.case.parties && observer.has_sound_quorum() {
            observer.look_at_rest(world, &self.setup.cluster);
        }
    }

    /// Creates the report, with what only a scenario measures.
    fn begin_report(&mut self, simulation: &mut Simulation) -> Report {
        let mut report = simulation.begin_report(self.case.seed);
        report.drawn_settings = self.case.drawn_settings(&self.setup.cluster);

        report.add_lasting(simulation.observer.lasting_periods());
        self.dishonest.add_to(&mut report);
        if let Some(bytes) = self.peer_bytes {
            report.count(PEER_BYTES, bytes);
        }
        if let lines @ 1.. = self.case.lines_beyond_timing() {
            report.count(BEYOND_TIMING, lines);
        }
        if !self.case.parties {
            for service in self.case.mix.services() {
                report.checked(service.checker(), 0, "response(s)");
            }
        }
        report
    }

    /// Concludes the simulation, fuzzes the ledger, and completes the report.
    fn conclude(self, simulation: Simulation, report: &mut Report) {
        let Simulation { world, observer, .. } = &simulation;
        let at_ms = world.now_ms();
        let failure = world.clients_failed();
        let done = world.clients_done();
        let is_complete = done && failure.is_none();

        // The final checks of several parties can't go on without certificates, but the others can.
        let must_finish =
            observer.has_sound_quorum() || (observer.has_sound_majority() && !self.case.parties);
        if observer.broken_links > 0 {
            report.count("a node named its broken link", observer.broken_links);
        }

        // Both the checkers and the fuzzer apply logs to the ledger. If one of them panics, the panic is
        // recorded as a violation and the other still runs.
        let history = Arc::clone(&simulation.history);
        let conclusion = simulation.conclude(is_complete);
        let history = history.lock();
        let seed = self.case.seed;
        let fuzz_findings = if self.case.mix.generated_logs {
            catch_unwind(|| ledger_fuzz::check(seed)).unwrap_or_default()
        } else {
            Vec::new()
        };

        if !is_complete || conclusion.is_none() {
            report.end_early(&[Checker::Liveness]);
        }
        report.checked(
            Checker::Liveness,
            history.operations.len() as u64,
            "write(s) and the final checks finished",
        );
        if let Some((conclusion, evidence)) = conclusion {
            report.add_evidence(evidence);
            report.violations.extend(conclusion.violations);
            report.reached = conclusion.reached;
        }

        // Unfinished clients are no violation if another violation cut the run short.
        let phase = &history.phase;
        let time_limit_ms = self.time_limit_ms;
        let liveness = match failure {
            Some(why) => Some(format!("the final check \"{phase}\" failed: {why}")),
            None if !done && self.first_violation_ms.is_none() => Some(format!(
                "\"{phase}\" did not complete within {time_limit_ms} ms after the last fault"
            )),
            None => None,
        };
        if must_finish && let Some(what) = liveness {
            report.violations.push(Violation {
                at_ms,
                checker: Checker::Liveness,
                what,
            });
        }
        for (checker, what) in fuzz_findings {
            report.violations.push(Violation { at_ms, checker, what });
        }

        count_history(report, &history);
    }
}

/// Checks that no peer sent the watched asset id in plain text.
fn check_encryption(simulation: &mut Simulation) {
    let world = &simulation.world;
    let monitor = &mut simulation.observer.watch;

    let segments = world.net().sightings();
    let what = (segments > 0).then(|| {
        format!(
            "{segments} segments between peers had {} in plain text",
            parties::WATCHED
        )
    });
    monitor.complain(world.now_ms(), Checker::Encryption, what);
    monitor.checked(
        Checker::Encryption,
        world.net().searched(),
        "TLS segment(s) searched",
    );
}

/// Counts the disk faults and corrupt ledgers that nodes detected.
fn count_coverage(simulation: &mut Simulation) {
    let monitor = &mut simulation.observer.watch;
    let disk_stops = simulation
        .world
        .stops()
        .iter()
        .filter(|stop| stop.disk_fault)
        .count();
    monitor.count("a node stopped by a disk fault", disk_stops as u64);
    let alarms = simulation.view.lock().noticed();
    monitor.count("a wrong ledger noticed", alarms as u64);
}

/// Creates the observer, and tells it which nodes are dishonest.
fn new_observer(case: &RunSpec, view: &Arc<Mutex<ClusterView>>, roster: &roster::Shared) -> Observer {
    let mut observer = Observer::of_case(case, view, roster);
    observer.grace_ms = case.grace_ms();
    observer.timing = case.timing;

    // Of the dishonest nodes with a correct ledger, only those that forge snapshots are still trusted to
    // sign.
    for (&node, _) in case.corrupt.iter().filter(|(_, how)| !how.is_of_ledger()) {
        if case.is_forger(node) {
            observer.forgers.insert(node);
        } else {
            observer.watch.distrust_signer(node);
        }
    }
    observer
}

/// Configures the clients, and selects the final checks that the fault plan allows.
fn workload_options(
    case: &RunSpec,
    plan: &Plan,
    setup: &ClusterSetup,
    roster: roster::Shared,
) -> workload::Options {
    let keeps_clocks = |(_, step): &(u64, Step)| !matches!(step.effect(), Step::Inject(Fault::Clock { .. }));
    let idle =
        plan.steps.iter().all(keeps_clocks) && Rng::fork(case.seed, "idle").chance(PerMillion::percent(20));
    let keeps_voters = |(_, order): &(u64, Step)| {
        matches!(
            order.effect(),
            Step::Order(Order::Snapshot { .. } | Order::Transfer { .. })
        )
    };
    let survives_power_loss = plan.at_risk().is_empty() && case.nodes >= 3;

    workload::Options {
        seed: case.seed,
        cluster: setup.id(),
        nodes: case.nodes,
        clients: case.clients,
        until_ms: case.duration_ms,
        request_ms: setup.cluster.timing.request_ms,
        seals_after: setup.seals_after(),
        unmoved: survives_power_loss && plan.orders().iter().all(keeps_voters),
        whole: survives_power_loss && case.mix.thorough,
        idle: idle && case.mix.thorough,
        orders: Some(plan.orders()),
        roster,
        mix: case.mix,
        mute: case.mute.clone(),
        excused: case.corrupt_ledgers(),
        distrusted: case.corrupt_ledgers(),
    }
}

/// The time limit for the selected final checks. [`READ_STATE_MS`] is added only when the clients begin to
/// read the final state.
fn time_limit_ms(options: &workload::Options, final_faults: &FinalPhaseFaults, grace_ms: u64) -> u64 {
    FINAL_CHECKS_MS
        + 6 * grace_ms
        + 3 * options.request_ms.saturating_sub(Timing::default().request_ms)
        + u64::from(options.idle) * IDLE_MS
        + u64::from(final_faults.keeps_a_node_down()) * NODE_DOWN_MS
        + u64::from(options.whole) * POWER_LOSS_MS
        + u64::from(options.seals_after.is_some()) * HELD_SEAL_MS
        + u64::from(options.mix.services().next().is_some()) * SERVICES_MS
}

/// Adds the clients' counters to the report.
pub(crate) fn count_history(report: &mut Report, history: &History) {
    report.count("operations", history.operations.len() as u64);
    report.count("reads", history.reads.len() as u64);
    report.count("seals seen", history.seals.len() as u64);
    for (what, n) in &history.counts {
        report.count(what, *n);
    }
}
