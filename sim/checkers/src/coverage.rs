//! Coverage: a fixed list of named states, so that a sweep over many seeds can report those that no run
//! reached.

use std::collections::{BTreeMap, BTreeSet};

pub use crate::oracle::orders::TRADED;

/// States that some run within a few hundred seeds must reach.
pub const STATES: &[&str] = &[
    "a backed fill corrected",
    "a batch of assets or contracts accepted",
    "a batch of assets or contracts refused",
    "a batch ordered in a joint configuration",
    "a block certified by a later one",
    "a block made in a joint configuration",
    "a block of a joint configuration certified",
    "a block shared by whole epochs",
    "a clearing over a second late",
    TRADED,
    "a client gave up without an answer",
    "a contract replaced",
    "a contract served",
    "a contract skipped: below its least load",
    "a contract skipped: fulfilled",
    "a contract skipped: its partner was sealed",
    "a contract skipped: nothing to trade",
    "a corrected seal",
    "a crash amid a change to the archive",
    "a crash amid a change to the log's segments",
    "a crash amid a change to the snapshots",
    "a damaged archive file fetched again",
    "a fill backed",
    "a forgery refused",
    "a full disk had no room",
    "a gap in an event stream",
    "a hung disk reported",
    "a joint configuration",
    "a key replaced with a signature under way, which is refused",
    "a key was replaced",
    "a late value",
    "a leader changed with a batch in flight",
    "a leader elected",
    "a leader lost power behind its last block",
    "a leader removed while it led",
    "a learner was promoted",
    "a log purged",
    "a month billed",
    "a newer build that gets nothing of the log",
    "a node joined",
    "a node looked at as soon as it was ready",
    "a node stopped by a disk fault",
    "a node was removed",
    "a node with an alarm asked",
    "a nonce used twice",
    "a note read back elsewhere",
    "a process ended when asked",
    "a removed node which thinks that it votes",
    "a retry that was a duplicate",
    "a seal",
    "a seal made by a settlement",
    "a seal made twice, refused",
    "a seal refused: approval missing",
    "a seal refused: downstream open",
    "a signature offered twice",
    "a signature under another header, refused",
    "a snapshot installed",
    "a snapshot taken",
    "a snapshot that was sent broke off",
    "a snapshot was ordered",
    "a stale read refused",
    "a sync beside the log failed",
    "a wrong ledger noticed",
    "all lost power behind their last block",
    "all sealed and certified without one node",
    "an approval",
    "an archived epoch read",
    "an archived epoch thawed",
    "an archived group written again",
    "an epoch archived",
    "an epoch archived in a compact table",
    "an epoch archived in a group",
    "an epoch of a group archived again",
    "an epoch sealed by the leader itself",
    "an older revision of orders refused",
    "an order after the gate refused",
    "entries waited for the archive",
    "forged envelopes answered",
    "leadership was handed over by order",
    "newer rules adopted",
    "settlements that came late",
    "seven voters",
    "the leader was removed",
    "three voters",
    "time went on while nobody asked",
];

/// States that a sweep of jointly founded clusters must reach.
pub const PARTIES: &[&str] = &[
    "a backed fill corrected",
    TRADED,
    "a contract changed by both sides",
    "a contract refused to one side alone",
    "a contract served",
    "a corrected seal",
    "a fill backed",
    "a forgery refused",
    "a grant revoked",
    "a key replaced",
    "a learner was promoted",
    "a node joined",
    "a node was removed",
    "a past delivery changed",
    "a pending action",
    "a proof checked",
    "a proposal confirmed",
    "a read of a revoked key refused",
    "a read of an unknown key refused",
    "a read refused for a missing role",
    "a read with a foreign or altered token refused",
    "a read with an expired token refused",
    "a read with its role answered",
    "a read without a token refused",
    "a retry that was a duplicate",
    "a value booked with its role",
    "a value refused for a missing role",
    "a wave of epochs sealed by a node's key",
    "a write of a revoked key refused",
    "an action of the admins' majority",
    "an epoch archived after its correction window",
    "an epoch kept for corrections",
    "an epoch sealed by a node's key",
    "an older revision of orders refused",
    "an order after the gate refused",
    "the past changed with the admins' consent",
    "the past changed with the counterparties' consent",
];

/// Returns the members of [`STATES`] that no run of a sweep reached.
pub fn missing<'a>(reached: impl IntoIterator<Item = &'a str>) -> BTreeSet<&'static str> {
    let reached: BTreeSet<&str> = reached.into_iter().collect();
    STATES
        .iter()
        .copied()
        .filter(|state| !reached.contains(state))
        .collect()
}

/// Keeps the nonzero counters of listed states. Other names are dropped, because they could never be reported
/// as missing.
pub fn of(seen: &BTreeMap<&'static str, u64>) -> BTreeMap<&'static str, u64> {
    seen.iter()
        .filter(|(state, times)| **times > 0 && (STATES.contains(state) || PARTIES.contains(state)))
        .map(|(state, times)| (*state, *times))
        .collect()
}
