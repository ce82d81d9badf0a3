//! Compares the nodes' API responses: a client gets the same results, whichever node it asks.
//!
//! [`check`] compares them in three ways:
//!
//! 1. **Journals.** When the faults have ended and the nodes have caught up, the run reads the same journals
//!    from each node, and keeps the responses in [`History::shown`]. A journal is the list of one asset's
//!    statements in one epoch. Each node must return the same JSON as the node with the lowest id. If the
//!    read is refused, they must return the same error.
//! 2. **Contracts.** The run also reads each node's list of contracts then. The lists must be equal,
//!    including their order.
//! 3. **Seal digests.** Throughout the run, clients record the digest of each seal in a response, in
//!    [`History::seals`]. All digests of the same asset, epoch and version must be equal, whichever node
//!    returned them, and whenever it did.
//!
//! The run doesn't read the final state of a node that has left the cluster, has halted, or was deliberately
//! damaged. With fewer than two final states, only the digests are compared.
//!
//! A scenario with its own trade also reads the bills from each node, for [`differing_bills`].

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use crate::NO_TIME;
use crate::history::{History, Shown};
use crate::wording::{self, difference, short};

/// What one node returned at the end of the run.
struct FinalState<'a> {
    node: u64,
    shown: &'a Shown,
}

/// Compares the nodes' final journals and contracts, and the seal digests that clients received. Returns each
/// violation as a time in milliseconds and a message.
pub(crate) fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = differing_final_states(history);
    violations.extend(differing_seals(history));
    violations
}

/// Compares each node's journals and contracts with those of the node with the lowest id.
fn differing_final_states(history: &History) -> Vec<(u64, String)> {
    let mut states = history
        .shown
        .iter()
        .map(|(node, shown)| FinalState { node: *node, shown });
    let Some(reference) = states.next() else {
        return Vec::new();
    };

    // Equality is transitive, so comparing every node with one of them is enough.
    let mut violations = Vec::new();
    for other in states {
        violations.extend(differing_journals(&reference, &other));
        violations.extend(differing_contracts(&reference, &other));
    }
    violations
}

/// Returns a violation for each journal of `reference` that `other` lacks or returns differently.
///
/// All nodes were asked for the same journals, so those of the reference node are all there are to compare.
fn differing_journals(reference: &FinalState, other: &FinalState) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    for (asset_and_epoch, response) in &reference.shown.journals {
        let expected = journal_or_error(response);
        let actual = other.shown.journals.get(asset_and_epoch).map(journal_or_error);
        if actual == Some(expected) {
            continue;
        }

        let (asset, epoch) = asset_and_epoch;
        let message = format!(
            "n{} and n{} return different journals of {asset} in epoch {epoch}: {}",
            reference.node,
            other.node,
            difference(expected, actual.unwrap_or(&Value::Null))
        );
        violations.push((NO_TIME, message));
    }
    violations
}

/// The part of a response that must be equal on all nodes: the whole journal, or only the `error` field of a
/// refusal.
///
/// The rest of a refusal has the ledger's time, which may advance between the reads from two nodes.
fn journal_or_error(response: &Value) -> &Value {
    response.get("error").unwrap_or(response)
}

fn differing_contracts(reference: &FinalState, other: &FinalState) -> Option<(u64, String)> {
    let expected = &reference.shown.contracts;
    let actual = &other.shown.contracts;
    if actual == expected {
        return None;
    }

    let message = format!(
        "n{} and n{} return different contracts: {}",
        reference.node,
        other.node,
        difference(&json!(expected), &json!(actual))
    );
    Some((NO_TIME, message))
}

/// Compares each seal digest with the first one that a client received for the same asset, epoch and version.
///
/// A seal never changes, because a correction makes a new version. So digests from any time of the run are
/// comparable.
fn differing_seals(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    let mut first_seen = BTreeMap::new();
    for seal in &history.seals {
        let key = (&seal.asset, seal.epoch, seal.version);
        let first = *first_seen.entry(key).or_insert(seal);
        if first.digest == seal.digest {
            continue;
        }

        let message = format!(
            "{} has the digest {} on n{}, but {} on n{}",
            wording::seal(&seal.asset, seal.epoch, seal.version),
            short(&first.digest),
            first.node,
            short(&seal.digest),
            seal.node
        );
        violations.push((seal.at_ms, message));
    }
    violations
}

/// Describes how the bills of the first node that deviates differ from those of the node with the lowest id.
pub fn differing_bills<B: PartialEq + Serialize>(by_node: &BTreeMap<u64, B>) -> Option<String> {
    let (reference, expected) = by_node.first_key_value()?;
    let (other, actual) = by_node.iter().find(|(_, bills)| *bills != expected)?;
    Some(format!(
        "n{reference} and n{other} return different bills: {}",
        difference(&json!(expected), &json!(actual))
    ))
}
