//! Damaged archive files are found although nobody reads them, and a file that all nodes have lost stops none.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde_json::json;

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
    let body = json!({"assetId": "pv", "balancerule": {"to": "seller"}});
    write(&cluster, "asset.upsert", &body, "rule");
    settle_and_seal(&cluster, START..=START + 24);
    archived(&cluster, &[1, 2, 3], 16);
    cluster.drop_log(&[1, 2, 3]);
    cluster
}

/// A node's file with the statements of the first day.
fn first_file(cluster: &Cluster, id: u64) -> PathBuf {
    let mut files = files(cluster, id).into_iter();
    files
        .find(|path| name(path).contains("statements"))
        .expect("a file")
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

    let late = json!({"meterId": "pv", "epoch": FIRST_DAY, "consumption": 7, "label": "late"});
    let of_asset = json!({"assetId": "pv", "epoch": FIRST_DAY});
    for (id, action, body) in [
        (1, "balancing.addSettlement", &late),
        (2, "audit.approve", &of_asset),
        (3, "balancing.sealEpoch", &json!({"epoch": FIRST_DAY})),
    ] {
        // A busy machine may need longer for asking the others than a request may take.
        let refused = eventually("the file is named", SOON, || {
            let response = cluster.call(id, action, body);
            assert_ne!(response.status, 200, "{action}");
            response.body["error"]["file"].is_string().then_some(response)
        });
        assert_eq!((refused.status, refused.code()), (503, "archive_damaged"));
        assert_eq!(refused.body["error"]["file"], name(&file));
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
