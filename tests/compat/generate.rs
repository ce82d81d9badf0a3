//! Generates a fixture: exercises every feature on a cluster, then stores its data and its API responses.
//!
//! Two founders; a third node joins, votes, signs and leaves; one key is replaced. Every kind of log entry is
//! written before the last snapshot and again after it, so that a later build reads it from snapshots, from
//! archived epochs and from the log. Finally the cluster adopts newer rules ([`adopted`]), books an import
//! and a study ([`imported`]), and changes a PPA ([`versions`]).

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::stored::{OPTIONS, responses};
use super::{adopted, imported, versions};
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};

/// Ids that are odd, and legal.
const ODD: &[&str] = &[
    " outer spaces ",
    "Zähler 7/ü?&#=%2F+",
    "e\u{301}te\u{301}",
    "été",
    "..",
    "⚡☀️",
    "0042",
    "859182400000000013",
    "\"quoted\\\"",
];

pub(crate) fn settle(cluster: &Cluster, epoch: u64, meter: &str, consumption: i64, co2eq: i64) {
    let body = json!({"meterId": meter, "epoch": epoch, "consumption": consumption, "label": "virtual_1", "co2eq": co2eq});
    cluster.ok(1, "balancing.addSettlement", &body);
}

pub(crate) fn seal(cluster: &Cluster, epoch: u64) {
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
}

/// Assets, rules, contracts of each delivery in each status, an audit rule, a roster. `turn` makes names
/// differ.
fn terms(cluster: &Cluster, turn: &str) {
    for (asset, from, to) in [
        ("roof", "house", "house"),
        ("house", "street", "street"),
        ("flat", "house", "house"),
        ("farm", "street", "grid"),
        ("street", "grid", "grid"),
        ("audited", "grid", "grid"),
    ] {
        let rule = json!({"from": from, "to": to});
        let body = json!({"assetId": asset, "type": "balance", "balancerule": rule, "note": {"turn": turn, "list": [1, null, "ü"]}});
        cluster.ok(1, "asset.upsert", &body);
    }
    for (priority, delivery) in ["matched", "firm", "as_available"].iter().enumerate() {
        for status in ["proposed", "active", "suspended", "cancelled"] {
            let id = format!("{turn}-{delivery}-{status}");
            let begin = if status == "proposed" {
                "proposed"
            } else {
                "active"
            };
            let body = json!({"contractId": id, "assetId": "house", "partnerId": "farm", "direction": "to", "energy": 40,
                "status": begin, "delivery": delivery, "priority": priority, "price": 123_456, "valid_from": 0});
            cluster.ok(1, "contract.add", &body);
            let action = match status {
                "suspended" => "contract.suspend",
                "cancelled" => "contract.cancel",
                _ => continue,
            };
            cluster.ok(1, action, &json!({"contractId": id}));
        }
    }
    let limited = json!({"contractId": format!("{turn}-limited"), "assetId": "flat", "partnerId": " outer spaces ", "direction": "from",
        "energy": 90, "load_min": 5, "load_max": 60, "energy_total": 150, "valid_from": 101, "valid_until": 112, "price": -2_000});
    cluster.ok(1, "contract.add", &limited);
    let order = [
        format!("{turn}-as_available-active"),
        format!("{turn}-matched-active"),
    ];
    cluster.ok(1, "meritorder.set", &json!({"assetId": "house", "mol": order}));
    cluster.ok(1, "audit.setRule", &json!({"assetId": "audited", "approvals": 1}));
    cluster.ok(
        1,
        "balancing.addRoster",
        &json!({"meters": ["packed 1", "packed 2", turn]}),
    );
}

/// An epoch's values, each way of sending them, and an approval. The audited asset stays open in every third
/// epoch.
fn values(cluster: &Cluster, epoch: u64, turn: &str) {
    let day = i64::try_from(epoch).expect("a small epoch") - 100;
    settle(cluster, epoch, "roof", 500 + day, 7);
    settle(cluster, epoch, "flat", -120 - day, 0);
    settle(cluster, epoch, "farm", if day % 2 == 0 { 90 } else { -60 }, -3);
    settle(cluster, epoch, "audited", 0, 0);
    let odd = ODD.iter().zip(1..).map(|(meter, wh)| {
        json!({"meterId": meter, "epoch": epoch, "consumption": wh * day, "label": "Tarif ü", "co2eq": wh})
    });
    cluster.ok(1, "balancing.addSettlements", &odd.collect());
    let roster = cluster.ok(
        1,
        "balancing.addRoster",
        &json!({"meters": ["packed 1", "packed 2", turn]}),
    );
    let mut packed = hex::decode(roster["roster"].as_str().expect("a name")).expect("a digest");
    packed.extend(epoch.to_be_bytes());
    packed.extend([0, 1, b'x', 0, 0, 0, 3]);
    for (place, wh) in [(0u32, 11i64), (1, -22), (2, 33)] {
        packed.extend(place.to_be_bytes());
        packed.extend(wh.to_be_bytes());
        packed.extend(1i64.to_be_bytes());
    }
    let request = Request::post(&cluster.api(1), "balancing.addSettlements", &Value::Null);
    let request = Request {
        body: packed,
        content_type: "application/vnd.gridseal.batch",
        ..request
    };
    request.send().expect("an answer").ok();
    if !epoch.is_multiple_of(3) {
        cluster.ok(1, "audit.approve", &json!({"assetId": "audited", "epoch": epoch}));
    }
}

pub(crate) fn member(cluster: &Cluster, arguments: &[&str]) {
    let data = cluster.data();
    let Output { code, stdout, stderr } = cluster.cli(&[&["member", "--data", &data], arguments].concat());
    assert_eq!(code, 0, "member {arguments:?}: {stdout}{stderr}");
}

fn late_and_corrected(cluster: &Cluster, corrected: u64, late: u64) {
    for epoch in [corrected, late] {
        settle(cluster, epoch, "roof", 50, 1);
        settle(cluster, epoch, "flat", -9, 0);
    }
    for asset in ["roof", "flat"] {
        cluster.ok(
            1,
            "balancing.correct",
            &json!({"assetId": asset, "epoch": corrected}),
        );
    }
    seal(cluster, corrected);
}

fn archived(cluster: &Cluster, id: u64, least: u64) {
    let metrics = Request::get(&cluster.api(id), "/metrics");
    eventually(
        &format!("node {id} has archived {least} epochs"),
        crate::common::cluster::SOON,
        || {
            let text = metrics.send()?.body.as_str()?.to_owned();
            let line = text
                .lines()
                .find_map(|line| line.strip_prefix("gridseal_archived_epochs "))?;
            (line.trim().parse::<u64>().ok()? >= least).then_some(())
        },
    );
}

/// Makes the directory and packs it.
pub(crate) fn fixture(archive: &Path) {
    let mut cluster = Plan::nodes(2).rules(1).options(OPTIONS).start();
    terms(&cluster, "first");
    for epoch in 96..=105 {
        values(&cluster, epoch, "first");
        seal(&cluster, epoch);
    }
    late_and_corrected(&cluster, 104, 103);
    cluster.certified(&[1, 2], 10);

    // A third node votes for a while.
    let key = cluster.join(3);
    let peer = cluster.peer(3);
    member(&cluster, &["add", "--id", "3", "--peer", &peer, "--key", &key]);
    cluster.spawn(3);
    cluster.wait_ready(3);
    member(&cluster, &["promote", "--id", "3"]);
    values(&cluster, 106, "first");
    seal(&cluster, 106);
    cluster.certified(&[1, 2, 3], 11);
    member(&cluster, &["remove", "--id", "3"]);
    cluster.kill9(3);

    // The second node gets another key.
    let data = cluster.data();
    let Output { code, stdout, stderr } =
        gridseal(&["keys", "renew", "--id", "2", "--data", &data, "--json"]);
    assert_eq!(code, 0, "keys renew: {stderr}");
    let key: Value = serde_json::from_str(&stdout).expect("a JWK");
    member(
        &cluster,
        &["key", "--id", "2", "--key", key["x"].as_str().expect("x")],
    );
    cluster.terminate(2);
    cluster.restart(2);
    values(&cluster, 107, "first");
    seal(&cluster, 107);
    cluster.certified(&[1, 2], 12);
    // This makes the group of epochs 100 to 103 old enough.
    settle(&cluster, 108, "farm", 12, 1);
    for id in [1, 2] {
        archived(&cluster, id, 4);
        member(&cluster, &["snapshot", "--id", &id.to_string()]);
    }

    // All of it again, for the log.
    terms(&cluster, "second");
    for epoch in 108..=110 {
        values(&cluster, epoch, "second");
        seal(&cluster, epoch);
    }
    // Into archived epochs.
    late_and_corrected(&cluster, 100, 101);
    // One epoch is sealed in part, one is open.
    values(&cluster, 111, "second");
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": 111, "under": "house"}));
    cluster.ok(1, "balancing.seal", &json!({"assetId": "packed 1", "epoch": 111}));
    values(&cluster, 112, "second");
    adopted::go_on(&cluster);
    imported::go_on(&cluster);
    versions::go_on(&cluster);
    cluster.certified(&[1, 2], 24);

    let told = responses(&cluster, 1);
    assert_eq!(told, responses(&cluster, 2), "the nodes differ");
    let lines: String = told.iter().map(|line| format!("{line}\n")).collect();
    std::fs::write(cluster.path("said.jsonl"), lines).expect("the recorded responses");
    // One ends in order, the other doesn't.
    cluster.kill9(2);
    cluster.terminate(1);
    std::fs::remove_dir_all(cluster.path("data/node-3")).expect("the third node's directory");
    let packed = Command::new("tar")
        .env("GZIP", "-9n")
        .args(["--sparse", "--owner=0", "--group=0", "--sort=name", "-czf"])
        .arg(archive)
        .arg("-C")
        .arg(cluster.path("."))
        .args(["data", "said.jsonl"])
        .status();
    assert!(packed.expect("tar runs").success(), "tar failed");
}
