//! Reads the snapshot in a journal of release 0.5.0.
//!
//! That release judged readings by other rules, so the same readings may now give other totals. What it has
//! delivered stays as it is: each delivered total counts as the delivery of what today's rules make of the
//! same readings.

use std::collections::{BTreeMap, VecDeque};

use counter::{History, Reading};
use serde::Deserialize;

use crate::definition::Definition;
use crate::delivery::{Consent, Delivery};
use crate::readings::{Readings, Sample};
use crate::register::Register;
use crate::totals::{Total, by_epoch};

#[derive(Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) name: String,
    pub(crate) epoch_ms: i64,
    pub(crate) registers: Vec<StoredRegister>,
    pub(crate) consent: Option<Consent>,
}

#[derive(Deserialize)]
pub(crate) struct StoredRegister {
    definition: Definition,
    window: VecDeque<Sample>,
    max_per_hour: Option<i128>,
    accepted: Vec<Reading>,
    /// The rest of the counter's state, which only its rules needed.
    _rules: (Option<i64>, i64, Option<i64>, Option<i64>),
    first_open: i64,
    closed: BTreeMap<i64, Total>,
    deliveries: BTreeMap<i64, Delivery>,
}

impl StoredRegister {
    pub(crate) fn upgrade(self, epoch_ms: i64) -> Register {
        // A delivered total that differs from the accepted readings' is awaiting its correction.
        let mut counted = by_epoch(&self.accepted, epoch_ms, self.definition.is_fed_in);
        let window_from = self.accepted.last().map_or(0, |last| last.time_ms / epoch_ms);
        counted.retain(|(epoch, total)| {
            let is_delivered = self.deliveries.get(epoch).is_some_and(|known| known.has(*total));
            is_delivered && (self.first_open..window_from).contains(epoch)
        });
        let is_regular = self.is_window_regular();
        // The last total may have been delivered before its epoch was complete.
        let newest = self.window.back().map_or(0, |last| (last.time_ms - 1) / epoch_ms);
        let last = self.deliveries.keys().next_back().filter(|last| **last < newest);
        let window_until = last.copied().unwrap_or(i64::MAX);

        let mut history = History::resume(self.max_per_hour, &self.accepted, epoch_ms);
        history.settle();
        let readings = Readings::resume(history, self.first_open, i64::MAX);
        let mut register = Register::resume(self.definition, readings, self.closed, self.deliveries);
        register.keep_delivered(
            |epoch| counted.binary_search_by_key(&epoch, |total| total.0).is_ok(),
            epoch_ms,
        );
        for sample in self.window {
            register.add(sample, epoch_ms);
        }
        if !is_regular {
            register.keep_delivered(|epoch| (window_from..window_until).contains(&epoch), epoch_ms);
        }
        register
    }

    /// Whether each reading in the window simply continues the register, so that all rules agree on it.
    fn is_window_regular(&self) -> bool {
        let last = self.accepted.last().map(|last| (last.time_ms, last.value));
        let window = self
            .window
            .iter()
            .map(|sample| (sample.time_ms, sample.wh.into()));
        let readings: Vec<(i64, i128)> = last.into_iter().chain(window).collect();
        readings.array_windows().all(|[from, to]| {
            let max = i128::from(self.definition.max_watts) * i128::from(to.0 - from.0) / 3_600_000;
            (0..=max).contains(&(to.1 - from.1))
        })
    }
}
