//! `sim shrink`: minimizes a failing case by removing every step, node, client and operation that the failure
//! doesn't need.
//!
//! It uses delta debugging: chunks are removed, largest first, as long as the same checker still reports a
//! violation, or the same expectation or program still fails in the same way. Each candidate runs in a child
//! process, exactly as a replay would. The search has a time budget.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use checkers::Checker;
use clap::Args;

use crate::faults::Fault;
use crate::report::overwrite;
use crate::scenario::mix::{Kind, Operation};
use crate::scenario::{Expect, RunSpec};
use crate::search::child::{self, CaseOutcome, Judgement, ProgramOutcome};
use crate::support::output;

/// Minimizes a failing seed or case.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShrinkArgs {
    /// A failing case file, or the name of a built-in example.
    #[arg(required_unless_present = "seed")]
    pub file: Option<PathBuf>,
    /// A failing seed.
    #[arg(long, conflicts_with = "file")]
    pub seed: Option<u64>,
    /// With --seed: the number of nodes; by default chosen by the seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// With --seed: virtual seconds until the last fault ends.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// With --seed: makes every disk acknowledge syncs without performing them, to demonstrate shrinking.
    #[arg(long)]
    pub lying_disks: bool,
    /// With --seed: a jointly founded cluster, as in `gridseal-sim run --parties`.
    #[arg(long, conflicts_with = "file")]
    pub parties: bool,
    /// Output file; by default `failed-<seed>.toml`, or `failed-<seed>-shrunk.toml` if that is the input.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// Time budget, in real seconds.
    #[arg(long, default_value_t = 600)]
    pub budget_s: u64,
    /// Maximum number of candidates; unlimited by default. The same limit gives the same result on any
    /// machine.
    #[arg(long, default_value_t = u64::MAX, hide_default_value = true)]
    pub tries: u64,
}

impl ShrinkArgs {
    /// Returns the case to shrink, loaded from the file or generated from the seed.
    fn case(&self) -> io::Result<RunSpec> {
        match (&self.file, self.seed) {
            (Some(file), _) => RunSpec::load(file, None, &[]).map_err(io::Error::other),
            (None, seed) => {
                let seed = seed.unwrap_or(0);
                let nodes = self.nodes.unwrap_or_else(|| RunSpec::founders(seed));
                Ok(RunSpec {
                    lying_disks: self.lying_disks,
                    ..if self.parties {
                        RunSpec::of_parties(seed, self.nodes, self.virtual_s * 1_000)
                    } else {
                        RunSpec::of_seed(seed, nodes, self.virtual_s * 1_000)
                    }
                }
                .with_steady_phase())
            }
        }
    }

    /// Chooses the file for the result, and checks that it can be written and is none of the case's inputs.
    fn output_file(&self, case: &RunSpec) -> io::Result<PathBuf> {
        let mut inputs = Vec::from_iter(self.file.clone());
        inputs.extend(case.input_files());

        let usual = PathBuf::from(format!("failed-{}.toml", case.seed));
        let out = if let Some(out) = &self.out {
            out.clone()
        } else if study::overwritten_input(&inputs, std::slice::from_ref(&usual)).is_some() {
            // A search that stopped early is continued by shrinking its result, which must work without
            // further options.
            PathBuf::from(format!("failed-{}-shrunk.toml", case.seed))
        } else {
            usual
        };

        overwrite::check(&inputs, vec![out.clone()])?;
        output::can_write(Some(&out))?;
        Ok(out)
    }

    /// Shrinks the case, writes the result to a file, and returns both the result and the path. Returns
    /// `None` if the case doesn't fail.
    pub(crate) fn shrink(&self) -> io::Result<Option<(RunSpec, PathBuf)>> {
        let mut case = self.case()?;
        let out = self.output_file(&case)?;

        // Any name beside the output could be that of a user's file.
        let drafts = tempfile::Builder::new().prefix("gridseal-shrink-").tempdir()?;
        let draft = drafts.path().join("candidate.toml");
        #[expect(
            clippy::disallowed_methods,
            reason = "only limits the search's real time; no run depends on it"
        )]
        let began = std::time::Instant::now();
        let budget = Duration::from_secs(self.budget_s);
        eprintln!("running the original case");
        let first = run_candidate(&case, &draft, budget)?;
        if let Some(refusal) = first.outcome.refusal() {
            return Err(io::Error::other(format!("the scenario {refusal}")));
        }
        let Some(goal) = Goal::of(&case, &first) else {
            if case.trade.is_some()
                && let Some(why) = first.unmet.first()
            {
                return Err(io::Error::other(format!("this failure can't be shrunk: {why}")));
            }
            return Ok(None);
        };
        server::errln!("shrinking to what is needed to {goal}");
        let at_ms = goal.failed_at(&case, &first).unwrap_or(case.duration_ms);
        let original = std::mem::replace(&mut case.expect, vec![goal.expectation()]);
        let needs_faults = goal.needs_faults(&case, &draft, budget)?;
        // A candidate that takes much longer than the original has hung, which is a different failure.
        let limit = Duration::from_secs_f64(first.outcome.wall_s * 3.0 + 20.0);

        let mut smallest = goal.regression_test(&case, &original, &first);
        let save = |test: &RunSpec| output::replace(&out, &test.to_toml_for(&out));
        server::errln!("each smaller case is saved to {}", out.display());

        let mut error = None;
        let mut tried = 0;
        let mut stopped_early = false;
        let mut try_candidate = |candidate: &RunSpec| -> io::Result<Option<u64>> {
            let run = run_candidate(candidate, &draft, limit)?;
            let at_ms = goal.failed_at(candidate, &run);
            if at_ms.is_none() || (needs_faults && !goal.needs_faults(candidate, &draft, limit)?) {
                return Ok(None);
            }

            smallest = goal.regression_test(candidate, &original, &run);
            save(&smallest)?;
            Ok(at_ms)
        };
        let mut fails = |candidate: &RunSpec| {
            if began.elapsed() >= budget || tried >= self.tries || error.is_some() {
                stopped_early = true;
                return None;
            }

            tried += 1;
            try_candidate(candidate).unwrap_or_else(|e| {
                error = Some(e);
                None
            })
        };

        let operations = first.outcome.counts.get("operations").copied().unwrap_or(0);
        minimize_case(case, at_ms, operations, &mut fails);
        if let Some(error) = error {
            return Err(error);
        }

        eprintln!("{tried} candidates in {:.0} s", began.elapsed().as_secs_f64());
        if stopped_early {
            server::errln!(
                "stopped by --budget-s or --tries; shrink {} to continue",
                out.display()
            );
        }

        save(&smallest)?;
        Ok(Some((smallest, out)))
    }
}

/// The failure that every candidate must keep.
enum Goal {
    /// This checker reports a violation.
    Violation(Checker),
    /// A user's program fails in this way, which this checker reports.
    Program(ProgramFailure, Checker),
    /// All guarantees hold, but an expectation gets this verdict.
    Unmet(Expect, Judgement),
}

/// What distinguishes one failure of a program from another.
#[derive(Debug, PartialEq, Eq)]
struct ProgramFailure {
    name: String,
    kind: String,
    exit_code: Option<i32>,
    /// The words without digits in its last line of output. Many languages exit with 1 after any exception,
    /// so that nothing else tells a failed assertion from a crash.
    last_words: Vec<String>,
}

impl ProgramFailure {
    fn of(program: &ProgramOutcome) -> Option<Self> {
        let last_line = program.output.iter().rfind(|line| !line.text.is_empty());
        let words = last_line
            .into_iter()
            .flat_map(|line| line.text.split_whitespace());
        let words = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
        Some(ProgramFailure {
            name: program.name.clone(),
            kind: program.failure.clone()?,
            exit_code: program.exit_code,
            last_words: words.map(str::to_owned).collect(),
        })
    }
}

impl Goal {
    /// Returns the failure of a run, if any. A program's failure comes first, since a dishonest leader
    /// violates guarantees on purpose. Other violations come next, because they end the run early, which
    /// fails expectations as a side effect.
    fn of(case: &RunSpec, run: &CaseOutcome) -> Option<Goal> {
        let violations = &run.outcome.violations;
        let failed = run.programs.iter().filter(|program| program.failure.is_some());
        let failure = failed
            .min_by_key(|program| program.ended_ms)
            .and_then(ProgramFailure::of);
        let reported = violations
            .iter()
            .find(|found| matches!(found.checker, Checker::Program | Checker::Lockstep));
        if let Some((failure, violation)) = failure.zip(reported) {
            return Some(Goal::Program(failure, violation.checker));
        }
        if let Some(violation) = violations.first() {
            return Some(Goal::Violation(violation.checker));
        }
        let mut judged = case.expect.iter().zip(run.judgements());
        let (expect, judgement) =
            judged.find(|(expect, judgement)| expect.broken().is_none() && !judgement.met)?;
        Some(Goal::Unmet(expect.clone(), judgement))
    }

    fn expectation(&self) -> Expect {
        match self {
            Goal::Violation(checker) | Goal::Program(_, checker) => Expect::Breaks(*checker),
            Goal::Unmet(expect, _) => expect.clone(),
        }
    }

    /// Gives the shrunk case expectations with which it fails now, and passes once the bug is mended. They
    /// never include the violation that was preserved. Other violations that the `original` expected stay
    /// expected, if they still occur in its `run`.
    fn regression_test(&self, shrunk: &RunSpec, original: &[Expect], run: &CaseOutcome) -> RunSpec {
        let own = self.expectation();
        let occurs = |checker: Checker| {
            run.outcome
                .violations
                .iter()
                .any(|found| found.checker == checker)
        };
        let mut expect = original.to_vec();
        expect.retain(|other| *other != own && other.broken().is_some_and(occurs));
        expect.extend(own.broken().is_none().then_some(own));

        let mut test = RunSpec {
            expect,
            ..shrunk.clone()
        };
        if test.about.is_empty() {
            test.about = format!("Shrunk from {}, to {self}.", test.title);
        }
        test
    }

    /// Returns the time at which the run showed this failure, if it did.
    fn failed_at(&self, case: &RunSpec, run: &CaseOutcome) -> Option<u64> {
        let violations = &run.outcome.violations;
        match self {
            // A program that has come to fail in addition would still do so after the fix.
            Goal::Violation(_) if run.programs.iter().any(|program| program.failure.is_some()) => None,
            Goal::Violation(checker) => {
                Some(violations.iter().find(|found| found.checker == *checker)?.at_ms)
            }
            Goal::Program(failure, _) => {
                let mut programs = run.programs.iter();
                let same = programs.find(|program| ProgramFailure::of(program).as_ref() == Some(failure))?;
                Some(same.ended_ms)
            }
            Goal::Unmet(expect, judgement) => {
                let mut judged = case.expect.iter().zip(run.judgements());
                let is_same = judged.any(|(other, found)| other == expect && found == *judgement);
                (violations.is_empty() && is_same).then_some(case.duration_ms)
            }
        }
    }

    /// Whether the program or the expectation succeeds without the case's faults. If that is true of the
    /// original, it must be true of each candidate. Otherwise one could fail for a trivial reason, such as a
    /// write that is missing because no client writes.
    fn needs_faults(&self, case: &RunSpec, draft: &Path, limit: Duration) -> io::Result<bool> {
        if matches!(self, Goal::Violation(_)) {
            return Ok(false);
        }
        let mut fault_free = RunSpec {
            drawn: false,
            rough: false,
            ..case.clone()
        };
        fault_free.steps.retain(|(_, fault)| fault.is_order());
        fault_free.expect.retain(|expect| expect.broken().is_none());
        let run = run_candidate(&fault_free, draft, limit)?;
        Ok(run.unmet.is_empty() && run.outcome.violations.is_empty())
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Goal::Violation(checker) => write!(f, "violate {checker}"),
            Goal::Program(failure, _) => {
                write!(f, "make the program `{}` fail in the same way", failure.name)
            }
            Goal::Unmet(expect, _) => write!(f, "fail `{expect}`"),
        }
    }
}

/// Writes a case to the file `draft` and replays it in a child process.
fn run_candidate(case: &RunSpec, draft: &Path, limit: Duration) -> io::Result<CaseOutcome> {
    std::fs::write(draft, case.to_toml())?;
    let executable = std::env::current_exe()?;
    child::run_case(&executable, &[OsString::from("replay"), draft.into()], limit)
}

/// Minimizes a case that fails at `at_ms` and performs `operations` client operations. `fails` runs a
/// candidate and returns the time at which it shows the same failure, if it does. To stop the search, `fails`
/// can return `None` from then on: no further candidate is accepted, so the search ends quickly.
fn minimize_case(
    mut case: RunSpec,
    at_ms: u64,
    operations: u64,
    fails: &mut dyn FnMut(&RunSpec) -> Option<u64>,
) -> RunSpec {
    // Try dropping the steps at the very end. Most of them heal faults and are added to every plan anyway,
    // but some may be real faults.
    let mut trimmed = case.clone();
    trimmed.steps.retain(|(at, _)| *at < case.duration_ms);
    let at_ms = match fails(&trimmed) {
        Some(at_ms) => {
            case = trimmed;
            at_ms
        }
        None => at_ms,
    };
    let mut shrinker = Shrinker { case, at_ms, fails };
    shrinker.shorten();
    loop {
        let before = shrinker.case.clone();
        shrinker.remove_steps();
        shrinker.simplify_environment();
        shrinker.remove_nodes();
        shrinker.remove_clients();
        shrinker.shorten();
        shrinker.simplify_times();
        if shrinker.case == before {
            break;
        }
    }
    shrinker.mute_operations(operations);
    shrinker.case
}

struct Shrinker<'a> {
    case: RunSpec,
    /// The time at which the current `case` fails.
    at_ms: u64,
    fails: &'a mut dyn FnMut(&RunSpec) -> Option<u64>,
}

impl Shrinker<'_> {
    /// Adopts the candidate if it still fails, and returns whether it did.
    fn try_candidate(&mut self, what: &str, candidate: RunSpec) -> bool {
        if candidate == self.case {
            return false;
        }
        let Some(at_ms) = (self.fails)(&candidate) else {
            return false;
        };
        self.at_ms = at_ms;
        self.case = candidate;
        eprintln!(
            "  {what}: {} steps, {} nodes, {} clients, {} ms",
            self.case.steps.len(),
            self.case.nodes,
            self.case.clients,
            self.case.duration_ms
        );
        true
    }

    fn try_edit(&mut self, what: &str, edit: impl FnOnce(&mut RunSpec)) -> bool {
        let mut candidate = self.case.clone();
        edit(&mut candidate);
        self.try_candidate(what, candidate)
    }

    /// Tries to end the run just after the failure, or else at a fraction of its duration.
    fn shorten(&mut self) {
        // Once it is mended, a program needs its whole time.
        if self.case.has_programs() {
            return;
        }
        let current = self.case.duration_ms;
        let mut ends = vec![current / 4, current / 2, current * 3 / 4];
        if self.at_ms < current {
            ends.insert(0, self.at_ms + 1);
        }
        let min_ms = self
            .case
            .trade
            .as_ref()
            .map_or(1_000, |trade| trade.last_ms() + 1);
        for end in ends {
            let end = end.max(min_ms);
            if end < self.case.duration_ms
                && self.try_edit("shorter", |case| {
                    case.duration_ms = end;
                    case.steps.retain(|(at, _)| *at < end);
                })
            {
                return;
            }
        }
    }

    fn remove_steps(&mut self) {
        let steps = self.case.steps.clone();
        minimize(steps, |remaining| {
            self.try_edit("fewer steps", |case| case.steps = remaining.to_vec())
        });
    }

    /// Tries to remove bad links and clock skew, generated faults, Byzantine nodes, and each kind of
    /// operation in turn.
    fn simplify_environment(&mut self) {
        self.try_edit("no generated logs", |case| case.mix.generated_logs = false);
        self.try_edit("no faults in the final checks", |case| case.mix.thorough = false);
        self.try_edit("perfect links", |case| case.rough = false);
        self.try_edit("no generated faults", |case| case.drawn = false);
        self.try_edit("no Byzantine node", |case| {
            case.corrupt.clear();
            case.steps.retain(|(_, fault)| !matches!(fault, Fault::Wrong(_)));
        });
        self.try_edit("no adoption of the newest rules", |case| {
            case.mix.adopts_newest = false;
            case.mix.disable_unusable_market(case.rules);
        });
        for kind in Kind::all().filter(|kind| *kind != Operation::Settle.into()) {
            self.try_edit(&format!("no {}", kind.name()), |case| {
                case.mix.disable(kind, case.rules)
            });
        }
    }

    fn remove_nodes(&mut self) {
        // A program may rely on each of its addresses, and a trade's meters have their nodes.
        if self.case.has_programs() || self.case.trade.is_some() {
            return;
        }
        for nodes in [1, 3, 4, 5, 6, 7] {
            if nodes < self.case.nodes
                && self.try_edit("fewer nodes", |case| {
                    case.nodes = nodes;
                    let joiners = case.joiners();
                    case.steps
                        .retain_mut(|(_, fault)| fit_to_cluster(fault, nodes, &joiners));
                    let tolerated_faulty = RunSpec::tolerated_faulty(nodes);
                    let byzantine = std::mem::take(&mut case.corrupt).into_iter();
                    case.corrupt = byzantine
                        .filter(|(node, _)| *node <= nodes)
                        .take(tolerated_faulty)
                        .collect();
                    case.steps.retain(|(_, fault)| match fault {
                        Fault::Wrong(node) => case.corrupt.contains_key(node),
                        _ => true,
                    });
                })
            {
                return;
            }
        }
    }

    fn remove_clients(&mut self) {
        for clients in [1, 2, 3] {
            if clients < self.case.clients && self.try_edit("fewer clients", |case| case.clients = clients) {
                return;
            }
        }
    }

    /// Tries to round the times of steps down to seconds or tenths of a second, and to halve pauses.
    fn simplify_times(&mut self) {
        for i in 0..self.case.steps.len() {
            for unit in [1_000, 100] {
                let round = |case: &mut RunSpec| {
                    case.steps[i].0 = case.steps[i].0 / unit * unit;
                    case.steps.sort_by_key(|(at, _)| *at);
                };
                if self.try_edit("rounder times", round) {
                    break;
                }
            }
            self.try_edit("shorter pause", |case| {
                if let Fault::Pause(_, ms) = &mut case.steps[i].1 {
                    *ms = (*ms / 2).max(100);
                }
            });
        }
    }

    /// Mutes as many client operations as possible. Muting a key that no client reaches has no effect on the
    /// run.
    fn mute_operations(&mut self, operations: u64) {
        let max_per_client = operations.min(2_000);
        let keys: Vec<String> = (1..=self.case.clients)
            .flat_map(|client| (1..=max_per_client).map(move |n| format!("c{client}-{n}")))
            .collect();
        let already_muted = self.case.mute.clone();
        minimize(keys.clone(), |remaining| {
            let remaining: BTreeSet<&String> = remaining.iter().collect();
            self.try_edit("fewer operations", |case| {
                case.mute = keys
                    .iter()
                    .filter(|key| !remaining.contains(key))
                    .cloned()
                    .chain(already_muted.clone())
                    .collect();
            })
        });
    }
}

/// Whether a fault still applies to a cluster of `nodes` founders and these `joiners`. Removes nodes that no
/// longer exist from a partition.
fn fit_to_cluster(fault: &mut Fault, nodes: u64, joiners: &BTreeSet<u64>) -> bool {
    let exists = |node: &u64| *node <= nodes || joiners.contains(node);
    match fault {
        Fault::Partition(side) | Fault::TunnelMtu(side, _) => {
            side.retain(exists);
            !side.is_empty() && u64::try_from(side.len()).is_ok_and(|n| n < nodes)
        }
        Fault::Ends(cut) => fit_to_cluster(cut, nodes, joiners),
        other => other.nodes().iter().all(exists),
    }
}

/// Removes chunks of `items`, largest first, whenever `still_fails` accepts the remaining items.
fn minimize<T: Clone>(mut items: Vec<T>, mut still_fails: impl FnMut(&[T]) -> bool) {
    let mut chunk = items.len();
    while chunk > 0 && !items.is_empty() {
        let mut at = 0;
        while at < items.len() {
            let end = (at + chunk).min(items.len());
            let rest: Vec<T> = items[..at].iter().chain(&items[end..]).cloned().collect();
            if still_fails(&rest) {
                items = rest;
            } else {
                at = end;
            }
        }
        chunk /= 2;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use server::byzantine::{ByzantineConfig, Misbehaviour};

    use super::*;
    use crate::scenario::Mix;

    fn outcome(mut fields: Value) -> CaseOutcome {
        fields["trace"] = json!("");
        fields["virtual_s"] = json!(1.0);
        fields["wall_s"] = json!(1.0);
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn a_program_must_keep_its_own_failure() {
        let run = |name: &str, exit_code: i32, text: &str| {
            outcome(json!({
                "violations": [{"at_ms": 1, "checker": "forgery", "what": ""}, {"at_ms": 5, "checker": "program", "what": ""}],
                "programs": [{"name": name, "failure": "exit", "exit_code": exit_code, "ended_ms": 5, "output": [{"at_ms": 5, "text": text}]}],
            }))
        };
        let case = RunSpec::default();
        let goal = Goal::of(&case, &run("ann", 1, "stale read of 17")).unwrap();
        assert_eq!(goal.failed_at(&case, &run("ann", 1, "stale read of 4")), Some(5));
        for other in [
            run("bob", 1, "stale read of 17"),
            run("ann", 2, "stale read of 17"),
            run("ann", 1, "IndexError"),
        ] {
            assert_eq!(goal.failed_at(&case, &other), None);
        }
    }

    #[test]
    fn an_expectation_must_keep_its_cause_but_not_its_wording() {
        let run = |cause: Option<&str>, why: &str| {
            outcome(
                json!({"violations": [], "expectations": [{"met": true}, {"met": true}, {"met": false, "cause": cause, "why": why}]}),
            )
        };
        let case = RunSpec {
            expect: vec![Expect::Certified, Expect::Leads(1, 5)],
            ..RunSpec::default()
        };
        let goal = Goal::of(&case, &run(Some("missing"), "a")).unwrap();
        assert_eq!(goal.expectation(), Expect::Leads(1, 5));
        let is_kept = [Some("missing"), Some("wrong"), None]
            .map(|cause| goal.failed_at(&case, &run(cause, "b")).is_some());
        assert_eq!(is_kept, [true, false, false]);
    }

    #[test]
    fn shrinking_keeps_only_what_the_failure_needs() {
        let case = RunSpec::of_seed(3, 5, 30_000);
        assert!(case.steps.len() > 8);
        let crash = Fault::crash(2, None);
        let mut steps = case.steps.clone();
        steps.insert(0, (3_123, crash.clone()));
        let mut runs = 0;
        // The failure needs a crash of node 2, at least three nodes, two clients, seal operations, 3.5 s, and
        // operation c2-7.
        let mut fails = |candidate: &RunSpec| {
            runs += 1;
            let needed = !candidate.mute.contains("c2-7")
                && candidate.clients >= 2
                && candidate.nodes >= 3
                && candidate.mix.has(Operation::Seal)
                && candidate.duration_ms > 3_500;
            candidate
                .steps
                .iter()
                .find(|(_, fault)| *fault == crash)
                .filter(|_| needed)
                .map(|_| 40_000)
        };
        let byzantine = ByzantineConfig {
            from: 77,
            what: Misbehaviour::Books,
        };
        let corrupt = [(2, byzantine)].into();
        let minimized = minimize_case(
            RunSpec {
                steps,
                corrupt,
                ..case
            },
            40_000,
            40,
            &mut fails,
        );
        let kinds: Vec<&Fault> = minimized.steps.iter().map(|(_, fault)| fault).collect();
        assert_eq!(kinds, [&crash]);
        assert_eq!(minimized.steps[0].0 % 1_000, 0, "the crash time is rounded");
        assert_eq!(
            (minimized.nodes, minimized.clients, minimized.rough),
            (3, 2, false)
        );
        assert!(minimized.corrupt.is_empty(), "the Byzantine node is not needed");
        assert!(minimized.duration_ms < 8_000, "{}", minimized.duration_ms);
        assert!(!minimized.mix.has(Operation::Read));
        assert!(!minimized.mix.has(Operation::Trade));
        assert_eq!(
            minimized.mix.weight(Operation::Seal),
            Mix::default().weight(Operation::Seal)
        );
        assert_eq!(
            minimized.mute.len(),
            2 * 40 - 1,
            "all operations but one are muted"
        );
        assert!(runs < 400, "{runs} runs");
    }

    #[test]
    fn a_case_is_unchanged_if_no_smaller_one_fails() {
        let case = RunSpec::of_seed(5, 5, 30_000);
        assert_eq!(minimize_case(case.clone(), 100, 5, &mut |_| None), case);
    }

    #[test]
    fn faults_are_adapted_to_smaller_clusters() {
        let mut partition = Fault::Partition([1, 5].into());
        let none = BTreeSet::new();
        assert!(fit_to_cluster(&mut partition, 3, &none));
        assert_eq!(partition, Fault::Partition([1].into()));
        assert!(!fit_to_cluster(&mut Fault::Partition([4, 5].into()), 3, &none));
        assert!(!fit_to_cluster(&mut Fault::OneWay(1, 4), 3, &none));
        assert!(fit_to_cluster(&mut Fault::Heal, 1, &none));
        assert!(fit_to_cluster(&mut Fault::Promote(6), 3, &[6].into()));
        assert!(!fit_to_cluster(&mut Fault::Promote(5), 3, &[6].into()));
    }
}
