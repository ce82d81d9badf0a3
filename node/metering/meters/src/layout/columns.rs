//! Selects the numeric columns to read, so that each energy counts once (manual, "Energy counts once").
//!
//! [`series`] keeps the columns that may be energy. Then [`duplicate`] removes those that repeat others,
//! [`companion`] those that only accompany others, and [`house`] all but one pair of a house's quantities.
//! [`unknown_columns`] accounts for the rest.

use std::collections::BTreeSet;

use super::candidate::Candidate;
use super::duplicate::{self, Distinct};
use super::house::{self, Choice, Doubt};
use super::rows::row_types;
use super::series::{self, NumericColumns};
use super::{
    Descriptors, Notes, Series, TimeColumns, Title, companion, patterns, strict, suggest, unknown_columns,
};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::number::split_unit;
use crate::heading::Heading;
use crate::heading::rank::{Form, Rank};

/// The columns to read.
#[derive(Default)]
pub(super) struct Selection {
    pub(super) distinct: Distinct,
    /// Which of several pairs of a house's quantities they are; empty if there was no choice.
    pub(super) pair: &'static str,
}

pub(super) fn choose(
    numeric: NumericColumns<'_>,
    when: &TimeColumns,
    step: i64,
    notes: &mut Notes,
) -> Result<Selection, Error> {
    let table = numeric.table;
    let descriptors = numeric.descriptors;
    let title = numeric.title;
    if let TimeColumns::Day { times, .. } = when {
        let series = vec![Series::day(table, times, title, descriptors)?];
        let distinct = Distinct {
            series,
            ..Distinct::default()
        };
        return Ok(Selection { distinct, pair: "" });
    }
    let is_pair = |column: &&usize| table.headings[**column].is_pair;
    if let Some(pair) = numeric.columns.iter().find(is_pair) {
        let message = format!(
            "{} names two meters: what was shared between them, not what they counted",
            table.names[*pair]
        );
        return Err(Error::broken(table.line, message));
    }

    let (mut found, mut unknown) = series::classify(numeric, notes);
    if found.is_empty() {
        return Ok(Selection::default());
    }
    let is_meter_open = table.options.meter.is_none() && descriptors.meter.is_none() && !title.is_house;
    if is_meter_open {
        patterns::name_meters(table, &mut found);
        series::name_expected_meters(table, &mut found);
    }
    let all: Vec<Series> = found.iter().chain(&unknown).cloned().collect();

    let fallbacks = strict::take_fallbacks(table, &mut found);
    let mut distinct = duplicate::remove(table, found, &all, step, notes)?;
    distinct.spares.extend(fallbacks);
    let series = &mut distinct.series;
    companion::remove(table, series, notes);
    if descriptors.register.is_some() {
        remove_idle_twins(table, series, notes);
    }

    // Directions and a house's pair come from the columns only if the rows don't give them.
    let has_row_flows = descriptors.register.is_some() || row_types::has_directions(table, descriptors);
    let mut choice = Choice::default();
    if !has_row_flows && !series.iter().any(|one| one.is_listed) {
        let is_alone = series.len() == 1;
        choice = house::choose(table, series, descriptors.meter, notes);
        if is_alone && let Some(doubt) = choice.doubt {
            return Err(ask_for_flow(table, descriptors, doubt));
        }
        unknown.append(&mut choice.others);
    }
    if !has_row_flows && let [only] = &mut series[..] {
        compare_flow_with_title(table, title, only)?;
    }

    let is_renamed = |one: &Series| {
        one.meter
            .as_ref()
            .is_some_and(|id| table.options.meters.contains_key(id))
    };
    if table.options.meter.is_some()
        && series
            .iter()
            .all(|one| one.meter == series[0].meter && !is_renamed(one))
    {
        for one in series.iter_mut() {
            one.meter.clone_from(&table.options.meter);
        }
    }
    let are_rows_unnamed = descriptors.meter.is_none() && descriptors.register.is_none();
    if are_rows_unnamed {
        series::name_meters(table, series);
    }
    if are_rows_unnamed || !has_row_flows {
        series::find_signs(table, series, notes);
    }
    if is_meter_open {
        patterns::note_sums(table, series, notes);
    }

    let doubtful = unknown_columns::account(table, series, &unknown, notes);
    let first_doubtful = doubtful
        .first()
        .map(|one| Doubt::new(one, "may be metered electricity too"));
    if let Some(doubt) = choice.doubt.or(first_doubtful) {
        let advice = suggest_columns(numeric, &all, distinct.series, doubtful, choice.open);
        return Err(doubt.ask(table, table.point([doubt.column]), advice));
    }
    Ok(Selection {
        distinct,
        pair: choice.pair,
    })
}

/// Asks if the OBIS code in the title contradicts the only column's direction, unless the user has given one.
fn compare_flow_with_title(table: &Candidate<'_>, title: &Title, only: &mut Series) -> Result<(), Error> {
    let Some((code, flow)) = title.register() else {
        return Ok(());
    };
    if only.is_flow_stated || only.flow.is_none_or(|own| own == flow) {
        return Ok(());
    }

    if table.user.flow.is_none() {
        let name = table.name(only.column);
        let finding = format!("{name} has the opposite direction to the title's register {code}");
        return Err(table.ask(Key::Flow, finding, Advice::choices(Key::Flow)));
    }
    only.flow = table.user.flow;
    only.is_flow_stated = true;
    Ok(())
}

/// Asks for the only column's direction. If the meters' names give directions, it asks for each meter's,
/// since one direction for the column would override them.
fn ask_for_flow(table: &Candidate<'_>, descriptors: &Descriptors, doubt: Doubt) -> Error {
    let meter = descriptors.meter.filter(|column| table.names_meters(*column));
    let names: Vec<String> = meter
        .iter()
        .flat_map(|column| table.texts(*column))
        .map(str::to_owned)
        .collect();
    if names.iter().any(|name| Heading::read(name).flow().is_some()) {
        let advice = suggest::registers(&names.iter().map(|name| (name.clone(), None)).collect());
        return doubt.ask(table, Point::Registers(names), advice);
    }
    doubt.ask(table, Key::Flow.into(), Advice::choices(Key::Flow))
}

/// The layout that settles a doubt. It has the `chosen` columns, and an open choice for `all` columns of the
/// meters that are `open` or have a `doubtful` column.
fn suggest_columns(
    numeric: NumericColumns<'_>,
    all: &[Series],
    mut chosen: Vec<Series>,
    doubtful: Vec<Series>,
    mut open: BTreeSet<Option<String>>,
) -> Advice {
    let table = numeric.table;
    for one in doubtful {
        // It needs no choice if its heading names a direction that its meter lacks.
        let is_rival =
            |other: &Series| other.meter == one.meter && other.flow.is_none_or(|flow| Some(flow) == one.flow);
        if one.quantity.is_some() && !chosen.iter().any(is_rival) {
            chosen.push(one);
        } else {
            open.insert(one.meter);
        }
    }

    let mut columns = numeric.columns.to_vec();
    columns.retain(|column| series::may_count(&table.headings[*column]));
    if !columns.is_empty() {
        // They may overlap the other columns that name no meter.
        open.insert(None);
    }
    columns.extend(
        all.iter()
            .filter(|one| open.contains(&one.meter))
            .map(|one| one.column),
    );

    chosen.retain(|one| !open.contains(&one.meter));
    suggest::layout(table, &chosen, &columns)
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
    for one in series.iter_mut() {
        one.rank = rank;
    }

    for spare in spares {
        let can_stand_in = spare.rank > rank && (spare.unit.is_some() || spare.unit_column.is_some());
        let of = series
            .iter()
            .find(|one| Some(one.column) == spare.spare_for && one.spare_for.is_none());
        match of {
            Some(of) if can_stand_in => series.push(Series {
                meter: of.meter.clone(),
                flow: of.flow,
                ..spare
            }),
            _ => notes.counted_in(table, spare.column, spare.spare_for.unwrap_or_default()),
        }
    }
}

/// Asks if neither a column, its cells nor the types of row have a unit.
pub(super) fn ask_for_units(
    table: &Candidate<'_>,
    series: &[Series],
    descriptors: &Descriptors,
    when: &TimeColumns,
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

    let is_day = when.has_row_per_day();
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
    let (key, problem) = if table.headings[unknown.column].is("pload") {
        (Key::Peak, "is a share of a peak")
    } else {
        (Key::Unit, "has no unit")
    };
    Err(table.ask(key, format!("{name} {problem}"), Advice::choices(key)))
}

/// Asks if `--unit` contradicts the file. The answer, a unit for one column, is listed as an assumption.
pub(super) fn compare_units(
    table: &Candidate<'_>,
    series: &[Series],
    title: &Title,
    notes: &mut Notes,
) -> Result<(), Error> {
    if table.is_series {
        return Ok(());
    }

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

    for one in series {
        let Some(stated) = stated(one) else {
            continue;
        };
        let name = &table.names[one.column];
        match (table.own_unit(one.column), needless) {
            (None, Some(unit)) => {
                let finding = format!(
                    "the file has {name} in {stated}, but the options say {unit}. Leave the unit out, or if the file is wrong"
                );
                let advice = suggest::with(table, series, &[], |_| format!(", unit = \"{unit}\""));
                return Err(table.ask(Point::Other, finding, advice));
            }
            (Some(unit), _) if unit != stated => {
                let what = format!("{name} is in {unit}, although the file says {stated}");
                let advice = Advice::layout("no `unit` for it");
                notes.decide(
                    Assumption::inferred(table.point([one.column]), what, advice).because(Reason::Stated),
                );
            }
            _ => {}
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
