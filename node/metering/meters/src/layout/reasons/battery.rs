//! Asks before a house's consumption or production stands in for its meter, if other columns show that the
//! two may differ. The manual explains this under "A house with a battery".

use std::collections::BTreeMap;

use crate::base::decision::Assumption;
use crate::base::error::Error;
use crate::heading::quantity::Quantity::{self, Exported, Imported, Made, Used};
use crate::layout::candidate::Candidate;
use crate::layout::containment::Relation;
use crate::layout::series::{self, NumericColumns};
use crate::layout::{Notes, Series, suggest};
use crate::output::balance::unmetered;

/// Looks for columns of a battery or the grid beside those that are `taken`.
pub(in crate::layout) fn review(
    numeric: NumericColumns<'_>,
    taken: &[Series],
    notes: &mut Notes,
) -> Result<(), Error> {
    let table = numeric.table;
    let is_at_grid = |quantity: Option<Quantity>| matches!(quantity, Some(Imported | Exported));
    let is_witness = |column: &&usize| {
        let heading = &table.headings[**column];
        let is_energy = !heading.is_derived() && !heading.is_measurement;
        let is_grid = is_energy && (heading.is_at_grid() || is_at_grid(heading.quantity()));
        (heading.is_battery() || is_grid)
            && table.role(**column).is_none()
            && taken.iter().all(|one| one.column != **column)
    };
    let describe = |column: &usize| series::describe(numeric, *column);
    let witnesses: Vec<Series> = numeric.columns.iter().filter(is_witness).map(describe).collect();

    let mut houses = BTreeMap::<_, Vec<&Series>>::new();
    for one in taken
        .iter()
        .filter(|one| !one.is_listed && matches!(one.quantity, Some(Used | Made)))
    {
        houses.entry(&one.meter).or_default().push(one);
    }

    for (meter, house) in &houses {
        let is_own =
            |one: &&Series| one.meter.is_none() || one.meter == **meter || table.options.meter.is_some();
        let own = witnesses.iter().filter(is_own).collect();
        review_house(table, house, own, taken, notes)?;
    }
    Ok(())
}

/// Reviews one meter's consumption and production. The `witnesses` are its columns of a battery or the grid.
fn review_house(
    table: &Candidate<'_>,
    house: &[&Series],
    mut witnesses: Vec<&Series>,
    taken: &[Series],
    notes: &mut Notes,
) -> Result<(), Error> {
    let has = |all: &[&Series], quantity| {
        all.iter()
            .any(|one| one.quantity == Some(quantity) && !table.headings[one.column].is_battery())
    };
    if has(&witnesses, Imported) && has(&witnesses, Exported) && !table.given.prefers_grid {
        // Their balance is checked row by row.
        return Ok(());
    }
    if !(has(house, Used) && has(house, Made)) {
        // Nothing is netted, and a logger's battery or a car's says nothing about the house.
        witnesses.retain(|one| table.headings[one.column].is_stored_energy());
    }

    let Some(busy) = witnesses.iter().find(|one| !table.is_zero(one.column)) else {
        // They must stay zero in the rows that were not surveyed.
        if !table.sample.is_complete {
            for one in witnesses {
                notes.check(table, &[one], Relation::WithinIfComplete, &[]);
            }
        }
        return Ok(());
    };

    let names: Vec<String> = house.iter().map(|one| table.name(one.column)).collect();
    let [guess, finding] = unmetered(&names, &table.name(busy.column));
    let mut open: Vec<usize> = house.iter().chain(&witnesses).map(|one| one.column).collect();
    open.retain(|column| !table.headings[*column].is_measurement);
    let point = table.point(open.iter().copied());

    // A bill needs what the meter counted, while a study can go on with a guess.
    if table.given.prefers_grid {
        let others = Vec::from_iter(taken.iter().filter(|one| !open.contains(&one.column)).cloned());
        return Err(table.ask(point, finding, suggest::layout(table, &others, &open)));
    }
    notes.decide(Assumption::guess(point, guess));
    Ok(())
}
