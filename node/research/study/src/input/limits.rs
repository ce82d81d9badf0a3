//! A study's size limits. Each is checked before the memory is allocated.

use std::ops::Range;

use meters::Clock;

use crate::CommunityError;

/// Variants besides the baseline, after the sweep.
pub(crate) const VARIANTS: usize = 1_000;
/// Lines of a sweep.
pub(crate) const SWEEP_PATHS: usize = 100;
/// From the first value to the last.
const YEARS: u64 = 30;
/// Members × quarter-hours: 8 bytes each.
const VALUES: u64 = 500_000_000;
/// Variants × quarter-hours, the rows of the `quarters` table: up to 56 bytes each.
const ROWS: u64 = 40_000_000;
/// Variants × members × quarter-hours, the rows of the `member_quarters` table. They take disk space, not
/// memory.
const MEMBER_ROWS: u64 = 100_000_000;
/// Price and CO2 series: 8 bytes a quarter-hour each.
pub(crate) const SERIES: usize = 100;
/// Batteries × quarter-hours of one variant: 8 bytes each.
const BATTERY_STEPS: u64 = 100_000_000;
/// Different batteries that the community controls × quarter-hours: 32 bytes and about 8 µs each.
pub(crate) const JOINT_BATTERY_STEPS: u64 = 4_000_000;
/// Agreements around owners who are planned in turn × quarter-hours: up to 16 bytes each.
const TURN_AGREEMENT_STEPS: u64 = 100_000_000;
/// The `[[line]]` blocks of one variant.
pub(crate) const LINES: usize = 2_000;
/// The lines of all variants × quarter-hours, the rows of the `line_quarters` table: 8 bytes each.
const LINE_ROWS: u64 = 100_000_000;
/// Entries of a car's `trips`.
pub(crate) const TRIPS: usize = 100;
/// Members × quarter-hours of all schedule files.
pub(crate) const SCHEDULE_ROWS: usize = 40_000_000;
/// No sum of watt-hours or of millionths of the currency may exceed this, which leaves room for differences
/// of sums.
pub(crate) const LARGEST_SUM: i128 = 1 << 61;

pub(crate) fn check_member_rows(
    variants: usize,
    members: usize,
    epochs: &Range<u64>,
) -> Result<(), CommunityError> {
    let quarters = epochs.end.saturating_sub(epochs.start);
    if quarters
        .saturating_mul(variants as u64)
        .saturating_mul(members as u64)
        <= MEMBER_ROWS
    {
        return Ok(());
    }
    let message = format!(
        "{variants} variants × {members} members × {quarters} quarter-hours exceed the limit of {} million rows. Remove \
         `member_quarters`, compare fewer variants, or study a shorter period",
        MEMBER_ROWS / 1_000_000
    );
    Err(CommunityError::about("member_quarters", message))
}

pub(crate) fn check_line_rows(lines: usize, epochs: &Range<u64>) -> Result<(), CommunityError> {
    let quarters = epochs.end.saturating_sub(epochs.start);
    if quarters.saturating_mul(lines as u64) <= LINE_ROWS {
        return Ok(());
    }
    let message = format!(
        "{lines} lines in all variants × {quarters} quarter-hours exceed the limit of {} million. Compare fewer variants, or study \
         a shorter period",
        LINE_ROWS / 1_000_000
    );
    Err(CommunityError::about("line", message).at("line"))
}

pub(crate) fn check_batteries(count: usize, epochs: &Range<u64>) -> Result<(), CommunityError> {
    check_steps(count, "batteries", epochs, BATTERY_STEPS)
}

pub(crate) fn check_battery_kinds(count: usize, epochs: &Range<u64>) -> Result<(), CommunityError> {
    check_steps(
        count,
        "different batteries with control = \"community\"",
        epochs,
        JOINT_BATTERY_STEPS,
    )
}

/// Whether owners can be planned in turn. A larger study isn't refused, because planning for one customer
/// takes no such memory.
pub(crate) fn allows_turns(agreements: usize, epochs: &Range<u64>) -> bool {
    let quarters = epochs.end.saturating_sub(epochs.start);
    quarters.saturating_mul(agreements as u64) <= TURN_AGREEMENT_STEPS
}

fn check_steps(count: usize, what: &str, epochs: &Range<u64>, limit: u64) -> Result<(), CommunityError> {
    let quarters = epochs.end.saturating_sub(epochs.start);
    if quarters.saturating_mul(count as u64) <= limit {
        return Ok(());
    }
    let message = format!(
        "{count} {what} × {quarters} quarter-hours exceed the limit of {} million. Use fewer, or study a shorter period",
        limit / 1_000_000
    );
    Err(CommunityError::about("battery", message))
}

pub(crate) fn check_variants(count: usize) -> Result<(), CommunityError> {
    if count <= VARIANTS {
        return Ok(());
    }
    let at_least = if count == usize::MAX { "more than " } else { "" };
    let message = format!(
        "the study has {at_least}{count} variants; the limit is {VARIANTS}. Sweep fewer values, or split the study"
    );
    Err(CommunityError::about("sweep", message))
}

pub(crate) fn check_span(epochs: &Range<u64>, members: usize, clock: &Clock) -> Result<(), CommunityError> {
    let quarters = epochs.end - epochs.start;
    let limit = if quarters > YEARS * 366 * 96 {
        format!("a study covers at most {YEARS} years")
    } else if quarters.saturating_mul(members as u64) > VALUES {
        let max = VALUES / 1_000_000;
        format!("{members} members × {quarters} quarter-hours exceed the limit of {max} million")
    } else {
        return Ok(());
    };
    let from = clock.moment(epochs.start);
    let to = clock.moment(epochs.end);
    let message =
        format!("the values cover {from} to {to}: {limit}. Correct a wrong date, or leave files out");
    Err(CommunityError::about("files", message))
}

pub(crate) fn check_rows(variants: usize, epochs: &Range<u64>) -> Result<(), CommunityError> {
    let quarters = epochs.end.saturating_sub(epochs.start);
    if quarters.saturating_mul(variants as u64) <= ROWS {
        return Ok(());
    }
    let message = format!(
        "{variants} variants × {quarters} quarter-hours exceed the limit of {} million. Sweep fewer values, or study a shorter period",
        ROWS / 1_000_000
    );
    Err(CommunityError::about("sweep", message))
}
