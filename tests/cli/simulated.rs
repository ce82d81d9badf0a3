//! `gridseal call`, `gridseal book` and the JavaScript module as programs of a scenario.

use std::path::Path;
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

#[derive(Debug, PartialEq)]
struct Run {
    trace_digest: Value,
    /// What the program printed.
    lines: Vec<String>,
}

/// Runs a scenario in which connections to the first node hang. The program must exit with 7, which skips the
/// slow final checks.
fn simulate(command: &[&str]) -> Run {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let file = folder.path().join("test.toml");
    let scenario = format!(
        "title = \"test\"\nnodes = 3\nclients = 0\nduration = \"9s\"\nexpect = [\"breaks program\"]\n[[program]]\ncommand = {}\n\
         [[fault]]\nat = \"1ms\"\ndo = \"undiallable\"\nnode = 1\n",
        json!(command)
    );
    std::fs::write(&file, scenario).expect("a file");
    let mut simulator = Command::new(env!("CARGO_BIN_EXE_gridseal-sim"));
    let output = simulator.args(["scenario", "--json"]).arg(file).output();
    let output = output.expect("the simulator starts");
    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{printed}{errors}");
    let mut result: Value = serde_json::from_str(&printed).expect("JSON");
    assert_eq!(result["report"]["programs"][0]["exit_code"], 7, "{printed}");
    let lines = result["report"]["programs"][0]["output"]
        .as_array()
        .expect("a list");
    let lines = lines
        .iter()
        .map(|line| line["text"].as_str().expect("a text").to_owned());
    let lines = lines.collect();
    Run {
        trace_digest: result["report"]["trace"].take(),
        lines,
    }
}

#[test]
fn a_program_books_in_a_scenario_that_names_no_rules() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let file = folder.path().join("test.toml");
    let gridseal = env!("CARGO_BIN_EXE_gridseal");
    let command = json!([
        gridseal,
        "book",
        "roof",
        "--fed-in",
        "1.5kWh",
        "--at",
        "2025-06-01T12:00"
    ]);
    let scenario = format!("nodes = 1\nclients = 0\nduration = '3s'\n[[program]]\ncommand = {command}");
    std::fs::write(&file, scenario).expect("a file");

    let mut simulator = Command::new(env!("CARGO_BIN_EXE_gridseal-sim"));
    let output = simulator.args(["scenario", "--json"]).arg(file).output();
    let output = output.expect("the simulator starts");

    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{output:?}");
    assert!(
        printed.says(phrase!("Booked 1.5 kWh fed in by roof")),
        "{printed}"
    );
}

#[test]
fn signed_calls_fail_over_in_virtual_time_and_repeat_exactly() {
    let script = r#"
        add() { "$0" call balancing.addSettlement meterId=roof epoch=7 consumption=50 label=grid --json --key "$GRIDSEAL_DATA/gateway.key"; }
        "$0" call asset.find --node 127.0.0.1:1 && exit 1
        add && add && exit 7
    "#;
    let [first, second] = [(); 2].map(|()| simulate(&["sh", "-c", script, env!("CARGO_BIN_EXE_gridseal")]));
    assert_eq!(first, second);
    let lines = first.lines;
    assert!(
        lines[0].says(phrase!("127.0.0.1:1 is not a node of the simulation")),
        "{lines:?}"
    );
    let [one, two] =
        [1, 2].map(|line| serde_json::from_str::<Value>(&lines[line]).expect("JSON")["index"].as_u64());
    assert!(
        one.is_some() && one < two,
        "each call has its own nonce: {lines:?}"
    );
}

#[test]
#[ignore = "needs Node.js: run by `.ci/run`"]
fn external_the_javascript_module_retries_in_virtual_time_and_repeats_exactly() {
    let module = Path::new(env!("CARGO_MANIFEST_DIR")).join("node/clients/javascript/eaf.mjs");
    let script = r#"
        const node = (await import(process.argv[1])).connect();
        const began = await node.now();
        await node.sleep(2100);
        console.log((await node.now()) - began);
        await node.call("balancing.addSettlement", { meterId: "roof", epoch: 7, consumption: 5, label: "grid" });
        console.log((await node.now()) - began > 3100);
        console.log((await node.call("balancing.journal", { assetId: "roof", epoch: 7 })).statements.length);
        process.exitCode = 7;
    "#;
    let command = [
        "node",
        "--input-type=module",
        "-e",
        script,
        module.to_str().expect("UTF-8"),
    ];
    let [first, second] = [(); 2].map(|()| simulate(&command));
    assert_eq!(first, second);
    assert_eq!(first.lines, ["2100", "true", "1"]);
}
