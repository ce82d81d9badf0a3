//! The ledger's refusals: status, code and details.

use serde_json::json;

use super::errors::{is_error, prepared};

#[test]
fn what_the_ledger_refuses_says_why() {
    let client = prepared();
    client.set_rule("x", json!({ "to": "y" }));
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
}
