//! Checks the sampled registers and types, and returns a question for an ambiguous one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::row_sums;
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point};
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::exclusions::{Exclusion, is_volume};
use crate::heading::quantity::Quantity;
use crate::heading::rank::Measure;
use crate::heading::{Heading, is_plain_meter};
use crate::layout::candidate::Candidate;
use crate::layout::descriptors::Descriptors;
use crate::layout::registers::{Registers, RowMeaning, RowType};
use crate::layout::series::Series;
use crate::layout::suggest::{self, flow_name, quoted};
use crate::layout::{Notes, TimeColumns};

/// The kilowatt-hours in a cubic metre of gas.
const GAS_KWH_PER_CUBIC_METRE: Range<f64> = 8.0..13.0;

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
    let is_direction =
        |text: &str| Heading::read(text).has_direction_word() || table.options.registers.contains_key(text);
    descriptors
        .kinds
        .iter()
        .any(|column| table.texts(*column).into_iter().any(is_direction))
}

/// What the rows' registers mean. Asks where one of them doesn't say which way its energy flowed, and nothing
/// else does.
pub(in crate::layout) fn registers(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    when: &TimeColumns,
    notes: &mut Notes,
) -> Result<Registers, Error> {
    // Cleaning a row's cells allocates, so it is done once for each way of writing them.
    let mut seen = BTreeSet::new();
    let mut types = BTreeSet::new();
    for row in &table.sample.rows {
        if seen.insert(Vec::from_iter(RowType::cells(descriptors, row))) {
            types.insert(RowType::of(descriptors, row));
        }
    }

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

    if table.saved.is_none() && !table.is_series {
        for row in &types {
            let choices = registers.choices.entry(row.meter.clone()).or_default();
            choices.push(row.clone());
        }
    }
    if let [only] = series
        && !when.has_row_per_day()
    {
        registers.gas = gas(table, descriptors, only);
    }

    note_ambiguous(&registers, notes);
    note_names_of_media(table, descriptors, &registers, &types, notes);
    ask_about_remainders(table, descriptors, series, &types)?;
    ask_about_totals(table, descriptors, &registers, &types)?;
    if !table.is_series {
        let column = series[0].column;
        row_sums::review(
            table,
            descriptors,
            &registers,
            &types,
            heading_flow,
            column,
            notes,
        )?;
    }
    ask_about_doubts(table, descriptors, series, &registers, &types, heading_flow)?;
    Ok(registers)
}

/// Records which way texts such as `Lieferung` are read.
fn note_ambiguous(registers: &Registers, notes: &mut Notes) {
    for (text, flow) in registers.reinterpreted() {
        let opposite = flow_name(match flow {
            Flow::Drawn => Flow::FedIn,
            Flow::FedIn => Flow::Drawn,
        });
        notes.decide(Assumption::inferred(
            Point::Registers(vec![text.to_owned()]),
            format!("{text} is {}", flow_name(flow).replace('-', " ")),
            Advice::layout(format!("registers = {{ {} = \"{opposite}\" }}", quoted(text))),
        ));
    }
}

/// Records the guess that a meter with a name like `gas` counts no electricity, if only its name says so.
fn note_names_of_media(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    registers: &Registers,
    types: &BTreeSet<RowType>,
    notes: &mut Notes,
) {
    let has_names = descriptors
        .meter
        .is_some_and(|column| is_plain_meter(&table.names[column]));
    if !has_names {
        return;
    }

    for row in types.difference(&registers.gas) {
        if let Ok(RowMeaning::Nothing {
            what,
            reason: Exclusion::OtherMedium,
        }) = registers.counts(row)
            && what == row.meter
        {
            let guess = format!("the meter {what} counts gas, water or heat");
            notes.decide(Assumption::guess(Point::Registers(vec![what]), guess));
        }
    }
}

/// Asks about the first type of row whose medium or direction is unclear, or that overlaps another.
fn ask_about_doubts(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    registers: &Registers,
    types: &BTreeSet<RowType>,
    heading_flow: Option<Flow>,
) -> Result<(), Error> {
    let has_directions = has_directions(table, descriptors);
    let needs_flow = series.iter().any(|one| one.flow.is_none());
    let takes_nothing = types
        .iter()
        .all(|row| matches!(registers.counts(row), Ok(RowMeaning::Nothing { .. })));
    let is_lone_battery = |reason| reason == Exclusion::Battery && takes_nothing;
    let doubt = |row: &RowType| match registers.counts(row) {
        Err(text) => Some((text, "could be electricity or something else")),
        Ok(RowMeaning::Energy { flow: None, .. })
            if needs_flow && Heading::read(&row.meter).flow().is_none() =>
        {
            let is_unclear = !row.register.is_empty()
                || has_directions && !row.kinds.iter().any(|kind| Heading::read(kind).is_electricity());
            is_unclear.then(|| (row.name(), "could be drawn or fed in"))
        }
        Ok(RowMeaning::Nothing { what, reason }) if is_lone_battery(reason) => {
            Some((what, "is a battery's energy, and the table has nothing else"))
        }
        _ if registers.overlapping(row) => Some((row.name(), "is one of several quantities that overlap")),
        _ => None,
    };
    let Some((text, why)) = types.iter().find_map(doubt) else {
        return Ok(());
    };

    // The advice lists every type, and leaves those open that are in doubt.
    let overlapping: BTreeSet<&String> = types
        .iter()
        .filter(|row| registers.overlapping(row))
        .map(|row| &row.meter)
        .collect();
    let mut meanings = BTreeMap::new();
    for row in types {
        let (name, meaning) = match registers.counts(row) {
            Err(text) => (text, None),
            Ok(RowMeaning::Energy { .. }) if overlapping.contains(&row.meter) => (row.name(), None),
            Ok(RowMeaning::Energy { flow, .. }) => {
                let flow = flow.or(flow_of_suffix(&row.register)).or(heading_flow);
                (row.name(), flow.map(flow_name))
            }
            Ok(RowMeaning::Nothing { what, reason }) if is_lone_battery(reason) => (what, None),
            Ok(RowMeaning::Nothing { what, .. }) => (what, Some("ignore")),
        };
        // Another meter's rows of the same name may differ.
        let earlier = meanings.entry(name).or_insert(meaning);
        if *earlier != meaning {
            *earlier = None;
        }
    }

    let advice = suggest::registers(&meanings);
    let column = descriptors.register.or(descriptors.kinds.first().copied());
    let finding = format!("{text:?} in {} {why}", table.name(column.unwrap_or_default()));
    Err(table.ask(Point::Registers(meanings.into_keys().collect()), finding, advice))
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
            return Err(table.ask(
                Point::Registers(vec![rest.register.clone(), share.register.clone()]),
                format!(
                    "{:?} is only the part that the community did not cover",
                    rest.register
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
    let is_name = |column: &usize| *column == meter || table.has_word(*column, &["name", "device"]);
    for column in table.columns().filter(is_name) {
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
    Err(table.ask(
        Point::Registers(types.iter().map(|row| row.meter.clone()).collect()),
        format!(
            "{:?} in {} may be the sum of the other rows",
            total.meter,
            table.name(meter)
        ),
        suggest::registers(&types.iter().map(|row| (row.meter.clone(), None)).collect()),
    ))
}

/// The meters that count gas and give each value twice: as a volume, and as about ten times as many
/// kilowatt-hours.
fn gas(table: &Candidate<'_>, descriptors: &Descriptors, series: &Series) -> BTreeSet<RowType> {
    #[derive(Default)]
    struct Sums {
        /// `None` if no row has a volume.
        volume: Option<f64>,
        energy: f64,
    }

    let Some(unit) = series
        .unit_column
        .filter(|unit| table.cells(*unit).any(is_volume))
    else {
        return BTreeSet::new();
    };

    let mut by_type = BTreeMap::<RowType, Sums>::new();
    for (row, number) in table.sample.rows[..table.sample.head]
        .iter()
        .zip(table.numbers(series.column))
    {
        let sums = by_type.entry(RowType::of(descriptors, row)).or_default();
        if row.get(unit).is_some_and(|unit| is_volume(unit)) {
            sums.volume = Some(sums.volume.unwrap_or(0.0).max(0.0) + number.unwrap_or(0.0));
        } else {
            sums.energy += number.unwrap_or(0.0);
        }
    }

    by_type.retain(|row, sums| {
        sums.volume.is_some_and(|volume| {
            // A meter with an id of its own measures one medium.
            let has_own_id = !row.meter.is_empty() && volume >= 0.0;
            has_own_id || GAS_KWH_PER_CUBIC_METRE.contains(&(sums.energy / volume))
        })
    });
    by_type.into_keys().collect()
}
