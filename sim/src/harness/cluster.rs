//! Runs the production node (`start`) on the simulated disk, network and clock.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::Violation;
use ledger::{Digest, Genesis, NodeId, Timestamp};
use parking_lot::Mutex;
use server::backend::NodeStatus;
use server::base::config::Cluster;
use server::base::seams::Seams;
use server::byzantine::ByzantineConfig;
use server::gateway::{Backend as _, Gateway};
use server::start::{NodeConfig, start};

use crate::case::Case;
use crate::env::clock::EPOCH_MS;
use crate::env::host::{Machine, Program, ip};
use crate::faults::timeline::{self, EventKind, Role};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use crate::workload::genesis::{EPOCH_LENGTH_MS, PARTIES_EPOCH_LENGTH_MS};
pub use crate::workload::genesis::{key, node_key, peer, public};
use crate::workload::http::API_PORT;

/// How long a node may take to notice that its own ledger computes wrongly, in milliseconds in which it hears of entries: of
/// packed batches it notices when they are sealed, or by what the others sign, and for that it must hear of them.
const NOTICED_WITHIN_MS: u64 = 10_000;
/// How long after an entry it counts as hearing of them, in milliseconds.
const HEARS_MS: u64 = 1_000;
/// How often what a node says of itself is looked at, in milliseconds.
const LOOK: Duration = Duration::from_millis(20);

/// The internal state of the nodes, as sampled so far.
#[derive(Default)]
pub struct ClusterView {
    /// The ledger's running digest at each log index at which some node was seen, and by whom.
    states: BTreeMap<u64, (u64, String)>,
    /// Who leads, as each node last said, and in which term.
    leaders: BTreeMap<u64, (u64, Option<u64>)>,
    /// How far each node has applied, since its process began.
    applied: BTreeMap<u64, u64>,
    /// Where to ask each node that runs.
    /// With the life that each is of.
    gateways: BTreeMap<u64, (u64, Gateway)>,
    /// What each ledger that computes wrongly led to.
    wrong: BTreeMap<u64, Divergence>,
    /// What broke a promise.
    pub violations: Vec<Violation>,
}

/// Tracks whether a node with a corrupt ledger has detected that.
#[derive(Default)]
struct Divergence {
    /// Since when its state is another than the others', and it has raised no alarm.
    since_ms: Option<u64>,
    /// For how long it has heard of entries since.
    heard_ms: u64,
    /// When it was looked at last.
    looked_ms: u64,
    /// How far it had applied the log, and when that grew.
    applied: (u64, u64),
    noticed: bool,
    told: bool,
}

/// Shared by the nodes' processes and the world.
pub type Shared = Arc<Mutex<ClusterView>>;

impl ClusterView {
    fn violate(&mut self, checker: &'static str, what: String) {
        let (at_ms, _) = trace::current();
        trace::record(format_args!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    fn look(&mut self, node: u64, applied: Option<u64>, state: String) {
        let Some(applied) = applied else { return };
        if self
            .applied
            .insert(node, applied)
            .is_some_and(|before| before > applied)
        {
            self.violate(
                "monotonic",
                format!("the applied index of n{node} went back to {applied}"),
            );
        }
        let (first, known) = self
            .states
            .entry(applied)
            .or_insert_with(|| (node, state.clone()));
        if *known != state {
            let what = format!("at index {applied} n{node} has state {state}, but n{first} has {known}");
            self.violate("agreement", what);
        }
    }

    /// Checks that a node with a corrupt ledger raises an alarm in time.
    fn observe_corrupt(&mut self, node: u64, applied: Option<u64>, state: &str, alarmed: bool) {
        let (at_ms, _) = trace::current();
        let wrong = self.wrong.entry(node).or_default();
        let passed_ms = at_ms - std::mem::replace(&mut wrong.looked_ms, at_ms);
        if alarmed {
            wrong.noticed = true;
            wrong.since_ms = None;
            return;
        }
        let Some(applied) = applied else { return };
        if applied != wrong.applied.0 {
            wrong.applied = (applied, at_ms);
        }
        if let Some(since) = wrong.since_ms
            && at_ms <= wrong.applied.1 + HEARS_MS
        {
            wrong.heard_ms += passed_ms.min(at_ms - since);
        }
        let right = self.states.get(&applied);
        if right.is_none_or(|(_, right)| right == state) {
            return;
        }
        if wrong.since_ms.is_none() {
            (wrong.since_ms, wrong.heard_ms) = (Some(at_ms), 0);
        }
        if wrong.heard_ms > NOTICED_WITHIN_MS && !wrong.told {
            wrong.told = true;
            let since = wrong.since_ms.unwrap_or(at_ms);
            let what = format!("the ledger of n{node} diverged at {since} ms and the node raised no alarm");
            self.violate("alarm", what);
        }
    }

    /// How many nodes whose ledgers computed wrongly have raised the alarm.
    pub fn noticed(&self) -> usize {
        self.wrong.values().filter(|wrong| wrong.noticed).count()
    }

    /// Where to ask a node, from when it has started until it is started anew; whether it still runs, its host knows.
    pub fn gateway(&self, node: u64) -> Option<&Gateway> {
        self.gateways.get(&node).map(|(_, gateway)| gateway)
    }

    /// Which of the node's lives it is that can be asked.
    pub fn life(&self, node: u64) -> u64 {
        self.gateways.get(&node).map_or(0, |(life, _)| *life)
    }

    /// Who leads, by the newest term that any node knows.
    pub fn leader(&self) -> Option<u64> {
        self.leaders
            .values()
            .max_by_key(|(term, leader)| (*term, leader.is_some()))?
            .1
    }

    /// Who leads, if he is changing the voters and others know so: majorities of the old and of the new ones are needed.
    pub fn leader_of_change(&self) -> Option<u64> {
        let leader = self.leader()?;
        let is_amid = |gateway: &Gateway| gateway.status().configs.len() > 1;
        let mut others = self.gateways.iter().filter(|(node, _)| **node != leader);
        let known = is_amid(self.gateway(leader)?) && others.any(|(_, (_, gateway))| is_amid(gateway));
        known.then_some(leader)
    }

    /// Who leads, if the newest block is not certified yet and others have applied it, so that they sign it now.
    pub fn leader_of_signed(&self) -> Option<u64> {
        let leader = self.leader()?;
        let (newest, certified) = {
            let ledger = self.gateway(leader)?.ledger().read();
            (ledger.head()?.header.index, ledger.certified())
        };
        let mut others = self.gateways.iter().filter(|(node, _)| **node != leader);
        let signed = others.any(|(_, (_, gateway))| gateway.ledger().read().applied() >= Some(newest));
        (signed && certified < Some(newest)).then_some(leader)
    }
}

/// The largest request of those who send no large ones, in bytes.
const SMALL_BODY: usize = 8 << 10;

/// The configuration, genesis and keys shared by all nodes of a run.
#[derive(Clone)]
pub struct ClusterSetup {
    seed: u64,
    /// How it is configured.
    pub cluster: Cluster,
    pub(crate) genesis: Genesis,
    /// Nodes that are wrong. One whose ledger is must notice by itself.
    corrupt: BTreeMap<u64, ByzantineConfig>,
    /// How often each node was given a new key.
    renewed: Arc<Mutex<BTreeMap<NodeId, u64>>>,
    seen: Shared,
}

impl ClusterSetup {
    /// A cluster as the case's seed draws it, of its founders and of others that may join.
    pub fn new(case: &Case, joiners: &BTreeSet<u64>, seen: Shared) -> Result<Self, String> {
        let (seed, founders) = (case.seed, case.nodes);
        let rng = &mut Rng::fork(seed, "config");
        let (epoch_ms, development) = match case.parties {
            true => (PARTIES_EPOCH_LENGTH_MS, false),
            false => (EPOCH_LENGTH_MS, true),
        };
        let mut text = format!("epoch_ms = {epoch_ms}\ndevelopment = {development}\n");
        if case.is_wide_area() {
            text += "network = \"wan\"\n";
        }
        for id in (1..=founders).chain(joiners.iter().copied()) {
            let (ip, peer, founder) = (ip(id), peer(id), id <= founders);
            let _ = writeln!(
                text,
                "[[node]]\nid = {id}\napi = \"{ip}:{API_PORT}\"\npeer = \"{peer}\"\ngenesis = {founder}"
            );
        }
        let snapshot_after_entries = rng.pick(&[100, 400, 10_000]);
        let keep_entries = rng.pick(&[5, 20, 200]);
        // Epochs leave memory while clients still settle, seal and correct them: alone, in pairs, or as many as exceed `keep_seals`.
        let after_epochs = rng.pick(&[0, 2, 96]);
        let keep_seals = rng.pick(&[0, 20, 100_000]);
        // And entries wait for that.
        let most_seals = rng.pick(&[0, 30, 750_000]);
        // A node that soon gives up must say what it can't know.
        let request_ms = *rng.pick(&[if case.is_wide_area() { 10_000 } else { 1_000 }, 10_000]);
        // By the ledger's time every epoch of a run is long over.
        let auto = rng.chance(PerMillion::percent(15)) && !case.parties;
        let grace_epochs = rng.below(3);
        // In small segments the log is purged while clients work.
        let segment_bytes = rng.pick(&[64 << 10, 1 << 20]);
        // What the actors may lag behind is a multiple of that.
        let body_bytes = match rng.chance(PerMillion::percent(50)) || case.mix.is_large() {
            true => 8 << 20,
            false => SMALL_BODY,
        };
        // Readers drive out what others read.
        let cache_statements = rng.pick(&[0, 50, 300_000]);
        // Small batches end in the middle of what is there to be applied, and a large entry is larger than one.
        let batch_bytes = rng.pick(&[4 << 10, 2 << 20]);
        let _ = writeln!(
            text,
            "[log]\nsnapshot_after_entries = {snapshot_after_entries}\nkeep_entries = {keep_entries}\nsegment_bytes = {segment_bytes}\n\
             batch_bytes = {batch_bytes}\n\
             [archive]\nafter_epochs = {after_epochs}\nkeep_seals = {keep_seals}\nmost_seals = {most_seals}\n\
             cache_statements = {cache_statements}\n\
             [limits]\nbody_bytes = {body_bytes}\n\
             [timing]\nrequest_ms = {request_ms}\n\
             [seal]\nauto = {auto}\ngrace_epochs = {grace_epochs}",
        );
        let cluster = Cluster::parse("the simulated cluster", &text).map_err(|e| e.to_string())?;
        let mut genesis = Genesis {
            salt: [7; 32],
            created: Timestamp::new(EPOCH_MS).unwrap_or_default(),
            epoch_ms,
            nodes: (1..=founders)
                .map(|id| (id, public(&node_key(seed, id, 0))))
                .collect(),
            admins: vec![public(&key(seed, "admin", 0))],
            gateways: vec![public(&key(seed, "gateway", 0))],
            development,
        };
        if case.parties {
            genesis.admins = (0..3).map(|admin| public(&key(seed, "admin", admin))).collect();
            genesis.gateways.clear();
            genesis = genesis.jointly(3);
        }
        Ok(ClusterSetup {
            seed,
            cluster,
            genesis,
            corrupt: case.corrupt.clone(),
            renewed: Arc::default(),
            seen,
        })
    }

    /// After how many more epochs the leader seals what is over without being asked, if it does.
    pub fn seals_after(&self) -> Option<u64> {
        let seal = &self.cluster.seal;
        seal.auto.then_some(seal.grace_epochs)
    }

    /// The cluster's id.
    pub fn id(&self) -> Digest {
        self.genesis.cluster()
    }

    /// Gives a node a new key, in use from its next start on.
    pub fn renew_key(&self, node: NodeId) {
        *self.renewed.lock().entry(node).or_default() += 1;
    }

    /// What a node is started with.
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

    /// What runs on a node's machine.
    pub fn program(&self) -> Program {
        let common = self.clone();
        Rc::new(move |machine| Box::pin(node(common.clone(), machine)))
    }
}

/// The values last recorded in the timeline for a node.
#[derive(Default)]
struct LastRecorded {
    role: Option<(Role, u64)>,
    certified: Option<(u64, u64)>,
    alarms: usize,
}

impl LastRecorded {
    /// Notes what has changed.
    fn look(&mut self, id: u64, status: &NodeStatus, certified: Option<(u64, u64)>) {
        let role = match status.leader {
            Some(leader) if leader == id => Role::Leads,
            Some(_) => Role::Follows,
            None => Role::Seeks,
        };
        if self.role.replace((role, status.term)) != Some((role, status.term)) {
            timeline::note(EventKind::Role {
                role,
                term: status.term,
            });
        }
        if let Some((index, head)) = certified
            && std::mem::replace(&mut self.certified, certified) != certified
        {
            timeline::note(EventKind::Certified(index, head));
        }
        for alarm in status.alarms.iter().skip(self.alarms) {
            timeline::note(EventKind::Alarm(alarm.clone()));
        }
        self.alarms = status.alarms.len();
    }
}

async fn node(common: ClusterSetup, machine: Machine) -> Result<(), String> {
    let (id, life) = (machine.id, machine.boot);
    let (config, seen) = (common.config(id), common.seen);
    let wrong = config.falsify.is_some_and(|how| how.is_of_ledger());
    {
        let mut seen = seen.lock();
        seen.applied.remove(&id);
        if wrong {
            seen.wrong.entry(id).or_default().since_ms = None;
        }
        seen.leaders.remove(&id);
        seen.gateways.remove(&id);
    }
    let seams = Seams {
        disk: Arc::new(machine.disk),
        network: Arc::new(machine.network),
        clock: Arc::new(machine.clock),
        entropy: machine.entropy,
    };
    let node = start(config, seams).await.map_err(|e| e.to_string())?;
    let gateway = node.gateway().clone();
    seen.lock().gateways.insert(id, (life, gateway.clone()));
    let mut drawn = LastRecorded::default();
    let look = async {
        loop {
            let status = gateway.status();
            let (applied, state, certified) = {
                let ledger = gateway.ledger().read();
                let certified = ledger
                    .certified()
                    .zip(ledger.head().map(|block| block.header.index));
                (ledger.applied(), ledger.state().to_string(), certified)
            };
            drawn.look(id, &status, certified);
            let alarmed = !wrong && !status.alarms.is_empty();
            {
                let mut seen = seen.lock();
                if wrong {
                    seen.observe_corrupt(id, applied, &state, !status.alarms.is_empty());
                } else {
                    seen.look(id, applied, state);
                }
                seen.leaders.insert(id, (status.term, status.leader));
                if alarmed {
                    seen.violate("alarm", format!("n{id} raised alarms: {:?}", status.alarms));
                }
            }
            if alarmed {
                return std::future::pending().await;
            }
            tokio::time::sleep(LOOK).await;
        }
    };
    let mut stop = machine.stop;
    tokio::select! {
        why = node.stopped() => return Err(why),
        never = look => return never,
        _ = stop.wait_for(|stop| *stop) => {}
    }
    node.shutdown().await.map_err(|fault| fault.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::trace::Origin;

    /// When the complaint came, if a node with a wrong ledger is looked at every 20 ms until then, and applies an entry
    /// every so often, from a moment on.
    fn told_ms(from_ms: u64, every_ms: u64, until_ms: u64) -> Option<u64> {
        trace::begin(None);
        let mut seen = ClusterView::default();
        for at_ms in (1_000..until_ms).step_by(20) {
            trace::enter(at_ms, Origin::Node(2));
            let applied = at_ms.saturating_sub(from_ms).div_ceil(every_ms);
            seen.look(1, Some(applied), "right".into());
            seen.observe_corrupt(2, Some(applied), "wrong", false);
        }
        trace::end();
        assert!(seen.violations.len() <= 1, "told once");
        seen.violations.first().map(|violation| violation.at_ms)
    }

    #[test]
    fn a_wrong_ledger_has_time_to_notice_while_it_hears_of_entries() {
        let told = told_ms(1_000, 500, 60_000).expect("it never notices");
        assert!((11_000..11_200).contains(&told), "{told}");
        // Cut off, it can't notice; once the others are back it must.
        assert_eq!(told_ms(40_000, 500, 40_000), None);
        let told = told_ms(40_000, 500, 60_000).expect("it never notices");
        assert!((49_000..50_200).contains(&told), "{told}");
    }
}
