//! Limits a load's rate, and how far it may run ahead of sealing.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::population::{FIRST_EPOCH, Slice};

/// The limits on a load.
#[derive(Debug, Clone)]
pub(super) struct Throttle {
    /// How often each meter reports in an epoch.
    pub(super) rounds: u64,
    /// How many epochs are sealed already, and how many more may be open at once.
    pub(super) ahead: Option<(watch::Receiver<u64>, u64)>,
    /// A fixed rate. Latency then counts from when a request was due, which avoids coordinated omission.
    pub(super) rate_limit: Option<RateLimit>,
}

/// A fixed rate, shared by all clients.
#[derive(Debug, Clone, Default)]
pub(super) struct RateLimit {
    /// The settlements per second, and when the next request is due. `None` means no limit.
    schedule: Arc<Mutex<Option<(f64, Instant)>>>,
}

impl RateLimit {
    /// Sets the settlements per second, starting now.
    pub(super) fn set(&self, per_second: f64) {
        *self.schedule.lock() = Some((per_second, Instant::now()));
    }

    /// Reserves the next time slot for `settlements`, no earlier than `ready`, and returns its start.
    fn turn(&self, settlements: usize, ready: Option<Instant>) -> Option<Instant> {
        let mut schedule = self.schedule.lock();
        let (per_second, next) = schedule.as_mut()?;
        let due = ready.map_or(*next, |ready| ready.max(*next));
        *next = due + Duration::from_secs_f64(settlements as f64 / *per_second);
        Some(due)
    }
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            rounds: 1,
            ahead: None,
            rate_limit: None,
        }
    }
}

impl Throttle {
    /// Waits until sealing has come close enough to the slice's epoch, or has stopped, and then for the rate
    /// limit. Returns the time from which the slice's latency counts.
    pub(super) async fn wait(&self, slice: &Slice) -> Instant {
        // Waiting for seals shifts the schedule. Waiting for a free client doesn't, so it counts as latency.
        let mut ready = None;
        if let Some((sealed, max)) = &self.ahead {
            let near = |sealed: &u64| slice.epoch < FIRST_EPOCH + sealed + max;
            let mut sealed = sealed.clone();
            if !near(&sealed.borrow()) {
                let _ = sealed.wait_for(near).await;
                ready = Some(Instant::now());
            }
        }
        let rate_limit = self.rate_limit.as_ref();
        let due = rate_limit.and_then(|rate_limit| rate_limit.turn(slice.len, ready));
        if let Some(due) = due {
            sleep_until(due).await;
        }
        due.unwrap_or_else(Instant::now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn time_slots_follow_the_rate_and_start_no_earlier_than_ready() {
        let rate_limit = RateLimit::default();
        assert_eq!(
            rate_limit.turn(100, None),
            None,
            "without a rate there are no turns"
        );
        rate_limit.set(1_000.0);
        let first = rate_limit.turn(100, None).expect("a turn");
        let second = rate_limit.turn(50, None).expect("a turn");
        assert_eq!(second - first, Duration::from_millis(100));
        let ready = second + Duration::from_secs(7);
        assert_eq!(rate_limit.turn(100, Some(ready)), Some(ready));
        assert_eq!(
            rate_limit.turn(100, Some(first)),
            Some(ready + Duration::from_millis(100))
        );
    }
}
