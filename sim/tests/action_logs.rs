//! `--log`, `--html` and `replay` show the nodes' logs and messages, and change nothing by that.

use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::Value;

const SCENARIO: &str = r#"
title = "</script><script>alert(1)</script>"
nodes = 3
duration = "5s"
meter = [{ name = "turbine", node = 3, wh = -800 }, { name = "kiln", node = 1, wh = 437 }]
ppa = [{ id = "clay", seller = "turbine", buyer = "kiln", energy = "1kWh", price = "17ct" }]
fault = [{ at = "1s", do = "transfer", node = 1 }, { at = "1900ms", do = "partition", nodes = [1], for = "2s" }]
"#;

/// Runs the simulator on the scenario in `folder`, and returns its output.
fn sim(folder: &tempfile::TempDir, command: &str, options: &[&str]) -> String {
    std::fs::write(folder.path().join("s.toml"), SCENARIO).expect("a scenario");
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = sim
        .current_dir(folder)
        .args([command, "s.toml"])
        .args(options)
        .output()
        .expect("sim runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn looking_changes_neither_the_trace_nor_the_json() {
    let folder = tempfile::tempdir().expect("a folder");
    let json = |options: &[&str]| {
        let mut json: Value = serde_json::from_str(&sim(&folder, "replay", options)).expect("JSON");
        json["wall_s"].take().as_f64().expect("the elapsed time");
        json
    };

    let plain = json(&["--json"]);
    assert!(plain["trace"].is_string());
    assert_eq!(json(&["--json", "--log", "run.log"]), plain);
    assert_eq!(json(&["--json", "--html", "run.html"]), plain);
}

#[test]
fn the_timeline_the_log_and_the_page_tell_of_a_discarded_meter_value() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = sim(&folder, "replay", &["--log", "run.log", "--html", "run.html"]);
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).expect("a file");

    let discard = phrase!("was \"Book 437 Wh of kiln in epoch 2\"; the same request is committed as entry");
    for part in [
        phrase!("asks for votes in term 3"),
        "n1      discards entr",
        discard,
    ] {
        assert!(text.says(part), "`{part}` in {text}");
    }

    let log = read("run.log");
    for part in [
        phrase!("n1 raft sends to n2: vote in term 2"),
        phrase!("n2 raft reads from n1: append "),
        phrase!("n3 raft sends to n1: forward (1 request)"),
        phrase!(": signature (for block "),
        phrase!(", stuck for "),
        phrase!("n2 raft never reads from n1: "),
        phrase!("n1 raft has no connection to n3 for: heartbeat in term 2"),
        phrase!("n1 raft discards entry "),
    ] {
        assert!(log.says(part), "`{part}` in the log");
    }
    let is_between_nodes = |line: &str| line.says(phrase!(" net ")) && line.contains(":4000 ");
    assert_eq!(log.lines().find(|line| is_between_nodes(line)), None);

    // One script has the data, and the other draws it.
    let page = read("run.html");
    assert!(page.says(phrase!("\"Book 437 Wh of kiln in epoch 2\"")));
    assert_eq!(
        (page.matches("<script").count(), page.matches("</script").count()),
        (2, 2)
    );
}
