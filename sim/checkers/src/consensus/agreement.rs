//! Agreement: all healed nodes return the same journals and contracts, and a seal has one digest on every node. [`super::replay`]
//! checks their states and blocks.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::history::History;
use crate::wording::{self, difference, short};

/// A journal, or the reason why a node has none. A refusal also has the ledger's time, which may advance between two reads.
fn content(response: &Value) -> &Value {
    response.get("error").unwrap_or(response)
}

/// Compares the nodes' final journals and contracts, and the seal digests that clients received.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    let mut shown = history.shown.iter();
    let first = shown.next();
    for ((first_node, expected), (node, other)) in shown.flat_map(|other| Some((first?, other))) {
        for (key @ (asset, epoch), journal) in &expected.journals {
            let (journal, theirs) = (content(journal), other.journals.get(key).map(content));
            if theirs != Some(journal) {
                violations.push((
                    0,
                    format!(
                        "n{first_node} and n{node} return different journals of {asset} in epoch {epoch}: {}",
                        difference(journal, theirs.unwrap_or(&Value::Null))
                    ),
                ));
            }
        }
        if expected.contracts != other.contracts {
            let (ours, theirs) = (json!(expected.contracts), json!(other.contracts));
            violations.push((
                0,
                format!(
                    "n{first_node} and n{node} return different contracts: {}",
                    difference(&ours, &theirs)
                ),
            ));
        }
    }
    let mut digests = BTreeMap::new();
    for seen in &history.seals {
        let key = (&seen.asset, seen.epoch, seen.version);
        let known = *digests.entry(key).or_insert(seen);
        if known.digest != seen.digest {
            violations.push((
                seen.at_ms,
                format!(
                    "{} has the digest {} on n{}, but {} on n{}",
                    wording::seal(&seen.asset, seen.epoch, seen.version),
                    short(&known.digest),
                    known.node,
                    short(&seen.digest),
                    seen.node
                ),
            ));
        }
    }
    violations
}
