//! Sweeps a community's scenario over its settings, days and seeds.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use checkers::wording::counted;

use super::grid::{Axis, Grid, Point, Repetition};
use super::printer::Printer;
use super::results::{self, Run, Sample};
use super::runner::{self, Folder, Runner};
use super::{charts, differences};
use crate::community::read::load_each;
use crate::community::{compression, sentences, tables};
use crate::report::overwrite;
use crate::scenario::ProgramSpec;
use crate::search::child;

/// A change to or from summer time makes a day this many quarter-hours shorter or longer.
const SUMMER_TIME_EPOCHS: u64 = 4;
/// The subfolder that holds the fault-free runs while the sweep lasts.
const CACHE: &str = ".fault-free-runs";

pub(super) fn run(runner: &Runner, grid: &Grid) -> io::Result<bool> {
    let (points, repetitions, inputs) = plan(runner, grid)?;
    let folder = runner.lock_folder(&inputs)?;

    // The runs that an interrupted sweep left behind may be those of other programs.
    let cache = std::path::absolute(folder.path.join(CACHE))?;
    if cache.exists() {
        overwrite::check_removal(&inputs, &cache)?;
        std::fs::remove_dir_all(&cache)?;
    }
    std::fs::create_dir(&cache)?;
    let outcomes = execute(runner, &points, &repetitions, &cache);
    std::fs::remove_dir_all(&cache)?;
    let Some(outcomes) = outcomes?.into_iter().collect::<Option<Vec<Outcome>>>() else {
        folder.replace_results(&[])?;
        return Ok(false);
    };

    let billed = billed_points(runner, &points, &repetitions, outcomes);
    if billed.is_empty() {
        runner
            .printer
            .print("FAILED: no combination has bills, so there are no costs to compare".to_owned());
        folder.replace_results(&[])?;
        return Ok(false);
    }
    report(&points, &billed, &folder, &runner.printer)?;
    Ok(true)
}

/// A run that violated no guarantee.
enum Outcome {
    Billed(Box<Run>),
    /// Too few voters were sound for certificates.
    Unbilled,
}

/// Returns the points whose runs all have bills, and names the others. A mean over only some of a point's
/// runs would be biased.
fn billed_points<'a>(
    runner: &Runner,
    points: &'a [Point],
    repetitions: &[Repetition],
    outcomes: Vec<Outcome>,
) -> Vec<(&'a Point, Vec<Run>)> {
    let mut outcomes = outcomes.into_iter();
    let mut billed = Vec::new();
    for point in points {
        let mut runs = Vec::new();
        let mut unbilled = None;
        for (repetition, outcome) in repetitions.iter().zip(&mut outcomes) {
            match outcome {
                Outcome::Billed(run) => runs.push(*run),
                Outcome::Unbilled => unbilled = unbilled.or(Some(*repetition)),
            }
        }

        match unbilled {
            None => billed.push((point, runs)),
            Some(repetition) => runner.printer.print_caveat(format!(
                "A combination is left out, because too few voters were sound for bills in {} of its {}\n  replay with `{}`",
                repetitions.len() - runs.len(),
                counted(repetitions.len() as u64, "run(s)"),
                runner.replay_command(&point.options(repetition))
            )),
        }
    }
    billed
}

/// Checks the file with every combination of settings, prints its warnings, and returns the points, their
/// repetitions and their input files.
fn plan(runner: &Runner, grid: &Grid) -> io::Result<(Vec<Point>, Vec<Repetition>, Vec<PathBuf>)> {
    let args = runner.args;
    let days = grid.days();
    let mut programs = Vec::<ProgramSpec>::new();
    let mut file_seed = 0;
    let combinations = grid.combinations(&args.nodes, &args.grace);
    let mut on_each_day = Vec::new();
    for day in &days {
        on_each_day.extend(combinations.iter().cloned().map(|(overrides, mut settings)| {
            settings.day = *day;
            (overrides, settings)
        }));
    }
    let mut lengths = BTreeSet::new();
    let mut inputs = BTreeSet::new();
    let points = load_each(&args.file, &on_each_day, |scenario, settings| {
        let epochs = scenario.clock.epochs();
        lengths.insert((epochs.end - epochs.start, settings.day));
        for warning in &scenario.warnings {
            runner.printer.print_warning(warning);
        }
        if programs.is_empty() {
            programs.extend(scenario.case.programs.iter().cloned());
        }
        inputs.extend(scenario.inputs.iter().cloned());
        file_seed = scenario.case.seed;
        let mut settings = settings.clone();
        settings.gate = scenario.market.as_ref().map(|market| market.gate_minutes);
        Point {
            nodes: scenario.case.nodes,
            grace_epochs: Some(scenario.grace_epochs),
            settings,
            reseeds_bids: args.seeds.is_some() && scenario.replay.has_random_bids(),
            commands: scenario
                .case
                .programs
                .iter()
                .map(|program| program.command.clone())
                .collect(),
        }
    });
    let mut points = points.map_err(io::Error::other)?;
    points.truncate(combinations.len());
    if let (Some((shortest, Some(day))), Some((longest, _))) = (lengths.first(), lengths.last())
        && longest - shortest > SUMMER_TIME_EPOCHS
    {
        let what = format!(
            "the meter values cover only a part of {day}, which would distort the means; leave it out of --day, or set `hours`"
        );
        return Err(io::Error::other(what));
    }
    programs.iter().for_each(crate::clients::program::announce);
    let seeds = args.seeds.clone().map_or_else(|| vec![file_seed], Vec::from_iter);
    let on_day = |day| seeds.iter().map(move |&seed| Repetition { day, seed });
    Ok((
        points,
        days.into_iter().flat_map(on_day).collect(),
        Vec::from_iter(inputs),
    ))
}

/// Returns the runs by point and repetition, with `None` for each that failed.
fn execute(
    runner: &Runner,
    points: &[Point],
    repetitions: &[Repetition],
    cache: &Path,
) -> io::Result<Vec<Option<Outcome>>> {
    // Consecutive points differ only in the faults' length, so they have the same fault-free runs.
    let lengths = BTreeSet::from_iter(points.iter().map(|point| point.settings.fault_length)).len();
    let mut queue =
        Vec::from_iter((0..points.len()).flat_map(|n| (0..repetitions.len()).map(move |k| (n, k))));
    // In this order, a run rarely waits for a fault-free run that another is still computing.
    queue.sort_by_key(|(n, _)| n % lengths);

    let mut runs = child::each(queue.iter().enumerate(), runner.jobs(), |(started, &(n, k))| {
        let repetition = repetitions[k];
        let shared = (lengths > 1).then(|| cache.join(format!("{}-{k}.json", n / lengths)));
        let Some(case) = runner.replay(&points[n].options(repetition), shared, started, queue.len())? else {
            return Ok(((n, k), None));
        };
        let Some(costs) = case.costs else {
            return Ok(((n, k), Some(Outcome::Unbilled)));
        };

        let run = Run {
            repetition,
            counts: case.outcome.counts,
            costs: serde_json::from_value(costs)?,
        };
        Ok(((n, k), Some(Outcome::Billed(Box::new(run)))))
    })?;
    runs.sort_by_key(|(key, _)| *key);
    Ok(runs.into_iter().map(|(_, run)| run).collect())
}

/// Writes the files and prints the table.
fn report(
    points: &[Point],
    billed: &[(&Point, Vec<Run>)],
    folder: &Folder,
    printer: &Printer,
) -> io::Result<()> {
    let by_point = || billed.iter().map(|(point, runs)| (*point, runs));
    let runs = || billed.iter().flat_map(|(_, runs)| runs);
    let diverges = |run: &Run| run.costs.market.is_some_and(|market| market.divergence.is_some());
    // One such run discredits all runs of the same programs, including those that agree by chance.
    let unrepeatable = by_point().filter(|(_, runs)| runs.iter().any(diverges));
    let unrepeatable = BTreeSet::from_iter(unrepeatable.map(|(point, _)| &point.commands));
    let samples = Vec::from_iter(by_point().map(|(point, runs)| Sample {
        point,
        runs,
        is_repeatable: !unrepeatable.contains(&point.commands),
    }));
    let pairs = differences::pairs(&samples);
    folder.replace_results(&[
        (runner::RUNS, results::runs_csv(&samples)?),
        (runner::MEMBERS, results::members_csv(&samples)?),
        (runner::QUARTERS, results::quarters_csv(&samples)?),
        (runner::SUMMARY, results::summary_csv(&samples)?),
        (runner::DIFFERENCES, differences::csv(&pairs)?),
        (runner::FIGURE, charts::draw(points, &samples).into_bytes()),
    ])?;

    printer.set_time_zone(samples[0].runs[0].costs.time_zone.clone());
    printer.print(tables::text(&results::columns(&samples)));
    for (axis, what) in [(Axis::Variant, "variants"), (Axis::Parameter, "parameter values")] {
        if let Some(columns) = differences::columns(&pairs, axis) {
            printer.print(format!(
                "Differences between {what}, paired by day and seed:\n{}",
                tables::text(&columns)
            ));
        }
    }
    match (samples[0].days().count(), samples[0].runs.len()) {
        (_, 1) => {}
        (1, seeds) => printer.print(format!(
            "The figures are means over {seeds} seeds, and ± gives the 95 % confidence interval."
        )),
        (days, _) => printer.print(format!(
            "The figures are means over {days} days, and ± gives the 95 % confidence interval."
        )),
    }
    if let count @ 1.. = runs().filter(|run| run.costs.depends_on_quarter_hour).count() {
        printer.print_caveat(format!(
            "In {count} of the runs, the cluster lost its majority or sealed late, so their results depend on `quarter_hour`. {}",
            compression::ADVICE
        ));
    }
    let is_cut_short = |run: &&Run| run.costs.market.is_some_and(|market| market.is_cut_short());
    if let count @ 1.. = runs().filter(is_cut_short).count() {
        printer.print_caveat(format!(
            "In {count} of the runs, the meter values end before the batteries have the charge that they would have without a market. {}",
            sentences::CUT_SHORT_ADVICE
        ));
    }
    if !unrepeatable.is_empty() {
        let count = runs().filter(|run| diverges(run)).count();
        printer.print_caveat(format!(
            "The agents aren't repeatable: {count} of the runs differed from the fault-free one before any fault. {}",
            sentences::UNREPEATABLE_ADVICE
        ));
    }
    let verdict = format!("All checks passed in {} runs.", runs().count());
    printer.print_success(verdict, &folder.path);
    Ok(())
}
