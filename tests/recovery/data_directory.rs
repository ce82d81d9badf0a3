//! Nodes and commands leave other people's files and the directory's owner as they are.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::process::Command;

use phrases::{Says as _, phrase};

use super::*;
use crate::common::Plan;

#[test]
fn a_node_deletes_its_own_leftovers_and_nothing_else() {
    let foreign = [
        "log/notes.txt",
        "log/old.wal",
        "log/my.spare",
        "log/0000000000000001.wal.bak",
        "snapshot/old.snap",
        "snapshot/letter.draft",
        "archive/letter.draft",
        "archive/report.parquet",
        "archive/log-2024.gz",
        "archive/0000000000097-seals-cce7e4964ed1659d.parquet.bak",
        "archive/copy-0000000000097-seals-cce7e4964ed1659d.parquet",
    ];
    let leftovers = [
        "log/00000000000000ff.spare",
        "snapshot/77.draft",
        "archive/77.draft",
        "archive/0000000000097-seals-cce7e4964ed1659d.parquet",
        "archive/0000000000097-late-statements-cce7e4964ed1659d.parquet",
        "archive/0000000000097-0000000000098-seals-cce7e4964ed1659d.parquet",
        "archive/log-00000000-50e46feea28fd8ad.gz",
    ];
    let mut cluster = Plan::nodes(1).start();
    seal(&cluster, &[1], 1, 7);
    assert!(cluster.terminate(1).success());
    let disk = cluster.path("data/node-1/disk");
    for name in foreign.iter().chain(&leftovers) {
        fs::write(disk.join(name), "text").expect("a file");
    }
    cluster.restart(1);
    cluster.drop_log(&[1]);
    assert_says(
        run(
            &cluster,
            &["backup", &cluster.path("backup").display().to_string()],
        ),
        0,
        &[],
    );
    for name in foreign {
        assert_eq!(fs::read_to_string(disk.join(name)).expect(name), "text");
        assert!(!cluster.path("backup").join(name).exists(), "{name}");
    }
    for name in leftovers {
        assert!(!disk.join(name).exists(), "{name}");
    }
}

/// Only root can write for another user. Anybody else owns the directory, and must get neither a change of
/// owner nor a notice of one.
#[test]
fn what_commands_write_belongs_to_the_directorys_owner() {
    let user = rustix::process::geteuid();
    let owner = if user.is_root() { 7001 } else { user.as_raw() };
    let mut cluster = Plan::nodes(1).prepare();
    let data = cluster.data();
    let others = || {
        let found = Command::new("find")
            .args(["-L", &data, "!", "-user", &owner.to_string()])
            .output()
            .expect("find runs");
        assert!(found.status.success(), "{found:?}");
        String::from_utf8_lossy(&found.stdout).replace(&data, "")
    };
    remove(&cluster, "data");
    for name in ["data", "volume"] {
        fs::create_dir(cluster.path(name)).expect("a directory");
        chown(cluster.path(name), Some(owner), None).expect("its owner");
    }
    cluster.init_keys();
    assert_eq!(others(), "");

    std::os::unix::fs::symlink(cluster.path("volume"), cluster.path("data/node-1/disk")).expect("a link");
    chown(cluster.path("data/admin.key"), Some(user.as_raw()), None).expect("its owner");
    cluster.restart(1);
    seal(&cluster, &[1], 1, 7);
    assert!(cluster.terminate(1).success());
    for [action, id] in [["renew", "1"], ["new", "2"]] {
        assert_eq!(gridseal(&["keys", action, "--id", id, "--data", &data]).code, 0);
    }
    let output = run(&cluster, &["recover", "--yes"]);
    let report = output.text();
    let has_notice = report.says(phrase!("belong to user {owner}", owner));
    assert!(output.code == 0 && has_notice == user.is_root(), "{report}");
    assert_eq!(others(), if user.is_root() { "/admin.key\n" } else { "" });

    // A file that the owner can't read: root is warned, and the owner's node names it.
    let key = cluster.path("data/peers.key");
    if user.is_root() {
        chown(key, Some(0), None).expect("root may");
        let recovery = run(&cluster, &["recover", "--yes"]);
        assert_says(recovery, 0, &[phrase!("peers.key belongs to root")]);
    } else {
        fs::set_permissions(key, fs::Permissions::from_mode(0o000)).expect("its mode");
        cluster.spawn(1);
        assert_stops(&mut cluster, 1, "peers.key");
    }
}
