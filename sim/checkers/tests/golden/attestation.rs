//! What nodes may sign, and when.

use std::collections::BTreeSet;

use serde_json::json;

use super::log::{Compared, Fixture};
use checkers::history::{History, Query, SealSeen, Shown};
use checkers::oracle::comparison::Payload;
use checkers::signatures::attestation::Attestations;

fn complaints(attestations: &mut Attestations) -> Vec<&'static str> {
    attestations
        .take_found()
        .into_iter()
        .map(|(checker, _)| checker)
        .collect()
}

/// The bytes of every entry with signatures, and the digest of the block that they are under.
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
    assert_eq!(complaints(&mut early), ["attestation"]);
    early.on_disk(0, 2, (index, header), None);
    assert_eq!(complaints(&mut early), ["attestation"]);

    let mut unrecorded = Attestations::default();
    unrecorded.entry(entry, Some(index));
    assert_eq!(
        complaints(&mut unrecorded),
        ["one header"; 2],
        "one for each of the two signers"
    );

    let mut old_record = Attestations::default();
    old_record.on_disk(0, 1, (index - 1, header), Some(index));
    old_record.on_disk(0, 2, (index, header), Some(index));
    old_record.entry(entry, Some(index));
    assert_eq!(complaints(&mut old_record), ["one header"]);

    let mut excused = Attestations::new(BTreeSet::from([1, 2]));
    excused.entry(entry, Some(index));
    assert_eq!(excused.take_found(), []);
}

#[test]
fn nobody_signs_two_headers_for_one_index_or_forgets_what_was_signed() {
    let mut twice = Attestations::default();
    twice.on_disk(0, 1, (5, [1; 32]), Some(9));
    twice.on_disk(0, 1, (5, [1; 32]), Some(9));
    twice.on_disk(0, 2, (5, [2; 32]), Some(9));
    assert_eq!(twice.take_found(), [], "the same again, or another node's");
    twice.on_disk(0, 1, (5, [2; 32]), Some(9));
    assert_eq!(complaints(&mut twice), ["one header"]);

    let mut back = Attestations::default();
    back.on_disk(0, 1, (5, [1; 32]), Some(9));
    back.on_disk(0, 1, (4, [3; 32]), Some(9));
    assert_eq!(complaints(&mut back), ["one header"]);
}

#[test]
fn a_node_that_signs_falsely_on_purpose_has_written_down_what_it_computed() {
    let fixture = Fixture::new();
    let (index, header) = fixture.block();
    let entry = &signatures(&fixture)[0];
    let lying = || {
        let mut attestations = Attestations::default();
        attestations.distrust_signer(1);
        attestations
    };

    // By what their disks say, both have signed another header in the log.
    let mut two = lying();
    two.on_disk(0, 1, (index, [9; 32]), Some(index));
    two.on_disk(0, 2, (index, [9; 32]), Some(index));
    two.entry(entry, Some(index));
    assert_eq!(complaints(&mut two), ["one header"], "that of n2");
    let comparison = Compared::of(&fixture.log);
    assert_eq!(two.check(&comparison.book).len(), 2, "no disk may say so");

    let mut unrecorded = lying();
    unrecorded.on_disk(0, 2, (index, header), Some(index));
    unrecorded.entry(entry, Some(index));
    assert_eq!(complaints(&mut unrecorded), ["one header"], "that of n1");
}

#[test]
fn what_was_signed_is_what_replay_gives() {
    let fixture = Fixture::new();
    let (index, header) = fixture.block();
    let comparison = Compared::of(&fixture.log);
    for (index, header) in [(index, [9; 32]), (index + 1, header)] {
        let mut wrong = Attestations::default();
        wrong.on_disk(0, 1, (index, header), Some(index));
        let found: Vec<_> = wrong
            .check(&comparison.book)
            .into_iter()
            .map(|(checker, _)| checker)
            .collect();
        assert_eq!(found, ["attestation"]);
    }
}

#[test]
fn whoever_shows_a_block_has_signed_it() {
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
    assert_eq!(idle(&[(1, 7), (2, 6)], &[], None), 1, "n2 has stopped");
    assert_eq!(idle(&[(1, 7)], &[], Some(6)), 1, "n2 never signed");
    assert_eq!(idle(&[(1, 7)], &[2], None), 0, "n2 is excused");
    assert_eq!(idle(&[(1, 7)], &[], Some(7)), 0, "it came with a snapshot");
}

/// A seal that a node answered with, and the block of which its token is.
fn given(token: Option<u64>, at_ms: u64, node: u64) -> SealSeen {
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
fn a_token_is_given_for_what_was_signed_before() {
    let mut attestations = Attestations::new(BTreeSet::from([3]));
    attestations.on_disk(10, 1, (5, [1; 32]), Some(9));
    attestations.on_disk(20, 1, (8, [1; 32]), Some(9));
    let told_by = |attestations: &Attestations, seal| {
        let history = History {
            seals: vec![seal],
            ..History::default()
        };
        attestations.tokens(&history).len()
    };
    let told = |seal| told_by(&attestations, seal);
    assert_eq!(told(given(Some(5), 10, 1)), 0);
    assert_eq!(told(given(Some(8), 20, 1)), 0);
    assert_eq!(told(given(Some(4), 15, 1)), 0, "an older one");
    assert_eq!(told(given(None, 1, 1)), 0, "there is none yet");
    assert_eq!(told(given(Some(8), 15, 1)), 1, "too early");
    assert_eq!(told(given(Some(5), 30, 2)), 1, "n2 never signed");
    assert_eq!(told(given(Some(5), 30, 3)), 0, "n3 is excused");
    attestations.distrust_disks();
    let seal = given(Some(5), 30, 2);
    assert_eq!(
        told_by(&attestations, seal),
        0,
        "what its disk says means nothing"
    );
}

#[test]
fn a_token_is_given_for_what_was_computed_here() {
    let seen = |node, token| given(token, 30, node);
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
    // These were in n2's memory when its disk failed; what its snapshot covers it need not have had.
    attestations.applied(2, Some(7), 9);
    attestations.applied(2, Some(7), 10);
    let mut distrusted = attestations.clone();
    distrusted.distrust_disks();
    let told = |seals, shown| {
        let history = History {
            seals,
            shown,
            ..History::default()
        };
        assert_eq!(distrusted.uncomputed(&history), [], "no disk says what it had");
        attestations.uncomputed(&history).len()
    };
    let none = [].into();
    assert_eq!(
        told(vec![seen(1, Some(4)), seen(1, Some(9)), seen(2, Some(5))], none),
        0
    );
    assert_eq!(
        told([8, 9, 10].map(|block| seen(2, Some(block))).into(), [].into()),
        0
    );
    assert_eq!(
        told(vec![seen(2, Some(7))], [].into()),
        1,
        "n2 has it in a snapshot"
    );
    assert_eq!(
        told(vec![seen(1, None), seen(3, Some(5))], [].into()),
        0,
        "none, and excused"
    );
    assert_eq!(
        told(vec![seen(1, Some(5))], [].into()),
        1,
        "n1 got it with a snapshot"
    );
    assert_eq!(
        told(vec![], [(1, shown(5, None)), (2, shown(5, Some("x")))].into()),
        0
    );
    assert_eq!(told(vec![], [(1, shown(5, Some("x")))].into()), 1, "in the end");
}
