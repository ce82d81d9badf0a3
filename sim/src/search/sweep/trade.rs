//! Sweeps a scenario's own trade over numbers of nodes, parameters and seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

use checkers::wording::counted;

use super::grid::{Point, Repetition};
use super::printer::Printer;
use super::runner::{self, Runner};
use super::trade_results::{self, Run, Sample};
use crate::community::tables;
use crate::scenario::RunSpec;
use crate::search::child;

/// Returns whether every run kept all guarantees.
pub(super) fn run(runner: &Runner) -> io::Result<bool> {
    let mut inputs = BTreeSet::from([runner.args.file.clone()]);
    let (points, seeds) = plan(runner, &mut inputs)?;
    let folder = runner.lock_folder(&Vec::from_iter(inputs))?;

    let queue = Vec::from_iter(
        points
            .iter()
            .flat_map(|point| seeds.iter().map(move |seed| (point, *seed))),
    );
    let outcomes = child::each(
        queue.iter().enumerate(),
        runner.jobs(),
        |(position, &(point, seed))| {
            let outcome = runner.replay(&options(point, seed), None, position, queue.len())?;
            outcome.map(|outcome| Run::new(seed, outcome)).transpose()
        },
    )?;
    let Some(runs) = outcomes.into_iter().collect::<Option<Vec<Run>>>() else {
        folder.replace_results(&[])?;
        return Ok(false);
    };

    let samples = trade_results::samples(&points, &runs);
    folder.replace_results(&[
        (runner::RUNS, tables::csv(samples.iter().flat_map(Sample::rows))?),
        (runner::SUMMARY, tables::csv(samples.iter().map(Sample::summary))?),
        (runner::FIGURE, trade_results::draw(&samples).into_bytes()),
    ])?;

    runner
        .printer
        .print(tables::text(&trade_results::columns(&samples)));
    print_notes(&runner.printer, &runs);
    runner.print_unmet();

    let verdict = format!(
        "No guarantee was violated in {}.",
        counted(runs.len() as u64, "run(s)")
    );
    runner.printer.print_success(verdict, &folder.path);
    Ok(true)
}

fn options(point: &Point, seed: u64) -> Vec<String> {
    point.options(Repetition { day: None, seed })
}

/// Checks the file with every combination of settings, and returns the points and the seeds. Adds the files
/// that it reads to `inputs`.
fn plan(runner: &Runner, inputs: &mut BTreeSet<PathBuf>) -> io::Result<(Vec<Point>, Vec<u64>)> {
    let args = runner.args;
    let refusal = |what: &str| io::Error::other(format!("{} {what}", runner.name.display()));

    let mut points = Vec::new();
    let mut file_seed = 0;
    for settings in args.combinations() {
        let case =
            RunSpec::load(&args.file, settings.nodes, &settings.parameters).map_err(io::Error::other)?;
        if case.trade.is_none() {
            return Err(refusal(
                "has no trade and no [community] whose figures to compare; `explore FILE --seeds 0..50` runs it with many seeds",
            ));
        }
        if case.has_log_forger() {
            return Err(refusal(
                "has a node that forges the log, so its trade can't be measured; remove that node from `corrupt`",
            ));
        }

        for warning in case.warnings() {
            runner.printer.record_warning(&warning);
        }
        inputs.extend(case.input_files());
        file_seed = case.seed;
        points.push(Point {
            nodes: case.nodes,
            grace_epochs: None,
            settings,
            reseeds_bids: false,
            commands: Vec::new(),
        });
    }

    if args.needs_community() {
        return Err(refusal(
            "has no [community], which --day, --gate, --grace, --variant and --fault-length need; vary a trade with --nodes and --parameter",
        ));
    }
    Ok((points, args.seeds_or(file_seed)))
}

/// Prints each of the runs' notes once.
fn print_notes(printer: &Printer, runs: &[Run]) {
    let notes = || runs.iter().flat_map(|run| &run.notes);
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for note in notes() {
        *counts.entry(note).or_default() += 1;
    }

    for note in notes() {
        match counts.remove(note) {
            Some(count) if count == runs.len() => printer.print(note.clone()),
            Some(count) => printer.print(format!("In {count} of the runs: {note}")),
            None => {}
        }
    }
}
