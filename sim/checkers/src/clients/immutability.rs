//! Immutability: the journal prefix that a seal covers never changes, and later seals only extend it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::history::History;
use crate::wording::difference;

/// Compares all sealed prefixes that reads and the final checks returned.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    let read = history.reads.iter();
    let read = read.map(|read| (read.answered.ms, (&*read.asset, read.epoch), &read.sealed[..]));
    let shown = history.shown.values().flat_map(|shown| &shown.journals);
    let shown = shown.map(|((asset, epoch), journal)| {
        let statements = journal["statements"].as_array().map_or(&[][..], Vec::as_slice);
        let covered = journal["watermark"]
            .as_u64()
            .and_then(|n| usize::try_from(n).ok());
        // A journal that is shorter than its watermark is reported by the comparison with the oracle.
        let sealed = statements.get(..covered.unwrap_or(0)).unwrap_or(statements);
        (0, (&**asset, *epoch), sealed)
    });
    let mut longest: BTreeMap<(&str, u64), &[Value]> = BTreeMap::new();
    for (at_ms, key @ (asset, epoch), sealed) in read.chain(shown) {
        let known = longest.entry(key).or_insert(sealed);
        let common = known.len().min(sealed.len());
        // A read may come from a lagging node, but a final state (`at_ms == 0`) must have the longest prefix.
        if known[..common] != sealed[..common] || (at_ms == 0 && sealed.len() < known.len()) {
            violations.push((
                at_ms,
                format!(
                    "two reads return different sealed statements of {asset} in epoch {epoch}: {}",
                    difference(&json!(known), &json!(sealed))
                ),
            ));
        }
        if sealed.len() > known.len() {
            *known = sealed;
        }
    }
    violations
}
