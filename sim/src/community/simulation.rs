//! Drives a community's cluster until it has healed and certified everything, and reads the seals from its
//! ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use checkers::{Violation, checker};
use ledger::model::seal::Seal;
use ledger::model::statement::Kind;
use ledger::{AssetId, Epoch, Ledger, ROOT, Timestamp};
use server::base::config::{Archiving, Limits, Log, Sealing, Timing};
use server::gateway::Backend as _;
use study::{Replay, SealFigures};

use super::Scenario;
use super::clients::{self, REQUEST_MS, Shared};
use super::costs::SealedEpoch;
use super::market::clearings::Clearing;
use super::sites::RunningSites;
use crate::clients::program::{self, Programs, SiteApi};
use crate::env::host::Machine;
use crate::env::world::{Setup, World};
use crate::faults::Fault;
use crate::harness::cluster::{self, ClusterSetup, ClusterView};
use crate::harness::observer::Observer;
use crate::outcome::Report;
use crate::outcome::run_report::RunReport;
use crate::outcome::trade::NEVER_BILLED;
use crate::support::trace::{self, Origin};

/// Everything must be certified within this much virtual time after the last grace period.
const CERTIFY_TIMEOUT_MS: u64 = 60_000;
/// Programs must end within this much virtual time after the last grace period.
const PROGRAM_TIMEOUT_MS: u64 = 30_000;
/// How often the run checks for new blocks and for completion.
const POLL_MS: u64 = 20;

/// Configures a cluster with the product's defaults, except for compressed time and an archive that stays
/// empty.
fn configure(scenario: &Scenario, origin_ms: u64, view: cluster::Shared) -> io::Result<ClusterSetup> {
    let mut setup =
        ClusterSetup::of(&scenario.case, &scenario.case.joiners(), view).map_err(io::Error::other)?;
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
        keep_seals: unlimited,
        keep_statements: unlimited,
        most_seals: unlimited,
        most_statements: unlimited,
        ..Archiving::default()
    };
    setup.genesis = setup
        .genesis
        .clone()
        .with_rules(ledger::state::rules_version::NEWEST);
    setup.genesis.epoch_ms = scenario.clock.quarter_ms;
    setup.genesis.created = Timestamp::new(origin_ms).unwrap_or_default();
    Ok(setup)
}

pub(super) fn simulate(
    scenario: &Scenario,
    shared: &Rc<Shared>,
    epochs: &mut Option<Vec<SealedEpoch>>,
) -> io::Result<RunReport> {
    let case = &scenario.case;
    let clock = &scenario.clock;
    let view = cluster::Shared::default();
    let origin_ms = clock.origin_ms().unwrap_or(0);
    let setup = configure(scenario, origin_ms, Arc::clone(&view))?;
    let plan = case.plan();
    let mut observer = Observer::of_case(case, &view, &shared.cluster.roster);
    for (node, _) in case.corrupt.iter().filter(|(_, how)| !how.is_of_ledger()) {
        observer.watch.distrust_signer(*node);
    }
    observer.origin_ms = origin_ms;
    let leader_view = Arc::clone(&view);
    let client_state = (Rc::new(scenario.clone()), Rc::clone(shared));
    let change_view = Arc::clone(&view);
    let key_setup = setup.clone();
    let cluster_id = setup.id();
    let mut world = World::new(Setup {
        seed: case.seed,
        nodes: case.nodes,
        node: setup.program(),
        clients: Some(Rc::new(move |machine: Machine| {
            let (scenario, shared) = client_state.clone();
            Box::pin(async move { clients::run(&scenario, &shared, cluster_id, machine).await })
        })),
        leader: Rc::new(move || leader_view.lock().leader()),
        leader_of_change: Rc::new(move || change_view.lock().leader_of_change()),
        new_key: Rc::new(move |node| key_setup.renew_key(node)),
        rough: case.rough,
        plan,
    })?;
    for host in world.nodes() {
        // This also removes the clock skew that `rough` adds, which would be many minutes on the community's
        // clock.
        host.clock()
            .jump(origin_ms.cast_signed() - host.clock().now_ms().cast_signed());
    }
    let jumps = case.steps.iter().map(|(_, fault)| match fault.effect() {
        Fault::Clock(_, ms) => ms.unsigned_abs(),
        _ => 0,
    });
    let due_ms = clock.start_ms(clock.epochs().end + scenario.grace_epochs) + jumps.sum::<u64>();
    let limit_ms = due_ms + CERTIFY_TIMEOUT_MS;
    let sites = RunningSites::start(scenario, shared).map_err(io::Error::other)?;
    let for_programs = program::Cluster {
        seed: case.seed,
        genesis: setup.genesis.clone(),
        origin_ms,
        end_ms: due_ms + PROGRAM_TIMEOUT_MS,
        history: Arc::clone(&shared.cluster.history),
        services: Arc::clone(&shared.cluster.services),
        gateways: cluster::sound_gateways(case, &view),
        sites: sites.clone().map(|sites| sites as Rc<dyn SiteApi>),
    };
    let mut programs = Programs::new(case.programs.iter(), for_programs);
    // Programs start when the next gate is that of the first epoch.
    let first = clock.epochs().start;
    let first_gate_ms = scenario
        .market
        .as_ref()
        .map_or(clock.start_ms(first), |market| market.gate_ms(clock, first));
    let programs_from_ms = first_gate_ms - clock.quarter_ms + POLL_MS;
    // By log index: when a node first had that block or a later one.
    let mut created_ms = BTreeMap::new();
    let mut failure = None;
    let mut lacks_signers = false;
    // What the sound nodes have sealed, if they are too few to certify it.
    let mut uncertified = None;
    while epochs.is_none() && failure.is_none() && !observer.watch.is_broken() {
        world.step()?;
        let now = world.now_ms();
        if let Some(sites) = &sites {
            sites.advance(now);
        }
        if shared.is_set_up.get() && now >= programs_from_ms {
            let failures = programs.step(&world, || true)?;
            view.lock().violations.extend(failures);
        }
        observer.look(&world);
        if !now.is_multiple_of(POLL_MS) {
            continue;
        }
        let view = view.lock();
        if !view.violations.is_empty() {
            break;
        }
        shared.cluster.update(&world);
        let gateways = world.nodes().iter().filter_map(|host| view.gateway(host.id()));
        let heads = gateways.filter_map(|gateway| Some(gateway.ledger().read().head()?.header.index));
        if let Some(head) = heads.max() {
            created_ms.entry(head).or_insert(now);
        }
        let read_if_settled = |needs_certificate| {
            let healthy = shared.cluster.healthy();
            if !shared.is_done.get() || !is_settled(&world, &view, &healthy, scenario, needs_certificate) {
                return None;
            }
            let gateway = view.gateway(*healthy.first()?)?;
            Some(read(
                &gateway.ledger().read(),
                &shared.replay.borrow(),
                &created_ms,
            ))
        };
        if let Some(why) = world.clients_failed() {
            failure = Some((checker::ANSWERS, why));
        } else if now > limit_ms && !observer.has_sound_quorum() {
            lacks_signers = true;
            match read_if_settled(false).transpose() {
                Ok(read) => uncertified = read,
                Err(what) => failure = Some((checker::DURABILITY, what)),
            }
            break;
        } else if now > limit_ms {
            let what = format!(
                "not everything was sealed and certified {CERTIFY_TIMEOUT_MS} ms after the last grace period"
            );
            failure = Some((checker::LIVENESS, what));
        } else if programs.have_ended()
            && let Some(result) = read_if_settled(true)
        {
            match result {
                Ok(read) => *epochs = Some(read),
                Err(what) => failure = Some((checker::DURABILITY, what)),
            }
        }
    }
    if let (Some(sites), Some(epochs)) = (&sites, epochs.as_mut()) {
        sites.record(epochs);
    }
    // Run a little longer, so that the nodes record their last certificates in the timeline.
    for _ in 0..=cluster::IDLE_SAMPLE_INTERVAL_MS {
        world.step()?;
    }
    world.miss_armed();
    let mut run = RunReport::from(Report::new(case.seed, &world));
    let at_ms = world.now_ms();
    run.add_programs(programs.finish(at_ms));
    run.deliveries = std::mem::take(&mut observer.deliveries);
    for ppa in &mut run.deliveries.ppas {
        for id in [&mut ppa.id, &mut ppa.seller, &mut ppa.buyer] {
            *id = scenario.replay.name_of(id);
        }
    }
    let report = &mut run.report;
    let history = shared.cluster.history.lock();
    let (violations, mut evidence);
    if scenario.market.is_some() || case.has_programs() {
        // Orders and the programs' writes are checked against a replay of the log.
        trace::enter(at_ms, Origin::World);
        observer
            .watch
            .set_services(shared.cluster.services.lock().clone());
        let (conclusion, examined) = observer.conclude_with_evidence(at_ms, &history, epochs.is_some());
        violations = conclusion.violations;
        report.reached = conclusion.reached;
        evidence = examined;
    } else {
        violations = [observer.watch.violations(), &checkers::check(&history)].concat();
        report.reached = observer.watch.reached();
        evidence = observer.evidence();
    }
    for node in &shared.cluster.roster.lock().left {
        evidence.leave_out(
            *node,
            "it is not a member at the end",
            &[checker::AGREEMENT, checker::LIVENESS],
        );
    }
    report.add_evidence(evidence);
    match epochs.as_ref().or(uncertified.as_ref()) {
        Some(sealed) => {
            let values = sealed.iter().map(|epoch| epoch.booked.len() as u64).sum();
            report.checked(
                checker::DURABILITY,
                values,
                "acknowledged value(s) found in the ledger",
            );
        }
        None => report.end_early(&[checker::AGREEMENT, checker::DURABILITY]),
    }
    match epochs {
        Some(epochs) => report.checked(
            checker::LIVENESS,
            epochs.len() as u64,
            "quarter-hour(s) sealed and certified",
        ),
        None => report.end_early(&[checker::BOOKS, checker::LIVENESS]),
    }
    if lacks_signers {
        report.count(NEVER_BILLED, 1);
    }
    report.count("rules", view.lock().rules());
    report.violations = std::mem::take(&mut view.lock().violations);
    report.violations.extend(violations);
    report
        .violations
        .extend(failure.map(|(checker, what)| Violation { at_ms, checker, what }));
    for (what, n) in &history.counts {
        report.count(what, *n);
    }
    Ok(run)
}

/// Whether every healthy node is running, has sealed everything, and has the same newest block, with its
/// certificate if it needs one.
fn is_settled(
    world: &World,
    view: &ClusterView,
    healthy: &BTreeSet<u64>,
    scenario: &Scenario,
    needs_certificate: bool,
) -> bool {
    let hosts = world.nodes().iter().filter(|host| healthy.contains(&host.id()));
    let certified = hosts.map(|host| {
        let ledger = view
            .gateway(host.id())
            .filter(|_| host.is_running())?
            .ledger()
            .read();
        let mut epochs = scenario
            .clock
            .epochs()
            .rev()
            .filter_map(|epoch| Epoch::new(epoch).ok());
        let is_sealed = epochs.all(|epoch| ledger.open_assets(epoch).iter().all(|asset| *asset == *ROOT));
        let head = ledger.head()?.header.index;
        let lacks_certificate = needs_certificate && ledger.certified() != Some(head);
        (is_sealed && !lacks_certificate).then_some((head, ledger.applied()))
    });
    let certified: BTreeSet<_> = certified.collect();
    certified.len() == 1 && !certified.contains(&None)
}

fn figures(seal: &Seal) -> SealFigures {
    let contracts = seal.contracts.iter();
    let contracts = contracts.map(|served| {
        (
            served.contract.to_string(),
            served.total.unwrap_or_default().get(),
        )
    });
    SealFigures {
        net: seal.energy_in.get() - seal.energy_out.get(),
        co2: seal.co2_in.get() - seal.co2_out.get(),
        standing: seal.standing.unwrap_or_default().get(),
        contracts: contracts.collect(),
    }
}

/// Reads every epoch's seals and clearing. Fails if an acknowledged value is missing.
fn read(
    ledger: &Ledger,
    replay: &Replay,
    created_ms: &BTreeMap<u64, u64>,
) -> Result<Vec<SealedEpoch>, String> {
    let asset = |id: &str| AssetId::try_from(id).map_err(|_| format!("invalid asset id {id:?}"));
    let assets = replay.sealed_assets();
    let read_epoch = |number: u64| {
        let epoch = Epoch::new(number).map_err(|_| format!("invalid epoch {number}"))?;
        let mut sealed = SealedEpoch::default();
        let mut versions = Vec::new();
        for id in &assets {
            versions.extend(ledger.seals(&asset(id)?, epoch).iter().map(|record| (id, record)));
        }
        for (_, record) in &versions {
            let created = created_ms.range(record.index..).map(|(_, at_ms)| *at_ms).min();
            sealed.blocks.insert(record.index, created.unwrap_or(0));
        }
        for (id, record) in versions {
            if sealed.blocks.keys().next() == Some(&record.index) {
                sealed.first.insert(id.clone(), figures(&record.seal));
            }
            sealed.last.insert(id.clone(), figures(&record.seal));
        }
        for totals in replay.totals(number).0 {
            // A member's totals are booked by one entry.
            let meter = totals[0]["meterId"].as_str().unwrap_or_default();
            let journal = ledger
                .journal(&asset(meter)?, epoch)
                .unwrap_or_default()
                .statements;
            let value = journal
                .iter()
                .find(|statement| matches!(statement.kind, Kind::Metered { .. }));
            let lost =
                || format!("the acknowledged value of {meter} for epoch {number} is not in the ledger");
            sealed.booked.push(value.ok_or_else(lost)?.id.index);
        }
        sealed.clearing = Clearing::read(ledger, replay, epoch, &sealed.first, created_ms)?;
        Ok(sealed)
    };
    replay.epochs().map(read_epoch).collect()
}
