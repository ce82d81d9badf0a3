//! Classifies numeric columns by their headings.

mod direction;
mod not_energy;

use std::collections::BTreeMap;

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
use crate::heading::rank::{Form, Rank};
use crate::options::Column;
pub(super) use direction::{NEGATIVE_TO_POSITIVE, find_signs};
use direction::{infer_drawn, stated_sign};
use not_energy::exclusion;
pub(super) use not_energy::{has_measurement_unit, may_count};

/// This many rows make a table of numbers one of values, though no heading says so.
const MIN_ROWS_WITHOUT_KNOWN_HEADING: usize = 8;

/// A table's numeric columns, with what describes them.
#[derive(Clone, Copy)]
pub(super) struct NumericColumns<'a> {
    pub(super) table: &'a Candidate<'a>,
    /// In ascending order.
    pub(super) columns: &'a [usize],
    pub(super) descriptors: &'a Descriptors,
    pub(super) title: &'a Title,
}

impl NumericColumns<'_> {
    /// The column of units that describes `column`, if the table has several.
    fn own_unit_column(self, column: usize) -> Option<usize> {
        if self.descriptors.units.len() <= 1 {
            return None;
        }
        describing(&self.descriptors.units, column, self.columns)
    }

    /// The column with each row's unit. A single one doesn't override the units in several headings of
    /// energy.
    fn unit_column(self, column: usize) -> Option<usize> {
        let headings = &self.table.headings;
        let columns = self.columns.iter();
        let mut energies = columns.filter(|other| headings[**other].may_be_energy());
        if self.descriptors.units.len() == 1 && headings[column].unit().is_some() && energies.nth(1).is_some()
        {
            return None;
        }
        describing(&self.descriptors.units, column, self.columns)
    }
}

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
    /// If it is a *spare*: the preferred column with the same energy, whose gaps it fills.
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
        if let Some(rival) = times.rival {
            let [own, rival] = [column, rival].map(|column| {
                let (pattern, _) = day_rows::split_number(&table.names[column]).unwrap_or_default();
                toml::Value::from(pattern)
            });
            return Err(table.ask(
                Point::Other,
                format!("each day has the columns {own} and {rival}. Read the file once for each, ignoring the other"),
                Advice::layout(format!("columns = {{ {rival} = \"ignore\" }}")),
            ));
        }

        let heading = &table.headings[column];
        let listed_flow = table.listed(column).and_then(|values| values.flow);
        let (label, flow) = if let Some(flow) = heading.flow() {
            let without_number = heading
                .label
                .replace(|c: char| c.is_ascii_digit() || c == '_', " ");
            (without_number.trim().to_owned(), Some(flow))
        } else {
            title.label.clone().unwrap_or_else(|| ("energy".to_owned(), None))
        };
        Ok(Self {
            column,
            label,
            unit: table
                .own_unit(column)
                .or(heading.unit())
                .or(options.unit)
                .or(title.unit),
            flow: listed_flow.or(flow).or(options.flow),
            is_flow_stated: listed_flow.or(options.flow).is_some(),
            positive_is_fed_in: stated_sign(table, column),
            unit_column: descriptors.units.first().copied(),
            quality_column: descriptors.qualities.first().copied(),
            ..Self::default()
        })
    }

    pub(crate) fn is_power(&self) -> bool {
        self.unit.is_some_and(Unit::is_power)
    }

    /// Its form as far as its unit shows it. Counters are told from amounts later.
    pub(super) fn form(&self) -> Form {
        if self.is_power() {
            Form::Power
        } else {
            Form::Profile
        }
    }
}

pub(super) fn by_meter(series: Vec<Series>) -> BTreeMap<Option<String>, Vec<Series>> {
    let mut meters = BTreeMap::<_, Vec<_>>::new();
    for one in series {
        meters.entry(one.meter.clone()).or_default().push(one);
    }
    meters
}

/// Whether a column has numbers, or should have by its heading. One that is empty so far may fill up later.
pub(super) fn has_values(table: &Candidate<'_>, column: usize) -> bool {
    let heading = &table.headings[column];
    let is_expected = table.listed(column).is_some() || heading.unit().is_some() || heading.flow().is_some();
    let is_amount = |cell: &str| {
        is_number(cell)
            || cell.starts_with(|c: char| c.is_ascii_digit()) && ParsedTime::parse(cell, None).is_none()
    };
    if !table.is_empty(column) {
        return table.is_numeric(column) || is_expected && table.cells(column).any(is_amount);
    }

    // An empty column stays if a saved fallback fills its gaps.
    let has_fallback = table
        .saved
        .is_some_and(|saved| saved.fallbacks.values().any(|of| *of == table.names[column]));
    has_fallback || !table.sample.is_complete && (is_expected || heading.meter.is_some())
}

/// The columns that neither a layout nor their own heading excludes. Lists the others as skipped, except
/// those that the user has given a role.
fn without_excluded(numeric: NumericColumns<'_>, notes: &mut Notes) -> Vec<usize> {
    let table = numeric.table;
    // A known layout ignores a column because it takes another one of the same direction.
    let is_replaced = |column: usize| {
        let flow = table.headings[column].flow();
        let has_it = |other: &usize| {
            table
                .listed(*other)
                .is_some_and(|values| values.flow.or(table.headings[*other].flow()) == flow)
        };
        flow.is_none() || table.user.lists_values() || numeric.columns.iter().any(has_it)
    };

    let mut kept = Vec::new();
    for column in numeric.columns.iter().copied() {
        let name = || table.name(column);
        match (table.role(column), exclusion(numeric, column)) {
            (Some(Column::Quality { .. }), _) => {}
            (Some(Column::Role(_)), _) if table.user.column(&table.names[column]).is_some() => {}
            (Some(Column::Role(_)), None) if !is_replaced(column) => kept.push(column),
            (Some(Column::Role(_)), reason) => {
                let why = reason.unwrap_or("not metered energy in this portal's layout");
                notes.skip(Reason::Known, name(), why);
            }
            (Some(Column::Values(_)), _) if numeric.title.is_total(column) => {
                let what = format!("totals of {}", name());
                notes.skip(Reason::Known, what, "sum of other columns");
            }
            (Some(Column::Values(_)), _) => kept.push(column),
            (None, _) if table.user.lists_values() => {
                notes.skip(Reason::Stated, name(), "not in the layout's `columns`");
            }
            // A car's battery may be charged through the meter.
            (None, Some(reason))
                if table.headings[column].may_be_battery_load() && !table.is_zero(column) =>
            {
                notes.omit(table, column, Reason::Guessed, reason);
            }
            (None, Some(reason)) => notes.skip(Reason::Known, name(), reason),
            (None, None) => kept.push(column),
        }
    }
    kept
}

/// The columns that are metered values by their headings, and those whose headings say nothing known.
pub(super) fn classify(numeric: NumericColumns<'_>, notes: &mut Notes) -> (Vec<Series>, Vec<Series>) {
    let NumericColumns { table, title, .. } = numeric;
    let columns = without_excluded(numeric, notes);
    let mut all: Vec<Series> = columns.iter().map(|column| describe(numeric, *column)).collect();
    infer_drawn(table, &mut all, notes);

    let are_all_expected = all.len() > 1 && all.iter().all(|one| table.is_expected_meter(one.column));
    let is_known = |one: &Series| {
        let heading = &table.headings[one.column];
        let has_cell_unit = table.cells(one.column).any(|cell| split_unit(cell).1.is_some());
        one.is_listed
            || one.quantity.is_some()
            || heading.may_be_energy()
            || heading.meter.is_some()
            || has_cell_unit
            || are_all_expected
            || title.meter_above(one.column).is_some() && heading.label.is_empty()
            || title.unit_above(one.column).is_some()
    };

    // Where no heading says anything known, they may be names of houses.
    let named = all.iter().filter(|one| one.column < table.width).count();
    let is_nameless = (named == 1 || table.sample.rows.len() >= MIN_ROWS_WITHOUT_KNOWN_HEADING)
        && !all.iter().any(is_known);
    let has_layout = table.known.is_some() && all.iter().any(|one| one.is_listed);
    let is_taken = |one: &Series| {
        if has_layout {
            one.is_listed
        } else {
            is_known(one) || is_nameless && one.column < table.width
        }
    };
    let (mut found, unknown): (Vec<_>, Vec<_>) = all.into_iter().partition(is_taken);

    // The user's direction settles a single column. `reasons::options` asks if the file is sure of the other.
    if let ([one], Some(flow)) = (&mut found[..], table.user.flow)
        && !table.has_own_flow(one.column)
    {
        one.flow = Some(flow);
        one.is_flow_stated = true;
    }
    (found, unknown)
}

/// All columns that a layout might list as values, whichever it does list.
pub(super) fn possible(numeric: NumericColumns<'_>) -> Vec<Series> {
    let table = numeric.table;
    let is_possible = |column: &usize| match table.role(*column) {
        Some(role) => matches!(role, Column::Values(_)),
        None => {
            let heading = &table.headings[*column];
            may_count(heading) || heading.may_be_battery_load() || exclusion(numeric, *column).is_none()
        }
    };
    let columns = numeric.columns.iter().copied().filter(is_possible);
    columns.map(|column| describe(numeric, column)).collect()
}

/// What layout, title and heading say of a column.
pub(super) fn describe(numeric: NumericColumns<'_>, column: usize) -> Series {
    let NumericColumns { table, title, .. } = numeric;
    let heading = &table.headings[column];
    let listed = table.listed(column).cloned().unwrap_or_default();
    let (prefix, rest) = split_prefix(&heading.label);

    // The title's label and direction apply only where neither the heading nor the rows have their own.
    let is_unlabelled = heading.flow().is_none() && numeric.descriptors.register.is_none();
    let titled = if is_unlabelled { title.label.as_ref() } else { None };
    let of_file = title
        .flow_above(column)
        .or(heading.flow())
        .or(titled.and_then(|(_, flow)| *flow));
    let flow = listed.flow.or(of_file).or(table.options.flow);

    Series {
        column,
        meter: listed
            .meter
            .or(title.meter_above(column))
            .or_else(|| heading.meter.clone())
            .or(prefix),
        label: listed
            .label
            .or_else(|| titled.map(|(label, _)| label.clone()))
            .unwrap_or(rest),
        unit: unit(numeric, column),
        flow,
        quantity: heading.quantity(),
        is_flow_stated: listed.flow.is_some() || flow.is_some() && flow == table.options.flow,
        is_listed: table.listed(column).is_some(),
        is_flow_saved: table.is_only_saved(column) && table.options.flow.is_none(),
        positive_is_fed_in: stated_sign(table, column),
        unit_column: numeric.unit_column(column),
        quality_column: describing(&numeric.descriptors.qualities, column, numeric.columns),
        ..Series::default()
    }
}

/// A column's unit. Only the user's entry for this column overrides what the file says about it (manual,
/// "What a file states wins").
fn unit(numeric: NumericColumns<'_>, column: usize) -> Option<Unit> {
    let NumericColumns { table, title, .. } = numeric;
    let heading = &table.headings[column];
    let of_column = || {
        let texts = table.texts(numeric.own_unit_column(column)?);
        if texts.len() != 1 {
            return None;
        }
        Heading::read(texts.first()?).unit()
    };
    let of_cells = || {
        let mut units = table.cells(column).filter_map(|cell| split_unit(cell).1);
        units.next().filter(|first| units.all(|unit| unit == *first))
    };
    let is_share_of_peak = table.options.peak_kw.is_some() && heading.is("pload");

    table
        .own_unit(column)
        .or(heading.unit())
        .or_else(of_column)
        .or(title.unit_above(column))
        .or_else(of_cells)
        .or(table.listed(column).and_then(|values| values.unit))
        .or(table.options.unit)
        .or(title.unit)
        .or(is_share_of_peak.then_some(Unit::KW))
}

/// Whether a column's heading says nothing known, and so is the name of a house or a member.
pub(super) fn is_name(table: &Candidate<'_>, one: &Series) -> bool {
    let heading = &table.headings[one.column];
    let is_only_part =
        heading.is_part() && heading.subject().is_empty() && !heading.label.starts_with(['T', 'F']);
    one.meter.is_none() && one.quantity.is_none() && !heading.is_energy() && !one.is_listed && !is_only_part
}

/// Whether a column has a meter only by the beginning of its heading, as `circuit1_load` does.
pub(super) fn has_prefix(table: &Candidate<'_>, one: &Series) -> bool {
    let label = &table.headings[one.column].label;
    let rest = one.meter.as_deref().and_then(|meter| label.strip_prefix(meter));
    !one.is_listed && rest.is_some_and(|rest| rest.starts_with('_'))
}

/// Columns that are all named after someone are a meter each.
pub(super) fn name_meters(table: &Candidate<'_>, series: &mut [Series]) {
    if series.len() > 1 && series.iter().all(|one| is_name(table, one)) {
        for one in series {
            let label = &table.headings[one.column].label;
            let name = if label.is_empty() {
                &table.names[one.column]
            } else {
                label
            };
            one.meter = Some(name.clone());
        }
    }
}

/// Columns that are all named after meters that the caller looks for are these meters, whatever else their
/// words may mean. That needs a stated direction, since `Load` and `PV` may also be a house's two columns.
pub(super) fn name_expected_meters(table: &Candidate<'_>, series: &mut [Series]) {
    let is_expected = |one: &Series| !one.is_listed && table.is_expected_meter(one.column);
    if series.len() < 2 || table.given.given_flow().is_none() || !series.iter().all(is_expected) {
        return;
    }

    for one in series {
        let name = &table.names[one.column];
        let is_whole = table.given.expected_meters.contains(name);
        let id = if is_whole {
            name
        } else {
            &table.headings[one.column].label
        };
        one.meter = Some(id.clone());
    }
}

/// `DE_KN_residential1_grid_import` is a meter and what it counts; `Verbrauch` only the latter.
fn split_prefix(label: &str) -> (Option<String>, String) {
    let has_digit = |text: &str| text.bytes().any(|byte| byte.is_ascii_digit());
    let mut word_start = 0;
    for (place, _) in label.match_indices('_') {
        let before = &label[..place];
        let after = &label[place + 1..];
        if has_digit(&label[word_start..place]) && !has_digit(after) {
            return (Some(before.to_owned()), after.to_owned());
        }
        word_start = place + 1;
    }
    (None, label.to_owned())
}
