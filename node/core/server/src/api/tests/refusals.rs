//! The ledger's refusals: status, code and details.

use serde_json::json;

use super::Client;
use super::errors::{is_error, prepared};

/// All assets and contracts, and the journals of epochs 1 to 3.
fn books(client: &Client) -> Vec<serde_json::Value> {
    let assets = client.done("asset.find", json!({}));
    let mut books = vec![assets.clone(), client.done("contract.list", json!({}))];
    for asset in assets.as_array().expect("a list") {
        let of = |epoch| json!({ "assetId": asset["assetId"], "epoch": epoch });
        books.extend((1..=3).map(|epoch| client.done("balancing.journal", of(epoch))));
    }
    books
}

#[test]
fn ledger_refusals_explain_their_reason() {
    let client = prepared();
    client.set_rule("x", json!({ "to": "y" }));
    let before = books(&client);
    let long = "m".repeat(5000);
    for (action, body, status, code, field) in [
        (
            "asset.upsert",
            json!({ "assetId": "y", "balancerule": { "to": "x" } }),
            409,
            "rule_cycle",
            None,
        ),
        (
            "asset.upsert",
            json!({ "assetId": "eaf_generic_balancegroup", "balancerule": { "to": "x" } }),
            409,
            "root_has_no_rule",
            None,
        ),
        (
            "asset.upsert",
            json!({ "assetId": "x", "note": long }),
            409,
            "metadata_too_large",
            None,
        ),
        (
            "asset.upsert",
            json!({ "assetId": "x", "balancerule": { "to": "y", "via": "z" } }),
            422,
            "invalid_parameter",
            Some("balancerule.via"),
        ),
        (
            "contract.add",
            json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 1, "contractId": "c" }),
            409,
            "contract_exists",
            None,
        ),
        (
            "contract.add",
            json!({ "assetId": "a", "partnerId": "a", "direction": "to", "energy": 1 }),
            409,
            "same_party",
            None,
        ),
        (
            "contract.add",
            json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": -5 }),
            422,
            "out_of_range",
            Some("energy"),
        ),
        (
            "contract.add",
            json!({ "assetId": "a", "partnerId": "b", "direction": "to", "energy": 5, "valid_from": 2, "valid_until": 1 }),
            422,
            "invalid_parameter",
            Some("valid_until"),
        ),
        (
            "contract.add",
            json!({ "assetId": "a", "partnerId": "b", "direction": "up", "energy": 5 }),
            422,
            "invalid_parameter",
            Some("direction"),
        ),
        (
            "contract.activate",
            json!({ "contractId": "zz" }),
            404,
            "unknown_contract",
            None,
        ),
        (
            "contract.get",
            json!({ "contractId": "zz" }),
            404,
            "unknown_contract",
            None,
        ),
        (
            "meritorder.set",
            json!({ "assetId": "a", "mol": ["c", "c"] }),
            409,
            "repeated_contract",
            None,
        ),
        (
            "meritorder.set",
            json!({ "assetId": "b", "mol": [{ "contractId": "c", "energy": 1 }] }),
            409,
            "foreign_contract",
            None,
        ),
        (
            "meritorder.set",
            json!({ "assetId": "a", "mol": ["c", { "energy": 1 }] }),
            422,
            "invalid_parameter",
            Some("mol[1]"),
        ),
        (
            "balancing.addSettlement",
            json!({ "meterId": "m", "epoch": 1, "consumption": 1, "label": ".end" }),
            422,
            "invalid_parameter",
            Some("label"),
        ),
        (
            "balancing.seal",
            json!({ "assetId": "nobody", "epoch": 1 }),
            404,
            "unknown_asset",
            None,
        ),
        (
            "balancing.seal",
            json!({ "assetId": "a", "epoch": 1 }),
            409,
            "nothing_to_seal",
            None,
        ),
        (
            "balancing.correct",
            json!({ "assetId": "a", "epoch": 1 }),
            409,
            "not_sealed",
            None,
        ),
        (
            "balancing.sealEpoch",
            json!({ "epoch": 1, "under": "nobody" }),
            404,
            "unknown_asset",
            None,
        ),
        (
            "balancing.proof",
            json!({ "assetId": "a", "epoch": 1 }),
            409,
            "not_sealed",
            None,
        ),
        (
            "balancing.journal",
            json!({ "assetId": "nobody", "epoch": 1 }),
            404,
            "unknown_asset",
            None,
        ),
        (
            "balancing.decodeSeal",
            json!({ "seal": "no" }),
            422,
            "invalid_parameter",
            Some("seal"),
        ),
        (
            "asset.find",
            json!({ "q": "(" }),
            422,
            "invalid_parameter",
            Some("q"),
        ),
        (
            "asset.query",
            json!({ "q": { "$where": "1" } }),
            422,
            "invalid_parameter",
            Some("q"),
        ),
        (
            "audit.setRule",
            json!({ "assetId": "a", "approvals": 2, "auditors": [] }),
            409,
            "audit_rule_unsatisfiable",
            Some("approvals"),
        ),
        (
            "audit.setRule",
            json!({ "assetId": "a", "approvals": 1, "auditors": ["x"] }),
            422,
            "invalid_parameter",
            Some("auditors[0]"),
        ),
        (
            "audit.approve",
            json!({ "assetId": "a", "epoch": 1 }),
            403,
            "not_auditor",
            None,
        ),
        (
            "audit.requestApproval",
            json!({ "assetId": "a" }),
            422,
            "missing_parameter",
            Some("epoch"),
        ),
        (
            "settlement.retrieve",
            json!({ "consumption": 1, "startTime": 5, "endTime": 5 }),
            422,
            "invalid_parameter",
            Some("endTime"),
        ),
    ] {
        is_error(&client.post(action, &body), status, code, field);
    }
    assert_eq!(books(&client), before, "a refusal changed something");
}

#[test]
fn refused_seals_book_nothing() {
    let client = Client::new();
    client.set_rule("a", json!({ "to": "b" }));
    client.set_rule("b", json!({ "to": "c" }));
    client.settle("a", 1, 1);
    client.settle("b", 3, 1);
    client.done("balancing.seal", json!({ "assetId": "a", "epoch": 1 }));
    let before = books(&client);
    let root = "eaf_generic_balancegroup";
    let of = |asset, epoch| json!({ "assetId": asset, "epoch": epoch });
    let contract = json!({ "assetId": root, "partnerId": "a", "direction": "to", "energy": 1 });
    let value = json!({ "meterId": root, "epoch": 1, "consumption": 1, "label": "l" });
    for (action, body, status, code) in [
        ("contract.add", contract, 409, "root_is_no_party"),
        ("balancing.addSettlement", value, 409, "root_is_no_meter"),
        ("balancing.seal", of(root, 1), 409, "root_not_sealable"),
        ("balancing.seal", of("a", 1), 409, "already_sealed"),
        ("balancing.seal", of("c", 3), 409, "downstream_open"),
        ("balancing.correct", of("a", 1), 409, "nothing_late"),
        ("balancing.balance", of("nobody", 1), 404, "unknown_asset"),
    ] {
        let got = client.post(action, &body);
        assert_eq!(got.status, status, "{}", got.body);
        assert_eq!(got.body["error"]["code"], code);
    }
    assert_eq!(books(&client), before, "a refusal changed something");
}

#[test]
fn the_bounds_of_a_settlement_are_accepted() {
    let client = Client::new();
    let max = 1i64 << 40;
    assert_eq!(client.settle("m", 1, max)["statement"]["energy"], max);
    let min =
        json!({ "meterId": "x".repeat(128), "epoch": 0, "consumption": -max, "label": "l", "co2eq": -max });
    assert_eq!(
        client.done("balancing.addSettlement", min)["statement"]["energy"],
        max
    );
}

#[test]
fn well_typed_values_outside_a_parameters_domain_are_named() {
    let client = prepared();
    for (action, field, value, code) in [
        ("balancing.addSettlement", "label", "", "invalid_parameter"),
        ("balancing.addSettlement", "autoseal", "-1", "out_of_range"),
        ("balancing.latestBalances", "n", "0", "invalid_parameter"),
        ("balancing.proof", "version", "-1", "out_of_range"),
        ("contract.add", "delivery", "soon", "invalid_parameter"),
        ("contract.add", "status", "maybe", "invalid_parameter"),
        ("contract.add", "load_min", "-5", "out_of_range"),
        ("contract.list", "status", "gone", "invalid_parameter"),
    ] {
        let mut body = super::errors::good(action);
        body[field] = json!(value);
        is_error(&client.post(action, &body), 422, code, Some(field));
    }
}
