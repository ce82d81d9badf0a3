//! Tests that ids that look the same are treated as equal.

use ledger::base::canonical::Canonical;
use ledger::{Action, AssetId};
use serde_json::{Value, json};

use super::errors::is_error;
use super::{Client, key};

/// An id with `ä` in composed and in decomposed form.
const COMPOSED: &str = "Z\u{e4}hler";
const DECOMPOSED: &str = "Za\u{308}hler";

fn ids(client: &Client) -> Vec<String> {
    let ledger = client.solo.ledger.read();
    let ids = ledger.assets().map(|asset| asset.id.to_string());
    ids.filter(|id| id != ledger::ROOT.as_str()).collect()
}

fn envelope(client: &Client, nonce: u8, action: Action) -> super::Got {
    let envelope = client.solo.envelope(&key(3), [nonce; 16], action);
    let headers = [("content-type", "application/octet-stream")];
    client.raw("POST", "/api/envelope/submit", &headers, envelope.to_bytes())
}

fn upsert(id: &str) -> Action {
    Action::UpsertAsset {
        asset: AssetId::try_from(id).expect("an id"),
        kind: None,
        rule: None,
        metadata: Default::default(),
    }
}

#[test]
fn a_new_id_is_normalized_in_writes_and_reads() {
    let client = Client::new();
    client.done(
        "asset.upsert",
        json!({ "assetId": format!(" {DECOMPOSED}\t"), "balancerule": { "to": "haus " }, "note": " kept " }),
    );
    client.settle(DECOMPOSED, 1, 5);
    client.done(
        "balancing.addSettlements",
        json!([{ "meterId": format!("{COMPOSED} "), "epoch": 1, "consumption": 5, "label": "x" }]),
    );
    client.done(
        "contract.add",
        json!({ "contractId": "c ", "assetId": DECOMPOSED, "partnerId": " b", "direction": "to", "energy": 1 }),
    );
    assert_eq!(ids(&client), [COMPOSED, "b", "haus"]);
    for id in [COMPOSED, DECOMPOSED, "Za\u{308}hler "] {
        let asset = client.done("asset.get", json!({ "assetId": id }));
        assert_eq!(
            (&asset["assetId"], &asset["note"]),
            (&json!(COMPOSED), &json!(" kept "))
        );
        let journal = client.done("balancing.journal", json!({ "assetId": id, "epoch": 1 }));
        assert_eq!(journal["statements"].as_array().map(Vec::len), Some(2));
        let found = client.done("asset.find", json!({ "q": id }));
        assert_eq!(found[0]["assetId"], json!(COMPOSED));
        let order = client.done("meritorder.set", json!({ "assetId": id, "mol": [" c"] }));
        assert_eq!(order[0]["contractId"], json!("c"));
    }
    assert_eq!(client.get("/api/asset/get?assetId=Za%CC%88hler%20").status, 200);
}

#[test]
fn an_id_that_the_ledger_has_is_used_as_it_was_sent() {
    let client = Client::new();
    // Logs written before ids were normalised can contain such ids.
    for (nonce, id) in [(1, DECOMPOSED), (2, "pv ")] {
        client
            .solo
            .order(client.solo.envelope(&key(3), [nonce; 16], upsert(id)))
            .expect("applied");
    }
    client.done("asset.upsert", json!({ "assetId": "pv ", "place": "old" }));
    client.done("asset.upsert", json!({ "assetId": "pv", "place": "new" }));
    assert_eq!(
        client.done("asset.get", json!({ "assetId": "pv " }))["place"],
        json!("old")
    );
    assert_eq!(
        client.done("asset.get", json!({ "assetId": " pv " }))["place"],
        json!("new")
    );
    assert_eq!(ids(&client), [DECOMPOSED, "pv", "pv "]);
    assert_eq!(envelope(&client, 3, upsert(DECOMPOSED)).status, 200);
}

#[test]
fn a_signed_or_packed_request_is_refused_if_it_creates_an_unnormalized_id() {
    let client = Client::new();
    let got = envelope(&client, 1, upsert("pv "));
    is_error(&got, 422, "invalid_parameter", Some("assetId"));
    assert!(
        got.body["error"]["expected"]
            .as_str()
            .is_some_and(|text| text.starts_with("\"pv\"")),
        "{}",
        got.body
    );
    let got = client.post("balancing.addRoster", &json!({ "meters": ["a", DECOMPOSED] }));
    is_error(&got, 422, "invalid_parameter", Some("meters[1]"));
    assert_eq!(ids(&client), Vec::<String>::new());
}

#[test]
fn a_whole_number_is_an_id_with_all_its_digits() {
    let client = Client::new();
    let meter = "859182400000000013000000000000017";
    let json = [("content-type", "application/json")];
    let body = format!(r#"{{"meterId":{meter},"epoch":1,"consumption":5,"label":180}}"#);
    let got = client.raw("POST", "/api/balancing/addSettlement", &json, body);
    assert_eq!(got.status, 200, "{}", got.body);
    assert_eq!(got.body["statement"]["meter"], json!(meter));
    assert_eq!(ids(&client), [meter]);
    for bad in ["8.5918e32", "-7", "1.5"] {
        let body = format!(r#"{{"assetId":{bad}}}"#);
        let got = client.raw("POST", "/api/asset/get", &json, body);
        is_error(&got, 422, "invalid_parameter", Some("assetId"));
    }
    let mixed = client.done("asset.find", json!({ "q": meter }));
    assert_eq!(mixed.as_array().map(Vec::len), Some(1));
    assert_ne!(mixed[0]["assetId"], Value::Null);
}

#[test]
fn every_parameter_that_is_an_id_is_known_as_one() {
    use crate::api::routes;
    use protocol::schema;
    for route in routes::all() {
        for param in route.params.iter().filter(|param| param.schema == schema::ID) {
            let known = protocol::input::ids::Kind::of(param.name).is_some() || param.name == "label";
            assert!(known, "{} of {}", param.name, route.name);
        }
    }
}
