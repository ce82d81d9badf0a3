//! `sim explore FILE`: runs a scenario with many seeds, one child process each, and counts the seeds that
//! meet each expectation.

use std::ffi::OsString;
use std::fmt;
use std::io;
use std::path::Path;
use std::time::Duration;

use checkers::Checker;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::json;
use terminal::outln;

use crate::community;
use crate::faults::moments::Moments;
use crate::report::availability::Worst;
use crate::scenario::examples::Source;
use crate::scenario::settings::{self, NodeSettings};
use crate::scenario::{Expect, RunSpec};
use crate::search::child::{self, CaseOutcome};
use crate::search::explore::{ExploreArgs, FailedSeed};
use crate::support::program;
use crate::support::progress::Counter;

/// The combined result of all seeds.
#[derive(Debug, Serialize)]
struct Summary {
    ok: bool,
    seeds: u64,
    /// The number of seeds without an unexpected violation.
    without_violation: u64,
    expectations: Vec<Tally>,
    /// The failing seeds, each with its first violation or else its first unmet expectation.
    failed: Vec<FailedSeed>,
    worst: Worst,
    #[serde(skip)]
    moments: Moments,
    /// The number of seeds that compared no seal between nodes, or ended early.
    agreement_not_checked: u64,
}

/// An expectation, and the number of seeds that met it.
#[derive(Debug, Serialize)]
struct Tally {
    what: String,
    met: u64,
    #[serde(skip)]
    limit_ms: Option<u64>,
}

impl Tally {
    /// A day's limit follows on both clocks, because `within 1m` allows fifteen of its hours.
    fn describe(&self, moments: &Moments) -> String {
        match self.limit_ms {
            Some(limit_ms) if moments.has_day() => {
                format!("{}, a limit of {}", self.what, moments.length(limit_ms))
            }
            _ => self.what.clone(),
        }
    }
}

impl Summary {
    fn new(case: &RunSpec) -> Self {
        let tally = |expect: &Expect| Tally {
            what: expect.to_string(),
            met: 0,
            limit_ms: expect.limit_ms(),
        };
        let stated = case.expect.iter().filter(|expect| **expect != Expect::Promises);
        Summary {
            ok: true,
            seeds: 0,
            without_violation: 0,
            expectations: stated.map(tally).collect(),
            failed: Vec::new(),
            worst: Worst::default(),
            moments: case.moments(),
            agreement_not_checked: 0,
        }
    }

    fn add(&mut self, case: &RunSpec, seed: u64, run: &CaseOutcome) {
        let is_expected =
            |checker: Checker| case.expect.iter().any(|expect| expect.broken() == Some(checker));
        let mut violations = run.outcome.violations.iter();
        let violation = violations.find(|violation| !is_expected(violation.checker));
        self.seeds += 1;
        self.worst.add(&format!("seed {seed}"), &run.availability);
        self.agreement_not_checked += u64::from(run.nodes_agree.is_none());
        self.without_violation += u64::from(violation.is_none());
        let judged = case.expect.iter().zip(run.judgements());
        let stated = judged.filter(|(expect, _)| **expect != Expect::Promises);
        for (tally, (_, judgement)) in self.expectations.iter_mut().zip(stated) {
            tally.met += u64::from(judgement.met);
        }
        let (checker, at_ms, what) = match (violation, run.unmet.first()) {
            (Some(violation), _) => (violation.checker, violation.at_ms, &violation.what),
            (None, Some(unmet)) => (Checker::Expectation, case.duration_ms, unmet),
            (None, None) => return,
        };
        self.ok = false;
        let position = self.failed.partition_point(|failed| failed.seed < seed);
        let failed = FailedSeed {
            seed,
            checker,
            at_ms,
            what: what.clone(),
        };
        self.failed.insert(position, failed);
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let expectations = self
            .expectations
            .iter()
            .map(|tally| (tally.describe(&self.moments), tally.met));
        for (what, met) in std::iter::once(("no unexpected violation".to_owned(), self.without_violation))
            .chain(expectations)
        {
            let mark = if met == self.seeds { '✓' } else { '✗' };
            writeln!(f, "  {mark} {what}: {met} of {} seeds", self.seeds)?;
        }
        if self.agreement_not_checked > 0 {
            writeln!(
                f,
                "  ? agreement not checked: {} of {} seeds",
                self.agreement_not_checked, self.seeds
            )?;
        }
        self.worst
            .lines(&self.moments)
            .iter()
            .try_for_each(|line| writeln!(f, "{line}"))?;
        self.failed.iter().try_for_each(|failed| match failed.checker {
            Checker::Expectation => writeln!(f, "seed {}: {}", failed.seed, failed.what),
            _ => writeln!(f, "{failed}"),
        })
    }
}

/// Validates the file before the first run, and returns its case.
fn load(file: &Path, nodes: Option<u64>, parameters: &[(String, String)]) -> io::Result<RunSpec> {
    let case = if community::is_scenario(file) {
        let settings = community::Settings {
            nodes,
            parameters: parameters.to_vec(),
            ..community::Settings::default()
        };
        community::load(file, &settings)
            .inspect(community::Scenario::print_warnings)
            .map(community::Scenario::into_case)
    } else {
        RunSpec::load(file, nodes, parameters)
    };
    case.map_err(io::Error::other)
}

/// Runs a scenario with every seed, prints the summary, and returns whether all seeds passed. Progress goes
/// to standard error.
pub(crate) fn run(file: &Path, args: &ExploreArgs) -> io::Result<bool> {
    let source = Source::open(file)?;
    let case = load(&source.file, args.nodes, &args.parameters)?;
    // The child processes' own announcements are not shown.
    case.print_source_notes();
    case.programs.iter().for_each(crate::clients::program::announce);
    let executable = std::env::current_exe()?;
    let path = std::path::absolute(&source.file)?;
    let options = |seed: u64| {
        let mut words = vec!["--seed".to_owned(), seed.to_string()];
        if let Some(nodes) = args.nodes {
            words.extend(["--nodes".to_owned(), nodes.to_string()]);
        }
        for (name, value) in &args.parameters {
            words.push(format!("--parameter={name}={value}"));
        }
        words
    };

    let summary = Mutex::new(Summary::new(&case));
    let total = args.seeds.end.saturating_sub(args.seeds.start);
    let jobs = usize::try_from(args.jobs).unwrap_or(1);
    let counter = Counter::new();
    let done = child::each(args.seeds.clone(), jobs, |seed| {
        let mut arguments = vec![OsString::from("replay"), path.clone().into()];
        arguments.extend(options(seed).into_iter().map(OsString::from));
        let run = child::run_case(&executable, &arguments, Duration::from_secs(args.limit_s))?;
        if let Some(refusal) = run.outcome.refusal() {
            return Err(io::Error::other(format!("seed {seed} {refusal}")));
        }
        let mut summary = summary.lock();
        summary.add(&case, seed, &run);
        counter.show(format!(
            "{} of {total} seeds, {} failed",
            summary.seeds,
            summary.failed.len()
        ));
        Ok(())
    });
    drop(counter);
    done?;
    let summary = summary.into_inner();
    if args.json {
        outln!("{}", json!(summary));
        return Ok(summary.ok);
    }
    let verdict = match summary.failed.first() {
        None => format!("all {total} seeds passed"),
        Some(first) => {
            let file = formatting::shell_word(&file.display().to_string());
            let options = formatting::shell_words(&options(first.seed));
            let command = |name: &str| format!("`{} {name} {file} {options}`", program::name());

            let failed = summary.failed.len();
            let mut verdict = format!(
                "{failed} of {total} seeds FAILED: {} shows the first",
                command("replay")
            );
            if !community::is_scenario(&source.file) {
                verdict += &format!(", and {} finds the faults that it needs", command("shrink"));
            }
            verdict
        }
    };
    let mut note = String::new();
    if !community::is_scenario(&source.file) {
        note.extend(case.timing_notes().into_iter().map(|note| note + "\n"));
        if case.settings == NodeSettings::Drawn {
            note += &format!(
                "Each seed chose its own settings for the nodes, which `replay` lists. {}\n",
                settings::ADVICE
            );
        }
    }
    outln!("{}: {}\n{note}{summary}{verdict}", file.display(), case.title);
    Ok(summary.ok)
}

#[cfg(test)]
mod tests {
    use phrases::{Only, Says as _, phrase};

    use super::*;

    #[test]
    fn the_limits_of_a_day_are_given_on_both_clocks() {
        let text = "day = 2025-05-06\ntime_zone = 'UTC'\nmeter = [{ name = 'pv', node = 1, wh = -5 }]
            expect = ['writes resume within 1m']";
        let summary = Summary::new(&RunSpec::parse("s.toml", text).unwrap()).to_string();
        assert!(summary.says(phrase!("60s (15h on the day's clock)")), "{summary}");
    }

    #[test]
    fn a_seed_passes_only_if_it_finishes_and_meets_every_expectation() {
        let case = RunSpec {
            expect: vec![Expect::Breaks(Checker::Durability), Expect::Alarm(1)],
            ..RunSpec::default()
        };
        let mut summary = Summary::new(&case);
        for (seed, checker, unmet, met) in [
            (4, Checker::TheRun, None, vec![]),
            (1, Checker::Durability, None, vec![true, true, true]),
            (
                2,
                Checker::Durability,
                Some("alarm on node 1: none"),
                vec![true, true, false],
            ),
            (
                3,
                Checker::Agreement,
                Some("breaks durability: no"),
                vec![false, false, true],
            ),
        ] {
            let expectations = Vec::from_iter(met.into_iter().map(|met| json!({"met": met})));
            let run = json!({
                "expectations": expectations, "nodes_agree": true,
                "trace": "", "virtual_s": 1.0, "wall_s": 1.0, "unmet": Vec::from_iter(unmet),
                "violations": [{"at_ms": 5, "checker": checker, "what": "bad"}],
            });
            summary.add(&case, seed, &serde_json::from_value(run).unwrap());
        }
        assert!(!summary.ok);
        assert_eq!(
            summary.to_string(),
            Only(phrase!(
                "  ✗ no unexpected violation: 2 of 4 seeds\n  ✗ breaks durability: 2 of 4 seeds\n  ✗ alarm on node 1: 2 of 4 seeds\n\
             seed 2: alarm on node 1: none\nseed 3 failed at 5 ms, agreement: bad\nseed 4 did not finish: bad\n"
            ))
        );
    }
}
