//! Decides when the leader writes an entry for a market's gate. Only entries advance the ledger's time, and
//! so clear books.
//!
//! The next gate comes from the ledger, so a new leader needs no handover. Without an open book no timer
//! runs.

use std::time::Duration;

use ledger::Timestamp;
use tokio::time::Instant;

/// The delay after an entry that could not be proposed.
const RETRY: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(super) struct GateTimer {
    /// When to call [`GateTimer::is_due`] again at the latest.
    pub(super) wake_at: Option<Instant>,
    not_before: Option<Instant>,
}

impl GateTimer {
    /// Whether to propose an entry with the timestamp `stamp` now. If the gate is still ahead, this sets the
    /// timer.
    pub(super) fn is_due(&mut self, gate: Timestamp, stamp: Timestamp, now: Instant) -> bool {
        let due = now + Duration::from_millis(gate.get().saturating_sub(stamp.get()));
        self.wake_at = Some(due).max(self.not_before).filter(|at| *at > now);
        self.wake_at.is_none()
    }

    /// Records that the entry could not be proposed.
    pub(super) fn back_off(&mut self, now: Instant) {
        self.not_before = Some(now + RETRY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timer_fires_exactly_at_the_gate_and_backs_off_after_a_failure() {
        let (mut timer, now, at) = (GateTimer::default(), Instant::now(), |ms| {
            Timestamp::ZERO.plus(ms)
        });
        assert!(!timer.is_due(at(1000), at(993), now));
        assert_eq!(timer.wake_at, Some(now + Duration::from_millis(7)));
        assert!(timer.is_due(at(1000), at(1000), now));
        timer.back_off(now);
        assert!(!timer.is_due(at(1000), at(1001), now));
        assert_eq!(timer.wake_at, Some(now + RETRY));
        assert!(timer.is_due(at(1000), at(1051), now + RETRY));
    }
}
