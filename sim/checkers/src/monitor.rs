//! Monitors a running cluster from outside: durable disk contents and each node's status. Checkers get all their input from here or from
//! the clients' [`History`].

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::clients::rights::{self, LogGrowth};
use super::clients::{answers, exactly_once, program_reads, programs};
use super::consensus::isolation::Isolation;
use super::consensus::progress::{self, Stability};
use super::consensus::raft::{Finding, Raft};
use super::consensus::recovery::{Recovery, View};
use super::consensus::replay::{self, Files, Snapshots};
use super::consensus::states::States;
use super::coverage;
use super::market;
use super::oracle::invariants;
use super::services;
use super::signatures::attestation::Attestations;
use super::signatures::{certificates, tokens};
use super::storage::archive;
use super::wal::{self, DiskView, Record, Tail};
use crate::Violation;
use crate::evidence::Evidence;
use crate::examined;
use crate::history::services::Services;
use crate::history::{History, Outcome};
use crate::oracle::comparison::Payload;
use crate::oracle::digest::Hash;
use crate::oracle::subject::Subject;

/// The maximum number of violations kept per checker. One defect often causes thousands.
const MAX_VIOLATIONS_PER_CHECKER: usize = 5;

/// The checkers that need the nodes' final state.
const OF_FINAL_STATE: &[&str] = &[
    "agreement",
    "answers",
    "archive",
    "certificates",
    "durability",
    "metrics",
    "recovery",
    "tokens",
];
/// The checkers that read the nodes' disks.
const OF_DISKS: &[&str] = &[
    "attestation",
    "election safety",
    "leader completeness",
    "log matching",
    "monotonic",
    "one header",
    "replay",
    "state machine safety",
    "upkeep",
];

#[derive(Default)]
struct Disk {
    tail: Tail,
    version: Option<u64>,
    snapshots: BTreeSet<u64>,
}

/// Collects observations of a cluster and passes them to all checkers.
#[derive(Default)]
pub struct Monitor {
    /// Whether the disks are read only after the run, so that the order of events is unknown.
    is_post_mortem: bool,
    excused: BTreeSet<u64>,
    /// Nodes whose ledgers have an injected computation error.
    faulty_ledgers: BTreeSet<u64>,
    /// Nodes that halted, and were right to.
    halted: BTreeSet<u64>,
    disks: BTreeMap<u64, Disk>,
    raft: Raft,
    attestations: Attestations,
    recovery: Recovery,
    services: Services,
    states: States,
    growth: LogGrowth,
    /// The periods in which a majority was running, unpaused and connected.
    pub stability: Stability,
    /// The periods in which all nodes of such a majority could also serve clients: none had lost its disk, had a faulty ledger, ran a
    /// newer build or was still starting.
    pub serving: Stability,
    /// The periods in which nodes could not hear from a majority.
    pub isolation: Isolation,
    snapshots: Snapshots,
    /// The membership in each snapshot, by node and index.
    memberships: BTreeMap<(u64, u64), replay::Membership>,
    files: Files,
    violations: Vec<Violation>,
    seen: BTreeMap<&'static str, u64>,
    evidence: Evidence,
}

/// The status that a running node reports at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeStatus {
    /// The term in which the node considers itself leader, if it does.
    pub leads: Option<u64>,
    /// The node's applied index.
    pub applied: Option<u64>,
    /// The running digest of its ledger at that index.
    pub state: Option<Hash>,
    /// The incarnation of the node's process. The applied index starts over with each one.
    pub life: u64,
}

/// The result of checking a finished run.
pub struct Conclusion {
    /// The violations, in order of detection.
    pub violations: Vec<Violation>,
    /// States that were reached, and how often.
    pub reached: BTreeMap<&'static str, u64>,
    /// The number of log entries that were replayed and compared with the oracle. `None` if the start of the log is unknown.
    pub replayed: Option<u64>,
}

impl Monitor {
    /// Creates a monitor. `excused` nodes have deliberately corrupted disks and are not checked. The `faulty_ledgers` nodes have an
    /// injected computation error: their states and snapshots are ignored, but their signatures are checked.
    pub fn new(excused: BTreeSet<u64>, faulty_ledgers: BTreeSet<u64>) -> Self {
        Monitor {
            faulty_ledgers,
            raft: Raft::new(excused.clone()),
            attestations: Attestations::new(excused.clone()),
            excused,
            ..Monitor::default()
        }
    }

    /// Checks a cluster that was not monitored while it ran, from the client history and the disks after all processes have exited.
    /// Checks that depend on the order of events are skipped. Checks that replay the log run only if no node has purged its start.
    pub fn post_mortem<'a, S: Subject>(
        at_ms: u64,
        disks: impl IntoIterator<Item = (u64, &'a dyn DiskView)>,
        history: &History,
    ) -> Conclusion {
        Monitor::of_stopped_cluster(at_ms, disks, history).conclude::<S>(at_ms, history)
    }

    /// The first half of [`Monitor::post_mortem`], for a caller that concludes the run itself.
    #[doc(hidden)]
    pub fn of_stopped_cluster<'a>(
        at_ms: u64,
        disks: impl IntoIterator<Item = (u64, &'a dyn DiskView)>,
        history: &History,
    ) -> Monitor {
        let mut monitor = Monitor {
            is_post_mortem: true,
            raft: Raft::post_mortem(),
            ..Monitor::default()
        };
        monitor.look_at_disks(
            at_ms,
            disks.into_iter().map(|(node, disk_view)| (node, 0, disk_view)),
        );
        for (node, shown) in &history.shown {
            let status = NodeStatus {
                applied: shown.status["applied"].as_u64(),
                ..NodeStatus::default()
            };
            monitor.look_at_node(at_ms, *node, &status);
        }
        monitor.raft.end();
        monitor.collect(at_ms);
        monitor
    }

    /// Declares that the disks acknowledge syncs without making the data durable.
    pub fn distrust_disks(&mut self) {
        self.attestations.distrust_disks();
    }

    /// Declares that a node deliberately signs wrong headers, and is otherwise correct.
    pub fn distrust_signer(&mut self, node: u64) {
        self.attestations.distrust_signer(node);
    }

    /// Whether any violation has been detected so far.
    pub fn is_broken(&self) -> bool {
        !self.violations.is_empty()
    }

    /// The violations so far, in order of detection.
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// The highest index that any node has reported as committed.
    pub fn committed_to(&self) -> Option<u64> {
        self.raft.committed_to()
    }

    /// The highest log index on any disk.
    pub fn written_to(&self) -> Option<u64> {
        self.raft.written_to()
    }

    /// Records the durable content of an archive file before it was deliberately corrupted. A snapshot may still refer to the file,
    /// because the node is expected to fetch it again.
    pub fn was_durable(&mut self, node: u64, name: &str, content: Bytes) {
        self.files.insert((node, name.to_owned()), content);
    }

    /// Exempts a node from the recovery check. It needs a corrupt file that no peer has, so it halts rather than serve wrong data.
    pub fn halted(&mut self, node: u64) {
        self.halted.insert(node);
    }

    /// Stops checking a node, because its disk is deliberately corrupted from now on.
    pub fn excuse(&mut self, node: u64) {
        self.excused.insert(node);
        self.raft.excuse(node);
        self.attestations.excuse(node);
    }

    /// Reads the durable contents of the disks, given as `(node, version, view)`. A disk whose version is unchanged is skipped.
    pub fn look_at_disks<'a>(
        &mut self,
        at_ms: u64,
        disks: impl IntoIterator<Item = (u64, u64, &'a dyn DiskView)>,
    ) {
        let mut changed = Vec::new();
        for (node, version, disk_view) in disks {
            let disk = self.disks.entry(node).or_default();
            if !self.excused.contains(&node) && disk.version.replace(version) != Some(version) {
                changed.push((node, disk_view));
            }
        }
        // Read the signing records first: each must be durable before its signature appears in any log.
        for (node, disk_view) in &changed {
            if let Some(signed) = wal::signed(*disk_view) {
                // A node that signed a block has applied it, but may crash before its status reports that.
                if !self.is_post_mortem {
                    self.raft.applied(*node, signed.0);
                }
                self.attestations.on_disk(at_ms, *node, signed, self.backed_to());
            }
        }
        let committed = self.backed_to();
        for (node, disk_view) in changed {
            let disk = self.disks.entry(node).or_default();
            for index in wal::snapshots(disk_view).difference(&disk.snapshots.clone()) {
                // A snapshot counts only once its content is durable, not just its directory entry.
                let Some(snapshot) = wal::snapshot(disk_view, *index) else {
                    continue;
                };
                disk.snapshots.insert(*index);
                self.raft.snapshot(node, *index);
                // The archive files that the snapshot refers to must already be durable, so capture them now.
                let finished = |name: &String| !name.ends_with(".draft");
                for name in disk_view.list("archive").into_iter().filter(finished) {
                    let file = self.files.entry((node, name));
                    if let Entry::Vacant(vacant) = file {
                        let content = disk_view.read(&format!("archive/{}", vacant.key().1), 0, usize::MAX);
                        vacant.insert(content.into());
                    }
                }
                self.memberships.insert((node, *index), snapshot.membership);
                if !self.faulty_ledgers.contains(&node) {
                    store_snapshot(&mut self.snapshots, node, *index, snapshot.body);
                }
            }
            let changes = disk.tail.news(disk_view);
            changes
                .breaks
                .iter()
                .for_each(|what| self.raft.broken(node, what));
            for record in &changes.records {
                if let Record::Entry(id, _) = record {
                    self.attestations.had(node, id.index);
                }
                if let Record::Entry(_, Payload::App(bytes)) = record {
                    self.attestations.entry(bytes, committed);
                }
                match record {
                    Record::Entry(..) => self.evidence.add("log matching", 1, "stored entr(ies) compared"),
                    Record::Vote(_) | Record::Committed(_) => {
                        self.evidence
                            .add("monotonic", 1, "stored vote(s) and commit mark(s) in order");
                    }
                    _ => {}
                }
                self.raft.record(node, record);
            }
        }
        self.collect(at_ms);
    }

    /// The highest committed index that a quorum of disks backs.
    fn backed_to(&self) -> Option<u64> {
        match self.is_post_mortem {
            true => Some(u64::MAX),
            false => self.raft.backed_to(),
        }
    }

    /// Records a running node's applied index. Call it at every observation, because the node may crash before the next.
    pub fn has_applied(&mut self, node: u64, applied: u64) {
        let covered = self.disks.get(&node).and_then(|disk| disk.snapshots.last());
        self.attestations.applied(node, covered.copied(), applied);
    }

    /// Checks the status that a running node reports.
    pub fn look_at_node(&mut self, at_ms: u64, node: u64, status: &NodeStatus) {
        if self.excused.contains(&node) {
            return;
        }
        if let Some(term) = status.leads {
            self.raft.leads(node, term);
        }
        if let Some(applied) = status.applied {
            if self.raft.committed_to().is_none_or(|known| known < applied) {
                self.raft.applied(node, applied);
            }
            if !self.faulty_ledgers.contains(&node) {
                let findings = self.states.look(node, status.life, applied, status.state);
                self.record_violations(at_ms, findings);
            }
        }
        self.collect(at_ms);
    }

    /// Checks recovery after the faults have ended. Pass `None` while faults last, or while a node that must recover is not running.
    pub fn look_at_all(&mut self, at_ms: u64, nodes: Option<&BTreeMap<u64, View>>) {
        let required = nodes.map(|nodes| {
            let exempt = [&self.excused, &self.faulty_ledgers, &self.halted];
            let is_required = |(node, _): &(&u64, &View)| !exempt.iter().any(|group| group.contains(node));
            let required = nodes.iter().filter(is_required);
            required.map(|(node, view)| (*node, view.clone())).collect()
        });
        let findings = self.recovery.look(at_ms, required.as_ref());
        self.record_violations(at_ms, findings);
    }

    /// Records the violations of a checker that runs outside the monitor.
    pub fn complain(&mut self, at_ms: u64, checker: &'static str, what: impl IntoIterator<Item = String>) {
        self.record_violations(at_ms, what.into_iter().map(|what| (checker, what)));
    }

    /// Counts a state that was reached.
    pub fn count(&mut self, what: &'static str, times: u64) {
        *self.seen.entry(what).or_default() += times;
    }

    /// The states reached so far, without those that only [`Monitor::conclude`] finds.
    pub fn reached(&self) -> BTreeMap<&'static str, u64> {
        let mut reached = coverage::of(&self.seen);
        reached.extend(coverage::of(self.raft.seen()));
        reached
    }

    /// Records what a checker that runs outside the monitor has examined; see [`Evidence::add`].
    pub fn checked(&mut self, checker: &'static str, count: u64, what: &'static str) {
        self.evidence.add(checker, count, what);
    }

    /// Adds what the services' clients and the programs recorded. It is checked when the run is concluded.
    pub fn set_services(&mut self, services: Services) {
        self.services = services;
    }

    /// What the checkers have examined so far, and the nodes that they ignore.
    pub fn evidence(&self) -> Evidence {
        let mut evidence = self.evidence.clone();
        // These take part even if no record ever becomes durable.
        evidence.add("log matching", 0, "record(s)");
        evidence.add("monotonic", 0, "record(s)");
        self.raft.add_evidence(&mut evidence);
        self.attestations.add_evidence(&mut evidence);
        evidence.add(
            "recovery",
            self.recovery.completed(),
            "recover(ies) within the deadlines",
        );
        for node in &self.excused {
            evidence.leave_out(
                *node,
                "a fault damages its disk",
                &[OF_FINAL_STATE, OF_DISKS].concat(),
            );
        }
        for node in &self.faulty_ledgers {
            let checkers = [OF_FINAL_STATE, &["replay"]].concat();
            evidence.leave_out(*node, "its ledger is made to compute wrongly", &checkers);
        }
        for node in &self.halted {
            evidence.leave_out(
                *node,
                "it halted, because no node has a file that it needs",
                OF_FINAL_STATE,
            );
        }
        evidence
    }

    /// Ends the run, and runs the checkers that need the whole log or history.
    pub fn conclude<S: Subject>(self, at_ms: u64, history: &History) -> Conclusion {
        self.conclude_with_evidence::<S>(at_ms, history, true).0
    }

    /// Like [`Monitor::conclude`], and also returns what was examined. `is_complete` tells whether the final checks finished.
    pub fn conclude_with_evidence<S: Subject>(
        mut self,
        at_ms: u64,
        history: &History,
        is_complete: bool,
    ) -> (Conclusion, Evidence) {
        self.stability.end(at_ms);
        self.serving.end(at_ms);
        let stuck = progress::check(history, &self.stability).into_iter();
        for (at_ms, what) in stuck.chain(progress::steady(history, &self.serving)) {
            self.complain(at_ms, "majority progress", Some(what));
        }
        self.isolation.end(at_ms);
        let of_programs = self.isolation.check_programs(&self.services.program_reads);
        for (at_ms, what) in self.isolation.check(history).into_iter().chain(of_programs) {
            self.complain(at_ms, "isolation", Some(what));
        }
        let refused = self.isolation.refused(history);
        self.count("a stale read refused", refused);
        self.checked(
            "isolation",
            refused,
            "read(s) refused by a node without a majority",
        );
        let acknowledged = progress::acknowledged(history, &self.stability);
        self.checked(
            "majority progress",
            acknowledged,
            "write(s) acknowledged by a stable majority",
        );
        if !self.is_post_mortem {
            let early = self.attestations.tokens(history);
            for (at_ms, finding) in early.into_iter().chain(self.attestations.uncomputed(history)) {
                self.record_violations(at_ms, [finding]);
            }
        }
        for (state, times) in self.raft.seen().clone() {
            self.count(state, times);
        }
        let outcomes = history.operations.iter().map(|operation| &operation.outcome);
        let unanswered = outcomes.filter(|outcome| **outcome == Outcome::Unknown).count();
        self.count("a client gave up without an answer", unanswered as u64);
        // Replay needs the log from its start. The caller is responsible for making that available.
        let log = self.raft.committed_log().filter(|log| !log.is_empty());
        if let Some(log) = &log {
            self.replay::<S>(at_ms, history, log);
        }
        for Violation { at_ms, checker, what } in crate::check(history) {
            self.complain(at_ms, checker, Some(what));
        }
        examined::history(history, &mut self.evidence);
        let mut evidence = self.evidence();
        if is_complete {
            // A community's run reads no final state through the API.
            let has_left = |node: &&u64| !history.shown.is_empty() && !history.shown.contains_key(node);
            for node in self.disks.keys().filter(has_left) {
                evidence.leave_out(*node, "it is not a member at the end", OF_FINAL_STATE);
            }
        } else {
            evidence.end_early(OF_FINAL_STATE);
        }
        if log.is_none() {
            examined::no_replay(&mut evidence);
        }
        let conclusion = Conclusion {
            reached: coverage::of(&self.seen),
            violations: self.violations,
            replayed: log.map(|log| log.len() as u64),
        };
        (conclusion, evidence)
    }

    fn replay<S: Subject>(&mut self, at_ms: u64, history: &History, log: &BTreeMap<u64, Payload>) {
        let (comparison, differences) = replay::check::<S>(log, &self.snapshots, &self.files);
        let book = &comparison.book;
        let trusted_files = self
            .files
            .iter()
            .filter(|((node, _), _)| !self.faulty_ledgers.contains(node));
        let tables: BTreeMap<_, _> = trusted_files
            .map(|((_, name), content)| (name.as_str(), content))
            .collect();
        examined::replay(history, &comparison, &mut self.evidence);
        market::examined(&comparison.book.markets, &mut self.evidence);
        self.evidence
            .add("archive", tables.len() as u64, "file(s) compared with the log");
        for (checker, findings) in [
            ("replay", differences),
            ("replay", replay::memberships(log, &self.memberships)),
            (
                "recovery",
                replay::half_changed(history, log).into_iter().collect(),
            ),
            ("replay", replay::shown(history, &comparison)),
            ("archive", archive::tables(&tables, book, S::rows)),
            ("answers", answers::check(history, book)),
            ("certificates", certificates::check::<S>(history, book)),
            ("tokens", tokens::check(history, book)),
            (
                market::CHECKER,
                market::check::<S>(&comparison.book.markets, &self.services),
            ),
        ] {
            self.record_violations(at_ms, findings.into_iter().map(|what| (checker, what)));
        }
        let oracle_differences = comparison.differences.iter();
        self.record_violations(
            at_ms,
            oracle_differences.map(|d| (d.kind.checker(), format!("at entry {}, {}", d.index, d.what))),
        );
        let covered = |node| self.disks.get(&node)?.snapshots.last().copied();
        let signed = [
            self.attestations.check(book),
            self.attestations.idle(history, covered),
        ];
        self.record_violations(at_ms, signed.into_iter().flatten());
        let state_findings = self.states.check(&comparison.states).into_iter();
        self.record_violations(at_ms, state_findings.chain(invariants::check(book)));
        for (at_ms, checker, what) in exactly_once::check(history, &comparison) {
            self.record_violations(at_ms, [(checker, what)]);
        }
        let last_index = log.keys().next_back().copied().unwrap_or_default();
        programs::examined(
            history,
            &self.services.program_writes,
            last_index,
            &mut self.evidence,
        );
        for (at_ms, checker, what) in programs::check(
            history,
            &self.services.program_writes,
            &comparison.first_answers,
            last_index,
        ) {
            self.record_violations(at_ms, [(checker, what)]);
        }
        let mut reads = std::mem::take(&mut self.services.program_reads);
        reads.retain(|read| !self.faulty_ledgers.contains(&read.node));
        // If the run ended early, the monitor may not have seen the newest entries.
        let known_to = if history.shown.is_empty() {
            last_index
        } else {
            u64::MAX
        };
        let (compared, defects) = program_reads::check(&reads, &history.operations, book, known_to);
        self.checked(
            "linearizable reads",
            compared,
            "read(s) of programs compared with the log",
        );
        for (at_ms, what) in defects {
            self.record_violations(at_ms, [("linearizable reads", what)]);
        }
        for (checker, unit, findings) in services::check(history, &self.services, log, book) {
            // Only the caller knows whether a service without responses was part of the run.
            if findings.compared > 0 {
                self.checked(checker, findings.compared, unit);
            }
            for (at_ms, what) in findings.violations {
                self.record_violations(at_ms, [(checker, what)]);
            }
        }
        let rights = rights::check(history, &self.growth, &comparison);
        self.checked(
            "rights",
            rights.seen.values().sum(),
            "request(s) compared with the grants",
        );
        for (at_ms, what) in rights.found {
            self.record_violations(at_ms, [("rights", what)]);
        }
        for (state, times) in comparison.seen.iter().chain(&rights.seen) {
            self.count(state, *times);
        }
    }

    fn collect(&mut self, at_ms: u64) {
        let [committed, written] = [self.committed_to(), self.written_to()].map(Option::unwrap_or_default);
        self.growth.look(at_ms, committed, written);
        let findings = [self.raft.take_found(), self.attestations.take_found()];
        self.record_violations(at_ms, findings.into_iter().flatten());
    }

    fn record_violations(&mut self, at_ms: u64, findings: impl IntoIterator<Item = Finding>) {
        for (checker, what) in findings {
            let known = self
                .violations
                .iter()
                .filter(|violation| violation.checker == checker);
            if known.count() < MAX_VIOLATIONS_PER_CHECKER {
                self.violations.push(Violation { at_ms, checker, what });
            }
        }
    }
}

/// Stores a snapshot. Nodes with identical snapshots share one buffer.
fn store_snapshot(snapshots: &mut Snapshots, node: u64, index: u64, body: Bytes) {
    let group = snapshots.entry(index).or_default();
    let identical = group.iter().find(|(_, known)| *known == body);
    let identical = identical.map(|(_, known)| known.clone());
    group.push((node, identical.unwrap_or(body)));
}
