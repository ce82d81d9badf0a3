//! Detects code that loops without awaiting, which would block the simulation's only thread. A second thread
//! watches the wall clock.

use std::io::{self, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use checkers::Checker;
use serde_json::json;

use crate::support::trace::Origin;

/// The wall-clock limit for one turn of one simulated machine. Even under load a turn takes only
/// milliseconds.
const TURN_TIMEOUT: Duration = Duration::from_secs(60);
/// The interval at which the watchdog checks for progress.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The number of turns so far in this process, and the virtual time and machine of the latest one.
static TURNS: AtomicU64 = AtomicU64::new(0);
static NOW_MS: AtomicU64 = AtomicU64::new(0);
static MACHINE: AtomicU64 = AtomicU64::new(NO_MACHINE);
/// Marks that no turn is in progress. No limit applies then, since the final checks can take long.
const NO_MACHINE: u64 = u64::MAX;

/// Records the start of a machine's turn.
pub(crate) fn turn(now_ms: u64, who: Origin) {
    // Only the simulation's thread counts, so the increment needn't be atomic.
    TURNS.store(TURNS.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    NOW_MS.store(now_ms, Ordering::Relaxed);
    let machine = match who {
        Origin::Node(node) => node,
        Origin::Clients => 0,
        Origin::World => NO_MACHINE,
    };
    MACHINE.store(machine, Ordering::Relaxed);
}

/// Records that no turn is in progress.
pub(crate) fn rest() {
    MACHINE.store(NO_MACHINE, Ordering::Relaxed);
}

/// A guard that keeps the watchdog thread running until it is dropped.
pub(crate) struct Watchdog {
    _alive: mpsc::Sender<()>,
}

/// Starts the watchdog. If a turn exceeds the limit, the process prints a report, as JSON or text, and exits
/// with status 1.
pub(crate) fn begin(seed: u64, json: bool) -> Watchdog {
    let (alive, dropped) = mpsc::channel();
    std::thread::spawn(move || {
        let mut turns = 0;
        let mut stalled = Duration::ZERO;
        while dropped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let now = TURNS.load(Ordering::Relaxed);
            let machine = MACHINE.load(Ordering::Relaxed);
            stalled = if now == turns && machine != NO_MACHINE {
                stalled + POLL_INTERVAL
            } else {
                Duration::ZERO
            };
            turns = now;
            if stalled >= TURN_TIMEOUT {
                let text = report(seed, NOW_MS.load(Ordering::Relaxed), machine, json);
                // If the write fails, the exit status still reports the failure.
                let _ = writeln!(io::stdout(), "{text}");
                std::process::exit(1);
            }
        }
    });
    Watchdog { _alive: alive }
}

fn report(seed: u64, at_ms: u64, machine: u64, json: bool) -> String {
    let who = if machine == 0 {
        Origin::Clients
    } else {
        Origin::Node(machine)
    };
    let what = format!(
        "{who} has blocked the thread for {} s without awaiting; virtual time can't advance",
        TURN_TIMEOUT.as_secs()
    );
    let virtual_s = Duration::from_millis(at_ms).as_secs_f64();
    if json {
        let violation = json!({"at_ms": at_ms, "checker": Checker::TheRun, "what": what});
        json!({
            "seed": seed, "ok": false, "trace": "", "virtual_s": virtual_s, "wall_s": TURN_TIMEOUT.as_secs_f64(),
            "violations": [violation], "counts": {},
        })
        .to_string()
    } else {
        format!(
            "seed {seed}: CHECK FAILED\n  {virtual_s:.3} {}: {what}",
            Checker::TheRun
        )
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn the_report_parses_as_a_child_outcome() {
        let outcome: crate::search::child::Outcome =
            serde_json::from_str(&report(7, 1_500, 3, true)).unwrap();
        assert_eq!(
            (outcome.violations[0].checker, outcome.virtual_s),
            (Checker::TheRun, 1.5)
        );
        assert!(
            outcome.violations[0]
                .what
                .says_first(phrase!("n3 has blocked the thread"))
        );
        assert!(report(7, 1_500, 0, false).says(phrase!("client has blocked the thread")));
    }
}
