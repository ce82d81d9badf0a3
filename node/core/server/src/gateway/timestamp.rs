//! The leader's timestamps: the time that a majority of the voters' clocks have reached.
//!
//! One wrong clock, even the leader's, has no effect. The next entry closes a small gap. A large gap after an
//! outage takes a [`ledger::Body::Jump`], which keeps idempotency keys alive. While older builds are members
//! there are no jumps, and the gap closes at twice the speed of the leader's monotonic clock.

use std::collections::BTreeSet;
use std::time::Duration;

use ledger::{NodeId, Timestamp};
use tokio::time::Instant;

/// The maximum advance of ledger time by an ordinary entry, in milliseconds. It exceeds the lag under an idle
/// leader.
const STEP_MS: u64 = 30_000;

/// The latest time that the clocks of a majority of every configuration have reached; `None` if too few
/// clocks are known.
pub(super) fn majority_time(
    configs: &[BTreeSet<NodeId>],
    clock: impl Fn(NodeId) -> Option<Timestamp>,
) -> Option<Timestamp> {
    let reached = |voters: &BTreeSet<NodeId>| {
        let mut clocks: Vec<Timestamp> = voters.iter().filter_map(|node| clock(*node)).collect();
        clocks.sort_unstable();
        clocks.into_iter().rev().nth(voters.len() / 2)
    };
    configs.iter().map(reached).min().flatten()
}

/// A node's view of the voters' clocks at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clocks {
    pub(super) own: Timestamp,
    /// See [`majority_time`].
    pub(super) majority: Option<Timestamp>,
    /// Whether a majority answers, if builds that don't report their clocks are counted.
    pub(super) majority_answers: bool,
    /// Whether all members read a [`ledger::Body::Jump`].
    pub(super) may_jump: bool,
}

/// How the leader moves the ledger's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimePolicy {
    /// Stamp entries with this time.
    Follow(Timestamp),
    /// Approach this time at double speed.
    Creep(Timestamp),
    /// Jump to this time before serving clients.
    Jump(Timestamp),
    /// Serve no clients yet: the ledger's time may be far behind, and too few clocks are known to tell.
    Wait,
}

impl Clocks {
    /// The time policy for a ledger whose time is `now`.
    pub(super) fn policy(self, now: Timestamp) -> TimePolicy {
        let is_near = |time| time <= now.plus(STEP_MS);
        match self.majority {
            Some(time) if is_near(time) => TimePolicy::Follow(time),
            Some(time) if self.may_jump => TimePolicy::Jump(time),
            Some(time) => TimePolicy::Creep(time),
            None if self.majority_answers => TimePolicy::Creep(self.own),
            None if is_near(self.own) => TimePolicy::Follow(now),
            None => TimePolicy::Wait,
        }
    }
}

impl TimePolicy {
    /// The time towards which the policy moves the ledger, if any.
    pub(super) fn target(self) -> Option<Timestamp> {
        match self {
            TimePolicy::Follow(time) | TimePolicy::Creep(time) | TimePolicy::Jump(time) => Some(time),
            TimePolicy::Wait => None,
        }
    }

    /// Whether clients may be served at the ledger's present time.
    pub(super) fn serves(self) -> bool {
        matches!(self, TimePolicy::Follow(_) | TimePolicy::Creep(_))
    }
}

/// Assigns timestamps to the entries of one leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamper {
    policy: TimePolicy,
    /// The timestamp for new entries.
    reached: Timestamp,
    /// The monotonic moment up to which elapsed time was counted.
    counted_until: Instant,
}

impl Stamper {
    /// Creates the stamper for a leadership that begins at `moment`, when the ledger's time is `now`.
    pub(super) fn new(policy: TimePolicy, now: Timestamp, moment: Instant) -> Self {
        let mut stamper = Stamper {
            policy,
            reached: now,
            counted_until: moment,
        };
        stamper.update(policy, now, moment);
        stamper
    }

    /// Updates the policy and the timestamp at `moment`, when the ledger's time is `now`.
    pub(super) fn update(&mut self, policy: TimePolicy, now: Timestamp, moment: Instant) {
        // Count whole milliseconds and carry the remainder over, because calls may be less than a millisecond
        // apart.
        let passed = millis(moment.saturating_duration_since(self.counted_until));
        self.counted_until += Duration::from_millis(passed);
        self.policy = policy;

        // The ledger's time may overtake the last timestamp while a new leader applies its predecessor's
        // entries.
        let base = self.reached.max(now);
        let wanted = match policy {
            TimePolicy::Follow(time) => time,
            TimePolicy::Creep(time) => time.min(base.plus(passed.saturating_mul(2))),
            // Only the jump itself may carry the new time, or an entry that overtakes it would expire all
            // nonces.
            TimePolicy::Jump(_) | TimePolicy::Wait => now,
        };
        self.reached = wanted.clamp(now, now.plus(STEP_MS));
    }

    /// The timestamp for an entry proposed now.
    pub(super) fn stamp(&self) -> Timestamp {
        self.reached
    }

    /// The time policy as of the last update.
    pub(super) fn policy(&self) -> TimePolicy {
        self.policy
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    fn at(ms: u64) -> Timestamp {
        Timestamp::new(ms).expect("small")
    }

    #[test]
    fn a_minority_of_wrong_clocks_does_not_change_the_time() {
        let time = |configs: &[&[NodeId]], clocks: &[(NodeId, u64)]| {
            let configs: Vec<_> = configs.iter().map(|ids| ids.iter().copied().collect()).collect();
            let clock = |node| clocks.iter().find(|(id, _)| *id == node).map(|(_, ms)| at(*ms));
            majority_time(&configs, clock).map(Timestamp::get)
        };
        let three: &[NodeId] = &[1, 2, 3];
        assert_eq!(time(&[three], &[(1, DAY), (2, 50), (3, 51)]), Some(51));
        assert_eq!(time(&[three], &[(1, 0), (2, 50), (3, 51)]), Some(50));
        assert_eq!(time(&[three], &[(1, DAY), (2, 50)]), Some(50));
        assert_eq!(time(&[three], &[(1, DAY), (4, DAY)]), None, "4 has no vote");
        let two_wrong = [(1, DAY), (2, DAY), (3, 50), (4, 49)];
        assert_eq!(
            time(&[&[1, 2, 3, 4]], &two_wrong),
            Some(50),
            "half is no majority"
        );
        assert_eq!(time(&[three, &[2, 3, 4]], &two_wrong), Some(50));
        assert_eq!(time(&[three, &[4, 5, 6]], &two_wrong), None);
        assert_eq!(time(&[], &two_wrong), None);
    }

    #[test]
    fn a_large_gap_takes_a_jump_if_all_members_read_one() {
        let policy = |own, majority: Option<u64>, majority_answers, may_jump| {
            let clocks = Clocks {
                own: at(own),
                majority: majority.map(at),
                majority_answers,
                may_jump,
            };
            clocks.policy(at(1_000))
        };
        assert_eq!(
            policy(DAY, Some(31_000), true, true),
            TimePolicy::Follow(at(31_000))
        );
        assert_eq!(policy(0, Some(31_001), true, true), TimePolicy::Jump(at(31_001)));
        assert_eq!(policy(0, Some(DAY), true, false), TimePolicy::Creep(at(DAY)));
        assert_eq!(policy(DAY, None, true, false), TimePolicy::Creep(at(DAY)));
        assert_eq!(policy(2_000, None, false, true), TimePolicy::Follow(at(1_000)));
        assert_eq!(policy(DAY, None, false, true), TimePolicy::Wait);
    }

    #[test]
    fn ordinary_entries_never_carry_a_jump() {
        let start = Instant::now();
        let mut stamper = Stamper::new(TimePolicy::Follow(at(10_400)), at(10_000), start);
        assert_eq!(stamper.stamp(), at(10_400));
        let mut stamp = |policy, later, now| {
            stamper.update(policy, at(now), start + Duration::from_millis(later));
            stamper.stamp().get()
        };
        assert_eq!(
            stamp(TimePolicy::Follow(at(3)), 100, 10_400),
            10_400,
            "never back"
        );
        assert_eq!(stamp(TimePolicy::Jump(at(DAY)), 200, 10_400), 10_400);
        assert_eq!(stamp(TimePolicy::Creep(at(DAY)), 300, 10_400), 10_600);
        assert_eq!(stamp(TimePolicy::Creep(at(DAY)), 400, 23_000), 23_200);
        // A leader that commits nothing for an hour.
        assert_eq!(stamp(TimePolicy::Creep(at(DAY)), 3_600_000, 23_000), 53_000);
    }

    #[test]
    fn updates_less_than_a_millisecond_apart_lose_no_time() {
        let (start, policy) = (Instant::now(), TimePolicy::Creep(at(DAY)));
        let mut stamper = Stamper::new(policy, at(0), start);
        for micros in (0..=10_000).step_by(300) {
            stamper.update(policy, at(0), start + Duration::from_micros(micros));
        }
        assert_eq!(stamper.stamp(), at(18));
    }
}
