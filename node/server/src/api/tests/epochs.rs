//! Epoch overviews: progress and energy flows.

use serde_json::{Value, json};

use super::Client;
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
fn what_flowed_back_is_subtracted_and_groups_open() {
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
fn an_assets_course_has_what_it_got_and_gave_once() {
    let (client, _) = taught();
    let course = |asset: &str| client.done("balancing.course", json!({ "assetId": asset }));
    let course = ["production1", "seller1", "buyer1"].map(|asset| {
        let course = course(asset);
        ["epoch", "got", "gave"].map(|name| course[0][name].as_i64().expect("a number"))
    });
    // The contract of 200 Wh books as much the other way between the seller and the group above it.
    // What came to the seller from his own plant didn't come from others.
    assert_eq!(course, [[1337, 0, 500], [1337, 0, 500], [1337, 200, 0]]);
}

#[test]
fn what_was_taken_back_flowed_back() {
    let client = Client::newest();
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
fn those_who_moved_least_are_one_and_nothing_is_lost() {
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
