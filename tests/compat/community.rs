//! Opens the community that `community.sh` had an earlier build bill. Nodes compute recorded invoices again on demand, so any change
//! of the billing arithmetic would make them unavailable.

use std::fs;

use super::parties::{relocate, run, run_json, start};
use super::{extract, fixtures};
use crate::common::parties::Party;

#[test]
fn recorded_invoices_verify_and_are_computed_again_unchanged() {
    for archive in fixtures("community.tar.gz") {
        let dir = tempfile::tempdir().expect("a temporary directory");
        extract(&archive, dir.path());
        let mut nodes = [Party::new(dir.path().to_owned(), 1)];
        relocate(&nodes);
        start(&mut nodes);
        let [node] = &nodes;
        let plan = run(node, "community plan");
        assert!(plan.starts_with("No changes"), "{plan}");

        for month in ["2024-05", "2024-06"] {
            run(node, &format!("community bill --month {month} --out again"));
            let [stored, again] = ["invoices", "again"].map(|folder| {
                run(
                    node,
                    &format!("verify {folder}/{month} --genesis data/genesis.json"),
                );
                fs::read_to_string(node.dir.join(folder).join(month).join("amounts.csv"))
                    .expect("the amounts")
            });
            assert_eq!(stored, again, "{month}");
        }
        assert_eq!(run_json(node, "audit --json")["billing_runs"], 2);
    }
}
