//! Runs the production node (`start`) on the simulated disk, network and clock.
//!
//! - [`ClusterSetup`] derives the configuration, the genesis and the keys from the case and its seed.
//! - Each node's process samples its own state into the [`ClusterView`].
//! - Nodes with a correct ledger must have the same running digest at the same log index, and must raise no
//!   alarm. A node with a corrupt ledger is compared with them, never the reverse, and must raise one in
//!   time. A node that forges the log is compared with none, because it sends the others different entries.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use causes::Message;
use checkers::Checker;
use checkers::Violation;
use checkers::consensus::agreement::StateDigests;
use config::Cluster;
use ledger::{Digest, Genesis, NodeId, PublicKey, Timestamp};
use parking_lot::Mutex;
use server::backend::{Monitoring as _, NodeStatus, Reads as _};
use server::base::seams::Seams;
use server::byzantine::ByzantineConfig;
use server::node_backend::NodeBackend;
use server::start::{NodeConfig, NodeOptions, start};
use tokio::time::{sleep, timeout};

use crate::clients::workload::genesis::{EPOCH_LENGTH_MS, PARTIES_EPOCH_LENGTH_MS};
pub(crate) use crate::clients::workload::genesis::{key, node_key, peer, public};
use crate::clients::workload::http::API_PORT;
use crate::env::clock::EPOCH_MS;
use crate::env::host::{Machine, Program, ip};
use crate::faults::timeline::{self, EventKind, Role};
use crate::harness::seal_follower::SealEvents;
use crate::scenario::RunSpec;
use crate::scenario::mix::Service;
use crate::scenario::settings::NodeSettings;
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;

/// How long a node may take to detect that its own ledger is corrupt. Only time in which it receives entries
/// counts: it detects an error in a packed batch when the batch is sealed, or from the other nodes'
/// signatures, and both need new entries.
const DETECTION_DEADLINE_MS: u64 = 10_000;
/// How long after applying an entry a node still counts as receiving entries.
const RECEIVING_WINDOW_MS: u64 = 1_000;
/// The interval at which a node's status is sampled after a sync, which precedes every change of its role and
/// its log.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);
/// How long after a sync that interval applies, and the interval from then on.
pub(crate) const IDLE_SAMPLE_INTERVAL_MS: u64 = 100;

/// The internal state of the nodes, as sampled so far.
#[derive(Default)]
pub(crate) struct ClusterView {
    /// The running digests of the correct ledgers.
    states: StateDigests,
    /// The term and leader that each node last reported.
    leaders: BTreeMap<u64, Leadership>,
    /// The applied index of each node's current process.
    applied: BTreeMap<u64, u64>,
    /// Each node's latest process.
    processes: BTreeMap<u64, Process>,
    /// The key that each node's latest process signs with.
    signing_keys: BTreeMap<u64, PublicKey>,
    /// The detection state of each node with a corrupt ledger.
    divergences: BTreeMap<u64, Divergence>,
    /// The violations found so far.
    pub violations: Vec<Violation>,
}

/// Who leads in which term, according to one node.
struct Leadership {
    term: u64,
    leader: Option<u64>,
}

/// A node's process that has finished starting.
struct Process {
    /// The number of processes that its machine started before it.
    boot: u64,
    backend: NodeBackend,
}

/// Tracks whether a node with a corrupt ledger has detected that.
#[derive(Default)]
struct Divergence {
    /// When its state began to differ from the other nodes' without an alarm.
    since_ms: Option<u64>,
    /// How long it has received entries since then.
    receiving_ms: u64,
    /// When it was last sampled.
    sampled_ms: u64,
    /// Its applied index.
    applied: u64,
    /// When that index last changed.
    applied_ms: u64,
    /// Whether it has raised an alarm.
    noticed: bool,
    /// Whether the missing alarm was reported as a violation.
    reported: bool,
}

/// Shared by the nodes' processes and the world.
pub(crate) type Shared = Arc<Mutex<ClusterView>>;

/// Gives programs the backends of the nodes whose ledgers compute correctly.
pub(crate) fn sound_backends(case: &RunSpec, view: &Shared) -> crate::clients::program::Backends {
    let corrupt = case.corrupt_ledgers();
    let view = Arc::clone(view);
    Rc::new(move |node| {
        if corrupt.contains(&node) || timeline::wrong_nodes().contains(&node) {
            return None;
        }
        view.lock().backend(node).cloned()
    })
}

impl ClusterView {
    fn record_violation(&mut self, checker: Checker, what: String) {
        let (at_ms, _) = trace::current();
        trace::record(format_args!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    /// Checks that a node's applied index never decreases and that all nodes have the same state at the same
    /// index.
    pub(super) fn observe(&mut self, node: u64, applied: Option<u64>, state: String) {
        let Some(applied) = applied else { return };

        let before = self.applied.insert(node, applied);
        if before.is_some_and(|before| before > applied) {
            self.record_violation(
                Checker::Monotonic,
                format!("the applied index of n{node} went back to {applied}"),
            );
        }

        if let Some(what) = self.states.compare_sampled(node, applied, state) {
            self.record_violation(Checker::Agreement, what);
        }
    }

    /// Checks that a node with a corrupt ledger raises an alarm in time.
    fn observe_corrupt(&mut self, node: u64, applied: Option<u64>, state: &str, alarmed: bool) {
        let (at_ms, _) = trace::current();
        let divergence = self.divergences.entry(node).or_default();
        let elapsed_ms = at_ms - divergence.sampled_ms;
        divergence.sampled_ms = at_ms;

        if alarmed {
            divergence.noticed = true;
            divergence.since_ms = None;
            return;
        }
        let Some(applied) = applied else { return };

        // Count the time in which the node could have noticed.
        if applied != divergence.applied {
            divergence.applied = applied;
            divergence.applied_ms = at_ms;
        }
        let is_receiving = at_ms <= divergence.applied_ms + RECEIVING_WINDOW_MS;
        if is_receiving && let Some(since) = divergence.since_ms {
            divergence.receiving_ms += elapsed_ms.min(at_ms - since);
        }

        // The sample proves nothing unless a correct node was sampled at the same index.
        if !self.states.differs(applied, state) {
            return;
        }

        if divergence.since_ms.is_none() {
            divergence.since_ms = Some(at_ms);
            divergence.receiving_ms = 0;
        }
        if divergence.receiving_ms > DETECTION_DEADLINE_MS && !divergence.reported {
            divergence.reported = true;
            let since = divergence.since_ms.unwrap_or(at_ms);
            let what = format!("the ledger of n{node} diverged at {since} ms and the node raised no alarm");
            self.record_violation(Checker::Alarm, what);
        }
    }

    /// The number of nodes with a corrupt ledger that have raised an alarm.
    pub(crate) fn noticed(&self) -> usize {
        self.divergences
            .values()
            .filter(|divergence| divergence.noticed)
            .count()
    }

    /// A node's backend, available from its start until its next restart. Only its host knows whether the
    /// process is still running.
    pub(crate) fn backend(&self, node: u64) -> Option<&NodeBackend> {
        self.processes.get(&node).map(|process| &process.backend)
    }

    /// The boot number of the process that [`Self::backend`] belongs to.
    pub(crate) fn life(&self, node: u64) -> u64 {
        self.processes.get(&node).map_or(0, |process| process.boot)
    }

    /// The key that a node's latest process signs with, which may not be the registered one.
    pub(crate) fn signing_key(&self, node: u64) -> Option<&PublicKey> {
        self.signing_keys.get(&node)
    }

    /// The newest version of the rules that is in force on any node.
    pub(crate) fn rules(&self) -> u64 {
        let ledgers = self.processes.values().map(|process| process.backend.ledger());
        ledgers
            .filter(|ledger| ledger.read().genesis().is_some())
            .map(|ledger| ledger.read().rules().into())
            .max()
            .unwrap_or(0)
    }

    /// The leader of the newest term that any node knows.
    pub(crate) fn leader(&self) -> Option<u64> {
        let newest = self
            .leaders
            .values()
            .max_by_key(|known| (known.term, known.leader.is_some()))?;
        newest.leader
    }

    /// The backends of all nodes but this one.
    fn backends_except(&self, node: u64) -> impl Iterator<Item = &NodeBackend> {
        let others = self.processes.iter().filter(move |(other, _)| **other != node);
        others.map(|(_, process)| &process.backend)
    }

    /// The leader, if it and at least one other node are in a joint configuration, which needs majorities of
    /// the old and the new voters.
    pub(crate) fn leader_of_change(&self) -> Option<u64> {
        let leader = self.leader()?;
        let is_joint = |backend: &NodeBackend| backend.status().configs.len() > 1;
        let is_changing = is_joint(self.backend(leader)?) && self.backends_except(leader).any(is_joint);
        is_changing.then_some(leader)
    }

    /// The leader, if its newest block is not certified yet and another node has applied that block and is
    /// therefore about to sign it.
    pub(crate) fn leader_of_signed(&self) -> Option<u64> {
        let leader = self.leader()?;
        let (newest, certified) = {
            let ledger = self.backend(leader)?.ledger().read();
            (ledger.head()?.header.index, ledger.certified())
        };

        let has_applied = |backend: &NodeBackend| backend.ledger().read().applied() >= Some(newest);
        let is_being_signed = self.backends_except(leader).any(has_applied) && certified < Some(newest);
        is_being_signed.then_some(leader)
    }

    /// Forgets what a node's previous process reported, and records the key of the new one.
    fn note_start(&mut self, config: &NodeConfig) {
        let node = config.id;
        self.applied.remove(&node);
        if has_corrupt_ledger(config) {
            self.divergences.entry(node).or_default().since_ms = None;
        }
        self.leaders.remove(&node);
        self.processes.remove(&node);
        self.signing_keys.insert(node, public(&config.node_key));
    }
}

fn has_corrupt_ledger(config: &NodeConfig) -> bool {
    config.falsify.is_some_and(|how| how.is_of_ledger())
}

/// The request size limit in bytes for some of the runs without large requests.
const SMALL_BODY: usize = 8 << 10;

/// The configuration, genesis and keys shared by all nodes of a run.
#[derive(Clone)]
pub(crate) struct ClusterSetup {
    seed: u64,
    /// The cluster configuration.
    pub cluster: Cluster,
    pub(crate) genesis: Genesis,
    /// The Byzantine nodes. A node whose ledger is corrupt must detect that itself.
    corrupt: BTreeMap<u64, ByzantineConfig>,
    /// The virtual time before which such a node starts as an honest one.
    wrong_from_ms: BTreeMap<u64, u64>,
    /// How often each node was given a new key.
    renewed: Arc<Mutex<BTreeMap<NodeId, u64>>>,
    /// Present if the run follows a seal.
    pub(super) seal_events: Option<SealEvents>,
    view: Shared,
}

impl ClusterSetup {
    /// Draws a configuration from the case's seed, for the founding nodes and for `joiners`, which may join
    /// later.
    pub(crate) fn new(case: &RunSpec, joiners: &BTreeSet<u64>, view: Shared) -> Result<Self, String> {
        let text = cluster_file(case, joiners);
        let mut cluster = Cluster::parse("the simulated cluster", &text).map_err(|e| e.to_string())?;
        if let Some(own) = case.timing {
            cluster.timing = own.0;
        }

        Ok(ClusterSetup {
            seed: case.seed,
            cluster,
            genesis: genesis(case),
            corrupt: case.corrupt.clone(),
            wrong_from_ms: case.wrong_from_ms(),
            renewed: Arc::default(),
            seal_events: None,
            view,
        })
    }

    /// The grace period in epochs, if the leader seals automatically.
    pub(crate) fn seals_after(&self) -> Option<u64> {
        let seal = &self.cluster.seal;
        seal.auto.then_some(seal.grace_epochs)
    }

    /// The cluster's id.
    pub(crate) fn id(&self) -> Digest {
        self.genesis.cluster()
    }

    /// Gives a node a new key, in use from its next start on.
    pub(crate) fn renew_key(&self, node: NodeId) {
        *self.renewed.lock().entry(node).or_default() += 1;
    }

    /// The configuration that a node starts with.
    pub(crate) fn config(&self, id: NodeId) -> NodeConfig {
        NodeConfig {
            id,
            cluster: self.cluster.clone(),
            genesis: self.genesis.clone(),
            node_key: node_key(self.seed, id, self.renewed.lock().get(&id).copied().unwrap_or(0)),
            gateway_key: self.genesis.development.then(|| key(self.seed, "gateway", 0)),
            peers_secret: raft::Secret([7; 32]),
            falsify: self.corrupt.get(&id).copied(),
        }
    }

    /// The program that each node's machine runs.
    pub(crate) fn program(&self) -> Program {
        let setup = self.clone();
        Rc::new(move |machine| Box::pin(node(setup.clone(), machine)))
    }
}

fn epoch_ms(case: &RunSpec) -> u64 {
    if case.parties {
        PARTIES_EPOCH_LENGTH_MS
    } else {
        EPOCH_LENGTH_MS
    }
}

/// The text of a case's cluster file.
fn cluster_file(case: &RunSpec, joiners: &BTreeSet<u64>) -> String {
    let mut text = format!("epoch_ms = {}\ndevelopment = {}\n", epoch_ms(case), !case.parties);
    if !case.parties {
        // The simulated clients have hosts of their own.
        text += "accept = [\"open-development\"]\n";
    }
    if case.is_wide_area() {
        text += "network = \"wan\"\n";
    }

    for id in (1..=case.nodes).chain(joiners.iter().copied()) {
        let ip = ip(id);
        let peer = peer(id);
        let is_founder = id <= case.nodes;
        let _ = writeln!(
            text,
            "[[node]]\nid = {id}\napi = \"{ip}:{API_PORT}\"\npeer = \"{peer}\"\ngenesis = {is_founder}"
        );
    }

    text + &match case.settings {
        NodeSettings::Default => String::new(),
        NodeSettings::Drawn => draw_settings(case),
        NodeSettings::Archiving => {
            "[archive]\nafter_epochs = 0\nkeep_seals = 0\nmost_seals = 0\ncache_statements = 0\ncorrectable_seals = 0".to_owned()
        }
        NodeSettings::Correctable => "[archive]\nafter_epochs = 2".to_owned(),
    }
}

/// Draws the settings of the cluster file. Each is drawn even if the case overrides it, so that the later
/// ones stay the same.
fn draw_settings(case: &RunSpec) -> String {
    let rng = &mut Rng::fork(case.seed, "config");
    let snapshot_after_entries = rng.pick(&[100, 400, 10_000]);
    let keep_entries = rng.pick(&[5, 20, 200]);

    // Epochs are archived while clients still settle, seal and correct them: singly, in pairs, or as many as
    // exceed `keep_seals`.
    let after_epochs = rng.pick(&[0, 2, 96]);
    let keep_seals = rng.pick(&[0, 20, 100_000]);
    // A low limit makes entries wait for archiving.
    let most_seals = rng.pick(&[0, 30, 750_000]);

    // A short timeout makes nodes report unknown outcomes.
    let needs_time = case.is_wide_area() || case.probes_slow_disks();
    let shortest_request_ms = if needs_time { 10_000 } else { 1_000 };
    let request_ms = *rng.pick(&[shortest_request_ms, 10_000]);

    // In ledger time, every epoch that the clients use ended long ago.
    let auto = rng.chance(PerMillion::percent(15)) && !case.parties && !case.has_programs();
    let grace_epochs = rng.below(3);

    // With small segments, the log is purged while clients work.
    let segment_bytes = rng.pick(&[64 << 10, 1 << 20]);

    // The actors' maximum backlog is a multiple of this limit.
    let has_users_requests = case.has_programs() || case.trade.is_some();
    let allows_large = rng.chance(PerMillion::percent(50)) || case.mix.is_large() || has_users_requests;
    let body_bytes = if allows_large { 8 << 20 } else { SMALL_BODY };

    // With a small cache, readers evict each other's data.
    let cache_statements = rng.pick(&[0, 50, 300_000]);
    // A small batch covers only part of the entries that are ready to apply, and a large entry exceeds it.
    let batch_bytes = rng.pick(&[4 << 10, 2 << 20]);

    // Only parties have a sealing policy with a correction window. The low limit ends the wait of the older
    // epochs early.
    let correctable_seals = if case.parties {
        *rng.pick(&[0, 20, 50_000, 50_000])
    } else {
        config::Archiving::default().correctable_seals
    };

    format!(
        "[log]\nsnapshot_after_entries = {snapshot_after_entries}\nkeep_entries = {keep_entries}\nsegment_bytes = {segment_bytes}\n\
         batch_bytes = {batch_bytes}\n\
         [archive]\nafter_epochs = {after_epochs}\nkeep_seals = {keep_seals}\nmost_seals = {most_seals}\n\
         cache_statements = {cache_statements}\ncorrectable_seals = {correctable_seals}\n\
         [limits]\nbody_bytes = {body_bytes}\n\
         [timing]\nrequest_ms = {request_ms}\n\
         [seal]\nauto = {auto}\ngrace_epochs = {grace_epochs}",
    )
}

/// The genesis of a case's cluster: a jointly founded one with three admins if it has several parties, or
/// else a development cluster.
fn genesis(case: &RunSpec) -> Genesis {
    let seed = case.seed;
    let mut genesis = Genesis {
        salt: [7; 32],
        created: Timestamp::new(EPOCH_MS).unwrap_or_default(),
        epoch_ms: epoch_ms(case),
        nodes: (1..=case.nodes)
            .map(|id| (id, public(&node_key(seed, id, 0))))
            .collect(),
        admins: vec![public(&key(seed, "admin", 0))],
        gateways: vec![public(&key(seed, "gateway", 0))],
        development: !case.parties,
    };

    if case.parties {
        genesis.admins = (0..3).map(|admin| public(&key(seed, "admin", admin))).collect();
        genesis.gateways.clear();
        return genesis.jointly(case.rules);
    }

    // Real clusters with rules 1 have a genesis that names no rules, but such a genesis can't keep the log.
    let keeps_log = case.mix.has(Service::Audit);
    if case.rules == 1 && !keeps_log {
        return genesis;
    }
    genesis.with_rules(case.rules).keeping_log(keeps_log)
}

/// The values last recorded in the timeline for a node.
#[derive(Default)]
pub(super) struct LastRecorded {
    /// Its role and term.
    role: Option<(Role, u64)>,
    /// The indexes of its newest certified block and of its newest block.
    certified: Option<(u64, u64)>,
    /// The number of its alarms.
    alarms: usize,
}

impl LastRecorded {
    /// Records changes of role, certified block and alarms in the timeline.
    pub(super) fn record_changes(&mut self, id: u64, status: &NodeStatus, certified: Option<(u64, u64)>) {
        let role = match Role::of(id, status.leader) {
            // A removed leader never hears of its successor.
            Role::Leads if !status.voters.contains(&id) => Role::Seeks,
            role => role,
        };
        if self.role != Some((role, status.term)) {
            self.role = Some((role, status.term));
            timeline::note(EventKind::Role {
                role,
                term: status.term,
            });
        }

        if let Some((index, head)) = certified
            && self.certified != certified
        {
            self.certified = certified;
            timeline::note(EventKind::Certified(index, head));
        }

        for alarm in status.alarms.iter().skip(self.alarms) {
            timeline::note(EventKind::Alarm(alarm.clone()));
        }
        self.alarms = status.alarms.len();
    }
}

/// Samples one process of a node into the timeline and the [`ClusterView`].
struct Sampler<'a> {
    node: u64,
    is_corrupt: bool,
    forges_log: bool,
    backend: &'a NodeBackend,
    view: &'a Shared,
    recorded: LastRecorded,
    /// The applied index and the running digest that were last compared with the other nodes'.
    compared: Option<(Option<u64>, Digest)>,
}

impl Sampler<'_> {
    /// Takes a sample. Breaks if a node with a correct ledger has raised an alarm, so that this is reported
    /// only once.
    fn sample(&mut self) -> ControlFlow<()> {
        let node = self.node;
        let status = self.backend.status();
        let has_alarm = !status.alarms.is_empty();

        let ledger = self.backend.ledger().read();
        let head = ledger.head().map(|block| block.header.index);
        let certified = ledger.certified().zip(head);
        let applied = ledger.applied();
        let state = ledger.state();
        drop(ledger);

        self.recorded.record_changes(node, &status, certified);

        let mut view = self.view.lock();
        if self.is_corrupt {
            view.observe_corrupt(node, applied, &state.to_string(), has_alarm);
        } else if !self.forges_log && self.compared != Some((applied, state)) {
            self.compared = Some((applied, state));
            view.observe(node, applied, state.to_string());
        }
        let leadership = Leadership {
            term: status.term,
            leader: status.leader,
        };
        view.leaders.insert(node, leadership);

        if has_alarm && !self.is_corrupt && !self.forges_log {
            let what = format!(
                "n{node} is healthy, but raised an alarm: {}",
                status.alarms.join("; ")
            );
            view.record_violation(Checker::Alarm, what);
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

/// A node's process: starts the production node and samples its state until it stops.
async fn node(setup: ClusterSetup, machine: Machine) -> Result<(), Message> {
    let id = machine.id;
    let mut config = setup.config(id);
    let view = setup.view;
    let wrong_from_ms = setup.wrong_from_ms.get(&id);
    if wrong_from_ms.is_some_and(|from_ms| machine.time.now_ms() < *from_ms) {
        config.falsify = None;
    }

    let is_corrupt = has_corrupt_ledger(&config);
    let forges_log = config.falsify.is_some_and(|how| how.what.forges_log());
    view.lock().note_start(&config);

    let mut options = NodeOptions::default();
    if let Some(events) = &setup.seal_events {
        options.seal_observer = events.observer(id, machine.time.clone());
    }

    let synced = machine.disk.synced();
    let seams = Seams {
        disk: Arc::new(machine.disk),
        network: Arc::new(machine.network),
        clock: Arc::new(machine.clock),
        entropy: machine.entropy,
    };
    let node = start(options, config, seams)
        .await
        .map_err(|error| error.message())?;
    let backend = node.backend().clone();
    let process = Process {
        boot: machine.boot,
        backend: backend.clone(),
    };
    view.lock().processes.insert(id, process);

    let mut sampler = Sampler {
        node: id,
        is_corrupt,
        forges_log,
        backend: &backend,
        view: &view,
        recorded: LastRecorded::default(),
        compared: None,
    };
    let sample = async {
        let mut busy_until_ms = 0;
        loop {
            if sampler.sample().is_break() {
                return std::future::pending().await;
            }

            // Sample often for a while after each sync, and rarely otherwise.
            if machine.time.now_ms() < busy_until_ms {
                sleep(SAMPLE_INTERVAL).await;
            } else if let Ok(()) =
                timeout(Duration::from_millis(IDLE_SAMPLE_INTERVAL_MS), synced.notified()).await
            {
                busy_until_ms = machine.time.now_ms() + IDLE_SAMPLE_INTERVAL_MS;
            }
        }
    };

    let mut stop = machine.stop;
    tokio::select! {
        why = node.stopped() => return Err(why),
        never = sample => return never,
        _ = stop.wait_for(|stop| *stop) => {}
    }
    node.shutdown().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::trace::Origin;

    /// The time of the violation, if any, when a node with a corrupt ledger is sampled every 20 ms until
    /// `until_ms` and applies an entry every `every_ms` from `from_ms` on.
    fn violation_ms(from_ms: u64, every_ms: u64, until_ms: u64) -> Option<u64> {
        trace::begin(None);
        let mut view = ClusterView::default();
        for at_ms in (1_000..until_ms).step_by(20) {
            trace::enter(at_ms, Origin::Node(2));
            let applied = at_ms.saturating_sub(from_ms).div_ceil(every_ms);
            view.observe(1, Some(applied), "right".into());
            view.observe_corrupt(2, Some(applied), "wrong", false);
        }
        trace::end();
        assert!(view.violations.len() <= 1, "the violation is reported only once");
        view.violations.first().map(|violation| violation.at_ms)
    }

    #[test]
    fn the_alarm_deadline_counts_only_time_in_which_the_node_receives_entries() {
        let at_ms = violation_ms(1_000, 500, 60_000).expect("the missing alarm is reported");
        assert!((11_000..11_200).contains(&at_ms), "{at_ms}");
        // A partitioned node can't detect the corruption, but it must once the partition heals.
        assert_eq!(violation_ms(40_000, 500, 40_000), None);
        let at_ms = violation_ms(40_000, 500, 60_000).expect("the missing alarm is reported");
        assert!((49_000..50_200).contains(&at_ms), "{at_ms}");
    }
}
