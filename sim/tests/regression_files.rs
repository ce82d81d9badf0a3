//! A shrunk failure is a regression test, which can be moved together with its program.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use phrases::phrase;

use crate::folder::{Folder, assert_contains};

#[test]
fn a_shrunk_file_runs_the_program_beside_it_and_fails_until_that_is_mended() {
    let scenario =
        "title = 't'\nnodes = 1\nclients = 0\nduration = '3s'\n[[program]]\ncommand = ['sh', 'meter.sh']";
    let folder = Folder::with(&[
        ("desk/s.toml", scenario),
        ("desk/meter.sh", "exit 3"),
        ("desk/tests/README", ""),
    ]);
    folder.run("shrink desk/s.toml --tries 3 --out desk/tests/small.toml", 1);
    assert_contains(&folder.read("desk/tests/small.toml"), &["duration = \"3s\""]);
    std::fs::rename(folder.path("desk"), folder.path("server")).expect("a move");
    for (script, code) in [("exit 3", 1), ("exit 0", 0)] {
        folder.write("server/meter.sh", script);
        for command in ["scenario", "replay"] {
            let text = folder.run(&format!("{command} server/tests/small.toml"), code);
            assert_contains(&text, &[&script.replace("exit", "exit code")]);
        }
    }
}

#[test]
fn shrinking_a_shrunk_file_keeps_it_and_the_files_beside_it() {
    let scenario =
        "title = 't'\nseed = 7\nnodes = 1\nclients = 0\nduration = '1s'\n[[program]]\ncommand = ['false']";
    let files = [
        ("failed-7.toml", scenario),
        ("failed-7.draft", "notes"),
        ("failed-7-shrunk.draft", "notes"),
    ];
    let folder = Folder::with(&files);

    let text = folder.run("shrink failed-7.toml --tries 0", 1);
    assert_contains(&text, &["failed-7-shrunk.toml"]);
    assert_contains(&folder.read("failed-7-shrunk.toml"), &["[[program]]"]);
    for (name, text) in files {
        assert_eq!(folder.read(name), text);
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_search_that_is_killed_leaves_the_smallest_case_so_far() {
    let scenario =
        "title = 't'\nnodes = 1\nclients = 1\nduration = '8s'\nexpect = ['at least 99 of a leader elected']";
    let folder = Folder::with(&[("s.toml", scenario)]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    command.args(["shrink", "s.toml", "--out", "small.toml"]);
    command
        .current_dir(folder.path(""))
        .env("TMPDIR", folder.path(""));
    let mut search = command
        .stderr(Stdio::piped())
        .spawn()
        .expect("the simulator runs");

    let mut progress = BufReader::new(search.stderr.take().expect("a pipe")).lines();
    let has_shortened = progress.any(|line| line.expect("text").ends_with("2000 ms"));
    search.kill().expect("a signal");
    search.wait().expect("its end");

    assert!(has_shortened);
    assert!(!folder.read("small.toml").contains("duration = \"8s\""));
    assert_contains(&folder.run("scenario small.toml", 1), &[phrase!("at least 99")]);
}
