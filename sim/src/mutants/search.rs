//! Runs seeds, one child process each, until a bug is detected.
//!
//! Each seed first runs once without a bug, and no checker may fire. Runs are deterministic, so a bug whose code that run never reached
//! is skipped for the seed. A bug that few seeds expose has a targeted case, which is tried first.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::list::Mutant;
use crate::support::child::{self, Outcome};

/// What a run may take. One of thirty virtual seconds takes a few real ones on an idle machine.
const PATIENCE: Duration = Duration::from_secs(150);

/// What became of one bug.
#[derive(Clone, Debug, Serialize)]
pub struct Verdict {
    /// Which.
    pub name: &'static str,
    /// Whether a checker named for it noticed.
    pub caught: bool,
    /// The seed of that run; of the last one if it was not caught.
    pub seed: u64,
    /// Whether that run was the bug's own case, and no seed as it is drawn.
    pub aimed: bool,
    /// Virtual seconds until it was noticed, or until the last run ended.
    pub virtual_s: f64,
    /// Who noticed: the checker named for it, or, if only others did, the first of those.
    pub checker: Option<String>,
    /// Who was to notice: the one who did, or the first of those who should have.
    pub expected_checker: &'static str,
    /// All checkers named for it.
    pub expected: &'static [&'static str],
    /// Who else noticed something, on this seed or on earlier ones.
    pub others: BTreeSet<String>,
    /// Whether a node joined in these runs.
    pub joiner: bool,
    /// On how many of those seeds the wrong code is reached.
    pub reached: u64,
}

/// Runs without a bug, on the seeds on which bugs were looked for.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Control {
    /// Seeds run.
    pub seeds: BTreeSet<u64>,
    /// What fired all the same: seed, and which checkers. Must be empty.
    pub fired: BTreeMap<u64, BTreeSet<String>>,
}

/// A seed, and whether a node joins.
type Run = (u64, bool);

/// Searches seed by seed, in parallel; each seed is run only for the bugs not yet caught.
///
/// # Errors
/// The simulator can't be started, or has no such bugs.
pub(super) fn all(
    run: impl Fn(Run, Option<&str>) -> io::Result<Outcome> + Sync,
    mutants: &[&'static Mutant],
    max_seeds: u64,
    jobs: usize,
    tell: &(impl Fn(&Verdict) + Sync),
) -> io::Result<super::Outcome> {
    let mut verdicts: Vec<Verdict> = mutants.iter().map(|mutant| Verdict::open(mutant)).collect();
    let mut control = Control::default();
    let seeds: Vec<u64> = (0..max_seeds).collect();
    for seeds in seeds.chunks(jobs.max(1)) {
        let open = || verdicts.iter().filter(|verdict| !verdict.caught);
        let joiner: BTreeSet<bool> = open().map(|verdict| verdict.joiner).collect();
        let runs: Vec<Run> = seeds
            .iter()
            .flat_map(|seed| joiner.iter().map(|joiner| (*seed, *joiner)))
            .collect();
        let plain = child::each(runs, jobs, |plain| Ok((plain, run(plain, None)?)))?;
        for (run, outcome) in &plain {
            control.add(run.0, outcome);
        }
        let plain: BTreeMap<Run, Outcome> = plain.into_iter().collect();
        for &seed in seeds {
            let open = verdicts.iter_mut().filter(|verdict| !verdict.caught);
            child::each(open, jobs, |verdict| {
                verdict.seed = seed;
                let this = (seed, verdict.joiner);
                // One that was given up tells nothing of what it reached.
                let reached = plain
                    .get(&this)
                    .is_none_or(|plain| plain.bugs.is_empty() || plain.bugs.contains_key(verdict.name));
                if reached {
                    verdict.judge(&run(this, Some(verdict.name))?);
                }
                if verdict.caught || seed + 1 == max_seeds {
                    tell(verdict);
                }
                Ok(())
            })?;
        }
    }
    Ok(super::Outcome { verdicts, control })
}

/// Tries the bug's targeted case, `sim/planted/cases/NAME.toml`. `None` if there is none, or no seed of it exposes the bug.
///
/// # Errors
/// As [`run`]; or the case is invalid, or fails without the bug.
pub(super) fn aimed(binary: &Path, mutant: &Mutant, max_seeds: u64) -> io::Result<Option<Verdict>> {
    let file = format!(
        "{}/planted/cases/{}.toml",
        env!("CARGO_MANIFEST_DIR"),
        mutant.name
    );
    if !Path::new(&file).exists() {
        return Ok(None);
    }
    let first = seed_of(&file)?;
    let replay = |seed: u64, plant: Option<&str>| {
        let args = ["replay", &file, "--seed", &seed.to_string()].map(Into::into);
        start(binary, args.into(), plant)
    };
    search_case(replay, mutant, first..first.saturating_add(max_seeds))
}

/// Reads only the seed of a case file; the child process validates the rest.
fn seed_of(file: &str) -> io::Result<u64> {
    #[derive(Deserialize)]
    struct Seeded {
        #[serde(default)]
        seed: u64,
    }
    match toml::from_str(&std::fs::read_to_string(file)?) {
        Ok(Seeded { seed }) => Ok(seed),
        Err(error) => Err(io::Error::other(format!("{file}: {error}"))),
    }
}

/// Runs a case with one seed after another, because any change to the code changes what a seed does.
fn search_case(
    replay: impl Fn(u64, Option<&str>) -> io::Result<Outcome>,
    mutant: &Mutant,
    seeds: Range<u64>,
) -> io::Result<Option<Verdict>> {
    let mut verdict = Verdict::open(mutant);
    verdict.aimed = true;
    for seed in seeds.clone() {
        verdict.seed = seed;
        verdict.judge(&replay(seed, Some(mutant.name))?);
        if (verdict.caught || seed == seeds.start)
            && let Some(violation) = replay(seed, None)?.violations.first()
        {
            return Err(io::Error::other(format!(
                "the case of {} fails with seed {seed} even without the bug: {}",
                mutant.name, violation.what
            )));
        }
        if verdict.caught {
            return Ok(Some(verdict));
        }
    }
    Ok(None)
}

/// Runs one in a process of its own.
///
/// # Errors
/// It can't be started, or refuses the bug's name.
pub(super) fn run(binary: &Path, (seed, joiner): Run, plant: Option<&str>) -> io::Result<Outcome> {
    // Five always: with as many as the seed draws, a bug that takes a lucky seed would take a luckier one.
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
    let outcome = child::run(binary, &args, PATIENCE)?;
    match outcome.violations.first() {
        Some(first) if first.checker == child::REFUSED => Err(io::Error::other(first.what.clone())),
        _ => Ok(outcome),
    }
}

impl Verdict {
    /// Before anything ran.
    fn open(mutant: &Mutant) -> Self {
        Verdict {
            name: mutant.name,
            caught: false,
            seed: 0,
            aimed: false,
            virtual_s: 0.0,
            checker: None,
            expected_checker: mutant.expected.first().copied().unwrap_or_default(),
            expected: mutant.expected,
            others: BTreeSet::new(),
            joiner: mutant.joiner,
            reached: 0,
        }
    }

    /// Takes in what a run with the bug said.
    fn judge(&mut self, said: &Outcome) {
        self.reached += 1;
        self.virtual_s = said.virtual_s;
        for violated in &said.violations {
            self.others.insert(violated.checker.clone());
            self.checker.get_or_insert_with(|| violated.checker.clone());
        }
        let hit = said.violations.iter().find_map(|violated| {
            let named = self.expected.iter().find(|name| **name == violated.checker)?;
            Some((*named, violated.at_ms))
        });
        if let Some((named, at_ms)) = hit {
            self.caught = true;
            self.expected_checker = named;
            self.checker = Some(named.to_owned());
            self.others.remove(named);
            // What is checked at the end has no time of its own.
            if at_ms > 0 {
                self.virtual_s = Duration::from_millis(at_ms).as_secs_f64();
            }
        }
    }
}

impl Control {
    fn add(&mut self, seed: u64, outcome: &Outcome) {
        self.seeds.insert(seed);
        for violated in &outcome.violations {
            let fired = self.fired.entry(seed).or_default();
            fired.insert(violated.checker.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;
    use crate::support::child::Violation;

    fn mutant(name: &'static str) -> &'static Mutant {
        let known = super::super::MUTANTS.iter().find(|mutant| mutant.name == name);
        known.expect("a bug of that name")
    }

    /// A bug that is reached from seed 2 on, and noticed in seed 3; nobody reaches another.
    fn said(run: Run, plant: Option<&str>) -> Outcome {
        let mut outcome = Outcome::default();
        outcome.bugs.insert("lease-read".into(), 1);
        if run.0 >= 2 {
            outcome.bugs.insert("sealed-twice".into(), 5);
        }
        if run.0 >= 3 && plant == Some("sealed-twice") {
            let violated = |checker: &str| Violation {
                at_ms: 1_500,
                checker: checker.into(),
                what: String::new(),
            };
            outcome.violations = vec![violated("recovery"), violated("oracle")];
        }
        outcome
    }

    #[test]
    fn a_bug_is_tried_only_on_seeds_that_reach_its_code() {
        let runs = Mutex::new(Vec::new());
        let run = |run: Run, plant: Option<&str>| {
            runs.lock().push((run.0, plant.map(str::to_owned)));
            Ok(said(run, plant))
        };
        let mutants = [mutant("sealed-twice"), mutant("watt-hour-lost")];
        let told = Mutex::new(Vec::new());
        let outcome = all(run, &mutants, 5, 1, &|verdict: &Verdict| {
            told.lock().push(verdict.name)
        })
        .expect("they run");
        let [caught, missed] = &outcome.verdicts[..] else {
            panic!("a verdict for each: {outcome:?}")
        };
        assert_eq!((caught.caught, caught.seed, caught.reached), (true, 3, 2));
        assert_eq!(
            (caught.checker.as_deref(), caught.virtual_s),
            (Some("oracle"), 1.5)
        );
        assert_eq!(caught.others, ["recovery".to_owned()].into());
        assert_eq!((missed.caught, missed.seed, missed.reached), (false, 4, 0));
        assert!(outcome.control.fired.is_empty());
        assert_eq!(outcome.control.seeds, (0..5).collect());
        assert_eq!(told.into_inner(), ["sealed-twice", "watt-hour-lost"]);
        // Each seed once without a bug, and two with the one that is reached there.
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
    fn a_case_is_tried_with_further_seeds_and_must_pass_without_the_bug() {
        let bug = mutant("sealed-twice");
        let replay = |seed, plant: Option<&str>| Ok(said((seed, false), plant));
        let verdict = search_case(replay, bug, 1..9).expect("it runs").expect("caught");
        assert_eq!((verdict.caught, verdict.aimed, verdict.seed), (true, true, 3));
        assert!(search_case(replay, bug, 1..3).expect("it runs").is_none());
        let always_fails = |seed, _: Option<&str>| replay(seed, Some(bug.name));
        let error = search_case(always_fails, bug, 1..9).expect_err("it proves nothing");
        assert!(error.to_string().contains("seed 3 even without"), "{error}");
        let only_control_fails = |seed, plant: Option<&str>| replay(seed, plant.xor(Some(bug.name)));
        assert!(search_case(only_control_fails, bug, 3..9).is_err());
    }

    #[test]
    fn what_fires_without_a_bug_is_told_and_the_first_error_ends_it() {
        let mutants = [mutant("sealed-twice"), mutant("lease-read")];
        let fires = |run: Run, _: Option<&str>| Ok(said(run, Some("sealed-twice")));
        let outcome = all(fires, &mutants, 4, 2, &|_: &Verdict| ()).expect("they run");
        let checkers = ["oracle".to_owned(), "recovery".to_owned()].into();
        assert_eq!(outcome.control.fired, [(3, checkers)].into());
        assert!(!outcome.ok());
        let fails = |_: Run, _: Option<&str>| Err(io::Error::other("no such program"));
        let error = all(fails, &mutants, 4, 1, &|_: &Verdict| ()).expect_err("it can't run");
        assert_eq!(error.to_string(), "no such program");
    }
}
