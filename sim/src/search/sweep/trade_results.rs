//! The results of a trade's sweep as CSV rows, a table for the terminal, and charts.

use std::io;

use super::charts::Layout;
use super::grid::{Point, quantities};
use super::results::{fixed, setting, setting_columns};
use super::statistics::Estimate;
use crate::community::figure::{self, Spread};
use crate::community::tables::{Column, Row, cell, or_empty};
use crate::outcome::PEER_BYTES;
use crate::report::availability::Wait;
use crate::report::latency::Latency;
use crate::search::child::CaseOutcome;

const CHARTS_PER_ROW: usize = 4;

/// The part of a run's report that a sweep keeps.
pub(super) struct Run {
    seed: u64,
    latency: Latency,
    /// `None` without test writes.
    outage: Option<Wait>,
    elections: u64,
    peer_bytes: u64,
    missed_faults: usize,
    pub(super) unmet: Vec<String>,
    pub(super) notes: Vec<String>,
}

impl Run {
    pub(super) fn new(seed: u64, case: CaseOutcome) -> io::Result<Self> {
        let Some((latency, &peer_bytes)) = case.latency.zip(case.outcome.counts.get(PEER_BYTES)) else {
            return Err(io::Error::other(
                "a run measured no trade; don't edit the scenario during its sweep",
            ));
        };

        let mut notes = case.notes;
        let mut outage = None;
        if case.availability.test_writes {
            outage = case.availability.longest_outage;
            notes.push(
                "Test writes measured the outage to within 100 ms. The other figures include their load."
                    .to_owned(),
            );
        }
        if outage.is_some_and(|wait| wait.ongoing) {
            notes.push("The outage still went on at `duration`, and counts only until then.".to_owned());
        }
        if !case.never_struck.is_empty() {
            notes.push("A fault never struck; `replay` names it.".to_owned());
        }

        Ok(Run {
            seed,
            latency,
            outage,
            elections: case.availability.elections,
            peer_bytes,
            missed_faults: case.never_struck.len(),
            unmet: case.unmet,
            notes,
        })
    }
}

/// A point's runs, one for each seed.
pub(super) struct Sample<'a> {
    point: &'a Point,
    settings: Row,
    runs: &'a [Run],
    latency: Latency,
}

/// Groups the runs, which are ordered by point.
pub(super) fn samples<'a>(points: &'a [Point], runs: &'a [Run]) -> Vec<Sample<'a>> {
    let groups = points
        .iter()
        .zip(setting_rows(points))
        .zip(runs.chunks(runs.len() / points.len()));
    Vec::from_iter(groups.map(|((point, settings), runs)| Sample {
        point,
        settings,
        runs,
        latency: Latency::pooled(&Vec::from_iter(runs.iter().map(|run| &run.latency))),
    }))
}

/// Each point's settings. One with a unit gets a second column with plain numbers, by which a program can
/// sort and plot.
fn setting_rows(points: &[Point]) -> Vec<Row> {
    let points = Vec::from_iter(points.iter().map(Point::coordinates));
    let mut rows = Vec::from_iter(
        points
            .iter()
            .map(|point| Row::from_iter(point.iter().map(setting))),
    );

    for (axis, coordinate) in points[0].iter().enumerate() {
        let values = Vec::from_iter(points.iter().map(|point| &point[axis]));
        if let Some((numbers, unit)) = quantities(&values)
            && !unit.is_empty()
        {
            for (row, number) in rows.iter_mut().zip(numbers) {
                row.push(cell(&format!("{}_{unit}", coordinate.column), number));
            }
        }
    }
    rows
}

fn latency_cells(latency: &Latency) -> Row {
    let mut row = Row::new();
    for (name, distribution) in [("write", &latency.write), ("certificate", &latency.certificate)] {
        row.extend([
            cell(&format!("{name}s"), distribution.count),
            cell(&format!("{name}_median_ms"), or_empty(distribution.median_ms)),
            cell(&format!("{name}_p95_ms"), or_empty(distribution.p95_ms)),
        ]);
    }
    row
}

/// Reads a figure of which a run has at most one value.
type Figure = fn(&Run) -> Option<f64>;

const OUTAGE_MS: Figure = |run| Some(run.outage?.ms as f64);
const ELECTIONS: Figure = |run| Some(run.elections as f64);
const BYTES: Figure = |run| Some(run.peer_bytes as f64);
const KILOBYTES: Figure = |run| Some(run.peer_bytes as f64 / 1e3);

impl Sample<'_> {
    /// The rows of sweep.csv.
    pub(super) fn rows(&self) -> Vec<Row> {
        let row = |run: &Run| {
            let mut row = self.settings.clone();
            row.extend([
                cell("seed", run.seed),
                cell("unmet", run.unmet.len()),
                cell("never_struck", run.missed_faults),
            ]);
            row.extend(latency_cells(&run.latency));
            row.extend([
                cell("outage_ms", or_empty(run.outage.map(|wait| wait.ms))),
                cell(
                    "outage_ongoing",
                    or_empty(run.outage.map(|wait| u8::from(wait.ongoing))),
                ),
                cell("elections", run.elections),
                cell("peer_bytes", run.peer_bytes),
            ]);
            row
        };
        self.runs.iter().map(row).collect()
    }

    /// The row of summary.csv.
    pub(super) fn summary(&self) -> Row {
        let mut row = self.settings.clone();
        row.extend([cell("runs", self.runs.len()), cell("passed", self.passed())]);
        row.extend(latency_cells(&self.latency));
        row.extend([
            cell("outage_min_ms", self.spread_cell(OUTAGE_MS, |ms| ms.low, 1)),
            cell("outage_mean_ms", self.mean_cell(OUTAGE_MS, 1)),
            cell("outage_max_ms", self.spread_cell(OUTAGE_MS, |ms| ms.high, 1)),
            cell("elections_mean", self.mean_cell(ELECTIONS, 2)),
            cell("peer_bytes_mean", self.mean_cell(BYTES, 0)),
        ]);
        row
    }

    fn passed(&self) -> usize {
        self.runs.iter().filter(|run| run.unmet.is_empty()).count()
    }

    /// A figure's minimum, mean and maximum over the seeds.
    fn spread(&self, figure: Figure) -> Option<Spread> {
        let values = || self.runs.iter().filter_map(figure);
        Some(Spread {
            low: values().reduce(f64::min)?,
            mean: Estimate::of(values())?.mean,
            high: values().reduce(f64::max)?,
        })
    }

    /// Formats a part of a figure's spread.
    fn spread_cell(&self, figure: Figure, part: fn(Spread) -> f64, places: u32) -> String {
        or_empty(self.spread(figure).map(|spread| fixed(part(spread), places)))
    }

    fn mean_cell(&self, figure: Figure, places: u32) -> String {
        self.spread_cell(figure, |spread| spread.mean, places)
    }
}

fn has_outage(samples: &[Sample]) -> bool {
    samples.iter().any(|sample| sample.spread(OUTAGE_MS).is_some())
}

/// The terminal's table, with a row for each point.
pub(super) fn columns(samples: &[Sample]) -> Vec<Column> {
    let mut columns = setting_columns(samples.iter().map(|sample| sample.point));
    let mut add = |group: &str, name: &'static str, cell: &dyn Fn(&Sample) -> String| {
        columns.push(Column::new(group, name, samples.iter().map(cell)));
    };

    add("", "passed", &|sample| {
        format!("{} of {}", sample.passed(), sample.runs.len())
    });
    add("write, ms", "median", &|sample| {
        or_empty(sample.latency.write.median_ms)
    });
    add("write, ms", "95 %", &|sample| {
        or_empty(sample.latency.write.p95_ms)
    });
    add("certificate, ms", "median", &|sample| {
        or_empty(sample.latency.certificate.median_ms)
    });
    add("certificate, ms", "95 %", &|sample| {
        or_empty(sample.latency.certificate.p95_ms)
    });
    if has_outage(samples) {
        add("outage, ms", "min", &|sample| {
            sample.spread_cell(OUTAGE_MS, |ms| ms.low, 0)
        });
        add("outage, ms", "mean", &|sample| sample.mean_cell(OUTAGE_MS, 0));
        add("outage, ms", "max", &|sample| {
            sample.spread_cell(OUTAGE_MS, |ms| ms.high, 0)
        });
    }
    add("mean", "elections", &|sample| sample.mean_cell(ELECTIONS, 1));
    add("mean", "traffic, kB", &|sample| sample.mean_cell(KILOBYTES, 0));
    columns
}

pub(super) fn draw(samples: &[Sample]) -> String {
    let layout = Layout::of(samples.iter().map(|sample| sample.point));
    let percentile = |title: &str, ms: fn(&Latency) -> Option<u64>| {
        let values = samples
            .iter()
            .map(|sample| Some(Spread::exact(ms(&sample.latency)? as f64)));
        layout.chart(format!("{title}, ms"), &Vec::from_iter(values))
    };
    let spread = |title: &str, figure: Figure| {
        let values = samples.iter().map(|sample| sample.spread(figure));
        layout.chart(format!("{title} (mean and range)"), &Vec::from_iter(values))
    };

    let mut charts = vec![
        percentile("Write, median", |latency| latency.write.median_ms),
        percentile("Write, 95th percentile", |latency| latency.write.p95_ms),
        percentile("Certificate, median", |latency| latency.certificate.median_ms),
        percentile("Certificate, 95th percentile", |latency| {
            latency.certificate.p95_ms
        }),
    ];
    if has_outage(samples) {
        charts.push(spread("Outage, ms", OUTAGE_MS));
    }
    charts.push(spread("Elections", ELECTIONS));
    charts.push(spread("Traffic between nodes, kB", KILOBYTES));
    figure::draw_rows(&charts, 1.0, CHARTS_PER_ROW)
}
