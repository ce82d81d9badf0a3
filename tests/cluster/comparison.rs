//! Which nodes `cluster.nodes` and `gridseal status` compare.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::membership::member;
use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually};

/// Waits until node 1 lists these nodes, and its sentence ends like this.
#[track_caller]
fn lists(cluster: &Cluster, ids: &[u64], ending: &str) -> Value {
    eventually(&format!("node 1 lists {ids:?} and says {ending:?}"), SOON, || {
        let survey = cluster.ok(1, "cluster.nodes", &json!({}));
        let listed = survey["nodes"]
            .as_array()?
            .iter()
            .map(|node| node["node"].as_u64());
        let is_listed = listed.eq(ids.iter().copied().map(Some));
        (is_listed && survey["agreement"].as_str()?.says_last(ending)).then_some(survey)
    })
}

#[test]
fn a_node_follows_the_membership_without_a_restart() {
    let mut cluster = Plan::nodes(2).start();
    let without = std::fs::read_to_string(cluster.file()).expect("the cluster file");
    let key = cluster.join(41);
    let with = std::fs::read_to_string(cluster.file()).expect("the cluster file");
    // A node reads its file before it listens, and the others look for a member only once it has been added.
    cluster.spawn(41);
    eventually("node 41 listens", SOON, || cluster.status(41));
    std::fs::write(cluster.file(), without).expect("the cluster file");
    member(
        &cluster,
        &["add", "--id", "41", "--peer", &cluster.peer(41), "--key", &key],
    );
    member(&cluster, &["promote", "--id", "41"]);
    cluster.settle_and_seal(
        &[1, 2],
        &json!({"meterId": "m", "epoch": 1, "consumption": 1, "label": "l"}),
    );
    let survey = lists(
        &cluster,
        &[1, 2, 41],
        phrase!("same on nodes 1 and 2. Not compared: node 41."),
    );
    assert_eq!(survey["nodes"][2]["api"], "");

    std::fs::write(cluster.file(), with).expect("the cluster file");
    lists(&cluster, &[1, 2, 41], phrase!("same on nodes 1, 2 and 41."));
    eventually("node 41 is asked for its certified epoch", SOON, || {
        (cluster.ok(1, "cluster.certifiedEpochs", &json!({}))[2] == json!({"node": 41, "epoch": 1}))
            .then_some(())
    });

    member(&cluster, &["remove", "--id", "2"]);
    lists(&cluster, &[1, 41], phrase!("same on nodes 1 and 41."));
}

#[test]
fn status_names_a_node_that_was_founded_apart() {
    let (mut cluster, mut other) = (Plan::nodes(3).prepare(), Plan::nodes(3).prepare());
    std::fs::copy(cluster.file(), other.file()).expect("a copy");
    cluster.spawn(1);
    cluster.spawn(2);
    other.spawn(3);
    let out = cluster.status_shows(
        3,
        &[
            "leader",
            phrase!("other cluster"),
            phrase!("Node 3 belongs to cluster"),
            "genesis.json",
        ],
    );
    assert!(!out.contains("firewall") && !out.contains("registered"), "{out}");
}
