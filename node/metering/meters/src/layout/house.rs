//! Selects one consistent pair of a meter's columns, consumption and production or import and export, to
//! avoid double counting. The manual explains the choice under "A house with a battery".

use std::collections::BTreeSet;

use super::Notes;
use super::candidate::Candidate;
use super::containment::Relation;
use super::series::{Series, by_meter};
use super::unknown_columns::exceeds;
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::error::Error;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::heading::quantity::Quantity::{self, Exported, Imported, Made, Used};

/// What was taken where a table has more than one such pair.
const HOUSE: &str = "the house's consumption and production";
const GRID: &str = "import from the grid and export";

/// A column that rises this often and seldom falls may be a counter.
const MIN_COUNTER_RISES: usize = 8;
/// A number in a heading is a year only if it is this near to the table's, since flats may be numbered like
/// years.
const MAX_YEARS_APART: u16 = 5;

/// Why only the user can decide about a column.
#[derive(Clone, Copy)]
pub(super) struct Doubt {
    pub(super) column: usize,
    why: &'static str,
}

impl Doubt {
    pub(super) fn new(one: &Series, why: &'static str) -> Self {
        let column = one.column;
        Self { column, why }
    }

    pub(super) fn ask(self, table: &Candidate<'_>, point: Point, advice: Advice) -> Error {
        table.ask(point, format!("{} {}", table.name(self.column), self.why), advice)
    }
}

/// What [`choose`] found, apart from the columns to read.
#[derive(Default)]
pub(super) struct Choice {
    /// Columns of energy that say no direction, beside columns that say both.
    pub(super) others: Vec<Series>,
    /// Which of several pairs was taken; empty if there is one.
    pub(super) pair: &'static str,
    /// The first doubt.
    pub(super) doubt: Option<Doubt>,
    /// The meters whose columns only the user can choose.
    pub(super) open: BTreeSet<Option<String>>,
}

/// Leaves one consistent pair of each meter's columns, or records a doubt. `meter` is the column that names
/// meters.
pub(super) fn choose(
    table: &Candidate<'_>,
    series: &mut Vec<Series>,
    meter: Option<usize>,
    notes: &mut Notes,
) -> Choice {
    let mut choice = Choice::default();
    for (id, all) in by_meter(std::mem::take(series)) {
        let mut doubt = None;
        let mut chosen = Vec::new();
        match consistent(table, &all, &mut choice.pair, notes) {
            Ok(columns) => chosen = columns,
            Err(found) => doubt = Some(found),
        }

        // Then the columns whose headings name no quantity.
        let has_both_ways = has_both_ways(&all);
        let named = chosen.len();
        for one in all.iter().filter(|one| one.quantity.is_none()) {
            let is_its_power = |other: &Series| other.is_power() && other.flow == one.flow.or(other.flow);
            if has_both_ways {
                choice.others.push(one.clone());
            } else if chosen[..named].iter().any(is_its_power) && rises(table, one) {
                doubt.get_or_insert(Doubt::new(one, "may count the same energy as a column of power"));
            } else if one.flow.is_none() && (all.len() > 1 || is_unclear(table, one, meter)) {
                doubt.get_or_insert(Doubt::new(one, "could be drawn or fed in"));
            } else {
                chosen.push(one.clone());
            }
        }

        if doubt.is_some() {
            choice.doubt = choice.doubt.or(doubt);
            choice.open.insert(id);
        }
        series.append(&mut chosen);
    }
    series.sort_by_key(|one| one.column);
    choice
}

/// Whether a column of energy rises like a counter, or like one that restarts each day.
fn rises(table: &Candidate<'_>, one: &Series) -> bool {
    let trend = table.trend(one.column);
    !one.is_power() && trend.rises >= MIN_COUNTER_RISES && !trend.is_erratic()
}

fn has_both_ways(all: &[Series]) -> bool {
    let mut flows = all.iter().filter_map(|one| one.quantity.map(Quantity::flow));
    flows.next().is_some_and(|first| flows.any(|flow| flow != first))
}

/// Of one meter's columns with a quantity, those that count each energy once. Sets `taken_pair` if there was
/// a choice between pairs.
fn consistent(
    table: &Candidate<'_>,
    all: &[Series],
    taken_pair: &mut &'static str,
    notes: &mut Notes,
) -> Result<Vec<Series>, Doubt> {
    let has = |quantity| all.iter().any(|one| one.quantity == Some(quantity));
    let overlap = has(Used) && has(Imported) || has(Made) && has(Exported);
    // An inverter without a meter writes 0 for the grid.
    let is_metered =
        |one: &Series| matches!(one.quantity, Some(Imported | Exported)) && !table.is_zero(one.column);
    let takes_grid = table.given.prefers_grid && has(Imported) && has(Exported) && all.iter().any(is_metered);
    let (wanted, pair): (&[Quantity], _) = if !overlap {
        (&[Used, Made, Imported, Exported], "")
    } else if has(Used) && has(Made) && !takes_grid {
        (&[Used, Made], HOUSE)
    } else if has(Imported) && has(Exported) {
        (&[Imported, Exported], GRID)
    } else {
        return Err(Doubt::new(&all[0], "is one of several quantities that overlap"));
    };
    if overlap {
        *taken_pair = pair;
    }

    let mut chosen = Vec::new();
    for quantity in wanted {
        let same = all.iter().filter(|one| one.quantity == Some(*quantity));
        chosen.extend(once(table, same.cloned().collect(), notes)?);
    }

    // What a house uses of its own production is in neither its import nor its feed-in.
    if !overlap && has(Imported) && table.known.is_none() {
        for one in &chosen {
            if one.quantity == Some(Made) {
                let what = format!("all of {} is fed into the grid", table.name(one.column));
                notes.decide(Assumption::guess(table.point([one.column]), what));
            }
        }
    }

    for one in all {
        if one.quantity.is_some_and(|quantity| !wanted.contains(&quantity)) {
            omit_overlapping(table, one, &chosen, pair, notes);
        }
    }

    // Without a battery, consumption less production equals import less export.
    if pair == HOUSE && has(Imported) && has(Exported) {
        let grid = [Imported, Exported]
            .map(|quantity| whole(table, all, quantity))
            .concat();
        notes.check(table, &grid, Relation::Balance, &Vec::from_iter(&chosen));
    }
    Ok(chosen)
}

/// Leaves out a column of the pair that is not taken. If that is a guess, the rows must confirm it.
fn omit_overlapping(table: &Candidate<'_>, one: &Series, chosen: &[Series], pair: &str, notes: &mut Notes) {
    let taken: Vec<&Series> = chosen.iter().filter(|other| other.flow == one.flow).collect();
    let is_comparable = taken.iter().all(|other| other.is_power() == one.is_power())
        && !table.headings.iter().any(Heading::is_battery)
        && !rises(table, one);

    // Only all of the consumption contains the import, and only all of the production the export.
    let is_named_so = pair == GRID
        || taken
            .iter()
            .all(|other| table.headings[other.column].is_whole_quantity());
    // A battery that the file omits may raise the import above the consumption, but rarely the export above
    // the production.
    let is_contradicted = || {
        is_comparable
            && one.quantity == Some(Exported)
            && exceeds(table, one, &Vec::from_iter(taken.iter().copied().cloned()))
    };
    let is_known = table.known.is_some() || is_named_so && !is_contradicted();

    if !is_known && is_comparable {
        notes.check(table, &[one], Relation::WithinIfComplete, &taken);
    }
    let basis = Reason::Known.only_if(is_known);
    notes.omit(table, one.column, basis, format!("overlaps {pair}"));
}

/// The columns that most likely add up to a quantity that is not taken: its total, or else the first with its
/// tariffs.
fn whole<'a>(table: &Candidate<'_>, all: &'a [Series], quantity: Quantity) -> Vec<&'a Series> {
    let heading = |one: &Series| &table.headings[one.column];
    let mut same: Vec<&Series> = all.iter().filter(|one| one.quantity == Some(quantity)).collect();
    same.sort_by_key(|one| (!heading(one).is_total(), heading(one).is_part()));
    let Some(first) = same.first().copied() else {
        return same;
    };
    same.retain(|one| {
        one.column == first.column
            || heading(first).is_part()
                && !heading(first).is_total()
                && !heading(one).cuts_across(heading(first))
    });
    same
}

/// Of columns with the same quantity, those that add up to it: its total, or its tariffs.
fn once(table: &Candidate<'_>, same: Vec<Series>, notes: &mut Notes) -> Result<Vec<Series>, Doubt> {
    let heading = |one: &Series| &table.headings[one.column];
    let totals: Vec<&Series> = same.iter().filter(|one| heading(one).is_total()).collect();
    if let [total] = totals[..]
        && !same
            .iter()
            .any(|one| heading(one).is_part_of_peer_of(heading(total)))
    {
        omit_parts(table, &same, total, notes);
        return Ok(vec![total.clone()]);
    }
    let Some(first) = same.first() else {
        return Ok(same);
    };

    // `Bezug` beside `Bezug HT` and `Bezug NT` may be their total.
    let parts = same.iter().filter(|one| heading(one).is_part()).count();
    let has_plain_and_parts = parts + 1 == same.len() && same.len() > 2;
    let headings = Vec::from_iter(same.iter().map(heading));
    let are_alike = headings
        .iter()
        .all(|one| one.subject() == heading(first).subject())
        || Heading::counted_kind(&headings).is_some();
    if has_plain_and_parts || are_of_different_periods(table, &same) || !are_alike {
        let why = "is one of several columns that may count the same energy";
        return Err(Doubt::new(first, why));
    }
    Ok(same)
}

/// Leaves out the other columns of the `same` quantity, and has the rows confirm that `total` contains them.
fn omit_parts(table: &Candidate<'_>, same: &[Series], total: &Series, notes: &mut Notes) {
    let heading = |one: &Series| &table.headings[one.column];
    let parts = || same.iter().filter(|one| one.column != total.column);
    for part in parts() {
        let why = format!("counted in {}", table.name(total.column));
        let basis = Reason::Known.only_if(heading(part).is_part());
        notes.omit(table, part.column, basis, why);
    }

    // Tariffs add up, so they are checked together. Other parts may overlap.
    let comparable = parts().filter(|one| one.is_power() == total.is_power() && !heading(one).is_counter());
    let (tariffs, others): (Vec<_>, Vec<_>) = comparable.partition(|one| heading(one).is_tariff());
    for other in others {
        notes.check(table, &[other], Relation::Within, &[total]);
    }
    if !tariffs.is_empty() {
        notes.check(table, &tariffs, Relation::Within, &[total]);
    }
}

/// Whether they are like this year beside last year, or `15min` beside `24h`.
fn are_of_different_periods(table: &Candidate<'_>, same: &[Series]) -> bool {
    let period = |one: &Series| table.headings[one.column].period();
    let mut periods = same.iter().filter_map(period);

    let mut cells = table
        .sample
        .rows
        .iter()
        .take(1)
        .flatten()
        .filter(|cell| !is_number(cell));
    let year = cells.find_map(|cell| Some(ParsedTime::parse(cell, None)?.date?.year()));
    let is_recent = |period: &str| {
        period
            .parse::<i16>()
            .ok()
            .zip(year)
            .is_some_and(|(own, year)| own.abs_diff(year) <= MAX_YEARS_APART)
    };

    same.iter().any(|one| period(one) != period(&same[0]))
        && (periods
            .clone()
            .any(|period| period.ends_with(char::is_alphabetic))
            || periods.all(is_recent))
}

/// Whether a meter's only column may be either way: `Energy (Wh)` may be a roof's. A plain `Value` beside a
/// meter's number is what it drew, and numbers of both signs say which way themselves.
fn is_unclear(table: &Candidate<'_>, one: &Series, meter: Option<usize>) -> bool {
    let heading = &table.headings[one.column];
    // A meter's name may give the direction, as `sensor.energy_export` does.
    let explains_itself = |cell: &str| {
        let name = Heading::read(cell);
        name.flow().is_some() || name.is_derived() || table.options.registers.contains_key(cell)
    };
    let is_named =
        |column: usize| table.names_meters(column) && table.texts(column).into_iter().all(explains_itself);
    let is_negative = |cell: &str| cell.trim().starts_with('-') && is_number(cell);

    !heading.is_amount()
        && !heading.subject().is_empty()
        && !table.headings.iter().any(|heading| heading.is("interval"))
        && !meter.is_some_and(is_named)
        && !table.cells(one.column).any(is_negative)
}
