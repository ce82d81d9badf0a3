//! One run of a scenario: its clients, steps and polls, and then the checkers.
//!
//! The clients, the steps and the polls are futures of one thread, because the timeline is thread-local. Time
//! counts from when all nodes know a leader.

use std::cell::{Cell, RefCell};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use checkers::history::History;
use checkers::history::services::Services;
use config::Cluster;
use futures::future::join_all;
use ledger::Genesis;
use parking_lot::Mutex;

use super::links::Links;
use super::processes::Processes;
use super::steps::Steps;
use super::watch::{Seen, Watch};
use crate::chaos::event_log::EventLog;
use crate::chaos::log_collector::LogCollector;
use crate::chaos::nodes::Nodes;
use crate::chaos::testbed::Testbed;
use crate::clients::workload::http::Http;
use crate::clients::workload::roster::Roster;
use crate::clients::workload::{self, ClusterSettings, OwnTrade};
use crate::env::clock::Time;
use crate::faults::timeline;
use crate::harness::scenario::count_history;
use crate::outcome::trade::TradeResult;
use crate::outcome::{REAL_PROCESSES, Report, only_simulated};
use crate::scenario::RunSpec;
use crate::support::trace;

/// The interval at which due steps are performed.
const TICK: Duration = Duration::from_millis(5);
/// How long after the last fault the clients may take to finish their final checks, except for the last
/// check.
const FINAL_CHECKS_MS: u64 = 60_000;
/// The same limit for the last check, which reads everything from every node and is slow after a long run.
const FULL_READ_MS: u64 = 900_000;

/// How the work on the cluster ended.
enum Ending {
    /// The clients finished their final checks.
    Complete,
    /// They failed or took too long, for this reason.
    Failed(String),
    /// A violation was found while they worked.
    Violation,
}

pub(super) struct Run<'a> {
    pub(super) case: &'a RunSpec,
    pub(super) is_random: bool,
    pub(super) testbed: &'a Testbed,
    /// The nodes' settings.
    pub(super) cluster: Cluster,
    pub(super) genesis: Genesis,
    pub(super) history: Arc<Mutex<History>>,
    pub(super) services: Arc<Mutex<Services>>,
    pub(super) trade: Option<OwnTrade>,
    pub(super) seen: RefCell<Seen>,
}

impl Run<'_> {
    pub(super) async fn execute(
        &self,
        nodes: Nodes,
        network: Arc<dyn raft::Network>,
        prints_steps: bool,
    ) -> io::Result<Report> {
        let layout = &self.testbed.layout;
        let collector = LogCollector::new(layout);

        let time = Time::real();
        let _clock = trace::use_clock(time.reader());
        timeline::begin();
        self.case.note_day();
        let log = EventLog::new(time.clone(), prints_steps);
        log.record("the nodes are ready");

        // The documented reports of a random run and of a scenario name different checkers.
        let exit_checker = if self.is_random {
            Checker::StaysUp
        } else {
            Checker::FailStop
        };
        let processes = Processes::new(self.case, nodes, layout, log.clone(), exit_checker);
        let mut steps = Steps::new(
            self.case,
            processes,
            Links::new(self.testbed, self.case.seed),
            log.clone(),
        );
        let watch = |node: &u64| Watch::new(*node, Http::unrecorded(Arc::clone(&network)), &self.seen);
        let mut watches = Vec::from_iter(layout.ids().iter().map(watch));

        // The clients don't end the run themselves, because that could interrupt a step, such as a remount.
        let of_clients = Cell::new(None);
        let clients = async {
            of_clients.set(Some(self.run_clients(&network, &time).await));
            std::future::pending().await
        };
        let ending = tokio::select! {
            biased;
            ending = self.perform(&mut steps, &time, &of_clients) => ending?,
            () = Box::pin(clients) => unreachable!("it waits for the steps"),
            _ = join_all(watches.iter_mut().map(Watch::run)) => unreachable!("polling never ends"),
            () = collector.run() => unreachable!("collecting never ends"),
        };
        // The last certificates may have come after the last poll.
        join_all(watches.iter_mut().map(Watch::poll)).await;

        let mut report = Report::empty(self.case.seed, time.now_ms());
        report.story = log.lines();
        steps
            .processes
            .finish(&mut report, matches!(ending, Ending::Complete))
            .await?;
        self.check(&mut report, &collector, ending);
        Ok(self.finish(report))
    }

    async fn run_clients(&self, network: &Arc<dyn raft::Network>, time: &Time) -> io::Result<Ending> {
        let case = self.case;
        let orders = case.plan().orders();
        let load = workload::Options {
            seed: case.seed,
            cluster: self.genesis.cluster(),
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
            extra_timeout: Duration::from_millis(2 * case.grace_ms()),
            trade: self.trade.clone(),
            is_real: true,
        };

        let clients = workload::run(
            load,
            settings,
            self.testbed.layout.gateway_key()?,
            Arc::clone(network),
            time.clone(),
            Arc::clone(&self.history),
            Arc::clone(&self.services),
        );
        Ok(clients.await.map_or_else(Ending::Failed, |()| Ending::Complete))
    }

    /// Performs the steps until the clients end or take too long, or a violation is found.
    async fn perform(
        &self,
        steps: &mut Steps,
        time: &Time,
        of_clients: &Cell<Option<io::Result<Ending>>>,
    ) -> io::Result<Ending> {
        let extra_ms = self.extra_ms();
        loop {
            let leader = self.seen.borrow().observations.leader();
            steps.tick(leader).await?;
            if !steps.processes.violations.is_empty()
                || !self.seen.borrow().observations.violations.is_empty()
            {
                return Ok(Ending::Violation);
            }
            if let Some(ending) = of_clients.take() {
                return ending;
            }

            let limit_ms = match self.history.lock().phase.as_str() {
                workload::AT_REST | workload::DONE => FULL_READ_MS + extra_ms,
                _ => FINAL_CHECKS_MS + extra_ms,
            };
            if time.now_ms() > self.case.duration_ms + limit_ms {
                return Ok(Ending::Failed(format!(
                    "not finished {} s after the last fault",
                    limit_ms / 1_000
                )));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// The time that the final checks get in addition for automatic seals, and for a file's own trade and
    /// timing.
    fn extra_ms(&self) -> u64 {
        // The leader retries a held seal only after half a minute.
        let held_seal_ms = if self.cluster.seal.auto { 45_000 } else { 0 };
        if self.is_random {
            return held_seal_ms;
        }

        self.case.trade_work_ms() + 6 * self.case.grace_ms() + self.cluster.timing.request_ms + held_seal_ms
    }

    /// Adds the findings of the polls, of the clients, and of the checkers that read the stopped nodes'
    /// disks.
    fn check(&self, report: &mut Report, collector: &LogCollector, ending: Ending) {
        let at_ms = report.end_ms();
        let history = self.history.lock();
        let mut seen = self.seen.borrow_mut();
        report.violations.append(&mut seen.observations.violations);
        report.add_evidence(seen.evidence());
        report.count("leaders seen", seen.observations.leaders);
        report.count("looks", seen.observations.polls);

        let is_complete = matches!(ending, Ending::Complete);
        if !is_complete {
            report.end_early(&[Checker::Liveness]);
        }
        if let Ending::Failed(why) = ending {
            let what = format!("the final check \"{}\" failed: {why}", history.phase);
            report.violations.push(Violation {
                at_ms,
                checker: Checker::Liveness,
                what,
            });
        }
        report.checked(
            Checker::Liveness,
            history.operations.len() as u64,
            "write(s) and the final checks finished",
        );
        report.checked(Checker::Panic, self.case.nodes, "log(s) searched");

        let services = std::mem::take(&mut *self.services.lock());
        let (conclusion, evidence) = collector.check(at_ms, &history, services, is_complete);
        report.violations.extend(conclusion.violations);
        report.reached = conclusion.reached;
        report
            .counts
            .extend(conclusion.replayed.map(|entries| ("entries replayed", entries)));
        report.add_evidence(evidence);
        for checker in only_simulated::CHECKERS {
            report.checked(checker, 0, "observation(s)");
        }
    }

    /// Adds the trade's result and the timeline.
    fn finish(&self, mut report: Report) -> Report {
        let history = self.history.lock();
        count_history(&mut report, &history);
        report.count(REAL_PROCESSES, self.case.nodes);
        report.count("rules", self.genesis.rules().unwrap_or(1).into());

        let (forwarded, not_raft) = self.testbed.proxy.counts();
        report.count("connections through proxies", forwarded);
        report.count("connections of strangers", not_raft);

        let trade = match &self.trade {
            Some(own) => TradeResult::measure(self.case, &own.bills.lock(), &history, &mut report),
            None => None,
        };
        if let Some(trade) = &self.case.trade {
            report.awaited_seals = trade.awaited_seals(&history);
        }

        let mut timeline = timeline::end();
        timeline.events.append(&mut report.timeline.events);
        // The steps of a tick bear its time, although clients and polls go on while a step waits for a
        // command.
        timeline.events.sort_by_key(|event| event.at_ms);
        report.faults = timeline.faults();
        report.timeline = timeline;
        report.wall_s = report.virtual_s;
        report.ok = report.violations.is_empty();
        report.trade = trade;
        report.deliveries = self.seen.take().deliveries;
        report.drawn_settings = self.case.drawn_settings(&self.cluster);
        report
    }
}
