//! Sweeps a community's scenario over its settings, days and seeds.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use checkers::wording::counted;

use super::charts;
use super::differences::{self, Pair};
use super::grid::{Axis, Point, Repetition};
use super::printer::Printer;
use super::results::{self, Run, Sample};
use super::runner::{self, Folder, Runner};
use crate::clients::program;
use crate::community::read::load_each;
use crate::community::{Scenario, Settings, compression, sentences, tables};
use crate::report::overwrite;
use crate::scenario::ProgramSpec;
use crate::search::child::{self, CaseOutcome};

/// A change to or from summer time makes a day this many quarter-hours shorter or longer.
const SUMMER_TIME_EPOCHS: u64 = 4;
/// The subfolder that holds the fault-free runs while the sweep lasts.
const CACHE: &str = ".fault-free-runs";

/// Returns whether every run kept all guarantees, and some combination has bills.
pub(super) fn run(runner: &Runner) -> io::Result<bool> {
    let mut inputs = BTreeSet::new();
    let (points, repetitions) = plan(runner, &mut inputs)?;
    let inputs = Vec::from_iter(inputs);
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
    report(&points, &billed, &folder, runner)?;
    Ok(true)
}

/// A run that violated no guarantee.
enum Outcome {
    Billed(Box<Run>),
    /// Too few voters were sound for certificates.
    Unbilled,
}

impl Outcome {
    fn new(repetition: Repetition, case: CaseOutcome) -> io::Result<Self> {
        let Some(costs) = case.costs else {
            return Ok(Outcome::Unbilled);
        };
        Ok(Outcome::Billed(Box::new(Run {
            repetition,
            counts: case.outcome.counts,
            costs: serde_json::from_value(costs)?,
            new_leader_ms: case
                .availability
                .longest_new_leader_wait
                .map_or(0, |wait| wait.ms),
        })))
    }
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

/// Checks the file with every combination of settings, prints its warnings, and returns the points and their
/// repetitions. Adds the files that it reads to `inputs`.
fn plan(runner: &Runner, inputs: &mut BTreeSet<PathBuf>) -> io::Result<(Vec<Point>, Vec<Repetition>)> {
    let args = runner.args;
    let days = args.days();
    let combinations = args.combinations();
    let mut on_each_day = Vec::new();
    for day in &days {
        for mut settings in combinations.iter().cloned() {
            settings.day = *day;
            on_each_day.push(settings);
        }
    }

    let mut programs = Vec::<ProgramSpec>::new();
    let mut file_seed = 0;
    let mut lengths = BTreeSet::new();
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
        point_of(&scenario, settings.clone(), args.seeds.is_some())
    });
    let mut points = points.map_err(io::Error::other)?;
    // The other days were only loaded to check them. They are repetitions of the same points.
    points.truncate(combinations.len());

    if let (Some((shortest, Some(day))), Some((longest, _))) = (lengths.first(), lengths.last())
        && longest - shortest > SUMMER_TIME_EPOCHS
    {
        let what = format!(
            "the meter values cover only a part of {day}, which would distort the means; leave it out of --day, or set `hours`"
        );
        return Err(io::Error::other(what));
    }
    programs.iter().for_each(program::announce);

    let seeds = args.seeds_or(file_seed);
    let on_day = |day| seeds.iter().map(move |&seed| Repetition { day, seed });
    Ok((points, days.into_iter().flat_map(on_day).collect()))
}

fn point_of(scenario: &Scenario, mut settings: Settings, has_seeds: bool) -> Point {
    settings.gate = scenario.market.as_ref().map(|market| market.gate_minutes);
    let programs = scenario.case.programs.iter();
    Point {
        nodes: scenario.case.nodes,
        grace_epochs: Some(scenario.grace_epochs),
        settings,
        reseeds_bids: has_seeds && scenario.replay.has_random_bids(),
        commands: programs.map(|program| program.command.clone()).collect(),
    }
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
    let count = points.len() * repetitions.len();
    let point_of_run = |run: usize| run / repetitions.len();
    let mut queue = Vec::from_iter(0..count);
    // In this order, a run rarely waits for a fault-free run that another is still computing.
    queue.sort_by_key(|run| point_of_run(*run) % lengths);

    let mut outcomes = child::each(queue.iter().enumerate(), runner.jobs(), |(started, &run)| {
        let point = point_of_run(run);
        let position = run % repetitions.len();
        let repetition = repetitions[position];
        let shared = (lengths > 1).then(|| cache.join(format!("{}-{position}.json", point / lengths)));

        let case = runner.replay(&points[point].options(repetition), shared, started, count)?;
        let outcome = case.map(|case| Outcome::new(repetition, case)).transpose()?;
        Ok((run, outcome))
    })?;
    outcomes.sort_by_key(|(run, _)| *run);
    Ok(outcomes.into_iter().map(|(_, outcome)| outcome).collect())
}

/// Writes the files and prints the tables.
fn report(
    points: &[Point],
    billed: &[(&Point, Vec<Run>)],
    folder: &Folder,
    runner: &Runner,
) -> io::Result<()> {
    let printer = &runner.printer;

    // One run that diverges discredits all runs of the same programs, including those that agree by chance.
    let diverging = billed.iter().filter(|(_, runs)| runs.iter().any(Run::diverges));
    let unrepeatable = BTreeSet::from_iter(diverging.map(|(point, _)| &point.commands));
    let samples = Vec::from_iter(billed.iter().map(|(point, runs)| Sample {
        point,
        runs,
        is_repeatable: !unrepeatable.contains(&point.commands),
    }));

    let pairs = differences::pairs(&samples);
    folder.replace_results(&[
        (runner::RUNS, tables::csv(samples.iter().flat_map(Sample::rows))?),
        (
            runner::MEMBERS,
            tables::csv(samples.iter().flat_map(Sample::member_rows))?,
        ),
        (
            runner::QUARTERS,
            tables::csv(samples.iter().flat_map(Sample::quarter_rows))?,
        ),
        (
            runner::SUMMARY,
            tables::csv(samples.iter().flat_map(Sample::summary))?,
        ),
        (
            runner::DIFFERENCES,
            tables::csv(pairs.iter().flat_map(Pair::rows))?,
        ),
        (runner::FIGURE, charts::draw(points, &samples).into_bytes()),
    ])?;

    printer.set_time_zone(samples[0].runs[0].costs.time_zone.clone());
    print_tables(&samples, &pairs, printer);
    let runs = Vec::from_iter(samples.iter().flat_map(|sample| sample.runs));
    print_caveats(&runs, printer);
    runner.print_unmet();

    let verdict = if printer.has_unmet() {
        format!(
            "No guarantee was violated in {}.",
            counted(runs.len() as u64, "run(s)")
        )
    } else {
        format!("All checks passed in {} runs.", runs.len())
    };
    printer.print_success(verdict, &folder.path);
    Ok(())
}

fn print_tables(samples: &[Sample], pairs: &[Pair], printer: &Printer) {
    printer.print(tables::text(&results::columns(samples)));
    for (axis, what) in [(Axis::Variant, "variants"), (Axis::Parameter, "parameter values")] {
        if let Some(columns) = differences::columns(pairs, axis) {
            let table = tables::text(&columns);
            printer.print(format!(
                "Differences between {what}, paired by day and seed:\n{table}"
            ));
        }
    }

    let runs = samples[0].runs.len();
    if runs > 1 {
        let over = match samples[0].days().count() {
            1 => format!("{runs} seeds"),
            days => format!("{days} days"),
        };
        printer.print(format!(
            "The figures are means over {over}, and ± gives the 95 % confidence interval."
        ));
    }
}

fn print_caveats(runs: &[&Run], printer: &Printer) {
    let count = |applies: fn(&Run) -> bool| runs.iter().filter(|run| applies(run)).count();

    let stalled = count(|run| run.costs.depends_on_quarter_hour);
    if stalled > 0 {
        printer.print_caveat(format!(
            "In {stalled} of the runs, the cluster lost its majority or sealed late, so their results depend on `quarter_hour`. {}",
            compression::ADVICE
        ));
    }

    let cut_short = count(|run| run.costs.market.is_some_and(|market| market.is_cut_short()));
    if cut_short > 0 {
        printer.print_caveat(format!(
            "In {cut_short} of the runs, the meter values end before the batteries have the charge that they would have without a market. {}",
            sentences::CUT_SHORT_ADVICE
        ));
    }

    let diverging = count(Run::diverges);
    if diverging > 0 {
        printer.print_caveat(format!(
            "The agents aren't repeatable: {diverging} of the runs differed from the fault-free one before any fault. {}",
            sentences::UNREPEATABLE_ADVICE
        ));
    }
}
