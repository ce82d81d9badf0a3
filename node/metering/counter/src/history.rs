//! The recent readings of one register, true and false, and the moment from which their explanation can still
//! change.

use serde::{Deserialize, Serialize};

use crate::entry::{DAY_MS, Entry, Event, HOUR_MS, Link, Reading, Step};
use crate::explanation::{events, links};
use crate::limit::Limit;
use crate::pieces::{Pieces, is_slight};
use crate::thin;

/// How long a reading can be retracted.
const RETRACTABLE_MS: i64 = DAY_MS;
/// However old they are, the newest readings can be retracted.
const RETRACTABLE_READINGS: usize = 4;
/// How long a fault can prove to be a glitch if long glitches follow it.
const CONTESTED_MS: i64 = 4 * DAY_MS;
/// How long a fault can prove to be a glitch if the register doesn't advance after it.
const STANDSTILL_MS: i64 = 31 * DAY_MS;
/// How long delayed readings that are slightly too low are taken for a broker's old messages.
const REPLAY_MS: i64 = 2 * DAY_MS;
/// Settled readings are kept for this long, because they show how old a later value may be.
const CONTEXT_MS: i64 = 3 * HOUR_MS;

/// The readings of one register. Forwarders store it, so its fields are a file format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History<T = ()> {
    max_per_hour: Option<i128>,
    entries: Vec<Entry<T>>,
    /// The number of entries that are true for good.
    settled: usize,
    /// Whether the next reading starts a stretch, whatever its value.
    is_interrupted: bool,
}

/// The cheapest explanation of a [`History`].
#[derive(Clone, Debug)]
pub struct Explanation<T = ()> {
    /// The true readings, in order of time. The newest reading is always among them.
    pub accepted: Vec<Reading<T>>,
    /// The readings that don't follow the one before, unless they are settled.
    pub events: Vec<(Reading<T>, Event)>,
    /// The number of comparisons between pieces that it took.
    pub steps: usize,
}

impl<T: Copy> History<T> {
    /// Creates the history of a register that advances by at most `max_per_hour`. With `None`, no rise is too
    /// steep.
    pub fn new(max_per_hour: Option<i128>) -> Self {
        History {
            max_per_hour,
            entries: Vec::new(),
            settled: 0,
            is_interrupted: false,
        }
    }

    /// Creates a history from the true readings of an earlier explanation, which were thinned to the ends of
    /// periods of this length.
    pub fn resume(max_per_hour: Option<i128>, accepted: &[Reading<T>], period_ms: i64) -> Self {
        let mut history = History::new(max_per_hour);
        let mut last_period = None;
        for reading in accepted {
            let period = reading.time_ms.div_euclid(period_ms);
            let is_same_period = last_period.replace(period) == Some(period);
            let step = match reading.link {
                Link::Start => Step::Unjudged,
                Link::Direct | Link::StillZero if !is_same_period => Step::Plausible,
                _ => Step::Merged(u8::MAX),
            };
            history.entries.push(Entry {
                follows_dropped: reading.link == Link::Bridged,
                ..Entry::new(*reading, step)
            });
        }
        history
    }

    /// Changes the limit for the readings that have not been thinned yet.
    pub fn set_max_per_hour(&mut self, max_per_hour: i128) {
        self.max_per_hour = Some(max_per_hour);
    }

    /// The number of readings that are kept.
    #[cfg(test)]
    pub(crate) fn kept(&self) -> usize {
        self.entries.len()
    }

    /// All kept readings after a time, true or false.
    pub fn after(&self, time_ms: i64) -> impl Iterator<Item = Reading<T>> {
        let later = &self.entries[self.count_until(time_ms)..];
        later.iter().map(|entry| entry.reading(Link::Start))
    }

    /// The time of the newest reading.
    pub fn newest_ms(&self) -> Option<i64> {
        self.entries.last().map(|last| last.time_ms)
    }

    /// The time of the last reading that can't be retracted.
    pub fn settled_ms(&self) -> Option<i64> {
        self.entries[..self.settled].last().map(|last| last.time_ms)
    }

    /// Takes a reading, and returns whether it adds anything.
    ///
    /// # Errors
    /// [`Event::Misplaced`] if it is late, and is too old or contradicts its neighbours.
    pub fn push(&mut self, reading: Reading<T>) -> Result<bool, Event> {
        if self.entries.len() == self.entries.capacity() {
            // Doubling would leave much of a forwarder's memory unused.
            self.entries.reserve_exact(64.max(self.entries.len() / 4));
        }
        if self.newest_ms() >= Some(reading.time_ms) {
            return self.insert(reading);
        }
        if std::mem::take(&mut self.is_interrupted) {
            self.entries.push(Entry::new(reading, Step::Break));
            self.settled = self.entries.len();
        } else if reading.is_delayed && self.has_passed(&reading) {
            // A broker has repeated an old message.
            return Ok(false);
        } else {
            self.entries.push(Entry::new(reading, Step::Unjudged));
        }
        Ok(true)
    }

    fn insert(&mut self, reading: Reading<T>) -> Result<bool, Event> {
        let place = self.count_until(reading.time_ms - 1);
        let before = self.entries[..place].last();
        let next = &self.entries[place];
        let fits = reading.value <= next.value && before.is_none_or(|before| before.value <= reading.value);
        let is_known = matches!(next.step, Step::Merged(_)) || next.follows_dropped;
        if next.time_ms == reading.time_ms {
            (next.value == reading.value)
                .then_some(false)
                .ok_or(Event::Misplaced)
        } else if is_known && fits {
            Ok(false)
        } else if is_known || place < self.settled || !fits && next.step != Step::Unjudged {
            Err(Event::Misplaced)
        } else {
            if place == 0 {
                self.entries[0].step = Step::Unjudged;
            }
            let step = self.entries[place].step;
            self.entries.insert(place, Entry::new(reading, step));
            Ok(true)
        }
    }

    /// Whether the register has shown a reading's value, or has passed it at a plausible power.
    fn has_passed(&self, reading: &Reading<T>) -> bool {
        let (value, Some(first), Some(last)) = (reading.value, self.entries.first(), self.entries.last())
        else {
            return false;
        };
        let has_crossed = |[from, to]: &[Entry<T>; 2]| {
            let is_plausible = || match to.step {
                Step::Unjudged => self
                    .limit()
                    .allows(from.value, to.value, to.time_ms - from.time_ms),
                step => step != Step::Break,
            };
            (from.value..=to.value).contains(&value) && is_plausible()
        };
        // It may be older than all that is kept. If such readings go on for days, though, they are another
        // meter's.
        let is_forgotten = value < first.value
            && is_slight(last.value - value, last.value)
            && reading.time_ms - last.time_ms < REPLAY_MS;
        value == last.value
            || value < last.value && (is_forgotten || self.entries.array_windows().rev().any(has_crossed))
    }

    /// Finds the cheapest explanation.
    pub fn explain(&self) -> Explanation<T> {
        let pieces = self.pieces();
        let (links, steps) = links(&pieces);
        let mut accepted = Vec::with_capacity(self.entries.len());
        let linked = self.entries.iter().zip(&links);
        accepted.extend(linked.filter_map(|(entry, link)| Some(entry.reading((*link)?))));
        Explanation {
            accepted,
            events: events(&pieces, &links),
            steps,
        }
    }

    /// Makes the explanation of the old readings final, and drops the false ones among them.
    pub fn settle(&mut self) {
        let (Some(newest_ms), (links, _)) = (self.newest_ms(), links(&self.pieces())) else {
            return;
        };
        let old = self.count_until(newest_ms - RETRACTABLE_MS);
        let old = old.min(self.entries.len().saturating_sub(RETRACTABLE_READINGS));
        let doubt = self.first_doubtful_break(&links, newest_ms);
        self.settle_first(doubt.map_or(old, |doubt| doubt.min(old)), old, &links);
    }

    /// The first break that later readings may well undo, however old it is.
    fn first_doubtful_break(&self, links: &[Option<Link>], newest_ms: i64) -> Option<usize> {
        // The first break since the register last advanced, the first recent one, and the first before a
        // recent long bridge.
        let mut stalled = None;
        let mut recent = None;
        let mut contested = None;
        let mut last = &self.entries[self.settled.saturating_sub(1)];
        for (place, entry) in self.entries.iter().enumerate().skip(self.settled.max(1)) {
            let (Some(link), age_ms) = (links[place], newest_ms - entry.time_ms) else {
                continue;
            };
            if link == Link::Start {
                stalled = stalled.or((age_ms < STANDSTILL_MS).then_some(place));
                recent = recent.or((age_ms < CONTESTED_MS).then_some(place));
            } else if entry.value > last.value {
                stalled = None;
            }
            // While a glitch lasts, it can look like the return to an earlier one, with the true readings in
            // between as the glitch.
            if link == Link::Bridged && age_ms < RETRACTABLE_MS && entry.time_ms - last.time_ms > HOUR_MS {
                contested = recent;
            }
            last = entry;
        }
        stalled.into_iter().chain(contested).min()
    }

    /// Makes the whole explanation final, and lets the next reading start a stretch. Use it when the readings
    /// get another source.
    pub fn interrupt(&mut self) {
        let (links, _) = links(&self.pieces());
        self.settle_first(links.len(), links.len(), &links);
        self.is_interrupted = !self.entries.is_empty();
    }

    /// Settles the true readings among the first `count`, and drops the false ones among the first `old`.
    fn settle_first(&mut self, count: usize, old: usize, links: &[Option<Link>]) {
        let count = count.max(self.settled);
        // A glitch that reaches beyond the old readings stays whole, since a part of it could be explained
        // otherwise.
        let is_undecided = |place: usize| links[place..].iter().flatten().next() == Some(&Link::Start);
        let end = if old < links.len() && is_undecided(old) {
            old
        } else {
            links[..old.max(count)]
                .iter()
                .rposition(Option::is_some)
                .unwrap_or(0)
        };
        self.entries = thin::without(&self.entries, links, |place| {
            place < end && links[place].is_none()
        });
        self.settled = 0;
        for (entry, link) in self.entries.iter_mut().zip(links[..count].iter().flatten()) {
            match (link, entry.step) {
                (Link::Start, _) => entry.step = Step::Break,
                (_, Step::Unjudged) => entry.step = Step::Plausible,
                _ => {}
            }
            self.settled += 1;
        }
    }

    /// Drops the settled readings before a time, except those that are needed to judge later ones.
    pub fn forget_until(&mut self, time_ms: i64) {
        let Some(settled_ms) = self.settled_ms() else {
            return;
        };
        let count = self
            .count_until(time_ms.min(settled_ms) - CONTEXT_MS)
            .saturating_sub(1);
        self.entries.drain(..count);
        self.settled -= count;
        self.entries.shrink_to_fit();
    }

    /// Keeps only a few readings of each period up to a time. The ends of the periods, pieces and long
    /// standstills remain.
    pub fn thin(&mut self, until_ms: i64, period_ms: i64) {
        let periods = |history: &Self| {
            let end = history.count_until(until_ms);
            thin::periods(&history.entries, history.settled.min(end)..end, period_ms)
        };
        let pieces = self.pieces();
        self.entries = thin::merged(&pieces, &links(&pieces).0, &periods(self), period_ms);
        let periods = periods(self);
        if periods.iter().any(|period| period.len() > thin::CROWDED) {
            let (links, _) = links(&self.pieces());
            let is_surplus = thin::surplus(&links, &periods);
            self.entries = thin::without(&self.entries, &links, |place| is_surplus[place]);
        }
    }

    /// Drops the readings after a time, which a wrong clock has dated.
    pub fn rewind(&mut self, time_ms: i64) {
        let count = self.count_until(time_ms);
        // A new source stays one, although its first reading is dropped.
        self.is_interrupted |= self.entries[count..]
            .iter()
            .any(|entry| entry.step == Step::Break);
        self.is_interrupted &= count > 0;
        self.entries.truncate(count);
        self.settled = self.settled.min(count);
    }

    fn pieces(&self) -> Pieces<'_, T> {
        Pieces::new(&self.entries, self.settled.saturating_sub(1), self.limit())
    }

    fn limit(&self) -> Limit {
        self.max_per_hour.map_or(Limit::ANY_RISE, Limit::live)
    }

    fn count_until(&self, time_ms: i64) -> usize {
        self.entries.partition_point(|entry| entry.time_ms <= time_ms)
    }
}
