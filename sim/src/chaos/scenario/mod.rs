//! `sim chaos FILE`: runs a scenario on real processes, and reports it as the simulator would.
//!
//! The clients, the steps and the polls are futures of one thread, because the timeline is thread-local. Time counts from when all
//! nodes know a leader.

mod links;
mod steps;
mod supported;
mod watch;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use checkers::Violation;
use checkers::history::History;
use checkers::history::services::Services;
use checkers::wording::list;
use futures::future::join_all;
use ledger::state::rules_version::NEWEST;
use local_cluster::Proxy;
use parking_lot::Mutex;
use server::base::config::Cluster;
use server::errln;
use server::keys::identity;

use self::links::Links;
use self::steps::Steps;
use self::watch::{Seen, Watch};
use super::cleanup::Cleanup;
use super::client_network::ClientNetwork;
use super::layout::Layout;
use super::log_collector::LogCollector;
use super::monitor::Monitor;
use super::nodes::Nodes;
use super::report::EventLog;
use super::{Options, STARTUP_TIMEOUT, invalid, timeout};
use crate::case::RunSpec;
use crate::case::assessment::Assessment;
use crate::case::guarantees::ONLY_SIMULATED;
use crate::case::report::{REAL_PROCESSES, Report};
use crate::case::run_report::RunReport;
use crate::case::timing::ClusterFile;
use crate::case::trade_result::TradeResult;
use crate::community;
use crate::env::clock::Time;
use crate::examples::Source;
use crate::faults::timeline;
use crate::harness::cluster::ClusterSetup;
use crate::harness::scenario::count_history;
use crate::support::output::can_write;
use crate::support::{program, trace};
use crate::tools::findings::Detail;
use crate::tools::{html, scenario_report};
use crate::workload::http::Http;
use crate::workload::roster::Roster;
use crate::workload::{self, ClusterSettings, OwnTrade};

/// The interval at which due steps are performed.
const TICK: Duration = Duration::from_millis(5);

/// Runs a scenario file or a built-in example, prints the report, and returns whether it passed.
pub(super) async fn main(name: &Path, options: &Options) -> io::Result<bool> {
    let cluster_file = options.cluster.as_deref().map(ClusterFile::read).transpose()?;
    let mut case = load(name, options)?;
    case.seed = options.seed.unwrap_or(case.seed);
    case.timing = cluster_file.as_ref().map(|file| file.timing).or(case.timing);
    can_write(options.html.as_deref())?;

    let mut cleanup = Cleanup::default();
    let layout = Layout::make(options.data.as_deref(), options.gridseal.as_deref(), &mut cleanup)?;
    let setup = ClusterSetup::of(&case, &BTreeSet::new(), Arc::default()).map_err(io::Error::other)?;
    let run = Run {
        case: &case,
        layout: &layout,
        cluster: setup.cluster,
        history: Arc::default(),
        services: Arc::default(),
        trade: case.trade.as_ref().map(OwnTrade::new),
        seen: RefCell::default(),
    };
    let result = run.execute(!options.json).await?;

    if !Assessment::new(&case, &result).ok {
        layout.write_history(&run.history.lock())?;
        errln!(
            "logs, ledgers and history.txt are kept in {}",
            layout.keep(&mut cleanup).display()
        );
    }
    if let Some(path) = &options.html {
        html::write(path, &case, &result)?;
    }
    let detail = if options.guarantees {
        Detail::Full
    } else {
        Detail::Summary
    };
    Ok(scenario_report::print(
        name,
        &case,
        &result,
        cluster_file.as_ref(),
        options.json,
        detail,
    ))
}

/// Reads the scenario, and refuses it unless real processes can do all of it.
fn load(name: &Path, options: &Options) -> io::Result<RunSpec> {
    let refusal = |what: &str| {
        invalid(format!(
            "{}: only `{} scenario` can run {what}. Real processes support the faults {}",
            name.display(),
            program::name(),
            supported::FAULTS
        ))
    };

    let source = Source::open(name)?;
    if community::is_scenario(&source.file) {
        return Err(refusal("a `[community]`"));
    }

    let case =
        RunSpec::load_with(&source.file, options.nodes, &options.parameters).map_err(io::Error::other)?;
    let unsupported = supported::unsupported(&case);
    if !unsupported.is_empty() {
        return Err(refusal(&list(unsupported)));
    }
    Ok(case)
}

/// How the work on the cluster ended.
enum Ending {
    /// The clients finished their final checks.
    Complete,
    /// They failed or took too long, for this reason.
    Failed(String),
    /// A violation was found while they worked.
    Violation,
}

struct Run<'a> {
    case: &'a RunSpec,
    layout: &'a Layout,
    /// The settings that the simulator would use.
    cluster: Cluster,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    trade: Option<OwnTrade>,
    seen: RefCell<Seen>,
}

impl Run<'_> {
    async fn execute(&self, prints_steps: bool) -> io::Result<RunReport> {
        let ids = Vec::from_iter(1..=self.case.nodes);
        let proxy = Proxy::default();
        let (nodes, network) = self.start_nodes(&ids, &proxy).await?;
        let collector = LogCollector::new(self.layout, &ids);

        let time = Time::real();
        let _clock = trace::use_clock(time.reader());
        timeline::begin();
        let log = EventLog::new(time.clone(), prints_steps);
        log.record("the nodes are ready");
        let mut steps = Steps::new(self.case, nodes, Links::new(proxy, ids.clone()), log.clone());
        let watch = |node: &u64| Watch::new(*node, Http::unrecorded(Arc::clone(&network)), &self.seen);
        let mut watches = Vec::from_iter(ids.iter().map(watch));

        let ending = tokio::select! {
            biased;
            ending = self.perform(&mut steps, &time) => ending?,
            ending = Box::pin(self.run_clients(&network, &time)) => ending?,
            _ = join_all(watches.iter_mut().map(Watch::run)) => unreachable!("polling never ends"),
            () = collector.run() => unreachable!("collecting never ends"),
        };
        // The last certificates may have come after the last poll.
        join_all(watches.iter_mut().map(Watch::poll)).await;

        let mut report = Report::empty(self.case.seed, time.now_ms());
        report.story = log.lines();
        report.violations.append(&mut steps.violations);
        report.violations.extend(steps.nodes.stop(time.now_ms()).await);
        self.check(&mut report, &collector, ending);
        Ok(self.finish(report))
    }

    /// Founds the cluster behind the proxy, and waits until it has a leader. Returns the nodes and the clients' network.
    async fn start_nodes(&self, ids: &[u64], proxy: &Proxy) -> io::Result<(Nodes, Arc<dyn raft::Network>)> {
        let addresses = self
            .layout
            .addresses(ids, self.case.seed, Some(proxy), None)
            .await?;
        self.layout
            .write_cluster(Some(&self.cluster), &addresses, self.case.seed)?;
        self.layout.init_keys().await?;

        let mut nodes = Nodes::new(self.layout.clone(), None, None, ids);
        for id in ids {
            nodes.start(*id)?;
        }

        let network: Arc<dyn raft::Network> = Arc::new(ClientNetwork::new(&addresses));
        let monitor = Monitor::new(Arc::clone(&network), Time::real(), self.case.nodes);
        monitor.ready(&mut nodes, STARTUP_TIMEOUT).await?;
        Ok((nodes, network))
    }

    async fn run_clients(&self, network: &Arc<dyn raft::Network>, time: &Time) -> io::Result<Ending> {
        let case = self.case;
        let genesis = identity::load_genesis(&self.layout.data).map_err(io::Error::other)?;
        let orders = case.plan().orders();
        let load = workload::Options {
            seed: case.seed,
            cluster: genesis.cluster(),
            nodes: case.nodes,
            clients: case.clients,
            until_ms: case.duration_ms,
            mix: case.mix,
            mute: case.mute.clone(),
            request_ms: self.cluster.timing.request_ms,
            seals_after: self.cluster.seal.auto.then_some(self.cluster.seal.grace_epochs),
            unmoved: true,
            roster: Roster::new(case.nodes, orders.len()),
            orders: Some(orders),
            ..workload::Options::default()
        };
        let settings = ClusterSettings {
            rules: case.rules,
            extra_patience: Duration::from_millis(2 * case.grace_ms()),
            trade: self.trade.clone(),
            is_real: true,
        };

        let clients = workload::run_with(
            load,
            settings,
            self.layout.gateway_key()?,
            Arc::clone(network),
            time.clone(),
            Arc::clone(&self.history),
            Arc::clone(&self.services),
        );
        Ok(clients.await.map_or_else(Ending::Failed, |()| Ending::Complete))
    }

    /// Performs the steps, and returns only after a violation or if the final checks take too long.
    async fn perform(&self, steps: &mut Steps, time: &Time) -> io::Result<Ending> {
        let case = self.case;
        // The leader retries a held seal only after half a minute.
        let held_seal_ms = if self.cluster.seal.auto { 45_000 } else { 0 };
        let extra_ms =
            case.trade_work_ms() + 6 * case.grace_ms() + self.cluster.timing.request_ms + held_seal_ms;
        loop {
            steps.tick(self.seen.borrow().observations.leader())?;
            if !steps.violations.is_empty() || !self.seen.borrow().observations.violations.is_empty() {
                return Ok(Ending::Violation);
            }

            let checked_ms = time.now_ms().saturating_sub(case.duration_ms + extra_ms);
            if let Some(why) = timeout(&self.history.lock().phase, checked_ms) {
                return Ok(Ending::Failed(why));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Adds the findings of the polls, of the clients, and of the checkers that read the stopped nodes' disks.
    fn check(&self, report: &mut Report, collector: &LogCollector, ending: Ending) {
        let at_ms = report.end_ms();
        let history = self.history.lock();
        let mut seen = self.seen.borrow_mut();
        report.violations.append(&mut seen.observations.violations);
        report.add_evidence(seen.evidence());

        let is_complete = matches!(ending, Ending::Complete);
        if !is_complete {
            report.end_early(&["liveness"]);
        }
        if let Ending::Failed(why) = ending {
            let what = format!("the final check \"{}\" failed: {why}", history.phase);
            report.violations.push(Violation {
                at_ms,
                checker: "liveness",
                what,
            });
        }
        report.checked(
            "liveness",
            history.operations.len() as u64,
            "write(s) and the final checks finished",
        );
        report.checked("panic", self.case.nodes, "log(s) searched");

        let services = std::mem::take(&mut *self.services.lock());
        let (conclusion, evidence) = collector.check(at_ms, &history, services, is_complete);
        report.violations.extend(conclusion.violations);
        report.reached = conclusion.reached;
        report.add_evidence(evidence);
        for checker in ONLY_SIMULATED {
            report.checked(checker, 0, "observation(s)");
        }
    }

    /// Adds the trade's result and the timeline.
    fn finish(&self, mut report: Report) -> RunReport {
        let history = self.history.lock();
        count_history(&mut report, &history);
        report.count(REAL_PROCESSES, self.case.nodes);
        report.count("rules", NEWEST.into());
        let trade = match &self.trade {
            Some(own) => TradeResult::measure(self.case, &own.bills.lock(), &history, &mut report),
            None => None,
        };

        let mut timeline = timeline::end();
        timeline.events.append(&mut report.timeline.events);
        report.faults = timeline.faults();
        report.timeline = timeline;
        report.wall_s = report.virtual_s;
        report.ok = report.violations.is_empty();

        RunReport {
            trade,
            deliveries: self.seen.take().deliveries,
            drawn_settings: self.case.drawn_settings(&self.cluster),
            ..report.into()
        }
    }
}
