//! Polling for conditions. The only place in the tests that reads a clock.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long anything may take that should happen soon. It is generous, because several tests share each core,
/// and a node's archiver gets only a tenth of its share.
pub const SOON: Duration = Duration::from_secs(180);

/// Time since it was started.
pub struct Stopwatch(std::time::Instant);

impl Stopwatch {
    #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
    pub fn start() -> Self {
        Self(std::time::Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Polls `ask` until it returns a value. Panics with `what` on timeout.
#[expect(
    clippy::disallowed_methods,
    reason = "a pause between two questions; what counts is the answer"
)]
#[track_caller]
pub fn eventually<T>(what: &str, within: Duration, mut ask: impl FnMut() -> Option<T>) -> T {
    let watch = Stopwatch::start();
    loop {
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(
            watch.elapsed() < within,
            "timed out after {within:?} waiting until: {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Sets the flag that stops a thread of the test, also if the test fails.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
