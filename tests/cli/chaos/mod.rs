//! Scenarios on real processes.

mod meter_files;
mod random;
mod words;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A new folder with the file `s.toml`.
fn folder_with(scenario: &str) -> TempDir {
    let folder = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(folder.path().join("s.toml"), scenario).expect("a file");
    folder
}

/// Writes the program `wrapper`, which is `gridseal` but runs a shell command before each start of a node.
fn wrap_node(folder: &Path, command: &str) {
    let file = folder.join("wrapper");
    let script = format!("#!/bin/sh\nif [ $1 = node ]; then {command}; fi\nexec \"$WRAPPED\" \"$@\"\n");
    std::fs::write(&file, script).expect("a file");
    std::fs::set_permissions(file, Permissions::from_mode(0o755)).expect("the mode");
}

fn simulator(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_gridseal-sim"));
    command
        .current_dir(folder)
        .env("WRAPPED", env!("CARGO_BIN_EXE_gridseal"));
    command
}

/// Runs `gridseal-sim chaos` in a folder, and asserts its exit code.
fn chaos(folder: &Path, arguments: &str, code: i32) -> Value {
    let mut command = simulator(folder);
    command.args([
        "chaos",
        "--json",
        "--data",
        "data",
        "--gridseal",
        env!("CARGO_BIN_EXE_gridseal"),
    ]);
    report(command.args(arguments.split(' ')), code)
}

fn report(command: &mut Command, code: i32) -> Value {
    let output = command.output().expect("the simulator starts");

    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert_eq!(output.status.code(), Some(code), "{printed}{errors}");
    serde_json::from_str(&printed).expect("one JSON object")
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_example_gives_the_simulators_bills_on_real_processes() {
    // A busy machine can stall the nodes for longer than the example allows.
    let example = include_str!("../../../sim/scenarios/ppa-partition.toml");
    let scenario = example.replace(
        "resume within 3s",
        "resume within 10m\", \"certificates within 10m\", \"final seals within 10m",
    );
    let folder = folder_with(&scenario);

    let result = chaos(folder.path(), "s.toml --html run.html", 0);
    assert_eq!(
        result["trade"]["bills"],
        json!({"roof": -1_220_000, "laundry": 860_000, "bakery": 360_000})
    );
    assert_eq!(result["nodes_agree"], true);

    // The laundry's value for the seal at 4.5 s can't arrive before its node returns at 9.8 s.
    let wait = &result["availability"]["longest_final_seal_wait"];
    assert!(wait["ms"].as_u64() >= Some(5_300), "{wait}");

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
    assert!(page.says(phrase!("PPA energy sealed on each node")) && page.says(phrase!("n1: cut off, ")));
}

#[test]
fn a_wrong_amount_fails_on_a_real_process_and_leaves_the_history() {
    let scenario = "title = 't'\nnodes = 1\nduration = '3s'
        meter = [{ name = 'pv', node = 1, wh = -500 }, { name = 'ann', node = 1, wh = 600 }]
        ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '10ct' }]
        fault = [{ at = '0s', do = 'ring' }, { at = '1200ms', do = 'kill', node = 1 }]
        expect = ['bill of ann is 0.11']";
    let folder = folder_with(scenario);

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

#[test]
fn what_is_only_simulated_is_neither_met_nor_failed() {
    for (counter, code, tally) in [
        ("operations", 0, phrase!("PASSED: 2 of 2 ")),
        ("opertions", 1, phrase!("FAILED: 1 of 2 ")),
    ] {
        let folder = folder_with(&format!(
            "title = 't'\nnodes = 1\nduration = '2s'\nthorough = true\nmeter = [{{ name = 'pv', node = 1, wh = -500 }}]
            expect = ['at most 0 of a leader elected', 'at least 1 of {counter}']"
        ));
        let result = chaos(folder.path(), "s.toml", code);

        let verdict = result["verdict"].as_str().expect("a line");
        assert!(verdict.says_first(tally), "{verdict}");
        assert!(
            verdict.says_last(phrase!(
                "only simulated: `thorough` and `at most 0 of a leader elected`"
            )),
            "{verdict}"
        );
        assert_eq!(result["expectations"][1]["status"], "only simulated");
    }
}

#[test]
fn all_missing_tools_are_named_before_a_node_starts() {
    let folder = folder_with(include_str!("../../../sim/scenarios/ppa-bad-day.toml"));
    std::os::unix::fs::symlink("/bin/cat", folder.path().join("cat")).expect("a link");
    let output = simulator(folder.path())
        .args(["chaos", "s.toml", "--data", "data"])
        .env("PATH", folder.path())
        .output()
        .expect("the simulator starts");

    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{errors}");
    for needed in [
        phrase!("`slow-disk` needs the program strace, and on some systems root: can't start strace"),
        phrase!("`clock-jump` needs the program faketime"),
        phrase!("`power-cut` needs root"),
    ] {
        assert!(errors.says(needed), "{errors}");
    }
    assert_eq!(
        folder.path().join("data").read_dir().expect("the folder").count(),
        0
    );
}
