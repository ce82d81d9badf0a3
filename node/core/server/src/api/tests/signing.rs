//! What a client signs: the published vectors, and that it is what the unsigned route does.

use std::collections::BTreeSet;

use config::identity::{key_x, sign_envelope};
use ed25519_dalek::SigningKey;
use ledger::base::canonical::{Canonical as _, DecodeError};
use ledger::{Action, Digest, EnvelopeRef, PublicKey, Timestamp};
use phrases::{Only, Says as _, phrase};
use serde_json::{Value, json};

use super::{Client, EPOCH_MS, key, public};
use crate::api::http::spec::Access;
use crate::api::signable::{Signable, Write};
use crate::api::{details, routes, summary};
use crate::keys::reader_token;
use protocol::input::PACKED;

const JSON: &str = "application/json";

fn vectors() -> Value {
    serde_json::from_str(include_str!(
        "../../../../../../tests/vectors/signing/actions.json"
    ))
    .expect("JSON")
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn bytes<const N: usize>(value: &Value) -> [u8; N] {
    let bytes = hex::decode(text(value)).expect("hexadecimal");
    bytes.try_into().expect("the length")
}

fn body(vector: &Value) -> (&'static str, Vec<u8>) {
    match vector["packed"].as_str() {
        Some(packed) => (PACKED, hex::decode(packed).expect("hexadecimal")),
        None => (JSON, vector["params"].to_string().into_bytes()),
    }
}

pub(super) fn parse(call: &str, (content_type, body): (&str, Vec<u8>), idempotency_key: &str) -> Signable {
    let write = Write::find(call).expect(call);
    write
        .parse(
            content_type,
            body.into(),
            idempotency_key,
            EPOCH_MS,
            &BTreeSet::new(),
        )
        .expect(call)
}

/// The action of a vector that no route makes.
fn without_route(vector: &Value) -> Action {
    let fields = &vector["fields"];
    let node = fields["node"].as_u64().unwrap_or_default();
    match text(&vector["name"]) {
        "RegisterNode" => Action::RegisterNode {
            node,
            key: PublicKey(bytes(&fields["key"])),
            peer: Some(text(&fields["peer"]).to_owned()),
        },
        "RevokeNode" => Action::RevokeNode { node },
        "PromoteNode" => Action::PromoteNode { node },
        "KnowRules" => Action::KnowRules { node, rules: 2 },
        "Endorse" => Action::Endorse {
            voters: serde_json::from_value(fields["voters"].clone()).expect("voters"),
            admins: serde_json::from_value(fields["admins"].clone()).expect("keys"),
        },
        "AllowValues" => {
            let epoch = |number| ledger::Epoch::new(number).expect("an epoch");
            let mut allowance =
                ledger::model::allowance::Allowance::empty("m".parse().expect("an id"), epoch(7));
            allowance.include(epoch(7), 1, 3);
            allowance.include(epoch(9), -2, -4);
            Action::AllowValues {
                allowances: vec![allowance],
            }
        }
        "SealEpochs" => {
            let epoch = |name: &str| serde_json::from_value(fields[name].clone()).expect("an epoch");
            let first = epoch("first");
            let last = epoch("last");
            Action::SealEpochs {
                range: ledger::EpochRange { first, last },
            }
        }
        "Cosign" => Action::Cosign {
            action: Digest(bytes(&fields["action"])),
        },
        other => panic!("{other} has no call"),
    }
}

#[test]
fn every_kind_of_action_has_a_vector_and_matches_it() {
    let all = vectors();
    let secret = SigningKey::from_bytes(&bytes(&all["secret_key"]));
    let (cluster, nonce) = (Digest(bytes(&all["cluster"])), bytes(&all["nonce"]));
    let not_after = Timestamp::ZERO.plus(all["not_after"].as_u64().expect("a time"));
    assert_eq!(public(&secret).0, bytes(&all["public_key"]));
    assert_eq!(reader_token::issue(&secret, cluster, not_after), all["token"]);
    let mut tags = BTreeSet::new();
    for vector in all["actions"].as_array().expect("a list") {
        let action = match vector["call"].as_str() {
            None => without_route(vector),
            Some(call) => {
                let (own_nonce, action) = parse(call, body(vector), text(&all["idempotency_key"]))
                    .actions
                    .remove(0);
                assert_eq!(own_nonce, nonce);
                action
            }
        };
        assert_eq!(hex::encode(action.to_bytes()), vector["action"], "{vector}");
        assert_eq!(action.digest().0, bytes(&vector["digest"]), "{vector}");
        assert!(
            format!("{action:?}").starts_with(&format!("{} ", text(&vector["name"]))),
            "{vector}"
        );
        if let Action::ProposeContract { terms, notice, .. } = &action {
            assert_eq!(terms.digest(*notice).0, bytes(&vector["terms_digest"]));
        }
        tags.insert(action.to_bytes()[0]);
        let envelope = sign_envelope(&secret, cluster, nonce, not_after, action);
        assert_eq!(envelope.signature.0, bytes(&vector["signature"]), "{vector}");
    }
    let known = (0..=u8::MAX).filter(|tag| Action::from_bytes(&[*tag]) == Err(DecodeError::Truncated));
    assert_eq!(
        tags,
        known.collect(),
        "add the new action to docs/internals/formats.md and to the vectors"
    );
}

/// Asserts that the unsigned route submits exactly the actions that a client would sign.
fn assert_same(call: &str, (content_type, body): (&str, Vec<u8>)) {
    let client = Client::new();
    let path = format!("/api/{}", call.replace('.', "/"));
    let headers = [("content-type", content_type), ("idempotency-key", "k")];
    let got = client.raw("POST", &path, &headers, body.clone());
    let signable = parse(call, (content_type, body), "k");
    assert!(!signable.actions.is_empty());
    for (nonce, action) in signable.actions {
        let signer = public(&key(3));
        let ledger = client.solo.ledger.read();
        let submitted = ledger.remembered(&EnvelopeRef { signer, nonce });
        assert_eq!(
            submitted.map(|(digest, _)| digest),
            Some(action.digest()),
            "{call}: {}",
            got.body
        );
    }
}

#[test]
fn every_write_is_signed_as_the_action_of_its_unsigned_route() {
    let all = vectors();
    let mut tried = BTreeSet::new();
    for vector in all["actions"].as_array().expect("a list") {
        if let Some(call) = vector["call"].as_str() {
            assert_same(call, body(vector));
            tried.insert(call);
        }
    }
    let unnamed = json!({ "assetId": " a", "partnerId": "Za\u{308}hler", "direction": "to", "energy": 9 });
    let grant = json!({ "key": public(&key(9)), "role": "reader", "scope": " Za\u{308}hler/" });
    for (call, content_type, body) in [
        (
            "balancing.sealEpochs",
            JSON,
            json!({ "epochs": [3, 5] }).to_string(),
        ),
        ("contract.add", JSON, unnamed.to_string()),
        ("contract.propose", JSON, unnamed.to_string()),
        (
            "contract.addMany",
            "application/x-ndjson",
            format!("{unnamed}\n{unnamed}\n"),
        ),
        ("access.grant", JSON, grant.to_string()),
    ] {
        assert_same(call, (content_type, body.into_bytes()));
        tried.insert(call);
    }
    for route in routes::all().filter(|route| route.access == Access::Write) {
        match route.name {
            // Its body is a signed envelope, so the client has nothing to sign.
            "envelope.submit" => assert!(Write::find(route.name).is_none()),
            // The node invents the values.
            "demometer.populate24h" => assert!(!Write::find(route.name).expect("a write").can_be_signed()),
            name => assert!(tried.contains(name), "{name} has no vector"),
        }
    }
}

#[test]
fn a_summary_names_what_is_at_stake() {
    let all = vectors();
    let action = |name: &str| {
        let mut vectors = all["actions"].as_array().expect("a list").iter();
        let vector = vectors.find(|vector| vector["name"] == name).expect(name);
        Action::from_bytes(&hex::decode(text(&vector["action"])).expect("hexadecimal")).expect("an action")
    };
    assert_eq!(
        summary(&action("ProposeContract")),
        Only(phrase!(
            "Propose the contract `share`, with priority 1 and a notice of 96 epochs: `coop/all` buys up to 2000 Wh per epoch from \
         `factory` at -0.005 per kWh, delivery `shared`, a share of 0.25, no booking below 10 Wh, at most 1500 Wh per epoch, at most \
         900000 Wh in all, from epoch 1888000, through epoch 1888096."
        ))
    );
    assert_eq!(
        summary(&action("ChangeContractFrom")),
        Only(phrase!("Cancel the contract `ppa` from epoch 1963584 on."))
    );
    assert!(details(&action("AddContracts"))[1].says(phrase!("at 0.40 per kWh")));
}

#[test]
fn a_pending_action_is_listed_for_the_keys_whose_signature_it_lacks() {
    let client = Client::new();
    let (seller, buyer, auditor) = (key(10), key(11), key(12));
    let mut nonce = 0;
    let mut signed = |signer: &SigningKey, call: &str, params: Value| {
        nonce += 1;
        let body = (JSON, params.to_string().into_bytes());
        let (nonce, action) = parse(call, body, &nonce.to_string()).actions.remove(0);
        let envelope = client.solo.envelope(signer, nonce, action).to_bytes();
        client.done(
            "envelope.submit",
            json!({ "envelope": ledger::crypto::jws::base64url(&envelope) }),
        )
    };
    let waiting = |signer: &SigningKey| client.done("access.pending", json!({ "key": public(signer) }));
    let nothing = json!({ "actions": [], "proposals": [], "approvals": [], "next": null });
    for (operator, asset) in [(&seller, "s"), (&buyer, "b")] {
        client.done(
            "access.grant",
            json!({ "key": public(operator), "role": "operator", "scope": asset }),
        );
        signed(operator, "asset.upsert", json!({ "assetId": asset }));
    }
    let page = client.post("access.list", &json!({ "limit": 1 }));
    assert_eq!(
        (&page.body["next"], &page.body["threshold"]),
        (&json!(1), &json!(1))
    );
    assert_eq!(page.headers["gridseal-next"], "1");
    let own = client.done("access.list", json!({ "key": public(&buyer) }));
    assert_eq!(
        own["grants"],
        json!([{ "key": key_x(&public(&buyer)), "role": "operator", "scope": "b" }])
    );

    let terms = json!({ "contractId": "c", "assetId": "s", "partnerId": "b", "direction": "to", "energy": 9, "notice": 4 });
    let proposed = signed(&seller, "contract.propose", terms);
    assert_eq!(waiting(&seller), nothing);
    let offer = &waiting(&buyer)["proposals"][0];
    assert_eq!(
        (&offer["terms"], &offer["notice"], &offer["offeredTo"]),
        (&proposed["terms"], &json!(4), &json!("b"))
    );
    signed(
        &buyer,
        "contract.confirm",
        json!({ "contractId": "c", "terms": offer["terms"] }),
    );
    assert_eq!(waiting(&buyer), nothing);
    assert_eq!(client.done("contract.list", json!({}))[0]["confirmed"], true);

    let pending = signed(
        &seller,
        "contract.cancel",
        json!({ "contractId": "c", "valid_from": 0 }),
    );
    assert_eq!(waiting(&seller), nothing);
    let listed = &waiting(&buyer)["actions"][0];
    assert_eq!(
        (&listed["digest"], &listed["missing"]["parties"]),
        (&pending["pending"], &json!(["b"]))
    );
    let own = client.done(
        "access.pending",
        json!({ "key": public(&seller), "signed": true }),
    );
    assert_eq!(&own["actions"][0], listed);
    signed(&seller, "access.withdraw", json!({ "digest": listed["digest"] }));
    assert_eq!(waiting(&buyer), nothing);

    let auditors = [public(&auditor), public(&buyer)];
    client.done(
        "audit.setRule",
        json!({ "assetId": "s", "approvals": 2, "auditors": auditors }),
    );
    let current = client.solo.ledger.read().epoch_now().get();
    client.settle("s", 7, 5);
    client.settle("s", current, 5);
    let held = json!([{ "assetId": "s", "epoch": 7 }]);
    assert_eq!(waiting(&auditor)["approvals"], held);
    signed(&auditor, "audit.approve", held[0].clone());
    assert_eq!((waiting(&auditor), waiting(&seller)), (nothing.clone(), nothing));
    assert_eq!(waiting(&buyer)["approvals"], held);
}

#[test]
fn a_signed_reading_long_after_the_last_one_says_what_to_do() {
    let client = Client::new();
    let first = json!({ "meterId": "m", "reading": 1, "time": "2020-01-01" });
    client.done("metering.updateReading", first);
    let body = (JSON, br#"{"meterId": "m", "reading": 9}"#.to_vec());
    let (nonce, action) = parse("metering.updateReading", body, "k").actions.remove(0);
    let envelope = ledger::crypto::jws::base64url(&client.solo.envelope(&key(3), nonce, action).to_bytes());
    let got = client.post("envelope.submit", &json!({ "envelope": envelope }));
    assert_eq!(got.body["error"]["code"], "out_of_range", "{}", got.body);
    assert!(
        got.message().says(phrase!("send readings in between")),
        "{}",
        got.body
    );
}
