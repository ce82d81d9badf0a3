//! Replay: applying the committed log to a fresh ledger gives every node's state. So does any snapshot plus
//! the rest of the log, including the stored outcomes by which the ledger recognises a retry.
//!
//! Restoring a snapshot is costly, so only these are restored: each node's newest, a sample of the others,
//! and all whose bytes differ from the replayed ledger's. Only each node's newest then applies the rest of
//! the log.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value;

use crate::history::{History, SealSeen, Shown};
use crate::oracle::book::Book;
use crate::oracle::comparison::{Comparison, Payload};
use crate::oracle::subject::{Applied, Subject};
use crate::wording::{self, or_none, short};

/// How many snapshots are sampled for a full restore and comparison, in addition to each node's newest.
const SAMPLED_SNAPSHOTS: usize = 6;

/// Snapshots by the last index they cover, each as the node and the serialized state machine.
pub type Snapshots = BTreeMap<u64, Vec<(u64, Bytes)>>;

/// Files that snapshots refer to: by node and name.
pub type Files = BTreeMap<(u64, String), Bytes>;

/// A snapshot's membership: the index of the membership entry, and its voter sets. `None` if the metadata is
/// undecodable.
pub type Membership = Option<(Option<u64>, Vec<BTreeSet<u64>>)>;

/// Checks that each snapshot, keyed by node and index, has the membership that the log has at that index. A
/// node that starts from a snapshot, or receives one, computes quorums from it.
pub(crate) fn memberships(
    log: &BTreeMap<u64, Payload>,
    snapshots: &BTreeMap<(u64, u64), Membership>,
) -> Vec<String> {
    let mut violations = Vec::new();
    for ((node, index), stored) in snapshots {
        if !log.contains_key(index) {
            continue;
        }

        let logged = membership_at(log, *index).map(|(at, configs)| (Some(at), configs.to_vec()));
        if *stored != logged {
            violations.push(format!(
                "the snapshot of n{node} at entry {index} has {}, but the log has {}",
                describe_membership(stored),
                describe_membership(&logged)
            ));
        }
    }
    violations
}

/// The last membership entry up to `index`: its own index, and its voter sets.
fn membership_at(log: &BTreeMap<u64, Payload>, index: u64) -> Option<(u64, &[BTreeSet<u64>])> {
    log.range(..=index).rev().find_map(|(at, payload)| match payload {
        Payload::Membership(configs) => Some((*at, configs.as_slice())),
        _ => None,
    })
}

fn describe_membership(membership: &Membership) -> String {
    match membership {
        Some((at, configs)) => format!(
            "the voters {} from entry {}",
            wording::voters(configs),
            or_none(*at)
        ),
        None => "no readable membership".to_owned(),
    }
}

/// Reports a joint configuration that is still in force at the final checks. The cluster then keeps needing a
/// majority of the old voters too, whatever the nodes report.
pub(crate) fn half_changed(history: &History, log: &BTreeMap<u64, Payload>) -> Option<String> {
    let (index, configs) = membership_at(log, u64::MAX)?;
    let is_incomplete = configs.len() > 1 && !history.shown.is_empty();
    is_incomplete.then(|| {
        format!(
            "the joint configuration of entry {index} ({}) is never completed",
            wording::voters(configs)
        )
    })
}

/// A ledger restored from a snapshot. It is shared by all nodes that have the same snapshot and the same
/// files.
struct Restored<S> {
    bytes: Bytes,
    /// The files that were read during the restore.
    files: Vec<(String, Option<Bytes>)>,
    /// The nodes whose newest snapshot this is.
    newest_of: Vec<u64>,
    ledger: S,
    /// The first later log entry at which this ledger's result differed from the full replay.
    diverged_at: Option<u64>,
}

impl<S: Subject> Restored<S> {
    fn new(bytes: &Bytes, file: impl Fn(&str) -> Option<Bytes>) -> Result<Self, String> {
        let requested = RefCell::new(Vec::new());
        let recording = |name: &str| {
            let content = file(name);
            requested.borrow_mut().push((name.to_owned(), content.clone()));
            content
        };
        let ledger = S::restore(bytes, &recording)?;
        Ok(Restored {
            bytes: bytes.clone(),
            files: requested.into_inner(),
            newest_of: Vec::new(),
            ledger,
            diverged_at: None,
        })
    }

    fn matches(&self, bytes: &Bytes, file: impl Fn(&str) -> Option<Bytes>) -> bool {
        self.bytes == bytes && self.files.iter().all(|(name, content)| file(name) == *content)
    }
}

/// Replays the log on both the ledger and the oracle, and compares the snapshots along the way.
pub fn check<S: Subject>(
    log: &BTreeMap<u64, Payload>,
    snapshots: &Snapshots,
    files: &Files,
) -> (Comparison<S>, Vec<String>) {
    let mut replay = Replay::new(snapshots, files);
    for (index, payload) in log {
        replay.apply(*index, payload);
        replay.check_snapshots_at(*index);
    }

    replay.check_restored_ledgers();
    (replay.comparison, replay.violations)
}

/// A replay in progress.
struct Replay<'a, S> {
    snapshots: &'a Snapshots,
    files: &'a Files,
    /// The index of each node's newest snapshot.
    newest_snapshot: BTreeMap<u64, u64>,
    /// The ledger and the oracle that apply the log from its start.
    comparison: Comparison<S>,
    /// The ledgers that were restored from a node's newest snapshot, and apply the log from there.
    restored: Vec<Restored<S>>,
    violations: Vec<String>,
}

impl<'a, S: Subject> Replay<'a, S> {
    fn new(snapshots: &'a Snapshots, files: &'a Files) -> Self {
        // The indexes ascend, so each node's newest is inserted last.
        let mut newest_snapshot = BTreeMap::new();
        for (index, copies) in snapshots {
            for (node, _) in copies {
                newest_snapshot.insert(*node, *index);
            }
        }

        Replay {
            snapshots,
            files,
            newest_snapshot,
            comparison: Comparison::new(),
            restored: Vec::new(),
            violations: Vec::new(),
        }
    }

    /// Applies an entry to all ledgers. A restored one must get the same result as the one that has applied
    /// the whole log.
    fn apply(&mut self, index: u64, payload: &Payload) {
        self.comparison.apply(index, payload);
        for restored in &mut self.restored {
            if apply_entry(&mut restored.ledger, index, payload) != self.comparison.newest {
                restored.diverged_at.get_or_insert(index);
            }
        }
    }

    /// Compares the nodes' snapshots at the index that was just applied with the replayed ledger.
    fn check_snapshots_at(&mut self, index: u64) {
        let snapshots = self.snapshots;
        let Some(copies) = snapshots.get(&index) else {
            return;
        };
        let step = (snapshots.len() / SAMPLED_SNAPSHOTS).max(1);
        let is_sampled = snapshots.range(..index).count().is_multiple_of(step);
        let replayed = self.comparison.ledger.snapshot();

        let mut restored_here: Vec<Restored<S>> = Vec::new();
        for (node, bytes) in copies {
            // Different bytes are no violation yet: a snapshot that refers to files is equal only after a
            // restore has loaded them.
            let is_newest = self.newest_snapshot.get(node) == Some(&index);
            let needs_restore = is_sampled || is_newest || *bytes != replayed;
            if !needs_restore {
                continue;
            }

            let files = self.files;
            let file = |name: &str| files.get(&(*node, name.to_owned())).cloned();
            if let Some(same) = restored_here
                .iter_mut()
                .find(|restored| restored.matches(bytes, file))
            {
                if is_newest {
                    same.newest_of.push(*node);
                }
                continue;
            }

            let mut restored = match Restored::<S>::new(bytes, file) {
                Ok(restored) => restored,
                Err(error) => {
                    self.violations.push(format!(
                        "the snapshot of n{node} at entry {index} can't be restored: {error}"
                    ));
                    continue;
                }
            };
            if let Some(message) = ledger_difference(&restored.ledger, &replayed, &self.comparison) {
                self.violations
                    .push(format!("the snapshot of n{node} at entry {index}: {message}"));
            }
            if is_newest {
                restored.newest_of.push(*node);
            }
            restored_here.push(restored);
        }

        restored_here.retain(|restored| !restored.newest_of.is_empty());
        self.restored.extend(restored_here);
    }

    /// At the end of the log, compares the restored ledgers with the replayed one.
    fn check_restored_ledgers(&mut self) {
        let replayed = self.comparison.ledger.snapshot();
        for restored in &self.restored {
            let difference = match restored.diverged_at {
                Some(index) => Some(format!("the result of entry {index} differs from replay's")),
                None => ledger_difference(&restored.ledger, &replayed, &self.comparison),
            };

            if let Some(message) = difference {
                let nodes = wording::nodes(&restored.newest_of);
                self.violations.push(format!(
                    "the newest snapshot of {nodes} and the rest of the log: {message}"
                ));
            }
        }
    }
}

/// Applies one entry, and returns its result.
fn apply_entry<S: Subject>(ledger: &mut S, index: u64, payload: &Payload) -> Applied {
    match payload {
        Payload::Blank => ledger.apply_blank(index),
        Payload::App(bytes) => return ledger.apply(index, bytes),
        Payload::Membership(configs) => ledger.apply_membership(index, configs),
    }
    Applied::default()
}

/// Describes how `ledger` differs from the replayed ledger, whose snapshot is `replayed`.
fn ledger_difference<S: Subject>(ledger: &S, replayed: &[u8], comparison: &Comparison<S>) -> Option<String> {
    for (signer, nonce) in comparison.book.nonces() {
        if let Err(message) = ledger.remembers_like(&comparison.ledger, signer, nonce) {
            return Some(format!(
                "the stored outcome of {}/{} is {message}",
                hex::encode(signer),
                hex::encode(nonce)
            ));
        }
    }

    if let Some(difference) = ledger.difference(&comparison.ledger) {
        return Some(difference);
    }

    let actual = ledger.snapshot();
    if actual == replayed {
        return None;
    }
    Some(format!(
        "its snapshot of {} bytes differs from replay's of {} bytes",
        actual.len(),
        replayed.len()
    ))
}

/// Checks the states, blocks and seal digests that nodes reported against the replay.
pub fn shown<S>(history: &History, comparison: &Comparison<S>) -> Vec<String> {
    let mut violations = Vec::new();
    for (node, shown) in &history.shown {
        violations.extend(wrong_state(*node, shown, &comparison.states));
        for block in &shown.blocks {
            violations.extend(wrong_block(*node, block, &comparison.book));
        }
    }

    for seal in &history.seals {
        violations.extend(wrong_seal(seal, &comparison.book));
    }
    violations
}

/// Compares a node's final state digest with the replayed one at the index that the node has applied.
fn wrong_state(node: u64, shown: &Shown, replayed_states: &BTreeMap<u64, String>) -> Option<String> {
    let applied = shown.status["applied"].as_u64()?;
    let replayed = replayed_states.get(&applied)?;
    let reported = &shown.status["state"];
    // Where reads are private, it is zeros. The nodes' blocks and the simulator's samples cover it there.
    if *reported == *replayed || *reported == hex::encode([0; 32]) {
        return None;
    }

    Some(format!(
        "n{node} reports state {reported} at entry {applied}, but replay gives {replayed}"
    ))
}

/// Checks that a block has the oracle's digest, and is reported as certified only if the log certifies it.
fn wrong_block(node: u64, block: &Value, book: &Book) -> Vec<String> {
    let Some(index) = block["index"].as_u64() else {
        return Vec::new();
    };
    let expected = book.blocks.get(&index);

    let mut violations = Vec::new();
    if expected.is_none_or(|expected| block["digest"] != hex::encode(expected.digest)) {
        violations.push(format!(
            "n{node} returns block {index} with the digest {}, but the oracle computes {}",
            short(block["digest"].as_str().unwrap_or("none")),
            short(&or_none(expected.map(|expected| hex::encode(expected.digest))))
        ));
    }
    if expected.is_some_and(|expected| block["certified"] == true && !expected.certified) {
        violations.push(format!(
            "n{node} reports block {index} as certified, but the log does not certify it"
        ));
    }
    violations
}

/// Compares a seal digest that a client received with the oracle's.
fn wrong_seal(seal: &SealSeen, book: &Book) -> Option<String> {
    let versions = book.versions(&seal.asset, seal.epoch);
    let expected = usize::try_from(seal.version)
        .ok()
        .and_then(|version| versions.get(version));
    if expected.is_some_and(|expected| hex::encode(expected) == seal.digest) {
        return None;
    }

    Some(format!(
        "n{} returned the digest {} for {}, but the oracle computes {}",
        seal.node,
        short(&seal.digest),
        wording::seal(&seal.asset, seal.epoch, seal.version),
        short(&or_none(expected.map(hex::encode)))
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joint_configuration_must_be_completed_by_the_final_checks() {
        let change = |configs: &[&[u64]]| {
            let configs = configs.iter().map(|config| config.iter().copied().collect());
            Payload::Membership(configs.collect())
        };
        let mut log = BTreeMap::from([(3, change(&[&[1, 2, 3], &[1, 2]])), (4, Payload::Blank)]);
        let mut history = History::default();
        assert_eq!(half_changed(&history, &log), None, "no final checks yet");
        history.shown.insert(1, Shown::default());
        assert!(half_changed(&history, &log).is_some());
        log.insert(5, change(&[&[1, 2]]));
        assert_eq!(half_changed(&history, &log), None);
    }

    #[test]
    fn a_snapshot_has_the_membership_of_the_log_at_its_index() {
        let three = Payload::Membership(vec![[1, 2, 3].into()]);
        let joint = Payload::Membership(vec![[1, 2, 3].into(), [1, 2, 4].into()]);
        let log = [(0, three), (1, Payload::Blank), (2, joint), (3, Payload::Blank)].into();
        let mismatches = |index, at, configs: &[&[u64]]| {
            let configs = configs.iter().map(|config| config.iter().copied().collect());
            let snapshots = [((7, index), Some((Some(at), configs.collect())))].into();
            memberships(&log, &snapshots).len()
        };
        assert_eq!(mismatches(1, 0, &[&[1, 2, 3]]), 0);
        assert_eq!(mismatches(3, 2, &[&[1, 2, 3], &[1, 2, 4]]), 0);
        assert_eq!(mismatches(3, 0, &[&[1, 2, 3]]), 1, "an outdated membership");
        assert_eq!(mismatches(3, 2, &[&[1, 2, 4]]), 1);
        assert_eq!(mismatches(1, 2, &[&[1, 2, 3]]), 1);
        assert_eq!(mismatches(9, 0, &[&[1]]), 0, "beyond the known log");
        assert_eq!(
            memberships(&log, &[((7, 3), None)].into()).len(),
            1,
            "undecodable metadata"
        );
    }
}
