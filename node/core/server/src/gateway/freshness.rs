//! Estimates, without asking a peer, whether this node's ledger may be stale.
//!
//! While there is a leader, the ledger's time advances at least every twenty seconds, and between jumps at
//! most at double speed. The last moment at which the node was up to date therefore bounds the current time.

use std::time::Duration;

use ledger::Timestamp;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::timestamp::millis;

/// Half of the maximum tolerated lag of the ledger's time.
const LAG: Duration = Duration::from_secs(60);

/// The last moment at which this node was up to date, and the ledger's time then.
#[derive(Debug, Default)]
pub(crate) struct Freshness(Mutex<Option<CaughtUp>>);

#[derive(Clone, Copy, Debug)]
struct CaughtUp {
    at: Instant,
    ledger_time: Timestamp,
}

impl Freshness {
    /// Records that all committed entries are applied locally, at ledger time `now`.
    pub(super) fn renew(&self, now: Timestamp) {
        *self.0.lock() = Some(CaughtUp {
            at: Instant::now(),
            ledger_time: now,
        });
    }

    /// Whether a ledger at time `now` is up to date to within two minutes.
    pub(super) fn holds(&self, now: Timestamp) -> bool {
        self.0.lock().is_some_and(|CaughtUp { at, ledger_time }| {
            let passed = millis(at.elapsed().saturating_sub(LAG));
            let earliest = ledger_time.plus(passed.saturating_mul(2));
            // The upper bound detects a time jump, after which `ledger_time` no longer bounds the current
            // time.
            (earliest..=earliest.plus(4 * millis(LAG))).contains(&now)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_ledger_whose_time_stands_still_is_behind() {
        let fresh = Freshness::default();
        let at = |seconds: u64| Timestamp::ZERO.plus(1_000 * seconds);
        assert!(!fresh.holds(at(500)), "nobody knows");
        fresh.renew(at(500));
        tokio::time::advance(Duration::from_secs(59)).await;
        assert!(fresh.holds(at(500)));
        tokio::time::advance(Duration::from_secs(600)).await;
        assert!(!fresh.holds(at(500)) && !fresh.holds(at(1_000)), "it catches up");
        assert!(!fresh.holds(at(1_100)), "it may be twice as late");
        assert!(fresh.holds(at(1_700)));
        assert!(!fresh.holds(at(90_000)), "it has jumped");
    }
}
