//! Totals: what a meter drew in an epoch, however often it is sent.

use ledger::base::canonical::Canonical;
use ledger::model::roster::{Row, roster_id};
use ledger::{AssetId, Epoch, RosterBatch};
use serde_json::{Value, json};

use super::Client;
use super::errors::is_error;

fn total(meter: &str, epoch: u64, drawn: i64) -> Value {
    json!({ "meterId": meter, "epoch": epoch, "drawn": drawn, "label": "virtual_1" })
}

fn counts(answer: &Value) -> [&Value; 5] {
    ["accepted", "booked", "corrected", "unchanged", "late"].map(|name| &answer[name])
}

#[test]
fn a_file_that_is_sent_twice_counts_once_and_a_better_value_corrects_it() {
    let client = Client::new();
    let file = json!([total("m1", 1, 500), total("m2", 1, -20), total("m1", 2, 0)]);
    assert_eq!(
        counts(&client.done("balancing.setSettlements", file.clone())),
        [3, 3, 0, 0, 0]
    );
    let lines = file.as_array().expect("a list").iter().map(Value::to_string);
    let lines = lines.collect::<Vec<_>>().join("\n");
    let kind = [("content-type", "application/x-ndjson")];
    let again = client
        .raw("POST", "/api/balancing/setSettlements", &kind, lines)
        .body;
    assert_eq!(counts(&again), [3, 0, 0, 3, 0]);

    client.done("balancing.seal", json!({ "assetId": "m1", "epoch": 1 }));
    let better = json!([total("m1", 1, 450), total("m2", 1, -20)]);
    assert_eq!(
        counts(&client.done("balancing.setSettlements", better)),
        [2, 1, 1, 1, 1]
    );
    let late = client.done("balancing.late", json!({ "assetId": "m1" }));
    assert_eq!(
        (&late[0]["back"], &late[0]["energy"], &late[0]["from"]),
        (&json!(true), &json!(50), &json!("m1"))
    );
    // Reversed energy doesn't count as outflow.
    let corrected = client.done("balancing.correct", json!({ "assetId": "m1", "epoch": 1 }));
    assert_eq!(
        [&corrected["in"], &corrected["out"], &corrected["standing"]],
        [450, 0, -450]
    );
    assert_eq!(
        corrected["peers"]["from"]["eaf_generic_balancegroup"]["energy"],
        450
    );

    let alone = client.done("balancing.setSettlement", total("m1", 1, 450));
    assert_eq!(alone["statements"], json!([]));
}

#[test]
fn a_packed_batch_of_totals_books_the_same_as_its_rows() {
    let client = Client::new();
    client.done("balancing.addRoster", json!({ "meters": ["a", "b"] }));
    let meters: Vec<AssetId> = ["a", "b"].map(|id| id.parse().expect("an id")).into();
    let row = |place, consumption| Row {
        place,
        consumption,
        co2eq: 0,
    };
    let batch = RosterBatch {
        roster: roster_id(&meters),
        epoch: Epoch::new(1).expect("an epoch"),
        label: "virtual_1".parse().expect("a label"),
        rows: [row(0, 500), row(1, 7)].into_iter().collect(),
    };
    let kind = [("content-type", "application/vnd.gridseal.batch")];
    client.done("balancing.setSettlement", total("a", 1, 500));
    let set = client
        .raw("POST", "/api/balancing/setSettlements", &kind, batch.to_bytes())
        .body;
    assert_eq!(counts(&set), [2, 1, 0, 1, 0]);
}

#[test]
fn a_batch_of_totals_is_refused_as_a_whole_and_names_the_row() {
    let client = Client::new();
    let root = total("eaf_generic_balancegroup", 1, 5);
    let large = total("m", 1, (1 << 40) + 1);
    for (bad, code, field) in [
        (root, "root_is_no_meter", "[1].meterId"),
        (large, "out_of_range", "[1].drawn"),
    ] {
        let got = client.post("balancing.setSettlements", &json!([total("m", 1, 5), bad]));
        is_error(&got, 409, code, Some(field));
    }
    let got = client.post(
        "balancing.setSettlements",
        &json!([total("m", 1, 5), { "meterId": "m", "epoch": 1, "consumption": 5, "label": "x" }]),
    );
    is_error(&got, 422, "unknown_parameter", Some("[1].consumption"));
    assert!(
        client.solo.ledger.read().epochs().next().is_none(),
        "nothing was booked"
    );
}

#[test]
fn an_epoch_that_was_sealed_under_rules_1_takes_no_totals_and_says_so() {
    let client = Client::under(1);
    client.done(
        "balancing.addSettlement",
        json!({ "meterId": "m", "epoch": 1, "consumption": 5, "label": "x", "autoseal": 0 }),
    );
    client.adopt();
    let got = client.post(
        "balancing.setSettlements",
        &json!([total("m", 2, 5), total("m", 1, 5)]),
    );
    is_error(&got, 409, "rules_too_old", Some("[1].epoch"));
    assert!(got.message().contains("balancing.addSettlement"));
}
