//! Records a table's detected layout, and compares a table with its record (manual, "Saved layouts and
//! strict reading").

use std::collections::BTreeMap;

use super::candidate::Candidate;
use super::{Layout, Series, TimeColumns, Title, known};
use crate::base::error::Error;
use crate::heading::rank::{Form, Measure, Rank};
use crate::options::{Column, Options, Role, Values};
use crate::saved::{self, SavedTable, changed, distinct};

/// Turns what was inferred into options. What the title states is left to each file.
pub(super) fn record(table: &Candidate<'_>, layout: &Layout, title: &Title) -> SavedTable {
    let mut marks = layout.series.iter().filter_map(|one| one.mark);
    let mut saved = SavedTable {
        headings: distinct(&table.names),
        step_seconds: [layout.step].into(),
        local_times: layout.has_local_times,
        takes_grid: layout.registers.takes_grid,
        read: Options {
            time_zone: layout.has_local_times.then(|| layout.zone.clone()),
            stamp: match layout.when {
                TimeColumns::One(..) if layout.counters.are_all() => None,
                TimeColumns::One(_, label) | TimeColumns::Hour { names: label, .. } => Some(label),
                _ => None,
            },
            dates: layout.order,
            decimal: marks.next().filter(|first| marks.all(|mark| mark == *first)),
            ..Options::default()
        },
        ..SavedTable::default()
    };
    if !layout.when.has_row_per_day() {
        record_columns(table, layout, title, &mut saved);
    }
    saved
}

/// Records each heading's role. Columns of times, and most describing ones, are detected anew in each file.
fn record_columns(table: &Candidate<'_>, layout: &Layout, title: &Title, saved: &mut SavedTable) {
    let times = layout.when.columns();
    let descriptors = &layout.descriptors;
    let series: BTreeMap<usize, &Series> = layout.series.iter().map(|one| (one.column, one)).collect();

    let mut by_name = BTreeMap::<&String, Vec<usize>>::new();
    for (column, name) in table.names.iter().enumerate() {
        by_name.entry(name).or_default().push(column);
    }
    if !saved.headings.iter().any(String::is_empty) {
        by_name.remove(&String::new());
    }

    for (name, columns) in by_name {
        let is_unused = |column: &usize| {
            table.is_zero(*column)
                && table
                    .role(*column)
                    .is_none_or(|role| matches!(role, Column::Values(_)))
                && !table.headings[*column].is_derived()
                && (table.is_numeric(*column) || table.is_empty(*column))
        };
        let role = match (columns.iter().find_map(|column| series.get(column)), &columns[..]) {
            (Some(one), _) => {
                saved
                    .fallbacks
                    .extend(one.spare_for.map(|of| (name.clone(), table.names[of].clone())));
                Column::Values(values(table, layout, title, one))
            }
            (None, [only]) if descriptors.meter == Some(*only) => Column::Role(Role::Meter),
            (None, [only]) if descriptors.register == Some(*only) => Column::Role(Role::Register),
            _ if columns
                .iter()
                .any(|column| times.contains(column) || descriptors.has(*column)) =>
            {
                continue;
            }
            _ if columns.iter().all(is_unused) => {
                saved.unused.insert(name.clone());
                continue;
            }
            // A text that says nothing today may tell rows of gas or feed-in apart tomorrow.
            _ if !columns.iter().any(|column| table.is_numeric(*column)) => continue,
            _ if table.headings[columns[0]].is_meter_id() => continue,
            _ => Column::Role(Role::Ignore),
        };
        saved.read.columns.insert(name.clone(), role);
    }
}

/// A column's entry, without the meter and the direction that the title or the options gave it.
fn values(table: &Candidate<'_>, layout: &Layout, title: &Title, one: &Series) -> Values {
    let heading = &table.headings[one.column];
    let listed = table.listed(one.column).cloned().unwrap_or_default();
    let has_titled_flow =
        title.flow_above(one.column).is_some() || heading.flow().is_none() && title.label.is_some();
    let has_own_meter = title.meter_above(one.column).is_none() && table.options.meter.is_none();
    Values {
        meter: if has_own_meter { one.meter.clone() } else { None },
        unit: listed.unit.or(heading.unit()),
        flow: listed.flow.or(if has_titled_flow { None } else { one.flow }),
        counter: layout.counters.of_column(one.column),
        negative: None,
        ..listed
    }
}

/// Whether a saved table, a known layout or the user's `columns` describe all of these headings.
pub(super) fn is_described(given: &saved::Layout, headings: &[String]) -> bool {
    if given.is_saved() {
        return given.table(headings).is_some();
    }
    let is_listed = |name: &String| name.trim().is_empty() || given.options.column(name).is_some();
    known::find(headings).is_some() || headings.iter().all(is_listed)
}

/// Refuses a table whose rows differ from those that its saved or known layout describes.
pub(super) fn check(table: &Candidate<'_>, layout: &Layout) -> Result<(), Error> {
    let refuse = |how: String| Err(changed(table.line, &how));
    let times = layout.when.columns();
    let is_unexpected = |column: &usize| {
        let name = &table.names[*column];
        let heading = &table.headings[*column];
        let should_be_empty = match table.saved {
            Some(saved) => saved.unused.contains(name) || name.is_empty() || heading.may_be_energy(),
            None => name.is_empty() || table.options.lists_values() && heading.may_be_energy(),
        };
        should_be_empty
            && table.role(*column).is_none()
            && !times.contains(column)
            && !layout.descriptors.has(*column)
            && table
                .numbers(*column)
                .iter()
                .flatten()
                .any(|number| *number != 0.0)
    };
    if !layout.when.has_row_per_day()
        && let Some(column) = table.columns().find(is_unexpected)
    {
        return refuse(format!(
            "{} has values, which the layout doesn't expect",
            table.name(column)
        ));
    }

    let Some(saved) = table.saved else { return Ok(()) };
    // A logger's step may vary by a tenth, and powers that hold have none.
    let is_near = |step: &i64| step.abs_diff(layout.step) <= step.unsigned_abs() / 10;
    if layout.holds != Some(true) && !saved.step_seconds.iter().any(is_near) {
        return refuse(format!(
            "its step of {} seconds is not in the layout's `step_seconds`",
            layout.step
        ));
    }
    match (saved.local_times, layout.has_local_times) {
        (false, true) => refuse("its times have lost their offset from UTC".to_owned()),
        (true, false) => refuse("its times now have an offset from UTC".to_owned()),
        _ => Ok(()),
    }
}

/// Removes the columns that the saved table has as fallbacks, and returns them ranked.
pub(super) fn take_fallbacks(table: &Candidate<'_>, series: &mut Vec<Series>) -> Vec<Series> {
    let target = |one: &Series| table.saved?.fallbacks.get(&table.names[one.column]);
    let mut spares: Vec<Series> = series.extract_if(.., |one| target(one).is_some()).collect();
    spares.retain_mut(|spare| {
        let is_target =
            |one: &&Series| Some(&table.names[one.column]) == target(spare) && one.meter == spare.meter;
        let Some(of) = series.iter().find(is_target) else {
            return false;
        };

        let heading = &table.headings[spare.column];
        let measure = heading.measure();
        let is_part = measure == Measure::Whole && spare.is_power() == of.is_power();
        let (form, is_part) = heading.obis_form.unwrap_or((Form::Profile, is_part));
        let form = if spare.is_power() { Form::Power } else { form };
        spare.rank = Rank {
            measure,
            form,
            is_part,
            ..Rank::default()
        };
        spare.spare_for = Some(of.column);
        true
    });
    spares
}
