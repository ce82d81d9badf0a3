//! A bill whose amount rests on a contract partner's estimates.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::bill::{assert_says, path, verify, wait_archived};
use crate::common::{Output, Plan};

const FIRST: u64 = 1_992_764;

#[test]
fn a_buyer_is_told_of_the_estimates_that_decide_its_amount() {
    for options in ["", "[archive]\nafter_epochs = 0\n"] {
        let cluster = Plan::nodes(1).options(options).start();
        // The seller's meter is in a group below it.
        for (asset, upstream) in [("roof", "barn"), ("barn", "farm")] {
            let rule = json!({"assetId": asset, "balancerule": {"from": upstream, "to": upstream}});
            cluster.ok(1, "asset.upsert", &rule);
        }
        let contracts = [
            ("farm", "bakery", "matched"),
            ("farm", "mill", "firm"),
            ("wind", "cafe", "matched"),
        ];
        for (seller, buyer, delivery) in contracts {
            let terms = json!({"assetId": seller, "partnerId": buyer, "direction": "to", "delivery": delivery, "energy": 200,
                "price": 180_000, "valid_from": FIRST});
            cluster.ok(1, "contract.add", &terms);
        }
        let purchase = json!({"assetId": "forge", "partnerId": "farm", "direction": "from",
            "delivery": "as_available", "energy": 200, "price": 180_000});
        cluster.ok(1, "contract.add", &purchase);
        let mut values = Vec::new();
        for epoch in FIRST..FIRST + 4 {
            let value = |meter, drawn, label| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": label});
            let meters = [
                ("roof", -900),
                ("wind", -900),
                ("bakery", 500),
                ("mill", 500),
                ("cafe", 500),
                ("forge", 500),
            ];
            values.extend(meters.map(|(meter, drawn)| value(meter, drawn, "grid")));
            values.extend((epoch % 2 == 1).then(|| value("roof", 0, "estimated#1 grid")));
        }
        cluster.ok(1, "balancing.setSettlements", &Value::from(values));
        cluster.ok(
            1,
            "balancing.sealEpochs",
            &json!({"epochs": Vec::from_iter(FIRST..FIRST + 4)}),
        );
        cluster.certified(&[1], 1);
        if !options.is_empty() {
            wait_archived(&cluster, 1, "statements");
        }

        let (from, to) = (FIRST.to_string(), (FIRST + 3).to_string());
        for (buyer, is_told) in [("bakery", true), ("mill", false), ("cafe", false)] {
            let Output { code, stdout, stderr } = cluster.cli(&["bill", buyer, "--from", &from, "--to", &to]);
            assert!(code == 0 && stdout.contains("bought"), "{stdout}{stderr}");
            assert_eq!(
                stdout.says(phrase!(
                    r#"ESTIMATED: values of "farm" were estimated in 2 metering intervals"#
                )),
                is_told,
                "{buyer}: {stdout}"
            );
        }
        let response = cluster.ok(
            1,
            "balancing.bill",
            &json!({"assetId": "bakery", "from": FIRST, "to": FIRST + 3}),
        );
        assert_eq!(
            response["estimatedPartners"],
            json!([{"assetId": "farm", "epochs": 2, "first": FIRST + 1, "last": FIRST + 3}])
        );
        let request = json!({"assetId": "forge", "from": FIRST, "to": FIRST + 3});
        assert_eq!(
            cluster.ok(1, "balancing.bill", &request)["estimatedPartners"],
            response["estimatedPartners"],
            "the owner of a purchase depends on its seller too"
        );
        std::fs::write(path(&cluster, "response.json"), response.to_string()).expect("a file");
        assert_says(verify(&cluster, &["response.json"]), 0, &["VALID"]);
    }
}
