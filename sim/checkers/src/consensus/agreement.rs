//! Agreement: all healed nodes return the same journals and contracts, and a seal has one digest on every node. [`super::replay`]
//! checks their states and blocks.

use std::collections::BTreeMap;

use crate::history::History;

/// Compares the nodes' final journals and contracts, and the seal digests that clients received.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    let mut shown = history.shown.iter();
    let first = shown.next();
    for ((first_node, expected), (node, other)) in shown.flat_map(|other| Some((first?, other))) {
        for (key, journal) in &expected.journals {
            let theirs = other.journals.get(key);
            if theirs != Some(journal) {
                violations.push((
                    0,
                    format!(
                        "journal of {key:?} differs: n{first_node} returns {journal}, n{node} {theirs:?}"
                    ),
                ));
            }
        }
        if expected.contracts != other.contracts {
            let (ours, theirs) = (&expected.contracts, &other.contracts);
            violations.push((
                0,
                format!("contracts differ: n{first_node} returns {ours:?}, n{node} {theirs:?}"),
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
                format!("two digests of one seal: {known:?} and {seen:?}"),
            ));
        }
    }
    violations
}
