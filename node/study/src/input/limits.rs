//! The size of the largest study. Each limit is checked before the memory is allocated.

use std::ops::Range;

use meters::Clock;

use crate::Mistake;

/// Variants besides the baseline, after the sweep.
pub(crate) const VARIANTS: usize = 1_000;
/// Lines of a sweep.
pub(crate) const SWEEP_PATHS: usize = 100;
/// From the first value to the last.
const YEARS: u64 = 30;
/// Members × quarter-hours: 8 bytes each.
const VALUES: u64 = 500_000_000;
/// Variants × quarter-hours, the rows of the `quarters` table: 40 bytes each.
const ROWS: u64 = 40_000_000;

pub(crate) fn check_variants(count: usize) -> Result<(), Mistake> {
    if count <= VARIANTS {
        return Ok(());
    }
    let at_least = if count == usize::MAX { "more than " } else { "" };
    let message = format!(
        "the study comes to {at_least}{count} variants; {VARIANTS} are the most. Sweep fewer values, or split the study"
    );
    Err(Mistake::about("sweep", message))
}

pub(crate) fn check_span(epochs: &Range<u64>, members: usize, clock: &Clock) -> Result<(), Mistake> {
    let quarters = epochs.end - epochs.start;
    let limit = if quarters > YEARS * 366 * 96 {
        format!("a study covers at most {YEARS} years")
    } else if quarters.saturating_mul(members as u64) > VALUES {
        let most = VALUES / 1_000_000;
        format!("{members} members × {quarters} quarter-hours exceed the limit of {most} million")
    } else {
        return Ok(());
    };
    let (from, to) = (clock.moment(epochs.start), clock.moment(epochs.end));
    let message =
        format!("the values go from {from} to {to}: {limit}. Correct a wrong date, or leave files out");
    Err(Mistake::about("files", message))
}

pub(crate) fn check_rows(variants: usize, epochs: &Range<u64>) -> Result<(), Mistake> {
    let quarters = epochs.end.saturating_sub(epochs.start);
    if quarters.saturating_mul(variants as u64) <= ROWS {
        return Ok(());
    }
    let message = format!(
        "{variants} variants × {quarters} quarter-hours exceed the limit of {} million. Sweep fewer values, or study a shorter time",
        ROWS / 1_000_000
    );
    Err(Mistake::about("sweep", message))
}
