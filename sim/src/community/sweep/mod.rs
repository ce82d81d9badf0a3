//! Runs a community's scenario for every combination of seeds, numbers of nodes, grace periods and gates, one child process each.

use std::ffi::OsString;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use server::outln;

use super::clock::{grace, read_grace};
use super::command::{prepare, sibling_folder, write};
use super::costs::FIGURES;
use super::figure::{self, Chart, Line};
use super::market::comparison::Totals;
use super::read::{Overrides, is_scenario, load_each};
use super::tables::{self, Column, cell, cells, exact};
use crate::support::{child, program};
use crate::tools::explore::read_range;

const MAX_RUNS: u64 = 10_000;

/// Arguments of `sim sweep`.
#[derive(Args, Clone, Debug)]
pub struct SweepArgs {
    /// A scenario with a community.
    pub file: PathBuf,
    /// The seed range: `0..5` is 0 to 4. By default the file's seed.
    #[arg(long, value_parser = read_range)]
    pub seeds: Option<Range<u64>>,
    /// The numbers of nodes, as in `3,5`. By default the file's.
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Vec<u64>,
    /// The grace periods, as in `15m,1h`. By default the file's.
    #[arg(long, value_delimiter = ',', value_parser = read_grace)]
    pub grace: Vec<u64>,
    /// Number of parallel runs; by default one per core.
    #[arg(long, default_value_t = child::cores(), value_parser = clap::value_parser!(u64).range(1..=256))]
    pub jobs: u64,
    /// Timeout of one run, in real seconds.
    #[arg(long, default_value_t = 3_600)]
    pub limit_s: u64,
    /// The folder for sweep.csv and sweep.svg; by default `NAME-sweep` next to the file.
    #[arg(long)]
    pub out: Option<PathBuf>,
}

#[derive(Clone, Copy)]
struct Run {
    nodes: u64,
    grace: u64,
    /// In minutes, with the cluster's market.
    gate: Option<u64>,
    seed: u64,
    /// See [`FIGURES`].
    figures: [u64; 6],
    market: Totals,
}

impl Run {
    fn options(&self) -> String {
        let gate = self
            .gate
            .map(|gate| format!(" --gate {gate}m"))
            .unwrap_or_default();
        format!(
            "--seed {} --nodes {} --grace {}{gate}",
            self.seed,
            self.nodes,
            grace(self.grace)
        )
    }
}

fn sorted(values: &[u64], default: u64) -> Vec<u64> {
    let mut values = if values.is_empty() {
        vec![default]
    } else {
        values.to_vec()
    };
    values.sort_unstable();
    values.dedup();
    values
}

/// Runs a sweep, and returns whether all checks passed in every run. The scenario's expectations are ignored.
pub fn run(args: &SweepArgs) -> io::Result<bool> {
    run_with_gates(args, &[])
}

/// Like [`run`]; `gates`, in minutes, replace the file's.
pub(crate) fn run_with_gates(args: &SweepArgs, gates: &[u64]) -> io::Result<bool> {
    if !is_scenario(&args.file) && crate::case::load(&args.file).is_ok() {
        let what =
            "has no [community] whose costs to compare; `explore FILE --seeds 0..50` runs it with many seeds";
        return Err(io::Error::other(format!("{} {what}", args.file.display())));
    }
    // The file must be valid for every number of nodes and every gate before the first run.
    let mut settings = Vec::new();
    for nodes in sorted(&args.nodes, 0) {
        let overrides = Overrides {
            nodes: Some(nodes).filter(|_| !args.nodes.is_empty()),
            ..Overrides::default()
        };
        for gate in sorted(gates, 0) {
            settings.push((overrides, Some(gate).filter(|_| !gates.is_empty())));
        }
    }
    let scenarios = load_each(&args.file, &settings).map_err(io::Error::other)?;
    let first = &scenarios[0];
    // The last has the earliest gate, and so all warnings of the others.
    scenarios[scenarios.len() - 1].print_warnings();
    let seeds = args
        .seeds
        .clone()
        .unwrap_or(first.case.seed..first.case.seed.saturating_add(1));
    let graces = sorted(&args.grace, first.grace_epochs);
    let count = (seeds.end - seeds.start).saturating_mul((scenarios.len() * graces.len()) as u64);
    if !(1..=MAX_RUNS).contains(&count) {
        let what = format!("this sweep has {count} runs; expected 1 to {MAX_RUNS}: change --seeds");
        return Err(io::Error::other(what));
    }
    let folder = args
        .out
        .clone()
        .unwrap_or_else(|| sibling_folder(&args.file, "sweep"));
    prepare(&folder, &["sweep.csv", "sweep.svg"])?;
    first.case.programs().for_each(crate::program::announce);
    let mut runs = Vec::new();
    for (scenario, &grace) in scenarios
        .iter()
        .flat_map(|s| graces.iter().map(move |grace| (s, grace)))
    {
        runs.extend(seeds.clone().map(|seed| Run {
            nodes: scenario.case.nodes,
            grace,
            gate: scenario.market.as_ref().map(|market| market.gate_minutes),
            seed,
            figures: [0; 6],
            market: Totals::default(),
        }));
    }
    runs.sort_by_key(|run| (run.nodes, run.grace));
    let (executable, jobs) = (std::env::current_exe()?, usize::try_from(args.jobs).unwrap_or(1));
    let outcomes = child::each(runs.iter().enumerate(), jobs, |(n, run)| {
        eprintln!("run {} of {count}: {}", n + 1, run.options());
        let mut arguments = vec![OsString::from("replay"), std::path::absolute(&args.file)?.into()];
        arguments.extend(run.options().split(' ').map(OsString::from));
        child::run_case(&executable, &arguments, Duration::from_secs(args.limit_s))
    })?;
    let mut ok = true;
    for (run, child::CaseOutcome { outcome, costs, .. }) in runs.iter_mut().zip(outcomes) {
        if let Some(totals) = costs.and_then(|costs| costs.market) {
            run.market = serde_json::from_value(totals)?;
        }
        run.figures = FIGURES.map(|name| outcome.counts.get(name).copied().unwrap_or(0));
        if let Some(violation) = outcome.violations.first() {
            let file = program::quoted(&args.file.display().to_string());
            outln!("FAILED: {}: {}", violation.checker, violation.what);
            outln!(
                "  replay with `{} replay {file} {}`",
                program::name(),
                run.options()
            );
            ok = false;
        }
    }
    if ok {
        let (currency, has_auction) = (&first.replay.community().currency, first.replay.has_auction());
        let points: Vec<&[Run]> = runs
            .chunk_by(|a, b| (a.nodes, a.grace, a.gate) == (b.nodes, b.grace, b.gate))
            .collect();
        write(&folder.join("sweep.csv"), csv(&runs)?)?;
        let figure = match runs.iter().any(|run| run.gate != runs[0].gate) {
            true => draw_by_gate(&points, currency),
            false => draw(&points, currency, has_auction),
        };
        write(&folder.join("sweep.svg"), figure)?;
        outln!("{}", tables::text(&columns(&points, currency, has_auction)));
        outln!(
            "All checks passed in {count} runs. {} has the table and the figure.",
            folder.display()
        );
    }
    Ok(ok)
}

/// Returns the minimum, mean and maximum of a figure over the seeds, divided by `unit`.
fn spread(runs: &[Run], figure: usize, unit: f64) -> [f64; 3] {
    spread_of(runs, |run| run.figures[figure] as f64 / unit)
}

fn spread_of(runs: &[Run], value: impl Fn(&Run) -> f64) -> [f64; 3] {
    let values = || runs.iter().map(&value);
    let mean = values().sum::<f64>() / runs.len() as f64;
    [
        values().fold(f64::MAX, f64::min),
        mean,
        values().fold(f64::MIN, f64::max),
    ]
}

/// Returns a row per number of nodes, grace period and gate, with the means over the seeds.
fn columns(points: &[&[Run]], currency: &str, has_auction: bool) -> Vec<Column> {
    let column = |group: &str, name, cell: &dyn Fn(&[Run]) -> String| {
        (
            group.to_owned(),
            name,
            points.iter().map(|runs| cell(runs)).collect(),
        )
    };
    let mean = |figure, unit, places: usize| {
        move |runs: &[Run]| format!("{:.places$}", spread(runs, figure, unit)[1])
    };
    let decimals = billing::currency::decimals(currency) as usize;
    let (bills, wait) = (format!("bills, {currency}"), "certificate, min");
    let mut columns = vec![
        column("", "nodes", &|runs| runs[0].nodes.to_string()),
        column("", "grace", &|runs| grace(runs[0].grace)),
        column("late", "values", &mean(0, 1.0, 1)),
    ];
    columns.extend(has_auction.then(|| column("missed", "bids", &mean(1, 1.0, 1))));
    columns.push(column(&bills, "corrected", &mean(2, 1e6, decimals)));
    columns.extend(has_auction.then(|| column(&bills, "changed for good", &mean(3, 1e6, decimals))));
    columns.push(column(wait, "mean", &mean(4, 60.0, 0)));
    columns.push(column(wait, "longest", &|runs| {
        format!("{:.0}", spread(runs, 5, 60.0)[2])
    }));
    if points[0][0].gate.is_some() {
        let mean = |value: fn(&Totals) -> f64, places: usize| {
            move |runs: &[Run]| format!("{:.places$}", spread_of(runs, |run| value(&run.market))[1])
        };
        let welfare = format!("welfare, {currency}");
        columns.insert(2, column("", "gate", &gate));
        columns.extend([
            column("auctions", "missed", &mean(|m| m.missed_auctions as f64, 1)),
            column("auctions", "late", &mean(|m| m.late_auctions as f64, 1)),
            column(
                &welfare,
                "fault-free",
                &mean(|m| m.welfare.fault_free as f64 / 1e6, decimals),
            ),
            column(&welfare, "lost", &mean(lost_welfare, decimals)),
        ]);
    }
    columns
}

fn csv(runs: &[Run]) -> io::Result<Vec<u8>> {
    tables::csv(runs.iter().map(|run| {
        let [late, missed, corrected, changed, mean_s, longest_s] = run.figures;
        let mut row = vec![
            cell("nodes", run.nodes),
            cell("grace_minutes", run.grace * 15),
            cell("seed", run.seed),
            cell("late_values", late),
            cell("missed_bids", missed),
            cell("corrected", exact(corrected.cast_signed())),
            cell("changed_for_good", exact(changed.cast_signed())),
            cell("mean_certificate_s", mean_s),
            cell("longest_certificate_s", longest_s),
        ];
        if let (Some(gate), market) = (run.gate, &run.market) {
            row.push(cell("gate_minutes", gate));
            row.extend(cells("volume_wh", market.volume_wh));
            row.extend(cells(
                "mean_price",
                market
                    .mean_price
                    .map(|price| price.map(exact).unwrap_or_default()),
            ));
            row.extend(cells("imbalance_wh", market.imbalance_wh));
            row.extend(cells("welfare", market.welfare.map(|amount| exact(*amount))));
            row.extend(
                market
                    .counters()
                    .map(|(name, count)| cell(&name.replace(' ', "_"), count)),
            );
            row.push(cell("cleared_after_start", market.cleared_after_start));
        }
        row
    }))
}

fn gate(runs: &[Run]) -> String {
    format!("{}m", runs[0].gate.unwrap_or(0))
}

fn lost_welfare(market: &Totals) -> f64 {
    (market.welfare.fault_free - market.welfare.with_faults) as f64 / 1e6
}

fn draw_by_gate(points: &[&[Run]], currency: &str) -> String {
    let settings = || points.chunk_by(|a, b| (a[0].nodes, a[0].grace) == (b[0].nodes, b[0].grace));
    let x = |runs: &[Run]| runs[0].gate.unwrap_or(0) as f64;
    let chart = |title: String, value: fn(&Totals) -> f64| {
        let point = |runs: &&[Run]| (x(runs), spread_of(runs, |run| value(&run.market)));
        let line = |points: &[&[Run]]| Line {
            name: format!("{} nodes, {}", points[0][0].nodes, grace(points[0][0].grace)),
            points: points.iter().map(point).collect(),
        };
        Chart {
            title,
            x_title: "gate before delivery",
            x_labels: settings()
                .take(1)
                .flatten()
                .map(|runs| (x(runs), gate(runs)))
                .collect(),
            lines: settings().map(line).collect(),
        }
    };
    let charts = [
        chart(format!("Welfare, {currency}"), |m| {
            m.welfare.with_faults as f64 / 1e6
        }),
        chart(format!("Welfare lost to the faults, {currency}"), lost_welfare),
        chart("Late clearings after delivery began".into(), |m| {
            m.cleared_after_start as f64
        }),
    ];
    figure::draw(&charts, 1.0)
}

fn draw(points: &[&[Run]], currency: &str, has_auction: bool) -> String {
    let chart = |title: String, figure, unit| {
        let clusters = || points.chunk_by(|a, b| a[0].nodes == b[0].nodes);
        let line = |points: &[&[Run]]| Line {
            name: format!("{} nodes", points[0][0].nodes),
            points: points
                .iter()
                .map(|runs| (runs[0].grace as f64, spread(runs, figure, unit)))
                .collect(),
        };
        let labels = clusters()
            .take(1)
            .flatten()
            .map(|runs| (runs[0].grace as f64, grace(runs[0].grace)));
        Chart {
            title,
            x_title: "grace period",
            x_labels: labels.collect(),
            lines: clusters().map(line).collect(),
        }
    };
    let mut charts = vec![
        chart(
            format!("Bills corrected after the first seal, {currency}"),
            2,
            1e6,
        ),
        chart("Mean time to a certificate, minutes".into(), 4, 60.0),
    ];
    charts.extend(has_auction.then(|| chart(format!("Bills changed for good, {currency}"), 3, 1e6)));
    figure::draw(&charts, 1.0)
}
