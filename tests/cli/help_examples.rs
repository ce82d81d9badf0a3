//! Runs the examples at the end of the commands' help.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use jiff::{SignedDuration, Timestamp};
use phrases::{Says as _, phrase};

use super::up::UpDirectory;
use crate::common::installed;

#[track_caller]
fn shell(directory: &Path, line: &str) -> String {
    let mut command = Command::new("sh");
    command
        .args(["-c", line])
        .envs([installed(), crate::common::time_zone()])
        .current_dir(directory);
    let output = command.stdin(Stdio::null()).output().expect("a shell");

    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{line}: {said}");
    said
}

/// Runs each example of a command, and returns all that they printed.
#[track_caller]
fn run_examples(directory: &Path, command: &str) -> String {
    let help = shell(directory, &format!("{command} --help"));
    let (_, section) = help.split_once("\nExample").expect(command);
    let examples = section
        .lines()
        .filter_map(|line| Some(&line[line.find(command)?..]));

    // An explanation follows after several spaces.
    let examples = Vec::from_iter(examples.filter_map(|example| example.split("  ").next()));
    assert!(!examples.is_empty(), "{help}");
    examples.iter().map(|example| shell(directory, example)).collect()
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_examples_of_gridseal_work_in_order() {
    let place = UpDirectory::new();
    let directory = place.path("");
    let values = "start,Consumption (kWh)\n2025-06-02T12:00Z,1\n2025-06-02T12:15Z,2\n";
    fs::create_dir(place.path("2025")).expect("a folder");
    for file in ["readings.csv", "2025/mill.csv"] {
        fs::write(place.path(file), values).expect("a file");
    }
    let mut up = place.start_inside("up --no-demo");
    up.lines_until(phrase!("Ctrl-C stops the nodes"));
    shell(
        &directory,
        "gridseal ppa add sun --seller roof --buyer ann --energy 5kWh --price 20ct --from 2025-06-01",
    );

    // An example bills the whole of June in Berlin.
    let june: Timestamp = "2025-05-31T22:00:00Z".parse().expect("a time");
    for (meter, heading) in [("roof", "Feed-in"), ("ann", "Consumption")] {
        let row = |quarter: i64| format!("{},0\n", june + SignedDuration::from_mins(15 * quarter));
        let rows = String::from_iter((0..30 * 96).map(row));
        fs::write(
            place.path(&format!("{meter}.csv")),
            format!("start,{heading} (kWh)\n{rows}"),
        )
        .expect("a file");
    }
    shell(
        &directory,
        "gridseal import --counter=false --seal roof.csv ann.csv",
    );

    for (command, expected) in [
        ("book", "0.6 kWh"),
        ("import", "mill"),
        ("seal", phrase!("1 of 1 epochs")),
        ("bill", phrase!("due: 0.12")),
        ("invoice", phrase!("Invoice 14 for 12.04 EUR")),
        ("verify", "VALID"),
        ("study", "report"),
        ("break", phrase!("No faults are injected")),
    ] {
        let said = run_examples(&directory, &format!("gridseal {command}"));
        assert!(said.says(expected), "{command}: {said}");
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_examples_of_the_simulator_pass() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for command in ["scenario", "exhaust", "chaos"] {
        run_examples(directory.path(), &format!("gridseal-sim {command}"));
    }
}
