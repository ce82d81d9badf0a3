//! A node that is behind the retained log catches up from a snapshot and ends with the same chain.

use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

const SHORT_LOG: &str = "[log]\nsnapshot_after_entries = 40\nkeep_entries = 5\nsegment_bytes = 65536\n";

fn settle_and_seal(cluster: &Cluster, nodes: &[u64], epochs: std::ops::RangeInclusive<u64>) {
    for epoch in epochs {
        let body = json!({"meterId": format!("meter {}", epoch % 7), "epoch": epoch, "consumption": epoch, "label": "l"});
        cluster.settle_and_seal(nodes, &body);
    }
}

#[test]
fn a_node_that_was_away_for_long_comes_by_snapshot() {
    let mut cluster = Plan::nodes(3).options(SHORT_LOG).start();
    settle_and_seal(&cluster, &[1, 2, 3], 1..=3);
    cluster.certified(&[1, 2, 3], 3);
    let leader = cluster.leader(&[1, 2, 3]);
    let away = cluster
        .ids()
        .into_iter()
        .find(|&id| id != leader)
        .expect("a follower");
    let rest: Vec<u64> = cluster.ids().into_iter().filter(|&id| id != away).collect();
    cluster.kill9(away);

    settle_and_seal(&cluster, &rest, 4..=80);
    cluster.certified(&rest, 80);
    cluster.drop_log(&rest);
    cluster.restart(away);
    let chain = cluster.certified(&[1, 2, 3], 80);
    assert_eq!(chain.len(), 80);
    assert!(
        cluster.log(away).says(phrase!("received a snapshot")),
        "the log still reached back: this tested nothing"
    );
    // It has what the snapshot carried, can prove old seals, and goes on signing new ones.
    let proof = cluster.ok(
        away,
        "balancing.proof",
        &json!({"assetId": "meter 5", "epoch": 5}),
    );
    assert_eq!(proof["seal"]["energy_in"], 5, "{proof}");
    // The leader drops signatures beyond the quorum. With another node down, a certificate needs this node's.
    cluster.kill9(rest[0]);
    settle_and_seal(&cluster, &[away], 81..=81);
    cluster.certified(&[away, rest[1]], 81);
    cluster.restart(rest[0]);
    cluster.certified(&[1, 2, 3], 81);
}

#[test]
fn all_nodes_restart_from_their_snapshots() {
    let mut cluster = Plan::nodes(3).options(SHORT_LOG).start();
    settle_and_seal(&cluster, &[1, 2, 3], 1..=60);
    let before = cluster.certified(&[1, 2, 3], 60);
    for id in cluster.ids() {
        cluster.kill9(id);
    }
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.wait_ready(id);
    }
    let after = cluster.certified(&[1, 2, 3], 60);
    let digests = |chain: &[Value]| {
        chain
            .iter()
            .map(|block| block["digest"].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(digests(&before), digests(&after));
    // The table of keys came with the snapshot: a retry is still the same write.
    let body = json!({"meterId": "meter 4", "epoch": 60, "consumption": 60, "label": "l"});
    cluster.settle_and_seal(&[2], &body);
    let journal = cluster.ok(
        3,
        "balancing.journal",
        &json!({"assetId": "meter 4", "epoch": 60}),
    );
    assert_eq!(
        journal["statements"].as_array().map(Vec::len),
        Some(1),
        "{journal}"
    );
    settle_and_seal(&cluster, &[1, 2, 3], 61..=62);
    cluster.certified(&[1, 2, 3], 62);
}

#[test]
fn three_of_five_compact_uncertified_blocks_and_bring_a_node_back() {
    let mut cluster = Plan::nodes(5)
        .options("[log]\nsnapshot_after_bytes = 1048576\nkeep_entries = 0\n")
        .start();
    cluster.kill9(4);
    cluster.kill9(5);
    let rest = [1, 2, 3];
    settle_and_seal(&cluster, &rest, 1..=1);
    let has_snapshot = |cluster: &Cluster, id: u64| {
        cluster
            .status(id)
            .is_some_and(|status| status["checkpoints"]["certified"].is_u64())
    };
    // The block lacks a fourth signature, so a snapshot is taken only when it is overdue: after eleven of
    // these requests.
    let assets: Value = (0..50)
        .map(|n| json!({"assetId": format!("a{n}"), "note": "x".repeat(4000)}))
        .collect();
    let mut round = 0;
    eventually("the majority has snapshots", SOON, || {
        round += 1;
        cluster
            .persist(&rest, "asset.upsertMany", &assets, &format!("round {round}"))
            .ok();
        // The second interval leaves time to purge the first.
        (round > 22 && rest.iter().all(|&id| has_snapshot(&cluster, id))).then_some(())
    });
    cluster.restart(4);
    eventually("node 4 gets a snapshot", SOON, || {
        cluster.log(4).says(phrase!("received a snapshot")).then_some(())
    });
    assert_eq!(cluster.ok(4, "cluster.blocks", &json!({}))[0]["certified"], false);
    // Node 4 didn't compute that block. Its signature on the next one certifies both.
    settle_and_seal(&cluster, &[4], 2..=2);
    cluster.certified(&[1, 2, 3, 4], 2);
}
