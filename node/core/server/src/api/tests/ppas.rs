//! How reads show the versions of a PPA, and the notes on writes to contracts.

use serde_json::{Value, json};

use super::errors::is_error;
use super::{BEGUN, Client, EPOCH_MS};

const NOW: u64 = BEGUN / EPOCH_MS;

fn sale(id: &str, buyer: &str, more: &Value) -> Value {
    let mut body = json!({ "contractId": id, "assetId": "roof", "partnerId": buyer, "direction": "to", "delivery": "matched",
        "energy": 9, "price": 20, "valid_from": NOW - 8 });
    for (name, value) in more.as_object().into_iter().flatten() {
        body[name] = value.clone();
    }
    body
}

/// The roof sells under `sun` and then under `rest`.
fn trading(more: &Value) -> Client {
    let client = Client::newest();
    client.done(
        "contract.addMany",
        json!([sale("sun", "ann", more), sale("rest", "ben", more)]),
    );
    client
}

fn reprice(client: &Client, from: u64) -> Value {
    let body = json!({ "contractId": "sun", "newId": "sun@2", "price": 22, "energy": 7, "valid_from": from });
    client.done("contract.replace", body)
}

#[track_caller]
fn assert_notes(response: &Value, part: &str) {
    assert!(
        response["note"].as_str().is_some_and(|note| note.contains(part)),
        "{response}"
    );
}

#[test]
fn lists_show_a_ppa_once_and_its_history_has_the_versions() {
    let client = trading(&Value::Null);
    reprice(&client, NOW);
    client.done("contract.add", sale("third", "cat", &Value::Null));
    let shown = |item: &Value| json!([item["contractId"], item["versionId"], item["price"], item["age"]]);
    for (epoch, expected) in [
        (NOW - 1, json!(["sun", null, 20, 0])),
        (NOW, json!(["sun", "sun@2", 22, 0])),
    ] {
        for (action, place) in [("contract.list", 1), ("meritorder.get", 0)] {
            let list = client.done(action, json!({ "assetId": "roof", "epoch": epoch }));
            assert_eq!(shown(&list[place]), expected);
            assert_eq!(
                (shown(&list[2]), list.get(3)),
                (json!(["third", null, 20, 2]), None)
            );
        }
        let get = |id| shown(&client.done("contract.get", json!({ "contractId": id, "epoch": epoch })));
        assert_eq!(
            (get("sun"), get("sun@2")),
            (expected, json!(["sun@2", null, 22, 0]))
        );
    }
    let history = client.done("contract.history", json!({ "assetId": "ann" }));
    assert_eq!(
        history,
        client.done("contract.history", json!({ "contractId": "sun@2" }))
    );
    let second =
        json!({ "contractId": "sun@2", "valid_from": NOW, "price": 22, "energy": 7, "dropped": false });
    assert_eq!(history[0]["versions"][1], second);
}

#[test]
fn an_epoch_of_rules_1_keeps_the_first_version_and_the_response_says_so() {
    let client = Client::new();
    client.done("contract.add", sale("sun", "ann", &json!({ "delivery": "firm" })));
    client.settle("roof", NOW - 8, 0);
    let seal = || client.done("balancing.sealEpoch", json!({ "epoch": NOW - 8 }));
    seal();
    client.adopt();
    assert_notes(&reprice(&client, 0), "rules 1");
    assert_eq!(seal()["seals"], json!([]));
}

#[test]
fn exactly_the_contracts_that_overlap_are_noted() {
    for (from, until) in (0..6).flat_map(|from| (from..6).map(move |until| (from, until))) {
        let client = trading(&json!({ "valid_from": 2 }));
        client.done("contract.cancel", json!({ "contractId": "sun", "valid_from": 4 }));
        let new = sale("new", "ann", &json!({ "valid_from": from, "valid_until": until }));
        let response = match until % 2 {
            0 => client.done("contract.add", new),
            _ => client.done("contract.addMany", json!([new])),
        };
        match from < 4 && until >= 2 {
            true => assert_notes(
                &response,
                &format!("contract.cancel contractId=sun valid_from={}", from.max(2)),
            ),
            false => assert_eq!(response.get("note"), None),
        }
    }
}

#[test]
fn only_an_end_at_the_start_of_an_epoch_is_noted() {
    for (until, is_noted) in [
        ("2030-01-01T15:00", true),
        ("2030-01-01T14:59", false),
        ("2030-01-01", false),
    ] {
        let response = Client::newest().done(
            "contract.add",
            sale("sun", "ann", &json!({ "valid_until": until })),
        );
        assert_eq!(
            response["note"].to_string().contains("valid_until"),
            is_noted,
            "{response}"
        );
    }
}

#[test]
fn an_undated_update_notes_a_surprising_date() {
    let client = trading(&Value::Null);
    let cancel = |id| client.done("contract.cancel", json!({ "contractId": id }));
    let order = || {
        client.done(
            "meritorder.set",
            json!({ "assetId": "roof", "mol": ["rest", "sun"] }),
        )
    };
    assert_notes(&order()[0], "epochs that have ended");
    assert_notes(&cancel("sun"), &format!("contractId=sun valid_from={}", NOW + 1));
    client.settle("roof", NOW - 2, 5);
    assert_notes(&order()[0], &format!("valid_from={}", NOW - 2));
    assert_notes(&cancel("sun"), "postpones the end from epoch 0");
    assert_notes(
        &cancel("rest"),
        &format!("contractId=rest valid_from={}", NOW - 2),
    );
    client.done("balancing.sealEpoch", json!({ "epoch": NOW - 2 }));
    assert_eq!((cancel("rest").get("note"), order()[0].get("note")), (None, None));
}

#[test]
fn a_merit_order_answers_with_all_contracts_and_refuses_edited_terms() {
    let client = trading(&json!({ "delivery": "shared" }));
    let read = || client.done("meritorder.get", json!({ "assetId": "roof" }))[0].clone();
    let set = |mol| {
        client.post(
            "meritorder.set",
            &json!({ "assetId": "roof", "mol": mol, "valid_from": NOW }),
        )
    };
    let omitted = set(json!(["rest"])).body;
    assert_notes(&omitted[0], "`sun` isn't in `mol`");
    assert_eq!(
        (&omitted[1]["contractId"], omitted[1].get("note")),
        (&json!("rest"), None)
    );
    let old = read();
    reprice(&client, NOW);
    for unedited in [old.clone(), read(), omitted[0].clone()] {
        assert_eq!(set(json!([unedited])).status, 200);
    }
    for name in [
        "price",
        "energy",
        "partnerId",
        "delivery",
        "energy_total",
        "valid_until",
    ] {
        let mut edited = old.clone();
        edited[name] = json!(7);
        let got = set(json!(["rest", edited]));
        is_error(&got, 422, "invalid_parameter", Some(&format!("mol[1].{name}")));
        assert!(got.message().contains("contract.replace"));
    }
    let split = set(json!(["rest", { "contractId": "sun", "status": "cancelled" }])).body;
    assert_notes(&split[0], "splits the pool");
    assert_notes(&split[1], "contract.cancel contractId=sun");
}

#[test]
fn a_retried_merit_order_reports_its_own_change_after_a_later_one() {
    let client = trading(&Value::Null);
    let order = |key, mol: [&str; 2]| {
        let headers = [("content-type", "application/json"), ("idempotency-key", key)];
        let body = json!({ "assetId": "roof", "mol": mol, "valid_from": NOW });
        client.raw("POST", "/api/meritorder/set", &headers, body.to_string())
    };
    let first = order("first", ["rest", "sun"]);
    assert_eq!(
        (first.status.as_u16(), &first.body[0]["contractId"]),
        (200, &json!("rest"))
    );
    assert_eq!(order("later", ["sun", "rest"]).body[0]["contractId"], "sun");
    client.done(
        "contract.suspend",
        json!({ "contractId": "rest", "valid_from": NOW }),
    );
    assert_eq!(order("first", ["rest", "sun"]).body, first.body);
}
