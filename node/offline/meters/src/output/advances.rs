//! Turns a counter's readings into the energy between them, by the same rules as live readings.

use counter::{Counter, Event, Link, Reading};
use jiff::Timestamp;

use crate::base::decision::{Assumption, Point, Reason};
use crate::base::energy::Energy;
use crate::output::report::Report;

/// What a counter added between two readings, and their tags.
pub(crate) struct Advance<T> {
    pub(crate) span: (i64, i64),
    pub(crate) energy: Energy,
    pub(crate) tags: [T; 2],
}

/// An advance is a leap if it has this many times the mean power of the others, and at least these watt-hours.
const LEAP_FACTOR: f64 = 100.0;
const SMALLEST_LEAP: f64 = 100_000.0;
/// A counter that falls this often in a row may be running backwards.
const MOST_FALLS: u32 = 3;

pub(crate) struct Advances<T> {
    counter: Counter<T>,
    /// The latest readings, if the counter ignores them because they are behind an earlier one.
    behind: Vec<Reading<T>>,
    /// The accepted readings before the meter was replaced.
    replaced: Vec<Reading<T>>,
    /// The last value, and how often in a row it has fallen.
    last: (i128, u32),
    /// The lowest value that made a deep fall count as a reading error.
    lowest_return: Option<i128>,
    rises: Rises,
}

impl<T: Copy> Default for Advances<T> {
    fn default() -> Self {
        Self {
            counter: Counter::new(None),
            behind: Vec::new(),
            replaced: Vec::new(),
            last: (0, 0),
            lowest_return: None,
            rises: Rises::default(),
        }
    }
}

impl<T: Copy> Advances<T> {
    /// Takes a reading that is later than all before.
    pub(crate) fn push(&mut self, seconds: i64, shown: Energy, tag: T, report: &mut Report) {
        let reading = Reading::new(seconds * 1_000, shown.0, tag);
        let (event, (before, falls)) = (self.counter.push(reading), self.last);
        self.last = (shown.0, if shown.0 < before { falls + 1 } else { 0 });
        if self.last.1 >= MOST_FALLS {
            let what = "a counter that keeps falling is faulty, and shows no energy in the other direction";
            report.decide(Assumption::guess(Point::Other, what));
        }
        if self
            .counter
            .accepted()
            .last()
            .is_some_and(|last| last.time_ms < reading.time_ms)
        {
            self.behind.push(reading);
        } else if !self.behind.is_empty() {
            if event == Some(Event::Restarted) {
                self.behind.push(reading);
                self.replace_meter();
            }
            self.behind.clear();
        }
        let (what, is_deep) = match event {
            Some(Event::Returned | Event::SteppedBack) => {
                ("counter readings that drop and come back", shown.0 > before)
            }
            Some(Event::RanAhead) => ("counter readings that run ahead", before - shown.0 > before / 10),
            _ => return,
        };
        if is_deep {
            self.lowest_return = Some(self.lowest_return.unwrap_or(shown.0).min(shown.0));
        }
        report.skip(
            Reason::Known,
            what,
            "a counter gives only its advance between resets",
        );
    }

    /// Counts the readings that have advanced without ever catching up as those of another meter.
    fn replace_meter(&mut self) {
        if let [first, .., last] = self.behind[..]
            && first.value < last.value
        {
            let old = std::mem::replace(&mut self.counter, Counter::new(None));
            self.replaced
                .extend(old.accepted().iter().filter(|one| one.time_ms < first.time_ms));
            for reading in self.behind.drain(..) {
                self.counter.push(reading);
            }
        }
    }

    /// Removes the advances that no later reading can change.
    pub(crate) fn settled(&mut self, report: &mut Report) -> Vec<Advance<T>> {
        if self.counter.settled().is_empty() {
            return Vec::new();
        }
        let mut readings = std::mem::take(&mut self.replaced);
        readings.extend(self.counter.settled());
        self.counter.forget_until(i64::MAX);
        self.rises.between(&readings, report)
    }

    pub(crate) fn finish(mut self, report: &mut Report) -> Vec<Advance<T>> {
        self.replace_meter();
        self.replaced.extend(self.counter.accepted());
        let advances = self.rises.between(&self.replaced, report);
        self.rises.report_leap(report);
        // One step from 0 would have reached that value too.
        if self
            .lowest_return
            .is_some_and(|value| value <= self.rises.largest)
        {
            report.decide(Assumption::guess(
                Point::Other,
                "a counter that drops and comes back has not restarted",
            ));
        }
        advances
    }
}

/// Statistics of the advances that are not 0.
#[derive(Default)]
struct Rises {
    sum: i128,
    seconds: i64,
    largest: i128,
    span_of_largest: (i64, i64),
}

impl Rises {
    /// Records and returns the advances between accepted readings.
    fn between<T: Copy>(&mut self, readings: &[Reading<T>], report: &mut Report) -> Vec<Advance<T>> {
        let mut advances = Vec::with_capacity(readings.len());
        for (earlier, later) in readings.iter().zip(readings.iter().skip(1)) {
            if later.link == Link::Start {
                report.began_anew += 1;
                continue;
            }
            let (span, rise) = (
                (earlier.time_ms / 1_000, later.time_ms / 1_000),
                later.value - earlier.value,
            );
            if rise > 0 {
                self.sum = self.sum.saturating_add(rise);
                self.seconds += span.1 - span.0;
            }
            if rise > self.largest {
                (self.largest, self.span_of_largest) = (rise, span);
            }
            advances.push(Advance {
                span,
                energy: Energy(rise),
                tags: [earlier.tag, later.tag],
            });
        }
        advances
    }

    /// A leap that stays may be a new meter, or a false first or last reading.
    fn report_leap(&self, report: &mut Report) {
        let (leap, others, (start, end)) = (
            Energy(self.largest),
            Energy(self.sum - self.largest),
            self.span_of_largest,
        );
        let [own_seconds, other_seconds] =
            [end - start, self.seconds - (end - start)].map(|seconds| seconds as f64);
        if leap.lossy() >= SMALLEST_LEAP
            && leap.lossy() * other_seconds > LEAP_FACTOR * others.lossy() * own_seconds
        {
            let time = Timestamp::from_second(end).unwrap_or_default();
            let what = format!("a counter's leap at {time} is energy, and no false reading or new meter");
            report.decide(Assumption::guess(Point::Other, what).risking(leap.rounded()));
        }
    }
}
