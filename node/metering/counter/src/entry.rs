//! Readings, as callers see them and as they are kept.

use serde::{Deserialize, Serialize};

pub(crate) const HOUR_MS: i64 = 3_600_000;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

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
    /// It is up to a tenth lower than the one before.
    SteppedBack,
    /// It is much lower than the one before.
    Restarted,
    /// It is implausibly far ahead of the one before.
    Jumped,
    /// It shows that the readings before it ran ahead at a plausible power. They are retracted.
    RanAhead,
    /// It continues the stretch before a glitch, whose readings are retracted.
    Returned,
    /// It is not the newest, and can't be placed among the other readings. It is ignored.
    Misplaced,
    /// It follows an outage that ended with the old value, and is plausible only if its energy flowed during
    /// the outage. It counts.
    CaughtUp,
}

/// What is known for good about the step from one kept reading to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Step {
    Unjudged,
    /// It was found plausible while the readings before it were complete.
    Plausible,
    /// It stands for several plausible steps, of which this many rose.
    Merged(u8),
    /// It is a lasting fault.
    Break,
}

/// A kept reading, which may be false.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry<T> {
    pub(crate) time_ms: i64,
    pub(crate) value: i128,
    pub(crate) is_delayed: bool,
    /// The step that leads to it.
    pub(crate) step: Step,
    /// Whether false readings were dropped within that step.
    pub(crate) follows_dropped: bool,
    pub(crate) tag: T,
}

impl<T: Copy> Entry<T> {
    pub(crate) fn new(reading: Reading<T>, step: Step) -> Self {
        Entry {
            time_ms: reading.time_ms,
            value: reading.value,
            is_delayed: reading.is_delayed,
            step,
            follows_dropped: false,
            tag: reading.tag,
        }
    }

    pub(crate) fn reading(&self, link: Link) -> Reading<T> {
        Reading {
            time_ms: self.time_ms,
            value: self.value,
            is_delayed: self.is_delayed,
            link,
            tag: self.tag,
        }
    }

    /// How often the register rose since the entry before.
    pub(crate) fn rises(&self, before: &Self) -> u8 {
        match self.step {
            Step::Merged(rises) => rises,
            _ => u8::from(self.value > before.value),
        }
    }

    /// Notes that false readings before it were dropped, and how it follows the entry that is now before it.
    pub(crate) fn follow_dropped(&mut self, link: Option<Link>, before: &Self) {
        self.follows_dropped = true;
        self.step = match link {
            None | Some(Link::Start) => Step::Unjudged,
            Some(_) => Step::Merged(u8::from(self.value > before.value)),
        };
    }
}
