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
    /// At most so many settlements a second, evenly. Then latency counts from the moment a request was due, so that
    /// those that couldn't be sent because others waited count too.
    pub(super) rate_limit: Option<RateLimit>,
}

/// A fixed rate, shared by all clients.
#[derive(Debug, Clone, Default)]
pub(super) struct RateLimit {
    /// How many settlements a second, and when the next request is due; `None`: as fast as they go.
    schedule: Arc<Mutex<Option<(f64, Instant)>>>,
}

impl RateLimit {
    /// From now on so many settlements a second.
    pub(super) fn set(&self, per_second: f64) {
        *self.schedule.lock() = Some((per_second, Instant::now()));
    }

    /// Takes the next turn, for so many settlements, which could not be sent before `ready`: when they are due.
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
    /// Waits until this slice is due: until its epoch may be open (or nobody seals any more), and its turn comes.
    /// Returns the moment from which its latency counts.
    pub(super) async fn wait(&self, slice: &Slice) -> Instant {
        // A turn that came while the epoch could not be open yet is put off; one that came while all clients were busy is not.
        let mut ready = None;
        if let Some((sealed, most)) = &self.ahead {
            let near = |sealed: &u64| slice.epoch < FIRST_EPOCH + sealed + most;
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
    async fn turns_come_evenly_and_later_only_where_nothing_could_be_sent() {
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
