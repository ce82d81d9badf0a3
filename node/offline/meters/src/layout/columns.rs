//! Selects the numeric columns to read.

use std::collections::BTreeSet;

use super::candidate::Candidate;
use super::{
    Descriptors, Notes, Series, Title, companion, duplicate, house, patterns, row_types, series, strict,
    suggest, unknown_columns,
};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::number::split_unit;
use crate::heading::Heading;
use crate::heading::rank::{Form, Rank};

/// The columns to read of a table with a row per time, and which pair of a house's quantities they are.
pub(super) fn choose(
    table: &Candidate<'_>,
    numeric: &[usize],
    descriptors: &Descriptors,
    title: &Title,
    step: i64,
    notes: &mut Notes,
) -> Result<(duplicate::Distinct, &'static str), Error> {
    if let Some(pair) = numeric.iter().find(|column| table.headings[**column].is_pair) {
        let message = format!(
            "{} names two meters: what was shared between them, not what they counted",
            table.names[*pair]
        );
        return Err(Error::broken(table.line, message));
    }
    let (mut found, mut others) = series::series(table, numeric, descriptors, title, notes);
    if found.is_empty() {
        return Ok(Default::default());
    }
    let is_meter_open = table.options.meter.is_none() && descriptors.meter.is_none() && !title.is_house;
    if is_meter_open {
        patterns::name_meters(table, &mut found);
    }
    let all: Vec<Series> = found.iter().chain(&others).cloned().collect();
    let fallbacks = strict::take_fallbacks(table, &mut found);
    let mut distinct = duplicate::remove(table, found, &all, step, notes)?;
    distinct.spares.extend(fallbacks);
    companion::remove(table, &mut distinct.series, notes);
    let mut pair = "";
    let mut doubt = None;
    let mut open = BTreeSet::new();
    if descriptors.register.is_some() {
        remove_idle_twins(table, &mut distinct.series, notes);
    }
    let has_row_flows = descriptors.register.is_some() || row_types::has_directions(table, descriptors);
    if !has_row_flows && !distinct.series.iter().any(|one| one.is_listed) {
        let is_alone = distinct.series.len() == 1;
        let mut choice = house::choose(table, distinct.series, descriptors.meter, notes);
        if let Some(doubt) = choice.doubt.filter(|_| is_alone) {
            return Err(ask_for_flow(table, descriptors, doubt));
        }
        distinct.series = choice.series;
        pair = choice.pair;
        doubt = choice.doubt;
        open = choice.open;
        others.append(&mut choice.others);
    }
    let series = &mut distinct.series;
    if let ([one], Some((code, flow))) = (&mut series[..], title.register())
        && !has_row_flows
        && !one.is_flow_stated
        && one.flow.is_some_and(|own| own != flow)
    {
        let why = format!("has the opposite direction to the title's register {code}");
        let question = || {
            ask(
                table,
                Key::Flow.into(),
                (one.column, &why),
                Advice::choices(Key::Flow),
            )
        };
        one.flow = Some(table.user.flow.ok_or_else(question)?);
        one.is_flow_stated = true;
    }
    if table.options.meter.is_some() && series.iter().all(|one| one.meter == series[0].meter) {
        series
            .iter_mut()
            .for_each(|one| one.meter.clone_from(&table.options.meter));
    }
    if descriptors.meter.is_none() && descriptors.register.is_none() {
        series::name_meters(table, series);
        series::find_signs(table, series, notes);
    } else if !has_row_flows {
        series::find_signs(table, series, notes);
    }
    if is_meter_open {
        patterns::note_sums(table, series, notes);
    }
    let doubtful = unknown_columns::account(table, series, &others, notes);
    let first = doubtful
        .first()
        .map(|one| (one.column, "may be metered electricity too"));
    let Some(doubt) = doubt.or(first) else {
        return Ok((distinct, pair));
    };
    for one in doubtful {
        // Its heading names a direction that its meter lacks.
        let is_rival =
            |other: &Series| other.meter == one.meter && other.flow.is_none_or(|flow| Some(flow) == one.flow);
        if one.quantity.is_some() && !series.iter().any(is_rival) {
            series.push(one)
        } else {
            _ = open.insert(one.meter);
        }
    }
    Err(ask(
        table,
        table.point([doubt.0]),
        doubt,
        answer(table, numeric, &all, series, open),
    ))
}

fn ask(table: &Candidate<'_>, point: Point, (column, why): (usize, &str), answer: Advice) -> Error {
    Error::ask(
        point,
        format!("line {}: {} {why}", table.line, table.name(column)),
        answer,
    )
}

/// One direction for the only column would override those that the meters' names give.
fn ask_for_flow(table: &Candidate<'_>, descriptors: &Descriptors, doubt: (usize, &str)) -> Error {
    let meter = descriptors
        .meter
        .filter(|column| table.headings[*column].is_meter());
    let names: Vec<String> = meter
        .iter()
        .flat_map(|column| table.texts(*column))
        .map(str::to_owned)
        .collect();
    if names.iter().any(|name| Heading::read(name).flow().is_some()) {
        let advice = suggest::registers(&names.iter().map(|name| (name.clone(), None)).collect());
        return ask(table, Point::Registers(names), doubt, advice);
    }
    ask(table, Key::Flow.into(), doubt, Advice::choices(Key::Flow))
}

/// The options that settle a doubt: a layout with the `chosen` columns, and with an open choice for `all` those of the `open` meters.
fn answer(
    table: &Candidate<'_>,
    numeric: &[usize],
    all: &[Series],
    chosen: &[Series],
    mut open: BTreeSet<Option<String>>,
) -> Advice {
    let mut columns = numeric.to_vec();
    columns.retain(|column| series::may_count(&table.headings[*column]));
    open.extend((!columns.is_empty()).then_some(None));
    columns.extend(
        all.iter()
            .filter(|one| open.contains(&one.meter))
            .map(|one| one.column),
    );
    let settled: Vec<Series> = chosen
        .iter()
        .filter(|one| !open.contains(&one.meter))
        .cloned()
        .collect();
    suggest::layout(table, &settled, &columns)
}

/// Ranks the columns, and adds those that are fallbacks for one that is taken.
pub(super) fn add_spares(
    table: &Candidate<'_>,
    series: &mut Vec<Series>,
    spares: Vec<Series>,
    notes: &mut Notes,
) {
    // Another table of the file may have the energy of this one's power, or the total of its tariffs.
    let is_tariff = |one: &Series| {
        table.headings[one.column]
            .obis_form
            .is_some_and(|(_, is_tariff)| is_tariff)
    };
    let rank = Rank {
        form: if series.iter().all(Series::is_power) {
            Form::Power
        } else {
            Form::Profile
        },
        is_part: series.iter().all(is_tariff),
        ..Rank::default()
    };
    series.iter_mut().for_each(|one| one.rank = rank);
    for spare in spares {
        let of = series
            .iter()
            .find(|one| Some(one.column) == spare.spare_for && one.spare_for.is_none());
        match of.filter(|_| spare.rank > rank && (spare.unit.is_some() || spare.unit_column.is_some())) {
            Some(of) => series.push(Series {
                meter: of.meter.clone(),
                flow: of.flow,
                ..spare
            }),
            None => notes.counted_in(table, spare.column, spare.spare_for.unwrap_or_default()),
        }
    }
}

pub(super) fn ask_for_units(
    table: &Candidate<'_>,
    series: &[Series],
    descriptors: &Descriptors,
    is_day: bool,
) -> Result<(), Error> {
    let names_units = |column: &usize| {
        let texts: Vec<Heading> = table.texts(*column).into_iter().map(Heading::read).collect();
        texts.iter().any(|text| text.unit().is_some())
            && texts
                .iter()
                .all(|text| text.unit().is_some() || text.is_derived())
    };
    if descriptors
        .register
        .iter()
        .chain(&descriptors.kinds)
        .any(names_units)
    {
        return Ok(());
    }
    let has_unit = |one: &&Series| {
        let is_in_cells = !is_day && table.cells(one.column).all(|cell| split_unit(cell).1.is_some());
        one.unit.is_some() || one.unit_column.is_some() || is_in_cells
    };
    let Some(unknown) = series.iter().find(|one| !has_unit(one)) else {
        return Ok(());
    };
    let name = if is_day {
        "the table".to_owned()
    } else {
        table.name(unknown.column)
    };
    Err(if table.headings[unknown.column].is("pload") {
        Error::ask(
            Key::Peak,
            format!("line {}: {name} is a share of a peak", table.line),
            Advice::choices(Key::Peak),
        )
    } else {
        Error::ask(
            Key::Unit,
            format!("line {}: {name} has no unit", table.line),
            Advice::choices(Key::Unit),
        )
    })
}

/// Asks if `--unit` contradicts the file. The answer, a unit for one column, is listed as an assumption.
pub(super) fn compare_units(
    table: &Candidate<'_>,
    series: &[Series],
    title: &Title,
    notes: &mut Notes,
) -> Result<(), Error> {
    let stated = |one: &Series| {
        table.headings[one.column]
            .unit()
            .or(title.unit_above(one.column))
            .or(title.unit)
    };
    // The option may be meant for the columns that state no unit.
    let needless = table.user.unit.filter(|unit| {
        series
            .iter()
            .all(|one| stated(one).is_some_and(|own| own != *unit))
    });
    for one in series.iter().filter(|_| !table.is_series) {
        let (Some(stated), name) = (stated(one), &table.names[one.column]) else {
            continue;
        };
        if let (None, Some(unit)) = (table.own_unit(one.column), needless) {
            return Err(Error::ask(
                Point::Other,
                format!(
                    "line {}: the file has {name} in {stated}, but the options say {unit}. Leave the unit out, or if the file is wrong",
                    table.line
                ),
                suggest::with(table, series, &[], |_| format!(", unit = \"{unit}\"")),
            ));
        }
        if let Some(unit) = table.own_unit(one.column).filter(|unit| *unit != stated) {
            notes.decide(
                Assumption::inferred(
                    table.point([one.column]),
                    format!("{name} is in {unit}, although the file says {stated}"),
                    Advice::layout("no `unit` for it"),
                )
                .because(Reason::Stated),
            );
        }
    }
    Ok(())
}

/// A register has one value in a row. A further column of the same direction with only zeros is unused.
fn remove_idle_twins(table: &Candidate<'_>, series: &mut Vec<Series>, notes: &mut Notes) {
    let busy: Vec<_> = series
        .iter()
        .filter(|one| !table.is_zero(one.column))
        .map(|one| (one.meter.clone(), one.flow))
        .collect();
    let is_idle = |one: &mut Series| {
        table.sample.is_complete && table.is_zero(one.column) && busy.contains(&(one.meter.clone(), one.flow))
    };
    for idle in series.extract_if(.., is_idle) {
        notes.skip(Reason::Proved, table.name(idle.column), "only zeros");
    }
}
