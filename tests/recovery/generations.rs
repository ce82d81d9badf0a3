//! `gridseal backup` and `gridseal recover`.

use std::sync::atomic::{AtomicU64, Ordering};

use phrases::phrase;

use super::*;
use crate::common::Plan;

/// Snapshots, new segments and archive files all the time.
const BUSY: &str = "[log]\nsnapshot_after_entries = 20\nkeep_entries = 5\nsegment_bytes = 65536\n[archive]\nafter_epochs = 0\n";

fn backup(cluster: &Cluster, name: &str) -> String {
    let path = cluster.path(name).display().to_string();
    assert_says(run(cluster, &["backup", &path]), 0, &[phrase!("no secret keys")]);
    path
}

fn files(dir: &Path) -> Vec<std::path::PathBuf> {
    let paths = std::fs::read_dir(dir)
        .expect("a directory")
        .map(|entry| entry.expect("an entry").path());
    let mut all: Vec<_> = paths
        .flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] })
        .collect();
    all.sort();
    all
}

#[test]
fn a_backup_under_load_has_all_that_was_acknowledged_and_what_follows_is_abandoned() {
    let mut cluster = Plan::nodes(3).options(BUSY).start();
    let all = cluster.ids();
    let kept: Vec<Value> = (1..=12).map(|epoch| seal(&cluster, &all, epoch, 7)).collect();
    // A backup has only the archive files that its snapshot refers to, and the archiver runs at low priority.
    for &node in &all {
        eventually("the first epoch is archived", SOON, || {
            let listed = cluster.try_call(node, "balancing.epochs", &json!({"before": 2, "limit": 1}))?;
            (listed.body[0]["archived"] == true).then_some(())
        });
    }
    cluster.drop_log(&all);
    let (booked, limit) = (AtomicU64::new(0), AtomicU64::new(u64::MAX));
    let (acknowledged, path) = std::thread::scope(|scope| {
        scope.spawn(|| {
            for number in (1..=20_000).take_while(|number| *number <= limit.load(Ordering::SeqCst)) {
                let value = json!({"meterId": "shop", "epoch": 100, "consumption": 1, "label": "used"});
                cluster
                    .persist(&all, "balancing.addSettlement", &value, &format!("load-{number}"))
                    .ok();
                booked.store(number, Ordering::SeqCst);
            }
        });
        eventually("values are booked", SOON, || {
            (booked.load(Ordering::SeqCst) > 30).then_some(())
        });
        let done = (booked.load(Ordering::SeqCst), backup(&cluster, "backup"));
        limit.store(0, Ordering::SeqCst);
        done
    });
    let copied = files(Path::new(&path));
    assert!(
        copied
            .iter()
            .any(|file| file.extension().is_some_and(|kind| kind == "parquet")),
        "{copied:?}"
    );
    assert!(
        copied
            .iter()
            .all(|file| file.extension().is_none_or(|kind| kind != "key")),
        "{copied:?}"
    );
    let lost = seal(&cluster, &all, 13, 2000);
    let old_id = event_id(&cluster, 1);

    let recover = ["recover", "--from", &path];
    assert_says(run(&cluster, &recover), 1, &[phrase!("the cluster is working")]);
    kill_all(&mut cluster);
    let before = files(&cluster.path("data"));
    assert_stderr_says(run(&cluster, &recover), 1, &["lost-actions: ", "node-1/disk"]);
    let recover = [&recover[..], &["--accept", "lost-actions"]].concat();
    assert_says(run(&cluster, &recover), 2, &[phrase!("May be lost"), "--yes"]);
    assert_eq!(files(&cluster.path("data")), before);
    assert_says(
        run(&cluster, &[&recover[..], &["--yes"]].concat()),
        0,
        &[phrase!("Generation 1")],
    );
    start(&mut cluster, &all);

    let journal = cluster.ok(2, "balancing.journal", &json!({"assetId": "shop", "epoch": 100}));
    assert!(journal["statements"].as_array().expect("statements").len() as u64 >= acknowledged);
    for (epoch, before) in (1..).zip(&kept) {
        assert_eq!(proof(&cluster, 1 + epoch % 3, epoch)["seal"], before["seal"]);
    }
    let new = seal(&cluster, &all, 13, 500);
    assert!(gets_gap(&cluster, 2, &old_id));
    assert_eq!(cluster.status(3).expect("it runs")["generation"]["number"], 1);
    assert_says(verify(&cluster, &[&new], &[]), 0, &[phrase!("generation 1")]);
    assert_says(
        verify(&cluster, &[&kept[0], &proof(&cluster, 3, 12), &new], &[]),
        0,
        &[phrase!("all 3 seals")],
    );
    assert_says(
        verify(&cluster, &[&lost, &new], &[]),
        1,
        &[phrase!("ABANDONED: the seal in line 1")],
    );
    let mut forged = new.clone();
    forged["generation"]["lineage"][0]["block"] = json!(1);
    assert_says(verify(&cluster, &[&forged], &[]), 1, &["`generation`"]);

    // The same backup once more is a second history.
    kill_all(&mut cluster);
    assert_says(
        run(&cluster, &[&recover[..], &["--yes"]].concat()),
        0,
        &[phrase!("from before generation 1")],
    );
    start(&mut cluster, &all);
    let sibling = seal(&cluster, &all, 14, 1);
    assert_says(
        verify(&cluster, &[&new, &sibling], &[]),
        1,
        &["CONTRADICTION", phrase!("two different recoveries")],
    );
}

#[test]
fn with_tls_empty_disks_accept_the_keys_of_the_recovery_and_the_old_generation_stops() {
    let mut cluster = Plan::nodes(3).options("[tls]\npeers = \"required\"\n").start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    kill_all(&mut cluster);
    copy(&cluster.path("data"), &cluster.path("machine-3"));
    // The only node with data gets a key that the genesis doesn't have.
    assert_eq!(
        gridseal(&["keys", "renew", "--id", "1", "--data", &cluster.data()]).code,
        0
    );
    std::fs::remove_file(cluster.path("data/node-1/node.old")).expect("the old key");
    assert_says(
        run(&cluster, &["recover", "--id", "1", "--yes"]),
        0,
        &[phrase!("Generation 1")],
    );
    start(&mut cluster, &[1, 2]);
    seal(&cluster, &[1, 2], 2, 7);

    remove(&cluster, "machine-3/node-3/has-run");
    std::fs::remove_file(cluster.path("machine-3/node-3/disk/location")).expect("the stamp");
    let old = cluster.path("machine-3").display().to_string();
    let output = cluster.cli(&["node", "--id", "3", "--data", &old]);
    assert_stderr_says(output, 4, &[phrase!("the cluster was recovered")]);
}

#[test]
fn a_node_of_the_old_generation_cannot_rejoin() {
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    kill_all(&mut cluster);
    copy(&cluster.path("data"), &cluster.path("machine-3"));
    assert_says(
        run(&cluster, &["recover", "--id", "1", "--yes"]),
        0,
        &[phrase!("Generation 1")],
    );
    start(&mut cluster, &[1, 2]);

    // Its machine has not heard of the recovery.
    remove(&cluster, "machine-3/node-3/has-run");
    std::fs::remove_file(cluster.path("machine-3/node-3/disk/location")).expect("the stamp");
    let old = cluster.path("machine-3").display().to_string();
    let output = cluster.cli(&["node", "--id", "3", "--data", &old]);
    assert_stderr_says(
        output,
        4,
        &[phrase!("the cluster was recovered"), "generation.json"],
    );
    // It has generation.json, and still its old disk.
    copy(&cluster.path("data/generation.json"), &cluster.path("machine-3"));
    let output = cluster.cli(&["node", "--id", "3", "--data", &old]);
    assert_stderr_says(output, 2, &[phrase!("belongs to generation 0"), phrase!("mv ")]);

    cluster.restart(3);
    seal(&cluster, &[3, 1, 2], 2, 7);
}

#[test]
fn the_last_survivor_keeps_every_acknowledged_write_and_gets_new_peers() {
    let mut cluster = Plan::nodes(3).start();
    let before = seal(&cluster, &[1, 2, 3], 1, 7);
    let survivor = cluster.leader(&[1, 2, 3]) % 3 + 1;
    let value = json!({"meterId": "roof", "epoch": 2, "consumption": 40, "label": "solar"});
    cluster
        .persist(&[survivor], "balancing.addSettlement", &value, "last")
        .ok();
    cluster.kill9(survivor);
    kill_all(&mut cluster);
    let others: Vec<u64> = cluster
        .ids()
        .into_iter()
        .filter(|node| *node != survivor)
        .collect();
    others
        .iter()
        .for_each(|node| remove(&cluster, &format!("data/node-{node}")));
    cluster.join(4);

    let nodes = [survivor, others[0], 4];
    let list = nodes.map(|node| node.to_string()).join(",");
    let removed = format!("revoked: {}", others[1]);
    assert_says(
        run(&cluster, &["recover", "--nodes", &list, "--yes"]),
        0,
        &[phrase!("a new key"), &removed],
    );
    start(&mut cluster, &nodes);
    cluster
        .persist(&[4], "balancing.addSettlement", &value, "last")
        .ok();
    let mut after = seal(&cluster, &nodes, 2, 2);
    assert_eq!(after["seal"]["energy_in"], 42, "the last write counts, and once");

    assert_says(
        verify(&cluster, &[&before, &after], &[]),
        0,
        &[phrase!("traced to your genesis")],
    );
    // Earlier releases send no links.
    after.as_object_mut().expect("a proof").remove("links");
    assert_says(
        verify(&cluster, &[&before, &after], &[]),
        1,
        &[phrase!("line 2"), phrase!("not on your list")],
    );
    let keys = cluster.path("keys.json");
    std::fs::write(&keys, cluster.ok(4, "cluster.voters", &json!({})).to_string()).expect("the file");
    let both = verify(
        &cluster,
        &[&before, &after],
        &["--keys", &keys.display().to_string()],
    );
    assert_says(both, 0, &[phrase!("all 2 seals")]);
}

#[test]
fn a_disk_on_another_volume_stays_there() {
    let mut cluster = Plan::nodes(1).prepare();
    let volume = cluster.path("volume");
    std::fs::create_dir(&volume).expect("a directory");
    std::os::unix::fs::symlink(&volume, cluster.path("data/node-1/disk")).expect("a link");
    cluster.restart(1);
    let before = seal(&cluster, &[1], 1, 7);
    cluster.kill9(1);
    assert_says(run(&cluster, &["recover", "--yes"]), 0, &["disk/before-"]);
    assert_eq!(files(&volume.join("snapshot")).len(), 1);
    cluster.restart(1);
    assert_eq!(proof(&cluster, 1, 1), before);
    assert_eq!(notices(&cluster, 1), "[]");
}

#[test]
fn mistakes_with_backups_are_refused_and_change_nothing() {
    let mut cluster = Plan::nodes(1).prepare();
    let unused = cluster.path("unused").display().to_string();
    assert_says(
        run(&cluster, &["backup", &unused]),
        2,
        &[phrase!("has no data of any node")],
    );
    cluster.restart(1);
    seal(&cluster, &[1], 1, 7);
    let path = backup(&cluster, "backup");
    assert_says(
        run(&cluster, &["backup", &path]),
        2,
        &[phrase!("never overwrites")],
    );
    assert_says(
        run(&cluster, &["backup", &unused, "--id", "2"]),
        2,
        &[phrase!("node 2")],
    );
    cluster.kill9(1);
    let output = cluster.cli(&["up", "--no-demo", "--data", &path]);
    assert_stderr_says(output, 2, &[phrase!("this is a backup"), "recover --from"]);

    let before = files(&cluster.path("data"));
    let recover =
        |from: &str, more: &[&str]| run(&cluster, &[&["recover", "--yes", "--from", from], more].concat());
    assert_says(recover(&unused, &[]), 2, &["unused"]);
    assert_says(recover(&path, &["--nodes", "1,7"]), 2, &[phrase!("no node 7")]);
    let other = Plan::nodes(1).start();
    assert_says(
        recover(&backup(&other, "backup"), &[]),
        2,
        &[phrase!("another cluster")],
    );
    let output = cluster.cli(&["recover", "--yes", "--from", &path, "--data", &unused]);
    assert_stderr_says(output, 2, &["admin.key", phrase!("no secret keys")]);

    let segment = files(&cluster.path("backup/log")).pop().expect("a segment");
    let whole = std::fs::read(&segment).expect("the segment");
    std::fs::write(&segment, &whole[..whole.len() / 2]).expect("write");
    assert_says(recover(&path, &[]), 2, &["incomplete"]);
    let mut flipped = whole;
    flipped[200] ^= 1;
    std::fs::write(&segment, flipped).expect("write");
    assert_says(recover(&path, &[]), 2, &["corrupt"]);
    assert_eq!(files(&cluster.path("data")), before);
    assert!(!cluster.path("unused").exists());
}
