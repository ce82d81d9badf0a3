//! Tests with the requests that EAF's own pages send.

use phrases::{Says as _, phrase};
use serde_json::json;

use super::Client;
use super::errors::{is_error, prepared};

#[test]
fn unused_eaf_fields_are_ignored() {
    let client = Client::new();
    client.done(
        "asset.upsert",
        json!({ "assetId": "p", "type": "balance", "balancerule": { "to": "s", "updated": 1_766_563_200_000_u64 } }),
    );
    let rule = client.done("asset.get", json!({ "assetId": "p" }))["balancerule"].clone();
    assert_eq!(rule, json!({ "to": "s" }));
    client.done(
        "contract.add",
        json!({
            "assetId": "s", "partnerId": "b", "direction": "to", "load_min": "0", "load_max": "20000", "energy": "200",
            "balanced": 0, "status": "active", "fulfillment": "0", "lastClearedEpoch": 0,
        }),
    );
    let query = "assetId=p&n=25&before=undefined";
    let got = client.get(&format!("/api/balancing/latestBalances?{query}"));
    assert_eq!(got.status, 200, "{}", got.body);
}

#[test]
fn unknown_fields_are_refused_with_a_suggestion() {
    let client = prepared();
    for (action, body, field, hint) in [
        (
            "asset.upsert",
            json!({ "assetId": "a", "balanceRule": { "to": "b" } }),
            "balanceRule",
            Some("balancerule"),
        ),
        (
            "contract.add",
            json!({ "partner": "x" }),
            "partner",
            Some("partnerId"),
        ),
        (
            "contract.add",
            json!({ "loadMin": 1 }),
            "loadMin",
            Some("load_min"),
        ),
        (
            "balancing.seal",
            json!({ "assetid": "a" }),
            "assetid",
            Some("assetId"),
        ),
        ("balancing.seal", json!({ "when": 1 }), "when", None),
        (
            "balancing.addSettlements",
            json!([{ "epochs": 1 }]),
            "[0].epochs",
            Some("epoch"),
        ),
    ] {
        let got = client.post(action, &body);
        is_error(&got, 422, "unknown_parameter", Some(field));
        assert_eq!(got.body["error"]["hint"].as_str(), hint);
        let message = got.message();
        assert!(
            hint.is_none_or(|hint| message.says(phrase!("did you mean {hint}?", hint))),
            "{message}"
        );
    }
    // JavaScript's `undefined` counts as a missing parameter, except where it is a valid id.
    is_error(
        &client.get("/api/balancing/seal?assetId=a&epoch=undefined"),
        422,
        "missing_parameter",
        Some("epoch"),
    );
    assert_eq!(client.get("/api/asset/get?assetId=undefined").status, 404);
}

#[test]
fn json_sent_as_a_form_is_refused_with_a_hint() {
    let client = prepared();
    let curl = [("content-type", "application/x-www-form-urlencoded")];
    for (path, body) in [
        ("/api/asset/upsert", r#"{"assetId":"x"}"#),
        ("/api/balancing/seal", r#" {"assetId":"a","epoch":1}"#),
        ("/api/balancing/addSettlements", "[]"),
    ] {
        let got = client.raw("POST", path, &curl, body);
        is_error(&got, 415, "unsupported_media_type", None);
        let message = got.message();
        assert!(
            message.says(phrase!("came as a form")) && message.contains("application/json"),
            "{message}"
        );
    }
}

#[test]
fn quotes_around_an_idempotency_key_are_ignored() {
    let client = Client::new();
    let body = json!({ "meterId": "m", "epoch": 1, "consumption": 1, "label": "x" }).to_string();
    let booked = ["k-1", "\"k-1\""].map(|key| {
        let headers = [("content-type", "application/json"), ("idempotency-key", key)];
        client
            .raw("POST", "/api/balancing/addSettlement", &headers, body.clone())
            .body
    });
    assert_eq!(booked[0]["statement"]["id"], booked[1]["statement"]["id"]);
    let headers = [("idempotency-key", "\"\"")];
    is_error(
        &client.raw("POST", "/api/balancing/seal", &headers, ""),
        422,
        "invalid_parameter",
        Some("Idempotency-Key"),
    );
}
