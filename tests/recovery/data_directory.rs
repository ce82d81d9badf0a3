//! Nodes and commands leave other people's files and the directory's owner as they are.

use std::fs;
use std::os::unix::fs::chown;
use std::process::Command;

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

#[test]
fn what_root_writes_belongs_to_the_directorys_owner() {
    if !rustix::process::geteuid().is_root() {
        return eprintln!("skipped: only root can change a file's owner");
    }
    let mut cluster = Plan::nodes(1).prepare();
    let data = cluster.data();
    let others = || {
        let found = Command::new("find")
            .args(["-L", &data, "!", "-uid", "7001"])
            .output();
        String::from_utf8_lossy(&found.expect("find runs").stdout).replace(&data, "")
    };
    remove(&cluster, "data");
    for name in ["data", "volume"] {
        fs::create_dir(cluster.path(name)).expect("a directory");
        chown(cluster.path(name), Some(7001), Some(7001)).expect("root may");
    }
    cluster.init_keys();
    assert_eq!(others(), "");

    std::os::unix::fs::symlink(cluster.path("volume"), cluster.path("data/node-1/disk")).expect("a link");
    chown(cluster.path("data/admin.key"), Some(0), Some(0)).expect("root may");
    cluster.restart(1);
    seal(&cluster, &[1], 1, 7);
    assert!(cluster.terminate(1).success());
    for [action, id] in [["renew", "1"], ["new", "2"]] {
        assert_eq!(gridseal(&["keys", action, "--id", id, "--data", &data]).0, 0);
    }
    assert_says(run(&cluster, &["recover", "--yes"]), 0, &["user 7001"]);
    assert_eq!(others(), "/admin.key\n");

    chown(cluster.path("data/peers.key"), Some(0), Some(0)).expect("root may");
    assert_says(
        run(&cluster, &["recover", "--yes"]),
        0,
        &["peers.key belongs to root"],
    );
}
