//! A backup is complete or says that it isn't, and fits into an existing directory.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use phrases::phrase;

use super::*;
use crate::common::{Plan, gridseal_in};

fn backup(cluster: &Cluster, name: &str, more: &[&str]) -> Output {
    let path = cluster.path(name).display().to_string();
    run(cluster, &[&["backup", &path, "--json"], more].concat())
}

const COMPLETE: &str = r#""may_be_stale": false"#;
const STALE: &str = r#""may_be_stale": true"#;

#[test]
fn a_node_that_was_just_cut_off_gives_no_backup() {
    let mut cluster = Plan::nodes(3).proxied().start();
    cluster.cut_off(&[3]);
    seal(&cluster, &[1, 2], 1, 7);
    cluster.kill9(1);
    cluster.kill9(2);
    assert_says(
        backup(&cluster, "backup", &["--id", "3"]),
        3,
        &[phrase!("no majority"), "--allow-stale"],
    );
    assert!(!cluster.path("backup").exists());
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_stopped_cluster_gives_a_complete_backup_only_with_all_its_disks() {
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    assert!(cluster.terminate(3).success());
    seal(&cluster, &[1, 2], 2, 7);
    cluster.kill9(1);
    cluster.kill9(2);
    assert_says(backup(&cluster, "complete", &[]), 0, &[COMPLETE]);
    fs::create_dir(cluster.path("behind")).expect("a directory");
    assert_says(
        backup(&cluster, "behind", &["--id", "3"]),
        3,
        &[phrase!("node 3 is behind")],
    );
    assert_says(
        backup(&cluster, "behind", &["--id", "3", "--allow-stale"]),
        0,
        &[STALE],
    );

    remove(&cluster, "data/node-1/disk");
    assert_says(
        backup(&cluster, "unsure", &[]),
        3,
        &[phrase!("may lack acknowledged writes")],
    );
    assert_says(backup(&cluster, "unsure", &["--allow-stale"]), 0, &[STALE]);
    let from = cluster.path("unsure").display().to_string();
    assert_says(
        run(&cluster, &["recover", "--from", &from]),
        2,
        &[phrase!("written with --allow-stale")],
    );
}

#[test]
fn an_existing_directory_is_filled_and_not_replaced() {
    let mut cluster = Plan::nodes(1).start();
    let before = seal(&cluster, &[1], 1, 7);
    let volume = cluster.path("volume");
    fs::create_dir_all(volume.join("lost+found")).expect("a directory");
    let inode = || volume.metadata().expect("it exists").ino();
    let first = inode();
    assert_says(backup(&cluster, "volume", &[]), 0, &[COMPLETE]);
    assert_eq!(inode(), first);

    cluster.kill9(1);
    let from = volume.display().to_string();
    assert_says(run(&cluster, &["recover", "--from", &from, "--yes"]), 0, &[]);
    cluster.restart(1);
    assert_eq!(proof(&cluster, 1, 1), before);
}

#[test]
fn a_backup_needs_the_admin_key_of_its_time_and_the_commands_say_so() {
    let mut cluster = Plan::nodes(1).start();
    assert_says(backup(&cluster, "monday", &[]), 0, &[COMPLETE]);
    let [admin, next, retired, monday] = ["data/admin.key", "next.key", "retired.key", "monday"]
        .map(|name| cluster.path(name).display().to_string());
    let [old, new] = [&admin, &next].map(|file| gridseal(&["keys", "new", file]).stdout.trim().to_owned());
    let output = cluster.cli(&[
        "call",
        "access.replaceKey",
        &format!("old={old}"),
        &format!("new={new}"),
        "--key",
        &admin,
    ]);
    assert_stderr_says(output, 0, &[phrase!("take a new backup")]);
    kill_all(&mut cluster);

    let recover = || run(&cluster, &["recover", "--from", &monday, "--yes"]);
    fs::rename(&admin, &retired).expect("the old key");
    fs::rename(&next, &admin).expect("the new key");
    assert_says(recover(), 2, &[phrase!("needs the admin key {old}", old)]);
    fs::rename(&retired, &admin).expect("the old key");
    let replace = format!("access.replaceKey old={old} new={new}");
    assert_stderr_says(recover(), 1, &["revived-keys: ", &replace]);
    let accept = ["--accept=lost-actions", "--accept=revived-keys"];
    let on_purpose = [&["recover", "--from", &monday, "--yes"], &accept[..]].concat();
    assert_says(
        run(&cluster, &on_purpose),
        0,
        &[phrase!("Generation 1"), &replace],
    );
}

#[test]
fn a_restore_on_a_new_machine_takes_the_backups_cluster_file_and_not_the_built_in_one() {
    let mut cluster = Plan::nodes(3).start();
    assert_says(backup(&cluster, "new/friday", &[]), 0, &[COMPLETE]);
    kill_all(&mut cluster);
    let new = cluster.path("new");
    fs::create_dir(new.join("data")).expect("a directory");
    copy(&cluster.path("data/admin.key"), &new.join("data"));
    let recover = |more: &[&str]| gridseal_in(&new, &[&["recover", "--from", "friday"], more].concat());
    let first_peer = cluster.peer(1);
    assert_says(
        recover(&["--yes"]),
        2,
        &[
            phrase!("its node 1 is at {first_peer}", first_peer),
            "cp friday/cluster.toml cluster.toml",
        ],
    );
    assert_eq!(fs::read_dir(new.join("data")).expect("a directory").count(), 1);

    let saved = fs::read_to_string(new.join("friday/cluster.toml")).expect("the cluster file");
    assert_eq!(saved, fs::read_to_string(cluster.file()).expect("the original"));
    let (two, _) = saved.rsplit_once("[[node]]").expect("three nodes");
    fs::write(new.join("cluster.toml"), two).expect("written");
    assert_says(
        recover(&[]),
        2,
        &[phrase!("has other nodes or addresses"), phrase!("revoked: 3")],
    );
    fs::write(new.join("cluster.toml"), saved).expect("written");
    let third_peer = cluster.peer(3);
    assert_says(
        recover(&["--yes"]),
        0,
        &[
            phrase!("node 3 at {third_peer}", third_peer),
            phrase!("Generation 1"),
        ],
    );
}

#[test]
fn a_backup_leaves_out_a_wrong_cluster_file_and_is_then_restored_like_an_old_one() {
    let mut cluster = Plan::nodes(1).in_production().start();
    let right = fs::read_to_string(cluster.file()).expect("the cluster file");
    fs::write(cluster.file(), right.replace("900000", "60000")).expect("written");
    assert_says(
        backup(&cluster, "friday", &[]),
        0,
        &[phrase!("gets no cluster file"), phrase!("last 15 minutes")],
    );
    assert!(!cluster.path("friday/cluster.toml").exists());
    kill_all(&mut cluster);

    fs::remove_file(cluster.file()).expect("the cluster file");
    let recover = || gridseal_in(&cluster.path(""), &["recover", "--from", "friday", "--yes"]);
    assert_says(recover(), 2, &["development = false", "--cluster"]);
    fs::write(cluster.file(), right).expect("written");
    assert_says(recover(), 0, &[phrase!("Generation 1")]);
}

#[test]
fn a_backup_leaves_out_a_cluster_file_that_lacks_a_voter() {
    let cluster = Plan::nodes(3).start();
    let whole = fs::read_to_string(cluster.file()).expect("the cluster file");
    let (two, _) = whole.rsplit_once("[[node]]").expect("three nodes");
    fs::write(cluster.file(), two).expect("written");
    assert_says(
        backup(&cluster, "friday", &[]),
        0,
        &[phrase!("gets no cluster file"), phrase!("the file lacks node 3")],
    );
    assert!(!cluster.path("friday/cluster.toml").exists());
}
