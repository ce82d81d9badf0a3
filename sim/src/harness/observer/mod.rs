//! Feeds the checkers: disk contents on every change, node state every millisecond.

mod connectivity;

use std::collections::{BTreeMap, BTreeSet};

use checkers::Violation;
use checkers::clients::waiters::Waiters;
use checkers::consensus::isolation::IncompatibleNodes;
use checkers::consensus::progress::{Ceiling, Leading, Pace, majority_ms};
use checkers::consensus::recovery::View;
use checkers::history::History;
use checkers::monitor::{self, Conclusion, Monitor};
use checkers::oracle::digest::Hash;
use checkers::storage::archive;
use checkers::storage::failstop::{self, Damaged, FailStop};
use checkers::storage::retention::{self, Retention};
use checkers::wal::DiskView;
use ledger::state::archive::{ArchiveTask, ArchivedEpoch};
use server::archive::ArchiveStatus;
use server::backend::NodeStatus;
use server::base::config::{self, Cluster};
use server::gateway::{Backend as _, Gateway};

use crate::env::clock::EPOCH_MS;
use crate::env::host::{Host, SPINS};
use crate::env::world::World;
use crate::harness::cluster::{ClusterView, Shared};
use crate::harness::product::Product;
use crate::support::trace;
use crate::workload::roster;

use self::connectivity::{Connectivity, Debounce, connected, largest_majority};

/// How long Raft may take to get where the ledger wants it once faults and orders are over, in milliseconds.
const SETTLED_WITHIN_MS: u64 = 15_000;
/// How long a sync may take on the disks of a majority of which something is asked, in milliseconds.
const BEARABLE_MS: u64 = 1_000;
/// How often what costs more than a glance is looked at, in milliseconds.
const CLOSELY_MS: u64 = 10;
/// How often disks are looked through for what should have gone, in milliseconds.
const UPKEEP_MS: u64 = 1_000;

/// Looks at a world on behalf of a [`Monitor`].
pub struct Observer {
    /// What it has seen.
    pub watch: Monitor,
    /// What a correct clock shows at virtual time 0.
    pub origin_ms: u64,
    /// Added to the deadlines for progress and recovery.
    pub(crate) grace_ms: u64,
    stable: Debounce<Option<Vec<u64>>>,
    serving: Debounce<Option<Vec<u64>>>,
    quiet: Debounce<bool>,
    seen: Shared,
    next_ms: u64,
    next_upkeep_ms: u64,
    upkeep: Retention,
    forgotten: Waiters,
    ceiling: Ceiling,
    pace: Pace,
    fail_stop: FailStop,
    damaged: Damaged,
    excused: BTreeSet<u64>,
    /// Nodes whose ledgers compute wrongly.
    wrong: BTreeSet<u64>,
    /// How many complaints stand in the trace.
    told: usize,
    roster: roster::Shared,
    /// How many nodes the cluster began with.
    founders: u64,
    /// How far each node had applied the log at the last look.
    applied: BTreeMap<u64, u64>,
    /// Who votes, as was last seen.
    configs: Vec<BTreeSet<u64>>,
    /// Who ran and could be heard by whom, at the last look.
    reach: Connectivity,
    /// Since when faults and orders are over and the membership is still not what admins said.
    unsettled_ms: Option<u64>,
    /// Stops of processes that were looked at.
    stops: usize,
    /// What the nodes' archives had at the last look.
    archives: BTreeMap<u64, ArchiveStatus>,
    /// Damages to archives that were looked at.
    corruptions: usize,
    strangers: IncompatibleNodes,
}

impl Observer {
    /// One that has seen nothing yet; see [`Monitor::new`].
    pub fn new(excused: BTreeSet<u64>, wrong: BTreeSet<u64>, seen: Shared, roster: roster::Shared) -> Self {
        let founders = roster.lock().members.len() as u64;
        Observer {
            watch: Monitor::new(excused.clone(), wrong.clone()),
            origin_ms: EPOCH_MS,
            grace_ms: 0,
            stable: Debounce::default(),
            serving: Debounce::default(),
            quiet: Debounce::default(),
            seen,
            next_ms: 0,
            next_upkeep_ms: UPKEEP_MS,
            upkeep: Retention::default(),
            forgotten: Waiters::default(),
            ceiling: Ceiling::default(),
            pace: Pace::default(),
            fail_stop: FailStop::default(),
            damaged: Damaged::default(),
            excused,
            wrong,
            told: 0,
            founders,
            roster,
            applied: BTreeMap::new(),
            configs: Vec::new(),
            reach: Connectivity::default(),
            unsettled_ms: None,
            stops: 0,
            archives: BTreeMap::new(),
            corruptions: 0,
            strangers: IncompatibleNodes::default(),
        }
    }

    /// Looks at everything that may have changed.
    pub fn look(&mut self, world: &World) {
        let now = world.now_ms();
        for corruption in &world.corruptions()[self.corruptions..] {
            let (node, name) = (corruption.node, corruption.name.as_str());
            self.watch.was_durable(node, name, corruption.content.clone());
            // A copy of its disk lacks the file as well.
            for of in self.excused.iter().chain([&node]) {
                self.upkeep.taken(*of, name);
            }
        }
        self.corruptions = world.corruptions().len();
        let disks = world.nodes().iter().map(|host| {
            (
                host.id(),
                host.disk().durable_version(),
                host.disk() as &dyn DiskView,
            )
        });
        self.watch.look_at_disks(now, disks);
        for stop in &world.stops()[self.stops..] {
            let node = stop.node;
            if let Some(name) = archive::wanting(&stop.why)
                && self.is_nowhere(world, node, name)
            {
                self.roster.lock().halted.insert(node);
                self.watch.halted(node);
            }
            if stop.why.starts_with(SPINS) {
                let what = format!("n{node} {}", stop.why);
                self.watch.complain(stop.at_ms, "liveness", Some(what));
            } else if !self.excused.contains(&node) {
                let found = failstop::stopped(node, stop.disk_fault, &stop.why);
                self.watch.complain(stop.at_ms, "fail-stop", found);
            }
        }
        self.stops = world.stops().len();
        let closely = now >= self.next_ms;
        if closely {
            self.next_ms = now + CLOSELY_MS;
        }
        if closely {
            // Whoever joins later has not met those who lost their disks before.
            let met = {
                let roster = self.roster.lock();
                let mut members = roster.members.iter().chain(&roster.left);
                members.all(|node| *node <= self.founders)
            };
            for host in world.nodes().iter().filter(|host| host.is_running()) {
                let found =
                    self.fail_stop
                        .look(now, host.id(), host.disk().sync_failed(), host.is_awake(now));
                self.watch.complain(now, "fail-stop", found);
                // A node that lost a file may go on with a shorter log. The checkers of Raft see if it votes too early.
                if self.excused.contains(&host.id()) && !world.has_lost_file(host.id()) {
                    self.watch
                        .complain(now, "fail-stop", self.damaged.look(host.id(), host.disk(), met));
                }
            }
        }
        if now >= self.next_upkeep_ms {
            self.next_upkeep_ms = now + UPKEEP_MS;
            for host in world
                .nodes()
                .iter()
                .filter(|host| !world.has_lost_file(host.id()))
            {
                let found = self.upkeep.look(host.id(), host.disk());
                self.watch.complain(now, "upkeep", found);
            }
        }
        let shared = std::sync::Arc::clone(&self.seen);
        let seen = shared.lock();
        // The newest time of a ledger, and whose.
        let mut newest = (0, 0);
        let mut statuses = Vec::new();
        for host in world.nodes().iter().filter(|host| host.is_running()) {
            let Some(gateway) = seen.gateway(host.id()) else {
                continue;
            };
            let (applied, state, time) = {
                let ledger = gateway.ledger().read();
                (ledger.applied(), ledger.state().0, ledger.now())
            };
            if let Some(applied) = applied
                && self.applied.insert(host.id(), applied) != Some(applied)
            {
                self.watch.has_applied(host.id(), applied);
            }
            newest = newest.max((time.get().saturating_sub(self.origin_ms), host.id()));
            if closely {
                // Who sleeps can't tell anyone.
                let waiting = match host.is_awake(now) {
                    true => gateway.waiting(),
                    false => Vec::new(),
                };
                let found = self
                    .forgotten
                    .look(now, host.id(), seen.life(host.id()), &waiting);
                self.watch.complain(now, "liveness", found);
            }
            let news = applied > self.watch.committed_to();
            if news || closely {
                let status = gateway.status();
                let glance = monitor::NodeStatus {
                    leads: (status.leader == Some(host.id())).then_some(status.term),
                    applied,
                    state: Some(state),
                    life: seen.life(host.id()),
                };
                self.watch.look_at_node(now, host.id(), &glance);
                self.look_at_archive(host.id(), gateway.archive());
                statuses.push((gateway, status));
            }
        }
        if closely {
            self.look_at_all(world, &seen, &statuses);
            self.look_at_time(world, &seen, &statuses, newest);
        }
        let reach = Connectivity::of(world);
        if reach != self.reach {
            let isolated = reach.isolated(world, &self.configs);
            self.watch.isolation.look(now, &isolated);
            self.reach = reach;
        }
        self.trace_violations(self.watch.violations());
        self.told = self.watch.violations().len();
    }

    /// The members that are well.
    fn well(&self) -> BTreeSet<u64> {
        let roster = self.roster.lock();
        let unwell = [&self.excused, &self.wrong, &roster.halted];
        let is_well = |node: &&u64| !unwell.iter().any(|of| of.contains(node));
        roster.members.iter().filter(is_well).copied().collect()
    }

    /// Looks at the disks of members that are well, and that nobody has told to tidy up yet: by themselves they take snapshots and
    /// drop log.
    pub fn look_left_alone(&mut self, world: &World, log: &config::Log) {
        let (every, keep) = (log.snapshot_after_entries, log.keep_entries);
        let well = self.well();
        for host in world.nodes().iter().filter(|host| well.contains(&host.id())) {
            let seen = self.seen.lock();
            let applied = seen
                .gateway(host.id())
                .and_then(|gateway| gateway.ledger().read().applied());
            drop(seen);
            let found = retention::left_alone(host.id(), host.disk(), applied.unwrap_or(0), every, keep);
            self.watch.complain(world.now_ms(), "upkeep", found);
        }
    }

    /// Looks at the disks of members that are well: they were told to tidy up, and are idle since.
    pub fn look_at_rest(&mut self, world: &World, cluster: &Cluster) {
        let now = world.now_ms();
        let well = self.well();
        for host in world.nodes().iter().filter(|host| well.contains(&host.id())) {
            let Some(gateway) = self.seen.lock().gateway(host.id()).cloned() else {
                continue;
            };
            let status = gateway.status();
            let ledger = gateway.ledger().read();
            let noted: BTreeMap<String, Hash> = ledger
                .files()
                .map(|file| (file.name.clone(), file.digest.0))
                .collect();
            let due = ledger.due_for_archive(&cluster.archive.policy());
            let stays = match ledger.next_archive_task() {
                Some(ArchiveTask::Epoch(epoch)) => Some(epoch),
                Some(ArchiveTask::Group(epochs)) => epochs.first().map(ArchivedEpoch::epoch),
                None => due.concat().first().copied(),
            };
            for (epoch, files) in ledger.archived_epochs() {
                if let Some((shared, _)) = ledger.group_of(epoch) {
                    self.watch.count("an epoch archived in a group", 1);
                    let supplement = u64::from(files.len() > shared.len());
                    self.watch.count("an epoch of a group archived again", supplement);
                }
            }
            drop(ledger);
            let (pending, room) = (status.pending, gateway.archive_shares_taken());
            let left = [
                (pending > 0).then(|| format!("{pending} pending requests that no client waits for")),
                (room > 0).then(|| format!("{room} unused permits for archived epochs")),
                stays.map(|epoch| format!("epoch {epoch} in memory, which should have been archived")),
            ];
            let left = left.into_iter().flatten();
            self.watch.complain(
                now,
                "upkeep",
                left.map(|what| format!("n{} still holds {what}", host.id())),
            );
            self.watch
                .complain(now, "archive", archive::at_rest(host.id(), host.disk(), &noted));
            let needed = noted.into_keys().collect();
            let files = host.disk().files();
            let shown: Vec<String> = files.iter().map(|(path, _)| path.clone()).collect();
            // A leader drops the last only with the next entry.
            let keep = match status.leader == Some(host.id()) {
                true => cluster.log.keep_entries,
                false => 0,
            };
            let found = retention::at_rest(host.id(), host.disk(), keep, &shown, &needed);
            self.watch.complain(now, "upkeep", found);
        }
    }

    /// Whether a file of a node's archive was damaged that no other has as it was: it can't be mended.
    fn is_nowhere(&self, world: &World, node: u64, name: &str) -> bool {
        let damage = world
            .corruptions()
            .iter()
            .find(|corruption| (corruption.node, &*corruption.name) == (node, name));
        let Some(damage) = damage else { return false };
        let path = format!("archive/{name}");
        let left = self.roster.lock().left.clone();
        let gives = |id: u64| id != node && !self.excused.contains(&id) && !left.contains(&id);
        let mut others = world.nodes().iter().filter(|host| gives(host.id()));
        !others.any(|host| host.disk().settled(&path).as_ref() == Some(&damage.content))
    }

    /// Counts what an archive did since the last look.
    fn look_at_archive(&mut self, node: u64, now: ArchiveStatus) {
        let before = self.archives.insert(node, now).unwrap_or_default();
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

    /// The run is over; see [`Monitor::conclude`].
    pub fn conclude(mut self, at_ms: u64, history: &History) -> Conclusion {
        let watch = std::mem::take(&mut self.watch);
        let conclusion = watch.conclude::<Product>(at_ms, history);
        self.trace_violations(&conclusion.violations);
        conclusion
    }

    /// Writes new violations to the trace.
    fn trace_violations(&self, violations: &[Violation]) {
        for Violation { checker, what, .. } in violations.iter().skip(self.told) {
            trace::record(format_args!("VIOLATION {checker}: {what}"));
        }
    }

    /// Looks at the cluster, by the status of every node that runs.
    fn look_at_all(&mut self, world: &World, seen: &ClusterView, statuses: &[(&Gateway, NodeStatus)]) {
        let now = world.now_ms();
        let running = || world.nodes().iter().filter(|host| host.is_running());
        // Whoever knows most knows who the members are; one that was removed learns no more.
        let newest = statuses
            .iter()
            .max_by_key(|(_, status)| (status.term, status.leader == Some(status.node), status.applied));
        let unknown = NodeStatus::default();
        let status = newest.map_or(&unknown, |(_, status)| status);
        if status.configs != self.configs {
            // Another majority counts from here on.
            self.watch.stability.end(now);
            self.watch.serving.end(now);
            self.watch.isolation.forget();
            self.reach = Connectivity::default();
            self.configs.clone_from(&status.configs);
        }
        let majority = |nodes: &[&Host]| {
            let nodes: Vec<u64> = nodes.iter().map(|host| host.id()).collect();
            largest_majority(&nodes, connected(world), &self.configs)
        };
        let mut awake: Vec<&Host> = world.nodes().iter().filter(|host| host.is_awake(now)).collect();
        // Others refuse who lost its disk or is of a newer build, and can't write with who takes seconds for a sync.
        let is_late = |host: &Host| *host.disk().faults().slow_sync_ms.end() > BEARABLE_MS;
        awake.retain(|host| !host.is_newer() && !is_late(host) && !self.excused.contains(&host.id()));
        awake.retain(|host| world.net().is_diallable(host.ip()));
        let stable = self.stable.after(self.grace_ms, now, majority(&awake));
        // Who has just been started hears nobody yet.
        let well = self.well();
        awake.retain(|host| well.contains(&host.id()) && seen.gateway(host.id()).is_some());
        let serving = self.serving.after(self.grace_ms, now, majority(&awake));
        self.watch.stability.look(now, stable.as_deref());
        self.watch.serving.look(now, serving.as_deref());
        self.count_strays(seen, status, running().map(Host::id));
        // Whoever votes alone needs nobody.
        let alone = self.configs.iter().any(|config| config.len() == 1);
        let newer = running().filter(|host| host.is_newer() && !alone && !self.excused.contains(&host.id()));
        let applied = newer.filter_map(|host| {
            let applied = seen.gateway(host.id())?.ledger().read().applied();
            Some((host.id(), applied.unwrap_or(0)))
        });
        let (missed, told) = self.strangers.look(
            &applied.collect(),
            self.watch.written_to().unwrap_or(0),
            self.watch.committed_to().unwrap_or(0),
        );
        self.watch
            .count("a newer build that gets nothing of the log", missed);
        self.watch.complain(now, "isolation", told);

        let quiet = now >= world.quiet_from_ms() && {
            let roster = self.roster.lock();
            let is_lost = |node| self.excused.contains(&node) || roster.halted.contains(&node);
            let mut nodes = world.nodes().iter().map(Host::id);
            // In the final checks some lose power once more: without a majority nobody can be followed.
            stable.is_some()
                && roster.open == 0
                && nodes.all(|node| is_lost(node) || seen.gateway(node).is_some())
        };
        let quiet = self.quiet.after(self.grace_ms, now, quiet);
        let settled = newest.is_some_and(|(gateway, status)| is_settled(gateway, status));
        let complete = (quiet && settled).then(|| {
            let members = [&status.voters[..], &status.learners[..]].concat();
            // Only members are asked to get well: a node outside follows nobody.
            let members = statuses
                .iter()
                .filter(|(_, status)| members.contains(&status.node));
            members
                .map(|(gateway, status)| (status.node, view(gateway, status)))
                .collect()
        });
        self.watch.look_at_all(now, complete.as_ref());
        if !quiet || settled {
            self.unsettled_ms = None;
        } else if now > *self.unsettled_ms.get_or_insert(now) + SETTLED_WITHIN_MS {
            let what = format!(
                "{SETTLED_WITHIN_MS} ms after the last fault and admin order, with a majority up, the \
                 membership has not converged: voters {:?}, learners {:?}",
                status.configs, status.learners
            );
            self.unsettled_ms = Some(u64::MAX - SETTLED_WITHIN_MS);
            self.watch.complain(now, "recovery", Some(what));
        }
    }

    /// Looks at the ledger's time, the newest and whose it is, beside the clocks of the voters.
    fn look_at_time(
        &mut self,
        world: &World,
        seen: &ClusterView,
        statuses: &[(&Gateway, NodeStatus)],
        (ledger_ms, node): (u64, u64),
    ) {
        let now = world.now_ms();
        let clock = |host: &Host| (host.id(), host.clock().now_ms().saturating_sub(self.origin_ms));
        let clocks: BTreeMap<u64, u64> = world.nodes().iter().map(clock).collect();
        let views = statuses.iter().map(|(_, status)| &status.configs[..]);
        self.ceiling.look(now, &clocks, views);
        let found = self.ceiling.too_fast(node, ledger_ms);
        self.watch.complain(now, "time", found);
        let leading = self.leading(seen, statuses, clocks);
        let found = self.pace.look(now, leading);
        self.watch.complain(now, "time", found);
    }

    /// Whoever leads a majority that runs and can talk to each other, and computes rightly.
    fn leading(
        &self,
        seen: &ClusterView,
        statuses: &[(&Gateway, NodeStatus)],
        mut clocks: BTreeMap<u64, u64>,
    ) -> Option<Leading> {
        let node = seen.leader()?;
        let (gateway, status) = statuses.iter().find(|(_, status)| status.node == node)?;
        let in_peace = self.watch.serving.majority().contains(&node);
        if status.leader != Some(node) || !status.alarms.is_empty() || !in_peace {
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

    /// Counts nodes that were removed and don't know it: they ask for votes, in vain.
    fn count_strays(&mut self, seen: &ClusterView, status: &NodeStatus, running: impl Iterator<Item = u64>) {
        let left = self.roster.lock().left.clone();
        for node in running.filter(|node| left.contains(node) && !status.voters.contains(node)) {
            let stray = seen.gateway(node).map(|gateway| gateway.status());
            if stray.is_some_and(|stray| stray.voters.contains(&node)) {
                self.watch.count("a removed node which thinks that it votes", 1);
            }
        }
    }
}

/// Whether Raft's membership is what the ledger wants.
fn is_settled(gateway: &Gateway, status: &NodeStatus) -> bool {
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
