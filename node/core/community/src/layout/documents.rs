//! The next versions of a community's terms and price series, each dated so that it touches a billed month
//! only if it changes one.

use ledger::model::record::Document;

use super::observed::{Observed, PRICED, PRICES, TERMS};
use super::wanted::epoch;
use crate::calendar::Span;
use crate::schedule::Series;
use crate::stored::Stored as _;
use crate::terms::Terms;

/// How a price series changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PriceChange {
    /// The series.
    pub name: String,
    /// From the first new or replaced price to the last.
    pub span: Span,
    /// The number of quarter-hours that had no price.
    pub added: usize,
    /// The number that had another one.
    pub replaced: usize,
}

/// Returns `None` if the terms are unchanged.
pub(super) fn next_terms(terms: &Terms, observed: &Observed) -> Option<Document> {
    let recorded = observed.terms();
    if recorded == Some(terms) {
        return None;
    }

    let version = observed.terms.as_ref().map_or(0, |(version, _)| *version);
    let valid_from = match (recorded, observed.billed_until) {
        (Some(old), Some(last_billed)) => {
            match terms.first_difference(old, old.calendar.month(last_billed.get())) {
                Some(month) => old.calendar.epochs(month).start,
                None => last_billed.get() + 1,
            }
        }
        _ => 0,
    };
    Some(Document::new(
        TERMS,
        version + 1,
        epoch(valid_from),
        terms.to_bytes(),
    ))
}

/// Recorded prices that `given` lacks are kept. The version begins with the first month that changes and uses
/// the series.
pub(super) fn next_series(
    name: &str,
    given: &Series,
    terms: &Terms,
    observed: &Observed,
) -> Option<(Document, PriceChange)> {
    let (version, mut series) = observed.series.get(name).cloned().unwrap_or_default();
    let given = given.slice(terms.start.max(PRICED.start)..PRICED.end);
    let differs = |epoch: &u64| {
        given
            .at(*epoch)
            .is_some_and(|price| series.at(*epoch) != Some(price))
    };
    let changed: Vec<u64> = given.span().filter(differs).collect();

    // Skip the changes in the first months, for as long as their terms don't use the series.
    let mut changed = &changed[..];
    let start = loop {
        let month = terms.calendar.month(*changed.first()?);
        let epochs = terms.calendar.epochs(month);
        if terms.in_month(month).series_names().contains(name) {
            break epochs.start;
        }
        changed = &changed[changed.partition_point(|epoch| *epoch < epochs.end).max(1)..];
    };

    let added = changed
        .iter()
        .filter(|epoch| series.at(**epoch).is_none())
        .count();
    let change = PriceChange {
        name: name.to_owned(),
        span: *changed.first()?..changed.last()? + 1,
        added,
        replaced: changed.len() - added,
    };

    series.merge(&given);
    let content = series.slice(start..u64::MAX).to_bytes();
    Some((
        Document::new(&format!("{PRICES}{name}"), version + 1, epoch(start), content),
        change,
    ))
}
