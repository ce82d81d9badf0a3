//! The product's seal tokens are accepted; tokens with other claims or another signer are rejected.

use checkers::history::{History, Query};
use checkers::oracle::book::Book;
use checkers::oracle::digest::{TYP_BLOCK, base64url, protected};
use checkers::signatures::tokens;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::Signature;
use phrases::{Says as _, phrase};
use proofs::jwt::{Claims, issue};
use serde_json::{Value, json};

use super::common::public;
use super::log::{Fixture, key};

const CLUSTER: &str = "00";

/// Node 1 started with its key from the fixture, and has since replaced it.
fn book() -> Book {
    let keys = [(1, 1), (1, 9), (2, 2)].map(|(node, n)| (node, public(&key(n)).0));
    let mut book = Book::default();
    book.all_keys = keys.into();
    book
}

fn seal(block: u64) -> Value {
    json!({
        "assetId": "pv", "epoch": 7, "upstream": "grid", "balancesum": -12, "energy": 5, "co2eq": 70, "auditId": "a",
        "version": 0, "digest": "dd", "block": block, "watermark": 3,
    })
}

fn token(seal: &Value, key: &SigningKey, edit: impl FnOnce(&mut Claims)) -> Value {
    let text = |name: &str| seal[name].as_str().expect("text").to_owned();
    let mut claims = Claims {
        asset_id: text("assetId"),
        epoch: 7,
        upstream: text("upstream"),
        balancesum: seal["balancesum"].clone(),
        energy: seal["energy"].clone(),
        co2eq: seal["co2eq"].clone(),
        audit_id: text("auditId"),
        version: 0,
        digest: text("digest"),
        block: seal["block"].as_u64().expect("an index"),
        cluster: CLUSTER.to_owned(),
        iat: 3,
    };
    edit(&mut claims);
    let sign = |message: &[u8]| Signature(key.sign(message).to_bytes());
    issue(&claims, &public(key), sign).into()
}

/// Returns the violations if node 1 responds with `seals(block)`. The fixture's proof shows that it signed
/// that block.
fn violations(seals: impl Fn(u64) -> Value) -> Vec<String> {
    violations_with_proof(|_| {}, seals)
}

/// Like [`violations`], but applies `edit` to the proof first.
fn violations_with_proof(edit: impl Fn(&mut Value), seals: impl Fn(u64) -> Value) -> Vec<String> {
    let mut history: History = Fixture::new().history();
    for shown in history.shown.values_mut() {
        let block = shown.blocks[0]["index"].as_u64().expect("an index");
        shown.status["cluster"] = json!(CLUSTER);
        shown.proofs.values_mut().for_each(&edit);
        shown.asked = vec![Query {
            action: "balancing.sealedBalance".to_owned(),
            params: json!({}),
            body: seals(block),
        }];
    }
    tokens::check(&history, &book())
}

fn with(mut seal: Value, token: Value) -> Value {
    seal["seal"] = token;
    seal
}

#[test]
fn a_matching_token_signed_with_any_key_of_the_node_is_accepted() {
    for signer in [1, 9] {
        let correct = |block| {
            let seal = seal(block);
            let token = token(&seal, &key(signer), |_| {});
            json!([with(seal, token)])
        };
        assert_eq!(violations(correct), [""; 0]);
    }
    assert_eq!(violations(|_| json!([])), [""; 0]);
    assert_eq!(
        violations(|_| json!({"transactions": [], "seal": "not in a sealed balance"})),
        [""; 0]
    );
}

#[test]
fn a_token_may_be_missing_only_if_no_proof_shows_the_nodes_signature() {
    assert_eq!(violations(|block| with(seal(block + 1), Value::Null)), [""; 0]);
    let [message] = &violations(|block| json!([with(seal(block), Value::Null)]))[..] else {
        panic!("expected one violation");
    };
    assert!(message.says(phrase!("though the node signed")), "{message}");
}

#[test]
fn with_a_chain_of_headers_the_last_is_the_one_that_was_signed() {
    let chained = |proof: &mut Value| {
        let index = proof["header"]["index"].as_u64().expect("an index");
        proof["chain"] = json!([{"index": index + 1}, {"index": index + 2}]);
    };
    for (later, expected) in [(0, 0), (1, 0), (2, 1)] {
        let messages = violations_with_proof(chained, |block| with(seal(block + later), Value::Null));
        assert_eq!(messages.len(), expected, "{later}: {messages:?}");
    }
}

#[test]
fn a_token_with_any_wrong_claim_is_reported() {
    let edits: [fn(&mut Claims); 11] = [
        |claims| claims.asset_id.push('x'),
        |claims| claims.epoch += 1,
        |claims| claims.upstream.push('x'),
        |claims| claims.balancesum = json!(12),
        |claims| claims.energy = json!(6),
        |claims| claims.co2eq = json!(71),
        |claims| claims.audit_id.push('x'),
        |claims| claims.version += 1,
        |claims| claims.digest.push('x'),
        |claims| claims.block += 1,
        |claims| claims.cluster.push('0'),
    ];
    for (n, edit) in edits.into_iter().enumerate() {
        let messages = violations(|block| {
            let seal = seal(block);
            let token = token(&seal, &key(1), edit);
            with(seal, token)
        });
        assert!(
            messages.len() == 1 && messages[0].says(phrase!("it claims")),
            "{n}: {messages:?}"
        );
    }
}

#[test]
fn a_token_that_no_key_of_the_node_signed_is_reported() {
    let check_edited = |edit: fn(String) -> String, signer: u8| {
        violations(|block| {
            let seal = seal(block);
            let token = token(&seal, &key(signer), |_| {});
            let edited = edit(token.as_str().expect("text").to_owned());
            with(seal, edited.into())
        })
    };
    let unchanged: fn(String) -> String = |token| token;
    for signer in [2, 5] {
        let messages = check_edited(unchanged, signer);
        assert!(
            messages.len() == 1 && messages[0].says(phrase!("no key")),
            "{messages:?}"
        );
    }
    let other_header = |token: String| format!("e30{}", &token[token.find('.').expect("a dot")..]);
    let messages = check_edited(other_header, 1);
    assert!(
        messages.len() == 1 && messages[0].says(phrase!("no key")),
        "{messages:?}"
    );
    let other_signature = |token: String| {
        let dot = token.rfind('.').expect("a dot");
        format!("{}.{}", &token[..dot], base64url(&[7; 64]))
    };
    let messages = check_edited(other_signature, 1);
    assert!(
        messages.len() == 1 && messages[0].says(phrase!("no key")),
        "{messages:?}"
    );
    // A signature with the block type is not valid for a seal token.
    let other_type = |token: String| {
        let payload = token.split('.').nth(1).expect("claims");
        let header = base64url(protected(&public(&key(1)).0, TYP_BLOCK).as_bytes());
        let message = format!("{header}.{payload}");
        let signature = key(1).sign(message.as_bytes()).to_bytes();
        format!("{message}.{}", base64url(&signature))
    };
    let messages = check_edited(other_type, 1);
    assert!(
        messages.len() == 1 && messages[0].says(phrase!("no key")),
        "{messages:?}"
    );
    let no_jwt = |token: String| token.replace('.', "");
    let messages = check_edited(no_jwt, 1);
    assert!(
        messages.len() == 1 && messages[0].says(phrase!("not a compact JWT")),
        "{messages:?}"
    );
}
