//! A node with a corrupted ledger detects it, raises an alarm and drops out; the others keep certifying.

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually};
use phrases::{Says as _, phrase};
use serde_json::json;

const CORRUPTED: u64 = 2;

fn epoch(cluster: &Cluster, nodes: &[u64], epoch: u64) {
    let body = json!({"meterId": "meter", "epoch": epoch, "consumption": 100 + epoch, "label": "l"});
    cluster.settle_and_seal(nodes, &body);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's /dev/full")]
fn exactly_the_falsified_node_falls_out_and_two_go_on_certifying() {
    // That it can't write its log either must not keep it from raising the alarm.
    let cluster = Plan::nodes(3)
        .env(CORRUPTED, "GRIDSEAL_TEST_CORRUPT", "20")
        .mute(CORRUPTED)
        .start();
    let honest = [1, 3];
    for number in 1..=30 {
        epoch(&cluster, &honest, number);
    }
    let chain = cluster.certified(&honest, 30);

    let alarms = eventually("the falsified node raises an alarm", SOON, || {
        let status = cluster.status(CORRUPTED)?;
        status["alarms"]
            .as_array()
            .filter(|alarms| !alarms.is_empty())
            .cloned()
    });
    assert!(!alarms.is_empty());
    for id in honest {
        assert_eq!(
            cluster.status(id).expect("a status")["alarms"],
            json!([]),
            "node {id} is well"
        );
    }
    // It refuses sealed reads and says why; it doesn't lead; metrics and status say so too.
    let read = cluster.call(
        CORRUPTED,
        "balancing.balance",
        &json!({"assetId": "meter", "epoch": 1}),
    );
    assert_eq!((read.status, read.code()), (503, "alarm"), "{}", read.body);
    let metrics = Request::get(&cluster.api(CORRUPTED), "/metrics")
        .send()
        .expect("metrics")
        .body
        .to_string();
    assert!(metrics.contains("alarm"), "{metrics}");
    assert!(metrics.contains("gridseal_actor_mismatch 1"), "{metrics}");
    let Output { code, stdout, stderr } = eventually("all nodes answer `status` in time", SOON, || {
        Some(cluster.cli(&["status"])).filter(|output| output.stdout.omits(phrase!("no answer")))
    });
    assert_eq!(code, 1, "{stdout}{stderr}");
    assert!(stderr.contains("alarm"), "{stderr}");
    assert_eq!(stdout.times_said(phrase!("MISMATCH at")), 1, "{stdout}");
    assert_eq!(stdout.times_said(phrase!("30 seals, 0 clearings")), 2, "{stdout}");
    assert_eq!(stdout.matches("matched").count(), 2, "{stdout}");
    let leader = cluster.leader(&honest);
    assert_ne!(leader, CORRUPTED);

    // The last blocks bear the two honest signatures and never the third's.
    let newest = chain.last().expect("a block");
    assert_eq!(newest["signatures"], 2, "{newest}");
    epoch(&cluster, &honest, 31);
    let newest = cluster.certified(&honest, 31).pop().expect("a block");
    assert_eq!(newest["signatures"], 2, "{newest}");
}

#[test]
fn a_production_node_refuses_to_falsify_its_ledger() {
    let mut cluster = Plan::nodes(1)
        .in_production()
        .env(1, "GRIDSEAL_TEST_CORRUPT", "0")
        .prepare();
    cluster.spawn(1);
    assert_eq!(cluster.wait_exit(1).code(), Some(2));
    assert!(cluster.log(1).says(phrase!("GRIDSEAL_TEST_CORRUPT falsifies")));
    let Output { code, stderr, .. } =
        cluster.cli(&["node", "--id", "1", "--wrong", "--data", &cluster.data()]);
    assert!(code == 2 && stderr.says(phrase!("--wrong falsifies")), "{stderr}");
    assert!(!cluster.path("data/node-1/disk").exists());
}
