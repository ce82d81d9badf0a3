//! Opens the community that `community.sh` had an earlier build bill. Nodes compute recorded invoices again
//! on demand, so any change of the billing arithmetic would make them unavailable.

use std::fs;

use phrases::{Says as _, phrase};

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
        assert!(plan.says_first(phrase!("No changes")), "{plan}");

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

        // The first tenant was billed for May, and corrected in June. Its removal reverses both, and leaves
        // its values of May to nobody.
        let file = node.dir.join("community.toml");
        let text = fs::read_to_string(&file).expect("the community file");
        let prefix = if text.contains("invoice_prefix") { "Y-" } else { "" };
        let kept: Vec<_> = text
            .lines()
            .filter(|line| !line.contains("First tenant"))
            .collect();
        fs::write(file, kept.join("\n")).expect("written");
        run(node, "community apply");
        let mut sums = [0; 3];
        for month in ["05", "06", "07 --final --accept unassigned-values"] {
            let report = run_json(
                node,
                &format!("community bill --json --out later --month 2024-{month}"),
            );
            let mut invoices = report["invoices"].as_array().expect("a list").iter();
            let invoice = invoices
                .find(|invoice| invoice["member"] == "3")
                .expect("an invoice");
            for (sum, part) in sums.iter_mut().zip([
                &invoice["total"],
                &invoice["amounts"]["vat"],
                &invoice["rounding"],
            ]) {
                *sum += part.as_i64().expect("cents");
            }
        }
        assert_eq!(sums, [0; 3]);
        let verdict = run(
            node,
            &format!("verify later/2024-07/{prefix}2024-07-0003-3.proof.json --genesis data/genesis.json"),
        );
        assert!(
            verdict.says(phrase!("amending no. {prefix}2024-05-0003", prefix)),
            "{verdict}"
        );
        assert_eq!(run_json(node, "audit --json")["billing_runs"], 3);
    }
}
