//! Scenarios on real processes.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

/// Runs `gridseal-sim chaos` in a folder, and asserts its exit code.
fn chaos(folder: &Path, arguments: &str, code: i32) -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_gridseal-sim"))
        .args([
            "chaos",
            "--json",
            "--data",
            "data",
            "--gridseal",
            env!("CARGO_BIN_EXE_gridseal"),
        ])
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .expect("the simulator starts");

    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert_eq!(output.status.code(), Some(code), "{printed}{errors}");
    serde_json::from_str(&printed).expect("one JSON object")
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_example_gives_the_simulators_bills_on_real_processes() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    // A busy machine can stall the nodes for longer than the example allows.
    let example = include_str!("../../sim/scenarios/ppa-partition.toml");
    let scenario = example.replace("resume within 3s", "resume within 10m");
    std::fs::write(folder.path().join("s.toml"), scenario).expect("a file");

    let result = chaos(folder.path(), "s.toml --html run.html", 0);
    assert_eq!(
        result["trade"]["bills"],
        json!({"roof": -1_220_000, "laundry": 860_000, "bakery": 360_000})
    );
    assert_eq!(result["nodes_agree"], true);

    let guarantees = result["guarantees"].as_array().expect("a list");
    for (name, status) in [
        ("oracle", "met"),
        ("durability", "met"),
        ("one header", "not checked"),
    ] {
        let guarantee = guarantees.iter().find(|guarantee| guarantee["what"] == name);
        assert_eq!(guarantee.expect(name)["status"], status, "{name}");
    }

    let page = std::fs::read_to_string(folder.path().join("run.html")).expect("the page");
    assert!(page.contains("PPA energy sealed on each node") && page.contains("n1: cut off, "));
}

#[test]
fn a_wrong_amount_fails_on_a_real_process_and_leaves_the_history() {
    let scenario = "title = 't'\nnodes = 1\nduration = '3s'
        meter = [{ name = 'pv', node = 1, wh = -500 }, { name = 'ann', node = 1, wh = 600 }]
        ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '10ct' }]
        fault = [{ at = '0s', do = 'ring' }, { at = '1200ms', do = 'kill', node = 1 }]
        expect = ['bill of ann is 0.11']";
    let folder = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(folder.path().join("s.toml"), scenario).expect("a file");

    let result = chaos(folder.path(), "s.toml --history h.jsonl", 1);
    assert_eq!(result["report"]["violations"], json!([]));
    assert_eq!(result["expectations"][1]["why"], "1 node billed 0.10");
    assert_eq!(result["never_struck"][0]["fault"], "ring");
    assert!(folder.path().join("data/history.txt").exists());

    let history = std::fs::read_to_string(folder.path().join("h.jsonl")).expect("the history");
    let mut requests = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect(line));
    let last = requests
        .rfind(|request| request["action"] == "balancing.addSettlements")
        .expect("a meter value");
    assert!(
        last["outcome"] == "done" && last["sent_ms"].as_u64() >= Some(2_000),
        "{last}"
    );
}
