//! A column that a layout lists counts. Leaving it out is a guess, which the user must confirm.

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::Assumption;
use crate::layout::candidate::Candidate;
use crate::layout::series::NumericColumns;
use crate::layout::{Notes, Series};
use crate::options::Column;

/// `series` are those of the `numeric` columns that are read, including the spares.
pub(in crate::layout) fn review(numeric: NumericColumns<'_>, series: &[Series], notes: &mut Notes) {
    let table = numeric.table;

    // Columns with the same heading share their entry in a layout, which taking any of them satisfies.
    let taken = series.iter().filter(|one| one.spare_for.is_none());
    let taken = BTreeSet::from_iter(taken.map(|one| &table.names[one.column]));
    for &column in numeric.columns {
        if taken.contains(&table.names[column]) || table.listed(column).is_none() || table.is_zero(column) {
            continue;
        }

        let spare = series.iter().find(|one| one.column == column);
        let peer = spare.and_then(|spare| preferred_peer(table, spare, series));
        if let Some(peer) = peer {
            notes.decide(of_saved_fallback(table, column, peer));
        } else if is_listed_by_user(table, column) {
            notes.decide(of_listed_column(table, column));
        }
    }
}

/// Returns the column whose gaps a spare fills, if it is the spare's peer. Only layouts that earlier releases
/// saved have such spares.
fn preferred_peer(table: &Candidate<'_>, spare: &Series, series: &[Series]) -> Option<usize> {
    table.saved?;
    let preferred = series.iter().find(|one| Some(one.column) == spare.spare_for)?;
    let is_peer = preferred.is_power() == spare.is_power()
        && table.headings[spare.column].is_peer_of(&table.headings[preferred.column]);
    is_peer.then_some(preferred.column)
}

/// Saved tables and known portals list their fallbacks on purpose, so their entries don't count.
fn is_listed_by_user(table: &Candidate<'_>, column: usize) -> bool {
    let entry = table.given.options.column(&table.names[column]);
    matches!(entry, Some(Column::Values(_)))
}

fn of_saved_fallback(table: &Candidate<'_>, column: usize, peer: usize) -> Assumption {
    let what = format!(
        "{} only repeats {}, as when the layout was saved, although their headings name two devices",
        table.name(column),
        table.name(peer)
    );
    let advice = Advice::words("a newly saved layout, which adds them up");
    Assumption::to_confirm(what, advice)
}

fn of_listed_column(table: &Candidate<'_>, column: usize) -> Assumption {
    let what = format!(
        "{} only repeats other columns, although the layout lists it",
        table.name(column)
    );
    let advice = Advice::layout("a `meter` of its own for it");
    Assumption::to_confirm(what, advice)
}
