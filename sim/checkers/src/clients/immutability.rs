//! Immutability: the journal prefix that a seal covers never changes, and later seals only extend it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::NO_TIME;
use crate::history::History;
use crate::wording::difference;

/// The sealed statements of a journal, as one response had them.
struct SealedPrefix<'a> {
    /// When the response arrived, or [`NO_TIME`] for a node's final state.
    at_ms: u64,
    asset: &'a str,
    epoch: u64,
    statements: &'a [Value],
}

/// Compares all sealed prefixes that reads and the final checks returned.
pub(crate) fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    let mut longest: BTreeMap<(&str, u64), &[Value]> = BTreeMap::new();

    // The final states come last, because they must be at least as long as everything before them.
    for prefix in prefixes_of_reads(history).chain(final_prefixes(history)) {
        let SealedPrefix {
            at_ms,
            asset,
            epoch,
            statements,
        } = prefix;
        let known = longest.entry((asset, epoch)).or_insert(statements);

        let common = known.len().min(statements.len());
        let has_changed = known[..common] != statements[..common];
        // Only a read during the run may come from a lagging node.
        let has_shrunk = at_ms == NO_TIME && statements.len() < known.len();
        if has_changed || has_shrunk {
            let message = format!(
                "two reads return different sealed statements of {asset} in epoch {epoch}: {}",
                difference(&json!(known), &json!(statements))
            );
            violations.push((at_ms, message));
        }

        if statements.len() > known.len() {
            *known = statements;
        }
    }
    violations
}

fn prefixes_of_reads(history: &History) -> impl Iterator<Item = SealedPrefix<'_>> {
    history.reads.iter().map(|read| SealedPrefix {
        at_ms: read.answered.ms,
        asset: &read.asset,
        epoch: read.epoch,
        statements: &read.sealed,
    })
}

fn final_prefixes(history: &History) -> impl Iterator<Item = SealedPrefix<'_>> {
    let journals = history.shown.values().flat_map(|shown| &shown.journals);
    journals.map(|((asset, epoch), journal)| {
        let all = journal["statements"].as_array().map_or(&[][..], Vec::as_slice);
        let watermark = journal["watermark"]
            .as_u64()
            .and_then(|n| usize::try_from(n).ok());

        // A journal that is shorter than its watermark is reported by the comparison with the oracle.
        let statements = all.get(..watermark.unwrap_or(0)).unwrap_or(all);
        SealedPrefix {
            at_ms: NO_TIME,
            asset,
            epoch: *epoch,
            statements,
        }
    })
}
