//! Tests the subcommands through the built binary. The bundled scenarios take minutes and run in
//! `.ci/release sim`.

use std::path::Path;
use std::process::{Command, Output};

use phrases::{Only, Says as _, phrase};
use serde_json::Value;
use sim::testing::RunSpec;

fn sim(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(args)
        .output()
        .expect("the built simulator starts")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn read_case(file: &str) -> RunSpec {
    let text = std::fs::read_to_string(file).expect("a file");
    RunSpec::parse(file, &text).expect("a valid case")
}

fn dir() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

#[test]
fn an_error_in_a_file_is_reported_with_its_line() {
    let dir = dir();
    let file = dir.path().join("mine.toml");
    std::fs::write(
        &file,
        "title = \"mine\"\n\n[[fault]]\nat = \"1s\"\ndo = \"kil\"\nnode = 1\n",
    )
    .expect("a file");
    let out = sim(&["scenario", &file.display().to_string()]);
    assert_eq!(out.status.code(), Some(2));
    let stderr = text(&out.stderr);
    assert!(
        stderr.says(phrase!("mine.toml:3: unknown fault `kil`; did you mean `kill`?")),
        "{stderr}"
    );
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_failing_run_is_shrunk_replayed_and_rendered() {
    let dir = dir();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (minimized, html) = (path("small.toml"), path("small.html"));
    let original = path("lie.toml");
    // All nodes lose power, and every disk loses data that it claimed to have synced. The cut between two
    // nodes is irrelevant.
    std::fs::write(
        &original,
        "title = \"lies\"\nseed = 3\nnodes = 3\nclients = 2\nduration = \"4s\"\nlying_disks = true\n\
         [[fault]]\nat = \"1500ms\"\ndo = \"cut\"\nnode = 1\nother = 2\nfor = \"200ms\"\n\
         [[fault]]\nat = \"3s\"\ndo = \"power-cut\"\nnodes = [1, 2, 3]\nfor = \"100ms\"\n",
    )
    .expect("a file");
    let out = sim(&["shrink", &original, "--out", &minimized, "--tries", "12"]);
    let printed = text(&out.stdout) + &text(&out.stderr);
    assert_eq!(out.status.code(), Some(1), "{printed}");
    for part in ["Timeline", "\nNodes\n", "Violations", phrase!("loses power")] {
        assert!(printed.says(part), "`{part}` in {printed}");
    }
    let case = read_case(&minimized);
    assert!(
        case.steps.iter().all(|(_, fault)| fault.name() != "cut"),
        "{:?}",
        case.steps
    );

    let replays: Vec<Value> = (0..2)
        .map(|_| {
            let out = sim(&["replay", &minimized, "--json", "--html", &html]);
            assert_eq!(out.status.code(), Some(1));
            serde_json::from_slice(&out.stdout).expect("one JSON object")
        })
        .collect();
    assert_eq!(replays[0]["trace"], replays[1]["trace"]);
    assert_eq!(
        sim(&["scenario", &minimized]).status.code(),
        Some(1),
        "the minimized case fails until the bug is mended"
    );

    let page = std::fs::read_to_string(&html).expect("the report");
    for part in [
        phrase!("FAILED: "),
        "<svg",
        ">n1</text>",
        phrase!("is down"),
        "Violations",
    ] {
        assert!(page.says(part), "`{part}` in the report");
    }
    let without_namespace = page.replace("http://www.w3.org/2000/svg", "");
    assert!(
        !without_namespace.contains("http") && !without_namespace.contains(" src="),
        "the page is self-contained"
    );
}

#[test]
fn replay_reports_an_unmet_expectation_and_a_passing_case_is_not_shrunk() {
    let dir = dir();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (file, html) = (path("mine.toml"), path("mine.html"));
    let case =
        "title = \"mine\"\nnodes = 1\nclients = 1\nduration = \"1s\"\nexpect = [\"alarm on node 1\"]\n";
    std::fs::write(&file, case).expect("a file");
    let out = sim(&["replay", &file, "--html", &html]);
    let printed = text(&out.stdout);
    assert_eq!(out.status.code(), Some(1), "{printed}");
    assert!(
        printed.says(phrase!("✗ alarm on node 1: the node raised no alarm")),
        "{printed}"
    );
    let page = std::fs::read_to_string(&html).expect("the report");
    assert!(page.says(phrase!("FAILED: 1 of 2 expectations met")));

    // Without a failure there is nothing to shrink, and no file is left behind.
    std::fs::write(&file, case.replace("alarm on node 1", "every promise holds")).expect("a file");
    let minimized = path("small.toml");
    let out = sim(&["shrink", &file, "--out", &minimized]);
    assert_eq!(out.status.code(), Some(0), "{}", text(&out.stderr));
    assert!(!Path::new(&minimized).exists());
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn shrinking_keeps_a_failed_expectation_and_its_cause() {
    let dir = dir();
    let [file, minimized] =
        ["mine.toml", "small.toml"].map(|name| dir.path().join(name).display().to_string());
    let failing = phrase!("node 1 acknowledges writes between 1s and 2s");
    let case = format!(
        "title = 'mine'\nnodes = 1\nclients = 1\nduration = '2s'\nexpect = ['no acknowledged write is lost', '{failing}']\n\
         [[fault]]\nat = '100ms'\ndo = 'clock-jump'\nnode = 1\nby = '1s'\n\
         [[fault]]\nat = '900ms'\ndo = 'kill'\nnode = 1\n"
    );
    std::fs::write(&file, case).expect("a file");
    let out = sim(&["shrink", &file, "--out", &minimized, "--tries", "8"]);
    assert_eq!(out.status.code(), Some(1), "{}", text(&out.stderr));
    let case = read_case(&minimized);
    assert_eq!(
        Vec::from_iter(case.expect.iter().map(ToString::to_string)),
        [Only(failing)]
    );
    assert_eq!(
        Vec::from_iter(case.steps.iter().map(|(_, fault)| fault.name())),
        ["kill"]
    );
    assert_eq!(sim(&["scenario", &minimized]).status.code(), Some(1));

    let stopped = sim(&["shrink", &file, "--out", &minimized, "--tries", "0"]);
    assert!(text(&stopped.stderr).says(phrase!("stopped by --budget-s or --tries")));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_seed_option_replaces_the_seed_of_a_scenario() {
    let dir = dir();
    let [one, two] = [1, 2].map(|seed| {
        let file = dir.path().join(format!("{seed}.toml"));
        let case = format!("title = \"mine\"\nseed = {seed}\nnodes = 1\nclients = 1\nduration = \"1s\"\n");
        std::fs::write(&file, case).expect("a file");
        file.display().to_string()
    });
    let report = |args: &[&str]| -> Value {
        serde_json::from_slice(&sim(&[args, &["--json"]].concat()).stdout).expect("one JSON object")
    };
    let expected = report(&["replay", &two]);
    let replaced = &report(&["scenario", &one, "--seed", "2"])["report"];
    assert_eq!(replaced["seed"], 2);
    assert_eq!(replaced["trace"], expected["trace"]);
    for refused in [
        ["scenario", &one, &two, "--seed=2"],
        ["scenario", &one, "--seed=2", "--grace=15m"],
    ] {
        let out = sim(&refused);
        assert_eq!(out.status.code(), Some(2), "{refused:?}");
        assert!(text(&out.stderr).says(phrase!("exactly one")), "{refused:?}");
    }
}

#[test]
fn raft_only_runs_reject_options_that_need_the_ledger() {
    for option in [
        &["--joiner"][..],
        &["--plant", "lease-read"],
        &["--html", "run.html"],
    ] {
        let out = sim(&[&["raft", "--seed", "1", "--virtual-s", "1"][..], option].concat());
        assert_eq!(out.status.code(), Some(2), "{option:?}");
        assert!(
            text(&out.stderr).says(phrase!("unexpected argument")),
            "{option:?}"
        );
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn explore_reports_failures_and_coverage() {
    let out = sim(&[
        "explore",
        "--seeds",
        "0..2",
        "--jobs",
        "2",
        "--nodes",
        "3",
        "--virtual-s",
        "5",
        "--json",
    ]);
    let result: Value = serde_json::from_slice(&out.stdout).expect("one JSON object");
    assert_eq!(result["seeds"], 2, "{result}");
    let failed = result["failed"].as_array().expect("a list");
    assert_eq!(
        (out.status.success(), result["ok"] == true),
        (failed.is_empty(), failed.is_empty()),
        "{result}"
    );
    assert!(
        result["faults"]
            .as_object()
            .is_some_and(|faults| faults.len() > 3),
        "{result}"
    );
}

/// The guarantees cite these scenarios of five nodes for three as well.
#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_dishonest_leader_achieves_the_same_among_three_nodes() {
    let (dir, scenarios) = (dir(), Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios"));
    for what in [
        "advances-time",
        "drops-checkpoints",
        "drops-voters",
        "drops-writes",
        "raises-alarms",
    ] {
        let name = format!("leader-{what}.toml");
        let five = std::fs::read_to_string(scenarios.join(&name)).expect("a scenario");
        let three = five.replace("nodes = 5", "nodes = 3");
        assert_ne!(three, five);
        let file = dir.path().join(name);
        std::fs::write(
            &file,
            three.replace(r#", "alarm on node 4", "alarm on node 5""#, ""),
        )
        .expect("a file");
        let out = sim(&["scenario", &file.display().to_string()]);
        assert!(out.status.success(), "{}{}", text(&out.stdout), text(&out.stderr));
    }
}
