//! `sim raft`: the log, the transport and openraft under faults, with a trivial state machine instead of the ledger.
//!
//! The leader proposes numbered payloads. An oracle checks that each index holds the same payload on every node, that no index is
//! skipped or repeated, that acknowledged payloads survive, and that a read barrier is never behind an acknowledged write. After the
//! faults the group must elect a leader, converge and accept writes again.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use checkers::Violation;
use checkers::evidence::Evidence;
use checkers::wording::{counted, list, or_none};
use parking_lot::Mutex;
use raft::{
    Capture, Committed, Config, Disk, Network, NoService, Payload, PeerAddr, Replica, RestoreError, Role,
    StateMachine, Status,
};

use crate::case::report::Report;
use crate::case::{Case, RunSpec};
use crate::env::host::{Machine, Program, ip};
use crate::env::world::{Setup, World};
use crate::faults::Plan;
use crate::faults::timeline;
use crate::support::rng::Rng;
use crate::support::trace;

/// The port replicas listen on.
const PORT: u16 = 4000;
/// Virtual time after the last fault within which the group must have a leader, converge and accept writes.
const RECOVERY_DEADLINE_MS: u64 = 15_000;

/// Everything that the nodes have applied and acknowledged.
#[derive(Default)]
struct Oracle {
    violations: Vec<Violation>,
    /// The term, leader and payload id (if any) of the entry at each index.
    log: BTreeMap<u64, (u64, u64, Option<u64>)>,
    /// Acknowledged payloads, by index.
    acked: BTreeMap<u64, u64>,
    applied_logs: BTreeMap<u64, AppliedLog>,
    status: BTreeMap<u64, Status>,
    next_id: u64,
    reads: u64,
    /// How many entries were applied, on all nodes together.
    applied: u64,
    /// How many of those another node had applied before.
    compared: u64,
    restored: u64,
}

/// What one node has applied: the next index, and the payload ids by index.
#[derive(Clone, Default)]
struct AppliedLog {
    next: u64,
    ids: BTreeMap<u64, u64>,
}

type Shared = Arc<Mutex<Oracle>>;

impl Oracle {
    fn record_violation(&mut self, checker: &'static str, what: String) {
        let (at_ms, _) = trace::current();
        trace::record(format_args!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    fn check_applied(&mut self, node: u64, entry: &Committed) {
        let Committed {
            index,
            term,
            leader,
            payload,
        } = entry;
        let id = match payload {
            Payload::App(bytes) => match read_payload(bytes) {
                Some(id) => Some(id),
                None => {
                    return self.record_violation(
                        "integrity",
                        format!("n{node} applied a corrupt payload at index {index}"),
                    );
                }
            },
            Payload::Blank | Payload::Membership(_) => None,
        };
        let applied = self.applied_logs.entry(node).or_default();
        if *index != applied.next {
            let next = applied.next;
            self.record_violation("dense", format!("n{node} applied index {index}; expected {next}"));
        }
        let applied = self.applied_logs.entry(node).or_default();
        applied.next = index + 1;
        applied.ids.extend(id.map(|id| (*index, id)));
        let actual = (*term, *leader, id);
        self.applied += 1;
        self.compared += u64::from(self.log.contains_key(index) && self.applied_logs.len() > 1);
        let known = *self.log.entry(*index).or_insert(actual);
        if known != actual {
            let describe =
                |(term, leader, id)| format!("payload {} (term {term}, leader n{leader})", or_none(id));
            self.record_violation(
                "agreement",
                format!(
                    "at index {index} n{node} applied {}, but another node {}",
                    describe(actual),
                    describe(known)
                ),
            );
        }
    }
}

/// A payload is its id followed by `len` bytes derived from the id, so that any corruption is detectable.
fn payload(id: u64, len: usize) -> Bytes {
    let mut bytes = BytesMut::zeroed(8 + len);
    bytes[..8].copy_from_slice(&id.to_be_bytes());
    Rng::new(id).fill(&mut bytes[8..]);
    bytes.freeze()
}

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
        let mut oracle = self.oracle.lock();
        let mut applied = AppliedLog::default();
        if snapshot.len() % 16 != 8 {
            return Err(RestoreError(format!(
                "invalid snapshot length: {} bytes",
                snapshot.len()
            )));
        }
        oracle.restored += 1;
        applied.next = snapshot.get_u64();
        while snapshot.has_remaining() {
            let index = snapshot.get_u64();
            applied.ids.insert(index, snapshot.get_u64());
        }
        if applied.next != index + 1 {
            let (node, next) = (self.node, applied.next);
            oracle.record_violation(
                "snapshot",
                format!("n{node} restored index {index} from a snapshot whose next index is {next}"),
            );
        }
        let mismatch = applied
            .ids
            .iter()
            .find(|(index, id)| oracle.log.get(*index).is_none_or(|known| known.2 != Some(**id)));
        if let Some((index, id)) = mismatch {
            let what = format!(
                "the snapshot of n{} has the wrong payload {id} at index {index}",
                self.node
            );
            oracle.record_violation("agreement", what);
        }
        oracle.applied_logs.insert(self.node, applied);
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
    let mut config = Config::new(id, [7; 32], format!("{}:{PORT}", ip(id)), rng.next());
    // These settings are the same for every node and every restart.
    let fixed = &mut Rng::fork(seed, "config");
    config.log.segment_bytes = *fixed.pick(&[16 << 10, 64 << 10, 1 << 20]);
    config.log.cache_bytes = *fixed.pick(&[4 << 10, 1 << 20]);
    config.snapshots.every_entries = *fixed.pick(&[20, 100, 1_000]);
    config.snapshots.keep_entries = *fixed.pick(&[0, 10, 100]);
    config.snapshots.chunk_bytes = *fixed.pick(&[1 << 10, 16 << 10, 256 << 10]);
    let disk: Arc<dyn Disk> = Arc::new(machine.disk);
    let network: Arc<dyn Network> = Arc::new(machine.network);
    let recorder = Box::new(Recorder {
        node: id,
        oracle: Arc::clone(&oracle),
    });
    let replica = Replica::start(config, disk, network, recorder, Arc::new(NoService))
        .await
        .map_err(|e| e.to_string())?;
    let members: BTreeMap<u64, PeerAddr> = (1..=nodes)
        .map(|id| (id, PeerAddr(format!("{}:{PORT}", ip(id)))))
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

async fn publish_status(replica: Replica, id: u64, oracle: Shared) {
    let mut status = replica.watch_status();
    let mut recorded = None;
    loop {
        let now = status.borrow_and_update().clone();
        let (role, term) = (timeline::Role::of(id, now.leader), now.term);
        if recorded.replace((role, term)) != Some((role, term)) {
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
            2..10 => {
                let acked = oracle.lock().acked.last_key_value().map(|(index, _)| *index);
                if let Ok(index) = replica.read_barrier().await {
                    let mut oracle = oracle.lock();
                    oracle.reads += 1;
                    if acked.is_some_and(|acked| acked > index) {
                        oracle.record_violation(
                            "linearizable",
                            format!(
                                "n{} read at index {index} after index {} was acknowledged",
                                status.id,
                                or_none(acked)
                            ),
                        );
                    }
                }
            }
            _ => {
                let replica = replica.clone();
                let oracle = Arc::clone(oracle);
                let count = rng.within(1..=5);
                let longest = *rng.pick(&[10, 500, 5_000]);
                let first = {
                    let mut oracle = oracle.lock();
                    oracle.next_id += count;
                    oracle.next_id - count
                };
                let ids: Vec<u64> = (first..first + count).collect();
                let payloads = ids.iter().map(|id| payload(*id, rng.index(longest))).collect();
                tokio::spawn(async move {
                    if let Ok(indexes) = replica.propose(payloads).await {
                        trace::record(format_args!("acknowledged {indexes:?}"));
                        let mut oracle = oracle.lock();
                        if indexes.len() != ids.len() {
                            oracle.record_violation(
                                "integrity",
                                format!("{} payloads got {} indexes", ids.len(), indexes.len()),
                            );
                        }
                        oracle.acked.extend(indexes.into_iter().zip(ids));
                    }
                });
            }
        }
    }
}

/// The leader according to the node with the newest term.
fn leader(oracle: &Oracle) -> Option<u64> {
    let newest = oracle
        .status
        .values()
        .max_by_key(|status| (status.term, status.role == Role::Leader))?;
    newest.leader
}

/// Returns the reason why the group has not recovered yet, if there is one. `excused` nodes have an irreparably damaged disk and need
/// not come back.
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
    (slowest + 200 < acked).then(|| format!("n{node} lags at index {slowest}; {acked} is acknowledged"))
}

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
        oracle.record_violation("durability", what);
    }
}

/// What the oracle has examined.
fn evidence(oracle: &Oracle, excused: &BTreeSet<u64>, is_complete: bool) -> Evidence {
    let mut evidence = Evidence::default();
    let (acked, nodes) = (oracle.acked.len() as u64, oracle.applied_logs.len() as u64);
    let found = format!(
        "acknowledged write(s) compared with {}",
        counted(nodes, "node(s)")
    );
    evidence.add("durability", acked, found);
    evidence.add(
        "agreement",
        oracle.compared,
        "applied entr(ies) equal to the first copy",
    );
    evidence.add("dense", oracle.applied, "entr(ies) applied in order");
    evidence.add("integrity", oracle.applied, "entr(ies) intact");
    evidence.add("linearizable", oracle.reads, "read(s) ordered after the writes");
    evidence.add("snapshot", oracle.restored, "snapshot(s) restored");
    evidence.add(
        "liveness",
        nodes.saturating_sub(excused.len() as u64),
        "node(s) recovered",
    );
    for node in excused {
        evidence.leave_out(*node, "a fault damages its disk", &["liveness"]);
    }
    if !is_complete {
        evidence.end_early(&["liveness"]);
    }
    evidence
}

/// Runs bare replicas under the faults that the seed draws, unless the case has no faults. With lying disks, the only fault is that
/// all machines lose power half-way through.
pub fn run(case: &Case) -> std::io::Result<Report> {
    run_spec(&case.into())
}

pub(crate) fn run_spec(case: &RunSpec) -> std::io::Result<Report> {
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
        Rc::new(move |machine| Box::pin(node(machine, nodes, seed, Arc::clone(&oracle))))
    };
    let plan = match case.steps.is_empty() {
        _ if lying_disks => Plan::blackout(nodes, duration_ms / 2, duration_ms),
        true => case.plan(),
        false => Plan::draw(seed, nodes, duration_ms),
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
        let disks = world.nodes().iter().map(|host| host.disk());
        disks.for_each(|disk| disk.change(|faults| faults.lies = true));
    }
    while world.now_ms() < world.quiet_from_ms() && oracle.lock().violations.is_empty() {
        world.step()?;
    }
    let acked_when_quiet = oracle.lock().acked.len();
    let mut why = None;
    for _ in 0..RECOVERY_DEADLINE_MS {
        world.step()?;
        // The check is expensive, and a resolution of 100 ms is enough.
        if world.now_ms().is_multiple_of(100) {
            why = recovery_problem(&oracle.lock(), nodes, &excused, acked_when_quiet);
            if why.is_none() || !oracle.lock().violations.is_empty() {
                break;
            }
        }
    }
    let mut oracle = oracle.lock();
    // After a violation, the replicas were not given the time to recover.
    let is_complete = oracle.violations.is_empty();
    if let Some(why) = why.filter(|_| is_complete) {
        oracle.record_violation(
            "liveness",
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
