//! The flags and scenario words of a release work in every later build. Each folder holds those of one
//! release and never changes.

use std::path::{Path, PathBuf};
use std::process::Command;

use sim::{community, scenario};

/// The file of this name in each release that has one. A release's folder has only what was new in it.
fn fixtures(file: &str) -> Vec<PathBuf> {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat");
    let mut files: Vec<PathBuf> = std::fs::read_dir(releases)
        .expect("tests/compat")
        .map(|entry| entry.expect("an entry").path().join(file))
        .filter(|path| path.exists())
        .collect();
    files.sort();
    assert!(!files.is_empty(), "no release has {file}");
    files
}

/// The lines of this file in all releases, without comments.
fn lines(file: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for path in fixtures(file) {
        let text = std::fs::read_to_string(path).expect(file);
        lines.extend(
            text.lines()
                .filter(|line| !line.starts_with('#'))
                .map(str::to_owned),
        );
    }
    lines
}

#[track_caller]
fn run(dir: &Path, line: &str) {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(line.split(' '))
        .current_dir(dir)
        .output();
    let output = output.expect("the simulator runs");
    assert!(
        output.status.success(),
        "{line}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
}

fn validate(line: &str) -> std::io::Result<()> {
    sim::cli::validate(&Vec::from_iter(line.split(' ')))
}

#[test]
fn released_flags_are_accepted() {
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
        ("replay case.toml --traced raft=loud", "filter"),
        ("scenario a.toml b.toml --history history.jsonl", "--history"),
        ("exhaust --nodes 3 --only cut19", "cut19"),
        ("mutants --only nonsense", "nonsense"),
    ] {
        let error = validate(line).expect_err(line).to_string();
        assert!(error.contains(named), "{line}: {error}");
    }
}

#[test]
fn released_scenario_words_are_understood() {
    for path in fixtures("words.toml") {
        assert_round_trip(&path);
    }
    for path in fixtures("short-forms.toml") {
        scenario::load(&path).expect("the scenario");
    }
}

/// Checks that each fault of a scenario is serialized as it was written, and that no expectation is lost.
fn assert_round_trip(path: &Path) {
    let case = scenario::load(path).expect("the scenario");
    let text = std::fs::read_to_string(path).expect("the scenario");
    let file: toml::Table = text.parse().expect("TOML");
    let faults = file["fault"].as_array().expect("faults");
    assert_eq!(case.steps.len(), faults.len());
    for ((at_ms, fault), written) in case.steps.iter().zip(faults) {
        let serialized: toml::Table = fault.to_step(*at_ms).parse().expect("TOML");
        assert_eq!(Some(&serialized), written.as_table());
    }
    // Each program is expected to succeed.
    let count = |key: &str| file.get(key).map_or(0, |list| list.as_array().expect(key).len());
    assert_eq!(case.expect.len(), count("expect") + count("program"));
}

#[test]
fn released_examples_and_community_scenarios_are_understood() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for name in lines("examples.txt") {
        run(dir.path(), &format!("--example {name}"));
    }
    let file = dir.path().join("community-words.toml");
    for path in ["community-words.toml", "market-words.toml"]
        .map(fixtures)
        .concat()
    {
        std::fs::copy(path, &file).expect("a copy");
        community::load(&file, community::Overrides::default()).expect("the scenario");
    }
}

#[test]
fn released_timings_settings_and_an_example_by_name_run() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for path in ["timing.toml", "settings.toml"].map(fixtures).concat() {
        std::fs::copy(path, dir.path().join("scenario.toml")).expect("a copy");
        run(dir.path(), "scenario scenario.toml");
    }
    run(dir.path(), "scenario ppa-partition");
}

#[test]
fn released_trades_deliver_and_bill_the_same() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for path in fixtures("trade.toml") {
        std::fs::copy(path, dir.path().join("trade.toml")).expect("a copy");
        run(dir.path(), "scenario trade.toml");
    }
}

#[test]
fn a_sweep_of_a_trade_keeps_its_released_columns() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join("trade.toml"), include_str!("0.9.0/trade.toml")).expect("a copy");
    run(
        dir.path(),
        "sweep trade.toml --parameter start=1500ms --out swept",
    );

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
