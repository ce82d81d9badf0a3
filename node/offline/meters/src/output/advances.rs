//! Turns a counter's readings into the energy between them, by the same rules as live readings.

use counter::{Event, History, Link, Reading};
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
    history: History<T>,
    /// The time of the last reading whose advance has been returned.
    booked_ms: i64,
    /// The history is settled again when it has this many readings, so that each reading is looked at only a few times.
    next_look: usize,
    /// The last value, and how often in a row it has fallen.
    last: (i128, u32),
    /// The lowest value that made a deep fall count as a reading error.
    lowest_return: Option<i128>,
    rises: Rises,
}

impl<T: Copy> Default for Advances<T> {
    fn default() -> Self {
        Self {
            history: History::new(None),
            booked_ms: i64::MIN,
            next_look: 0,
            last: (0, 0),
            lowest_return: None,
            rises: Rises::default(),
        }
    }
}

impl<T: Copy> Advances<T> {
    /// Takes a reading that is later than all before.
    pub(crate) fn push(&mut self, seconds: i64, shown: Energy, tag: T, report: &mut Report) {
        // Only a late reading can be refused.
        let _ = self.history.push(Reading::new(seconds * 1_000, shown.0, tag));
        let (before, falls) = self.last;
        self.last = (shown.0, if shown.0 < before { falls + 1 } else { 0 });
        if self.last.1 >= MOST_FALLS {
            let what = "a counter that keeps falling is faulty, and shows no energy in the other direction";
            report.decide(Assumption::guess(Point::Other, what));
        }
    }

    /// Removes the advances that no later reading can change.
    pub(crate) fn settled(&mut self, report: &mut Report) -> Vec<Advance<T>> {
        if self.history.kept() < self.next_look {
            return Vec::new();
        }
        let advances = self.take(History::settle, report);
        self.history.forget_until(i64::MAX);
        self.next_look = 4 * self.history.kept();
        advances
    }

    /// Settles readings by this method, and returns their advances.
    fn take(&mut self, settle: fn(&mut History<T>), report: &mut Report) -> Vec<Advance<T>> {
        let explanation = self.history.explain();
        let returns = explanation.events.iter().filter_map(|(reading, event)| {
            let before = self.history.before(reading.time_ms)?;
            matches!(event, Event::Returned | Event::RanAhead).then_some((*reading, before.value))
        });
        let returns: Vec<_> = returns.collect();
        settle(&mut self.history);
        let times = self.booked_ms..=self.history.settled_ms().unwrap_or(i64::MIN);
        for (reading, before) in returns
            .into_iter()
            .filter(|(reading, _)| times.contains(&reading.time_ms))
        {
            self.note_return(before, reading.value, report);
        }
        let mut readings = explanation.accepted;
        readings.retain(|reading| times.contains(&reading.time_ms));
        self.booked_ms = *times.end();
        self.rises.between(&readings, report)
    }

    /// Reports a glitch whose last false value is followed by this true one.
    fn note_return(&mut self, false_value: i128, value: i128, report: &mut Report) {
        let what = match false_value < value {
            true => "counter readings that drop and come back",
            false => "counter readings that run ahead",
        };
        if (value - false_value).abs() > value.max(false_value) / 10 {
            self.lowest_return = Some(self.lowest_return.unwrap_or(value).min(value));
        }
        report.skip(
            Reason::Known,
            what,
            "a counter gives only its advance between resets",
        );
    }

    pub(crate) fn finish(mut self, report: &mut Report) -> Vec<Advance<T>> {
        let advances = self.take(History::interrupt, report);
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
