//! Membership commands: a node joins, is promoted, moves and leaves; mistakes are refused or shown by
//! `status`.

use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

pub(super) fn member(cluster: &Cluster, arguments: &[&str]) -> String {
    let data = cluster.data();
    let mut all = vec!["member", "--data", &data];
    all.extend(arguments);
    let Output { code, stdout, stderr } = cluster.cli(&all);
    assert_eq!(code, 0, "member {arguments:?}: {stdout}{stderr}");
    stdout
}

/// Runs a `member` command that must end with this code, and returns its error.
fn refused(cluster: &Cluster, expected: i32, arguments: &[&str]) -> String {
    let data = cluster.data();
    let Output { code, stdout, stderr } = cluster.cli(&[&["member", "--data", &data], arguments].concat());
    assert_eq!(code, expected, "member {arguments:?}: {stdout}{stderr}");
    stderr
}

/// On a busy machine a transfer of leadership can time out.
#[track_caller]
pub(super) fn lead(cluster: &Cluster, id: &str) {
    eventually(&format!("node {id} leads"), SOON, || {
        let code = cluster
            .cli(&["member", "--data", &cluster.data(), "lead", "--id", id])
            .code;
        (code == 0).then_some(())
    });
}

/// `keys new` or `keys renew`: the public key.
pub(super) fn make_key(cluster: &Cluster, command: &str, id: &str) -> String {
    let Output { code, stdout, stderr } =
        gridseal(&["keys", command, "--id", id, "--data", &cluster.data(), "--json"]);
    assert_eq!(code, 0, "{stderr}");
    let jwk: Value = serde_json::from_str(&stdout).expect("a JWK");
    jwk["x"].as_str().expect("x").to_owned()
}

pub(super) fn add_voter(cluster: &mut Cluster, id: u64) -> String {
    let (key, name) = (cluster.join(id), id.to_string());
    member(
        cluster,
        &["add", "--id", &name, "--peer", &cluster.peer(id), "--key", &key],
    );
    cluster.restart(id);
    member(cluster, &["promote", "--id", &name]);
    key
}

fn members(cluster: &Cluster) -> Value {
    let list: Value = serde_json::from_str(&member(cluster, &["list", "--json"])).expect("JSON");
    json!({"voters": list["voters"], "learners": list["learners"]})
}

pub(super) fn epoch(cluster: &Cluster, nodes: &[u64], epoch: u64) {
    let body = json!({"meterId": "meter", "epoch": epoch, "consumption": epoch, "label": "l"});
    cluster.settle_and_seal(nodes, &body);
}

#[test]
fn a_node_joins_gets_a_vote_and_signs_and_an_old_one_leaves() {
    let mut cluster = Plan::nodes(3).start();
    epoch(&cluster, &[1, 2, 3], 1);
    cluster.certified(&[1, 2, 3], 1);

    let key = cluster.join(4);
    let peer = cluster.peer(4);
    member(&cluster, &["add", "--id", "4", "--peer", &peer, "--key", &key]);
    assert_eq!(members(&cluster), json!({"voters": [1, 2, 3], "learners": [4]}));
    cluster.spawn(4);
    cluster.wait_ready(4);
    cluster.certified(&[1, 2, 3, 4], 1);

    member(&cluster, &["promote", "--id", "4"]);
    assert_eq!(members(&cluster), json!({"voters": [1, 2, 3, 4], "learners": []}));
    // All four sign. The leader drops signatures beyond the quorum, so one node is down in each round.
    for (down, signers) in [(1, [2, 3, 4]), (2, [1, 3, 4])] {
        cluster.kill9(down);
        epoch(&cluster, &[4], 1_000 + down);
        let newest = cluster.certified(&signers, 2).pop().expect("a block");
        assert_eq!(newest["signatures"], 3, "{newest}");
        cluster.restart(down);
    }

    member(&cluster, &["remove", "--id", "1"]);
    assert_eq!(members(&cluster), json!({"voters": [2, 3, 4], "learners": []}));
    cluster.kill9(1);
    let rest = [2, 3, 4];
    epoch(&cluster, &rest, 3);
    let newest = cluster.certified(&rest, 3).pop().expect("a block");
    assert!(
        newest["signatures"].as_u64() <= Some(3),
        "who left signs nothing: {newest}"
    );
    // Three voters again: one may fail.
    let leader = cluster.leader(&rest);
    cluster.kill9(leader);
    let two: Vec<u64> = rest.into_iter().filter(|&id| id != leader).collect();
    epoch(&cluster, &two, 4);
    cluster.certified(&two, 4);
    each_proof_holds_against_the_voters_of_its_time(&cluster, two[0]);
}

fn each_proof_holds_against_the_voters_of_its_time(cluster: &Cluster, node: u64) {
    let path = |name: &str| cluster.path(name).display().to_string();
    let (proof, now, then) = (path("proof.json"), path("now.json"), path("then.json"));
    let voters = |more: &[&str], file: &str| {
        let Output {
            code,
            stdout: keys,
            stderr,
        } = cluster.cli(&[&["keys", "voters"], more].concat());
        assert!(
            code == 0 && stderr.says(phrase!("a trusted source")),
            "{code} {stderr}"
        );
        std::fs::write(file, keys).expect("the keys");
    };
    let verify = |keys: &str| gridseal(&["verify", &proof, "--keys", keys]);
    voters(&[], &now);
    for (epoch, by_todays) in [(1, 1), (4, 0)] {
        let body = json!({"assetId": "meter", "epoch": epoch});
        let proved = cluster.ok(node, "balancing.proof", &body);
        std::fs::write(&proof, proved.to_string()).expect("the proof");
        voters(&["--proof", &proof], &then);
        let Output { code, stdout, stderr } = verify(&then);
        assert!(code == 0 && stdout.contains("VALID"), "epoch {epoch}: {stderr}");
        assert_eq!(verify(&now).code, by_todays, "epoch {epoch}");
    }
}

#[test]
fn what_can_not_be_done_is_refused_in_words() {
    let cluster = Plan::nodes(1).start();
    let data = cluster.data();
    let Output { code, stderr, .. } = cluster.cli(&["member", "--data", &data, "promote", "--id", "9"]);
    assert!(code == 1 && stderr.contains('9'), "{code} {stderr}");
    // Another cluster's admin has no say here.
    let other = Plan::nodes(1).prepare().data();
    let Output { code, stderr, .. } = cluster.cli(&["member", "--data", &other, "remove", "--id", "1"]);
    assert!(code == 2 && !stderr.is_empty(), "{code} {stderr}");
    let Output { code, stderr, .. } = cluster.cli(&[
        "member",
        "add",
        "--id",
        "2",
        "--peer",
        "127.0.0.1:1",
        "--key",
        "short",
    ]);
    assert!(code == 2 && stderr.contains("--key"), "{code} {stderr}");
}

#[test]
fn with_one_node_dead_no_change_that_would_stop_the_cluster_is_accepted() {
    let mut cluster = Plan::nodes(3).start();
    cluster.kill9(3);
    for (id, via) in [("2", 1), ("2", 2), ("1", 1)] {
        let api = cluster.api(via);
        let Output { code, stderr, .. } = gridseal(&[
            "member",
            "--data",
            &cluster.data(),
            "--node",
            &api,
            "remove",
            "--id",
            id,
        ]);
        assert!(
            code == 1 && stderr.contains("409 no_majority_left") && stderr.says(phrase!("without [3]")),
            "{code} {stderr}"
        );
    }
    // Nor a vote for a node that isn't running: two of four are no majority.
    let key = cluster.join(4);
    member(
        &cluster,
        &["add", "--id", "4", "--peer", &cluster.peer(4), "--key", &key],
    );
    assert!(refused(&cluster, 1, &["promote", "--id", "4"]).says(phrase!("without [3, 4]")));
    assert_eq!(members(&cluster), json!({"voters": [1, 2, 3], "learners": [4]}));
    epoch(&cluster, &[1, 2], 1);
    cluster.certified(&[1, 2], 1);
    member(&cluster, &["remove", "--id", "3"]);
    assert_eq!(members(&cluster), json!({"voters": [1, 2], "learners": [4]}));
}

#[test]
fn a_mistyped_id_costs_no_node_its_key_and_status_shows_a_key_that_is_not_registered() {
    let mut cluster = Plan::nodes(2).start();
    let key = make_key(&cluster, "new", "7");
    let error = refused(
        &cluster,
        1,
        &["add", "--id", "2", "--peer", "127.0.0.1:1", "--key", &key],
    );
    assert!(error.says(phrase!("node 2 is already a member")), "{error}");
    for arguments in [
        ["key", "--id", "7", "--key", &key],
        ["address", "--id", "7", "--peer", "127.0.0.1:1"],
    ] {
        assert!(refused(&cluster, 1, &arguments).says(phrase!("there is no node 7")));
    }
    let error = refused(
        &cluster,
        2,
        &["add", "--id", "7", "--peer", "nowhere", "--key", &key],
    );
    assert!(error.contains("host:port"), "{error}");
    epoch(&cluster, &[1, 2], 1);
    cluster.certified(&[1, 2], 1);
    cluster.status_shows(
        0,
        &[phrase!("The ledger's time is"), phrase!("Clock skew: node 1")],
    );

    // Restarted before the new key is registered.
    let key = make_key(&cluster, "renew", "2");
    cluster.kill9(2);
    cluster.restart(2);
    cluster.status_shows(1, &[&format!("gridseal member key --id 2 --key {key}")]);
    member(&cluster, &["key", "--id", "2", "--key", &key]);
    cluster.status_shows(0, &[]);
    // Registered, and not restarted.
    member(
        &cluster,
        &["key", "--id", "2", "--key", &make_key(&cluster, "renew", "2")],
    );
    cluster.status_shows(
        1,
        &[
            phrase!("Node 2 signs with a key"),
            phrase!("revoked; restart the node"),
        ],
    );
    cluster.kill9(2);
    cluster.set_options("[seal]\nauto = true\n");
    cluster.restart(2);
    cluster.status_shows(
        1,
        &[
            phrase!("Node 2 has [seal] auto = true"),
            phrase!("node 1 has auto = false"),
        ],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_voter_that_joined_later_moves_and_leads() {
    let mut cluster = Plan::nodes(2).start();
    add_voter(&mut cluster, 3);
    let leads_from_there = |cluster: &Cluster, at| {
        cluster.status_shows(0, &[]);
        lead(cluster, "3");
        epoch(cluster, &[1], at);
    };
    // By the log, while the others run.
    cluster.kill9(3);
    let peer = cluster.move_listener(3);
    cluster.spawn(3);
    epoch(&cluster, &[1, 2], 1);
    cluster.status_shows(0, &[phrase!("node 3 only dials out")]);
    member(&cluster, &["address", "--id", "3", "--peer", &peer]);
    eventually("the others dial its new address", SOON, || {
        (cluster.status_shows(0, &[]).omits(phrase!("only dials out"))).then_some(())
    });
    leads_from_there(&cluster, 2);
    // By the cluster file, as a founder does.
    cluster.ids().into_iter().for_each(|id| cluster.kill9(id));
    cluster.relocate(3);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    leads_from_there(&cluster, 3);
}

#[test]
fn removed_nodes_say_so_and_leave_the_cluster_file() {
    let mut cluster = Plan::nodes(2).start();
    add_voter(&mut cluster, 3);
    // One founder is down during its removal, the other is not.
    cluster.kill9(2);
    member(&cluster, &["remove", "--id", "2"]);
    cluster.status_shows(3, &[phrase!("Node 2 was removed")]);
    cluster.spawn(2);
    let says_so = |cluster: &Cluster, id| {
        eventually("it knows", SOON, || {
            (cluster.status(id)?["removed"] == true).then_some(())
        });
        let answer = cluster
            .try_call(id, "asset.upsert", &json!({"assetId": "a"}))
            .expect("an answer");
        assert_eq!(
            (answer.status, &answer.body["error"]["code"]),
            (503, &json!("no_leader")),
            "{}",
            answer.body
        );
        assert!(
            answer.body.to_string().says(phrase!("was removed")),
            "{}",
            answer.body
        );
        eventually("it logs it", SOON, || {
            cluster.log(id).says(phrase!("was removed")).then_some(())
        });
    };
    says_so(&cluster, 2);
    member(&cluster, &["remove", "--id", "1"]);
    says_so(&cluster, 1);
    cluster.status_shows(
        3,
        &[phrase!("Node 1 was removed"), phrase!("delete its [[node]]")],
    );
    cluster.unlist(1);
    cluster.unlist(2);
    cluster.kill9(3);
    cluster.restart(3);
    epoch(&cluster, &[3], 1);
    cluster.status_shows(0, &[]);
}

#[test]
fn a_cluster_is_not_founded_by_a_file_that_lacks_a_founder() {
    let mut cluster = Plan::nodes(2).prepare();
    let whole = std::fs::read(cluster.file()).expect("the file");
    cluster.unlist(2);
    let Output { code, stderr, .. } = cluster.cli(&["node", "--id", "1", "--data", &cluster.data()]);
    assert!(
        code == 2 && stderr.says(phrase!("has no node 2")),
        "{code} {stderr}"
    );
    // The mistake leaves nothing behind that keeps the node from starting.
    std::fs::write(cluster.file(), whole).expect("the file");
    cluster.spawn(1);
    eventually("both founders vote", SOON, || {
        (cluster.status(1)?["voters"] == json!([1, 2])).then_some(())
    });
}
