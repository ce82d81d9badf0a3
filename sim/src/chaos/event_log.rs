//! The steps of a run, printed as they happen.

use std::sync::Arc;

use parking_lot::Mutex;
use terminal::outln;

use crate::env::clock::Time;

/// Timestamped events of a run.
#[derive(Clone, Debug)]
pub(super) struct EventLog {
    time: Time,
    print: bool,
    lines: Arc<Mutex<Vec<(u64, String)>>>,
}

impl EventLog {
    /// Creates a log. If `print` is set, each line is also printed when it is recorded.
    pub(super) fn new(time: Time, print: bool) -> Self {
        EventLog {
            time,
            print,
            lines: Arc::default(),
        }
    }

    pub(super) fn record(&self, what: impl Into<String>) {
        let at_ms = self.time.now_ms();
        let what = what.into();

        if self.print {
            outln!("{:>8.3} s  {what}", at_ms as f64 / 1_000.0);
        }
        self.lines.lock().push((at_ms, what));
    }

    /// Milliseconds since the run began.
    pub(super) fn now_ms(&self) -> u64 {
        self.time.now_ms()
    }

    pub(super) fn lines(&self) -> Vec<(u64, String)> {
        self.lines.lock().clone()
    }
}
