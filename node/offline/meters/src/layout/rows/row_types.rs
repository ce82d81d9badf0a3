//! Checks the sampled registers and types, and returns a question for an ambiguous one.

use std::collections::{BTreeMap, BTreeSet};

use super::row_sums;
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::heading::Heading;
use crate::heading::exclusions::{Exclusion, is_volume};
use crate::heading::quantity::Quantity;
use crate::heading::rank::Measure;
use crate::layout::candidate::Candidate;
use crate::layout::descriptors::Descriptors;
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::series::Series;
use crate::layout::suggest::{self, flow_name, quoted};
use crate::layout::{Notes, TimeColumns};

/// Australian retailers name registers by their NEM12 suffix: `E1` is drawn, `B1` and `10309#B1` are fed in.
fn flow_of_suffix(register: &str) -> Option<Flow> {
    match register.rsplit('#').next()?.as_bytes() {
        [b'E', b'1'..=b'9'] => Some(Flow::Drawn),
        [b'B', b'1'..=b'9'] => Some(Flow::FedIn),
        _ => None,
    }
}

/// Whether a column of row types names directions.
pub(in crate::layout) fn has_directions(table: &Candidate<'_>, descriptors: &Descriptors) -> bool {
    let says =
        |text: &str| Heading::read(text).has_direction_word() || table.options.registers.contains_key(text);
    descriptors
        .kinds
        .iter()
        .any(|column| table.texts(*column).into_iter().any(says))
}

/// What the rows' registers mean. Asks where one of them doesn't say which way its energy flowed, and nothing else does.
pub(in crate::layout) fn registers(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    when: &TimeColumns,
    notes: &mut Notes,
) -> Result<Registers, Error> {
    let mut seen = BTreeSet::new();
    let rows = table
        .sample
        .rows
        .iter()
        .filter(|row| seen.insert(RowType::cells(descriptors, row).collect::<Vec<_>>()));
    let types: BTreeSet<RowType> = rows.map(|row| RowType::of(descriptors, row)).collect();
    let heading_flow = series
        .first()
        .and_then(|one| one.flow)
        .filter(|flow| series.iter().all(|one| one.flow == Some(*flow)));
    let mut registers = Registers::new(&table.options.registers, &types, heading_flow);
    registers.lists_media |= descriptors
        .units
        .iter()
        .any(|unit| table.cells(*unit).any(is_volume));
    // An inverter without a meter writes 0 for the grid.
    let is_of_grid = |row: &&RowType| registers.is_one_of_four(row, [Quantity::Imported, Quantity::Exported]);
    let grid: BTreeSet<&RowType> = types.iter().filter(is_of_grid).collect();
    let is_metered = |row: &Vec<String>| {
        when.has_energy(series.iter().map(|one| one.column), row)
            && grid.contains(&RowType::of(descriptors, row))
    };
    registers.prefers_grid = table.given.prefers_grid;
    registers.takes_grid = match table.saved {
        Some(saved) => saved.takes_grid,
        None => registers.prefers_grid && !grid.is_empty() && table.sample.rows.iter().any(is_metered),
    };
    for row in types.iter().filter(|_| table.saved.is_none() && !table.is_series) {
        registers
            .choices
            .entry(row.meter.clone())
            .or_default()
            .push(row.clone());
    }
    if let ([one], false) = (series, matches!(when, TimeColumns::Day { .. })) {
        registers.gas = gas(table, descriptors, one);
    }
    for (text, flow) in registers.reinterpreted() {
        let other = flow_name(if flow == Flow::Drawn {
            Flow::FedIn
        } else {
            Flow::Drawn
        });
        let option = Advice::layout(format!("registers = {{ {} = \"{other}\" }}", quoted(text)));
        notes.decide(Assumption::inferred(
            Point::Registers(vec![text.to_owned()]),
            format!("{text} is {}", flow_name(flow).replace('-', " ")),
            option,
        ));
    }
    ask_about_remainders(table, descriptors, series, &types)?;
    ask_about_totals(table, descriptors, &registers, &types)?;
    let curves = |rows: &[&RowType]| row_sums::curves(table, descriptors, series[0].column, rows);
    let powers = power_types(table, descriptors);
    if !table.is_series {
        row_sums::review(
            table.line,
            (&registers, heading_flow),
            (&types, &powers),
            &curves,
            notes,
        )?;
    }
    let has_directions = has_directions(table, descriptors);
    let needs_flow = series.iter().any(|one| one.flow.is_none());
    let takes_nothing = types
        .iter()
        .all(|row| matches!(registers.counts(row), Ok(RowMeaning::Nothing { .. })));
    let doubt = |row: &RowType| match registers.counts(row) {
        Err(text) => Some((text, "could be electricity or something else")),
        Ok(RowMeaning::Energy { flow: None, .. })
            if needs_flow && Heading::read(&row.meter).flow().is_none() =>
        {
            let is_unclear = !row.register.is_empty()
                || has_directions && !row.kinds.iter().any(|kind| Heading::read(kind).is_electricity());
            is_unclear.then(|| (row.name(), "could be drawn or fed in"))
        }
        Ok(RowMeaning::Nothing { what, reason }) if reason == Exclusion::Battery && takes_nothing => {
            Some((what, "is a battery's energy, and the table has nothing else"))
        }
        _ => registers
            .overlapping(row)
            .then(|| (row.name(), "is one of several quantities that overlap")),
    };
    let Some((text, why)) = types.iter().find_map(doubt) else {
        return Ok(registers);
    };
    let mut each = BTreeMap::new();
    let overlapping: BTreeSet<&String> = types
        .iter()
        .filter(|row| registers.overlapping(row))
        .map(|row| &row.meter)
        .collect();
    for row in &types {
        let (name, meaning) = match registers.counts(row) {
            Err(text) => (text, None),
            Ok(RowMeaning::Energy { flow, .. }) => {
                let flow = flow.or(flow_of_suffix(&row.register)).or(heading_flow);
                (
                    row.name(),
                    flow.filter(|_| !overlapping.contains(&row.meter)).map(flow_name),
                )
            }
            Ok(RowMeaning::Nothing { what, reason }) => (
                what,
                Some("ignore").filter(|_| reason != Exclusion::Battery || !takes_nothing),
            ),
        };
        // Another meter's rows of the same name may differ.
        let said = each.entry(name).or_insert(meaning);
        *said = meaning.filter(|_| *said == meaning);
    }
    let layout = suggest::registers(&each);
    let column = descriptors
        .register
        .or(descriptors.kinds.first().copied())
        .unwrap_or_default();
    Err(Error::ask(
        Point::Registers(each.into_keys().collect()),
        format!("line {}: {text:?} in {} {why}", table.line, table.name(column)),
        layout,
    ))
}

/// Asks if a community's member has rows for the community's share and for the rest, but none for the whole.
fn ask_about_remainders(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    types: &BTreeSet<RowType>,
) -> Result<(), Error> {
    let is_open =
        |row: &&RowType| !row.register.is_empty() && !table.options.registers.contains_key(&row.register);
    let open: Vec<(&RowType, Heading)> = types
        .iter()
        .filter(is_open)
        .map(|row| (row, Heading::read(&row.register)))
        .collect();
    for (share, _) in open.iter().filter(|(_, heading)| heading.is_community_share()) {
        let is_drawn = |(row, heading): &&(&RowType, Heading)| {
            row.meter == share.meter && !heading.is_derived() && heading.flow() == Some(Flow::Drawn)
        };
        let best = open
            .iter()
            .filter(is_drawn)
            .min_by_key(|(_, heading)| heading.measure());
        let Some((rest, _)) = best.filter(|(_, heading)| heading.measure() == Measure::Rest) else {
            continue;
        };
        let mut numbers = table.sample.rows.iter().zip(table.numbers(series[0].column));
        if numbers.any(|(row, number)| number > Some(0.0) && RowType::of(descriptors, row) == **share) {
            return Err(Error::ask(
                Point::Registers(vec![rest.register.clone(), share.register.clone()]),
                format!(
                    "line {}: {:?} is only the part that the community did not cover",
                    table.line, rest.register
                ),
                Advice::layout(format!(
                    "registers = {{ {} = \"drawn\", {} = \"drawn\" }}",
                    quoted(&rest.register),
                    quoted(&share.register)
                )),
            ));
        }
    }
    Ok(())
}

/// Asks if one of the meters in the rows is named like the sum of the others.
fn ask_about_totals(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
    types: &BTreeSet<RowType>,
) -> Result<(), Error> {
    let Some(meter) = descriptors.meter else {
        return Ok(());
    };
    let is_total = |text: &&str| {
        let name = Heading::read(text);
        name.is_total()
            || name.is("main") && name.word_count() == 1
            || ["mains", "hauptzahler", "whole", "aggregate"]
                .iter()
                .any(|word| name.is(word))
    };
    let mut totals = BTreeSet::new();
    let is_name = |column: &usize| {
        *column == meter
            || ["name", "device"]
                .iter()
                .any(|word| table.headings[*column].is(word))
    };
    for column in (0..table.names.len()).filter(is_name) {
        let names: BTreeSet<&str> = table.texts(column).into_iter().filter(is_total).collect();
        let rows = table
            .sample
            .rows
            .iter()
            .filter(|row| row.get(column).is_some_and(|cell| names.contains(cell.trim())));
        totals.extend(rows.map(|row| RowType::of(descriptors, row)));
    }
    let flow = |row: &RowType| match registers.counts(row) {
        Ok(RowMeaning::Energy { flow, .. }) => {
            Some(flow.or(Heading::read(&row.meter).flow()).unwrap_or(Flow::Drawn))
        }
        _ => None,
    };
    let has_parts = |total: &&RowType| {
        !table.options.registers.contains_key(&total.meter)
            && flow(total).is_some_and(|own| {
                types
                    .difference(&totals)
                    .any(|row| row.meter != total.meter && flow(row) == Some(own))
            })
    };
    let Some(total) = totals.iter().find(has_parts) else {
        return Ok(());
    };
    Err(Error::ask(
        Point::Registers(types.iter().map(|row| row.meter.clone()).collect()),
        format!(
            "line {}: {:?} in {} may be the sum of the other rows",
            table.line,
            total.meter,
            table.name(meter)
        ),
        suggest::registers(&types.iter().map(|row| (row.meter.clone(), None)).collect()),
    ))
}

/// The types whose sampled rows all have a unit of power in the table's only column of units.
fn power_types(table: &Candidate<'_>, descriptors: &Descriptors) -> BTreeSet<RowType> {
    let [column] = descriptors.units[..] else {
        return BTreeSet::new();
    };
    let mut units = table.texts(column);
    units.retain(|text| Heading::read(text).unit().is_some_and(Unit::is_power));
    let mut power = BTreeSet::new();
    let mut other = BTreeSet::new();
    if !units.is_empty() {
        for row in &table.sample.rows {
            let is_power = row.get(column).is_some_and(|unit| units.contains(unit.trim()));
            let types = if is_power { &mut power } else { &mut other };
            types.insert(RowType::of(descriptors, row));
        }
    }
    power.retain(|row| !other.contains(row));
    power
}

/// The meters that count gas and give each value twice: as a volume, and as about ten times as many kilowatt-hours.
fn gas(table: &Candidate<'_>, descriptors: &Descriptors, series: &Series) -> BTreeSet<RowType> {
    let Some(unit) = series
        .unit_column
        .filter(|unit| table.cells(*unit).any(is_volume))
    else {
        return BTreeSet::new();
    };
    let mut sums = BTreeMap::<RowType, (f64, f64)>::new();
    for (row, number) in table.sample.rows[..table.sample.head]
        .iter()
        .zip(table.numbers(series.column))
    {
        let (volume, energy) = sums
            .entry(RowType::of(descriptors, row))
            .or_insert((f64::NAN, 0.0));
        if row.get(unit).is_some_and(|unit| is_volume(unit)) {
            *volume = volume.max(0.0) + number.unwrap_or(0.0);
        } else {
            *energy += number.unwrap_or(0.0);
        }
    }
    // A meter with an id of its own measures one medium.
    let is_gas = |row: &RowType, (volume, energy): (f64, f64)| {
        !row.meter.is_empty() && volume >= 0.0 || (8.0..13.0).contains(&(energy / volume))
    };
    sums.into_iter()
        .filter(|(row, sums)| is_gas(row, *sums))
        .map(|(row, _)| row)
        .collect()
}
