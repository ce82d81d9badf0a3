//! Monitors a running cluster from outside: durable disk contents and each node's status. Checkers get all
//! their input from here or from the clients' [`History`].
//!
//! - During a run, the `look_at_…` methods pass each observation to the checkers that depend on the order of
//!   events.
//! - After it, [`Monitor::conclude`] runs the checkers that need the whole history, and those that need a
//!   replay of the committed log.
//! - Only the first few violations of each checker are kept, so the order in which the checks run decides
//!   which ones are reported.
//! - A node that some checkers ignore is named in the [`Evidence`], with the reason.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::clients::rights::{self, LogGrowth};
use super::clients::{answers, exactly_once, program_reads, programs};
use super::consensus::agreement::States;
use super::consensus::isolation::Isolation;
use super::consensus::progress::{self, Stability};
use super::consensus::raft::{Finding, Raft};
use super::consensus::recovery::{Recovery, View};
use super::consensus::replay::{self, Files, Snapshots};
use super::coverage;
use super::market;
use super::oracle::invariants;
use super::services;
use super::signatures::attestation::Attestations;
use super::signatures::{certificates, tokens};
use super::storage::archive;
use super::wal::{self, DiskView, Record, Tail};
use crate::Checker;
use crate::Violation;
use crate::evidence::Evidence;
use crate::examined;
use crate::history::services::Services;
use crate::history::{History, Outcome};
use crate::oracle::book::Book;
use crate::oracle::comparison::{Comparison, Payload};
use crate::oracle::digest::Hash;
use crate::oracle::subject::Subject;

/// The maximum number of violations kept per checker. One defect often causes thousands.
const MAX_VIOLATIONS_PER_CHECKER: usize = 5;

/// The checkers that need the nodes' final state.
const OF_FINAL_STATE: &[Checker] = &[
    Checker::Agreement,
    Checker::Answers,
    Checker::Archive,
    Checker::Certificates,
    Checker::Durability,
    Checker::Metrics,
    Checker::Recovery,
    Checker::Tokens,
];
/// The checkers that read the nodes' disks.
const OF_DISKS: &[Checker] = &[
    Checker::Attestation,
    Checker::ElectionSafety,
    Checker::LeaderCompleteness,
    Checker::LogMatching,
    Checker::Monotonic,
    Checker::OneHeader,
    Checker::Replay,
    Checker::StateMachineSafety,
    Checker::Upkeep,
];

/// How far a node's disk has been read.
#[derive(Default)]
struct Disk {
    tail: Tail,
    /// The disk's version at the last read.
    version: Option<u64>,
    /// The last covered index of each snapshot that has been read.
    snapshots: BTreeSet<u64>,
}

/// Collects observations of a cluster and passes them to all checkers.
#[derive(Default)]
pub struct Monitor {
    /// Whether the disks are read only after the run, so that the order of events is unknown.
    is_post_mortem: bool,
    /// Nodes that are not checked, because their disks are deliberately corrupted.
    excused: BTreeSet<u64>,
    /// Nodes whose ledgers have an injected computation error.
    faulty_ledgers: BTreeSet<u64>,
    /// Nodes that halted, and were right to.
    halted: BTreeSet<u64>,
    /// Whether too few voters are sound for a certificate.
    lacks_signers: bool,
    disks: BTreeMap<u64, Disk>,
    raft: Raft,
    attestations: Attestations,
    recovery: Recovery,
    services: Services,
    states: States,
    growth: LogGrowth,
    /// The periods in which a majority was running, unpaused and connected.
    pub stability: Stability,
    /// The periods in which all nodes of such a majority could also serve clients: none had lost its disk,
    /// had a faulty ledger, ran a newer build or was still starting.
    pub serving: Stability,
    /// The periods in which nodes could not hear from a majority.
    pub isolation: Isolation,
    snapshots: Snapshots,
    /// The membership in each snapshot, by node and index.
    memberships: BTreeMap<(u64, u64), replay::Membership>,
    files: Files,
    violations: Vec<Violation>,
    /// How often each [`coverage`] state was reached.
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
    /// The number of log entries that were replayed and compared with the oracle. `None` if the start of the
    /// log is unknown.
    pub replayed: Option<u64>,
}

impl Monitor {
    /// Creates a monitor. `excused` nodes have deliberately corrupted disks and are not checked. The
    /// `faulty_ledgers` nodes have an injected computation error: their states and snapshots are ignored, but
    /// their signatures are checked.
    pub fn new(excused: BTreeSet<u64>, faulty_ledgers: BTreeSet<u64>) -> Self {
        Monitor {
            faulty_ledgers,
            raft: Raft::new(excused.clone()),
            attestations: Attestations::new(excused.clone()),
            excused,
            ..Monitor::default()
        }
    }

    /// A monitor for a cluster that was not monitored while it ran, from the client history and the disks
    /// after all processes have exited. Checks that depend on the order of events are skipped. Checks that
    /// replay the log run only if no node has purged its start.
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

    /// Whether the log on a node's disk is newer than that on another's.
    pub fn has_newer_log(&self, node: u64, other: u64) -> bool {
        self.raft.has_newer_log(node, other)
    }

    /// Records the durable content of an archive file before it was deliberately corrupted. A snapshot may
    /// still refer to the file, because the node is expected to fetch it again.
    pub fn was_durable(&mut self, node: u64, name: &str, content: Bytes) {
        self.files.insert((node, name.to_owned()), content);
    }

    /// Exempts a node from the recovery check. It needs a corrupt file that no peer has, so it halts rather
    /// than serve wrong data.
    pub fn halted(&mut self, node: u64) {
        self.halted.insert(node);
    }

    /// Stops checking a node, because its disk is deliberately corrupted from now on.
    pub fn excuse(&mut self, node: u64) {
        self.excused.insert(node);
        self.raft.excuse(node);
        self.attestations.excuse(node);
    }

    /// Declares that a node's ledger has an injected computation error from now on; see [`Monitor::new`].
    pub fn distrust_ledger(&mut self, node: u64) {
        self.faulty_ledgers.insert(node);
    }

    /// Declares whether too few voters are sound for a certificate. While that is so, none is demanded, but
    /// each that exists is checked.
    pub fn set_lacks_signers(&mut self, lacks_signers: bool) {
        self.lacks_signers = lacks_signers;
        self.recovery.set_lacks_signers(lacks_signers);
    }

    /// Reads the durable contents of the disks, given as `(node, version, view)`. A disk whose version is
    /// unchanged is skipped.
    pub fn look_at_disks<'a>(
        &mut self,
        at_ms: u64,
        disks: impl IntoIterator<Item = (u64, u64, &'a dyn DiskView)>,
    ) {
        let mut changed = Vec::new();
        for (node, version, disk_view) in disks {
            let disk = self.disks.entry(node).or_default();
            if self.excused.contains(&node) || disk.version == Some(version) {
                continue;
            }
            disk.version = Some(version);
            changed.push((node, disk_view));
        }

        // Read the signing records first: each must be durable before its signature appears in any log.
        for (node, disk_view) in &changed {
            self.read_signing_record(at_ms, *node, *disk_view);
        }

        let committed = self.backed_to();
        for (node, disk_view) in changed {
            // Read the snapshots before the log, which may be purged only as far as a snapshot covers it.
            self.read_new_snapshots(node, disk_view);
            self.read_new_records(node, disk_view, committed);
        }
        self.collect(at_ms);
    }

    /// Reads which header a node has signed last.
    fn read_signing_record(&mut self, at_ms: u64, node: u64, disk_view: &dyn DiskView) {
        let Some((index, header)) = wal::signed(disk_view) else {
            return;
        };

        // A node that signed a block has applied it, but may crash before its status reports that.
        if !self.is_post_mortem {
            self.raft.applied(node, index);
        }
        self.attestations
            .on_disk(at_ms, node, (index, header), self.backed_to());
    }

    fn read_new_snapshots(&mut self, node: u64, disk_view: &dyn DiskView) {
        let known = self.disks.entry(node).or_default().snapshots.clone();
        for &index in wal::snapshots(disk_view).difference(&known) {
            // A snapshot counts only once its content is durable, not just its directory entry.
            let Some(snapshot) = wal::snapshot(disk_view, index) else {
                continue;
            };
            self.disks.entry(node).or_default().snapshots.insert(index);
            self.raft.snapshot(node, index);

            // The archive files that the snapshot refers to must already be durable, so capture them now.
            self.read_new_archive_files(node, disk_view);

            self.memberships.insert((node, index), snapshot.membership);
            if !self.faulty_ledgers.contains(&node) {
                store_snapshot(&mut self.snapshots, node, index, snapshot.body);
            }
        }
    }

    fn read_new_archive_files(&mut self, node: u64, disk_view: &dyn DiskView) {
        for name in disk_view.list("archive") {
            if name.ends_with(".draft") {
                continue;
            }
            if let Entry::Vacant(vacant) = self.files.entry((node, name)) {
                let (_, name) = vacant.key();
                let content = disk_view.read(&format!("archive/{name}"), 0, usize::MAX);
                vacant.insert(content.into());
            }
        }
    }

    /// Checks what was added to a node's write-ahead log. The cluster's log is committed up to `committed`.
    fn read_new_records(&mut self, node: u64, disk_view: &dyn DiskView, committed: Option<u64>) {
        let changes = self.disks.entry(node).or_default().tail.news(disk_view);
        for message in &changes.breaks {
            self.raft.broken(node, message);
        }

        for record in &changes.records {
            match record {
                Record::Entry(id, payload) => {
                    self.attestations.had(node, id.index);
                    if let Payload::App(bytes) = payload {
                        self.attestations.entry(bytes, committed);
                    }
                    self.evidence
                        .add(Checker::LogMatching, 1, "stored entr(ies) compared");
                }
                Record::Vote(_) | Record::Committed(_) => {
                    self.evidence.add(
                        Checker::Monotonic,
                        1,
                        "stored vote(s) and commit mark(s) in order",
                    );
                }
                _ => {}
            }
            self.raft.record(node, record);
        }
    }

    /// The highest committed index that a quorum of disks backs.
    fn backed_to(&self) -> Option<u64> {
        // After the run, it is unknown what was committed when a node signed, so no signature counts as too
        // early.
        if self.is_post_mortem {
            return Some(u64::MAX);
        }
        self.raft.backed_to()
    }

    /// Records a running node's applied index. Call it at every observation, because the node may crash
    /// before the next.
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

    /// Checks recovery after the faults have ended. Pass `None` while faults last, or while a node that must
    /// recover is not running.
    pub fn look_at_all(&mut self, at_ms: u64, nodes: Option<&BTreeMap<u64, View>>) {
        let required = nodes.map(|nodes| {
            let required = nodes.iter().filter(|(node, _)| self.must_recover(**node));
            required.map(|(node, view)| (*node, view.clone())).collect()
        });

        let findings = self.recovery.look(at_ms, required.as_ref());
        self.record_violations(at_ms, findings);
    }

    fn must_recover(&self, node: u64) -> bool {
        !self.excused.contains(&node) && !self.faulty_ledgers.contains(&node) && !self.halted.contains(&node)
    }

    /// Records the violations of a checker that runs outside the monitor.
    pub fn complain(&mut self, at_ms: u64, checker: Checker, what: impl IntoIterator<Item = String>) {
        self.record_violations(at_ms, what.into_iter().map(|what| (checker, what)));
    }

    /// Counts a state that was reached.
    pub fn count(&mut self, what: &'static str, times: u64) {
        *self.seen.entry(what).or_default() += times;
    }

    /// Records what a checker that runs outside the monitor has examined; see [`Evidence::add`].
    pub fn checked(&mut self, checker: Checker, count: u64, what: &'static str) {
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
        evidence.add(Checker::LogMatching, 0, "record(s)");
        evidence.add(Checker::Monotonic, 0, "record(s)");
        self.raft.add_evidence(&mut evidence);
        self.attestations.add_evidence(&mut evidence);
        evidence.add(
            Checker::Recovery,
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
            let checkers = [OF_FINAL_STATE, &[Checker::Replay]].concat();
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

    /// Like [`Monitor::conclude`], and also returns what was examined. `is_complete` tells whether the final
    /// checks finished.
    pub fn conclude_with_evidence<S: Subject>(
        mut self,
        at_ms: u64,
        history: &History,
        is_complete: bool,
    ) -> (Conclusion, Evidence) {
        self.check_progress(at_ms, history);
        self.check_isolation(at_ms, history);
        if !self.is_post_mortem {
            self.check_issued_tokens(history);
        }
        self.count_final_coverage(history);

        // Replay needs the log from its start. The caller is responsible for making that available.
        let log = self.raft.committed_log().filter(|log| !log.is_empty());
        if let Some(log) = &log {
            self.replay::<S>(at_ms, history, log);
        }

        for Violation { at_ms, checker, what } in crate::check(history) {
            self.record_violation(at_ms, checker, what);
        }
        examined::history(history, &mut self.evidence);

        let mut evidence = self.evidence();
        if is_complete {
            self.leave_out_former_members(history, &mut evidence);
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

    /// Checks that stable majorities acknowledged writes, in a run that ends at `end_ms`.
    fn check_progress(&mut self, end_ms: u64, history: &History) {
        self.stability.end(end_ms);
        self.serving.end(end_ms);

        self.record_timed(
            Checker::MajorityProgress,
            progress::check(history, &self.stability),
        );
        self.record_timed(
            Checker::MajorityProgress,
            progress::steady(history, &self.serving),
        );

        let acknowledged = progress::acknowledged(history, &self.stability);
        self.checked(
            Checker::MajorityProgress,
            acknowledged,
            "write(s) acknowledged by a stable majority",
        );
    }

    /// Checks that nodes without a majority answered no linearizable read, in a run that ends at `end_ms`.
    fn check_isolation(&mut self, end_ms: u64, history: &History) {
        self.isolation.end(end_ms);

        self.record_timed(Checker::Isolation, self.isolation.check(history));
        self.record_timed(
            Checker::Isolation,
            self.isolation.check_programs(&self.services.program_reads),
        );

        let refused = self.isolation.refused(history);
        self.count("a stale read refused", refused);
        self.checked(
            Checker::Isolation,
            refused,
            "read(s) refused by a node without a majority",
        );
    }

    /// Checks that each node issued tokens only for blocks that it had computed and signed by then.
    fn check_issued_tokens(&mut self, history: &History) {
        let too_early = self.attestations.tokens(history);
        let uncomputed = self.attestations.uncomputed(history);
        for (at_ms, (checker, what)) in too_early.into_iter().chain(uncomputed) {
            self.record_violation(at_ms, checker, what);
        }
    }

    /// Adds the coverage states that the Raft checker and the history have kept until the end.
    fn count_final_coverage(&mut self, history: &History) {
        for (state, times) in self.raft.seen().clone() {
            self.count(state, times);
        }

        let outcomes = history.operations.iter().map(|operation| &operation.outcome);
        let unanswered = outcomes.filter(|outcome| **outcome == Outcome::Unknown).count();
        self.count("a client gave up without an answer", unanswered as u64);
    }

    /// Notes the nodes that have a disk, but no final state.
    fn leave_out_former_members(&self, history: &History, evidence: &mut Evidence) {
        // A community's run reads no final state through the API.
        if history.shown.is_empty() {
            return;
        }

        for node in self.disks.keys() {
            if !history.shown.contains_key(node) {
                evidence.leave_out(*node, "it is not a member at the end", OF_FINAL_STATE);
            }
        }
    }

    /// Replays the committed log on a fresh ledger and on the oracle, and runs the checkers that compare
    /// something with the result.
    fn replay<S: Subject>(&mut self, at_ms: u64, history: &History, log: &BTreeMap<u64, Payload>) {
        let (comparison, snapshot_differences) = replay::check::<S>(log, &self.snapshots, &self.files);
        let book = &comparison.book;
        examined::replay(history, &comparison, &mut self.evidence);
        market::examined(&book.markets, &mut self.evidence);

        // What the nodes stored and returned.
        self.complain(at_ms, Checker::Replay, snapshot_differences);
        self.complain(
            at_ms,
            Checker::Replay,
            replay::memberships(log, &self.memberships),
        );
        self.complain(at_ms, Checker::Recovery, replay::half_changed(history, log));
        self.complain(at_ms, Checker::Replay, replay::shown(history, &comparison));
        self.check_archive::<S>(at_ms, book);
        self.complain(at_ms, Checker::Answers, answers::check(history, book));
        let of_proofs = certificates::check_proofs::<S>(history, book, !self.lacks_signers);
        self.complain(at_ms, Checker::Certificates, of_proofs);
        self.complain(at_ms, Checker::Tokens, tokens::check(history, book));
        self.complain(
            at_ms,
            Checker::Market,
            market::check::<S>(&book.markets, &self.services),
        );

        // What the ledger computed, and what the nodes signed.
        for difference in &comparison.differences {
            let what = format!("at entry {}, {}", difference.index, difference.what);
            self.record_violation(at_ms, difference.kind.checker(), what);
        }
        self.check_signatures(at_ms, history, book);
        self.record_violations(at_ms, self.states.check(&comparison.states));
        self.record_violations(at_ms, invariants::check(book));

        // What clients and programs were told during the run.
        for (at_ms, checker, what) in exactly_once::check(history, &comparison) {
            self.record_violation(at_ms, checker, what);
        }
        let last_index = log.keys().next_back().copied().unwrap_or_default();
        self.check_program_writes(history, &comparison, last_index);
        self.check_program_reads(history, book, last_index);
        self.check_services(history, log, book);
        self.check_rights(history, &comparison);

        for (state, times) in &comparison.seen {
            self.count(state, *times);
        }
    }

    fn check_archive<S: Subject>(&mut self, at_ms: u64, book: &Book) {
        let mut tables = BTreeMap::new();
        for ((node, name), content) in &self.files {
            if !self.faulty_ledgers.contains(node) {
                tables.insert(name.as_str(), content);
            }
        }

        self.evidence.add(
            Checker::Archive,
            tables.len() as u64,
            "file(s) compared with the log",
        );
        let violations = archive::tables(&tables, book, S::rows);
        self.complain(at_ms, Checker::Archive, violations);
    }

    /// Checks that the nodes signed the replayed headers, and that none of them stopped signing.
    fn check_signatures(&mut self, at_ms: u64, history: &History, book: &Book) {
        self.record_violations(at_ms, self.attestations.check(book));

        let newest_snapshot = |node| self.disks.get(&node)?.snapshots.last().copied();
        let idle = self.attestations.idle(history, newest_snapshot);
        self.record_violations(at_ms, idle);
    }

    fn check_program_writes<S>(&mut self, history: &History, comparison: &Comparison<S>, last_index: u64) {
        let writes = &self.services.program_writes;
        programs::examined(history, writes, last_index, &mut self.evidence);

        let violations = programs::check(history, writes, &comparison.first_answers, last_index);
        for (at_ms, checker, what) in violations {
            self.record_violation(at_ms, checker, what);
        }
    }

    fn check_program_reads(&mut self, history: &History, book: &Book, last_index: u64) {
        let mut reads = std::mem::take(&mut self.services.program_reads);
        reads.retain(|read| !self.faulty_ledgers.contains(&read.node));

        // If the run ended early, the monitor may not have seen the newest entries.
        let known_to = if history.shown.is_empty() {
            last_index
        } else {
            u64::MAX
        };
        let (compared, violations) = program_reads::check(&reads, &history.operations, book, known_to);

        self.checked(
            Checker::LinearizableReads,
            compared,
            "read(s) of programs compared with the log",
        );
        self.record_timed(Checker::LinearizableReads, violations);
    }

    fn check_services(&mut self, history: &History, log: &BTreeMap<u64, Payload>, book: &Book) {
        for (checker, unit, findings) in services::check(history, &self.services, log, book) {
            // Only the caller knows whether a service without responses was part of the run.
            if findings.compared > 0 {
                self.checked(checker, findings.compared, unit);
            }
            self.record_timed(checker, findings.violations);
        }
    }

    fn check_rights<S>(&mut self, history: &History, comparison: &Comparison<S>) {
        let verdict = rights::check(history, &self.growth, comparison);
        self.checked(
            Checker::Rights,
            verdict.seen.values().sum(),
            "request(s) compared with the grants",
        );

        self.record_timed(Checker::Rights, verdict.found);
        for (state, times) in verdict.seen {
            self.count(state, times);
        }
    }

    /// Ends an observation: notes how far the log has grown, and records what the checkers of Raft and of
    /// signatures have found.
    fn collect(&mut self, at_ms: u64) {
        let committed = self.committed_to().unwrap_or_default();
        let written = self.written_to().unwrap_or_default();
        self.growth.look(at_ms, committed, written);

        let findings = [self.raft.take_found(), self.attestations.take_found()];
        self.record_violations(at_ms, findings.into_iter().flatten());
    }

    /// Records one checker's violations, each of which has its own time.
    fn record_timed(&mut self, checker: Checker, violations: Vec<(u64, String)>) {
        for (at_ms, what) in violations {
            self.record_violation(at_ms, checker, what);
        }
    }

    fn record_violations(&mut self, at_ms: u64, findings: impl IntoIterator<Item = Finding>) {
        for (checker, what) in findings {
            self.record_violation(at_ms, checker, what);
        }
    }

    fn record_violation(&mut self, at_ms: u64, checker: Checker, what: String) {
        let known = self
            .violations
            .iter()
            .filter(|violation| violation.checker == checker);
        if known.count() < MAX_VIOLATIONS_PER_CHECKER {
            self.violations.push(Violation { at_ms, checker, what });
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
