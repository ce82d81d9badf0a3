//! Worked examples, and laws on generated devices. The forwarder's core has the laws of order, restarts and
//! totals.

mod devices;
mod examples;
mod laws;
mod nearby_faults;
mod single_faults;

use crate::{History, Link, Reading, file};

const MINUTE_MS: i64 = 60_000;
const EPOCH_MS: i64 = 15 * MINUTE_MS;

fn energy(accepted: &[Reading]) -> i128 {
    let linked = accepted.array_windows().filter(|[_, to]| to.link != Link::Start);
    linked.map(|[from, to]| to.value - from.value).sum()
}

/// The explanation of a file that states neither its limit nor its restarts.
fn file_intervals(readings: &[Reading]) -> Vec<file::Interval> {
    let limit = file::derived_limit(readings);
    let restarts = file::evident_restarts(readings, &file::possible_restarts(readings, limit));
    file::explain(readings, limit, &restarts)
}

fn file_energy(readings: &[Reading]) -> i128 {
    counted_energy(readings, &file_intervals(readings))
}

fn stated_energy(readings: &[Reading], max_watts: u64, restarts: &[usize]) -> i128 {
    counted_energy(readings, &file::explain(readings, max_watts, restarts))
}

fn counted_energy(readings: &[Reading], intervals: &[file::Interval]) -> i128 {
    intervals
        .iter()
        .filter(|one| one.is_counted)
        .map(|one| one.rise(readings))
        .sum()
}

fn series(interval_ms: i64, values: impl IntoIterator<Item = i128>) -> Vec<Reading> {
    let reading = |(number, value)| Reading::new(number * interval_ms, value, ());
    (0..).zip(values).map(reading).collect()
}

/// A history that is thinned, settled and forgotten as a forwarder's is.
struct Live {
    history: History,
    /// The energy up to the time of the last settled reading.
    settled: (i128, i64),
    /// The most readings that it has kept, and the most steps that an explanation has taken.
    peak: (usize, usize),
}

impl Live {
    fn of(max_watts: i128, readings: &[Reading]) -> Live {
        let mut live = Live {
            history: History::new(Some(max_watts)),
            settled: (0, i64::MIN),
            peak: (0, 0),
        };
        for batch in readings.chunks(64) {
            for reading in batch {
                assert_eq!(live.history.push(*reading), Ok(true));
            }
            let explanation = live.history.explain();
            live.peak = (
                live.peak.0.max(live.history.kept()),
                live.peak.1.max(explanation.steps),
            );
            live.history.settle();
            live.history.thin(batch[batch.len() / 2].time_ms, EPOCH_MS);
            let times = live.settled.1..=live.history.settled_ms().unwrap_or(i64::MIN);
            let mut settled = explanation.accepted;
            settled.retain(|reading| times.contains(&reading.time_ms));
            live.settled = (live.settled.0 + energy(&settled), *times.end());
            live.history.forget_until(i64::MAX);
        }
        live
    }

    fn energy(&self) -> i128 {
        let mut open = self.history.explain().accepted;
        open.retain(|reading| reading.time_ms >= self.settled.1);
        self.settled.0 + energy(&open)
    }
}
