//! Replay: applying the committed log to a fresh ledger gives every node's state. So does any snapshot plus the rest of the log,
//! including the nonce table.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::history::History;
use crate::oracle::comparison::{Comparison, Payload};
use crate::oracle::digest::hex;
use crate::oracle::subject::{Applied, Subject};
use crate::wording::{self, or_none, short};

/// How many snapshots are sampled for a full restore and comparison, in addition to each node's newest.
const SAMPLED_SNAPSHOTS: usize = 6;

/// Snapshots by the last index they cover, each as the node and the serialized state machine.
pub type Snapshots = BTreeMap<u64, Vec<(u64, Bytes)>>;

/// Files that snapshots refer to: by node and name.
pub type Files = BTreeMap<(u64, String), Bytes>;

/// A snapshot's membership: the index of the membership entry, and its voter sets. `None` if the metadata is undecodable.
pub type Membership = Option<(Option<u64>, Vec<BTreeSet<u64>>)>;

/// Checks that each snapshot, keyed by node and index, has the membership that the log has at that index. A node that starts from a
/// snapshot, or receives one, computes quorums from it.
pub fn memberships(
    log: &BTreeMap<u64, Payload>,
    snapshots: &BTreeMap<(u64, u64), Membership>,
) -> Vec<String> {
    let membership_at = |index: u64| {
        log.range(..=index).rev().find_map(|(at, payload)| match payload {
            Payload::Membership(configs) => Some((Some(*at), configs.clone())),
            _ => None,
        })
    };
    let describe = |membership: &Membership| match membership {
        Some((at, configs)) => format!(
            "the voters {} from entry {}",
            wording::voters(configs),
            or_none(*at)
        ),
        None => "no readable membership".to_owned(),
    };
    let known = snapshots.iter().filter(|((_, index), _)| log.contains_key(index));
    let mismatches = known.filter_map(|((node, index), shown)| {
        let logged = membership_at(*index);
        (*shown != logged).then(|| {
            let (shown, logged) = (describe(shown), describe(&logged));
            format!("the snapshot of n{node} at entry {index} has {shown}, but the log has {logged}")
        })
    });
    mismatches.collect()
}

/// Reports a joint configuration that is still in force at the final checks. The cluster then keeps needing a majority of the old voters
/// too, whatever the nodes report.
pub fn half_changed(history: &History, log: &BTreeMap<u64, Payload>) -> Option<String> {
    let mut newest_first = log.iter().rev();
    let (index, configs) = newest_first.find_map(|(index, payload)| match payload {
        Payload::Membership(configs) => Some((index, configs)),
        _ => None,
    })?;
    let is_incomplete = configs.len() > 1 && !history.shown.is_empty();
    is_incomplete.then(|| {
        format!(
            "the joint configuration of entry {index} ({}) is never completed",
            wording::voters(configs)
        )
    })
}

/// A ledger restored from a snapshot. It is shared by all nodes that have the same snapshot and the same files.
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
        let ledger = S::restore_with(bytes, &recording)?;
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
    let mut violations = Vec::new();
    let mut comparison = Comparison::<S>::new();
    let mut newest_restored: Vec<Restored<S>> = Vec::new();
    let newest: BTreeMap<u64, u64> = snapshots
        .iter()
        .flat_map(|(index, copies)| copies.iter().map(|(node, _)| (*node, *index)))
        .collect();
    let step = (snapshots.len() / SAMPLED_SNAPSHOTS).max(1);
    for (index, payload) in log {
        comparison.apply(*index, payload);
        for restored in &mut newest_restored {
            if apply_entry(&mut restored.ledger, *index, payload) != comparison.newest {
                restored.diverged_at.get_or_insert(*index);
            }
        }
        let Some(copies) = snapshots.get(index) else {
            continue;
        };
        let sampled = snapshots.range(..index).count().is_multiple_of(step);
        let live = comparison.ledger.snapshot();
        let mut restored_here: Vec<Restored<S>> = Vec::new();
        for (node, bytes) in copies {
            let is_newest = newest.get(node) == Some(index);
            // Different bytes are no violation yet: a snapshot that refers to files is equal only after a restore has loaded them.
            if !(sampled || is_newest || *bytes != live) {
                continue;
            }
            let file = |name: &str| files.get(&(*node, name.to_owned())).cloned();
            let known = restored_here
                .iter()
                .position(|restored| restored.matches(bytes, file));
            let position =
                match known {
                    Some(position) => position,
                    None => match Restored::new(bytes, file) {
                        Ok(restored) => {
                            violations.extend(ledger_difference(&restored.ledger, &live, &comparison).map(
                                |message| format!("the snapshot of n{node} at entry {index}: {message}"),
                            ));
                            restored_here.push(restored);
                            restored_here.len() - 1
                        }
                        Err(error) => {
                            violations.push(format!(
                                "the snapshot of n{node} at entry {index} can't be restored: {error}"
                            ));
                            continue;
                        }
                    },
                };
            if is_newest {
                restored_here[position].newest_of.push(*node);
            }
        }
        newest_restored.extend(
            restored_here
                .into_iter()
                .filter(|restored| !restored.newest_of.is_empty()),
        );
    }
    let live = comparison.ledger.snapshot();
    for restored in &newest_restored {
        let diverged_at = restored.diverged_at;
        let divergence =
            diverged_at.map(|index| format!("the result of entry {index} differs from replay's"));
        violations.extend(
            divergence
                .or_else(|| ledger_difference(&restored.ledger, &live, &comparison))
                .map(|message| {
                    let nodes = wording::nodes(&restored.newest_of);
                    format!("the newest snapshot of {nodes} and the rest of the log: {message}")
                }),
        );
    }
    (comparison, violations)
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

/// Describes how `ledger` differs from the replayed ledger, whose snapshot is `live`.
fn ledger_difference<S: Subject>(ledger: &S, live: &[u8], comparison: &Comparison<S>) -> Option<String> {
    for (signer, nonce) in comparison.book.nonces() {
        if let Err(message) = ledger.remembers_like(&comparison.ledger, signer, nonce) {
            return Some(format!(
                "the stored outcome of {}/{} is {message}",
                hex(signer),
                hex(nonce)
            ));
        }
    }
    ledger.difference(&comparison.ledger).or_else(|| {
        let actual = ledger.snapshot();
        (actual != live).then(|| {
            format!(
                "its snapshot of {} bytes differs from replay's of {} bytes",
                actual.len(),
                live.len()
            )
        })
    })
}

/// Checks the states, blocks and seal digests that nodes reported against the replay.
pub fn shown<S>(history: &History, comparison: &Comparison<S>) -> Vec<String> {
    let mut violations = Vec::new();
    for (node, shown) in &history.shown {
        let applied = shown.status["applied"].as_u64();
        let replayed = applied.and_then(|applied| Some((applied, comparison.states.get(&applied)?)));
        if let Some((applied, replayed)) =
            replayed.filter(|(_, replayed)| shown.status["state"] != **replayed)
        {
            violations.push(format!(
                "n{node} reports state {} at entry {applied}, but replay gives {replayed}",
                shown.status["state"]
            ));
        }
        for block in &shown.blocks {
            let Some(index) = block["index"].as_u64() else {
                continue;
            };
            let expected = comparison.book.blocks.get(&index);
            if expected.is_none_or(|expected| block["digest"] != hex(&expected.digest)) {
                violations.push(format!(
                    "n{node} returns block {index} with the digest {}, but the oracle computes {}",
                    short(block["digest"].as_str().unwrap_or("none")),
                    short(&or_none(expected.map(|expected| hex(&expected.digest))))
                ));
            }
            if expected.is_some_and(|expected| block["certified"] == true && !expected.certified) {
                violations.push(format!(
                    "n{node} reports block {index} as certified, but the log does not certify it"
                ));
            }
        }
    }
    for seen in &history.seals {
        let versions = comparison.book.versions(&seen.asset, seen.epoch);
        let expected = usize::try_from(seen.version)
            .ok()
            .and_then(|version| versions.get(version));
        if expected.is_none_or(|expected| hex(expected) != seen.digest) {
            violations.push(format!(
                "n{} returned the digest {} for {}, but the oracle computes {}",
                seen.node,
                short(&seen.digest),
                wording::seal(&seen.asset, seen.epoch, seen.version),
                short(&or_none(expected.map(|expected| hex(expected))))
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Shown;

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
