//! `gridseal bench` runs, verifies its results, and prints the documented JSON. Speed isn't tested. Two more
//! of its tests are in `timing`.

use std::collections::BTreeSet;

use crate::common::{Output, gridseal};
use phrases::{Says as _, phrase};
use serde_json::Value;

pub fn keys(object: &Value) -> BTreeSet<&str> {
    let object = object.as_object().expect("an object");
    object.keys().map(String::as_str).collect()
}

#[test]
fn a_workload_that_does_not_exist_is_said() {
    let Output { code, stderr, .. } = gridseal(&["bench", "--only", "no-such-workload"]);
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("--list"), "{stderr}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_forward_experiment_delivers_what_an_import_would() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let place = dir.path().display().to_string();
    let flags = "bench --forward 2 --forward-meters 2 --seconds 1 --json --dir".split(' ');
    let Output { code, stdout, stderr } = gridseal(&flags.chain([place.as_str()]).collect::<Vec<_>>());
    assert_eq!(code, 0, "{stderr}");
    let result: Value = serde_json::from_str(&stdout).expect("JSON");
    assert_eq!(result["experiments"]["forward"]["compared"], 2 * 2 * 96);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_ppa_experiment_bills_its_corrected_values() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let place = dir.path().display().to_string();
    let Output { code, stdout, stderr } = gridseal(&[
        "bench",
        "--import",
        "1",
        "--import-ppas",
        "--json",
        "--dir",
        &place,
    ]);
    assert_eq!(code, 0, "{stderr}");

    let result: Value = serde_json::from_str(&stdout).expect("JSON");
    let found = &result["experiments"]["import_ppas"];
    assert_eq!([&found["values"], &found["corrected_values"]], [3 * 96, 96]);
    assert_ne!(found["due"].as_str().expect("an amount"), "0.000000");
    for step in ["import", "correction", "bill"] {
        assert_eq!(keys(&found[step]), BTreeSet::from(["node_cpu_s", "seconds"]));
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_study_experiment_runs_every_job_at_two_sizes_and_keeps_its_files() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (place, kept) = (dir.path().display().to_string(), dir.path().join("kept"));
    let keep = kept.display().to_string();
    let arguments = [
        "bench",
        "--study",
        "20",
        "--study-days",
        "2",
        "--dir",
        &place,
        "--keep",
        &keep,
        "--json",
    ];
    let Output { code, stdout, stderr } = gridseal(&arguments);
    assert_eq!(code, 0, "{stderr}");
    let report: Value = serde_json::from_str(&stdout).expect("JSON and nothing else");
    let rows = report["experiments"]["study"].as_array().expect("a list");
    let timed = rows.iter().filter(|row| row["seconds"].is_f64());
    let jobs: Vec<_> = timed.filter_map(|row| row["job"].as_str()).collect();
    let each = [
        "read-wide",
        "sharing",
        "batteries",
        "lines",
        "auction",
        "few-batteries",
        "tanks",
        "joint-batteries",
        "joint-tanks",
        "read-long",
        "read-small",
    ];
    assert_eq!(jobs, [each, each].concat(), "{report}");
    let cut_share = rows[14]["cut_share"].as_f64().expect("the larger job with lines");
    assert!((0.15..0.3).contains(&cut_share), "{cut_share}");
    let wide = std::fs::metadata(kept.join("20-wide/meters.csv")).expect("it is kept");
    assert_eq!(
        (&rows[11]["values"], &rows[11]["bytes"]),
        (&(25 * 192).into(), &wide.len().into())
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_billing_experiment_checks_its_run_and_says_that_the_loop_is_sampled() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let place = dir.path().display().to_string();
    let Output { code, stdout, stderr } = gridseal(&[
        "bench",
        "--billing=3",
        "--billing-days=1",
        "--billing-sample=2",
        "--json",
        "--dir",
        &place,
    ]);
    assert!(
        code == 0 && stderr.says(phrase!("extrapolated from 2 members")),
        "{stderr}"
    );
    let report: Value = serde_json::from_str(&stdout).expect("JSON and nothing else");
    let billing = &report["experiments"]["billing"];
    let size = |of: &Value| of["proof_bytes"].as_u64().expect("a size");
    assert!((1..size(&billing["loop"])).contains(&size(billing)), "{billing}");
    assert!(billing["shared_wh"].as_u64() > Some(0), "{billing}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_market_experiment_compares_every_clearing() {
    let Output { code, stdout, stderr } = gridseal(&[
        "bench",
        "--market=6",
        "--market-rounds=1",
        "--market-auctions=3",
        "--market-epoch-ms=10",
        "--json",
    ]);
    assert_eq!(code, 0, "{stderr}");
    let report: Value = serde_json::from_str(&stdout).expect("JSON and nothing else");
    let market = &report["experiments"]["market"];
    assert_eq!(market["books"][0]["orders"], 6);
    assert_eq!(market["books"][1]["orders"], 600);
    for memory in [&market["memory"], &market["memory_with_seals"]] {
        assert_eq!(memory["auctions"], 96);
        assert_eq!(memory["compared"], 192, "with the warm-up");
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_hostile_key_is_refused_while_another_key_is_served() {
    let Output { code, stdout, stderr } = gridseal(&["bench", "--hostile-key", "--seconds", "1", "--json"]);
    assert_eq!(code, 0, "{stderr}");
    let report: Value = serde_json::from_str(&stdout).expect("JSON");
    let found = &report["experiments"]["hostile_key"];
    assert!(
        found["other_writes"].as_u64() > Some(0) && found["peak_rss_bytes"][2].is_u64(),
        "{found}"
    );
    assert!(
        keys(&found["responses"]["forbidden batches"]).contains("missing_role"),
        "{found}"
    );
}
