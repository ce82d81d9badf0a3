//! Agreement: all healed nodes return the same journals and contracts, and a seal has one digest on every node. [`super::replay`]
//! checks their states and blocks.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::history::{History, Shown};
use crate::wording::{self, difference, short};

/// The time of a violation in the nodes' final states, which no single event caused.
const NO_TIME: u64 = 0;

/// What one node returned at the end of the run.
struct FinalState<'a> {
    node: u64,
    shown: &'a Shown,
}

/// Compares the nodes' final journals and contracts, and the seal digests that clients received.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = differing_final_states(history);
    violations.extend(differing_seals(history));
    violations
}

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

fn differing_journals(reference: &FinalState, other: &FinalState) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    for (key, response) in &reference.shown.journals {
        let expected = content(response);
        let actual = other.shown.journals.get(key).map(content);
        if actual == Some(expected) {
            continue;
        }

        let (asset, epoch) = key;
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

/// A journal, or the reason why a node has none. A refusal also has the ledger's time, which may advance between two reads.
fn content(response: &Value) -> &Value {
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

/// A seal never changes, because a correction makes a new version. So digests from any time of the run are comparable.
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
