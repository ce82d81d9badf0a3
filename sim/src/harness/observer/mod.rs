//! Feeds the checkers: disk contents and applied entries on every change, and the whole cluster soon after one.

mod blocks;
mod changes;
mod connectivity;
mod hung_disks;
mod lasting;
mod rest;
mod topology;

use std::collections::{BTreeMap, BTreeSet};

use checkers::Violation;
use checkers::clients::waiters::Waiters;
use checkers::consensus::isolation::IncompatibleNodes;
use checkers::consensus::progress::{Ceiling, Leading, Pace, majority_ms};
use checkers::consensus::recovery::View;
use checkers::evidence::Evidence;
use checkers::history::History;
use checkers::monitor::{self, Conclusion, Monitor};
use checkers::storage::archive;
use checkers::storage::failstop::{self, Damaged, FailStop};
use checkers::storage::retention::Retention;
use checkers::wal::DiskView;
use checkers::wording;
use server::archive::ArchiveStatus;
use server::backend::NodeStatus;
use server::gateway::{Backend as _, Gateway};

use crate::case::deliveries::Deliveries;
use crate::case::timing::OwnTiming;
use crate::env::clock::EPOCH_MS;
use crate::env::host::Host;
use crate::env::world::World;
use crate::harness::cluster::{ClusterView, Shared};
use crate::harness::product::Product;
use crate::support::rng::PerMillion;
use crate::support::trace;
use crate::workload::roster;

use self::blocks::Blocks;
use self::changes::Changes;
use self::connectivity::{Connectivity, Debounce, largest_majority, linked};
use self::hung_disks::HungDisks;
use self::lasting::LastingWatch;
use self::topology::TopologyLog;

/// How long Raft's membership may take to match the ledger's once all faults and admin orders have ended.
const MEMBERSHIP_DEADLINE_MS: u64 = 15_000;
/// The slowest disk sync with which a node still counts towards a majority that must make progress.
const MAX_SYNC_MS: u64 = 1_000;
/// The interval at which the nodes' broken links are counted.
const LINK_SAMPLE_INTERVAL_MS: u64 = 100;
/// The interval at which disks are checked for files that should have been deleted.
const RETENTION_INTERVAL_MS: u64 = 1_000;

/// Samples a [`World`] and passes the observations to a [`Monitor`].
pub struct Observer {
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
    pub(crate) dishonest: BTreeSet<u64>,
    lasting: LastingWatch,
    stable: Debounce<Option<Vec<u64>>>,
    serving: Debounce<Option<Vec<u64>>>,
    quiet: Debounce<bool>,
    cluster_view: Shared,
    changes: Changes,
    next_retention_ms: u64,
    next_link_sample_ms: u64,
    /// The number of samples in which a node knew that its link with the leader was broken.
    pub(crate) broken_links: u64,
    retention: Retention,
    waiters: Waiters,
    ceiling: Ceiling,
    pace: Pace,
    fail_stop: FailStop,
    hung_disks: HungDisks,
    damaged: Damaged,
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
    /// Since when the membership has differed from the admins' orders although all faults and orders have ended.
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

impl Observer {
    /// Creates an observer. `excused` nodes have a damaged disk and `corrupt_ledgers` a corrupt ledger; see [`Monitor::new`].
    pub fn new(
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
            lasting: LastingWatch::default(),
            stable: Debounce::default(),
            serving: Debounce::default(),
            quiet: Debounce::default(),
            cluster_view,
            changes: Changes::default(),
            next_link_sample_ms: 0,
            broken_links: 0,
            next_retention_ms: RETENTION_INTERVAL_MS,
            retention: Retention::default(),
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
    pub fn look(&mut self, world: &World) {
        let now = world.now_ms();
        let has_news = self.changes.look(world);
        let full_check = self.changes.take_due(now, has_news);
        if !has_news && !full_check {
            return;
        }
        self.excuse_damaged_leaders(world);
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
        let shared = std::sync::Arc::clone(&self.cluster_view);
        self.check_nodes(world, &shared.lock(), full_check);
        if full_check || !self.connectivity.is_current(world) {
            self.topology.look(world, &self.configs);
        }
        self.check_isolation(world);
        self.trace_violations(self.watch.violations());
        self.violations_traced = self.watch.violations().len();
    }

    /// Records the topology and checks nothing. A run with a forged log calls this instead of [`Observer::look`].
    pub(crate) fn look_at_topology(&mut self, world: &World) {
        let has_news = self.changes.look(world);
        if self.changes.take_due(world.now_ms(), has_news) {
            let view = self.cluster_view.lock();
            let leader = view.leader().and_then(|leader| view.gateway(leader));
            let voters = leader.map(|leader| leader.status().configs).unwrap_or_default();
            self.topology.look(world, &voters);
        }
    }

    fn count_broken_links(&mut self, world: &World) {
        let view = self.cluster_view.lock();
        let running = world.nodes().iter().filter(|host| host.is_running());
        let gateways = running.filter_map(|host| view.gateway(host.id()));
        self.broken_links += gateways.filter(|gateway| gateway.has_broken_link()).count() as u64;
    }

    /// Excuses the nodes whose disks were damaged because they were the leader, which the plan couldn't tell in advance.
    fn excuse_damaged_leaders(&mut self, world: &World) {
        for &node in world.damaged_nodes() {
            if self.excused.insert(node) {
                self.watch.excuse(node);
                self.roster.lock().halted.insert(node);
            }
        }
    }

    /// Passes newly corrupted archive files and the durable contents of all disks to the monitor.
    fn check_disks(&mut self, world: &World, full_check: bool) {
        let now = world.now_ms();
        for corruption in &world.corruptions()[self.corruptions..] {
            let (node, name) = (corruption.node, corruption.name.as_str());
            self.watch.was_durable(node, name, corruption.content.clone());
            // An excused node may run on a copy of this disk, which lacks the file too.
            for affected in self.excused.iter().chain([&node]) {
                self.retention.taken(*affected, name);
            }
        }
        self.corruptions = world.corruptions().len();
        let versions = || world.nodes().iter().map(|host| host.disk().durable_version());
        if !versions().eq(self.disk_versions.iter().copied()) {
            self.disk_versions = versions().collect();
            self.changes.note(now);
        } else if !full_check {
            return;
        }
        let disks = world.nodes().iter().map(|host| {
            (
                host.id(),
                host.disk().durable_version(),
                host.disk() as &dyn DiskView,
            )
        });
        self.watch.look_at_disks(now, disks);
    }

    /// Checks that each process that stopped by itself since the last call had a valid reason.
    fn check_stops(&mut self, world: &World) {
        for stop in &world.stops()[self.stops_checked..] {
            let node = stop.node;
            if let Some(name) = archive::wanting(&stop.why)
                && self.is_irreparable(world, node, name)
            {
                self.roster.lock().halted.insert(node);
                self.watch.halted(node);
            }
            if stop.livelocked {
                let what = format!("n{node} {}", stop.why);
                self.watch.complain(stop.at_ms, "liveness", Some(what));
            } else if !self.excused.contains(&node) {
                // The disk doesn't track corruption into the copy that a restart makes of a file whose sync is in doubt.
                let has_cause = stop.disk_fault
                    || archive::wanting(&stop.why).is_some_and(|name| is_still_corrupt(world, node, name));
                let violation = failstop::stopped(node, has_cause, &stop.why);
                self.watch.complain(stop.at_ms, "fail-stop", violation);
                self.watch.checked("fail-stop", 1, "exit(s) with a valid reason");
            }
        }
        self.stops_checked = world.stops().len();
    }

    /// Checks that no node keeps running on a failed or damaged disk.
    fn check_fail_stop(&mut self, world: &World) {
        let now = world.now_ms();
        // A node that joined later has never met the nodes that lost their disks before then.
        let all_have_met = {
            let roster = self.roster.lock();
            let mut members = roster.members.iter().chain(&roster.left);
            members.all(|node| *node <= self.founders)
        };
        for host in world.nodes().iter().filter(|host| host.is_running()) {
            let can_exit = host.is_awake(now) && !host.disk().is_hung();
            let violation = self
                .fail_stop
                .look(now, host.id(), host.disk().sync_failed(), can_exit);
            self.watch.complain(now, "fail-stop", violation);
            // A node that lost a file may continue with a shorter log. The Raft checkers detect it if the node votes too early.
            if self.excused.contains(&host.id()) && !world.has_lost_file(host.id()) {
                self.watch.complain(
                    now,
                    "fail-stop",
                    self.damaged.look(host.id(), host.disk(), all_have_met),
                );
            }
        }
    }

    /// Checks the disks for files that should have been deleted.
    fn check_retention(&mut self, world: &World) {
        let now = world.now_ms();
        for host in world
            .nodes()
            .iter()
            .filter(|host| !world.has_lost_file(host.id()))
        {
            let violation = self.retention.look(host.id(), host.disk());
            self.watch.checked("upkeep", 1, "disk inspection(s)");
            self.watch.complain(now, "upkeep", violation);
        }
    }

    /// Samples every running node. `full_check` adds the expensive checks, including those of the cluster as a whole.
    fn check_nodes(&mut self, world: &World, cluster_view: &ClusterView, full_check: bool) {
        let now = world.now_ms();
        // The latest ledger time, and the node that has it.
        let mut newest = (0, 0);
        let mut statuses = Vec::new();
        let is_due = |host: &&Host| host.is_running() && (full_check || host.has_worked());
        for host in world.nodes().iter().filter(is_due) {
            let Some(gateway) = cluster_view.gateway(host.id()) else {
                continue;
            };
            let (applied, state, time) = {
                let ledger = gateway.ledger().read();
                // Most steps apply nothing.
                if !full_check
                    && ledger.applied() == self.applied.get(&host.id()).copied()
                    && ledger.applied() <= self.watch.committed_to()
                {
                    continue;
                }
                let (node, boot) = (host.id(), cluster_view.life(host.id()));
                let is_healthy = !self.excused.contains(&node) && !self.corrupt_ledgers.contains(&node);
                let violation = self.blocks.look(node, boot, &ledger, is_healthy);
                self.watch.complain(now, "agreement", violation);
                if ledger.applied() != self.applied.get(&node).copied() {
                    self.deliveries.look(now, node, &ledger, is_healthy);
                }
                (ledger.applied(), ledger.state().0, ledger.now())
            };
            if let Some(applied) = applied
                && self.applied.insert(host.id(), applied) != Some(applied)
            {
                self.watch.has_applied(host.id(), applied);
                self.changes.note(now);
            }
            newest = newest.max((time.get().saturating_sub(self.origin_ms), host.id()));
            if full_check {
                // A paused node can't answer its waiting requests.
                let waiting = match host.is_awake(now) {
                    true => gateway.waiting(),
                    false => Vec::new(),
                };
                let violation = self
                    .waiters
                    .look(now, host.id(), cluster_view.life(host.id()), &waiting);
                self.watch.complain(now, "liveness", violation);
            }
            let newly_committed = applied > self.watch.committed_to();
            if newly_committed || full_check {
                let status = gateway.status();
                let sample = monitor::NodeStatus {
                    leads: (status.leader == Some(host.id())).then_some(status.term),
                    applied,
                    state: Some(state),
                    life: cluster_view.life(host.id()),
                };
                self.watch.look_at_node(now, host.id(), &sample);
                self.count_archive_activity(host.id(), gateway.archive());
                statuses.push((gateway, status));
            }
        }
        if full_check {
            self.check_cluster(world, cluster_view, &statuses);
            self.hung_disks
                .look(world, cluster_view, &mut self.watch, self.grace_ms);
            self.check_time(world, cluster_view, &statuses, newest);
            self.check_lasting(world, cluster_view);
        }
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

    /// Whether a node's archive file was corrupted and no other node has an intact copy to repair it from.
    fn is_irreparable(&self, world: &World, node: u64, name: &str) -> bool {
        let damage = world
            .corruptions()
            .iter()
            .find(|corruption| (corruption.node, &*corruption.name) == (node, name));
        let Some(damage) = damage else { return false };
        let path = format!("archive/{name}");
        let left = self.roster.lock().left.clone();
        let is_source = |id: u64| id != node && !self.excused.contains(&id) && !left.contains(&id);
        let mut others = world.nodes().iter().filter(|host| is_source(host.id()));
        !others.any(|host| host.disk().settled(&path).as_ref() == Some(&damage.content))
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
            ("entries waited for the archive", now.waits, before.waits),
            ("a damaged archive file fetched again", now.mended, before.mended),
        ] {
            self.watch.count(state, now.saturating_sub(before));
        }
    }

    /// Runs the checks that need the whole run; see [`Monitor::conclude`].
    pub fn conclude(self, at_ms: u64, history: &History) -> Conclusion {
        self.conclude_with_evidence(at_ms, history, true).0
    }

    /// See [`Monitor::conclude_with_evidence`].
    pub(crate) fn conclude_with_evidence(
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

    /// What the checkers have examined, for a run that is not concluded.
    pub(crate) fn evidence(&self) -> Evidence {
        self.with_own_evidence(&self.watch.evidence())
    }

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
        evidence.add("alarm", healthy.count() as u64, "healthy node(s) without one");
        evidence.add("alarm", noticed as u64, "diverging node(s) with one");
        evidence.add("fail-stop", self.excused.len() as u64, "damaged disk(s) watched");
        evidence
    }

    /// Writes new violations to the trace.
    fn trace_violations(&self, violations: &[Violation]) {
        for Violation { checker, what, .. } in violations.iter().skip(self.violations_traced) {
            trace::record(format_args!("VIOLATION {checker}: {what}"));
        }
    }

    /// Checks progress, isolation and recovery of the whole cluster, given the status of every running node.
    fn check_cluster(
        &mut self,
        world: &World,
        cluster_view: &ClusterView,
        statuses: &[(&Gateway, NodeStatus)],
    ) {
        let now = world.now_ms();
        let running = || world.nodes().iter().filter(|host| host.is_running());
        // Take the membership from the most up-to-date node, because a removed node gets no more updates.
        let newest = statuses
            .iter()
            .max_by_key(|(_, status)| (status.term, status.leader == Some(status.node), status.applied));
        let unknown = NodeStatus::default();
        let status = newest.map_or(&unknown, |(_, status)| status);
        if status.configs != self.configs {
            // The quorums have changed, so the progress and isolation checks start again.
            self.watch.stability.end(now);
            self.watch.serving.end(now);
            self.watch.isolation.forget();
            self.connectivity = Connectivity::default();
            self.configs.clone_from(&status.configs);
        }
        // The clients' waits prove nothing at a node that they can't reach, so it counts towards a majority but isn't listed.
        let undiallable = world.undiallable_nodes();
        let majority = |nodes: &[&Host]| {
            let nodes: Vec<u64> = nodes.iter().map(|host| host.id()).collect();
            let mut majority = largest_majority(&nodes, linked(world), &self.configs)?;
            majority.retain(|node| !undiallable.contains(node));
            (!majority.is_empty()).then_some(majority)
        };
        let mut awake: Vec<&Host> = world.nodes().iter().filter(|host| host.is_awake(now)).collect();
        // Peers reject a node that lost its disk or runs a newer build, and can't commit with one whose syncs take seconds.
        let is_slow =
            |host: &Host| *host.disk().faults().slow_sync_ms.end() > MAX_SYNC_MS || host.disk().is_hung();
        awake.retain(|host| !host.is_newer() && !is_slow(host) && !self.excused.contains(&host.id()));
        awake.retain(|host| !self.forgers.contains(&host.id()));
        // A leader behind an unsupported line can stall even the nodes whose own lines are good. One that loses large packets does so
        // until it gives way, for which the checker of lasting situations has a time limit.
        let has_small_mtu = |node| world.net().loses_large_packets(crate::env::host::ip(node));
        awake.retain(|host| !has_small_mtu(host.id()));
        if !world.net().has_supported_lines()
            || !self.lines_suit_timing(world)
            || cluster_view.leader().is_some_and(has_small_mtu)
        {
            awake.clear();
        }
        let stable = self.stable.after(self.grace_ms, now, majority(&awake));
        // A node that is still starting receives no messages yet.
        let healthy = self.healthy_members();
        awake.retain(|host| healthy.contains(&host.id()) && cluster_view.gateway(host.id()).is_some());
        let serving = self.serving.after(self.grace_ms, now, majority(&awake));
        self.watch.stability.look(now, stable.as_deref());
        self.watch.serving.look(now, serving.as_deref());
        let has_slow_voter = self.has_slow_voter(world);
        self.watch.serving.look_at_disks(now, has_slow_voter);
        self.count_stale_voters(cluster_view, status, running().map(Host::id));
        // A sole voter commits without peers, even with an incompatible build.
        let sole_voter = self.configs.iter().any(|config| config.len() == 1);
        let newer =
            running().filter(|host| host.is_newer() && !sole_voter && !self.excused.contains(&host.id()));
        let applied = newer.filter_map(|host| {
            let applied = cluster_view.gateway(host.id())?.ledger().read().applied();
            Some((host.id(), applied.unwrap_or(0)))
        });
        let (missed, violation) = self.incompatible.look(
            &applied.collect(),
            self.watch.written_to().unwrap_or(0),
            self.watch.committed_to().unwrap_or(0),
        );
        self.watch
            .count("a newer build that gets nothing of the log", missed);
        self.watch.checked(
            "isolation",
            missed,
            "sample(s) of an incompatible node that got no entries",
        );
        self.watch.complain(now, "isolation", violation);

        let quiet = now >= world.quiet_from_ms() && {
            let roster = self.roster.lock();
            let is_lost = |node| self.excused.contains(&node) || roster.halted.contains(&node);
            let mut nodes = world.nodes().iter().map(Host::id);
            // The final checks cut power again, and without a majority there is no leader to follow.
            stable.is_some()
                && roster.open == 0
                && nodes.all(|node| is_lost(node) || cluster_view.gateway(node).is_some())
        };
        let quiet = self.quiet.after(self.grace_ms, now, quiet);
        let converged = newest.is_some_and(|(gateway, status)| membership_converged(gateway, status));
        let complete = (quiet && converged).then(|| {
            let members = [&status.voters[..], &status.learners[..]].concat();
            // Only members must recover, because other nodes follow no leader.
            let members = statuses
                .iter()
                .filter(|(_, status)| members.contains(&status.node));
            members
                .map(|(gateway, status)| (status.node, view(gateway, status)))
                .collect()
        });
        self.watch.look_at_all(now, complete.as_ref());
        if !quiet || converged {
            self.unconverged_since_ms = None;
        } else if now > *self.unconverged_since_ms.get_or_insert(now) + MEMBERSHIP_DEADLINE_MS {
            let what = format!(
                "{MEMBERSHIP_DEADLINE_MS} ms after the last fault and admin order, with a majority up, the \
                 membership has not converged: the voters are {}; the learners are {}",
                wording::voters(&status.configs),
                wording::nodes(&status.learners)
            );
            self.unconverged_since_ms = Some(u64::MAX - MEMBERSHIP_DEADLINE_MS);
            self.watch.complain(now, "recovery", Some(what));
        }
    }

    /// Checks ledger time against the voters' clocks. The last argument is the latest ledger time and the node that has it.
    fn check_time(
        &mut self,
        world: &World,
        cluster_view: &ClusterView,
        statuses: &[(&Gateway, NodeStatus)],
        (ledger_ms, node): (u64, u64),
    ) {
        let now = world.now_ms();
        let clock = |host: &Host| (host.id(), host.clock().now_ms().saturating_sub(self.origin_ms));
        let clocks: BTreeMap<u64, u64> = world.nodes().iter().map(clock).collect();
        let views = statuses.iter().map(|(_, status)| &status.configs[..]);
        self.ceiling.look(now, &clocks, views);
        let violation = self.ceiling.too_fast(node, ledger_ms);
        self.watch.checked(
            "time",
            u64::from(ledger_ms > 0),
            "sample(s) compared with the clocks",
        );
        self.watch.complain(now, "time", violation);
        let leading = self.leading(cluster_view, statuses, clocks);
        if self.has_slow_voter(world) {
            self.pace.note_slow_disk(now);
        }
        let violation = self.pace.look(now, leading);
        self.watch.complain(now, "time", violation);
    }

    /// Whether every sync of some running voter is slow.
    fn has_slow_voter(&self, world: &World) -> bool {
        world.nodes().iter().any(|host| {
            let votes = self.configs.iter().any(|voters| voters.contains(&host.id()));
            votes && host.is_running() && host.disk().faults().slow_sync == PerMillion::ALWAYS
        })
    }

    /// The leader, if it has no alarm and belongs to a running, fully connected majority.
    fn leading(
        &self,
        cluster_view: &ClusterView,
        statuses: &[(&Gateway, NodeStatus)],
        mut clocks: BTreeMap<u64, u64>,
    ) -> Option<Leading> {
        let node = cluster_view.leader()?;
        let (gateway, status) = statuses.iter().find(|(_, status)| status.node == node)?;
        let in_majority = self.watch.serving.majority().contains(&node);
        if status.leader != Some(node) || !status.alarms.is_empty() || !in_majority {
            return None;
        }
        let serving = self.watch.serving.majority();
        clocks.retain(|node, _| serving.contains(node));
        let mut members = status.voters.iter().chain(&status.learners);
        let ledger = gateway.ledger().read();
        Some(Leading {
            node,
            term: status.term,
            clock_ms: majority_ms(&status.configs, &clocks),
            may_jump: members.all(|node| serving.contains(node)),
            ledger_ms: ledger.now().get().saturating_sub(self.origin_ms),
            state: ledger.state().0,
        })
    }

    /// Counts removed nodes that don't know of their removal and keep requesting votes.
    fn count_stale_voters(
        &mut self,
        cluster_view: &ClusterView,
        status: &NodeStatus,
        running: impl Iterator<Item = u64>,
    ) {
        let left = self.roster.lock().left.clone();
        for node in running.filter(|node| left.contains(node) && !status.voters.contains(node)) {
            let own_status = cluster_view.gateway(node).map(|gateway| gateway.status());
            if own_status.is_some_and(|own_status| own_status.voters.contains(&node)) {
                self.watch.count("a removed node which thinks that it votes", 1);
            }
        }
    }
}

/// Whether Raft's membership matches the one recorded in the ledger.
fn membership_converged(gateway: &Gateway, status: &NodeStatus) -> bool {
    let ledger = gateway.ledger().read();
    let wanted = ledger.members();
    let is_member = |node: &u64| status.voters.contains(node) || status.learners.contains(node);
    status.configs == [wanted.voters.clone()]
        && wanted.joined.keys().all(is_member)
        && !wanted.removed.iter().any(is_member)
}

fn view(gateway: &Gateway, status: &NodeStatus) -> View {
    let ledger = gateway.ledger().read();
    View {
        term: status.term,
        leader: status.leader,
        applied: ledger.applied(),
        state: ledger.state().0,
        newest_block: ledger.head().map(|block| block.header.index),
        certified: ledger.certified(),
    }
}

/// Whether a fault corrupted this archive file of a node, and it hasn't been repaired.
fn is_still_corrupt(world: &World, node: u64, name: &str) -> bool {
    let host = world.nodes().iter().find(|host| host.id() == node);
    let content = host.and_then(|host| host.disk().settled(&format!("archive/{name}")));
    world.corruptions().iter().any(|corruption| {
        (corruption.node, &*corruption.name) == (node, name) && content.as_ref() != Some(&corruption.content)
    })
}
