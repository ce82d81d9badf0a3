//! Opens what `accepted.sh` had an earlier build write: documents that name accepted causes, a cluster's time
//! zone, and a permit to found a cluster.

use std::fs;

use serde_json::{Value, json};

use super::fixtures_since;
use super::market::with_copy;
use super::parties::{relocate, run, run_json, start};
use crate::common::parties::Party;

fn with_node(check: impl Fn(&mut [Party; 1])) {
    for archive in fixtures_since([0, 13, 0], "accepted.tar.gz") {
        with_copy(&archive, &check);
    }
}

fn read(node: &Party, file: &str) -> String {
    fs::read_to_string(node.dir.join(file)).expect(file)
}

fn read_json(node: &Party, file: &str) -> Value {
    serde_json::from_str(&read(node, file)).expect(file)
}

#[test]
fn documents_with_accepted_causes_verify() {
    with_node(|[node]| {
        let proof = read_json(node, "bills/roof.proof.json");
        assert_eq!(proof["accepted"], json!(["missing-values"]));
        assert!(read(node, "bills/invoice.html").contains("gridseal-ppa-invoice/3"));

        let manifest = read_json(node, "study/results/manifest.json");
        assert_eq!(manifest["accepted"][0]["name"], "missing-values");
        assert!(manifest["guesses"][0].is_string(), "{manifest}");

        for files in [
            "bills/roof.proof.json bills/roof.invoice.html bills/roof.txt bills/invoice.html",
            "invoices/2024-05",
            "study/results --inputs study",
        ] {
            run(node, &format!("verify {files} --genesis data/genesis.json"));
        }
    });
}

#[test]
fn the_bill_of_an_idle_month_with_an_ended_ppa_verifies() {
    with_node(|[node]| {
        let proof = read_json(node, "idle/barn.proof.json");
        assert_eq!(proof["findings"]["ended"][0]["contract"], "old");

        run(
            node,
            "verify idle/barn.proof.json idle/barn.invoice.html --genesis idle/genesis.json",
        );
    });
}

#[test]
fn a_node_keeps_its_time_zone_and_its_run_with_an_accepted_cause() {
    with_node(|nodes| {
        start(nodes);
        let [node] = &*nodes;

        // In UTC, the shop has no value at noon.
        let bill = run_json(node, "bill shop --at 2024-06-01T12:00 --wait --format json");
        assert_eq!(bill["due"], "0.210000");

        run(
            node,
            "community bill yard/community.toml --month 2024-05 --out again",
        );
        assert_eq!(
            read(node, "again/2024-05/amounts.csv"),
            read(node, "invoices/2024-05/amounts.csv")
        );
    });
}

#[test]
fn keys_that_have_never_run_found_their_cluster() {
    with_node(|[node]| {
        let mut founders = [Party::new(node.dir.join("unstarted"), 1)];
        relocate(&founders);
        start(&mut founders);

        let [founder] = &founders;
        run(founder, "book mill --drawn 1kWh --at last --seal");
    });
}
