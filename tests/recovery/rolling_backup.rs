//! Plain copies as backups: each node in turn is stopped, copied and restarted. The cluster restored from the
//! copies has every write that was acknowledged before the last copy.

use crate::common::{Cluster, Plan, copy};
use serde_json::json;

/// Settles and seals an epoch at some node.
fn seal(cluster: &Cluster, epoch: u64) {
    let settlement = json!({"meterId": "roof", "epoch": epoch, "consumption": epoch, "label": "solar"});
    cluster
        .persist(
            &cluster.ids(),
            "balancing.addSettlement",
            &settlement,
            &format!("settle-{epoch}"),
        )
        .ok();
    cluster
        .persist(
            &cluster.ids(),
            "balancing.sealEpoch",
            &json!({"epoch": epoch}),
            &format!("seal-{epoch}"),
        )
        .ok();
}

#[test]
fn copies_of_nodes_stopped_one_after_the_other_bring_the_cluster_back() {
    let mut cluster = Plan::nodes(3).start();
    for id in cluster.ids() {
        seal(&cluster, id);
        cluster.certified(&cluster.ids(), 1);
        assert!(cluster.terminate(id).success(), "node {id}");
        copy(
            &cluster.path(&format!("data/node-{id}")),
            &cluster.path(&format!("copy-{id}")),
        );
        cluster.restart(id);
    }
    seal(&cluster, 4);

    // Everything is lost.
    for id in cluster.ids() {
        cluster.kill9(id);
        let home = cluster.path(&format!("data/node-{id}"));
        std::fs::remove_dir_all(&home).expect("the node's folder");
        copy(&cluster.path(&format!("copy-{id}")), &home);
    }

    // Of just a majority all must agree on a leader, so it is one with the newest copy.
    cluster.spawn(1);
    cluster.spawn(3);
    cluster.wait_ready(3);
    cluster.restart(2);
    seal(&cluster, 5);
    cluster.certified(&[1, 2, 3], 4);
    for id in cluster.ids() {
        let status = cluster.ok(id, "cluster.status", &json!({}));
        assert_eq!(status["alarms"], json!([]), "node {id}");
        let sealed = |epoch| {
            cluster.ok(
                id,
                "balancing.isSealed",
                &json!({"assetId": "roof", "epoch": epoch}),
            )
        };
        assert_eq!(
            [1, 2, 3, 5].map(sealed),
            [true, true, true, true].map(|is| json!(is)),
            "node {id}"
        );
    }
}
