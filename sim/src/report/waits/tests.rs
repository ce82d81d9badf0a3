//! Each kind of wait, measured on small timelines.

use phrases::{Only, phrase};

use super::End::{Never, Unseen, Within};
use super::*;
use crate::faults::timeline::AttemptResult::{Done, NoResponse};
use crate::faults::timeline::{AttemptResult, EventKind, Role, Timeline};
use crate::faults::{Ending, Partition, Step};
use crate::outcome::awaited_seal::AwaitedSeal;
use crate::report::test_events::{attempt, newest_block, topology};
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

/// When the faults end in these timelines.
const DURATION_MS: u64 = 9_000;

fn at(at_ms: u64, node: u64, what: EventKind) -> Event {
    let who = Origin::Node(node);
    Event { at_ms, who, what }
}

fn fault(at_ms: u64, step: impl Into<Step>) -> Event {
    Event {
        at_ms,
        who: Origin::World,
        what: EventKind::Step(step.into()),
    }
}

fn write(asked_ms: u64, ended_ms: u64, heard: AttemptResult) -> Event {
    at(ended_ms, 1, attempt("c1-1", 1, asked_ms, heard))
}

fn block(at_ms: u64, node: u64, index: u64) -> Event {
    at(at_ms, node, newest_block(index, 1))
}

fn certified(at_ms: u64, index: u64) -> Event {
    at(at_ms, 1, EventKind::FirstCertified(index))
}

/// Sorts the events of a run that ends at 20 s.
fn run(events: &[Event]) -> Vec<Event> {
    let mut events = events.to_vec();
    events.push(at(DURATION_MS, 9, EventKind::Quiet));
    events.push(at(20_000, 9, EventKind::Misbehaves));
    events.sort_by_key(|event| event.at_ms);
    events
}

fn bounds(measured: Measured) -> (u64, u64, End) {
    let wait = measured.expect("a wait").wait;
    (wait.from_ms, wait.min_ms, wait.end)
}

#[test]
fn a_final_seal_waits_for_the_certificate_of_its_own_block() {
    let awaited = |epoch: &str, due_ms, index| AwaitedSeal {
        epoch: epoch.to_owned(),
        due_ms,
        index: Some(index),
    };
    // The request at index 13 made no block, so the seal is in block 10.
    let seals = [awaited("epoch 1", 1_500, 20), awaited("epoch 2", 2_500, 13)];
    let mut events = vec![block(2_505, 1, 10), certified(2_510, 10), block(6_000, 1, 20)];
    let measure = |events: &[Event]| final_seals(&run(events), &seals, None);
    assert_eq!(bounds(measure(&events)), (1_500, 18_500, Unseen));

    let too_few = at(7_000, 1, EventKind::SoundVoters { sound: 1, voters: 3 });
    assert_eq!(
        bounds(measure(&[&events[..], &[too_few]].concat())),
        (1_500, 18_500, Never)
    );

    events.push(certified(6_010, 20));
    assert_eq!(bounds(measure(&events)), (1_500, 4_510, Within(4_510)));
    assert_eq!(
        measure(&events).unwrap().detail,
        Only(phrase!("of 2 epochs, epoch 1 waited longest"))
    );
    assert!(final_seals(&run(&events), &[], None).is_err());
}

#[test]
fn a_response_is_awaited_in_full_and_giving_up_is_not_one() {
    let measure = |events: &[Event]| bounds(responses(&run(events), 1, DURATION_MS));

    let late = [
        write(8_999, 12_000, AttemptResult::Unsure(503)),
        write(9_000, 19_000, Done),
    ];
    assert_eq!(measure(&late), (8_999, 3_001, Within(3_001)));

    let given_up = write(1_000, 3_000, NoResponse);
    let then = |other: Event| measure(&[given_up.clone(), other]);
    assert_eq!(then(write(1_000, 1_010, Done)), (1_000, 2_001, Within(2_001)));
    assert_eq!(then(write(4_990, 5_000, Done)), (1_000, 2_001, Within(4_000)));
    assert_eq!(then(write(500, 510, Done)), (1_000, 2_001, Unseen));
    assert_eq!(then(at(2_000, 1, EventKind::Down)), (1_000, 19_000, Never));

    assert!(responses(&run(&late), 2, DURATION_MS).is_err());
}

#[test]
fn an_outage_lasts_from_the_first_waiting_write_to_the_next_confirmation() {
    let measure = |events: &[Event]| {
        let start = [write(0, 700, Done), fault(1_000, Partition::Ring)];
        writes(&run(&[&start, events].concat()), DURATION_MS)
    };

    let busy = [write(1_000, 2_000, NoResponse), write(2_400, 2_500, Done)];
    assert_eq!(bounds(measure(&busy)), (1_000, 1_500, Within(1_500)));
    let idle = [write(7_000, 7_010, Done)];
    assert_eq!(bounds(measure(&idle)), (7_000, 10, Within(10)));
    let beyond_the_end = [write(8_000, 12_000, Done), write(12_000, 19_000, Done)];
    assert_eq!(bounds(measure(&beyond_the_end)), (8_000, 4_000, Within(4_000)));
    let given_up = [write(1_000, 1_500, NoResponse), write(8_000, 8_010, Done)];
    assert_eq!(bounds(measure(&given_up)), (1_000, 500, Within(7_010)));
    assert_eq!(bounds(measure(&given_up[..1])), (1_000, 500, Unseen));

    let under_way = measure(&[write(990, 1_001, Done)]).unwrap();
    assert!(under_way.inconclusive.is_some() && measure(&busy).unwrap().inconclusive.is_none());

    let second_fault = [
        write(3_995, 8_000, NoResponse),
        fault(4_000, Partition::Shatter),
        write(8_000, 8_010, Done),
    ];
    let detail = measure(&second_fault).unwrap().detail;
    let step = <Partition>::Shatter;
    assert_eq!(
        detail,
        Only(phrase!("that was after the step at 4s ({step})", step))
    );
}

#[test]
fn a_block_waits_until_any_node_has_its_certificate_or_a_later_one() {
    let events = run(&[
        block(100, 1, 3),
        block(200, 1, 5),
        certified(900, 5),
        block(1_000, 1, 8),
    ]);
    assert_eq!(
        block_waits(&events),
        [
            Wait::between(100, 900, false),
            Wait::between(200, 900, false),
            Wait::between(1_000, 20_000, true)
        ]
    );
}

#[test]
fn only_the_blocks_from_before_the_end_count_and_one_must_follow_the_fault() {
    let measure = |events: &[Event]| {
        let events = run(&[events, &[fault(1_000, Partition::Ring)]].concat());
        certificates(&events, None, DURATION_MS)
    };

    let late = [block(8_000, 1, 3), certified(12_000, 3), block(12_000, 1, 4)];
    assert_eq!(bounds(measure(&late)), (8_000, 4_000, Within(4_000)));
    assert!(measure(&late).unwrap().inconclusive.is_none());

    let early = [block(500, 1, 3), certified(510, 3)];
    assert!(measure(&early).unwrap().inconclusive.is_some());
    assert!(measure(&[]).is_err());
}

#[test]
fn a_shorter_wait_without_an_end_leaves_the_longest_finished_but_inconclusive() {
    let events = [
        fault(1_000, Partition::Ring),
        block(2_000, 1, 3),
        certified(5_000, 3),
        block(8_990, 1, 4),
        at(DURATION_MS, 9, EventKind::Quiet),
    ];

    let measurement = certificates(&events, None, DURATION_MS).unwrap();
    assert_eq!(measurement.wait.figure(), Wait::between(2_000, 5_000, false));
    assert!(measurement.inconclusive.is_some());
}

#[test]
fn an_epochs_first_certificate_is_awaited_from_when_its_seal_is_due() {
    let text = "meter = [{ name = 'pv', node = 1, wh = [-5] }]";
    let trade = RunSpec::parse("s.toml", text).unwrap().trade;
    let measure = |events: &[Event]| bounds(certificates(&run(events), trade.as_ref(), DURATION_MS));
    let sealed = |at_ms, block| {
        let seal = EventKind::Sealed {
            asset: "pv".into(),
            epoch: 1,
            version: 0,
            block: Some(block),
        };
        at(at_ms, 1, seal)
    };

    let first = [block(4_000, 1, 3), certified(4_010, 3), sealed(8_500, 3)];
    assert_eq!(measure(&first), (1_500, 2_510, Within(2_510)));
    let correction = [block(8_000, 1, 7), sealed(8_001, 7), certified(8_010, 7)];
    assert_eq!(measure(&[first.clone(), correction].concat()), measure(&first));
    assert_eq!(measure(&[]), (1_500, 18_500, Unseen));
}

#[test]
fn a_node_has_caught_up_when_it_has_the_block_that_an_honest_node_had() {
    let text = "duration = '9s'\ncorrupt = [{ node = 3, from_entry = 0 }]";
    let case = RunSpec::parse("s.toml", text).unwrap();
    let measure = |events: &[Event]| {
        let start = [
            block(1_000, 2, 7),
            block(4_000, 1, 9),
            block(4_000, 3, 10),
            at(5_000, 2, EventKind::Up),
            block(5_100, 2, 7),
            block(5_500, 1, 11),
        ];
        let timeline = Timeline {
            events: run(&[&start, events].concat()),
            begun: Vec::new(),
        };
        bounds(catch_up(&case, &timeline, 2))
    };

    assert_eq!(measure(&[block(7_000, 2, 9)]), (5_000, 2_000, Within(2_000)));
    assert_eq!(measure(&[block(15_000, 2, 11)]), (5_000, 10_000, Within(10_000)));
    assert_eq!(measure(&[]), (5_000, 15_000, Unseen));
    assert_eq!(measure(&[at(9_600, 2, EventKind::Down)]), (5_000, 4_600, Unseen));

    let other_block = EventKind::NewestBlock {
        index: 9,
        digest: "another".into(),
        new_seals: 0,
    };
    assert_eq!(measure(&[at(7_000, 2, other_block)]), (5_000, 15_000, Unseen));

    let never_behind = [block(5_600, 2, 11), at(8_000, 2, EventKind::CutOff(false))];
    assert_eq!(measure(&never_behind), (8_000, 0, Within(0)));

    let without_blocks = Timeline {
        events: run(&[at(5_000, 2, EventKind::Up)]),
        begun: Vec::new(),
    };
    assert_eq!(bounds(catch_up(&case, &without_blocks, 2)), (5_000, 0, Within(0)));
}

#[test]
fn the_wait_for_a_leader_counts_from_the_last_heal_of_the_scenario() {
    let role = |at_ms, node, role| at(at_ms, node, EventKind::Role { role, term: 2 });
    let events = [
        at(0, 1, topology(3, &[], &[])),
        fault(5_000, Ending::Heal),
        fault(DURATION_MS, Ending::Heal),
        role(6_000, 1, Role::Leads),
        role(11_000, 2, Role::Follows),
    ];

    let measure = |events: &[Event]| bounds(Ok(leader(&run(events), DURATION_MS)));
    assert_eq!(measure(&events), (5_000, 6_000, Within(6_000)));
    assert_eq!(measure(&events[..4]), (5_000, 15_000, Unseen));
}
