//! Opens an earlier build's data directory, compares the responses with that build's, and continues writing
//! to it.

use std::path::Path;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::market::with_copy;
use super::parties::{self, FIRST, run};
use super::{Call, adopted, extract, fixtures, forward, imported, recorded, versions};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Output, Plan, eventually, gridseal};

/// Small files, so that a little work fills several of each kind.
pub(crate) const OPTIONS: &str =
    "[log]\nsegment_bytes = 65536\n[archive]\nafter_epochs = 4\ncorrectable_seals = 0\n";

/// Asks a node for what it has. Linearizable reads would cost a round of messages each.
fn ask(cluster: &Cluster, id: u64, action: &str, body: &Value) -> Value {
    let answer = Request::post(&cluster.api(id), action, body).local().send();
    answer.expect("an answer").ok()
}

/// What a node says of every journal, seal and proof, and of what led to them:
/// `[action, parameters, answer]`.
pub(crate) fn responses(cluster: &Cluster, id: u64) -> Vec<Value> {
    let mut lines = Vec::new();
    // From here on it has all that was acknowledged.
    cluster.ok(id, "balancing.late", &json!({}));
    let mut ask = |action: &str, body: Value| {
        let answer = ask(cluster, id, action, &body);
        lines.push(json!([action, body, answer]));
        answer
    };
    ask("cluster.blocks", json!({"limit": 1000}));
    ask("contract.list", json!({}));
    ask("meritorder.get", json!({"assetId": "house"}));
    ask("balancing.late", json!({}));
    let assets = ask("asset.find", json!({}));
    let assets: Vec<&str> = assets
        .as_array()
        .expect("assets")
        .iter()
        .filter_map(|asset| asset["assetId"].as_str())
        .collect();
    for (action, body) in adopted::questions().into_iter().chain(versions::questions()) {
        ask(action, body);
    }
    for epoch in (96..=120).chain(imported::epochs()).chain(versions::EPOCHS) {
        for asset in &assets {
            let of = json!({"assetId": asset, "epoch": epoch});
            let journal = ask("balancing.journal", of.clone());
            let Some(newest) = journal["version"].as_u64() else {
                continue;
            };
            for version in 0..=newest {
                ask(
                    "balancing.proof",
                    json!({"assetId": asset, "epoch": epoch, "version": version}),
                );
            }
        }
    }
    lines
}

/// The cluster of an archive, as it was left, running on ports of today.
pub(crate) fn start(archive: &Path) -> Cluster {
    let mut cluster = Plan::nodes(2).rules(1).options(OPTIONS).prepare();
    std::fs::remove_dir_all(cluster.data()).expect("the new cluster's data");
    extract(archive, &cluster.path("."));
    for id in [1, 2] {
        cluster.spawn(id);
    }
    for id in [1, 2] {
        cluster.wait_ready(id);
    }
    cluster
}

pub(crate) fn opens(archive: &Path) {
    let mut cluster = start(archive);
    let recorded = recorded(&cluster.path("said.jsonl"));
    for id in [1, 2] {
        cluster.ok(id, "balancing.late", &json!({}));
        for Call {
            action,
            body,
            response,
        } in &recorded
        {
            let current = ask(&cluster, id, action, body);
            assert_unchanged(&format!("node {id}, {action} {body}"), response, &current);
        }
    }
    proves(&cluster, 96, "--genesis", "genesis.json");

    // It goes on: late values are corrected, what is open is sealed, and both nodes sign.
    let blocks = cluster.certified(&[1, 2], 1).len();
    let settlement = json!({"meterId": "roof", "epoch": 113, "consumption": 5, "label": "virtual_1"});
    cluster.ok(2, "balancing.addSettlement", &settlement);
    for epoch in [101, 112, 113] {
        let sealed = cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
        assert!(
            !sealed["seals"].as_array().expect("seals").is_empty(),
            "epoch {epoch}: {sealed}"
        );
    }
    let chain = cluster.certified(&[1, 2], blocks + 3);
    assert_eq!(chain.last().expect("a block")["signatures"], 2);
    for id in [1, 2] {
        assert!(cluster.terminate(id).success(), "node {id}");
        cluster.restart(id);
    }
    assert_eq!(cluster.certified(&[1, 2], blocks + 3), chain);

    // It adopts newer rules: what is sealed keeps its own, what comes follows the new ones.
    let in_force = cluster.status(1).expect("the status")["rules"]["in_force"].as_u64();
    if in_force.expect("the rules") <= 2 {
        cluster.adopt_rules(2);
    }
    for epoch in [101, 114] {
        let settlement = json!({"meterId": "roof", "epoch": epoch, "consumption": 5, "label": "virtual_1"});
        cluster.ok(2, "balancing.addSettlement", &settlement);
        let sealed = cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));
        assert_ne!(sealed["seals"], json!([]), "epoch {epoch}: {sealed}");
    }
    let chain = cluster.certified(&[1, 2], blocks + 5);
    assert_eq!(chain.last().expect("a block")["signatures"], 2);

    // Under the newest rules both nodes sign the same digest of the old data, and the old archive files pass
    // a recovery's check.
    cluster.adopt_rules(6);
    // One of two voters has a new key, which the other can't endorse alone.
    super::generate::member(&cluster, &["endorse"]);
    for id in [1, 2] {
        cluster.ok(id, "balancing.late", &json!({}));
    }
    cluster.drop_log(&[1, 2]);
    cluster.ids().into_iter().for_each(|id| cluster.kill9(id));
    let Output { code, stdout, stderr } = cluster.cli(&["recover", "--yes", "--data", &cluster.data()]);
    assert!(
        code == 0 && stdout.omits(phrase!("has no certificate")),
        "{stdout}{stderr}"
    );
}

/// The proof of a seal holds against keys that the data directory has.
fn proves(cluster: &Cluster, epoch: u64, by: &str, keys: &str) {
    let proof = cluster.ok(
        1,
        "balancing.proof",
        &json!({"assetId": "house", "epoch": epoch, "version": 0}),
    );
    let file = cluster.path("proof.json");
    std::fs::write(&file, proof.to_string()).expect("the proof");
    let keys = cluster.path("data").join(keys);
    let Output { code, stdout, stderr } = gridseal(&[
        "verify",
        &file.display().to_string(),
        by,
        &keys.display().to_string(),
    ]);
    assert!(code == 0 && stdout.contains("VALID"), "{stdout}{stderr}");
}

#[test]
fn compact_tables_are_read_corrected_and_accepted_by_a_recovery() {
    for archive in fixtures("compact.tar.gz") {
        with_copy(&archive, |nodes| {
            parties::start(nodes);
            let [node] = nodes;
            for Call {
                action,
                body,
                response,
            } in recorded(&node.dir.join("said.jsonl"))
            {
                let current = Request::post(&node.api, &action, &body)
                    .send()
                    .expect("a response")
                    .ok();
                assert_unchanged(&format!("{action} {body}"), &response, &current);
            }

            // There were 24 epochs of 100 Wh, two of which were corrected to 150 and two to 120.
            let late = format!("meterId=mill epoch={} drawn=3 label=late", FIRST + 1);
            run(node, &format!("call balancing.setSettlement {late}"));
            let bill = forward::bill(node, "mill", FIRST, FIRST + 23);
            assert_eq!(bill["period"]["drawnKwh"], "2.543", "{bill}");
            run(node, "audit");

            eventually("the late files are merged into their groups", SOON, || {
                run(node, "member snapshot --id 1");
                let files =
                    std::fs::read_dir(node.dir.join("data/node-1/disk/archive")).expect("the archive");
                let mut names = files.flatten().map(|file| file.file_name());
                names
                    .all(|name| !name.to_string_lossy().contains("-late-"))
                    .then_some(())
            });

            // A recovery writes the files again, and compares them.
            node.kill9();
            run(node, "recover --yes");
        });
    }
}
