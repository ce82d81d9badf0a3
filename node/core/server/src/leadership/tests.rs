//! Runs the policy through every combination of reasons, and every way in which an attempt can end.

use std::time::Duration;

use super::policy::Reason::{Alarm, HungDisk, Links, Stalled, Undiallable};
use super::policy::{Limits, Observation, Outcome, Reason, State, decide};

const LIMITS: Limits = Limits {
    stall: Duration::from_secs(10),
    reconnect: Duration::from_secs(2),
};
/// Each reason, with the second in which it is first acted on.
const DUE: [(Reason, u64); 5] = [
    (Alarm, 0),
    (HungDisk, 1),
    (Undiallable, 2),
    (Stalled, 10),
    (Links, 10),
];

/// What follows each attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sequel {
    NoSuccessor,
    /// The handover fails, and this node is elected again.
    Reelected,
    /// The successor leads for a second, and this node is then elected again.
    Returns,
    /// This node doesn't learn of its successor.
    Unheard,
}

/// A leader that certifies, and has these reasons.
fn leader(reasons: &[Reason]) -> Observation {
    Observation {
        leads: true,
        has_alarm: reasons.contains(&Alarm),
        is_disk_hung: reasons.contains(&HungDisk),
        is_uncalled: reasons.contains(&Undiallable),
        has_timeouts: reasons.contains(&Stalled),
        first_uncommitted: reasons.contains(&Stalled).then_some(7),
        unlinked: reasons.contains(&Links).then_some(2).into_iter().collect(),
        has_signers: true,
        ..Observation::default()
    }
}

/// The attempts, each with its second, given the observation in each second. An attempt ends at once.
fn attempts(seconds: u64, sequel: Sequel, seen_at: impl Fn(u64) -> Observation) -> Vec<(u64, Reason)> {
    let (mut state, mut terms, mut attempts) = (State::default(), 0, Vec::new());
    for second in 0..seconds {
        let (now, mut seen) = (Duration::from_secs(second), seen_at(second));
        seen.term += terms;
        loop {
            let (next, decision) = decide(state, &seen, LIMITS, now);
            state = next;
            let Some(reason) = decision.attempt else { break };
            attempts.push((second, reason));
            seen.outcome = Some(match sequel {
                Sequel::NoSuccessor => Outcome::Stayed,
                _ => Outcome::Resigned,
            });
            if matches!(sequel, Sequel::Reelected | Sequel::Returns) {
                terms += 1;
                (seen.leads, seen.follows) = (false, sequel == Sequel::Returns);
            }
        }
    }
    attempts
}

fn seconds(attempts: &[(u64, Reason)]) -> Vec<u64> {
    attempts.iter().map(|(second, _)| *second).collect()
}

fn every_set_of_reasons() -> impl Iterator<Item = Vec<Reason>> {
    (0..1 << DUE.len()).map(|bits: usize| {
        let chosen = DUE.iter().enumerate().filter(|(bit, _)| (bits >> bit) & 1 == 1);
        chosen.map(|(_, (reason, _))| *reason).collect()
    })
}

#[test]
fn every_set_of_reasons_is_acted_on_in_time_and_only_by_a_leader() {
    for reasons in every_set_of_reasons() {
        let first = DUE.iter().find(|(reason, _)| reasons.contains(reason));
        let first = Vec::from_iter(first.map(|(reason, second)| (*second, *reason)));
        for sequel in [
            Sequel::NoSuccessor,
            Sequel::Reelected,
            Sequel::Returns,
            Sequel::Unheard,
        ] {
            let made = attempts(600, sequel, |_| leader(&reasons));
            let case = format!("{reasons:?}, {sequel:?}: {made:?}");
            assert_eq!(made.first(), first.first(), "{case}");
            assert!(made.iter().all(|(_, reason)| reasons.contains(reason)), "{case}");
            assert!(sequel != Sequel::Unheard || made == first, "{case}");
            let follower = |_| Observation {
                leads: false,
                ..leader(&reasons)
            };
            assert_eq!(attempts(600, sequel, follower), [], "{case}");
        }
    }
}

#[test]
fn no_fault_keeps_another_from_being_tried() {
    for reasons in every_set_of_reasons() {
        let made = attempts(60, Sequel::NoSuccessor, |_| leader(&reasons));
        let late = Vec::from_iter(made.iter().filter(|(second, _)| *second >= 55));
        for fault in reasons.iter().filter(|reason| **reason != Links) {
            assert!(
                late.iter().any(|(_, reason)| reason == fault),
                "{reasons:?}: {made:?}"
            );
            assert!(
                made.iter().all(|(_, reason)| *reason != Links),
                "{reasons:?}: {made:?}"
            );
        }
    }
}

#[test]
fn failed_handovers_are_paced_for_every_set_of_reasons() {
    for reasons in every_set_of_reasons().filter(|reasons| !reasons.is_empty()) {
        let made = seconds(&attempts(3_600, Sequel::Reelected, |_| leader(&reasons)));
        let pauses = Vec::from_iter(made.windows(2).map(|pair| pair[1] - pair[0]));
        assert!(
            pauses.is_sorted() && pauses.last() >= Some(&4),
            "{reasons:?}: {pauses:?}"
        );
        // A leader with a fault must keep trying.
        assert!(
            reasons == [Links] || pauses.last() <= Some(&11),
            "{reasons:?}: {pauses:?}"
        );
    }
}

#[test]
fn a_working_leader_hands_over_ever_more_rarely_whatever_links_flap() {
    let steady = |_| leader(&[Links]);
    let another_flaps = |second: u64| Observation {
        unlinked: [2, 2 + second / 5 % 2].into(),
        ..leader(&[])
    };
    let itself_flaps = |second: u64| leader(if second % 60 < 50 { &[Links] } else { &[] });
    let links: [&dyn Fn(u64) -> Observation; 3] = [&steady, &another_flaps, &itself_flaps];
    for seen_at in links {
        for sequel in [Sequel::Reelected, Sequel::Returns] {
            assert_eq!(
                seconds(&attempts(2_000, sequel, seen_at)),
                [10, 70, 190, 430, 910, 1_870]
            );
        }
    }
}

#[test]
fn a_leader_without_certificates_keeps_trying() {
    let too_few_links = |_| Observation {
        has_signers: false,
        ..leader(&[Links])
    };
    let block_waits = |_| Observation {
        first_uncertified: Some(5),
        ..leader(&[Links])
    };
    let expected = [10, 16, 28, 52, 76];
    assert_eq!(seconds(&attempts(99, Sequel::Reelected, too_few_links)), expected);
    assert_eq!(seconds(&attempts(99, Sequel::Reelected, block_waits)), expected);
    let busy = |second| Observation {
        first_uncertified: Some(second),
        ..leader(&[Links])
    };
    assert_eq!(seconds(&attempts(99, Sequel::Reelected, busy)), [10, 70]);
}

#[test]
fn handovers_are_forgotten_once_all_links_have_worked_for_ten_minutes() {
    let seen_at = |second: u64| {
        leader(if (500..1_101).contains(&second) {
            &[]
        } else {
            &[Links]
        })
    };
    let made = seconds(&attempts(1_200, Sequel::Returns, seen_at));
    assert_eq!(made, [10, 70, 190, 430, 1_111, 1_171]);
}

#[test]
fn searches_begin_after_ten_seconds_and_back_off_until_the_term_changes() {
    let searches = |seen_at: fn(u64) -> (Vec<u64>, u64)| {
        seconds(&attempts(170, Sequel::NoSuccessor, |second| Observation {
            unlinked: seen_at(second).0.into_iter().collect(),
            term: seen_at(second).1,
            ..leader(&[])
        }))
    };
    assert_eq!(searches(|_| (vec![2], 1)), [10, 16, 28, 52, 100, 160]);
    assert_eq!(
        searches(|second| (vec![2], second / 90)),
        [10, 16, 28, 52, 90, 96, 108, 132]
    );
    // Short outages neither cause a search nor postpone one.
    assert_eq!(searches(|second| (vec![2 + second / 9 % 2], 1)), [0; 0]);
    assert_eq!(searches(|second| (vec![2, 3 + second % 2], 1))[..3], [10, 16, 22]);
}

#[test]
fn a_leader_gives_way_only_if_appends_time_out_and_nothing_is_committed() {
    let slow = |second: u64| Observation {
        first_uncommitted: Some(second / 9),
        ..leader(&[Stalled])
    };
    let idle = |_| Observation {
        first_uncommitted: None,
        ..leader(&[Stalled])
    };
    let sends_a_snapshot = |_| Observation {
        has_timeouts: false,
        ..leader(&[Stalled])
    };
    let keepers: [&dyn Fn(u64) -> Observation; 3] = [&slow, &idle, &sends_a_snapshot];
    for seen_at in keepers {
        assert_eq!(attempts(600, Sequel::Reelected, seen_at), []);
    }
}

#[test]
fn a_fault_interrupts_a_search_and_nothing_else_interrupts_an_attempt() {
    for (first, due) in DUE {
        for (second, _) in DUE {
            let mut state = State::default();
            let mut made = Vec::new();
            for now in 0..40 {
                let seen = leader(&[first, if now > due { second } else { first }]);
                let (next, decision) = decide(state, &seen, LIMITS, Duration::from_secs(now));
                state = next;
                made.extend(decision.attempt);
            }
            let interrupts = first == Links && second != Links;
            assert_eq!(made, [first, second][..1 + usize::from(interrupts)]);
        }
    }
}
