//! Checks every response that the tests receive against the protocol's types, which clients decode it with.

use protocol::request::{self, balancing, community};
use protocol::{Call as _, ErrorBody};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{Client, Got};

/// Asserts that an action's JSON response decodes into its type and encodes to the same JSON again.
pub(super) fn check(path: &str, got: &Got) {
    let name = path
        .trim_start_matches("/api/")
        .trim_end_matches('/')
        .replace('/', ".");
    let is_json = got
        .headers
        .get("content-type")
        .is_some_and(|media| media == "application/json");
    // With `format=proof` or `proof_with_causes`, these two actions return a proof file instead of their response type.
    let is_proof = [balancing::Bill::NAME, community::Invoice::NAME].contains(&&*name)
        && (got.body.get("format").is_some() || got.body.get("notes").is_some());
    let is_head = got.body == "";
    if request::find(&name).is_none() || !is_json || is_proof || is_head {
        return;
    }
    let again = match got.status.is_success() {
        true => request::reencode(&name, &got.body).expect("a known action"),
        false => ErrorBody::deserialize(&got.body).map(|error| json!(error)),
    };
    let again = again.unwrap_or_else(|error| panic!("{name}: {error} in {}", got.body));
    assert_eq!(again, got.body, "{name} changed in a round trip through its type");
}

/// Several responses are enums without a tag, which could take a damaged body for another variant.
#[test]
fn a_missing_field_is_an_error_instead_of_another_variant() {
    let client = Client::new();
    let epoch = json!({"epoch": 1});
    let asset = json!({"assetId": "roof", "epoch": 1});
    let contract = json!({"contractId": "sun"});
    let terms =
        json!({"contractId": "sun", "assetId": "roof", "partnerId": "ann", "direction": "to", "energy": 1});
    client.done("contract.add", terms);
    client.done(
        "balancing.addSettlement",
        json!({"meterId": "roof", "epoch": 1, "consumption": 5, "label": "meter"}),
    );

    let decodes = |action: &str, body: &Value| request::reencode(action, body).expect("an action").is_ok();
    for (action, parameters, field, read_as) in [
        ("balancing.seal", &asset, "digest", "balancing.balance"),
        ("balancing.sealEpoch", &epoch, "held", "balancing.sealEpoch"),
        ("balancing.epoch", &epoch, "open", "balancing.epoch"),
        ("contract.get", &contract, "valid_until", "contract.get"),
    ] {
        let mut body = client.done(action, parameters.clone());
        assert!(decodes(read_as, &body), "{action}");

        body.as_object_mut().expect("an object").remove(field);
        assert!(!decodes(read_as, &body), "{action} without {field}");
    }
    assert!(!decodes("community.completeness", &json!({"done": true})));
}
