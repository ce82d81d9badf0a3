//! Chooses a new run's decimals and the prefix of its invoices' numbers. A recorded run keeps its own, and
//! its version.

use std::collections::BTreeSet;

use community::{Billed, Invoicing, Stored as _, Terms};
use ledger::Ledger;

use super::records::{Community, Extension, Query, RunError, Summary};

/// The version of every new run.
pub(crate) const BILLING_VERSION: u8 = 2;

/// `None` for a recorded run of version 1.
pub(super) fn extension(
    ledger: &Ledger,
    query: &Query,
    community: &Community,
    terms: &Terms,
) -> Result<Option<Extension>, RunError> {
    let records = ledger
        .records(&query.community)
        .filter(|_| query.recorded.is_some());
    if let Some((_, run, _)) = records.and_then(|records| records.runs().nth(community.runs.len())) {
        return Ok(Summary::of(run)?.extension);
    }

    let last = community.runs.last().map(|run| &run.summary);
    Ok(Some(Extension {
        prefix: prefix(ledger, query, community, terms),
        decimals: decimals(&terms.currency, last),
        samples: Vec::new(),
    }))
}

/// A community keeps the decimals of its first run. With more or with fewer, a reversal would not return what
/// was billed.
fn decimals(currency: &str, last: Option<&Summary>) -> u32 {
    last.map_or_else(|| community::currency::decimals(currency), Summary::decimals)
}

/// The terms' prefix. The community's id is added if an older community has the same, or another has used it
/// for this month.
fn prefix(ledger: &Ledger, query: &Query, own: &Community, terms: &Terms) -> String {
    let founded = |community: &Community| {
        let first = community.records.documents().next();
        (first.map(|(when, _)| when.index), community.ids.community())
    };
    let others = ledger
        .all_records()
        .filter(|(asset, _)| **asset != query.community);
    let mut taken = BTreeSet::new();
    for other in others.filter_map(|(asset, _)| Community::as_of(ledger, asset, query.entry).ok()) {
        if founded(&other) < founded(own) {
            taken.extend(other.newest_terms().map(|terms| terms.invoice_prefix));
        }
        if let Some(run) = other.run_of(query.month) {
            taken.insert(
                run.summary
                    .extension
                    .clone()
                    .map(|used| used.prefix)
                    .unwrap_or_default(),
            );
        }
    }
    let id = own.ids.name().replace(|c: char| !c.is_alphanumeric(), "_");
    let mut prefix = terms.invoice_prefix.clone();
    while taken.contains(&prefix) {
        prefix = format!("{prefix}{id}-");
    }
    prefix
}

pub(super) fn invoicing(extension: &Extension, community: &Community) -> Result<Invoicing, RunError> {
    let mut invoicing = Invoicing::new(extension.prefix.clone(), extension.decimals);
    for summary in community.runs.iter().map(|run| &run.summary) {
        invoicing.add_run(
            summary.extension.as_ref().map(|earlier| earlier.prefix.clone()),
            summary.totals.iter().map(|(member, _)| member.clone()).collect(),
            Billed::from_bytes(&summary.changes)?,
        );
    }
    Ok(invoicing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_community_billed_under_version_1_keeps_two_currency_decimals() {
        let old = Summary {
            month: community::Month::default(),
            secret: ledger::Digest::ZERO,
            is_incomplete: false,
            totals: vec![("m1".to_owned(), 25_130)],
            changes: Vec::new(),
            extension: None,
            accepted: causes::Accepted::default(),
        };
        assert_eq!(["JPY", "KWD"].map(|code| decimals(code, None)), [0, 3]);
        assert_eq!(["JPY", "KWD"].map(|code| decimals(code, Some(&old))), [2, 2]);
    }
}
