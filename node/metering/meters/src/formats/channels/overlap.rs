//! Chooses one of several readings that cover the same energy.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Channel, Channels, Direction, HOUR, Reading};
use crate::base::decision::Reason;

/// A day has 23 hours when clocks are put forward.
const SHORTEST_DAY: i64 = 23 * HOUR;

/// A set of moments, as intervals that neither overlap nor touch.
#[derive(Default)]
struct Spans(BTreeMap<i64, i64>);

impl Spans {
    fn overlaps(&self, reading: &Reading) -> bool {
        let last = self.0.range(..reading.end).next_back();
        last.is_some_and(|(_, end)| *end > reading.start)
    }

    fn covers(&self, reading: &Reading) -> bool {
        let last = self.0.range(..=reading.start).next_back();
        last.is_some_and(|(_, end)| *end >= reading.end)
    }

    /// Adds an interval that overlaps no other.
    fn insert(&mut self, reading: &Reading) {
        let end = self.0.remove(&reading.end).unwrap_or(reading.end);
        match self.0.range_mut(..reading.start).next_back() {
            Some((_, before)) if *before == reading.start => *before = end,
            _ => drop(self.0.insert(reading.start, end)),
        }
    }
}

/// The order in which channels are taken: the lowest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Whether it is on the losing side between net energy and the separate directions.
    is_redundant: bool,
    measure: u8,
    is_coarse: bool,
    is_tariff: bool,
    step: i64,
    is_counter: bool,
    preference: u8,
}

/// The times for which a channel was taken.
pub(super) struct Taken {
    name: String,
    direction: Direction,
    tariff: u8,
    rank: Rank,
    spans: Spans,
    files: BTreeSet<u32>,
}

impl Taken {
    /// A file that has the whole energy and a part of it leaves a gap where the whole is missing.
    fn excludes(&self, reading: &Reading, rank: Rank) -> bool {
        self.spans.overlaps(reading) || self.rank.measure < rank.measure && self.files.contains(&reading.file)
    }

    fn has_energy_of(&self, other: &Channel) -> bool {
        let directions = [self.direction, other.direction];
        (self.direction == other.direction || directions.contains(&Direction::Net))
            && (self.tariff == other.tariff || self.tariff == 0 || other.tariff == 0)
    }
}

/// The readings of one circuit without those whose energy another reading counts.
pub(super) fn once_each(
    mut channels: Vec<(Channel, Vec<Reading>)>,
    taken: &mut Vec<Taken>,
    out: &mut Channels<'_>,
) -> Vec<(Channel, Vec<Reading>)> {
    for (channel, readings) in &mut channels {
        remove_repeats(channel, readings, out);
    }
    let needs_net = needs_net(&channels);
    let rank = |(channel, readings): &(Channel, Vec<Reading>)| {
        let step = readings.first().map_or(0, Reading::seconds);
        Rank {
            is_redundant: (channel.direction == Direction::Net) != needs_net,
            measure: channel.measure,
            is_coarse: step > HOUR,
            is_tariff: channel.tariff > 0,
            step,
            is_counter: channel.is_counter,
            preference: channel.preference,
        }
    };
    channels.sort_by_key(rank);
    for one in &mut channels {
        let rank = rank(one);
        let (channel, readings) = one;
        let rivals: Vec<&Taken> = taken
            .iter()
            .filter(|rival| rival.has_energy_of(channel))
            .collect();
        let mut spans = Spans::default();
        let mut counted_in = None;
        readings.retain(|reading| {
            match rivals.iter().find(|rival| rival.excludes(reading, rank)) {
                Some(rival) if rival.name == channel.name => out.reject(reading, &conflict(channel, reading)),
                Some(rival) if rival.rank < rank => counted_in = Some(&rival.name),
                Some(rival) => {
                    let reason = format!(
                        "{} counts energy again that {} counts: leave one out, with a layout's registers = {{ {:?} = \"ignore\" }}",
                        channel.name, rival.name, rival.name
                    );
                    out.reject(reading, &reason);
                }
                None => {
                    spans.insert(reading);
                    return true;
                }
            }
            false
        });
        if let Some(rival) = counted_in {
            let part = if readings.is_empty() { "" } else { "part of " };
            out.report.skip(
                Reason::Known,
                format!("{part}{}", channel.name),
                format!("counted in {rival}"),
            );
        }
        if !readings.is_empty() {
            taken.push(Taken {
                name: channel.name.clone(),
                direction: channel.direction,
                tariff: channel.tariff,
                rank,
                spans,
                files: readings.iter().map(|reading| reading.file).collect(),
            });
        }
    }
    channels
}

/// Whether net energy tells more than the separate directions: one of them is missing, and it is not zero.
fn needs_net(channels: &[(Channel, Vec<Reading>)]) -> bool {
    let of = |direction| {
        channels
            .iter()
            .filter(move |(channel, _)| channel.direction == direction)
    };
    let sum = |direction| -> i128 {
        let readings = of(direction).flat_map(|(_, readings)| readings);
        readings.map(|reading| reading.amount.0).sum()
    };
    let has = |direction| of(direction).next().is_some();
    has(Direction::Net)
        && !(has(Direction::Drawn) && has(Direction::FedIn))
        && sum(Direction::Net) != sum(Direction::Drawn) + sum(Direction::FedIn)
}

/// Whether `newer` was issued after `older`.
pub(super) fn is_replaced(older: &Reading, newer: &Reading) -> bool {
    older.issued != 0 && older.issued < newer.issued
}

/// Removes repeated and revised values of one channel, and sums over its shorter intervals. Leaves the
/// shortest reading first.
fn remove_repeats(channel: &Channel, readings: &mut Vec<Reading>, out: &mut Channels<'_>) {
    readings.sort_by_key(|one| (one.seconds(), one.start, Reverse(one.issued), one.estimated));
    let shortest = readings.first().map_or(0, Reading::seconds);
    let mut spans = Spans::default();
    let mut last = None::<Reading>;
    let [mut has_repeats, mut has_revisions, mut has_sums] = [false; 3];
    readings.retain(|reading| {
        if !spans.overlaps(reading) {
            spans.insert(reading);
            last = Some(*reading);
            return true;
        }
        let seconds = reading.seconds();
        let is_sum = seconds >= 2 * shortest && (seconds >= SHORTEST_DAY || spans.covers(reading));
        match last.filter(|last| (last.start, last.end) == (reading.start, reading.end)) {
            Some(last) if last.amount == reading.amount => has_repeats = true,
            Some(last) if is_replaced(reading, &last) => has_revisions = true,
            None if is_sum => has_sums = true,
            _ => out.reject(reading, &conflict(channel, reading)),
        }
        false
    });
    for (is_found, what, reason) in [
        (has_repeats, "repeated values", "counted once"),
        (has_revisions, "earlier values", "replaced by values issued later"),
        (has_sums, "sums", "counted in shorter intervals"),
    ] {
        if is_found {
            out.report
                .skip(Reason::Known, format!("{what} of {}", channel.name), reason);
        }
    }
}

fn conflict(channel: &Channel, reading: &Reading) -> String {
    let start = jiff::Timestamp::from_second(reading.start).unwrap_or_default();
    format!(
        "{} of {} has another value for the time from {start}",
        channel.name, channel.meter
    )
}
