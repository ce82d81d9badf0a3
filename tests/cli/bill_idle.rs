//! A bill of an asset whose active contract delivered nothing.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::bill::assert_says;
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
    let epoch = EPOCH.to_string();
    for roof in [1500, -1500, 1400] {
        let values = [("roof", roof), ("ann", 600)].map(
            |(meter, drawn)| json!({"meterId": meter, "epoch": EPOCH, "drawn": drawn, "label": "meter"}),
        );
        cluster.ok(1, "balancing.setSettlements", &json!(values));
        let unsealed = cluster
            .cli(&["bill", "roof", "--from", &epoch, "--to", &epoch])
            .stderr;
        assert!(
            unsealed.says(phrase!("not final")) && !unsealed.contains("wrong-direction"),
            "{unsealed}"
        );
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": EPOCH}));
        for asset in ["ann", "roof"] {
            let Output { code, stdout, stderr } =
                cluster.cli(&["bill", asset, "--at", &epoch, "--wait", "--json"]);
            let bill: Value = stdout.parse().expect(&stderr);
            let causes = bill["causes"].as_array().into_iter().flatten();
            let found =
                Vec::from_iter(causes.map(|cause| json!([cause["name"], cause["contract"], cause["meter"]])));

            let expected = Vec::from_iter((roof > 0).then(|| json!(["wrong-direction", "sun", "roof"])));
            assert_eq!(
                (code, found),
                (i32::from(roof > 0), expected),
                "{asset}, {roof}: {stderr}"
            );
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
    assert_says(longer, 1, &["--accept missing-values --accept wrong-direction"]);
}

#[test]
fn a_new_plant_that_draws_only_its_standby_power_has_a_dark_period() {
    let cluster = Plan::nodes(1).start();
    let terms = json!({"assetId": "roof", "partnerId": "ann", "direction": "to", "delivery": "matched", "energy": 5000,
        "price": 200_000, "valid_from": EPOCH});
    cluster.ok(1, "contract.add", &terms);
    let values = [("roof", 4), ("ann", 600)]
        .map(|(meter, drawn)| json!({"meterId": meter, "epoch": EPOCH, "drawn": drawn, "label": "meter"}));
    cluster.ok(1, "balancing.setSettlements", &json!(values));
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": EPOCH}));

    let bill = cluster.cli(&["bill", "ann", "--at", &EPOCH.to_string(), "--wait"]);
    assert_says(bill, 0, &[phrase!("delivered nothing"), phrase!("due: 0.00")]);
}
