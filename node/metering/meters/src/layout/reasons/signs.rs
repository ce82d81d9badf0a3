//! Negative numbers in a drawn column are fed in, unless the file writes its consumption that way (manual,
//! "Negative consumption").

use std::collections::BTreeMap;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Strict};
use crate::base::energy::Flow;
use crate::layout::candidate::Candidate;
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::series::NEGATIVE_TO_POSITIVE;
use crate::layout::{Descriptors, Notes, Series, TimeColumns, has_minus, is_nonzero, suggest};

/// How many of a series' numbers are negative, not counting zeros.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Negative {
    All,
    NearlyAll,
}

/// Records a guess for each drawn series that is nearly always negative.
pub(in crate::layout) fn review(
    table: &Candidate<'_>,
    when: &TimeColumns,
    series: &[Series],
    descriptors: &Descriptors,
    registers: &Registers,
    notes: &mut Notes,
) {
    let of_types = directions_of_types(table, descriptors, registers);
    let has_types = of_types.iter().any(Option::is_some);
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

        let is_column_drawn = one.flow == Some(Flow::Drawn);
        let rows = table.sample.rows.iter().zip(&of_types);
        let cells = rows
            .filter(|(_, is_drawn)| is_drawn.unwrap_or(is_column_drawn))
            .flat_map(|(row, _)| columns.iter().filter_map(|column| row.get(*column)));
        let Some(negative) = negative_share(cells, of_types.len() * columns.len()) else {
            continue;
        };

        let point = if has_types || one.spare_for.is_some() || when.has_row_per_day() {
            Point::Other
        } else {
            Point::Sign(table.names[one.column].clone())
        };
        let option = Advice::layout(format!(
            "inverted = [{}]",
            suggest::quoted(&table.names[one.column])
        ));
        notes.decide(
            Assumption::inferred(point, sentence(table, &name, negative), option).strict(Strict::Passes),
        );
    }
}

/// For each sampled row, whether its type makes it drawn; `None` if its type has no direction.
fn directions_of_types(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
) -> Vec<Option<bool>> {
    if descriptors.register.is_none() && descriptors.kinds.is_empty() {
        return vec![None; table.sample.rows.len()];
    }

    let mut known = BTreeMap::<Vec<&str>, Option<bool>>::new();
    let mut types = Vec::new();
    for row in &table.sample.rows {
        let read = || match registers.counts(&RowType::of(descriptors, row)) {
            Ok(RowMeaning::Energy { flow, .. }) => Some(flow? == Flow::Drawn),
            _ => Some(false),
        };
        let key = RowType::cells(descriptors, row).collect();
        types.push(*known.entry(key).or_insert_with(read));
    }
    types
}

/// `None` unless the `cells`, of which there are up to `max_cells`, are nearly always negative.
fn negative_share<'a>(cells: impl Iterator<Item = &'a String>, max_cells: usize) -> Option<Negative> {
    let mut negative = 0;
    let mut positive = 0;
    for cell in cells.filter(|cell| is_nonzero(cell)) {
        if has_minus(cell) {
            negative += 1;
        } else {
            positive += 1;
        }
        // An ordinary column is settled after a tenth of its cells.
        if positive * NEGATIVE_TO_POSITIVE > max_cells {
            return None;
        }
    }

    if negative == 0 || negative < positive * NEGATIVE_TO_POSITIVE {
        None
    } else if positive > 0 {
        Some(Negative::NearlyAll)
    } else {
        Some(Negative::All)
    }
}

/// The guess in words. A layout's answer to either wording holds for the other, since the next file may have
/// a positive value.
fn sentence(table: &Candidate<'_>, name: &str, negative: Negative) -> String {
    let [all, nearly_all] = ["all", "nearly all"]
        .map(|share| format!("{name} is fed in, since {share} its numbers are negative"));
    let (fitting, other) = match negative {
        Negative::All => (all, nearly_all),
        Negative::NearlyAll => (nearly_all, all),
    };
    if table.given.accepted.contains(&other) || table.given.denied.contains(&other) {
        other
    } else {
        fitting
    }
}
