//! The results of a trade's sweep as CSV rows, a table for the terminal, and charts.

use std::io;

use super::charts::Layout;
use super::grid::{Point, quantities};
use super::results::{fixed, setting, setting_columns};
use super::statistics::Estimate;
use crate::community::figure::{self, Spread};
use crate::community::tables::{Column, Row, cell, exact, or_empty};
use crate::outcome::PEER_BYTES;
use crate::outcome::trade::bills::Delivered;
use crate::report::availability::Wait;
use crate::report::latency::{Distribution, Latency, NEVER};
use crate::search::child::CaseOutcome;

const CHARTS_PER_ROW: usize = 4;

/// The part of a run's report that a sweep keeps.
pub(super) struct Run {
    seed: u64,
    latency: Latency,
    /// `None` without test writes.
    outage: Option<Wait>,
    final_seal: Option<Wait>,
    /// `None` if no leader was lost.
    new_leader: Option<Wait>,
    /// `None` without bills.
    corrected: Option<Delivered>,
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
            final_seal: case.availability.longest_final_seal_wait,
            new_leader: case.availability.longest_new_leader_wait,
            corrected: case.trade.and_then(|trade| trade.corrected()),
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

fn unended_cells(latency: &Latency) -> Row {
    vec![
        cell("writes_unended", latency.write.unended),
        cell("certificates_unended", latency.certificate.unended),
    ]
}

/// Reads a figure of which a run has at most one value.
type Figure = fn(&Run) -> Option<f64>;

const OUTAGE_MS: Figure = |run| Some(run.outage?.ms as f64);
const CORRECTED_WH: Figure = |run| Some(run.corrected?.wh as f64);
const CORRECTED_MONEY: Figure = |run| Some(run.corrected?.amount as f64 / 1e6);
const ELECTIONS: Figure = |run| Some(run.elections as f64);
const BYTES: Figure = |run| Some(run.peer_bytes as f64);
const KILOBYTES: Figure = |run| Some(run.peer_bytes as f64 / 1e3);

/// A run's longest wait of one kind.
#[derive(Clone, Copy)]
struct Longest {
    /// How the names of its columns begin.
    column: &'static str,
    title: &'static str,
    of: fn(&Run) -> Option<Wait>,
}

const LONGEST_WAITS: [Longest; 2] = [
    Longest {
        column: "final_seal",
        title: "Final seal",
        of: |run| run.final_seal,
    },
    Longest {
        column: "new_leader",
        title: "New leader",
        of: |run| run.new_leader,
    },
];

fn spread_of(values: &[f64]) -> Option<Spread> {
    Some(Spread {
        low: values.iter().copied().reduce(f64::min)?,
        mean: Estimate::of(values.iter().copied())?.mean,
        high: values.iter().copied().reduce(f64::max)?,
    })
}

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

            // Columns keep their positions between releases, so the newer ones come last.
            row.extend(unended_cells(&run.latency));
            for Longest { column, of, .. } in LONGEST_WAITS {
                let ms = of(run).map(|wait| wait.ms);
                let ongoing = of(run).map(|wait| u8::from(wait.ongoing));
                row.push(cell(&format!("{column}_ms"), or_empty(ms)));
                row.push(cell(&format!("{column}_ongoing"), or_empty(ongoing)));
            }
            row.extend([
                cell("corrected_wh", or_empty(run.corrected.map(|sum| sum.wh))),
                cell("corrected", or_empty(run.corrected.map(|sum| exact(sum.amount)))),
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

        row.extend(unended_cells(&self.latency));
        for longest in LONGEST_WAITS {
            let column = longest.column;
            let spread = self.wait_spread(longest);
            let part = |part: fn(Spread) -> f64| or_empty(spread.map(|ms| fixed(part(ms), 1)));
            row.extend([
                cell(&format!("{column}_min_ms"), part(|ms| ms.low)),
                cell(&format!("{column}_mean_ms"), part(|ms| ms.mean)),
                cell(&format!("{column}_max_ms"), part(|ms| ms.high)),
                cell(&format!("{column}_unended"), self.unended(longest)),
            ]);
        }
        row.extend([
            cell("corrected_wh_mean", self.mean_cell(CORRECTED_WH, 1)),
            cell("corrected_mean", self.mean_cell(CORRECTED_MONEY, 6)),
        ]);
        row
    }

    fn waits(&self, longest: Longest) -> impl Iterator<Item = Wait> {
        self.runs.iter().filter_map(longest.of)
    }

    /// The number of runs in which a wait never ended.
    fn unended(&self, longest: Longest) -> usize {
        self.waits(longest).filter(|wait| wait.ongoing).count()
    }

    /// Returns `None` if a wait never ended, because the others alone would look too good.
    fn wait_spread(&self, longest: Longest) -> Option<Spread> {
        if self.unended(longest) > 0 {
            return None;
        }
        spread_of(&Vec::from_iter(self.waits(longest).map(|wait| wait.ms as f64)))
    }

    fn passed(&self) -> usize {
        self.runs.iter().filter(|run| run.unmet.is_empty()).count()
    }

    /// A figure's minimum, mean and maximum over the seeds.
    fn spread(&self, figure: Figure) -> Option<Spread> {
        spread_of(&Vec::from_iter(self.runs.iter().filter_map(figure)))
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

fn has_corrections(samples: &[Sample]) -> bool {
    let mut sums = samples
        .iter()
        .flat_map(|sample| sample.runs)
        .filter_map(|run| run.corrected);
    sums.any(|sum| sum != Delivered::default())
}

/// The kinds of wait that some run had.
fn measured_waits(samples: &[Sample]) -> Vec<Longest> {
    let mut kinds = LONGEST_WAITS.to_vec();
    kinds.retain(|longest| {
        samples
            .iter()
            .any(|sample| sample.waits(*longest).next().is_some())
    });
    kinds
}

fn percentile_text(distribution: &Distribution, percentile_ms: Option<u64>) -> String {
    if percentile_ms.is_none() && distribution.unended > 0 {
        return NEVER.to_owned();
    }
    or_empty(percentile_ms)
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
        percentile_text(&sample.latency.write, sample.latency.write.median_ms)
    });
    add("write, ms", "95 %", &|sample| {
        percentile_text(&sample.latency.write, sample.latency.write.p95_ms)
    });
    add("certificate, ms", "median", &|sample| {
        percentile_text(&sample.latency.certificate, sample.latency.certificate.median_ms)
    });
    add("certificate, ms", "95 %", &|sample| {
        percentile_text(&sample.latency.certificate, sample.latency.certificate.p95_ms)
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
    for longest in measured_waits(samples) {
        let heading = format!("{}, ms", longest.title.to_lowercase());
        add(&heading, "max", &|sample| match sample.unended(longest) {
            0 => or_empty(sample.wait_spread(longest).map(|ms| fixed(ms.high, 0))),
            _ => NEVER.to_owned(),
        });
    }
    if has_corrections(samples) {
        add("corrected", "Wh", &|sample| sample.mean_cell(CORRECTED_WH, 0));
        add("corrected", "money", &|sample| {
            sample.mean_cell(CORRECTED_MONEY, 2)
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
    for longest in measured_waits(samples) {
        let values = Vec::from_iter(samples.iter().map(|sample| sample.wait_spread(longest)));
        charts.push(layout.chart(format!("{}, ms (mean and range)", longest.title), &values));
    }
    if has_corrections(samples) {
        charts.push(spread("Corrected energy, Wh", CORRECTED_WH));
        charts.push(spread("Corrected money", CORRECTED_MONEY));
    }
    charts.push(spread("Elections", ELECTIONS));
    charts.push(spread("Traffic between nodes, kB", KILOBYTES));
    figure::draw_rows(&charts, 1.0, CHARTS_PER_ROW)
}
