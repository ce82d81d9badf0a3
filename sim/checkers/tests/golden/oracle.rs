//! On generated logs, the oracle and the product agree on every result and digest, and both verifiers agree
//! on every proof.

use std::collections::{BTreeMap, BTreeSet};

use checkers::oracle::comparison::Payload;
use checkers::oracle::subject::Subject as _;
use checkers::oracle::{entry, invariants, proof};
use ledger::base::canonical::{Canonical as _, DecodeError};
use ledger::log::voters::Voter;
use ledger::{Action, PublicKey};
use loggen::{Log, Rng};
use serde_json::{Value, json};

use super::common::{made_up, node_key, public};
use super::log::Compared;
use super::product::Product;

/// The number of entries per generated log.
const ENTRIES: usize = 40;

/// Every key that any node may ever have had.
fn keys() -> Vec<(u64, [u8; 32])> {
    let both = |node: u64| [(node, node), (node, node + 10)];
    (1..=6)
        .flat_map(both)
        .map(|(node, key_id)| (node, public(&node_key(key_id)).0))
        .collect()
}

/// Returns a copy with one randomly chosen value changed.
fn damaged(value: &Value, rng: &mut Rng) -> Value {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            let at = usize::try_from(rng.below(fields.len() as u64)).expect("small");
            let mut fields = fields.clone();
            if let Some((_, value)) = fields.iter_mut().nth(at) {
                *value = damaged(value, rng);
            }
            Value::Object(fields)
        }
        Value::Array(items) if !items.is_empty() => {
            let at = usize::try_from(rng.below(items.len() as u64)).expect("small");
            let mut items = items.clone();
            match rng.below(4) {
                0 => drop(items.remove(at)),
                1 => items.push(items[at].clone()),
                _ => items[at] = damaged(&items[at], rng),
            }
            Value::Array(items)
        }
        Value::Number(n) => json!(n.as_i64().map_or(0, |n| n + 1)),
        Value::String(text) => match text.chars().last() {
            Some(last) => json!(format!(
                "{}{}",
                &text[..text.len() - last.len_utf8()],
                if last == 'a' { 'b' } else { 'a' }
            )),
            None => json!("a"),
        },
        _ => json!(null),
    }
}

pub(super) fn histories() -> u64 {
    std::env::var("CHECKERS_HISTORIES")
        .ok()
        .and_then(|n| n.parse().ok())
        .unwrap_or(60)
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_oracle_and_the_product_agree_on_generated_logs() {
    let mut seen: BTreeMap<&'static str, u64> = BTreeMap::new();
    let mut codes = BTreeSet::new();
    let logs = |seed| [Log::draw(seed, ENTRIES), Log::market(seed, ENTRIES)].map(|log| (seed, log));
    for (seed, generated) in (0..histories()).flat_map(logs) {
        let comparison = Compared::of(&generated.entries);
        assert_eq!(comparison.differences, [], "seed {seed}");
        assert_eq!(invariants::check(&comparison.book), [], "seed {seed}");
        for (state, times) in comparison.seen {
            *seen.entry(state).or_default() += times;
        }
        codes.extend(
            comparison
                .first_answers
                .into_iter()
                .filter_map(|first| first.code),
        );
    }
    for code in [
        "covered_by_readings",
        "covered_by_totals",
        "contract_changed",
        "later_change",
    ] {
        assert!(codes.contains(code), "no log has the refusal {code}");
    }
    // Fail if the generated logs stop reaching one of these states.
    for state in [
        "a joint configuration",
        "a retry that was a duplicate",
        "a batch of assets or contracts accepted",
        "a batch of assets or contracts refused",
        "a seal",
        "a corrected seal",
        "a contract served",
        "a contract replaced",
        "a contract skipped: its partner was sealed",
        "a contract skipped: fulfilled",
        "a contract skipped: below its least load",
        "a contract skipped: nothing to trade",
        "an asset held back",
        "several epochs sealed by one action",
        "an expired envelope",
        "a nonce used twice",
        "a forged envelope",
        "a seal made twice, refused",
        "a seal refused: downstream open",
        "a late value",
        "a reading processed",
        "an older or lower reading ignored",
        "a signature offered twice",
        "a signature refused",
        "a signature under another header, refused",
        "a block certified by a later one",
    ] {
        assert!(seen.contains_key(state), "no log reaches {state}: {seen:?}");
    }
}

/// The actions are listed by the ledger's decoder, whose table must name every variant for the encoder to
/// compile.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_every_action_is_generated_by_the_simulator_and_known_to_the_oracle() {
    let no_action = Err(DecodeError::Invalid { what: "Action" });
    let is_action = |tag: &u8| Action::from_bytes(&[*tag]) != no_action;
    let all: BTreeSet<u8> = (0..=u8::MAX).filter(is_action).collect();
    let mut accepted = BTreeSet::new();
    for (seed, log) in (0..10).flat_map(Log::of_run) {
        let mut comparison = Compared::new();
        for (index, payload) in &log.entries {
            comparison.apply(*index, payload);
            let Payload::App(bytes) = payload else { continue };
            let Some(decoded) = entry::decode(bytes) else {
                let entry = ledger::Entry::decode(bytes);
                panic!("sim/checkers/src/oracle/entry.rs cannot decode {entry:?}");
            };
            if let entry::Body::Envelopes(envelopes) = decoded.body {
                let answered = envelopes.iter().zip(&comparison.newest.answers);
                let done = answered.filter(|(_, result)| !result.answer.starts_with("refused"));
                accepted.extend(done.map(|(envelope, _)| envelope.action_bytes[0]));
            }
        }
        assert_eq!(comparison.differences, [], "seed {seed}");
    }
    let missing: Vec<_> = all.difference(&accepted).collect();
    assert!(
        missing.is_empty(),
        "sim/loggen generates no accepted action with the tags {missing:?} (see `canonical_enum!(Action` in the ledger)"
    );
}

#[test]
fn both_verifiers_agree_on_every_proof() {
    let (mut good, mut bad) = (0, 0);
    for seed in 0..histories() {
        let generated = Log::draw(seed, ENTRIES);
        let mut rng = Rng(seed);
        let ledger = &generated.cluster.ledger;
        for asset in ledger.assets() {
            for epoch in ledger.epochs() {
                let Some(proof) = ledger.proof(&asset.id, epoch, None) else {
                    continue;
                };
                let voters = proof.voters.0.first().into_iter().flatten();
                let list = voters.filter_map(|voter| Some((voter.node, voter.key?.0)));
                let list: Vec<(u64, [u8; 32])> = list.collect();
                let proof = serde_json::to_value(proof).expect("a proof is JSON");
                // Verification fails with a key list that has more than the actual voters.
                assert!(proof::verify(&proof, &keys()).is_err() && Product::verify(&proof, &keys()).is_err());
                for proof in [
                    proof.clone(),
                    damaged(&proof, &mut rng),
                    damaged(&proof, &mut rng),
                ] {
                    let by_oracle = proof::verify(&proof, &list).map(|proven| proven.digest);
                    let by_product = Product::verify(&proof, &list);
                    assert_eq!(
                        by_oracle.as_ref().ok(),
                        by_product.as_ref().ok(),
                        "seed {seed}: {by_oracle:?}, {by_product:?}: {proof}"
                    );
                    *(if by_oracle.is_ok() { &mut good } else { &mut bad }) += 1;
                }
            }
        }
    }
    assert!(good > 20 && bad > 20, "{good} good, {bad} bad");
}

/// A forger without a quorum of the trusted keys can't compensate by adding a second configuration with other
/// keys.
#[test]
fn the_same_nodes_with_other_keys_prove_nothing() {
    let keyed = |node, key_id| Voter {
        node,
        key: Some(public(&node_key(key_id))),
    };
    let generated = Log::draw(0, ENTRIES);
    let ledger = &generated.cluster.ledger;
    let proof = ledger
        .assets()
        .find_map(|asset| {
            ledger
                .epochs()
                .find_map(|epoch| ledger.proof(&asset.id, epoch, None))
        })
        .expect("a seal");
    let all = || vec![keyed(1, 1), keyed(2, 2), keyed(3, 3)];
    let list: Vec<_> = (1..=3).map(|node| (node, public(&node_key(node)).0)).collect();
    let verifies = |other, signers: &[u64]| {
        let proof = made_up(proof.clone(), vec![all(), other], signers);
        let proof = serde_json::to_value(proof).expect("a proof is JSON");
        [
            proof::verify(&proof, &list).is_ok(),
            Product::verify(&proof, &list).is_ok(),
        ]
    };
    assert_eq!(verifies(vec![keyed(1, 17), keyed(2, 18)], &[17, 18]), [false; 2]);
    assert_eq!(
        verifies(all(), &[1, 2]),
        [true; 2],
        "the same construction with the trusted keys is valid"
    );
}

/// A proof must not verify against a key that belongs to no node.
#[test]
fn a_proof_does_not_verify_against_an_unknown_key() {
    let unknown_keys: &[(u64, [u8; 32])] = &[(1, PublicKey([7; 32]).0)];
    for seed in 0..histories() {
        let generated = Log::draw(seed, ENTRIES);
        let ledger = &generated.cluster.ledger;
        for asset in ledger.assets() {
            for epoch in ledger.epochs() {
                if let Some(proof) = ledger.proof(&asset.id, epoch, None) {
                    let proof = serde_json::to_value(proof).expect("a proof is JSON");
                    assert!(proof::verify(&proof, unknown_keys).is_err());
                    return;
                }
            }
        }
    }
    panic!("no log has a seal");
}
