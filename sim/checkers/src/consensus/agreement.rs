//! Agreement: all healed nodes return the same journals and contracts, and a seal has one digest on every node. [`super::replay`]
//! checks their states and blocks.

use std::collections::BTreeMap;

use crate::history::History;

/// Compares what nodes show in the end, and the digests that clients were told.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut found = Vec::new();
    let mut shown = history.shown.iter();
    let first = shown.next();
    for ((one, expected), (node, other)) in shown.flat_map(|other| Some((first?, other))) {
        for (place, journal) in &expected.journals {
            let theirs = other.journals.get(place);
            if theirs != Some(journal) {
                found.push((
                    0,
                    format!("journal of {place:?} differs: n{one} returns {journal}, n{node} {theirs:?}"),
                ));
            }
        }
        if expected.contracts != other.contracts {
            let (ours, theirs) = (&expected.contracts, &other.contracts);
            found.push((
                0,
                format!("contracts differ: n{one} returns {ours:?}, n{node} {theirs:?}"),
            ));
        }
    }
    let mut digests = BTreeMap::new();
    for seen in &history.seals {
        let place = (&seen.asset, seen.epoch, seen.version);
        let known = *digests.entry(place).or_insert(seen);
        if known.digest != seen.digest {
            found.push((
                seen.at_ms,
                format!("two digests of one seal: {known:?} and {seen:?}"),
            ));
        }
    }
    found
}
