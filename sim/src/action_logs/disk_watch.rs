//! Follows the log on one node's disk, and records when each entry arrives, is committed, and leaves.

use std::collections::{BTreeMap, BTreeSet};

use checkers::oracle::comparison::Payload;
use checkers::wal::{DiskView, LogId, Record, Tail, Vote};

use super::entry::{EntryKey, NoEffect, Removal, RemovalCause, StoredCopy};
use super::{NodeDisk, Purge, Recording, StoredVote};
use crate::support::trace;

pub(super) struct DiskWatch {
    node: u64,
    process: Option<u64>,
    version: u64,
    tail: Tail,
    /// The entries on the disk, by index.
    log: BTreeMap<u64, EntryKey>,
    purged: Option<u64>,
    vote: Option<Vote>,
    /// The node knows its entries before this index to be committed.
    first_uncommitted: u64,
    /// A node can learn of a commit, and apply the entry, before its own sync has finished. Such news waits
    /// here until the entry is on the disk.
    waiting_commits: Vec<LogId>,
    waiting_no_effects: Vec<(u64, NoEffect)>,
    /// The sender of the newest snapshot that the node was offered, and that snapshot's last index.
    offered_snapshot: Option<OfferedSnapshot>,
}

#[derive(Clone, Copy)]
struct OfferedSnapshot {
    sender: u64,
    last_index: u64,
}

impl DiskWatch {
    pub(super) fn new(node: u64) -> DiskWatch {
        DiskWatch {
            node,
            process: None,
            version: 0,
            tail: Tail::default(),
            log: BTreeMap::new(),
            purged: None,
            vote: None,
            first_uncommitted: 0,
            waiting_commits: Vec::new(),
            waiting_no_effects: Vec::new(),
            offered_snapshot: None,
        }
    }

    pub(super) fn note_commit(&mut self, id: LogId) {
        self.waiting_commits.push(id);
    }

    pub(super) fn note_no_effect(
        &mut self,
        index: u64,
        at_ms: u64,
        position: Option<usize>,
        refusal: Option<String>,
    ) {
        let no_effect = NoEffect {
            at_ms,
            position,
            refusal,
            nodes: BTreeSet::from([self.node]),
        };
        self.waiting_no_effects.push((index, no_effect));
    }

    pub(super) fn note_snapshot(&mut self, sender: u64, last_index: u64) {
        self.offered_snapshot = Some(OfferedSnapshot { sender, last_index });
    }

    pub(super) fn look(&mut self, recording: &mut Recording, now_ms: u64, disk: &NodeDisk<'_>) {
        let has_stopped = self.process.is_some() && self.process != disk.process;
        let has_started = disk.process.is_some() && self.process != disk.process;
        let has_changed = self.version != disk.version;
        self.process = disk.process;
        self.version = disk.version;

        // Between two processes, faults may damage or exchange the disk, which no record tells.
        let mut is_interrupted = has_stopped || has_started || (has_changed && disk.process.is_none());
        if has_stopped || (has_changed && !has_started) {
            let changes = self.tail.news(disk.contents);
            if changes.breaks.is_empty() {
                for record in changes.records {
                    self.apply(recording, now_ms, record);
                }
            } else {
                is_interrupted = true;
            }
        }
        self.settle(recording, now_ms);

        if is_interrupted {
            self.read_anew(recording, now_ms, disk.contents);
        }
        if has_stopped {
            self.waiting_commits.clear();
            self.waiting_no_effects.clear();
        }
    }

    fn apply(&mut self, recording: &mut Recording, now_ms: u64, record: Record) {
        match record {
            Record::Entry(id, payload) => {
                // A new process writes the end of its log again.
                let key = recording.entries.key_of(id, &payload);
                if self.log.get(&id.index) != Some(&key) && Some(id.index) > self.purged {
                    self.truncate(recording, now_ms, id.index);
                    self.store(recording, now_ms, key);
                }
            }
            Record::Vote(vote) => self.store_vote(recording, now_ms, vote),
            Record::Truncate(last) => self.truncate(recording, now_ms, last.map_or(0, |id| id.index + 1)),
            Record::Purge(id) => self.purge(recording, now_ms, id),
            Record::Checkpoint { vote, purged, .. } => {
                if let Some(vote) = vote {
                    self.store_vote(recording, now_ms, vote);
                }
                if let Some(id) = purged {
                    self.purge(recording, now_ms, id);
                }
            }
            // The mark on the disk lags behind what the node knows.
            Record::Committed(_) => {}
        }
    }

    /// Applies the commits and refusals whose entries have reached the disk.
    fn settle(&mut self, recording: &mut Recording, now_ms: u64) {
        // The disk may still have an old leader's entry at a committed index, so the whole id must match.
        let is_stored = |id: &LogId| self.holds(recording, *id);
        if let Some(newest) = self.waiting_commits.iter().rposition(is_stored) {
            let last = self.waiting_commits[newest].index;
            self.waiting_commits.drain(..=newest);

            for (_, key) in self.log.range(self.first_uncommitted.min(last)..=last) {
                recording.entries[*key].committed_ms.get_or_insert(now_ms);
            }
            self.first_uncommitted = self.first_uncommitted.max(last + 1);
        }

        let first_uncommitted = self.first_uncommitted;
        let is_committed = |(index, _): &mut (u64, NoEffect)| *index < first_uncommitted;
        for (index, no_effect) in self.waiting_no_effects.extract_if(.., is_committed) {
            if let Some(key) = self.log.get(&index) {
                recording.entries[*key].add_no_effect(no_effect);
            }
        }
    }

    fn holds(&self, recording: &Recording, id: LogId) -> bool {
        let key = self.log.get(&id.index);
        key.is_some_and(|key| recording.entries[*key].id == id)
    }

    /// Reads the whole log again, and records how it differs from what has been followed.
    fn read_anew(&mut self, recording: &mut Recording, now_ms: u64, disk: &dyn DiskView) {
        self.tail = Tail::default();
        let found = WholeLog::of(self.tail.news(disk).records);

        match found.purged {
            Some(id) if Some(id.index) > self.purged => self.purge(recording, now_ms, id),
            purged => self.move_start(recording, now_ms, purged.map(|id| id.index), None),
        }
        match found.vote {
            Some(vote) => self.store_vote(recording, now_ms, vote),
            None => self.vote = None,
        }

        let mut keys = BTreeMap::new();
        for (index, (id, payload)) in &found.entries {
            keys.insert(*index, recording.entries.key_of(*id, payload));
        }
        let is_missing = |index: &u64, key: &mut EntryKey| keys.get(index) != Some(&*key);
        for (index, key) in Vec::from_iter(self.log.extract_if(.., is_missing)) {
            self.first_uncommitted = self.first_uncommitted.min(index);
            self.remove(recording, now_ms, key, RemovalCause::Lost);
        }
        for (index, key) in keys {
            if !self.log.contains_key(&index) {
                self.store(recording, now_ms, key);
            }
        }
    }

    fn store(&mut self, recording: &mut Recording, now_ms: u64, key: EntryKey) {
        let entry = &mut recording.entries[key];
        entry.copies.push(StoredCopy {
            node: self.node,
            stored_ms: now_ms,
            removal: None,
        });

        self.log.insert(entry.id.index, key);
        self.first_uncommitted = self.first_uncommitted.min(entry.id.index);
        trace::annotate(self.node, format_args!("stores {entry}"));
    }

    fn store_vote(&mut self, recording: &mut Recording, now_ms: u64, vote: Vote) {
        if self.vote.replace(vote) == Some(vote) {
            return;
        }

        let (candidate, is_elected) = vote;
        recording.votes.push(StoredVote {
            at_ms: now_ms,
            node: self.node,
            candidate,
            is_elected,
        });
    }

    /// Discards the entries from the index `first` on.
    fn truncate(&mut self, recording: &mut Recording, now_ms: u64, first: u64) {
        for key in self.log.split_off(&first).into_values() {
            self.remove(recording, now_ms, key, RemovalCause::Discarded);
        }
    }

    /// Removes the entries up to `last`, which a snapshot now covers.
    fn purge(&mut self, recording: &mut Recording, now_ms: u64, last: LogId) {
        if Some(last.index) <= self.purged {
            return;
        }
        self.settle(recording, now_ms);

        // A node that lacks the last entry can't have made the snapshot, and may have entries that contradict it.
        let is_own = self.holds(recording, last);
        let kept = self.log.split_off(&(last.index + 1));
        for key in std::mem::replace(&mut self.log, kept).into_values() {
            let cause = if is_own || recording.entries[key].committed_ms.is_some() {
                RemovalCause::Purged
            } else {
                RemovalCause::Discarded
            };
            self.remove(recording, now_ms, key, cause);
        }

        let sender = match self.offered_snapshot {
            Some(offered) if !is_own && offered.last_index == last.index => Some(offered.sender),
            _ => None,
        };
        self.move_start(recording, now_ms, Some(last.index), sender);
        trace::annotate(
            self.node,
            format_args!("keeps the entries up to {} only in a snapshot", last.index),
        );
    }

    fn move_start(
        &mut self,
        recording: &mut Recording,
        now_ms: u64,
        up_to: Option<u64>,
        sender: Option<u64>,
    ) {
        if std::mem::replace(&mut self.purged, up_to) != up_to {
            recording.purges.push(Purge {
                at_ms: now_ms,
                node: self.node,
                up_to,
                sender,
            });
        }
    }

    fn remove(&self, recording: &mut Recording, at_ms: u64, key: EntryKey, cause: RemovalCause) {
        let entry = &mut recording.entries[key];
        entry.remove_from(self.node, Removal { at_ms, cause });

        match cause {
            RemovalCause::Discarded => trace::annotate(self.node, format_args!("discards {entry}")),
            RemovalCause::Lost => trace::annotate(self.node, format_args!("has lost {entry}")),
            RemovalCause::Purged => {}
        }
    }
}

/// The state that all records of a disk amount to.
#[derive(Default)]
struct WholeLog {
    entries: BTreeMap<u64, (LogId, Payload)>,
    purged: Option<LogId>,
    vote: Option<Vote>,
}

impl WholeLog {
    fn of(records: Vec<Record>) -> WholeLog {
        let mut log = WholeLog::default();
        for record in records {
            match record {
                Record::Entry(id, payload) => {
                    log.entries.split_off(&id.index);
                    log.entries.insert(id.index, (id, payload));
                }
                Record::Truncate(last) => drop(log.entries.split_off(&last.map_or(0, |id| id.index + 1))),
                Record::Vote(vote) => log.vote = Some(vote),
                Record::Purge(id) => log.purged = Some(id),
                Record::Checkpoint { vote, purged, .. } => {
                    log.vote = vote;
                    log.purged = purged;
                }
                Record::Committed(_) => {}
            }
        }

        if let Some(purged) = log.purged {
            log.entries = log.entries.split_off(&(purged.index + 1));
        }
        log
    }
}
