//! Negative numbers in a drawn column are fed in, unless the file writes its consumption that way.

use std::collections::BTreeMap;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Strict};
use crate::base::energy::Flow;
use crate::layout::candidate::Candidate;
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::{Descriptors, Notes, Series, TimeColumns, suggest};

/// A series is nearly always negative if it has this many negative numbers for each positive one.
const NEGATIVE_TO_POSITIVE: usize = 9;

/// Whether a row is drawn according to its type, and whether a layout states that. `None` if the type has no direction.
type OfType = Option<(bool, bool)>;

/// Records a guess for each drawn series that is nearly always negative.
pub(in crate::layout) fn review(
    table: &Candidate<'_>,
    (when, series): (&TimeColumns, &[Series]),
    (descriptors, registers): (&Descriptors, &Registers),
    notes: &mut Notes,
) {
    let types = types(table, descriptors, registers);
    let has_types = types.iter().any(Option::is_some);
    for one in series.iter().filter(|one| one.positive_is_fed_in.is_none()) {
        let (columns, name) = match when {
            TimeColumns::Day { times, .. } => {
                (times.columns.keys().copied().collect(), "the table".to_owned())
            }
            _ if one.flow == Some(Flow::Drawn) => (vec![one.column], table.name(one.column)),
            _ if has_types => (
                vec![one.column],
                format!("the consumption in {}", table.name(one.column)),
            ),
            _ => continue,
        };
        let meaning =
            |of_type: &OfType| of_type.unwrap_or((one.flow == Some(Flow::Drawn), one.is_flow_stated));
        let rows = table.sample.rows.iter().zip(&types);
        let cells = rows
            .filter(|(_, of_type)| meaning(of_type).0)
            .flat_map(|(row, _)| columns.iter().filter_map(|column| row.get(*column)));
        let Some(has_both_signs) = is_negative(cells, types.len() * columns.len()) else {
            continue;
        };
        let point = if has_types || one.spare_for.is_some() || matches!(when, TimeColumns::Day { .. }) {
            Point::Other
        } else {
            Point::Sign(table.names[one.column].clone())
        };
        let option = Advice::layout(format!(
            "inverted = [{}]",
            suggest::quoted(&table.names[one.column])
        ));
        let is_stated = types
            .iter()
            .map(meaning)
            .all(|(is_drawn, is_stated)| is_stated || !is_drawn);
        notes.decide(Assumption {
            only_warns: has_both_signs && is_stated,
            ..Assumption::inferred(point, sentence(table, &name, has_both_signs), option)
                .strict(Strict::Passes)
        });
    }
}

/// What the type of each sampled row says.
fn types(table: &Candidate<'_>, descriptors: &Descriptors, registers: &Registers) -> Vec<OfType> {
    if descriptors.register.is_none() && descriptors.kinds.is_empty() {
        return vec![None; table.sample.rows.len()];
    }
    let mut known = BTreeMap::<Vec<&str>, OfType>::new();
    let mut types = Vec::new();
    for row in &table.sample.rows {
        let read = || match registers.counts(&RowType::of(descriptors, row)) {
            Ok(RowMeaning::Energy { flow, is_stated, .. }) => Some((flow? == Flow::Drawn, is_stated)),
            _ => Some((false, false)),
        };
        let key = RowType::cells(descriptors, row).collect();
        types.push(*known.entry(key).or_insert_with(read));
    }
    types
}

/// If up to `most` cells are nearly always negative, whether any is positive.
fn is_negative<'a>(cells: impl Iterator<Item = &'a String>, most: usize) -> Option<bool> {
    let mut negative = 0;
    let mut positive = 0;
    for cell in cells.filter(|cell| cell.contains(|c| matches!(c, '1'..='9'))) {
        if cell.trim_start().starts_with(['-', '\u{2212}']) {
            negative += 1;
        } else {
            positive += 1;
        }
        // An ordinary column is settled after a tenth of its cells.
        if positive * NEGATIVE_TO_POSITIVE > most {
            return None;
        }
    }
    (negative > 0 && negative >= positive * NEGATIVE_TO_POSITIVE).then_some(positive > 0)
}

/// The guess in words. A layout's answer to either wording holds for the other, since the next file may have a positive value.
fn sentence(table: &Candidate<'_>, name: &str, has_both_signs: bool) -> String {
    let [all, most] = ["all", "nearly all"]
        .map(|share| format!("{name} is fed in, since {share} its numbers are negative"));
    let (fitting, other) = if has_both_signs { (most, all) } else { (all, most) };
    if table.given.accepted.contains(&other) || table.given.denied.contains(&other) {
        other
    } else {
        fitting
    }
}
