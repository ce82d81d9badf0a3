//! Terms by epoch: setting and reading them, by epoch and by date.

use serde_json::{Value, json};

use super::Client;
use super::errors::is_error;

/// An epoch in December, for epochs of 15 minutes.
const DECEMBER: u64 = 1_995_644;

fn rule(client: &Client, from: &str, valid_from: Value) -> Value {
    let body = json!({ "assetId": "flat", "balancerule": { "from": from }, "valid_from": valid_from });
    client.done("asset.upsert", body)["valid_from"].clone()
}

#[test]
fn a_change_of_supplier_holds_from_its_date_on() {
    let client = Client::new();
    assert_eq!(rule(&client, "old", Value::Null), json!(0));
    assert_eq!(
        rule(&client, "new", json!("2026-12-01T00:00+01:00")),
        json!(DECEMBER)
    );
    let read = |action: &str, epoch: Value| client.done(action, json!({ "assetId": "flat", "epoch": epoch }));
    for (epoch, supplier) in [
        // The ledger's time is in 2023.
        (Value::Null, "old"),
        (json!(DECEMBER - 1), "old"),
        (json!(DECEMBER), "new"),
        (json!("2026-12-01T00:00"), "new"),
    ] {
        assert_eq!(read("balancing.getUpstream", epoch.clone()), supplier, "{epoch}");
        assert_eq!(
            read("asset.get", epoch.clone())["balancerule"]["from"],
            supplier,
            "{epoch}"
        );
    }
    let found = client.get("/api/asset/find?q=flat").body;
    assert_eq!(found[0]["balancerule"]["from"], "old");
    let listed = client.done("asset.query", json!({ "q": { "balancerule.from": "old" } }));
    assert_eq!(
        (&listed[0]["assetId"], listed.as_array().map(Vec::len)),
        (&json!("flat"), Some(1))
    );
    for (supplier, count) in [("old", 1), ("new", 0)] {
        let peers = client.done("balancing.peers", json!({ "assetId": supplier }));
        assert_eq!(peers.as_array().map(Vec::len), Some(count), "{supplier}");
    }
    // In a query a plus is a space.
    let then = client
        .get("/api/balancing/getUpstream?assetId=flat&epoch=2026-12-01T00:00+01:00")
        .body;
    assert_eq!(then, "new");
}

#[test]
fn contracts_and_their_order_are_those_of_the_epoch() {
    let client = Client::new();
    for (id, direction) in [("first", "to"), ("second", "to"), ("bought", "from")] {
        let body = json!({ "contractId": id, "assetId": "roof", "partnerId": id, "direction": direction, "energy": 9, "delivery": "matched" });
        let made = client.done("contract.add", body);
        assert_eq!((&made["valid_from"], made.get("note")), (&json!(0), None));
    }
    let order = client.done(
        "meritorder.set",
        json!({ "assetId": "roof", "mol": ["second", "first"], "valid_from": 9 }),
    );
    assert_eq!(order[1]["valid_from"], 9);
    let ended = client.done(
        "contract.cancel",
        json!({ "contractId": "first", "valid_from": 20 }),
    );
    assert_eq!(
        (&ended["valid_from"], &ended["status"]),
        (&json!(20), &json!("cancelled"))
    );

    let names = |list: Value| -> Vec<String> {
        let list = list.as_array().expect("a list").iter();
        list.map(|contract| contract["contractId"].as_str().expect("an id").to_owned())
            .collect()
    };
    let order =
        |epoch: Value| names(client.done("meritorder.get", json!({ "assetId": "roof", "epoch": epoch })));
    assert_eq!(order(json!(8)), ["bought", "first", "second"]);
    assert_eq!(order(json!(9)), ["bought", "second", "first"]);
    assert_eq!(order(Value::Null), ["bought", "second", "first"]);
    let active =
        |epoch: Value| names(client.done("contract.list", json!({ "status": "active", "epoch": epoch })));
    assert_eq!(active(json!(19)), ["bought", "first", "second"]);
    assert_eq!(active(Value::Null), ["bought", "second"]);
    let status = |epoch: u64| {
        client.done("contract.get", json!({ "contractId": "first", "epoch": epoch }))["status"].clone()
    };
    assert_eq!((status(19), status(20)), (json!("active"), json!("cancelled")));
}

#[test]
fn dates_are_taken_for_a_contract_under_any_rules() {
    for client in [Client::under(1), Client::new()] {
        let made = client.done(
            "contract.add",
            json!({
                "assetId": "a", "partnerId": "b", "direction": "from", "energy": 1,
                "valid_from": "2026-12-01T00:00+01:00", "valid_until": "2026-12-01",
            }),
        );
        // A day without a time ends with its last epoch, in UTC.
        assert_eq!(
            (&made["valid_from"], &made["valid_until"]),
            (&json!(DECEMBER), &json!(DECEMBER + 99))
        );
    }
}

#[test]
fn only_a_shared_contract_has_a_share() {
    let client = Client::new();
    let body = |delivery: &str, share: Value| json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1, "delivery": delivery, "share": share });
    for (share, shown) in [
        (json!(0.333_333), json!(0.333_333)),
        (json!("0.25"), json!(0.25)),
        (json!(1), json!(1.0)),
        (json!(1e-5), json!(0.00001)),
        (Value::Null, Value::Null),
    ] {
        // Each has a pool of its own.
        let mut contract = body("shared", share);
        contract["priority"] = json!("last");
        let made = client.done("contract.add", contract);
        assert_eq!((&made["share"], &made["delivery"]), (&shown, &json!("shared")));
    }
    for (delivery, share, code) in [
        ("shared", json!(1.000_001), "out_of_range"),
        ("shared", json!(33), "out_of_range"),
        ("shared", json!(0), "out_of_range"),
        ("shared", json!(-0.5), "out_of_range"),
        ("shared", json!("a third"), "invalid_parameter"),
        ("shared", json!("1/3"), "invalid_parameter"),
        ("matched", json!(0.5), "invalid_parameter"),
        ("firm", json!(1), "invalid_parameter"),
    ] {
        let got = client.post("contract.add", &body(delivery, share));
        is_error(&got, 422, code, Some("share"));
    }
}

#[test]
fn a_contract_that_may_surprise_has_a_note() {
    let client = Client::new();
    let add = |owner: &str, partner: &str, direction: &str, delivery: &str| {
        let body = json!({ "contractId": format!("{owner}-{direction}-{delivery}"), "assetId": owner, "partnerId": partner,
            "direction": direction, "energy": 9, "delivery": delivery });
        let note = client.done("contract.add", body)["note"].clone();
        note.as_str().map(str::to_owned)
    };
    assert!(add("roof", "flat", "to", "as_available").is_some_and(|note| note.contains("`matched`")));
    assert_eq!(add("roof", "shop", "to", "matched"), None);
    assert_eq!(add("shop", "roof", "to", "matched"), None, "the other way");
    assert!(add("flat", "roof", "from", "matched").is_some_and(|note| note.contains("roof-to-as_available")));
}
