//! Numeric columns that are no metered electricity, such as prices, ids and voltages.

use crate::heading::exclusions::Exclusion;
use crate::heading::{Heading, measurement};
use crate::layout::candidate::Candidate;
use crate::layout::descriptors::{Descriptors, describing};
use crate::layout::title::Title;

/// Why a column of numbers is certainly no metered electricity.
pub(super) fn other(
    table: &Candidate<'_>,
    column: usize,
    numbers: &[usize],
    descriptors: &Descriptors,
    title: &Title,
) -> Option<&'static str> {
    let heading = &table.headings[column];
    let is_row_number = || {
        let numbers = table.numbers(column);
        let head = &numbers[..table.sample.head];
        head.len() >= 4
            && head
                .windows(2)
                .all(|pair| pair[0].is_some() && pair[0].map(|number| number + 1.0) == pair[1])
    };
    let own_unit = describing(&descriptors.units, column, numbers).filter(|_| descriptors.units.len() > 1);
    let is_foreign = |text: &str| Heading::read(&format!("({text})")).is_derived();
    let has_foreign_unit = own_unit
        .map(|unit| table.texts(unit))
        .is_some_and(|texts| !texts.is_empty() && texts.into_iter().all(is_foreign));
    let is_plain = heading.unit().is_none() && heading.flow().is_none() && !heading.is_amount();
    heading.foreign.map(Exclusion::text).or_else(|| match () {
        () if title.is_total(column) => Some("sum of other columns"),
        () if heading.is_only_price()
            && numbers
                .iter()
                .any(|other| table.headings[*other].unit().is_some()) =>
        {
            Some(Exclusion::Price.text())
        }
        () if has_foreign_unit || has_measurement_unit(table, column, numbers, descriptors, title) => {
            Some("its unit is not one of active energy")
        }
        () if is_plain && numbers.len() > 1 && is_row_number() => Some("row number"),
        () if is_plain
            && heading.is_identifier()
            && heading.meter.is_none()
            && heading.label.chars().all(|c| !c.is_ascii_digit())
            && !table.has_fractions(column) =>
        {
            Some("an id or a part of the date")
        }
        () => None,
    })
}

/// Whether a column that is skipped by default may have energy that the meter counted.
pub(in crate::layout) fn may_count(heading: &Heading) -> bool {
    heading.is_battery() && heading.is_at_grid() && !heading.is_measurement
        || heading.is_derived() && heading.may_be_heater()
}

/// Whether a row of units, a column of units or its own cells have a column in volts, amperes or the like.
pub(in crate::layout) fn has_measurement_unit(
    table: &Candidate<'_>,
    column: usize,
    numbers: &[usize],
    descriptors: &Descriptors,
    title: &Title,
) -> bool {
    let are_all = |column: usize, is: fn(&str) -> bool| {
        table.cells(column).next().is_some() && table.cells(column).all(is)
    };
    let ends_in_unit = |cell: &str| {
        measurement::is_unit(cell.trim_start_matches(|c: char| c.is_ascii_digit() || " +-.,".contains(c)))
    };
    let own_unit = describing(&descriptors.units, column, numbers).filter(|_| descriptors.units.len() > 1);
    title.is_measurement(column) && table.headings[column].unit().is_none()
        || own_unit.is_some_and(|unit| are_all(unit, measurement::is_unit))
        || are_all(column, ends_in_unit)
}
