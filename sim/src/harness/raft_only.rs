//! `sim raft`: the log, the transport and openraft under faults, with a trivial state machine instead of the
//! ledger.
//!
//! The leader proposes numbered payloads. An oracle checks that each index holds the same payload on every
//! node, that no index is skipped or repeated, that acknowledged payloads survive, and that a read barrier is
//! never behind an acknowledged write. After the faults the group must elect a leader, converge and accept
//! writes again.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use checkers::Checker;
use checkers::Violation;
use checkers::evidence::Evidence;
use checkers::wording::{counted, list, or_none};
use futures::TryFutureExt as _;
use parking_lot::Mutex;
use raft::{
    Capture, Committed, Config, Disk, Network, NoService, Payload, PeerAddr, Replica, RestoreError, Role,
    StartOptions, StateMachine, Status,
};

use crate::env::host::{Machine, Program, ip};
use crate::env::network::PEER_PORT;
use crate::env::world::{Setup, World};
use crate::faults::Plan;
use crate::faults::timeline;
use crate::outcome::Report;
use crate::scenario::RunSpec;
use crate::support::rng::Rng;
use crate::support::trace;

/// Virtual time after the last fault within which the group must have a leader, converge and accept writes.
const RECOVERY_DEADLINE_MS: u64 = 15_000;
/// How many entries a node may be behind and still count as recovered. The leader keeps proposing meanwhile.
const MAX_LAG: u64 = 200;

/// Everything that the nodes have applied and acknowledged.
#[derive(Default)]
struct Oracle {
    violations: Vec<Violation>,
    /// The entry at each index, as the first node applied it.
    log: BTreeMap<u64, Entry>,
    /// Acknowledged payloads, by index.
    acked: BTreeMap<u64, u64>,
    applied_logs: BTreeMap<u64, AppliedLog>,
    status: BTreeMap<u64, Status>,
    /// The id of the next payload.
    next_id: u64,
    reads: u64,
    /// How many entries were applied, on all nodes together.
    applied: u64,
    /// How many of those another node had applied before.
    compared: u64,
    /// How many snapshots were restored.
    restored: u64,
}

/// What all nodes must agree on at a log index.
#[derive(Clone, Copy, PartialEq)]
struct Entry {
    term: u64,
    leader: u64,
    /// The id of its payload, unless it is one of Raft's own entries.
    id: Option<u64>,
}

impl Entry {
    fn describe(self) -> String {
        format!(
            "payload {} (term {}, leader n{})",
            or_none(self.id),
            self.term,
            self.leader
        )
    }
}

/// What one node has applied: the next index, and the payload ids by index.
#[derive(Clone, Default)]
struct AppliedLog {
    next: u64,
    ids: BTreeMap<u64, u64>,
}

type Shared = Arc<Mutex<Oracle>>;

impl Oracle {
    fn record_violation(&mut self, checker: Checker, what: String) {
        let (at_ms, _) = trace::current();
        trace::record(format_args!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    /// Checks that an entry which a node applies is intact, is that node's next one, and is the same as on
    /// the other nodes.
    fn check_applied(&mut self, node: u64, entry: &Committed) {
        let index = entry.index;
        let id = match &entry.payload {
            Payload::App(bytes) => {
                let Some(id) = read_payload(bytes) else {
                    let what = format!("n{node} applied a corrupt payload at index {index}");
                    return self.record_violation(Checker::Integrity, what);
                };
                Some(id)
            }
            Payload::Blank | Payload::Membership(_) => None,
        };

        let applied = self.applied_logs.entry(node).or_default();
        let next = applied.next;
        applied.next = index + 1;
        if let Some(id) = id {
            applied.ids.insert(index, id);
        }
        if index != next {
            self.record_violation(
                Checker::Dense,
                format!("n{node} applied index {index}; expected {next}"),
            );
        }

        self.applied += 1;
        if self.log.contains_key(&index) && self.applied_logs.len() > 1 {
            self.compared += 1;
        }

        let actual = Entry {
            term: entry.term,
            leader: entry.leader,
            id,
        };
        let known = *self.log.entry(index).or_insert(actual);
        if known != actual {
            let what = format!(
                "at index {index} n{node} applied {}, but another node {}",
                actual.describe(),
                known.describe()
            );
            self.record_violation(Checker::Agreement, what);
        }
    }

    /// Checks that a snapshot which a node restores at `index` ends there, and has the payloads that the
    /// nodes applied.
    fn check_restored(&mut self, node: u64, index: u64, restored: AppliedLog) {
        self.restored += 1;
        let next = restored.next;
        if next != index + 1 {
            let what = format!("n{node} restored index {index} from a snapshot whose next index is {next}");
            self.record_violation(Checker::Snapshot, what);
        }

        let is_wrong = |index: &u64, id: u64| self.log.get(index).is_none_or(|known| known.id != Some(id));
        if let Some((index, id)) = restored.ids.iter().find(|(index, id)| is_wrong(index, **id)) {
            let what = format!("the snapshot of n{node} has the wrong payload {id} at index {index}");
            self.record_violation(Checker::Agreement, what);
        }

        self.applied_logs.insert(node, restored);
    }
}

/// A payload is its id followed by `len` bytes derived from the id, so that any corruption is detectable.
fn payload(id: u64, len: usize) -> Bytes {
    let mut bytes = BytesMut::zeroed(8 + len);
    bytes[..8].copy_from_slice(&id.to_be_bytes());
    Rng::new(id).fill(&mut bytes[8..]);
    bytes.freeze()
}

/// The id of a payload, if it is intact.
fn read_payload(bytes: &Bytes) -> Option<u64> {
    let id = u64::from_be_bytes(bytes.get(..8)?.try_into().ok()?);
    (payload(id, bytes.len() - 8) == bytes).then_some(id)
}

/// A state machine that only records what was applied.
struct Recorder {
    node: u64,
    oracle: Shared,
}

impl StateMachine for Recorder {
    fn apply(&mut self, batch: Vec<Committed>) {
        let mut oracle = self.oracle.lock();
        for entry in batch {
            trace::record(format_args!("applies {} of term {}", entry.index, entry.term));
            oracle.check_applied(self.node, &entry);
        }
    }

    fn snapshot(&mut self) -> Capture {
        let applied = self
            .oracle
            .lock()
            .applied_logs
            .get(&self.node)
            .cloned()
            .unwrap_or_default();
        Capture::new(move || {
            let mut bytes = BytesMut::new();
            bytes.put_u64(applied.next);
            for (index, id) in applied.ids {
                bytes.put_u64(index);
                bytes.put_u64(id);
            }
            bytes.freeze()
        })
    }

    fn restore(&mut self, mut snapshot: Bytes, index: u64) -> Result<(), RestoreError> {
        // A snapshot is the next index, followed by pairs of an index and an id.
        if snapshot.len() % 16 != 8 {
            return Err(RestoreError(format!(
                "invalid snapshot length: {} bytes",
                snapshot.len()
            )));
        }

        let mut applied = AppliedLog {
            next: snapshot.get_u64(),
            ids: BTreeMap::new(),
        };
        while snapshot.has_remaining() {
            let entry_index = snapshot.get_u64();
            let id = snapshot.get_u64();
            applied.ids.insert(entry_index, id);
        }

        self.oracle.lock().check_restored(self.node, index, applied);
        Ok(())
    }
}

/// A node's process.
async fn node(machine: Machine, nodes: u64, seed: u64, oracle: Shared) -> Result<(), String> {
    let id = machine.id;
    let rng = &mut Rng::fork(seed, &format!("program of n{id} start {}", machine.boot));
    {
        let mut oracle = oracle.lock();
        oracle.applied_logs.insert(id, AppliedLog::default());
        oracle.status.remove(&id);
    }

    let mut config = Config::new(id, [7; 32], format!("{}:{PEER_PORT}", ip(id)), rng.next());
    draw_settings(seed, &mut config);
    let disk: Arc<dyn Disk> = Arc::new(machine.disk);
    let network: Arc<dyn Network> = Arc::new(machine.network);
    let recorder = Box::new(Recorder {
        node: id,
        oracle: Arc::clone(&oracle),
    });
    let replica = Replica::start(
        StartOptions::default(),
        config,
        disk,
        network,
        recorder,
        Arc::new(NoService),
    )
    .await
    .map_err(|e| e.to_string())?;

    let members: BTreeMap<u64, PeerAddr> = (1..=nodes)
        .map(|id| (id, PeerAddr(format!("{}:{PEER_PORT}", ip(id)))))
        .collect();
    tokio::spawn(publish_status(replica.clone(), id, Arc::clone(&oracle)));
    replica.initialize(members).await.map_err(|e| e.to_string())?;

    let mut fault = replica.fault();
    let working = work(replica.clone(), rng, &oracle);
    tokio::select! {
        () = working => Ok(()),
        found = fault.wait_for(Option::is_some) => Err(found.map_or_else(|e| e.to_string(), |fault| or_none(fault.as_ref()))),
    }
}

/// Draws the sizes and limits, which are the same for every node and every restart.
fn draw_settings(seed: u64, config: &mut Config) {
    let rng = &mut Rng::fork(seed, "config");
    config.log.segment_bytes = *rng.pick(&[16 << 10, 64 << 10, 1 << 20]);
    config.log.cache_bytes = *rng.pick(&[4 << 10, 1 << 20]);
    config.snapshots.every_entries = *rng.pick(&[20, 100, 1_000]);
    config.snapshots.keep_entries = *rng.pick(&[0, 10, 100]);
    config.snapshots.chunk_bytes = *rng.pick(&[1 << 10, 16 << 10, 256 << 10]);
}

/// Passes each change of a node's status to the oracle and the timeline.
async fn publish_status(replica: Replica, id: u64, oracle: Shared) {
    let mut status = replica.watch_status();
    let mut recorded = None;
    loop {
        let now = status.borrow_and_update().clone();
        let role = timeline::Role::of(id, now.leader);
        let term = now.term;
        if recorded != Some((role, term)) {
            recorded = Some((role, term));
            timeline::note(timeline::EventKind::Role { role, term });
        }
        oracle.lock().status.insert(id, now);

        if status.changed().await.is_err() {
            return;
        }
    }
}

/// While the node is leader, randomly proposes payloads, reads, takes snapshots and transfers leadership.
async fn work(replica: Replica, rng: &mut Rng, oracle: &Shared) {
    loop {
        tokio::time::sleep(Duration::from_millis(rng.within(1..=40))).await;
        let status = replica.status();
        if status.role != Role::Leader {
            continue;
        }

        match rng.below(100) {
            0 => {
                let _ = replica.transfer_leader(None).await;
            }
            1 => {
                let _ = replica.trigger_snapshot(Duration::from_secs(1)).await;
            }
            2..10 => read(&replica, status.id, oracle).await,
            _ => propose(replica.clone(), rng, Arc::clone(oracle)),
        }
    }
}

/// Checks that a read barrier is not behind any write that was acknowledged before it began.
async fn read(replica: &Replica, node: u64, oracle: &Shared) {
    // Look this up first, because a write that is acknowledged during the read may be ordered after it.
    let acked = oracle.lock().acked.last_key_value().map(|(index, _)| *index);
    let Ok(index) = replica.read_barrier().await else {
        return;
    };

    let mut oracle = oracle.lock();
    oracle.reads += 1;
    if let Some(acked) = acked
        && acked > index
    {
        let what = format!("n{node} read at index {index} after index {acked} was acknowledged");
        oracle.record_violation(Checker::Linearizable, what);
    }
}

/// Proposes a few new payloads in the background, and tells the oracle if they are acknowledged.
fn propose(replica: Replica, rng: &mut Rng, oracle: Shared) {
    let count = rng.within(1..=5);
    let longest = *rng.pick(&[10, 500, 5_000]);

    let first = oracle.lock().next_id;
    oracle.lock().next_id += count;
    let ids: Vec<u64> = (first..first + count).collect();
    let mut payloads = Vec::new();
    for id in &ids {
        payloads.push(payload(*id, rng.index(longest)));
    }

    tokio::spawn(async move {
        if let Ok(indexes) = replica.propose(payloads).await {
            trace::record(format_args!("acknowledged {indexes:?}"));
            let mut oracle = oracle.lock();
            if indexes.len() != ids.len() {
                let what = format!("{} payloads got {} indexes", ids.len(), indexes.len());
                oracle.record_violation(Checker::Integrity, what);
            }
            oracle.acked.extend(indexes.into_iter().zip(ids));
        }
    });
}

/// The leader according to the node with the newest term.
fn leader(oracle: &Oracle) -> Option<u64> {
    let newest = oracle
        .status
        .values()
        .max_by_key(|status| (status.term, status.role == Role::Leader))?;
    newest.leader
}

/// Returns the reason why the group has not recovered yet, if there is one. `excused` nodes have an
/// irreparably damaged disk and need not come back.
fn recovery_problem(
    oracle: &Oracle,
    nodes: u64,
    excused: &BTreeSet<u64>,
    acked_when_quiet: usize,
) -> Option<String> {
    let healthy = oracle.status.iter().filter(|(node, _)| !excused.contains(node));
    let reported_leaders: Vec<Option<u64>> = healthy.map(|(_, status)| status.leader).collect();
    let leaders: BTreeSet<Option<u64>> = reported_leaders.iter().copied().collect();
    let expected = nodes - excused.len() as u64;
    if reported_leaders.len() as u64 != expected || leaders.len() != 1 || leaders.contains(&None) {
        return Some(format!(
            "{} of {expected} healthy nodes are running, and they follow {}",
            reported_leaders.len(),
            list(
                leaders
                    .iter()
                    .map(|leader| leader.map_or("no leader".to_owned(), |id| format!("n{id}")))
            )
        ));
    }

    if oracle.acked.len() <= acked_when_quiet {
        return Some("nothing was acknowledged since the faults ended".into());
    }

    let acked = oracle.acked.last_key_value().map_or(0, |(index, _)| *index);
    let healthy = oracle
        .applied_logs
        .iter()
        .filter(|(node, _)| !excused.contains(node));
    let (node, slowest) = healthy
        .map(|(node, applied)| (node, applied.next))
        .min_by_key(|(_, next)| *next)?;
    (slowest + MAX_LAG < acked).then(|| format!("n{node} lags at index {slowest}; {acked} is acknowledged"))
}

/// Checks that every acknowledged payload is at its index on each node that has come that far, and that some
/// node has.
fn check_durability(oracle: &mut Oracle) {
    let mut lost = Vec::new();
    let reached = oracle
        .applied_logs
        .values()
        .map(|applied| applied.next)
        .max()
        .unwrap_or(0);
    if let Some((index, id)) = oracle.acked.range(reached..).next() {
        lost.push(format!(
            "no node has index {index}, where payload {id} was acknowledged"
        ));
    }

    for (node, applied) in &oracle.applied_logs {
        for (index, id) in oracle.acked.range(..applied.next) {
            if applied.ids.get(index) != Some(id) {
                lost.push(format!(
                    "n{node} has payload {} at index {index}, where payload {id} was acknowledged",
                    or_none(applied.ids.get(index))
                ));
            }
        }
    }

    for what in lost.into_iter().take(5) {
        oracle.record_violation(Checker::Durability, what);
    }
}

/// What the oracle has examined.
fn evidence(oracle: &Oracle, excused: &BTreeSet<u64>, is_complete: bool) -> Evidence {
    let mut evidence = Evidence::default();
    let acked = oracle.acked.len() as u64;
    let nodes = oracle.applied_logs.len() as u64;

    let found = format!(
        "acknowledged write(s) compared with {}",
        counted(nodes, "node(s)")
    );
    evidence.add(Checker::Durability, acked, found);
    evidence.add(
        Checker::Agreement,
        oracle.compared,
        "applied entr(ies) equal to the first copy",
    );
    evidence.add(Checker::Dense, oracle.applied, "entr(ies) applied in order");
    evidence.add(Checker::Integrity, oracle.applied, "entr(ies) intact");
    evidence.add(
        Checker::Linearizable,
        oracle.reads,
        "read(s) ordered after the writes",
    );
    evidence.add(Checker::Snapshot, oracle.restored, "snapshot(s) restored");
    evidence.add(
        Checker::Liveness,
        nodes.saturating_sub(excused.len() as u64),
        "node(s) recovered",
    );

    for node in excused {
        evidence.leave_out(*node, "a fault damages its disk", &[Checker::Liveness]);
    }
    if !is_complete {
        evidence.end_early(&[Checker::Liveness]);
    }
    evidence
}

/// Runs bare replicas under the faults that the seed draws, unless the case has no faults. With lying disks,
/// the only fault is that all machines lose power half-way through.
pub fn run(case: &RunSpec) -> std::io::Result<Report> {
    let &RunSpec {
        seed,
        nodes,
        duration_ms,
        lying_disks,
        rough,
        ..
    } = case;
    let oracle: Shared = Arc::default();
    let program: Program = {
        let oracle = Arc::clone(&oracle);
        Rc::new(move |machine| Box::pin(node(machine, nodes, seed, Arc::clone(&oracle)).err_into()))
    };
    let plan = if lying_disks {
        Plan::blackout(nodes, duration_ms / 2, duration_ms)
    } else if case.steps.is_empty() {
        case.plan()
    } else {
        Plan::draw(seed, nodes, duration_ms)
    };
    let excused = plan.damaged();

    let oracle_for_leader = Arc::clone(&oracle);
    let mut world = World::new(Setup {
        seed,
        nodes,
        node: program,
        clients: None,
        leader: Rc::new(move || leader(&oracle_for_leader.lock())),
        leader_of_change: Rc::new(|| None),
        new_key: Rc::new(|_| {}),
        plan,
        rough,
    })?;
    if lying_disks {
        for host in world.nodes() {
            host.disk().change(|faults| faults.lies = true);
        }
    }

    while world.now_ms() < world.quiet_from_ms() && oracle.lock().violations.is_empty() {
        world.step()?;
    }
    let problem = wait_for_recovery(&mut world, &oracle, nodes, &excused)?;

    let mut oracle = oracle.lock();
    // After a violation, the replicas were not given the time to recover.
    let is_complete = oracle.violations.is_empty();
    if is_complete && let Some(why) = problem {
        oracle.record_violation(
            Checker::Liveness,
            format!("{RECOVERY_DEADLINE_MS} ms after the last fault {why}"),
        );
    }
    check_durability(&mut oracle);

    world.miss_armed();
    let mut report = Report::new(seed, &world);
    report.add_evidence(evidence(&oracle, &excused, is_complete));
    report.violations = std::mem::take(&mut oracle.violations);
    report.count("acknowledged", oracle.acked.len() as u64);
    report.count("committed", oracle.log.len() as u64);
    report.count("reads", oracle.reads);
    Ok(report)
}

/// Advances the world until the group has recovered, a check fails or the deadline passes. Returns why it has
/// not recovered, if so.
fn wait_for_recovery(
    world: &mut World,
    oracle: &Shared,
    nodes: u64,
    excused: &BTreeSet<u64>,
) -> std::io::Result<Option<String>> {
    let acked_when_quiet = oracle.lock().acked.len();
    let mut problem = None;
    for _ in 0..RECOVERY_DEADLINE_MS {
        world.step()?;

        // The check is expensive, and a resolution of 100 ms is enough.
        if world.now_ms().is_multiple_of(100) {
            problem = recovery_problem(&oracle.lock(), nodes, excused, acked_when_quiet);
            if problem.is_none() || !oracle.lock().violations.is_empty() {
                break;
            }
        }
    }
    Ok(problem)
}
