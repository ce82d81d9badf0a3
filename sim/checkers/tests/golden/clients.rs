//! A valid client history that all checkers accept, and variants with one defect that a specific checker must detect.

use serde_json::{Value, json};

use checkers::check;
use checkers::history::{History, Moment, Operation, Outcome, Read, Repeat, Reported, SealSeen, Shown};

const GOOD: [&str; 0] = [];

/// What a client reported under this label, as it stands in the meter's journal.
fn booked(label: &str, energy: u64) -> Value {
    json!({"epoch": 7, "energy": energy, "kind": "metered", "label": label, "meter": "pv"})
}

fn settle(n: u64, asked_ms: u64, outcome: Outcome) -> Operation {
    Operation {
        key: format!("c1-{n}"),
        keyed: true,
        settles: vec![Reported {
            meter: "pv".into(),
            epoch: 7,
            consumption: 500,
            label: format!("c1-{n}-0"),
        }],
        asked: Moment::at(asked_ms),
        ended: Moment::at(asked_ms + 10),
        outcome,
        ..Operation::default()
    }
}

/// One settlement was done, one refused, and of one nobody knows. Two nodes show the same, all of it sealed.
fn good() -> History {
    let shown = Shown {
        journals: [(
            ("pv".to_owned(), 7),
            json!({"statements": [booked("c1-1-0", 500)], "watermark": 1}),
        )]
        .into(),
        contracts: vec![json!({"contractId": "ppa", "status": "active"})],
        ..Shown::default()
    };
    History {
        operations: vec![
            settle(1, 100, Outcome::Done),
            settle(2, 200, Outcome::Refused(409, "rule_cycle".into())),
            settle(3, 300, Outcome::Unknown),
        ],
        shown: [(1, shown.clone()), (2, shown)].into(),
        ..History::default()
    }
}

/// The checkers that complain when a good history is changed like this.
fn complaints(change: impl FnOnce(&mut History)) -> Vec<&'static str> {
    let mut history = good();
    change(&mut history);
    let mut who: Vec<_> = check(&history).into_iter().map(|found| found.checker).collect();
    who.dedup();
    who
}

/// The same where it is the journal that every node shows.
fn complaints_of(change: impl Fn(&mut Value)) -> Vec<&'static str> {
    complaints(|history| {
        let shown = history.shown.values_mut();
        shown
            .flat_map(|shown| shown.journals.values_mut())
            .for_each(change);
    })
}

fn push(journal: &mut Value, statement: Value) {
    journal["statements"]
        .as_array_mut()
        .expect("a list")
        .push(statement);
}

#[test]
fn agreement_sees_nodes_that_differ() {
    assert_eq!(complaints(|_| {}), GOOD);
    let second =
        |change: fn(&mut Shown)| complaints(|history| change(history.shown.get_mut(&2).expect("n2")));
    assert_eq!(
        second(|shown| shown.contracts[0]["status"] = json!("suspended")),
        ["agreement"]
    );
    // What it lacks was acknowledged.
    let lacking = second(|shown| shown.journals.clear());
    assert_eq!(lacking, ["agreement", "durability"]);
    let seals = |digests: [&str; 3]| {
        complaints(|history| {
            let seen = digests
                .into_iter()
                .zip([0, 0, 1])
                .map(|(digest, version)| SealSeen {
                    version,
                    digest: digest.into(),
                    ..SealSeen::default()
                });
            history.seals = seen.collect();
        })
    };
    assert_eq!(seals(["a", "a", "b"]), GOOD);
    assert_eq!(seals(["a", "b", "b"]), ["agreement"]);
}

#[test]
fn durability_sees_what_was_lost_doubled_or_made_up() {
    let durability = ["durability"];
    assert_eq!(
        complaints(|h| h.operations.push(settle(9, 400, Outcome::Done))),
        durability
    );
    let first = |outcome| complaints(|h| h.operations[0].outcome = outcome);
    assert_eq!(first(Outcome::Refused(409, "expired".into())), durability);
    assert_eq!(first(Outcome::Unknown), GOOD, "it may be either");
    assert_eq!(
        complaints(|h| h.operations[0].settles[0].consumption = 501),
        durability
    );
    assert_eq!(
        complaints(|h| drop(h.operations.remove(0))),
        durability,
        "made up"
    );

    let twice = |journal: &mut Value| push(journal, booked("c1-1-0", 500));
    assert_eq!(complaints_of(twice), durability);
    let mut doubled = good();
    doubled
        .shown
        .values_mut()
        .flat_map(|shown| shown.journals.values_mut())
        .for_each(twice);
    let told = &check(&doubled)[0].what;
    assert!(told.contains("[\"c1-1-0\"] are booked 2 times"), "{told}");
    // Whoever reports the same again, without a key, means it.
    let twin = Operation {
        keyed: false,
        ..settle(1, 100, Outcome::Done)
    };
    doubled.operations.push(twin.clone());
    assert_eq!(check(&doubled), []);
    assert_eq!(
        complaints(|h| h.operations.push(twin)),
        durability,
        "two are booked as one"
    );

    let half = complaints(|history| {
        history.operations[0].outcome = Outcome::Unknown;
        let second = settle(10, 0, Outcome::Unknown).settles;
        history.operations[0].settles.extend(second);
    });
    assert_eq!(half, durability, "half of a batch");
}

#[test]
fn values_of_a_meter_below_are_not_the_meters_own() {
    let of = |meter: &str| {
        complaints_of(|journal| {
            let mut theirs = booked("nobody-1", 20);
            theirs["meter"] = json!(meter);
            push(journal, theirs);
        })
    };
    assert_eq!(of("heater"), GOOD);
    assert_eq!(of("pv"), ["durability"], "nobody reported it for pv");
}

#[test]
fn immutability_sees_a_sealed_prefix_that_changes() {
    let sealed = |energy, watermark: u64| {
        complaints(|history| {
            history.reads.push(Read {
                local: true,
                asset: "pv".into(),
                epoch: 7,
                answered: Moment::at(300),
                sealed: vec![booked("c1-1-0", energy)],
                ..Read::default()
            });
            for shown in history.shown.values_mut() {
                shown
                    .journals
                    .values_mut()
                    .for_each(|journal| journal["watermark"] = json!(watermark));
            }
        })
    };
    assert_eq!(sealed(500, 1), GOOD);
    assert_eq!(sealed(499, 1), ["immutability"]);
    assert_eq!(sealed(500, 0), ["immutability"], "it covers less");
}

#[test]
fn whoever_asks_again_is_told_the_same() {
    let repeated = |again: (u16, Value)| {
        complaints(|history| {
            history.repeats.push(Repeat {
                key: "c1-1".into(),
                at_ms: 400,
                node: 2,
                first: (200, json!({"index": 5})),
                again,
            });
        })
    };
    assert_eq!(repeated((200, json!({"index": 5}))), GOOD);
    assert_eq!(repeated((200, json!({"index": 6}))), ["exactly once"]);
    assert_eq!(repeated((409, json!({"index": 5}))), ["exactly once"]);
}

#[test]
fn odd_answers_are_told() {
    assert_eq!(
        complaints(|h| h.oddities.push((1, "a 500".into()))),
        ["honest answers"]
    );
}
