//! Runs the simulator in child processes, one per run: only a fresh process is sure to reproduce a seed
//! exactly, and a hang or crash must not affect other runs.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use checkers::Checker;
use checkers::consensus::lasting::Period;
use parking_lot::Mutex;
use serde::Deserialize;

use crate::faults::timeline::program_report::OutputLine;
use crate::outcome::followed_seal::FollowedSeal;
use crate::outcome::trade::bills::Delivered;
use crate::report::agreement::LastingDeliveries;
use crate::report::availability::Availability;
use crate::report::latency::Latency;

/// The interval at which a child is polled for its exit.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A violation, as reported by a child.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Violation {
    /// The virtual time at which it was detected, in milliseconds.
    pub at_ms: u64,
    /// The checker that detected it.
    pub checker: Checker,
    /// A description of the violation.
    pub what: String,
}

/// A child's report of its run.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub(crate) struct Outcome {
    /// SHA-256 over all events.
    pub trace: String,
    /// The elapsed virtual time in seconds.
    pub virtual_s: f64,
    /// The elapsed wall-clock time in seconds.
    pub wall_s: f64,
    /// The violations, in the order of detection.
    pub violations: Vec<Violation>,
    /// The run's counters, by name.
    #[serde(default)]
    pub counts: BTreeMap<String, u64>,
    /// How often each kind of fault was injected.
    #[serde(default)]
    pub faults: BTreeMap<String, u64>,
    /// How often each coverage target was reached.
    #[serde(default)]
    pub reached: BTreeMap<String, u64>,
    /// How often the code of each planted bug was reached, whether or not the bug was enabled.
    #[serde(default)]
    pub bugs: BTreeMap<String, u64>,
}

impl Outcome {
    /// Why the child did not run, if it rejected its input.
    pub(crate) fn refusal(&self) -> Option<&str> {
        let first = self.violations.first()?;
        (first.checker == Checker::TheCommand).then_some(first.what.as_str())
    }
}

/// What `replay` reports.
#[derive(Default, Deserialize)]
pub(crate) struct CaseOutcome {
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
    /// The expectations that failed, each as `sentence: reason`.
    #[serde(default)]
    pub(crate) unmet: Vec<String>,
    /// The part of `unmet` that had nothing to check.
    #[serde(default)]
    pub(crate) inconclusive: Vec<String>,
    /// With a community: what the faults cost its members.
    pub(crate) costs: Option<serde_json::Value>,
    /// The implicit expectation, and then those of the file. Empty if the run didn't finish.
    #[serde(default)]
    expectations: Vec<Judgement>,
    #[serde(default)]
    pub(crate) programs: Vec<ProgramOutcome>,
    #[serde(default)]
    pub(crate) lasting: Vec<Period>,
    #[serde(default)]
    pub(crate) availability: Availability,
    pub(crate) latency: Option<Latency>,
    #[serde(default)]
    pub(crate) never_struck: Vec<serde::de::IgnoredAny>,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
    pub(crate) nodes_agree: Option<bool>,
    pub(crate) agreement: Option<Compared>,
    pub(crate) followed_seal: Option<FollowedSeal>,
    /// `None` unless a trade got its bills.
    pub(crate) trade: Option<TradeOutcome>,
}

/// See [`crate::outcome::trade::TradeResult`].
#[derive(Deserialize)]
pub(crate) struct TradeOutcome {
    corrections: Option<Vec<CorrectedEpoch>>,
}

#[derive(Deserialize)]
struct CorrectedEpoch {
    first: Vec<Delivered>,
    corrected: Vec<Delivered>,
}

impl TradeOutcome {
    /// The differences between the first and the final delivery of each PPA and epoch, added up without their
    /// signs.
    pub(crate) fn corrected(&self) -> Option<Delivered> {
        let epochs = self.corrections.as_ref()?.iter();
        let deliveries = epochs.flat_map(|epoch| epoch.first.iter().zip(&epoch.corrected));
        let differences = deliveries.map(|(first, last)| Delivered {
            wh: (last.wh - first.wh).abs(),
            amount: (last.amount - first.amount).abs(),
        });
        Some(differences.sum())
    }
}

/// What a run compared.
#[derive(Default, Deserialize)]
pub(crate) struct Compared {
    pub(crate) seals_compared: u64,
    pub(crate) deliveries_compared: u64,
    pub(crate) lasting: Vec<LastingDeliveries>,
}

impl CaseOutcome {
    /// The first violation, or else the first unmet expectation that isn't excused. `is_excused` has an entry
    /// for each of the file's expectations.
    pub(crate) fn failure(&self, is_excused: &[bool]) -> Option<String> {
        let violation = self.outcome.violations.first();
        let violation = violation.map(|found| format!("{}: {}", found.checker, found.what));

        // The list of reasons has one for each unmet expectation, and may end with one for missing bills.
        let judged = self.judgements().zip(is_excused);
        let unmet = judged.filter(|(judgement, _)| !judgement.met);
        let excused = unmet.take_while(|(_, is_excused)| **is_excused).count();
        violation.or_else(|| self.unmet.get(excused).cloned())
    }

    /// The verdicts on the file's expectations, in their order.
    pub(crate) fn judgements(&self) -> impl Iterator<Item = Judgement> {
        self.expectations.iter().skip(1).cloned()
    }
}

/// The verdict on an expectation, without its wording.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Judgement {
    pub(crate) met: bool,
    /// The code for the way in which it is violated. `None` if it is met or was not checked.
    cause: Option<String>,
}

impl Judgement {
    pub(crate) fn is_violated(&self) -> bool {
        self.cause.is_some()
    }
}

/// How a program ended; see [`crate::faults::timeline::program_report::ProgramReport`].
#[derive(Deserialize)]
pub(crate) struct ProgramOutcome {
    pub(crate) name: String,
    pub(crate) failure: Option<String>,
    pub(crate) exit_code: Option<i32>,
    pub(crate) ended_ms: u64,
    pub(crate) output: Vec<OutputLine>,
}

/// Runs a simulator with these arguments and `--json`.
///
/// A child that crashes or exceeds `limit` also yields an outcome, with a violation of the guarantee that
/// runs terminate.
pub(crate) fn run_case(program: &Path, args: &[OsString], limit: Duration) -> io::Result<CaseOutcome> {
    let mut child = Command::new(program)
        .args(args)
        .arg("--json")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    // Drain the pipes while the child runs, or it could block on a full pipe forever.
    let read = |pipe: Option<Box<dyn io::Read + Send>>| {
        std::thread::spawn(move || {
            let mut text = String::new();
            // Output that is not UTF-8 can't be a report, so the error is ignored.
            if let Some(mut pipe) = pipe {
                let _ = pipe.read_to_string(&mut text);
            }
            text
        })
    };
    let stdout = read(child.stdout.take().map(|pipe| Box::new(pipe) as _));
    let stderr = read(child.stderr.take().map(|pipe| Box::new(pipe) as _));
    let exit_status = wait_or_kill(&mut child, limit)?;
    let stdout = stdout.join().unwrap_or_default();
    let stderr = stderr.join().unwrap_or_default();
    if let Some(outcome) = stdout
        .lines()
        .rev()
        .find_map(|line| serde_json::from_str(line).ok())
    {
        return Ok(outcome);
    }
    let what = match exit_status {
        None => format!("timed out after {} s", limit.as_secs()),
        Some(status) => format!("exited with {status} and no report: {}", stderr.trim()),
    };
    // Exit code 2 means invalid input, which is not a failed run.
    let invalid_input = exit_status.is_some_and(|status| status.code() == Some(2));
    let violation = Violation {
        at_ms: 0,
        checker: if invalid_input {
            Checker::TheCommand
        } else {
            Checker::TheRun
        },
        what,
    };
    let outcome = Outcome {
        violations: vec![violation],
        ..Outcome::default()
    };
    Ok(CaseOutcome {
        outcome,
        ..CaseOutcome::default()
    })
}

/// Returns the number of cores that this process may use, which is the default number of parallel runs.
pub(crate) fn cores() -> u64 {
    std::thread::available_parallelism().map_or(1, |cores| cores.get().min(256) as u64)
}

/// Runs `work` on each item in `jobs` threads and returns the results in item order. No further item is
/// started after an error.
///
/// # Errors
/// Returns the error of the first failed item in item order.
pub(crate) fn each<I: Send, T: Send>(
    items: impl IntoIterator<Item = I, IntoIter: Send>,
    jobs: usize,
    work: impl Fn(I) -> io::Result<T> + Sync,
) -> io::Result<Vec<T>> {
    let items = Mutex::new(items.into_iter().enumerate());
    let done = Mutex::new(BTreeMap::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let Some((index, item)) = items.lock().next() else {
                        return;
                    };
                    let result = work(item);
                    if result.is_err() {
                        items.lock().by_ref().for_each(drop);
                    }
                    done.lock().insert(index, result);
                }
            });
        }
    });
    done.into_inner().into_values().collect()
}

/// Waits for a process to exit. After `limit` it kills the process, and returns `None`.
pub(crate) fn wait_or_kill(child: &mut Child, limit: Duration) -> io::Result<Option<ExitStatus>> {
    let mut waited = Duration::ZERO;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if waited >= limit {
            child.kill()?;
            child.wait()?;
            return Ok(None);
        }

        #[expect(
            clippy::disallowed_methods,
            reason = "a child process in wall time: std can't wait for one with a limit"
        )]
        std::thread::sleep(POLL_INTERVAL);
        waited += POLL_INTERVAL;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_their_order_and_an_error_stops_further_items() {
        let squares = each(0..20, 4, |n| Ok(n * n)).expect("no error");
        assert_eq!(squares, (0..20).map(|n| n * n).collect::<Vec<_>>());
        let started = Mutex::new(0);
        let error = each(0..20, 1, |n| {
            *started.lock() += 1;
            if n == 3 {
                Err(io::Error::other("three"))
            } else {
                Ok(n)
            }
        });
        assert_eq!(error.expect_err("one fails").to_string(), "three");
        assert_eq!(started.into_inner(), 4);
    }

    #[test]
    fn unknown_report_fields_are_ignored() {
        let json = r#"{"seed":1,"ok":false,"trace":"ab","events":9,"virtual_s":1.5,"wall_s":0.1,
            "violations":[{"at_ms":3,"checker":"durability","what":"lost"}],"counts":{"done":4},"story":[[1,"x"]]}"#;
        let outcome: Outcome = serde_json::from_str(json).unwrap();
        assert_eq!(outcome.violations[0].checker, Checker::Durability);
        assert_eq!(outcome.counts["done"], 4);
    }
}
