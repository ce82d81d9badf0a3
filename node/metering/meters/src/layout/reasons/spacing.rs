//! Whether the distances between rows show how long each value lasts.
//!
//! This reviews the step that `interval::step` has chosen for a table with one time per row. It never changes
//! it.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point};
use crate::base::error::Error;
use crate::base::unit::Unit;
use crate::heading::Heading;
use crate::layout::candidate::Candidate;
use crate::layout::{Descriptors, HOUR, MINUTE, Notes, QUARTER_HOUR, RowType, STEPS, Series, interval};

/// Rows are still regular if fewer distances than this, or less than a tenth of them, differ from the step.
const MIN_ODD_DISTANCES: usize = 3;
/// Scattered rows have at least this many different distances other than the step.
const MIN_SCATTERED_DISTANCES: usize = 4;
/// A shorter step is no evidence of a grid: times that are written to the minute or the second are always on
/// one.
const MIN_GRID_STEP: i64 = 5 * MINUTE;

/// How the rows lie on the *grid*, which is the multiples of the step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::layout) enum Spacing {
    /// All rows have the same time.
    Unknown,
    /// Nearly all are a step apart.
    Regular,
    /// The rows are on a grid, but many are missing.
    Sparse,
    /// They are on a grid, but most are at various longer distances.
    Scattered,
    /// Many are not a step apart, and some of these are off the grid.
    Irregular,
}

impl Spacing {
    pub(in crate::layout) fn of(table: &Candidate<'_>, descriptors: &Descriptors, step: i64) -> Self {
        if table.times.iter().flatten().min() == table.times.iter().flatten().max() {
            return Self::Unknown;
        }

        // Each meter and register has its own times.
        let mut times = BTreeMap::<Vec<&str>, BTreeSet<i64>>::new();
        for (row, time) in table.sample.rows[..table.sample.head].iter().zip(&table.times) {
            times
                .entry(RowType::cells(descriptors, row).collect())
                .or_default()
                .extend(*time);
        }
        let distances: Vec<i64> = times.values().flat_map(interval::distances).collect();

        // A logger's times may be off by a tenth of its step.
        let is_near = |distance: i64, wanted: i64| (distance - wanted).abs() * 10 <= step;
        // A run of rows at another usual step is a change of step, and so is not odd.
        let runs = distances
            .chunk_by(|distance, next| distance == next)
            .filter(|run| run.len() < 2 || !STEPS.contains(&run[0]));
        let odd: Vec<i64> = runs
            .flatten()
            .copied()
            .filter(|distance| !is_near(*distance, step))
            .collect();

        let is_on_grid = |distance: &i64| is_near(*distance, (distance + step / 2) / step * step);
        if odd.len() < MIN_ODD_DISTANCES || odd.len() * 10 < distances.len() {
            Self::Regular
        } else if !odd.iter().all(is_on_grid) {
            Self::Irregular
        } else if odd.len() * 2 > distances.len()
            && BTreeSet::from_iter(&odd).len() >= MIN_SCATTERED_DISTANCES
        {
            Self::Scattered
        } else {
            Self::Sparse
        }
    }
}

/// Asks about power at irregular times, whose energy depends on how long it holds, and records the other
/// guesses about the step.
pub(in crate::layout) fn review(
    table: &Candidate<'_>,
    descriptors: &Descriptors,
    series: &[Series],
    step: i64,
    is_stated: bool,
    notes: &mut Notes,
) -> Result<(), Error> {
    if table.given.hold == Some(true) {
        return Ok(());
    }

    let is_power = |one: &Series| {
        let mut units = one.unit_column.into_iter().flat_map(|column| table.texts(column));
        one.is_power() || units.any(|text| Heading::read(text).unit().is_some_and(Unit::is_power))
    };
    let has_power =
        table.given.has_open_unit || series.iter().filter(|one| one.spare_for.is_none()).any(is_power);
    let may_hold = has_power && table.given.hold.is_none();

    let spacing = Spacing::of(table, descriptors, step);
    let is_irregular = match spacing {
        Spacing::Irregular => true,
        Spacing::Scattered => !is_stated,
        Spacing::Sparse => !is_stated && step < MIN_GRID_STEP,
        Spacing::Unknown | Spacing::Regular => false,
    };
    if may_hold && is_irregular {
        let finding = format!(
            "line {}: the times are irregular, so they don't show how long a power lasts",
            table.line + 1
        );
        return Err(Error::ask(Key::Hold, finding, Advice::layout("hold = true"))
            .provided("If each holds until the next row"));
    }

    let lasts = format!("each value lasts {step} seconds");
    match spacing {
        _ if is_stated => {}
        Spacing::Sparse if may_hold => notes.decide(Assumption::guess(
            Key::Hold,
            format!("{lasts}, and many rows are missing"),
        )),
        Spacing::Unknown => notes.decide(Assumption::guess(Key::Step, lasts)),
        // `hold = false` states it.
        Spacing::Irregular if table.given.hold.is_none() => notes.decide(Assumption::guess(
            Point::Other,
            format!("{lasts}, although the times are irregular"),
        )),
        Spacing::Regular | Spacing::Sparse | Spacing::Scattered | Spacing::Irregular => {}
    }

    // An hour that starts at 00:10, say, is moved to whole quarter-hours when it is read.
    let is_off_quarter_hour = |time: &i64| (MINUTE..QUARTER_HOUR - MINUTE).contains(&(time % QUARTER_HOUR));
    if step == HOUR && table.known.is_none() && table.times.iter().flatten().all(is_off_quarter_hour) {
        notes.decide(Assumption::guess(
            Point::Other,
            "an hour that starts within a quarter-hour covers all of it",
        ));
    }
    Ok(())
}
