//! `sim explore`: runs many seeds, one child process each, and reports failures and coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::{self, Write as _};
use std::ops::Range;
use std::time::Duration;

use clap::Args;
use parking_lot::Mutex;
use serde::Serialize;

use crate::faults::syntax;
use crate::support::child::{self, Outcome};
use crate::support::program;
use crate::support::watchdog;

/// So many seeds must reach everything.
const ENOUGH: u64 = 200;

/// Explores seeds.
#[derive(Args, Clone, Debug)]
pub struct ExploreArgs {
    /// The seed range: `0..200` is 0 to 199.
    #[arg(long, value_parser = read_range)]
    pub seeds: Range<u64>,
    /// Number of parallel runs.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=256))]
    pub jobs: u64,
    /// Number of nodes; by default 3 to 7, chosen by each seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// Virtual seconds until the last fault ends.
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
pub struct FailedSeed {
    /// Which.
    pub seed: u64,
    /// The first promise that broke.
    pub checker: String,
    /// When, in virtual milliseconds.
    pub at_ms: u64,
    /// How.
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
        match checker == watchdog::CHECKER {
            true => write!(f, "seed {seed} did not finish: {what}"),
            false => write!(f, "seed {seed} failed at {at_ms} ms, {checker}: {what}"),
        }
    }
}

/// The combined result of all seeds.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Exploration {
    /// Whether no seed failed, and all was reached that should be.
    pub ok: bool,
    /// Seeds that ran.
    pub seeds: u64,
    /// Seeds a second of real time.
    pub seeds_per_s: f64,
    /// Virtual seconds that passed in all of them.
    pub virtual_s: f64,
    /// Failing seeds, in order.
    pub failed: Vec<FailedSeed>,
    /// How many seeds each kind of fault struck in.
    pub faults: BTreeMap<String, u64>,
    /// How many seeds reached each state.
    pub states: BTreeMap<String, u64>,
    /// Faults and states that no seed reached. Only a failure if there were seeds enough.
    pub unreached: Vec<String>,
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
        self.ok = self.failed.is_empty() && (self.seeds < ENOUGH || self.unreached.is_empty());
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
        if !self.unreached.is_empty() {
            let weight = if self.seeds < ENOUGH {
                "not yet reached"
            } else {
                "NEVER REACHED, which fails the exploration"
            };
            writeln!(f, "  {weight}: {}", self.unreached.join(", "))?;
        }
        for failed in &self.failed {
            writeln!(f, "{failed}")?;
        }
        let n = self.failed.len();
        // To make one smaller takes many runs, of which each must end.
        match self
            .failed
            .iter()
            .find(|failed| failed.checker != watchdog::CHECKER)
        {
            Some(broken) if self.disasters => writeln!(
                f,
                "{n} seeds FAILED: `{} disaster --seed {}` runs the first again",
                program::name(),
                broken.seed
            ),
            Some(broken) => writeln!(
                f,
                "{n} seeds FAILED: `{} shrink {}--seed {}` (with the same --virtual-s and --nodes) minimizes the first",
                program::name(),
                if self.parties { "--parties " } else { "" },
                broken.seed
            ),
            None if n > 0 => writeln!(f, "{n} seeds did not finish; `--limit-s` sets the timeout"),
            None => writeln!(f, "no seed failed"),
        }
    }
}

/// Explores. Progress goes to standard error.
pub fn run(args: &ExploreArgs, states: &[&str]) -> io::Result<Exploration> {
    #[expect(clippy::disallowed_methods, reason = "wall time is reported, never acted on")]
    let began = std::time::Instant::now();
    let seeds = args.seeds.clone().count();
    let limit = Duration::from_secs(args.limit_s);
    let me = std::env::current_exe()?;
    let found = Mutex::new(Exploration {
        disasters: args.disasters,
        parties: args.parties,
        ..Exploration::default()
    });
    let command = match (args.disasters, args.parties) {
        (true, _) => "disaster",
        (false, true) => "run --parties",
        (false, false) => "run",
    };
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
            let outcome = child::run(&me, &run, limit)?;
            let mut found = found.lock();
            found.add(seed, outcome);
            // Long before the end someone may want to look into it.
            if let Some(failed) = found.failed.last().filter(|failed| failed.seed == seed) {
                eprintln!("\r{failed}");
            }
            progress(&found, seeds, began.elapsed().as_secs_f64());
            Ok(())
        },
    );
    eprintln!();
    done?;
    let mut found = found.into_inner();
    found.finish(states, began.elapsed().as_secs_f64());
    Ok(found)
}

#[expect(clippy::cast_precision_loss, reason = "display only")]
fn progress(found: &Exploration, of: usize, wall_s: f64) {
    let mut err = io::stderr().lock();
    // Progress that no one can see is no reason to stop.
    let _ = write!(
        err,
        "\r{} of {of} seeds, {:.2} per second, {} failed, {} of {} fault kinds seen ",
        found.seeds,
        found.seeds as f64 / wall_s.max(0.001),
        found.failed.len(),
        found.faults.len(),
        syntax::generated_names().count()
    );
    let _ = err.flush();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges() {
        assert_eq!(read_range("0..200"), Ok(0..200));
        for wrong in ["", "5", "5..5", "9..3", "a..b", "0..=5"] {
            assert!(read_range(wrong).is_err(), "{wrong}");
        }
    }

    fn outcome(faults: impl Iterator<Item = &'static str>, broken: &[&str]) -> Outcome {
        let violation = |checker: &&str| child::Violation {
            at_ms: 5,
            checker: (*checker).into(),
            what: "so".into(),
        };
        Outcome {
            faults: faults.map(|fault| (fault.to_owned(), 2)).collect(),
            counts: [("done".to_owned(), 3), ("stops".to_owned(), 0)].into(),
            violations: broken.iter().map(violation).collect(),
            ..Outcome::default()
        }
    }

    #[test]
    fn what_many_seeds_never_reach_is_a_failure() {
        let all = syntax::names;
        let explore = |seeds: u64, faults: &dyn Fn() -> Outcome, states: &[&str]| {
            let mut found = Exploration::default();
            (0..seeds).for_each(|seed| found.add(seed, faults()));
            found.finish(states, 1.0);
            found
        };
        let whole = || outcome(all(), &[]);
        let partly = || outcome(all().skip(1), &[]);
        assert!(explore(ENOUGH, &whole, &["done"]).ok);
        let found = explore(ENOUGH, &partly, &[]);
        assert_eq!((found.ok, found.unreached), (false, vec!["partition".to_owned()]));
        assert!(
            explore(ENOUGH - 1, &partly, &[]).ok,
            "a few seeds need not reach everything"
        );
        let found = explore(ENOUGH, &whole, &["stops"]);
        assert_eq!((found.ok, found.unreached), (false, vec!["stops".to_owned()]));
    }

    #[test]
    fn failing_seeds_are_listed_in_order_with_what_broke_first() {
        let mut found = Exploration::default();
        found.add(9, outcome([].into_iter(), &["durability", "agreement"]));
        found.add(3, outcome([].into_iter(), &["liveness"]));
        found.add(4, outcome([].into_iter(), &[]));
        found.finish(&[], 1.0);
        let listed: Vec<(u64, &str)> = found
            .failed
            .iter()
            .map(|failed| (failed.seed, failed.checker.as_str()))
            .collect();
        assert_eq!(listed, [(3, "liveness"), (9, "durability")]);
        assert!(!found.ok);
        assert!(
            found
                .to_string()
                .contains(&format!("2 seeds FAILED: `{} shrink --seed 3`", program::name()))
        );
        let mut late = Exploration::default();
        late.add(5, outcome([].into_iter(), &[watchdog::CHECKER]));
        late.finish(&[], 1.0);
        let told = late.to_string();
        assert!(!late.ok && told.contains("1 seeds did not finish"), "{told}");
        assert!(!told.contains("shrink"), "that would take many runs more: {told}");
    }
}
