//! Drives a community's cluster until it has healed and certified everything, and reads the seals from its
//! ledger.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use checkers::{Checker, Violation};
use config::{Archiving, Limits, Log, Sealing, Timing};
use ledger::model::seal::Seal;
use ledger::model::statement::Kind;
use ledger::{Epoch, Ledger, ROOT, Timestamp};
use server::backend::Reads as _;
use study::{Replay, SealFigures};

use super::Scenario;
use super::clients::{self, REQUEST_MS, Shared};
use super::costs::SealedEpoch;
use super::final_seals::awaited_seals;
use super::market::clearings::{Clearing, asset_id, block_time_ms};
use super::sites::RunningSites;
use crate::clients::program::{self, Programs, SiteApi};
use crate::env::host::{Machine, Program};
use crate::faults::moments::Moments;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Step};
use crate::harness::cluster::{self, ClusterSetup};
use crate::harness::observer::Observer;
use crate::harness::run::OutputArgs;
use crate::harness::simulation::{Driver, ProgramTurn, Simulation, start_world};
use crate::outcome::Report;
use crate::outcome::awaited_seal::AwaitedSeal;
use crate::outcome::trade::NEVER_BILLED;
use crate::support::trace::Origin;

/// Everything must be certified within this much virtual time after the last grace period.
const CERTIFY_TIMEOUT_MS: u64 = 60_000;
/// Programs must end within this much virtual time after the last grace period.
const PROGRAM_TIMEOUT_MS: u64 = 30_000;
/// How often the run checks for new blocks and for completion.
const POLL_MS: u64 = 20;

/// Simulates a scenario. Returns its epochs too if the cluster certified them all.
pub(super) fn simulate(
    scenario: &Scenario,
    shared: &Rc<Shared>,
    output: &OutputArgs,
) -> io::Result<(Report, Option<Vec<SealedEpoch>>)> {
    let mut epochs = None;
    let run = output.run(scenario.case.seed, || {
        let moments = Moments::of_community(scenario.clock.clone());
        timeline::add(0, Origin::World, EventKind::Day(moments));

        let (mut community, mut simulation) = Community::start(scenario, shared)?;
        simulation.run(&mut community)?;

        let mut ending = community.ending.take().unwrap_or_default();
        let run = community.finish(simulation, &mut ending)?;
        if ending.is_certified() {
            epochs = ending.epochs;
        }
        Ok(run)
    })?;
    Ok((run, epochs))
}

/// How a simulation ended. The default is an early end, because a checker has found a violation.
#[derive(Default)]
struct Ending {
    /// Present if the healthy nodes have sealed everything alike.
    epochs: Option<Vec<SealedEpoch>>,
    /// Whether too few nodes are sound for certificates.
    lacks_signers: bool,
    /// The checker that failed at the end, and why.
    failure: Option<(Checker, String)>,
}

impl Ending {
    fn failed(checker: Checker, what: String) -> Self {
        Ending {
            failure: Some((checker, what)),
            ..Ending::default()
        }
    }

    fn is_certified(&self) -> bool {
        self.epochs.is_some() && !self.lacks_signers
    }

    /// Records which checks the run got far enough for.
    fn add_evidence(&self, report: &mut Report) {
        match &self.epochs {
            Some(epochs) => {
                let values = epochs.iter().map(|epoch| epoch.booked.len() as u64).sum();
                report.checked(
                    Checker::Durability,
                    values,
                    "acknowledged value(s) found in the ledger",
                );
            }
            None => report.end_early(&[Checker::Agreement, Checker::Durability]),
        }

        match &self.epochs {
            Some(epochs) if self.is_certified() => {
                report.checked(
                    Checker::Liveness,
                    epochs.len() as u64,
                    "quarter-hour(s) sealed and certified",
                );
            }
            _ => report.end_early(&[Checker::Books, Checker::Liveness]),
        }
        if self.lacks_signers {
            report.count(NEVER_BILLED, 1);
        }
    }
}

/// What a community adds to its [`Simulation`].
struct Community<'a> {
    sites: Option<Rc<RunningSites>>,
    scenario: &'a Scenario,
    shared: &'a Shared,
    /// The virtual time by which everything must be certified.
    deadline_ms: u64,
    programs_from_ms: u64,
    /// By log index: when a node first had that block or a later one.
    created_ms: BTreeMap<u64, u64>,
    /// Present once a poll has ended the run.
    ending: Option<Ending>,
}

impl Driver for Community<'_> {
    fn is_over(&self, simulation: &Simulation) -> bool {
        self.ending.is_some() || simulation.observer.watch.is_broken()
    }

    fn before_programs(&mut self, simulation: &Simulation) -> ProgramTurn {
        let now_ms = simulation.world.now_ms();
        if let Some(sites) = &self.sites {
            sites.advance(now_ms);
        }

        if self.shared.is_set_up.get() && now_ms >= self.programs_from_ms {
            ProgramTurn::Run
        } else {
            ProgramTurn::Skip
        }
    }

    fn after_checks(&mut self, simulation: &mut Simulation) {
        if simulation.world.now_ms().is_multiple_of(POLL_MS) {
            self.ending = self.poll(simulation);
        }
    }
}

impl<'a> Community<'a> {
    fn start(scenario: &'a Scenario, shared: &'a Rc<Shared>) -> io::Result<(Self, Simulation)> {
        let case = &scenario.case;
        let view = cluster::Shared::default();
        let origin_ms = scenario.clock.origin_ms().unwrap_or(0);
        let setup = configure(scenario, origin_ms, Arc::clone(&view))?;
        let plan = case.plan();

        let mut observer = Observer::of_case(case, &view, &shared.cluster.roster);
        for (node, _) in case.corrupt.iter().filter(|(_, how)| !how.is_of_ledger()) {
            observer.watch.distrust_signer(*node);
        }
        observer.origin_ms = origin_ms;

        let clients = client_program(scenario, shared, &setup);
        let world = start_world(case, plan, &setup, &view, clients)?;
        for host in world.nodes() {
            // This also removes the clock skew that `rough` adds, which would be many minutes on the
            // community's clock.
            host.clock()
                .jump(origin_ms.cast_signed() - host.clock().now_ms().cast_signed());
        }

        let due_ms = last_seal_due_ms(scenario);
        let sites = RunningSites::start(scenario, shared).map_err(io::Error::other)?;
        let for_programs = program::Cluster {
            seed: case.seed,
            genesis: setup.genesis.clone(),
            origin_ms,
            end_ms: due_ms + PROGRAM_TIMEOUT_MS,
            history: Arc::clone(&shared.cluster.history),
            services: Arc::clone(&shared.cluster.services),
            backends: cluster::sound_backends(case, &view),
            sites: sites.clone().map(|sites| sites as Rc<dyn SiteApi>),
        };

        let simulation = Simulation {
            programs: Programs::new(case.programs.iter(), for_programs),
            world,
            observer,
            history: Arc::clone(&shared.cluster.history),
            services: Arc::clone(&shared.cluster.services),
            view,
        };
        let community = Community {
            sites,
            scenario,
            shared,
            deadline_ms: due_ms + CERTIFY_TIMEOUT_MS,
            programs_from_ms: programs_from_ms(scenario),
            created_ms: BTreeMap::new(),
            ending: None,
        };
        Ok((community, simulation))
    }

    /// Notes the cluster's changes and new blocks. Returns `None` if the run goes on.
    fn poll(&mut self, simulation: &Simulation) -> Option<Ending> {
        let now_ms = simulation.world.now_ms();
        if !simulation.view.lock().violations.is_empty() {
            return Some(Ending::default());
        }

        self.shared.cluster.update(&simulation.world);
        if let Some(index) = newest_block(simulation) {
            self.created_ms.entry(index).or_insert(now_ms);
        }

        if let Some(why) = simulation.world.clients_failed() {
            return Some(Ending::failed(Checker::Answers, why));
        }
        if now_ms > self.deadline_ms {
            return Some(self.end_at_deadline(simulation));
        }
        if !simulation.programs.have_ended() {
            return None;
        }
        self.end_if_settled(simulation, true)
    }

    fn end_at_deadline(&self, simulation: &Simulation) -> Ending {
        if simulation.observer.has_sound_quorum() {
            let what = format!(
                "not everything was sealed and certified {CERTIFY_TIMEOUT_MS} ms after the last grace period"
            );
            return Ending::failed(Checker::Liveness, what);
        }

        // So few sound nodes owe no certificate, but they must still have every acknowledged value.
        Ending {
            lacks_signers: true,
            ..self.end_if_settled(simulation, false).unwrap_or_default()
        }
    }

    /// Reads the epochs once the clients are done, and every healthy node is running, has sealed everything,
    /// and has the same newest block, with its certificate if it needs one.
    fn end_if_settled(&self, simulation: &Simulation, needs_certificate: bool) -> Option<Ending> {
        if !self.shared.is_done.get() {
            return None;
        }

        let view = simulation.view.lock();
        let healthy = self.shared.cluster.healthy();
        let mut positions = Vec::new();
        for host in simulation
            .world
            .nodes()
            .iter()
            .filter(|host| healthy.contains(&host.id()))
        {
            let ledger = view.backend(host.id())?.ledger().read();
            let head = ledger.head()?.header.index;
            let lacks_certificate = needs_certificate && ledger.certified() != Some(head);
            if !host.is_running() || lacks_certificate || !has_sealed_all(&ledger, self.scenario) {
                return None;
            }
            positions.push((head, ledger.applied()));
        }
        positions.dedup();
        if positions.len() != 1 {
            return None;
        }

        let ledger = view.backend(*healthy.first()?)?.ledger().read();
        let replay = self.shared.replay.borrow();
        let assets = replay.sealed_assets();
        let epochs = replay
            .epochs()
            .map(|epoch| read_epoch(&ledger, &replay, &assets, epoch, &self.created_ms));
        Some(match epochs.collect() {
            Ok(epochs) => Ending {
                epochs: Some(epochs),
                ..Ending::default()
            },
            Err(what) => Ending::failed(Checker::Durability, what),
        })
    }

    /// Concludes the simulation, and completes the report.
    fn finish(&self, mut simulation: Simulation, ending: &mut Ending) -> io::Result<Report> {
        let cluster = &self.shared.cluster;
        let mut report = self.wind_down(&mut simulation, ending)?;
        if ending.is_certified() || ending.lacks_signers {
            report.awaited_seals = self.awaited_seals(&simulation);
        }

        let at_ms = simulation.world.now_ms();
        // The healthy nodes' final states can be compared also without certificates.
        match simulation.conclude(ending.epochs.is_some()) {
            Some((conclusion, mut evidence)) => {
                for node in &cluster.roster.lock().left {
                    evidence.leave_out(
                        *node,
                        "it is not a member at the end",
                        &[Checker::Agreement, Checker::Liveness],
                    );
                }
                report.add_evidence(evidence);
                report.violations.extend(conclusion.violations);
                report.reached = conclusion.reached;
            }
            None => report.end_early(&[Checker::Agreement]),
        }

        ending.add_evidence(&mut report);
        if let Some((checker, what)) = ending.failure.take() {
            report.violations.push(Violation { at_ms, checker, what });
        }
        for (what, n) in &cluster.history.lock().counts {
            report.count(what, *n);
        }
        Ok(report)
    }

    fn awaited_seals(&self, simulation: &Simulation) -> Vec<AwaitedSeal> {
        let view = simulation.view.lock();
        let healthy = self.shared.cluster.healthy();
        let Some(backend) = healthy.iter().find_map(|node| view.backend(*node)) else {
            return Vec::new();
        };

        let assets = self.shared.replay.borrow().sealed_assets();
        awaited_seals(self.scenario, &backend.ledger().read(), &assets)
    }

    /// Takes the last steps, and returns a report that has no verdicts yet.
    fn wind_down(&self, simulation: &mut Simulation, ending: &mut Ending) -> io::Result<Report> {
        if ending.is_certified()
            && let (Some(sites), Some(epochs)) = (&self.sites, &mut ending.epochs)
        {
            sites.record(epochs);
        }

        // Run a little longer, so that the nodes record their last certificates in the timeline.
        for _ in 0..=cluster::IDLE_SAMPLE_INTERVAL_MS {
            simulation.world.step()?;
        }

        let mut run = simulation.begin_report(self.scenario.case.seed);
        for ppa in &mut run.deliveries.ppas {
            for id in [&mut ppa.id, &mut ppa.seller, &mut ppa.buyer] {
                *id = self.scenario.replay.name_of(id);
            }
        }
        Ok(run)
    }
}

/// Configures a cluster with the product's defaults, except for compressed time and an archive that stays
/// empty.
fn configure(scenario: &Scenario, origin_ms: u64, view: cluster::Shared) -> io::Result<ClusterSetup> {
    let mut setup =
        ClusterSetup::new(&scenario.case, &scenario.case.joiners(), view).map_err(io::Error::other)?;

    let cluster = &mut setup.cluster;
    cluster.epoch_ms = scenario.clock.quarter_ms;
    cluster.limits = Limits::default();
    cluster.timing = Timing {
        request_ms: REQUEST_MS,
        ..Timing::default()
    };
    cluster.log = Log {
        segment_bytes: 1 << 20,
        ..Log::default()
    };
    cluster.seal = Sealing {
        auto: true,
        grace_epochs: scenario.grace_epochs,
    };
    let unlimited = 1 << 30;
    cluster.archive = Archiving {
        after_epochs: 1 << 30,
        correctable_seals: cluster.archive.correctable_seals,
        keep_seals: unlimited,
        keep_statements: unlimited,
        most_seals: unlimited,
        most_statements: unlimited,
        ..Archiving::default()
    };

    setup.genesis.epoch_ms = scenario.clock.quarter_ms;
    setup.genesis.created = Timestamp::new(origin_ms).unwrap_or_default();
    Ok(setup)
}

/// The program of the machine with the community's clients.
fn client_program(scenario: &Scenario, shared: &Rc<Shared>, setup: &ClusterSetup) -> Program {
    let client_state = (Rc::new(scenario.clone()), Rc::clone(shared));
    let cluster_id = setup.id();

    Rc::new(move |machine: Machine| {
        let (scenario, shared) = client_state.clone();
        Box::pin(async move { Ok(clients::run(&scenario, &shared, cluster_id, machine).await?) })
    })
}

/// Returns the log index of the newest block that any node has.
fn newest_block(simulation: &Simulation) -> Option<u64> {
    let view = simulation.view.lock();
    let hosts = simulation.world.nodes().iter();
    let backends = hosts.filter_map(|host| view.backend(host.id()));
    let heads = backends.filter_map(|backend| Some(backend.ledger().read().head()?.header.index));
    heads.max()
}

/// Returns the end of the last grace period, which every jump of a clock may postpone.
fn last_seal_due_ms(scenario: &Scenario) -> u64 {
    let clock = &scenario.clock;
    let jumps_ms = scenario.case.steps.iter().map(|(_, step)| match step.effect() {
        Step::Inject(Fault::Clock { by_ms, .. }) => by_ms.unsigned_abs(),
        _ => 0,
    });
    clock.start_ms(clock.epochs().end + scenario.grace_epochs) + jumps_ms.sum::<u64>()
}

/// Programs start when the next gate is that of the first epoch.
fn programs_from_ms(scenario: &Scenario) -> u64 {
    scenario.gate_ms(scenario.clock.epochs().start) - scenario.clock.quarter_ms + POLL_MS
}

fn has_sealed_all(ledger: &Ledger, scenario: &Scenario) -> bool {
    // The newest epoch is the most likely to be open.
    let mut epochs = scenario
        .clock
        .epochs()
        .rev()
        .filter_map(|epoch| Epoch::new(epoch).ok());
    epochs.all(|epoch| ledger.open_assets(epoch).iter().all(|asset| *asset == *ROOT))
}

fn figures(seal: &Seal) -> SealFigures {
    let contracts = seal.contracts.iter().map(|served| {
        let total_wh = served.total.unwrap_or_default().get();
        (served.contract.to_string(), total_wh)
    });
    SealFigures {
        net: seal.energy_in.get() - seal.energy_out.get(),
        co2: seal.co2_in.get() - seal.co2_out.get(),
        standing: seal.standing.unwrap_or_default().get(),
        contracts: contracts.collect(),
    }
}

/// Reads an epoch's seals and clearing. Fails if an acknowledged value is missing.
fn read_epoch(
    ledger: &Ledger,
    replay: &Replay,
    assets: &[String],
    number: u64,
    created_ms: &BTreeMap<u64, u64>,
) -> Result<SealedEpoch, String> {
    let epoch = Epoch::new(number).map_err(|_| format!("invalid epoch {number}"))?;
    let mut sealed = SealedEpoch::default();

    let mut versions = Vec::new();
    for id in assets {
        for record in ledger.seals(&asset_id(id)?, epoch) {
            let at_ms = block_time_ms(created_ms, record.index).unwrap_or(0);
            sealed.blocks.insert(record.index, at_ms);
            versions.push((id, record));
        }
    }
    for (id, record) in versions {
        if sealed.blocks.keys().next() == Some(&record.index) {
            sealed.first.insert(id.clone(), figures(&record.seal));
        }
        sealed.last.insert(id.clone(), figures(&record.seal));
    }

    let (totals_by_member, _) = replay.totals(number);
    for totals in totals_by_member {
        // A member's totals are booked by one entry, so any of them gives its index.
        let meter = totals[0]["meterId"].as_str().unwrap_or_default();
        let journal = ledger.journal(&asset_id(meter)?, epoch).unwrap_or_default();
        let mut statements = journal.statements.iter();
        let Some(value) = statements.find(|statement| matches!(statement.kind, Kind::Metered { .. })) else {
            return Err(format!(
                "the acknowledged value of {meter} for epoch {number} is not in the ledger"
            ));
        };
        sealed.booked.push(value.id.index);
    }

    sealed.clearing = Clearing::read(ledger, replay, epoch, &sealed.first, created_ms)?;
    Ok(sealed)
}
