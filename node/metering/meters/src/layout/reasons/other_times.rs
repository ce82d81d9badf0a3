//! Compares the times that are taken with the other times in their rows (manual, "Several columns of
//! times").

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::error::Error;
use crate::base::timestamp::{DateOrder, IntervalLabel};
use crate::base::zone::{self, Stated};
use crate::layout::candidate::Candidate;
use crate::layout::interval::Stamps;
use crate::layout::time::time_columns::{Found, MAX_ZONE_SHIFT};
use crate::layout::{HOUR, Notes, QUARTER_HOUR, STEPS, TimeCell, TimeColumns};

/// One column may lack the seconds, or name an interval's last minute.
const TOLERANCE_SECONDS: i64 = 60;

/// How another timestamp relates to the one that is taken, from harmless to wrong.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    /// It is the same instant, the interval's other end, or too coarse to tell the rows apart.
    Compatible,
    /// It may be the same instant, but neither column states its zone.
    Shifted,
    Unrelated,
    /// It states its zone, and shows that the times are read in a wrong one.
    WrongZone,
}

/// The columns of times that are neither taken nor named by the layout.
pub(in crate::layout) fn unused(table: &Candidate<'_>, found: &Found, when: &TimeColumns) -> BTreeSet<usize> {
    // A counter's reading may look like a spreadsheet's date.
    let is_time = |column: &usize| {
        let is_unix_time = || table.written(*column).is_some_and(|time| time.offset.is_some());
        !table.is_numeric(*column) || is_unix_time() && !table.headings[*column].may_be_energy()
    };
    let taken = when.columns();
    let is_free = |column: &usize| !taken.contains(column) && table.role(*column).is_none();
    let written = found.dates.iter().chain(&found.times).chain(&found.timestamps);
    let times = written.map(|one| one.column).filter(is_free).filter(is_time);
    let hour = found.hour.filter(|hour| !table.headings[*hour].may_be_energy());
    times.chain(hour.filter(is_free)).collect()
}

/// Asks which times are meant if another column would place the values elsewhere.
pub(in crate::layout) fn review(
    table: &Candidate<'_>,
    found: &Found,
    when: &TimeColumns,
    own: &Stamps,
    order: Option<DateOrder>,
    zone: &TimeZone,
    notes: &mut Notes,
) -> Result<(), Error> {
    let column = match when {
        TimeColumns::One(at, _) | TimeColumns::Between(at, _) => at.time.unwrap_or(at.date),
        TimeColumns::Hour { hour, .. } => *hour,
        TimeColumns::Day { .. } => return Ok(()),
    };
    let end_column = match when {
        TimeColumns::Between(_, end) => Some(end.time.unwrap_or(end.date)),
        _ => None,
    };
    if table.role(column).is_some() || table.known.is_some() {
        return Ok(());
    }

    let unused = unused(table, found, when);
    let whole = found.timestamps.iter().map(|one| (one.column, None));
    let split = found
        .dates
        .iter()
        .zip(&found.times)
        .map(|(date, time)| (date.column, Some(time.column)));
    let mut columns = vec![(column, own.step)];
    let mut worst = Relation::Compatible;
    for (date, time) in whole.chain(split) {
        let other = time.unwrap_or(date);
        if !unused.contains(&other) {
            continue;
        }
        let at = TimeCell::new(table, date, time);
        let stamps = Stamps::read(table, &TimeColumns::One(at, IntervalLabel::Start), order);
        let relation = relation(table, column, own, other, &stamps, zone);
        let is_rival = end_column.is_none() || rivals_both_ends(table, relation, own, &stamps);
        if relation != Relation::Compatible && is_rival {
            columns.push((other, stamps.step));
            worst = worst.max(relation);
        }
    }
    if worst == Relation::Compatible {
        return Ok(());
    }

    let name = table.name(column);
    let others = Vec::from_iter(columns[1..].iter().map(|(other, _)| table.name(*other))).join(" and ");

    // A draft goes on with the first, and irregular times would raise needless questions.
    columns.sort_by_key(|(_, step)| !STEPS.contains(step));
    if let Some(end) = end_column {
        // Nor does it go on with a start that has lost its end.
        columns.sort_by_key(|(other, _)| *other == column);
        if end != column {
            columns.push((end, own.step));
        }
    }
    let names = columns.iter().map(|(column, _)| table.names[*column].clone());
    let point = Point::Times(names.collect());

    let finding = match worst {
        Relation::WrongZone => {
            let zone = zone
                .iana_name()
                .or(table.options.time_zone.as_deref())
                .unwrap_or("UTC");
            format!("{name}, read in the time zone {zone}, contradicts {others}")
        }
        Relation::Unrelated if table.saved.is_none() || end_column.is_some() => {
            format!("{name} and {others} give different times")
        }
        _ => {
            // A saved layout has chosen its columns.
            let reason = Reason::Stated.only_if(table.saved.is_some());
            let what = format!("the values' times are in {name}, and not in {others}");
            notes.decide(Assumption::guess(point, what).because(reason));
            return Ok(());
        }
    };
    let advice = Advice::layout(r#"`columns` that has "start" or "end" for the right one"#);
    Err(table.ask(point, finding, advice))
}

/// Whether another column may be meant instead of a named start and end. The irregular times at which rows were
/// stored aren't. Under a saved layout, only finer times are, since it would drop rows as repeated.
fn rivals_both_ends(table: &Candidate<'_>, relation: Relation, own: &Stamps, other: &Stamps) -> bool {
    let is_open = table.saved.is_none() || other.step < own.step;
    relation >= Relation::Unrelated && STEPS.contains(&other.step) && is_open
}

fn relation(
    table: &Candidate<'_>,
    own_column: usize,
    own: &Stamps,
    other_column: usize,
    other: &Stamps,
    own_zone: &TimeZone,
) -> Relation {
    // A column with about half as many different times, or fewer, can't be meant to place the values.
    let distinct = |stamps: &Stamps| BTreeSet::from_iter(stamps.shown.iter().flatten()).len();
    if distinct(other) < 2 || 2 * distinct(other) <= distinct(own) + 1 {
        return Relation::Compatible;
    }

    let is_near = |seconds: i64, wanted: i64| (seconds.abs() - wanted).abs() <= TOLERANCE_SECONDS;
    let is_an_end = |seconds: i64| is_near(seconds, 0) || is_near(seconds, own.step);
    let shifts = differences(&own.shown, &other.shown);
    let is_shifted = mostly(&shifts, |shift| {
        // Summer time changes the distance between two zones by an hour.
        let change = shift - shifts[0];
        let is_steady = is_near(change, 0) || is_near(change, HOUR);
        // Zones are whole quarter-hours apart.
        let rounded = (shift.abs() + QUARTER_HOUR / 2) / QUARTER_HOUR * QUARTER_HOUR;
        is_steady && shift.abs() <= MAX_ZONE_SHIFT && is_near(shift, rounded)
    });

    let stated = |column: usize| Stated::of(&table.names[column]);
    let other_zone = match stated(other_column) {
        Some(Stated::Zone(name)) => zone::named(name),
        _ => (!other.is_local).then_some(TimeZone::UTC),
    };
    let is_zone_made_up = own.is_local && table.given.has_open_zone;
    if let Some(other_zone) = &other_zone
        && !is_zone_made_up
    {
        let distances = differences(&instants(own, own_zone), &instants(other, other_zone));
        // Clocks that show the same time name the same end, even if a wrong zone puts them a step apart.
        let is_same_end = mostly(&shifts, |shift| is_near(shift, 0));
        let fits = |distance| is_near(distance, 0) || !is_same_end && is_an_end(distance);
        if mostly(&distances, fits) {
            return Relation::Compatible;
        }
        return if is_shifted && own.is_local {
            Relation::WrongZone
        } else {
            Relation::Unrelated
        };
    }

    let has_zone = !own.is_local || stated(own_column).is_some() || other_zone.is_some();
    if mostly(&shifts, is_an_end) || is_shifted && has_zone {
        Relation::Compatible
    } else if is_shifted {
        Relation::Shifted
    } else {
        Relation::Unrelated
    }
}

/// Each row's Unix seconds. The zone applies to times without an offset.
fn instants(stamps: &Stamps, zone: &TimeZone) -> Vec<Option<i64>> {
    if !stamps.is_local {
        return stamps.exact.clone();
    }
    let instant = |shown: &Option<i64>| {
        let local = Offset::UTC.to_datetime(Timestamp::from_second((*shown)?).ok()?);
        Some(zone.to_ambiguous_timestamp(local).unambiguous().ok()?.as_second())
    };
    stamps.shown.iter().map(instant).collect()
}

fn differences(own: &[Option<i64>], other: &[Option<i64>]) -> Vec<i64> {
    own.iter()
        .zip(other)
        .filter_map(|(own, other)| Some((*other)? - (*own)?))
        .collect()
}

/// Whether nine in ten hold. Rows around midnight or a clock change may differ from the rest.
fn mostly(seconds: &[i64], holds: impl Fn(i64) -> bool) -> bool {
    10 * seconds.iter().filter(|one| holds(**one)).count() >= 9 * seconds.len()
}
