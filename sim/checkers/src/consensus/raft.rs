//! Raft's safety properties: at most one history is committed, an entry is synced on a majority before it is
//! applied anywhere, no leader lacks a committed entry, and durable state never goes backwards.
//!
//! The inputs, in order of occurrence, are the records that become durable on each disk, each node's applied
//! index, and leadership claims. The checker doesn't take a node's word for what is committed. When a node
//! applies an index, it looks which entry the disks have there, and whether they are a quorum. All later
//! records must respect that entry.

use std::collections::{BTreeMap, BTreeSet};

use crate::Checker;
use crate::evidence::Evidence;
use crate::oracle::comparison::Payload;
use crate::wal::{Leader, LogId, Record, Vote};
use crate::wording::{self, or_none};

/// A violation: the checker's name and a message.
pub type Finding = (Checker, String);

fn describe((Leader { term, node }, is_elected): Vote) -> String {
    let kind = if is_elected { "leader" } else { "candidate" };
    format!("vote for the {kind} n{node} in term {term}")
}

/// The Raft state on one disk.
#[derive(Clone, Debug, Default)]
struct Disk {
    vote: Option<Vote>,
    /// The commit mark: the last entry that the node has stored as committed.
    committed: Option<LogId>,
    /// The last index that a snapshot covers.
    covered: Option<u64>,
    entries: BTreeMap<u64, LogId>,
}

impl Disk {
    fn last_entry(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, id)| *id)
    }

    fn last_index(&self) -> Option<u64> {
        self.last_entry().map(|id| id.index)
    }

    /// Whether the disk has the entry, either in its log or covered by a snapshot.
    fn holds(&self, id: LogId) -> bool {
        self.covered.is_some_and(|covered| id.index <= covered) || self.entries.get(&id.index) == Some(&id)
    }
}

/// A log entry that was seen on some disk.
#[derive(Clone, Debug)]
struct KnownEntry {
    payload: Payload,
    /// The entry that precedes it, once a disk has had both in its log.
    before: Option<LogId>,
    /// The latest membership entry at or before this entry, in the log that contains it.
    membership: Option<LogId>,
}

/// Tracks the Raft state of all disks, and checks the replicated log that they form.
#[derive(Clone, Debug, Default)]
pub struct Raft {
    /// Whether the disks are read only after the run, so that the order of events across disks is unknown.
    is_post_mortem: bool,
    excused: BTreeSet<u64>,
    disks: BTreeMap<u64, Disk>,
    /// Every entry that ever was on a disk.
    known: BTreeMap<LogId, KnownEntry>,
    /// The membership entries of all logs, committed or not.
    memberships: BTreeMap<LogId, Vec<BTreeSet<u64>>>,
    /// The leaders whose claims have been checked.
    leaders: BTreeSet<Leader>,
    /// The committed entry at each index.
    committed: BTreeMap<u64, LogId>,
    /// The first index that a node applied before the entry was on a quorum of disks.
    first_unbacked: Option<u64>,
    /// How many appended entries were from a newer leader than the last committed entry.
    new_leader_entries: u64,
    findings: Vec<Finding>,
    seen: BTreeMap<&'static str, u64>,
}

impl Raft {
    /// Creates the checker. The disks of `excused` nodes are deliberately corrupted: they are not read, and
    /// count towards every quorum.
    pub fn new(excused: BTreeSet<u64>) -> Self {
        Raft {
            excused,
            ..Raft::default()
        }
    }

    /// Creates a checker for disks that are read one by one after the run. The committed log is derived from
    /// their commit marks; see [`Raft::end`].
    pub fn post_mortem() -> Self {
        Raft {
            is_post_mortem: true,
            ..Raft::default()
        }
    }

    /// Forgets a node's disk, which counts towards every quorum from now on.
    pub(crate) fn excuse(&mut self, node: u64) {
        self.excused.insert(node);
        self.disks.remove(&node);
    }

    /// Returns the violations detected since the last call.
    pub fn take_found(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.findings)
    }

    /// How often each coverage state was reached.
    pub fn seen(&self) -> &BTreeMap<&'static str, u64> {
        &self.seen
    }

    /// Adds what has been examined so far.
    pub(crate) fn add_evidence(&self, evidence: &mut Evidence) {
        let leaders = self.leaders.len() as u64;
        let committed = self.committed.len() as u64;
        evidence.add(
            Checker::ElectionSafety,
            leaders,
            "leader(s) with a quorum's votes",
        );
        evidence.add(
            Checker::StateMachineSafety,
            committed,
            "committed entr(ies) on a quorum of disks",
        );
        evidence.add(
            Checker::LeaderCompleteness,
            self.new_leader_entries,
            "entr(ies) of a new leader",
        );
    }

    /// The highest index that any node has reported as committed.
    pub fn committed_to(&self) -> Option<u64> {
        self.committed.last_key_value().map(|(index, _)| *index)
    }

    /// The highest index that is really committed. It stops before the first entry that a node applied
    /// without a quorum of disks.
    pub fn backed_to(&self) -> Option<u64> {
        match self.first_unbacked {
            Some(first) => first.checked_sub(1),
            None => self.committed_to(),
        }
    }

    /// The highest log index on any disk.
    pub fn written_to(&self) -> Option<u64> {
        let written_to = |disk: &Disk| disk.last_index().max(disk.covered);
        self.disks.values().filter_map(written_to).max()
    }

    /// Whether the log on a node's disk is newer than that on another's, so that it wouldn't vote for the
    /// other.
    pub(crate) fn has_newer_log(&self, node: u64, other: u64) -> bool {
        let end_of_log = |node: u64| {
            let disk = self.disks.get(&node)?;
            let covered = disk.covered.and_then(|index| self.committed.get(&index).copied());
            // Each founder writes entry 0 under its own id, but with the same content.
            disk.last_entry().max(covered).filter(|id| id.index > 0)
        };
        end_of_log(node) > end_of_log(other)
    }

    /// The committed log, if all of it is known.
    pub fn committed_log(&self) -> Option<BTreeMap<u64, Payload>> {
        let mut log = BTreeMap::new();
        for (expected_index, (index, id)) in (0..).zip(&self.committed) {
            if *index != expected_index {
                return None;
            }
            log.insert(*index, self.known.get(id)?.payload.clone());
        }
        Some(log)
    }

    /// A record became durable on a node's disk.
    pub fn record(&mut self, node: u64, record: &Record) {
        match record {
            Record::Checkpoint {
                vote,
                purged,
                committed,
            } => {
                // Earlier segments may be deleted from now on, so the checkpoint must repeat the vote.
                let voted = self.disks.get(&node).and_then(|disk| disk.vote);
                if let (Some(before), None) = (voted, vote) {
                    let message = format!("n{node} started a log segment without its {}", describe(before));
                    self.findings.push((Checker::Monotonic, message));
                }

                if let Some(vote) = vote {
                    self.vote(node, *vote);
                }
                // The mark comes before the purge, which removes entries that the mark commits.
                if let Some(mark) = committed {
                    self.mark(node, *mark);
                }
                if let Some(upto) = purged {
                    self.purge(node, *upto);
                }
                // This comes after the purge, which may be the only sign that the disk had the marked entry.
                if let Some(mark) = committed {
                    self.check_mark_is_covered(node, *mark);
                }
            }
            Record::Vote(vote) => self.vote(node, *vote),
            Record::Committed(mark) => {
                self.mark(node, *mark);
                self.check_mark_is_covered(node, *mark);
            }
            Record::Purge(upto) => self.purge(node, *upto),
            Record::Entry(id, payload) => self.append(node, *id, payload),
            Record::Truncate(last) => self.truncate(node, *last),
        }
    }

    /// A snapshot that covers the log up to `index` became durable on a node's disk.
    pub fn snapshot(&mut self, node: u64, index: u64) {
        let disk = self.disks.entry(node).or_default();
        let is_ahead_of_log = disk.last_index().is_none_or(|last| last < index);
        disk.covered = disk.covered.max(Some(index));

        // In a post-mortem, snapshots are read before the log, so an installed one can't be distinguished
        // from a local one.
        if self.is_post_mortem {
            return;
        }
        if is_ahead_of_log {
            self.count("a snapshot installed");
        } else {
            self.count("a snapshot taken");
        }
    }

    /// Reports a discontinuity in a node's write-ahead log.
    pub fn broken(&mut self, node: u64, message: &str) {
        self.findings
            .push((Checker::FailStop, format!("the log of n{node}: {message}")));
    }

    /// A node reports that it has applied the log up to `index`. Each of these entries must be on a quorum of
    /// disks, and counts as committed from now on.
    pub fn applied(&mut self, node: u64, index: u64) {
        let first = self.committed_to().map_or(0, |committed| committed + 1);
        for i in first..=index {
            let entry = self.likeliest_entry(node, i);
            let stored_on = entry.map(|id| self.holders(id)).unwrap_or_default();
            if !self.is_backed(i, entry, &stored_on) {
                let message = format!(
                    "n{node} has applied entry {i}, but no quorum has synced it: it is on the disks of {}",
                    wording::nodes(&stored_on)
                );
                self.findings.push((Checker::Durability, message));
                self.first_unbacked.get_or_insert(i);
            }

            let Some(id) = entry else {
                return;
            };
            self.committed.insert(i, id);

            // The first membership entry is written before there is a leader.
            if i > 0 && self.removes_its_leader(id) {
                self.count("a leader removed while it led");
            }
        }
    }

    /// The entry that `node` has most likely applied at `index`. A node reports only the index, and the disks
    /// may differ there.
    ///
    /// The entry that a quorum of voters has is preferred: as many non-voters may hold an entry of a deposed
    /// leader. If excused disks make that ambiguous, as when each founder has written its own first entry,
    /// the entry on more disks is, and then the node's own.
    fn likeliest_entry(&self, node: u64, index: u64) -> Option<LogId> {
        let stored = self.disks.values().filter_map(|disk| disk.entries.get(&index));
        let candidates: BTreeSet<LogId> = stored.copied().collect();

        candidates.into_iter().max_by_key(|id| {
            let stored_on = self.holders(*id);
            let is_backed = self.is_backed(index, Some(*id), &stored_on);
            let is_own = stored_on.contains(&node);
            (is_backed, stored_on.len(), is_own)
        })
    }

    /// The nodes whose disks have an entry.
    fn holders(&self, id: LogId) -> BTreeSet<u64> {
        let holding = self.disks.iter().filter(|(_, disk)| disk.holds(id));
        holding.map(|(node, _)| *node).collect()
    }

    /// Whether this is a membership entry in which the leader that created it is no voter.
    fn removes_its_leader(&self, id: LogId) -> bool {
        let Some(configs) = self.memberships.get(&id) else {
            return false;
        };
        !configs.iter().any(|config| config.contains(&id.leader.node))
    }

    /// A node claims to be the leader of a term. A quorum must have durably voted for it, or for a later
    /// leader.
    pub fn leads(&mut self, node: u64, term: u64) {
        let leader = Leader { term, node };
        if !self.leaders.insert(leader) {
            return;
        }
        self.count("a leader elected");

        let voters: BTreeSet<u64> = self
            .disks
            .iter()
            .filter(|(_, disk)| disk.vote.is_some_and(|(voted, _)| voted >= leader))
            .map(|(voter, _)| *voter)
            .collect();

        // A candidate counts its votes by the membership at the end of its own log.
        let last = self.disks.get(&node).and_then(Disk::last_entry);
        let last_index = last.map_or(0, |id| id.index);
        if !self.is_quorum(last_index, last, &voters) {
            let message = format!(
                "n{node} leads term {term}, but no quorum has stored a vote for it: the votes are on the disks of {}",
                wording::nodes(&voters)
            );
            self.findings.push((Checker::ElectionSafety, message));
        }
    }

    /// Finishes a post-mortem, after all disks have been read: every entry that any disk marks as committed
    /// must be on a quorum.
    pub fn end(&mut self) {
        for (index, id) in &self.committed {
            let stored_on = self.holders(*id);
            if !self.is_quorum(*index, Some(*id), &stored_on) {
                let message = format!(
                    "{id} is committed, but in the end no quorum has it: it is on the disks of {}",
                    wording::nodes(&stored_on)
                );
                self.findings.push((Checker::Durability, message));
            }
        }
    }

    fn count(&mut self, state: &'static str) {
        *self.seen.entry(state).or_default() += 1;
    }

    /// Whether `nodes` are a quorum of the membership in force at `index` in the log that contains `entry`,
    /// or of a later membership.
    fn is_quorum(&self, index: u64, entry: Option<LogId>, nodes: &BTreeSet<u64>) -> bool {
        // A quorum is undefined before the first membership entry.
        let Some((_, in_force)) = self.in_force(index, entry) else {
            return true;
        };
        if self.is_majority(in_force, nodes) {
            return true;
        }

        let mut later = self.memberships.iter().filter(|(id, _)| id.index > index);
        later.any(|(_, configs)| self.is_majority(configs, nodes))
    }

    /// Whether the disks of `nodes` suffice to commit an entry.
    ///
    /// Once a joint configuration is committed, its leader uses the new configuration as soon as that is in
    /// its in-memory log, before it is on any disk. No node without the entry can be elected then, because a
    /// candidate that is still in the joint configuration needs a majority of both voter sets.
    fn is_backed(&self, index: u64, entry: Option<LogId>, nodes: &BTreeSet<u64>) -> bool {
        if self.is_quorum(index, entry, nodes) {
            return true;
        }

        let Some((membership, configs)) = self.in_force(index, entry) else {
            return false;
        };
        let Some(new_voters) = configs.last() else {
            return false;
        };
        let is_committed = self.committed.get(&membership.index) == Some(membership);
        is_committed && self.is_majority(std::slice::from_ref(new_voters), nodes)
    }

    /// Whether `nodes`, together with the excused nodes, are more than half of each voter set.
    fn is_majority(&self, configs: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
        let counts = |node: &&u64| nodes.contains(node) || self.excused.contains(node);
        configs
            .iter()
            .all(|config| 2 * config.iter().filter(counts).count() > config.len())
    }

    /// The membership in force at `index`, in the log that contains `entry`.
    fn in_force(&self, index: u64, entry: Option<LogId>) -> Option<(&LogId, &Vec<BTreeSet<u64>>)> {
        match entry.and_then(|id| self.known.get(&id)?.membership) {
            Some(membership) => self.memberships.get_key_value(&membership),
            // The preceding entries are unknown, because they were in a snapshot.
            None => self
                .memberships
                .iter()
                .filter(|(id, _)| id.index <= index)
                .max_by_key(|(id, _)| (id.index, id.leader)),
        }
    }

    fn vote(&mut self, node: u64, vote: Vote) {
        let disk = self.disks.entry(node).or_default();
        if let Some(before) = disk.vote.filter(|before| *before > vote) {
            self.findings.push((
                Checker::Monotonic,
                format!(
                    "n{node} replaced its {} with the earlier {}",
                    describe(before),
                    describe(vote)
                ),
            ));
        }
        disk.vote = Some(vote);
    }

    /// A node stored a commit mark. It must not go back, nor contradict what is known to be committed.
    fn mark(&mut self, node: u64, mark: LogId) {
        let disk = self.disks.entry(node).or_default();
        if let Some(before) = disk.committed.filter(|before| before.index > mark.index) {
            self.findings.push((
                Checker::Monotonic,
                format!("the commit mark of n{node} went from {before} back to {mark}"),
            ));
        }

        let first = disk.committed.map_or(0, |before| before.index + 1);
        disk.committed = Some(mark);

        // The mark also commits all earlier entries on the same disk.
        let entries = disk.entries.range(first.min(mark.index)..mark.index);
        let claimed: Vec<LogId> = entries.map(|(_, id)| *id).chain([mark]).collect();
        for id in claimed {
            match self.committed.get(&id.index) {
                Some(known) if *known != id => {
                    let message = format!("n{node} marks {id} as committed, but {known} is committed");
                    self.findings.push((Checker::StateMachineSafety, message));
                }
                None if self.is_post_mortem && self.known.contains_key(&id) => {
                    self.committed.insert(id.index, id);
                }
                _ => {}
            }
        }
    }

    /// Checks that a disk already has the entries that it marks as committed. A crash could otherwise leave a
    /// mark without its entries.
    fn check_mark_is_covered(&mut self, node: u64, mark: LogId) {
        let disk = self.disks.entry(node).or_default();
        let last = disk.last_index();
        if last.max(disk.covered) < Some(mark.index) {
            let message = format!(
                "n{node} marks {mark} as committed, but the last entry on its disk is {}",
                or_none(last)
            );
            self.findings.push((Checker::StateMachineSafety, message));
        }
    }

    /// A node deleted the start of its log. A snapshot on its disk must cover those entries.
    fn purge(&mut self, node: u64, upto: LogId) {
        let disk = self.disks.entry(node).or_default();
        let removes_entries = disk
            .entries
            .first_key_value()
            .is_some_and(|(first, _)| *first <= upto.index);
        if removes_entries && disk.covered.is_none_or(|covered| covered < upto.index) {
            let message =
                format!("n{node} purged its log up to {upto}, but no snapshot on its disk covers that");
            self.findings.push((Checker::Durability, message));
        }
        if removes_entries {
            *self.seen.entry("a log purged").or_default() += 1;
        }

        disk.covered = disk.covered.max(Some(upto.index));
        disk.entries = disk.entries.split_off(&(upto.index + 1));
    }

    fn append(&mut self, node: u64, id: LogId, payload: &Payload) {
        let disk = self.disks.entry(node).or_default();
        let before = disk.last_entry();
        disk.entries.insert(id.index, id);

        if let Some(before) = before {
            self.check_follows(node, id, before);
        }
        self.check_matches_other_copies(node, id, payload, before);
        self.check_leader_completeness(node, id);
    }

    /// Checks that a log has no gap, and that its leaders never get older.
    fn check_follows(&mut self, node: u64, id: LogId, before: LogId) {
        if before.index + 1 != id.index {
            let message = format!("on the disk of n{node}, {id} follows {before}");
            self.findings.push((Checker::LogMatching, message));
        } else if before.leader > id.leader {
            let message = format!("on the disk of n{node}, {id} follows the newer {before}");
            self.findings.push((Checker::LogMatching, message));
        }
    }

    /// Remembers an entry, and checks log matching: entries with the same id have the same payload and the
    /// same predecessor. By induction, two logs that share an entry are then equal up to it.
    fn check_matches_other_copies(&mut self, node: u64, id: LogId, payload: &Payload, before: Option<LogId>) {
        let membership = match payload {
            Payload::Membership(configs) => {
                self.memberships.insert(id, configs.clone());
                Some(id)
            }
            _ => before.and_then(|before| self.known.get(&before)?.membership),
        };

        let Some(known) = self.known.get_mut(&id) else {
            let entry = KnownEntry {
                payload: payload.clone(),
                before,
                membership,
            };
            self.known.insert(id, entry);
            return;
        };

        if known.payload != *payload {
            let message = format!("n{node} has a different command for {id} than was seen before");
            self.findings.push((Checker::LogMatching, message));
        } else if let Some(actual) = before
            && let Some(expected) = known.before
            && actual != expected
        {
            let message = format!("the entry before {id} is {expected}, but on n{node} it is {actual}");
            self.findings.push((Checker::LogMatching, message));
        } else {
            // The first copy may have followed a snapshot, which doesn't show these two.
            known.before = known.before.or(before);
            known.membership = known.membership.or(membership);
        }
    }

    /// Checks leader completeness: a node that appends an entry of a newer leader must have everything
    /// committed under older leaders.
    fn check_leader_completeness(&mut self, node: u64, id: LogId) {
        let Some((index, committed)) = self.committed.last_key_value().map(|(index, id)| (*index, *id))
        else {
            return;
        };
        if committed.leader >= id.leader {
            return;
        }
        self.new_leader_entries += 1;

        let replaces_committed = id.index <= index;
        let has_committed = self.disks.get(&node).is_some_and(|disk| disk.holds(committed));
        if replaces_committed || !has_committed {
            let message = format!("n{node} appends {id}, but lacks the earlier committed {committed}");
            self.findings.push((Checker::LeaderCompleteness, message));
        }
    }

    /// A node deleted the entries after `last`, or all of them.
    fn truncate(&mut self, node: u64, last: Option<LogId>) {
        let disk = self.disks.entry(node).or_default();
        let removed = disk.entries.split_off(&last.map_or(0, |last| last.index + 1));
        let mark = disk.committed;
        let new_last = disk.last_entry();

        if let Some(id) = removed.values().find(|id| self.had_to_keep(**id, mark)) {
            let message = format!("n{node} drops {id}, which is committed");
            self.findings.push((Checker::StateMachineSafety, message));
        }

        if removed.values().any(|id| self.is_command(id)) {
            self.count("a leader changed with a batch in flight");
        }

        if let Some(last) = last
            && new_last.is_some_and(|new_last| new_last != last)
        {
            let message = format!("n{node} truncates its log after {last}, which it does not have");
            self.findings.push((Checker::LogMatching, message));
        }
    }

    /// Whether a node with this commit mark was wrong to truncate an entry. Call it once the entry is gone
    /// from its disk.
    fn had_to_keep(&self, id: LogId, mark: Option<LogId>) -> bool {
        if mark.is_some_and(|mark| id.index <= mark.index) {
            return true;
        }

        // In a post-mortem, a truncated entry may have been committed only later, so only the disk's own
        // commit mark counts.
        if self.is_post_mortem {
            return false;
        }

        // A node that receives a snapshot first truncates everything after its commit mark, which may include
        // entries that were committed without its knowledge. That is safe as long as a quorum still has them.
        let is_committed = self.committed.get(&id.index) == Some(&id);
        is_committed && !self.is_backed(id.index, Some(id), &self.holders(id))
    }

    fn is_command(&self, id: &LogId) -> bool {
        self.known
            .get(id)
            .is_some_and(|entry| matches!(entry.payload, Payload::App(_)))
    }
}
