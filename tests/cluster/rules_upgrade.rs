//! A cluster adopts newer rules under load, and survives a rolling restart.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use phrases::{Only, Says as _, phrase};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, Response, StopOnDrop, eventually};

/// A roof that sells to a flat, both below a house.
fn build(cluster: &Cluster) {
    let rule = json!({"from": "house", "to": "house"});
    for asset in ["roof", "flat"] {
        cluster.ok(1, "asset.upsert", &json!({"assetId": asset, "balancerule": rule}));
    }
    let contract = json!({
        "contractId": "solar", "assetId": "roof", "partnerId": "flat", "direction": "to", "energy": 500, "delivery": "matched",
    });
    cluster.ok(2, "contract.add", &contract);
}

/// Under rules 1 a meter with a rule of its own feeds in what is above 0, and draws what is below.
fn settle(cluster: &Cluster, epoch: u64) {
    for (meter, consumption) in [("roof", 300), ("flat", -200)] {
        let settlement =
            json!({"meterId": meter, "epoch": epoch, "consumption": consumption, "label": "day"});
        cluster.ok(3, "balancing.addSettlement", &settlement);
    }
}

fn seal(cluster: &Cluster, epoch: u64) {
    let sealed = cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
    assert_eq!(sealed["held"], json!([]), "{sealed}");
    assert_ne!(sealed["seals"], json!([]), "epoch {epoch} has something open");
}

/// Whether an epoch's seals have the figures of rules 2.
fn stands(cluster: &Cluster, epoch: u64) -> bool {
    let proof = cluster.ok(2, "balancing.proof", &json!({"assetId": "roof", "epoch": epoch}));
    proof["seal"]["standing"].is_number()
}

fn has_no_alarm(cluster: &Cluster) {
    for id in cluster.ids() {
        let status = cluster.status(id).expect("it answers");
        assert_eq!(status["alarms"], json!([]), "node {id}");
    }
}

/// Says again and again what the flat drew, each time a little more; the last total that was acknowledged.
fn load(apis: &[String], stop: &AtomicBool, last: &AtomicI64) {
    let mut nodes = apis.iter().cycle();
    for drawn in (1i64..).take_while(|_| !stop.load(Ordering::Relaxed)) {
        let total = json!({"meterId": "flat", "epoch": 5, "drawn": drawn, "label": "day"});
        // Whoever doesn't answer is passed over. The key keeps an abandoned attempt from overwriting a later
        // total.
        eventually("a total is acknowledged", SOON, || {
            let request = Request::post(nodes.next()?, "balancing.setSettlement", &total);
            let request = request
                .key(format!("total {drawn}"))
                .within(Duration::from_secs(5));
            request.send().filter(Response::is_ok)
        });
        last.store(drawn, Ordering::Relaxed);
    }
}

#[test]
fn a_cluster_goes_on_under_newer_rules_with_what_it_has() {
    let mut cluster = Plan::nodes(3).rules(1).start();
    build(&cluster);
    for epoch in [1, 2] {
        settle(&cluster, epoch);
    }
    seal(&cluster, 1);
    cluster.adopt_rules(2);
    for id in cluster.ids() {
        cluster.ok(id, "balancing.late", &json!({}));
        let status = cluster.status(id).expect("it answers");
        assert_eq!(
            status["rules"],
            json!({"in_force": 2, "newest": 6, "unknown_to": []})
        );
    }
    let back = cluster.call(1, "cluster.adoptRules", &json!({"rules": 1}));
    assert_eq!((back.status, back.code()), (409, "rules_go_forward"));

    // What has a seal keeps its rules, though more comes; all else follows the new ones.
    settle(&cluster, 1);
    for epoch in [1, 2] {
        seal(&cluster, epoch);
    }
    assert_eq!([1, 2].map(|epoch| stands(&cluster, epoch)), [false, true]);
    let total = json!({"meterId": "flat", "epoch": 2, "drawn": 250, "label": "day"});
    cluster.ok(2, "balancing.setSettlement", &total);
    seal(&cluster, 2);
    let contract = cluster.ok(1, "contract.get", &json!({"contractId": "solar"}));
    // Under rules 1 a correction passes over a partner who is sealed.
    assert_eq!(contract["balanced"], 200 + 250, "{contract}");

    let apis: Vec<String> = cluster.ids().iter().map(|id| cluster.api(*id)).collect();
    let (stop, last) = (AtomicBool::new(false), AtomicI64::new(0));
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| load(&apis, &stop, &last));
        for id in cluster.ids() {
            let before = last.load(Ordering::Relaxed);
            assert!(cluster.terminate(id).success(), "node {id}");
            cluster.restart(id);
            eventually("the load goes on", SOON, || {
                (last.load(Ordering::Relaxed) > before).then_some(())
            });
        }
    });
    seal(&cluster, 5);
    let journal = cluster.ok(1, "balancing.journal", &json!({"assetId": "flat", "epoch": 5}));
    let drawn: i64 = journal["statements"]
        .as_array()
        .expect("statements")
        .iter()
        .filter(|statement| statement["kind"] == "metered")
        .map(|statement| {
            let energy = statement["energy"].as_i64().expect("a figure");
            if statement["back"] == true {
                -energy
            } else {
                energy
            }
        })
        .sum();
    assert_eq!(drawn, last.load(Ordering::Relaxed), "{journal}");
    cluster.certified(&cluster.ids(), 5);
    has_no_alarm(&cluster);
}

#[test]
fn an_admin_adopts_rules_from_the_command_line() {
    let cluster = Plan::nodes(3).rules(1).in_production().start();
    let data = cluster.data();
    let Output { code, stderr, .. } = cluster.cli(&["rules", "adopt", "7", "--data", &data]);
    assert_eq!(code, 1, "{stderr}");
    assert!(
        stderr.says(phrase!("supports rules 1 to 6, and rules 1 are in force")),
        "{stderr}"
    );
    // Each node says first what it knows.
    let said = eventually("all nodes know the newest rules", SOON, || {
        let said = cluster.cli(&["rules", "show"]).stdout;
        said.contains("gridseal rules adopt 6").then_some(said)
    });
    assert!(said.says_first(phrase!("Rules 1 are in force.")), "{said}");
    cluster.status_shows(0, &["gridseal rules adopt 6"]);
    let Output { code, stdout, stderr } = cluster.cli(&["rules", "adopt", "6", "--data", &data]);
    assert!(
        code == 0 && stdout == Only(phrase!("Rules 6 are in force.\n")),
        "{code}: {stdout}{stderr}"
    );
    let unsigned: Value = cluster.call(1, "cluster.adoptRules", &json!({"rules": 6})).body;
    assert!(unsigned["error"].is_object(), "{unsigned}");
}

#[test]
fn a_new_cluster_works_by_the_newest_rules_from_its_first_write() {
    // One founder is late, and the admin's key is not on the nodes' machines.
    let mut cluster = Plan::nodes(3).prepare();
    let (key, away) = (cluster.path("data/admin.key"), cluster.path("admin.key"));
    std::fs::rename(&key, &away).expect("the admin's key");
    for id in [1, 2] {
        cluster.spawn(id);
    }
    // Rules 1 know no totals. The client doesn't wait for readiness.
    let total = json!({"meterId": "roof", "epoch": 1, "drawn": -300, "label": "day"});
    let first = cluster.persist(&[1, 2], "balancing.setSettlement", &total, "first");
    assert!(first.is_ok(), "{} {}", first.status, first.body);
    seal(&cluster, 1);
    assert!(stands(&cluster, 1));

    // The late founder reads the rules from a snapshot.
    std::fs::rename(&away, &key).expect("the admin's key");
    cluster.drop_log(&[1, 2]);
    cluster.restart(3);
    cluster.ok(
        3,
        "balancing.setSettlement",
        &json!({"meterId": "roof", "epoch": 2, "drawn": -7, "label": "day"}),
    );
    let Output { code, stdout, stderr } = cluster.cli(&["rules", "adopt", "6", "--data", &cluster.data()]);
    assert!(
        code == 0 && stdout == Only(phrase!("Rules 6 are in force.\n")),
        "{code}: {stdout}{stderr}"
    );
    cluster.ok(3, "cluster.adoptRules", &json!({"rules": 6}));
    seal(&cluster, 2);
    cluster.certified(&[1, 2, 3], 2);
    has_no_alarm(&cluster);
}

#[test]
fn a_genesis_keeps_the_rules_that_it_was_made_with() {
    let mut cluster = Plan::nodes(1).rules(1).prepare();
    let data = cluster.data();
    for (option, expected) in [
        ("--rules=2", phrase!("starts the cluster with rules 1")),
        ("--rules=7", "1..=6"),
    ] {
        let Output { code, stderr, .. } = cluster.cli(&["keys", "init", "--data", &data, option]);
        assert!(code == 2 && stderr.says(expected), "{code} {stderr}");
    }
    let Output { code, stderr, .. } =
        cluster.cli(&["up", "--data", &data, "--once", "--no-demo", "--rules=2"]);
    assert!(
        code == 2 && stderr.says(phrase!("starts the cluster with rules 1")),
        "{code} {stderr}"
    );
    for again in [&["keys", "init"][..], &["up", "--once", "--no-demo"]] {
        let Output { code, stderr, .. } = cluster.cli(&[again, &["--data", &data]].concat());
        assert_eq!(code, 0, "{stderr}");
    }
    let Output { code, stderr, .. } =
        cluster.cli(&["up", "--data", &data, "--once", "--no-demo", "--rules=2"]);
    assert!(
        code == 0 && stderr.says(phrase!("this one keeps rules 1")),
        "{code} {stderr}"
    );
    cluster.restart(1);
    assert_eq!(cluster.status(1).expect("it answers")["rules"]["in_force"], 1);
}

#[test]
fn rules_3_end_overbuying_and_leave_sealed_epochs_as_they_are() {
    let mut cluster = Plan::nodes(1).rules(2).start();
    for (seller, buyer) in [("ann", "ben"), ("ann", "cat"), ("ben", "cat")] {
        let contract = json!({
            "contractId": format!("{seller}-{buyer}"), "assetId": seller, "partnerId": buyer, "direction": "to",
            "delivery": "shared", "energy": 5000,
        });
        cluster.ok(1, "contract.add", &contract);
    }
    let sold_to_ben = |cluster: &Cluster, epoch: u64, drawn: i64| {
        for (meter, drawn) in [("ann", -3000), ("ben", drawn), ("cat", 1000)] {
            cluster.ok(
                1,
                "balancing.setSettlement",
                &json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "day"}),
            );
        }
        let sealed = cluster.ok(1, "balancing.sealEpoch", &json!({ "epoch": epoch }));
        sealed["seals"][0]["contracts"][0]["total"].clone()
    };
    assert_eq!(sold_to_ben(&cluster, 1, 100), 1100);
    let status = cluster.cli(&["status"]).stdout;
    assert!(status.says(phrase!("Newer rules are recommended")), "{status}");
    cluster.adopt_rules(3);
    assert_eq!(sold_to_ben(&cluster, 2, 100), 100);
    cluster.drop_log(&[1]);
    cluster.kill9(1);
    cluster.restart(1);
    assert_eq!(sold_to_ben(&cluster, 1, 200), 1200);
    assert_eq!(sold_to_ben(&cluster, 2, 200), 200);
    cluster.certified(&[1], 4);
    has_no_alarm(&cluster);
}
