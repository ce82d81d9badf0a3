//! One register's readings, in three stages, and the totals that they give.
//!
//! The newest wait in a window, where they are sorted. Older ones are in the counter's history, which keeps a
//! few of each epoch. Once they can't be retracted, their epochs are *closed*, and the readings are dropped.

use std::collections::{BTreeSet, VecDeque};

use counter::{Event, Explanation, History, Reading};
use serde::{Deserialize, Serialize};

use crate::definition::Definition;
use crate::steps::{Spread, Spreading};
use crate::totals::{Totals, longest_interval_ms};

/// The order of readings doesn't matter while none is more than this much older than the newest.
pub(crate) const WINDOW_MS: i64 = 30 * 60_000;
/// The window shrinks if a register is read more than once a second.
const WINDOW_READINGS: usize = 2_000;
/// The history is thinned and settled after this many new readings, or after this long.
const TIDY_READINGS: usize = 64;
const TIDY_MS: i64 = 2 * 3_600_000;
/// The newest readings of the history aren't thinned, so that most glitches have ended by the time they are.
const RAW_READINGS: usize = 32;
const RAW_MS: i64 = 15 * 60_000;
/// Bounds the memory for a flood of irregular readings.
const MAX_UNREPORTED: usize = 1_000;

/// A reading that didn't simply continue its register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Irregularity {
    /// The reading's time.
    pub time_ms: i64,
    /// The reading's value.
    pub wh: i64,
    /// What the counter made of it.
    pub event: Event,
}

/// A reading that the counter has yet to judge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) time_ms: i64,
    pub(crate) wh: i64,
    pub(crate) is_delayed: bool,
}

impl Sample {
    fn of(reading: Reading) -> Self {
        Sample {
            time_ms: reading.time_ms,
            wh: i64::try_from(reading.value).unwrap_or(i64::MAX),
            is_delayed: reading.is_delayed,
        }
    }

    fn reading(self) -> Reading {
        Reading {
            is_delayed: self.is_delayed,
            ..Reading::new(self.time_ms, self.wh.into(), ())
        }
    }

    fn with(self, event: Event) -> Irregularity {
        Irregularity {
            time_ms: self.time_ms,
            wh: self.wh,
            event,
        }
    }
}

/// What the readings say about the open epochs.
#[derive(Debug)]
pub(crate) struct Open {
    pub(crate) totals: Totals,
    /// The first epoch that the next readings will probably change.
    pub(crate) unfinished: i64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Readings {
    window: VecDeque<Sample>,
    history: History,
    /// The settled part of the spread readings, from the last one before the open epochs on.
    settled: Vec<Reading>,
    /// Earlier epochs are closed.
    first_open: i64,
    /// Earlier readings are ignored.
    not_before_ms: i64,
    /// Steps are not spread over earlier times, whose totals an earlier release computed.
    spread_from_ms: i64,
    resolution: Option<i128>,
    /// The newest reading when the history was last tidied, and the number of readings since.
    tidied: (i64, usize),
    /// The history is thinned up to this time, and its irregularities have been found.
    thinned_ms: i64,
    #[serde(skip)]
    open: Option<Open>,
    #[serde(skip)]
    unreported: Vec<Irregularity>,
    /// The irregularities that have been found already, and could be found again.
    #[serde(skip)]
    found: BTreeSet<Irregularity>,
}

impl Readings {
    pub(crate) fn new(definition: &Definition) -> Self {
        Readings::resume(History::new(Some(definition.max_watts.into())), 0, 0)
    }

    /// Continues a history whose epochs before `first_open` are closed.
    pub(crate) fn resume(history: History, first_open: i64, spread_from_ms: i64) -> Self {
        let newest_ms = history.newest_ms().unwrap_or(0);
        Readings {
            window: VecDeque::new(),
            history,
            settled: Vec::new(),
            first_open,
            not_before_ms: 0,
            spread_from_ms,
            resolution: None,
            tidied: (newest_ms, 0),
            thinned_ms: newest_ms,
            open: None,
            unreported: Vec::new(),
            found: BTreeSet::new(),
        }
    }

    pub(crate) fn set_max_watts(&mut self, max_watts: u64) {
        self.history.set_max_per_hour(max_watts.into());
        self.open = None;
    }

    pub(crate) fn spread_from(&mut self, time_ms: i64) {
        self.spread_from_ms = time_ms;
        self.open = None;
    }

    pub(crate) fn first_open(&self) -> i64 {
        self.first_open
    }

    pub(crate) fn not_before_ms(&self) -> i64 {
        self.not_before_ms
    }

    pub(crate) fn newest_ms(&self) -> Option<i64> {
        let last = self.window.back();
        last.map(|last| last.time_ms).max(self.history.newest_ms())
    }

    pub(crate) fn take_irregularities(&mut self) -> Vec<Irregularity> {
        std::mem::take(&mut self.unreported)
    }

    /// Takes a reading. Returns the totals of the epochs that this closes.
    pub(crate) fn add(&mut self, sample: Sample, definition: &Definition, epoch_ms: i64) -> Totals {
        let mut closed = Totals::default();
        if sample.time_ms < self.not_before_ms.max(self.first_open * epoch_ms) {
            self.report(sample.with(Event::Misplaced));
            return closed;
        }
        self.open = None;
        match self
            .window
            .binary_search_by_key(&sample.time_ms, |known| known.time_ms)
        {
            // Taking the higher value makes the result independent of their order.
            Ok(same) => self.window[same] = self.window[same].max(sample),
            Err(place) => self.window.insert(place, sample),
        }
        let oldest_ms = self.newest_ms().unwrap_or(0) - WINDOW_MS;
        while let Some(&first) = self.window.front()
            && (first.time_ms < oldest_ms || self.window.len() > WINDOW_READINGS)
        {
            self.window.pop_front();
            self.count(first);
            let newest_ms = self.history.newest_ms().unwrap_or(0);
            if self.tidied.1 >= TIDY_READINGS || newest_ms - self.tidied.0 >= TIDY_MS {
                self.tidied = (newest_ms, 0);
                closed.append(self.tidy(definition, epoch_ms));
            }
        }
        closed
    }

    fn count(&mut self, sample: Sample) {
        match self.history.push(sample.reading()) {
            Ok(is_new) => self.tidied.1 += usize::from(is_new),
            Err(event) => self.report(sample.with(event)),
        }
    }

    /// Thins the history and settles its old readings. Returns the totals of the epochs that this closes.
    fn tidy(&mut self, definition: &Definition, epoch_ms: i64) -> Totals {
        let explanation = self.history.explain();
        let spread = self.spread(explanation, definition, epoch_ms);
        let raw: Vec<i64> = self
            .history
            .after(self.tidied.0 - RAW_MS)
            .map(|raw| raw.time_ms)
            .collect();
        let first_raw_ms = raw.get(raw.len().saturating_sub(RAW_READINGS));
        self.thinned_ms = first_raw_ms.map_or(self.thinned_ms, |time_ms| time_ms - 1);
        self.found.retain(|found| found.time_ms > self.thinned_ms);
        self.history.settle();
        self.history.thin(self.thinned_ms, epoch_ms);

        self.resolution = spread.resolution;
        let mut settled = spread.readings;
        let settled_ms = self.history.settled_ms();
        settled.truncate(settled.partition_point(|reading| Some(reading.time_ms) <= settled_ms));
        let [_, .., last] = settled[..] else {
            return Totals::default();
        };
        let closed = self.first_open..self.first_open.max(last.time_ms / epoch_ms);
        let totals = Totals::of(&settled, closed.clone(), epoch_ms, definition.is_fed_in);
        self.first_open = closed.end;
        let before = settled.partition_point(|reading| reading.time_ms <= closed.end * epoch_ms);
        self.settled = settled.split_off(before.saturating_sub(1));
        self.history.forget_until(last.time_ms);
        totals
    }

    /// Reports what is irregular, and returns the settled readings with the spread ones after them.
    fn spread(&mut self, explanation: Explanation, definition: &Definition, epoch_ms: i64) -> Spread {
        let settled_ms = self.settled.last().map_or(i64::MIN, |last| last.time_ms);
        let spreading = Spreading {
            epoch_ms,
            max_watts: definition.max_watts,
            from_ms: self.spread_from_ms.max(settled_ms),
            resolution: self.resolution,
        };
        let mut spread = spreading.apply(explanation.accepted);
        self.report_events(explanation.events);
        self.report_events(
            spread
                .after_outages
                .iter()
                .map(|reading| (*reading, Event::CaughtUp)),
        );
        let count = spread
            .readings
            .partition_point(|reading| reading.time_ms <= settled_ms);
        spread.readings.splice(..count, self.settled.iter().copied());
        spread
    }

    /// The totals of the open epochs, with the readings in the window.
    pub(crate) fn open(&mut self, definition: &Definition, epoch_ms: i64) -> &Open {
        let open = self.open.take().unwrap_or_else(|| {
            let mut history = self.history.clone();
            let mut misplaced = Vec::new();
            for sample in &self.window {
                misplaced.extend(
                    history
                        .push(sample.reading())
                        .err()
                        .map(|event| sample.with(event)),
                );
            }
            misplaced.into_iter().for_each(|found| self.report_once(found));
            let spread = self.spread(history.explain(), definition, epoch_ms);
            let newest_ms = spread.readings.last().map_or(0, |last| last.time_ms);
            // If the next step comes soon, waiting for it saves a correction.
            let awaited_ms = spread.awaits_step_ms;
            let awaited_ms =
                awaited_ms.filter(|since_ms| newest_ms - since_ms <= longest_interval_ms(epoch_ms));
            let epochs = self.first_open..i64::MAX;
            Open {
                totals: Totals::of(&spread.readings, epochs, epoch_ms, definition.is_fed_in),
                unfinished: awaited_ms.unwrap_or(newest_ms) / epoch_ms,
            }
        });
        self.open.insert(open)
    }

    fn report_events(&mut self, events: impl IntoIterator<Item = (Reading, Event)>) {
        for (reading, event) in events {
            if reading.time_ms > self.thinned_ms {
                self.report_once(Sample::of(reading).with(event));
            }
        }
    }

    fn report_once(&mut self, found: Irregularity) {
        self.report(found);
        if self.found.len() < 2 * WINDOW_READINGS {
            self.found.insert(found);
        }
    }

    fn report(&mut self, found: Irregularity) {
        if !self.found.contains(&found) && self.unreported.len() < MAX_UNREPORTED {
            self.unreported.push(found);
        }
    }

    /// Ignores the readings before a time from now on. If the source `is_new`, the next reading starts a
    /// stretch.
    pub(crate) fn change_source(&mut self, is_new: bool, not_before_ms: i64) {
        self.not_before_ms = self.not_before_ms.max(not_before_ms);
        if is_new {
            while let Some(sample) = self.window.pop_front() {
                self.count(sample);
            }
            self.history.interrupt();
            self.open = None;
        }
    }

    /// All readings after a time, in order.
    pub(crate) fn after(&self, time_ms: i64) -> Vec<Sample> {
        let recent = self
            .window
            .iter()
            .copied()
            .filter(|sample| sample.time_ms > time_ms);
        self.history
            .after(time_ms)
            .map(Sample::of)
            .chain(recent)
            .collect()
    }

    pub(crate) fn rewind(&mut self, time_ms: i64, epoch_ms: i64) {
        self.window.retain(|sample| sample.time_ms <= time_ms);
        self.settled.retain(|reading| reading.time_ms <= time_ms);
        self.history.rewind(time_ms);
        self.first_open = self.first_open.min(time_ms / epoch_ms);
        for own_ms in [&mut self.not_before_ms, &mut self.tidied.0, &mut self.thinned_ms] {
            *own_ms = time_ms.min(*own_ms);
        }
        self.open = None;
    }
}
