//! Backdated terms and firm contracts reach the bills: by themselves, or with `gridseal seal`.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::bill::{assert_says, path, verify, wait_archived};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};

/// 2024-03-01 00:00 UTC.
const MARCH: u64 = 1_899_168;
const ARCHIVE: &str = "[archive]\nafter_epochs = 0\n";

fn call(cluster: &Cluster, action: &str, body: Value) {
    cluster.ok(1, action, &body);
}

fn sell(cluster: &Cluster, buyer: &str) {
    let terms = json!({"contractId": buyer, "assetId": "roof", "partnerId": buyer, "direction": "to", "delivery": "shared",
        "energy": 5000, "price": 200_000, "valid_from": MARCH});
    call(cluster, "contract.add", terms);
}

fn move_meter(cluster: &Cluster, tenant: &str, from: u64) {
    call(
        cluster,
        "asset.upsert",
        json!({"assetId": "meter", "balancerule": {"from": tenant}, "valid_from": from}),
    );
}

/// The tenant `old` draws 1 kWh from the roof in each of the day's first 70 epochs.
fn book_values(cluster: &Cluster) {
    move_meter(cluster, "old", MARCH);
    sell(cluster, "old");
    sell(cluster, "new");
    let values = (MARCH..MARCH + 70).flat_map(|epoch| {
        [("roof", -3000), ("meter", 1000)]
            .map(|(meter, drawn)| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "grid"}))
    });
    call(cluster, "balancing.setSettlements", values.collect());
}

/// The factory buys 2 kWh at 0.40 in four epochs without values.
fn buy_firm(cluster: &Cluster) {
    let terms = json!({"contractId": "firm", "assetId": "factory", "partnerId": "wind", "direction": "from", "delivery": "firm",
        "energy": 2000, "price": 400_000, "valid_from": MARCH + 80, "valid_until": MARCH + 83});
    call(cluster, "contract.add", terms);
}

fn audit_factory(cluster: &Cluster, approvals: u32) {
    call(cluster, "asset.upsert", json!({"assetId": "factory"}));
    call(
        cluster,
        "audit.setRule",
        json!({"assetId": "factory", "approvals": approvals}),
    );
}

fn on_day(cluster: &Cluster, arguments: &[&str]) -> Output {
    cluster.cli(&[arguments, &["--from", "2024-03-01", "--to", "2024-03-01"]].concat())
}

/// The day's last 26 epochs have no values.
const ACCEPT: &str = "--accept=missing-values";

#[track_caller]
fn await_amount(cluster: &Cluster, asset: &str, amount: &str) {
    let bill = on_day(cluster, &["bill", asset, "--wait", "--timeout=90", ACCEPT]);
    assert_says(bill, 0, &[phrase!("Amount due: {amount} ", amount)]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_nodes_reseal_archived_epochs_also_after_a_restart() {
    reseal_after_a_restart(Plan::nodes(1));
}

/// These snapshots don't record which epochs await a reseal, so the leader rereads its archive.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_under_rules_2_a_restarted_leader_finds_the_archived_epochs_to_reseal() {
    reseal_after_a_restart(Plan::nodes(1).rules(2));
}

fn reseal_after_a_restart(plan: Plan) {
    let mut cluster = plan.options(ARCHIVE).start();
    book_values(&cluster);
    assert_says(on_day(&cluster, &["seal"]), 0, &[phrase!("70 of 96 epochs")]);
    wait_archived(&cluster, 1, "statements");
    move_meter(&cluster, "new", MARCH + 2);
    cluster.drop_log(&[1]);
    cluster.kill9(1);
    cluster.set_options(&format!("{ARCHIVE}[seal]\nauto = true\n"));
    cluster.restart(1);
    await_amount(&cluster, "old", "0.40");
    await_amount(&cluster, "new", "13.60");

    call(
        &cluster,
        "contract.cancel",
        json!({"contractId": "old", "valid_from": MARCH}),
    );
    await_amount(&cluster, "old", "0.00");
}

#[test]
fn a_held_firm_contract_is_visible_and_is_sealed_once_it_can_be() {
    let cluster = Plan::nodes(3).options("[seal]\nauto = true\n").start();
    let await_held = |epochs: u32| {
        for node in cluster.ids() {
            eventually("the metrics count the held epochs", SOON, || {
                let metrics = Request::get(&cluster.api(node), "/metrics").send()?.body;
                metrics
                    .as_str()?
                    .contains(&format!("\ngridseal_held_epochs {epochs}\n"))
                    .then_some(())
            });
        }
    };
    audit_factory(&cluster, 1);
    buy_firm(&cluster);
    await_held(4);
    cluster.status_shows(0, &[phrase!("1 asset is held"), "\"factory\": approval_missing"]);
    assert_says(
        on_day(&cluster, &["bill", "wind"]),
        1,
        &[
            phrase!("held partners: \"factory\""),
            phrase!("audit.approve assetId=factory epoch="),
        ],
    );
    assert_says(
        on_day(&cluster, &["seal"]),
        1,
        &[
            phrase!("held in 4 of 96 epochs, first at 2024-03-01T20:00Z: "),
            "approval_missing",
            phrase!("audit.approve assetId=factory epoch="),
        ],
    );

    audit_factory(&cluster, 0);
    await_amount(&cluster, "wind", "-3.20");
    await_held(0);
    assert!(!cluster.cli(&["status"]).stdout.contains("held"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_without_automatic_sealing_a_bill_is_not_final_until_its_period_is_sealed() {
    let cluster = Plan::nodes(3).options(ARCHIVE).start();
    book_values(&cluster);
    buy_firm(&cluster);
    let out = path(&cluster, "old");
    for demand in [&["--strict"][..], &["--wait", "--timeout", "1"]] {
        let bill = on_day(&cluster, &[&["bill", "old", "--out", &out], demand].concat());
        assert_says(
            bill,
            1,
            &[phrase!("not final"), phrase!("70 epochs"), "gridseal seal"],
        );
        assert!(!cluster.path("old.txt").exists());
    }
    assert_says(
        on_day(&cluster, &["seal", "--under", "factory"]),
        0,
        &[phrase!("4 of 96 epochs")],
    );
    assert_says(on_day(&cluster, &["seal"]), 0, &[phrase!("74 of 96 epochs")]);
    await_amount(&cluster, "factory", "3.20");
    await_amount(&cluster, "old", "14.00");

    wait_archived(&cluster, 1, "statements");
    move_meter(&cluster, "new", MARCH + 60);
    let Output { code, stdout, stderr } = on_day(&cluster, &["bill", "old", "--draft", "--out", &out]);
    assert!(
        code == 0 && stdout.says(phrase!("Covers 60 of 96")) && stdout.says(phrase!("NOT FINAL")),
        "{stdout}{stderr}"
    );
    assert_says(
        verify(&cluster, &["old.proof.json", "old.html"]),
        1,
        &[phrase!("not final")],
    );
    let [proof, genesis] = ["old.proof.json", "data/genesis.json"].map(|name| path(&cluster, name));
    let verify_with = |option| gridseal(&["verify", &proof, "--genesis", &genesis, option]);
    assert_says(verify_with("--json"), 1, &["\"valid\": false"]);
    assert_says(verify_with("--strict"), 1, &[phrase!("not final")]);

    assert_says(on_day(&cluster, &["seal"]), 0, &[phrase!("10 of 96 epochs")]);
    await_amount(&cluster, "new", "2.00");
    assert_says(
        cluster.cli(&["bill", "new", "--month", "2999-01"]),
        1,
        &["period-not-ended"],
    );
    assert_says(
        on_day(&cluster, &["bill", "old", "--strict", ACCEPT]),
        0,
        &[phrase!("Amount due: 12.00")],
    );
    assert_says(
        cluster.cli(&["seal", "--month", "2999-01"]),
        1,
        &[phrase!("no epoch of this period has ended")],
    );
    assert_says(
        cluster.cli(&["seal", "--month", "March"]),
        2,
        &["--month", phrase!("such as 2026-11")],
    );
}
