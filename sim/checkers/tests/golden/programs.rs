//! The checker of users' programs tells the nodes' faults from a program's unsafe retries.

use checkers::clients::programs::check;
use checkers::history::{History, Outcome, ProgramWrite, Reported};
use checkers::oracle::comparison::FirstAnswer;
use checkers::oracle::entry::{Action, Settlement};

use Outcome::{Done, Unknown};

/// A request with one and the same value, and with this idempotency key if any.
fn request(key: Option<u8>, outcome: Outcome) -> ProgramWrite {
    ProgramWrite {
        program: "agent".to_owned(),
        id: key.map(|key| ([0; 32], [key; 16])),
        settles: vec![Reported {
            meter: "roof".to_owned(),
            epoch: 7,
            consumption: 500,
            label: "grid".to_owned(),
        }],
        outcome,
        ..ProgramWrite::default()
    }
}

/// The checkers that fire if the entries 1 to `booked` of a log of ten book that value.
fn fired(program_writes: &[ProgramWrite], booked: u64) -> Vec<&'static str> {
    let settlement = Settlement {
        meter: "roof".to_owned(),
        epoch: 7,
        consumption: 500,
        label: "grid".to_owned(),
        co2eq: 0,
        autoseal: None,
    };
    let log = Vec::from_iter((1..=booked).map(|index| FirstAnswer {
        nonce: [0; 16],
        index,
        code: None,
        words: "settled: []".to_owned(),
        asked: Action::Settle {
            settlements: vec![settlement.clone()],
        },
    }));
    let violations = check(&History::default(), program_writes, &log, 10).into_iter();
    violations.map(|(_, checker, _)| checker.name()).collect()
}

#[test]
fn a_second_booking_is_the_programs_fault_only_if_it_retried_without_its_key() {
    for (keys, first, expected) in [
        ([None, None], Unknown, &["double booking"][..]),
        ([Some(1), Some(2)], Unknown, &["double booking"]),
        ([Some(1), Some(1)], Unknown, &["exactly once"]),
        (
            [None, None],
            Outcome::Refused(422, "invalid".to_owned()),
            &["exactly once"],
        ),
        // Sending an acknowledged value again is deliberate.
        ([None, None], Done, &[]),
    ] {
        let writes = [request(keys[0], first), request(keys[1], Done)];
        assert_eq!(fired(&writes, 2), expected, "{writes:?}");
    }
    assert!(fired(&[request(None, Unknown), request(None, Done)], 1).is_empty());
}

#[test]
fn a_key_that_the_nodes_have_forgotten_may_book_again() {
    let late = ProgramWrite {
        asked_ms: 20 * 60_000,
        ..request(Some(1), Done)
    };
    assert!(fired(&[request(Some(1), Done), late], 2).is_empty());
}

#[test]
fn an_acknowledged_write_must_be_in_the_log() {
    assert_eq!(fired(&[request(None, Done)], 0), ["durability"]);
    assert_eq!(
        fired(&[request(None, Done), request(None, Done)], 1),
        ["durability"]
    );
    assert!(fired(&[request(Some(1), Done), request(Some(1), Done)], 1).is_empty());
    let at = |index| ProgramWrite {
        settles: Vec::new(),
        index: Some(index),
        ..request(None, Done)
    };
    assert!(fired(&[at(1)], 1).is_empty());
    assert_eq!(fired(&[at(2)], 1), ["durability"]);
    assert!(
        fired(&[at(11)], 1).is_empty(),
        "the run ended before this entry was seen"
    );
}
