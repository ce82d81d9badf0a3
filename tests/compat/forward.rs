//! Opens the forwarder's folder and the node that `forward.sh` had an earlier build write.

use std::fs::{self, File};

use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::market::with_node;
use super::parties::{FIRST, check_responses, run, run_json, start};
use crate::common::Output;
use crate::common::parties::Party;

/// Takes the changelog's upgrade step: each meter without a limit states the former default.
pub(super) fn state_limits(node: &Party) {
    let file = node.dir.join("forward.toml");
    let text = fs::read_to_string(&file).expect("the forwarder's file");
    let mut config: toml::Table = text.parse().expect("TOML");

    for meter in config["meter"].as_array_mut().expect("meters") {
        let meter = meter.as_table_mut().expect("a meter");
        meter.entry("max_kw").or_insert(100.into());
    }
    fs::write(file, config.to_string()).expect("written");
}

/// Seals these epochs, and returns the asset's bill for them.
pub(super) fn bill(node: &Party, asset: &str, first: u64, last: u64) -> Value {
    let period = format!("--from {first} --to {last}");
    run(node, &format!("seal {period}"));
    run_json(
        node,
        &format!("bill {asset} {period} --wait --timeout 60 --format json"),
    )
}

fn forward_later_messages(node: &Party) {
    let output = crate::common::program()
        .args(["forward", "--stdin"])
        .current_dir(&node.dir)
        .stdin(File::open(node.dir.join("later.txt")).expect("the messages"))
        .output()
        .expect("the binary runs");
    assert!(output.status.success(), "{output:?}");
}

/// Runs a check in a copy of each fixture from release 0.6.0 on, which added the backup.
fn since_0_6(check: impl Fn(&mut [Party; 1])) {
    with_node("forward.tar.gz", |nodes| {
        if nodes[0].dir.join("backup").exists() {
            check(nodes);
        }
    });
}

#[test]
fn a_forwarder_remembers_its_sources_and_its_mark() {
    since_0_6(|nodes| {
        start(nodes);
        let [node] = &*nodes;
        for file in ["forward.toml", "later.txt"] {
            let text = fs::read_to_string(node.dir.join(file)).expect(file);
            fs::write(node.dir.join(file), text.replace("tele/barn", "tele/shed")).expect(file);
        }
        state_limits(node);
        forward_later_messages(node);

        let [stored, delivered, after_edit] = [FIRST + 3, FIRST + 4, FIRST + 108].map(|epoch| {
            let line = format!("call balancing.journal assetId=barn epoch={epoch}");
            run_json(node, &line)["statements"].take()
        });
        let mark = stored[1]["label"].as_str().expect("the folder's mark");
        assert_eq!(delivered[1]["label"], mark);
        assert_eq!(after_edit, json!([]), "the new topic starts a new baseline");
    });
}

#[test]
fn a_proof_links_a_renewed_key_to_the_genesis() {
    since_0_6(|nodes| {
        run(&nodes[0], "verify endorsed.json --genesis data/genesis.json");
    });
}

#[test]
fn a_backup_supplies_its_cluster_file() {
    since_0_6(|nodes| {
        let [node] = &*nodes;
        fs::remove_file(node.dir.join("cluster.toml")).expect("the cluster file");
        let Output { code, stdout, stderr } = node.run(&["recover", "--from", "backup", "--yes"]);
        assert!(
            code == 2 && stderr.contains("backup/cluster.toml"),
            "{stdout}{stderr}"
        );
    });
}

#[test]
fn a_forwarder_delivers_its_stored_backlog_and_continues() {
    with_node("forward.tar.gz", |nodes| {
        start(nodes);
        let [node] = &*nodes;

        state_limits(node);

        // The input is empty, so all totals come from the folder.
        run(node, "forward --stdin");
        let remarks = json!([{"remark": "estimated", "first": FIRST + 50, "last": FIRST + 53}]);
        // In each of 108 epochs, the barn feeds in 300 Wh, of which the dairy buys 200 Wh at 0.15.
        for (asset, field, kwh, due) in [
            ("barn", "fedInKwh", "32.400", "-3.240000"),
            ("dairy", "drawnKwh", "21.600", "3.240000"),
        ] {
            let mut expected = json!({"final": true, "due": due, "period": {"remarks": remarks}});
            expected["period"][field] = json!(kwh);
            assert_unchanged(asset, &expected, &bill(node, asset, FIRST, FIRST + 107));
        }

        // One more reading of each register completes an epoch that begins with the last stored reading.
        forward_later_messages(node);
        assert_unchanged(
            "the next epoch",
            &json!({"due": "-0.030000", "period": {"fedInKwh": "0.300", "remarks": []}}),
            &bill(node, "barn", FIRST + 108, FIRST + 108),
        );
    });
}

#[test]
fn a_node_keeps_its_empty_blocks_and_marked_totals() {
    with_node("forward.tar.gz", |nodes| {
        start(nodes);
        let [node] = &*nodes;
        check_responses(node, node, "said.jsonl");

        let reading = |epoch: u64, wh: u64| {
            let time = epoch * 900_000;
            format!("call --json metering.updateReading meterId=dairy time={time} reading={wh}")
        };
        run(node, &reading(FIRST - 1, 0));
        let line = reading(FIRST + 5, 1_200);
        let Output { code, stdout, stderr } = node.run(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 1, "{stdout}{stderr}");
        // The first of these epochs is marked in the snapshot, and the last in the log.
        assert_unchanged(
            "the refusal",
            &json!({"error": {"code": "covered_by_totals", "first": FIRST, "last": FIRST + 3}}),
            &serde_json::from_str::<Value>(&stdout).expect("JSON"),
        );
        run(node, "audit");
    });
}
