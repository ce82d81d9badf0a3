//! A bill of an asset whose active contract delivered nothing.

use serde_json::json;

use super::bill::{assert_says, path, verify};
use crate::common::{Output, Plan};

const EPOCH: u64 = 1_992_764;

#[test]
fn both_sides_are_told_of_a_contract_that_delivered_nothing() {
    let cluster = Plan::nodes(1).start();
    for (id, from, until) in [
        ("sun", EPOCH - 1, EPOCH),
        ("ended", 0, EPOCH - 1),
        ("later", EPOCH + 1, EPOCH + 2),
        ("suspended", EPOCH, EPOCH),
    ] {
        let terms = json!({"contractId": id, "assetId": "roof", "partnerId": "ann", "direction": "to", "delivery": "matched",
            "energy": 5000, "price": 200_000, "valid_from": from, "valid_until": until});
        cluster.ok(1, "contract.add", &terms);
    }
    cluster.ok(
        1,
        "contract.suspend",
        &json!({"contractId": "suspended", "valid_from": EPOCH}),
    );

    // The minus sign is forgotten, added, and forgotten again, which takes the delivery back.
    let (epoch, name) = (EPOCH.to_string(), path(&cluster, "bill"));
    for roof in [1500, -1500, 1400] {
        let values = [("roof", roof), ("ann", 600)].map(
            |(meter, drawn)| json!({"meterId": meter, "epoch": EPOCH, "drawn": drawn, "label": "meter"}),
        );
        cluster.ok(1, "balancing.setSettlements", &json!(values));
        let unsealed = cluster
            .cli(&["bill", "roof", "--from", &epoch, "--to", &epoch])
            .stderr;
        assert!(
            unsealed.contains("not final") && !unsealed.contains("delivered nothing"),
            "{unsealed}"
        );
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": EPOCH}));
        for asset in ["ann", "roof"] {
            let Output { code, stdout, stderr } = cluster.cli(&[
                "bill", asset, "--from", &epoch, "--to", &epoch, "--wait", "--out", &name, "--force",
            ]);
            assert!(
                code == 0 && !stdout.contains("delivered nothing"),
                "{stdout}{stderr}"
            );
            let says = [
                "delivered nothing",
                "period: sun, from roof to ann. The meter `roof` had no surplus",
            ]
            .map(|words| stderr.contains(words));
            assert_eq!(says, [roof > 0; 2], "{asset}, {roof}: {stderr}");
            assert_says(verify(&cluster, &["bill.proof.json", "bill.txt"]), 0, &["VALID"]);
        }
    }

    // The missing values of an empty epoch don't explain it.
    let longer = cluster.cli(&[
        "bill",
        "ann",
        "--from",
        &(EPOCH - 1).to_string(),
        "--to",
        &epoch,
        "--wait",
    ]);
    assert_says(longer, 0, &["lacks meter values", "delivered nothing"]);
}
