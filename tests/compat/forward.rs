//! Opens the forwarder's folder and the node that `forward.sh` had an earlier build write.

use std::fs::File;
use std::process::Command;

use serde_json::{Value, json};

use super::differences::assert_unchanged;
use super::market::with_node;
use super::parties::{FIRST, check_responses, run, run_json, start};
use crate::common::binary;
use crate::common::parties::Party;

/// Seals these epochs, and returns the asset's bill for them.
fn bill(node: &Party, asset: &str, first: u64, last: u64) -> Value {
    let period = format!("--from {first} --to {last}");
    run(node, &format!("seal {period}"));
    run_json(
        node,
        &format!("bill {asset} {period} --wait --timeout 60 --format json"),
    )
}

#[test]
fn a_forwarder_delivers_its_stored_backlog_and_continues() {
    with_node("forward.tar.gz", |nodes| {
        start(nodes);
        let [node] = &*nodes;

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
        let output = Command::new(binary())
            .args(["forward", "--stdin"])
            .current_dir(&node.dir)
            .stdin(File::open(node.dir.join("later.txt")).expect("the messages"))
            .output()
            .expect("the binary runs");
        assert!(output.status.success(), "{output:?}");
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
        let (code, out, error) = node.run(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 1, "{out}{error}");
        // The first of these epochs is marked in the snapshot, and the last in the log.
        assert_unchanged(
            "the refusal",
            &json!({"error": {"code": "covered_by_totals", "first": FIRST, "last": FIRST + 3}}),
            &serde_json::from_str::<Value>(&out).expect("JSON"),
        );
        run(node, "audit");
    });
}
