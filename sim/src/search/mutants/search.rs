//! Runs seeds, one child process each, until a bug is detected.
//!
//! Each seed first runs once without a bug, and no checker may fire. Runs are deterministic, so a bug whose
//! code that run never reached is skipped for the seed. A bug runs in its [case](super::cases), or else with
//! faults generated from the seed.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use checkers::Checker;
use serde::Serialize;

use super::cases;
use super::list::Mutant;
use crate::search::child::{self, Outcome};

/// The timeout of one run. A seed with large requests takes over a minute in a debug build.
const RUN_TIMEOUT: Duration = Duration::from_secs(300);

/// The result of the search for one bug.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Verdict {
    /// The bug's name.
    pub name: &'static str,
    /// Whether one of the expected checkers detected the bug.
    pub caught: bool,
    /// The seed of the run that caught the bug, or the last seed if none did.
    pub seed: u64,
    /// Whether the bug ran in a dedicated case instead of with generated faults.
    pub aimed: bool,
    /// Virtual seconds until the bug was detected, or until the last run ended.
    pub virtual_s: f64,
    /// The expected checker that fired or, if only other checkers fired, the first of those.
    pub checker: Option<Checker>,
    /// The expected checker that fired or, if none did, the first of `expected`.
    pub expected_checker: Checker,
    /// All checkers that are expected to detect the bug.
    pub expected: &'static [Checker],
    /// The other checkers that fired, on this seed or on earlier ones.
    pub others: BTreeSet<Checker>,
    /// Whether a node joined in these runs.
    pub joiner: bool,
    /// The number of seeds that reached the bug's code.
    pub reached: u64,
}

/// The control runs, which use the same seeds as the search but enable no bug.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Control {
    /// The seeds that ran.
    pub seeds: BTreeSet<u64>,
    /// By seed: the checkers that fired although no bug was enabled. Must be empty.
    pub fired: BTreeMap<u64, BTreeSet<String>>,
}

/// A seed, and whether a node joins.
type Run = (u64, bool);

/// Searches seed by seed, in parallel; each seed is run only for the bugs not yet caught.
///
/// # Errors
/// The simulator can't be started, or was built without these bugs.
pub(super) fn all(
    run: impl Fn(Run, Option<&str>) -> io::Result<Outcome> + Sync,
    mutants: &[&'static Mutant],
    seeds: Range<u64>,
    jobs: usize,
    on_verdict: &(impl Fn(&Verdict) + Sync),
) -> io::Result<super::Outcome> {
    let mut verdicts: Vec<Verdict> = mutants.iter().map(|mutant| Verdict::new(mutant)).collect();
    let mut control = Control::default();
    for seed in seeds.clone() {
        let uncaught: Vec<_> = verdicts.iter_mut().filter(|verdict| !verdict.caught).collect();
        if uncaught.is_empty() {
            break;
        }
        let joiners: BTreeSet<bool> = uncaught.iter().map(|verdict| verdict.joiner).collect();
        let controls = child::each(joiners, jobs, |joiner| Ok((joiner, run((seed, joiner), None)?)))?;
        let controls = BTreeMap::from_iter(controls);
        controls.values().for_each(|outcome| control.add(seed, outcome));
        child::each(uncaught, jobs, |verdict| {
            verdict.seed = seed;
            // A run that timed out doesn't report what it reached.
            let reached = &controls[&verdict.joiner].bugs;
            if reached.is_empty() || reached.contains_key(verdict.name) {
                verdict.record(&run((seed, verdict.joiner), Some(verdict.name))?);
            }
            if verdict.caught || seed + 1 == seeds.end {
                on_verdict(verdict);
            }
            Ok(())
        })?;
    }
    Ok(super::Outcome { verdicts, control })
}

/// Searches with a case file, starting at that file's seed.
///
/// # Errors
/// The same as for [`run`], or the case file is invalid.
pub(super) fn in_case(
    binary: &Path,
    case: &str,
    mutants: &[&'static Mutant],
    options: &super::Options,
    on_verdict: &(impl Fn(&Verdict) + Sync),
) -> io::Result<super::Outcome> {
    let file = cases::file(case);
    let scenario = crate::scenario::RunSpec::load(Path::new(&file), None, &[])
        .map_err(|error| io::Error::other(error.to_string()))?;
    let first = scenario.seed;
    let broken: Vec<Checker> = scenario
        .expect
        .iter()
        .filter_map(|expect| expect.broken())
        .collect();
    let replay = |(seed, _): Run, plant: Option<&str>| {
        let args = ["replay", &file, "--seed", &seed.to_string()].map(Into::into);
        let mut outcome = start(binary, args.into(), plant)?;
        // A violation that the scenario expects occurs with and without a bug.
        outcome
            .violations
            .retain(|violation| !broken.contains(&violation.checker));
        Ok(outcome)
    };
    all(
        replay,
        mutants,
        first..first.saturating_add(options.max_seeds),
        options.jobs,
        on_verdict,
    )
}

/// Runs one seed in a child process, with the bug `plant` enabled if given.
///
/// # Errors
/// The simulator can't be started, or rejects the bug's name.
pub(super) fn run(binary: &Path, (seed, joiner): Run, plant: Option<&str>) -> io::Result<Outcome> {
    // Always use five nodes. If the seed also chose the cluster size, bugs that few seeds expose would be
    // exposed by even fewer.
    let mut args: Vec<_> = ["run", "--nodes", "5", "--seed"].map(Into::into).into();
    args.push(seed.to_string().into());
    if joiner {
        args.push("--joiner".into());
    }
    start(binary, args, plant)
}

fn start(binary: &Path, mut args: Vec<OsString>, plant: Option<&str>) -> io::Result<Outcome> {
    if let Some(name) = plant {
        args.extend(["--plant".into(), name.into()]);
    }
    let child::CaseOutcome {
        mut outcome,
        mut unmet,
        inconclusive,
        ..
    } = child::run_case(binary, &args, RUN_TIMEOUT)?;
    // Some seeds give an expectation nothing to check. That neither detects a bug nor is a failure without
    // one.
    unmet.retain(|what| !inconclusive.contains(what));
    outcome
        .violations
        .extend(unmet.into_iter().map(|what| child::Violation {
            at_ms: 0,
            checker: Checker::Expectation,
            what,
        }));
    match outcome.refusal() {
        Some(refusal) => Err(io::Error::other(refusal)),
        None => Ok(outcome),
    }
}

impl Verdict {
    /// Returns the initial verdict, before any run.
    fn new(mutant: &Mutant) -> Self {
        Verdict {
            name: mutant.name,
            caught: false,
            seed: 0,
            aimed: cases::of(mutant.name).is_some(),
            virtual_s: 0.0,
            checker: None,
            expected_checker: mutant.expected[0],
            expected: mutant.expected,
            others: BTreeSet::new(),
            joiner: mutant.joiner,
            reached: 0,
        }
    }

    /// Updates the verdict with the outcome of a run that had the bug enabled.
    fn record(&mut self, outcome: &Outcome) {
        self.reached += 1;
        self.virtual_s = outcome.virtual_s;
        for violation in &outcome.violations {
            self.others.insert(violation.checker);
            self.checker.get_or_insert(violation.checker);
        }
        let mut violations = outcome.violations.iter();
        let hit = violations.find(|violation| self.expected.contains(&violation.checker));
        if let Some(&child::Violation { checker, at_ms, .. }) = hit {
            self.caught = true;
            self.expected_checker = checker;
            self.checker = Some(checker);
            self.others.remove(&checker);
            // Violations that are found after the run, such as unmet expectations, have no timestamp.
            if at_ms > 0 {
                self.virtual_s = Duration::from_millis(at_ms).as_secs_f64();
            }
        }
    }
}

impl Control {
    /// Adds the control runs of a case.
    pub(super) fn merge(&mut self, case: &str, other: Control) {
        self.seeds.extend(other.seeds);
        for (seed, checkers) in other.fired {
            let labelled = checkers.iter().map(|checker| format!("{checker} in case {case}"));
            self.fired.entry(seed).or_default().extend(labelled);
        }
    }

    fn add(&mut self, seed: u64, outcome: &Outcome) {
        self.seeds.insert(seed);
        for violation in &outcome.violations {
            let fired = self.fired.entry(seed).or_default();
            fired.insert(violation.checker.to_string());
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;
    use crate::search::child::Violation;

    fn mutant(name: &'static str) -> &'static Mutant {
        let known = super::super::MUTANTS.iter().find(|mutant| mutant.name == name);
        known.expect("a bug of that name")
    }

    /// Fakes a run in which `sealed-twice` is reached from seed 2 on and detected from seed 3 on.
    /// `stale-leader-read` is always reached but never detected, and no other bug is reached.
    fn fake_run(run: Run, plant: Option<&str>) -> Outcome {
        let mut outcome = Outcome::default();
        outcome.bugs.insert("stale-leader-read".into(), 1);
        if run.0 >= 2 {
            outcome.bugs.insert("sealed-twice".into(), 5);
        }
        if run.0 >= 3 && plant == Some("sealed-twice") {
            let violation = |checker: Checker| Violation {
                at_ms: 1_500,
                checker,
                what: String::new(),
            };
            outcome.violations = vec![violation(Checker::Recovery), violation(Checker::Oracle)];
        }
        outcome
    }

    #[test]
    fn a_bug_is_tried_only_on_seeds_that_reach_its_code() {
        let runs = Mutex::new(Vec::new());
        let run = |run: Run, plant: Option<&str>| {
            runs.lock().push((run.0, plant.map(str::to_owned)));
            Ok(fake_run(run, plant))
        };
        let mutants = [mutant("sealed-twice"), mutant("watt-hour-lost")];
        let reported = Mutex::new(Vec::new());
        let outcome = all(run, &mutants, 0..5, 1, &|verdict: &Verdict| {
            reported.lock().push(verdict.name)
        })
        .expect("the search succeeds");
        let [caught, missed] = &outcome.verdicts[..] else {
            panic!("a verdict for each: {outcome:?}")
        };
        assert_eq!((caught.caught, caught.seed, caught.reached), (true, 3, 2));
        assert_eq!((caught.checker, caught.virtual_s), (Some(Checker::Oracle), 1.5));
        assert_eq!(caught.others, [Checker::Recovery].into());
        assert_eq!((missed.caught, missed.seed, missed.reached), (false, 4, 0));
        assert!(outcome.control.fired.is_empty());
        assert_eq!(outcome.control.seeds, (0..5).collect());
        assert_eq!(reported.into_inner(), ["sealed-twice", "watt-hour-lost"]);
        // Each seed runs once without a bug. Seeds 2 and 3 also run with the bug whose code they reach.
        let planted = || Some("sealed-twice".to_owned());
        let expected = [
            (0, None),
            (1, None),
            (2, None),
            (2, planted()),
            (3, None),
            (3, planted()),
            (4, None),
        ];
        assert_eq!(runs.into_inner(), expected);
    }

    #[test]
    fn a_search_starts_at_its_first_seed_and_ends_when_all_bugs_are_caught() {
        let run = |run: Run, plant: Option<&str>| Ok(fake_run(run, plant));
        let outcome = all(run, &[mutant("sealed-twice")], 2..u64::MAX, 2, &|_: &Verdict| ())
            .expect("the search succeeds");
        assert!(outcome.ok());
        assert_eq!(outcome.control.seeds, [2, 3].into());
    }

    #[test]
    fn violations_in_control_runs_are_reported_and_an_error_ends_the_search() {
        let mutants = [mutant("sealed-twice"), mutant("stale-leader-read")];
        let fires = |run: Run, _: Option<&str>| Ok(fake_run(run, Some("sealed-twice")));
        let outcome = all(fires, &mutants, 0..4, 2, &|_: &Verdict| ()).expect("the search succeeds");
        let checkers = ["oracle".to_owned(), "recovery".to_owned()].into();
        assert_eq!(outcome.control.fired, [(3, checkers)].into());
        assert!(!outcome.ok());
        let mut merged = Control::default();
        merged.merge("calm", outcome.control);
        assert!(merged.fired[&3].contains("oracle in case calm"), "{merged:?}");
        let fails = |_: Run, _: Option<&str>| Err(io::Error::other("no such program"));
        let error = all(fails, &mutants, 0..4, 1, &|_: &Verdict| ()).expect_err("the run fails");
        assert_eq!(error.to_string(), "no such program");
    }
}
