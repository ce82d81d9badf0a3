//! Opens the markets that `market.sh` and `backing.sh` had an earlier build run. In most books of the first,
//! `roof` sells 800 Wh at 0.125.

use std::path::Path;

use phrases::{Says as _, phrase};
use serde_json::Value;

use super::parties::{FIRST, check_responses, relocate, run, run_json, start};
use super::{extract, fixtures};
use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::Party;

/// The books that were open: one in the snapshot, one in the log.
const OPEN: [u64; 2] = [FIRST + 60, FIRST + 61];

/// Runs a check in a copy of each fixture. The node isn't started.
pub(super) fn with_node(file: &str, check: impl Fn(&mut [Party; 1])) {
    for archive in fixtures(file) {
        with_copy(&archive, &check);
    }
}

pub(super) fn with_copy(archive: &Path, check: impl Fn(&mut [Party; 1])) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    extract(archive, dir.path());
    let mut nodes = [Party::new(dir.path().to_owned(), 1)];
    relocate(&nodes);
    check(&mut nodes);
}

fn book(node: &Party, epoch: u64) -> Value {
    run_json(node, &format!("call market.book marketId=fair epoch={epoch}"))
}

/// Corrects an archived epoch, bills the difference to the earlier build's bill, and audits the log.
fn correct_imbalance(node: &Party) {
    run(
        node,
        &format!("call balancing.setSettlement meterId=roof epoch={FIRST} drawn=-900 label=day"),
    );
    run(node, &format!("seal --from {FIRST} --to {FIRST}"));
    let period = format!("--from {FIRST} --to {}", FIRST + 11);
    let bill = run(
        node,
        &format!("bill roof {period} --since corrected.proof.json --wait --timeout 60 --format csv"),
    );
    // 200 Wh less imbalance at 0.45.
    let is_refund = |row: &str| row.contains(",due,") && row.contains("-0.090000");
    assert!(bill.lines().any(is_refund), "{bill}");
    run(node, "audit");
}

#[test]
fn bills_with_fills_and_a_clearing_verify_offline() {
    with_node("market.tar.gz", |[node]| {
        for files in [
            "first.proof.json first.txt first.csv first.html --strict",
            "corrected.proof.json corrected.txt corrected.csv corrected.html --since first.proof.json",
            "fair.proof.json fair.txt fair.csv fair.html --strict",
            "fill.json",
        ] {
            run(node, &format!("verify {files} --genesis data/genesis.json"));
        }
    });
}

#[test]
fn a_market_opens_and_clears_its_stored_orders() {
    with_node("market.tar.gz", |nodes| {
        start(nodes);
        let [node] = &*nodes;
        check_responses(node, node, "said.jsonl");
        for epoch in OPEN {
            let cleared = eventually("the book is cleared", SOON, || {
                Some(book(node, epoch)).filter(|book| book["state"] == "cleared")
            });
            assert!(
                cleared["volume"] == 800 && cleared["price"] == 125_000,
                "{cleared}"
            );
        }
        correct_imbalance(node);
    });
}

#[test]
fn a_backup_with_a_certified_snapshot_is_restored_without_its_open_books() {
    with_node("market.tar.gz", |nodes| {
        run(&nodes[0], "audit --from backup");
        let report = run(&nodes[0], "recover --from backup --yes");
        assert!(report.omits(phrase!("has no certificate")), "{report}");
        start(nodes);
        let [node] = &*nodes;
        assert_eq!(book(node, FIRST + 12)["volume"], 800);
        for epoch in OPEN {
            assert_eq!(book(node, epoch)["state"], "void");
        }
        correct_imbalance(node);
    });
}

#[test]
fn bills_of_rules_4_keep_their_imbalance_in_corrections_under_rules_5() {
    with_node("backing.tar.gz", |nodes| {
        start(nodes);
        let ([node], last) = (&*nodes, FIRST + 11);
        let period = format!("--from {FIRST} --to {last}");
        eventually("rules 5 are adopted", SOON, || {
            (node.run(&["rules", "adopt", "5"]).code == 0).then_some(())
        });
        for epoch in [FIRST, last] {
            run(
                node,
                &format!("call balancing.setSettlement meterId=dan epoch={epoch} drawn=2900 label=meter"),
            );
        }
        run(node, &format!("seal {period}"));
        for (member, imbalance) in [("ann", 2_000), ("house", 1_000), ("farm", 600), ("dan", 100)] {
            let fills = run_json(node, &format!("call market.fills marketId=fair assetId={member}"));
            assert!(
                [0, 11].iter().all(|place| fills[place]["imbalance"] == imbalance),
                "{member}: {fills}"
            );
        }
        for member in ["ann", "house", "farm"] {
            let files = ["proof.json", "txt", "csv", "html"].map(|kind| format!("{member}.{kind}"));
            run(
                node,
                &format!("verify {} --strict --genesis data/genesis.json", files.join(" ")),
            );
            // The fixture's farm has a firm sale since epoch 0.
            let bill = run_json(
                node,
                &format!(
                    "bill {member} {period} --since {member}.proof.json --accept firm-without-start --wait --timeout 60 --format json"
                ),
            );
            assert_eq!(bill["due"], "0.000000", "{bill}");
        }
        run(node, "audit");
    });
}

#[test]
fn a_bill_with_a_missing_meter_is_read_and_corrected() {
    // Release 0.4.0 named no missing meters.
    let mut archives = fixtures("market.tar.gz");
    archives.retain(|archive| !archive.ends_with("0.4.0/market.tar.gz"));
    assert!(!archives.is_empty(), "no fixture has such a bill");
    for archive in archives {
        with_copy(&archive, |nodes| {
            let files = "unfinished.proof.json unfinished.txt unfinished.csv unfinished.html";
            let line = format!("verify {files} --json --genesis data/genesis.json");
            let output = nodes[0].run(&Vec::from_iter(line.split(' ')));
            let verdict: serde_json::Value = output.stdout.parse().expect("JSON");
            assert!(output.code == 1 && verdict["final"] == false, "{verdict}");

            start(nodes);
            let ([node], epoch) = (&*nodes, FIRST + 13);
            let period = format!("--from {epoch} --to {epoch}");
            run(
                node,
                &format!("call balancing.setSettlement meterId=attic epoch={epoch} drawn=-500 label=day"),
            );
            run(node, &format!("seal {period}"));

            // Since 0.13.0, such a proof is a draft, which never counts as sent.
            let proof = std::fs::read(node.dir.join("unfinished.proof.json")).expect("the proof");
            let proof: serde_json::Value = serde_json::from_slice(&proof).expect("JSON");
            let line =
                format!("bill shop {period} --since unfinished.proof.json --wait --timeout 60 --format json");
            if proof["draft"] == true {
                assert_eq!(node.run(&Vec::from_iter(line.split(' '))).code, 2);
                return;
            }

            let bill = run_json(node, &line);
            // The shop sells 500 Wh of its fill back at 0.05.
            assert!(bill["final"] == true && bill["due"] == "-0.025000", "{bill}");
        });
    }
}
