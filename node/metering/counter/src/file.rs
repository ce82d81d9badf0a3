//! Explains the readings of a file, which are all known at once.
//!
//! The rules are those for live readings. But a file rarely comes with a power limit, and its register may
//! restart every day or charging session. Unless the user states these two things, they are derived from the
//! readings.

use std::cmp::Reverse;

use crate::entry::{DAY_MS, Entry, HOUR_MS, Link, Reading, Step};
use crate::explanation::links;
use crate::limit::{Limit, catches_up};
use crate::pieces::{Pieces, is_slight};

/// What a three-phase house connection of 63 A carries. No derived limit is lower.
const FUSE_WATTS: u64 = 43_470;
/// A rise is unlike the others if it has this many times their power.
const UNUSUAL: f64 = 10.0;
/// A rise of fewer watt-hours is not worth a question.
const SMALLEST_OUTLIER: i128 = 100_000;

/// The time between two true readings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    /// The position of the earlier reading.
    pub from: usize,
    /// The position of the later one.
    pub to: usize,
    /// Whether their difference is energy. Otherwise, a restart or a lasting fault lies between them.
    pub is_counted: bool,
}

impl Interval {
    /// The difference between its readings.
    pub fn rise(self, readings: &[Reading]) -> i128 {
        readings[self.to].value - readings[self.from].value
    }

    /// The lowest power limit that allows its rise, in watts.
    pub fn power(self, readings: &[Reading]) -> u64 {
        (watts(&readings[self.from], &readings[self.to]).ceil() as i64).unsigned_abs()
    }
}

/// The power limit that a register's own rises suggest, in watts.
///
/// It is ten times the steepest rise that faults can't account for. A false first and last reading make two
/// false rises, and each fall may be a glitch that returns in three. A fixed quantile would instead take a
/// rarely used fast charger for a fault.
pub fn derived_limit(readings: &[Reading]) -> u64 {
    let mut powers = Vec::from_iter(readings.array_windows().map(|[from, to]| watts(from, to)));
    let falls = powers.iter().filter(|power| **power < 0.0).count();
    powers.retain(|power| *power > 0.0);
    if powers.is_empty() {
        return FUSE_WATTS;
    }
    let suspects = (2 + 3 * falls).min(powers.len() / 2);
    let (_, steepest, _) = powers.select_nth_unstable_by(suspects, |one, other| other.total_cmp(one));
    FUSE_WATTS.max(((UNUSUAL * *steepest) as i64).unsigned_abs())
}

/// The positions of the readings that fall by more than a tenth, from a count that one day can reach.
pub fn possible_restarts(readings: &[Reading], max_watts: u64) -> Vec<usize> {
    let is_possible = |place: &usize| {
        let count = readings[place - 1].value;
        (1..=24 * i128::from(max_watts)).contains(&count) && !is_slight(count - readings[*place].value, count)
    };
    (1..readings.len()).filter(is_possible).collect()
}

/// Those of the `possible` restarts that recur daily, and the others too if they look like charging sessions.
pub fn evident_restarts(readings: &[Reading], possible: &[usize]) -> Vec<usize> {
    let daily = daily(readings, possible);
    let others = Vec::from_iter(
        possible
            .iter()
            .copied()
            .filter(|place| daily.binary_search(place).is_err()),
    );
    // After a false 0, the register returns to its count at once. After a restart, it climbs from below.
    let climbs = |place: &&usize| {
        let next = readings[**place..].iter().find(|next| next.value != 0);
        next.is_none_or(|next| next.value < readings[**place - 1].value)
    };
    let are_sessions = others.iter().all(|place| readings[*place].value == 0)
        && 2 * others.iter().filter(climbs).count() >= others.len();
    if are_sessions { possible.to_vec() } else { daily }
}

/// The falls around their commonest hour of the day, if they are on several days. An hour to either side
/// allows for summer time.
fn daily(readings: &[Reading], falls: &[usize]) -> Vec<usize> {
    let hour = |place: &usize| readings[*place].time_ms.rem_euclid(DAY_MS) / HOUR_MS;
    let day = |place: &usize| readings[*place].time_ms.div_euclid(DAY_MS);
    let count = |own: &i64| falls.iter().filter(|place| hour(place) == *own).count();
    let usual = (0..24).min_by_key(|own| Reverse(count(own))).unwrap_or(0);
    let mut near = falls.to_vec();
    near.retain(|place| matches!((hour(place) - usual).rem_euclid(24), 23 | 0 | 1));
    if near.first().map(day) == near.last().map(day) {
        near.clear();
    }
    near
}

/// The cheapest explanation of readings with rising times. No glitch reaches across one of the `restarts`.
pub fn explain(readings: &[Reading], max_watts: u64, restarts: &[usize]) -> Vec<Interval> {
    let mut intervals = Vec::with_capacity(readings.len());
    let mut last_true = None;
    for &[start, end] in [&[0], restarts, &[readings.len()]].concat().array_windows() {
        let entries = Vec::from_iter(
            readings[start..end]
                .iter()
                .map(|one| Entry::new(*one, Step::Unjudged)),
        );
        let (links, _) = links(&Pieces::new(&entries, 0, Limit::of_file(max_watts.into())));
        for (to, link) in (start..).zip(links).filter(|(_, link)| link.is_some()) {
            let is_counted = link != Some(Link::Start);
            intervals.extend(
                last_true
                    .replace(to)
                    .map(|from| Interval { from, to, is_counted }),
            );
        }
    }
    intervals
}

/// The steepest counted rise, if it is large and unlike the third steepest. In a short file, a false rise can
/// set the derived limit itself.
pub fn outlier(readings: &[Reading], intervals: &[Interval]) -> Option<Interval> {
    let mut top = Vec::<(f64, Interval)>::new();
    for one in intervals
        .iter()
        .filter(|one| one.is_counted && one.rise(readings) > 0)
    {
        let power = watts(&readings[one.from], &readings[one.to]);
        if top.get(2).is_none_or(|third| power > third.0) {
            top.insert(top.partition_point(|other| other.0 > power), (power, *one));
            top.truncate(3);
        }
    }
    let (&(power, steepest), others) = top.split_first()?;
    let usual = others.last().map_or(0.0, |other| other.0);
    (steepest.rise(readings) >= SMALLEST_OUTLIER && power > UNUSUAL * usual).then_some(steepest)
}

/// The counted rises that undo a lasting fall, and are over twice as large as any other counted rise.
///
/// This checks an explanation, whatever led to it. If such a fall was false, the rise books the same energy
/// again.
pub fn comebacks(readings: &[Reading], intervals: &[Interval]) -> Vec<Interval> {
    let mut found = Vec::new();
    let mut last_fall = None;
    let mut largest_other = 0;
    for &one in intervals {
        let rise = one.rise(readings);
        if rise < 0 {
            last_fall = Some(one);
        } else if one.is_counted && last_fall.is_some_and(|fall| undoes(readings, one, fall)) {
            found.push(one);
        } else if one.is_counted {
            largest_other = rise.max(largest_other);
        }
    }

    found.retain(|one| one.rise(readings) > 2 * largest_other);
    found
}

/// Whether a rise regains the count before a fall, and is between half and twice as large as that fall.
fn undoes(readings: &[Reading], rise: Interval, fall: Interval) -> bool {
    let passed = readings[rise.from].value + 1..=readings[rise.to].value;
    let depth = -fall.rise(readings);
    passed.contains(&readings[fall.from].value) && (depth..=4 * depth).contains(&(2 * rise.rise(readings)))
}

/// Counts the dropped rises that the limit allows over the whole standstill before them, and returns them.
///
/// If the readings are `cut` from a longer series, the length of a standstill at their start is unknown.
pub fn count_catch_ups(
    readings: &[Reading],
    intervals: &mut [Interval],
    max_watts: u64,
    cut: bool,
) -> Vec<Interval> {
    let mut counted = Vec::new();
    let mut still_since = (!cut).then_some(0);
    for one in intervals {
        let is_too_steep = |from: usize| catches_up(&readings[from], &readings[one.to], max_watts, 0);
        let is_dropped = !one.is_counted && is_too_steep(one.from);
        // A 0 is the commonest false value, and the rise from it to the true one is no energy.
        if is_dropped && readings[one.from].value != 0 && still_since.is_some_and(|from| !is_too_steep(from))
        {
            one.is_counted = true;
            counted.push(*one);
        }

        if !one.is_counted {
            // A value that appears with a fault and never moves may be false too.
            still_since = None;
        } else if one.rise(readings) != 0 {
            still_since = Some(one.to);
        }
    }
    counted
}

/// Joins each rise with which a frozen logger [catches up](catches_up) to the standstill before it.
pub fn spread_catch_ups(readings: &[Reading], intervals: &mut Vec<Interval>, max_watts: u64) {
    let is_still = |one: &mut Interval| one.is_counted && one.rise(readings) == 0;
    let is_catch_up =
        |one: &Interval| one.is_counted && catches_up(&readings[one.from], &readings[one.to], max_watts, 0);
    let first = intervals.iter().position(is_catch_up).unwrap_or(intervals.len());
    for mut one in intervals.split_off(first) {
        if is_catch_up(&one) {
            while let Some(still) = intervals.pop_if(is_still) {
                one.from = still.from;
            }
        }
        intervals.push(one);
    }
}

/// A file's counts fit into 64 bits, which convert much faster.
fn watts(from: &Reading, to: &Reading) -> f64 {
    (to.value - from.value) as i64 as f64 * HOUR_MS as f64 / (to.time_ms - from.time_ms) as f64
}
