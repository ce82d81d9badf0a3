//! Virtual time, and per-node wall clocks with offset, drift and jumps.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

/// The start of virtual time, in milliseconds since the Unix epoch: 2026-01-01T00:00:00Z. Any date that gives
/// realistic epoch numbers would do.
pub(crate) const EPOCH_MS: u64 = 1_767_225_600_000;

/// The time of a run: virtual time that the world advances, or real time in runs with real processes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Time {
    virtual_ms: Arc<AtomicU64>,
    real_since: Option<tokio::time::Instant>,
}

impl Time {
    /// Milliseconds since the run began.
    pub(crate) fn now_ms(&self) -> u64 {
        match self.real_since {
            Some(began) => u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX),
            None => self.virtual_ms.load(Ordering::Relaxed),
        }
    }

    /// The time that remains until `at_ms`, or zero if that has passed.
    pub(crate) fn until(&self, at_ms: u64) -> Duration {
        Duration::from_millis(at_ms.saturating_sub(self.now_ms()))
    }

    pub(crate) fn is_real(&self) -> bool {
        self.real_since.is_some()
    }

    /// Real time, starting now. Only for runs with real processes, which are not reproducible.
    pub(crate) fn real() -> Self {
        Time {
            real_since: Some(tokio::time::Instant::now()),
            ..Time::default()
        }
    }

    /// A function that returns [`Time::now_ms`].
    pub(crate) fn reader(&self) -> impl Fn() -> u64 + 'static {
        let time = self.clone();
        move || time.now_ms()
    }

    pub(crate) fn set(&self, now_ms: u64) {
        self.virtual_ms.store(now_ms, Ordering::Relaxed);
    }
}

/// A machine's wall clock, which can be offset, drift and jump. It outlives the processes on the machine.
#[derive(Clone, Debug)]
pub(crate) struct WallClock {
    time: Time,
    ahead_ms: Arc<AtomicI64>,
    drift_ppm: i64,
}

impl WallClock {
    /// Creates a clock that is `ahead_ms` ahead of virtual time and gains `drift_ppm` parts per million.
    pub(crate) fn new(time: Time, ahead_ms: i64, drift_ppm: i64) -> Self {
        WallClock {
            time,
            ahead_ms: Arc::new(AtomicI64::new(ahead_ms)),
            drift_ppm,
        }
    }

    /// Milliseconds since the Unix epoch, according to this clock.
    pub(crate) fn now_ms(&self) -> u64 {
        let now = self.time.now_ms();
        let drift = i64::try_from(now)
            .unwrap_or(i64::MAX)
            .saturating_mul(self.drift_ppm)
            / 1_000_000;
        (EPOCH_MS + now).saturating_add_signed(self.ahead_ms.load(Ordering::Relaxed) + drift)
    }

    /// Moves the clock forward by `ms`, or back if `ms` is negative.
    pub(crate) fn jump(&self, ms: i64) {
        self.ahead_ms.fetch_add(ms, Ordering::Relaxed);
    }
}

impl server::base::seams::Clock for WallClock {
    fn now(&self) -> ledger::Timestamp {
        // A time outside the range of `Timestamp` reads as 0, as with the real clock.
        ledger::Timestamp::new(self.now_ms()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_are_skewed_drift_and_jump() {
        let time = Time::default();
        let clock = WallClock::new(time.clone(), -5_000, 500);
        assert_eq!(clock.now_ms(), EPOCH_MS - 5_000);
        time.set(10_000_000);
        assert_eq!(clock.now_ms(), EPOCH_MS + 10_000_000 - 5_000 + 5_000);
        clock.jump(-3_600_000);
        assert_eq!(clock.now_ms(), EPOCH_MS + 10_000_000 - 3_600_000);
    }
}
