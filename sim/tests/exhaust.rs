//! Tests `exhaust` through the built binary, on single topologies. `.ci/run` and `.ci/release sim` run all of
//! them.

use std::path::Path;
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

/// Runs the simulator in a folder, asserts its exit code, and returns its output and its errors.
#[track_caller]
fn sim(folder: &Path, args: &str, code: i32) -> (String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = command.args(args.split(' ')).current_dir(folder).output();
    let output = output.expect("the simulator runs");
    let [printed, errors] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    assert_eq!(output.status.code(), Some(code), "{printed}{errors}");
    (printed, errors)
}

fn folder_with(scenario: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(folder.path().join("s.toml"), scenario).expect("a file");
    folder
}

/// Asserts that a topology passes with this sequence of leaders, and that both promises apply and are kept.
#[track_caller]
fn assert_progress(nodes: u64, name: &str, leaders: &[u64]) {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (printed, _) = sim(
        folder.path(),
        &format!("exhaust --nodes {nodes} --only {name} --json"),
        0,
    );
    let result: Value = serde_json::from_str(&printed).expect("one JSON object");
    let (run, kept) = (
        &result["topologies"][0],
        json!({"promised": true, "went_on": true}),
    );
    assert_eq!([&run["writes"], &run["certificates"]], [&kept; 2], "{result}");
    assert_eq!(run["leaders"], json!(leaders), "{result}");
    assert!(!folder.path().join("failed-topologies").exists());
}

#[test]
fn an_undiallable_leader_that_lacks_a_link_hands_over() {
    assert_progress(3, "cut12-undiallable1", &[1, 3]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_certificates_are_demanded_and_made_where_only_one_end_of_a_link_can_dial() {
    assert_progress(3, "refuse23", &[1]);
    assert_progress(3, "refuse13-refuse21", &[1]);
}

#[test]
fn a_failing_program_is_reported_and_its_topology_replays() {
    let folder = folder_with(
        "title = '<mine>'\nnodes = 3\nclients = 0\nduration = '1s'\nexpect = ['alarm on node 1']\n\
         [[program]]\ncommand = ['sh', '-c', 'exit 3']",
    );
    let (printed, errors) = sim(folder.path(), "exhaust s.toml --only cut12 --html all.html", 1);
    for part in [
        phrase!("taken as interchangeable"),
        phrase!("faults and expectations were left out"),
        phrase!("not checked"),
        phrase!("✗ cut12: program: "),
        phrase!("scenario failed-topologies/3-voters-cut12.toml`"),
        phrase!("FAILED: 1 of 1 topology"),
    ] {
        assert!(printed.says(part), "`{part}` is missing in:\n{printed}");
    }
    assert!(errors.says(phrase!("1 of 1 topologies, 1 failed")), "{errors}");
    let page = std::fs::read_to_string(folder.path().join("all.html")).expect("the page");
    assert!(page.contains("&lt;mine&gt;") && page.contains("<figure id=\"cut12\" class=\"failed\">"));

    assert!(
        page.says(phrase!(" exhaust s.toml --write cut12</code>")),
        "{page}"
    );
    sim(folder.path(), "exhaust s.toml --write cut12 --out written", 0);
    let [saved, written] = ["failed-topologies", "written"].map(|name| {
        std::fs::read_to_string(folder.path().join(name).join("3-voters-cut12.toml")).expect(name)
    });
    assert_eq!(saved, written);

    let (printed, _) = sim(
        folder.path(),
        "replay failed-topologies/3-voters-cut12.toml --json",
        1,
    );
    let report: Value = serde_json::from_str(&printed).expect("one JSON object");
    let violation = &report["violations"][0];
    assert_eq!(violation["checker"], "program");
    assert!(
        violation["at_ms"].as_u64() > Some(3_000),
        "it starts within the topology: {violation}"
    );
}

#[test]
fn bad_input_is_refused_before_any_run() {
    let folder = folder_with("title = 't'\nnodes = 7\n[[program]]\ncommand = ['true']\nsite = 4");
    for (args, message) in [
        ("exhaust", "--nodes"),
        ("exhaust --nodes 6", "3..=5"),
        ("exhaust s.toml", phrase!("s.toml: `nodes` is 7; expected 3 to 5")),
        (
            "exhaust s.toml --nodes 3",
            phrase!("`site` is 4; expected a node from 1 to 3"),
        ),
        ("exhaust none.toml", phrase!("none.toml: can't read")),
        (
            "exhaust --nodes 3 --only cut14",
            phrase!("`cut14` is not a topology of 3 voters"),
        ),
        (
            "exhaust --nodes 3 --html no/page.html",
            phrase!("can't write no/page.html"),
        ),
        ("exhaust --nodes 3 --write cut14", phrase!("no run `cut14`")),
        ("exhaust --nodes 3 --out s.toml", phrase!("expected a folder")),
    ] {
        let (_, errors) = sim(folder.path(), args, 2);
        assert!(
            errors.says(message) && !errors.contains("0 of"),
            "{args}: {errors}"
        );
    }
}
