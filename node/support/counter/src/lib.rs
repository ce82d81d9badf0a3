//! Decides which readings of a meter's register count. Meter files and live readings share this implementation.
//!
//! A [`Counter`] takes readings in order of time, and keeps the accepted ones as *stretches*. Within a stretch the values never
//! fall, and the energy is the difference between neighbours. Nothing is counted between two stretches.
//!
//! | the register | the counter |
//! | --- | --- |
//! | falls back after a sudden rise | retracts the readings since that rise |
//! | falls by up to a tenth | ignores it until it has caught up, for at most two days |
//! | falls further, or rises faster than the meter's power allows | starts a new stretch |
//! | leaps back to the previous stretch | retracts the new one, as after a false 0 |
//!
//! A reading can be retracted for a day, or for 31 days while a new stretch stands still. Values are watt-hours if there is a power
//! limit, and may otherwise have any unit.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// How long a reading can be retracted.
const RETRACTABLE_MS: i64 = DAY_MS;
/// How long a new stretch can be retracted if it doesn't advance.
const STANDSTILL_MS: i64 = 31 * DAY_MS;
/// A register that stays behind for this long has been replaced.
const CATCH_UP_MS: i64 = 2 * DAY_MS;
/// Added to an interval when its power is judged, because devices update their registers in steps.
const SLACK_MS: i64 = 60_000;
/// Many utility meters show only whole kilowatt-hours. One such step says nothing about the power.
const COARSE_STEP: i128 = 1_000;
/// With a power limit, readings that are further apart are not connected: one of their dates is probably wrong.
const LONGEST_GAP_MS: i64 = 366 * DAY_MS;

/// What a register showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading<T = ()> {
    /// Unix milliseconds.
    pub time_ms: i64,
    /// The register's value, below 2^100 in magnitude.
    pub value: i128,
    /// Whether the register may have been read long before `time_ms`.
    pub is_delayed: bool,
    /// How it follows the previous accepted reading. The counter sets this.
    pub link: Link,
    /// The caller's own data, such as a line number.
    pub tag: T,
}

impl<T> Reading<T> {
    /// Creates a reading whose time is known.
    pub fn new(time_ms: i64, value: i128, tag: T) -> Self {
        Reading {
            time_ms,
            value,
            is_delayed: false,
            link: Link::Start,
            tag,
        }
    }
}

/// How an accepted reading follows the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    /// It starts a stretch, so the energy since the previous reading is unknown.
    Start,
    /// It continues the stretch.
    Direct,
    /// It continues the stretch, and readings in between were ignored or retracted.
    Bridged,
    /// The register has shown 0 since it restarted, which may yet prove false.
    StillZero,
}

/// What was irregular about a reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// It is the first of a run of slightly lower readings, which are ignored.
    SteppedBack,
    /// It is much lower, and starts a stretch.
    Restarted,
    /// It is implausibly far ahead, and starts a stretch.
    Jumped,
    /// It shows that the readings before it ran ahead. They are retracted.
    RanAhead,
    /// It continues the stretch before the last restart or jump. The readings since then are retracted.
    Returned,
    /// It is not the newest, and can't be placed among the accepted readings. It is ignored.
    Misplaced,
}

/// The accepted readings of one register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counter<T = ()> {
    max_per_hour: Option<i128>,
    accepted: Vec<Reading<T>>,
    /// The time of the newest reading, accepted or not.
    newest_ms: Option<i64>,
    /// Readings up to this time can't be retracted.
    final_ms: i64,
    /// The start of the last stretch, unless that is the first.
    break_ms: Option<i64>,
    /// Since when the register has been behind the last accepted reading.
    behind_ms: Option<i64>,
}

impl<T: Copy> Counter<T> {
    /// Creates a counter whose register advances by at most `max_per_hour`, if that is known.
    pub fn new(max_per_hour: Option<i128>) -> Self {
        Counter {
            max_per_hour,
            accepted: Vec::new(),
            newest_ms: None,
            final_ms: i64::MIN,
            break_ms: None,
            behind_ms: None,
        }
    }

    /// Changes the limit for future readings.
    pub fn set_max_per_hour(&mut self, max_per_hour: i128) {
        self.max_per_hour = Some(max_per_hour);
    }

    /// The accepted readings, in order of time.
    pub fn accepted(&self) -> &[Reading<T>] {
        &self.accepted
    }

    /// The time of the newest reading, accepted or not.
    pub fn newest_ms(&self) -> Option<i64> {
        self.newest_ms
    }

    /// The first accepted readings, which can no longer be retracted.
    pub fn settled(&self) -> &[Reading<T>] {
        &self.accepted[..self.count_until(self.final_ms)]
    }

    /// Drops the [settled](Self::settled) readings up to a time, except the last of them.
    pub fn forget_until(&mut self, time_ms: i64) {
        let count = self.count_until(time_ms.min(self.final_ms));
        self.accepted.drain(..count.saturating_sub(1));
        if self.accepted.capacity() > 4 * self.accepted.len() {
            self.accepted.shrink_to_fit();
        }
    }

    /// Drops the readings after a time, which a wrong clock has dated.
    pub fn rewind(&mut self, time_ms: i64) {
        self.truncate(self.count_until(time_ms));
        self.newest_ms = self.accepted.last().map(|last| last.time_ms);
        self.final_ms = self.final_ms.min(time_ms - RETRACTABLE_MS);
    }

    /// Takes a reading. One that isn't the newest is accepted only if it fits between its neighbours, or before the first.
    pub fn push(&mut self, reading: Reading<T>) -> Option<Event> {
        if self.newest_ms >= Some(reading.time_ms) {
            return (!self.insert(reading)).then_some(Event::Misplaced);
        }
        let mut returned = None;
        while let Some(start) = self.open_break().filter(|start| self.returns(*start, &reading)) {
            self.truncate(start);
            returned = Some(Event::Returned);
        }
        let event = self.append(reading);
        self.newest_ms = Some(reading.time_ms);
        let standstill = self
            .open_break()
            .map(|start| &self.accepted[start])
            .filter(|start| start.value == reading.value && reading.time_ms - start.time_ms < STANDSTILL_MS);
        let open_ms = standstill.map_or(reading.time_ms, |start| start.time_ms);
        self.final_ms = self.final_ms.max(open_ms - RETRACTABLE_MS);
        event.or(returned)
    }

    /// Like [`push`](Self::push), but keeps only the readings around the ends of stretches and of periods of this length.
    pub fn push_thinned(&mut self, reading: Reading<T>, period_ms: i64) -> Option<Event> {
        let event = self.push(reading);
        let after = self.count_until(reading.time_ms);
        for middle in (after.saturating_sub(2).max(1)..=after).rev() {
            let Some(&[before, own, next]) = self.accepted.get(middle - 1..middle + 2) else {
                continue;
            };
            let shares_period =
                |one: &Reading<T>| one.time_ms.div_euclid(period_ms) == next.time_ms.div_euclid(period_ms);
            if own.link == Link::Start || next.link == Link::Start {
                continue;
            }
            if own.is_delayed && shares_period(&own) {
                // The next reading says more about when the energy flowed.
                self.accepted.remove(middle);
                self.accepted[middle].link = Link::Bridged;
            } else if shares_period(&before) && !next.is_delayed {
                self.accepted.remove(middle);
            }
        }
        event
    }

    fn append(&mut self, reading: Reading<T>) -> Option<Event> {
        let Some(&last) = self.accepted.last() else {
            self.accepted.push(Reading {
                link: Link::Start,
                ..reading
            });
            return None;
        };
        if reading.is_delayed && self.has_passed(reading.value) {
            // A broker has repeated an old message.
            return None;
        }
        let (link, event) = if reading.value >= last.value {
            if !self.is_plausible(self.accepted.len() - 1, &reading)
                || last.value == 0 && self.resumes(reading.value)
            {
                (Link::Start, Some(Event::Jumped))
            } else if reading.value == 0 && self.open_break().is_some() {
                (Link::StillZero, None)
            } else if self.newest_ms == Some(last.time_ms) {
                (Link::Direct, None)
            } else {
                (Link::Bridged, None)
            }
        } else if let Some(first) = self.run_ahead(&reading).filter(|_| self.behind_ms.is_none()) {
            self.truncate(first);
            (Link::Bridged, Some(Event::RanAhead))
        } else if last.value - reading.value <= last.value.abs() / 10
            && self
                .behind_ms
                .is_none_or(|since| reading.time_ms - since < CATCH_UP_MS)
        {
            let since = *self.behind_ms.get_or_insert(reading.time_ms);
            return (since == reading.time_ms).then_some(Event::SteppedBack);
        } else {
            (Link::Start, Some(Event::Restarted))
        };
        if link == Link::Start {
            self.break_ms = Some(reading.time_ms);
        }
        self.behind_ms = None;
        self.accepted.push(Reading { link, ..reading });
        event
    }

    /// Places a late reading, and returns whether it agrees with the accepted ones.
    fn insert(&mut self, reading: Reading<T>) -> bool {
        let place = self
            .accepted
            .partition_point(|known| known.time_ms < reading.time_ms);
        let Some(&next) = self.accepted.get(place) else {
            return false;
        };
        if next.time_ms == reading.time_ms {
            return next.value == reading.value;
        }
        let fits = reading.value <= next.value
            && match self.accepted[..place].last() {
                Some(before) => next.link == Link::Direct && before.value <= reading.value,
                None => {
                    next.link == Link::Start
                        && self.allows(reading.value, next.value, next.time_ms - reading.time_ms)
                }
            };
        if fits {
            self.accepted[place].link = Link::Direct;
            self.accepted.insert(
                place,
                Reading {
                    link: next.link,
                    ..reading
                },
            );
        }
        fits
    }

    /// The position at which the last stretch starts, if it can still be retracted.
    fn open_break(&self) -> Option<usize> {
        let time_ms = self.break_ms.filter(|time_ms| *time_ms > self.final_ms)?;
        Some(self.count_until(time_ms - 1)).filter(|start| *start > 0)
    }

    /// Whether a reading leaves the stretch that begins at `start` for the one before it.
    fn returns(&self, start: usize, reading: &Reading<T>) -> bool {
        let [old, first, last] =
            [start - 1, start, self.accepted.len() - 1].map(|place| self.accepted[place].value);
        let (value, drop) = (reading.value, old - first);
        if value <= 0 || value < old / 2 || !self.is_plausible(start - 1, reading) {
            return false;
        }
        if drop <= 0 {
            return 2 * (last - value) > -drop;
        }
        match self.max_per_hour {
            // In doubt, returning counts less energy.
            Some(_) => last < old && 2 * (value - last) >= drop,
            // Nothing is known about this register, so it may be one that restarts daily and soon passes yesterday's value.
            None if last == first && self.was_near_zero(start) => (0..old / 10).contains(&(value - old)),
            None if last == first => (-drop / 10..drop).contains(&(value - old)),
            None => (value - old).abs() + (last - first) < drop / 5,
        }
    }

    /// Whether the register counted almost all of its value in the day before the stretch at `start`.
    fn was_near_zero(&self, start: usize) -> bool {
        let first = self
            .count_until(self.accepted[start].time_ms - DAY_MS)
            .saturating_sub(1);
        let low = self.accepted[start - 1].value / 10;
        self.accepted[first..start].iter().any(|known| known.value <= low)
    }

    /// The position of the first reading above this one, if the register got there in a leap that explains its fall.
    fn run_ahead(&self, reading: &Reading<T>) -> Option<usize> {
        let is_ahead = |known: &&Reading<T>| {
            known.value > reading.value && known.link != Link::Start && known.time_ms > self.final_ms
        };
        let count = self.accepted.iter().rev().take_while(is_ahead).count();
        let place = self.accepted.len() - count;
        let (before, first) = (self.accepted[..place].last()?, self.accepted.get(place)?);
        let power = |to: &Reading<T>| (to.value - before.value) as f64 / (to.time_ms - before.time_ms) as f64;
        let fall = self.accepted.last()?.value - reading.value;
        let is_leap =
            first.value - before.value >= fall && (count == 1 || power(first) >= 2.0 * power(reading));
        (is_leap && reading.value > 0 && before.value <= reading.value).then_some(place)
    }

    /// Whether a rise from 0 may be the return to an older stretch, as after a spike and a false 0 in a row.
    fn resumes(&self, value: i128) -> bool {
        let mut ends = self
            .accepted
            .array_windows()
            .filter(|[_, next]| next.link == Link::Start);
        self.max_per_hour.is_some() && value > 0 && ends.any(|[end, _]| (1..=2 * value).contains(&end.value))
    }

    /// Whether a value lies within the last stretch.
    fn has_passed(&self, value: i128) -> bool {
        let start = self.break_ms.map_or(0, |time_ms| self.count_until(time_ms - 1));
        let ends = self.accepted.get(start).zip(self.accepted.last());
        ends.is_some_and(|(first, last)| (first.value..=last.value).contains(&value))
    }

    /// Whether the register can have advanced to this reading from the accepted one at `from`.
    fn is_plausible(&self, from: usize, reading: &Reading<T>) -> bool {
        let dated = self.accepted[..=from].iter().rfind(|known| !known.is_delayed);
        let since_ms = dated.unwrap_or(&self.accepted[0]).time_ms;
        self.allows(
            self.accepted[from].value,
            reading.value,
            reading.time_ms - since_ms,
        )
    }

    fn allows(&self, from: i128, to: i128, within_ms: i64) -> bool {
        let is_coarse_step = to - from == COARSE_STEP && from % COARSE_STEP == 0;
        let advance = if is_coarse_step { 0 } else { to - from };
        self.max_per_hour.is_none_or(|max| {
            within_ms <= LONGEST_GAP_MS
                && advance * i128::from(HOUR_MS) <= max.saturating_mul((within_ms + SLACK_MS).into())
        })
    }

    fn count_until(&self, time_ms: i64) -> usize {
        match self.accepted.last() {
            Some(last) if last.time_ms <= time_ms => self.accepted.len(),
            _ => self.accepted.partition_point(|known| known.time_ms <= time_ms),
        }
    }

    fn truncate(&mut self, count: usize) {
        self.accepted.truncate(count);
        self.behind_ms = None;
        if self.break_ms > self.accepted.last().map(|last| last.time_ms) {
            let start = self
                .accepted
                .iter()
                .skip(1)
                .rfind(|known| known.link == Link::Start);
            self.break_ms = start.map(|start| start.time_ms);
        }
    }
}
