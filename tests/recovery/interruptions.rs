//! `gridseal recover` and `gridseal backup` are killed at each of their steps, and then repeated.

use std::fs;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};

use phrases::{Says as _, phrase};

use super::requests::{RESTORE_SIGNED, sign_new_request, stopped_with_backup};
use super::*;
use crate::common::{Plan, binary, gridseal_in};

/// Sets of system calls in strace's syntax, because their names differ between processors.
const RENAMES: &str = "/^rename";
const SYNCS: &str = "fsync";

/// Runs a command, and kills it when its main thread begins the `nth` of these calls. Returns false if it
/// succeeded before that.
fn is_killed_at(calls: &str, nth: usize, directory: &Path, arguments: &[&str]) -> bool {
    let output = Command::new("strace")
        .args(["-e", &format!("trace={calls}")])
        .args(["-e", &format!("inject={calls}:signal=KILL:when={nth}")])
        .arg(binary())
        .args(arguments)
        .current_dir(directory)
        .stdin(Stdio::null())
        .output()
        .expect("strace is installed");
    let is_killed = output.status.signal() == Some(9);
    assert!(is_killed || output.status.success(), "{output:?}");
    is_killed
}

fn run_here(cluster: &Cluster, arguments: &[&str]) -> Output {
    gridseal_in(&cluster.path(""), arguments)
}

/// A stopped cluster with one seal in its snapshots and another in its logs, and their proofs. `saved` is a
/// copy of its data, and `early` is a backup without the second seal.
fn with_two_seals(nodes: u64) -> (Cluster, [Value; 2]) {
    let mut cluster = Plan::nodes(nodes).start();
    let all = cluster.ids();
    let first = seal(&cluster, &all, 1, 3);
    cluster.drop_log(&all);
    assert_says(run_here(&cluster, &["backup", "early"]), 0, &[]);
    let second = seal(&cluster, &all, 2, 5);
    kill_all(&mut cluster);
    copy(&cluster.path("data"), &cluster.path("saved"));
    (cluster, [first, second])
}

fn assert_serves(cluster: &mut Cluster, proofs: &[Value]) {
    let all = cluster.ids();
    start(cluster, &all);
    for (epoch, before) in (1..).zip(proofs) {
        assert_eq!(proof(cluster, 1, epoch)["seal"], before["seal"]);
    }
    assert_eq!(cluster.status(1).expect("it runs")["generation"]["number"], 1);
    kill_all(cluster);
}

#[track_caller]
fn assert_no_drafts(directory: &Path) {
    for entry in fs::read_dir(directory).expect("a directory") {
        let name = entry.expect("an entry").file_name();
        assert!(!name.to_string_lossy().contains("partial"), "{name:?}");
    }
}

#[test]
#[ignore = "needs strace: run by `.ci/run`"]
fn external_a_recovery_that_is_killed_at_any_rename_keeps_every_seal_when_repeated() {
    let (mut cluster, proofs) = with_two_seals(2);
    let recover = ["recover", "--id", "1", "--yes"];
    let mut nth = 1;
    while is_killed_at(RENAMES, nth, &cluster.path(""), &recover) {
        assert_says(run_here(&cluster, &recover), 0, &[phrase!("Generation 1")]);
        assert_no_drafts(&cluster.path("data/node-1/disk"));
        assert_serves(&mut cluster, &proofs);
        restore(&cluster, "saved", "data");
        nth += 1;
    }
    assert!(nth > 10, "only {nth} renames");
}

#[test]
#[ignore = "needs strace: run by `.ci/run`"]
fn external_nothing_else_uses_the_disk_of_an_interrupted_recovery() {
    let (mut cluster, proofs) = with_two_seals(1);
    let recover = ["recover", "--from", "saved", "--yes"];
    let disk = cluster.path("data/node-1/disk");
    let mut was_split = false;

    // Each attempt gets one rename further.
    while is_killed_at(RENAMES, 2, &cluster.path(""), &recover) {
        assert_says(
            run_here(&cluster, &["node"]),
            2,
            &[phrase!("Finish it with `gridseal recover`")],
        );
        if was_split || disk.join("log").exists() {
            continue;
        }
        was_split = true;
        for other in [["--from", "early"], ["--nodes", "1,2"], ["--id", "2"]] {
            let arguments = ["recover", "--yes", other[0], other[1]];
            assert_says(
                run_here(&cluster, &arguments),
                2,
                &[phrase!("these options don't match")],
            );
        }
        let elsewhere = ["recover", "--yes", "--from", "data/node-1", "--data", "saved"];
        assert_says(run_here(&cluster, &elsewhere), 2, &[phrase!("has moved its log")]);
    }
    assert!(was_split);
    assert_serves(&mut cluster, &proofs);
}

#[test]
#[ignore = "needs strace: run by `.ci/run`"]
fn external_a_signed_request_counts_until_its_recovery_is_finished() {
    let parties = stopped_with_backup();
    let coop = &parties.all[0];
    for nth in 1.. {
        fs::remove_dir_all(coop.dir.join("data/node-1/disk")).expect("a disk");
        // Without its disk, the generation of the last round would stop the recovery.
        if nth > 1 {
            fs::remove_file(coop.dir.join("data/generation.json")).expect("a generation");
        }
        sign_new_request(&parties);
        if !is_killed_at(RENAMES, nth, &coop.dir, &RESTORE_SIGNED) {
            assert!(nth > 3, "only {nth} renames");
            break;
        }
        assert!(coop.ok(&RESTORE_SIGNED).says(phrase!("Generation 1")));
        let report = coop.ok(&["audit", "--from", "data", "--json"]);
        assert_eq!(
            serde_json::from_str::<Value>(&report).expect("JSON")["recoveries"],
            1
        );
    }
}

#[test]
#[ignore = "needs strace: run by `.ci/run`"]
fn external_a_killed_backup_is_whole_or_refused() {
    let (cluster, _) = with_two_seals(1);
    let backup = ["backup", "backups/monday"];
    let target = cluster.path(backup[1]);
    let assert_whole_or_refused = |directory: &Path| {
        let plan = run_here(&cluster, &["recover", "--from", &directory.to_string_lossy()]).text();
        let is_whole = directory.join("backup.json").exists();
        assert_eq!(plan.says(phrase!("Kept:")), is_whole, "{directory:?}: {plan}");
        assert_eq!(plan.says(phrase!("epoch with values is 2")), is_whole, "{plan}");
    };

    // A sync follows each step.
    for existing in ["backups", "backups/monday"].map(|name| cluster.path(name)) {
        for nth in 1.. {
            fs::create_dir_all(&existing).expect("a directory");
            let is_killed = is_killed_at(SYNCS, nth, &cluster.path(""), &backup);
            for entry in fs::read_dir(cluster.path("backups")).expect("a directory") {
                assert_whole_or_refused(&entry.expect("an entry").path());
            }
            assert_whole_or_refused(&target.join("backup.partial"));

            if target.join("backup.incomplete").exists() {
                assert_says(run_here(&cluster, &backup), 2, &[phrase!("interrupted backup")]);
            } else if !target.join("backup.json").exists() {
                assert_says(run_here(&cluster, &backup), 0, &[]);
            }
            if nth == 1 {
                assert_no_drafts(&existing);
            }
            remove(&cluster, "backups");
            if !is_killed {
                assert!(nth > 5, "only {nth} syncs");
                break;
            }
        }
    }
}
