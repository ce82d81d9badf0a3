//! Prints what a command is waiting for, at growing intervals.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use server::errln;

/// The first seconds need no word.
const FIRST: Duration = Duration::from_secs(5);
/// The longest time without one.
const LONGEST: Duration = Duration::from_secs(60);

/// Prints what is being waited for, with exponential backoff.
#[derive(Debug)]
pub(in crate::cli) struct WaitNotice(Mutex<Backoff>);

#[derive(Debug, Clone, Copy)]
struct Backoff {
    last: Instant,
    pause: Duration,
}

impl WaitNotice {
    /// Begins to wait.
    pub(in crate::cli) fn new() -> Self {
        Self(Mutex::new(Backoff {
            last: Instant::now(),
            pause: FIRST,
        }))
    }

    /// Called while it lasts, as often as one likes.
    pub(in crate::cli) fn on(&self, what: &str) {
        if self.0.lock().due(Instant::now()) {
            errln!("Still waiting: {what}");
        }
    }
}

impl Backoff {
    fn due(&mut self, now: Instant) -> bool {
        let since = now - self.last;
        if since < self.pause {
            return false;
        }
        // After a time in which nobody waited it begins anew.
        let goes_on = since < 2 * self.pause;
        self.pause = if goes_on {
            (2 * self.pause).min(LONGEST)
        } else {
            FIRST
        };
        self.last = now;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_said_ever_more_rarely_until_the_waiting_ends() {
        let begin = Instant::now();
        let mut backoff = Backoff {
            last: begin,
            pause: FIRST,
        };
        let mut said = |seconds: std::ops::Range<u64>| -> Vec<u64> {
            seconds
                .filter(|second| backoff.due(begin + Duration::from_secs(*second)))
                .collect()
        };
        assert_eq!(said(0..200), [5, 15, 35, 75, 135, 195]);
        assert_eq!(said(1_000..1_012), [1_000, 1_005]);
    }
}
