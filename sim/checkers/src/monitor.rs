//! Monitors a running cluster from outside: durable disk contents and each node's status. Checkers get all their input from here or from
//! the clients' [`History`].

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::clients::rights::{self, LogGrowth};
use super::clients::{answers, exactly_once};
use super::consensus::isolation::Isolation;
use super::consensus::progress::{self, Stability};
use super::consensus::raft::{Finding, Raft};
use super::consensus::recovery::{Recovery, View};
use super::consensus::replay::{self, Files, Snapshots};
use super::consensus::states::States;
use super::coverage;
use super::oracle::invariants;
use super::signatures::attestation::Attestations;
use super::signatures::{certificates, tokens};
use super::storage::archive;
use super::wal::{self, DiskView, Record, Tail};
use crate::Violation;
use crate::history::{History, Outcome};
use crate::oracle::comparison::Payload;
use crate::oracle::digest::Hash;
use crate::oracle::subject::Subject;

/// Complaints of one checker that are kept: a broken promise is often broken a thousand times.
const KEPT: usize = 5;

#[derive(Default)]
struct Disk {
    tail: Tail,
    version: Option<u64>,
    snapshots: BTreeSet<u64>,
}

/// A cluster as seen from outside.
#[derive(Default)]
pub struct Monitor {
    /// It looks at what is left, and can't tell any more what came before what.
    afterwards: bool,
    excused: BTreeSet<u64>,
    /// Nodes whose ledgers compute wrongly.
    wrong: BTreeSet<u64>,
    /// Nodes that can't go on, as they should not.
    halted: BTreeSet<u64>,
    disks: BTreeMap<u64, Disk>,
    raft: Raft,
    attestations: Attestations,
    recovery: Recovery,
    states: States,
    growth: LogGrowth,
    /// When a majority was awake and connected.
    pub stability: Stability,
    /// When one was whose nodes all serve as well: none lost its disk, computes wrongly, is of a newer build or only just begins.
    pub serving: Stability,
    /// When nodes could not hear from one.
    pub isolation: Isolation,
    snapshots: Snapshots,
    /// Who votes by each node's snapshots.
    memberships: BTreeMap<(u64, u64), replay::Membership>,
    files: Files,
    violations: Vec<Violation>,
    seen: BTreeMap<&'static str, u64>,
}

/// What a running node shows of itself at some moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeStatus {
    /// The term in which it takes itself for the leader.
    pub leads: Option<u64>,
    /// How far it has applied the log.
    pub applied: Option<u64>,
    /// The running digest of its ledger there.
    pub state: Option<Hash>,
    /// Which of its lives this is: a process that starts has applied nothing yet.
    pub life: u64,
}

/// What is known of a run once it is over.
pub struct Conclusion {
    /// What was found broken, in the order noticed.
    pub violations: Vec<Violation>,
    /// States that were reached, and how often.
    pub reached: BTreeMap<&'static str, u64>,
    /// How many entries of the log were replayed beside the oracle; none, if its beginning is not known.
    pub replayed: Option<u64>,
}

impl Monitor {
    /// Nothing seen yet. Of the excused nodes, whose disks are damaged on purpose, nothing is asked. Of those whose ledgers
    /// compute wrongly on purpose neither states nor snapshots are looked at; all the more what they sign.
    pub fn new(excused: BTreeSet<u64>, wrong: BTreeSet<u64>) -> Self {
        Monitor {
            wrong,
            raft: Raft::new(excused.clone()),
            attestations: Attestations::new(excused.clone()),
            excused,
            ..Monitor::default()
        }
    }

    /// A cluster that nobody watched while it ran: its disks when all processes are gone, and what clients saw of it. What
    /// depends on the order of events can't be judged then; the rest can, and all that follows from the log if no node
    /// has purged its beginning.
    pub fn post_mortem<'a, S: Subject>(
        at_ms: u64,
        disks: impl IntoIterator<Item = (u64, &'a dyn DiskView)>,
        history: &History,
    ) -> Conclusion {
        let mut watch = Monitor {
            afterwards: true,
            raft: Raft::post_mortem(),
            ..Monitor::default()
        };
        watch.look_at_disks(
            at_ms,
            disks.into_iter().map(|(node, disk_view)| (node, 0, disk_view)),
        );
        for (node, shown) in &history.shown {
            let status = NodeStatus {
                applied: shown.status["applied"].as_u64(),
                ..NodeStatus::default()
            };
            watch.look_at_node(at_ms, *node, &status);
        }
        watch.raft.end();
        watch.collect(at_ms);
        watch.conclude::<S>(at_ms, history)
    }

    /// The disks say that they synced, and did not.
    pub fn distrust_disks(&mut self) {
        self.attestations.distrust_disks();
    }

    /// A node signs falsely on purpose; nothing else is wrong with it.
    pub fn distrust_signer(&mut self, node: u64) {
        self.attestations.distrust_signer(node);
    }

    /// Whether anything was found broken so far.
    pub fn is_broken(&self) -> bool {
        !self.violations.is_empty()
    }

    /// What was found broken so far, in the order noticed.
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// How far the log is committed, as far as anyone has shown.
    pub fn committed_to(&self) -> Option<u64> {
        self.raft.committed_to()
    }

    /// How far any disk has the log.
    pub fn written_to(&self) -> Option<u64> {
        self.raft.written_to()
    }

    /// What was durable in a node's archive, under this name, before it was damaged on purpose. A snapshot may refer to it all the
    /// same: the node is to fetch it again.
    pub fn was_durable(&mut self, node: u64, name: &str, content: Bytes) {
        self.files.insert((node, name.to_owned()), content);
    }

    /// A node needs what is damaged and what no one else has: it halts, rather than serve it, and is not asked to get well.
    pub fn halted(&mut self, node: u64) {
        self.halted.insert(node);
    }

    /// What is durable on the disks now; the version tells whether one may have changed since the last look.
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
        // What nodes say they have signed comes first: it must be there before the signature is anywhere else.
        for (node, disk_view) in &changed {
            if let Some(signed) = wal::signed(*disk_view) {
                // Who signs a block has applied it, and may be gone before he shows that.
                if !self.afterwards {
                    self.raft.applied(*node, signed.0);
                }
                self.attestations.on_disk(at_ms, *node, signed, self.backed_to());
            }
        }
        let committed = self.backed_to();
        for (node, disk_view) in changed {
            let disk = self.disks.entry(node).or_default();
            for index in wal::snapshots(disk_view).difference(&disk.snapshots.clone()) {
                // A name alone covers nothing: what it names must be durable too.
                let Some(snapshot) = wal::snapshot(disk_view, *index) else {
                    continue;
                };
                disk.snapshots.insert(*index);
                self.raft.snapshot(node, *index);
                // What it refers to is durable already: it must be here now.
                let finished = |name: &String| !name.ends_with(".draft");
                for name in disk_view.list("archive").into_iter().filter(finished) {
                    let file = self.files.entry((node, name));
                    if let Entry::Vacant(vacant) = file {
                        let content = disk_view.read(&format!("archive/{}", vacant.key().1), 0, usize::MAX);
                        vacant.insert(content.into());
                    }
                }
                self.memberships.insert((node, *index), snapshot.membership);
                if !self.wrong.contains(&node) {
                    keep(&mut self.snapshots, node, *index, snapshot.body);
                }
            }
            let news = disk.tail.news(disk_view);
            news.breaks.iter().for_each(|what| self.raft.broken(node, what));
            for record in &news.records {
                if let Record::Entry(id, _) = record {
                    self.attestations.had(node, id.index);
                }
                if let Record::Entry(_, Payload::App(bytes)) = record {
                    self.attestations.entry(bytes, committed);
                }
                self.raft.record(node, record);
            }
        }
        self.collect(at_ms);
    }

    /// How far the log is committed, by what is on the disks.
    fn backed_to(&self) -> Option<u64> {
        match self.afterwards {
            true => Some(u64::MAX),
            false => self.raft.backed_to(),
        }
    }

    /// How far a running node has applied the log: asked at every look, since it may be gone before the next.
    pub fn has_applied(&mut self, node: u64, applied: u64) {
        let covered = self.disks.get(&node).and_then(|disk| disk.snapshots.last());
        self.attestations.applied(node, covered.copied(), applied);
    }

    /// What a running node shows of itself.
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
            if !self.wrong.contains(&node) {
                let found = self.states.look(node, status.life, applied, status.state);
                self.note(at_ms, found);
            }
        }
        self.collect(at_ms);
    }

    /// All nodes, once faults have ended; `None` while they last, or while one of those that count doesn't run.
    pub fn look_at_all(&mut self, at_ms: u64, nodes: Option<&BTreeMap<u64, View>>) {
        let counting = nodes.map(|nodes| {
            let unwell = [&self.excused, &self.wrong, &self.halted];
            let counts = |(node, _): &(&u64, &View)| !unwell.iter().any(|of| of.contains(node));
            let counting = nodes.iter().filter(counts);
            counting.map(|(node, view)| (*node, view.clone())).collect()
        });
        let found = self.recovery.look(at_ms, counting.as_ref());
        self.note(at_ms, found);
    }

    /// Notes what a checker that is asked elsewhere has found.
    pub fn complain(&mut self, at_ms: u64, checker: &'static str, what: impl IntoIterator<Item = String>) {
        self.note(at_ms, what.into_iter().map(|what| (checker, what)));
    }

    /// Counts a state that was reached.
    pub fn count(&mut self, what: &'static str, times: u64) {
        *self.seen.entry(what).or_default() += times;
    }

    /// The run is over: everything that follows from the whole of the log.
    pub fn conclude<S: Subject>(mut self, at_ms: u64, history: &History) -> Conclusion {
        self.stability.end(at_ms);
        self.serving.end(at_ms);
        let stuck = progress::check(history, &self.stability).into_iter();
        for (at_ms, what) in stuck.chain(progress::steady(history, &self.serving)) {
            self.complain(at_ms, "majority progress", Some(what));
        }
        self.isolation.end(at_ms);
        for (at_ms, what) in self.isolation.check(history) {
            self.complain(at_ms, "isolation", Some(what));
        }
        self.count("a stale read refused", self.isolation.refused(history));
        if !self.afterwards {
            let early = self.attestations.tokens(history);
            for (at_ms, found) in early.into_iter().chain(self.attestations.uncomputed(history)) {
                self.note(at_ms, [found]);
            }
        }
        for (state, times) in self.raft.seen().clone() {
            self.count(state, times);
        }
        let outcomes = history.operations.iter().map(|operation| &operation.outcome);
        let unanswered = outcomes.filter(|outcome| **outcome == Outcome::Unknown).count();
        self.count("a client gave up without an answer", unanswered as u64);
        // Without the log's beginning there is nothing to replay; that is for whoever runs this to arrange.
        let log = self.raft.committed_log().filter(|log| !log.is_empty());
        if let Some(log) = &log {
            self.replay::<S>(at_ms, history, log);
        }
        for Violation { at_ms, checker, what } in crate::check(history) {
            self.complain(at_ms, checker, Some(what));
        }
        Conclusion {
            reached: coverage::of(&self.seen),
            violations: self.violations,
            replayed: log.map(|log| log.len() as u64),
        }
    }

    fn replay<S: Subject>(&mut self, at_ms: u64, history: &History, log: &BTreeMap<u64, Payload>) {
        let (comparison, differences) = replay::check::<S>(log, &self.snapshots, &self.files);
        let book = &comparison.book;
        let right = self
            .files
            .iter()
            .filter(|((node, _), _)| !self.wrong.contains(node));
        let tables = right
            .map(|((_, name), content)| (name.as_str(), content))
            .collect();
        for (checker, found) in [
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
        ] {
            self.note(at_ms, found.into_iter().map(|what| (checker, what)));
        }
        let parted = comparison.differences.iter();
        self.note(
            at_ms,
            parted.map(|d| (d.kind.checker(), format!("at {}: {}", d.index, d.what))),
        );
        let covered = |node| self.disks.get(&node)?.snapshots.last().copied();
        let signed = [
            self.attestations.check(book),
            self.attestations.idle(history, covered),
        ];
        self.note(at_ms, signed.into_iter().flatten());
        let shown = self.states.check(&comparison.states).into_iter();
        self.note(at_ms, shown.chain(invariants::check(book)));
        for (at_ms, checker, what) in exactly_once::check(history, &comparison) {
            self.note(at_ms, [(checker, what)]);
        }
        let rights = rights::check(history, &self.growth, &comparison);
        for (at_ms, what) in rights.found {
            self.note(at_ms, [("rights", what)]);
        }
        for (state, times) in comparison.seen.iter().chain(&rights.seen) {
            self.count(state, *times);
        }
    }

    fn collect(&mut self, at_ms: u64) {
        let [committed, written] = [self.committed_to(), self.written_to()].map(Option::unwrap_or_default);
        self.growth.look(at_ms, committed, written);
        let found = [self.raft.take_found(), self.attestations.take_found()];
        self.note(at_ms, found.into_iter().flatten());
    }

    fn note(&mut self, at_ms: u64, found: impl IntoIterator<Item = Finding>) {
        for (checker, what) in found {
            let known = self
                .violations
                .iter()
                .filter(|violation| violation.checker == checker);
            if known.count() < KEPT {
                self.violations.push(Violation { at_ms, checker, what });
            }
        }
    }
}

/// Keeps a snapshot, once for all nodes that have the same.
fn keep(snapshots: &mut Snapshots, node: u64, index: u64, body: Bytes) {
    let of = snapshots.entry(index).or_default();
    let same = of.iter().find(|(_, known)| *known == body);
    let same = same.map(|(_, known)| known.clone());
    of.push((node, same.unwrap_or(body)));
}
