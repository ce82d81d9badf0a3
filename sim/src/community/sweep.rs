//! Runs a community's scenario for every combination of seeds, numbers of nodes and grace periods, one child process each.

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
use super::read::{Overrides, is_scenario, load_each};
use super::tables::{self, Column, cell, decimal};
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
    seed: u64,
    /// See [`FIGURES`].
    figures: [u64; 6],
}

impl Run {
    fn options(&self) -> String {
        format!(
            "--seed {} --nodes {} --grace {}",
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
    if !is_scenario(&args.file) && crate::case::load(&args.file).is_ok() {
        let what =
            "has no [community] whose costs to compare; `explore FILE --seeds 0..50` runs it with many seeds";
        return Err(io::Error::other(format!("{} {what}", args.file.display())));
    }
    // The file must be valid for every number of nodes before the first run.
    let with = |nodes| Overrides {
        nodes: Some(nodes).filter(|_| !args.nodes.is_empty()),
        ..Overrides::default()
    };
    let settings: Vec<Overrides> = sorted(&args.nodes, 0).into_iter().map(with).collect();
    let scenarios = load_each(&args.file, &settings).map_err(io::Error::other)?;
    let first = &scenarios[0];
    first.print_warnings();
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
    let mut runs = Vec::new();
    for (scenario, &grace) in scenarios
        .iter()
        .flat_map(|s| graces.iter().map(move |grace| (s, grace)))
    {
        runs.extend(seeds.clone().map(|seed| Run {
            nodes: scenario.case.nodes,
            grace,
            seed,
            figures: [0; 6],
        }));
    }
    let (executable, jobs) = (std::env::current_exe()?, usize::try_from(args.jobs).unwrap_or(1));
    let outcomes = child::each(runs.iter().enumerate(), jobs, |(n, run)| {
        eprintln!("run {} of {count}: {}", n + 1, run.options());
        let mut arguments = vec![OsString::from("replay"), std::path::absolute(&args.file)?.into()];
        arguments.extend(run.options().split(' ').map(OsString::from));
        child::run(&executable, &arguments, Duration::from_secs(args.limit_s))
    })?;
    let mut ok = true;
    for (run, outcome) in runs.iter_mut().zip(outcomes) {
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
            .chunk_by(|a, b| (a.nodes, a.grace) == (b.nodes, b.grace))
            .collect();
        write(&folder.join("sweep.csv"), csv(&runs)?)?;
        write(&folder.join("sweep.svg"), draw(&points, currency, has_auction))?;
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
    let values = || runs.iter().map(|run| run.figures[figure] as f64 / unit);
    let mean = values().sum::<f64>() / runs.len() as f64;
    [
        values().fold(f64::MAX, f64::min),
        mean,
        values().fold(0.0, f64::max),
    ]
}

/// Returns a row per number of nodes and grace period, with the means over the seeds.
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
    columns
}

fn csv(runs: &[Run]) -> io::Result<Vec<u8>> {
    tables::csv(runs.iter().map(|run| {
        let [late, missed, corrected, changed, mean_s, longest_s] = run.figures;
        vec![
            cell("nodes", run.nodes),
            cell("grace_minutes", run.grace * 15),
            cell("seed", run.seed),
            cell("late_values", late),
            cell("missed_bids", missed),
            cell("corrected", decimal(corrected.cast_signed(), 1_000_000, 6)),
            cell("changed_for_good", decimal(changed.cast_signed(), 1_000_000, 6)),
            cell("mean_certificate_s", mean_s),
            cell("longest_certificate_s", longest_s),
        ]
    }))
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
