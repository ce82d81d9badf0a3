//! Tests what a user's own scenario can say, through the built binary: faults on the leader, aimed crashes
//! and many seeds.

use std::process::Command;

use phrases::{Only, phrase};
use serde_json::Value;

/// Runs a command with `--json` on a scenario, and asserts its exit code.
#[track_caller]
fn run(command: &str, scenario: &str, code: i32) -> Value {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("mine.toml");
    std::fs::write(&file, format!("title = 'mine'\nclients = 1\n{scenario}")).expect("a file");
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = sim.args(command.split(' ')).arg(file).arg("--json").output();
    let output = output.expect("the simulator starts");
    let text = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{text}");
    serde_json::from_slice(&output.stdout).expect("one JSON object")
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_faults_on_the_leader_wait_for_one_and_end_on_the_same_node() {
    let scenario = "nodes = 3\nduration = '6s'
    expect = ['every block is certified', 'at least 1 of a key was replaced', 'at most 0 of a node was removed']
    fault = [
        { at = '1s', do = 'rotate-key', node = 'leader' },
        { at = '2s', do = 'kill', node = 'leader', for = '2s' },
        { at = '2s', do = 'slow-node', node = 'leader', for = '100ms' },
        { at = '5s', do = 'empty-disk', node = 'leader' },
    ]";
    let report = run("replay", scenario, 0);
    let fault_log: Vec<(u64, String)> =
        serde_json::from_value(report["story"].clone()).expect("the fault log");
    let leaders: Vec<(u64, &str)> = fault_log
        .iter()
        .filter_map(|(at_ms, what)| Some((*at_ms, what.strip_prefix("the leader is ")?)))
        .collect();
    let [
        (1_000, _),
        (2_000, first),
        (elected_ms @ 2_001.., second),
        (5_000, _),
    ] = leaders[..]
    else {
        panic!("{fault_log:?}")
    };
    assert_ne!(first, second);
    for (step_ms, step) in [
        (4_000, phrase!("{first} is started", first)),
        (
            elected_ms + 100,
            phrase!("{second} runs at normal speed again", second),
        ),
    ] {
        assert!(
            fault_log
                .iter()
                .any(|(at_ms, what)| *at_ms == step_ms && *what == Only(step)),
            "{step:?} at {step_ms} in {fault_log:?}"
        );
    }
}

#[test]
fn explore_runs_a_scenario_with_each_seed_and_counts_those_that_meet_an_expectation() {
    let scenario = "nodes = 1\nduration = '2s'
        expect = ['at least 1 of a crash amid a change to the snapshots', 'alarm on node 1']
        fault = [
            { at = '500ms', do = 'crash-at-file', node = 1, file = 'snapshot' },
            { at = '600ms', do = 'snapshot', node = 'leader' },
        ]";
    let summary = run("explore --seeds 5..7", scenario, 1);
    assert_eq!(summary["without_violation"], 2, "{summary}");
    assert_eq!(
        [0, 1].map(|n| &summary["expectations"][n]["met"]),
        [2, 0],
        "{summary}"
    );
    assert_eq!([0, 1].map(|n| &summary["failed"][n]["seed"]), [5, 6], "{summary}");
}

/// Runs a failing scenario, and asserts the status of each expectation.
#[track_caller]
fn assert_statuses(scenario: &str, expected: &[(&str, &str)]) {
    let sentences = Vec::from_iter(expected.iter().map(|(sentence, _)| sentence));
    let result = run("scenario", &format!("expect = {sentences:?}\n{scenario}"), 1);
    let verdicts = &result["expectations"];
    for (position, (sentence, status)) in expected.iter().enumerate() {
        assert_eq!(
            verdicts[position + 1]["status"],
            *status,
            "{sentence}: {verdicts:#}"
        );
    }
}

#[test]
fn a_shattered_cluster_fails_the_expectations_about_availability() {
    assert_statuses(
        "nodes = 3\nseed = 1\nduration = '5s'\nsettings = 'drawn'\nworkload = { settle = 1, seal_epoch = 1 }
        fault = [
            { at = '1s', do = 'transfer', node = 1 },
            { at = '2s', do = 'shatter' },
            { at = '2s', do = 'kill', node = 2, for = '2s' },
            { at = '2s', do = 'cut', node = 1, other = 3, for = '1s' },
        ]",
        &[
            ("every promise holds", "met"),
            ("node 1 leads at 1900ms", "met"),
            ("node 3 leads at 1900ms", "violated"),
            ("node 1 leads at 3s", "violated"),
            ("leader within 1s of heal", "violated"),
            ("node 2 answers within 1s", "violated"),
            ("node 2 acknowledges writes between 2100ms and 4s", "violated"),
            ("node 1 acknowledges no writes between 1ms and 2s", "violated"),
            ("writes resume within 1s", "violated"),
            ("alarm on node 1", "violated"),
            ("node 2 stops", "violated"),
            ("node 2 refuses a forgery of node 1", "violated"),
            ("breaks durability", "violated"),
            ("at least 1000000 of done", "violated"),
            ("at most 0 of done", "violated"),
        ],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_catching_up_counts_from_the_end_of_a_partition_that_names_other_nodes() {
    assert_statuses(
        "nodes = 3\nseed = 2\nduration = '4s'\nsettings = 'drawn'\nworkload = { settle = 1, seal_epoch = 1 }
        fault = [{ at = '700ms', do = 'transfer', node = 2 }, { at = '1s', do = 'partition', nodes = [2, 3], for = '2500ms' }]",
        &[
            ("node 1 catches up within 1ms", "violated"),
            ("node 2 catches up within 1ms", "met"),
        ],
    );
}

#[test]
fn a_dishonest_leader_fails_the_expectations_about_safety() {
    assert_statuses(
        "nodes = 3\nseed = 1\nsettings = 'drawn'\nduration = '3s'\nworkload = { settle = 2, seal_epoch = 1 }
        corrupt = [{ node = 1, from_entry = 0, what = 'two-logs' }]
        fault = [{ at = '1s', do = 'transfer', node = 1 }]",
        &[
            ("node 1 leads at 2s", "met"),
            ("every promise holds", "violated"),
            ("every node shows the same", "violated"),
            ("every block is certified", "not checked"),
            ("no acknowledged write is lost", "not checked"),
            ("minority refuses writes", "not checked"),
        ],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_learners_make_no_majority() {
    let scenario = "nodes = 3\nduration = '4s'\nsettings = 'drawn'\nworkload = { settle = 1 }
        expect = ['minority refuses writes', 'node 1 acknowledges writes between 3s and 4s']
        fault = [{ at = '500ms', do = 'join', nodes = [4, 5] }, { at = '2s', do = 'partition', nodes = [1, 2] }]";
    let result = run("scenario", scenario, 0);
    let evidence = result["expectations"][1]["evidence"].to_string();
    assert!(evidence.contains("n3") && !evidence.contains("n1"), "{evidence}");
}

#[test]
fn a_sole_voter_leads_without_its_learners() {
    let scenario = "nodes = 1\nduration = '4s'\nsettings = 'drawn'\nworkload = { settle = 1 }
        expect = ['minority refuses writes', 'node 1 leads at 3s', 'node 1 acknowledges writes between 3s and 4s']
        fault = [{ at = '500ms', do = 'join', nodes = [2, 3] }, { at = '2s', do = 'partition', nodes = [2, 3] }]";
    let result = run("scenario", scenario, 0);
    assert_eq!(result["expectations"][2]["evidence"], "with 0 followers");
}
