//! A sweep's results as CSV files and as a table for the terminal.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::grid::{Axis, Coordinate, Point, Repetition};
use super::statistics::Estimate;
use crate::community::costs::{FIGURES, FINAL_SEAL_WAIT, MemberCosts, QuarterCosts};
use crate::community::market::comparison::Totals;
use crate::community::tables::{self, Cell, Column, Row, cell, cells, exact, or_empty};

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

impl Costs {
    pub(super) fn has_unserved_column(&self) -> bool {
        self.market.is_some_and(|totals| totals.unserved_wh.is_some())
    }
}

pub(super) struct Run {
    pub(super) repetition: Repetition,
    pub(super) counts: BTreeMap<String, u64>,
    pub(super) costs: Costs,
    /// In virtual time. It is 0 if no leader was lost.
    pub(super) new_leader_ms: u64,
}

impl Run {
    /// Whether it differed from its fault-free run before any fault.
    pub(super) fn diverges(&self) -> bool {
        self.costs
            .market
            .is_some_and(|market| market.divergence.is_some())
    }

    /// Returns the cell with its day, if the sweep sets that.
    fn day(&self) -> Option<Cell> {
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

pub(super) fn setting(coordinate: &Coordinate) -> Cell {
    match coordinate.value.parse::<f64>() {
        Ok(_) => cell(&coordinate.column, &coordinate.value),
        Err(_) => cell(&coordinate.column, study::spreadsheet_text(&coordinate.value)),
    }
}

/// The differences between each quarter-hour's traded energy at its first seal and in the end, added up
/// without their signs.
fn corrected_wh(quarters: &[QuarterCosts]) -> u64 {
    let traded = quarters.iter().map(|quarter| quarter.traded_wh);
    traded
        .map(|[_, first_wh, final_wh]| final_wh.abs_diff(first_wh))
        .sum()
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
    fn effect(&self, name: &str, value: impl ToString) -> Cell {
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
            row.extend(settings(&[Axis::Gate]));
            row.extend(self.market_cells(market));
        }
        row.extend(settings(&[Axis::Variant, Axis::Parameter, Axis::FaultLength]));
        if let Some(market) = &run.costs.market {
            row.extend(self.welfare_cells(market));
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
            cell("final_seal_s", or_empty(run.counts.get(FINAL_SEAL_WAIT))),
            cell("corrected_wh", corrected_wh(&run.costs.quarters)),
            cell("new_leader_ms", run.new_leader_ms),
        ]);
        row
    }

    fn market_cells(&self, market: &Totals) -> Row {
        let optional = |millionths: &Option<i64>| or_empty(millionths.map(exact));
        let lost_welfare = market.welfare.fault_free - market.welfare.with_faults;
        let final_stored_wh = market.final_stored_wh.map(|wh| wh.unwrap_or(0));

        let mut row = Row::new();
        row.extend(cells("volume_wh", market.volume_wh));
        row.extend(cells("mean_price", market.mean_price.map(optional)));
        row.extend(cells("imbalance_wh", market.imbalance_wh));
        row.extend(cells("welfare", market.welfare.map(|amount| exact(*amount))));
        row.extend([
            self.effect("missed_auctions", market.missed_auctions),
            cell("late_auctions", market.late_auctions),
            cell("unanswered_orders", market.unanswered_orders),
            cell("cleared_after_start", market.cleared_after_start),
            self.effect("lost_welfare", exact(lost_welfare)),
        ]);
        row.extend(cells("efficiency", market.efficiency.map(optional)));
        row.extend(cells("final_stored_wh", final_stored_wh));
        row.extend(cells("clipped_decisions", market.clipped_decisions));
        row
    }

    /// Returns the parts of the welfare, and the energies that may distort it.
    fn welfare_cells(&self, market: &Totals) -> Row {
        let amount = |millionths: &i64| exact(*millionths);
        let mut row = Row::new();
        row.extend(cells("saved", market.saved.map(amount)));
        row.extend(cells("kept", market.kept.map(amount)));
        row.extend(cells("stored_value", market.stored_value.map(amount)));
        row.extend(cells("unspent_wh", market.unspent_wh));
        if let Some(unserved) = market.unserved_wh {
            row.extend(cells("unserved_wh", unserved));
            row.extend(cells("extra_unserved_wh", market.extra_unserved_wh));
            row.push(self.effect("added_unserved_wh", unserved.with_faults - unserved.fault_free));
        }
        row
    }

    /// The rows of sweep.csv.
    pub(super) fn rows(&self) -> Vec<Row> {
        self.runs.iter().map(|run| self.row(run)).collect()
    }

    /// The rows of members.csv.
    pub(super) fn member_rows(&self) -> impl Iterator<Item = Row> {
        self.runs.iter().flat_map(move |run| {
            let members = run.costs.members.iter();
            members.map(move |member| self.member_row(run, member))
        })
    }

    /// The rows of quarters.csv.
    pub(super) fn quarter_rows(&self) -> impl Iterator<Item = Row> {
        self.runs.iter().flat_map(move |run| {
            let quarters = run.costs.quarters.iter();
            quarters.map(move |quarter| self.quarter_row(run, quarter))
        })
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
        let days = self.days().count();
        if days == 1 {
            return of(values);
        }

        let by_day = values.chunks(values.len() / days).filter_map(of);
        Estimate::of(by_day.map(|day| day.mean))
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
        let bound = |sign: f64| or_empty(margin.map(|margin| fixed(mean + sign * margin, 6)));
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
        if self.runs[0].repetition.day.is_some() {
            row.push(cell("days", days));
        }
        Some(row)
    }

    /// The rows of summary.csv.
    pub(super) fn summary(&self) -> Vec<Row> {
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

/// Returns the terminal's columns with the settings of these points.
pub(super) fn setting_columns<'a>(points: impl Iterator<Item = &'a Point>) -> Vec<Column> {
    let rows = Vec::from_iter(points.map(Point::coordinates));
    let column = |(n, coordinate): (usize, &Coordinate)| {
        let arguments = rows.iter().map(|row| row[n].argument.clone());
        Column::new("", coordinate.axis.option(), arguments)
    };
    rows[0].iter().enumerate().map(column).collect()
}

/// Builds a table of estimates for the terminal. To keep it narrow, only money and trade have confidence
/// intervals.
pub(super) struct Table<'a> {
    pub(super) columns: Vec<Column>,
    pub(super) costs: &'a Costs,
    /// Gives each row's estimate of a column of sweep.csv.
    pub(super) estimates: &'a dyn Fn(&str) -> Vec<Option<Estimate>>,
}

impl Table<'_> {
    fn add(&mut self, group: &str, name: &'static str, figure: &str, format: impl Fn(Estimate) -> String) {
        let estimates = (self.estimates)(figure).into_iter();
        let cells = estimates.map(|estimate| estimate.map_or("unknown".to_owned(), &format));
        self.columns.push(Column::new(group, name, cells));
    }

    /// Adds a figure's means, in multiples of `unit`.
    fn add_mean(&mut self, group: &str, name: &'static str, figure: &str, unit: f64, places: u32) {
        self.add(group, name, figure, |estimate| {
            fixed(estimate.mean / unit, places)
        });
    }

    fn add_money(&mut self, group: &str, name: &'static str, figure: &str) {
        let group = format!("{group}, {}", self.costs.currency);
        let places = community::currency::decimals(&self.costs.currency);
        self.add(&group, name, figure, |estimate| interval(estimate, 1.0, places));
    }

    pub(super) fn add_bills(&mut self, with_lasting_changes: bool) {
        self.add_money("bills", "corrected", "corrected");
        if with_lasting_changes {
            self.add_money("bills", "changed for good", "changed_for_good");
        }
    }

    pub(super) fn add_welfare(&mut self) {
        self.add_money("welfare", "fault-free", "fault_free_welfare");
        self.add_money("welfare", "lost", "lost_welfare");
    }

    /// Adds the traded energy and the net loss.
    pub(super) fn add_trade(&mut self, has_auction: bool) {
        let kwh = |estimate| interval(estimate, 1e3, 2);
        self.add("traded, kWh", "first seal", "first_seal_traded_wh", kwh);
        self.add("traded, kWh", "final", "final_traded_wh", kwh);

        self.add_money("net loss", "first seal", "first_seal_net_loss");
        // Without an auction, the corrections undo every loss.
        if has_auction {
            self.add_money("net loss", "final", "net_loss");
        }
    }

    /// Adds the unserved energy, if the study has lines.
    pub(super) fn add_unserved(&mut self) {
        if self.costs.has_unserved_column() {
            let group = "unserved, kWh";
            self.add_mean(group, "fault-free", "fault_free_unserved_wh", 1e3, 2);
            self.add_mean(group, "beyond no market", "fault_free_extra_unserved_wh", 1e3, 2);
            self.add_mean(group, "added by faults", "added_unserved_wh", 1e3, 2);
        }
    }
}

/// Formats a mean with its confidence interval, in multiples of `unit`.
fn interval(estimate: Estimate, unit: f64, places: u32) -> String {
    let mean = fixed(estimate.mean / unit, places);
    match estimate.margin {
        Some(margin) => format!("{mean} ± {}", fixed(margin / unit, places)),
        None => mean,
    }
}

/// Returns the terminal's table, with a row for each point.
pub(super) fn columns(samples: &[Sample]) -> Vec<Column> {
    let has_auction = samples.iter().any(Sample::has_auction);
    let mut table = Table {
        columns: setting_columns(samples.iter().map(|sample| sample.point)),
        costs: &samples[0].runs[0].costs,
        estimates: &|figure| samples.iter().map(|sample| sample.estimate(figure)).collect(),
    };

    table.add_mean("late", "values", "late_values", 1.0, 1);
    if has_auction {
        table.add_mean("missed", "bids", "missed_bids", 1.0, 1);
    }
    table.add_bills(has_auction);
    table.add_trade(has_auction);

    let wait = "certificate, min";
    let longest = samples.iter().map(|sample| {
        let members = sample.runs.iter().flat_map(|run| &run.costs.members);
        let longest_s = members.map(|member| member.longest_wait_s).max();
        longest_s.map_or("unknown".to_owned(), tables::minutes)
    });
    table.add_mean(wait, "mean", "mean_certificate_s", 60.0, 0);
    table.columns.push(Column::new(wait, "longest", longest));

    if table.costs.market.is_some() {
        table.add_mean("auctions", "missed", "missed_auctions", 1.0, 1);
        table.add_mean("auctions", "late", "late_auctions", 1.0, 1);
        table.add_welfare();
    }
    table.add_unserved();
    table.columns
}
