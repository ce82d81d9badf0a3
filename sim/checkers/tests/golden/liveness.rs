//! The recovery, progress and coverage checkers.

use std::collections::BTreeMap;
use std::ops::Range;

use checkers::Checker;
use checkers::consensus::agreement::States;
use checkers::consensus::progress::{self, Ceiling, Period, SETTLED_MS, Stability, TRIED_MS, WAITED_MS};
use checkers::consensus::recovery::{CERTIFIED_MS, EQUAL_MS, LEADER_MS, Recovery, View};
use checkers::coverage;
use checkers::history::{History, Moment, Operation, Outcome, Reported, Wait};

fn healthy() -> BTreeMap<u64, View> {
    let view = View {
        term: 2,
        leader: Some(1),
        applied: Some(9),
        state: [1; 32],
        newest_block: Some(8),
        certified: Some(8),
    };
    (1..=3).map(|node| (node, view.clone())).collect()
}

/// Reports the same status from 100 ms on, and returns each violation with the time elapsed until it.
fn violations(nodes: &BTreeMap<u64, View>) -> Vec<(u64, String)> {
    let mut recovery = Recovery::default();
    let mut found = Vec::new();
    for at in (100..=30_100).step_by(100) {
        found.extend(
            recovery
                .look(at, Some(nodes))
                .into_iter()
                .map(|(checker, message)| {
                    assert_eq!(checker, Checker::Recovery);
                    (at - 100, message)
                }),
        );
    }
    found
}

/// Returns the deadlines that are missed after this change to n2's status.
fn missed(change: impl FnOnce(&mut View)) -> Vec<u64> {
    let mut nodes = healthy();
    change(nodes.get_mut(&2).unwrap());
    violations(&nodes).into_iter().map(|(at, _)| at - 100).collect()
}

#[test]
fn each_missed_recovery_deadline_is_reported() {
    assert_eq!(violations(&healthy()), []);
    assert_eq!(missed(|view| view.leader = None), [LEADER_MS]);
    assert_eq!(missed(|view| view.leader = Some(2)), [LEADER_MS]);
    assert_eq!(missed(|view| view.term = 3), [LEADER_MS]);
    assert_eq!(missed(|view| view.applied = Some(8)), [EQUAL_MS]);
    assert_eq!(missed(|view| view.state = [2; 32]), [EQUAL_MS]);
    assert_eq!(missed(|view| view.certified = Some(7)), [CERTIFIED_MS]);
    assert_eq!(missed(|view| view.certified = None), [CERTIFIED_MS]);
    let empty_views: BTreeMap<u64, View> = healthy()
        .into_keys()
        .map(|node| (node, View::default()))
        .collect();
    let bounds: Vec<u64> = violations(&empty_views)
        .into_iter()
        .map(|(at, _)| at - 100)
        .collect();
    assert_eq!(
        bounds,
        [LEADER_MS, EQUAL_MS],
        "without blocks there is nothing to certify"
    );
}

#[test]
fn recovering_once_is_enough_and_a_new_fault_resets_the_deadlines() {
    let mut leaderless = healthy();
    leaderless.get_mut(&1).unwrap().leader = None;
    let mut recovery = Recovery::default();
    assert_eq!(recovery.look(0, Some(&healthy())), []);
    assert_eq!(recovery.look(10_000, Some(&leaderless)), []);
    recovery.look(10_001, None);
    assert_eq!(recovery.look(11_000, Some(&leaderless)), []);
    assert_eq!(
        recovery.look(11_000 + LEADER_MS, Some(&leaderless)),
        [],
        "exactly at the deadline"
    );
    assert_eq!(recovery.look(11_001 + LEADER_MS, Some(&leaderless)).len(), 1);
    assert_eq!(
        recovery.look(11_002 + LEADER_MS, Some(&leaderless)),
        [],
        "reported only once"
    );
}

#[test]
fn only_blocks_from_before_the_recovery_must_be_certified() {
    let mut busy = healthy();
    busy.values_mut().for_each(|view| view.newest_block = Some(50));
    let mut recovery = Recovery::default();
    recovery.look(0, Some(&healthy()));
    assert_eq!(recovery.look(CERTIFIED_MS + 1, Some(&busy)), []);
}

fn write(asked_ms: u64, ended_ms: u64, outcome: Outcome) -> Operation {
    let settled = Reported {
        meter: "m".into(),
        epoch: 1,
        consumption: 1,
        label: "x".into(),
    };
    Operation {
        settles: vec![settled],
        asked: Moment::at(asked_ms),
        ended: Moment::at(ended_ms),
        outcome,
        ..Operation::default()
    }
}

/// A majority of n1, n2 and n3 that is stable from 1 s to `until`.
fn stable(until: u64) -> Stability {
    let mut stability = Stability::default();
    stability.look(1_000, Some(&[1, 2, 3]));
    stability.look(until, None);
    stability
}

#[test]
fn a_stable_majority_acknowledges_writes() {
    let settled = 1_000 + SETTLED_MS;
    let until = settled + TRIED_MS;
    let unknown = |asked| write(asked, until, Outcome::Unknown);
    let tries = |ended| write(settled, ended, Outcome::Unknown);
    let done = |at| write(0, at, Outcome::Done);
    let refused = || write(0, until, Outcome::Refused(409, "x".into()));
    let mut reading = unknown(settled);
    reading.settles.clear();
    for (until, operations, stuck, why) in [
        (until, vec![unknown(settled)], 1, "nothing is acknowledged"),
        (until - 1, vec![tries(settled + 1)], 0, "the period is too short"),
        (
            until,
            vec![unknown(settled - 1)],
            0,
            "the write was sent too early",
        ),
        (until, vec![tries(until + 1)], 0, "the write is still pending"),
        (until, vec![], 0, "no writes"),
        (
            until,
            vec![unknown(settled), done(settled)],
            0,
            "acknowledged at the start",
        ),
        (
            until,
            vec![unknown(settled), done(until)],
            0,
            "acknowledged at the end",
        ),
        (
            until,
            vec![unknown(settled), done(settled - 1)],
            1,
            "acknowledged too early",
        ),
        (
            until,
            vec![unknown(settled), done(until + 1)],
            1,
            "acknowledged too late",
        ),
        (
            until,
            vec![unknown(settled), refused()],
            1,
            "a refusal is not an acknowledgement",
        ),
        (until, vec![reading], 0, "only writes count"),
    ] {
        let history = History {
            operations,
            ..History::default()
        };
        let found = progress::check(&history, &stable(until));
        assert_eq!(found.len(), stuck, "{why}: {found:?}");
    }
}

const NEVER: [u64; 0] = [];

/// Returns the times at which [`progress::steady`] reports a violation, for a majority that is stable until
/// `until`.
fn stuck(until: u64, waits: &[(u64, Range<u64>)], operations: Vec<Operation>) -> Vec<u64> {
    let waits = waits.iter().map(|(node, during)| Wait {
        node: *node,
        since_ms: during.start,
        until_ms: during.end,
    });
    let history = History {
        operations,
        waits: waits.collect(),
        ..History::default()
    };
    let found = progress::steady(&history, &stable(until));
    found.into_iter().map(|(at, _)| at).collect()
}

#[test]
fn a_stable_majority_keeps_acknowledging_writes() {
    let settled = 1_000 + SETTLED_MS;
    let waited = settled + WAITED_MS;
    let always = [(2, 0..50_000)];
    let done = |at: &u64| write(0, *at, Outcome::Done);
    for (until, acknowledged, expected) in [
        (waited, &[][..], &[waited][..]),
        // The period is too short.
        (waited - 1, &[], &NEVER),
        (40_000, &[7_000, 16_000, 25_000, 34_000], &NEVER),
        (40_000, &[7_000, 16_999, 26_998, 36_997], &NEVER),
        // One acknowledgement is not enough.
        (40_000, &[7_000], &[40_000]),
        (40_000, &[7_000, 30_000, 39_000], &[30_000]),
        // Acknowledgements before and after the period don't count.
        (waited, &[settled - 1, waited + 1], &[waited]),
    ] {
        let operations = acknowledged.iter().map(done).collect();
        assert_eq!(stuck(until, &always, operations), expected, "{acknowledged:?}");
    }
    let mut reading = done(&12_000);
    reading.settles.clear();
    let refused = write(0, 12_000, Outcome::Refused(409, "x".into()));
    let unknown = write(0, 12_000, Outcome::Unknown);
    for other in [reading, refused, unknown] {
        let found = stuck(20_000, &always, vec![other]);
        assert_eq!(found, [20_000], "only acknowledged writes count");
    }
}

#[test]
fn progress_is_required_only_while_clients_wait_at_the_majority() {
    let found = |waits: &[(u64, Range<u64>)]| stuck(40_000, waits, Vec::new());
    assert_eq!(found(&[]), NEVER);
    assert_eq!(found(&[(4, 0..50_000)]), NEVER, "n4 is cut off");
    assert_eq!(found(&[(1, 0..7_000), (1, 39_000..50_000)]), NEVER, "two seconds");
    // Waits add up regardless of their order in the history, and overlapping time counts once.
    assert_eq!(found(&[(2, 20_000..25_000), (1, 10_000..15_000)]), [40_000]);
    assert_eq!(found(&[(2, 20_000..24_999), (1, 10_000..15_000)]), NEVER);
    assert_eq!(found(&[(1, 10_000..16_000), (2, 10_000..16_000)]), NEVER);
    assert_eq!(found(&[(1, 10_000..16_000), (2, 14_000..20_000)]), [40_000]);
    assert_eq!(found(&[(1, 10_000..18_000), (2, 12_000..14_000)]), NEVER);
}

#[test]
fn a_stable_period_ends_when_the_majority_changes() {
    let mut stability = Stability::default();
    stability.look(0, None);
    stability.look(10, Some(&[1, 2]));
    stability.look(20, Some(&[1, 2]));
    stability.look(30, Some(&[1, 3]));
    stability.look(40, None);
    stability.look(50, Some(&[1, 3]));
    stability.end(60);
    stability.end(70);
    let period = |since_ms, until_ms, nodes: &[u64]| Period {
        since_ms,
        until_ms,
        nodes: nodes.to_vec(),
    };
    assert_eq!(
        stability.periods(),
        [
            period(10, 30, &[1, 2]),
            period(30, 40, &[1, 3]),
            period(50, 60, &[1, 3])
        ]
    );
}

#[test]
fn coverage_reports_missing_states_and_ignores_unlisted_ones() {
    assert!(coverage::STATES.is_sorted());
    assert_eq!(
        coverage::missing(coverage::STATES.iter().copied()),
        Default::default()
    );
    let missing = coverage::missing(
        coverage::STATES
            .iter()
            .copied()
            .skip(1)
            .chain(["an unlisted state"]),
    );
    assert_eq!(missing.into_iter().collect::<Vec<_>>(), [coverage::STATES[0]]);
    let seen = BTreeMap::from([("a seal", 2), ("a late value", 0), ("an unlisted state", 1)]);
    assert_eq!(coverage::of(&seen), BTreeMap::from([("a seal", 2)]));
}

#[test]
fn all_nodes_must_have_the_same_state_at_an_index() {
    let mut states = States::default();
    let checkers = |found: Vec<(Checker, String)>| -> Vec<&'static str> {
        found.into_iter().map(|(checker, _)| checker.name()).collect()
    };
    assert_eq!(states.look(1, 1, 5, Some([5; 32])), []);
    assert_eq!(states.look(2, 1, 5, Some([5; 32])), []);
    assert_eq!(states.look(2, 1, 6, None), [], "no digest is reported");
    assert_eq!(
        checkers(states.look(3, 1, 5, Some([6; 32]))),
        ["state machine safety"]
    );
    assert_eq!(
        checkers(states.look(2, 1, 5, Some([5; 32]))),
        ["monotonic"],
        "from 6 to 5"
    );
    assert_eq!(
        states.look(2, 2, 4, Some([4; 32])),
        [],
        "a restart resets the applied index"
    );
    assert_eq!(states.look(2, 2, 4, Some([4; 32])), []);
    let replayed = |four: u8| [(4, hex::encode([four; 32])), (5, hex::encode([5; 32]))].into();
    assert_eq!(states.check(&replayed(4)), []);
    assert_eq!(checkers(states.check(&replayed(9))), ["replay"]);
    assert_eq!(
        states.check(&BTreeMap::new()),
        [],
        "indexes that were not replayed are not checked"
    );
}

/// Returns when the ledger time is first reported as too fast. The arguments give the three voters' clocks
/// and the ledger time at each moment.
fn too_fast(clocks: [fn(u64) -> u64; 3], ledger: fn(u64) -> u64) -> Option<u64> {
    let (mut ceiling, voters) = (Ceiling::default(), [[1, 2, 3].into()]);
    (10..60_000).step_by(10).find(|at| {
        let clocks = (1..).zip(clocks.map(|clock| clock(*at))).collect();
        ceiling.look(*at, &clocks, [&voters[..]]);
        ceiling.too_fast(1, ledger(*at)).is_some()
    })
}

#[test]
fn time_is_never_ahead_of_a_majority_of_the_clocks() {
    let accurate = |at| at;
    let ahead = |at| at + 3_600_000;
    assert_eq!(too_fast([accurate, accurate, accurate], accurate), None);
    assert_eq!(too_fast([accurate, accurate, accurate], |at| at + 110), Some(10));
    assert_eq!(too_fast([ahead, accurate, accurate], |at| 2 * at), Some(110));
    assert_eq!(too_fast([ahead, ahead, accurate], ahead), None);
    // When a majority's clocks are set back, the bound stops advancing once their earlier readings have
    // expired.
    let back = |at| if at <= 40_000 { at } else { 0 };
    assert_eq!(too_fast([back, back, accurate], |at| at.min(47_500)), None);
    assert_eq!(too_fast([back, back, accurate], accurate), Some(47_610));
}
