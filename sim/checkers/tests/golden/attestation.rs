//! The `attestation` checker: which headers nodes may sign, and when.

use std::collections::BTreeSet;

use serde_json::json;

use super::log::{Compared, Fixture};
use checkers::history::{History, Query, SealSeen, Shown};
use checkers::oracle::comparison::Payload;
use checkers::signatures::attestation::Attestations;

fn failed_checkers(attestations: &mut Attestations) -> Vec<&'static str> {
    attestations
        .take_found()
        .into_iter()
        .map(|(checker, _)| checker.name())
        .collect()
}

/// Returns the bytes of every log entry that contains attestations.
fn signatures(fixture: &Fixture) -> Vec<Vec<u8>> {
    let app = |payload: &Payload| match payload {
        Payload::App(bytes) if bytes.get(9) == Some(&2) => Some(bytes.to_vec()),
        _ => None,
    };
    fixture.log.values().filter_map(app).collect()
}

#[test]
fn a_signature_needs_a_committed_entry_and_a_record_on_the_signers_disk() {
    let fixture = Fixture::new();
    let (index, header) = fixture.block();
    let entry = &signatures(&fixture)[0];

    let mut good = Attestations::default();
    for node in 1..=3 {
        good.on_disk(0, node, (index, header), Some(index));
    }
    good.entry(entry, Some(index));
    good.entry(b"not an entry", Some(index));
    assert_eq!(good.take_found(), []);
    let comparison = Compared::of(&fixture.log);
    assert_eq!(good.check(&comparison.book), []);

    let mut early = Attestations::default();
    early.on_disk(0, 1, (index, header), Some(index - 1));
    assert_eq!(failed_checkers(&mut early), ["attestation"]);
    early.on_disk(0, 2, (index, header), None);
    assert_eq!(failed_checkers(&mut early), ["attestation"]);

    let mut unrecorded = Attestations::default();
    unrecorded.entry(entry, Some(index));
    assert_eq!(
        failed_checkers(&mut unrecorded),
        ["one header"; 2],
        "one for each of the two signers"
    );

    let mut old_record = Attestations::default();
    old_record.on_disk(0, 1, (index - 1, header), Some(index));
    old_record.on_disk(0, 2, (index, header), Some(index));
    old_record.entry(entry, Some(index));
    assert_eq!(failed_checkers(&mut old_record), ["one header"]);

    let mut excused = Attestations::new(BTreeSet::from([1, 2]));
    excused.entry(entry, Some(index));
    assert_eq!(excused.take_found(), []);
}

#[test]
fn a_node_must_not_sign_two_headers_for_one_index_or_lose_its_record() {
    let mut twice = Attestations::default();
    twice.on_disk(0, 1, (5, [1; 32]), Some(9));
    twice.on_disk(0, 1, (5, [1; 32]), Some(9));
    twice.on_disk(0, 2, (5, [2; 32]), Some(9));
    assert_eq!(
        twice.take_found(),
        [],
        "a repeated header, or one of another node"
    );
    twice.on_disk(0, 1, (5, [2; 32]), Some(9));
    assert_eq!(failed_checkers(&mut twice), ["one header"]);

    let mut back = Attestations::default();
    back.on_disk(0, 1, (5, [1; 32]), Some(9));
    back.on_disk(0, 1, (4, [3; 32]), Some(9));
    assert_eq!(failed_checkers(&mut back), ["one header"]);
}

#[test]
fn a_faulty_signer_must_still_persist_the_header_it_computed() {
    let fixture = Fixture::new();
    let (index, header) = fixture.block();
    let entry = &signatures(&fixture)[0];
    let with_faulty_signer = || {
        let mut attestations = Attestations::default();
        attestations.distrust_signer(1);
        attestations
    };

    // Both disks record a different header from the one that was signed in the log.
    let mut two = with_faulty_signer();
    two.on_disk(0, 1, (index, [9; 32]), Some(index));
    two.on_disk(0, 2, (index, [9; 32]), Some(index));
    two.entry(entry, Some(index));
    assert_eq!(failed_checkers(&mut two), ["one header"], "only n2 is reported");
    let comparison = Compared::of(&fixture.log);
    assert_eq!(
        two.check(&comparison.book).len(),
        2,
        "both disks record a wrong header"
    );

    let mut unrecorded = with_faulty_signer();
    unrecorded.on_disk(0, 2, (index, header), Some(index));
    unrecorded.entry(entry, Some(index));
    assert_eq!(
        failed_checkers(&mut unrecorded),
        ["one header"],
        "n1 did not persist its header"
    );
}

#[test]
fn signed_headers_must_match_the_replay() {
    let fixture = Fixture::new();
    let (index, header) = fixture.block();
    let comparison = Compared::of(&fixture.log);
    for (index, header) in [(index, [9; 32]), (index + 1, header)] {
        let mut wrong = Attestations::default();
        wrong.on_disk(0, 1, (index, header), Some(index));
        let found: Vec<_> = wrong
            .check(&comparison.book)
            .into_iter()
            .map(|(checker, _)| checker.name())
            .collect();
        assert_eq!(found, ["attestation"]);
    }
}

#[test]
fn a_node_must_have_signed_its_newest_block() {
    let shown = |blocks: &[u64]| Shown {
        blocks: blocks.iter().map(|index| json!({ "index": index })).collect(),
        ..Shown::default()
    };
    let history = History {
        shown: [(1, shown(&[4, 7])), (2, shown(&[4, 7])), (3, shown(&[]))].into(),
        ..History::default()
    };
    let idle = |signed: &[(u64, u64)], excused: &[u64], covered: Option<u64>| {
        let mut attestations = Attestations::new(excused.iter().copied().collect());
        for (node, index) in signed {
            attestations.on_disk(0, *node, (*index, [1; 32]), Some(9));
        }
        attestations.idle(&history, |_| covered).len()
    };
    assert_eq!(idle(&[(1, 7), (2, 8)], &[], None), 0);
    assert_eq!(idle(&[(1, 7), (2, 6)], &[], None), 1, "n2 stopped signing");
    assert_eq!(idle(&[(1, 7)], &[], Some(6)), 1, "n2 never signed");
    assert_eq!(idle(&[(1, 7)], &[2], None), 0, "n2 is excused");
    assert_eq!(idle(&[(1, 7)], &[], Some(7)), 0, "the block came in a snapshot");
}

/// A seal that a node returned, with the block index of its token.
fn seal_with_token(token: Option<u64>, at_ms: u64, node: u64) -> SealSeen {
    SealSeen {
        at_ms,
        node,
        asset: "pv".into(),
        epoch: 7,
        version: 0,
        digest: "00".into(),
        token,
    }
}

#[test]
fn a_token_requires_an_earlier_signing_record() {
    let mut attestations = Attestations::new(BTreeSet::from([3]));
    attestations.on_disk(10, 1, (5, [1; 32]), Some(9));
    attestations.on_disk(20, 1, (8, [1; 32]), Some(9));
    let violations_of = |attestations: &Attestations, seal| {
        let history = History {
            seals: vec![seal],
            ..History::default()
        };
        attestations.tokens(&history).len()
    };
    let violations = |seal| violations_of(&attestations, seal);
    assert_eq!(violations(seal_with_token(Some(5), 10, 1)), 0);
    assert_eq!(violations(seal_with_token(Some(8), 20, 1)), 0);
    assert_eq!(violations(seal_with_token(Some(4), 15, 1)), 0, "an older block");
    assert_eq!(violations(seal_with_token(None, 1, 1)), 0, "no token was issued");
    assert_eq!(violations(seal_with_token(Some(8), 15, 1)), 1, "too early");
    assert_eq!(violations(seal_with_token(Some(5), 30, 2)), 1, "n2 never signed");
    assert_eq!(violations(seal_with_token(Some(5), 30, 3)), 0, "n3 is excused");
    attestations.distrust_disks();
    let seal = seal_with_token(Some(5), 30, 2);
    assert_eq!(
        violations_of(&attestations, seal),
        0,
        "untrusted disks disable the check"
    );
}

#[test]
fn a_token_requires_a_locally_computed_block() {
    let seen = |node, token| seal_with_token(token, 30, node);
    let shown = |block: u64, token: Option<&str>| Shown {
        asked: vec![Query {
            action: "balancing.sealedBalance".into(),
            params: json!({}),
            body: json!([{ "digest": "00", "block": block, "seal": token }]),
        }],
        ..Shown::default()
    };
    let mut attestations = Attestations::new(BTreeSet::from([3]));
    for (node, index) in [(1, 4), (1, 9), (2, 5)] {
        attestations.had(node, index);
    }
    // These entries were in n2's memory when its disk failed. It need not have had the entries that its
    // snapshot covers.
    attestations.applied(2, Some(7), 9);
    attestations.applied(2, Some(7), 10);
    let mut distrusted = attestations.clone();
    distrusted.distrust_disks();
    let violations = |seals, shown| {
        let history = History {
            seals,
            shown,
            ..History::default()
        };
        assert_eq!(
            distrusted.uncomputed(&history),
            [],
            "untrusted disks disable the check"
        );
        attestations.uncomputed(&history).len()
    };
    let none = [].into();
    assert_eq!(
        violations(vec![seen(1, Some(4)), seen(1, Some(9)), seen(2, Some(5))], none),
        0
    );
    assert_eq!(
        violations([8, 9, 10].map(|block| seen(2, Some(block))).into(), [].into()),
        0
    );
    assert_eq!(
        violations(vec![seen(2, Some(7))], [].into()),
        1,
        "n2 has it in a snapshot"
    );
    assert_eq!(
        violations(vec![seen(1, None), seen(3, Some(5))], [].into()),
        0,
        "no token, and an excused node"
    );
    assert_eq!(
        violations(vec![seen(1, Some(5))], [].into()),
        1,
        "n1 got it with a snapshot"
    );
    assert_eq!(
        violations(vec![], [(1, shown(5, None)), (2, shown(5, Some("x")))].into()),
        0
    );
    assert_eq!(
        violations(vec![], [(1, shown(5, Some("x")))].into()),
        1,
        "a token in the final checks"
    );
}
