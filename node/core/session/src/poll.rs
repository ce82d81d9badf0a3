//! Paces the loops that wait for a condition.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// The interval and the time limit of a polling loop, which checks its condition and then calls
/// [`Poll::again`].
#[derive(Debug)]
pub struct Poll {
    interval: Duration,
    limit: Duration,
    started: Instant,
}

impl Poll {
    /// Starts the clock. With a `limit` of [`Duration::MAX`], the time is never up.
    pub fn new(interval: Duration, limit: Duration) -> Self {
        Self {
            interval,
            limit,
            started: Instant::now(),
        }
    }

    /// Sleeps until the next check is due. Returns `false` at once if the time is up.
    #[must_use]
    pub async fn again(&self) -> bool {
        let remaining = self.limit.saturating_sub(self.started.elapsed());
        if remaining.is_zero() {
            return false;
        }
        sleep(self.interval.min(remaining)).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_last_check_is_at_the_time_limit() {
        let poll = Poll::new(Duration::from_secs(4), Duration::from_secs(10));
        let mut checks = Vec::new();
        while poll.again().await {
            checks.push(poll.started.elapsed().as_secs());
        }
        assert_eq!(checks, [4, 8, 10]);
    }
}
