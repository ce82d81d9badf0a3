//! Numeric columns that are no metered electricity, such as prices, ids and voltages.

use super::NumericColumns;
use crate::heading::exclusions::Exclusion;
use crate::heading::{Heading, measurement};
use crate::layout::candidate::Candidate;
use crate::layout::clean;

/// Fewer numbers may count up by chance.
const MIN_NUMBERED_ROWS: usize = 4;
/// No meter measures the same gigawatt-hour in every interval.
const MIN_CODE_DIGITS: usize = 10;

/// Why a column of numbers is certainly no metered electricity.
pub(super) fn exclusion(numeric: NumericColumns<'_>, column: usize) -> Option<&'static str> {
    let table = numeric.table;
    let heading = &table.headings[column];
    let has_unit = |other: &usize| table.headings[*other].unit().is_some();
    let is_plain = heading.unit().is_none() && heading.flow().is_none() && !heading.is_amount();

    if let Some(exclusion) = heading.foreign {
        Some(exclusion.text())
    } else if numeric.title.is_total(column) {
        Some("sum of other columns")
    } else if heading.is_only_price() && numeric.columns.iter().any(has_unit) {
        Some(Exclusion::Price.text())
    } else if has_foreign_unit(numeric, column) || has_measurement_unit(numeric, column) {
        Some("its unit is not one of active energy")
    } else if is_plain && numeric.columns.len() > 1 && counts_rows(table, column) {
        Some("row number")
    } else if is_plain && numeric.columns.len() > 1 && is_constant_code(table, column) {
        Some("the same code in every row")
    } else if is_plain
        && heading.is_identifier()
        && heading.meter.is_none()
        && heading.label.chars().all(|c| !c.is_ascii_digit())
        && !table.has_fractions(column)
    {
        Some("an id or a part of the date")
    } else {
        None
    }
}

fn is_constant_code(table: &Candidate<'_>, column: usize) -> bool {
    let is_code = |cell: &str| {
        let digits = clean(cell);
        digits.len() >= MIN_CODE_DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    table.cells(column).next().is_some_and(is_code) && !table.varies(column)
}

/// Whether a column grows by 1 in each of the first rows.
fn counts_rows(table: &Candidate<'_>, column: usize) -> bool {
    let head = table.numbers_in(column, 0..table.sample.head);
    let counts_up = |pair: &[Option<f64>]| pair[0].is_some_and(|number| Some(number + 1.0) == pair[1]);
    head.len() >= MIN_NUMBERED_ROWS && head.windows(2).all(counts_up)
}

/// Whether its own column of units has only texts that would exclude it if they stood in its heading.
fn has_foreign_unit(numeric: NumericColumns<'_>, column: usize) -> bool {
    let Some(units) = numeric.own_unit_column(column) else {
        return false;
    };
    let texts = numeric.table.texts(units);
    !texts.is_empty()
        && texts
            .iter()
            .all(|text| Heading::read(&format!("({text})")).is_derived())
}

/// Whether a column that is skipped by default may have energy that the meter counted.
pub(in crate::layout) fn may_count(heading: &Heading) -> bool {
    heading.is_battery() && heading.is_at_grid() && !heading.is_measurement
        || heading.is_derived() && heading.may_be_heater()
}

/// Whether a row of units, a column of units or its own cells have a column in volts, amperes or the like.
pub(in crate::layout) fn has_measurement_unit(numeric: NumericColumns<'_>, column: usize) -> bool {
    let NumericColumns { table, title, .. } = numeric;
    let are_all = |column: usize, matches: fn(&str) -> bool| {
        !table.is_empty(column) && table.cells(column).all(matches)
    };
    let ends_in_unit = |cell: &str| {
        measurement::is_unit(cell.trim_start_matches(|c: char| c.is_ascii_digit() || " +-.,".contains(c)))
    };
    let own_unit = numeric.own_unit_column(column);

    title.is_measurement(column) && table.headings[column].unit().is_none()
        || own_unit.is_some_and(|unit| are_all(unit, measurement::is_unit))
        || are_all(column, ends_in_unit)
}
