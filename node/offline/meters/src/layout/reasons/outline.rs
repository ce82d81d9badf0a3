//! Describes the columns that may be energy, whether or not a layout was found for them.

use std::collections::BTreeSet;

use super::spacing::Spacing;
use crate::base::decision::Point;
use crate::base::number::split_unit;
use crate::heading::Heading;
use crate::heading::exclusions::Exclusion;
use crate::layout::candidate::Candidate;
use crate::layout::{Descriptors, Layout, RowType, Series, TimeColumns, Title, patterns, series};
use crate::output::outline::{Outline, Total};

/// Their totals are still 0. `open` are the points of the table's question or assumptions.
pub(in crate::layout) fn outlines(
    table: &Candidate<'_>,
    (when, step): (&TimeColumns, i64),
    descriptors: &Descriptors,
    title: &Title,
    (layout, open): (Option<&Layout>, &[&Point]),
) -> Vec<Outline> {
    let (Some(first), false) = (table.sample.rows.first(), matches!(when, TimeColumns::Day { .. })) else {
        return Vec::new();
    };
    let times = when.columns();
    let is_numeric = |column: &usize| {
        !times.contains(column) && !descriptors.has(*column) && series::has_values(table, *column)
    };
    let numeric: Vec<usize> = (0..table.names.len()).filter(is_numeric).collect();
    let mut plain = series::possible(table, &numeric, descriptors, title);
    // A battery's columns are a choice only where they are asked about.
    for column in numeric
        .iter()
        .filter(|column| table.headings[**column].is_battery())
    {
        let names_it =
            |point: &&Point| matches!(point, Point::Columns(names) if names.contains(&table.names[*column]));
        if open.iter().any(names_it)
            && let Err(place) = plain.binary_search_by_key(column, |one| one.column)
        {
            plain.insert(
                place,
                series::describe(table, *column, (descriptors, &numeric), title),
            );
        }
    }
    // A column that is listed by its name is no longer a meter by a pattern or by its heading, so its entry must say that.
    let mut named = plain.clone();
    if table.options.meter.is_none() && descriptors.meter.is_none() && descriptors.register.is_none() {
        patterns::name_meters(table, &mut named);
        series::name_meters(table, &mut named);
    }
    let taken = layout.map(|layout| {
        layout
            .series
            .iter()
            .filter(|one| one.spare_for.is_none())
            .map(|one| one.column)
            .collect::<BTreeSet<_>>()
    });
    let step = Some(step).filter(|step| Spacing::of(table, descriptors, *step) == Spacing::Regular);
    let is_like_first =
        |row: &[String]| RowType::cells(descriptors, row).eq(RowType::cells(descriptors, first));
    let has_unit = |one: &Series| {
        one.unit.is_some()
            || one.unit_column.is_some()
            || table.cells(one.column).any(|cell| split_unit(cell).1.is_some())
    };
    let has_units = plain.iter().any(has_unit);
    let outline = |(one, plain): (&Series, &Series)| {
        let column = one.column;
        let heading = &table.headings[one.column];
        let trend = table.trend(column, is_like_first);
        let mut entry = table.listed(column).cloned().unwrap_or_default();
        let detected = layout.and_then(|layout| layout.series.iter().find(|other| other.column == column));
        let meter = detected.unwrap_or(one).meter.clone();
        entry.meter = entry
            .meter
            .or(meter.filter(|_| plain.meter.is_none() && table.options.meter.is_none()));
        // Where other columns have their units, one without may be a number or a state: `PV string`.
        let is_clear = !heading.has_doubtful_flow() && (has_unit(one) || !has_units);
        entry.flow = entry
            .flow
            .or(heading.flow().filter(|flow| is_clear && one.flow == Some(*flow)));
        let is_amount =
            one.is_power() || table.is_zero(column) || trend.is_erratic() && !trend.starts_above(20.0);
        let is_counter = !is_amount
            && (heading.is_counter()
                || entry.counter.or(table.options.counter) == Some(true)
                || trend.is_clearly_a_counter()
                || trend.rises > 0 && !trend.is_erratic() && trend.starts_above(20.0));
        let in_rows = || Heading::read(table.cells(one.unit_column?).next()?).unit();
        Outline {
            name: table.names[column].clone(),
            meter: one.meter.clone(),
            has_unit: has_unit(one),
            may_be_counter: !is_amount,
            is_measurement: false,
            has_form: entry.counter.or(table.options.counter).is_some() || is_amount != heading.is_counter(),
            is_taken: taken.as_ref().map(|taken| taken.contains(&column)),
            entry,
            total: Total {
                column,
                mark: table.proved_mark(column),
                // The range of several counters is no energy.
                unit: one
                    .unit
                    .or_else(in_rows)
                    .filter(|_| !is_counter || table.sample.rows.iter().all(|row| is_like_first(row))),
                step,
                is_counter,
                ..Total::default()
            },
        }
    };
    let is_measurement = |column: &&usize| {
        let heading = &table.headings[**column];
        table.given.is_drafting
            && table.role(**column).is_none()
            && plain.binary_search_by_key(*column, |one| one.column).is_err()
            && (heading.is_measurement
                || matches!(heading.foreign, Some(Exclusion::NotEnergy | Exclusion::Reactive))
                || series::has_measurement_unit(table, **column, &numeric, descriptors, title))
    };
    let measurements = numeric.iter().filter(is_measurement).map(|column| Outline {
        name: table.name(*column),
        is_measurement: true,
        ..Outline::default()
    });
    named
        .iter()
        .zip(&plain)
        .map(outline)
        .chain(measurements)
        .collect()
}
