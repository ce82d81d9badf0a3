//! The `certificates` checker: every acknowledged seal has a proof, and unsound proofs are rejected.

use checkers::history::History;
use checkers::signatures::certificates::check;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::log::{Compared, Fixture};
use super::product::Product;

/// Returns the number of invalid proofs, and whether every acknowledged seal has a valid one.
fn check_proofs(fixture: &Fixture, history: &History) -> (usize, bool) {
    let found = check::<Product>(history, &Compared::of(&fixture.log).book);
    let is_unproven = |message: &&String| message.says(phrase!("acknowledged seals have no proof"));
    let unproven = found.iter().filter(is_unproven).count();
    (found.len() - unproven, unproven == 0)
}

/// The description of a defect, and a function that introduces it into a proof.
type Change = (&'static str, fn(&mut Value));

#[test]
fn every_altered_proof_is_rejected() {
    let fixture = Fixture::new();
    let after = |change: fn(&mut Value)| {
        let mut history = fixture.history();
        let shown = history.shown.values_mut();
        shown.flat_map(|shown| shown.proofs.values_mut()).for_each(change);
        check_proofs(&fixture, &history)
    };
    assert_eq!(after(|_| {}), (0, true));
    let changes: [Change; 11] = [
        ("no header", |p| p["header"] = Value::Null),
        ("another block", |p| p["header"]["index"] = json!(1)),
        ("another root", |p| p["header"]["root"] = json!("00")),
        ("another payload", |p| p["certificate"]["payload"] = json!("e30")),
        ("no signatures", |p| p["certificate"]["signatures"] = json!([])),
        ("a chain header that is not a successor", |p| {
            p["chain"] = json!([p["header"]])
        }),
        ("too few signatures", |p| {
            p["certificate"]["signatures"]
                .as_array_mut()
                .expect("a list")
                .truncate(1);
        }),
        ("a duplicate signature", |p| {
            p["certificate"]["signatures"][1] = p["certificate"]["signatures"][0].clone();
        }),
        ("another protected header", |p| {
            p["certificate"]["signatures"][0]["protected"] = json!("e30");
        }),
        ("a wrong signature", |p| {
            let signatures = &mut p["certificate"]["signatures"];
            signatures[0]["signature"] = signatures[1]["signature"].clone();
        }),
        ("invalid base64url", |p| {
            p["certificate"]["signatures"][0]["signature"] = json!("=");
        }),
    ];
    for (message, change) in changes {
        assert_eq!(after(change), (1, false), "{message}");
    }
}

#[test]
fn a_proof_needs_its_seal_and_signatures_in_the_log() {
    let fixture = Fixture::new();
    let mut history = fixture.history();
    let proof = fixture.proof();
    for shown in history.shown.values_mut() {
        shown.proofs.insert(("pv".into(), 7, 1), proof.clone());
    }
    assert_eq!(
        check_proofs(&fixture, &history),
        (1, true),
        "a version that was never sealed"
    );
    let mut before = Fixture::new();
    before.log.pop_last();
    assert_eq!(
        check_proofs(&before, &fixture.history()),
        (1, false),
        "the log has no signatures"
    );
    // A run without final checks has no proofs, so none are required.
    history.shown.clear();
    assert_eq!(check_proofs(&fixture, &history), (0, true));
}
