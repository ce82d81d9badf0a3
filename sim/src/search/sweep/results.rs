//! A sweep's results as CSV files and as a table for the terminal.

use std::collections::BTreeMap;
use std::io;

use serde::Deserialize;

use super::grid::{Axis, Coordinate, Point, Repetition};
use super::statistics::Estimate;
use crate::community::costs::{FIGURES, MemberCosts, QuarterCosts};
use crate::community::market::comparison::Totals;
use crate::community::tables::{self, Column, Row, cell, cells, exact};

/// The part of a run's costs that a sweep keeps.
#[derive(Deserialize)]
pub(super) struct Costs {
    pub(super) currency: String,
    pub(super) time_zone: Option<String>,
    has_auction: bool,
    pub(super) depends_on_quarter_hour: bool,
    traded_wh: [i64; 3],
    pub(super) market: Option<Totals>,
    members: Vec<MemberCosts>,
    quarters: Vec<QuarterCosts>,
}

/// The terminal's columns of unserved energy, which are shown beside those of the welfare, and their figures.
pub(super) const UNSERVED: [(&str, &str); 3] = [
    ("fault-free", "fault_free_unserved_wh"),
    ("beyond no market", "fault_free_extra_unserved_wh"),
    ("added by faults", "added_unserved_wh"),
];

impl Costs {
    pub(super) fn has_unserved_column(&self) -> bool {
        self.market.is_some_and(|totals| totals.unserved_wh.is_some())
    }
}

pub(super) struct Run {
    pub(super) repetition: Repetition,
    pub(super) counts: BTreeMap<String, u64>,
    pub(super) costs: Costs,
}

impl Run {
    /// Returns the cell with its day, if the sweep sets that.
    fn day(&self) -> Option<(String, String)> {
        self.repetition.day.map(|day| cell("day", day))
    }
}

/// A quantity of the community, or of a member.
pub(super) struct Figure {
    /// Empty for the community.
    pub(super) member: String,
    pub(super) name: String,
    /// By run.
    pub(super) values: Vec<Option<f64>>,
}

/// A point's runs, by day and seed.
pub(super) struct Sample<'a> {
    pub(super) point: &'a Point,
    pub(super) runs: &'a [Run],
    /// Whether differences from the fault-free runs can be attributed to the faults. Otherwise their cells
    /// are empty.
    pub(super) is_repeatable: bool,
}

pub(super) fn setting(coordinate: &Coordinate) -> (String, String) {
    match coordinate.value.parse::<f64>() {
        Ok(_) => cell(&coordinate.column, &coordinate.value),
        Err(_) => cell(&coordinate.column, study::spreadsheet_text(&coordinate.value)),
    }
}

/// Returns the numbers in a column, and `None` for each empty cell.
fn numbers(rows: &[Row], column: &str) -> Vec<Option<f64>> {
    let number = |row: &Row| row.iter().find(|(name, _)| name == column)?.1.parse().ok();
    rows.iter().map(number).collect()
}

impl Sample<'_> {
    pub(super) fn has_auction(&self) -> bool {
        self.runs[0].costs.has_auction
    }

    /// Returns the runs of each day.
    pub(super) fn days(&self) -> impl Iterator<Item = &[Run]> {
        self.runs.chunk_by(|a, b| a.repetition.day == b.repetition.day)
    }

    pub(super) fn settings(&self) -> Row {
        self.point.coordinates().iter().map(setting).collect()
    }

    /// Returns a cell with a difference from the fault-free run.
    fn effect(&self, name: &str, value: impl ToString) -> (String, String) {
        if self.is_repeatable {
            cell(name, value)
        } else {
            cell(name, "")
        }
    }

    /// Returns a run's row of sweep.csv. Columns keep their positions between releases, so the newer ones
    /// come last.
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
            cell("seed", run.repetition.seed),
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
        if let Some(market) = &run.costs.market {
            for (name, part) in [
                ("saved", market.saved),
                ("kept", market.kept),
                ("stored_value", market.stored_value),
            ] {
                row.extend(cells(name, part.map(|amount| exact(*amount))));
            }
            row.extend(cells("unspent_wh", market.unspent_wh));
            if let Some(unserved) = market.unserved_wh {
                row.extend(cells("unserved_wh", unserved));
                row.extend(cells("extra_unserved_wh", market.extra_unserved_wh));
                row.push(self.effect("added_unserved_wh", unserved.with_faults - unserved.fault_free));
            }
        }
        row.extend(run.day());

        let net = |loss: fn(&MemberCosts) -> i64| exact(run.costs.members.iter().map(loss).sum());
        row.extend(tables::traded_cells(run.costs.traded_wh));
        row.extend([
            self.effect("first_seal_net_loss", net(MemberCosts::first_seal_loss)),
            self.effect("net_loss", net(MemberCosts::loss)),
            cell(
                "depends_on_quarter_hour",
                u8::from(run.costs.depends_on_quarter_hour),
            ),
        ]);
        row
    }

    fn rows(&self) -> Vec<Row> {
        self.runs.iter().map(|run| self.row(run)).collect()
    }

    fn member_row(&self, run: &Run, member: &MemberCosts) -> Row {
        let mut row = self.settings();
        row.push(cell("seed", run.repetition.seed));
        row.extend(tables::member_row(member));
        row.push(self.effect("loss", exact(member.loss())));
        row.extend(run.day());
        row
    }

    fn quarter_row(&self, run: &Run, quarter: &QuarterCosts) -> Row {
        let mut row = self.settings();
        row.push(cell("seed", run.repetition.seed));
        row.extend(tables::quarter_row(quarter));
        row.extend(run.day());
        row
    }

    /// Returns a column of sweep.csv.
    pub(super) fn column(&self, name: &str) -> Vec<Option<f64>> {
        numbers(&self.rows(), name)
    }

    /// Estimates the mean of a column of sweep.csv.
    pub(super) fn estimate(&self, column: &str) -> Option<Estimate> {
        self.estimate_of(&self.column(column))
    }

    /// Estimates the mean of a value for each run. Runs on the same day share their meter values and so
    /// aren't independent, which is why each of several days counts once.
    pub(super) fn estimate_of(&self, values: &[Option<f64>]) -> Option<Estimate> {
        let of = |values: &[Option<f64>]| Estimate::of(values.iter().flatten().copied());
        match self.days().count() {
            1 => of(values),
            days => Estimate::of(
                values
                    .chunks(values.len() / days)
                    .filter_map(|day| Some(of(day)?.mean)),
            ),
        }
    }

    /// Returns each figure of the community, and each member's bills.
    pub(super) fn figures(&self) -> Vec<Figure> {
        let figure = |member: &str, rows: &[Row], name: &str| Figure {
            member: member.to_owned(),
            name: name.to_owned(),
            values: numbers(rows, name),
        };
        let settings = self.settings();
        let rows = self.rows();
        let mut figures = Vec::new();
        for (column, _) in &rows[0] {
            if column != "seed" && column != "day" && settings.iter().all(|(name, _)| name != column) {
                figures.push(figure("", &rows, column));
            }
        }
        for (n, member) in self.runs[0].costs.members.iter().enumerate() {
            let rows = Vec::from_iter(
                self.runs
                    .iter()
                    .map(|run| self.member_row(run, &run.costs.members[n])),
            );
            let names = ["fault_free_bill", "final_bill", "correction", "loss"];
            figures.extend(names.map(|name| figure(&member.name, &rows, name)));
        }
        figures
    }

    /// Adds a figure's mean and confidence interval to the cells that identify it. Returns `None` if no run
    /// has a value.
    pub(super) fn summarize(&self, mut row: Row, figure: &Figure) -> Option<Row> {
        let Estimate { count, mean, margin } = self.estimate_of(&figure.values)?;
        let bound = |sign: f64| {
            margin
                .map(|margin| fixed(mean + sign * margin, 6))
                .unwrap_or_default()
        };
        let (days, seeds) = match self.days().count() {
            1 => (1, count),
            days => (count, self.runs.len() / days),
        };
        row.extend([
            cell("member", study::spreadsheet_text(&figure.member)),
            cell("figure", &figure.name),
            cell("seeds", seeds),
            cell("mean", fixed(mean, 6)),
            cell("ci95_low", bound(-1.0)),
            cell("ci95_high", bound(1.0)),
        ]);
        row.extend(self.runs[0].repetition.day.map(|_| cell("days", days)));
        Some(row)
    }

    fn summary(&self) -> Vec<Row> {
        let settings = self.settings();
        let figures = self.figures();
        figures
            .iter()
            .filter_map(|figure| self.summarize(settings.clone(), figure))
            .collect()
    }
}

/// Formats a number that has no sign if it rounds to zero.
pub(super) fn fixed(value: f64, places: u32) -> String {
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

pub(super) fn quarters_csv(samples: &[Sample]) -> io::Result<Vec<u8>> {
    tables::csv(samples.iter().flat_map(|sample| {
        sample.runs.iter().flat_map(move |run| {
            let quarters = run.costs.quarters.iter();
            quarters.map(move |quarter| sample.quarter_row(run, quarter))
        })
    }))
}

pub(super) fn summary_csv(samples: &[Sample]) -> io::Result<Vec<u8>> {
    tables::csv(samples.iter().flat_map(Sample::summary))
}

/// Returns the terminal's columns with the settings of these points.
pub(super) fn setting_columns(points: &[&Point]) -> Vec<Column> {
    let column = |(n, coordinate): (usize, &Coordinate)| {
        let cells = points
            .iter()
            .map(|point| point.coordinates().swap_remove(n).argument);
        (String::new(), coordinate.axis.option(), cells.collect())
    };
    points[0].coordinates().iter().enumerate().map(column).collect()
}

/// Returns a column of amounts with their confidence intervals, for the terminal.
pub(super) fn money_column(
    group: &str,
    name: &'static str,
    currency: &str,
    estimates: impl Iterator<Item = Option<Estimate>>,
) -> Column {
    let cells = interval_cells(estimates, 1.0, billing::currency::decimals(currency));
    (format!("{group}, {currency}"), name, cells)
}

/// Formats means with their confidence intervals, in multiples of `unit`.
fn interval_cells(estimates: impl Iterator<Item = Option<Estimate>>, unit: f64, places: u32) -> Vec<String> {
    let amount = |value: f64| fixed(value / unit, places);
    let cells = estimates.map(|estimate| match estimate {
        None => "unknown".to_owned(),
        Some(Estimate {
            mean, margin: None, ..
        }) => amount(mean),
        Some(Estimate {
            mean,
            margin: Some(margin),
            ..
        }) => format!("{} ± {}", amount(mean), amount(margin)),
    });
    cells.collect()
}

/// Returns the terminal's columns of the traded energy and the net loss. `estimates` gives a figure's
/// estimate for each row.
pub(super) fn trade_columns(
    currency: &str,
    has_auction: bool,
    estimates: impl Fn(&str) -> Vec<Option<Estimate>>,
) -> Vec<Column> {
    let traded = |name: &'static str, figure: &str| {
        let cells = interval_cells(estimates(figure).into_iter(), 1e3, 2);
        ("traded, kWh".to_owned(), name, cells)
    };
    let net_loss = |name: &'static str, figure: &str| {
        money_column("net loss", name, currency, estimates(figure).into_iter())
    };

    let mut columns = vec![
        traded("first seal", "first_seal_traded_wh"),
        traded("final", "final_traded_wh"),
        net_loss("first seal", "first_seal_net_loss"),
    ];
    // Without an auction, the corrections undo every loss.
    if has_auction {
        columns.push(net_loss("final", "net_loss"));
    }
    columns
}

/// Returns the terminal's table, with a row for each point. To keep it narrow, only money and trade have
/// confidence intervals.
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
        let estimates = samples.iter().map(|sample| sample.estimate(figure));
        money_column(group, name, &costs.currency, estimates)
    };
    let mut columns = setting_columns(&Vec::from_iter(samples.iter().map(|sample| sample.point)));
    let has_auction = samples.iter().any(Sample::has_auction);
    let wait = "certificate, min";
    columns.push(mean("late", "values", "late_values", 1.0, 1));
    columns.extend(has_auction.then(|| mean("missed", "bids", "missed_bids", 1.0, 1)));
    columns.push(money("bills", "corrected", "corrected"));
    columns.extend(has_auction.then(|| money("bills", "changed for good", "changed_for_good")));
    columns.extend(trade_columns(&costs.currency, has_auction, |figure| {
        samples.iter().map(|sample| sample.estimate(figure)).collect()
    }));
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
    if costs.has_unserved_column() {
        columns.extend(UNSERVED.map(|(name, figure)| mean("unserved, kWh", name, figure, 1e3, 2)));
    }
    columns
}
