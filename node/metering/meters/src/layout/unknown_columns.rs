//! Unexplained numeric columns: listed as skipped, unless they may be metered electricity.

use std::ops::Range;

use super::candidate::Candidate;
use super::containment::Relation;
use super::series::Series;
use super::shape::{LIKELY_COUNTER_RISES, POSSIBLE_COUNTER};
use super::{Notes, Title, suggest};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Reason};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::heading::exclusions::Exclusion;
use crate::heading::quantity::Quantity;

/// A column is compared with the sum of this many taken columns, and singly with this many.
const MAX_COMPARED: usize = 32;
const MAX_COMPARED_SINGLY: usize = 8;
/// A column's mean is like that of a taken one if their ratio is in this range.
const SIMILAR_MEANS: Range<f64> = 1.0 / 20.0..20.0;
/// Whole numbers with a mean up to this are taken for states or counts, not for watt-hours.
const MAX_MEAN_OF_STATES: f64 = 10.0;
/// A part may exceed its whole by this factor and this many watt-hours or watts.
const EXCESS_FACTOR: f64 = 1.05;
const EXCESS_SLACK: f64 = 1.0;

/// Why a column is left out.
#[derive(Clone, Copy)]
enum Omission {
    Zeros,
    /// It never exceeds the columns that are taken, which proves nothing.
    Smaller,
    Named(&'static str),
    Guessed(&'static str),
}

/// Lists the `others` as skipped, except those that may be energy that the `taken` columns do not have.
/// Returns these.
pub(super) fn account(
    table: &Candidate<'_>,
    taken: &[Series],
    others: &[Series],
    notes: &mut Notes,
) -> Vec<Series> {
    let mut doubtful = Vec::new();
    for one in others {
        // Of a wide table, the same meter's columns are compared, or else the first.
        let is_near =
            |other: &&Series| taken.len() <= MAX_COMPARED || one.meter.is_none() || other.meter == one.meter;
        let near: Vec<Series> = taken.iter().filter(is_near).take(MAX_COMPARED).cloned().collect();
        let Some(omission) = omission(table, one, &near) else {
            doubtful.push(one.clone());
            continue;
        };

        // The rows beyond the sample must confirm what the numbers suggest.
        let heading = &table.headings[one.column];
        match omission {
            Omission::Smaller if table.known.is_none() => {
                notes.check(table, &[one], Relation::WithinIfComplete, &Vec::from_iter(&near));
            }
            Omission::Zeros if !table.sample.is_complete && heading.may_be_energy() => {
                notes.check(table, &[one], Relation::WithinIfComplete, &[]);
            }
            _ => {}
        }

        let (basis, why) = match omission {
            Omission::Zeros => (Reason::Proved, "only zeros"),
            Omission::Smaller => (
                Reason::Known.only_if(heading.is_netted()),
                "a part or the balance of the columns that were taken",
            ),
            Omission::Named(why) => (Reason::Known, why),
            Omission::Guessed(why) => (Reason::Guessed, why),
        };
        notes.omit(table, one.column, basis, why);
        if basis == Reason::Guessed && heading.unit().is_some() && one.is_power() == is_all_power(&near) {
            doubt_house(table, &near, notes);
        }
    }
    doubtful
}

fn is_all_power(taken: &[Series]) -> bool {
    taken.iter().all(Series::is_power)
}

/// A column that is not understood may be the grid's, which an import would take instead of a house's
/// consumption and production. A draft must then offer to ignore these.
fn doubt_house(table: &Candidate<'_>, taken: &[Series], notes: &mut Notes) {
    let is_of_house = |one: &&Series| matches!(one.quantity, Some(Quantity::Used | Quantity::Made));
    let house = Vec::from_iter(taken.iter().filter(is_of_house).map(|one| one.column));
    if table.given.prefers_grid && table.known.is_none() && !house.is_empty() {
        let what = "the house's consumption and production are what its meter counted";
        notes.decide(Assumption::guess(table.point(house), what));
    }
}

/// Whether a column mostly has values while a drawn column has none. A connection rarely draws and feeds in
/// at the same time.
fn alternates(table: &Candidate<'_>, one: &Series, known: &[Series]) -> bool {
    let drawn = known.iter().filter(|other| other.flow == Some(Flow::Drawn));
    drawn.take(MAX_COMPARED_SINGLY).any(|other| {
        let pairs = table
            .numbers(one.column)
            .into_iter()
            .zip(table.numbers(other.column));
        let pairs: Vec<_> = pairs
            .filter_map(|(own, other)| own.filter(|own| *own != 0.0).zip(other))
            .collect();
        pairs.iter().filter(|(_, other)| *other == 0.0).count() * 2 > pairs.len()
    })
}

/// Why a column is no further metered electricity; `None` if it may be.
fn omission(table: &Candidate<'_>, one: &Series, taken: &[Series]) -> Option<Omission> {
    let heading = &table.headings[one.column];
    // `Peak (kWh)` is a tariff, and `Peak (kW)` a maximum.
    let is_tariff = heading.is_tariff() && heading.unit().is_some_and(|unit| !unit.is_power());
    if table.is_zero(one.column) {
        return Some(Omission::Zeros);
    } else if heading.is_measurement || heading.is_peak() && !is_tariff {
        return Some(Omission::Named(Exclusion::NotEnergy.text()));
    } else if heading.has_other_unit {
        return Some(Omission::Guessed(Exclusion::NotEnergy.text()));
    } else if heading.is_only_price() && heading.flow().is_none() {
        return Some(Omission::Named(Exclusion::Price.text()));
    } else if heading.is_netted() && heading.unit().is_none() {
        return Some(Omission::Named("a balance"));
    }

    if heading.unit().is_some() || heading.flow().is_some() {
        omission_of_energy(table, one, taken)
    } else if may_be_unnamed_energy(table, one, taken) {
        None
    } else {
        Some(Omission::Guessed("its heading names no energy"))
    }
}

fn has_flow(taken: &[Series], flow: Flow) -> bool {
    taken
        .iter()
        .any(|one| one.quantity.map(Quantity::flow).or(one.flow) == Some(flow))
}

fn has_both_ways(taken: &[Series]) -> bool {
    has_flow(taken, Flow::Drawn) && has_flow(taken, Flow::FedIn)
}

/// The same for a column whose heading has a unit or a direction.
fn omission_of_energy(table: &Candidate<'_>, one: &Series, taken: &[Series]) -> Option<Omission> {
    let heading = &table.headings[one.column];
    if table.known.is_some() && heading.flow().is_some() {
        return None;
    }
    if one.is_power() != is_all_power(taken) {
        return Some(Omission::Guessed(
            "the columns that were taken have both directions",
        ));
    }
    if has_both_ways(taken) && !exceeds(table, one, taken) {
        return Some(Omission::Smaller);
    }

    let trend = table.trend(one.column);
    let is_counter = trend.falls == 0
        && (heading.is_counter()
            || trend.starts_above(POSSIBLE_COUNTER)
            || trend.rises >= LIKELY_COUNTER_RISES);
    is_counter.then_some(Omission::Guessed("a counter beside the columns that were taken"))
}

/// Whether a column's numbers vary, are never negative, and resemble those of a taken column.
fn looks_like_energy(table: &Candidate<'_>, one: &Series, taken: &[Series]) -> bool {
    let mean = |column: usize| {
        let numbers: Vec<f64> = table
            .numbers(column)
            .into_iter()
            .flatten()
            .map(f64::abs)
            .collect();
        numbers.iter().sum::<f64>() / numbers.len().max(1) as f64
    };
    let is_like = |other: &Series| {
        let is_written_alike = table.has_fractions(one.column)
            || !table.has_fractions(other.column) && mean(one.column) > MAX_MEAN_OF_STATES;
        is_written_alike && SIMILAR_MEANS.contains(&(mean(one.column) / mean(other.column)))
    };

    let varies = table.texts(one.column).len() >= 3.min(table.sample.rows.len());
    let is_never_negative = !table.cells(one.column).any(|cell| cell.starts_with('-'));
    varies && is_never_negative && taken.iter().take(MAX_COMPARED_SINGLY).any(is_like)
}

/// Whether a column may be energy although its heading has neither a unit nor a direction.
fn may_be_unnamed_energy(table: &Candidate<'_>, one: &Series, taken: &[Series]) -> bool {
    let heading = &table.headings[one.column];
    let shares_topic = taken.iter().any(|other| {
        let topic = table.headings[other.column].topic();
        !topic.is_empty() && topic == heading.subject()
    });
    if shares_topic {
        return true;
    }

    // Logs of inverters have many measurements beside their power, and a unit's column describes the one
    // value beside it.
    let is_complete = has_both_ways(taken)
        || taken
            .iter()
            .all(|other| other.is_power() || other.unit_column.is_some());
    if is_complete || table.known.is_some() || !looks_like_energy(table, one, taken) {
        return false;
    }

    // Where the energy columns name their unit and their direction, a heading without either is something
    // else. But feed-in shows under any name.
    let is_described =
        |other: &Series| table.headings[other.column].unit().is_some() && other.quantity.is_some();
    let may_be_missing_consumption = || !has_flow(taken, Flow::Drawn) && !table.is_diurnal(one.column);
    !taken.iter().all(is_described) || may_be_missing_consumption() || alternates(table, one, taken)
}

/// Whether a column is more than all energy columns together in over a fifth of the rows, and so cannot be a
/// part of them. A row with a gap in those columns never counts as more.
pub(super) fn exceeds(table: &Candidate<'_>, one: &Series, taken: &[Series]) -> bool {
    let scale = |one: &Series| one.unit.map_or(1.0, Unit::scale);
    let mut sums = vec![0.0; table.sample.rows.len()];
    for other in taken {
        for (sum, number) in sums.iter_mut().zip(table.numbers(other.column)) {
            *sum += number.unwrap_or(f64::INFINITY).abs() * scale(other);
        }
    }

    let numbers = table.numbers(one.column).into_iter().zip(&sums);
    let more = numbers.filter(|(own, sum)| {
        own.is_some_and(|own| own.abs() * scale(one) > **sum * EXCESS_FACTOR + EXCESS_SLACK)
    });
    more.count() * 5 > sums.len()
}

/// Lists the columns without numbers that a reader might miss. Returns those that are empty.
pub(super) fn list_others(table: &Candidate<'_>, columns: &[usize], notes: &mut Notes) -> Vec<usize> {
    let mut empty = Vec::new();
    for column in columns.iter().copied() {
        let is_listed = table.listed(column).is_some();
        if table.role(column).is_some() && !is_listed {
            continue;
        }

        let heading = &table.headings[column];
        let is_measurement = |cell: &str| {
            cell.starts_with(|c: char| c.is_ascii_digit())
                && is_number(cell.split(' ').next().unwrap_or_default())
        };
        if table.is_empty(column) {
            if heading.may_be_energy() || heading.meter.is_some() {
                notes.skip(Reason::Known, table.name(column), "empty");
            }
            if is_listed || !heading.is_derived() && !table.user.lists_values() {
                empty.push(column);
            }
        } else if heading.unit().is_some() || table.cells(column).all(is_measurement) {
            let why = heading.foreign.map_or("no values of energy", Exclusion::text);
            notes.skip(Reason::Known, table.name(column), why);
        } else if table.varies(column) && table.written(column).is_none() && !heading.is_time_zone() {
            let why = heading
                .foreign
                .map_or("text that is not understood", Exclusion::text);
            notes.skip(Reason::Known, table.name(column), why);
        }
    }
    empty
}

/// If no column accounts for a mention of gas, water or heat: asks about one in a title, and notes one in a
/// name.
pub(super) fn ask_about_medium(
    table: &Candidate<'_>,
    series: &[Series],
    numeric: &[usize],
    title: &Title,
    notes: &mut Notes,
) -> Result<(), Error> {
    let is_settled = |column: &usize| {
        let heading = &table.headings[*column];
        table.listed(*column).is_some()
            || heading.is_electricity()
            || heading.is_other_medium()
            || heading.obis.is_some()
    };
    if numeric.iter().any(is_settled) || series.iter().any(|one| one.flow == Some(Flow::FedIn)) {
        return Ok(());
    }

    let column = table.name(series[0].column);
    if let Some(doubt) = &title.doubt {
        return Err(Error::ask(
            table.point([series[0].column]),
            format!("{doubt:?} suggests gas, water or heat, which cannot be booked"),
            suggest::layout(table, series, &[]),
        )
        .provided(format!("If {column} is electricity")));
    }
    if let Some(name) = &title.medium_in_name {
        notes.decide(Assumption::inferred(
            table.point([series[0].column]),
            format!("{column} is electricity, although {name:?} mentions gas, water or heat"),
            Advice::layout(format!(
                "columns = {{ {} = \"ignore\" }}",
                suggest::quoted(&column)
            )),
        ));
    }
    Ok(())
}
