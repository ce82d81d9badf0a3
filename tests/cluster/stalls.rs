//! Ordinary steps after which sealing or certification could stop: it goes on, or `status` names the cause.

use std::fs;

use phrases::{Says as _, phrase};
use serde_json::json;

use super::membership::{add_voter, epoch, member};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};

fn add_learner(cluster: &mut Cluster, id: u64) {
    let key = cluster.join(id);
    member(
        cluster,
        &[
            "add",
            "--id",
            &id.to_string(),
            "--peer",
            &cluster.peer(id),
            "--key",
            &key,
        ],
    );
}

/// Two of five nodes die. The others seal an epoch, which they can't certify, and the admin removes the two.
fn lose_two_nodes(cluster: &mut Cluster) {
    cluster.unlist(4);
    cluster.unlist(5);
    epoch(cluster, &[1, 2, 3], 1);
    member(cluster, &["remove", "--id", "4"]);
    member(cluster, &["remove", "--id", "5"]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_remaining_voters_certify_the_last_blocks_once_they_are_endorsed() {
    let mut cluster = Plan::nodes(5).start();
    lose_two_nodes(&mut cluster);
    cluster.status_shows(1, &[phrase!("the new voters lack an endorsement")]);
    assert_eq!(cluster.blocks(1).expect("a response").len(), 1);
    member(&cluster, &["endorse"]);
    assert_eq!(cluster.certified(&[1, 2, 3], 2)[1]["count"], 0);
    cluster.status_shows(0, &[]);

    // A certified snapshot with the empty block passes its check.
    cluster.drop_log(&[1]);
    cluster.kill9(1);
    cluster.restart(1);
    let [bill, proof, genesis] =
        ["bill", "bill.proof.json", "data/genesis.json"].map(|name| cluster.path(name).display().to_string());
    let Output { code, stderr, .. } = cluster.cli(&[
        "bill", "meter", "--from", "1", "--to", "1", "--wait", "--out", &bill,
    ]);
    assert_eq!(code, 0, "{stderr}");
    let Output { code, stdout, stderr } = gridseal(&["verify", &proof, "--strict", "--genesis", &genesis]);
    assert_eq!(code, 0, "{stdout}{stderr}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_replacement_catches_up_if_rules_4_were_adopted_over_uncertified_blocks() {
    let mut cluster = Plan::nodes(5).rules(3).start();
    cluster.wait_until_rules_are_known();
    cluster.drop_log(&[1, 2, 3]);
    lose_two_nodes(&mut cluster);
    cluster.adopt_rules(4);
    add_learner(&mut cluster, 6);
    cluster.spawn(6);
    let out = cluster.status_shows(
        1,
        &[
            phrase!("Node 6 is stuck at entry 0"),
            phrase!("because the voters lack an endorsement"),
        ],
    );
    assert!(
        !out.contains("firewall") && out.omits(phrase!("registered key")),
        "{out}"
    );
    member(&cluster, &["endorse"]);
    cluster.certified(&[1, 2, 3, 6], 2);
}

#[test]
fn a_new_node_that_would_seal_does_not_start_without_the_gateway_key() {
    let mut cluster = Plan::nodes(1).options("[seal]\nauto = true\n").start();
    add_learner(&mut cluster, 2);
    let (key, elsewhere) = (cluster.path("data/gateway.key"), cluster.path("gateway.key"));
    fs::rename(&key, &elsewhere).expect("the key");
    // A supervisor would try again.
    for _ in 0..2 {
        cluster.spawn(2);
        assert_eq!(cluster.wait_exit(2).code(), Some(2));
    }
    assert!(cluster.log(2).says(phrase!("gateway.key is missing")));
    fs::rename(&elsewhere, &key).expect("the key");
    cluster.restart(2);
    cluster.status_shows(0, &[]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_lost_gateway_key_and_the_overdue_epoch_are_reported_until_a_policy_is_set() {
    let mut cluster = Plan::nodes(1).options("[seal]\nauto = true\n").start();
    cluster.kill9(1);
    fs::remove_file(cluster.path("data/gateway.key")).expect("the key");
    cluster.restart(1);
    let admin = cluster.path("data/admin.key").display().to_string();
    let call = |line: &str| {
        let arguments = Vec::from_iter(["call", "--key", &admin].into_iter().chain(line.split(' ')));
        let Output { code, stdout, stderr } = cluster.cli(&arguments);
        assert_eq!(code, 0, "{stdout}{stderr}");
    };
    call("balancing.setSettlement meterId=roof epoch=7 drawn=5 label=grid");
    assert!(
        !cluster
            .status_shows(1, &[phrase!("Node 1 has no valid gateway key")])
            .contains("overdue")
    );
    eventually("the metric shows it", SOON, || {
        let metrics = Request::get(&cluster.api(1), "/metrics").send()?.body;
        metrics
            .as_str()?
            .contains("\ngridseal_seal_overdue 1")
            .then_some(())
    });
    cluster.status_shows(1, &[phrase!("epoch 7 is overdue")]);

    call("access.setSealPolicy auto=true grace_epochs=1 correction_epochs=100");
    cluster.status_shows(0, &[]);
    assert_eq!(
        cluster.ok(1, "balancing.isSealed", &json!({"assetId": "roof", "epoch": 7})),
        true
    );
}

#[test]
fn status_names_the_key_to_pin_after_all_founders_have_left() {
    let mut cluster = Plan::nodes(1).options("[tls]\npeers = \"required\"\n").start();
    let pin = format!("public_key = \"{}\"", add_voter(&mut cluster, 2));
    member(&cluster, &["remove", "--id", "1"]);
    cluster.unlist(1);
    add_learner(&mut cluster, 3);
    cluster.spawn(3);
    let out = cluster.status_shows(3, &[phrase!("Node 3 lacks a pinned key"), &pin]);
    assert!(!out.contains("firewall") && !out.contains("network"), "{out}");

    let file = fs::read_to_string(cluster.file()).expect("the cluster file");
    fs::write(
        cluster.file(),
        file.replace("id = 2\n", &format!("id = 2\n{pin}\n")),
    )
    .expect("the cluster file");
    cluster.kill9(3);
    cluster.restart(3);
    cluster.status_shows(0, &[]);
}
