//! Runs the policy through every combination of reasons, and every way in which an attempt can end.

use std::time::Duration;

use raft::Candidacy;

use super::lag::Applying;
use super::policy::Reason::{Alarm, HungDisk, Lagging, Links, Stalled, Undiallable};
use super::policy::{Decision, Limits, Observation, Outcome, Reason, State, decide};

const LIMITS: Limits = Limits {
    stall: Duration::from_secs(10),
    reconnect: Duration::from_secs(2),
};
/// Each reason, with the second in which it is first acted on.
const DUE: [(Reason, u64); 6] = [
    (Alarm, 0),
    (HungDisk, 1),
    (Undiallable, 2),
    (Lagging, 5),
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
        has_failed_appends: reasons.contains(&Stalled),
        first_uncommitted: reasons.contains(&Stalled).then_some(7),
        unlinked: reasons.contains(&Links).then_some(2).into_iter().collect(),
        has_signers: true,
        applying: Applying {
            committed: 6,
            applied: if reasons.contains(&Lagging) { 5 } else { 6 },
            reports: [(3, 6)].into(),
        },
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
fn a_leader_that_can_never_link_with_a_member_tries_again_within_ten_seconds_every_time() {
    let home = |_| Observation {
        has_unlinkable_member: true,
        ..leader(&[Links])
    };
    for sequel in [Sequel::NoSuccessor, Sequel::Reelected, Sequel::Returns] {
        let made = seconds(&attempts(3_600, sequel, home));
        assert_eq!(made[0], 10);
        assert!(made.last() >= Some(&3_590), "{sequel:?}: {made:?}");
        let is_paced = made
            .windows(2)
            .all(|pair| (6..=10).contains(&(pair[1] - pair[0])));
        assert!(is_paced, "{sequel:?}: {made:?}");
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
fn a_leader_gives_way_only_if_appends_fail_and_nothing_is_committed() {
    let slow = |second: u64| Observation {
        first_uncommitted: Some(second / 9),
        ..leader(&[Stalled])
    };
    let idle = |_| Observation {
        first_uncommitted: None,
        ..leader(&[Stalled])
    };
    let sends_a_snapshot = |_| Observation {
        has_failed_appends: false,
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

/// The decision in each second. An attempt ends in the next second, with this outcome.
fn decisions(seconds: u64, outcome: Outcome, seen_at: impl Fn(u64) -> Observation) -> Vec<Decision> {
    let mut state = State::default();
    let mut decisions: Vec<Decision> = Vec::new();
    for second in 0..seconds {
        let mut seen = seen_at(second);
        if decisions.last().is_some_and(|last| last.attempt.is_some()) {
            seen.outcome = Some(outcome);
        }

        let (next, decision) = decide(state, &seen, LIMITS, Duration::from_secs(second));
        state = next;
        decisions.push(decision);
    }
    decisions
}

/// The first and the last second whose decision passes a test.
fn span(decisions: &[Decision], test: impl Fn(&Decision) -> bool) -> Option<(usize, usize)> {
    Some((
        decisions.iter().position(&test)?,
        decisions.iter().rposition(&test)?,
    ))
}

/// The decisions of a node that gives way for a reason, and from second 11 on sees what `change` makes of a
/// follower's observation.
fn after_giving_way(reason: Reason, change: fn(&mut Observation, u64)) -> Vec<Decision> {
    decisions(700, Outcome::Resigned, |second| {
        if second <= 10 {
            return leader(&[reason]);
        }

        let mut seen = Observation {
            term: 1,
            follows: true,
            hears_leader: true,
            ..leader(&[])
        };
        seen.leads = false;
        change(&mut seen, second);
        seen
    })
}

#[test]
fn a_stalled_leader_withdraws_until_another_commits_or_none_is_elected() {
    let withdrawn = |change: fn(&mut Observation, u64)| {
        span(&after_giving_way(Stalled, change), |made| {
            made.candidacy == Candidacy::Withdrawn
        })
    };

    assert_eq!(
        withdrawn(|seen, second| seen.applied_term = second / 35),
        Some((11, 34))
    );
    assert_eq!(withdrawn(|seen, _| seen.hears_leader = false), Some((11, 20)));
    assert_eq!(
        withdrawn(|seen, second| seen.hears_leader = second < 25),
        Some((11, 34))
    );
    // Elections between further stalled leaders don't add up, so only the upper limit ends this.
    assert_eq!(
        withdrawn(|seen, second| seen.hears_leader = second % 12 < 6),
        Some((11, 70))
    );
}

#[test]
fn a_lagging_leader_accepts_no_handover_until_it_has_kept_up_for_a_while() {
    let made = after_giving_way(Lagging, |seen, second| seen.applying.applied = 5 + second / 100);
    assert_eq!(
        span(&made, |made| made.candidacy == Candidacy::ElectionOnly),
        Some((6, 119))
    );
}

#[test]
fn the_cause_is_named_for_ten_minutes_or_until_the_node_leads_again() {
    let is_named = |made: &Decision| made.gave_way == Some(Stalled);
    assert_eq!(
        span(&after_giving_way(Stalled, |_, _| {}), is_named),
        Some((11, 610))
    );

    let returns = after_giving_way(Stalled, |seen, second| seen.leads = second >= 30);
    assert_eq!(span(&returns, is_named), Some((11, 29)));
    assert_eq!(returns[30].candidacy, Candidacy::Full);
}

#[test]
fn a_leader_without_a_successor_keeps_its_candidacy_and_interrupts_heartbeats_only_if_it_cannot_ask() {
    for reasons in every_set_of_reasons() {
        for is_majority_undiallable in [false, true] {
            let made = decisions(30, Outcome::Stayed, |_| Observation {
                is_majority_undiallable,
                ..leader(&reasons)
            });
            let interrupts = is_majority_undiallable && reasons.contains(&Stalled);
            assert_eq!(
                span(&made, |made| made.interrupts_heartbeats),
                interrupts.then_some((10, 29)),
                "{reasons:?}"
            );
            assert!(made.iter().all(|made| made.candidacy == Candidacy::Full));
        }
    }
}

/// The decisions of a leader, given each second's committed index, its own applied index, and the one that
/// node 2 reports.
fn while_applying(indexes: impl Fn(u64) -> (u64, u64, u64)) -> Vec<Decision> {
    decisions(60, Outcome::Resigned, |second| {
        let (committed, applied, reported) = indexes(second);
        let reports = [(2, reported), (3, applied)].into();
        Observation {
            applying: Applying {
                committed,
                applied,
                reports,
            },
            ..leader(&[])
        }
    })
}

#[test]
fn a_leader_lags_only_if_another_voter_is_five_seconds_earlier_and_twice_as_quick() {
    for own_s in 0..40 {
        for other_s in 0..40 {
            let made = while_applying(|second| (1, u64::from(second >= own_s), u64::from(second >= other_s)));
            let attempt = made.iter().find(|made| made.attempt == Some(Lagging));
            let lags = own_s > other_s + 5 && own_s > 2 * other_s;
            assert_eq!(
                attempt.map(|made| Vec::from_iter(made.quicker_voters.iter().map(|voter| voter.node))),
                lags.then(|| vec![2]),
                "{own_s} s and {other_s} s"
            );
        }
    }
}

#[test]
fn a_leader_that_applies_steadily_but_ever_later_hands_over() {
    let made = while_applying(|second| (10 * second, 5 * second, 10 * second));
    assert_eq!(span(&made, |made| made.attempt == Some(Lagging)), Some((13, 13)));
}

#[test]
fn a_liar_does_not_depose_a_busy_leader_and_a_prompt_one_asks_nobody() {
    let busy = while_applying(|second| (second + 4, second, u64::MAX));
    assert!(busy.iter().all(|made| made.faults.is_empty()));
    assert!(busy.iter().any(|made| made.asks_voters));

    let prompt = while_applying(|second| (second + 1, second, u64::MAX));
    assert!(prompt.iter().all(|made| *made == Decision::default()));
}

#[test]
fn a_successor_may_have_a_slow_disk_once_it_is_fifteen_seconds_ahead() {
    let made = decisions(30, Outcome::Stayed, |_| leader(&[Lagging]));
    let is_far_behind = |made: &Decision| made.quicker_voters.iter().any(|voter| voter.is_far_ahead);
    assert_eq!(span(&made, is_far_behind), Some((15, 29)));
}
