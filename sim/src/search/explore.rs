//! `sim explore`: runs many seeds, one child process each, and reports failures and coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use checkers::Checker;
use clap::Args;
use parking_lot::Mutex;
use serde::Serialize;

use crate::faults::moments::Moments;
use crate::faults::syntax;
use crate::outcome::{PROMISE_COUNTERS, PromiseCounters};
use crate::report::availability::Worst;
use crate::scenario::parameters::read_parameter;
use crate::search::child::{self, Outcome};
use crate::support::program;
use crate::support::progress::Counter;

/// With at least this many seeds, an exploration fails unless it reaches every fault and state.
const FULL_COVERAGE_SEEDS: u64 = 200;

/// Arguments of `sim explore`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExploreArgs {
    /// A scenario file or a built-in example. Without one, each seed generates its own faults.
    #[arg(conflicts_with_all = ["virtual_s", "disasters", "parties"])]
    pub(crate) file: Option<PathBuf>,
    /// Replaces a value in the scenario's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter, requires = "file", conflicts_with_all = ["virtual_s", "disasters", "parties"])]
    pub(crate) parameters: Vec<(String, String)>,
    /// The seed range: `0..200` is 0 to 199.
    #[arg(long, value_parser = read_range)]
    pub seeds: Range<u64>,
    /// Number of parallel runs; by default one per core.
    #[arg(long, default_value_t = child::cores(), value_parser = clap::value_parser!(u64).range(1..=256))]
    pub jobs: u64,
    /// Number of nodes; by default 3 to 7, chosen by each seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// Virtual seconds of changing faults.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// Timeout of one run, in real seconds.
    #[arg(long, default_value_t = 600)]
    pub limit_s: u64,
    /// Runs the seeds as `gridseal-sim disaster` does.
    #[arg(long)]
    pub disasters: bool,
    /// Runs the seeds as `gridseal-sim run --parties` does.
    #[arg(long, conflicts_with = "disasters")]
    pub parties: bool,
    /// Prints one JSON object.
    #[arg(long)]
    pub json: bool,
}

pub(crate) fn read_range(text: &str) -> Result<Range<u64>, String> {
    let expected = || format!("invalid range `{text}`; expected a non-empty range such as `0..200`");
    let (from, to) = text.split_once("..").ok_or_else(expected)?;
    let range = from.parse().map_err(|_| expected())?..to.parse().map_err(|_| expected())?;
    if range.is_empty() {
        Err(expected())
    } else {
        Ok(range)
    }
}

/// A seed that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct FailedSeed {
    /// The seed.
    pub seed: u64,
    /// The checker that reported the first violation.
    pub checker: Checker,
    /// The time of that violation, in virtual milliseconds.
    pub at_ms: u64,
    /// The description of that violation.
    pub what: String,
}

impl fmt::Display for FailedSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FailedSeed {
            seed,
            checker,
            at_ms,
            what,
        } = self;
        if *checker == Checker::TheRun {
            write!(f, "seed {seed} did not finish: {what}")
        } else {
            write!(f, "seed {seed} failed at {at_ms} ms, {checker}: {what}")
        }
    }
}

/// The combined result of all seeds.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Exploration {
    /// Whether no seed failed and the required coverage was reached.
    pub ok: bool,
    /// The number of seeds that ran.
    pub seeds: u64,
    /// Seeds per real second.
    pub seeds_per_s: f64,
    /// The total virtual time of all runs, in seconds.
    pub virtual_s: f64,
    /// Failing seeds, in order.
    pub failed: Vec<FailedSeed>,
    /// For each kind of fault, the number of seeds that injected it.
    pub faults: BTreeMap<String, u64>,
    /// For each state, the number of seeds that reached it.
    pub states: BTreeMap<String, u64>,
    /// Faults and states that no seed reached. They only fail an exploration of at least 200 seeds.
    pub unreached: Vec<String>,
    worst: Worst,
    /// Whether these were disaster runs, which draw few kinds of faults and can't be shrunk.
    #[serde(skip)]
    disasters: bool,
    /// Whether the clusters were founded jointly.
    #[serde(skip)]
    parties: bool,
}

impl Exploration {
    fn add(&mut self, seed: u64, outcome: Outcome) {
        self.seeds += 1;
        self.virtual_s += outcome.virtual_s;
        for kind in outcome.faults.into_keys() {
            *self.faults.entry(kind).or_default() += 1;
        }
        let counted = outcome.counts.into_iter().chain(outcome.reached);
        let reached = counted.filter(|(_, n)| *n > 0).map(|(what, _)| what);
        for state in reached.collect::<BTreeSet<_>>() {
            *self.states.entry(state).or_default() += 1;
        }
        if let Some(first) = outcome.violations.into_iter().next() {
            let child::Violation { at_ms, checker, what } = first;
            self.failed.push(FailedSeed {
                seed,
                checker,
                at_ms,
                what,
            });
        }
    }

    fn finish(&mut self, states: &[&str], wall_s: f64) {
        self.failed.sort_by_key(|failed| failed.seed);
        #[expect(clippy::cast_precision_loss, reason = "display only")]
        let seeds = self.seeds as f64;
        self.seeds_per_s = seeds / wall_s.max(0.001);
        let faults = syntax::generated_names()
            .filter(|name| !self.disasters && !self.parties && !self.faults.contains_key(*name));
        let states = states.iter().filter(|state| !self.states.contains_key(**state));
        let states = states.map(|state| (*state).to_owned());
        self.unreached = faults.map(str::to_owned).chain(states).collect();
        self.ok = self.failed.is_empty() && (self.seeds < FULL_COVERAGE_SEEDS || self.unreached.is_empty());
    }
}

impl fmt::Display for Exploration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |counts: &BTreeMap<String, u64>| {
            let list: Vec<String> = counts.iter().map(|(what, n)| format!("{what} {n}")).collect();
            list.join(", ")
        };
        writeln!(
            f,
            "{} seeds, {:.2} per second; number of seeds",
            self.seeds, self.seeds_per_s
        )?;
        writeln!(f, "  per injected fault: {}", list(&self.faults))?;
        writeln!(f, "  per state reached: {}", list(&self.states))?;
        let traded = self.states.get(checkers::coverage::TRADED).unwrap_or(&0);
        writeln!(f, "  in which a market cleared with fills: {traded}")?;
        if !self.disasters {
            for PromiseCounters { promised, went_on } in PROMISE_COUNTERS {
                let with_promise = self.states.get(promised).unwrap_or(&0);
                let checked = self.states.get(went_on).unwrap_or(&0);
                writeln!(
                    f,
                    "  in which {promised}: {with_promise}, and seen to go on: {checked}"
                )?;
            }
        }
        if !self.unreached.is_empty() {
            let heading = if self.seeds < FULL_COVERAGE_SEEDS {
                "not yet reached"
            } else {
                "NEVER REACHED, which fails the exploration"
            };
            writeln!(f, "  {heading}: {}", self.unreached.join(", "))?;
        }
        self.worst
            .lines(&Moments::default())
            .iter()
            .try_for_each(|line| writeln!(f, "{line}"))?;
        for failed in &self.failed {
            writeln!(f, "{failed}")?;
        }
        let n = self.failed.len();
        // Suggest only a seed that finished, because shrinking takes many runs and each of them must end.
        match self
            .failed
            .iter()
            .find(|failed| failed.checker != Checker::TheRun)
        {
            Some(first) if self.disasters => writeln!(
                f,
                "{n} seeds FAILED: `{} disaster --seed {}` runs the first again",
                program::name(),
                first.seed
            ),
            Some(first) => writeln!(
                f,
                "{n} seeds FAILED: `{} shrink {}--seed {}` (with the same --virtual-s and --nodes) minimizes the first",
                program::name(),
                if self.parties { "--parties " } else { "" },
                first.seed
            ),
            None if n > 0 => writeln!(f, "{n} seeds did not finish; `--limit-s` sets the timeout"),
            None => writeln!(f, "no seed failed"),
        }
    }
}

/// Runs all seeds and combines their results. `states` lists the states to reach. Progress goes to standard
/// error.
pub(crate) fn run(args: &ExploreArgs, states: &[&str]) -> io::Result<Exploration> {
    #[expect(clippy::disallowed_methods, reason = "wall time is reported, never acted on")]
    let began = std::time::Instant::now();
    let seeds = args.seeds.clone().count();
    let limit = Duration::from_secs(args.limit_s);
    let executable = std::env::current_exe()?;
    let exploration = Mutex::new(Exploration {
        disasters: args.disasters,
        parties: args.parties,
        ..Exploration::default()
    });
    let command = match (args.disasters, args.parties) {
        (true, _) => "disaster",
        (false, true) => "run --parties",
        (false, false) => "run",
    };
    let counter = Counter::new();
    let done = child::each(
        args.seeds.clone(),
        usize::try_from(args.jobs).unwrap_or(1),
        |seed| {
            let nodes = args.nodes.map(|nodes| format!(" --nodes {nodes}"));
            let run = format!(
                "{command} --seed {seed} --virtual-s {}{}",
                args.virtual_s,
                nodes.unwrap_or_default()
            );
            let run: Vec<_> = run.split(' ').map(Into::into).collect();
            let run = child::run_case(&executable, &run, limit)?;
            let mut exploration = exploration.lock();
            exploration.worst.add(&format!("seed {seed}"), &run.availability);
            exploration.add(seed, run.outcome);
            // Print a failure at once, so that it can be investigated while the other seeds run.
            if let Some(failed) = exploration.failed.last().filter(|failed| failed.seed == seed) {
                counter.print_above(&failed.to_string());
            }
            counter.show(progress(&exploration, seeds, began.elapsed().as_secs_f64()));
            Ok(())
        },
    );
    drop(counter);
    done?;
    let mut exploration = exploration.into_inner();
    exploration.finish(states, began.elapsed().as_secs_f64());
    Ok(exploration)
}

#[expect(clippy::cast_precision_loss, reason = "display only")]
fn progress(exploration: &Exploration, total: usize, wall_s: f64) -> String {
    format!(
        "{} of {total} seeds, {:.2} per second, {} failed, {} of {} fault kinds seen",
        exploration.seeds,
        exploration.seeds as f64 / wall_s.max(0.001),
        exploration.failed.len(),
        exploration.faults.len(),
        syntax::generated_names().count()
    )
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn only_non_empty_half_open_ranges_are_accepted() {
        assert_eq!(read_range("0..200"), Ok(0..200));
        for invalid in ["", "5", "5..5", "9..3", "a..b", "0..=5"] {
            assert!(read_range(invalid).is_err(), "{invalid}");
        }
    }

    fn outcome(faults: impl Iterator<Item = &'static str>, checkers: &[Checker]) -> Outcome {
        let violation = |checker: &Checker| child::Violation {
            at_ms: 5,
            checker: *checker,
            what: "a violation".into(),
        };
        Outcome {
            faults: faults.map(|fault| (fault.to_owned(), 2)).collect(),
            counts: [("done".to_owned(), 3), ("stops".to_owned(), 0)].into(),
            violations: checkers.iter().map(violation).collect(),
            ..Outcome::default()
        }
    }

    #[test]
    fn missing_coverage_fails_a_large_exploration() {
        let all = syntax::names;
        let explore = |seeds: u64, faults: &dyn Fn() -> Outcome, states: &[&str]| {
            let mut exploration = Exploration::default();
            (0..seeds).for_each(|seed| exploration.add(seed, faults()));
            exploration.finish(states, 1.0);
            exploration
        };
        let all_faults = || outcome(all(), &[]);
        let one_fault_missing = || outcome(all().skip(1), &[]);
        assert!(explore(FULL_COVERAGE_SEEDS, &all_faults, &["done"]).ok);
        let exploration = explore(FULL_COVERAGE_SEEDS, &one_fault_missing, &[]);
        assert_eq!(
            (exploration.ok, exploration.unreached),
            (false, vec!["partition".to_owned()])
        );
        assert!(
            explore(FULL_COVERAGE_SEEDS - 1, &one_fault_missing, &[]).ok,
            "a few seeds need not reach everything"
        );
        let exploration = explore(FULL_COVERAGE_SEEDS, &all_faults, &["stops"]);
        assert_eq!(
            (exploration.ok, exploration.unreached),
            (false, vec!["stops".to_owned()])
        );
    }

    #[test]
    fn failing_seeds_are_listed_in_order_with_their_first_violation() {
        let mut exploration = Exploration::default();
        exploration.add(
            9,
            outcome([].into_iter(), &[Checker::Durability, Checker::Agreement]),
        );
        exploration.add(3, outcome([].into_iter(), &[Checker::Liveness]));
        exploration.add(4, outcome([].into_iter(), &[]));
        exploration.finish(&[], 1.0);
        let listed: Vec<(u64, &str)> = exploration
            .failed
            .iter()
            .map(|failed| (failed.seed, failed.checker.name()))
            .collect();
        assert_eq!(listed, [(3, "liveness"), (9, "durability")]);
        assert!(!exploration.ok);
        let name = program::name();
        assert!(
            exploration
                .to_string()
                .says(phrase!("2 seeds FAILED: `{name} shrink --seed 3`", name))
        );
        let mut timed_out = Exploration::default();
        timed_out.add(5, outcome([].into_iter(), &[Checker::TheRun]));
        timed_out.finish(&[], 1.0);
        let text = timed_out.to_string();
        assert!(
            !timed_out.ok && text.says(phrase!("1 seeds did not finish")),
            "{text}"
        );
        assert!(
            !text.contains("shrink"),
            "a seed that timed out can't be shrunk: {text}"
        );
    }
}
