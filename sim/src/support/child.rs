//! Runs the simulator in child processes, one per run: only a fresh process is sure to reproduce a seed exactly, and a hang or crash
//! must not affect other runs.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use parking_lot::Mutex;
use serde::Deserialize;

use crate::support::watchdog;

/// In place of a checker: the child did not run at all, since it can't read its arguments or their file.
pub const REFUSED: &str = "the command";

/// How often a child is looked at.
const LOOK: Duration = Duration::from_millis(10);

/// A broken promise, as a child reports it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Violation {
    /// Virtual time when it was noticed, in milliseconds.
    pub at_ms: u64,
    /// Which promise.
    pub checker: String,
    /// How it was broken.
    pub what: String,
}

/// What a child reports of its run.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Outcome {
    /// SHA-256 over all events.
    pub trace: String,
    /// Virtual seconds that passed.
    pub virtual_s: f64,
    /// Seconds that really passed.
    pub wall_s: f64,
    /// Promises that were broken, in the order noticed.
    pub violations: Vec<Violation>,
    /// What there was of what.
    #[serde(default)]
    pub counts: BTreeMap<String, u64>,
    /// How often each kind of fault struck.
    #[serde(default)]
    pub faults: BTreeMap<String, u64>,
    /// How often each state was reached that is worth reaching.
    #[serde(default)]
    pub reached: BTreeMap<String, u64>,
    /// How often the code of each planted bug was reached, planted or not.
    #[serde(default)]
    pub bugs: BTreeMap<String, u64>,
}

/// Runs a simulator with these arguments and `--json`.
///
/// A child that dies or does not end in time is an outcome as well: it broke the promise that runs end.
pub fn run(program: &Path, args: &[OsString], limit: Duration) -> io::Result<Outcome> {
    run_case(program, args, limit).map(|judged| judged.outcome)
}

/// What `replay` reports.
#[derive(Deserialize)]
pub(crate) struct Judged {
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
    /// The expectations that failed, each as `sentence: reason`.
    #[serde(default)]
    pub(crate) unmet: Vec<String>,
}

/// [`run`], with the failed expectations.
pub(crate) fn run_case(program: &Path, args: &[OsString], limit: Duration) -> io::Result<Judged> {
    let mut child = Command::new(program)
        .args(args)
        .arg("--json")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    // Pipes are emptied while it runs, or it would wait for us for ever.
    let read = |pipe: Option<Box<dyn io::Read + Send>>| {
        std::thread::spawn(move || {
            let mut text = String::new();
            // What is not text is no report.
            if let Some(mut pipe) = pipe {
                let _ = pipe.read_to_string(&mut text);
            }
            text
        })
    };
    let stdout = read(child.stdout.take().map(|pipe| Box::new(pipe) as _));
    let stderr = read(child.stderr.take().map(|pipe| Box::new(pipe) as _));
    let mut waited = Duration::ZERO;
    let ended = loop {
        if let Some(status) = child.try_wait()? {
            break Some(status);
        }
        if waited >= limit {
            child.kill()?;
            child.wait()?;
            break None;
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "a child process in wall time: std can't wait for one with a limit"
        )]
        std::thread::sleep(LOOK);
        waited += LOOK;
    };
    let (stdout, stderr) = (
        stdout.join().unwrap_or_default(),
        stderr.join().unwrap_or_default(),
    );
    if let Some(outcome) = stdout
        .lines()
        .rev()
        .find_map(|line| serde_json::from_str(line).ok())
    {
        return Ok(outcome);
    }
    let what = match ended {
        None => format!("timed out after {} s", limit.as_secs()),
        Some(status) => format!("exited with {status} and no report: {}", stderr.trim()),
    };
    // A case that can't be read is no run that failed.
    let unread = ended.is_some_and(|status| status.code() == Some(2));
    let violation = Violation {
        at_ms: 0,
        checker: if unread {
            REFUSED.into()
        } else {
            watchdog::CHECKER.into()
        },
        what,
    };
    let outcome = Outcome {
        violations: vec![violation],
        ..Outcome::default()
    };
    Ok(Judged {
        outcome,
        unmet: Vec::new(),
    })
}

/// Does something with each, so many at a time, and returns what it gave, in order. After an error none is begun.
///
/// # Errors
/// That of the first in order that had one.
pub fn each<I: Send, T: Send>(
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
                    let Some((place, item)) = items.lock().next() else {
                        return;
                    };
                    let result = work(item);
                    if result.is_err() {
                        items.lock().by_ref().for_each(drop);
                    }
                    done.lock().insert(place, result);
                }
            });
        }
    });
    done.into_inner().into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_their_order_and_the_first_error_ends_it() {
        let squares = each(0..20, 4, |n| Ok(n * n)).expect("no error");
        assert_eq!(squares, (0..20).map(|n| n * n).collect::<Vec<_>>());
        let begun = Mutex::new(0);
        let error = each(0..20, 1, |n| {
            *begun.lock() += 1;
            if n == 3 {
                Err(io::Error::other("three"))
            } else {
                Ok(n)
            }
        });
        assert_eq!(error.expect_err("one fails").to_string(), "three");
        assert_eq!(begun.into_inner(), 4);
    }

    #[test]
    fn reports_are_read_whatever_else_they_say() {
        let json = r#"{"seed":1,"ok":false,"trace":"ab","events":9,"virtual_s":1.5,"wall_s":0.1,
            "violations":[{"at_ms":3,"checker":"durability","what":"lost"}],"counts":{"done":4},"story":[[1,"x"]]}"#;
        let outcome: Outcome = serde_json::from_str(json).unwrap();
        assert_eq!(outcome.violations[0].checker, "durability");
        assert_eq!(outcome.counts["done"], 4);
    }
}
