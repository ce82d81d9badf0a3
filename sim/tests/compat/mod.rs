//! The simulator's flags, scenario words and examples that the user docs show keep working.
//!
//! The files beside this one are the baseline of the last release. At each release, add what is new in the
//! docs. A change to anything else needs an upgrade step in the changelog.
//!
//! - The scenarios in `passing` must pass, so their deliveries and bills stay the same.
//! - Those in `understood` must run. They may fail, because what they expect depends on timing or can't hold.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use phrases::{Says as _, phrase};
use serde_json::Value;

const BASELINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/compat");

/// The lines of a file of the baseline, without comments.
fn lines(file: &str) -> Vec<String> {
    let text = std::fs::read_to_string(Path::new(BASELINE).join(file)).expect(file);
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

fn scenarios(folder: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(Path::new(BASELINE).join(folder)).expect(folder);
    let mut files = Vec::from_iter(entries.map(|entry| entry.expect("an entry").path()));
    files.sort();
    assert!(!files.is_empty(), "{folder} is empty");
    files
}

fn simulator(dir: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    command.current_dir(dir);
    command
}

#[track_caller]
fn assert_succeeds(command: &mut Command) {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().expect("the simulator runs");
    let stdout = String::from_utf8_lossy(&stdout);
    let stderr = String::from_utf8_lossy(&stderr);
    assert!(status.success(), "{command:?}: {stdout}{stderr}");
}

fn validate(line: &str) -> std::io::Result<()> {
    sim::testing::validate(&Vec::from_iter(line.split(' ')))
}

#[test]
fn documented_flags_are_accepted() {
    let refusal = |line: &String| validate(line).err().map(|error| format!("{line}: {error}"));
    let refusals = Vec::from_iter(lines("commands.txt").iter().filter_map(refusal));
    assert!(refusals.is_empty(), "{}", refusals.join("\n"));
}

#[test]
fn validation_finds_conflicts_and_wrong_values() {
    for (line, named) in [
        ("chaos --faults nonsense", "nonsense"),
        ("chaos --minutes 99999", "--minutes"),
        ("chaos --cluster cluster.toml --nodes 3", "--nodes"),
        ("run --nodes 3", "--seed"),
        ("run --seed 7 --plant nonsense", "nonsense"),
        ("run --seed 7 --joiner --virtual-s 1", "--joiner"),
        ("replay case.toml --traced raft=loud", phrase!("filter")),
        ("scenario a.toml b.toml --history history.jsonl", "--history"),
        ("exhaust --nodes 3 --only cut19", "cut19"),
        ("mutants --only nonsense", "nonsense"),
    ] {
        let error = validate(line).expect_err(line).to_string();
        assert!(error.says(named), "{line}: {error}");
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_documented_scenario_words_are_understood() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for path in scenarios("understood") {
        let mut command = simulator(dir.path());
        command.arg("scenario").arg(&path).arg("--json");
        let output = command.output().expect("the simulator runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "{command:?}: {stderr}"
        );

        let text = std::fs::read_to_string(&path).expect("the scenario");
        let file: toml::Table = text.parse().expect("TOML");
        let written = file
            .get("expect")
            .and_then(toml::Value::as_array)
            .map_or(0, Vec::len);
        let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let judged = report["expectations"].as_array().expect("expectations");
        assert!(judged.len() >= written, "{command:?} judged only {judged:?}");
    }
}

#[test]
fn documented_examples_are_written_and_run_by_name() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    assert_succeeds(simulator(dir.path()).args(["scenario", "ppa-partition"]));
    for name in lines("examples.txt") {
        assert_succeeds(simulator(dir.path()).args(["--example", &name]));
    }
}

#[test]
fn scenarios_that_passed_still_pass() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for path in scenarios("passing") {
        assert_succeeds(simulator(dir.path()).arg("scenario").arg(path));
    }
}

#[test]
fn a_sweep_of_a_trade_keeps_its_columns() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let scenario = Path::new(BASELINE).join("passing/parameters.toml");
    let options = ["--parameter", "start=1500ms", "--out", "swept"];
    assert_succeeds(simulator(dir.path()).arg("sweep").arg(scenario).args(options));

    for line in lines("sweep-columns.txt") {
        let (table, columns) = line.split_once(' ').expect("a table and its columns");
        let text = std::fs::read_to_string(dir.path().join("swept").join(table)).expect(table);
        let rest = text.strip_prefix(columns);
        assert!(
            rest.is_some_and(|rest| rest.starts_with([',', '\n'])),
            "{table}: {text}"
        );
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn results_keep_their_documented_fields() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut result = Value::Null;
    for line in lines("json-fields.txt") {
        let words = Vec::from_iter(line.split_whitespace());
        let [first, second, rest @ ..] = words.as_slice() else {
            panic!("not understood: {line}");
        };

        if line.starts_with(' ') {
            let object = result.pointer(first.trim_end_matches('/')).expect(&line);
            for field in &words[1..] {
                assert!(object.get(field).is_some(), "{first} has no {field}: {object}");
            }
        } else {
            let scenario = Path::new(BASELINE).join(second);
            let mut command = simulator(dir.path());
            let output = command.arg(first).arg(scenario).args(rest).output();
            let Output { stdout, stderr, .. } = output.expect("the simulator runs");
            result = serde_json::from_slice(&stdout)
                .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&stderr)));
        }
    }
}
