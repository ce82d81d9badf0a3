//! Feeds the checkers: disk contents and applied entries on every change, and the whole cluster soon after
//! one.
//!
//! - The observer only reads the world and the nodes. It draws no random numbers and injects no faults, but
//!   it tells the clients which nodes have halted.
//! - The cheap checks run after each step in which a node worked or a fault was injected. The expensive ones,
//!   which make a *full check*, run when [`changes`] says that they are due.
//! - An *excused* node has a disk that a fault has already damaged. It need not recover, but it must stop
//!   instead of serving damaged data.
//! - Progress is demanded only of a majority that is able to make it; see [`progress`], [`lasting`] and
//!   [`star`].

mod blocks;
mod changes;
mod connectivity;
mod correctable;
mod forged_log;
mod hung_disks;
mod lasting;
mod progress;
mod repairs;
mod rest;
mod soundness;
mod star;
mod storage;
mod succession;
mod time;
mod topology;

use std::collections::{BTreeMap, BTreeSet};

use checkers::Checker;
use checkers::Violation;
use checkers::clients::waiters::Waiters;
use checkers::consensus::isolation::IncompatibleNodes;
use checkers::consensus::progress::{Ceiling, Pace};
use checkers::consensus::recovery::View;
use checkers::consensus::succession::Succession;
use checkers::evidence::Evidence;
use checkers::history::History;
use checkers::monitor::{self, Conclusion, Monitor};
use checkers::oracle::digest::Hash;
use checkers::storage::failstop::{Damaged, FailStop};
use checkers::storage::retention::Retention;
use ledger::Ledger;
use server::archive::ArchiveStatus;
use server::backend::{Archives as _, Monitoring as _, NodeStatus, Reads as _};
use server::node_backend::NodeBackend;

use crate::clients::workload::roster;
use crate::env::clock::EPOCH_MS;
use crate::env::host::Host;
use crate::env::world::World;
use crate::harness::cluster::{ClusterView, Shared};
use crate::harness::product::Product;
use crate::outcome::deliveries::Deliveries;
use crate::scenario::timing::OwnTiming;
use crate::support::rng::PerMillion;
use crate::support::trace;

use self::blocks::Blocks;
use self::changes::Changes;
use self::connectivity::{Connectivity, Debounce};
pub(crate) use self::correctable::CorrectableEpochs;
use self::hung_disks::HungDisks;
use self::lasting::LastingWatch;
use self::repairs::RepairWatch;
use self::soundness::Soundness;
use self::star::StarWatch;
use self::time::LedgerTime;
use self::topology::TopologyLog;

/// The interval at which the nodes' broken links are counted.
const LINK_SAMPLE_INTERVAL_MS: u64 = 100;
/// The interval at which disks are checked for files that should have been deleted.
const RETENTION_INTERVAL_MS: u64 = 1_000;

/// Samples a [`World`] and passes the observations to a [`Monitor`].
pub(crate) struct Observer {
    /// The monitor that receives the observations.
    pub watch: Monitor,
    /// What a correct clock shows at virtual time 0.
    pub origin_ms: u64,
    /// Added to the deadlines for progress and recovery.
    pub(crate) grace_ms: u64,
    /// The cluster's own timing, which may support fewer lines than that of distant sites.
    pub(crate) timing: Option<OwnTiming>,
    /// Nodes that forge their snapshots. A majority that includes one may be unable to catch up.
    pub(crate) forgers: BTreeSet<u64>,
    /// Nodes that misbehave in any way.
    dishonest: BTreeSet<u64>,
    soundness: Soundness,
    lasting: LastingWatch,
    star: StarWatch,
    succession: Succession,
    repairs: RepairWatch,
    /// The majority that is able to elect a leader and commit.
    stable: Debounce<Option<Vec<u64>>>,
    /// The majority that is also healthy and has started, and must therefore serve clients.
    serving: Debounce<Option<Vec<u64>>>,
    /// Whether all faults and admin orders have ended.
    quiet: Debounce<bool>,
    cluster_view: Shared,
    changes: Changes,
    next_retention_ms: u64,
    next_link_sample_ms: u64,
    /// The number of samples in which a node knew that its link with the leader was broken.
    pub(crate) broken_links: u64,
    retention: Retention,
    pub(crate) correctable: CorrectableEpochs,
    waiters: Waiters,
    ceiling: Ceiling,
    pace: Pace,
    fail_stop: FailStop,
    hung_disks: HungDisks,
    damaged: Damaged,
    /// Nodes with a damaged disk.
    excused: BTreeSet<u64>,
    /// Nodes with a corrupt ledger.
    corrupt_ledgers: BTreeSet<u64>,
    /// How many violations have been written to the trace.
    violations_traced: usize,
    roster: roster::Shared,
    /// How many nodes the cluster began with.
    founders: u64,
    /// Each node's applied index at the last sample.
    applied: BTreeMap<u64, u64>,
    /// The version of each node's durable data at the last sample.
    disk_versions: Vec<u64>,
    /// The voter configurations at the last sample.
    configs: Vec<BTreeSet<u64>>,
    /// The running nodes and their links at the last sample.
    connectivity: Connectivity,
    /// Since when the membership has differed from the admins' orders although all faults and orders have
    /// ended.
    unconverged_since_ms: Option<u64>,
    /// How many process stops have been checked.
    stops_checked: usize,
    /// Each node's archive counters at the last sample.
    archives: BTreeMap<u64, ArchiveStatus>,
    /// How many archive corruptions have been passed to the monitor.
    corruptions: usize,
    incompatible: IncompatibleNodes,
    blocks: Blocks,
    pub(crate) deliveries: Deliveries,
    topology: TopologyLog,
}

/// What is read from a node's ledger under one lock.
struct LedgerSample {
    applied: Option<u64>,
    /// The running digest.
    state: Hash,
    /// The ledger time, in virtual milliseconds.
    time_ms: u64,
}

impl Observer {
    /// Creates an observer. `excused` nodes have a damaged disk and `corrupt_ledgers` a corrupt ledger; see
    /// [`Monitor::new`].
    pub(crate) fn new(
        excused: BTreeSet<u64>,
        corrupt_ledgers: BTreeSet<u64>,
        cluster_view: Shared,
        roster: roster::Shared,
    ) -> Self {
        let founders = roster.lock().members.len() as u64;
        Observer {
            watch: Monitor::new(excused.clone(), corrupt_ledgers.clone()),
            origin_ms: EPOCH_MS,
            grace_ms: 0,
            timing: None,
            forgers: BTreeSet::new(),
            dishonest: BTreeSet::new(),
            soundness: Soundness::default(),
            lasting: LastingWatch::default(),
            star: StarWatch::new(founders),
            succession: Succession::default(),
            repairs: RepairWatch::default(),
            stable: Debounce::default(),
            serving: Debounce::default(),
            quiet: Debounce::default(),
            cluster_view,
            changes: Changes::default(),
            next_link_sample_ms: 0,
            broken_links: 0,
            next_retention_ms: RETENTION_INTERVAL_MS,
            retention: Retention::default(),
            correctable: CorrectableEpochs::default(),
            waiters: Waiters::default(),
            ceiling: Ceiling::default(),
            pace: Pace::default(),
            fail_stop: FailStop::default(),
            hung_disks: HungDisks::default(),
            damaged: Damaged::default(),
            excused,
            corrupt_ledgers,
            violations_traced: 0,
            founders,
            roster,
            applied: BTreeMap::new(),
            disk_versions: Vec::new(),
            configs: Vec::new(),
            connectivity: Connectivity::default(),
            unconverged_since_ms: None,
            stops_checked: 0,
            archives: BTreeMap::new(),
            corruptions: 0,
            incompatible: IncompatibleNodes::default(),
            blocks: Blocks::default(),
            deliveries: Deliveries::default(),
            topology: TopologyLog::default(),
        }
    }

    /// Checks everything that may have changed since the last call. Call it after every step of the world.
    pub(crate) fn look(&mut self, world: &World) {
        let now = world.now_ms();
        let has_news = self.changes.look(world);
        let full_check = self.changes.take_due(now, has_news);
        if !has_news && !full_check {
            return;
        }

        // Excuse first, so that the checks below don't blame a node for the damage that it has just suffered.
        self.excuse_affected_nodes(world);
        self.check_disks(world, full_check);
        self.check_stops(world);
        if full_check {
            self.check_fail_stop(world);
        }

        if now >= self.next_link_sample_ms {
            self.next_link_sample_ms = now + LINK_SAMPLE_INTERVAL_MS;
            self.count_broken_links(world);
        }
        if now >= self.next_retention_ms {
            self.next_retention_ms = now + RETENTION_INTERVAL_MS;
            self.check_retention(world);
        }

        // The nodes come before the topology and the isolation, because a full check updates the voters that
        // those use.
        let shared = std::sync::Arc::clone(&self.cluster_view);
        self.check_nodes(world, &shared.lock(), full_check);
        if full_check || !self.connectivity.is_current(world) {
            self.topology.look(world, &self.configs);
        }
        self.check_isolation(world);

        self.trace_violations(self.watch.violations());
        self.violations_traced = self.watch.violations().len();
    }

    /// Counts the running nodes that know that their link with the leader is broken.
    fn count_broken_links(&mut self, world: &World) {
        let view = self.cluster_view.lock();
        let running = world.nodes().iter().filter(|host| host.is_running());
        let backends = running.filter_map(|host| view.backend(host.id()));
        self.broken_links += backends
            .filter(|backend| backend.health().has_broken_link())
            .count() as u64;
    }

    /// Samples every running node. `full_check` adds the expensive checks, including those of the cluster as
    /// a whole.
    fn check_nodes(&mut self, world: &World, cluster_view: &ClusterView, full_check: bool) {
        let now = world.now_ms();
        let mut latest = LedgerTime::default();
        let mut statuses = Vec::new();

        let is_due = |host: &&Host| host.is_running() && (full_check || host.has_worked());
        for host in world.nodes().iter().filter(is_due) {
            let node = host.id();
            let Some(backend) = cluster_view.backend(node) else {
                continue;
            };

            // The block releases the ledger's lock before the backend is asked for anything else.
            let sample = {
                let ledger = backend.ledger().read();
                if !full_check && !self.has_new_entries(node, &ledger) {
                    continue;
                }
                self.check_ledger(now, node, cluster_view.life(node), &ledger)
            };
            self.note_applied(now, node, sample.applied);
            latest = latest.max(LedgerTime {
                ms: sample.time_ms,
                node,
            });

            if full_check {
                self.check_waiting_requests(now, host, cluster_view.life(node), backend);
            }

            let is_newly_committed = sample.applied > self.watch.committed_to();
            if is_newly_committed || full_check {
                let status = backend.status();
                let reported = monitor::NodeStatus {
                    leads: (status.leader == Some(node)).then_some(status.term),
                    applied: sample.applied,
                    state: Some(sample.state),
                    life: cluster_view.life(node),
                };
                self.watch.look_at_node(now, node, &reported);
                self.count_archive_activity(node, backend.archive());
                statuses.push((backend, status));
            }
        }

        if full_check {
            self.excuse_waiting_nodes(world, cluster_view);

            // The cluster's check comes first, because the others use the voters and the serving majority
            // that it determines.
            self.check_cluster(world, cluster_view, &statuses);
            self.hung_disks
                .look(world, cluster_view, &mut self.watch, self.grace_ms);
            self.check_time(world, cluster_view, &statuses, latest);
            self.check_star(world, cluster_view);
            self.check_succession(world, cluster_view);
            self.check_lasting(world, cluster_view);
            self.check_repairs(world, cluster_view);
        }
    }

    /// Whether a node has applied entries since its last sample, or entries that aren't known to be
    /// committed. Most steps apply nothing.
    fn has_new_entries(&self, node: u64, ledger: &Ledger) -> bool {
        ledger.applied() != self.applied.get(&node).copied() || ledger.applied() > self.watch.committed_to()
    }

    /// Compares a node's new blocks with the other nodes', and records what its contracts have delivered.
    fn check_ledger(&mut self, now: u64, node: u64, boot: u64, ledger: &Ledger) -> LedgerSample {
        let is_healthy = !self.excused.contains(&node) && !self.corrupt_ledgers.contains(&node);
        let violation = self.blocks.look(node, boot, ledger, is_healthy);
        self.watch.complain(now, Checker::Agreement, violation);

        if ledger.applied() != self.applied.get(&node).copied() {
            self.deliveries.look(now, node, ledger, is_healthy);
            self.correctable.look(node, ledger, &mut self.watch);
        }

        LedgerSample {
            applied: ledger.applied(),
            state: ledger.state().0,
            time_ms: ledger.now().get().saturating_sub(self.origin_ms),
        }
    }

    /// Tells the monitor if a node's applied index has changed.
    fn note_applied(&mut self, now: u64, node: u64, applied: Option<u64>) {
        let Some(applied) = applied else { return };

        let before = self.applied.insert(node, applied);
        if before != Some(applied) {
            self.watch.has_applied(node, applied);
            self.changes.note(now);
        }
    }

    /// Checks that no request waits at a node for too long.
    fn check_waiting_requests(&mut self, now: u64, host: &Host, boot: u64, backend: &NodeBackend) {
        // A paused node can't answer its waiting requests.
        let waiting = if host.is_awake(now) {
            backend.gateway().waiting()
        } else {
            Vec::new()
        };
        let violation = self.waiters.look(now, host.id(), boot, &waiting);
        self.watch.complain(now, Checker::Liveness, violation);
    }

    /// Tells the isolation checker which nodes are cut off from a majority, if connectivity has changed.
    fn check_isolation(&mut self, world: &World) {
        let now = world.now_ms();
        if !self.connectivity.is_current(world) {
            self.changes.note(now);
            let connectivity = Connectivity::of(world);
            let isolated = connectivity.isolated(world, &self.configs);
            self.watch.isolation.look(now, &isolated);
            self.connectivity = connectivity;
        }
    }

    /// Whether the cluster's own timing, if it has one, supports every line.
    fn lines_suit_timing(&self, world: &World) -> bool {
        let suit = |timing: OwnTiming| {
            world
                .net()
                .has_only_lines(|property, value| timing.supports(property, value))
        };
        self.timing.is_none_or(suit)
    }

    /// The members that have neither a damaged disk nor a corrupt ledger, and have not halted.
    fn healthy_members(&self) -> BTreeSet<u64> {
        let roster = self.roster.lock();
        let faulty = [&self.excused, &self.corrupt_ledgers, &roster.halted];
        let is_healthy = |node: &&u64| !faulty.iter().any(|nodes| nodes.contains(node));
        roster.members.iter().filter(is_healthy).copied().collect()
    }

    /// Counts a node's archive activity since the last sample.
    fn count_archive_activity(&mut self, node: u64, now: ArchiveStatus) {
        let before = self.archives.insert(node, now);
        if before == Some(now) {
            return;
        }

        let before = before.unwrap_or_default();
        for (state, now, before) in [
            ("an epoch archived", now.epochs, before.epochs),
            ("an archived epoch read", now.loads, before.loads),
            ("an archived epoch thawed", now.thaws, before.thaws),
            ("an archived group written again", now.rewrites, before.rewrites),
            (
                "an epoch of a group archived again",
                now.supplements + now.rewrites,
                before.supplements + before.rewrites,
            ),
            ("entries waited for the archive", now.waits, before.waits),
            ("a damaged archive file fetched again", now.mended, before.mended),
        ] {
            self.watch.count(state, now.saturating_sub(before));
        }
    }

    /// Runs the checks that need the whole run, and returns their result with its evidence.
    pub(crate) fn conclude(
        mut self,
        at_ms: u64,
        history: &History,
        is_complete: bool,
    ) -> (Conclusion, Evidence) {
        let watch = std::mem::take(&mut self.watch);
        let (conclusion, evidence) = watch.conclude_with_evidence::<Product>(at_ms, history, is_complete);
        self.trace_violations(&conclusion.violations);
        (conclusion, self.with_own_evidence(&evidence))
    }

    /// Combines the monitor's evidence with that of the observer's own checks.
    fn with_own_evidence(&self, of_monitor: &Evidence) -> Evidence {
        let mut evidence = Evidence::default();
        self.blocks.add_evidence(&mut evidence);
        evidence.merge(of_monitor);
        self.lasting.checker.add_evidence(&mut evidence);

        let healthy = self
            .applied
            .keys()
            .filter(|node| !self.corrupt_ledgers.contains(node));
        let noticed = self.cluster_view.lock().noticed();
        evidence.add(
            Checker::Alarm,
            healthy.count() as u64,
            "healthy node(s) without one",
        );
        evidence.add(Checker::Alarm, noticed as u64, "diverging node(s) with one");
        evidence.add(
            Checker::FailStop,
            self.excused.len() as u64,
            "damaged disk(s) watched",
        );
        evidence
    }

    /// Writes new violations to the trace.
    fn trace_violations(&self, violations: &[Violation]) {
        for Violation { checker, what, .. } in violations.iter().skip(self.violations_traced) {
            trace::record(format_args!("VIOLATION {checker}: {what}"));
        }
    }

    /// Whether every sync of some running voter is slow.
    fn has_slow_voter(&self, world: &World) -> bool {
        world.nodes().iter().any(|host| {
            let votes = self.configs.iter().any(|voters| voters.contains(&host.id()));
            votes && host.is_running() && host.disk().faults().slow_sync == PerMillion::ALWAYS
        })
    }
}

/// Whether Raft's membership matches the one recorded in the ledger.
fn membership_converged(backend: &NodeBackend, status: &NodeStatus) -> bool {
    let ledger = backend.ledger().read();
    let wanted = ledger.members();
    let is_member = |node: &u64| status.voters.contains(node) || status.learners.contains(node);
    status.configs == [wanted.voters.clone()]
        && wanted.joined.keys().all(is_member)
        && !wanted.removed.iter().any(is_member)
}

/// What all members must agree on once the cluster has recovered.
fn view(backend: &NodeBackend, status: &NodeStatus) -> View {
    let ledger = backend.ledger().read();
    View {
        term: status.term,
        leader: status.leader,
        applied: ledger.applied(),
        state: ledger.state().0,
        newest_block: ledger.head().map(|block| block.header.index),
        certified: ledger.certified(),
    }
}
