//! Snapshots are certified: a changed one is refused, older clusters get there, and `status` says what a
//! checkpoint lacks.

use phrases::{Says as _, phrase};
use serde_json::Value;

use super::{assert_says, assert_stops, kill_all, notices, proof, run, seal, start};
use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually};

fn checkpoints(cluster: &Cluster, node: u64) -> Value {
    eventually("the node answers", SOON, || cluster.status(node))["checkpoints"].clone()
}

fn crc32c(bytes: &[u8]) -> [u8; 4] {
    let step = |crc: u32, _| (crc >> 1) ^ (0x82f6_3b78 * (crc & 1));
    (!bytes
        .iter()
        .fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), step)))
    .to_be_bytes()
}

/// Changes an amount of energy in a disk's snapshot, and corrects the checksums in the file's header.
fn forge(cluster: &Cluster, disk: &str, wh: u64) {
    let files = std::fs::read_dir(cluster.path(disk).join("snapshot")).expect("a disk");
    let path = files.flatten().map(|file| file.path()).max().expect("a snapshot");
    let mut bytes = std::fs::read(&path).expect("the snapshot");
    let place = bytes.windows(8).position(|window| window == wh.to_be_bytes());
    bytes[place.expect("the amount") + 7] ^= 1;
    let body = 68 + u32::from_be_bytes(bytes[48..52].try_into().expect("four bytes")) as usize;
    let crc = crc32c(&bytes[body..]);
    bytes[60..64].copy_from_slice(&crc);
    let crc = crc32c(&[&bytes[..64], &bytes[68..body]].concat());
    bytes[64..68].copy_from_slice(&crc);
    std::fs::write(path, bytes).expect("the snapshot");
}

#[test]
fn a_changed_snapshot_neither_starts_a_node_nor_restores_a_cluster() {
    let reason = phrase!("its state is not the one that the voters signed");
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 654_321);
    cluster.drop_log(&[1]);
    let backup = cluster.path("backup").display().to_string();
    assert_says(run(&cluster, &["backup", &backup, "--id", "1"]), 0, &[]);
    kill_all(&mut cluster);
    forge(&cluster, "backup", 654_321);
    assert_says(
        run(&cluster, &["recover", "--from", &backup, "--yes"]),
        2,
        &[reason],
    );
    assert!(!cluster.path("data/generation.json").exists());
    forge(&cluster, "data/node-1/disk", 654_321);
    cluster.spawn(1);
    assert_stops(&mut cluster, 1, reason);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_that_requires_a_certificate_gets_one_once_rules_4_are_adopted() {
    let mut cluster = Plan::nodes(3)
        .rules(3)
        .options("[archive]\nafter_epochs = 2\n")
        .start();
    cluster.wait_until_rules_are_known();
    cluster.kill9(3);
    let proofs = Vec::from_iter((1..=8).map(|epoch| seal(&cluster, &[1, 2], epoch, 100 + epoch)));
    cluster.drop_log(&[1, 2]);
    // These snapshots lack the digests of the archived epochs.
    [1, 2].into_iter().for_each(|node| cluster.kill9(node));
    start(&mut cluster, &[1, 2]);
    cluster.drop_log(&[1, 2]);
    std::fs::write(cluster.path("data/node-3/certified-only"), "").expect("the node's directory");
    cluster.spawn(3);
    eventually("node 3 refuses the leader's snapshot", SOON, || {
        let leader = cluster.leader(&[1, 2]);
        let notice = phrase!(
            "refused a snapshot from node {leader}: it has no certificate",
            leader
        );
        notices(&cluster, 3).says(notice).then_some(())
    });
    assert_eq!(checkpoints(&cluster, 3)["certified"], Value::Null);

    assert_says(run(&cluster, &["rules", "adopt", "4"]), 0, &[]);
    cluster.wait_ready(3);
    assert!(checkpoints(&cluster, 3)["certified"].is_u64());
    assert_eq!(proof(&cluster, 3, 2), proofs[1]);

    let (key, peer) = (cluster.join(4), cluster.peer(4));
    let add = ["member", "add", "--id", "4", "--peer", &peer, "--key", &key];
    assert_says(run(&cluster, &add), 0, &["node-4/certified-only"]);
    cluster.restart(4);
    assert_eq!(proof(&cluster, 4, 2), proofs[1]);
}

#[test]
fn status_says_that_a_checkpoint_lacks_an_endorsement() {
    let mut cluster = Plan::nodes(1).start();
    // A sole voter's old key can't endorse its new one.
    let printed =
        crate::common::gridseal(&["keys", "renew", "--id", "1", "--data", &cluster.data(), "--json"]).stdout;
    let key: Value = serde_json::from_str(&printed).expect("the new key");
    assert_says(
        run(
            &cluster,
            &[
                "member",
                "key",
                "--id",
                "1",
                "--key",
                key["x"].as_str().expect("x"),
            ],
        ),
        0,
        &[],
    );
    cluster.kill9(1);
    cluster.restart(1);
    assert_says(
        run(&cluster, &["member", "snapshot", "--id", "1"]),
        3,
        &[phrase!("are not endorsed")],
    );
    let status = cluster.cli(&["status"]).stdout;
    assert!(
        status.says(phrase!(
            "the log can't be compacted: the voters {1} are not endorsed"
        )),
        "{status}"
    );

    assert_says(run(&cluster, &["member", "endorse"]), 0, &[]);
    eventually("the checkpoint is certified", SOON, || {
        checkpoints(&cluster, 1)["certified"].as_u64()
    });
    cluster.drop_log(&[1]);
    assert_eq!(checkpoints(&cluster, 1)["problem"], Value::Null);
    cluster.kill9(1);
    cluster.restart(1);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_cluster_that_grows_from_one_voter_and_shrinks_again_keeps_certifying() {
    let mut cluster = Plan::nodes(1).start();
    let member = |cluster: &Cluster, words: &[&str]| {
        assert_says(run(cluster, &[&["member"], words].concat()), 0, &[]);
    };
    let first = seal(&cluster, &[1], 1, 100);
    cluster.drop_log(&[1]);
    for node in 2..=4 {
        let (id, key, peer) = (node.to_string(), cluster.join(node), cluster.peer(node));
        member(&cluster, &["add", "--id", &id, "--peer", &peer, "--key", &key]);
        cluster.restart(node);
        assert_eq!(proof(&cluster, node, 1), first);
    }
    member(&cluster, &["promote", "--id", "2"]);
    member(&cluster, &["promote", "--id", "3"]);
    cluster.drop_log(&[1, 4]);

    // The learner knows three voters, and then gets a snapshot that only the founder has signed.
    cluster.kill9(4);
    member(&cluster, &["remove", "--id", "3"]);
    member(&cluster, &["remove", "--id", "2"]);
    let output = crate::common::gridseal(&[
        "member",
        "endorse",
        "--node",
        &cluster.api(1),
        "--data",
        &cluster.data(),
    ]);
    assert_says(output, 0, &[phrase!("endorsed these voters")]);
    let second = seal(&cluster, &[1], 2, 200);
    cluster.drop_log(&[1]);
    cluster.restart(4);
    assert_eq!(proof(&cluster, 4, 2), second);
    let [founder, learner] = [1, 4].map(|node| checkpoints(&cluster, node));
    assert!(
        learner["refused"] == 0 && learner["certified"] == founder["certified"],
        "{learner}"
    );
}
