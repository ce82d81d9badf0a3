//! The fixture's PPA with several versions, which need rules 3.

use std::ops::Range;

use serde_json::{Value, json};

use super::generate::{member, seal};
use super::{adopted, fixtures_since, stored};
use crate::common::Cluster;

/// Begins a group of the archive, after all other epochs of the fixture.
const FIRST: u64 = 1_978_124;

/// The epochs in which the PPA has delivered.
pub(crate) const EPOCHS: Range<u64> = FIRST..FIRST + 8;

/// Creates version `number`, which delivers as many times 100 Wh, at as many times 0.10 per kWh.
fn replace(cluster: &Cluster, number: u64, valid_from: u64, drop_later: bool) {
    let body = json!({"contractId": format!("wind {}", number - 1), "newId": format!("wind {number}"),
        "price": number * 100_000, "energy": number * 100, "valid_from": valid_from, "drop_later": drop_later});
    cluster.ok(1, "contract.replace", &body);
}

fn totals(cluster: &Cluster, epoch: u64) {
    let total = |meter, drawn| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "day"});
    cluster.ok(
        1,
        "balancing.setSettlements",
        &json!([total("turbine", -900), total("mill", 800)]),
    );
}

/// Node 2 will read four versions from its snapshot and the fifth from its log, and node 1 all from its log.
pub(crate) fn go_on(cluster: &Cluster) {
    cluster.adopt_rules(3);
    let ppa = json!({"contractId": "wind 1", "assetId": "turbine", "partnerId": "mill", "direction": "to",
        "delivery": "matched", "energy": 100, "price": 100_000, "energy_total": 9_000, "valid_from": FIRST});
    cluster.ok(1, "contract.add", &ppa);
    replace(cluster, 2, FIRST + 1, false);
    replace(cluster, 3, FIRST + 6, false);
    replace(cluster, 4, FIRST + 2, true);
    for epoch in EPOCHS {
        totals(cluster, epoch);
        seal(cluster, epoch);
    }
    // This makes the first group old enough.
    totals(cluster, EPOCHS.end);
    adopted::archived(cluster, 2, FIRST);
    member(cluster, &["snapshot", "--id", "2"]);

    // An archived epoch is corrected, and the later ones still await that.
    replace(cluster, 5, FIRST + 3, false);
    seal(cluster, FIRST + 3);
}

/// What can be asked of it beside journals and proofs.
pub(crate) fn questions() -> [(&'static str, Value); 3] {
    [
        ("contract.history", json!({})),
        (
            "contract.get",
            json!({"contractId": "wind 1", "epoch": FIRST + 1}),
        ),
        (
            "balancing.metered",
            json!({"assets": ["roof", "mill"], "epochs": [100, 113, FIRST]}),
        ),
    ]
}

#[test]
fn a_new_version_reverses_the_stored_ones() {
    for archive in fixtures_since([0, 7, 0], "data.tar.gz") {
        let cluster = stored::start(&archive);
        let delivered =
            |id| cluster.ok(id, "contract.history", &json!({"assetId": "mill"}))[0]["balanced"].take();
        assert_eq!([1, 2].map(delivered), [100 + 200 + 5 * 400 + 500; 2]);
        let blocks = cluster.certified(&[1, 2], 1).len();
        replace(&cluster, 6, FIRST + 1, true);
        for epoch in EPOCHS.skip(1) {
            seal(&cluster, epoch);
        }
        assert_eq!([1, 2].map(delivered), [100 + 7 * 600; 2]);
        let chain = cluster.certified(&[1, 2], blocks + 7);
        assert_eq!(chain.last().expect("a block")["signatures"], 2);
    }
}
