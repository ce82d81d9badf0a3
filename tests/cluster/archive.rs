//! Archived epochs can still be read, proved and corrected, survive kill -9, and are transferred to a node
//! that joins.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

const OPTIONS: &str = "[log]\nsnapshot_after_entries = 40\nkeep_entries = 5\nsegment_bytes = 65536\n\
                       [archive]\nafter_epochs = 2\nkeep_seals = 8\nmost_seals = 12\n";

pub(super) fn write(cluster: &Cluster, action: &str, body: &Value, key: &str) -> Value {
    cluster.persist(&[1, 2, 3], action, body, key).ok()
}

pub(super) fn settle_and_seal(cluster: &Cluster, epochs: std::ops::RangeInclusive<u64>) {
    for epoch in epochs {
        for meter in ["pv", "load"] {
            let consumption = if meter == "pv" { 500 + epoch } else { 300 };
            let body = json!({"meterId": meter, "epoch": epoch, "consumption": consumption, "label": "l"});
            write(
                cluster,
                "balancing.addSettlement",
                &body,
                &format!("{meter} {epoch}"),
            );
        }
        let sealed = write(
            cluster,
            "balancing.sealEpoch",
            &json!({"epoch": epoch}),
            &format!("seal {epoch}"),
        );
        assert!(
            sealed["seals"].as_array().is_some_and(|seals| seals.len() >= 3),
            "{sealed}"
        );
    }
}

pub(super) fn metric(cluster: &Cluster, id: u64, name: &str) -> Option<u64> {
    let text = Request::get(&cluster.api(id), "/metrics").send()?.body;
    let text = text.as_str()?.to_owned();
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix(&format!("gridseal_{name} ")))?;
    line.trim().parse().ok()
}

/// The archiver yields to all other work, so on a busy machine only each of its steps has a deadline.
pub(super) fn archived(cluster: &Cluster, ids: &[u64], least: u64) {
    for &id in ids {
        let mut done = None;
        while done < Some(least) {
            let what = format!("node {id} has archived {least} epochs, and not only {done:?}");
            done = Some(eventually(&what, SOON, || {
                metric(cluster, id, "archived_epochs").filter(|epochs| Some(*epochs) > done)
            }));
        }
    }
}

/// Everything that can be asked of an epoch, by asset and action.
fn shown(cluster: &Cluster, id: u64, epoch: u64) -> BTreeMap<(&'static str, &'static str), Value> {
    let mut all = BTreeMap::new();
    for asset in ["pv", "seller", "load"] {
        let of = json!({"assetId": asset, "epoch": epoch});
        for action in ["balancing.journal", "balancing.proof", "balancing.isSealed"] {
            all.insert((asset, action), cluster.ok(id, action, &of));
        }
        let mut balance = cluster.ok(id, "balancing.sealedBalance", &of);
        // Each node signs its own.
        strip(&mut balance);
        all.insert((asset, "balancing.sealedBalance"), balance);
        let mut latest = cluster.ok(
            id,
            "balancing.latestBalances",
            &json!({"assetId": asset, "before": epoch + 1, "n": 2}),
        );
        strip(&mut latest);
        all.insert((asset, "balancing.latestBalances"), latest);
    }
    all
}

fn strip(value: &mut Value) {
    match value {
        Value::Array(list) => list.iter_mut().for_each(strip),
        Value::Object(fields) => {
            fields.remove("seal");
        }
        _ => {}
    }
}

pub(super) fn files(cluster: &Cluster, id: u64) -> Vec<PathBuf> {
    let dir = cluster
        .path("data")
        .join(format!("node-{id}"))
        .join("disk")
        .join("archive");
    let found = std::fs::read_dir(&dir).expect("the archive");
    let mut files: Vec<PathBuf> = found.map(|file| file.expect("a file").path()).collect();
    files.sort();
    files
}

fn names(directory: &Path) -> Vec<String> {
    let found = std::fs::read_dir(directory).expect("the archive");
    let name = |file: std::fs::DirEntry| file.file_name().to_string_lossy().into_owned();
    let mut names: Vec<String> = found.map(|file| name(file.expect("a file"))).collect();
    names.sort();
    names
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_backup_has_damaged_files_repaired_and_status_counts_the_lost_ones_until_they_are_back() {
    let cluster = Plan::nodes(3).options("[archive]\nafter_epochs = 2\n").start();
    let body = json!({"assetId": "pv", "balancerule": {"to": "seller"}});
    write(&cluster, "asset.upsert", &body, "rule");
    settle_and_seal(&cluster, 2..=6);
    archived(&cluster, &[1, 2, 3], 2);
    cluster.drop_log(&[1]);
    let data = cluster.data();
    let backup = |name: &str| {
        let to = cluster.path(name).display().to_string();
        cluster.cli(&["backup", &to, "--id", "1", "--data", &data])
    };
    assert_eq!(backup("first").code, 0);
    let saved = names(&cluster.path("first/archive"));
    let on_node = |id: u64, name: &str| cluster.path(&format!("data/node-{id}/disk/archive/{name}"));
    let read = |path: PathBuf| std::fs::read(path).expect("the file");

    // The background check would otherwise find the damage first. Its next pass is a minute away.
    eventually("the first check of the files", SOON, || {
        cluster.ok(1, "cluster.status", &json!({}))["storage_checked_at"].as_u64()
    });

    // The node's own key is enough.
    std::fs::rename(cluster.path("data/admin.key"), cluster.path("admin.key")).expect("moved");
    let intact = read(on_node(1, &saved[0]));
    let mut damaged = intact.clone();
    damaged[intact.len() / 2] ^= 1;
    std::fs::write(on_node(1, &saved[0]), &damaged).expect("written");
    std::fs::remove_file(on_node(1, &saved[1])).expect("removed");
    let Output { code, stderr, .. } = backup("second");
    assert!(
        code == 0 && stderr.times_said(phrase!("has repaired it")) == 2,
        "{stderr}"
    );
    assert_eq!(read(cluster.path("second/archive").join(&saved[0])), intact);

    for id in cluster.ids() {
        std::fs::write(on_node(id, &saved[0]), &damaged).expect("written");
    }
    let Output { code, stderr, .. } = backup("third");
    assert!(
        code == 2 && stderr.contains(&saved[0]) && stderr.says(phrase!("earlier backup")),
        "{stderr}"
    );
    assert!(!cluster.path("third").exists());
    let shown = cluster.status_shows(1, &[phrase!("Node 1 has 1 damaged or missing archive file")]);
    assert!(
        !shown.contains(&saved[0]) && shown.omits(phrase!("isn't ready")),
        "{shown}"
    );

    std::fs::write(on_node(1, &saved[0]), &intact).expect("written");
    cluster.status_shows(0, &[]);
}

/// The files hold each row once, so the same files mean that no row is there twice.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_all_nodes_have_the_same_groups_after_a_correction_a_crash_and_a_snapshot_transfer() {
    let options = "[log]\nkeep_entries = 5\n[archive]\nafter_epochs = 8\n";
    let mut cluster = Plan::nodes(3).options(options).start();
    let body = json!({"assetId": "pv", "balancerule": {"to": "seller"}});
    write(&cluster, "asset.upsert", &body, "rule");
    settle_and_seal(&cluster, 8..=32);
    archived(&cluster, &[1, 2, 3], 16);
    let on_disk = |cluster: &Cluster, id: u64| names(&cluster.path(&format!("data/node-{id}/disk/archive")));
    let groups = on_disk(&cluster, 1);
    assert_eq!(groups.len(), 4, "{groups:?}");

    let late = json!({"meterId": "pv", "epoch": 12, "consumption": 7, "label": "late"});
    write(&cluster, "balancing.addSettlement", &late, "late");
    // Node 2 restarts from a snapshot with the late value, and node 1 from the log.
    cluster.drop_log(&[2]);
    write(&cluster, "balancing.sealEpoch", &json!({"epoch": 12}), "correct");
    cluster.certified(&[1, 2, 3], 26);
    archived(&cluster, &[1, 2, 3], 16);
    // While the ledger is locked, the metric repeats its value from before the correction.
    let expected = eventually("node 1 has replaced the first group's files", SOON, || {
        cluster.drop_log(&[1]);
        let found = on_disk(&cluster, 1);
        groups[..2]
            .iter()
            .all(|old| !found.contains(old))
            .then_some(found)
    });
    assert_eq!(expected[2..], groups[2..]);
    assert!(
        expected[..2]
            .iter()
            .all(|name| name.starts_with("0000000000008-0000000000015-")),
        "{expected:?}"
    );
    let corrected = shown(&cluster, 1, 12);
    assert_eq!(
        corrected[&("pv", "balancing.journal")]["version"],
        1,
        "{corrected:?}"
    );

    for id in [1, 2] {
        cluster.kill9(id);
        cluster.restart(id);
    }
    cluster.kill9(3);
    settle_and_seal(&cluster, 33..=35);
    cluster.certified(&[1, 2], 29);
    cluster.drop_log(&[1, 2]);
    cluster.restart(3);
    cluster.certified(&[1, 2, 3], 29);
    assert!(
        cluster.log(3).says(phrase!("received a snapshot")),
        "the log still reached back"
    );
    archived(&cluster, &[1, 2, 3], 16);
    for id in cluster.ids() {
        eventually(&format!("node {id} has only {expected:?}"), SOON, || {
            cluster.drop_log(&[id]);
            (on_disk(&cluster, id) == expected).then_some(())
        });
        assert_eq!(shown(&cluster, id, 12), corrected, "node {id}");
    }
    let backup = cluster.path("backup");
    let Output { code, stdout, stderr } =
        cluster.cli(&["backup", &backup.display().to_string(), "--data", &cluster.data()]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert_eq!(names(&backup.join("archive")), expected);

    // A group's file is repaired as a whole. Without the restart, the node would answer from the table that
    // it has just decoded.
    cluster.kill9(3);
    let damaged = files(&cluster, 3).remove(0);
    let content = std::fs::read(&damaged).expect("the file");
    std::fs::write(&damaged, vec![0; content.len()]).expect("the file");
    cluster.restart(3);
    assert_eq!(shown(&cluster, 3, 15), shown(&cluster, 1, 15));
    assert_eq!(std::fs::read(&damaged).expect("the file"), content);
}

/// A counter is read once a month, and the epochs between went into the archive long ago.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_reading_reaches_back_over_more_archived_epochs_than_may_come_back_at_once() {
    const FIRST: u64 = 1_900_000;
    const COUNT: u64 = 90;
    let cluster = Plan::nodes(1).options("[archive]\nafter_epochs = 0\n").start();
    let others = (FIRST..FIRST + COUNT)
        .map(|epoch| json!({"meterId": "other", "epoch": epoch, "drawn": 5, "label": "l"}));
    cluster.ok(1, "balancing.setSettlements", &others.collect());
    for epoch in FIRST..FIRST + COUNT {
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch, "brief": true}));
    }
    archived(&cluster, &[1], COUNT - 5);
    let read = |epoch: u64, reading: u64| {
        let body = json!({"meterId": "flat", "reading": reading, "time": epoch * 900_000});
        cluster.ok(1, "metering.updateReading", &body)
    };
    read(FIRST, 1_000);
    let last = read(FIRST + COUNT, 10_001);
    assert_eq!(
        (&last["consumption"], &last["processed"]),
        (&json!(9_001), &json!(true))
    );
    let drawn = |epoch: u64| {
        let journal = cluster.ok(
            1,
            "balancing.journal",
            &json!({"assetId": "flat", "epoch": epoch}),
        );
        journal["statements"][0]["energy"].as_u64().expect("a part of it")
    };
    assert_eq!((FIRST..FIRST + COUNT).map(drawn).sum::<u64>(), 9_001);
    assert_eq!(cluster.status(1).expect("it answers")["alarms"], json!([]));
}

#[test]
fn a_signed_reading_after_a_long_gap_is_booked_in_stages_or_not_at_all() {
    const FIRST: u64 = 1_900_000;
    const COUNT: u64 = 90;
    let cluster = Plan::nodes(1).options("[archive]\nafter_epochs = 0\n").start();
    let total =
        |meter, epoch| json!({"meterId": meter, "epoch": epoch, "drawn": 5, "label": "l", "flow": "drawn"});
    let others = (FIRST..FIRST + COUNT).map(|epoch| total("other", epoch));
    let totals = others.chain([total("imported", FIRST + COUNT - 1)]);
    cluster.ok(1, "balancing.setSettlements", &totals.collect());
    for epoch in FIRST..FIRST + COUNT {
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch, "brief": true}));
    }
    archived(&cluster, &[1], COUNT - 5);
    let key = cluster.path("data/admin.key").display().to_string();
    let read = |meter: &str, epochs: u64, reading: u64, expected: &str| {
        let time = (FIRST + epochs) * 900_000;
        let command = format!("call metering.updateReading meterId={meter} reading={reading} time={time}");
        let Output { stdout, stderr, .. } =
            cluster.cli(&Vec::from_iter(command.split(' ').chain(["--key", &key])));
        assert!(
            stdout.contains(expected) || stderr.contains(expected),
            "{stdout}{stderr}"
        );
        cluster.ok(1, "metering.lastReading", &json!({"meterId": meter}))["virtual_0"].clone()
    };
    for meter in ["flat", "imported"] {
        read(meter, 0, 1_000, r#""processed": true"#);
    }
    assert_eq!(read("imported", COUNT, 10_001, "metering.exchange"), 0);
    assert_eq!(read("flat", COUNT, 999, r#""reason": "lower""#), 0);
    assert_eq!(read("flat", COUNT, 10_001, r#""consumption": 9001"#), 9_001);
    // One log entry can't fill so many epochs.
    assert_eq!(
        read("flat", COUNT + 10_001, 20_000, r#""consumption": 9999"#),
        19_000
    );
    assert_eq!(cluster.status(1).expect("it answers")["alarms"], json!([]));
}

#[test]
fn archived_epochs_are_read_proved_corrected_restarted_and_handed_on() {
    let mut cluster = Plan::nodes(3).options(OPTIONS).start();
    for (asset, to) in [("pv", "seller"), ("seller", "grid")] {
        let body = json!({"assetId": asset, "balancerule": {"to": to}});
        write(&cluster, "asset.upsert", &body, &format!("rule {asset}"));
    }
    let contract = json!({"assetId": "seller", "partnerId": "load", "direction": "to", "energy": 200, "contractId": "ppa"});
    write(&cluster, "contract.add", &contract, "contract");
    settle_and_seal(&cluster, 1..=2);
    cluster.certified(&[1, 2, 3], 2);
    let before = shown(&cluster, 1, 2);
    settle_and_seal(&cluster, 3..=20);
    cluster.certified(&[1, 2, 3], 20);
    archived(&cluster, &[1, 2, 3], 16);

    // As before, on every node, before and after all of them were killed.
    let proofs = |all: &BTreeMap<_, Value>| Vec::from_iter(all.values().map(|value| value["seal"].clone()));
    for id in cluster.ids() {
        let now = shown(&cluster, id, 2);
        assert_eq!(proofs(&now), proofs(&before), "node {id}");
        for action in ["balancing.journal", "balancing.sealedBalance"] {
            assert_eq!(now[&("pv", action)], before[&("pv", action)]);
        }
        assert!(!files(&cluster, id).is_empty());
    }
    let settled = shown(&cluster, 1, 5);
    for id in cluster.ids() {
        cluster.kill9(id);
    }
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.wait_ready(id);
    }
    cluster.certified(&[1, 2, 3], 20);
    archived(&cluster, &[1, 2, 3], 16);
    for id in cluster.ids() {
        assert_eq!(shown(&cluster, id, 5), settled, "node {id}");
    }
    let proof = cluster.ok(2, "balancing.proof", &json!({"assetId": "seller", "epoch": 5}));
    std::fs::write(cluster.path("proof.json"), proof.to_string()).expect("a file");
    let genesis = cluster.path("data").join("genesis.json").display().to_string();
    let Output { code, stdout, stderr } = gridseal(&[
        "verify",
        &cluster.path("proof.json").display().to_string(),
        "--genesis",
        &genesis,
    ]);
    assert_eq!(code, 0, "{stdout}{stderr}");

    // A late value and its correction, long after.
    let late = json!({"meterId": "pv", "epoch": 5, "consumption": 7, "label": "late"});
    write(&cluster, "balancing.addSettlement", &late, "late");
    let listed = cluster.ok(3, "balancing.late", &json!({"epoch": 5}));
    assert!(listed.to_string().contains("\"late\""), "{listed}");
    let corrected = write(&cluster, "balancing.sealEpoch", &json!({"epoch": 5}), "correct");
    assert!(
        corrected["seals"]
            .as_array()
            .is_some_and(|seals| seals.len() >= 2),
        "{corrected}"
    );
    cluster.certified(&[1, 2, 3], 21);
    for id in cluster.ids() {
        let journal = cluster.ok(id, "balancing.journal", &json!({"assetId": "pv", "epoch": 5}));
        assert_eq!(journal["version"], 1, "{journal}");
        let old = cluster.ok(
            id,
            "balancing.proof",
            &json!({"assetId": "pv", "epoch": 5, "version": 0}),
        );
        assert_eq!(old["seal"], settled[&("pv", "balancing.proof")]["seal"]);
        eventually("it is thawed for that", SOON, || {
            metric(&cluster, id, "archive_epoch_thaws_total").filter(|thaws| *thaws > 0)
        });
    }
    archived(&cluster, &[1, 2, 3], 17);
    settle_and_seal(&cluster, 21..=24);
    cluster.certified(&[1, 2, 3], 25);
    archived(&cluster, &[1, 2, 3], 20);

    // A node that joins has it all.
    let key = cluster.join(4);
    let (peer, data) = (cluster.peer(4), cluster.data());
    let add = [
        "member", "--data", &data, "add", "--id", "4", "--peer", &peer, "--key", &key,
    ];
    let Output { code, stdout, stderr } = cluster.cli(&add);
    assert_eq!(code, 0, "{stdout}{stderr}");
    cluster.drop_log(&[1, 2, 3]);
    cluster.spawn(4);
    cluster.wait_ready(4);
    cluster.certified(&[1, 2, 3, 4], 25);
    assert!(
        cluster.log(4).says(phrase!("received a snapshot")),
        "the log still reached back: this tested nothing"
    );
    for epoch in [2, 5, 9] {
        assert_eq!(
            shown(&cluster, 4, epoch),
            shown(&cluster, 1, epoch),
            "epoch {epoch}"
        );
    }
    assert!(!files(&cluster, 4).is_empty());

    // A damaged file is never served: the node gets it again from another.
    let damaged = files(&cluster, 4).into_iter().next().expect("a file");
    let content = std::fs::read(&damaged).expect("the file");
    let mut changed = content.clone();
    // In the file's first epoch.
    changed[100] ^= 1;
    std::fs::write(&damaged, changed).expect("the file");
    let name = damaged
        .file_name()
        .expect("a name")
        .to_string_lossy()
        .into_owned();
    let epoch: u64 = name
        .split('-')
        .next()
        .expect("the epoch")
        .parse()
        .expect("a number");
    // What was shown may still be in memory; a restart forgets it.
    cluster.kill9(4);
    cluster.restart(4);
    let of = json!({"assetId": "pv", "epoch": epoch});
    assert_eq!(
        cluster.ok(4, "balancing.journal", &of),
        cluster.ok(1, "balancing.journal", &of)
    );
    assert_eq!(std::fs::read(&damaged).expect("the file"), content);
    assert_eq!(metric(&cluster, 4, "archive_repaired_files_total"), Some(1));
    let log = cluster.log(4);
    assert!(log.contains(&name) && log.contains("corrupt"), "{log}");

    // So it is with one that is gone when the node starts. While nobody has it, what is in it can't be read,
    // and the node serves everything else.
    cluster.kill9(4);
    let same = |file: &PathBuf| file.file_name() == damaged.file_name();
    let others: Vec<PathBuf> = [1, 2, 3]
        .into_iter()
        .flat_map(|id| files(&cluster, id))
        .filter(same)
        .collect();
    assert!(!others.is_empty(), "no other node has {name}");
    for file in others.iter().chain([&damaged]) {
        std::fs::remove_file(file).expect("the file");
    }
    cluster.restart(4);
    let refused = cluster.call(4, "balancing.journal", &of);
    assert_eq!(refused.status, 503, "{}", refused.body);
    assert_eq!(
        refused.body["error"]["code"], "archive_damaged",
        "{}",
        refused.body
    );
    assert!(refused.body.to_string().contains(&name), "{}", refused.body);
    assert_eq!(metric(&cluster, 4, "archive_damaged_files"), Some(1));
    cluster.ok(4, "balancing.journal", &json!({"assetId": "pv", "epoch": 24}));
    for file in &others {
        std::fs::write(file, &content).expect("the file");
    }
    eventually("it is fetched again", SOON, || {
        metric(&cluster, 4, "archive_damaged_files").filter(|files| *files == 0)
    });
    assert_eq!(
        cluster.ok(4, "balancing.journal", &of),
        cluster.ok(1, "balancing.journal", &of)
    );
}

/// Each brings its whole epoch back into memory, on every node, before anything else is applied.
#[test]
fn late_values_are_taken_for_so_many_archived_epochs_at_once() {
    const MAX_ARCHIVED: usize = 64;
    let cluster = Plan::nodes(1)
        .options("[archive]\nafter_epochs = 0\nkeep_seals = 0\n")
        .start();
    let epochs = MAX_ARCHIVED as u64 + 1;
    let values = |upto: u64, label: &str| -> Value {
        let value = |epoch| json!({"meterId": "m", "epoch": epoch, "consumption": 5, "label": label});
        (1..=upto).map(value).collect()
    };
    cluster.ok(1, "balancing.addSettlements", &values(epochs, "first"));
    for epoch in 1..=epochs {
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch, "brief": true}));
    }
    archived(&cluster, &[1], epochs);

    let refused = cluster.call(1, "balancing.addSettlements", &values(epochs, "late"));
    assert_eq!((refused.status, refused.code()), (413, "too_many_archived"));
    assert_eq!(refused.body["error"]["needed"], epochs);
    assert_eq!(refused.body["error"]["limit"], MAX_ARCHIVED);
    assert_eq!(
        metric(&cluster, 1, "archive_epoch_thaws_total"),
        Some(0),
        "nothing was done"
    );
    let accepted = cluster.ok(
        1,
        "balancing.addSettlements",
        &values(MAX_ARCHIVED as u64, "late"),
    );
    assert_eq!(accepted["accepted"], MAX_ARCHIVED);
    let journal = cluster.ok(
        1,
        "balancing.journal",
        &json!({"assetId": "m", "epoch": MAX_ARCHIVED}),
    );
    assert_eq!(journal["statements"].as_array().map(Vec::len), Some(2));
}
