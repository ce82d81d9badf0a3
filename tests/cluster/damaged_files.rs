//! Damaged archive files are found although nobody reads them, and a file that all nodes have lost stops none.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::archive::{archived, files, metric, settle_and_seal, write};
use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually, program};

use phrases::{Says as _, phrase};

/// An epoch in 2024 at which a group of files begins.
const START: u64 = 1_900_008;
/// An epoch of that group, and one of the next.
const FIRST_DAY: u64 = START + 6;
const SECOND_DAY: u64 = START + 9;

/// Three nodes that have archived two groups of eight epochs.
fn with_two_archived_days() -> Cluster {
    let cluster = Plan::nodes(3).options("[archive]\nafter_epochs = 8\n").start();
    archive_two_days(&cluster);
    cluster
}

fn archive_two_days(cluster: &Cluster) {
    let body = json!({"assetId": "pv", "balancerule": {"to": "seller"}});
    write(cluster, "asset.upsert", &body, "rule");
    settle_and_seal(cluster, START..=START + 24);
    archived(cluster, &[1, 2, 3], 16);
    cluster.drop_log(&[1, 2, 3]);
}

fn late_value(epoch: u64) -> Value {
    json!({"meterId": "pv", "epoch": epoch, "consumption": 7, "label": "late"})
}

/// Waits until a node shows the [`late_value`].
#[track_caller]
fn has_late_value(cluster: &Cluster, id: u64, epoch: u64) {
    eventually(&format!("node {id} has the late value"), SOON, || {
        let response =
            cluster.try_call(id, "balancing.journal", &json!({"assetId": "pv", "epoch": epoch}))?;
        (response.is_ok() && response.body.to_string().contains("\"late\"")).then_some(())
    });
}

/// Waits until a node refuses a request for lack of this file. A busy machine may need longer for asking the
/// others than a request may take.
#[track_caller]
fn is_refused_for(cluster: &Cluster, id: u64, action: &str, body: &Value, file: &Path) {
    let refused = eventually("the file is named", SOON, || {
        let response = cluster.try_call(id, action, body)?;
        assert_ne!(response.status, 200, "{action}");
        response.body["error"]["file"].is_string().then_some(response)
    });
    assert_eq!((refused.status, refused.code()), (503, "archive_damaged"));
    assert_eq!(refused.body["error"]["file"], name(file));
}

/// A node's file with the statements of the first day.
fn first_file(cluster: &Cluster, id: u64) -> PathBuf {
    let mut files = files(cluster, id).into_iter();
    files
        .find(|path| name(path).contains("statements"))
        .expect("a file")
}

/// The last index that a node's newest snapshot covers.
fn newest_snapshot(cluster: &Cluster, id: u64) -> Option<u64> {
    let folder = fs::read_dir(cluster.path(&format!("data/node-{id}/disk/snapshot"))).ok()?;
    let index = |path: PathBuf| name(&path).strip_suffix(".snap")?.parse().ok();
    folder.flatten().filter_map(|file| index(file.path())).max()
}

fn name(path: &Path) -> String {
    path.file_name().expect("a name").to_string_lossy().into_owned()
}

/// Damages a file, or undoes that.
fn flip_bit(path: &Path) {
    let mut content = fs::read(path).expect("the file");
    content[100] ^= 1;
    fs::write(path, content).expect("written");
}

/// Forwards counter readings of a new meter for the epochs from `FIRST_DAY` to `SECOND_DAY`.
fn forward(cluster: &Cluster) -> Output {
    let config = "[[meter]]\nid = 'heat'\ntopic = 'heat'\nunit = 'Wh'\nmax_kw = 100\ntime = 't'\n\
                  registers = [{ direction = 'drawn', path = 'wh' }]\n";
    fs::write(cluster.path("forward.toml"), config).expect("written");
    let reading = |epoch: u64| format!("heat {}\n", json!({"t": epoch * 900, "wh": epoch * 10}));
    let lines: String = (FIRST_DAY..=SECOND_DAY + 1).map(reading).collect();
    fs::write(cluster.path("lines"), lines).expect("written");

    let mut command = program();
    command.args([
        "forward",
        "--key",
        "data/gateway.key",
        "--cluster",
        &cluster.file(),
    ]);
    command.current_dir(cluster.path(""));
    command.stdin(File::open(cluster.path("lines")).expect("the file"));
    command.output().expect("it runs").into()
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_repairs_a_file_that_nobody_reads_and_an_audit_finds_one_in_a_backup() {
    let mut cluster = with_two_archived_days();
    let file = first_file(&cluster, 1);
    let intact = fs::read(&file).expect("the file");
    cluster.kill9(1);
    flip_bit(&file);
    cluster.restart(1);

    eventually("the file is repaired", SOON, || {
        metric(&cluster, 1, "archive_repaired_files_total").filter(|files| *files == 1)
    });
    assert_eq!(fs::read(&file).expect("the file"), intact);
    assert_eq!(metric(&cluster, 1, "archive_epoch_loads_total"), Some(0));
    eventually("the pass has ended", SOON, || {
        cluster.ok(1, "cluster.status", &json!({}))["storage_checked_at"].as_u64()
    });
    cluster.status_shows(0, &["checked", phrase!(" ago")]);

    let backup = cluster.path("backup").display().to_string();
    let data = cluster.data();
    assert_eq!(
        cluster
            .cli(&["backup", &backup, "--id", "1", "--data", &data])
            .code,
        0
    );
    let audit = || cluster.cli(&["audit", "--from", &backup, "--data", &data]);
    // The exit code says that this cluster has no log to audit.
    let Output { code, stdout, stderr } = audit();
    assert!(
        code == 2 && stdout.says(phrase!("All 4 archive file(s) are intact")),
        "{stdout}{stderr}"
    );

    flip_bit(&cluster.path("backup/archive").join(name(&file)));
    let Output { code, stderr, .. } = audit();
    let flipped = name(&file);
    assert!(
        code == 1 && stderr.says(phrase!("{flipped} is corrupt", flipped)),
        "{stderr}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_day_that_all_nodes_have_lost_is_refused_until_its_file_is_restored() {
    let mut cluster = with_two_archived_days();
    cluster.set_options("[archive]\nafter_epochs = 8\n[seal]\nauto = true\n");
    for id in cluster.ids() {
        cluster.kill9(id);
        cluster.restart(id);
    }
    let journal =
        |id: u64, epoch: u64| cluster.ok(id, "balancing.journal", &json!({"assetId": "pv", "epoch": epoch}));

    // The nodes still have the epoch in their caches, from which they could apply an entry only until their
    // next restart.
    for id in cluster.ids() {
        journal(id, FIRST_DAY);
    }
    let file = first_file(&cluster, 1);
    for id in cluster.ids() {
        flip_bit(&first_file(&cluster, id));
    }

    let late = late_value(FIRST_DAY);
    let of_asset = json!({"assetId": "pv", "epoch": FIRST_DAY});
    for (id, action, body) in [
        (1, "balancing.addSettlement", &late),
        (2, "audit.approve", &of_asset),
        (3, "balancing.sealEpoch", &json!({"epoch": FIRST_DAY})),
    ] {
        is_refused_for(&cluster, id, action, body, &file);
    }

    // The contract makes the epochs of both days due for an automatic seal, the lost one first.
    let contract = json!({
        "contractId": "sun", "assetId": "seller", "partnerId": "load", "direction": "to", "energy": 100,
        "valid_from": FIRST_DAY, "valid_until": SECOND_DAY + 1, "delivery": "firm",
    });
    write(&cluster, "contract.add", &contract, "contract");
    let has_delivered = |epoch: u64| {
        let response = cluster.call(
            1,
            "balancing.journal",
            &json!({"assetId": "load", "epoch": epoch}),
        );
        response.body.to_string().contains("sun").then_some(())
    };
    eventually("the second day is sealed again", SOON, || {
        has_delivered(SECOND_DAY)
    });

    let Output { code, stderr, .. } = forward(&cluster);
    assert!(code == 1 && stderr.says(phrase!("booked 2 total(s)")), "{stderr}");
    assert!(
        stderr.says(phrase!("2 total(s) of heat wait")) && stderr.contains(&name(&file)),
        "{stderr}"
    );
    for id in cluster.ids() {
        journal(id, SECOND_DAY);
    }

    // One copy is enough.
    flip_bit(&file);
    eventually("the first day is sealed again", SOON, || has_delivered(FIRST_DAY));
    cluster.status_shows(0, &[]);
    write(&cluster, "balancing.addSettlement", &late, "late");
    let Output { code, stderr, .. } = forward(&cluster);
    assert!(code == 0 && stderr.says(phrase!("booked 2 total(s)")), "{stderr}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_restarts_by_a_peers_snapshot_if_a_corrected_day_is_lost_everywhere() {
    let mut cluster = with_two_archived_days();
    let copies = [1, 2, 3].map(|id| first_file(&cluster, id));
    write(
        &cluster,
        "balancing.addSettlement",
        &late_value(FIRST_DAY),
        "late",
    );
    write(
        &cluster,
        "balancing.sealEpoch",
        &json!({"epoch": FIRST_DAY}),
        "correct",
    );
    cluster.certified(&[1, 2, 3], 26);
    eventually("the correction is archived", SOON, || {
        (1..=3).all(|id| files(&cluster, id).len() > 4).then_some(())
    });

    cluster.kill9(3);
    for copy in &copies {
        fs::remove_file(copy).expect("removed");
    }
    cluster.restart(3);
    assert!(cluster.log(3).says(phrase!("received a snapshot")));

    // It takes part in everything else, and from now on it restarts without help.
    cluster.kill9(1);
    cluster.kill9(3);
    cluster.restart(3);
    cluster
        .persist(&[3], "balancing.addSettlement", &late_value(SECOND_DAY), "second")
        .ok();
    has_late_value(&cluster, 3, SECOND_DAY);
    assert_eq!(cluster.status(3).expect("it answers")["alarms"], json!([]));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_nodes_that_all_replay_an_entry_with_a_lost_file_name_it_and_go_on_once_it_is_back() {
    let mut cluster = with_two_archived_days();
    let file = first_file(&cluster, 1);
    write(
        &cluster,
        "balancing.addSettlement",
        &late_value(FIRST_DAY),
        "late",
    );
    for id in cluster.ids() {
        has_late_value(&cluster, id, FIRST_DAY);
    }

    for id in cluster.ids() {
        cluster.kill9(id);
        flip_bit(&first_file(&cluster, id));
    }
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    let file_name = name(&file);
    let waits = |id: u64| phrase!("Node {id} waits for the archive file {file_name}", id, file_name);
    cluster.status_shows(3, &[waits(1), waits(2), waits(3)]);
    is_refused_for(
        &cluster,
        2,
        "balancing.addSettlement",
        &late_value(SECOND_DAY),
        &file,
    );

    flip_bit(&file);
    for id in cluster.ids() {
        cluster.wait_ready(id);
        has_late_value(&cluster, id, FIRST_DAY);
    }
    cluster.status_shows(0, &[]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_nodes_that_have_noticed_a_loss_can_all_restart() {
    let mut cluster = with_two_archived_days();
    let file = first_file(&cluster, 1);
    let booked = write(
        &cluster,
        "balancing.addSettlement",
        &late_value(FIRST_DAY),
        "late",
    );
    for id in cluster.ids() {
        has_late_value(&cluster, id, FIRST_DAY);
    }
    for id in cluster.ids() {
        flip_bit(&first_file(&cluster, id));
    }

    is_refused_for(&cluster, 1, "balancing.addSettlement", &late_value(START), &file);
    for id in cluster.ids() {
        eventually("a snapshot covers the late value", SOON, || {
            newest_snapshot(&cluster, id).filter(|index| Some(*index) >= booked["index"].as_u64())
        });
    }

    for id in cluster.ids() {
        cluster.kill9(id);
    }
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.wait_ready(id);
        has_late_value(&cluster, id, FIRST_DAY);
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_with_different_files_a_majority_decides_and_the_other_node_takes_a_snapshot() {
    let mut cluster = Plan::nodes(3).options("[archive]\nafter_epochs = 8\n").start();
    cluster.set_options("[archive]\nafter_epochs = 4\n");
    cluster.kill9(1);
    cluster.restart(1);
    archive_two_days(&cluster);
    let [own, shared, copy] = [1, 2, 3].map(|id| first_file(&cluster, id));
    assert_ne!(name(&own), name(&shared));

    flip_bit(&shared);
    flip_bit(&copy);
    let late = late_value(START);
    is_refused_for(&cluster, 1, "balancing.addSettlement", &late, &shared);

    flip_bit(&shared);
    flip_bit(&own);
    cluster
        .persist(&[2], "balancing.addSettlement", &late, "late")
        .ok();
    for id in cluster.ids() {
        has_late_value(&cluster, id, START);
    }
    assert!(cluster.log(1).says(phrase!("received a snapshot")));
    cluster.status_shows(0, &[]);
}

#[test]
fn a_lost_day_makes_a_nearby_bill_unchecked_only_if_it_could_show_a_flaw() {
    let cluster = Plan::nodes(1).options("[archive]\nafter_epochs = 8\n").start();
    let ppa = json!({
        "contractId": "sun", "assetId": "roof", "partnerId": "mill", "direction": "to", "delivery": "matched",
        "energy": 100_000, "price": 1_000_000, "valid_from": START,
    });
    cluster.ok(1, "contract.add", &ppa);
    for epoch in START..=START + 32 {
        let value =
            |meter, drawn| json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "meter"});
        // In the third epoch the plant has no value, which only other days can show to be a night.
        let mut values = vec![value("mill", 1_000)];
        values.extend((epoch != START + 2).then(|| value("roof", -1_000)));
        cluster.ok(1, "balancing.setSettlements", &json!(values));
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch, "brief": true}));
    }
    archived(&cluster, &[1], 24);
    let mut statements = files(&cluster, 1);
    statements.retain(|file| name(file).contains("statements"));
    let second_day = &statements[1];
    flip_bit(second_day);

    let bill = |first: u64, accept: &[&str]| {
        let order =
            json!({"assetId": "mill", "from": START + first, "to": START + first + 3, "accept": accept});
        cluster.call(1, "balancing.bill", &order)
    };
    bill(4, &[]).ok();
    assert_eq!(bill(8, &[]).body["error"]["file"], name(second_day));
    for first in [0, 16] {
        let refused = bill(first, &["missing-values"]);
        assert_eq!(refused.code(), "has_causes", "{}", refused.body);
        let text = refused.body.to_string();
        assert!(
            text.contains("unchecked") && text.contains(&name(second_day)),
            "{text}"
        );
        bill(first, &["missing-values", "unchecked"]).ok();
    }

    flip_bit(second_day);
    bill(16, &[]).ok();
}
