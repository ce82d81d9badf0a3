//! Opens the development cluster in which `cleared.sh` had an earlier build undo an import.

use std::fs;

use serde_json::json;

use super::differences::assert_unchanged;
use super::fixtures_since;
use super::forward::bill;
use super::market::with_copy;
use super::parties::{FIRST, check_log, run, run_json, start};

/// The first three epochs' values, under another label than the wrong ones.
const RIGHT: &str = "\
start,consumption_Wh
2024-06-01T10:00Z,300
2024-06-01T10:15Z,100
2024-06-01T10:30Z,200
";

#[test]
fn cleared_values_are_estimates_until_they_are_imported_again() {
    for archive in fixtures_since([0, 8, 0], "cleared.tar.gz") {
        with_copy(&archive, |nodes| {
            start(nodes);
            let [node] = &*nodes;
            let last = FIRST + 3;

            // Without their marks, the zeros would pass for a file's estimates, and be cleared once more.
            let clear = format!("import --clear mill --from {FIRST} --to {last} --json");
            assert_eq!(run_json(node, &clear)["cleared"], 0);

            fs::write(node.dir.join("right.csv"), RIGHT).expect("the file is written");
            run(node, "import --meter mill right.csv");
            let remarks = json!([{"remark": "estimated", "first": last, "last": last}]);
            assert_unchanged(
                "the bill",
                &json!({"final": true, "period": {"drawnKwh": "0.600", "remarks": remarks}}),
                &bill(node, "mill", FIRST, last),
            );
        });
    }
}

#[test]
fn a_cluster_that_up_founded_keeps_its_log() {
    for archive in fixtures_since([0, 8, 0], "cleared.tar.gz") {
        with_copy(&archive, |nodes| {
            start(nodes);
            let [node] = &*nodes;
            check_log(node, "log --asset mill --json", "log.json");
            run(node, "audit");
        });
    }
}
