//! Epoch overviews: progress and energy flows.

use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::Client;
use super::errors::is_error;
use super::tutorial::taught;

/// `from → to energy` of each flow within a group.
fn flows(client: &Client, group: Option<&str>, limit: usize) -> Vec<String> {
    let asked = json!({ "epoch": 1337, "assetId": group, "limit": limit });
    let epoch = client.done("balancing.epoch", asked);
    let name = |place: &Value| {
        let place = usize::try_from(place.as_u64().expect("a place")).expect("small");
        match &epoch["parties"][place] {
            party if party["assetId"].is_string() => party["assetId"].as_str().expect("a name").to_owned(),
            party => party.to_string(),
        }
    };
    let flows = epoch["flows"].as_array().expect("a list").iter();
    flows
        .map(|flow| {
            format!(
                "{} → {} {}",
                name(&flow["from"]),
                name(&flow["to"]),
                flow["energy"]
            )
        })
        .collect()
}

#[test]
fn an_epoch_overview_nets_reverse_flows_and_expands_groups() {
    let (client, _) = taught();
    assert_eq!(flows(&client, None, 9), ["bigbalancer → buyer1 200"]);
    let settle = json!({ "meterId": "production1", "epoch": 8, "consumption": 5, "label": "x" });
    client.done("balancing.addSettlement", settle);
    let asked = client.done("balancing.epoch", json!({ "epoch": 8 }));
    assert_eq!(asked["assetId"], "seller1", "what is around it has one part");
    let outside = r#"{"outside":true}"#;
    assert_eq!(
        flows(&client, Some("bigbalancer"), 9),
        [
            "seller1 → bigbalancer 300".to_owned(),
            format!("seller1 → {outside} 200")
        ]
    );
    assert_eq!(
        flows(&client, Some("seller1"), 9),
        [
            format!("seller1 → {outside} 500"),
            "production1 → seller1 500".to_owned()
        ]
    );
}

#[test]
fn the_history_of_an_asset_counts_each_inflow_and_outflow_once() {
    let (client, _) = taught();
    let course = |asset: &str| client.done("balancing.course", json!({ "assetId": asset }));
    let course = ["production1", "seller1", "buyer1"].map(|asset| {
        let course = course(asset);
        ["epoch", "got", "gave"].map(|name| course[0][name].as_i64().expect("a number"))
    });
    // The contract's counter statement books 200 Wh back from the group to the seller.
    // Energy from the seller's own plant doesn't count as received from others.
    assert_eq!(course, [[1337, 0, 500], [1337, 0, 500], [1337, 200, 0]]);
}

#[test]
fn a_reversal_counts_as_a_flow_in_the_opposite_direction() {
    let client = Client::new();
    for drawn in [800, 300] {
        let settle = json!({ "meterId": "m", "epoch": 1337, "drawn": drawn, "label": "x" });
        client.done("balancing.setSettlement", settle);
    }
    assert_eq!(
        flows(&client, None, 9),
        [format!("{} → m 300", ledger::ROOT.as_str())]
    );
    let course = client.done("balancing.course", json!({ "assetId": "m" }));
    assert_eq!((&course[0]["got"], &course[0]["gave"]), (&json!(300), &json!(0)));
}

#[test]
fn the_smallest_parties_are_merged_without_losing_energy() {
    let client = Client::new();
    for (meter, consumption) in [("a", 50), ("b", 30), ("c", 5), ("d", -1), ("e", 0)] {
        client.settle(meter, 1337, consumption);
    }
    let (root, others) = (ledger::ROOT.as_str(), r#"{"others":2}"#);
    assert_eq!(
        flows(&client, None, 3),
        [
            format!("{root} → a 50"),
            format!("{root} → b 30"),
            format!("{root} → {others} 5"),
            format!("{others} → {root} 1"),
        ]
    );
}

#[test]
fn an_epoch_is_open_then_sealed_then_late_then_corrected() {
    let client = Client::new();
    let settle = json!({ "meterId": "m", "epoch": 7, "consumption": 5, "label": "x" });
    let states = || {
        let epochs = client.done("balancing.epochs", json!({}));
        let epoch = &epochs[0];
        ["epoch", "seals", "corrections", "open", "certified"].map(|name| epoch[name].to_string())
    };
    let held = || client.done("balancing.epoch", json!({ "epoch": 7 }))["held"].clone();
    let none = client.done("balancing.epoch", json!({ "epoch": 7 }));
    assert_eq!(
        (&none["archived"], &none["statements"]),
        (&json!(false), &json!(0))
    );
    client.done("balancing.addSettlement", settle.clone());
    assert_eq!(states(), ["7", "0", "0", "1", "false"]);
    assert_eq!(held(), json!([{ "assetId": "m", "late": false, "error": null }]));
    client.done("audit.setRule", json!({ "assetId": "m", "approvals": 1 }));
    assert_eq!(held()[0]["error"]["code"], "approval_missing");
    client.done("audit.setRule", json!({ "assetId": "m", "approvals": 0 }));
    client.done("balancing.sealEpoch", json!({ "epoch": 7 }));
    assert_eq!(states(), ["7", "1", "0", "0", "true"]);
    client.done("balancing.addSettlement", settle);
    assert_eq!(held()[0]["late"], true);
    client.done("balancing.sealEpoch", json!({ "epoch": 7 }));
    assert_eq!(states(), ["7", "2", "1", "0", "true"]);
    assert_eq!(client.done("balancing.epochs", json!({ "before": 7 })), json!([]));
}

#[test]
fn a_brief_response_gives_each_seal_its_own_digest() {
    let client = Client::new();
    for (meter, energy) in [("a", 5), ("b", 7), ("c", 9)] {
        client.settle(meter, 1, energy);
    }
    let sealed = client.done("balancing.sealEpoch", json!({ "epoch": 1, "brief": true }));
    let expected = ["a", "b", "c"].map(|meter| {
        let balance = client.done("balancing.balance", json!({ "assetId": meter, "epoch": 1 }));
        assert!(balance["digest"].is_string(), "{balance}");
        json!({ "assetId": meter, "digest": balance["digest"], "epoch": 1, "version": 0 })
    });
    assert_eq!(sealed["seals"], json!(expected));
}

/// The epoch, the number of seals and the number of held assets of each result of `sealEpochs`.
fn seal_epochs(client: &Client, epochs: &[u64], key: &str) -> Value {
    let headers = [("content-type", "application/json"), ("idempotency-key", key)];
    let body = json!({ "epochs": epochs }).to_string();
    let got = client.raw("POST", "/api/balancing/sealEpochs", &headers, body);
    let results = got.body.as_array().unwrap_or_else(|| panic!("{}", got.body));
    let brief = |result: &Value| {
        json!([
            result["epoch"],
            result["seals"],
            result["held"].as_array().map(Vec::len)
        ])
    };
    results.iter().map(brief).collect()
}

#[test]
fn many_epochs_are_sealed_once_however_a_retry_groups_them() {
    let client = Client::new();
    for (meter, epoch) in [("a", 1), ("b", 1), ("a", 3)] {
        client.settle(meter, epoch, 5);
    }
    let first = seal_epochs(&client, &[1, 2, 3], "one");
    assert_eq!(first, json!([[1, 2, 0], [2, 0, 0], [3, 1, 0]]));
    client.settle("b", 3, 5);
    assert_eq!(seal_epochs(&client, &[3], "one"), json!([[3, 1, 0]]));
    let is_sealed = client.done("balancing.isSealed", json!({ "assetId": "b", "epoch": 3 }));
    assert_eq!(is_sealed, false);
    assert_eq!(
        seal_epochs(&client, &[1, 3], "two"),
        json!([[1, 0, 0], [3, 1, 0]])
    );

    let many: Vec<u64> = (0..100).collect();
    assert_eq!(
        seal_epochs(&client, &many, "many").as_array().map(Vec::len),
        Some(64)
    );
    for epochs in [json!([]), json!([2, 1]), json!([1, 1])] {
        let got = client.post("balancing.sealEpochs", &json!({ "epochs": epochs }));
        is_error(&got, 422, "invalid_parameter", Some("epochs"));
        assert!(
            got.message().says(phrase!("later than the one before")),
            "{}",
            got.body
        );
    }
}

/// A node whose archive is compact, so that small epochs share their actions. Meter `a` has a value in each
/// of these epochs.
fn compact_client(epochs: impl IntoIterator<Item = u64>) -> Client {
    let client = Client::new();
    client.solo.apply(ledger::Body::CompactArchive {});
    for epoch in epochs {
        client.settle("a", epoch, 5);
    }
    client
}

fn last_index(client: &Client) -> u64 {
    client.solo.state.lock().index
}

#[test]
fn consecutive_epochs_of_one_day_share_an_action() {
    // Each action of this backend takes an entry, and a second one if it made a block.
    for (epochs, actions) in [
        (&[1, 2, 3][..], 1),
        (&[1, 2, 4, 5], 2),
        (&[94, 95, 96, 97], 2),
        // Epoch 10 is corrected, but its day isn't archived yet.
        (&[8, 9, 10, 11, 12], 1),
    ] {
        let client = compact_client([10]);
        seal_epochs(&client, &[10], "earlier");
        for epoch in epochs {
            client.settle("a", *epoch, 5);
        }

        let before = last_index(&client);
        let expected = Value::from_iter(epochs.iter().map(|epoch| json!([epoch, 1, 0])));
        assert_eq!(seal_epochs(&client, epochs, "key"), expected);
        assert_eq!(last_index(&client) - before, 2 * actions, "{epochs:?}");
    }
}

#[test]
fn only_a_cap_from_before_rules_6_needs_an_action_for_each_epoch() {
    for (rules, actions) in [(5, 3), (NEWEST, 1)] {
        let client = Client::under(rules);
        client.solo.apply(ledger::Body::CompactArchive {});
        let terms = json!({ "contractId": "capped", "assetId": "a", "partnerId": "b", "direction": "to",
            "delivery": "firm", "energy": 2, "energy_total": 5, "valid_from": 1, "valid_until": 3 });
        client.done("contract.add", terms);

        let before = last_index(&client);
        seal_epochs(&client, &[1, 2, 3], "key");
        assert_eq!(last_index(&client) - before, 2 * actions, "rules {rules}");

        let capped = "capped".parse().expect("an id");
        let ledger = client.solo.ledger.read();
        let delivered = ledger
            .epochs()
            .map(|epoch| ledger.contract_booked(&capped, epoch));
        assert_eq!(Vec::from_iter(delivered), [2, 2, 1]);
    }
}

#[test]
fn no_retry_seals_an_epoch_of_a_shared_action_again() {
    let subsets =
        || (1..16_u64).map(|bits| Vec::from_iter((1..=4).filter(|epoch| bits >> (epoch - 1) & 1 == 1)));
    for first in subsets() {
        for retry in subsets() {
            let client = compact_client(1..=4);
            seal_epochs(&client, &first, "key");
            for epoch in &first {
                client.settle("late", *epoch, 5);
            }

            let expected = Value::from_iter(retry.iter().map(|epoch| json!([epoch, 1, 0])));
            assert_eq!(
                seal_epochs(&client, &retry, "key"),
                expected,
                "{first:?}, then {retry:?}"
            );
            let late = ledger::AssetId::try_from("late").expect("an id");
            let ledger = client.solo.ledger.read();
            assert!(ledger.epochs().all(|epoch| ledger.seals(&late, epoch).is_empty()));
        }
    }
}

#[test]
fn after_two_attempts_at_once_each_epoch_has_the_result_of_the_one_that_sealed_it() {
    for (one, other) in [
        (&[1, 2][..], &[1, 2, 3, 4][..]),
        (&[1, 2, 3, 4], &[3, 4]),
        (&[3], &[1, 2, 3, 4]),
    ] {
        let client = compact_client(1..=4);
        seal_at_once(&client, one, other);
        let expected = json!([[1, 1, 0], [2, 1, 0], [3, 1, 0], [4, 1, 0]]);
        assert_eq!(
            seal_epochs(&client, &[1, 2, 3, 4], "key"),
            expected,
            "{one:?} and {other:?}"
        );
    }
}

/// Both attempts are planned before either is applied, and both must succeed.
fn seal_at_once(client: &Client, one: &[u64], other: &[u64]) {
    let attempt = |epochs: &[u64]| {
        let request = axum::http::Request::post("/api/balancing/sealEpochs")
            .header("content-type", "application/json")
            .header("idempotency-key", "key")
            .body(axum::body::Body::from(json!({ "epochs": epochs }).to_string()));
        tower::ServiceExt::oneshot(client.router.clone(), request.expect("a request"))
    };

    let both = futures::future::join(attempt(one), attempt(other));
    let (one, other) = super::paused_runtime().block_on(both);
    assert!(
        [one, other]
            .iter()
            .flatten()
            .all(|response| response.status() == 200)
    );
}

#[test]
fn no_epoch_is_sealed_after_one_that_awaits_an_approval() {
    let client = Client::new();
    for (meter, epoch) in [("a", 1), ("audited", 2), ("a", 3)] {
        client.settle(meter, epoch, 5);
    }
    client.done("audit.setRule", json!({ "assetId": "audited", "approvals": 1 }));
    assert_eq!(
        seal_epochs(&client, &[1, 2, 3], "key"),
        json!([[1, 1, 0], [2, 0, 1]])
    );
    let is_sealed = client.done("balancing.isSealed", json!({ "assetId": "a", "epoch": 3 }));
    assert_eq!(is_sealed, false);
}

#[test]
fn an_epoch_is_up_to_date_until_its_values_or_any_terms_change() {
    let client = Client::new();
    let up_to_date = || client.done("balancing.epochs", json!({}))[0]["upToDate"] == true;
    let seal = || client.done("balancing.sealEpoch", json!({ "epoch": 7 }));
    let contract = |id: &str, cap: Option<u64>| json!({ "contractId": id, "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1, "energy_total": cap, "valid_from": 0 });
    client.settle("a", 7, -5);
    for (action, body) in [
        (
            "balancing.addSettlement",
            json!({ "meterId": "b", "epoch": 7, "consumption": 1, "label": "x" }),
        ),
        (
            "asset.upsert",
            json!({ "assetId": "a", "balancerule": { "to": "group" }, "valid_from": 0 }),
        ),
        ("contract.add", contract("c", None)),
        ("contract.add", contract("d", None)),
        (
            "meritorder.set",
            json!({ "assetId": "a", "mol": ["d", "c"], "valid_from": 0 }),
        ),
        ("contract.suspend", json!({ "contractId": "c", "valid_from": 0 })),
    ] {
        seal();
        assert!(up_to_date(), "before {action}");
        client.done(action, body);
        assert!(!up_to_date(), "after {action}");
    }

    client.done("contract.add", contract("capped", Some(1)));
    seal();
    assert!(up_to_date(), "its cap is that of its seal");
    let due_for_caps = |params| client.done("balancing.dueForCaps", params);
    assert_eq!(due_for_caps(json!({})), json!([]));

    // An earlier epoch is about to take the whole cap. With the asset's rule, feed-in is positive.
    client.settle("a", 6, 5);
    assert_eq!(due_for_caps(json!({})), json!([]));
    assert_eq!(due_for_caps(json!({ "first": 7, "last": 7 })), json!([6]));
    client.done("balancing.sealEpoch", json!({ "epoch": 6 }));
    assert!(!up_to_date(), "its cap has changed");
    assert_eq!(due_for_caps(json!({ "assetId": "b" })), json!([7]));
    assert_eq!(due_for_caps(json!({ "after": 7 })), json!([]));
    seal();
    assert!(up_to_date());
}

#[test]
fn no_epoch_is_up_to_date_beside_a_cap_from_before_rules_6() {
    let client = Client::under(5);
    let terms = json!({ "contractId": "capped", "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1,
        "energy_total": 10, "valid_from": 0 });
    client.done("contract.add", terms);
    client.adopt();

    client.settle("a", 7, -5);
    client.done("balancing.sealEpoch", json!({ "epoch": 7 }));
    assert_eq!(
        client.done("balancing.epochs", json!({}))[0].get("upToDate"),
        None
    );
}

#[test]
fn an_empty_epoch_needs_a_seal_exactly_if_a_firm_contract_delivers_in_it() {
    let client = Client::new();
    let due = || -> Vec<u64> {
        let listed = client.done(
            "balancing.epochs",
            json!({ "before": 10, "limit": 8, "empty": true }),
        );
        let listed = listed.as_array().expect("a list");
        assert!(
            listed
                .iter()
                .map(|listed| &listed["epoch"])
                .eq(&Vec::from_iter((2..10).rev()))
        );
        let due = listed.iter().filter(|listed| listed["upToDate"] != true);
        due.map(|listed| listed["epoch"].as_u64().expect("an epoch"))
            .collect()
    };
    for (id, delivery, first, last) in [("m", "matched", 0, 9), ("f", "firm", 4, 5)] {
        let terms = json!({ "contractId": id, "assetId": "a", "partnerId": "b", "direction": "to", "delivery": delivery,
            "energy": 1, "valid_from": first, "valid_until": last });
        client.done("contract.add", terms);
    }
    client.settle("a", 7, -5);
    assert_eq!(due(), [7, 5, 4]);

    for epoch in (2..10).rev() {
        let is_due = due().contains(&epoch);
        let sealed = client.done("balancing.sealEpoch", json!({ "epoch": epoch }));
        assert_eq!(sealed["seals"] != json!([]), is_due, "epoch {epoch}");
    }
    assert_eq!(due(), [0u64; 0]);

    // A correction of epoch 8 may return energy to the cap, which epoch 9 would then get.
    let terms = json!({ "contractId": "capped", "assetId": "a", "partnerId": "b", "direction": "to", "delivery": "firm",
        "energy": 1, "energy_total": 1, "valid_from": 8, "valid_until": 9 });
    client.done("contract.add", terms);
    client.done("balancing.sealEpoch", json!({ "epoch": 8 }));
    assert!(due().contains(&9));
}

#[test]
fn metered_statements_are_signed_and_in_booking_order() {
    let client = Client::new();
    for (meter, drawn, co2eq) in [("b", 10, 4), ("a", -7, 0), ("other", 1, 0), ("b", 5, 2)] {
        let total = json!({ "meterId": meter, "epoch": 7, "drawn": drawn, "co2eq": co2eq, "label": "x" });
        client.done("balancing.setSettlement", total);
    }
    let expected = [("b", 10, 4), ("a", -7, 0), ("b", -5, -2)]
        .map(|(meter, drawn, co2eq)| json!({ "meter": meter, "drawn": drawn, "co2eq": co2eq, "label": "x" }));
    assert_eq!(
        client.done(
            "balancing.metered",
            json!({ "assets": ["a", "b", "a", "unknown"], "epochs": [6, 7] })
        ),
        json!([{ "epoch": 6, "statements": [] }, { "epoch": 7, "statements": expected }])
    );
    let many = client.post(
        "balancing.metered",
        &json!({ "assets": vec!["a"; 1001], "epochs": [7] }),
    );
    assert_eq!(many.body["error"]["field"], "assets");
}

#[test]
fn metered_statements_end_before_the_epoch_that_does_not_fit() {
    let client = Client::new();
    client.settle("a", 6, 1);
    for _ in 0..200 {
        let value = json!({ "meterId": "a", "epoch": 7, "consumption": 1, "label": "x" });
        client.done("balancing.addSettlements", json!(vec![value; 100]));
    }
    let covered = |epochs: &[u64]| {
        let found = client.done("balancing.metered", json!({ "assets": ["a"], "epochs": epochs }));
        found.as_array().expect("a list").len()
    };
    assert_eq!([covered(&[6, 7, 8]), covered(&[7, 8])], [1, 2]);
    client.settle("a", 7, 1);
    assert_eq!(covered(&[7, 8]), 0);
}
