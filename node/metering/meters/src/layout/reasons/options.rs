//! Asks if the direction or the meter that is given for a whole file contradicts a table (manual, "What a file
//! states wins").

use std::collections::{BTreeMap, BTreeSet};

use crate::base::contradiction;
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::Heading;
use crate::layout::candidate::Candidate;
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::series::NumericColumns;
use crate::layout::{Series, Title, suggest};
use crate::options::Column;

pub(in crate::layout) fn review(
    numeric: NumericColumns<'_>,
    series: &[Series],
    registers: &Registers,
) -> Result<(), Error> {
    let NumericColumns {
        table, descriptors, ..
    } = numeric;
    let flow = table.given.given_flow();
    let meter = table.given.options.meter.as_deref();
    if table.is_series || flow.is_none() && meter.is_none() {
        return Ok(());
    }

    // Cleaning a row's cells allocates, so neighbours of one type are passed over.
    let runs = table
        .sample
        .rows
        .chunk_by(|row, next| RowType::is_same(descriptors, row, next));
    let mut types = BTreeSet::from_iter(runs.map(|run| RowType::of(descriptors, &run[0])));
    types.retain(|row| registers.is_energy(row));
    if types.is_empty() {
        return Ok(());
    }

    if let Some(flow) = flow {
        match directions_of_rows(&types, registers) {
            Some(rows) => compare_rows(table, &rows, flow)?,
            None => compare_columns(numeric, series, flow)?,
        }
    }
    match meter {
        Some(meter) => compare_meters(numeric, series, &types, meter),
        None => Ok(()),
    }
}

/// The direction of each type of row by its name; `None` unless all have one.
fn directions_of_rows(types: &BTreeSet<RowType>, registers: &Registers) -> Option<BTreeMap<String, RowFlow>> {
    let direction = |row: &RowType| {
        let Ok(RowMeaning::Energy { flow, is_stated, .. }) = registers.counts(row) else {
            return None;
        };
        let flow = flow?;
        let name = row.texts().find(|text| Heading::read(text).flow().is_some());
        Some((
            name.cloned().unwrap_or_else(|| row.name()),
            RowFlow { flow, is_stated },
        ))
    };
    types.iter().map(direction).collect()
}

struct RowFlow {
    flow: Flow,
    /// Whether it is from the layout's `registers`.
    is_stated: bool,
}

fn compare_rows(table: &Candidate<'_>, rows: &BTreeMap<String, RowFlow>, given: Flow) -> Result<(), Error> {
    // The option had no effect on a saved table's rows, and a layout of an earlier release may have it.
    if table.saved.is_some() || rows.values().any(|row| row.is_stated || row.flow == given) {
        return Ok(());
    }
    let names = rows.keys().cloned().collect();
    contradiction::of_registers(&names, given).map_or(Ok(()), Err)
}

/// The option may be meant for some of the columns, so it must contradict all.
fn compare_columns(numeric: NumericColumns<'_>, series: &[Series], given: Flow) -> Result<(), Error> {
    let table = numeric.table;
    let is_contradicted = |one: &Series| {
        let stated = stated_flows(table, numeric.title, one.column);
        let is_opposite = one.flow != Some(given) || !stated.is_empty() && !stated.contains(&given);
        is_opposite && !is_decided(table, one)
    };
    if !series.iter().all(is_contradicted) {
        return Ok(());
    }

    let turned = |one: &Series| {
        let mut turned = one.clone();
        turned.flow = Some(given);
        // The line may serve another meter's file next, whose `--meter` it would override.
        if turned.meter == table.given.options.meter {
            turned.meter = None;
        }
        turned
    };
    let line = suggest::layout(table, &Vec::from_iter(series.iter().map(turned)), &[]);
    Err(contradiction::of_flow(&table.name(series[0].column), given, line))
}

/// The directions that a column's heading and title leave no doubt about. The two may disagree.
fn stated_flows(table: &Candidate<'_>, title: &Title, column: usize) -> Vec<Flow> {
    let heading = &table.headings[column];
    let mut flows = Vec::from_iter(title.flow_above(column));
    flows.extend(title.register().map(|(_, flow)| flow));
    if !heading.has_doubtful_flow() {
        flows.extend(heading.flow());
    }
    flows
}

/// Whether the user's line for a column gives its direction, or the layout was saved with this option.
fn is_decided(table: &Candidate<'_>, one: &Series) -> bool {
    let name = &table.names[one.column];
    let is_as_saved = table.saved.is_some_and(|saved| match saved.read.column(name) {
        Some(Column::Values(values)) => values.flow.is_none() || values.flow == one.flow,
        _ => true,
    });
    is_as_saved || table.has_own_flow(one.column)
}

fn compare_meters(
    numeric: NumericColumns<'_>,
    series: &[Series],
    types: &BTreeSet<RowType>,
    given: &str,
) -> Result<(), Error> {
    let NumericColumns { table, title, .. } = numeric;
    let has_flag = table.given.has_meter_flag;
    if table.saved.is_some() && !has_flag {
        return Ok(());
    }

    // The ids that the option would replace, and those that it would leave as they are.
    let mut replaced = BTreeSet::new();
    let mut kept = BTreeSet::from_iter(types.iter().map(|row| row.meter.clone()));
    let mut is_used = false;
    if kept.remove("") {
        for one in series {
            let is_listed = table
                .listed(one.column)
                .is_some_and(|values| values.meter.is_some());
            match &one.meter {
                _ if is_listed => is_used = true,
                Some(own) if own != given => _ = kept.insert(own.clone()),
                _ => {
                    is_used = true;
                    replaced.extend(id_above(table, title, one.column));
                }
            }
        }
    }

    let mut others = if is_used { BTreeSet::new() } else { kept };
    if has_flag {
        others.append(&mut replaced);
    }
    others.retain(|id| id != given && !table.options.meters.contains_key(id));
    contradiction::of_meter(&others, given).map_or(Ok(()), Err)
}

/// The id in a column's heading or in the title. The name of a sheet is none.
fn id_above(table: &Candidate<'_>, title: &Title, column: usize) -> Option<String> {
    let own = title
        .meter_above(column)
        .or_else(|| table.headings[column].meter.clone());
    if title.is_house {
        own
    } else {
        own.or_else(|| title.meter.clone())
    }
}
