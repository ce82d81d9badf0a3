//! The built-in workload keeps a majority busy, and uses the services under the newest rules.

use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use sim::testing::{self, Detail, OutputArgs, Report, RunSpec};

use crate::folder::OPERATIONS_ONLY;

/// Runs a scenario, whose guarantees and expectations must all be met.
fn run(text: &str) -> Report {
    let case = RunSpec::parse("test.toml", text).expect("a valid scenario");
    let _guard = crate::SIMULATING.lock();
    let report = OutputArgs::default()
        .run(case.seed, || testing::run(&case, &[]))
        .expect("a run");
    assert!(report.ok, "{}", report.to_text(Detail::Full, true));
    assert_eq!(case.unmet(&report), [""; 0]);
    report
}

/// Like [`run`], but in a child process, so that it needn't wait for the runs in this one. Returns the report
/// as JSON.
fn run_in_child(text: &str) -> Value {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("test.toml");
    std::fs::write(&file, text).expect("a file");
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = command.args(["replay", "--json"]).arg(file).output();
    let output = output.expect("the simulator starts");
    assert!(output.status.success(), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
    assert!(report["ok"] == true && report["unmet"] == json!([]), "{report}");
    report
}

fn virtual_s(report: &Value) -> f64 {
    report["virtual_s"].as_f64().expect("a number")
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_majority_keeps_trading_while_all_ordinary_clients_wait_at_the_minority() {
    run_in_child(
        r#"
        title = "A partition"
        nodes = 3
        clients = 1
        duration = "4s"
        settings = "drawn"
        workload = { settle = 1 }
        fault = [{ at = "1s", do = "partition", nodes = [1] }]
        expect = [
            "minority refuses writes",
            "node 2 acknowledges writes between 3s and 4s",
            "node 3 acknowledges writes between 3s and 4s",
        ]
    "#,
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_market_trades_in_a_development_cluster_and_between_parties() {
    for parties in [false, true] {
        let report = run(&format!(
            "{}parties = {parties}",
            include_str!("../planted/cases/market.toml")
        ));
        let text = report.to_text(Detail::Full, true);
        assert!(
            text.says(phrase!("✓ market")) && text.says(phrase!("settlements of fills")),
            "{text}"
        );
        assert!(report.reached["a clearing with fills"] >= 2, "{text}");
        assert!(report.reached["an order after the gate refused"] >= 2, "{text}");
        assert!(report.counts["bills with fills"] >= 3, "{text}");
        assert!(report.counts["reads of a market"] >= 2, "{text}");
    }
}

#[test]
fn every_service_is_used_under_the_newest_rules() {
    let report = run(include_str!("../planted/cases/services.toml"));
    assert_eq!((report.counts["rules"], report.counts["a month billed"]), (6, 2));
    let text = report.to_text(Detail::Full, true);
    for part in [
        phrase!("✓ audit"),
        phrase!("✓ billing"),
        phrase!("✓ bills"),
        phrase!("✓ events"),
        phrase!("✓ readings"),
    ] {
        assert!(text.says(part), "`{part}` in {text}");
    }
}

#[test]
fn the_final_checks_end_as_soon_as_the_cluster_is_at_rest() {
    let report = run_in_child("title = 'Short'\nseed = 7\nnodes = 1\nclients = 1\nduration = '1s'");
    assert!(virtual_s(&report) < 5.0, "{report}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_only_thorough_final_checks_have_faults_of_their_own() {
    for thorough in [false, true] {
        let report = run_in_child(&format!(
            "title = 'Calm'\nnodes = 3\nclients = 1\nduration = '1s'\nsettings = 'drawn'\n{OPERATIONS_ONLY}thorough = {thorough}"
        ));
        assert_eq!(report["faults"]["power-cut"].is_u64(), thorough, "{report}");
        assert_eq!(virtual_s(&report) > 6.0, thorough, "{report}");
    }
}
