//! Columns that accompany a metered column and must not be added to it: forecasts, extremes, running totals,
//! an inverter's inputs.

use std::ops::Range;

use super::Notes;
use super::candidate::Candidate;
use super::containment::Relation;
use super::duplicate::agree;
use super::series::Series;
use crate::base::decision::Reason;
use crate::heading::exclusions::Exclusion;

/// With more columns than this, a table lists houses, and its numbers are not compared.
const MAX_COMPARED: usize = 48;
/// Fewer rows with energy than this prove nothing.
const MIN_ROWS: usize = 4;
/// The ratio of an inverter's inputs to its output: they add up to it and a few per cent of losses.
const INPUT_TO_OUTPUT: Range<f64> = 0.98..1.15;

/// Removes such columns, and lists them as skipped. Columns that a layout lists are kept.
pub(super) fn remove(table: &Candidate<'_>, series: &mut Vec<Series>, notes: &mut Notes) {
    let is_planned = |one: &Series| !one.is_listed && table.headings[one.column].is_planned();
    // A file with nothing but forecasts is a study's input.
    if series
        .iter()
        .any(|one| !is_planned(one) && one.quantity.is_some())
    {
        for one in series.extract_if(.., |one| is_planned(one)) {
            notes.skip(
                Reason::Known,
                table.name(one.column),
                Exclusion::NotMetered.text(),
            );
        }
    }

    if !(2..=MAX_COMPARED).contains(&series.len()) {
        return;
    }
    remove_inverter_inputs(table, series, notes);

    for one in series.clone().iter().filter(|one| !one.is_listed) {
        let is_peer = |other: &&Series| {
            other.column != one.column
                && (&other.meter, other.quantity, other.unit) == (&one.meter, one.quantity, one.unit)
                && one.quantity.is_some()
        };
        let reason = series
            .iter()
            .filter(is_peer)
            .find_map(|other| reason(table, one, other, notes));
        if let Some((basis, reason)) = reason {
            series.retain(|other| other.column != one.column);
            notes.omit(table, one.column, basis, reason);
        }
    }
}

/// Why `one` adds nothing to `of`, which has the same meter, quantity and unit.
fn reason(table: &Candidate<'_>, one: &Series, of: &Series, notes: &mut Notes) -> Option<(Reason, String)> {
    let heading = &table.headings[one.column];
    let other = &table.headings[of.column];
    let own = table.numbers(one.column);
    let theirs = table.numbers(of.column);
    let both = own
        .iter()
        .zip(&theirs)
        .filter_map(|(own, theirs)| own.zip(*theirs));
    let filled = both.clone().filter(|(own, _)| *own != 0.0);
    if filled.clone().count() < MIN_ROWS {
        return None;
    }

    // The maximum or minimum of a power.
    let is_maximum =
        both.clone().all(|(own, theirs)| own >= theirs) && filled.clone().any(|(_, theirs)| theirs != 0.0);
    let is_extreme = is_maximum || both.clone().all(|(own, theirs)| own <= theirs);
    if one.is_power() && heading.is_peak() && !other.is_part() && !other.is_peak() && is_extreme {
        return Some((Reason::Known, "peak power".to_owned()));
    }

    // A lone tariff that repeats the other column. With further tariffs, their sum is compared instead.
    let counted_in = || format!("counted in {}", table.name(of.column));
    let tariffs = table
        .headings
        .iter()
        .filter(|any| any.is_part() && any.quantity() == one.quantity);
    let is_lone_tariff = heading.is_part() && !other.is_part() && tariffs.count() == 1;
    if is_lone_tariff && heading.subject() == other.subject() && agree(filled, 0.0) {
        notes.check(table, &[one], Relation::Equal, &[of]);
        return Some((Reason::Proved, counted_in()));
    }

    // A running total, which shows only in the consecutive rows of the sample's head.
    let slack = table.resolution(one.column).max(table.resolution(of.column));
    let head = table.sample.head;
    if !one.is_power() && table.options.counter.is_none() && accumulates(&own[..head], &theirs[..head], slack)
    {
        notes.check(table, &[one], Relation::Growth, &[of]);
        return Some((Reason::Known.only_if(heading.names_same_as(other)), counted_in()));
    }
    None
}

/// Whether `totals` grows by `amounts`, before or after each row. It may restart, as a day's total does.
pub(super) fn accumulates(totals: &[Option<f64>], amounts: &[Option<f64>], slack: f64) -> bool {
    [0, 1].into_iter().any(|offset| {
        let steps = totals.windows(2).zip(amounts.iter().skip(offset));
        let steps = steps.filter_map(|(pair, amount)| Some((pair[1]? - pair[0]?, (*amount)?)));
        steps.clone().filter(|(step, _)| *step > 0.0).count() >= MIN_ROWS && agree(steps, slack)
    })
}

/// Removes the powers of an inverter's direct-current inputs, if another column has its output.
fn remove_inverter_inputs(table: &Candidate<'_>, series: &mut Vec<Series>, notes: &mut Notes) {
    let is_input = |one: &Series| {
        let heading = &table.headings[one.column];
        one.is_power()
            && one.quantity.is_none()
            && one.meter.is_none()
            && !one.is_listed
            && heading.is_direct_current()
    };
    let sum = |one: &Series| table.numbers(one.column).into_iter().flatten().sum::<f64>();
    let inputs: f64 = series.iter().filter(|one| is_input(one)).map(sum).sum();
    let is_output = |one: &&Series| {
        table.has_word(one.column, &["ac", "pac", "pv", "ppv"])
            && one.is_power()
            && !is_input(one)
            && INPUT_TO_OUTPUT.contains(&(inputs / sum(one)))
    };

    if let Some(output) = series.iter().find(is_output) {
        let inputs: Vec<&Series> = series.iter().filter(|one| is_input(one)).collect();
        notes.check(table, &inputs, Relation::Roughly, &[output]);
        let output = output.column;
        for input in series.extract_if(.., |one| is_input(one)) {
            notes.omit(
                table,
                input.column,
                Reason::Guessed,
                format!("counted in {}", table.name(output)),
            );
        }
    }
}
