//! Benchmarks that time a cluster under full load, and give up on a node that takes too long. They wait for
//! the other tests to end.
//!
//! Tests start in alphabetical order, and this module comes last, so it keeps no other test waiting.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cli::bench::keys;
use crate::common::quiet::wait_for_other_tests;
use crate::common::{Output, gridseal};

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_short_run_answers_in_the_promised_shape() {
    wait_for_other_tests();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let place = dir.path().display().to_string();
    let Output { code, stdout, stderr } = gridseal(&[
        "bench",
        "--quick",
        "--seconds",
        "0.5",
        "--only",
        "batch-1-clients-1-",
        "--only",
        "batch-1000-",
        "--only",
        "sealing",
        "--dir",
        &place,
        "--json",
    ]);
    assert_eq!(code, 0, "{stderr}");
    let report: Value = serde_json::from_str(&stdout).expect("JSON and nothing else");
    assert_eq!(keys(&report), BTreeSet::from(["machine", "floor", "workloads"]));
    let workloads = report["workloads"].as_array().expect("a list");
    assert_eq!(workloads.len(), 4, "{report}");
    for workload in workloads {
        assert_eq!(
            keys(workload),
            BTreeSet::from([
                "name",
                "batch",
                "clients",
                "settlements_per_s",
                "ack_p50_us",
                "ack_p99_us",
                "ack_p999_us",
                "cpu_s_per_million",
                "bytes_written_per_settlement",
                "peak_rss_bytes",
                "fsyncs",
            ])
        );
        for (key, value) in workload.as_object().expect("an object") {
            assert_eq!(value.is_string(), key == "name", "{key}: {value}");
        }
        let number = |key: &str| workload[key].as_f64().expect("a number");
        assert!(number("settlements_per_s") > 0.0, "{workload}");
        assert!(
            number("ack_p50_us") > 0.0 && number("ack_p50_us") <= number("ack_p99_us"),
            "{workload}"
        );
        assert!(number("peak_rss_bytes") > 1e6, "{workload}");
        // A settlement that is acknowledged is on two disks at least.
        assert!(number("fsyncs") >= 2.0, "{workload}");
    }
    assert!(
        report["floor"]["single_record_bound_us"]
            .as_f64()
            .expect("a number")
            > 0.0
    );
    let left: Vec<_> = std::fs::read_dir(dir.path()).expect("the directory").collect();
    assert!(left.is_empty(), "nothing is left behind: {left:?}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_import_experiment_compares_every_value() {
    wait_for_other_tests();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let place = dir.path().display().to_string();
    let run = |program: &str| {
        gridseal(&[
            "bench",
            "--import",
            "1",
            "--program",
            program,
            "--dir",
            &place,
            "--json",
        ])
    };
    let Output { code, stdout, stderr } = run(crate::common::binary().to_str().expect("a path"));
    assert_eq!(code, 0, "{stderr}");
    let result: Value = serde_json::from_str(&stdout).expect("JSON");
    assert_eq!(result["experiments"]["import"]["compared"], 200 * 96);
    assert!(
        result["experiments"]["import"]["snapshot"]["digest_us"].is_u64(),
        "{result}"
    );
    let Output { code, stderr, .. } = run("no-such-program");
    assert!(
        code == 2 && stderr.contains("--program no-such-program"),
        "{stderr}"
    );
}
