//! A sweep's results as CSV files and as a table for the terminal.

use std::collections::BTreeMap;
use std::io;

use serde::Deserialize;

use super::grid::{Axis, Coordinate, Point};
use super::statistics::Estimate;
use crate::community::costs::{FIGURES, MemberCosts};
use crate::community::market::comparison::Totals;
use crate::community::tables::{self, Column, Row, cell, cells, exact};

/// The part of a run's costs that a sweep keeps.
#[derive(Deserialize)]
pub(super) struct Costs {
    pub(super) currency: String,
    has_auction: bool,
    pub(super) market: Option<Totals>,
    members: Vec<MemberCosts>,
}

pub(super) struct Run {
    pub(super) seed: u64,
    pub(super) counts: BTreeMap<String, u64>,
    pub(super) costs: Costs,
}

/// A point's runs, one for each seed.
pub(super) struct Sample<'a> {
    pub(super) point: &'a Point,
    pub(super) runs: &'a [Run],
    /// Whether differences from the fault-free runs can be attributed to the faults. Otherwise their cells are empty.
    pub(super) is_repeatable: bool,
}

fn setting(coordinate: &Coordinate) -> (String, String) {
    match coordinate.value.parse::<f64>() {
        Ok(_) => cell(&coordinate.column, &coordinate.value),
        Err(_) => cell(&coordinate.column, study::spreadsheet_text(&coordinate.value)),
    }
}

/// Estimates the mean of a column, without its empty cells.
fn estimate(rows: &[Row], column: &str) -> Option<Estimate> {
    let cells = rows.iter().flatten().filter(|(name, _)| name == column);
    Estimate::of(cells.filter_map(|(_, value)| value.parse::<f64>().ok()))
}

impl Sample<'_> {
    pub(super) fn has_auction(&self) -> bool {
        self.runs[0].costs.has_auction
    }

    fn settings(&self) -> Row {
        self.point.coordinates().iter().map(setting).collect()
    }

    /// Returns a cell with a difference from the fault-free run.
    fn effect(&self, name: &str, value: impl ToString) -> (String, String) {
        match self.is_repeatable {
            true => cell(name, value),
            false => cell(name, ""),
        }
    }

    /// Returns a run's row of sweep.csv. Columns keep their positions between releases, so the newer settings come last.
    fn row(&self, run: &Run) -> Row {
        let [late, missed, corrected, changed, mean_s, longest_s] =
            FIGURES.map(|name| run.counts.get(name).copied().unwrap_or(0));
        let coordinates = self.point.coordinates();
        let settings = |axes: &[Axis]| -> Row {
            coordinates
                .iter()
                .filter(|coordinate| axes.contains(&coordinate.axis))
                .map(setting)
                .collect()
        };
        let mut row = settings(&[Axis::Nodes, Axis::Grace]);
        row.extend([
            cell("seed", run.seed),
            cell("late_values", late),
            cell("missed_bids", missed),
            cell("corrected", exact(corrected.cast_signed())),
            self.effect("changed_for_good", exact(changed.cast_signed())),
            cell("mean_certificate_s", mean_s),
            cell("longest_certificate_s", longest_s),
        ]);
        if let Some(market) = &run.costs.market {
            let optional = |millionths: &Option<i64>| millionths.map(exact).unwrap_or_default();
            row.extend(settings(&[Axis::Gate]));
            row.extend(cells("volume_wh", market.volume_wh));
            row.extend(cells("mean_price", market.mean_price.map(optional)));
            row.extend(cells("imbalance_wh", market.imbalance_wh));
            row.extend(cells("welfare", market.welfare.map(|amount| exact(*amount))));
            row.extend([
                self.effect("missed_auctions", market.missed_auctions),
                cell("late_auctions", market.late_auctions),
                cell("unanswered_orders", market.unanswered_orders),
                cell("cleared_after_start", market.cleared_after_start),
                self.effect(
                    "lost_welfare",
                    exact(market.welfare.fault_free - market.welfare.with_faults),
                ),
            ]);
            row.extend(cells("efficiency", market.efficiency.map(optional)));
            row.extend(cells(
                "final_stored_wh",
                market.final_stored_wh.map(|wh| wh.unwrap_or(0)),
            ));
            row.extend(cells("clipped_decisions", market.clipped_decisions));
        }
        row.extend(settings(&[Axis::Variant, Axis::Parameter, Axis::FaultLength]));
        row
    }

    fn rows(&self) -> Vec<Row> {
        self.runs.iter().map(|run| self.row(run)).collect()
    }

    fn member_row(&self, run: &Run, member: &MemberCosts) -> Row {
        let mut row = self.settings();
        row.push(cell("seed", run.seed));
        row.extend(tables::member_row(member));
        row.push(self.effect("loss", exact(member.loss())));
        row
    }

    /// Estimates the mean of a column of sweep.csv.
    pub(super) fn estimate(&self, column: &str) -> Option<Estimate> {
        estimate(&self.rows(), column)
    }

    /// Returns a row for each figure of the community, and for each member's bills.
    fn summary(&self) -> Vec<Row> {
        let (settings, mut summary) = (self.settings(), Vec::new());
        let mut add = |member: &str, rows: &[Row], figure: &str| {
            let Some(Estimate { count, mean, margin }) = estimate(rows, figure) else {
                return;
            };
            let bound = |sign: f64| {
                margin
                    .map(|margin| fixed(mean + sign * margin, 6))
                    .unwrap_or_default()
            };
            let mut row = settings.clone();
            row.extend([
                cell("member", study::spreadsheet_text(member)),
                cell("figure", figure),
                cell("seeds", count),
                cell("mean", fixed(mean, 6)),
                cell("ci95_low", bound(-1.0)),
                cell("ci95_high", bound(1.0)),
            ]);
            summary.push(row);
        };
        let rows = self.rows();
        for (column, _) in &rows[0] {
            if column != "seed" && settings.iter().all(|(name, _)| name != column) {
                add("", &rows, column);
            }
        }
        for (n, member) in self.runs[0].costs.members.iter().enumerate() {
            let rows = Vec::from_iter(
                self.runs
                    .iter()
                    .map(|run| self.member_row(run, &run.costs.members[n])),
            );
            for figure in ["fault_free_bill", "final_bill", "correction", "loss"] {
                add(&member.name, &rows, figure);
            }
        }
        summary
    }
}

/// Formats a number that has no sign if it rounds to zero.
fn fixed(value: f64, places: u32) -> String {
    tables::decimal((value * 1e6).round() as i64, 1_000_000, places)
}

pub(super) fn runs_csv(samples: &[Sample]) -> io::Result<Vec<u8>> {
    tables::csv(samples.iter().flat_map(Sample::rows))
}

pub(super) fn members_csv(samples: &[Sample]) -> io::Result<Vec<u8>> {
    tables::csv(samples.iter().flat_map(|sample| {
        sample.runs.iter().flat_map(move |run| {
            run.costs
                .members
                .iter()
                .map(move |member| sample.member_row(run, member))
        })
    }))
}

pub(super) fn summary_csv(samples: &[Sample]) -> io::Result<Vec<u8>> {
    tables::csv(samples.iter().flat_map(Sample::summary))
}

/// Returns the terminal's table, with a row for each point. To keep it narrow, only money has its confidence interval.
pub(super) fn columns(samples: &[Sample]) -> Vec<Column> {
    let column = |group: &str, name: &'static str, cell: &dyn Fn(&Sample) -> Option<String>| -> Column {
        let cells = samples
            .iter()
            .map(|sample| cell(sample).unwrap_or_else(|| "unknown".to_owned()));
        (group.to_owned(), name, cells.collect())
    };
    let mean = |group: &str, name, figure: &str, unit: f64, places| {
        column(group, name, &|sample| {
            Some(fixed(sample.estimate(figure)?.mean / unit, places))
        })
    };
    let costs = &samples[0].runs[0].costs;
    let money = |group: &str, name, figure: &str| {
        let places = billing::currency::decimals(&costs.currency);
        column(&format!("{group}, {}", costs.currency), name, &|sample| {
            let estimate = sample.estimate(figure)?;
            let margin = estimate
                .margin
                .map(|margin| format!(" ± {}", fixed(margin, places)));
            Some(format!(
                "{}{}",
                fixed(estimate.mean, places),
                margin.unwrap_or_default()
            ))
        })
    };
    let mut columns = Vec::new();
    for (n, coordinate) in samples[0].point.coordinates().iter().enumerate() {
        columns.push(column("", coordinate.axis.option(), &|sample| {
            Some(sample.point.coordinates().swap_remove(n).argument)
        }));
    }
    let (has_auction, wait) = (samples.iter().any(Sample::has_auction), "certificate, min");
    columns.push(mean("late", "values", "late_values", 1.0, 1));
    columns.extend(has_auction.then(|| mean("missed", "bids", "missed_bids", 1.0, 1)));
    columns.push(money("bills", "corrected", "corrected"));
    columns.extend(has_auction.then(|| money("bills", "changed for good", "changed_for_good")));
    columns.push(mean(wait, "mean", "mean_certificate_s", 60.0, 0));
    columns.push(column(wait, "longest", &|sample| {
        let members = sample.runs.iter().flat_map(|run| &run.costs.members);
        members
            .map(|member| member.longest_wait_s)
            .max()
            .map(tables::minutes)
    }));
    if costs.market.is_some() {
        columns.extend([
            mean("auctions", "missed", "missed_auctions", 1.0, 1),
            mean("auctions", "late", "late_auctions", 1.0, 1),
            money("welfare", "fault-free", "fault_free_welfare"),
            money("welfare", "lost", "lost_welfare"),
        ]);
    }
    columns
}
