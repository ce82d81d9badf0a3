//! The failure that shrinking preserves, and the runs that show whether a candidate has it.

use std::ffi::OsString;
use std::fmt;
use std::io;
use std::path::Path;
use std::time::Duration;

use checkers::Checker;

use crate::scenario::{Expect, RunSpec};
use crate::search::child::{self, CaseOutcome, Judgement, ProgramOutcome};

/// The failure that every candidate must keep.
pub(super) enum Goal {
    /// This checker reports a violation.
    Violation(Checker),
    /// A user's program fails in this way, which this checker reports.
    Program(ProgramFailure, Checker),
    /// All guarantees hold, but an expectation gets this verdict.
    Unmet(Expect, Judgement),
}

/// What distinguishes one failure of a program from another.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ProgramFailure {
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
    /// fails expectations as a side effect. An expectation that wasn't checked comes last, since it usually
    /// stays so without any fault.
    pub(super) fn of(case: &RunSpec, run: &CaseOutcome) -> Option<Goal> {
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

        let judged = case.expect.iter().zip(run.judgements());
        let unmet = judged.filter(|(expect, judgement)| expect.broken().is_none() && !judgement.met);
        let (expect, judgement) = unmet.min_by_key(|(_, judgement)| !judgement.is_violated())?;
        Some(Goal::Unmet(expect.clone(), judgement))
    }

    pub(super) fn expectation(&self) -> Expect {
        match self {
            Goal::Violation(checker) | Goal::Program(_, checker) => Expect::Breaks(*checker),
            Goal::Unmet(expect, _) => expect.clone(),
        }
    }

    /// Gives the shrunk case expectations with which it fails now, and passes once the bug is mended. They
    /// never include the violation that was preserved. Other violations that the `original` expected stay
    /// expected, if they still occur in its `run`.
    pub(super) fn regression_test(
        &self,
        shrunk: &RunSpec,
        original: &[Expect],
        run: &CaseOutcome,
    ) -> RunSpec {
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
    pub(super) fn failed_at(&self, case: &RunSpec, run: &CaseOutcome) -> Option<u64> {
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
                // A wait that never ends misses a deadline just as a long one does.
                let is_miss = expect.is_deadline() && judgement.is_violated();
                let is_same = judged.any(|(other, found)| {
                    other == expect && (found == *judgement || (is_miss && found.is_violated()))
                });
                (violations.is_empty() && is_same).then_some(case.duration_ms)
            }
        }
    }

    /// Whether a smaller case could fail for a trivial reason, such as a write that is missing because no client
    /// writes. A trade's clients stay as they are, so a deadline that they miss is really missed.
    pub(super) fn can_fail_trivially(&self, case: &RunSpec) -> bool {
        match self {
            Goal::Violation(_) => false,
            Goal::Program(..) => true,
            Goal::Unmet(expect, _) => !(expect.is_deadline() && case.trade.is_some()),
        }
    }
}

/// Tells whether the program or the expectation succeeds without a case's faults. If that is true of the
/// original, it must be true of each candidate.
#[derive(Default)]
pub(super) struct FaultFreeRuns {
    /// Most candidates differ only in their faults, and so share this run.
    results: Vec<(RunSpec, bool)>,
}

impl FaultFreeRuns {
    pub(super) fn passes(&mut self, case: &RunSpec, draft: &Path, limit: Duration) -> io::Result<bool> {
        let mut fault_free = RunSpec {
            rough: false,
            ..case.clone()
        };
        fault_free.steps.retain(|(_, step)| step.is_order());
        fault_free.expect.retain(|expect| expect.broken().is_none());
        if let Some((_, has_passed)) = self.results.iter().find(|(known, _)| *known == fault_free) {
            return Ok(*has_passed);
        }

        let run = run_candidate(&fault_free, draft, limit)?;
        let has_passed = run.unmet.is_empty() && run.outcome.violations.is_empty();
        self.results.push((fault_free, has_passed));
        Ok(has_passed)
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
pub(super) fn run_candidate(case: &RunSpec, draft: &Path, limit: Duration) -> io::Result<CaseOutcome> {
    std::fs::write(draft, case.to_toml())?;
    let executable = std::env::current_exe()?;
    child::run_case(&executable, &[OsString::from("replay"), draft.into()], limit)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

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
    fn a_missed_deadline_comes_before_one_that_was_not_checked() {
        let missed = json!({"met": false, "cause": "wrong"});
        let run = outcome(json!({
            "violations": [],
            "expectations": [{"met": true}, {"met": false}, missed, missed],
        }));
        let case = RunSpec {
            expect: vec![
                Expect::CertificatesWithin(5),
                Expect::FinalSealsWithin(5),
                Expect::WritesResume(5),
            ],
            ..RunSpec::default()
        };

        let goal = Goal::of(&case, &run).unwrap();
        assert_eq!(goal.expectation(), Expect::FinalSealsWithin(5));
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
}
