//! Opens the clusters and the backup that `parties.sh` had an earlier build write.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use local_cluster::free_address;
use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::{Call, extract, fixtures, fixtures_since, recorded};
use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::parties::{NAMES, Parties, Party};
use crate::common::{Output, eventually};

/// The first epoch with values, 2024-06-01T10:00Z. It is archived in a group.
pub(super) const FIRST: u64 = 1_908_040;

/// The recordings have values for only a few epochs of the periods that they bill.
const ACCEPT: &str = "--accept missing-values";

/// Replaces the addresses in the parties' cluster files with free ones.
pub(super) fn relocate(parties: &[Party]) {
    let mut text = fs::read_to_string(parties[0].dir.join("cluster.toml")).expect("the cluster file");
    for Party { id, api, .. } in parties {
        text = text.replace(&format!("127.0.86.{id}:23000"), api).replace(
            &format!("127.0.86.{id}:24000"),
            &free_address().expect("a free port"),
        );
    }
    for party in parties {
        fs::write(party.dir.join("cluster.toml"), &text).expect("the cluster file");
    }
}

fn unpack(archive: &Path) -> Parties {
    let dir = tempfile::tempdir().expect("a temporary directory");
    extract(archive, dir.path());
    extract(&archive.with_file_name("documents.tar.gz"), dir.path());
    let all = [0, 1, 2].map(|place| Party::new(dir.path().join(NAMES[place]), place as u64 + 1));
    relocate(&all);
    Parties { all, dir }
}

/// Starts the nodes of a fixture. It is a copy of nodes that had stopped for good, so its operators may end
/// their wait.
fn start_copies(parties: &mut [Party]) {
    parties.iter_mut().for_each(Party::spawn);
    for party in parties.iter().filter(|party| !party.genesis().development) {
        let mark = party.dir.join(format!("data/node-{}/disk/copy", party.id));
        eventually("the node listens, and has no mark of a copy", SOON, || {
            TcpStream::connect(&party.api).ok()?;
            (!mark.exists() || fs::remove_dir_all(&mark).is_ok()).then_some(())
        });
    }
    parties.iter_mut().for_each(Party::wait_ready);
}

/// Starts the nodes, and waits until the ledger's time has jumped from the fixture's to the present.
pub(super) fn start(parties: &mut [Party]) {
    start_copies(parties);
    for party in parties {
        eventually("the ledger's time has caught up", SOON, || {
            let healthy = party.run(&["status"]).code == 0;
            (healthy && party.now() > ledger::Timestamp::ZERO.plus((FIRST + 96 * 40) * 900_000)).then_some(())
        });
    }
}

#[track_caller]
pub(super) fn run(party: &Party, line: &str) -> String {
    party.ok(&line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
pub(super) fn run_json(party: &Party, line: &str) -> Value {
    serde_json::from_str(&run(party, line)).expect("JSON")
}

/// Compares a node's responses to `reader` with those in the file.
pub(super) fn check_responses(node: &Party, reader: &Party, file: &str) {
    let key = reader.key("work.key");
    for Call {
        action,
        body,
        response,
    } in recorded(&node.dir.join(file))
    {
        let request = Request::post(&node.api, &action, &body).local();
        let current = node.with_token(&key, request).send().expect("a response").ok();
        assert_unchanged(&format!("node {}, {action} {body}", node.id), &response, &current);
    }
}

/// Compares the output of a `log` command with the list in the file.
pub(super) fn check_log(party: &Party, line: &str, file: &str) {
    let recorded = fs::read(party.dir.join(file)).expect(file);
    let recorded = serde_json::from_slice(&recorded).expect("JSON");
    let current: Vec<Value> = run(party, line)
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    assert!(current.iter().all(|action| action["text"].is_string()));
    assert_unchanged(line, &recorded, &Value::Array(current));
}

/// Corrects an archived epoch with the stored roles and contract, bills the difference to the earlier build's
/// bill, and audits the log.
fn continue_trading([_, factory, grid]: &[Party; 3], recoveries: u64) {
    let value = format!("meterId=coop/roof epoch={FIRST} drawn=-500 label=day");
    run(
        grid,
        &format!("call balancing.setSettlement {value} --key work.key"),
    );
    let (key, correction) = (
        factory.key("work.key"),
        json!({"assetId": "factory/plant", "epoch": FIRST, "version": 1}),
    );
    eventually("the correction is certified", SOON, || {
        factory
            .read(&key, "balancing.proof", &correction)
            .is_ok()
            .then_some(())
    });

    let since = "--since ../corrected.proof.json";
    let period = "--from 2024-06-01 --to 2024-06-01 --zone Europe/Vienna";
    let bill = run(
        factory,
        &format!("bill factory/plant {period} {since} {ACCEPT} --key work.key --out new --format csv"),
    );
    // 1 kWh less at 0.40.
    assert!(
        bill.lines()
            .any(|row| row.contains(",due,") && row.contains("-0.400000")),
        "{bill}"
    );
    run(
        factory,
        &format!("verify new.proof.json new.html {since} --genesis ../genesis.json"),
    );
    assert_eq!(
        run_json(grid, "audit --json --key work.key")["recoveries"],
        recoveries
    );
}

#[test]
fn a_jointly_founded_cluster_opens_and_continues() {
    for archive in fixtures("parties.tar.gz") {
        let mut parties = unpack(&archive);

        // Without a majority the ledger's time stands still, so the pending action in this node's snapshot
        // has not expired.
        let [coop, factory, _] = &mut parties.all;
        coop.spawn();
        eventually("node 1 has loaded its snapshot", SOON, || {
            let genesis = Request::post(&coop.api, "cluster.genesis", &json!({}));
            genesis.send().filter(|response| response.is_ok())
        });
        check_responses(coop, factory, "../pending.jsonl");
        coop.kill9();

        start(&mut parties.all);
        for node in &parties.all {
            check_responses(node, &parties.all[2], "../said.jsonl");
        }
        let pending = run_json(&parties.all[1], "pending --json --key work.key");
        assert_eq!(pending["actions"], json!([]), "it has expired by now: {pending}");
        continue_trading(&parties.all, 1);
    }
}

#[test]
fn both_parties_change_a_ppa_with_stored_versions() {
    for archive in fixtures_since([0, 7, 0], "parties.tar.gz") {
        let mut parties = unpack(&archive);
        start(&mut parties.all);
        let [coop, factory, _] = &parties.all;
        let change = format!(
            "ppa change wind --price 10ct --from {} --key work.key",
            FIRST + 14
        );
        for party in [coop, factory] {
            run(party, &change);
        }
        let since = "--since ../repriced.proof.json";
        let bill = run(
            factory,
            &format!(
                "bill factory/mill --month 2024-06 {since} {ACCEPT} --wait --key work.key --out new --format csv"
            ),
        );
        // Two epochs of 0.8 kWh, at 0.10 instead of 0.35.
        assert!(
            bill.lines()
                .any(|row| row.contains(",due,") && row.contains("-0.400000")),
            "{bill}"
        );
        run(
            factory,
            &format!("verify new.proof.json new.invoice.html {since} --genesis ../genesis.json"),
        );
    }
}

#[test]
fn a_backup_passes_the_audit_and_is_restored() {
    for archive in fixtures("parties.tar.gz") {
        let mut parties = unpack(&archive);
        let [coop, factory, grid] = &parties.all;
        let report = fs::read(parties.dir.path().join("audit.json")).expect("the audit's report");
        let report = serde_json::from_slice(&report).expect("JSON");
        assert_unchanged(
            "the audit",
            &report,
            &run_json(grid, "audit --from ../backup --json"),
        );

        for party in &parties.all {
            fs::remove_dir_all(party.dir.join(format!("data/node-{}/disk", party.id))).expect("its disk");
        }
        run(coop, "recover --from ../backup --yes");
        run(grid, "recover --sign ../coop/data/recovery.json --yes");
        run(coop, "recover --from ../backup --signed data/recovery.json --yes");
        for other in [factory, grid] {
            let file = "data/generation.json";
            fs::copy(coop.dir.join(file), other.dir.join(file)).expect(file);
        }
        start(&mut parties.all);
        continue_trading(&parties.all, 2);
    }
}

#[test]
fn the_log_of_a_backup_has_the_same_signers_and_results() {
    for archive in fixtures_since([0, 8, 0], "parties.tar.gz") {
        let parties = unpack(&archive);
        let line = "log --from ../backup -n 1000 --zone Europe/Vienna --json";
        check_log(&parties.all[2], line, "../log.json");
    }
}

#[test]
fn a_host_is_restored_with_the_certificates_and_key_files_of_its_backup() {
    for archive in fixtures_since([0, 8, 0], "parties.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(&archive, dir.path());
        let hosts = [Party::new(dir.path().join("new"), 1)];
        let [new] = &hosts;
        let old = dir.path().join("host");
        let backup = old.join("backup");

        let manifest = fs::read(backup.join("backup.json")).expect("the manifest");
        let manifest: Value = serde_json::from_slice(&manifest).expect("JSON");
        let keys = ["data/admin.key", "data/https.key", "data/node-1/node.key"];
        assert_eq!(manifest["private_files"], json!(keys));
        fs::create_dir_all(new.dir.join("data/node-1")).expect("a directory");
        for key in keys {
            fs::copy(old.join(key), new.dir.join(key)).expect(key);
        }
        fs::copy(backup.join("cluster.toml"), new.dir.join("cluster.toml")).expect("the cluster file");
        relocate(&hosts);

        let recover = ["recover", "--from", "../host/backup", "--yes"];
        let Output { code, stdout, stderr } = new.run(&recover);
        assert!(
            code == 2 && stderr.contains("backup/certificates.pem"),
            "{stdout}{stderr}"
        );
        fs::copy(backup.join("certificates.pem"), new.dir.join("certificates.pem"))
            .expect("the certificates");
        // The node isn't started, because its certificate has expired since.
        new.ok(&recover);
    }
}

#[test]
fn a_node_connects_with_its_registered_key_after_two_renewals() {
    for archive in fixtures("parties.tar.gz") {
        let mut parties = unpack(&archive);
        let [renewed, keys] = ["renewed", "data/node-2"].map(|folder| parties.all[1].dir.join(folder));
        // Releases up to 0.5.0 kept only one earlier key.
        if !renewed.exists() {
            continue;
        }
        for file in ["node.key", "node.old", "node.old-1"] {
            fs::rename(renewed.join(file), keys.join(file)).expect(file);
        }
        start_copies(&mut parties.all);
    }
}

/// The rules that a genesis names: bytes 8 to 11 of its salt.
fn genesis_rules(node: &Party) -> u32 {
    let genesis = fs::read(node.dir.join("data/genesis.json")).expect("the genesis");
    let genesis: Value = serde_json::from_slice(&genesis).expect("JSON");
    let salt = genesis["salt"].as_str().expect("a salt");
    u32::from_str_radix(&salt[16..24], 16).expect("hexadecimal digits")
}

#[test]
fn a_cluster_with_rules_in_its_genesis_opens_and_continues() {
    for archive in fixtures("parties.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(&archive, dir.path());
        let mut nodes = [Party::new(dir.path().join("single"), 1)];
        relocate(&nodes);
        start(&mut nodes);
        let [node] = &nodes;
        check_responses(node, node, "said.jsonl");
        assert_eq!(
            run_json(node, "rules show --json")["in_force"],
            genesis_rules(node)
        );
        run(
            node,
            &format!("call balancing.setSettlement meterId=roof epoch={FIRST} drawn=-7 label=day"),
        );
        let corrected = run_json(
            node,
            &format!("call balancing.correct assetId=roof epoch={FIRST}"),
        );
        assert_eq!(corrected["version"], 1, "{corrected}");
    }
}

#[test]
fn epochs_keep_their_rules_in_a_cluster_that_adopted_rules_3() {
    // Release 0.2.0 had no rules 3.
    let has_rules_3 = |archive: &PathBuf| !archive.ends_with("68c8688/parties.tar.gz");
    for archive in fixtures("parties.tar.gz").into_iter().filter(has_rules_3) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(&archive, dir.path());
        let mut nodes = [Party::new(dir.path().join("upgraded"), 1)];
        relocate(&nodes);
        start(&mut nodes);
        let [node] = &nodes;
        check_responses(node, node, "said.jsonl");

        // The shop draws 200 Wh. Under rules 2 it also buys the flat's 1,000 Wh.
        for (epoch, expected) in [(FIRST, 1_200), (FIRST + 1, 200)] {
            let value = format!("meterId=shop epoch={epoch} drawn=200 label=day");
            run(node, &format!("call balancing.setSettlement {value}"));
            run(node, &format!("call balancing.sealEpoch epoch={epoch}"));
            let journal = run_json(
                node,
                &format!("call balancing.journal assetId=shop epoch={epoch}"),
            );
            let statements = journal["statements"].as_array().expect("statements").iter();
            let bought: u64 = statements
                .filter(|statement| statement["contractId"] == "roof-shop")
                .map(|statement| statement["energy"].as_u64().expect("energy"))
                .sum();
            assert_eq!(bought, expected, "{journal}");
        }
        run(node, "audit");
    }
}
