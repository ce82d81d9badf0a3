//! Actions of newer rules are refused before they reach the log, with a hint on how to adopt them.

use serde_json::json;

use super::Client;
use super::errors::{is_error, with_contract};

#[test]
fn features_of_newer_rules_are_refused_with_the_adoption_command() {
    let client = with_contract(Client::under(1));
    let applied = client.solo.ledger.read().applied();
    let total = json!({ "meterId": "m", "epoch": 1, "drawn": 5, "label": "x" });
    let shared = |share: f64| json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 9, "delivery": "shared", "share": share });
    for (action, body) in [
        ("asset.upsert", json!({ "assetId": "a", "valid_from": 5 })),
        (
            "contract.suspend",
            json!({ "contractId": "c", "valid_from": "2026-12-01" }),
        ),
        (
            "meritorder.set",
            json!({ "assetId": "a", "mol": ["c"], "valid_from": 5 }),
        ),
        ("contract.add", shared(0.5)),
        ("balancing.setSettlement", total.clone()),
        ("balancing.setSettlements", json!([total])),
    ] {
        let got = client.post(action, &body);
        is_error(&got, 409, "rules_too_old", None);
        let error = &got.body["error"];
        assert_eq!(error["command"], "gridseal rules adopt 2");
        assert!(
            error["message"]
                .as_str()
                .is_some_and(|text| text.contains("gridseal rules adopt 2"))
        );
    }
    let marked = json!([{ "meterId": "m", "epoch": 1, "drawn": 5, "label": "x", "flow": "drawn" }]);
    let got = client.post("balancing.setSettlements", &marked);
    is_error(&got, 409, "rules_too_old", None);
    assert_eq!(got.body["error"]["needed"], 5);
    assert_eq!(
        client.solo.ledger.read().applied(),
        applied,
        "a node of an older build would halt at it"
    );
}
