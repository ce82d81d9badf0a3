//! `sim chaos`: the simulator's clients and checkers against real processes, real disks and a real network.
//!
//! It creates a cluster (keys, cluster file, free ports), starts the built `gridseal` for each node, runs the clients over
//! TCP, and injects the faults that a seed selects: killed and stopped processes; cut, slow and reset links; power cuts;
//! failed syncs; full disks; wrong clocks. Then all faults end, the clients make their final requests, and the [`checkers`]
//! examine the client history and the logs and snapshots on the nodes' disks.
//! With a file, [`scenario`] takes the clients and the faults from there.
//!
//! # Guarantees
//!
//! - Processes, namespaces and mounts are removed ([`cleanup::Cleanup`]) when the run ends, fails or panics, and on Ctrl-C.
//! - A fault that this machine doesn't support is reported with the reason, never silently skipped.
//! - All faults end and all nodes are restarted before the clients' final requests.
//!
//! # Limits
//!
//! Runs aren't reproducible: the seed fixes the faults and the clients' requests, but the operating system decides the rest.
//! Reproduce a failure in the simulator. A given cluster file sets the number of nodes and their tuning, not their addresses.

mod cleanup;
mod client_network;
mod clocks;
mod command;
mod disks;
mod fsync_faults;
mod injector;
mod layout;
mod log_collector;
mod monitor;
mod netns;
mod nodes;
mod plan;
mod report;
mod scenario;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use checkers::Violation;
use checkers::history::History;
use checkers::history::services::Services;
use clap::Args;
use local_cluster::Proxy;
use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit, setrlimit};
use server::base::config::{Cluster, Timing};
use server::keys::identity;
use server::outln;
use tokio::signal::unix::{SignalKind, signal};

use crate::case::parameters::read_parameter;
use crate::env::clock::Time;
use crate::support::{history_file, overwrite, trace};
use crate::workload;
use crate::workload::roster::Roster;

use self::cleanup::Cleanup;
use self::clocks::Clocks;
use self::injector::Injector;
use self::layout::Layout;
use self::log_collector::LogCollector;
use self::netns::Namespaces;
use self::nodes::Nodes;
use self::plan::{FaultClass, FaultPlan};
use self::report::{EventLog, Report};

/// How long the nodes may take to become ready at the start. It is generous because the machine may be busy.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long after the last fault the clients may take to finish their final checks, except for the last check.
const FINAL_CHECKS_TIMEOUT: Duration = Duration::from_secs(60);
/// The same limit for the last check, which reads everything from every node and is slow after a long run.
const FULL_READ_TIMEOUT: Duration = Duration::from_secs(900);

/// The options that a scenario replaces.
const RANDOM_ONLY: [&str; 3] = ["minutes", "clients", "faults"];

/// Injects faults into real node processes, with the simulator's clients and checkers.
///
/// Exit codes: 0 all checks passed, 1 a check failed, 2 the run could not be set up. On Ctrl-C it cleans up and exits
/// with 2, without checking anything.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// A scenario file or a built-in example, which needs no root. Without one, the seed selects the faults.
    #[arg(conflicts_with_all = RANDOM_ONLY)]
    pub(crate) file: Option<PathBuf>,
    /// A cluster file: how many nodes, and their [timing], [log] and [limits]. Addresses are replaced by free ones.
    /// The default is --nodes nodes, with a snapshot interval chosen by the seed. A scenario takes only its timing from the file.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// How many nodes, without a cluster file; by default the scenario's, or else 5.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9), conflicts_with = "cluster")]
    nodes: Option<u64>,
    /// Replaces a value in the scenario's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter, requires = "file", conflicts_with_all = RANDOM_ONLY)]
    parameters: Vec<(String, String)>,
    /// Minutes until the last fault ends; fractions such as 0.25 are allowed.
    #[arg(long, value_name = "M", default_value_t = 1.0)]
    minutes: f64,
    /// Selects the faults, their targets and times, and the clients' requests; by default the scenario's, or else 1.
    #[arg(long)]
    seed: Option<u64>,
    /// The number of concurrent clients.
    #[arg(long, default_value_t = 4)]
    clients: u64,
    /// A directory for keys, ledgers and logs, empty or new; it is kept. By default a temporary one, which is kept only
    /// if a check failed.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The `gridseal` to run; by default the one next to this executable, which `cargo run` builds first.
    #[arg(long, value_name = "PATH")]
    gridseal: Option<PathBuf>,
    /// The kinds of faults, or `all` for every kind that this machine supports. netns, powercut and fulldisk need root, fsync needs
    /// strace, and clock needs faketime.
    #[arg(
        long,
        value_name = "KINDS",
        value_delimiter = ',',
        default_value = "kill,stop,proxy"
    )]
    faults: Vec<String>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Writes every request and its outcome to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Writes a scenario's HTML report to this file.
    #[arg(long, value_name = "FILE", requires = "file", conflicts_with_all = RANDOM_ONLY)]
    html: Option<PathBuf>,
    /// Lists every guarantee of a scenario with its evidence, instead of counting them.
    #[arg(long, requires = "file", conflicts_with_all = RANDOM_ONLY)]
    guarantees: bool,
}

impl Options {
    pub(crate) fn validate(&self) -> io::Result<()> {
        if !(0.0..=60.0 * 24.0 * 7.0).contains(&self.minutes) {
            return Err(invalid(format!(
                "--minutes {}: expected 0 to a week",
                self.minutes
            )));
        }
        FaultClass::parse(&self.faults).map(drop).map_err(invalid)
    }
}

fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, what)
}

/// Runs chaos and prints the report. Returns whether all checks passed.
///
/// # Errors
/// The cluster can't be set up on this machine, or the run was interrupted.
pub fn main(options: &Options) -> io::Result<bool> {
    // Without a majority, a hundred test writes can wait at each node. Most runs need far fewer descriptors, so a refusal is ignored.
    let mut descriptors = getrlimit(Resource::Nofile);
    descriptors.current = descriptors.maximum;
    let _ = setrlimit(Resource::Nofile, descriptors);

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let interruptible = async {
        let mut stop = StopSignals::new()?;
        tokio::select! {
            passed = Box::pin(run_and_print(options)) => passed,
            () = stop.received() => Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted; nothing was checked")),
        }
    };
    let passed = history_file::record(options.history.as_deref(), || runtime.block_on(interruptible));
    // Don't let a pending file system call block the exit of a finished run.
    runtime.shutdown_background();
    passed
}

async fn run_and_print(options: &Options) -> io::Result<bool> {
    let mut inputs = Vec::from_iter(options.file.clone());
    inputs.extend(options.cluster.clone());
    inputs.extend(options.gridseal.clone());
    overwrite::check(&inputs, Vec::from_iter(options.html.clone()))?;

    if let Some(file) = &options.file {
        return scenario::main(file, options).await;
    }

    let report = run(options).await?;
    if options.json {
        outln!("{}", report.json());
    } else {
        outln!("{}", report.text());
    }
    Ok(report.violations.is_empty())
}

async fn run(options: &Options) -> io::Result<Report> {
    options.validate()?;
    let seed = options.seed.unwrap_or(1);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "checked above"
    )]
    let end_ms = (options.minutes * 60_000.0) as u64;
    let given = match &options.cluster {
        Some(file) => Some(Cluster::read(file).map_err(|e| invalid(e.to_string()))?),
        None => None,
    };
    let (wanted, skip_unavailable) = FaultClass::parse(&options.faults).map_err(invalid)?;
    // Locals are dropped in reverse order, so everything that uses the data directory is dropped before `cleanup` removes it.
    let mut cleanup = Cleanup::default();
    let layout = Layout::make(options.data.as_deref(), options.gridseal.as_deref(), &mut cleanup)?;
    let time = Time::real();
    let _clock = trace::use_clock(time.reader());
    let log = EventLog::new(time.clone(), !options.json);
    let ids: Vec<u64> = match &given {
        Some(cluster) => cluster.nodes.iter().map(|node| node.id).collect(),
        None => (1..=options.nodes.unwrap_or(5)).collect(),
    };
    // The clients assume that node ids count up from 1.
    if ids.iter().copied().ne(1..=ids.len() as u64) {
        return Err(invalid(format!(
            "the ids of the nodes are {ids:?}: expected 1 to {}",
            ids.len()
        )));
    }

    let mut faults = Vec::new();
    let mut missing = Vec::new();
    let mut namespaces = None;
    let mut clocks = None;
    for class in wanted {
        let support = match class {
            FaultClass::Kill | FaultClass::Stop | FaultClass::Proxy => Ok(()),
            FaultClass::Netns => Namespaces::make(&ids, &mut cleanup)
                .await
                .map(|made| namespaces = Some(made)),
            FaultClass::Powercut | FaultClass::Fulldisk => disks::check_support(&layout, &mut cleanup).await,
            FaultClass::Fsync => fsync_faults::check_support().await,
            FaultClass::Clock => Clocks::make(&layout).await.map(|made| clocks = Some(made)),
        };
        match support {
            Ok(()) => faults.push(class),
            Err(why) if !skip_unavailable => {
                return Err(io::Error::other(format!("{class} faults are unavailable: {why}")));
            }
            Err(why) => {
                log.record(format!("{class} faults are unavailable: {why}"));
                missing.push((class, why.to_string()));
            }
        }
    }

    let proxy = if faults.contains(&FaultClass::Proxy) {
        Some(Proxy::default())
    } else {
        None
    };
    let addresses = layout
        .addresses(&ids, seed, proxy.as_ref(), namespaces.as_ref())
        .await?;
    layout.write_cluster(given.as_ref(), &addresses, seed)?;
    layout.init_keys().await?;
    let genesis = identity::load_genesis(&layout.data).map_err(io::Error::other)?;
    if faults.contains(&FaultClass::Powercut) || faults.contains(&FaultClass::Fulldisk) {
        for id in &ids {
            disks::mount_new(&layout, *id, &mut cleanup).await?;
        }
    }

    let network: Arc<dyn raft::Network> = Arc::new(client_network::ClientNetwork::new(&addresses));
    let mut nodes = Nodes::new(layout.clone(), namespaces.clone(), clocks, &ids);
    for id in &ids {
        nodes.start(*id)?;
    }
    log.record(format!(
        "{} nodes started, data in {}",
        ids.len(),
        layout.data.display()
    ));
    let monitor = monitor::Monitor::new(Arc::clone(&network), time.clone(), ids.len() as u64);
    let collector = LogCollector::new(&layout, &ids);
    monitor.ready(&mut nodes, STARTUP_TIMEOUT).await?;

    // The plan and the clients measure time from the start of the run, which includes the setup so far.
    let began_ms = time.now_ms();
    let mut plan = FaultPlan::draw(seed, ids.len() as u64, began_ms, began_ms + end_ms, &faults);
    plan.aim_at(&layout::proxied(&addresses), seed, ids.len() as u64);
    let history: Arc<Mutex<History>> = Arc::default();
    let load = workload::Options {
        seed,
        cluster: genesis.cluster(),
        nodes: ids.len() as u64,
        clients: options.clients,
        until_ms: plan.quiet_from_ms,
        request_ms: given
            .as_ref()
            .map_or_else(Timing::default, |given| given.timing)
            .request_ms,
        roster: Roster::new(ids.len() as u64, 0),
        ..workload::Options::default()
    };
    let clients = workload::run(
        Arc::new(load),
        layout.gateway_key()?,
        Arc::clone(&network),
        time.clone(),
        Arc::clone(&history),
    );
    let mut injector = Injector::new(
        plan,
        nodes,
        proxy,
        namespaces,
        layout.clone(),
        monitor.observations(),
        log.clone(),
    );
    let timeout = {
        let history = Arc::clone(&history);
        let (time, quiet_from_ms) = (time.clone(), injector.quiet_from_ms());
        move || timeout(&history.lock().phase, time.now_ms().saturating_sub(quiet_from_ms))
    };
    let result = tokio::select! {
        result = clients => result,
        timed_out = injector.run(timeout) => Err(timed_out?),
        () = monitor.poll() => monitor_ended(),
        () = collector.run() => monitor_ended(),
    };

    let mut report = Report::new(seed, time.now_ms(), &faults, missing);
    report
        .violations
        .append(&mut monitor.observations().lock().violations);
    report.violations.append(&mut injector.violations);
    {
        let history = history.lock();
        if let Err(why) = result {
            let what = format!("after the faults, in the phase \"{}\": {why}", history.phase);
            report.violations.push(Violation {
                at_ms: time.now_ms(),
                checker: "liveness",
                what,
            });
        }
        report.count_history(&history);
    }
    report.counts.extend(injector.counts());
    report.violations.extend(injector.stop().await);
    check_disks(&mut report, &collector, &history.lock(), time.now_ms());
    report.story = log.lines();
    if !report.violations.is_empty() {
        report.kept = Some(layout.keep(&mut cleanup));
        layout.write_history(&history.lock())?;
    }
    Ok(report)
}

/// Checks the logs and snapshots on the nodes' disks, and the client history against them.
fn check_disks(report: &mut Report, collector: &LogCollector, history: &History, at_ms: u64) {
    let (result, _) = collector.check(at_ms, history, Services::default(), true);
    report.violations.extend(result.violations);
    report.counts.extend(result.reached);
    report
        .counts
        .extend(result.replayed.map(|entries| ("entries replayed", entries)));
}

/// Returns an error message if this phase of the clients' work has taken too long since the last fault.
fn timeout(phase: &str, healed_ms: u64) -> Option<String> {
    let bound = match phase {
        workload::AT_REST | workload::DONE => FULL_READ_TIMEOUT,
        _ => FINAL_CHECKS_TIMEOUT,
    };
    (u128::from(healed_ms) > bound.as_millis())
        .then(|| format!("not finished {} s after the last fault", bound.as_secs()))
}

/// Returns the error for a monitoring task that ended, which should never happen.
fn monitor_ended() -> Result<(), String> {
    Err("a task that monitors the nodes ended".to_owned())
}

/// The signals that interrupt a run: SIGINT, SIGTERM and SIGHUP.
struct StopSignals([tokio::signal::unix::Signal; 3]);

impl StopSignals {
    fn new() -> io::Result<Self> {
        Ok(StopSignals([
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        ]))
    }

    async fn received(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}
