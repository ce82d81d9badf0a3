//! Chaos: the same clients and the same checkers as in the simulation, on real processes, real disks and a real
//! network.
//!
//! `sim chaos` makes a cluster of its own (keys, cluster file, free ports), starts the built `gridseal` for each node,
//! lets the simulator's clients work on it over TCP, and meanwhile does to it what a seed has drawn: processes are
//! killed and stopped, links cut, slowed and reset, power cut, syncs failed, disks filled, clocks put wrong. Then
//! everything heals, the clients ask their final questions, and the [`checkers`] judge what was seen, and the logs and
//! snapshots that the processes leave on their disks.
//!
//! # What always holds
//!
//! - Nothing is left behind: [`cleanup::Cleanup`] takes back, in reverse order, whatever was made outside the data directory
//!   (processes, namespaces, mounts), when the run ends, when it fails, on Ctrl-C, and when it panics.
//! - A fault that can't be made on this machine is said, with the reason; it is never silently skipped.
//! - All is healed and started again before the clients' final questions.
//!
//! # Absent on purpose
//!
//! Reproduction: the seed decides what is done to which node and when, and what the clients ask, but the operating
//! system decides the rest. What fails here is to be found again in the simulator, where a seed is one run.
//! The given cluster file's addresses are not used either: it says how many nodes there are and how they are tuned.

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

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use checkers::Violation;
use checkers::history::History;
use checkers::wal::Platter;
use clap::Args;
use local_cluster::Proxy;
use parking_lot::Mutex;
use server::base::config::{Cluster, Timing};
use server::keys::identity;
use server::say;
use tokio::signal::unix::{SignalKind, signal};

use crate::env::clock::Time;
use crate::harness::product::Product;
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

/// How long the nodes may take to be ready at first. Generous: the machine may be busy.
const READY: Duration = Duration::from_secs(60);
/// How long a healed cluster may take for any one of the clients' final questions but the last.
const HEALED: Duration = Duration::from_secs(60);
/// How long it may take to show all it has, of which there is much after a long run.
const SHOWN: Duration = Duration::from_secs(900);

/// Lets real processes suffer, with the simulator's clients and checkers.
///
/// Exit codes: 0 every promise held, 1 one was broken, 2 it could not be run. Stopped by Ctrl-C it cleans up and says
/// that nothing was judged (2).
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// A cluster file: how many nodes, and their [timing], [log] and [limits]. Addresses are replaced by free ones.
    /// By default --nodes of them, with small snapshots that the seed draws.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// How many nodes, without a cluster file.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=9), conflicts_with = "cluster")]
    nodes: u64,
    /// Minutes until the last fault ends; parts of one as 0.25.
    #[arg(long, value_name = "M", default_value_t = 1.0)]
    minutes: f64,
    /// Decides what is done to whom and when, and what the clients ask.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many clients work at once.
    #[arg(long, default_value_t = 4)]
    clients: u64,
    /// A directory for keys, ledgers and logs, empty or new; it stays. By default a temporary one, which stays only if a
    /// promise was broken.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The `gridseal` to run; by default the one beside this executable, which `cargo run` builds first.
    #[arg(long, value_name = "PATH")]
    gridseal: Option<PathBuf>,
    /// Kinds of faults, or `all` that this machine allows. As root also netns, powercut, fulldisk; with strace fsync; with
    /// faketime clock.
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
}

/// Runs it and prints the verdict; whether every promise held.
///
/// # Errors
/// The cluster can't be set up on this machine, or the run was interrupted.
pub fn main(options: &Options) -> io::Result<bool> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let report = runtime.block_on(async {
        let mut stop = Stop::new()?;
        tokio::select! {
            report = run(options) => report,
            () = stop.asked() => Err(io::Error::new(io::ErrorKind::Interrupted, "stopped; nothing was judged")),
        }
    });
    // A file system call under way must not keep a finished run.
    runtime.shutdown_background();
    let report = report?;
    if options.json {
        say!("{}", report.json());
    } else {
        say!("{}", report.text());
    }
    Ok(report.violations.is_empty())
}

async fn run(options: &Options) -> io::Result<Report> {
    let wrong = |what: String| io::Error::new(io::ErrorKind::InvalidInput, what);
    if !(0.0..=60.0 * 24.0 * 7.0).contains(&options.minutes) {
        return Err(wrong(format!(
            "--minutes {}: expected 0 to a week",
            options.minutes
        )));
    }
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "checked above"
    )]
    let end_ms = (options.minutes * 60_000.0) as u64;
    let given = match &options.cluster {
        Some(file) => Some(Cluster::read(file).map_err(|e| wrong(e.to_string()))?),
        None => None,
    };
    let (wanted, everything) = FaultClass::parse(&options.faults).map_err(wrong)?;
    // Dropped in reverse order: what needs the directory goes before it.
    let mut cleanup = Cleanup::default();
    let layout = Layout::make(options.data.as_deref(), options.gridseal.as_deref(), &mut cleanup)?;
    let time = Time::real();
    let log = EventLog::new(time.clone(), !options.json);
    let ids: Vec<u64> = match &given {
        Some(cluster) => cluster.nodes.iter().map(|node| node.id).collect(),
        None => (1..=options.nodes).collect(),
    };
    // The clients number the nodes they talk to from 1.
    if ids.iter().copied().ne(1..=ids.len() as u64) {
        return Err(wrong(format!(
            "the ids of the nodes are {ids:?}: expected 1 to {}",
            ids.len()
        )));
    }

    let mut faults = Vec::new();
    let mut missing = Vec::new();
    let mut namespaces = None;
    let mut clocks = None;
    for class in wanted {
        let possible = match class {
            FaultClass::Kill | FaultClass::Stop | FaultClass::Proxy => Ok(()),
            FaultClass::Netns => Namespaces::make(&ids, &mut cleanup)
                .await
                .map(|made| namespaces = Some(made)),
            FaultClass::Powercut | FaultClass::Fulldisk => disks::possible(&layout, &mut cleanup).await,
            FaultClass::Fsync => fsync_faults::possible().await,
            FaultClass::Clock => Clocks::make(&layout).await.map(|made| clocks = Some(made)),
        };
        match possible {
            Ok(()) => faults.push(class),
            Err(why) => {
                log.record(format!("no {class} here: {why}"));
                missing.push((class, why.to_string()));
            }
        }
    }
    if !everything && faults.is_empty() {
        return Err(io::Error::other(
            "none of the faults asked for can be made on this machine",
        ));
    }

    let proxy = if faults.contains(&FaultClass::Proxy) {
        Some(Proxy::default())
    } else {
        None
    };
    let addresses = layout
        .addresses(&ids, options.seed, proxy.as_ref(), namespaces.as_ref())
        .await?;
    layout.write_cluster(given.as_ref(), &addresses, options.seed)?;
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
    monitor.ready(&mut nodes, READY).await?;

    // The plan and the clients count from the start of the run; setting up took some of it.
    let began_ms = time.now_ms();
    let plan = FaultPlan::draw(
        options.seed,
        ids.len() as u64,
        began_ms,
        began_ms + end_ms,
        &faults,
    );
    let history: Arc<Mutex<History>> = Arc::default();
    let load = workload::Options {
        seed: options.seed,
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
    let ended = tokio::select! {
        ended = clients => ended,
        late = injector.run(timeout) => Err(late?),
        () = monitor.poll() => monitor_ended(),
        () = collector.keep() => monitor_ended(),
    };

    let mut report = Report::new(options.seed, time.now_ms(), &faults, missing);
    report
        .violations
        .append(&mut monitor.observations().lock().violations);
    report.violations.append(&mut injector.violations);
    {
        let history = history.lock();
        if let Err(why) = ended {
            let what = format!(
                "after the faults, while \"{}\" was to be shown: {why}",
                history.phase
            );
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

/// Judges the logs and snapshots that the processes leave behind, and what clients saw by them.
fn check_disks(report: &mut Report, collector: &LogCollector, history: &History, at_ms: u64) {
    let collect = collector.collect();
    let disks = collect
        .iter()
        .map(|(id, collected)| (*id, collected as &dyn Platter));
    let found = checkers::watch::Watch::post_mortem::<Product>(at_ms, disks, history);
    report.violations.extend(found.violations);
    report.counts.extend(found.reached);
    match found.replayed {
        Some(entries) => drop(report.counts.insert("entries replayed", entries)),
        // It was meant to be kept: what can't be judged is not well.
        None => report.violations.push(Violation {
            at_ms,
            checker: "replay",
            what: "the log is not known from its beginning, so that nothing could be replayed".to_owned(),
        }),
    }
}

/// Whether a healed cluster has been silent for too long in this phase of the clients' work.
fn timeout(phase: &str, healed_ms: u64) -> Option<String> {
    let bound = match phase {
        "every node shows the same" | "done" => SHOWN,
        _ => HEALED,
    };
    (u128::from(healed_ms) > bound.as_millis())
        .then(|| format!("{} s after the faults it still isn't", bound.as_secs()))
}

/// The watch looks for ever.
fn monitor_ended() -> Result<(), String> {
    Err("the watch on the nodes ended".to_owned())
}

/// SIGINT, SIGTERM and SIGHUP.
struct Stop([tokio::signal::unix::Signal; 3]);

impl Stop {
    fn new() -> io::Result<Self> {
        Ok(Stop([
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        ]))
    }

    async fn asked(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}
