//! How reads show the versions of a PPA, and the notes on writes to contracts.

use phrases::{Says as _, phrase};
use proofs::epoch_text::start;
use serde_json::{Value, json};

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
    let client = Client::new();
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
        response["note"].as_str().is_some_and(|note| note.says(part)),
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
    let client = Client::under(1);
    client.done("contract.add", sale("sun", "ann", &json!({ "delivery": "firm" })));
    client.settle("roof", NOW - 8, 0);
    let seal = || client.done("balancing.sealEpoch", json!({ "epoch": NOW - 8 }));
    seal();
    client.adopt();
    assert_notes(&reprice(&client, 0), phrase!("rules 1"));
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
                &format!(
                    "contract.cancel contractId=sun valid_from={}",
                    start(from.max(2), EPOCH_MS)
                ),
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
        let response = Client::new().done(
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
    assert_notes(&order()[0], phrase!("epochs that have ended"));
    assert_notes(
        &cancel("sun"),
        &format!("contractId=sun valid_from={}", start(NOW + 1, EPOCH_MS)),
    );
    client.settle("roof", NOW - 2, 5);
    assert_notes(&order()[0], &format!("valid_from={}", start(NOW - 2, EPOCH_MS)));
    assert_notes(&cancel("sun"), phrase!("postpones the end from epoch 0"));
    assert_notes(
        &cancel("rest"),
        &format!("contractId=rest valid_from={}", start(NOW - 2, EPOCH_MS)),
    );
    client.done("balancing.sealEpoch", json!({ "epoch": NOW - 2 }));
    assert_eq!((cancel("rest").get("note"), order()[0].get("note")), (None, None));
}

#[test]
fn a_merit_order_answers_with_all_contracts_and_notes_edited_terms() {
    let client = trading(&Value::Null);
    let read = || client.done("meritorder.get", json!({ "assetId": "roof" }))[0].clone();
    let set = |mol| {
        client.post(
            "meritorder.set",
            &json!({ "assetId": "roof", "mol": mol, "valid_from": NOW }),
        )
    };
    let omitted = set(json!(["rest"])).body;
    assert_notes(&omitted[0], phrase!("`sun` isn't in `mol`"));
    assert_eq!(
        (&omitted[1]["contractId"], omitted[1].get("note")),
        (&json!("rest"), None)
    );
    let old = read();
    reprice(&client, NOW);
    for unedited in [old.clone(), read(), omitted[0].clone()] {
        let got = set(json!([unedited]));
        assert_eq!((got.status.as_u16(), got.body[0].get("note")), (200, None));
    }
    for (name, value) in [("price", json!(7)), ("price", json!(0.2)), ("energy", json!(7))] {
        let mut edited = old.clone();
        edited[name] = value;
        assert_notes(&set(json!([edited])).body[0], "contract.replace");
        assert_eq!((&read()["price"], &read()["energy"]), (&json!(22), &json!(7)));
    }
    let cancelled = set(json!(["rest", { "contractId": "sun", "status": "cancelled" }])).body;
    assert_notes(&cancelled[1], "contract.cancel contractId=sun");
}

#[test]
fn the_place_of_a_pool_is_for_one_shared_contract() {
    let client = trading(&json!({ "delivery": "shared", "priority": 4 }));
    let joining = sale("new", "cat", &json!({ "delivery": "shared", "priority": "pool" }));
    let matched = sale("new", "cat", &json!({ "priority": "pool" }));

    let refused = client.post("contract.add", &matched);
    assert_eq!(refused.body["error"]["field"], "priority");
    let refused = client.post("contract.addMany", &json!([joining]));
    assert_eq!(refused.body["error"]["field"], "[0].priority");
    assert_eq!(client.done("contract.add", joining)["priority"], 4);

    let order = json!({ "assetId": "roof", "mol": ["rest"], "valid_from": NOW });
    let error = &client.post("meritorder.set", &order).body["error"];
    assert_eq!(
        [&error["code"], &error["contractId"], &error["epoch"]],
        [&json!("pool_split"), &json!("rest"), &json!(NOW)]
    );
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

#[test]
fn a_merit_order_takes_every_object_that_added_a_contract() {
    for terms in [
        json!({ "valid_until": "2030-09-30" }),
        json!({ "energy": 900.4, "price": 170_000.000_000_1 }),
        json!({ "energy": "9e2", "price": "170000" }),
        json!({ "price": null, "load_min": null, "delivery": null }),
        json!({ "price": "undefined", "load_max": 20.5 }),
    ] {
        let mol = [sale("rest", "ben", &terms), sale("sun", "ann", &terms)];
        let body = json!({ "assetId": "roof", "mol": mol, "valid_from": NOW });
        let order = trading(&terms).done("meritorder.set", body);
        assert_eq!(order[0]["contractId"], "rest");
        assert_eq!(
            [order[0].get("note"), order[1].get("note")],
            [None, None],
            "{terms}"
        );
    }
}

#[test]
fn a_contract_whose_bills_depend_on_the_sealing_has_a_note() {
    for (terms, note) in [
        (json!({ "delivery": "shared", "energy_total": 90 }), None),
        (json!({ "delivery": "firm", "energy_total": 90 }), None),
        (json!({ "delivery": "shared", "valid_from": null }), None),
    ] {
        let one = sale("sun", "ann", &terms);
        for (action, body) in [("contract.addMany", json!([one])), ("contract.add", one)] {
            let response = Client::new().done(action, body);
            match note {
                Some(part) => assert_notes(&response, part),
                None => assert_eq!(response.get("note"), None),
            }
        }
    }
}

#[test]
fn a_firm_contract_is_refused_without_a_start() {
    let client = Client::new();
    let undated = sale("sun", "ann", &json!({ "delivery": "firm", "valid_from": null }));
    let batch = json!([sale("rest", "ben", &Value::Null), undated]);
    for (action, body, field) in [
        ("contract.add", undated, "valid_from"),
        ("contract.addMany", batch, "[1].valid_from"),
    ] {
        let refused = client.post(action, &body);
        assert_eq!(
            (refused.status.as_u16(), &refused.body["error"]["field"]),
            (422, &json!(field))
        );
    }
    assert!(client.solo.ledger.read().list_ppas(None).is_empty());
}

#[test]
fn before_rules_6_a_cap_in_a_pool_has_a_note() {
    let client = Client::under(5);
    let capped = sale("sun", "ann", &json!({ "delivery": "shared", "energy_total": 90 }));
    assert_notes(&client.done("contract.add", capped), phrase!("lifetime cap"));
}

#[test]
fn a_version_notes_an_inherited_limit_that_overrides_its_energy() {
    let with = |limits: Value| reprice(&trading(&limits), NOW);
    assert_notes(&with(json!({ "load_max": 6 })), phrase!("at most 6 Wh"));
    assert_notes(&with(json!({ "load_min": 8 })), phrase!("delivers nothing"));
    assert_eq!(with(json!({ "load_min": 7, "load_max": 7 })).get("note"), None);
}

#[test]
fn a_version_notes_a_number_that_is_far_from_today_and_from_all_values() {
    const YEAR: u64 = 365 * 86_400_000 / EPOCH_MS;
    for (from, is_noted) in [
        (json!("2028"), true),
        (json!(202_702), true),
        (json!(20_280_101), true),
        (json!(NOW + 5 * YEAR), true),
        (json!("2035-01-01"), false),
        (json!(NOW + YEAR), false),
        (json!(NOW - 9 * YEAR), false),
        (json!(0), false),
    ] {
        let client = trading(&Value::Null);
        client.settle("roof", NOW - 8 * YEAR, 5);
        let body =
            json!({ "contractId": "sun", "newId": "next", "price": 22, "energy": 9, "valid_from": from });
        let response = client.done("contract.replace", body);
        assert_eq!(response.get("note").is_some(), is_noted, "{from}: {response}");
    }
}
