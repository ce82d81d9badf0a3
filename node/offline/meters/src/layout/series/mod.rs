//! Classifies numeric columns by their headings.

mod direction;
mod not_energy;

use super::candidate::Candidate;
use super::descriptors::{Descriptors, describing};
use super::title::Title;
use super::{Notes, day_rows};
use crate::base::advice::Advice;
use crate::base::decision::{Point, Reason};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_number, split_unit};
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::heading::quantity::Quantity;
use crate::heading::rank::Rank;
use crate::options::{Column, Values};
pub(super) use direction::find_signs;
use direction::{infer_drawn, stated_sign};
use not_energy::other;
pub(super) use not_energy::{has_measurement_unit, may_count};

/// A column of values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    pub(crate) column: usize,
    pub(crate) meter: Option<String>,
    pub(crate) label: String,
    pub(crate) unit: Option<Unit>,
    pub(crate) flow: Option<Flow>,
    /// What its heading says that it counts.
    pub(crate) quantity: Option<Quantity>,
    /// The user or a known layout states the direction.
    pub(crate) is_flow_stated: bool,
    /// Only a saved table states it, so it may have been a guess.
    pub(crate) is_flow_saved: bool,
    /// A layout lists it.
    pub(crate) is_listed: bool,
    /// The columns with each row's unit and quality.
    pub(crate) unit_column: Option<usize>,
    pub(crate) quality_column: Option<usize>,
    /// `None` if no sampled number has a fraction.
    pub(crate) mark: Option<DecimalMark>,
    pub(crate) rank: Rank,
    /// The column that has the same energy and comes first.
    pub(crate) spare_for: Option<usize>,
    /// If its signs give the direction: whether the positive ones are fed in.
    pub(crate) positive_is_fed_in: Option<bool>,
}

impl Series {
    /// The only series of a table with a row a day.
    pub(super) fn day(
        table: &Candidate<'_>,
        times: &day_rows::Times,
        title: &Title,
        descriptors: &Descriptors,
    ) -> Result<Self, Error> {
        let options = table.options;
        let column = times.columns.keys().next().copied().unwrap_or_default();
        let pattern = |column: usize| {
            toml::Value::from(day_rows::split_number(&table.names[column]).unwrap_or_default().0)
        };
        if let Some(rival) = times.rival {
            return Err(Error::ask(
                Point::Other,
                format!(
                    "line {}: each day has the columns {} and {}. Read the file once for each, ignoring the other",
                    table.line,
                    pattern(column),
                    pattern(rival)
                ),
                Advice::layout(format!("columns = {{ {} = \"ignore\" }}", pattern(rival))),
            ));
        }
        let heading = &table.headings[column];
        let own = heading.flow().map(|flow| {
            (
                heading
                    .label
                    .replace(|c: char| c.is_ascii_digit() || c == '_', " ")
                    .trim()
                    .to_owned(),
                Some(flow),
            )
        });
        let (label, flow) = own
            .or(title.label.clone())
            .unwrap_or_else(|| ("energy".to_owned(), None));
        Ok(Self {
            column,
            label,
            unit: table
                .own_unit(column)
                .or(heading.unit())
                .or(options.unit)
                .or(title.unit),
            flow: flow.or(options.flow),
            is_flow_stated: options.flow.is_some(),
            positive_is_fed_in: stated_sign(table, column),
            unit_column: descriptors.units.first().copied(),
            quality_column: descriptors.qualities.first().copied(),
            ..Self::default()
        })
    }

    pub(crate) fn is_power(&self) -> bool {
        self.unit.is_some_and(Unit::is_power)
    }
}

/// Rows that make a table of numbers one of values, though no heading says so.
const MANY: usize = 8;

/// Whether a column has numbers, or should have by its heading. One that is empty so far may fill up later.
pub(super) fn has_values(table: &Candidate<'_>, column: usize) -> bool {
    let heading = &table.headings[column];
    let is_expected = table.listed(column).is_some() || heading.unit().is_some() || heading.flow().is_some();
    let is_amount = |cell: &str| {
        is_number(cell)
            || cell.starts_with(|c: char| c.is_ascii_digit()) && ParsedTime::parse(cell, None).is_none()
    };
    match table.cells(column).next() {
        None if table
            .saved
            .is_some_and(|saved| saved.fallbacks.values().any(|of| *of == table.names[column])) =>
        {
            true
        }
        None => !table.sample.is_complete && (is_expected || heading.meter.is_some()),
        Some(_) => table.is_numeric(column) || is_expected && table.cells(column).any(is_amount),
    }
}

/// The columns of numbers that are metered values by their headings, and those whose headings say nothing known.
pub(super) fn series(
    table: &Candidate<'_>,
    numbers: &[usize],
    descriptors: &Descriptors,
    title: &Title,
    notes: &mut Notes,
) -> (Vec<Series>, Vec<Series>) {
    let mut columns = Vec::new();
    // A known layout ignores a column because it takes another one of the same direction.
    let is_replaced = |column: usize| {
        let flow = table.headings[column].flow();
        let has_it = |other: &usize| {
            table
                .listed(*other)
                .is_some_and(|said| said.flow.or(table.headings[*other].flow()) == flow)
        };
        flow.is_none() || table.user.lists_values() || numbers.iter().any(has_it)
    };
    for column in numbers.iter().copied() {
        match (
            table.role(column),
            other(table, column, numbers, descriptors, title),
        ) {
            (Some(Column::Quality { .. }), _) => {}
            (Some(Column::Role(_)), _) if table.user.column(&table.names[column]).is_some() => {}
            (Some(Column::Role(_)), None) if !is_replaced(column) => columns.push(column),
            (Some(Column::Role(_)), reason) => notes.skip(
                Reason::Known,
                table.name(column),
                reason.unwrap_or("not metered energy in this portal's layout"),
            ),
            (Some(Column::Values(_)), _) if title.is_total(column) => notes.skip(
                Reason::Known,
                format!("totals of {}", table.name(column)),
                "sum of other columns",
            ),
            (Some(Column::Values(_)), _) => columns.push(column),
            (None, _) if table.user.lists_values() => notes.skip(
                Reason::Stated,
                table.name(column),
                "not in the layout's `columns`",
            ),
            (None, Some(reason))
                if table.headings[column].may_be_battery_load() && !table.is_zero(column) =>
            {
                notes.omit(table, column, Reason::Guessed, reason);
            }
            (None, Some(reason)) => notes.skip(Reason::Known, table.name(column), reason),
            (None, None) => columns.push(column),
        }
    }
    let describe = |column: &usize| describe(table, *column, (descriptors, numbers), title);
    let mut all: Vec<Series> = columns.iter().map(describe).collect();
    infer_drawn(table, &mut all, notes);
    let is_known = |one: &Series| {
        let heading = &table.headings[one.column];
        let has_cell_unit = table.cells(one.column).any(|cell| split_unit(cell).1.is_some());
        one.is_listed
            || one.quantity.is_some()
            || heading.may_be_energy()
            || heading.meter.is_some()
            || has_cell_unit
            || title.meter_above(one.column).is_some() && heading.label.is_empty()
            || title.unit_above(one.column).is_some()
    };
    // Where no heading says anything known, they may be names of houses.
    let named = all.iter().filter(|one| one.column < table.width).count();
    let is_nameless = (named == 1 || table.sample.rows.len() >= MANY) && !all.iter().any(is_known);
    let has_layout = table.known.is_some() && all.iter().any(|one| one.is_listed);
    let is_taken = |one: &Series| {
        if has_layout {
            one.is_listed
        } else {
            is_known(one) || is_nameless && one.column < table.width
        }
    };
    let (mut found, unknown): (Vec<_>, Vec<_>) = all.into_iter().partition(is_taken);
    // Of one column the user knows best.
    if let ([one], Some(flow)) = (&mut found[..], table.user.flow) {
        one.flow = Some(flow);
        one.is_flow_stated = true;
    }
    (found, unknown)
}

/// All columns that a layout might list as values, whichever it does list.
pub(super) fn possible(
    table: &Candidate<'_>,
    numbers: &[usize],
    descriptors: &Descriptors,
    title: &Title,
) -> Vec<Series> {
    let is_possible = |column: &&usize| match table.role(**column) {
        Some(role) => matches!(role, Column::Values(_)),
        None => {
            may_count(&table.headings[**column])
                || table.headings[**column].may_be_battery_load()
                || other(table, **column, numbers, descriptors, title).is_none()
        }
    };
    numbers
        .iter()
        .filter(is_possible)
        .map(|column| describe(table, *column, (descriptors, numbers), title))
        .collect()
}

/// What layout, title and heading say of a column.
pub(super) fn describe(
    table: &Candidate<'_>,
    column: usize,
    (descriptors, numbers): (&Descriptors, &[usize]),
    title: &Title,
) -> Series {
    let heading = &table.headings[column];
    let said = table.listed(column).cloned().unwrap_or_else(Values::default);
    let (prefix, rest) = split_prefix(&heading.label);
    let titled = title
        .label
        .as_ref()
        .filter(|_| heading.flow().is_none() && descriptors.register.is_none());
    let is_shared = descriptors.units.len() == 1 && numbers.len() > 1 && heading.unit().is_some();
    let unit_column = describing(&descriptors.units, column, numbers).filter(|_| {
        !is_shared
            || numbers
                .iter()
                .filter(|other| table.headings[**other].may_be_energy())
                .nth(1)
                .is_none()
    });
    let of_column = || {
        let texts = table.texts(unit_column.filter(|_| descriptors.units.len() > 1)?);
        Heading::read(texts.first().filter(|_| texts.len() == 1)?).unit()
    };
    let of_cells = || {
        let mut units = table.cells(column).filter_map(|cell| split_unit(cell).1);
        units.next().filter(|first| units.all(|unit| unit == *first))
    };
    let of_peak = table
        .options
        .peak_kw
        .as_ref()
        .filter(|_| heading.is("pload"))
        .map(|_| Unit::KW);
    let of_file = title
        .flow_above(column)
        .or(heading.flow())
        .or(titled.and_then(|(_, flow)| *flow));
    let flow = said.flow.or(of_file).or(table.options.flow);
    Series {
        column,
        meter: said
            .meter
            .or(title.meter_above(column))
            .or_else(|| heading.meter.clone())
            .or(prefix),
        label: said
            .label
            .or_else(|| titled.map(|(label, _)| label.clone()))
            .unwrap_or(rest),
        unit: table
            .own_unit(column)
            .or(heading.unit())
            .or_else(of_column)
            .or(title.unit_above(column))
            .or_else(of_cells)
            .or(said.unit)
            .or(table.options.unit)
            .or(title.unit)
            .or(of_peak),
        flow,
        quantity: heading.quantity(),
        is_flow_stated: said.flow.is_some() || flow.is_some() && flow == table.options.flow,
        is_listed: table.listed(column).is_some(),
        is_flow_saved: table.is_only_saved(column) && table.options.flow.is_none(),
        positive_is_fed_in: stated_sign(table, column),
        unit_column,
        quality_column: describing(&descriptors.qualities, column, numbers),
        ..Series::default()
    }
}

/// Whether a column's heading says nothing known, and so is the name of a house or a member.
pub(super) fn is_name(table: &Candidate<'_>, one: &Series) -> bool {
    let heading = &table.headings[one.column];
    let is_only_part =
        heading.is_part() && heading.subject().is_empty() && !heading.label.starts_with(['T', 'F']);
    one.meter.is_none() && one.quantity.is_none() && !heading.is_energy() && !one.is_listed && !is_only_part
}

/// Columns that are all named after someone are a meter each.
pub(super) fn name_meters(table: &Candidate<'_>, series: &mut [Series]) {
    if series.len() > 1 && series.iter().all(|one| is_name(table, one)) {
        for one in series {
            let label = &table.headings[one.column].label;
            one.meter = Some(
                if label.is_empty() {
                    &table.names[one.column]
                } else {
                    label
                }
                .clone(),
            );
        }
    }
}

/// `DE_KN_residential1_grid_import` is a meter and what it counts; `Verbrauch` only the latter.
fn split_prefix(label: &str) -> (Option<String>, String) {
    let mut at = 0;
    for (place, _) in label.match_indices('_') {
        let before = &label[..place];
        let after = &label[place + 1..];
        if label[at..place].bytes().any(|b| b.is_ascii_digit()) && !after.bytes().any(|b| b.is_ascii_digit())
        {
            return (Some(before.to_owned()), after.to_owned());
        }
        at = place + 1;
    }
    (None, label.to_owned())
}
