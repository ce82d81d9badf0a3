//! Describes the columns that may be energy, whether or not a layout was found for them.

use std::collections::BTreeSet;

use super::spacing::Spacing;
use crate::base::decision::Point;
use crate::base::number::split_unit;
use crate::heading::Heading;
use crate::heading::exclusions::Exclusion;
use crate::layout::candidate::Candidate;
use crate::layout::series::{self, NumericColumns};
use crate::layout::shape::LIKELY_COUNTER;
use crate::layout::{Descriptors, Layout, RowType, Series, TimeColumns, Title, patterns};
use crate::options::Values;
use crate::output::outline::{Outline, Total};

/// What the outlines of a table's columns have in common.
struct Outliner<'a> {
    numeric: NumericColumns<'a>,
    layout: Option<&'a Layout>,
    /// The columns that the layout takes.
    taken: Option<BTreeSet<usize>>,
    /// `None` unless the rows are regularly spaced.
    step: Option<i64>,
    /// Whether any column has a unit.
    has_units: bool,
    /// Whether any column with a unit names no meter.
    has_unnamed: bool,
}

/// Their totals are still 0. `open` are the points of the table's question or assumptions.
pub(in crate::layout) fn outlines(
    table: &Candidate<'_>,
    when: &TimeColumns,
    step: i64,
    descriptors: &Descriptors,
    title: &Title,
    layout: Option<&Layout>,
    open: &[&Point],
) -> Vec<Outline> {
    if table.sample.rows.is_empty() || when.has_row_per_day() {
        return Vec::new();
    }
    let times = when.columns();
    let is_numeric = |column: &usize| {
        !times.contains(column) && !descriptors.has(*column) && series::has_values(table, *column)
    };
    let columns: Vec<usize> = table.columns().filter(is_numeric).collect();
    let numeric = NumericColumns {
        table,
        columns: &columns,
        descriptors,
        title,
    };

    let plain = choices(numeric, open);
    let mut named = plain.clone();
    if table.options.meter.is_none() && descriptors.meter.is_none() && descriptors.register.is_none() {
        patterns::name_meters(table, &mut named);
        series::name_meters(table, &mut named);
    }

    let taken_columns = |layout: &Layout| {
        let taken = layout.series.iter().filter(|one| one.spare_for.is_none());
        taken.map(|one| one.column).collect()
    };
    let outliner = Outliner {
        numeric,
        layout,
        taken: layout.map(taken_columns),
        step: (Spacing::of(table, descriptors, step) == Spacing::Regular).then_some(step),
        has_units: plain.iter().any(|one| has_unit(table, one)),
        has_unnamed: named
            .iter()
            .any(|one| one.meter.is_none() && has_unit(table, one)),
    };
    let pairs = named.iter().zip(&plain);
    let mut outlines = Vec::from_iter(pairs.map(|(one, plain)| outliner.outline(one, plain)));

    // A draft lists other measurements in a comment.
    if table.given.is_drafting {
        for column in columns.iter().copied() {
            let is_choice = plain.binary_search_by_key(&column, |one| one.column).is_ok();
            if !is_choice && table.role(column).is_none() && is_measurement(numeric, column) {
                outlines.push(Outline {
                    name: table.name(column),
                    is_measurement: true,
                    ..Outline::default()
                });
            }
        }
    }
    outlines
}

/// The columns that a layout might list, in order. A battery's are a choice only where they are asked about.
fn choices(numeric: NumericColumns<'_>, open: &[&Point]) -> Vec<Series> {
    let table = numeric.table;
    let mut choices = series::possible(numeric);
    for column in numeric.columns.iter().copied() {
        let names_it =
            |point: &&Point| matches!(point, Point::Columns(names) if names.contains(&table.names[column]));
        if table.headings[column].is_battery()
            && open.iter().any(names_it)
            && let Err(place) = choices.binary_search_by_key(&column, |one| one.column)
        {
            choices.insert(place, series::describe(numeric, column));
        }
    }
    choices
}

fn has_unit(table: &Candidate<'_>, one: &Series) -> bool {
    one.unit.is_some()
        || one.unit_column.is_some()
        || table.cells(one.column).any(|cell| split_unit(cell).1.is_some())
}

fn is_measurement(numeric: NumericColumns<'_>, column: usize) -> bool {
    let heading = &numeric.table.headings[column];
    heading.is_measurement
        || matches!(heading.foreign, Some(Exclusion::NotEnergy | Exclusion::Reactive))
        || series::has_measurement_unit(numeric, column)
}

impl Outliner<'_> {
    /// `plain` is the same column as `one`, before a pattern or its heading made it a meter.
    fn outline(&self, one: &Series, plain: &Series) -> Outline {
        let table = self.numeric.table;
        let descriptors = self.numeric.descriptors;
        let column = one.column;
        let heading = &table.headings[column];
        let entry = self.entry(one, plain);

        let is_like_first = |row: &[String]| RowType::is_same(descriptors, row, &table.sample.rows[0]);
        let trend = table.trend_in(column, is_like_first);
        let stated_counter = entry.counter.or(table.options.counter);
        let is_amount = one.is_power()
            || table.is_zero(column)
            || trend.is_erratic() && !trend.starts_above(LIKELY_COUNTER);
        let moves_like_counter =
            trend.is_clearly_a_counter() || trend.rises_from_high() && !trend.is_erratic();
        let is_counter =
            !is_amount && (heading.is_counter() || stated_counter == Some(true) || moves_like_counter);

        // The range of several counters is no energy, so it gets no unit.
        let has_several_counters = is_counter && !table.sample.rows.iter().all(|row| is_like_first(row));
        let in_rows = || Heading::read(table.cells(one.unit_column?).next()?).unit();
        let unit = if has_several_counters {
            None
        } else {
            one.unit.or_else(in_rows)
        };

        Outline {
            name: table.names[column].clone(),
            meter: one.meter.clone(),
            has_unit: has_unit(table, one),
            may_be_counter: !is_amount,
            is_measurement: false,
            has_form: stated_counter.is_some() || is_amount != heading.is_counter(),
            is_taken: self.taken.as_ref().map(|taken| taken.contains(&column)),
            entry,
            total: Total {
                column,
                mark: table.proved_mark(column),
                unit,
                step: self.step,
                is_counter,
                ..Total::default()
            },
        }
    }

    /// The column's entry in a draft, as far as it is certain.
    fn entry(&self, one: &Series, plain: &Series) -> Values {
        let table = self.numeric.table;
        let heading = &table.headings[one.column];
        let mut entry = table.listed(one.column).cloned().unwrap_or_default();

        // A column that is listed by its name is no longer a meter by a pattern or by its heading, so its
        // entry must say that.
        if entry.meter.is_none() && plain.meter.is_none() && table.options.meter.is_none() {
            let detected = self
                .layout
                .and_then(|layout| layout.series.iter().find(|other| other.column == one.column));
            entry.meter.clone_from(&detected.unwrap_or(one).meter);
        }

        // Where other columns have their units, one without may be a number or a state: `PV string`.
        let is_clear = !heading.has_doubtful_flow() && (has_unit(table, one) || !self.has_units);
        let may_be_part = self.has_unnamed && series::has_prefix(table, plain);
        if entry.flow.is_none() && is_clear && !may_be_part && one.flow == heading.flow() {
            entry.flow = one.flow;
        }
        entry
    }
}
