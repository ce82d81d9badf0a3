//! One register's readings, in three stages.
//!
//! The newest wait in a window, where they are sorted. Older ones are in the counter, which keeps those around each epoch's boundary.
//! Once they can't be retracted, their epochs are *closed*, and only the undelivered totals remain.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use counter::{Counter, Event, Reading};
use serde::{Deserialize, Serialize};

use crate::delivery::Delivery;
use crate::gaps::Shifts;
use crate::totals::{Total, by_epoch, longest_interval_ms};

/// The order of readings doesn't matter while none is more than this much older than the newest.
pub const WINDOW_MS: i64 = 30 * 60_000;
/// The window shrinks if a register is read more than once a second.
const WINDOW_READINGS: usize = 2_000;
/// The most readings that the counter keeps of one epoch. It can't thin those that start a stretch.
const EPOCH_READINGS: usize = 100;
/// Bounds the memory for a flood of irregular readings.
const MAX_UNREPORTED: usize = 1_000;

/// What a register measures. Its meter and label identify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The meter's id in the ledger.
    pub meter: String,
    /// The label of its totals.
    pub label: String,
    /// Whether it counts energy that is fed in.
    pub is_fed_in: bool,
    /// The highest plausible power.
    pub max_watts: u64,
}

impl Definition {
    /// The sign of its totals.
    pub(crate) fn sign(&self) -> i64 {
        if self.is_fed_in { -1 } else { 1 }
    }
}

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
    fn push_to(self, counter: &mut Counter, epoch_ms: i64) -> Option<Irregularity> {
        let start_ms = self.time_ms - self.time_ms.rem_euclid(epoch_ms);
        let [first, end] = [start_ms, start_ms + epoch_ms].map(|edge_ms| {
            counter
                .accepted()
                .partition_point(|known| known.time_ms < edge_ms)
        });
        if end - first >= EPOCH_READINGS {
            return Some(self.with(Event::Misplaced));
        }
        let reading = Reading {
            is_delayed: self.is_delayed,
            ..Reading::new(self.time_ms, self.wh.into(), ())
        };
        counter
            .push_thinned(reading, epoch_ms)
            .map(|event| self.with(event))
    }

    fn with(self, event: Event) -> Irregularity {
        Irregularity {
            time_ms: self.time_ms,
            wh: self.wh,
            event,
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Register {
    pub(crate) definition: Definition,
    window: VecDeque<Sample>,
    counter: Counter,
    /// Earlier epochs are closed.
    first_open: i64,
    closed: BTreeMap<i64, Total>,
    deliveries: BTreeMap<i64, Delivery>,
    /// The journal stores these as records after the snapshot.
    #[serde(skip)]
    pub(crate) shifts: Shifts,
    /// Whether it was defined since the site was restored.
    #[serde(skip)]
    pub(crate) is_current: bool,
    /// When the last reading arrived.
    #[serde(skip)]
    pub(crate) heard_ms: Option<i64>,
    /// The last run of readings that were dated on arrival: the time of the reading before it, and of its own last one.
    #[serde(skip)]
    arrivals: Option<(i64, i64)>,
    #[serde(skip)]
    pub(crate) unreported: Vec<Irregularity>,
    /// The irregularities within the window that have been found already.
    #[serde(skip)]
    found: BTreeSet<Irregularity>,
}

impl Register {
    pub(crate) fn new(definition: Definition) -> Self {
        Register {
            counter: Counter::new(Some(definition.max_watts.into())),
            definition,
            window: VecDeque::new(),
            first_open: 0,
            closed: BTreeMap::new(),
            deliveries: BTreeMap::new(),
            shifts: Shifts::default(),
            is_current: false,
            heard_ms: None,
            arrivals: None,
            unreported: Vec::new(),
            found: BTreeSet::new(),
        }
    }

    pub(crate) fn redefine(&mut self, definition: Definition) {
        self.counter.set_max_per_hour(definition.max_watts.into());
        self.definition = definition;
    }

    pub(crate) fn newest_ms(&self) -> Option<i64> {
        self.window
            .back()
            .map(|last| last.time_ms)
            .max(self.counter.newest_ms())
    }

    pub(crate) fn add(&mut self, sample: Sample, epoch_ms: i64) {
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
            self.count(first, epoch_ms);
        }
    }

    fn count(&mut self, sample: Sample, epoch_ms: i64) {
        let newest_ms = self.counter.newest_ms().unwrap_or(0);
        // A reading changes the energy from its predecessor on, which must not be in a closed epoch.
        let is_open = |known: &&Reading| known.time_ms >= self.first_open * epoch_ms;
        let first_open = self.counter.accepted().iter().find(is_open);
        let found =
            match self.first_open > 0 && first_open.is_some_and(|first| sample.time_ms < first.time_ms) {
                true => Some(sample.with(Event::Misplaced)),
                false => sample.push_to(&mut self.counter, epoch_ms),
            };
        if let Some(found) =
            found.filter(|found| !self.found.contains(found) && self.unreported.len() < MAX_UNREPORTED)
        {
            self.unreported.push(found);
        }
        if sample.time_ms / epoch_ms > newest_ms / epoch_ms {
            self.close(epoch_ms);
        }
    }

    fn close(&mut self, epoch_ms: i64) {
        let settled @ [_, .., last] = self.counter.settled() else {
            return;
        };
        let end = self.first_open.max(last.time_ms / epoch_ms);
        for (epoch, total) in self.open_totals(settled, end, epoch_ms) {
            self.closed.insert(epoch, total);
            self.forget_if_delivered(epoch);
        }
        self.first_open = end;
        self.shifts
            .forget_before(self.closed.keys().next().copied().unwrap_or(end));
        self.counter.forget_until(end * epoch_ms);
    }

    /// The totals of the open epochs before `end`, including those that were sent and have lost their readings.
    fn open_totals(&self, readings: &[Reading], end: i64, epoch_ms: i64) -> Vec<(i64, Total)> {
        let mut totals = by_epoch(readings, epoch_ms, self.definition.is_fed_in);
        totals.retain(|(epoch, _)| (self.first_open..end).contains(epoch));
        for (epoch, _) in self.deliveries.range(self.first_open..end) {
            if let Err(place) = totals.binary_search_by_key(epoch, |total| total.0) {
                totals.insert(place, (*epoch, Total::RETRACTED));
            }
        }
        totals
    }

    pub(crate) fn due(&mut self, epoch_ms: i64, now_ms: i64, has_ended: bool) -> Vec<(i64, Total)> {
        let mut counter = self.counter.clone();
        let found: BTreeSet<_> = self
            .window
            .iter()
            .filter_map(|sample| sample.push_to(&mut counter, epoch_ms))
            .collect();
        self.unreported.extend(found.difference(&self.found));
        self.found = found;

        let unfinished = counter
            .accepted()
            .last()
            .map_or(0, |last| last.time_ms / epoch_ms);
        let is_silent = now_ms - *self.heard_ms.get_or_insert(now_ms) > longest_interval_ms(epoch_ms);
        let mut totals = self.open_totals(counter.accepted(), i64::MAX, epoch_ms);
        totals.retain(|(epoch, _)| {
            *epoch != unfinished
                || has_ended
                || is_silent
                || self.deliveries.contains_key(epoch) && *epoch < now_ms / epoch_ms
        });
        totals.extend(self.closed.iter().map(|(epoch, total)| (*epoch, *total)));
        totals.retain(|(epoch, total)| self.delivery(*epoch).is_due(*total, now_ms));
        totals
    }

    pub(crate) fn delivery(&self, epoch: i64) -> Delivery {
        self.deliveries.get(&epoch).copied().unwrap_or_default()
    }

    pub(crate) fn set_delivery(&mut self, epoch: i64, delivery: Delivery) {
        if epoch >= self.first_open || self.closed.contains_key(&epoch) {
            self.deliveries.insert(epoch, delivery);
            self.forget_if_delivered(epoch);
        }
    }

    fn forget_if_delivered(&mut self, epoch: i64) {
        if self
            .closed
            .get(&epoch)
            .is_some_and(|total| !self.delivery(epoch).is_due(*total, i64::MAX))
        {
            self.closed.remove(&epoch);
            self.deliveries.remove(&epoch);
        }
    }

    /// Notes that the next reading is dated on arrival.
    pub(crate) fn note_arrival(&mut self, time_ms: i64) {
        let newest_ms = self.newest_ms().unwrap_or(0);
        let run = self.arrivals.filter(|run| run.1 == newest_ms);
        self.arrivals = Some((run.map_or(newest_ms, |run| run.0), time_ms));
    }

    /// The time to rewind to and the readings to add again, so that the last run of arrivals is up to `by_ms` later.
    pub(crate) fn postponed(&mut self, by_ms: i64, now_ms: i64, epoch_ms: i64) -> Option<(i64, Vec<Sample>)> {
        let (before_ms, last_ms) = self.arrivals.take()?;
        let counted = self.counter.accepted().iter().map(|reading| Sample {
            time_ms: reading.time_ms,
            wh: i64::try_from(reading.value).unwrap_or(i64::MAX),
            is_delayed: reading.is_delayed,
        });
        let mut samples: Vec<_> = counted
            .chain(self.window.iter().copied())
            .filter(|sample| sample.time_ms > before_ms)
            .collect();
        let next = samples.iter().find(|sample| sample.time_ms > last_ms);
        let by_ms = by_ms.min(next.map_or(now_ms, |next| next.time_ms - 1) - last_ms);
        for sample in samples.iter_mut().filter(|sample| sample.time_ms <= last_ms) {
            sample.time_ms += by_ms;
            sample.is_delayed = true;
        }
        (by_ms > 0 && before_ms >= self.first_open * epoch_ms).then_some((before_ms, samples))
    }

    pub(crate) fn rewind(&mut self, time_ms: i64, epoch_ms: i64) {
        self.window.retain(|sample| sample.time_ms <= time_ms);
        self.counter.rewind(time_ms);
        self.first_open = self.first_open.min(time_ms / epoch_ms);
        self.closed.retain(|epoch, _| *epoch < self.first_open);
    }
}
