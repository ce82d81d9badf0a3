//! The leader's timestamps: the time that a majority of the voters' clocks have reached.
//!
//! One wrong clock, even the leader's, has no effect. The next entry closes a small gap. A large gap after an
//! outage takes a [`ledger::Body::Jump`], which keeps idempotency keys alive.

use std::collections::BTreeSet;
use std::time::Duration;

use ledger::{NodeId, Timestamp};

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
}

/// How the leader moves the ledger's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimePolicy {
    /// Stamp entries with this time.
    Follow(Timestamp),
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
            Some(time) => TimePolicy::Jump(time),
            None if is_near(self.own) => TimePolicy::Follow(now),
            None => TimePolicy::Wait,
        }
    }
}

impl TimePolicy {
    /// The time towards which the policy moves the ledger, if any.
    pub(super) fn target(self) -> Option<Timestamp> {
        match self {
            TimePolicy::Follow(time) | TimePolicy::Jump(time) => Some(time),
            TimePolicy::Wait => None,
        }
    }

    /// Whether clients may be served at the ledger's present time.
    pub(super) fn serves(self) -> bool {
        matches!(self, TimePolicy::Follow(_))
    }
}

/// The leader's time policy at one moment, and the timestamp that follows from it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamper {
    policy: TimePolicy,
    /// The timestamp for new entries.
    stamp: Timestamp,
}

impl Stamper {
    /// Creates the stamper for a ledger whose time is `now`.
    pub(super) fn new(policy: TimePolicy, now: Timestamp) -> Self {
        let wanted = match policy {
            TimePolicy::Follow(time) => time,
            // Only the jump itself may carry the new time, or an entry that overtakes it would expire all
            // nonces.
            TimePolicy::Jump(_) | TimePolicy::Wait => now,
        };
        Stamper {
            policy,
            stamp: wanted.clamp(now, now.plus(STEP_MS)),
        }
    }

    /// The timestamp for an entry proposed now.
    pub(super) fn stamp(&self) -> Timestamp {
        self.stamp
    }

    /// The time policy that the timestamp follows from.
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
    fn a_large_gap_takes_a_jump_if_a_majoritys_clocks_are_known() {
        let policy = |own, majority: Option<u64>| {
            let clocks = Clocks {
                own: at(own),
                majority: majority.map(at),
            };
            clocks.policy(at(1_000))
        };
        assert_eq!(policy(DAY, Some(31_000)), TimePolicy::Follow(at(31_000)));
        assert_eq!(policy(0, Some(31_001)), TimePolicy::Jump(at(31_001)));
        assert_eq!(policy(2_000, None), TimePolicy::Follow(at(1_000)));
        assert_eq!(policy(DAY, None), TimePolicy::Wait);
    }

    #[test]
    fn ordinary_entries_never_carry_a_jump() {
        let stamp = |policy| Stamper::new(policy, at(10_000)).stamp().get();
        assert_eq!(stamp(TimePolicy::Follow(at(10_400))), 10_400);
        assert_eq!(stamp(TimePolicy::Follow(at(3))), 10_000, "never back");
        assert_eq!(stamp(TimePolicy::Follow(at(DAY))), 40_000);
        assert_eq!(stamp(TimePolicy::Jump(at(DAY))), 10_000);
        assert_eq!(stamp(TimePolicy::Wait), 10_000);
    }
}
