//! Nodes that are started from plain copies of their data.

use phrases::{Says as _, phrase};

use super::*;
use crate::common::Plan;

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_restored_copy_is_noticed_by_nodes_listeners_and_verifiers() {
    let mut cluster = Plan::nodes(3).start();
    let all = cluster.ids();
    let kept = seal(&cluster, &all, 1, 7);
    kill_all(&mut cluster);
    copy(&cluster.path("data"), &cluster.path("copy"));
    start(&mut cluster, &all);
    assert_eq!(notices(&cluster, 1), "[]", "the original is no copy");
    let first = seal(&cluster, &all, 2, 2000);
    let old_id = event_id(&cluster, 1);
    let old_index: u64 = old_id.parse().expect("a plain index");

    kill_all(&mut cluster);
    restore(&cluster, "copy", "data");
    start(&mut cluster, &all);
    assert!(gets_gap(&cluster, 1, &old_id));
    let second = seal(&cluster, &all, 2, 500);
    let new_id = event_id(&cluster, 1);
    for epoch in 3..8 {
        seal(&cluster, &all, epoch, 1);
    }
    assert!(cluster.status(1).expect("it runs")["applied"].as_u64() > Some(old_index));
    assert!(
        gets_gap(&cluster, 1, &old_id),
        "the new history has reached that index"
    );
    assert!(!gets_gap(&cluster, 2, &new_id));

    eventually("all nodes warn that a majority was restored", SOON, || {
        all.iter()
            .all(|node| cluster.log(*node).says(phrase!("which starts a new generation")))
            .then_some(())
    });
    cluster.status_shows(0, &[phrase!("node 3 was started from a copy"), "recover"]);
    assert_says(
        verify(&cluster, &[&kept, &second], &[]),
        0,
        &[phrase!("all 2 seals")],
    );
    let words = [
        phrase!("CONTRADICTION: line 2 and line 3"),
        phrase!("roof for epoch 2"),
        phrase!("signed both"),
    ];
    assert_says(verify(&cluster, &[&kept, &first, &second], &[]), 1, &words);

    // The notice outlasts a restart, until it is dismissed.
    cluster.kill9(1);
    cluster.restart(1);
    assert!(notices(&cluster, 1).contains("copy"));
    remove(&cluster, "data/node-1/disk/copy");
    eventually("the notice is gone", SOON, || {
        (notices(&cluster, 1) == "[]").then_some(())
    });
}

#[test]
fn the_only_voter_of_a_production_cluster_leads_from_a_copy_once_its_mark_is_deleted() {
    let mut cluster = Plan::nodes(1).in_production().start();
    cluster.kill9(1);
    copy(&cluster.path("data"), &cluster.path("copy"));
    restore(&cluster, "copy", "data");
    cluster.spawn(1);
    cluster.status_shows(
        3,
        &[
            phrase!("stopped for good"),
            "node-1/disk/copy",
            "gridseal recover",
        ],
    );

    remove(&cluster, "data/node-1/disk/copy");
    cluster.wait_ready(1);
}

#[test]
fn one_old_copy_and_a_lagging_node_do_not_outvote_the_newest_entries() {
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    kill_all(&mut cluster);
    copy(&cluster.path("data/node-2"), &cluster.path("copy"));
    start(&mut cluster, &[1, 2]);
    let certified = seal(&cluster, &[1, 2], 2, 2000);
    kill_all(&mut cluster);

    restore(&cluster, "copy", "data/node-2");
    cluster.spawn(2);
    cluster.spawn(3);
    eventually("node 3 finds no majority", SOON, || {
        let status = cluster.status(3)?;
        (status["majority"] == false).then_some(())
    });
    assert!(notices(&cluster, 2).says(phrase!("doesn't vote")));
    cluster.restart(1);
    cluster.wait_ready(2);
    assert_eq!(proof(&cluster, 2, 2)["seal"], certified["seal"]);

    // Having caught up, it counts again.
    eventually("node 2 votes", SOON, || {
        (notices(&cluster, 2).omits(phrase!("doesn't vote"))).then_some(())
    });
    cluster.kill9(1);
    seal(&cluster, &[2, 3], 3, 1);
}

#[test]
fn an_old_copy_catches_up_with_a_leader_that_remembers_more_of_it() {
    let mut cluster = Plan::nodes(3).start();
    let leader = cluster.leader(&[1, 2, 3]);
    let (node, path) = (leader % 3 + 1, format!("data/node-{}", leader % 3 + 1));
    cluster.kill9(node);
    copy(&cluster.path(&path), &cluster.path("copy"));
    cluster.restart(node);
    let certified = seal(&cluster, &[1, 2, 3], 1, 7);
    cluster.kill9(node);
    restore(&cluster, "copy", &path);
    cluster.restart(node);
    assert_eq!(proof(&cluster, node, 1)["seal"], certified["seal"]);
    seal(&cluster, &[1, 2, 3], 2, 7);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_survivor_stops_rather_than_give_up_entries_that_a_restored_majority_has_lost() {
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    kill_all(&mut cluster);
    copy(&cluster.path("data"), &cluster.path("copy"));
    start(&mut cluster, &[1, 2, 3]);
    let certified = seal(&cluster, &[1, 2, 3], 2, 2000);
    // Both branches may elect the same leader in the same term. This one is so long that it covers the
    // other's later terms too.
    for epoch in 3..15 {
        seal(&cluster, &[1, 2, 3], epoch, 1);
    }
    kill_all(&mut cluster);
    for node in [2, 3] {
        restore(
            &cluster,
            &format!("copy/node-{node}"),
            &format!("data/node-{node}"),
        );
    }
    // Twice, so that their term is higher than the survivor's.
    for _ in 0..2 {
        start(&mut cluster, &[2, 3]);
        seal(&cluster, &[2, 3], 2, 500);
        kill_all(&mut cluster);
    }
    start(&mut cluster, &[2, 3]);
    cluster.spawn(1);
    assert_stops(&mut cluster, 1, "gridseal recover");

    kill_all(&mut cluster);
    let survivor = format!("{}/node-1", cluster.data());
    // Each branch has confirmed values that the other lacks, so the admin must choose one.
    let recover = ["recover", "--from", &survivor, "--yes"];
    assert_stderr_says(run(&cluster, &recover), 1, &["node-2/disk", "0.5 kWh"]);
    let on_purpose = [&recover[..], &["--accept", "lost-actions"]].concat();
    assert_says(run(&cluster, &on_purpose), 0, &[phrase!("Generation 1")]);
    start(&mut cluster, &[1, 2, 3]);
    assert_eq!(proof(&cluster, 3, 2)["seal"], certified["seal"]);
}
