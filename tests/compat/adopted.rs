//! The fixture's writes after it has switched from rules 1 to rules 2.

use serde_json::{Value, json};

use super::generate::{member, seal, settle};
use crate::common::cluster::SOON;
use crate::common::{Cluster, eventually};

/// The first epoch after the adoption of which nothing is known yet.
const FIRST: u64 = 113;

/// The epoch in which counters are read first: readings are of this century.
const READ: u64 = 1_087_008;

/// Shared contracts of both kinds, and terms that change from an epoch on.
fn terms(cluster: &Cluster) {
    for partner in ["flat", "farm", "packed 1"] {
        let third = json!({"contractId": format!("a third to {partner}"), "assetId": "roof", "partnerId": partner,
            "direction": "to", "energy": 400, "delivery": "shared", "share": 0.333333, "price": 90_000});
        cluster.ok(1, "contract.add", &third);
    }
    for partner in ["flat", "packed 2"] {
        let by_need = json!({"contractId": format!("by need to {partner}"), "assetId": "farm", "partnerId": partner,
            "direction": "to", "energy": 70, "delivery": "shared", "priority": 2, "valid_from": "1970-01-02T04:30Z"});
        cluster.ok(1, "contract.add", &by_need);
    }
    let moves = json!({"assetId": "flat", "balancerule": {"from": "street", "to": "street"}, "valid_from": FIRST + 3});
    cluster.ok(1, "asset.upsert", &moves);
    for (action, contract, valid_from) in [
        ("contract.suspend", "second-matched-active", FIRST + 2),
        ("contract.activate", "second-matched-active", FIRST + 4),
        ("contract.cancel", "second-firm-active", FIRST + 5),
    ] {
        let change = json!({"contractId": contract, "valid_from": valid_from});
        cluster.ok(1, action, &change);
    }
    let order = json!({"assetId": "house", "mol": ["second-as_available-active"], "valid_from": FIRST + 3});
    cluster.ok(1, "meritorder.set", &order);
}

/// What the meters drew in an epoch; a later `turn` knows it better.
fn totals(cluster: &Cluster, epoch: u64, turn: i64) {
    let day = i64::try_from(epoch).expect("a small epoch") - 100;
    let drawn = [
        ("roof", -600 - day - 30 * turn),
        ("flat", 250 + 10 * turn),
        ("farm", if turn == 0 { -80 } else { 40 }),
        ("packed 1", 90),
        ("packed 2", 35 * (turn + 1)),
    ];
    let total = |(meter, drawn): &(&str, i64)| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "virtual_1", "co2eq": drawn / 3});
    cluster.ok(1, "balancing.setSettlements", &drawn.iter().map(total).collect());
}

fn read(cluster: &Cluster, meter: &str, reading: u64, epoch: u64) {
    // A while after the epoch has begun.
    let time = epoch * 900_000 + 123_456;
    let reading = json!({"meterId": meter, "reading": reading, "time": time});
    cluster.ok(1, "metering.updateReading", &reading);
}

/// Waits until a node has an epoch in its archive.
pub(crate) fn archived(cluster: &Cluster, id: u64, epoch: u64) {
    let archive = cluster.path(&format!("data/node-{id}/disk/archive"));
    let named = format!("{epoch:0>13}-");
    eventually(&format!("node {id} has archived epoch {epoch}"), SOON, || {
        let mut files = std::fs::read_dir(&archive).ok()?.filter_map(Result::ok);
        files.find(|file| file.file_name().to_string_lossy().starts_with(&named))
    });
}

/// Adopts the rules and does all that they bring: one node will read it from a snapshot, the other from the
/// log.
pub(crate) fn go_on(cluster: &Cluster) {
    cluster.adopt_rules(2);
    terms(cluster);
    read(cluster, "cellar", 70_000, READ);
    read(cluster, "cellar", 75_001, READ + 3);
    for epoch in FIRST..FIRST + 6 {
        totals(cluster, epoch, 0);
        settle(cluster, epoch, "farm", 12, 1);
        seal(cluster, epoch);
    }
    totals(cluster, FIRST + 5, 1);
    seal(cluster, FIRST + 5);
    // This makes the whole group of the first epoch old enough.
    settle(cluster, FIRST + 7, "farm", 12, 1);
    archived(cluster, 2, FIRST);
    member(cluster, &["snapshot", "--id", "2"]);

    // What is in the archive is corrected, and stays late in the next epoch.
    for epoch in [FIRST, FIRST + 1] {
        totals(cluster, epoch, 1);
    }
    seal(cluster, FIRST);
    read(cluster, "cellar", 76_002, READ + 4);
    read(cluster, "attic", 1_000, READ + 4);
    // One epoch is sealed in part, one is open.
    for epoch in [FIRST + 6, FIRST + 7] {
        totals(cluster, epoch, 0);
    }
    let part = json!({"epoch": FIRST + 6, "under": "house"});
    cluster.ok(1, "balancing.sealEpoch", &part);
}

/// What can be asked of it beside journals and proofs.
pub(crate) fn questions() -> Vec<(&'static str, Value)> {
    let mut questions = vec![
        ("metering.assets", json!({})),
        ("metering.lastReading", json!({"meterId": "cellar"})),
        (
            "balancing.journal",
            json!({"assetId": "cellar", "epoch": READ + 3}),
        ),
    ];
    for epoch in [FIRST - 2, FIRST + 2, FIRST + 4] {
        questions.extend([
            ("contract.list", json!({"epoch": epoch})),
            ("meritorder.get", json!({"assetId": "house", "epoch": epoch})),
            ("asset.get", json!({"assetId": "flat", "epoch": epoch})),
            (
                "balancing.getUpstream",
                json!({"assetId": "flat", "energy": 1, "epoch": epoch}),
            ),
        ]);
    }
    questions
}
