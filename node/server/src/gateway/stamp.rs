//! The leader's time stamp: never backwards, never faster than twice its monotonic clock (SPEC §8).
//!
//! The wall clock only proposes. The leader looks at it again and again, and follows it by at most twice what has passed since
//! the last look. So a clock that is behind, or that jumps back, makes the ledger's time stand; one that is ahead makes it run
//! at double speed until this leader is replaced. However long a clock was right, nothing is saved up by which it could leap later.

use std::time::Duration;

use ledger::Timestamp;
use tokio::time::Instant;

/// Stamps the entries of one leadership.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stamper {
    /// How far the wall clock was followed.
    reached: Timestamp,
    /// The monotonic moment up to which what passed was counted.
    looked: Instant,
}

impl Stamper {
    /// A leadership begins now, with the ledger's time at `base`.
    pub(crate) fn new(base: Timestamp, now: Instant) -> Self {
        Stamper {
            reached: base,
            looked: now,
        }
    }

    /// The wall clock reads `wall` at `moment`, when the ledger's time is `now`. Between two looks it may leap by as much as has passed, so
    /// they must come often.
    pub(crate) fn look(&mut self, wall: Timestamp, now: Timestamp, moment: Instant) {
        // What is left of a millisecond counts at the next look: they may come faster than that.
        let passed = millis(moment.saturating_duration_since(self.looked));
        // A new leader may not have applied yet what others had stamped: it goes on from there.
        let base = self.reached.max(now);
        let ceiling = base.plus(passed.saturating_mul(2));
        self.reached = wall.min(ceiling).max(base);
        self.looked += Duration::from_millis(passed);
    }

    /// The stamp for what is proposed now.
    pub(crate) fn stamp(&self) -> Timestamp {
        self.reached
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    fn at(ms: u64) -> Timestamp {
        Timestamp::new(ms).expect("small")
    }

    #[test]
    fn one_wrong_clock_cannot_carry_the_cluster_away() {
        let start = Instant::now();
        let mut stamper = Stamper::new(at(10_000), start);
        let mut stamp = |wall, later, now| {
            stamper.look(at(wall), at(now), start + Duration::from_millis(later));
            stamper.stamp()
        };
        // An honest clock is believed,
        assert_eq!(stamp(10_400, 400, 10_000), at(10_400));
        // one that jumps ahead runs at double speed,
        assert_eq!(stamp(99_999_999, 500, 10_400), at(10_600));
        // one that jumps back makes time stand,
        assert_eq!(stamp(3, 900, 10_600), at(10_600));
        // and one that lagged a long downtime catches up at that same speed.
        assert_eq!(stamp(500_000, 1_000, 10_600), at(10_800));
        assert_eq!(stamp(500_000, 2_000, 10_800), at(12_800));
        // What others had stamped before shows only now, and time goes on from there.
        assert_eq!(stamp(500_000, 2_000, 23_000), at(23_000));
        assert_eq!(stamp(500_000, 2_100, 23_000), at(23_200));
    }

    #[test]
    fn a_clock_that_was_right_for_hours_leaps_no_further_than_any_other() {
        let start = Instant::now();
        let mut stamper = Stamper::new(at(0), start);
        for ms in (0..=10 * HOUR).step_by(1_000) {
            stamper.look(at(ms), at(0), start + Duration::from_millis(ms));
            assert_eq!(stamper.stamp(), at(ms));
        }
        stamper.look(
            at(12 * HOUR),
            at(0),
            start + Duration::from_millis(10 * HOUR + 1_000),
        );
        assert_eq!(stamper.stamp(), at(10 * HOUR + 2_000));
    }

    #[test]
    fn looks_that_come_faster_than_milliseconds_lose_no_time() {
        let start = Instant::now();
        let mut stamper = Stamper::new(at(0), start);
        for micros in (0..=10_000).step_by(300) {
            stamper.look(at(HOUR), at(0), start + Duration::from_micros(micros));
        }
        assert_eq!(stamper.stamp(), at(18));
    }
}
