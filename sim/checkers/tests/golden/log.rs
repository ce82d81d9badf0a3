//! A short log of a three-node cluster, built with the ledger's types: what the oracle must accept and
//! reject.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::units::{Epoch, GramsCo2, Timestamp, Wh};
use ledger::log::block::Attestation;
use ledger::log::envelope::signing_bytes;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetId, Body, Entry, Envelope, Genesis, Ledger, PublicKey, Settlement, Signature};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use checkers::clients::exactly_once;
use checkers::consensus::replay::{self, Files, Snapshots};
use checkers::history::{History, Operation, Outcome, SealSeen, Shown, write_response};
use checkers::oracle::comparison::{Comparison, Kind, Payload};
use checkers::oracle::digest;
use checkers::oracle::subject::{Applied, Subject};

use crate::faulty_ledgers::{DropsCertificates, NeedsFile, PadsSnapshots};
use crate::product::Product;

/// A comparison of the product's ledger with the oracle.
pub(super) type Compared = Comparison<Product>;

pub(super) fn key(n: u8) -> SigningKey {
    SigningKey::from_bytes(&[n; 32])
}

fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

const GATEWAY: u8 = 50;

fn asset(name: &str) -> AssetId {
    name.try_into().unwrap()
}

/// A log, and the ledger that results from it.
pub(super) struct Fixture {
    pub(super) log: BTreeMap<u64, Payload>,
    pub(super) ledger: Ledger,
    now: u64,
}

impl Fixture {
    /// Builds a log with a genesis, a settlement, a seal, a retry, a refused second seal, and the signatures
    /// of n1 and n2.
    pub(super) fn new() -> Fixture {
        let mut fixture = Fixture {
            log: BTreeMap::new(),
            ledger: Ledger::new(),
            now: 1_000,
        };
        fixture.put(Payload::Membership(vec![BTreeSet::from([1, 2, 3])]));
        fixture.put(Payload::Blank);
        let nodes = (1..=3)
            .map(|node: u8| (node.into(), public(&key(node))))
            .collect();
        let genesis = Genesis {
            salt: [7; 32],
            created: Timestamp::ZERO,
            epoch_ms: 900_000,
            nodes,
            admins: vec![public(&key(49))],
            gateways: vec![public(&key(GATEWAY))],
            development: true,
        };
        fixture.body(Body::founding(genesis.with_rules(NEWEST)));
        let settle = fixture.envelope("settle", 61_000, fixture.settle(500));
        let sealing = Action::Seal {
            asset: asset("pv"),
            epoch: Epoch::new(7).unwrap(),
        };
        let seal = fixture.envelope("seal", 61_000, sealing.clone());
        let again = fixture.envelope("again", 61_000, sealing);
        fixture.envelopes(vec![settle.clone(), seal]);
        fixture.envelopes(vec![settle, again]);
        fixture.sign(&[1, 2]);
        fixture
    }

    fn settle(&self, consumption: i64) -> Action {
        Action::Settle {
            settlements: vec![Settlement {
                meter: asset("pv"),
                epoch: Epoch::new(7).unwrap(),
                consumption: Wh::new(consumption).unwrap(),
                label: "virtual_1".try_into().unwrap(),
                co2eq: GramsCo2::new(3).unwrap(),
                autoseal: None,
            }],
        }
    }

    fn put(&mut self, payload: Payload) {
        let index = self.log.len() as u64;
        match &payload {
            Payload::Blank => self.ledger.apply_blank(index),
            Payload::Membership(configs) => self.ledger.apply_membership(index, configs.clone()),
            Payload::App(bytes) => drop(self.ledger.apply_raw(index, bytes)),
        }
        self.log.insert(index, payload);
    }

    fn body(&mut self, body: Body) {
        let at = Timestamp::new(self.now).unwrap();
        self.put(Payload::App(Entry { at, body }.encode().into()));
    }

    fn envelopes(&mut self, envelopes: Vec<Envelope>) {
        self.body(Body::Envelopes { envelopes });
    }

    /// Builds an envelope as a gateway would for the idempotency key `name`.
    fn envelope(&self, name: &str, not_after: u64, action: Action) -> Envelope {
        let signer = key(GATEWAY);
        let mut nonce = [0; 16];
        nonce.copy_from_slice(&digest::digest("idempotency-key", name.as_bytes())[..16]);
        let not_after = Timestamp::new(not_after).unwrap();
        let bytes = signing_bytes(self.ledger.cluster(), public(&signer), nonce, not_after, &action);
        let signature = Signature(signer.sign(&bytes).to_bytes());
        Envelope {
            signer: public(&signer),
            nonce,
            not_after,
            action,
            signature,
        }
    }

    fn attestation(&self, node: u64, signer: &SigningKey) -> Attestation {
        let header = &self.ledger.head().unwrap().header;
        let signature = signer.sign(header.signing_input(&public(signer)).as_bytes());
        Attestation {
            node,
            index: header.index,
            header: header.digest(),
            signature: Signature(signature.to_bytes()),
        }
    }

    fn sign(&mut self, nodes: &[u8]) {
        let attestations = nodes
            .iter()
            .map(|node| self.attestation((*node).into(), &key(*node)))
            .collect();
        self.body(Body::Attestations { attestations });
    }

    /// The index and the header digest of the newest block.
    pub(super) fn block(&self) -> (u64, [u8; 32]) {
        let block = self.ledger.head().unwrap();
        (block.header.index, block.digest.0)
    }

    pub(super) fn proof(&self) -> Value {
        serde_json::to_value(
            self.ledger
                .proof(&asset("pv"), Epoch::new(7).unwrap(), None)
                .unwrap(),
        )
        .unwrap()
    }

    /// A client history and a final state that match the log.
    pub(super) fn history(&self) -> History {
        let operation = |key: &str, outcome: Outcome| Operation {
            key: key.into(),
            keyed: true,
            outcome,
            ..Operation::default()
        };
        let block = self.ledger.head().unwrap();
        let seal = hex::encode(block.seals[0].0);
        let shown = Shown {
            status: json!({"applied": self.ledger.applied(), "state": self.ledger.state()}),
            blocks: vec![json!({"index": block.header.index, "digest": block.digest, "certified": true})],
            proofs: [(("pv".to_owned(), 7, 0), self.proof())].into(),
            ..Shown::default()
        };
        History {
            operations: vec![
                Operation {
                    body: json!({
                        "meterId": "pv", "epoch": 7, "consumption": 500, "label": "virtual_1", "co2eq": 3,
                    }),
                    ..operation("settle", Outcome::Done)
                },
                operation("seal", Outcome::Unknown),
                operation("again", Outcome::Refused(409, "already_sealed".into())),
                operation("never", Outcome::Unknown),
                operation("edge", Outcome::Refused(422, "invalid".into())),
                // A request without a key has an unrelated nonce in the log.
                Operation {
                    keyed: false,
                    ..operation("keyless", Outcome::Done)
                },
            ],
            seals: vec![SealSeen {
                at_ms: 1,
                node: 1,
                asset: "pv".into(),
                epoch: 7,
                version: 0,
                digest: seal,
                token: None,
            }],
            shown: [(1, shown)].into(),
            ..History::default()
        }
    }
}

fn kinds(log: &BTreeMap<u64, Payload>) -> Vec<Kind> {
    Compared::of(log)
        .differences
        .into_iter()
        .map(|difference| difference.kind)
        .collect()
}

#[test]
fn ledger_and_oracle_agree_on_a_valid_log() {
    let fixture = Fixture::new();
    let comparison = Compared::of(&fixture.log);
    assert_eq!(comparison.differences, []);
    assert_eq!(comparison.seen.get("a retry that was a duplicate"), Some(&1));
    assert_eq!(comparison.seen.get("a seal"), Some(&1));
    assert_eq!(comparison.seen.get("a seal made twice, refused"), Some(&1));
    let block = comparison.book.blocks.values().next().unwrap();
    assert!(block.certified && block.signers == BTreeSet::from([1, 2]));
}

#[test]
fn ledger_and_oracle_agree_on_forged_expired_and_unusual_entries() {
    let mut fixture = Fixture::new();
    let settle = |name, until, wh| fixture.envelope(name, until, fixture.settle(wh));
    let mut forged = settle("forged", 61_000, 1);
    forged.signature.0[0] ^= 1;
    let mut unknown_signer = settle("stranger", 61_000, 1);
    unknown_signer.signer = public(&key(99));
    let latest = 1_000 + 15 * 60_000;
    let (asset, epoch) = (asset("pv"), Epoch::new(7).unwrap());
    let correct = Action::Correct { asset, epoch };
    let all = Action::SealEpoch { epoch, under: None };
    let envelopes = vec![
        forged,
        unknown_signer,
        settle("early", latest + 1, 1),
        settle("latest", latest, 1),
        settle("expired", 999, 1),
        // Its nonce is used already.
        settle("settle", 61_000, 2),
        settle("late", 61_000, 9),
        fixture.envelope("correct", 61_000, correct),
        fixture.envelope("all", 61_000, all),
    ];
    fixture.envelopes(envelopes);
    // A signature by an unknown key, a duplicate, and a learner's signature: none of these counts.
    let questionable = vec![
        fixture.attestation(1, &key(9)),
        fixture.attestation(1, &key(1)),
        fixture.attestation(1, &key(1)),
        fixture.attestation(4, &key(4)),
    ];
    fixture.body(Body::Attestations {
        attestations: questionable,
    });
    // Much later the nonce has expired, and can be used again.
    fixture.now = 10_000_000;
    let again = fixture.envelope("settle", 10_000_001, fixture.settle(500));
    fixture.envelopes(vec![again]);
    let node = Action::RegisterNode {
        node: 4,
        key: public(&key(4)),
        peer: None,
    };
    let register = fixture.envelope("register", 10_000_001, node);
    let revoke = fixture.envelope("revoke", 10_000_001, Action::RevokeNode { node: 1 });
    let epoch = Epoch::new(8).unwrap();
    let mut zero = fixture.settle(0);
    if let Action::Settle { settlements } = &mut zero {
        settlements[0].epoch = epoch;
    }
    let settle = fixture.envelope("8", 10_000_001, zero);
    let asset = self::asset("pv");
    let seal = fixture.envelope("seal 8", 10_000_001, Action::Seal { asset, epoch });
    fixture.envelopes(vec![register, revoke, settle, seal]);
    fixture.sign(&[1, 2, 3]);
    fixture.put(Payload::App(Bytes::from_static(b"no entry")));
    let comparison = Compared::of(&fixture.log);
    assert_eq!(comparison.differences, []);
    for (what, times) in [
        ("a forged envelope", 2),
        ("an expired envelope", 1),
        ("a nonce used twice", 1),
        ("a corrected seal", 1),
    ] {
        assert_eq!(comparison.seen.get(what), Some(&times), "{what}");
    }
}

/// Falsifies the ledger's result for one entry. The comparison must detect that, and classify it correctly.
#[test]
fn the_comparison_detects_every_falsified_result() {
    let falsify = |at: u64, change: fn(&mut Applied)| -> Vec<Kind> {
        let mut comparison = Comparison::<PadsSnapshots>::new();
        (comparison.ledger.at, comparison.ledger.falsify) = (at, change);
        for (index, payload) in &Fixture::new().log {
            comparison.apply(*index, payload);
        }
        comparison
            .differences
            .into_iter()
            .map(|difference| {
                assert_eq!(difference.index, at);
                difference.kind
            })
            .collect()
    };
    let root = |a: &mut Applied| a.answers[0].answer = "refused: root_is_no_meter".into();
    assert_eq!(falsify(3, |_| {}), []);
    assert_eq!(falsify(3, |a| drop(a.answers.pop())), [Kind::Result]);
    assert_eq!(falsify(3, |a| a.seals.clear()), [Kind::Result]);
    assert_eq!(falsify(3, |a| a.seals[0][0] ^= 1), [Kind::Result]);
    assert_eq!(falsify(3, |a| drop(a.booked.pop())), [Kind::Result]);
    assert_eq!(falsify(3, |a| a.booked[0].1.energy += 1), [Kind::Result]);
    assert_eq!(falsify(3, |a| a.booked[0].0 += 1), [Kind::Result]);
    assert_eq!(falsify(3, |a| a.answers[0].duplicate = true), [Kind::Once]);
    assert_eq!(falsify(4, |a| a.answers[0].duplicate = false), [Kind::Once]);
    let forged = falsify(3, |a| a.answers[0].answer = "refused: bad_signature".into());
    assert_eq!(forged, [Kind::Authority]);
    let reused = falsify(3, |a| a.answers[0].answer = "refused: nonce_reused".into());
    assert_eq!(reused, [Kind::Once]);
    assert_eq!(falsify(3, root), [Kind::Result]);
    assert_eq!(falsify(4, root), [Kind::Once]);
    let done = falsify(3, |a| a.answers[0].answer = "done".into());
    assert_eq!(done, [Kind::Result]);
    assert_eq!(falsify(3, |a| a.block = None), [Kind::Certificate]);
    assert_eq!(falsify(5, |a| a.certified.clear()), [Kind::Certificate]);
    assert_eq!(
        falsify(5, |a| a.attested[0] = Some("bad_signature".into())),
        [Kind::Certificate]
    );
}

#[test]
fn a_snapshot_must_match_the_replay() {
    let fixture = Fixture::new();
    let last = fixture.ledger.applied().unwrap();
    let snapshots =
        |index: u64, bytes: Vec<u8>| -> Snapshots { [(index, vec![(1, Bytes::from(bytes))])].into() };
    let at = |upto: u64| {
        let mut comparison = Compared::new();
        fixture
            .log
            .range(..=upto)
            .for_each(|(index, payload)| comparison.apply(*index, payload));
        comparison.ledger.snapshot()
    };
    let violations = |snapshots: &Snapshots| {
        replay::check::<Product>(&fixture.log, snapshots, &Files::new())
            .1
            .len()
    };
    assert_eq!(violations(&snapshots(4, at(4))), 0);
    assert_eq!(violations(&snapshots(last, fixture.ledger.snapshot())), 0);
    assert!(
        violations(&snapshots(4, at(3))) > 0,
        "a snapshot of an earlier state"
    );
    assert!(
        violations(&snapshots(3, at(4))) > 0,
        "a snapshot of a later state"
    );
    let mut damaged = at(4);
    damaged.pop();
    assert!(violations(&snapshots(4, damaged)) > 0);
    // A restored ledger that has the same state, but writes a different snapshot.
    let (_, found) = replay::check::<PadsSnapshots>(&fixture.log, &snapshots(4, at(4)), &Files::new());
    assert!(
        found.iter().all(|what| what.says(phrase!("its snapshot of"))),
        "{found:?}"
    );
    assert_eq!(found.len(), 2, "after the restore, and after the rest of the log");
    // A restored ledger that has the same state, but applies later entries differently.
    let (_, found) = replay::check::<DropsCertificates>(&fixture.log, &snapshots(4, at(4)), &Files::new());
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0].says(phrase!("the result of entry 5 differs")),
        "{found:?}"
    );
    // A snapshot that two nodes share is restored once. One that only one node has is checked too.
    let both = |on_n2: Vec<u8>| -> Snapshots {
        [(4, vec![(1, Bytes::from(at(4))), (2, Bytes::from(on_n2))])].into()
    };
    let (_, found) = replay::check::<PadsSnapshots>(&fixture.log, &both(at(4)), &Files::new());
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[1].says(phrase!("n1 and n2")), "{found:?}");
    assert_eq!(violations(&both(at(4))), 0);
    assert!(violations(&both(at(3))) > 0);
}

#[test]
fn a_snapshot_is_equal_only_with_the_files_it_refers_to() {
    let fixture = Fixture::new();
    let last = fixture.ledger.applied().unwrap();
    let bytes = Bytes::from(fixture.ledger.snapshot());
    let snapshots: Snapshots = [(last, vec![(1, bytes.clone()), (2, bytes)])].into();
    let violations = |on_n2: Option<&'static str>| {
        let mut files = Files::from([((1, "a file".to_owned()), Bytes::from("whole"))]);
        files.extend(on_n2.map(|content| ((2, "a file".to_owned()), Bytes::from(content))));
        replay::check::<NeedsFile>(&fixture.log, &snapshots, &files)
            .1
            .len()
    };
    assert_eq!(violations(Some("whole")), 0);
    assert_eq!(violations(Some("damaged")), 1);
    assert_eq!(violations(None), 1);
}

/// The checker restores a sample of six snapshots, each node's newest, and any whose bytes differ from the
/// replay's.
#[test]
fn many_snapshots_are_sampled() {
    let mut log = Fixture::new().log;
    let first = log.len() as u64;
    log.extend((first..first + 12).map(|index| (index, Payload::Blank)));
    let mut comparison = Compared::new();
    let mut snapshots = Snapshots::new();
    for (index, payload) in &log {
        comparison.apply(*index, payload);
        if *index >= first {
            let bytes = Bytes::from(comparison.ledger.snapshot());
            snapshots.insert(*index, vec![(1, bytes)]);
        }
    }
    let found = replay::check::<PadsSnapshots>(&log, &snapshots, &Files::new()).1;
    assert_eq!(found.len(), 6 + 1 + 1, "the newest is reported twice: {found:?}");
    let older = snapshots[&first].clone();
    snapshots.insert(first + 5, older);
    let found = replay::check::<Product>(&log, &snapshots, &Files::new()).1;
    assert_eq!(found.len(), 1, "a snapshot outside the sample: {found:?}");
}

#[test]
fn reported_states_blocks_and_seals_must_match_the_replay() {
    let fixture = Fixture::new();
    let comparison = Compared::of(&fixture.log);
    let violations = |change: &dyn Fn(&mut History)| {
        let mut history = fixture.history();
        change(&mut history);
        replay::shown(&history, &comparison).len()
    };
    let shown =
        |history: &mut History, change: &dyn Fn(&mut Shown)| history.shown.values_mut().for_each(change);
    assert_eq!(violations(&|_| {}), 0);
    assert_eq!(violations(&|h| shown(h, &|s| s.status["state"] = json!("00"))), 1);
    assert_eq!(
        violations(&|h| shown(h, &|s| s.status["applied"] = json!(1_000))),
        0,
        "an index beyond the known log is not checked"
    );
    assert_eq!(
        violations(&|h| shown(h, &|s| s.blocks[0]["digest"] = json!("00"))),
        1
    );
    assert_eq!(
        violations(&|h| shown(h, &|s| s.blocks[0]["index"] = json!(99))),
        1
    );
    assert_eq!(violations(&|h| h.seals[0].digest = "00".into()), 1);
    assert_eq!(violations(&|h| h.seals[0].version = 1), 1);
    let mut uncertified = Fixture::new();
    let signatures = uncertified.log.len() as u64 - 1;
    uncertified.log.remove(&signatures);
    let comparison = Compared::of(&uncertified.log);
    let mut history = fixture.history();
    history.shown.values_mut().for_each(|s| s.status = Value::Null);
    assert_eq!(
        replay::shown(&history, &comparison).len(),
        1,
        "wrongly reported as certified"
    );
}

#[test]
fn client_outcomes_must_match_the_log() {
    let fixture = Fixture::new();
    let comparison = Compared::of(&fixture.log);
    let violations = |operation: usize, outcome: Outcome| -> Vec<&'static str> {
        let mut history = fixture.history();
        history.operations[operation].outcome = outcome;
        exactly_once::check(&history, &comparison)
            .into_iter()
            .map(|(_, checker, _)| checker.name())
            .collect()
    };
    let done = || Outcome::Done;
    let refused = |code: &str| Outcome::Refused(409, code.into());
    assert_eq!(violations(0, done()), [""; 0]);
    assert_eq!(
        violations(0, refused("out_of_range")),
        ["exactly once"],
        "refused, but executed"
    );
    assert_eq!(
        violations(2, done()),
        ["exactly once"],
        "acknowledged, but refused in the log"
    );
    assert_eq!(
        violations(2, refused("out_of_range")),
        ["exactly once"],
        "refused with a different code"
    );
    assert_eq!(
        violations(3, done()),
        ["durability"],
        "acknowledged, but not in the log"
    );
    let mut other = fixture.history();
    other.operations[0].body["consumption"] = json!(499);
    let found = exactly_once::check(&other, &comparison);
    assert!(found.len() == 1 && found[0].1.name() == "answers", "{found:?}");
    let mut twice = Compared::of(&fixture.log);
    let again = twice.first_answers[0].clone();
    twice.first_answers.push(again);
    let found: Vec<_> = exactly_once::check(&fixture.history(), &twice)
        .into_iter()
        .map(|(_, checker, _)| checker.name())
        .collect();
    assert_eq!(found, ["exactly once"]);
}

#[test]
fn the_index_and_result_in_a_response_must_match_the_log() {
    let fixture = Fixture::new();
    let comparison = Compared::of(&fixture.log);
    // The fixture's first operation settles one value, with an entry of its own.
    let first = &comparison.first_answers[0];
    let correct = write_response::WriteResponse {
        index: Some(first.index),
        words: first.words.clone(),
        accepted: Some(0),
        differs: None,
    };
    assert_eq!(correct.words, "settled: []");
    let violations = |response: write_response::WriteResponse| -> Vec<(&'static str, String)> {
        let mut history = fixture.history();
        history.operations[0].told = Some(response);
        let found = exactly_once::check(&history, &comparison);
        found
            .into_iter()
            .map(|(_, checker, what)| (checker.name(), what))
            .collect()
    };
    assert_eq!(violations(correct.clone()), []);
    let minimal = write_response::WriteResponse {
        words: first.words.clone(),
        ..write_response::WriteResponse::default()
    };
    assert_eq!(violations(minimal), []);
    let wrong = |change: fn(&mut write_response::WriteResponse), what: &str| {
        let mut response = correct.clone();
        change(&mut response);
        let found = violations(response);
        assert!(
            found.len() == 1 && found[0].0 == "answers" && found[0].1.says(what),
            "{found:?}"
        );
    };
    wrong(
        |response| response.index = response.index.map(|index| index + 1),
        phrase!("the wrong index"),
    );
    wrong(|response| response.words.push('x'), phrase!("was answered"));
    wrong(
        |response| response.accepted = Some(1),
        phrase!("booked 0 settlements"),
    );
    wrong(
        |response| response.differs = Some("all differs".to_owned()),
        phrase!("all differs"),
    );
}

#[test]
fn ledger_and_oracle_agree_on_a_tampered_log() {
    let fixture = Fixture::new();
    for at in [3, 4, 5] {
        let mut log = fixture.log.clone();
        let Some(Payload::App(bytes)) = log.get(&at) else {
            unreachable!("an entry of the ledger")
        };
        let mut bytes = bytes.to_vec();
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        log.insert(at, Payload::App(bytes.into()));
        assert_eq!(kinds(&log), [], "entry {at}");
    }
}
