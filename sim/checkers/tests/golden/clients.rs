//! A valid client history that all checkers accept, and variants with one defect that a specific checker must
//! detect.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use checkers::check;
use checkers::history::{History, Moment, Operation, Outcome, Read, Repeat, Reported, SealSeen, Shown};

const NONE: [&str; 0] = [];

/// The journal statement for a settlement with this label.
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

/// Three settlements: one acknowledged, one refused, and one with an unknown outcome. Two nodes return the
/// same sealed journal.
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

/// Returns the checkers that fire after this change to the valid history.
fn failed_checkers(change: impl FnOnce(&mut History)) -> Vec<&'static str> {
    let mut history = good();
    change(&mut history);
    let mut checkers: Vec<_> = check(&history)
        .into_iter()
        .map(|found| found.checker.name())
        .collect();
    checkers.dedup();
    checkers
}

/// Returns the checkers that fire after this change to the final journal of every node.
fn failed_checkers_for_journal(change: impl Fn(&mut Value)) -> Vec<&'static str> {
    failed_checkers(|history| {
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
fn agreement_detects_nodes_that_differ() {
    assert_eq!(failed_checkers(|_| {}), NONE);
    let second =
        |change: fn(&mut Shown)| failed_checkers(|history| change(history.shown.get_mut(&2).expect("n2")));
    assert_eq!(
        second(|shown| shown.contracts[0]["status"] = json!("suspended")),
        ["agreement"]
    );
    // The missing journal contains an acknowledged settlement.
    let lacking = second(|shown| shown.journals.clear());
    assert_eq!(lacking, ["agreement", "durability"]);
    let seals = |digests: [&str; 3]| {
        failed_checkers(|history| {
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
    assert_eq!(seals(["a", "a", "b"]), NONE);
    assert_eq!(seals(["a", "b", "b"]), ["agreement"]);
}

#[test]
fn agreement_compares_refusals_without_their_time() {
    let second_refuses_with = |code: &str| {
        failed_checkers(|history| {
            for (node, shown) in &mut history.shown {
                let code = if *node == 2 { code } else { "unknown_asset" };
                let refusal = json!({"error": {"code": code}, "now": node});
                shown.journals.insert(("never-booked".into(), 1), refusal);
            }
        })
    };
    assert_eq!(second_refuses_with("unknown_asset"), NONE);
    assert_eq!(second_refuses_with("missing_role"), ["agreement"]);
}

#[test]
fn durability_detects_lost_duplicated_and_invented_settlements() {
    let durability = ["durability"];
    assert_eq!(
        failed_checkers(|h| h.operations.push(settle(9, 400, Outcome::Done))),
        durability
    );
    let first = |outcome| failed_checkers(|h| h.operations[0].outcome = outcome);
    assert_eq!(first(Outcome::Refused(409, "expired".into())), durability);
    assert_eq!(
        first(Outcome::Unknown),
        NONE,
        "an unknown outcome may have been booked"
    );
    assert_eq!(
        failed_checkers(|h| h.operations[0].settles[0].consumption = 501),
        durability
    );
    assert_eq!(
        failed_checkers(|h| drop(h.operations.remove(0))),
        durability,
        "booked, but never sent"
    );

    let twice = |journal: &mut Value| push(journal, booked("c1-1-0", 500));
    assert_eq!(failed_checkers_for_journal(twice), durability);
    let mut doubled = good();
    doubled
        .shown
        .values_mut()
        .flat_map(|shown| shown.journals.values_mut())
        .for_each(twice);
    let message = &check(&doubled)[0].what;
    assert!(
        message.says(phrase!("the value c1-1-0 of ")) && message.says_last(phrase!(" is booked 2 times")),
        "{message}"
    );
    // A settlement that is sent again without a key must be booked again.
    let duplicate = Operation {
        keyed: false,
        ..settle(1, 100, Outcome::Done)
    };
    doubled.operations.push(duplicate.clone());
    assert_eq!(check(&doubled), []);
    assert_eq!(
        failed_checkers(|h| h.operations.push(duplicate)),
        durability,
        "two are booked as one"
    );

    let half = failed_checkers(|history| {
        history.operations[0].outcome = Outcome::Unknown;
        let second = settle(10, 0, Outcome::Unknown).settles;
        history.operations[0].settles.extend(second);
    });
    assert_eq!(half, durability, "half of a batch");
}

#[test]
fn a_downstream_meters_values_are_not_attributed_to_its_upstream() {
    let of = |meter: &str| {
        failed_checkers_for_journal(|journal| {
            let mut statement = booked("nobody-1", 20);
            statement["meter"] = json!(meter);
            push(journal, statement);
        })
    };
    assert_eq!(of("heater"), NONE);
    assert_eq!(of("pv"), ["durability"], "no client sent it for pv");
}

#[test]
fn immutability_detects_a_changed_sealed_prefix() {
    let sealed = |energy, watermark: u64| {
        failed_checkers(|history| {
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
    assert_eq!(sealed(500, 1), NONE);
    assert_eq!(sealed(499, 1), ["immutability"]);
    assert_eq!(sealed(500, 0), ["immutability"], "the sealed prefix shrank");
}

#[test]
fn a_retry_must_get_the_same_response() {
    let repeated = |again: (u16, Value)| {
        failed_checkers(|history| {
            history.repeats.push(Repeat {
                key: "c1-1".into(),
                at_ms: 400,
                node: 2,
                first: (200, json!({"index": 5})),
                again,
            });
        })
    };
    assert_eq!(repeated((200, json!({"index": 5}))), NONE);
    assert_eq!(repeated((200, json!({"index": 6}))), ["exactly once"]);
    assert_eq!(repeated((409, json!({"index": 5}))), ["exactly once"]);
}

#[test]
fn unexpected_responses_are_reported() {
    assert_eq!(
        failed_checkers(|h| h.oddities.push((1, "a 500".into()))),
        ["honest answers"]
    );
}
