//! A cluster is bootstrapped only once, and a node that has lost its files refuses to continue.

use phrases::phrase;

use super::*;
use crate::common::Plan;

#[test]
fn a_majority_with_empty_disks_does_not_found_the_cluster_again() {
    let mut cluster = Plan::nodes(3).start();
    let before = seal(&cluster, &[1, 2, 3], 1, 25);
    kill_all(&mut cluster);
    for node in [2, 3] {
        remove(&cluster, &format!("data/node-{node}/disk"));
        cluster.spawn(node);
    }
    for node in [2, 3] {
        assert_stops(&mut cluster, node, phrase!("has run before"));
        assert!(cluster.log(node).contains("gridseal recover"));
    }

    // With only their keys restored, they learn it from the survivor, and remember.
    cluster.spawn(1);
    eventually("the survivor answers", SOON, || cluster.status(1));
    for node in [2, 3] {
        remove(&cluster, &format!("data/node-{node}/has-run"));
        cluster.spawn(node);
    }
    for node in [2, 3] {
        assert_stops(&mut cluster, node, phrase!("with another disk"));
    }
    assert_says(
        run(&cluster, &["recover", "--yes"]),
        2,
        &[phrase!("node 1 is running")],
    );
    cluster.kill9(1);
    cluster.spawn(2);
    assert_eq!(cluster.wait_exit(2).code(), Some(2));

    assert_says(
        run(&cluster, &["recover", "--yes"]),
        0,
        &["node-1/disk", phrase!("Generation 1")],
    );
    start(&mut cluster, &[1, 2, 3]);
    assert_eq!(proof(&cluster, 3, 1)["seal"], before["seal"]);
    let after = seal(&cluster, &[2, 3, 1], 2, 999);
    assert_says(
        verify(&cluster, &[&before, &proof(&cluster, 2, 1), &after], &[]),
        0,
        &[phrase!("all 3 seals")],
    );
}

#[test]
fn a_disk_that_was_only_not_mounted_works_once_it_is_back() {
    let mut cluster = Plan::nodes(1).start();
    let before = seal(&cluster, &[1], 1, 25);
    cluster.kill9(1);
    let (disk, elsewhere) = (cluster.path("data/node-1/disk"), cluster.path("elsewhere"));
    std::fs::rename(&disk, &elsewhere).expect("rename");
    cluster.spawn(1);
    assert_stops(&mut cluster, 1, phrase!("put it back"));
    std::fs::rename(&elsewhere, &disk).expect("nothing was created in its place");
    cluster.restart(1);
    assert_eq!(proof(&cluster, 1, 1), before);
    assert_eq!(notices(&cluster, 1), "[]");
}

#[test]
fn a_founder_that_is_late_joins() {
    let mut cluster = Plan::nodes(3).prepare();
    start(&mut cluster, &[1, 2]);
    let before = seal(&cluster, &[1, 2], 1, 25);
    cluster.restart(3);
    assert_eq!(proof(&cluster, 3, 1), before);
}

#[test]
fn a_founder_without_a_permit_helps_nobody_to_found_but_joins_a_leader() {
    let mut cluster = Plan::nodes(3).prepare();
    std::fs::remove_file(cluster.path("data/node-3/founding-permit")).expect("the permit");
    cluster.spawn(1);
    cluster.spawn(3);
    cluster.status_shows(3, &["gridseal recover", "--accept new-cluster"]);
    assert_eq!(cluster.status(3).expect("it runs")["quarantine"], "empty");

    start(&mut cluster, &[2]);
    let before = seal(&cluster, &[1, 2], 1, 25);
    cluster.wait_ready(3);
    assert_eq!(proof(&cluster, 3, 1), before);
    eventually("node 3 votes", SOON, || {
        cluster.status(3)?["quarantine"].is_null().then_some(())
    });
    assert_eq!(notices(&cluster, 3), "[]");
    assert!(cluster.path("data/node-3/has-run").exists());
}

#[test]
fn keys_that_have_run_found_a_cluster_again_only_on_purpose() {
    let mut cluster = Plan::nodes(1).start();
    let permit = cluster.path("data/node-1/founding-permit");
    eventually("the permit is used up", SOON, || (!permit.exists()).then_some(()));
    cluster.kill9(1);
    remove(&cluster, "data/node-1/disk");
    remove(&cluster, "data/node-1/has-run");
    cluster.init_keys();

    let up = ["up", "--no-demo", "--once"];
    for command in [&["node"][..], &up] {
        assert_stderr_says(
            run(&cluster, command),
            1,
            &["gridseal recover", "--accept new-cluster"],
        );
    }
    assert!(!cluster.path("data/node-1/disk").exists());
    let on_purpose = [&up[..], &["--accept", "new-cluster"]].concat();
    assert_says(run(&cluster, &on_purpose), 0, &[phrase!("1 nodes are ready")]);
}

#[test]
fn a_node_whose_files_are_deleted_acknowledges_nothing_more_and_stops() {
    for (deleted, writes) in [("data", true), ("data/node-1/disk/log", true), ("data", false)] {
        let mut cluster = Plan::nodes(1).start();
        seal(&cluster, &[1], 1, 25);
        remove(&cluster, deleted);
        let value = json!({"meterId": "roof", "epoch": 2, "consumption": 1, "label": "solar"});
        if writes && let Some(answer) = cluster.try_call(1, "balancing.addSettlement", &value) {
            assert!(!answer.is_ok(), "{deleted}: {}", answer.body);
        }
        assert_stops(&mut cluster, 1, "deleted");
    }
}
