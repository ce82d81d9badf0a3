//! The `certificates` checker: every acknowledged seal has a proof, and unsound proofs are rejected.

use checkers::history::History;
use checkers::signatures::certificates::check;
use serde_json::{Value, json};

use super::log::{Compared, Fixture};
use super::product::Product;

/// What is wrong with the proof, and whether the seal counts as proven all the same.
fn judged(fixture: &Fixture, history: &History) -> (usize, bool) {
    let found = check::<Product>(history, &Compared::of(&fixture.log).book);
    let is_lacking = |what: &&String| what.contains("acknowledged seals have no proof");
    let lacking = found.iter().filter(is_lacking).count();
    (found.len() - lacking, lacking == 0)
}

/// What is wrong with a proof, and how it comes to be.
type Change = (&'static str, fn(&mut Value));

#[test]
fn a_proof_is_sound_or_it_is_none() {
    let fixture = Fixture::new();
    let after = |change: fn(&mut Value)| {
        let mut history = fixture.history();
        let shown = history.shown.values_mut();
        shown.flat_map(|shown| shown.proofs.values_mut()).for_each(change);
        judged(&fixture, &history)
    };
    assert_eq!(after(|_| {}), (0, true));
    let changes: [Change; 11] = [
        ("no header", |p| p["header"] = Value::Null),
        ("another block", |p| p["header"]["index"] = json!(1)),
        ("another root", |p| p["header"]["root"] = json!("00")),
        ("another payload", |p| p["certificate"]["payload"] = json!("e30")),
        ("none", |p| p["certificate"]["signatures"] = json!([])),
        ("a header in between that isn't", |p| {
            p["chain"] = json!([p["header"]])
        }),
        ("too few", |p| {
            p["certificate"]["signatures"]
                .as_array_mut()
                .expect("a list")
                .truncate(1);
        }),
        ("one twice", |p| {
            p["certificate"]["signatures"][1] = p["certificate"]["signatures"][0].clone();
        }),
        ("another's", |p| {
            p["certificate"]["signatures"][0]["protected"] = json!("e30");
        }),
        ("a wrong one", |p| {
            let signatures = &mut p["certificate"]["signatures"];
            signatures[0]["signature"] = signatures[1]["signature"].clone();
        }),
        ("no base64url", |p| {
            p["certificate"]["signatures"][0]["signature"] = json!("=");
        }),
    ];
    for (what, change) in changes {
        assert_eq!(after(change), (1, false), "{what}");
    }
}

#[test]
fn a_proof_is_of_a_seal_that_the_log_knows_and_signatures_that_it_has() {
    let fixture = Fixture::new();
    let mut history = fixture.history();
    let proof = fixture.proof();
    for shown in history.shown.values_mut() {
        shown.proofs.insert(("pv".into(), 7, 1), proof.clone());
    }
    assert_eq!(
        judged(&fixture, &history),
        (1, true),
        "a version that was never sealed"
    );
    let mut before = Fixture::new();
    before.log.pop_last();
    assert_eq!(
        judged(&before, &fixture.history()),
        (1, false),
        "nobody has signed"
    );
    // Without the end of a run there is nothing to prove anything with.
    history.shown.clear();
    assert_eq!(judged(&fixture, &history), (0, true));
}
