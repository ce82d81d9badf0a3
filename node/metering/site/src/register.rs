//! One register: its readings, and the delivery of their totals. Of a closed epoch, only the total remains.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::definition::{Definition, Origin};
use crate::delivery::Delivery;
use crate::gaps::Shifts;
use crate::kept::Kept;
use crate::readings::{Irregularity, Readings, Sample};
use crate::totals::{Total, Totals, longest_interval_ms};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Register {
    pub(crate) definition: Definition,
    origin: Origin,
    pub(crate) readings: Readings,
    closed: BTreeMap<i64, Total>,
    pub(crate) deliveries: BTreeMap<i64, Delivery>,
    /// The time of its earliest reading.
    first_ms: i64,
    /// The totals of earlier epochs get no mark of their folder.
    pub(crate) marked_from: i64,
    /// The journal stores these as records after the snapshot.
    #[serde(skip)]
    pub(crate) shifts: Shifts,
    /// Stored like the shifts.
    #[serde(skip)]
    pub(crate) kept: Kept,
    /// Whether it was defined since the site was restored.
    #[serde(skip)]
    pub(crate) is_current: bool,
    /// When the last reading arrived.
    #[serde(skip)]
    pub(crate) heard_ms: Option<i64>,
    /// The last run of readings that were dated on arrival: the time of the reading before it, and of its own
    /// last one.
    #[serde(skip)]
    arrivals: Option<(i64, i64)>,
}

impl Register {
    pub(crate) fn new(definition: Definition) -> Self {
        let readings = Readings::new(&definition);
        Register::resume(definition, readings, BTreeMap::new(), BTreeMap::new())
    }

    pub(crate) fn resume(
        definition: Definition,
        readings: Readings,
        closed: BTreeMap<i64, Total>,
        deliveries: BTreeMap<i64, Delivery>,
    ) -> Self {
        Register {
            definition,
            origin: Origin::Unknown,
            first_ms: readings.newest_ms().map_or(i64::MAX, |_| 0),
            readings,
            closed,
            deliveries,
            marked_from: 0,
            shifts: Shifts::default(),
            kept: Kept::default(),
            is_current: false,
            heard_ms: None,
            arrivals: None,
        }
    }

    pub(crate) fn redefine(&mut self, definition: Definition) {
        self.readings.set_max_watts(definition.max_watts);
        self.definition = definition;
    }

    pub(crate) fn origin(&self) -> &Origin {
        &self.origin
    }

    pub(crate) fn set_origin(&mut self, origin: Origin, not_before_ms: i64) {
        let is_new = self.origin != Origin::Unknown && origin != Origin::Lost;
        self.readings.change_source(is_new, not_before_ms);
        self.origin = origin;
    }

    pub(crate) fn newest_ms(&self) -> Option<i64> {
        self.readings.newest_ms()
    }

    /// The time up to which it or an earlier register has counted its source's energy; 0 if none has.
    pub(crate) fn counted_ms(&self) -> i64 {
        self.newest_ms().unwrap_or(0).max(self.readings.not_before_ms())
    }

    /// Whether its readings begin within this epoch.
    pub(crate) fn begins_in(&self, epoch: i64, epoch_ms: i64) -> bool {
        self.first_ms / epoch_ms == epoch && self.first_ms % epoch_ms > 0
    }

    pub(crate) fn is_marked(&self, epoch: i64) -> bool {
        epoch >= self.marked_from
    }

    pub(crate) fn take_irregularities(&mut self) -> Vec<Irregularity> {
        self.readings.take_irregularities()
    }

    pub(crate) fn add(&mut self, sample: Sample, epoch_ms: i64) {
        self.first_ms = self.first_ms.min(sample.time_ms);
        let first_open = self.readings.first_open();
        let totals = self.readings.add(sample, &self.definition, epoch_ms);
        let end = self.readings.first_open();
        if end > first_open {
            for (epoch, total) in self.sendable(totals, first_open..end) {
                self.closed.insert(epoch, total);
                self.forget_if_delivered(epoch);
            }

            // A kept estimate needs its shift to be recognised in the ledger.
            let undelivered = self.closed.keys().next().copied().unwrap_or(end);
            let kept = self.kept.next_epoch(0).unwrap_or(end);
            self.shifts.forget_before(undelivered.min(kept));
        }
    }

    /// Leaves out the incomplete totals, and adds those that were sent and have lost their readings. The
    /// ledger can't delete a total, so an incomplete one that was sent stays an estimate.
    fn sendable(&self, Totals { by_epoch, incomplete }: Totals, epochs: Range<i64>) -> Vec<(i64, Total)> {
        let mut totals = by_epoch;
        totals.retain(|(epoch, _)| !incomplete.contains(epoch) || self.deliveries.contains_key(epoch));

        for (epoch, _) in self.deliveries.range(epochs) {
            if let Err(place) = totals.binary_search_by_key(epoch, |total| total.0) {
                totals.insert(place, (*epoch, Total::RETRACTED));
            }
        }
        totals
    }

    /// All totals that it still has, and the first epoch that is unfinished.
    pub(crate) fn totals(&mut self, epoch_ms: i64) -> (Vec<(i64, Total)>, i64) {
        let open = self.readings.open(&self.definition, epoch_ms);
        let totals = open.totals.clone();
        let unfinished = open.unfinished;
        let mut totals = self.sendable(totals, self.readings.first_open()..i64::MAX);
        totals.extend(self.closed.iter().map(|(epoch, total)| (*epoch, *total)));
        (totals, unfinished)
    }

    pub(crate) fn due(&mut self, epoch_ms: i64, now_ms: i64, has_ended: bool) -> Vec<(i64, Total)> {
        let (mut totals, unfinished) = self.totals(epoch_ms);
        let waiting = unfinished..=self.newest_ms().unwrap_or(0) / epoch_ms;
        let is_silent = now_ms - *self.heard_ms.get_or_insert(now_ms) > longest_interval_ms(epoch_ms);
        totals.retain(|(epoch, total)| {
            let is_ready = !waiting.contains(epoch)
                || has_ended
                || is_silent
                || self.deliveries.contains_key(epoch) && *epoch < now_ms / epoch_ms;
            is_ready && self.delivery(*epoch).is_due(*total, now_ms)
        });
        totals
    }

    pub(crate) fn delivery(&self, epoch: i64) -> Delivery {
        self.deliveries.get(&epoch).copied().unwrap_or_default()
    }

    pub(crate) fn set_delivery(&mut self, epoch: i64, delivery: Delivery) {
        if epoch >= self.readings.first_open() || self.closed.contains_key(&epoch) {
            self.deliveries.insert(epoch, delivery);
            self.keep(epoch, delivery);
            self.forget_if_delivered(epoch);
        }
    }

    pub(crate) fn keep(&mut self, epoch: i64, delivery: Delivery) {
        if let Some(total) = delivery.delivered() {
            // The readings serve as the clock, because a replay of the journal has no other.
            self.kept.insert(epoch, total, self.newest_ms().unwrap_or(0));
        }
    }

    /// The epochs of the first `count` missing totals that aren't due yet, and of the rest of their gap,
    /// which is balanced as a whole.
    pub(crate) fn next_missing(&self, count: usize) -> Vec<i64> {
        let mut epochs = Vec::new();
        let mut is_in_gap = false;
        for (epoch, total) in self.kept.missing() {
            let continues_gap = is_in_gap && total.is_estimate;
            if epochs.len() >= count && !continues_gap {
                break;
            }

            if self.deliveries.get(&epoch).is_none_or(Delivery::is_done) {
                epochs.push(epoch);
                is_in_gap = total.is_estimate;
            }
        }
        epochs
    }

    /// Makes a kept total due again. If later readings have changed it, the newer total is due instead.
    pub(crate) fn reopen(&mut self, epoch: i64) {
        let Some(total) = self.kept.get(epoch) else {
            return;
        };

        if epoch < self.readings.first_open() {
            self.closed.entry(epoch).or_insert(total);
        }
        self.deliveries.entry(epoch).or_default().reopen();
    }

    /// What to book for a total, given the values that other sources have in its gap.
    pub(crate) fn shifted(&self, epoch: i64, mut total: Total) -> Total {
        if total.is_estimate
            && let Some(shift) = self.shifts.0.get(&epoch)
        {
            total.drawn = total.drawn.saturating_add(shift * self.definition.sign());
        }
        total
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

    /// The time to rewind to and the readings to add again, so that the last run of arrivals is up to `by_ms`
    /// later.
    pub(crate) fn postponed(&mut self, by_ms: i64, now_ms: i64, epoch_ms: i64) -> Option<(i64, Vec<Sample>)> {
        let (before_ms, last_ms) = self.arrivals.take()?;
        let mut samples = self.readings.after(before_ms);
        let next = samples.iter().find(|sample| sample.time_ms > last_ms);
        let by_ms = by_ms.min(next.map_or(now_ms, |next| next.time_ms - 1) - last_ms);
        for sample in samples.iter_mut().filter(|sample| sample.time_ms <= last_ms) {
            sample.time_ms += by_ms;
            sample.is_delayed = true;
        }
        (by_ms > 0 && before_ms >= self.readings.first_open() * epoch_ms).then_some((before_ms, samples))
    }

    pub(crate) fn rewind(&mut self, time_ms: i64, epoch_ms: i64) {
        self.readings.rewind(time_ms, epoch_ms);
        self.closed.retain(|epoch, _| *epoch < self.readings.first_open());
    }
}
