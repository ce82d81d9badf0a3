//! The interface of release 0.5.0, which explains the readings anew after each one.

#![allow(missing_docs, reason = "`History` documents these methods")]

use serde::{Deserialize, Serialize};

use crate::entry::{Event, Reading};
use crate::history::History;

/// A [`History`] whose explanation is always up to date.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counter<T = ()> {
    history: History<T>,
    accepted: Vec<Reading<T>>,
    /// The caller has forgotten the readings before this time.
    first_ms: i64,
}

impl<T: Copy> Counter<T> {
    pub fn new(max_per_hour: Option<i128>) -> Self {
        Counter {
            history: History::new(max_per_hour),
            accepted: Vec::new(),
            first_ms: i64::MIN,
        }
    }

    pub fn set_max_per_hour(&mut self, max_per_hour: i128) {
        self.history.set_max_per_hour(max_per_hour);
    }

    pub fn accepted(&self) -> &[Reading<T>] {
        &self.accepted
    }

    pub fn newest_ms(&self) -> Option<i64> {
        self.history.newest_ms()
    }

    pub fn settled(&self) -> &[Reading<T>] {
        let settled_ms = self.history.settled_ms();
        &self.accepted[..self
            .accepted
            .partition_point(|known| Some(known.time_ms) <= settled_ms)]
    }

    pub fn forget_until(&mut self, time_ms: i64) {
        if let Some(last) = self.settled().iter().rfind(|known| known.time_ms <= time_ms) {
            self.first_ms = last.time_ms;
        }
        self.history.forget_until(time_ms);
        self.update(None);
    }

    pub fn rewind(&mut self, time_ms: i64) {
        self.history.rewind(time_ms);
        self.first_ms = self.first_ms.min(time_ms);
        self.update(None);
    }

    pub fn push(&mut self, reading: Reading<T>) -> Option<Event> {
        match self.history.push(reading) {
            Ok(is_new) => self.update(is_new.then_some(reading.time_ms)),
            Err(event) => Some(event),
        }
    }

    pub fn push_thinned(&mut self, reading: Reading<T>, period_ms: i64) -> Option<Event> {
        self.history.thin(reading.time_ms - period_ms, period_ms);
        self.push(reading)
    }

    /// Returns the event of the reading at this time.
    fn update(&mut self, time_ms: Option<i64>) -> Option<Event> {
        let explanation = self.history.explain();
        self.history.settle();
        self.accepted = explanation.accepted;
        self.accepted.retain(|known| known.time_ms >= self.first_ms);
        let mut events = explanation.events.into_iter();
        events.find_map(|(reading, event)| (Some(reading.time_ms) == time_ms).then_some(event))
    }
}
